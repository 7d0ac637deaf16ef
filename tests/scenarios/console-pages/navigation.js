// Signing in, and moving between the pages with links and the keyboard, on a cluster with traffic.
"use strict";
const assert = require("node:assert/strict");

module.exports = async (ui, cluster) => {
  const { page, see, click, chartShows, check } = ui;
  const { killNode } = cluster;
  cluster.startTraffic();
  await check("sign-in", async () => {
    await click("button", "Sign out");
    await page.getByLabel("Token").fill(ui.TOKEN);
  });
  await check("overview", async () => {
    await page.keyboard.press("Enter");
    await see("Healthy");
    await chartShows("bytes_in");
  });
  await check("brokers", async () => {
    await page.keyboard.type("gb");
    await see("data-3");
  });
  await check("broker", async () => {
    await click("link", "Node 2");
    await see("log.dirs");
  });
  await check("topics", async () => {
    await page.keyboard.type("gt");
    await see("notes");
    await page.waitForLoadState();
    await page.keyboard.type("/ord");
    await page.getByRole("link", { name: "notes" }).waitFor({ state: "detached" });
  });
  await check("topic", async () => {
    for (const key of ["Escape", "j", "Enter"]) await page.keyboard.press(key);
    await see("In-sync replicas");
    await chartShows("records_in");
  });
  await check("settings", async () => {
    await click("link", "Settings");
    await see("retention.ms");
  });
  await check("messages", async () => {
    await click("link", "Messages");
    await click("button", "Live tail");
    await page.locator(".record.new").first().waitFor();
    await page.getByLabel("Start from").selectOption("beginning");
    await page.getByLabel("Key", { exact: true }).fill("customer-7");
    await click("button", "Search");
    await page.waitForURL(/customer-7/);
    await page.locator(".record summary").first().click();
    await see(`"id": 7,`);
  });
  await check("clients", async () => {
    await click("link", "Clients");
    await see("User:ANONYMOUS");
  });
  await check("mirrors", async () => {
    await click("link", "Mirrors");
    await see("No mirrors");
  });
  await check("dark", async () => {
    await page.keyboard.press("t");
    await page.reload();
    assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), "dark");
  });
  await check("doctor", async () => {
    await killNode(3);
    await click("link", "Doctor");
    await see(/(broker|node) 3/i);
  });
};
