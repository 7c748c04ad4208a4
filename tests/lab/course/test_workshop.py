"""The workshop's plan, its checks, and the program that participants take home.

tests/browser/test_workshop.py plays the speaker's notes.
"""

import linecache
import re
import subprocess
import sys

import pytest

import minikafka as mk
from minikafka.lab import real_brokers
from minikafka.lab.course.helpers.mistakes import explain

from .workshop import (
    AUDIT,
    CELLS,
    EDITIONS,
    OPEN_TASK,
    RESTART,
    TASKS,
    edited,
    python_in,
    solved,
    sources,
    tasks_in,
)

NOTES = [" ".join(text.split()) for _, text in CELLS if 'class="notes"' in text]
POLL = "billing.poll(timeout_ms=10_000)"
APPEND = "billed.append(record.value)"
LOOP = f"for record in {POLL}:\n    {APPEND}"
SEND = '    shop.send("orders", order, key=customer)'
TEA = 'shop.send("orders", b"tea", key=b"ann").result()'
CAKE = 'shop.send("orders", b"cake", key=b"ann")'
THREE = 'b"cake", b"soup", b"pie"'
in_each_language = pytest.mark.parametrize("language", EDITIONS)


def minutes(words, note):
    return sum(map(int, re.findall(rf"{words} (\d+) minute", note)))


def test_each_note_has_time_for_its_task():
    for note in NOTES[:-1]:
        assert minutes("Give them", note) < minutes("Notes:", note)
        assert minutes("saves", note) <= minutes("Notes:", note)


def verdict_of(code, world=None, language="en"):
    """Run a task as the slides do, after the cells that only import and define things."""
    world = {} if world is None else world
    for kind, text in EDITIONS[language]:
        if kind == "code" and re.search(r"(?m)^def ", text):
            exec(text, world)
    program, _, last = code.rpartition("\n")
    exec(program, world)
    return eval(last, world)


def attempt(task, edits, language="en"):
    return verdict_of(edited(solved(task, language), edits), language=language)


@pytest.mark.slow
@pytest.mark.parametrize("task", TASKS)
@in_each_language
def test_a_task_starts_from_working_code_and_accepts_its_answer(task, language):
    given, _ = tasks_in(EDITIONS[language])[task]
    for code, is_right in (given, False), (solved(task, language), True):
        verdict = verdict_of(code, language=language)
        assert verdict.is_accepted == is_right
        assert not verdict.draw().missing


@pytest.mark.slow
def test_the_extras_of_tasks_4_and_5_end_as_their_notes_say(capsys):
    world = {}
    assert verdict_of(edited(solved("kill"), RESTART), world)
    partition = world["sim"].admin().describe_topics(["orders"])["orders"].partitions[0]
    assert partition.leader == 2 and 1 in partition.in_sync_replicas
    verdict_of(edited(solved("group"), AUDIT))
    assert capsys.readouterr().out.endswith("[b'tea', b'soup', b'tea', b'soup']\n")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "before", "after"),
    [
        ("read", b"", b"tea cake soup pie"),
        ("key", b"cancel tea cake", b"tea cancel cake"),
        ("group", b"tea soup", b"tea soup cake"),
        ("kill", b"", b"tea cake"),
        ("safe", b"", b"tea cake"),
    ],
)
def test_a_task_prints_what_billing_has_got(task, before, after, capsys):
    for code, got in (TASKS[task][0], before), (solved(task), after):
        verdict_of(code)
        assert capsys.readouterr().out == f"billing got: {got.split()}\n"


@pytest.mark.slow
def test_the_open_task_counts_the_duplicate_once(capsys):
    verdict_of(OPEN_TASK)
    assert capsys.readouterr().out == "totals: {b'ann': 7, b'kim': 5}\n"


@pytest.mark.sample(every=3)
@pytest.mark.slow
@pytest.mark.parametrize(
    ("task", "edits"),
    [
        ("send", {THREE: 'b"pie", b"Cake", b"soup"'}),
        ("send", {THREE: '"김밥".encode(), "라면".encode(), "café".encode()'}),
        ("send", {'"orders", order': '"orders", value=order, key=b"ann"'}),
        ("send", {'"orders", order)': '"orders", order).result()', "shop.flush()": ""}),
        ("send", {"shop.flush()": "shop.close()"}),
        ("read", {".value": ".value.decode()"}),
        ("read", {LOOP: f"billed = {{record.value for record in {POLL}}}"}),
        ("read", {'b"pie"': 'b"pie", b"bun"'}),
        ("read", {LOOP: f"billed = [record.value for record in {POLL}]"}),
        ("read", {LOOP: f"{LOOP}\n{LOOP}", '"earliest"': '"earliest", "max_poll_records": 3'}),
        ("key", {"key=customer": 'key=b"customer-" + customer'}),
        ("key", {"order, key=customer": "key=customer, value=order"}),
        ("key", {"partitions=2": "partitions=3"}),
        ("group", {"[a, b]": "[b, a]"}),
        ("group", {'b.subscribe("orders")': 'b.subscribe(["orders"])'}),
        ("kill", {"factor=3": "factor=2"}),
        ("safe", {', acks="all"': ""}),
        ("safe", {'acks="all"': "acks=-1", 's": 2': 's": "2"'}),
        (
            "safe",
            {", configs=configs": "", "controllers=1": "controllers=1, min_insync_replicas=2"},
        ),
        ("safe", {'s": 2': 's": 3', "brokers=3": "brokers=4", "factor=3": "factor=4"}),
    ],
)
@in_each_language
def test_other_right_answers_are_accepted(task, edits, language):
    assert attempt(task, edits, language).is_accepted


