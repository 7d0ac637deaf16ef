// Live data and keyboard use. The server renders all markup; this file only moves elements and sets their text.
"use strict";

const REFRESH_MS = 5000;
const TAIL_MS = 1000;
const TAIL_ROWS = 200;
const SEARCH_ROWS = 50;
const SEARCH_STEPS = 16;

const one = (selector, root = document) => root.querySelector(selector);
const all = (selector, root = document) => [...root.querySelectorAll(selector)];

// XMLHttpRequest parses a page without running anything in it, and without an HTML sink that Trusted Types would forbid.
function load(url, type) {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("GET", url);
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
    if (one("details[open]", region)) one("details", fresh)?.setAttribute("open", "");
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

// A filter applies while the user types.
for (const form of all("form[data-filter]")) {
  let timer;
  form.addEventListener("input", () => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      history.replaceState(null, "", `?${new URLSearchParams(new FormData(form))}`);
      refresh().catch(() => form.submit());
    }, 150);
  });
}

// An element with data-when="NAME=VALUE" is shown only while that field of its form has the value.
for (const element of all("[data-when]")) {
  const [name, value] = element.dataset.when.split("=");
  const field = element.closest("form").elements[name];
  const update = () => {
    element.hidden = field.value !== value;
    for (const input of all("input", element)) input.disabled = element.hidden;
  };
  field.addEventListener("change", update);
  update();
}

// After a long form, the preview or the error would be out of sight.
for (const element of all("form > [role=alert], .preview").reverse()) element.scrollIntoView({ block: "nearest" });

// A tombstone has no value.
const tombstone = one("[name=tombstone]");
if (tombstone) {
  const update = () => (one("textarea[name=value]").disabled = tombstone.checked);
  tombstone.addEventListener("change", update);
  addEventListener("pageshow", update);
}

// One request scans only so much. A search follows its own link until it has a page of records, or is stopped.
async function continueSearch(stop) {
  for (const button of all("#stop, #tail")) button.addEventListener("click", () => (stop.hidden = true));
  const list = one("#records");
  for (let step = 1; step < SEARCH_STEPS && one("[data-partial]") && list.children.length < SEARCH_ROWS; step++) {
    stop.hidden = false;
    const page = await load(one("a[rel=next]").href, "document");
    if (stop.hidden) return;
    list.append(...one("#records", page).children);
    one("#progress").replaceWith(one("#progress", page));
    const known = all("#notices > *").map((notice) => notice.textContent);
    one("#notices").append(...all("#notices > *", page).filter((notice) => !known.includes(notice.textContent)));
    const count = list.children.length;
    all("#records ~ *").forEach((element) => element.remove());
    list.after(...all(count ? "#records ~ footer" : "#records ~ *", page));
    one("#records ~ footer span")?.replaceChildren(count === 1 ? "1 record" : `${count} records`);
  }
}
for (const stop of all("#stop")) {
  continueSearch(stop)
    .catch((error) => one("#progress")?.append(`. ${error.message}, so the search has stopped.`))
    .finally(() => (stop.hidden = true));
}

// The live tail requests the records after the end offsets of the previous response.
const tail = one("#tail");
if (tail) {
  const isOn = () => tail.getAttribute("aria-pressed") === "true";
  tail.addEventListener("click", () => tail.setAttribute("aria-pressed", String(!isOn())));
  repeat(async () => {
    if (!isOn()) return;
    const list = one("#records");
    const url = new URL(location.href);
    url.searchParams.set("after", list.dataset.ends);
    const page = await load(url, "document");
    if (!isOn()) return;
    const fresh = one("#records", page);
    list.dataset.ends = fresh.dataset.ends;
    one("#notices").replaceWith(one("#notices", page));
    if (!fresh.children.length) return;
    for (const row of fresh.children) row.classList.add("new");
    list.prepend(...fresh.children);
    for (const row of [...list.children].slice(TAIL_ROWS)) if (!row.open) row.remove();
    all("[data-until-tail]").forEach((element) => element.remove());
  }, TAIL_MS);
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
  l: () => tail?.click(),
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
