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
# # 03 · The wire: bytes become a conversation
#
# A client and a broker share only a TCP connection, which is a plain stream of bytes. In this
# chapter, you build requests by hand and send them to a real broker. Then you record the requests
# of a third-party client.
#
# **After this chapter you can**
#
# - split a stream into frames, and match each response to its request,
# - explain how an old and a new program agree on a version,
# - find a key, a value and a varint in the bytes of a produce request,
# - say what a broker changes in a batch before a consumer fetches it,
# - say what a broker does with corrupt bytes.
#
# The cells build on each other. To begin further down, or after a kernel restart, select a cell and
# choose **Run ▸ Run All Above Selected Cell** first.

# %% [markdown]
# ## A size, then the message
#
# TCP preserves the order of bytes but not message boundaries. One write may arrive in three pieces,
# and two writes may arrive as one, so each message begins with its size. The size and the message
# together are a *frame*.
#
# We build the smallest request by hand: ApiVersions, which asks "which versions do you support?"

# %%
import minikafka as mk
from minikafka.lab import predict, reveal, show_rule

predict("03.smallest", "How many bytes is the smallest request, excluding its size?")

# %%
import socket
import struct


def ask_versions(correlation_id: int, version: int = 0) -> bytes:
    """An ApiVersions request: API key 18, version, correlation id, and no client id (-1)."""
    message = struct.pack(">hhih", 18, version, correlation_id, -1)
    return struct.pack(">i", len(message)) + message


reveal("03.smallest", len(ask_versions(7)) - 4)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Ten. The *API key* (the request type) takes two bytes, and the version takes two. The *correlation
# id* (a number that the response echoes) takes four. The last two say that there is no client id.
# </details>
#
# All these numbers are *big-endian*: the most significant byte comes first.

# %% jupyter={"outputs_hidden": true}
ask_versions(7).hex(" ")

# %% [markdown]
# Now we send the request to a real broker, over a real socket.

# %%
import logging
from contextlib import ExitStack

logging.disable(logging.WARNING)  # our bad requests would trigger warnings
stack = ExitStack()
broker = stack.enter_context(mk.local_broker())
host, port = broker.address.split(":")


def read_frame(connection: socket.socket) -> bytes:
    """Read the next whole frame, and return it without its size."""
    stream = connection.makefile("rb")
    (size,) = struct.unpack(">i", stream.read(4))
    return stream.read(size)


with socket.create_connection((host, int(port))) as connection:
    connection.sendall(ask_versions(7))
    response = read_frame(connection)
correlation_id, error_code, count = struct.unpack_from(">ihi", response)
correlation_id, error_code, count

# %% [markdown]
# The response has our correlation id (7), no error (0), and the number of APIs that it lists. A
# response does not name its API or its version. **The client must remember what it requested**, and
# the correlation id tells it which request this was.
#
# ## Several at once
#
# A client can send more requests before the first response arrives.

# %%
predict(
    "03.order",
    "A client sends three requests at once, with the ids 3, 1 and 2. In which order do the "
    "responses arrive?",
    ["1 2 3", "3 1 2", "in any order"],
)

# %%
with socket.create_connection((host, int(port))) as connection:
    connection.sendall(ask_versions(3) + ask_versions(1) + ask_versions(2))
    stream = connection.makefile("rb")
    order = []
    for _ in range(3):
        (size,) = struct.unpack(">i", stream.read(4))
        order.append(struct.unpack(">i", stream.read(size)[:4])[0])
reveal("03.order", " ".join(map(str, order)))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 3 1 2, the order of the requests. A broker handles the requests on one connection strictly in
# order, even if the first is a fetch that waits for records. A client therefore opens two
# connections if two requests must not wait for each other.
# </details>
#
# ## Agreeing on a version
#
# A client from the future sends version 99. How can today's broker send a response that this client
# can read?

# %%
with socket.create_connection((host, int(port))) as connection:
    connection.sendall(ask_versions(5, version=99))
    response = read_frame(connection)
correlation_id, error_code = struct.unpack_from(">ih", response)
mk.ErrorCode.of(error_code).name, response[6:].hex(" ")

# %% [markdown]
# The broker responds in version 0, which every client must understand. The response says
# "unsupported", and that the broker knows versions 0 to 4 of API 18 (`00 12`). The client tries
# again in version 4 and gets the whole list. From then on, it uses the newest version of each API
# that both sides know. This lets clients and brokers be upgraded at different times.

