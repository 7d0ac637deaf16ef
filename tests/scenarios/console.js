// Runs one part of the scenario `console`: console.js PART DIRECTORY, where DIRECTORY has the nodes' properties.
// A part exports an async function of `ui` (console-harness/browser.js) and `cluster` (console-harness/cluster.js).
"use strict";
const { launchBrowser } = require("./console-harness/browser");
const { createCluster } = require("./console-harness/cluster");

const [part, directory] = process.argv.slice(2);

async function main() {
  const steps = require(`./console-pages/${part}.js`);
  const cluster = createCluster(directory);
  const [ui] = await Promise.all([launchBrowser(part, cluster), cluster.startNodes()]);
  await ui.openConsole().then(ui.signIn);
  await steps(ui, cluster);
  await ui.close();
}

main().then(
  () => process.exit(),
  (error) => {
    console.log(`FAIL console ${part} ${error.stack}`);
    process.exit(1);
  },
);
