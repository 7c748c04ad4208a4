# ---
# jupyter:
#   jupytext:
#     text_representation:
#       extension: .py
#       format_name: percent
#   kernelspec:
#     display_name: Python 3 (ipykernel)
#     language: python
#     name: python3
# ---

# %% [markdown]
# # 04 · The producer: how a request is made
#
# `send` returns before the record has left the producer. The record waits in memory with others,
# and they leave in one request. That wait determines both throughput and latency.
#
# **After this chapter you can**
#
# - follow a record from `send` to its acknowledgement, and say how long each step takes,
# - say why a batch was closed, and which setting caused it,
# - predict the costs and benefits of `linger.ms` and `batch.size`,
# - name the four limits on memory and size, and say what happens at each.
#
# The cells build on each other. To begin further down, or after a kernel restart, select a cell and
# choose **Run ▸ Run All Above Selected Cell** first.

# %% [markdown]
# ## One record
#
# A shop's till sends one order, with Kafka's default settings. A message takes 0.2 ms to reach the
# broker. What happens, and when?

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule

sim = mk.Simulator(seed=4)
broker = sim.broker()
sim.admin().create_topics([mk.NewTopic("orders")])
till = sim.producer(client_id="till")
till.send("orders", b"one tea").result()  # the first send also fetches metadata

# %%
predict("04.a", "A round trip takes about 0.5 ms. How many ms until the record is acknowledged?")

# %%
began, seen = sim.now, len(sim.trace)
till.send("orders", b"two teas", key=b"bob").result()
took_ms = (sim.now - began) / 1_000
reveal("04.a", took_ms, within=0.5)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 5.5 ms. The record spent 5 ms *waiting for more records*, and none came. `linger.ms` has defaulted
# to 5 since Kafka 4.0; before that, it was 0.
# </details>
#
# These are the record's events:

# %% jupyter={"outputs_hidden": true}
for event in list(sim.trace)[seen:]:
    if event.kind in ("batch_opened", "batch_closed", "append", "batch_acknowledged"):
        what = {k: v for k, v in event.what.items() if k in ("reason", "records", "base_offset")}
        print(f"{(event.time - began) / 1_000:6.3f} ms  {event.node:9} {event.kind:19} {what}")

# %% [markdown]
# ## Many records
#
# Records of 100 bytes arrive at random times for a tenth of a second, about two per millisecond.
# Two producers get the same records. A does not wait, and B waits up to 20 ms. The microscope shows
# what happens to each record.

# %%
predict("04.b", "213 records arrived. A sent 213 requests for them. How many did B send?",
        [5, 20, 107, 213])  # fmt: skip

# %%
from minikafka.viz import Microscope
from minikafka.viz.microscope import Arrivals, look, settings_of

view = Microscope(
    a={"linger_ms": 0},
    b={"linger_ms": 20},
    arrivals=Arrivals(per_ms=2, record_bytes=100),
    title="What do you gain by waiting 20 ms?",
    settings="Two records of 100 bytes per ms; the broker is 0.2 ms away.",
)
a, b = view.result.a, view.result.b
reveal("04.b", b.requests)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Five. About 40 records arrive in 20 ms, and B sends them in one request.
# </details>

# %% jupyter={"outputs_hidden": true}
view

# %% jupyter={"outputs_hidden": true}
print(f"A: {a.requests:4} requests, {a.sent_bytes:7,} bytes, p99 {a.acknowledged.p99:5.1f} ms")
print(f"B: {b.requests:4} requests, {b.sent_bytes:7,} bytes, p99 {b.acknowledged.p99:5.1f} ms")