# %% [markdown]
# ## A record on the wire
#
# A producer sends one order. Here is its request, field by field. Hover over a field to see its
# bytes, or over a byte to see its field.

# %%
from minikafka.viz import WireExplorer

sim = mk.Simulator(seed=3)
sim.broker()
sim.admin().create_topics([mk.NewTopic("orders")])
sim.producer(client_id="early").send("orders", b"water").result()
till = sim.producer(client_id="till")
till.send("orders", b"two teas", key=b"bob", headers=[("table", b"4")]).result()


def messages(name: str, by: str = "broker-1") -> list:
    """All messages with this name that a node has sent."""
    sent = [event.what for event in sim.trace.of("sent") if event.node == by]
    return [each for each in sent if type(each.body).__name__ == name]


(produce,) = messages("ProduceRequest", by="till")
WireExplorer(
    produce,
    title="How does an order travel?",
    settings="one record, key `bob`, one header",
    caption="seed 3",
)

# %% [markdown]
# 1. **`bob` and `two teas` appear unchanged.** The broker does not interpret keys or values.
# 2. The 61-byte **batch** header comes before them. It has one checksum for the rest of the batch.
#    The broker verifies the checksum and stores the records as they are.
# 3. **The lengths in a record are varints**, so the length of `two teas` takes one byte instead of
#    four. That byte is `10`, which is 16, not 8. Lengths are doubled to leave room for -1, which
#    means null (see exercise 3). The length of the whole record, 25, is written as `32`.
# 4. The line beside the version buttons says what a version changed. Version 13 replaces the
#    topic's name with a 16-byte **id**. A topic that is deleted and recreated gets a new id.
# 5. Version 9 is the first *flexible* version. Its lengths are shorter, and `tagged fields` leave
#    room for future additions. Each is stored as length + 1, so that 0 can mean null.
# 6. `acks` is -1, which means *all*.
#
# | term | meaning | in Python |
# |---|---|---|
# | version | the layout of the fields | `request.version` |
# | error code | a number in a response; 0 means success | `mk.ErrorCode` |
# | flexible version | has short lengths and room for new fields | `ProduceRequest.FLEXIBLE` |
# | varint | a number in as few bytes as possible, seven bits per byte | |
#
# The response is small. The producer needs one number from it: `base_offset`, the record's position
# in its partition. It is 1, because another customer ordered water earlier.

# %%
messages("ProduceResponse")[-1].body.responses[0].partition_responses[0].base_offset

# %% [markdown]
# ## From the broker to a consumer
#
# A consumer reads the order with a Fetch request that starts at offset 1.

# %%
with sim.consumer(client_id="kitchen") as kitchen:
    kitchen.assign([("orders", 0)])
    kitchen.seek(("orders", 0), 1)
    kitchen.poll(timeout_ms=1_000)
WireExplorer(
    messages("FetchRequest", by="kitchen")[0],
    title="What does a consumer request?",
    settings="from offset 1 of orders-0",
    caption="seed 3",
)

# %% [markdown]
# 1. **`fetch_offset` is the consumer's position.** It is part of the request, so the broker does
#    not need to track it.
# 2. `min_bytes` is 1 and `max_wait_ms` is 500. If there are no records, **the broker waits** up to
#    half a second before it sends an empty response. This way, a new record is delivered
#    immediately, and the consumer does not have to send a thousand requests per second.
# 3. `max_bytes` and `partition_max_bytes` limit the response. But the first batch is always sent
#    whole, or the consumer could never get past a large batch.
# 4. `session_epoch` 0 opens a *session*: the next fetch names only the partitions that changed.
#
# This is the response:

# %%
fetched = messages("FetchResponse")[0]
WireExplorer(
    fetched,
    title="What does a consumer get?",
    settings="the response to that fetch",
    caption="seed 3",
)

# %%
predict(
    "03.back",
    "The batch is 87 bytes. How many of them did the broker change between producer and consumer?",
)

# %%
written = produce.body.topic_data[0].partition_data[0].records
read = fetched.body.responses[0].partitions[0].records
changed = [at for at, (a, b) in enumerate(zip(written, read, strict=True)) if a != b]
reveal("03.back", len(changed))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# Five. Byte 7 is the last byte of `base_offset`: the producer always writes 0, and the broker
# changed it to 1. Bytes 12 to 15 are the leader epoch, which counts the partition's leader changes:
# -1 became 0.
# </details>
#
# The checksum does not cover these two fields, so the consumer verifies the producer's own
# checksum. The response also carries `high_watermark`, where a consumer must stop:

