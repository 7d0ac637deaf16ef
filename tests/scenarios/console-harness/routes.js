// Finds the console's routes that no part has visited. As a program, it reports them: routes.js
// The parts append their visits to the file CONSOLE_VISITS.
"use strict";
const { appendFileSync, readFileSync } = require("node:fs");

const { CONSOLE_VISITS } = process.env;
const ROUTER = `${__dirname}/../../../tools/console/src/pages.rs`;

const recordVisit = (method, url) => appendFileSync(CONSOLE_VISITS, `${method} ${new URL(url).pathname}\n`);

function readRoutes() {
  const source = readFileSync(ROUTER, "utf8");
  const routes = [...source.matchAll(/\.route\(\s*"([^"]+)",\s*(post\()?/g)].map(([, path, post]) => ({ path, method: post ? "POST" : "GET" }));
  if (routes.length === 0 || routes.length !== source.split(".route(").length - 1) throw new Error(`cannot read every route in ${ROUTER}`);
  return routes;
}

// As in the router, a literal segment takes precedence over a parameter.
function routeOf(routes, visit) {
  const parameters = ({ path }) => path.split("{").length;
  const matches = ({ method, path }) => new RegExp(`^${method} ${path.replaceAll(".", "\\.").replace(/{\w+}/g, "[^/]+")}$`).test(visit);
  return routes.filter(matches).sort((one, other) => parameters(one) - parameters(other))[0];
}

if (require.main === module) {
  const routes = readRoutes();
  const visited = new Set(readFileSync(CONSOLE_VISITS, "utf8").split("\n").map((visit) => routeOf(routes, visit)));
  const missing = routes.filter((route) => !visited.has(route));
  for (const { path } of missing) console.log(`FAIL console routes: no part visits ${path}; add a step to a file in console-pages`);
  if (missing.length === 0) console.log("ok console routes are all visited");
  process.exitCode = Number(missing.length > 0);
}

module.exports = { recordVisit };