# %% [markdown]
# B also sends less than half as many bytes, because every request and every batch has a header. The
# cost is latency: the first record of a batch waits for the last, so B is better for a broker that
# serves a thousand tills, and A is better for the waiting customer.
#
# Hover over a batch to follow it through all lanes. Move a slider to run both producers again.
# **More settings** has the other sliders. (`acks` 1 and `all` give the same result here, because
# there is only one replica.)
#
# | term | meaning | in Python |
# |---|---|---|
# | batch | records for one partition that are sent together | event `batch_opened` |
# | in flight | sent, and awaiting a response | `max_in_flight_requests_per_connection` |
# | accumulator | holds the batches until they are sent | `buffer_memory` |
# | acknowledgement | the broker's confirmation that the batch is written | `future.result()` |
# | latency | here: the time from a record's arrival to its acknowledgement | `.acknowledged` |
# | p50, p99 | the latency that 50 % or 99 % of the records stay within | `.acknowledged.p99` |
#
# ## Why a batch closes
#
# A symbol on each batch says why it was closed. (A batch that is sent immediately has no symbol.)
#
# - **full**: the next record would make it larger than `batch.size`.
# - **linger**: `linger.ms` has expired.
# - **slot**: too many requests were in flight, and one of them has now finished.
# - **flush** or **close**: the program called that method.
#
# A batch also closes when the producer runs out of memory, or when a request leaves for its broker
# anyway. This rule fills the request:

# %%
show_rule("batches_in_request")

# %% [markdown]
# The next run has a rush of customers between 30 and 42 ms.

# %%
rush = Arrivals(per_ms=0.5, burst=20, burst_ms=(30, 42), window_ms=65)
crowd = Microscope(
    a={"linger_ms": 5, "batch_size": 4_096},
    arrivals=rush,
    title="What closes a batch?",
    settings="There is a rush between 30 and 42 ms.",
)
crowd

# %%
crowd.result.a.batches

# %% [markdown]
# At low load, `linger.ms` closes the batches. In the rush, they are full long before it expires.
# In other words, `linger.ms` adds latency when there is little traffic, and none under load. That
# is why 5 ms works as a default.
#
# ## Which producer is faster?
#
# Now the broker is farther away: a message takes 2 ms to reach it. Records also arrive five times
# as often, ten per millisecond.

# %%
predict(
    "04.c",
    "p50 is the median acknowledgement latency. Which linger.ms gives the smaller p50?",
    ["0 ms, without waiting", "1 ms, with a little waiting"],
)

# %%
busy = Arrivals(per_ms=10, record_bytes=100, window_ms=25)
far = Microscope(
    a={"linger_ms": 0},
    b={"linger_ms": 1},
    arrivals=busy,
    latency_ms=2,
    sliders=["linger_ms", "max_in_flight_requests_per_connection", "batch_size"],
    title="Can waiting make it faster?",
    settings="Ten records of 100 bytes per ms; the broker is 2 ms away.",
)
p50 = {0: far.result.a.acknowledged.p50, 1: far.result.b.acknowledged.p50}
reveal("04.c", "0 ms, without waiting" if p50[0] < p50[1] else "1 ms, with a little waiting")

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 1 ms. At most five requests may be in flight (`max.in.flight.requests.per.connection`). A sends
# five tiny requests at once. All later records must then wait for a response, which takes 4 ms. B
# collects about ten records per request, so five requests in flight are enough.
# </details>
#
# Look for the *slot* symbol, a ring, in A's lane:

# %% jupyter={"outputs_hidden": true}
far

# %% jupyter={"outputs_hidden": true}
print(f"linger.ms = 0: p50 {p50[0]:.1f} ms, batches closed by {dict(far.result.a.batches)}")
print(f"linger.ms = 1: p50 {p50[1]:.1f} ms, batches closed by {dict(far.result.b.batches)}")

# %% [markdown]
# ## The whole trade-off
#
# The next chart compares 20 combinations of `batch.size` and `linger.ms`. It uses the distant
# broker, and ten records per millisecond for a tenth of a second.

# %%
import plotly.graph_objects as go

from minikafka.viz.plots import Chart
from minikafka.viz.theme import LIGHT

lingers, sizes = (0, 1, 5, 20, 50), (1_024, 4_096, 16_384, 65_536)
thousand, grid = Arrivals(per_ms=10, record_bytes=100), {}
for size in sizes:
    for ms in lingers:
        settings = settings_of({"linger_ms": ms, "batch_size": size, "latency_ms": 2})
        grid[size, ms] = look(settings, thousand, seed=7).measured()
[(ms, grid[16_384, ms].requests, grid[16_384, ms].acknowledged.p99) for ms in lingers]

# %%
looks = [("write", "dot", "circle"), ("commit", "dash", "square"),
         ("read", "dashdot", "diamond"), ("rule", "solid", "triangle-up")]  # fmt: skip