# %%
show_rule("readable_end")

# %% [markdown]
# ## Recording another client
#
# So far, we have seen only our own clients. `Capture` sits between a client and a broker and
# records every frame. The client is librdkafka with its defaults. We give the record a fixed
# timestamp, so that its bytes are the same in every run.

# %%
predict(
    "03.first",
    "Which requests does librdkafka send before its first record?",
    ["nothing", "ApiVersions", "Metadata", "ApiVersions and Metadata"],
)

# %%
from minikafka.lab.librdkafka import has_librdkafka, recorded_requests

capture = mk.Capture()
if has_librdkafka(otherwise="It uses the requests of an earlier run."):
    import confluent_kafka

    with mk.local_broker(advertised_listeners=capture.listener) as behind:
        capture.forward_to(behind.address)
        stranger = confluent_kafka.Producer({"bootstrap.servers": capture.address, "log_level": 0})
        stranger.produce("orders", b"an espresso", key=b"eve", timestamp=1_000)
        stranger.flush(10)
else:
    capture.frames += recorded_requests()
capture.close()
asked = dict.fromkeys(f"{f.name} v{f.version}" for f in capture.frames if not f.is_answer)
before = [name.split()[0] for name in asked if not name.startswith("Produce")]
reveal("03.first", " and ".join(sorted(set(before) & {"ApiVersions", "Metadata"})))

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# ApiVersions and Metadata. The client first learns which versions the broker supports, and which
# broker leads the partition. Then it sends the record.
# </details>
#
# These are its requests. Its produce request has the same structure as ours, but an older version:
# 10 is the newest that this librdkafka knows.

# %% jupyter={"outputs_hidden": true}
list(asked)

# %%
(espresso,) = [f for f in capture.frames if f.name == "Produce" and not f.is_answer]
[line.split(maxsplit=2)[1:] for line in str(espresso.tree).splitlines() if "espresso" in line]

# %% [markdown]
# ## Corrupt bytes
#
# Now we send that request to a simulated broker, with one bit flipped. `judge.ask` returns the
# broker's response without changing the broker, so every attempt starts from the same state.
# Imagine a wrong bit in the size, the correlation id, the client's name, the topic's name, or the
# value. Does the broker return an error, close the connection, or notice nothing?

# %%
predict(
    "03.unnoticed",
    "The request is 128 bytes. In how many does a flipped lowest bit go unnoticed?",
)

# %%
world = mk.Simulator(seed=3)
judge = world.broker()
world.admin().create_topics([mk.NewTopic("orders")])
again = espresso.frame[:8] + (42).to_bytes(4, "big") + espresso.frame[12:]  # correlation id 42
explorer = WireExplorer(
    again,
    ask=judge.ask,
    title="Which bytes are protected, and by what?",
    settings="librdkafka's espresso, one wrong byte at a time",
    caption="seed 3",
)
reveal("03.unnoticed", explorer.outcomes["same"], within=5)

# %% [markdown]
# <details><summary>The answer, and why</summary>
#
# 17 bytes. The map shows where they are, and what protects the others.
# </details>

# %%
explorer

# %% [markdown]
# Choose a byte and press **C** to corrupt it. Then press **A** to fill the whole map.
#
# 1. **Σ, 66 bytes: the checksum fails.** It covers the batch from `attributes` to the end. The
#    broker returns `CORRUPT_MESSAGE`, keeps the connection open, and writes nothing. (The checksum
#    does not cover `magic`, but a wrong `magic` gives the same error.)
# 2. **!, 25 bytes: a value is invalid.** There is no topic `nrders`, no partition 1, and no `acks`
#    of -2. A producer's batch must begin at offset 0. The broker returns a specific error code.
# 3. **×, 11 bytes: the frame cannot be decoded.** The API or version is unknown, or a wrong length
#    shifts all later fields. The broker cannot build a readable response, so it closes the
#    connection.
# 4. **…, 4 bytes: the size is too large.** A wrong first byte adds 16,777,216 to it. The broker
#    waits for the missing bytes, but reserves no memory for them.
# 5. **≠, 5 bytes: the response is different.** If the last byte of the correlation id is wrong, the
#    broker writes the record and responds to request 43, while the client waits for 42. If the API
#    key becomes 1, the bytes decode as an empty Fetch, because a broker ignores bytes after the
#    last field.
# 6. **=, the rest: the broker notices nothing.** A client may call itself `sdkafka`, and may choose
#    any `timeout_ms`. Version 11 of this request looks like version 10. The broker overwrites the
#    leader epoch anyway. Only the network's checksums, or TLS, protect these bytes.
#
# If you flip **all bits** (key **L**), more frames cannot be decoded: there is no API 255.
#
# A real broker runs the same code behind a socket. We send it the correct request, and then the
# same request with one wrong letter.


