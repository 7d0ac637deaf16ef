// The browser's part of the scenario `console`. The argument is the process id of a node that it may kill.
"use strict";
const assert = require("node:assert/strict");
const { execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { chromium } = require("playwright-core");

const { JACKDAW_BIN, CHROMIUM, CONSOLE_SCREENSHOTS } = process.env;
const TOKEN = "the-token-of-this-test";
const MARKUP = `<script>window.injected = true</script><img src="/injected" onerror="window.injected = true">`;
const GROUP = `../<b>audit</b>?x=1#y`;

const children = [];
process.on("exit", () => children.forEach((child) => child.kill("SIGKILL")));
const run = (args, input = "") => execFileSync(JACKDAW_BIN, args, { input, encoding: "utf8" });
function start(args, options) {
  const child = spawn(JACKDAW_BIN, args, options);
  children.push(child);
  return child;
}

function startTraffic() {
  run(["topic", "create", "orders", "notes", "-p", "3"]);
  const order = (id) => `customer-${id % 97}:${JSON.stringify({ id, items: ["tea", "cups"], total: (id % 50) + 0.5 })}\n`;
  run(["produce", "orders", "-K:"], Array.from({ length: 200 }, (_, id) => order(id)).join(""));
  run(["group", "reset", GROUP, "orders", "--offset", "5", "--yes"]);
  const producer = start(["produce", "orders", "-K:"], { stdio: ["pipe", "ignore", "ignore"] });
  start(["consume", "orders", "--group", "billing"], { stdio: "ignore" });
  let id = 200;
  setInterval(() => producer.stdin.write(order(id++) + order(id++)), 200);
}

async function main() {
  startTraffic();
  const env = { ...process.env, JACKDAW_CONSOLE_TOKEN: TOKEN };
  const server = start(["console", "--listen", "127.0.0.1:0"], { env, stdio: ["ignore", "pipe", "inherit"] });
  const origin = String(await once(server.stdout, "data")).match(/http:\S+/)[0];

  // Playwright turns off background networking itself. As root, Chromium starts only without its sandbox.
  const chromiumSandbox = process.getuid() !== 0;
  const browser = await chromium.launch({ executablePath: CHROMIUM, chromiumSandbox, args: ["--disable-gpu", "--disable-quic"] });
  const page = await browser.newPage({ baseURL: origin, viewport: { width: 1280, height: 800 } });
  const errors = [];
  page.on("console", (message) => ["error", "warning"].includes(message.type()) && errors.push(message.text()));
  page.on("pageerror", (error) => errors.push(error.stack));
  page.on("request", (request) => request.url().startsWith(`${origin}/`) || errors.push(`a request to ${request.url()}`));

  const see = (text) => page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();
  const click = (role, name) => page.getByRole(role, { name, exact: true }).first().click();
  const chartShows = (series) => page.locator(`[data-series=${series}] b`, { hasText: /[1-9]/ }).waitFor();
  // Runs the steps that lead to a page, and then checks what holds for every page.
  async function check(name, steps) {
    await steps().catch(async (error) => {
      console.log(await page.locator("body").innerText());
      throw error;
    });
    await page.waitForLoadState();
    await page.setViewportSize({ width: 375, height: 700 });
    await page.waitForFunction(() => document.documentElement.scrollWidth <= innerWidth);
    const isScrolled = (all) => all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.innerText);
    assert.deepEqual(await page.locator("nav, .scroll:has(table.text)").evaluateAll(isScrolled), [], `${name} scrolls sideways`);
    await page.setViewportSize({ width: 1280, height: 800 });
    await page.evaluate(() => scrollTo(0, 0));
    if (CONSOLE_SCREENSHOTS) await page.screenshot({ path: `${CONSOLE_SCREENSHOTS}/${name}.png`, fullPage: true });
    assert.equal(await page.evaluate(() => window.injected), undefined, name);
    assert.deepEqual(errors, [], name);
    console.log(`ok console ${name}`);
  }

  await check("sign-in", async () => {
    await page.goto("/");
    await page.getByLabel("Token").fill(TOKEN);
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
    await see("log.retention.hours");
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
    await page.getByLabel(/^Headers/).fill(`${MARKUP}: ${MARKUP}`);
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
    assert.equal(await page.getByLabel("Format").inputValue(), "schema");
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
  const search = async (fields) => {
    await fill(fields);
    await Promise.all([page.waitForNavigation(), click("button", "Search")]);
  };
  const lastRecord = (topic) => JSON.parse(run(["consume", topic, "--json", "--exit"]).trim().split("\n").sort(byTime).at(-1));
  const byTime = (one, other) => JSON.parse(one).ts - JSON.parse(other).ts;
  await check("filter-avro", async () => {
    await search({ filter: "value.stars > 4", columns: "value.text" });
    assert.deepEqual([await marks(), await page.locator(".record .columns").allTextContents()], [["5"], [MARKUP]]);
  });
  run(["topic", "create", "copies", "nested", "-p", "1"]);
  await check("produce-again", async () => {
    await page.locator(".record summary").click();
    await click("link", "Produce again");
    await page.getByLabel(/^Topic/).and(page.locator("input")).fill("copies");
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
    assert.deepEqual([await marks(), await page.locator(".record .columns").allTextContents()], [["2", "2", "Köln"], ["field 2"]]);
    const [download] = await Promise.all([page.waitForEvent("download"), click("link", "Download")]);
    run(["produce", "copies", "--json"], readFileSync(await download.path()));
    assert.equal(JSON.parse(run(["consume", "copies", "-o1", "--exit"])).id, 2);
  });
  await check("invalid-filter", () => search({ filter: "value.id 5" }).then(() => see("at character 10")));
  await check("produce-binary-again", async () => {
    await page.goto("/topics/nested/messages/0/0");
    await click("link", "Produce again");
    await click("button", "Produce record");
    await see("at offset 4");
    const { key_base64, payload_base64, headers_base64 } = lastRecord("nested");
    assert.deepEqual([key_base64, payload_base64, headers_base64], ["AP8=", "AAEC/w0K", ["trace", "gA=="]]);
  });
  await check("groups", async () => {
    await click("link", "Groups");
    await see("billing");
  });
  await check("group", async () => {
    await click("link", GROUP);
    await see("Reset offsets");
    await chartShows("lag");
  });
  await check("reset", async () => {
    await click("link", "Reset offsets");
    await page.getByLabel("Reset to").selectOption("beginning");
    await click("button", "Preview");
    await click("button", "Reset 3 partitions");
    await see("The offsets were reset");
    const [group] = JSON.parse(run(["group", "describe", GROUP, "--json"]));
    assert.deepEqual(group.offsets.map((partition) => partition.current_offset), [0, 0, 0]);
  });
  await change("delete-group", ["Delete"], null, "no active members", { confirm: GROUP });
  await change("delete-records", ["Topics", "orders", "Delete records"], { offset: "-10" }, "1 active group: billing", { confirm: "orders" });
  await check("delete-active-topic", () => click("link", "Delete topic").then(() => see("1 active group: billing")));
  await check("clients", async () => {
    await click("link", "Clients");
    await see("User:ANONYMOUS");
  });
  await check("mirrors", async () => {
    await click("link", "Mirrors");
    await see("No mirrors");
  });

  async function fill(fields) {
    for (const [name, value] of Object.entries(fields)) {
      const field = page.locator(`[name=${name}]:visible`);
      await ((await field.evaluate((it) => it.tagName)) === "SELECT" ? field.selectOption(value) : field.fill(value));
    }
  }
  // Follows the links to a change, submits its form if it has one, checks the preview, and confirms it.
  async function change(name, links, form, expected, confirmation = {}) {
    await check(name, async () => {
      for (const link of links) await click("link", link);
      if (form) await fill(form).then(() => click("button", "Preview"));
      await page.locator(".preview").getByText(expected).first().waitFor();
    });
    await fill(confirmation);
    if (confirmation.password) await page.keyboard.press("Enter");
    else await page.locator(".preview button").click();
    await check(`${name}-result`, () => page.locator(".notice.good").waitFor());
    await click("link", "Continue");
    await page.waitForLoadState();
  }
  const configs = "retention.ms=2d\nsegment.bytes=64MiB";
  await change("create-topic", ["Topics", "Create topic"], { name: "drafts", configs }, "(64MiB)");
  await change("alter-topic", ["drafts", "Alter"], { configs: "retention.ms=1h", partitions: "4" }, "may be deleted");
  await check("corrected-preview", async () => {
    run(["produce", "drafts"], "a draft\n");
    await click("link", "Alter");
    await fill({ configs: "retention.ms=30" });
    await click("button", "Preview");
    await see("30 ms");
    await see("will delete up to 1 of 1 records");
    await fill({ configs: "retention.ms=30d" });
    await click("button", "Alter topic");
    await see("Nothing was changed");
    assert.match(errors.pop(), /status of 400/);
    await click("button", "Alter topic");
    await see("retention.ms: 2592000000 (30d)");
    await click("link", "Continue");
  });
  await change("delete-topic", ["Delete topic"], null, "All records", { confirm: "drafts" });
  await check("deleted-topics", () => click("link", "Deleted topics").then(() => see(/^Complete$/)));
  await change("undelete-topic", ["Undelete"], { name: "sketches" }, "will return as sketches");
  assert.equal(run(["consume", "sketches", "--from-beginning", "--exit"]), "a draft\n");
  await change("delete-undeleted-topic", ["Topics", "sketches", "Delete topic"], null, "can be undone", { confirm: "sketches" });
  await change("purge-topic", ["Deleted topics", "Purge"], null, "cannot be undone", { confirm: "sketches" });
  await check("no-deleted-topics", () => see("No deleted topics"));
  await check("acl-form", () => page.goto("/security/acls/add"));
  await change("add-acl", ["Security", "Add ACL"], { name: MARKUP, operation: "READ", principal: "User:alice" }, "first ACL");
  await check("acls", () => see(MARKUP));
  await change("delete-acl", ["Delete"], null, "last ACL", { confirm: MARKUP });
  await change("add-user", ["Users", "Add user"], { name: GROUP }, "SCRAM-SHA-512", { password: "pw", repeated: "pw" });
  await check("users", () => see(GROUP));
  await change("delete-user", ["Delete"], null, "no longer", { confirm: GROUP });
  await change("set-quota", ["Quotas", "Set quota"], { user: "alice", limit: "10MiB" }, "10.0 MiB/s");
  await check("quotas", () => see("user alice"));
  await change("delete-quota", ["Delete"], null, "not set", { confirm: "alice" });
  await change("pause", ["Balance", "Pause balancer"], null, "will start no moves");
  // After a drain, the balancer waits for the stabilization time that applied during it.
  run(["config", "set", "--all-brokers", "balancer.stabilization.ms=0"]);
  await change("drain", ["Drain"], null, "Broker 1 will be cordoned");
  await check("balance", async () => {
    await see("Paused");
    await page.getByRole("row", { name: /^Node 1 Cordoned (0 B|–) 0 0 / }).waitFor();
  });
  await change("uncordon", ["Uncordon"], null, "Broker 1 will accept");
  await check("planned-moves", async () => {
    run(["config", "set", "--all-brokers", "balancer.mode=plan", "balancer.disk.max.percent=100"]);
    await page.reload();
    await page.getByRole("cell", { name: "Planned" }).first().waitFor();
  });
  await change("resume", ["Resume balancer"], null, "balancer.mode is plan");
  await check("dark", async () => {
    await page.keyboard.press("t");
    await page.reload();
    assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), "dark");
  });
  await check("doctor", async () => {
    process.kill(Number(process.argv[2]), "SIGKILL");
    await click("link", "Doctor");
    await see(/(broker|node) 3/i);
  });
  await browser.close();
}

main().then(
  () => process.exit(0),
  (error) => {
    console.log(`FAIL console ${error.stack}`);
    process.exit(1);
  },
);
