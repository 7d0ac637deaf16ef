// During a drain, the numbers on the pages are those of the commands. The drain is safe to stop only once it has ended.
"use strict";
const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const { readFileSync, writeFileSync } = require("node:fs");
const { compareFigures } = require("../console-harness/figures");

const PAGES = { balance: "/balance", brokers: "/brokers", broker: "/brokers/4", topics: "/topics", topic: "/topics/clicks", overview: "/" };

module.exports = async (ui, cluster) => {
  const { page, see, check, change } = ui;
  const { run, json, eventually, directory } = cluster;
  // The quorum does not need this broker.
  const overrides = `process.roles=broker\nnode.id=4\nlisteners=PLAINTEXT://127.0.0.1:${cluster.reservePort()}\nlog.dirs=${directory}/data-4\n`;
  writeFileSync(`${directory}/4.properties`, readFileSync(`${directory}/1.properties`, "utf8").replace(/^(process\.roles|node\.id|listeners|log\.dirs)=.*\n/gm, "") + overrides);
  await cluster.startNode(4);
  const throttle = (rate) => run(["config", "set", "--all-brokers", `replica.recovery.max.bytes.per.second=${rate}`]);
  run(["config", "set", "--all-brokers", "balancer.mode=plan"]);
  run(["topic", "create", "clicks", "-p", "4"]);
  run(["produce", "clicks", "-K:"], Array.from({ length: 400 }, (_, id) => `${id}:${randomBytes(30_000).toString("base64")}\n`).join(""));
  const replicas = () => json(["broker", "list"]).find((it) => it.id === 4).replicas;
  const before = replicas();
  throttle(1024);

  await page.goto("/brokers/4");
  await change("drain", ["Drain"], null, "Broker 4 will be cordoned");
  let shown = await compareFigures(ui, cluster, "draining", PAGES);
  for (const name of ["balance", "brokers", "broker"]) assert.deepEqual(shown(name, "replicas-left", "4"), ["exact", before]);
  assert.deepEqual(shown("balance", "replicas", "Node 4"), ["exact", before]);
  assert.deepEqual(shown("overview", "under-replicated"), ["exact", 0]);
  assert.deepEqual(shown("topic", "replication-factor"), ["exact", 2]);

  await check("safe-to-stop", async () => {
    await page.goto("/balance");
    assert.equal(await page.locator("[data-drain]").getAttribute("data-drain"), "draining");
    throttle(1 << 30);
    await see("Drained, safe to stop");
    assert.equal(replicas(), 0);
  });
  await cluster.stopNode(4);
  await eventually(() => json(["broker", "list"]).some((it) => it.fenced));
  shown = await compareFigures(ui, cluster, "drained", { balance: PAGES.balance, overview: PAGES.overview }, { isDegraded: true });
  assert.deepEqual(shown("overview", "under-replicated"), ["exact", 0]);
  assert.equal(json(["cluster", "status"]).without_leader, 0);
};