Chart(
    [go.Scatter(x=[grid[size, ms].requests for ms in lingers],
                y=[round(grid[size, ms].acknowledged.p99, 2) for ms in lingers],
                text=[f"{ms} ms" if size == sizes[-1] else "" for ms in lingers],
                textposition="top right", mode="lines+markers+text", name=f"batch.size = {size:,}",
                line={"color": LIGHT[idea], "dash": dash}, marker={"symbol": symbol, "size": 10})
     for size, (idea, dash, symbol) in zip(sizes, looks, strict=True)],
    layout={"title": "What does each linger.ms cost?", "height": 380,
            "xaxis": {"title": "requests for 1,058 records", "type": "log"},
            "yaxis": {"title": "p99, ms"}},
)  # fmt: skip

# %% [markdown]
# Points on the left need few requests, and points at the bottom have low latency. No setting is
# best at both. With `batch.size` 1,024, it does not matter whether `linger.ms` is 1 or 50: the
# batches fill up first, and there are so many that they queue. Kafka's defaults, 5 ms and 16 KiB,
# work well here: they need 20 requests instead of 126, and add 1.5 ms at p99.
#
# ## Try it: each record's wait
#
# Each dot is a record, and each slope is a batch. Raise `linger_ms` until the slopes stop growing.
# What closes the batches then? Copy the cell and change it. The sliders need Jupyter; on the
# website, edit their first numbers and run the cell.

# %%
import plotly.graph_objects as go
from ipywidgets import IntSlider

from minikafka.lab.live import LiveChart


def waits(linger_ms: int, batch_size: int) -> go.Figure:
    sim = mk.Simulator(seed=4)
    sim.broker()
    till = sim.producer(linger_ms=linger_ms, batch_size=batch_size)
    till.send("orders", b"the first").result()
    began, futures, latencies = sim.now, [], []
    for ms in range(100):  # one record per millisecond
        sim.call_later(ms, lambda: futures.append(till.send("orders", b"." * 100)))
    for ms in range(100):
        sim.run_until(lambda ms=ms: len(futures) > ms and futures[ms].done())
        latencies.append(round((sim.now - began) / 1_000 - ms, 2))
    dots = go.Scatter(y=latencies, mode="markers")
    title = f"Latency with linger.ms = {linger_ms} and batch.size = {batch_size:,}"
    return go.Figure(dots, {"title": title, "xaxis_title": "sent at, ms",
                            "yaxis": {"title": "latency, ms", "range": [0, 52]}})  # fmt: skip


LiveChart(waits, linger_ms=IntSlider(10, max=50), batch_size=IntSlider(2_000, 500, 8_000, 500))

# %% [markdown]
# ## Compression
#
# `compression.type` compresses a whole batch, not each record. It removes bytes that repeat from
# one record to the next. The records here are lines of JSON.

# %%
predict("04.f", "With linger.ms = 0 and two records per ms, how small does gzip make the data?",
        ["hardly smaller", "half the size", "a tenth of the size"])  # fmt: skip

# %%
some, bytes_sent = Arrivals(per_ms=2, record_bytes=100), {}
for ms in (0, 20):
    for codec in ("none", "lz4", "gzip"):
        run = look({"linger_ms": ms, "compression_type": codec}, some).measured()
        bytes_sent[ms, codec] = run.sent_bytes
part = bytes_sent[0, "gzip"] / bytes_sent[0, "none"]
outcome = "half the size" if part > 0.25 else "a tenth of the size"
reveal("04.f", "hardly smaller" if part > 0.75 else outcome)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Hardly smaller. Each batch has only one record, so almost nothing repeats. With `linger.ms` = 20,
# gzip shrinks the data to a quarter.
# </details>

# %% jupyter={"outputs_hidden": true}
for (ms, codec), size in bytes_sent.items():
    print(f"linger {ms:2} ms  {codec:5} {size:7,} bytes")

# %% [markdown]
# The broker stores and serves a batch compressed, so its disk and all consumers benefit too. The
# producer pays in CPU time: gzip takes several times as long as lz4. `batch.size` applies to the
# size *after* compression. The producer estimates that size from the topic's recent batches. It
# lowers the estimate slowly, by half a per cent per batch, and raises it immediately.
#
# ## Is the simulator right?
#
# All numbers so far come from the simulator. `minikafka bench calibrate` fits it to a real machine
# with five short programs. They measure the cost of a record, a request and a byte, the network's
# latency, and how late a sleeping program wakes up. We used the fitted simulator to predict twenty
# other settings (a few are close to one of the five programs). Then we ran each setting against two
# real brokers, ours and Apache Kafka.

