// Live data and keyboard use. The server renders all markup; this file only moves elements and sets their text.
"use strict";

const REFRESH_MS = 5000;
const RETRY_MS = 3000;

const one = (selector, root = document) => root.querySelector(selector);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];

// XMLHttpRequest parses a page without running anything in it, and without an HTML sink that Trusted Types would forbid.
function load(url, type) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("GET", url);
    request.setRequestHeader("X-Refresh", "1");
    request.responseType = type;
    request.timeout = 35000;
    request.onerror = request.ontimeout = () => reject(new Error("The console does not respond"));
    request.onload = () => {
      if (new URL(request.responseURL).pathname === "/sign-in") location.reload();
      else if (request.status === 200) resolve(request.response);
      else reject(new Error(request.response?.querySelector?.("h1")?.textContent ?? "The request failed"));
    };
    request.send();
  });
}

// Repeats a task while the page is visible, one run at a time, and shows a banner while any task fails.
const failures = new Map();
function repeat(task, delay, firstDelay = delay) {
  const run = async () => {
    try {
      if (!document.hidden) await task();
      failures.delete(task);
    } catch (error) {
      failures.set(task, error.message);
    }
    const [failure] = failures.values();
    one("#stale").hidden = !failure;
    one("#stale").textContent = failure ? `${failure}. This page may be out of date; retrying.` : "";
    setTimeout(run, delay);
  };
  setTimeout(run, firstDelay);
}

// Replaces the live regions with those of another rendering. A region keeps its focus and its scroll position.
function replaceRegions(page) {
  for (const region of all("[data-live]")) {
    const fresh = page.getElementById(region.id);
    const selection = getSelection();
    const isSelected = !selection.isCollapsed && selection.containsNode(region, true);
    if (!fresh || isSelected) continue;
    const details = one("details", region);
    if (details) one("details", fresh)?.toggleAttribute("open", details.open);
    if (fresh.isEqualNode(region)) continue;
    const focused = region.contains(document.activeElement) ? document.activeElement.getAttribute("href") : null;
    const scrolled = all(".scroll", region).map((box) => box.scrollLeft);
    region.replaceWith(fresh);
    all(".scroll", fresh).forEach((box, index) => (box.scrollLeft = scrolled[index] ?? 0));
    if (focused) all("a", fresh).find((link) => link.getAttribute("href") === focused)?.focus({ preventScroll: true });
  }
}

async function refresh() {
  const url = location.href;
  const page = await load(url, "document");
  if (url === location.href) replaceRegions(page);
}
if (one("[data-live]")) repeat(refresh, Number(one("[data-refresh-ms]")?.dataset.refreshMs ?? REFRESH_MS));

// An error page reloads once its URL works again. HEAD, because the URL may be that of a download.
async function retry() {
  const response = await fetch(location.href, { method: "HEAD", headers: { "X-Refresh": "1" } }).catch(() => null);
  if (response && response.status < 500) location.reload();
}
if (one("[data-retry]")) repeat(retry, RETRY_MS);

// A filter applies while the user types. The table keeps its order, and returns to its first page.
for (const form of all("form[data-filter]")) {
  let timer;
  form.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      const order = [...new URLSearchParams(location.search)].filter(([name]) => /(sort|reverse)$/.test(name));
      history.replaceState(null, "", `?${new URLSearchParams([...new FormData(form), ...order])}`);
      refresh().catch(() => form.submit());
    }, 150);
  });
}

function toggleTheme() {
  const root = document.documentElement;
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  root.dataset.theme = (root.dataset.theme ?? system) === "dark" ? "light" : "dark";
  document.dispatchEvent(new Event("themechange"));
  try {
    if (root.dataset.theme === system) localStorage.removeItem("theme");
    else localStorage.setItem("theme", root.dataset.theme);
  } catch {
    // Storage is disabled: the choice lasts for this page.
  }
}
one("#theme").addEventListener("click", toggleTheme);
one("#help").addEventListener("click", () => one("#shortcuts").showModal());

function moveFocus(step) {
  const rows = all("main tbody th a, main .record > summary");
  const index = rows.indexOf(document.activeElement);
  rows[index < 0 ? 0 : index + step]?.focus();
}

const shortcuts = {
  "/": () => one("[data-search]")?.focus(),
  "?": () => one("#shortcuts").showModal(),
  "[": () => one("a[rel=prev]")?.click(),
  "]": () => one("a[rel=next]")?.click(),
  j: () => moveFocus(1),
  k: () => moveFocus(-1),
  l: () => one("#tail")?.click(),
  t: toggleTheme,
};
let prefixAt = -Infinity;
document.addEventListener("keydown", (event) => {
  if (event.target.matches("input, textarea, select")) {
    if (event.key === "Escape") event.target.blur();
    // In a field of a confirmation, Enter confirms; the form's first button would only repeat the preview.
    const confirm = event.target.closest(".preview")?.querySelector("button");
    if (event.key === "Enter" && !event.isComposing && (confirm || event.ctrlKey || event.metaKey)) {
      event.preventDefault();
      event.target.form?.requestSubmit(confirm);
    }
    return;
  }
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  const afterPrefix = event.timeStamp - prefixAt < 1500;
  prefixAt = !afterPrefix && event.key === "g" ? event.timeStamp : -Infinity;
  if (afterPrefix) {
    all("nav [data-key]").find((link) => link.dataset.key === event.key)?.click();
  } else if (Object.hasOwn(shortcuts, event.key)) {
    event.preventDefault();
    shortcuts[event.key]();
  }
});