@pytest.mark.slow
def test_an_order_that_is_sent_after_the_takeover_has_not_waited_for_it():
    verdict = verdict_of(edited(solved("kill"), {"kill()": "kill()\nsim.run(15_000)"}))
    assert verdict.is_accepted
    assert "waited" not in verdict.why


MISTAKES = [
    ("send", {'b"tea"': 'key=b"tea"'}, "has no value"),
    ("send", {'"orders", order': '"orders", b""'}, "has no value"),
    ("send", {'b"pie"': 'b" "'}, "has no value"),
    ("send", {'"orders", order': '"orders", b"tea"'}, "sent “tea” 4 times"),
    ("send", {'"orders", order': '"orders", b"tea", key=order'}, "sent “tea” 4 times"),
    ("send", {'"orders", order': '"orders", b"order"'}, "sent “order” 3 times"),
    ("send", {THREE: f'b"tea", {THREE}'}, "sent “tea” 2 times"),
    ("send", {'b"pie"': 'b"Soup"'}, "sent “soup” 2 times"),
    ("send", {THREE: '*["김밥".encode()] * 3'}, "sent “김밥” 3 times"),
    ("send", {THREE: 'b"cake, soup, pie"'}, "has 2 orders. The goal is 4. Each `send` takes one"),
    ("send", {THREE: 'b"cake"', '"orders", order': '"orders", order, b"pie"'}, "takes one order"),
    ("send", {THREE: f'{THREE}, b"bun"'}, "has 5 orders. The goal is 4"),
    ("send", {"shop.flush()": ""}, "has not reached the log"),
    ("read", {f", {THREE}": ""}, "sent 1 of its 4 orders"),
    ("read", {'"orders", order': '"orders", b"tea"'}, "sent “tea” 4 times"),
    ("read", {LOOP: f'billed = [b"tea", {THREE}]'}, "has read 0 of 4"),
    ("key", {SEND: f"{SEND}\n{SEND}"}, "sent “tea” 2 times"),
    ("key", {SEND: f'    shop.send("orders", order)\n{SEND}'}, "sent “tea” 2 times"),
    ("key", {SEND: f"    for customer, order in orders:\n    {SEND}"}, "sent “tea” 3 times"),
    ("key", {"order, key": 'b"order", key'}, "sent “order” 3 times"),
    ("key", {"order, key": 'b"", key'}, "has no value"),
    ("key", {"order, key=customer": "key=customer"}, "has no value"),
    ("key", {"order, key=customer": "customer, key=order"}, "“ann” is a customer"),
    ("key", {"order, key": "customer + order, key"}, "the three given orders"),
    ("key", {'(b"ann", b"cancel")': '(b"kim", b"pie")'}, "the three given orders"),
    ("key", {"in orders": "in sorted(orders)"}, "has sent “cancel” before “tea”"),
    ("key", {"key=customer": "key=customer, partition=0"}, "so that the key decides"),
    ("key", {"key=customer": 'headers=[("key", customer)]'}, "“cancel” came before “tea”"),
    ("group", {SEND: f"{SEND}\n{SEND}"}, "sent “tea” 2 times"),
    ("group", {', (b"ann", b"soup")': ""}, "sent 2 of its 3 orders"),
    ("group", {'b.subscribe("orders")': 'b.assign([("orders", 1)])'}, "is no member"),
    ("group", {'b = sim.consumer(client_id="B", **reading)': "b = a"}, "two members"),
    ("group", {"[a, b]": "[a]", "work(members)": "work([a]) + work([a])"}, "B never polls"),
    ("group", {"work(members)": "work([a]) + work([a])"}, "does all the work"),
    ("group", AUDIT, "B is not in the group"),
    ("kill", {CAKE: f"{CAKE}\n{CAKE}"}, "sent “cake” 2 times"),
    ("kill", {CAKE: f"{CAKE}\n{TEA}"}, "sent “tea” 2 times"),
    ("kill", {TEA: ""}, "sent 1 of its 2 orders"),
    ("kill", {"factor=3": "factor=1", "brokers=3": "brokers=5"}, "The only copy"),
    ("kill", {"factor=3": "factor=1", "controllers=1": "controllers=3"}, "The only copy"),
    ("safe", {CAKE: f"{CAKE}\n{CAKE}"}, "sent “cake” 2 times"),
    ("safe", {TEA: ""}, "sent 1 of its 2 orders"),
    ("safe", {'acks="all"': "acks=1"}, "Look at `acks`"),
    ("safe", {'acks="all"': "acks=1, linger_ms=60_000"}, "Change only the settings"),
    ("safe", {'s": 2': 's": 1'}, "How many copies must be in sync?"),
    ("safe", {'s": 2': 's": 3'}, "too few copies are left"),
    (
        "safe",
        {'s": 2': 's": 1', "controllers=1": "controllers=1, replica_lag_time_max_ms=90_000"},
        "never dropped its followers",
    ),
    ("send", {'"shop")': '"shop", acks=0)'}, "`flush` waits for no answer"),
    ("send", {'"orders", order': '"order", order'}, "uses the topic `order`"),
    ("read", {'subscribe("orders")': 'subscribe("order")'}, "uses the topic `order`"),
    ("read", {"10_000": "1_000"}, "Poll for 10_000 ms"),
    ("read", {"earliest": "latest"}, "keep the two settings"),
    ("read", {'_id": "billing"': '_id": "mine"'}, "not in the group `billing`"),
    ("key", {"    shop.send": "    pass\nshop.send"}, "inside the loop"),
    ("key", {"key=customer": "key=order"}, "is the order itself"),
    ("key", {"key=customer": "partition=0"}, "Pass `key=`"),
    ("key", {"key=customer": 'key=b"customer"'}, "All orders have the same key"),
    ("key", {"key=customer": "key=customer + order"}, "they need the same key"),
    ("key", {"key=customer": "key=customer, partition=len(order) % 2"}, "in two partitions"),
    ("group", {"[a, b]": "[a]"}, "B never polls. Add it to `members`"),
    ("group", {"partitions=2": "partitions=3"}, "keep `partitions=2`"),
    ("group", {'"B", **reading': '"B", group_id="billing"'}, "needs `**reading`"),
    ("kill", {"leader.kill()": "", "bill(sim)": "leader.kill()"}, "No order was sent after"),
    ("kill", {"leader.kill()": "leader.close()"}, "has not been killed"),
    ("kill", {"factor=3": "factor=1", **RESTART}, "The same broker leads again"),
    ("kill", {"20_000": "0", "bill(sim)": "[]"}, "20 s after the kill"),
    ("kill", {"replication_factor=3": "3"}, "the orders' partition has not been killed"),
    ("safe", {"50_000": "1_000"}, "Change only the settings"),
    ("safe", {"cut_off(sim, leader)": ""}, "Change only the settings"),
    ("safe", {"50_000": "150_000"}, "Change only the settings"),
    ("safe", {'shop.send("orders", b"cake", key=b"ann")': ""}, "Change only the settings"),
    (
        "safe",
        {'s": 2': 's": 1', "kill()": "kill()\nleader.restart()\nsim.heal()"},
        "only the leader",
    ),
    ("safe", {'acks="all"': "acks=0"}, "Look at `acks`"),
    ("safe", {"factor=3": "factor=2"}, "too few copies are left"),
]

