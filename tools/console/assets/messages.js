// The message browser: searches of several steps, and the live tail. It uses the functions of console.js.
"use strict";

const TAIL_MS = 1000;
const TAIL_ROWS = 200;
const SEARCH_ROWS = 50;
const SEARCH_STEPS = 16;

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
