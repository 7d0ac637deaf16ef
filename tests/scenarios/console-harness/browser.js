// The browser of one part, with the steps that parts share.
"use strict";
const assert = require("node:assert/strict");
const { chromium } = require("playwright-core");
const { findFaults } = require("./readability");
const { recordVisit } = require("./routes");

const { CHROMIUM, CONSOLE_SCREENSHOTS } = process.env;
const TOKEN = "the-token-of-this-test";
const WINDOW = { width: 1280, height: 800 };
// At 900 px, the side bar leaves the least space for the page.
const WIDTHS = [360, 900, 1024, 1920, WINDOW.width];
/** Text that sets `window.injected` if a page treats it as markup. */
const MARKUP = `<script>window.injected = true</script><img src="/injected" onerror="window.injected = true">`;
/** A name that breaks links unless it is escaped. */
const AWKWARD_NAME = `../<b>audit</b>?x=1#y`;

async function launchBrowser(part, cluster) {
  // Playwright turns off background networking itself. As root, Chromium starts only without its sandbox.
  const chromiumSandbox = process.getuid() !== 0;
  const browser = await chromium.launch({ executablePath: CHROMIUM, chromiumSandbox, args: ["--disable-gpu", "--disable-quic"] });
  // What the browser has logged. A step that expects an error, such as status 400, removes it.
  const errors = [];
  let isErrorPage = false;

  /** Starts a console with further arguments and variables, and makes `ui.page` a new browser profile for it. */
  async function openConsole({ args = [], env = {}, pageOptions = {} } = {}) {
    const { ready } = await cluster.startServer(["console", "--listen", "127.0.0.1:0", ...args], { env: { JACKDAW_CONSOLE_TOKEN: TOKEN, ...env } });
    const origin = ready.match(/http:\S+/)[0];
    await ui.page?.close();
    const page = await browser.newPage({ baseURL: origin, viewport: WINDOW, ...pageOptions });
    page.on("console", (message) => ["error", "warning"].includes(message.type()) && errors.push(message.text()));
    page.on("pageerror", (error) => errors.push(error.stack));
    page.on("request", (request) => request.url().startsWith(`${origin}/`) || errors.push(`a request to ${request.url()}`));
    // A page counts as visited once it is checked. Other responses have no layout.
    page.on("response", (response) => {
      const request = response.request();
      if (response.headers()["content-type"]?.startsWith("text/html")) {
        if (request.isNavigationRequest()) isErrorPage = !response.ok();
      } else if (response.ok() || request.method() === "POST") {
        recordVisit(request.method(), response.url());
      }
    });
    page.on("download", (download) => recordVisit("GET", download.url()));
    Object.assign(ui, { page, origin });
  }

  async function signIn() {
    await ui.page.goto("/sign-in");
    await ui.page.getByLabel("Token").fill(TOKEN);
    await Promise.all([ui.page.waitForNavigation(), ui.page.keyboard.press("Enter")]);
  }

  /** Points the commands and a new console at another cluster. */
  async function useCluster(bootstrap) {
    process.env.JACKDAW_BOOTSTRAP_SERVER = bootstrap;
    await openConsole();
    await signIn();
  }

  const see = (text) => ui.page.locator("main").getByText(text).filter({ visible: true }).first().waitFor();
  const click = (role, name) => ui.page.getByRole(role, { name, exact: true }).first().click();
  const chartShows = (series) => ui.page.locator(`[data-series=${series}] b`, { hasText: /[1-9]/ }).waitFor();

  /** Sets the form fields with these `name` attributes. */
  async function fill(fields) {
    for (const [name, value] of Object.entries(fields)) {
      const field = ui.page.locator(`[name=${name}]:visible`);
      await ((await field.evaluate((it) => it.tagName)) === "SELECT" ? field.selectOption(value) : field.fill(value));
    }
  }

  /** Submits the search form of the message browser. */
  async function search(fields) {
    await fill(fields);
    await Promise.all([ui.page.waitForNavigation(), click("button", "Search")]);
  }

  /** Runs the steps that lead to a page, and then checks what holds for every page. */
  async function check(name, steps) {
    try {
      await steps();
    } catch (error) {
      console.log(`step ${name} failed at ${ui.page.url()}:\n${await ui.page.locator("body").innerText()}`);
      throw error;
    }
    const { page } = ui;
    await page.waitForLoadState();
    const faults = [];
    for (const width of WIDTHS) {
      await page.setViewportSize({ ...WINDOW, width });
      faults.push(...(await page.evaluate(findFaults)).map((fault) => `at ${width} px, ${fault}`));
      if (CONSOLE_SCREENSHOTS && width !== 900) await saveScreenshot(`${part}-${name}-${width}.png`);
    }
    assert.equal(await page.evaluate(() => window.injected), undefined, name);
    assert.deepEqual(errors, [], name);
    if (!isErrorPage) recordVisit("GET", page.url());
    // The later steps do not depend on the layout, so they still run.
    if (faults.length > 0) process.exitCode = 1;
    console.log(faults.length > 0 ? `FAIL console ${part} ${name}:\n  ${faults.join("\n  ")}` : `ok console ${part} ${name}`);
  }

  async function saveScreenshot(file) {
    await ui.page.evaluate(() => scrollTo(0, 0));
    await ui.page.screenshot({ path: `${CONSOLE_SCREENSHOTS}/${file}`, fullPage: true });
  }

  /** Follows the links to a change, submits its form if it has one, checks the preview, and confirms it. */
  async function change(name, links, form, expected, confirmation = {}) {
    await check(name, async () => {
      for (const link of links) await click("link", link);
      if (form) await fill(form).then(() => click("button", "Preview"));
      await ui.page.locator(".preview").getByText(expected).first().waitFor();
    });
    await fill(confirmation);
    if (confirmation.password) await ui.page.keyboard.press("Enter");
    else await ui.page.locator(".preview button").click();
    await check(`${name}-result`, () => ui.page.locator(".notice.good").waitFor());
    await click("link", "Continue");
    await ui.page.waitForLoadState();
  }

  const close = () => browser.close();
  const ui = { TOKEN, MARKUP, AWKWARD_NAME, errors, openConsole, signIn, useCluster, see, click, chartShows, fill, search, check, change, close };
  return ui;
}

module.exports = { launchBrowser };
