// Compares each number on a page (`data-figure`, see the console's show module) with the command that prints it.
"use strict";
const assert = require("node:assert/strict");

/** Runs in the browser. A figure's place is the heading of its section, and the first cells of its row. */
function readFigures() {
  return [...document.querySelectorAll("main [data-figure]")].map((element) => {
    const { figure: name, certainty, value } = element.dataset;
    const [first, second] = element.closest("tr")?.cells ?? [];
    const row = (first?.querySelector("a") ?? first)?.textContent.trim() ?? element.closest("[data-node]")?.dataset.node;
    const section = element.closest("section")?.querySelector("header h2")?.textContent;
    return { section, row, second: second?.textContent.trim(), name, certainty, value: value && Number(value), text: element.textContent };
  });
}

const sum = (numbers) => (numbers.some((it) => it == null) ? null : numbers.reduce((one, other) => one + other, 0));
const largest = (numbers) => (numbers.some((it) => it == null) ? null : Math.max(...numbers));
/** An age, which grows between the command and the page. */
const about = (seconds) => ({ about: seconds });
/** A cell of a command's table, which has its own notation for bounds. */
const cell = (table, row, heading) => {
  const [headings, ...rows] = table.trim().split("\n").map((line) => line.split(/ {2,}/));
  return rows.find(([name]) => name === row)?.[headings.indexOf(heading)];
};

/** The figures of each kind of row, from the commands. `output(...args)` runs each command at most once. */
function subjects(output) {
  const json = async (...args) => JSON.parse((await output(...args, "--json")) || "null");
  const status = () => json("cluster", "status");
  const logBytes = (node) => (node.disks ? sum(node.disks.map((disk) => disk.log_bytes)) : null);
  const described = async (name) => (await json("topic", "describe", "*")).find((it) => it.name === name);
  const groupOf = async (name) => (await json("group", "describe", name))?.[0];
  const progress = (it, lag) => ({ lag, "lag-seconds": about(it.lag_seconds), "last-contact-seconds": about(it.last_contact_seconds) });
  return {
    async cluster() {
      const [it, groups] = await Promise.all([status(), json("group", "list")]);
      return {
        "brokers-online": it.nodes.filter((node) => node.broker === "active" && !node.silent).length,
        brokers: it.brokers,
        topics: it.topics,
        partitions: it.partitions,
        "under-replicated": it.under_replicated,
        offline: it.without_leader,
        moving: it.moving,
        groups: groups?.length ?? null,
        "log-bytes": sum(it.nodes.map((node) => logBytes(node) ?? 0)),
      };
    },
    async node(name) {
      const id = Number(name.replace("Node ", ""));
      const [{ nodes }, brokers] = await Promise.all([status(), json("broker", "list")]);
      const [node, broker] = [nodes, brokers].map((all) => all.find((it) => it.id === id));
      const left = broker.drain?.replicas_left;
      return { leaders: broker.leading, replicas: broker.replicas, "out-of-sync": node.out_of_sync, "log-bytes": logBytes(node), "replicas-left": left };
    },
    async balancer() {
      const it = await json("cluster", "balancer", "status");
      return { moves: it.moving_count, "planned-moves": it.planned_count };
    },
    async balancedNode(name) {
      const [node, { brokers }] = await Promise.all([this.node(name), json("cluster", "balancer", "status")]);
      return { ...node, traffic: brokers.find((it) => name.endsWith(it.id)).bytes_per_second };
    },
    async topics() {
      const all = await json("topic", "list");
      return { topics: all.length, partitions: sum(all.map((it) => it.partitions)) };
    },
    async topic(name) {
      const [listed, { partitions }, { troubled, nodes }] = await Promise.all([json("topic", "list"), described(name), status()]);
      const count = (test) => troubled.filter((it) => it.topic === name && test(it)).length;
      const isSilent = (id) => nodes.some((node) => node.id === id && node.silent);
      return {
        partitions: partitions.length,
        "replication-factor": listed.find((it) => it.name === name).replication_factor,
        records: sum(partitions.map((it) => (it.end_offset === null ? null : it.end_offset - it.start_offset))),
        bytes: sum(partitions.map((it) => it.size)),
        offline: count((it) => it.leader < 0),
        "under-replicated": count((it) => it.leader >= 0 && it.in_sync.length < it.replicas.length - it.adding.length),
        moving: count((it) => it.adding.length > 0),
        unreachable: partitions.filter((it) => it.leader >= 0 && it.in_sync.some(isSilent)).length,
      };
    },
    async partition(topic, index) {
      const it = (await described(topic)).partitions[index];
      return { "log-start": it.start_offset, "log-end": it.end_offset, bytes: it.size };
    },
    async group(name) {
      const [list, it] = await Promise.all([output("group", "list"), groupOf(name)]);
      const seconds = it ? largest(it.offsets.map((partition) => partition.lag_seconds)) : null;
      return { lag: cell(list, name, "LAG"), members: it?.members.length, "lag-seconds": about(seconds) };
    },
    async groupInTopic(name, topic) {
      const offsets = (await groupOf(name))?.offsets.filter((it) => it.topic === topic) ?? [{}];
      return { lag: sum(offsets.map((it) => it.lag)), "lag-seconds": about(largest(offsets.map((it) => it.lag_seconds))) };
    },
    async groupPartition(group, topic, index) {
      const it = (await groupOf(group)).offsets.find((it) => it.topic === topic && it.partition === Number(index));
      const lag = it.lag ?? (it.max_lag === null ? null : it.max_lag && `<=${it.max_lag}`);
      return { offset: it.current_offset, "log-end": it.log_end_offset, lag, "lag-seconds": about(it.lag_seconds) };
    },
    async mirror(name) {
      const [list, it] = await Promise.all([output("mirror", "list"), json("mirror", "describe", name)]);
      return { topics: it.topics.length, ...progress(it, cell(list, name, "LAG")) };
    },
    async mirrorTopic(mirror, name) {
      const [text, { topics }] = await Promise.all([output("mirror", "describe", mirror), json("mirror", "describe", mirror)]);
      const it = topics.find((it) => it.name === name);
      return { partitions: it.partition_count, ...progress(it, cell(text.slice(text.search(/^TOPIC /m)), name, "LAG")) };
    },
  };
}

