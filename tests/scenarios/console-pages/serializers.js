// Filters, columns and downloads agree with Confluent's deserializers, on records that Confluent's serializers wrote.
"use strict";
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { TOPICS, createShop } = require("../console-harness/shop");

const instant = (text) => new Date(text).toISOString();

// Each has a filter, the same condition on the deserializer's value, and the expected text of each column.
const SEARCHES = [
  {
    name: "avro-timestamp",
    filter: "value.created < 2026-03-01T23:55:10Z",
    matches: (it) => new Date(it.created) < new Date("2026-03-01T23:55:10Z"),
    columns: { "value.created": (it) => instant(it.created), "value.amount": (it) => it.amount, "value.merchant.city": (it) => it.merchant.city },
  },
  {
    name: "avro-decimal-and-date",
    filter: "value.amount >= 7000.5 and value.due <= 2026-03-20",
    matches: (it) => Number(it.amount) >= 7000.5 && it.due <= "2026-03-20",
    columns: { "value.id": (it) => it.id, "value.due": (it) => it.due, "value.amount": (it) => it.amount, "value.currency": (it) => it.currency },
  },
  {
    name: "avro-default",
    filter: "value.channel = web",
    matches: (it) => it.channel === "web",
    columns: { "value.channel": (it) => it.channel, "value.sequence": (it) => it.sequence },
  },
  {
    name: "avro-long",
    filter: "value.sequence = 9007199254740993",
    matches: (it) => it.sequence === "9007199254740993",
    columns: { "value.sequence": (it) => it.sequence },
  },
  {
    name: "protobuf-defaults",
    filter: "value.status = NEW and value.paid = false",
    matches: (it) => it.status === "NEW" && !it.paid,
    columns: {
      "value.id": (it) => it.id,
      "value.status": (it) => it.status,
      "value.paid": (it) => it.paid,
      "value.total": (it) => it.total,
      "value.placed": (it) => instant(it.placed),
      "value.city": (it) => it.city,
      "value.items[*].sku": (it) => it.items.map((item) => item.sku).join(", "),
      "value.items[*].quantity": (it) => it.items.map((item) => item.quantity).join(", "),
    },
  },
  {
    name: "protobuf-zero-in-a-list",
    filter: "value.items[*].quantity = 0 and value.status != NEW and value.total < 3000",
    matches: (it) => it.items.some((item) => item.quantity === 0) && it.status !== "NEW" && it.total < 3000,
    columns: { "value.items[*].quantity": (it) => it.items.map((item) => item.quantity).join(", ") },
  },
  {
    name: "json-schema",
    filter: "value.express = false and value.destination.city contains tromsø and value.weight > 30",
    matches: (it) => !it.express && it.destination.city === "Tromsø" && it.weight > 30,
    columns: { "value.tracking": (it) => it.tracking, "value.weight": (it) => it.weight, "value.destination.street": (it) => it.destination.street },
  },
];

// The libraries differ in how they print the same time or double: 0 or 0.0.
function isShownAs(cell, expected) {
  if (typeof expected === "number") return cell !== "" && Number(cell) === expected;
  return (/^\d{4}-\d\d-\d\dT/.test(cell) ? instant(cell) : cell) === String(expected);
}

module.exports = async (ui, cluster) => {
  const { page, click, search, check } = ui;
  const shop = createShop(cluster);
  const records = shop.read(Object.entries(TOPICS));
  const formatOf = ({ name }) => name.split("-")[0];
  const matchesOf = (it) => records.filter(({ topic, value }) => topic === TOPICS[formatOf(it)] && it.matches(value));
  const copyOf = ({ name }) => `downloaded-${name}`;
  const readRow = (row) => {
    const cells = [...row.querySelectorAll("[data-label]")];
    return Object.fromEntries(cells.map((cell) => [cell.dataset.label, cell.textContent.trim()]));
  };

  cluster.run(["topic", "create", ...SEARCHES.map(copyOf), "-p", "1"]);
  for (const it of SEARCHES) {
    await check(it.name, async () => {
      await page.goto(`/topics/${TOPICS[formatOf(it)]}/messages`);
      await search({ filter: it.filter, columns: Object.keys(it.columns).join(", ") });
      await ui.see("Searched 600 of 600 offsets");
      const rows = await Promise.all((await page.locator(".record > summary").all()).map((row) => row.evaluate(readRow)));
      const expected = matchesOf(it);
      assert.ok(expected.length > 0 && expected.length < 50, `${expected.length} matches are not one page`);
      const placeOf = ({ partition, offset }) => `${partition}/${offset}`;
      assert.deepEqual(rows.map(placeOf).sort(), expected.map(placeOf).sort());
      for (const record of expected) {
        const row = rows.find((row) => placeOf(row) === placeOf(record));
        for (const [column, valueOf] of Object.entries(it.columns)) {
          assert.ok(isShownAs(row[column], valueOf(record.value)), `${column} is ${row[column]} for ${JSON.stringify(record)}`);
        }
      }
      const [download] = await Promise.all([page.waitForEvent("download"), page.locator("form").getByText("Download", { exact: true }).click()]);
      cluster.run(["produce", copyOf(it), "--json", "-p", "0"], readFileSync(await download.path()));
    });
  }

  await check("downloads-load-again", async () => {
    const copies = shop.read(SEARCHES.map((it) => [formatOf(it), copyOf(it)]));
    const contents = (all) => Object.fromEntries(all.map(({ key, value }) => [key, value]));
    for (const it of SEARCHES) {
      const loaded = copies.filter(({ topic }) => topic === copyOf(it));
      assert.deepEqual([loaded.length, contents(loaded)], [matchesOf(it).length, contents(matchesOf(it))], it.name);
    }
    await page.locator(".record > summary").first().click();
    await click("link", "Open this record");
  });
};
