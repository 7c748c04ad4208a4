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
# # 21 · Security: who may do what
#
# Alice logs in to a broker, and you are on the same network. These are the bytes that you see.

# %%
from minikafka.viz import WireExplorer

login_request = bytes.fromhex(
    "00000021 0024 0002 00000003 0004 73686f70 00 11 00616c696365 00677265656e2d746561 00"
)
WireExplorer(login_request, field="auth_bytes", title="Where is the password?")

# %% [markdown]
# **You need:** chapters [03](03_the_wire.ipynb) and [09](09_groups.ipynb). **Time:** 40 minutes.
#
# Her password is `green-tea`, and you can simply read it. So a password alone does not make Kafka
# safe. Security has three parts: *authentication* (who are you?), *encryption* (who else can read
# this?) and *authorization* (what may you do?). By default, all three are off, so anybody who can
# reach a broker may read and delete everything.
#
# ## Authentication with SASL: who are you?
#
# A broker's *listener* is a port with a protocol. Ours is `SASL_PLAINTEXT`: SASL means that each
# connection must log in, and PLAINTEXT means that nothing is encrypted. There are several ways to
# log in, called *mechanisms*. The simplest one has a similar name, PLAIN, and just sends the
# password. Its users are listed in the broker's settings. (The lines about SCRAM are for the next
# section.)

# %%
import minikafka as mk

PASSWORDS = {"alice": "green-tea", "bob": "mocha", "root": "f7kq-29xm"}
USERS = """org.apache.kafka.common.security.plain.PlainLoginModule required
    user_alice="green-tea" user_bob="mocha" user_root="f7kq-29xm";"""
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
SECURED = {
    "listeners": "SASL_PLAINTEXT://:9092",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": USERS,
    "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config": SCRAM,
}


def login(user, mechanism="PLAIN"):
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": mechanism,
        "sasl_username": user,
        "sasl_password": PASSWORDS[user],
    }


# %% [markdown]
# Alice logs in, and orders two teas. You are an *eavesdropper*: somebody who sees every byte of her
# connection, and searches them for her secrets. The picture shows in bold what you can read.

# %% jupyter={"source_hidden": true}
# Two helpers: overheard() returns her bytes, and search_in() searches them
from minikafka.lab import show_tables
from minikafka.wire.connection import encode_request
from minikafka.wire.types import joined

SECRETS = {"user": "alice", "password": "green-tea", "topic": "orders", "record": "two teas"}


def overheard(sim, client):
    requests = [event.what for event in sim.trace.of("sent") if event.node == client]
    return b"".join(joined(encode_request(request)) for request in requests)


def search_in(data, title):
    found = [(name, word if word.encode() in data else "?") for name, word in SECRETS.items()]
    return show_tables(title, {"what you can read": found}, marked=SECRETS.items())


# %%
plain = mk.Simulator(seed=21)
plain.broker(**SECURED)
plain.producer(client_id="shop", **login("alice")).send("orders", b"two teas").result()
search_in(overheard(plain, "shop"), "A login with PLAIN")

# %% [markdown]
# ## SCRAM: prove it, but do not say it
#
# You can read everything, and from now on you can log in as Alice. Could she prove that she knows
# the password, without sending it? She could send a hash of it, but then you would simply record
# that hash, and send it yourself. So the proof has to be different each time. That is the idea of a
# second mechanism, SCRAM, which needs four messages:

# %%
from minikafka.lab import show_case

show_case("21.scram")

# %% [markdown]
# Each side adds a random text that it never uses again (a *nonce*), so a recorded proof is useless
# for the next login. The *salt* is a fixed random value for each user, so that two equal passwords
# have different hashes. For SCRAM, the broker does not store the password, but only values that are
# computed from its hash.
#
# You can add a SCRAM user while the broker runs. Alice gets the same password, and orders again.

# %%
scram = mk.Simulator(seed=21)
scram.broker(**SECURED)
scram.admin(**login("root")).alter_user_scram_credentials({"alice": "green-tea"})
shop = scram.producer(client_id="shop", **login("alice", "SCRAM-SHA-256"))
shop.send("orders", b"two teas").result()
search_in(overheard(scram, "shop"), "A login with SCRAM")

# %% [markdown]
# The password is hidden, but the order is not, because **SCRAM protects only the login**. And a
# weak password is still in danger. You have recorded all four messages, so you can test guesses.
# Here are four of them.

# %% jupyter={"source_hidden": true}
# fits() tests one guess
import hashlib
import hmac
from base64 import b64decode

sent = [event.what for event in scram.trace.of("sent") if hasattr(event.what.body, "auth_bytes")]
talk = [bytes(each.body.auth_bytes) for each in sent]
hello, challenge, proof = talk[[b"n=alice" in each for each in talk].index(True) :][:3]


