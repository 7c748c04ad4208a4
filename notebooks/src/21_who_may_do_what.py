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
# # 21 · Who may do what
#
# Alice logs in to a broker, and you are on the same network. These are the bytes that you see. Can
# you find her password?

# %%
from minikafka.viz import WireExplorer

login_request = b"\0\0\0\x21\0\x24\0\2\0\0\0\3\0\4shop\0\x11\0alice\0green-tea\0"
WireExplorer(login_request, field="auth_bytes", title="Where is the password?")

# %% [markdown]
# **You need:** chapters [03](03_the_wire.ipynb) and [09](09_groups.ipynb). **Time:** 40 minutes.
#
# It is `green-tea`, just as she typed it. So a password alone does not make Kafka safe. A broker
# has to answer three separate questions: who is this client, who else can listen, and what may this
# client do? By default it asks none of them, so anybody who can reach it may read and delete
# everything.
#
# ## Who are you?
#
# A broker's *listener* is a port with a protocol. On a `SASL_PLAINTEXT` listener, each connection
# must begin with a login. SASL is the standard for such logins, and it offers several *mechanisms*.
# The simplest is PLAIN, whose users and passwords are listed in the broker's settings.

# %%
import minikafka as mk

PASSWORDS = {"alice": "green-tea", "bob": "mocha", "root": "f7kq-29xm"}
USERS = 'PlainLoginModule required user_alice="green-tea" user_bob="mocha" user_root="f7kq-29xm";'
SECURED = {
    "listeners": "SASL_PLAINTEXT://:9092",
    "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": USERS,
}


def login(user, mechanism="PLAIN"):
    return {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": mechanism,
        "sasl_username": user,
        "sasl_password": PASSWORDS[user],
    }


# %% [markdown]
# Alice logs in, and orders two teas. You play the *eavesdropper*: somebody who sees every byte that
# she sends, and searches them for her secrets.

# %% jupyter={"source_hidden": true}
# Your tools: overheard() records, and search_in() draws what you find
from minikafka.lab import show_tables
from minikafka.wire.connection import encode_request
from minikafka.wire.types import joined

SECRETS = {"user": "alice", "password": "green-tea", "topic": "orders", "record": "two teas"}


def overheard(sim, client):
    requests = [event.what for event in sim.trace.of("sent") if event.node == client]
    return b"".join(joined(encode_request(request)) for request in requests)


def search_in(data, title):
    found = [(name, word if word.encode() in data else "?") for name, word in SECRETS.items()]
    tables = {"what alice uses": SECRETS.items(), "what you can read": found}
    return show_tables(title, tables, arrows=["the network"], marked=[(it, "?") for it in SECRETS])


# %%
plain = mk.Simulator(seed=21)
plain.broker(**SECURED)
plain.producer(client_id="shop", **login("alice")).send("orders", b"two teas").result()
search_in(overheard(plain, "shop"), "A login with PLAIN")

# %% [markdown]
# ## Prove it, but do not say it
#
# You can read everything, and from now on you can log in as alice. Could she prove that she knows
# the password, without sending it? She could send a hash of it, but then you would simply record
# that hash, and send it yourself. So the proof has to be different each time. That is the idea of a
# second mechanism, SCRAM, which needs four messages:

# %%
from minikafka.lab import show_case

show_case("21.scram")

# %% [markdown]
# Each side adds a random text that it never uses again, so a recorded proof is useless for the next
# login. The *salt* is a random value for each user, which is mixed into the hash so that two equal
# passwords look different. The broker stores only keys that are computed from that hash, and not
# the password.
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
# The password is hidden, but the order is not, because **SCRAM protects only the login**. And even
# the password is not quite safe. You have heard everything else that went into the proof, so you
# can compute the proof for a *guess*, and compare the two.

# %% jupyter={"source_hidden": true}
# Your third tool: fits() says whether a guess gives the overheard proof
from minikafka.engine.security.scram import client

sent = [event.what for event in scram.trace.of("sent") if hasattr(event.what.body, "auth_bytes")]
talk = [bytes(each.body.auth_bytes) for each in sent]
hello, challenge, proof = talk[[b"n=alice" in each for each in talk].index(True) :][:3]


def fits(guess):
    pretender = client("SCRAM-SHA-256", "alice", guess, nonce=hello.decode().split(",r=")[1])
    next(pretender)
    return pretender.send(challenge) == proof


# %%
from minikafka.lab import ask

(password,) = [guess for guess in ["123456", "alice", "black-tea", "green-tea"] if fits(guess)]
failures = scram.trace.of("authentication_failed")
ask("21.guess", f"You have found {password}. The broker has seen {len(failures)} failures.")

