// The message browser: the widths of columns, searches of several steps, the live tail and downloads. It uses the functions of console.js.
"use strict";

const TAIL_MS = 1000;
const TAIL_ROWS = 1000;
const CATCH_UP_STEPS = 20;
const SEARCH_ROWS = 50;
const SEARCH_STEPS = 16;
// How long a browser has to begin saving a download.
const BLOB_MS = 60000;

const recordList = one("#records");
const countOf = (count, noun) => `${count.toLocaleString("en-US")} ${noun}${count === 1 ? "" : "s"}`;

// Sizes each column for its longest text. A heading wraps at its dots. The style sheet computes the widths.
function fitColumns() {
  const [headings, ...rows] = all(".cells").map((row) => [...row.children]);
  if (!headings) return;
  const lengths = headings.map((heading, index) => {
    const texts = [...heading.textContent.split(/(?<=\.)/), ...rows.map((row) => row[index].textContent)];
    return Math.min(40, Math.max(6, ...texts.map((text) => text.length)));
  });
  for (const row of [headings, ...rows]) row.forEach((cell, index) => cell.style.setProperty("--length", lengths[index]));
  one(".record-list").style.setProperty("--row-length", lengths.reduce((sum, length) => sum + Math.min(length, 24) + 2, 0));
}
fitColumns();

// Adds the notices of a further response. One with an id replaces its predecessor, and keeps its example if it has none.
function mergeNotices(page) {
  for (const notice of all("#notices > *", page)) {
    const known = all("#notices > *").find((it) => (notice.id ? it.id === notice.id : it.textContent === notice.textContent));
    if (known && !one("span", notice)) notice.append(...all("span", known));
    if (known) known.replaceWith(notice);
    else one("#notices").append(notice);
  }
}

// Offers the columns of a later step of the search. They are added to the whole search, not to that step.
function adoptSuggestions(page) {
  if (!one(".suggestions").hidden) return;
  for (const link of all(".suggestions a", page)) {
    const query = new URLSearchParams(location.search);
    query.set("columns", new URLSearchParams(link.search).get("columns"));
    link.href = `?${query}`;
  }
  one(".suggestions").replaceWith(one(".suggestions", page));
}

// One request scans only so much. A search follows its own link until it has a page of records, or is stopped.
async function continueSearch(stop) {
  for (const button of all("#stop, #tail")) button.addEventListener("click", () => (stop.hidden = true));
  for (let step = 1; step < SEARCH_STEPS && one("[data-partial]") && recordList.children.length < SEARCH_ROWS; step++) {
    stop.hidden = false;
    const link = one("[data-continue]");
    const page = await load(link.href, "document");
    if (stop.hidden) return;
    recordList[link.rel === "next" ? "append" : "prepend"](...one("#records", page).children);
    for (const part of ["#progress", `#${link.rel}-page`]) one(part).replaceWith(one(part, page));
    if (recordList.children.length) one("#records + .empty")?.remove();
    else one("#records + .empty").replaceWith(one("#records + .empty", page));
    one("#count").textContent = countOf(recordList.children.length, "record");
    mergeNotices(page);
    adoptSuggestions(page);
    fitColumns();
  }
}
for (const stop of all("#stop")) {
  continueSearch(stop)
    .catch((error) => one("#progress")?.append(`. ${error.message}, so the search has stopped.`))
    .finally(() => (stop.hidden = true));
}