# %%
from minikafka.bench import charts, trade_chart
from minikafka.bench.stage import Load, Machines, Simulated, perform

table = charts.stored(trade_chart.NAME)
machines = Machines.of(table["brokers"]["apache"]["machines"])
link = machines.link
print(f"send: {machines.send_us:.1f} µs per record")
print(f"including the broker: {machines.client.request_us:.0f} µs per request,", end=" ")
print(f"and a one-way latency of {link.latency_us} to {link.latency_us + link.jitter_us} µs")

# %% [markdown]
# With these numbers, you can predict how Apache Kafka behaves on that machine without running it.
# Here are the results for 2,000 records per second, 100 bytes each, with the default settings:

# %%
asked = Load(3_000, per_s=2_000)
answer = perform(Simulated(machines), {"batch_size": 16_384, "linger_ms": 5}, asked)
print(f"predicted: p50 {answer.p50_ms:.2f} ms, p99 {answer.p99_ms:.2f} ms")

# %%
predict("04.e", "By what percentage is the predicted p50 off? Take the median of all settings.")

# %%
errors = table["brokers"]["apache"]["median_error"]
reveal("04.e", round(100 * errors["p50_ms"]), within=5)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# By 12 %. The throughput is off by 11 %, and p99 by 52 %. The chart shows the details.
# </details>

# %% jupyter={"outputs_hidden": true}
from IPython.display import display_svg

from minikafka.viz.static import svg, themed

apache = table | {"brokers": {"apache": table["brokers"]["apache"]}}
display_svg(themed(svg(trade_chart.chart(apache, 832))), raw=True)

# %% [markdown]
# Squares are measurements, and rings are predictions. The simulator predicts waiting well, because
# 20 ms of linger is the same on every machine. It misses two things:
#
# - On the right, it misses p99 when waits are short. On a real machine, that p99 comes from other
#   processes, garbage collection and threads that wake up late. The simulator has none of them.
# - On the left, it misses medium batch sizes. With a JVM on the same machine, a request of 40
#   records costs more than the simulator estimates from a single record.
#
# The left side also holds a surprise. A program that sends as fast as it can fills its batches even
# with `linger.ms` = 0. It holds Python's interpreter lock, so the thread that reads the responses
# runs late. All in-flight slots stay occupied, and records pile up. Without this effect, the
# simulator would predict less than half of the real throughput at `batch.size` 16,384.
#
# The predictions for our own broker are similar. You can also *tune* in the simulator. For 10,000
# records per second and a p99 under 20 ms, it chose `linger.ms` = 16, and predicted 17 ms. Both
# real brokers took about 27 ms. With `linger.ms` = 13, they met the limit with less than half as
# many requests as the defaults (`minikafka bench tuning`). So always measure its choice.
#
# ## Four limits
#
# The producer immediately rejects a record that is larger than **`max.request.size`** (1 MiB),
# before it takes any memory. **`batch.size`** (16 KiB) rejects nothing: a larger record gets its
# own batch.

# %%
strict = sim.producer(client_id="strict", max_request_size=1_000)
try:
    strict.send("orders", b"." * 2_000)
except mk.KafkaError as error:
    print(error)
strict.send("orders", b"." * 900).result().offset

# %% [markdown]
# **`buffer.memory`** (32 MiB) limits all batches that are open, waiting or in flight. When it is
# used up, `send` blocks for up to **`max.block.ms`** (one minute), and then raises an error. This
# tells the program that the broker is down or cannot keep up.

# %%
predict(
    "04.d",
    "buffer.memory is 20,000, batch.size 4,000. The broker is down. How many records of 1,000 "
    "bytes does send accept before it blocks?",
)

# %%
world = mk.Simulator(seed=4)
server = world.broker()
world.admin().create_topics([mk.NewTopic("orders")])
small = world.producer(buffer_memory=20_000, batch_size=4_000, max_block_ms=500, linger_ms=100)
small.send("orders", b"the first").result()
server.crash()
taken = 0
try:
    while True:
        small.send("orders", b"." * 1_000)
        taken += 1
except mk.KafkaError as error:
    gave_up = error