# %% [markdown]
# ## Who else can listen?
#
# The real remedy is to encrypt the whole connection with TLS, as a browser does for `https`. Kafka
# uses its older name, SSL, so a listener with a login inside TLS is called `SASL_SSL`. The broker
# needs a *certificate*: a statement that a key belongs to its host name, signed by an *authority*
# that the client trusts.
#
# The simulator has no TLS, so this cell starts a real broker, and records the bytes on their way.
# Alice uses PLAIN again.


# %% jupyter={"source_hidden": true}
# order_with_tls() sends the order, and returns the recorded bytes
def order_with_tls(certified_host):
    import trustme

    authority = trustme.CA()
    certificate = authority.issue_cert(certified_host)
    with mk.Capture() as capture:
        configs = {
            "listeners": "SASL_SSL://127.0.0.1:0",
            "advertised.listeners": f"SASL_SSL://{capture.address}",
            "sasl.enabled.mechanisms": "PLAIN",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": USERS,
            "ssl.keystore.type": "PEM",
            "ssl.keystore.key": certificate.private_key_pem.bytes().decode(),
            "ssl.keystore.certificate.chain": certificate.cert_chain_pems[0].bytes().decode(),
        }
        alice = login("alice") | {"security_protocol": "SASL_SSL"}
        alice["ssl_truststore_certificates"] = authority.cert_pem.bytes().decode()
        with mk.local_broker(**configs) as broker:
            capture.forward_to(broker.address)
            with mk.Producer(capture.address, **alice) as producer:
                producer.send("orders", b"two teas").result()
    return bytes(capture.carried)


# %%
from IPython.display import display

from minikafka.lab.course.librdkafka import has_trustme

if has_trustme():  # the package that plays the authority
    display(search_in(order_with_tls(certified_host="127.0.0.1"), "PLAIN inside TLS"))

# %% [markdown]
# Now you see only which machines talk, when, and how much. But encryption is useless if alice talks
# to the wrong machine. Suppose that you pretend to be the broker. You have a valid certificate from
# the same authority, but it is for your own host name. Does she send you her password?

# %%
import logging

if has_trustme():
    logging.disable(logging.WARNING)  # both sides would log the refused connection
    try:
        order_with_tls(certified_host="eavesdropper.example.com")
    except mk.AuthenticationError as error:
        print(error.message.rpartition(": ")[2])
    logging.disable(logging.NOTSET)

# %% [markdown]
# No, because her client checks the name in the certificate before it sends any request. When this
# error appears at work, people often turn the check off, with an empty
# `ssl.endpoint.identification.algorithm`. That would let you in again, so mend the certificate
# instead.
#
# ## What may you do?
#
# The broker now knows that this is alice, but she could still delete every topic. To prevent that,
# the broker needs an *authorizer*, which refuses whatever is not allowed. You allow something with
# an *ACL*, an entry in an access control list. It is one sentence: this user may (or may not) do
# this operation with this topic or group.
#
# Here, everybody may write to the topics whose names begin with `shop-`, except bob. Later,
# somebody allows bob just one of them. root is a *super user*, so no ACL applies to it.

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
from minikafka.engine.admin import Acl

acls = [
    Acl("User:*", "write", "topic", "shop-", pattern="prefixed"),
    Acl("User:bob", "write", "topic", "shop-", pattern="prefixed", permission="deny"),
    Acl("User:bob", "write", "topic", "shop-orders"),
]
who_may_write(["shop-orders", "shop-prices", "salaries"], acls)

# %% [markdown]
# No ACL names `salaries`, so only root can write there. And bob is refused even for `shop-orders`.
# His last ACL is newer and more specific, but that does not matter: **a DENY that matches always
# wins.**
#
# Now an operator wants to reserve the topic `salaries` for alice, and writes two ACLs:

# %%
for_everybody = Acl("User:*", "all", "topic", "salaries", permission="deny")
for_alice = Acl("User:alice", "write", "topic", "salaries")
ask("21.salaries", who_may_write(["salaries"], [for_everybody, for_alice]))

# %% [markdown]
# ## Exercises
#
# The exercises need only this cell, even after a kernel restart.

# %%
from minikafka.engine.admin import Acl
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
# ### 3 · A corner of her own
#
# ann may create, write and delete all topics whose names begin with `ann-`, with one exception: she
# must not delete `ann-audit`. The topics of her colleague anna begin with `anna-`. Mend these ACLs.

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
# `alter_configs` too, or ann could shorten its retention.
# </details>

# %% [markdown]
# ## Summary
#
# A login tells the broker who you are. PLAIN sends the password itself, and SCRAM sends only a
# proof, but neither hides your records, so use TLS with both. ACLs then say what each user may do:
# nothing without an ALLOW, and nothing against a DENY. The manual's page *Security* has the files
# for a real broker.
#
# You have now seen each piece of Kafka. In the last eight notebooks, you build one yourself.
#
# **Next:** [B1 · Segments: a log that survives](from_scratch/1_segments.ipynb)