// The live tail requests the newest records after those that it has. If they are more than a page, the response ends with a
// row for the gap, which the tail replaces with further pages if it can.
function startTail(button) {
  const isOn = () => button.getAttribute("aria-pressed") === "true";
  button.addEventListener("click", () => button.setAttribute("aria-pressed", String(!isOn())));
  // For the last row of each update, the link to the records that are older.
  const olderLinks = new WeakMap();

  function request(link) {
    const url = new URL(link, location.href);
    url.searchParams.set("undecoded", one("#undecoded")?.dataset.count ?? 0);
    return load(url, "document");
  }

  // Shows the rows of a response with `insert`, and returns the last one.
  function show(page, insert) {
    const rows = [...one("#records", page).children];
    for (const row of rows) row.classList.add("new");
    insert(rows);
    mergeNotices(page);
    return rows.at(-1);
  }

  // Removes the oldest updates, except for rows that are being read. The link to older records then leads to them.
  function trim() {
    const rows = [...recordList.children];
    const last = rows.findIndex((row, index) => index >= TAIL_ROWS && olderLinks.has(row));
    if (last < 0) return;
    for (const row of rows.slice(last + 1)) if (!row.open) row.remove();
    one("#next-page").replaceWith(olderLinks.get(rows[last]));
  }

  repeat(async () => {
    if (!isOn()) return;
    const page = await request(recordList.dataset.tail);
    if (!isOn()) return;
    recordList.dataset.tail = one("#records", page).dataset.tail;
    for (const notice of all("#notices > :not(#undecoded)")) notice.remove();
    const previous = recordList.firstElementChild;
    let last = show(page, (rows) => recordList.prepend(...rows));
    if (!last) return;
    for (const element of all("[data-until-tail]")) element.remove();
    try {
      for (let step = 0; step < CATCH_UP_STEPS && last?.dataset.fill && isOn(); step++) {
        const gap = last;
        last = show(await request(gap.dataset.fill), (rows) => gap.replaceWith(...rows));
      }
    } finally {
      const oldest = previous ? previous.previousElementSibling : recordList.lastElementChild;
      if (oldest) olderLinks.set(oldest, document.adoptNode(one("#next-page", page)));
      trim();
      fitColumns();
    }
  }, TAIL_MS);
}
all("#tail").forEach(startTail);

// A download is requested in steps, and saved after the last one. If a step fails, the page has the reason and there is no file.
function prepareDownload(button) {
  const [notice, cancel, skip] = ["#downloading", "#cancel-download", "#skip-undecoded"].map((id) => one(id));
  // The download in progress. Any other stops after its current step.
  let current;

  function report(text, { tone = "", action } = {}) {
    notice.hidden = false;
    notice.className = `notice actions ${tone}`;
    one("span", notice).textContent = text;
    for (const other of [cancel, skip]) other.hidden = other !== action;
  }

  function save(parts, name) {
    const link = document.createElement("a");
    Object.assign(link, { href: URL.createObjectURL(new Blob(parts, { type: "application/jsonl" })), download: name });
    link.click();
    setTimeout(() => URL.revokeObjectURL(link.href), BLOB_MS);
  }

  async function download(cursor) {
    const fields = Object.fromEntries(new FormData(button.form));
    const progress = (current = { parts: [], records: 0, undecoded: 0 });
    report("Preparing the download", { action: cancel });
    while (cursor) {
      const url = `${button.dataset.steps}?${new URLSearchParams({ ...fields, ...cursor })}`;
      const step = await load(url, "json").catch((error) => ({ error: `${error.message}.` }));
      if (current !== progress) return;
      if (step.error) return report(`No file was saved. ${step.error}`, { tone: "bad", action: step.is_undecoded && skip });
      // A browser can keep a blob on disk, unlike a string.
      progress.parts.push(new Blob([step.lines]));
      progress.records += step.records;
      progress.undecoded += step.undecoded;
      report(`Preparing the download: ${countOf(progress.records, "record")}, ${countOf(step.offsets_left, "offset")} left`, { action: cancel });
      cursor = step.cursor;
    }
    const { parts, records, undecoded } = progress;
    current = null;
    save(parts, `${button.dataset.name}${undecoded ? ".incomplete" : ""}.jsonl`);
    const omitted = undecoded ? `, without ${countOf(undecoded, "record")} that could not be decoded` : "";
    report(`Downloaded ${countOf(records, "record")}${omitted}.`, { tone: undecoded ? "warn" : "good" });
  }

  button.addEventListener("click", (event) => {
    event.preventDefault();
    download({});
  });
  skip.addEventListener("click", () => download({ skip_undecoded: true }));
  cancel.addEventListener("click", () => {
    current = null;
    report("The download was canceled. No file was saved.");
  });
}
all("#download").forEach(prepareDownload);
