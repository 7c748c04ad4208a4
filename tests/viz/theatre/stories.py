"""The stories of the theatre's tests."""

import minikafka as mk


def shop(sim, acks):
    sim.cluster(brokers=3)
    sim.admin().create_topics([mk.NewTopic("orders", replicas=[[3, 1, 2]])])
    till = sim.producer(client_id="till", acks=acks)
    sim.arrivals(0.004, lambda: till.send("orders", b"tea"))
    sim.run(5_000)


async def billing(app):
    consumer = app.consumer(group_id="billing", auto_offset_reset="earliest")
    consumer.subscribe("orders")
    while True:
        await consumer.poll(500)


def with_a_program(sim):
    shop(sim, "all")
    sim.process(billing, "billing")
    sim.run(8_000)