def fits(guess):
    """Compute the proof that a client with this password would send (RFC 5802, section 3)."""
    _, salt, iterations = (field[2:] for field in challenge.split(b","))
    salted = hashlib.pbkdf2_hmac("sha256", guess.encode(), b64decode(salt), int(iterations))
    key = hmac.digest(salted, b"Client Key", "sha256")
    final, _, recorded = proof.partition(b",p=")
    messages = b",".join([hello.removeprefix(b"n,,"), challenge, final])
    signature = hmac.digest(hashlib.sha256(key).digest(), messages, "sha256")
    return bytes(a ^ b for a, b in zip(key, signature, strict=True)) == b64decode(recorded)


# %%
from minikafka.lab import ask

(password,) = [guess for guess in ["123456", "alice", "black-tea", "green-tea"] if fits(guess)]
failures = scram.trace.of("authentication_failed")
ask("21.guess", f"You have found {password}. The broker has seen {len(failures)} failures.")

# %% [markdown]
# ## Encryption with SSL/TLS: who else can read this?
#
# The real solution is to encrypt the whole connection with TLS, as a browser does for `https`.
# Kafka's settings call TLS by its old name, SSL, so a listener with a login inside TLS is called
# `SASL_SSL`. The broker also needs a *certificate*, which proves its address or host name. The
# certificate is signed by a *certificate authority* (CA) that the client trusts. The broker keeps
# its certificate and private key in a *keystore*, and the client keeps the CA's certificate in a
# *truststore*.
#
# The simulator has no TLS, so this cell starts a real broker, and records the bytes that cross the
# network. Alice uses PLAIN again.

# %% jupyter={"source_hidden": true}
# tls_broker() runs a broker behind a recorder, and writes the CA's certificate to a file
from contextlib import contextmanager


@contextmanager
def tls_broker(certified_host="127.0.0.1"):
    import trustme

    authority = trustme.CA()
    certificate = authority.issue_cert(certified_host)
    with mk.Capture() as capture, authority.cert_pem.tempfile() as ca_file:
        configs = {
            "listeners": "SASL_SSL://127.0.0.1:0",
            "advertised.listeners": f"SASL_SSL://{capture.address}",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": USERS,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.key": certificate.private_key_pem.bytes().decode(),
            "ssl.keystore.certificate.chain": certificate.cert_chain_pems[0].bytes().decode(),
        }
        with mk.local_broker(**configs) as broker:
            capture.forward_to(broker.address)
            yield capture, ca_file


# %% tags=["needs-sockets"]
from IPython.display import display

from minikafka.lab import has_package


def order_with_tls(certified_host):
    with tls_broker(certified_host) as (broker, ca_file):
        tls = {"security_protocol": "SASL_SSL", "ssl_truststore_location": ca_file}
        with mk.Producer(broker.address, **login("alice") | tls) as shop:
            shop.send("orders", b"two teas").result()
    return bytes(broker.carried)


if has_package("trustme"):  # the package that makes our certificates
    display(search_in(order_with_tls(certified_host="127.0.0.1"), "PLAIN inside TLS"))

# %% [markdown]
# Now you cannot read anything, although you still see which machines talk, when, and how much. But
# encryption is useless if Alice talks to the wrong machine. Suppose that you pretend to be the
# broker at 127.0.0.1. You have a valid certificate from the same authority, but it is for your own
# host name. Does she send you her password?

# %% tags=["needs-sockets"]
import logging

if has_package("trustme"):
    logging.disable(logging.WARNING)  # both sides would log the refused connection
    try:
        order_with_tls(certified_host="eavesdropper.example.com")
    except mk.AuthenticationError as error:
        print(error.message.rpartition(": ")[2])
    logging.disable(logging.NOTSET)

# %% [markdown]
# No, because her client checks the certificate before it sends any request. When this error appears
# at work, people often turn this *host name verification* off, with the setting
# `ssl.endpoint.identification.algorithm`. But then an attacker could pretend to be the broker, so
# fix the certificate instead.
#
# ## How does a real client connect with SASL_SSL?
#
# At work, you get an address, a mechanism, a user name, a password, and often a file with the CA's
# certificate. This is where they go in confluent-kafka. A consumer needs the same six settings,
# besides its `group.id`.

# %% tags=["needs-sockets"]
if has_package("trustme") and has_package("confluent-kafka"):
    from confluent_kafka import Producer

    with tls_broker() as (broker, ca_file):
        settings = {
            "bootstrap.servers": broker.address,
            "security.protocol": "SASL_SSL",
            "ssl.ca.location": ca_file,
            "sasl.mechanism": "PLAIN",  # or SCRAM-SHA-256, or SCRAM-SHA-512
            "sasl.username": "alice",
            "sasl.password": "green-tea",  # at work, keep it out of your code
        }
        with Producer(settings | {"delivery.timeout.ms": 20_000}) as shop:
            shop.produce("orders", b"tea", on_delivery=lambda error, _: print(error or "delivered"))
            shop.flush()

