// A mirror is green only while it copies, and its numbers are those of the commands. The part's three nodes are its source.
"use strict";
const assert = require("node:assert/strict");
const { compareFigures } = require("../console-harness/figures");

const MIRROR = "frankfurt-production-to-dublin-standby";
const TOPIC = "production.emea.storefront.page_views.sessionized.v3";
const PAGES = { mirrors: "/mirrors", mirror: `/mirrors/detail?name=${MIRROR}`, overview: "/" };

module.exports = async (ui, cluster) => {
  const { run, json, eventually } = cluster;
  const source = process.env.JACKDAW_BOOTSTRAP_SERVER;
  run(["topic", "create", TOPIC, "-p", "6", "-r", "1"]);
  run(["produce", TOPIC, "-K:"], Array.from({ length: 600 }, (_, id) => `${id}:view ${id}\n`).join(""));
  const { ready } = await cluster.startServer(["dev", "--port", "0", "--no-console", "--no-schema-registry"], { env: { TMPDIR: cluster.directory }, stderr: "ignore" });
  await ui.useCluster(ready.match(/127\.0\.0\.1:\d+/)[0]);
  run(["mirror", "create", MIRROR, "--from", source, "--topics", "production.*"]);
  await eventually(() => json(["mirror", "describe", MIRROR]).lag === 0);
  const countGreenBadges = async (path) => (await ui.page.goto(path), ui.page.locator("main .badge.good").count());

  let shown = await compareFigures(ui, cluster, "copying", PAGES);
  assert.deepEqual(shown("mirrors", "lag", MIRROR), ["exact", 0]);
  assert.equal(await countGreenBadges(PAGES.mirrors), 1);

  // Two of the six partitions lose their leader.
  await cluster.killNode(3);
  await eventually(async () => (await countGreenBadges(PAGES.mirrors)) === 0, 90);
  shown = await compareFigures(ui, cluster, "stalled", PAGES, { isDegraded: true });
  assert.notEqual(shown("mirror", "lag", TOPIC)[0], "exact");
  assert.equal(await countGreenBadges(PAGES.mirror), 0);
  await ui.page.goto(PAGES.mirrors);
  assert.match(await ui.page.locator("main tbody").innerText(), /1 stalled/);
  // The doctor allows the source a minute for an election.
  const verdict = async () => (await ui.page.goto("/"), ui.page.locator("[data-verdict]").getAttribute("data-verdict"));
  await eventually(async () => (await verdict()) !== "healthy", 120);
};
