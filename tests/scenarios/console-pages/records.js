// Searching, producing and decoding records, with schemas that are registered in the console.
"use strict";
const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");

module.exports = async (ui, cluster) => {
  const { page, see, click, fill, search, check, change, MARKUP } = ui;
  const { run } = cluster;
  run(["topic", "create", "notes", "-p", "3"]);
  await check("search", async () => {
    // One request scans less than this, so the script has to continue the search.
    run(["produce", "archive", "-p", "0", "-z", "zstd"], `an old needle\n${`${"x".repeat(900_000)}\n`.repeat(80)}a new needle\n`);
    await page.goto("/topics/archive/messages?term=none&from=offset&offset=81");
    await see("No records match");
    await page.getByLabel("Start from").selectOption("end");
    await page.getByLabel("Value or header contains").fill("Needle");
    await click("button", "Search");
    await see("Searched 82 of 82 offsets");
    assert.deepEqual(await page.locator(".record code").allTextContents(), ["a new needle", "an old needle"]);
  });
  let continuation;
  await check("search-in-progress", async () => {
    continuation = await new Promise((hold) => page.route(/resume=/, hold).then(() => page.reload()));
    await see("Stop");
  });
  await check("search-stopped", async () => {
    await click("button", "Stop");
    await Promise.all([page.waitForEvent("requestfinished"), continuation.continue()]);
    await see("Continue the search");
    await page.unroute(/resume=/);
  });
  assert.equal(await page.locator(".record").count(), 1);
  await check("produce", async () => {
    await page.goto("/topics/notes/produce");
    await page.getByLabel("Key", { exact: true }).fill(MARKUP);
    await page.locator("[name=value]").fill(MARKUP);
    await fill({ header_0_name: MARKUP, header_0_value: MARKUP });
    await click("button", "Produce record");
    await see("Produced to partition");
    assert.equal(run(["consume", "notes", "--from-beginning", "--exit"]), `${MARKUP}\n`);
  });
  await check("a-script-stays-text", async () => {
    await click("link", "Open the record");
    await see("Download the value");
    assert.deepEqual(await page.locator("pre, .headers > *").allTextContents(), Array(4).fill(MARKUP));
    await page.goto("/topics/notes/messages");
    await click("button", "Live tail");
    run(["produce", "notes"], `${MARKUP}\n`);
    assert.equal(await page.locator(".record.new pre code").textContent(), MARKUP);
    assert.equal(await page.locator("main script, main img").count(), 0);
  });
  const note = (type, doc) => {
    const fields = [{ name: "text", type: "string" }, { name: "stars", type }];
    return JSON.stringify({ type: "record", name: "Note", doc, fields }, null, 2);
  };
  await change("register", ["Schemas", "Register schema"], { subject: "notes-value", schema: note("int", "A note") }, "will create");
  await change("new-version", ["notes-value", "New version"], { schema: note("long", MARKUP) }, /\+ +"type": "long"/);
  await check("subjects", () => see("AVRO"));
  await check("subject", () => click("link", "notes-value").then(() => see("BACKWARD")));
  await check("schema-diff", () => click("link", "Compare with version 1").then(() => see(/\+ +"type": "long"/)));
  await check("encode", async () => {
    await page.goto("/topics/notes/produce");
    assert.equal(await page.getByLabel("Value format").inputValue(), "schema");
    await page.getByLabel("Null value").check();
    assert.ok(await page.locator("[name=value]").isDisabled());
    await page.getByLabel("Null value").uncheck();
    await fill({ value: JSON.stringify({ text: MARKUP, stars: 5 }) });
    await click("button", "Produce record");
    await see("Produced to partition");
  });
  await check("decode", () => click("link", "Open the record").then(() => see(`"stars": 5`)));
  await check("decoded-list", () => click("link", "notes").then(() => see(`"stars":5`)));
  const marks = () => page.locator("mark").allTextContents();
  const lastRecord = (topic) => JSON.parse(run(["consume", topic, "--json", "--exit"]).trim().split("\n").sort(byTime).at(-1));
  const byTime = (one, other) => JSON.parse(one).ts - JSON.parse(other).ts;
  await check("filter-avro", async () => {
    await search({ filter: "value.stars > 4", columns: "value.text" });
    assert.deepEqual([await marks(), await page.locator(".record .cells").allTextContents()], [["5"], [MARKUP]]);
  });
  run(["topic", "create", "copies", "nested", "-p", "1"]);
  await check("produce-again", async () => {
    await page.locator(".record summary").click();
    await click("link", "Produce again");
    await page.getByLabel(/^Topic/).and(page.locator("input")).fill("copies");
    await click("button", "Preview");
  });
  await check("produced-again", async () => {
    await click("button", "Produce record");
    await see("Produced to partition 0 at offset 0");
    const [copy, original] = ["copies", "notes"].map(lastRecord).map((it) => it.payload_base64 ?? it.payload);
    assert.equal(copy, original);
  });
  await check("filter-nested", async () => {
    const value = (id) => ({ id, [MARKUP]: `field ${id}`, history: "event ".repeat(300), customer: { address: { city: `Köln ${id}` } } });
    const binary = { key_base64: "AP8=", value_base64: "AAEC/w0K", headers_base64: ["trace", "gA=="] };
    run(["produce", "nested", "--json"], [binary, ...[1, 2, 3].map((id) => ({ value: value(id) }))].map((it) => JSON.stringify(it)).join("\n"));
    await page.goto("/topics/nested/messages");
    await page.getByText("Add a column").click();
    await page.getByRole("link", { name: "window.injected" }).click();
    await page.waitForURL(/columns=value/);
    await search({ term: "köln", filter: "value..city contains 2 and value.id != 1" });
    await page.goto(page.url());
    assert.deepEqual([await marks(), await page.locator(".record .cells").allTextContents()], [["2", "2", "Köln"], ["field 2"]]);
    const [download] = await Promise.all([page.waitForEvent("download"), click("button", "Download")]);
    run(["produce", "copies", "--json"], readFileSync(await download.path()));
    assert.equal(JSON.parse(run(["consume", "copies", "-o1", "--exit"])).id, 2);
  });
  await check("invalid-filter", () => search({ filter: "value.id 5" }).then(() => see("at character 10")));
  await check("produce-binary-again", async () => {
    await page.goto("/topics/nested/messages/0/0");
    await click("link", "Produce again");
    await click("button", "Preview");
    await click("button", "Produce record");
    await see("at offset 4");
    const { key_base64, payload_base64, headers_base64 } = lastRecord("nested");
    assert.deepEqual([key_base64, payload_base64, headers_base64], ["AP8=", "AAEC/w0K", ["trace", "gA=="]]);
  });
};
