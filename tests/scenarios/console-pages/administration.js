// Each administrative change, from its form through its preview to its result.
"use strict";
const assert = require("node:assert/strict");

module.exports = async (ui, cluster) => {
  const { page, errors, see, click, chartShows, fill, check, change, MARKUP, AWKWARD_NAME: GROUP } = ui;
  const { run } = cluster;
  cluster.startTraffic();
  run(["group", "reset", GROUP, "orders", "--offset", "5", "--yes"]);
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
    await see("Drained, safe to stop");
  });
  await change("uncordon", ["Uncordon"], null, "Broker 1 will accept");
  await check("planned-moves", async () => {
    run(["config", "set", "--all-brokers", "balancer.mode=plan", "balancer.disk.max.percent=100"]);
    await page.reload();
    await page.getByRole("cell", { name: "Planned" }).first().waitFor();
  });
  await change("resume", ["Resume balancer"], null, "balancer.mode is plan");
};
