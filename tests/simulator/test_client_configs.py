"""The simulator's clients take their configs as the real ones do."""

import pytest

import minikafka as mk
from minikafka.viz import LogStrip, SpaceTime

each_client = pytest.mark.parametrize("kind", ["producer", "consumer", "admin"])


@pytest.fixture
def sim():
    sim = mk.Simulator(seed=7)
    sim.broker()
    return sim


@each_client
def test_a_dict_and_dotted_names_work_in_a_simulator_and_in_a_program(sim, kind):
    given = {"client.id": "till", "retry.backoff.ms": 7, "bootstrap.servers": sim.address()}

    def configs_of(create):
        clients = create(given), create(**given), create(given, client_id="b", retry_backoff_ms=8)
        return [(each.config.client_id, each.config.retry_backoff_ms) for each in clients]

    async def program(app):
        return configs_of(getattr(app, kind))

    process = sim.process(program)
    sim.run(1_000)
    assert configs_of(getattr(sim, kind)) == process.result == [("till", 7), ("till", 7), ("b", 8)]


@each_client
def test_an_error_is_about_what_the_user_wrote(sim, kind):
    create = getattr(sim, kind)
    with pytest.raises(TypeError, match=rf"not 'orders'; .* call {kind}\.\w+\(.*'orders'"):
        create("orders")
    for given in "localhost:9092", {"bootstrap.servers": "localhost:9092"}:
        with pytest.raises(mk.ConfigError, match=r"localhost:9092: .* Leave it out"):
            create(given)
    with pytest.raises(mk.ConfigError, match=r"localhost:9092: .* Leave it out"):
        create(bootstrap_servers="localhost:9092")


def test_a_program_is_warned_of_a_real_address(sim):
    async def program(app):
        app.consumer(bootstrap_servers="localhost:9092")

    sim.process(program)
    with pytest.warns(UserWarning, match="localhost:9092: this simulator has no such broker"):
        sim.run(10)


def test_the_same_words_in_another_order_are_the_best_hint(sim):
    with pytest.raises(mk.ConfigError, match=r"did you mean enable\.auto\.commit\?"):
        sim.consumer(auto_commit_enable=False)


def test_a_cluster_takes_dotted_names():
    given = {"offsets.topic.replication.factor": 1, "controller.quorum.fetch.timeout.ms": 900}
    node = mk.Simulator().cluster(**given)[0].node
    assert node.config.offsets_topic_replication_factor == 1
    assert node.quorum.config.controller_quorum_fetch_timeout_ms == 900


@pytest.mark.parametrize("instrument", [LogStrip, SpaceTime])
def test_an_instrument_takes_a_simulator(sim, instrument):
    sim.producer().send("orders", b"tea").result()
    assert instrument(sim).story == instrument(sim.trace).story
    with pytest.raises(ValueError, match="without trace=False"):
        instrument(mk.Simulator(trace=False))
    with pytest.raises(TypeError, match=r"sim\.trace, not 'orders'"):
        instrument("orders")
