// What only the script of the message browser does: paging by keyboard, columns, the live tail, and downloads.
"use strict";
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");

const lines = (from, to, line = (id) => id) => Array.from({ length: to - from }, (_, index) => `${line(from + index)}\n`).join("");
const descending = (from, to) => Array.from({ length: to - from }, (_, index) => to - 1 - index);
const CITIES = ["Köln", "Rio de Janeiro", "Oslo", "Thiruvananthapuram"];
const order = (id) => ({
  order: { id: `ORD-${String(id).padStart(6, "0")}`, trace: `7f3c2a10-5b9e-4c61-a0d2-${String(id * 7919).padStart(12, "0")}` },
  customer: { name: "Ada Lovelace", address: { city: CITIES[id % 4] } },
  total: 1106.52,
  paid: id % 2 === 0,
  status: "SHIPPED",
  items: [{ sku: "TEA-001", qty: id % 7 }, { sku: "CUP-204", qty: 4 }],
});
const COLUMNS = ["order.id", "customer.address.city", "total", "paid", "status", "items[*].qty", "items[*].sku", "order.trace"];

module.exports = async (ui, cluster) => {
  const { page, see, click, fill, search, check } = ui;
  const { run, eventually } = cluster;
  const offsets = async () => (await page.locator(".record .offset").allTextContents()).map(Number);
  const press = (key) => Promise.all([page.waitForNavigation(), page.keyboard.press(key)]);
  run(["topic", "create", "orders", "burst", "archive", "mixed", "-p", "1"]);
  run(["produce", "orders", "-K:"], lines(0, 200, (id) => `customer-${id % 97}:${JSON.stringify(order(id))}`));

  await check("paging", async () => {
    await page.goto("/topics/orders/messages?from=offset&offset=120");
    await press("[");
    assert.deepEqual(await offsets(), descending(70, 120).reverse());
    await press("]");
    assert.deepEqual(await offsets(), descending(120, 170).reverse());
  });
  for (const count of [3, 8]) {
    await check(`${count}-columns`, async () => {
      await search({ from: "end", columns: COLUMNS.slice(0, count).map((column) => `value.${column}`).join(", ") });
      for (const width of [360, 900, 1024, 1280, 1920]) {
        await page.setViewportSize({ width, height: 800 });
        const clipped = (cells) => cells.filter((it) => it.clientWidth < 40 || it.scrollWidth > it.clientWidth).map((it) => it.dataset.label);
        const row = page.locator(".record").first();
        const isLong = (label) => /city|sku|trace/.test(label);
        assert.ok((await row.locator(".cells > *").evaluateAll(clipped)).every(isLong), `short values are complete at ${width} px`);
        await row.locator("summary").click();
        assert.deepEqual(await row.locator(".cells > *").evaluateAll(clipped), [], `an open row is complete at ${width} px`);
        await row.locator("summary").click();
      }
    });
  }

  const download = async (button) => {
    const [file] = await Promise.all([page.waitForEvent("download"), click("button", button)]);
    return [file.suggestedFilename(), readFileSync(await file.path(), "utf8")];
  };
  await check("download-without-a-search", async () => {
    await fill({ filter: "value.paid = true" });
    const [name, content] = await download("Download");
    await see("Downloaded 100 records.");
    assert.equal(name, "orders.jsonl");
    assert.equal(content, await page.evaluate(() => fetch("/topics/orders/messages.jsonl?filter=value.paid=true").then((it) => it.text())));
    run(["produce", "mixed", "--json"], content);
    assert.equal(run(["consume", "mixed", "--exit"]), lines(0, 100, (id) => JSON.stringify(order(2 * id))));
  });
  await check("download-fails-late", async () => {
    // The registry has no schema with this record's id.
    run(["produce", "mixed", "--json"], JSON.stringify({ value_base64: "AAAAAAcC" }));
    const files = [];
    page.on("download", (file) => files.push(file));
    await page.goto("/topics/mixed/messages?filter=value.paid=true");
    await see("1 record could not be decoded or compared, so matches may be missing");
    await click("button", "Download");
    await see("No file was saved. The download would be incomplete");
    assert.deepEqual(files, []);
  });
  await check("download-without-undecoded", async () => {
    const [name, content] = await download("Download without them");
    assert.deepEqual([name, content.trim().split("\n").length], ["mixed.incomplete.jsonl", 100]);
  });

  await check("a-later-step-suggests-columns", async () => {
    // One request scans less than this. The first and the last step each have a record that cannot be decoded.
    const undecodable = () => run(["produce", "archive", "--json"], JSON.stringify({ key: "needle", value_base64: "AAAAAAcC" }));
    undecodable();
    run(["produce", "archive", "-K:", "-z", "zstd"], `needle:{"id":7}\n${`other:${"x".repeat(900_000)}\n`.repeat(80)}`);
    undecodable();
    await page.goto("/topics/archive/messages?key=needle&filter=value.id=7");
    await see("2 records could not be decoded");
    await page.getByText("Add a column").click();
    await Promise.all([page.waitForNavigation(), click("link", "value.id")]);
    await see("Searched 83 of 83 offsets");
    assert.deepEqual(await page.locator(".record .cells").allTextContents(), ["7"]);
  });

  // The tail is off during each burst, so that it finds all of it at once.
  async function burst(from, to) {
    run(["produce", "burst"], lines(from, to));
    await click("button", "Live tail");
  }
  await check("tail-catches-up", async () => {
    run(["produce", "burst"], lines(0, 60));
    await page.goto("/topics/burst/messages");
    await burst(60, 180);
    await eventually(async () => assert.deepEqual(await offsets(), descending(10, 180)));
    await click("button", "Live tail");
    assert.equal(await page.locator(".gap").count(), 0);
    await see("Older records");
  });
  await check("tail-skips", async () => {
    await burst(180, 2180);
    await see("The live tail skipped 1,950 offsets here");
    run(["produce", "burst"], lines(2180, 2181));
    await eventually(async () => (await offsets())[0] === 2180);
    await click("button", "Live tail");
    await see("The live tail skipped 1,950 offsets here");
  });
  const skipped = await page.getByRole("link", { name: "Show the skipped records" }).evaluate((link) => link.href);
  await check("tail-drops-its-oldest-rows", async () => {
    await burst(2181, 3081);
    await eventually(async () => assert.deepEqual(await offsets(), [...descending(2130, 3081), ...descending(60, 180)]));
    await press("]");
    assert.deepEqual(await offsets(), descending(10, 60));
  });
  await check("skipped-records", async () => {
    await page.goto(skipped);
    assert.deepEqual(await offsets(), descending(2080, 2130));
  });
};