reveal("04.d", taken, within=1)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 15: five batches of 4,000 bytes, with three records each. A batch reserves `batch.size` bytes when
# it is opened. Four records of 1,000 bytes do not fit, because of their overhead.
# </details>
#
# This is the error that `send` raised:

# %%
print(gave_up)

# %% [markdown]
# You can see this in any microscope above. Under **More settings**, set `buffer.memory` to 16 KB
# and the arrival rate to ten records per millisecond. A hatched bar shows how long `send` blocks.
#
# The broker's limit is the topic's **`max.message.bytes`**. If a batch exceeds it, the producer
# **splits** the batch and sends the parts. Only a single record that is too large fails.

# %%
sim.admin().create_topics([mk.NewTopic("narrow", configs={"max.message.bytes": "2000"})])
wide = sim.producer(client_id="wide")
futures = [wide.send("narrow", b"." * 400) for _ in range(8)]
wide.flush()
closed = [(e.what["reason"], e.what["records"]) for e in sim.trace.of("batch_closed")
          if e.what["topic"] == "narrow"]  # fmt: skip
[future.result().offset for future in futures], closed

# %% [markdown]
# All records arrived in order. It just took a few more requests.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check, show_rule

# %% [markdown]
# ### 1 · Write the rule: linger
#
# The producer asks this rule when it opens a batch, and again when the batch closes early. Let a
# batch wait for more records, but never in vain. The check runs the engine with your rule, and
# shows you any harm that it does.


# %%
def ready_after_ms(linger_ms, is_full, needs_memory, is_flushing):
    """How long after its first record a batch is ready to be sent."""
    return linger_ms


check("04.1", rule=ready_after_ms)

# %%
show_rule("ready_after_ms", folded=True)

# %% [markdown]
# ### 2 · Goal: few requests, low latency
#
# Take the 1,058 records from the trade-off chart: 10,000 per second, with the broker 2 ms away.
# Replace the dots with settings that need **at most 10 requests** and keep **p99 under 20 ms**. You
# can experiment in the `far` microscope, which shows a quarter of the 100 ms.

# %%
settings = {"linger_ms": ..., "batch_size": ...}

check("04.2", settings)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# settings = {"linger_ms": 15, "batch_size": 16_384}
# ```
#
# Ten records per millisecond fill 16 KiB in about 13 ms, so a longer linger changes nothing. A
# larger batch would take longer to fill than the p99 limit allows.
# </details>
#
# ### 3 · Back pressure
#
# Write `send_all` so that it sends every value to the topic `log`, in order. The producer has
# little memory, and the broker is down for a few seconds, so `send` sometimes raises
# `mk.KafkaError`. Do not lose a value, and do not send one twice.


# %%
def send_all(producer: mk.Producer, values: list[bytes]) -> None:
    """Send them all, however long it takes."""
    for value in values:
        producer.send("log", value)


check("04.3", send_all)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def send_all(producer: mk.Producer, values: list[bytes]) -> None:
#     for value in values:
#         while True:
#             try:
#                 producer.send("log", value)
#                 break
#             except mk.KafkaError:
#                 pass  # out of memory: the record was not accepted, so try it again
#     producer.flush()
# ```
#
# If `send` raises, the producer has not accepted the record. If `send` returns, the producer has
# the record and retries it automatically.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **Names, defaults and meanings are the same**, and so is the order of the decisions.
# - **Java runs serializers and interceptors** before a record enters a batch. Here, keys and values
#   are bytes. A partitioner is a class in Java and a function here.
# - **Errors from `send`.** Our `send` raises if a record is too large or memory runs out. Java
#   returns a failed future.
# - **Compression.** Both producers estimate the compressed size, and put more than `batch.size`
#   into a batch. Java compresses records as they arrive. Ours compresses a batch when it closes,
#   and reserves memory for the uncompressed records until then.
#
# ## Summary
#
# A batch collects records until `linger.ms` expires or it reaches `batch.size`. It leaves when an
# in-flight slot is free. Large batches save requests, but delay their first records. Under load,
# batches fill before `linger.ms` expires, and a short wait can even lower the latency. When
# `buffer.memory` is used up, `send` blocks and slows the program down.
#
# **Next:** [05 · The fetcher: how a record is read](05_the_fetcher.ipynb)
