// Every page is readable with long names, many partitions and schemas.
"use strict";
const assert = require("node:assert/strict");
const { TOPICS, createShop } = require("../console-harness/shop");
const { tour } = require("../console-harness/tour");

module.exports = async (ui, cluster) => {
  const { page, errors, see, click, check } = ui;
  createShop(cluster);
  cluster.startTraffic();
  await tour(ui, cluster);
  await check("drain", () => page.goto("/brokers/1/drain").then(() => see(TOPICS.avro)));
  await check("deleted-topics", async () => {
    cluster.run(["topic", "delete", TOPICS.json, "notes", "--yes"]);
    await page.goto("/topics/@deleted");
    await see(TOPICS.json);
  });
  await check("missing-topic", async () => {
    await page.goto(`/topics/${TOPICS.json}`);
    assert.match(errors.pop(), /status of 404/);
  });
  await check("shortcuts", () => click("button", "Keyboard shortcuts"));
};
