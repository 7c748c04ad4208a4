"""A real client's retries and waits are read from its requests alone."""

import re

import pytest

import minikafka as mk
from minikafka.node import MS, Channel
from minikafka.record.compression import Compression
from minikafka.simulator.account import account_of
from minikafka.simulator.account.totals import Tally, total
from minikafka.wire.messages.init_producer_id import InitProducerIdRequest
from minikafka.wire.messages.metadata import MetadataRequest
from minikafka.wire.messages.produce import ProduceRequest
from minikafka.wire.topics import with_partitions
from tests.engine.log.helpers import NOW_MS, batch
from tests.simulator.account.helpers import Library, one_broker, two_brokers

HOUR_MS = 3_600_000


class Client(Library):
    """Stands for a real client, and for the listener, which sets the date."""

    def __init__(self, sim, name="shop"):
        super().__init__(sim, name)
        if not sim._calendar.ahead_ms:
            self.stall(NOW_MS)
        self.began_ms = self.date_ms

    def start(self, now):
        self.add_report("outside")

    @property
    def date_ms(self):
        return self.sim.now // MS + self.sim._calendar.ahead_ms

    def stall(self, duration_ms):
        self.sim._calendar.ahead_ms += duration_ms
        ahead_us = self.sim._calendar.ahead_ms * MS
        self.sim.trace.add_report("listener", "date_set", {"ahead_us": ahead_us})

    def produce(self, values, timestamp=None, topic="t", acks=1, **options):
        data = batch(values.encode().split(), timestamp or self.began_ms, **options)
        records = {(topic, 0): {"records": data}}
        self.ask(with_partitions(ProduceRequest, records, acks=acks, timeout_ms=1_000), version=9)

    def lose_responses(self, *requests, **options):
        self.sim.cut("broker-1", self.name, both_ways=False)
        for values in requests:
            self.produce(values, **options)
        self.reconnect()
        self.sim.heal()

    def produce_slowly(self, *arguments, **options):
        self.sim.network.set_link("broker-1", self.name, mk.Link(latency_us=300_000))
        self.produce(*arguments, **options)
        self.sim.run_until(lambda: self.response, 2_000)
        self.sim.network.set_link("broker-1", self.name, mk.Link())

    def hang_up(self):
        self.reconnect("closed")

    def producer_id(self):
        self.ask(InitProducerIdRequest(None, 60_000), version=1)
        return self.response.producer_id


def rows(sim, *names):
    names = names or ("value", "attempts", "copies", "offset")
    return [tuple(row[name] for name in names) for row in sim.records(text=True)]


@pytest.fixture
def sim():
    return one_broker()[0]


@pytest.fixture
def shop(sim):
    return Client(sim)


@pytest.fixture
def viz():
    pytest.importorskip("anywidget", reason="needs the lab extra")
    from minikafka import viz

    return viz


# --- retries ---
@pytest.mark.parametrize("codec", [Compression.NONE, Compression.GZIP])
def test_two_failed_requests_and_a_new_record_become_one_request(sim, shop, codec):
    shop.lose_responses("tea", "cake")
    shop.produce("tea cake soup", codec=codec)
    assert rows(sim) == [("tea", 2, 2, 2), ("cake", 2, 2, 3), ("soup", 1, 1, 4)]
    assert rows(sim, "fate") == [("written twice",), ("written twice",), ("stored",)]
    account = account_of(sim.trace)
    log = account.history.partitions["t", 0].log_at(account.last)
    sends = [account.writes.send_at(log.batch_with(at, account.last), at) for at in range(5)]
    assert [account.writes.sends.index(send) for send in sends] == [0, 1, 0, 1, 2]


def test_a_failed_request_is_split_and_one_part_is_given_up(sim, shop):
    shop.lose_responses("tea cake soup")
    shop.produce("cake")
    shop.produce("soup")
    assert rows(sim) == [("tea", 1, 1, 0), ("cake", 2, 2, 3), ("soup", 2, 2, 4)]
    assert [time is None for (time,) in rows(sim, "acknowledged_ms")] == [True, False, False]


def test_a_held_request_arrives_after_its_retry(sim, shop):
    sim.cut(shop.host, "broker-1")
    shop.produce("tea cake")
    shop.reconnect()
    other = Client(sim, "shop#2")
    other.produce("tea cake soup", shop.began_ms)
    assert rows(sim, "producer", "copies") == [("shop", 1), ("shop", 1), ("shop#2", 1)]
    sim.heal()
    sim.run(20)
    assert rows(sim) == [("tea", 2, 2, 0), ("cake", 2, 2, 1), ("soup", 1, 1, 2)]


