// Paging through records has neither a gap nor a repeat while the partitions change their leaders.
"use strict";
const assert = require("node:assert/strict");

const RECORDS = 330;

module.exports = async (ui, cluster) => {
  const { page, errors, check } = ui;
  const { run, json, eventually } = cluster;
  run(["topic", "create", "events", "-p", "3"]);
  const written = Array.from({ length: RECORDS }, (_, id) => `event-${id}`);
  run(["produce", "events", "-K:"], written.map((key) => `${key}:value\n`).join(""));
  const leader = () => json(["topic", "describe", "events"])[0].partitions[0].leader;

  // Follows `link` to the last page. `change` runs after the second page.
  async function readPages(start, link, change) {
    const keys = [];
    await page.goto(`/topics/events/messages?from=${start}`);
    for (let number = 1; ; number++) {
      keys.push(...(await page.locator(".record > summary > .key").allTextContents()));
      const next = page.getByRole("link", { name: link });
      if (!(await next.isVisible())) return keys;
      const address = await next.evaluate((it) => it.href);
      if (number === 2) await change();
      // During an election a page may fail, but then it must not seem to be complete.
      await eventually(async () => (await page.goto(address)).ok());
      errors.splice(0, errors.length, ...errors.filter((error) => !/status of 50\d/.test(error)));
    }
  }

  const first = leader();
  await check("killed-leader", async () => {
    const keys = await readPages("end", "Older records", () => cluster.killNode(first));
    assert.deepEqual(keys.sort(), [...written].sort());
    assert.notEqual(leader(), first);
  });
  await cluster.startNode(first);
  await cluster.waitInSync();
  await check("stopped-leader", async () => {
    const second = leader();
    const keys = await readPages("beginning", "Newer records", () => cluster.stopNode(second));
    assert.deepEqual(keys.sort(), [...written].sort());
    assert.notEqual(leader(), second);
  });
};