/** What a figure on the page at `url` is about. */
function subjectOf(of, url, { section, row, second }) {
  const [, page, detail] = url.pathname.split("/");
  const name = url.searchParams.get("name");
  switch (page) {
    case "":
      return !row ? of.cluster() : section === "Brokers" ? of.node(row) : of.group(row);
    case "brokers":
      return of.node(row ?? detail);
    case "balance":
      return row ? of.balancedNode(row) : of.balancer();
    case "topics":
      if (!detail) return row ? of.topic(row) : of.topics();
      return !row ? of.topic(detail) : section === "Groups" ? of.groupInTopic(row, detail) : of.partition(detail, row);
    case "groups":
      if (!detail) return row ? of.group(row) : of.cluster();
      return row ? of.groupPartition(name, row, second) : of.group(name);
    case "mirrors":
      return detail && row ? of.mirrorTopic(name, row) : of.mirror(name ?? row);
  }
}

const AGE_TOLERANCE_SECONDS = 10;
/** How long the console may reuse the doctor's verdict on a busy machine. */
const VERDICT_AGE_SECONDS = 120;
const NOTATIONS = { exact: "", "at-least": ">=", "at-most": "<=", stale: "~" };

/** The JSON has no bounds. So with a fault, the page may be less certain than it, but never more. `readAt` is the page's time. */
function agrees({ certainty, value }, expected, isDegraded, readAt) {
  if (expected === undefined) return false;
  if (typeof expected === "string") return expected === (certainty === "unknown" ? "-" : NOTATIONS[certainty] + value);
  const isAge = expected !== null && typeof expected === "object";
  const number = isAge ? expected.about : expected;
  if (number === null) return certainty !== "exact";
  if (certainty === "unknown") return isDegraded;
  // A command that waits for a dead broker measures an age later than the page did.
  if (isAge) return value - number <= AGE_TOLERANCE_SECONDS && number - value <= AGE_TOLERANCE_SECONDS + (Date.now() - readAt) / 1000;
  return value === number && (certainty === "exact" || isDegraded);
}

/** The text of an exact count must have its value, which may be in words if it is zero. */
const showsItsValue = ({ name, certainty, value, text }) =>
  certainty !== "exact" || /bytes|seconds|traffic/.test(name) || Number(text.replaceAll(",", "").match(/\d+/) ?? 0) === value;

async function compareVerdict(page, result) {
  const { code, stdout } = await result;
  const { findings } = JSON.parse(stdout);
  const verdict = { 0: "healthy", 1: findings.some((it) => it.severity === "critical") ? "critical" : "warning", 3: "incomplete" }[code];
  assert.equal(await page.locator("[data-verdict]").getAttribute("data-verdict"), verdict, `the verdict differs from the doctor's: ${findings.map((it) => it.kind)}`);
  const kinds = await page.locator("[data-finding]").evaluateAll((all) => all.map((it) => it.dataset.finding));
  assert.deepEqual(kinds.filter((kind) => !findings.some((it) => it.kind === kind)), [], "findings that the doctor does not report");
}

/**
 * Checks the `pages`, which map names to paths. Returns a function that finds a figure by page, name and row.
 * The console caches for a few seconds, so a page is compared again until it agrees.
 */
async function compareFigures(ui, cluster, state, pages, { isDegraded = false } = {}) {
  const results = new Map();
  const resultOf = (...args) => results.get(`${args}`) ?? results.set(`${args}`, cluster.attempt(args)).get(`${args}`);
  const of = subjects(async (...args) => (await resultOf(...args)).stdout);
  const shown = {};

  async function compare(name, path) {
    const url = new URL(path, ui.origin);
    if (path === "/") resultOf("doctor", "--json");
    const readAt = Date.now();
    await ui.page.goto(path);
    shown[name] = await ui.page.evaluate(readFigures);
    assert.notEqual(shown[name].length, 0, "the page has no figures");
    const differences = await Promise.all(
      shown[name].map(async (figure) => {
        const expected = (await subjectOf(of, url, figure))[figure.name];
        return agrees(figure, expected, isDegraded, readAt) && showsItsValue(figure) ? [] : [`${JSON.stringify(figure)}, but the command has ${JSON.stringify(expected)}`];
      }),
    );
    assert.ok(differences.flat().length === 0, differences.flat().slice(0, 10).join("\n"));
    if (path === "/") await compareVerdict(ui.page, resultOf("doctor", "--json"));
  }

  for (const [name, path] of Object.entries(pages)) {
    const attempt = () => compare(name, path).catch((error) => (results.clear(), Promise.reject(error)));
    await ui.check(`${state}-${name}`, () => cluster.eventually(attempt, path === "/" ? 45 + VERDICT_AGE_SECONDS : 45));
  }
  return (page, name, row) => {
    const { certainty, value } = shown[page].find((it) => it.name === name && it.row === row) ?? assert.fail(`${page} has no ${name} of ${row}`);
    return [certainty, value];
  };
}

module.exports = { compareFigures };