WRONG_BILLS = [
    ("read", {LOOP: POLL}, "`billed` is empty, but billing has read the orders. Loop over"),
    ("read", {LOOP: f"{POLL}\n{LOOP}"}, "Loop over each `poll`"),
    ("read", {APPEND: "print(record.value)"}, "`billed` is empty"),
    ("read", {APPEND: f"pass\n{APPEND}"}, "lacks “tea”"),
    ("read", {APPEND: f"{APPEND}\n    {APPEND}"}, "has “tea” too often"),
    ("read", {APPEND: "billed = record.value"}, "not a list"),
    ("read", {LOOP: f"billed = {POLL}"}, "has whole records"),
    ("read", {LOOP: f"billed.append({POLL})"}, "has a list inside it"),
    ("read", {".value": ".offset"}, "has 0, which is not an order"),
    ("read", {APPEND: "billed.insert(0, record.value)"}, "has “cake” before “tea”"),
    ("key", {"in records]": "in reversed(records)]"}, "has “cancel” before “tea”"),
    ("key", {"10_000": "1_000"}, "has read 0 of 3 orders"),
    ("key", {"records =": f"{POLL}\nrecords ="}, "Poll only in the given line"),
    ("group", {"billed =": "work(members)\nbilled ="}, "`billed` is empty"),
    ("kill", {"billed =": "bill(sim)\nbilled ="}, "`billed` is empty"),
    ("safe", {"billed =": "bill(sim)\nbilled ="}, "`billed` is empty"),
]
"""Attempts that print a wrong bill, although their run alone passes the check."""


