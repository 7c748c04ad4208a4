"""The simulator's clients take their configs as the real ones do."""

import pytest

import minikafka as mk
from minikafka.node import Request
from minikafka.viz import Fetching, Groups, LogStrip, Offsets, SpaceTime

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


@pytest.mark.usefixtures("expected_failures")
def test_a_program_fails_on_a_real_address(sim):
    async def program(app):
        app.consumer(bootstrap_servers="localhost:9092")

    process = sim.process(program)
    sim.run(10)
    assert isinstance(process.error, mk.ConfigError)
    assert "localhost:9092: this simulator has no such broker" in str(process.error)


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
    assert instrument(sim).svg() == instrument(sim.trace).svg()
    with pytest.raises(ValueError, match="without trace=False"):
        instrument(mk.Simulator(trace=False))
    with pytest.raises(TypeError, match=r"sim\.trace, not 'orders'"):
        instrument("orders")


def machines_of(sim):
    return [event.node for event in sim.trace.events if event.kind == "started"][1:]


@pytest.mark.parametrize("spelling", ["client.id", "client_id"])
def test_a_programs_clients_get_its_configured_id_and_keep_their_own_names(sim, spelling):
    async def program(app):
        app.configure({spelling: "till"})
        clients = [app.producer(), app.producer(), app.consumer(), app.admin()]
        clients += [app.admin(client_id="own"), app.admin(bootstrap_servers=sim.address())]
        return [client.config.client_id for client in clients]

    process = sim.process(program, "a")
    sim.run(100)
    assert process.result == [*["till"] * 4, "own", "a-admin-3"]
    assert machines_of(sim)[:4] == ["a-producer-1", "a-producer-2", "a-consumer-1", "a-admin-1"]


def test_open_consumers_with_one_id_are_numbered(sim):
    members = [sim.consumer(client_id="a", group_id="g") for _ in range(3)]
    members[0].close()
    for group in "g", "other", None:
        sim.consumer(client_id="a", group_id=group)
    assert machines_of(sim) == ["a", "a#2", "a#3", "a", "a#4", "a#5"]


def test_a_view_finds_a_programs_client_by_its_id(sim):
    async def program(app):
        app.configure({"client.id": "till"})
        await app.producer().send("orders", b"tea")

    sim.process(program, "shop")
    sim.run(1_000)
    assert Offsets(sim, client="till").text() == Offsets(sim, client="shop").text()


def test_members_in_a_program_keep_their_numbers_after_a_restart(sim):
    async def program(app):
        for _ in range(2):
            app.consumer(client_id="a", group_id="g")

    process = sim.process(program, "p")
    sim.run(10)
    process.restart()
    sim.run(10)
    assert machines_of(sim) == ["p-a", "p-a#2"] * 2


def test_members_with_one_id_are_two_in_the_views_and_have_one_id_at_the_broker():
    sim = mk.Simulator(seed=7)
    sim.broker(num_partitions=2, offsets_topic_num_partitions=1)
    sim.producer().send("orders", b"tea").result()
    members = [sim.consumer(client_id="a", group_id="g") for _ in range(2)]
    for member in members:
        member.subscribe("orders")
    for member in members * 10:
        member.poll(500)
    assert "a and a#2 joined" in Groups(sim).text()
    for name in "a", "a#2":
        assert f"{name} reads orders" in Fetching(sim, client=name).svg()
    requests = [event.what for event in sim.trace.events if isinstance(event.what, Request)]
    assert {request.client_id for request in requests} == {"producer-1", "a"}


@pytest.mark.parametrize(("configs", "call"), [({}, "assign"), ({"group_id": "g"}, "subscribe")])
def test_a_consumer_without_partitions_gets_the_advice_for_its_configs(sim, configs, call):
    with pytest.raises(ValueError, match=f"nothing is assigned; call {call}"):
        sim.consumer(**configs).poll()


def slow_down(sim, name, broker):
    sim.network.set_link(broker, name, mk.Link(latency_us=60_000_000))


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("fault", [mk.Simulator.cut, slow_down])
@pytest.mark.parametrize(
    ("name", "counts"), [("a", [0, 0, 0]), ("a#1", [0, 1, 1]), ("a#2", [1, 0, 1])]
)
def test_a_client_id_means_all_its_clients_even_later_ones(fault, name, counts):
    sim = mk.Simulator()
    sim.broker()
    sim.producer().send("orders", b"tea").result()
    consumers = [sim.consumer(client_id="a", auto_offset_reset="earliest") for _ in range(2)]
    fault(sim, name, "broker-1")
    consumers.append(sim.consumer(client_id="a", auto_offset_reset="earliest"))
    for consumer in consumers:
        consumer.assign([("orders", 0)])
    assert [len(consumer.poll(1_000)) for consumer in consumers] == counts
    sim.heal(name)
    assert not sim.network._held
