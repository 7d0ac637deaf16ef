// Charts of a partial lag in another time zone, and a table that keeps its order while it is searched.
"use strict";
const assert = require("node:assert/strict");

module.exports = async (ui, { run }) => {
  run(["topic", "create", "orders", "-p", "120"]);
  run(["group", "reset", "billing", "orders", "-p", "7,17,107", "--offset", "0", "--yes"]);
  run(["produce", "orders", "-p", "107"], "a\n".repeat(214));
  run(["produce", "orders", "-p", "3"], "a\n".repeat(5000));
  await ui.openConsole({ pageOptions: { timezoneId: "Asia/Tokyo" } });
  await ui.signIn();
  const { page, check } = ui;

  await check("partial-lag", async () => {
    await page.goto("/groups/detail?name=billing");
    await page.locator("[data-series=lag] b", { hasText: "≤ 5,214" }).waitFor();
    await page.locator(".plot:not(.waiting) .u-over").first().hover();
    const shown = await page.locator(".chart time", { hasText: "UTC" }).first().innerText();
    const hours = [0, 120_000].map((ago) => new Date(Date.now() - ago).getUTCHours());
    assert.ok(hours.includes(parseInt(shown, 10)), shown);
  });

  await check("sorted-and-searched", async () => {
    const heading = page.locator("thead a", { hasText: /^Partition$/ });
    const firstPartition = (text) => page.locator("#details tbody tr:first-child td:first-of-type", { hasText: text }).waitFor();
    await heading.click();
    await firstPartition(/^0$/);
    await heading.click();
    await firstPartition(/^119$/);
    await page.getByRole("searchbox").fill("107");
    await ui.see("the search hides 119 more");
    await page.getByRole("searchbox").fill("");
    await firstPartition(/^119$/);
  });
};
