// The numbers on the pages are those of the commands: in a healthy cluster, with a dead broker, and without a quorum.
"use strict";
const assert = require("node:assert/strict");
const { compareFigures } = require("../console-harness/figures");

const PAGES = {
  overview: "/",
  brokers: "/brokers",
  broker: "/brokers/3",
  balance: "/balance",
  topics: "/topics",
  topic: "/topics/orders",
  groups: "/groups",
  group: "/groups/detail?name=billing",
  "partial-group": "/groups/detail?name=audit",
};

module.exports = async (ui, cluster) => {
  const { run, json, eventually } = cluster;
  const produce = (topic) => run(["produce", topic, "-K:"], Array.from({ length: 3000 }, (_, id) => `${id}:record ${id}\n`).join(""));
  run(["config", "set", "--all-brokers", "balancer.mode=plan"]);
  run(["topic", "create", "orders", "-p", "6"]);
  produce("orders");
  run(["group", "reset", "billing", "orders", "--offset", "100", "--yes"]);
  run(["group", "reset", "audit", "orders", "-p", "0", "--offset", "end", "--yes"]);

  let shown = await compareFigures(ui, cluster, "healthy", PAGES);
  assert.deepEqual(shown("groups", "lag", "billing"), ["exact", 2400]);
  assert.equal(shown("groups", "lag", "audit")[0], "at-most");

  // Each broker has the only replica of two partitions of `clicks`.
  run(["topic", "create", "clicks", "-p", "6", "-r", "1"]);
  produce("clicks");
  run(["group", "reset", "billing", "clicks", "--offset", "100", "--yes"]);
  await cluster.killNode(3);
  await eventually(() => json(["broker", "list"]).some((it) => it.fenced));
  shown = await compareFigures(ui, cluster, "dead-broker", { ...PAGES, "offline-topic": "/topics/clicks" }, { isDegraded: true });
  assert.deepEqual(shown("overview", "offline"), ["exact", 2]);
  assert.deepEqual(shown("balance", "leaders", "Node 3"), ["exact", 0]);
  assert.equal(shown("groups", "lag", "billing")[0], "at-least");

  await cluster.killNode(2);
  const { overview, brokers, topics, topic, groups } = PAGES;
  shown = await compareFigures(ui, cluster, "lost-quorum", { overview, brokers, topics, topic, groups }, { isDegraded: true });
  assert.deepEqual(shown("overview", "brokers-online"), ["exact", 1]);
  assert.notEqual(shown("overview", "under-replicated")[0], "exact");
  assert.notEqual(shown("groups", "groups")[0], "exact");
};