def test_a_task_with_a_bill_needs_that_bill():
    assert attempt("read", {"(sim, billed)": "sim"}).why == "Pass `(sim, billed)` to the check."


@pytest.mark.sample(every=8)
@pytest.mark.slow
@pytest.mark.parametrize(("task", "edits", "said"), MISTAKES + WRONG_BILLS)
@in_each_language
def test_a_check_names_the_mistake(task, edits, said, language):
    verdict = attempt(task, edits, language)
    assert not verdict.is_accepted
    assert said in verdict.why


@pytest.mark.slow
def test_a_member_from_an_earlier_attempt_is_named():
    world = {}
    assert verdict_of(solved("group"), world)
    stale = edited(TASKS["group"][0], {"members = [a]": "members = [a, b]"})
    assert "`members` has a consumer from an earlier attempt" in verdict_of(stale, world).why
    assert "two members that both poll" in verdict_of(TASKS["group"][0], world).why


@pytest.mark.parametrize(
    ("task", "edits", "said"),
    [
        ("send", {'b"tea"': f'b"tea", {THREE}'}, "Each `send` takes one order"),
        ("send", {'b"tea"': f"[{THREE}]"}, "Each `send` takes one order"),
        ("send", {"for order in [": "for order in [[", '"pie"]': '"pie"]]'}, "Each `send` takes"),
        ("send", {'b"tea"': '"tea"'}, "value must be bytes, not str: encode it"),
        ("send", {'b"tea"': "[1, 2]"}, "value must be bytes, not list"),
        ("read", {".value": ".value()"}, "Write `record.value`, without parentheses"),
        ("key", {"record.value": "record.value()"}, "`value` is not a method"),
        ("key", {"key=customer": 'key="customer"'}, "For the variable, remove the quotes"),
        ("key", {"key=customer": 'key="ann"'}, "key must be bytes, not str: encode it"),
    ],
)
@pytest.mark.slow
def test_an_error_before_the_check_names_its_cause(task, edits, said, monkeypatch):
    code, world = edited(solved(task), edits), {"mk": mk}
    monkeypatch.setitem(linecache.cache, "<cell>", (0, None, code.splitlines(True), "<cell>"))
    with pytest.raises(TypeError) as raised:
        exec(compile(code, "<cell>", "exec"), world)
    explain(raised.value, world)
    assert said in str(raised.value)


@pytest.mark.slow
def test_two_members_may_share_a_client_id():
    assert verdict_of(edited(solved("group"), {'client_id="B"': 'client_id="A"'})).is_accepted


@pytest.mark.slow
def test_below_the_minimum_an_order_with_acks_1_is_acknowledged_but_invisible():
    """tests/notebooks/test_claims.py shows the same on Apache Kafka."""
    sim = mk.Simulator(seed=7)
    _, second, third, *_ = sim.cluster(brokers=3, controllers=1, min_insync_replicas=2)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[1, 2, 3]])])
    shop = sim.producer(acks=1)
    billing = sim.consumer(auto_offset_reset="earliest")
    billing.assign([("orders", 0)])
    shop.send("orders", b"tea").result()
    sim.run(1_000)
    second.kill()
    third.kill()
    sim.run(12_000)
    assert shop.send("orders", b"cake").result().offset == 1
    assert [it.value for _ in range(3) for it in billing.poll(20_000)] == [b"tea"]
    second.restart()
    assert [it.value for it in billing.poll(30_000)] == [b"cake"]


@pytest.mark.real_time
def test_the_program_to_take_home_bills_each_order_on_real_brokers(tmp_path):
    pytest.importorskip("confluent_kafka", reason="needs confluent-kafka")
    handout = "\n".join(text for _, text in sources("handout"))
    (program,) = python_in(handout)
    assert any(program in text for _, text in CELLS)
    (create,) = re.findall(r"(?m)^minikafka topics create .*", handout)
    with real_brokers(3) as address:
        subprocess.run([sys.executable, "-m", *create.split(), "-b", address], check=True)
        command = [sys.executable, "-c", edited(program, {"127.0.0.1:9092": address})]
        printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    orders = ["b'cake'", "b'soup'", "b'tea'"]
    assert sorted(printed.splitlines()) == [*(f"acknowledged {each}" for each in orders), *orders]
