// Realistic data: a shop's topics, which Confluent's serializers write and read (shop/client.py), and its groups.
"use strict";
const { execFileSync } = require("node:child_process");

const { CLIENTS_HOME } = process.env;
const SOURCES = `${__dirname}/shop`;
const TOPICS = {
  avro: "production.emea.payments.card_authorization_events.enriched.v2",
  protobuf: "production.emea.checkout.orders",
  json: "warehouse-shipment-tracking-KSTREAM-AGGREGATE-STATE-STORE-0000000007-repartition",
};
const GROUPS = {
  fraud: "com.example.risk.fraud_detection.RealtimeScoringApplication.production",
  export: "connect-snowflake-sink-payments-and-orders",
};

/** Creates the topics with 600 records each, and the groups, which lag. Returns `read`. */
function createShop({ run, directory }) {
  // The packages are installed without bytecode, so that only the imported modules are compiled.
  const env = { ...process.env, PYTHONDONTWRITEBYTECODE: "", PYTHONPATH: `${CLIENTS_HOME}/schemas-python:${directory}` };
  const python = (...args) => execFileSync(`${CLIENTS_HOME}/confluent-kafka/bin/python`, args, { env, encoding: "utf8", maxBuffer: 1 << 28 });
  const client = (action, topics) => python(`${SOURCES}/client.py`, action, ...topics.map((it) => it.join("=")));

  run(["topic", "create", TOPICS.avro, "-p", "60", "-c", "retention.ms=30d", "-c", "cleanup.policy=compact,delete"]);
  run(["topic", "create", TOPICS.protobuf, TOPICS.json, "-p", "6"]);
  python("-m", "grpc_tools.protoc", "-I", SOURCES, "--python_out", directory, "order.proto");
  client("write", Object.entries(TOPICS));
  run(["group", "reset", GROUPS.fraud, TOPICS.avro, "--offset", "-3", "--yes"]);
  run(["group", "reset", GROUPS.export, TOPICS.avro, TOPICS.protobuf, "--offset", "beginning", "--yes"]);

  /** The records of some `[format, topic]` pairs, as Confluent's deserializers return them. */
  const read = (topics) => client("read", topics).trim().split("\n").map((line) => JSON.parse(line));
  return { read };
}

module.exports = { TOPICS, GROUPS, createShop };