# %%
from minikafka.wire.anatomy import dissect_response


def send(frame: bytes) -> bytes:
    """Send these bytes to the broker and return its response."""
    with socket.create_connection((host, int(port)), timeout=5) as connection:
        connection.sendall(frame)
        connection.shutdown(socket.SHUT_WR)
        return connection.makefile("rb").read()


with mk.Admin(broker.address) as admin:
    admin.create_topics([mk.NewTopic("orders")])
for frame in (again, again.replace(b"espresso", b"espressi")):
    response = dissect_response(send(frame), espresso.api_key, espresso.version)
    print([row.split(maxsplit=2)[2] for row in str(response).splitlines() if "error_code" in row])

# %% [markdown]
# The next two frames cannot be decoded at all. One has an unknown API, the other a negative size.

# %%
cut = again[:4] + b"\x00\x63" + again[6:]  # API 99
send(cut), send(struct.pack(">i", -5))

# %% [markdown]
# The broker sends no response, because the client could not interpret it. It closes only that
# connection, and logs the reason.

# %%
stack.close()  # stops the broker

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
import minikafka as mk
from minikafka.lab import check

# %% [markdown]
# ### 1 · Read a frame
#
# `00 00 00 11 00 03 00 01 00 00 00 2a ff ff 00 00 00 01 00 01 74` is a whole request. What are its
# API key, version and correlation id?

# %%
api_key, version, correlation_id = ..., ..., ...

check("03.1", (api_key, version, correlation_id))

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# api_key, version, correlation_id = 3, 1, 42
# ```
#
# After the size (17), the API key and the version take two bytes each. The correlation id takes
# four: `00 00 00 2a` is 42. API 3 is Metadata, and this request is about the topic `t` (`74`).
# </details>
#
# ### 2 · Split a stream
#
# Write `frames` so that it returns two things: the complete frames in `data`, without their sizes,
# and the remaining bytes. These belong to a frame that has not fully arrived.


# %%
def frames(data: bytes) -> tuple[list[bytes], bytes]:
    """Whole frames, and the rest."""
    return [], data


check("03.2", frames)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def frames(data: bytes) -> tuple[list[bytes], bytes]:
#     found = []
#     while len(data) >= 4 and len(data) >= 4 + int.from_bytes(data[:4], "big"):
#         end = 4 + int.from_bytes(data[:4], "big")
#         found.append(data[4:end])
#         data = data[end:]
#     return found, data
# ```
#
# Even the size can arrive in parts, so wait until you have all four of its bytes.
# </details>
#
# ### 3 · Zigzag
#
# A varint has no sign, so a small negative number would need ten bytes. To avoid that, signed
# numbers are mapped to unsigned ones first: 0, -1, 1, -2, 2 become 0, 1, 2, 3, 4. Write `zigzag`.


# %%
def zigzag(number: int) -> int:
    """The unsigned number that stands for this signed one."""
    return number


check("03.3", zigzag)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# def zigzag(number: int) -> int:
#     return 2 * number if number >= 0 else -2 * number - 1
# ```
#
# A null key, whose length is -1, is therefore the single byte `01`.
# </details>

# %% [markdown]
# ## What real Kafka does differently
#
# - **The bytes are the same.** minikafka declares all requests that a client or tool sends to a
#   broker, in all versions of Kafka 4. It advertises only those that it handles.
# - **Memory.** Kafka allocates the whole request as soon as it has read the size, up to 100 MiB
#   (`socket.request.max.bytes`). Our buffer grows as the bytes arrive.
# - **Text.** Kafka decodes a name with invalid UTF-8 as best it can. Our broker closes the
#   connection.
# - **Security is off by default in both.** Production clusters usually encrypt these bytes, require
#   a login, and check each request against the user's permissions. Chapter 21 turns all that on.
#
# ## Summary
#
# A frame is a size followed by a message. A request names its API, its version and a correlation
# id; the response echoes only the id. Both sides use the newest version that both know. Records
# travel in batches with one checksum. The producer, the disk and the consumer have the same bytes,
# except for the offset and the epoch. A broker returns an error for an invalid request, and closes
# the connection if it cannot decode the request.
#
# **Next:** [04 · The producer: how a request is made](04_the_producer.ipynb)