def test_a_retry_goes_to_another_broker_and_only_the_acknowledged_part_is_lost():
    sim, leader, _ = two_brokers()
    shop = Client(sim)
    shop.channel.server = "broker-2:9092"
    shop.produce("tea")
    shop.channel = Channel("shop", "broker-1:9092")
    sim.cut("broker-1", "broker-2")
    shop.produce("tea cake")
    leader.kill()
    sim.run(3_000)
    assert rows(sim, "attempts", "fate", "offset") == [(2, "lost", 0), (1, "lost", 1)]
    assert total(Tally(sim.trace).lost) == 2


def test_each_failed_record_explains_only_one_equal_record(sim, shop):
    shop.produce("tea")
    sim.run(1_000)
    shop.lose_responses("tea", "tea")
    shop.produce("tea tea tea")
    assert rows(sim, "attempts") == [(1,), (2,), (2,), (1,)]


def test_a_record_with_a_later_timestamp_or_from_another_client_is_new(sim, shop):
    shop.lose_responses("tea")
    shop.produce("tea", shop.date_ms)
    Client(sim, "till").produce("tea", shop.began_ms)
    assert rows(sim, "attempts") == [(1,), (1,), (1,)]


def test_the_retry_may_be_read_before_the_end_of_the_old_connection(sim, shop):
    sim.cut("broker-1", "shop", both_ways=False)
    shop.produce("tea")
    old, shop.channel = shop.channel, Channel("shop", "broker-1:9092")
    shop.produce("tea")
    shop.channel = old
    shop.hang_up()
    assert rows(sim, "attempts") == [(2,)]


@pytest.mark.parametrize(
    ("pause_ms", "age_ms", "attempts"), [(0, 0, [2]), (1_100, 0, [1, 1]), (0, HOUR_MS, [1, 1])]
)
def test_a_client_may_hang_up_without_reading_its_response(sim, shop, pause_ms, age_ms, attempts):
    shop.produce_slowly("tea", shop.began_ms - age_ms)
    sim.run(pause_ms)
    shop.hang_up()
    shop.produce("tea", shop.began_ms - age_ms)
    assert [row["attempts"] for row in sim.records()] == attempts


@pytest.mark.parametrize(
    ("trouble", "attempts"), [("none", [1, 1]), ("stall", [2]), ("unanswered request", [2])]
)
def test_only_a_connection_with_trouble_can_have_timed_out(sim, shop, trouble, attempts):
    sim.run(10)
    shop.produce("tea")
    if trouble == "stall":
        shop.stall(5_000)
    elif trouble == "unanswered request":
        sim.cut("broker-1", "shop", both_ways=False)
        shop.ask(InitProducerIdRequest(None, 60_000), version=1)
    shop.hang_up()
    sim.heal()
    shop.produce("tea")
    assert [row["attempts"] for row in sim.records()] == attempts


def test_a_client_may_close_a_healthy_connection_when_its_metadata_loses_a_broker():
    sim, _, follower = two_brokers()
    shop = Client(sim)
    shop.ask(MetadataRequest(), version=9)
    follower.kill()
    sim.run(2_000)
    shop.ask(MetadataRequest(), version=9)
    shop.produce("tea")
    shop.hang_up()
    shop.produce("tea")
    assert rows(sim, "attempts") == [(2,)]


def test_a_new_idempotent_producer_does_not_retry_an_acknowledged_record(sim, shop):
    for _ in range(2):
        shop.produce_slowly("tea", producer=(shop.producer_id(), 0, 0))
        shop.hang_up()
    assert rows(sim) == [("tea", 1, 1, 0), ("tea", 1, 1, 1)]


def test_sequence_numbers_tell_a_retry_from_an_equal_record(sim, shop):
    ident = shop.producer_id()
    shop.lose_responses("tea", producer=(ident, 0, 0))
    shop.produce("tea", producer=(ident, 0, 1))
    shop.produce("tea", producer=(ident, 0, 0))
    assert rows(sim) == [("tea", 2, 1, 0), ("tea", 1, 1, 1)]


def test_a_retry_has_new_sequence_numbers_after_an_epoch_bump(sim, shop):
    ident = shop.producer_id()
    shop.produce("tea", producer=(ident, 0, 0))
    shop.produce("cake", producer=(ident, 0, 5))
    shop.produce("cake soup", producer=(ident, 1, 0))
    assert rows(sim) == [("tea", 1, 1, 0), ("cake", 2, 1, 1), ("soup", 1, 1, 2)]


def test_an_acknowledgement_covers_the_earlier_sequence_numbers(sim, shop):
    ident = shop.producer_id()
    shop.lose_responses("tea", producer=(ident, 0, 0))
    shop.produce("cake", producer=(ident, 0, 1))
    first, second = rows(sim, "acknowledged_ms")
    assert first == second != (None,)


