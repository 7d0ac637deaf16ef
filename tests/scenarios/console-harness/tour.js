// A walk through the pages that any cluster has, with the data of shop.js.
"use strict";
const { TOPICS, GROUPS } = require("./shop");

const PRINCIPAL = "User:CN=fraud-detection.risk.example.com,OU=Payments Platform,O=Example Retail GmbH,C=DE";

/** Checks each page, and the preview of each change. It confirms none of them. */
async function tour(ui, { run, start, eventually, json }) {
  const { page, see, click, fill, check } = ui;
  const visit = (name, path, text) => check(name, () => page.goto(path).then(() => see(text)));
  const preview = (name, path, form) =>
    check(name, async () => {
      await page.goto(path);
      if (form) await fill(form).then(() => click("button", "Preview"));
      await page.locator(".preview").waitFor();
    });
  const topic = `/topics/${TOPICS.avro}`;
  const reader = "order-fulfillment-service-emea";
  start(["consume", TOPICS.protobuf, "--group", reader, "--from-beginning"], { stdio: "ignore" });
  run(["acl", "add", "--allow-principal", PRINCIPAL, "--operation", "read", "--group", GROUPS.fraud]);
  run(["quota", "set", "--user", "svc-snowflake-connector-production", "--client-id", GROUPS.export, "consumer_byte_rate=50MiB"]);
  await eventually(() => json(["group", "describe", reader])[0].offsets.length > 0);

  await visit("brokers", "/brokers", "Log directory");
  await visit("broker", "/brokers/1", "log.dirs");
  await visit("topics", "/topics?internal=true", TOPICS.json);
  await visit("topic", topic, GROUPS.fraud);
  await visit("topic-settings", `${topic}/settings`, "compact,delete");
  await check("messages", async () => {
    await page.goto(`${topic}/messages`);
    await page.locator(".record > summary").first().click();
    await see("traceparent");
  });
  await check("record", async () => {
    await click("link", "Open this record");
    await Promise.all([page.waitForEvent("download"), click("link", "Download the value")]);
  });
  await check("produce-again", () => click("link", "Produce again").then(() => page.waitForURL(/produce/)));
  await check("download-without-scripts", async () => {
    await page.goto(`${topic}/messages`);
    await Promise.all([page.waitForEvent("download"), page.evaluate((url) => location.assign(url), `${topic}/messages.jsonl`)]);
  });
  await visit("record-in-hex", `/topics/${TOPICS.protobuf}/messages/0/0?view=hex`, "Download the value");
  await visit("produce", `/topics/${TOPICS.json}/produce`, "Produce record");
  await visit("subjects", "/schemas", "PROTOBUF");
  await check("subject", () => click("link", `${TOPICS.avro}-value`).then(() => see("timestamp-millis")));
  await visit("groups", "/groups", GROUPS.fraud);
  await visit("group", `/groups/detail?name=${GROUPS.export}`, TOPICS.avro);
  await visit("active-group", `/groups/detail?name=${reader}`, "Member id");
  await check("reset", async () => {
    await page.goto(`/groups/reset?name=${GROUPS.fraud}`);
    await page.getByLabel("Reset to").selectOption("beginning");
    await click("button", "Preview");
    await see("Reset 60 partitions");
  });
  await visit("clients", "/clients", "connections");
  await visit("balance", "/balance", /balancer/i);
  await visit("acls", "/security", PRINCIPAL);
  await visit("quotas", "/security/quotas", GROUPS.export);
  await visit("users", "/security/users", "Add user");
  await visit("doctor", "/doctor", "Checks");
  await preview("create-topic", "/topics/@new", { name: `${TOPICS.avro}.dead-letters`, configs: "retention.ms=14d" });
  await preview("alter-topic", `${topic}/alter`, { configs: "min.compaction.lag.ms=1h", partitions: "120" });
  await preview("delete-records", `/topics/${TOPICS.protobuf}/trim`, { offset: "-10" });
  await preview("delete-topic", `/topics/${TOPICS.json}/delete`);
  await preview("delete-group", `/groups/delete?name=${GROUPS.fraud}`);
  await preview("add-acl", "/security/acls/add", { name: TOPICS.avro, operation: "DESCRIBE_CONFIGS", principal: PRINCIPAL });
  await visit("overview", "/", GROUPS.fraud);
}

module.exports = { tour };
