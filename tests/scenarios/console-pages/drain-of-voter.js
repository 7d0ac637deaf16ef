// The drain of a broker, from its preview until the broker is stopped.
"use strict";
const assert = require("node:assert/strict");

module.exports = async (ui, cluster) => {
  const { page, see, click, check, change } = ui;
  const { run, json, eventually } = cluster;
  const limitCopies = (rate) => run(["config", "set", "--all-brokers", `replica.recovery.max.bytes.per.second=${rate}`]);
  const listed = () => json(["broker", "list"]).find((broker) => broker.id === 3);
  const figure = (name) => page.getByRole("row", { name: /^Node 3/ }).locator(`[data-figure=${name}]`).getAttribute("data-value");
  const isShown = async (state) => (await page.reload(), page.locator(`[data-node="3"][data-drain=${state}]`).isVisible());

  run(["topic", "create", "clicks", "-p", "3", "--replication-factor", "1"]);
  for (const partition of "012") run(["produce", "clicks", "-p", partition], `${"x".repeat(9999)}\n`.repeat(800));
  limitCopies(1000);
  await page.goto("/brokers/3");
  await change("drain", ["Drain"], null, "stays a voter of the metadata quorum");

  await check("balance", async () => {
    await see("In progress");
    const { replicas, leading, drain } = await eventually(() => listed().drain?.replicas_left === 1 && listed());
    assert.equal(drain.state, "draining");
    await eventually(async () => (await isShown("draining")) && (await figure("replicas")) === `${replicas}`);
    await see("Draining, 1 replica left");
    assert.equal(await figure("leaders"), `${leading}`);
    assert.ok(Number(await figure("log-bytes")) > 7e6);
  });
  await check("brokers", async () => {
    await click("link", "Brokers");
    await see("Draining, 1 replica left");
    assert.equal(await page.getByText("Out of sync").count(), 0);
  });
  await check("broker", () => page.goto("/brokers/3").then(() => see("Draining, 1 replica left")));
  await check("again", () => click("link", "Drain").then(() => see("still has 1 replica with a move in progress")));

  await check("drained", async () => {
    limitCopies(1 << 30);
    assert.match(run(["broker", "drain", "3", "--yes"]), /broker 3: Drained, safe to stop/);
    assert.match(run(["broker", "list"]), /broker 3: Drained, safe to stop/);
    await page.goto("/balance");
    await see("Drained, safe to stop");
  });
  await check("stopped", async () => {
    await cluster.stopNode(3);
    await page.goto("/brokers/3");
    await eventually(() => isShown("stopped"));
    assert.equal(await page.getByRole("link", { name: "Uncordon" }).count(), 0);
  });
  await check("doctor", async () => {
    await page.goto("/doctor");
    await see("node 3 is down, and has no replicas");
    await see("jackdaw cluster unregister 3");
  });
};