def test_a_producer_with_other_acks_does_not_retry_the_records_of_its_node(sim, shop):
    shop.lose_responses("tea")
    shop.produce("tea", acks=-1)
    assert rows(sim, "attempts") == [(1,), (1,)]


def test_two_producers_on_one_node_send_equal_records_and_one_hangs_up(sim, shop):
    shop.ask(MetadataRequest(), version=9)
    other = shop.channel
    shop.channel = Channel("shop", "broker-1:9092")
    shop.produce_slowly("tea")
    shop.hang_up()
    shop.channel = other
    shop.produce("tea")
    assert rows(sim, "fate") == [("stored",), ("stored",)]


# --- errors ---
UNKNOWN = "UNKNOWN_TOPIC_OR_PARTITION"


@pytest.mark.parametrize(
    ("value", "later_ms", "acks", "errors", "is_named"),
    [
        ("tea", 0, 1, [""], False),
        ("tea", 9, 1, [UNKNOWN, ""], False),
        ("tea", 9, -1, [UNKNOWN, ""], True),  # from another producer
        ("cake", 0, 1, [UNKNOWN, ""], True),
    ],
)
def test_a_refused_record_is_named_until_it_succeeds(
    sim, shop, viz, value, later_ms, acks, errors, is_named
):
    shop.produce("tea", topic="u")
    sim.admin().create_topics([mk.NewTopic("u")])
    shop.produce(value, shop.began_ms + later_ms, topic="u", acks=acks)
    assert [row["error"] for row in sim.records()] == errors
    text = viz.Overview(sim).text()
    assert (f"shop got the error {UNKNOWN} for 1 record." in text) == is_named
    assert "gave up" not in text


def test_an_error_counts_from_its_arrival_and_during_the_retry(sim, shop):
    shop.lose_responses("tea", topic="u")
    assert rows(sim, "error") == [(None,)]
    shop.produce("tea", topic="u")
    sim.cut("shop", "broker-1")
    shop.produce("tea", topic="u")
    assert rows(sim, "fate", "error") == [("waiting", UNKNOWN)]


# --- timestamps ---
@pytest.mark.parametrize(
    ("running_ms", "age_ms", "is_plausible"),
    [
        (100, 20, True),
        (100, -1, True),
        (100, -50, False),  # after its request
        (100, 200, False),  # before the listener
        (400_000, 350_000, False),  # no client waits so long
    ],
)
def test_only_a_plausible_timestamp_is_the_time_of_a_send(
    sim, shop, running_ms, age_ms, is_plausible
):
    sim.run(running_ms)
    shop.produce("tea", shop.date_ms - age_ms)
    (row,) = sim.records()
    if is_plausible:
        assert 0 <= row["left_ms"] - row["sent_ms"] - max(0, age_ms) < 1
        assert row["latency_ms"] == pytest.approx(row["acknowledged_ms"] - row["sent_ms"])
    else:
        assert row["sent_ms"] is row["latency_ms"] is None
    assert row["left_because"] is row["waited_for"] is None


def test_a_timestamp_from_long_before_the_first_connection_is_not_plausible(sim, shop):
    sim.run(5_000)
    Client(sim, "till").produce("tea", shop.began_ms)
    assert rows(sim, "sent_ms") == [(None,)]


def test_a_wait_leaves_out_a_stall(sim, shop):
    sim.run(10)
    shop.stall(2 * HOUR_MS)
    sim.run(10)
    for timestamp in shop.began_ms, shop.began_ms + HOUR_MS, shop.date_ms:
        shop.produce("tea", timestamp)
    times = [row["sent_ms"] for row in sim.records()]
    assert [time - times[0] for time in times] == pytest.approx([0, 10, 20], abs=1)


# --- pictures ---
def test_the_overview_counts_a_wait_from_the_request(sim, shop, viz):
    sim.run(8_000)
    shop.produce("tea")
    assert "waited" not in viz.Overview(sim).text()
    sim.cut("shop", "broker-1")
    shop.produce("cake")
    sim.run(1_980)
    sim.heal()
    sim.run(20)
    assert viz.Overview(sim).text().startswith("shop waited 2 s to write to t-0, because the link")


def test_a_producer_is_unable_to_write_while_its_broker_refuses_connections(sim, shop, viz):
    shop.produce("tea")
    sim.leader_of("t", 0).kill()
    sim.run(7_000)
    sentence = "shop has been unable to write to t-0 for 7 s, because broker 1 is down."
    assert viz.Overview(sim).text().startswith(sentence)