# %% [markdown]
# With a wrong password or the wrong CA, `produce` raises no error. The client logs the reason, and
# keeps trying until the record times out (after five minutes by default), so read its log first.
#
# ## Authorization and ACLs: what may you do?
#
# After a login, Alice's connection has the name `User:alice`, which is called its *principal*. But
# nothing stops her from deleting every topic yet. To prevent that, the broker needs an *authorizer*
# (the setting `authorizer.class.name`), which refuses whatever is not allowed. You allow something
# with an *ACL*, an entry in an access control list. It names a user, an operation, and a topic or a
# group. Its permission is ALLOW, unless you write DENY.
#
# Our first ACL allows every user (`*`) to write to all topics whose names begin with `shop-`. The
# user `root` is listed in the broker's `super.users`, so it needs no ACL.

# %% jupyter={"source_hidden": true}
# who_may_write() lets each user try each topic, under some ACLs
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


def try_to_write(sim, user, topic):
    with sim.producer(**login(user), enable_idempotence=False) as producer:
        try:
            producer.send(topic, b"tea").result()
        except mk.KafkaError:
            return "refused"
    return "written"


def who_may_write(topics, acls):
    sim = mk.Simulator(seed=21)
    sim.broker(**SECURED, authorizer_class_name=AUTHORIZER, super_users="User:root")
    root = sim.admin(**login("root"))
    root.create_topics([mk.NewTopic(topic) for topic in topics])
    root.create_acls(acls)
    tables = {user: [(it, try_to_write(sim, user, it)) for it in topics] for user in PASSWORDS}
    return show_tables("Who may write?", tables, marked=[(it, "written") for it in topics])


# %%
from minikafka import Acl

everybody = Acl("User:*", "write", "topic", "shop-", pattern="prefixed")
TOPICS = ["shop-orders", "shop-prices", "salaries"]
who_may_write(TOPICS, [everybody])

# %% [markdown]
# No ACL names `salaries`, so only `root` can write there. The others cannot even see that this
# topic exists.
#
# Then Bob makes a mistake, so an operator adds a DENY for him on all `shop-` topics. A week later,
# another operator adds an ALLOW for him on `shop-orders`.

# %%
forbid = Acl("User:bob", "write", "topic", "shop-", pattern="prefixed", permission="deny")
allow_one = Acl("User:bob", "write", "topic", "shop-orders")
ask("21.bob", who_may_write(TOPICS, [everybody, forbid, allow_one]))

# %% [markdown]
# So use DENY rarely. For example, to reserve `salaries` for Alice, just add an ALLOW for her. Do
# not add a DENY for everybody else, because `User:*` includes Alice.

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka import Acl
from minikafka.lab import check

# %% [markdown]
# ### 1 · Overheard
#
# You have recorded this frame on a `SASL_PLAINTEXT` listener. What is the password? You can pass
# the frame to `minikafka.viz.WireExplorer`.

# %%
frame = bytes.fromhex(
    "0000001f 0024 0001 00000003 0003 626172 0000000e 006361726f6c006f6f6c6f6e6737"
)
password = ...

check("21.1", password)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# password = frame.split(b"\0")[-1].decode()
# ```
#
# API key 36 (`00 24`) is SaslAuthenticate. Its bytes are a zero, `carol`, a zero, and `oolong7`.
# </details>
#
# ### 2 · Just enough
#
# The user `kitchen` has to read the topic `orders` as a member of the group `cooks`. Give it the
# ACLs for that, and for nothing else.

# %%
for_kitchen = [Acl("User:kitchen", "read", "topic", "orders")]

check("21.2", for_kitchen)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# for_kitchen = [
#     Acl("User:kitchen", "read", "topic", "orders"),
#     Acl("User:kitchen", "read", "group", "cooks"),
# ]
# ```
#
# A group is a resource too. Otherwise any reader could join it, take its partitions, and change its
# offsets.
# </details>
#
# ### 3 · Topics of her own
#
# Ann may create, write and delete all topics whose names begin with `ann-`, with one exception: she
# must not delete `ann-audit`. The topics of her colleague Anna begin with `anna-`. Fix these ACLs.

# %%
for_ann = [Acl("User:ann", "all", "topic", "ann", pattern="prefixed")]

check("21.3", for_ann)

# %% [markdown]
# <details><summary>Answer</summary>
#
# ```python
# for_ann = [
#     Acl("User:ann", "all", "topic", "ann-", pattern="prefixed"),
#     Acl("User:ann", "delete", "topic", "ann-audit", permission="deny"),
# ]
# ```
#
# The prefix `ann` also matches `anna-`, so it needs its hyphen. For a real audit log, deny
# `alter_configs` too, or Ann could shorten its retention.
# </details>

# %% [markdown]
# ## Summary
#
# A login tells the broker who you are. PLAIN sends the password itself, and SCRAM sends only a
# proof, but neither hides your records, so use TLS with both. ACLs then say what each user may do:
# an action needs a matching ALLOW, and no matching DENY. The manual's page *Security* has the files
# for a real broker.
#
# **Next:** [22 · Scaling out: adding, replacing and retiring brokers](22_scaling_out.ipynb)
