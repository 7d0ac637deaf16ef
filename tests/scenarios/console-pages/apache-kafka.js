// Every page works with Apache Kafka, and has the numbers of the commands. The part's own nodes are only the Schema Registry.
"use strict";
const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const { compareFigures } = require("../console-harness/figures");
const { TOPICS, GROUPS, createShop } = require("../console-harness/shop");
const { tour } = require("../console-harness/tour");

const KAFKA = `${__dirname}/../../../benches/peers/kafka`;
const SETTINGS = [
  "offsets.topic.num.partitions=1",
  "group.initial.rebalance.delay.ms=0",
  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
  "super.users=User:ANONYMOUS",
];

module.exports = async (ui, cluster) => {
  const directory = `${cluster.directory}/kafka`;
  const kafka = (...args) => execFileSync(KAFKA, args, { env: { ...process.env, JDK_JAVA_OPTIONS: "-XX:TieredStopAtLevel=1" }, encoding: "utf8" });
  process.on("exit", () => kafka("stop", directory, "--kill"));
  // Kafka's controller listens 101 ports above its broker.
  const bootstrap = kafka("start", directory, "--port", cluster.reservePort(101), "--heap", "512M", ...SETTINGS).trim();
  await cluster.eventually(() => cluster.run(["topic", "list", "-b", bootstrap]), 60);
  await ui.useCluster(bootstrap);
  createShop(cluster);

  const shown = await compareFigures(ui, cluster, "figures", {
    brokers: "/brokers",
    broker: "/brokers/1",
    topics: "/topics",
    topic: `/topics/${TOPICS.protobuf}`,
    groups: "/groups",
    group: `/groups/detail?name=${GROUPS.export}`,
    overview: "/",
  });
  assert.deepEqual(shown("groups", "lag", GROUPS.export), ["exact", 1200]);
  await tour(ui, cluster);
  const missing = { mirrors: ["/mirrors", "no mirroring"], "deleted-topics": ["/topics/@deleted", "No deleted topics"] };
  for (const [name, [path, text]] of Object.entries(missing)) await ui.check(name, () => ui.page.goto(path).then(() => ui.see(text)));
};