@pytest.mark.slow
def test_a_retry_with_a_new_timestamp_is_an_equal_record(sim, shop, viz):
    shop.lose_responses("tea")
    shop.produce("tea", shop.began_ms + 1)
    assert "“tea” is equal to an earlier record." in viz.Offsets(sim).text()
    assert "1 record got no acknowledgement." in viz.Batching(sim).text()
    for view in viz.Batching, viz.Failover, viz.Replication:
        assert "A retry with a new timestamp counts as another record." in view(sim).note


@pytest.mark.slow
def test_a_picture_names_acks_0_only_if_all_requests_agree(sim, shop, viz):
    shop.produce("tea", acks=0)
    assert "With acks = 0" in viz.Batching(sim).text()
    shop.produce("cake", acks=-1)
    assert "With acks = 0" not in viz.Batching(sim).text()
    assert "acks = 0 or all" in viz.Replication(sim).settings


@pytest.mark.slow
def test_failover_does_not_deny_a_loss_inside_a_real_producer(viz):
    sim, leader, _ = two_brokers()
    Client(sim).produce("tea", acks=0)
    leader.kill()
    sim.run(3_000)
    text = viz.Failover(sim).text()
    assert "The wire does not show whether" in text and "is lost" not in text


def test_batching_draws_the_waits_and_names_no_reason(sim, shop, viz):
    sim.run(20)
    shop.produce("tea cake")
    view = viz.Batching(sim)
    assert "The longest wait was 20 ms, counted from a record’s timestamp" in view.text()
    assert "come from the records’ timestamps" in view.note


def test_batching_draws_no_wait_for_the_timestamps_of_a_program(sim, shop, viz):
    shop.produce("tea cake", timestamp=1_000)
    view = viz.Batching(sim)
    assert not view.scene["dots"]
    assert "wait" not in view.text().replace(view.note, "")
    assert "since its timestamp" not in view.svg()


def test_failover_marks_only_the_repeated_part_of_a_batch(sim, shop, viz):
    shop.lose_responses("tea")
    shop.produce("tea cake")
    (stretches,) = viz.Failover(sim).runs[""]["stretches"].values()
    kinds = [(each["kind"], each["base"], each["end"]) for each in stretches]
    assert kinds == [("led", 0, 1), ("repeated", 1, 2), ("led", 2, 3)]


def test_segments_judges_each_timestamp_by_its_own_clock(sim, viz):
    configs = {"segment.ms": "1000", "retention.ms": "10000"}
    sim.admin().create_topics([mk.NewTopic("old", configs=configs)])
    sim.producer().send("old", b"tea").result()
    shop = Client(sim)
    shop.produce("cake", topic="old")
    sim.run(2_000)
    shop.produce("soup", shop.date_ms, topic="old")
    shop.stall(3_000)
    sim.run(1_000)
    view = viz.Segments(sim, topic="old")
    assert "closed: older than segment.ms" in view.svg()
    *_, ruler = view.log["rulers"].values()
    ages_s = [round(bar[end] / 1e6) for bar in ruler["bars"] for end in ("near", "far")]
    assert ages_s == [6, 6, 4, 4]  # the largest timestamp counts, and a stall ages a date
    assert not ruler["backdated"]


def test_batching_marks_the_batches_that_it_leaves_out_of_its_time_axis(sim, shop, viz):
    sim.admin().create_topics([mk.NewTopic("u")])
    for _ in range(20):
        shop.produce("tea", shop.date_ms, topic="u")
    shop.produce("cake")  # it has waited since the beginning
    for _ in range(20):
        shop.produce("soup", shop.date_ms, topic="u")
    view = viz.Batching(sim)
    assert "18 more batches, not drawn" in view.svg()
    assert "Not drawn: 18 other batches in the same time." in view.note
    assert len(view.scene["dots"]) == 12 + 18


def test_the_theatre_claims_no_knowledge_of_batches_that_have_not_left(sim, shop, viz):
    shop.produce("tea")
    picture = viz.Theatre(sim, at_ms=sim.now // MS).svg()
    assert ">shop<" in picture and not re.search("pending|waiting|batch", picture)


@pytest.mark.slow
def test_the_theatre_draws_the_cut_link_of_a_client(sim, shop, viz):
    shop.produce("tea")
    before = viz.Theatre(sim).svg()
    sim.cut("shop", "broker-1")
    sim.run(10)
    assert viz.Theatre(sim).svg().count("dasharray") == before.count("dasharray") + 1


def test_no_theatre_advises_another_for_a_run_that_has_listened(sim, shop, viz):
    shop.produce("tea")
    sim.listen().close()
    for theatre in viz.Theatre(sim), viz.Theatre(sim.trace):
        assert "no seed repeats" in theatre.problem and "Theatre" not in theatre.problem
