// "Produce again" for records of Confluent's serializers, which also read the results.
"use strict";
const assert = require("node:assert/strict");
const { TOPICS, createShop } = require("../console-harness/shop.js");

/** For each format, a text in the JSON of every record, its replacement, and the same edit of the deserialized value. */
const EDITS = {
  avro: [/"name": "[^"]*"/, '"name": "Edited"', (value) => (value.merchant.name = "Edited")],
  protobuf: [/"city": "[^"]*"/, '"city": "Edited"', (value) => (value.city = "Edited")],
  json: [/"city": "[^"]*"/, '"city": "Edited"', (value) => (value.destination.city = "Edited")],
};

module.exports = async (ui, cluster) => {
  const { page, see, click, fill, check } = ui;
  const { run } = cluster;
  const { read } = createShop(cluster);
  const consume = (topic, ...options) => run(["consume", topic, "--json", "--exit", ...options]).trim().split("\n").map((it) => JSON.parse(it));
  async function open(topic, partition, offset) {
    await page.goto(`/topics/${topic}/messages/${partition}/${offset}`);
    await click("link", "Produce again");
    await page.waitForURL(/source=/);
  }
  const edit = async (name, from, to) => fill({ [name]: (await page.locator(`[name=${name}]`).inputValue()).replace(from, to) });
  async function preview() {
    await Promise.all([page.waitForNavigation(), click("button", "Preview")]);
    return page.locator(".comparison tr:has(b) th").allTextContents();
  }

  const replayed = [];
  for (const [format, topic] of Object.entries(TOPICS)) {
    // Most fields of this record have their default values.
    const [original] = consume(topic, "--filter", "headers.id = 0");
    const [from, to] = EDITS[format];
    await check(`${format}-preview`, async () => {
      await open(topic, original.partition, original.offset);
      if (format !== "json") {
        await edit("value", "{", "{ ");
        assert.deepEqual(await preview(), ["Timestamp"], "the JSON encodes to the serializer's bytes");
      }
      await edit("value", from, to);
      assert.deepEqual(await preview(), ["Timestamp", "Value"]);
    });
    await click("button", "Produce record");
    await see(`Produced to partition ${original.partition} `);
    replayed.push(original.key);
  }
  const records = read(Object.entries(TOPICS));
  for (const [index, [format, topic]] of Object.entries(TOPICS).entries()) {
    const [original, copy] = records.filter((it) => it.topic === topic && it.key === replayed[index]);
    EDITS[format][2](original.value);
    assert.deepEqual(copy.value, original.value, format);
  }

  run(["topic", "create", "orders", "orders.dlq", "-p", "6"]);
  const trace = "java.lang.IllegalStateException: negative total\r\n\tat com.example.Billing.charge(Billing.java:42)";
  const headers = ["attempt", "\0\0\0\x03", "exception.stacktrace", trace, "retry-after", null];
  const payload = '{"customer":"\u200fאבי","total":-12.50}';
  run(["produce", "orders.dlq", "--json"], JSON.stringify({ partition: 5, key_base64: "AAAAAAAAAAg=", payload, headers }));
  await check("dead-letter", () => open("orders.dlq", 5, 0));
  await check("dead-letter-preview", async () => {
    await edit("value", "-12.50", "12.50");
    await fill({ topic: "orders", header_0_value: "00 00 00 00", header_3_name: "replayed-by", header_3_value: "alice" });
    await page.getByRole("group", { name: "Header 3" }).getByLabel("Remove").check();
    await click("button", "Add a header");
    await page.locator("[name=header_4_name]:focus").waitFor();
    assert.deepEqual(await preview(), ["Topic", "Partition", "Timestamp", "Value", "Headers"]);
  });
  await check("double-click", async () => {
    await page.getByRole("button", { name: "Produce record" }).dblclick();
    await see("at offset 0");
    await page.reload();
    const [copy, ...duplicates] = consume("orders");
    assert.deepEqual(duplicates, []);
    assert.deepEqual([copy.key, copy.payload], ["\0\0\0\0\0\0\0\b", payload.replace("-", "")]);
    assert.deepEqual(copy.headers, ["attempt", "\0\0\0\0", "exception.stacktrace", trace, "replayed-by", "alice"]);
  });
};
