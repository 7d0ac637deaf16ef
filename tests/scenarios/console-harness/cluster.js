// The nodes of one part, and the commands that use them. Every process ends with the part.
"use strict";
const { execFile, execFileSync, spawn } = require("node:child_process");
const { once } = require("node:events");
const { openSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: delay } = require("node:timers/promises");

const { JACKDAW_BIN } = process.env;
const NODE_IDS = [1, 2, 3];

const children = [];
process.on("exit", () => children.forEach((child) => child.kill("SIGKILL")));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** Runs `jackdaw ARGS` and returns its output. It throws unless the exit code is 0. */
const run = (args, input = "") => execFileSync(JACKDAW_BIN, args, { input, encoding: "utf8", maxBuffer: 1 << 28, stdio: "pipe" });
const json = (args) => JSON.parse(run([...args, "--json"]));
/** Runs a command that may fail, concurrently with others. */
const attempt = (args) => new Promise((resolve) => execFile(JACKDAW_BIN, args, (error, stdout) => resolve({ code: error?.code ?? 0, stdout })));

/** Reserves a port, and those at some offsets above it, until the part ends. */
const reservePort = (...offsets) => execFileSync(`${__dirname}/../../reserve-ports`, [process.pid, ...offsets], { encoding: "utf8" }).trim();

/** Starts `jackdaw ARGS` in the background. */
function start(args, options) {
  const child = spawn(JACKDAW_BIN, args, options);
  children.push(child);
  return child;
}

/** Starts a server, and returns it with its `ready:` line. */
async function startServer(args, { env = {}, stderr = "inherit" } = {}) {
  const child = start(args, { env: { ...process.env, ...env }, stdio: ["ignore", "pipe", stderr] });
  const ready = await new Promise((resolve, reject) => {
    createInterface(child.stdout).on("line", (line) => line.startsWith("ready: ") && resolve(line));
    child.on("exit", (code) => reject(new Error(`jackdaw ${args.join(" ")} exited with ${code}`)));
  });
  return { child, ready };
}

/** Repeats `probe` until it neither throws nor returns false, and returns its result. */
async function eventually(probe, seconds = 30) {
  const deadline = Date.now() + seconds * 1000;
  for (;;) {
    try {
      const result = await probe();
      if (result !== false) return result;
      throw new Error(`still false after ${seconds} s: ${probe}`);
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
    await delay(200);
  }
}

/** Creates the topics `orders` and `notes`, and keeps a producer and the group `billing` running on `orders`. */
function startTraffic() {
  run(["topic", "create", "orders", "notes", "-p", "3"]);
  const order = (id) => `customer-${id % 97}:${JSON.stringify({ id, items: ["tea", "cups"], total: (id % 50) + 0.5 })}\n`;
  run(["produce", "orders", "-K:"], Array.from({ length: 200 }, (_, id) => order(id)).join(""));
  const producer = start(["produce", "orders", "-K:"], { stdio: ["pipe", "ignore", "ignore"] });
  start(["consume", "orders", "--group", "billing"], { stdio: "ignore" });
  let id = 200;
  setInterval(() => producer.stdin.write(order(id++) + order(id++)), 200);
}

function createCluster(directory) {
  const nodes = new Map();
  async function startNode(id) {
    const stderr = openSync(`${directory}/${id}.log`, "a");
    nodes.set(id, (await startServer(["serve", "--config", `${directory}/${id}.properties`], { stderr })).child);
  }
  async function endNode(id, signal) {
    nodes.get(id).kill(signal);
    await once(nodes.get(id), "exit");
  }
  const isInSync = () => {
    const status = run(["cluster", "status", "--json"]);
    return ['"fenced_brokers": []', '"brokers": 3', '"without_leader": 0', '"under_replicated": 0'].every((fact) => status.includes(fact));
  };
  const waitInSync = () => eventually(isInSync);
  return {
    directory,
    run,
    json,
    attempt,
    reservePort,
    start,
    startServer,
    eventually,
    startTraffic,
    startNode,
    startNodes: () => Promise.all(NODE_IDS.map(startNode)).then(waitInSync),
    stopNode: (id) => endNode(id, "SIGTERM"),
    killNode: (id) => endNode(id, "SIGKILL"),
    waitInSync,
  };
}

module.exports = { createCluster };
