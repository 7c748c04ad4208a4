// Sends lines as records, or prints the values that a group reads. See ../lines.py.
"use strict";

const { createInterface } = require("node:readline");
const { Kafka, logLevel } = require("kafkajs");

const [role, address, topic, timeoutMs] = process.argv.slice(2);
const timeouts = timeoutMs ? { requestTimeout: Number(timeoutMs) } : {};
const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, ...timeouts });

async function produce() {
  const producer = kafka.producer();
  const connect = () => producer.connect().catch(connect);
  await connect();
  for await (const value of createInterface({ input: process.stdin })) {
    const send = () => producer.send({ topic, messages: [{ value }] }).catch(send);
    await send(); // the client itself gives up after five retries
  }
  await producer.disconnect();
}

async function consume() {
  const consumer = kafka.consumer({ groupId: topic });
  await consumer.connect();
  await consumer.subscribe({ topics: [topic], fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => console.log(`${message.value}`) });
}

({ produce, consume })[role]();
