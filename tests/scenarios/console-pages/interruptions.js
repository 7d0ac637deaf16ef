// A double click, a lost quorum, and sessions that expire.
"use strict";
const assert = require("node:assert/strict");
const { readdirSync, existsSync, renameSync, writeFileSync } = require("node:fs");

const FAKETIME = readdirSync("/usr/lib").map((name) => `/usr/lib/${name}/faketime/libfaketimeMT.so.1`).find(existsSync);

module.exports = async (ui, cluster) => {
  const { errors, see, click, fill, check } = ui;
  const { run, directory } = cluster;

  await check("double-click", async () => {
    run(["topic", "create", "orders", "-p", "1"]);
    await ui.page.goto("/topics/orders/produce");
    await fill({ value: "once" });
    const network = await ui.page.context().newCDPSession(ui.page);
    await network.send("Network.enable");
    await network.send("Network.emulateNetworkConditions", { offline: false, latency: 400, downloadThroughput: -1, uploadThroughput: -1 });
    await ui.page.getByRole("button", { name: "Produce record" }).evaluate((button) => {
      button.click();
      setTimeout(() => button.click(), 150);
    });
    await see("at offset 0");
    await network.detach();
    assert.equal(run(["consume", "orders", "--from-beginning", "--exit"]), "once\n");
  });

  await check("preview-without-quorum", async () => {
    await Promise.all([2, 3].map(cluster.killNode));
    await ui.page.goto("/topics/@new");
    await fill({ name: "drafts" });
    await click("button", "Preview");
    await see("Nothing was changed. At present, there is no active controller");
    assert.match(errors.pop(), /status of 503/);
  });
  await check("balance-without-quorum", async () => {
    await ui.page.goto("/balance");
    await see("No active controller");
    assert.match(errors.pop(), /status of 503/);
  });
  await check("recovered", async () => {
    await Promise.all([2, 3].map(cluster.startNode));
    await see("Moves in progress");
    for (const error of errors.splice(0)) assert.match(error, /status of 50\d/);
  });

  // The clocks of this console are ahead by the time in a file.
  assert.ok(FAKETIME, "install libfaketime");
  let minutes = 0;
  const advance = (by) => {
    writeFileSync(`${directory}/clock.new`, `+${(minutes += by)}m`);
    renameSync(`${directory}/clock.new`, `${directory}/clock`);
  };
  advance(0);
  await ui.openConsole({ env: { LD_PRELOAD: FAKETIME, FAKETIME_TIMESTAMP_FILE: `${directory}/clock`, FAKETIME_NO_CACHE: "1", FAKETIME_DONT_FAKE_MONOTONIC: "0" } });
  // This page does not refresh itself, which would count as a use.
  const path = "/topics/@new";
  const pathAfter = async (idleMinutes) => {
    advance(idleMinutes);
    await ui.page.goto(path);
    return new URL(ui.page.url()).pathname;
  };
  await check("idle-session", async () => {
    await ui.signIn();
    await ui.page.goto(path);
    assert.equal(await pathAfter(55), path);
    assert.equal(await pathAfter(61), "/sign-in");
    await ui.page.getByLabel("Token").fill(ui.TOKEN);
    await ui.page.keyboard.press("Enter");
    await ui.page.waitForURL(path);
  });
  await check("old-session", async () => {
    for (let step = 1; step <= 13; step++) assert.equal(await pathAfter(55), path, `after ${step * 55} minutes`);
    assert.equal(await pathAfter(10), "/sign-in");
  });
};
