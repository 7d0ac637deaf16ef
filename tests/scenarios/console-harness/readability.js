// What makes a page readable. `findFaults` runs in the browser, so it can use nothing outside itself.
"use strict";

/** Describes each place where the page is hard to read at the window's current width. */
function findFaults() {
  const MIN_COLUMN_PX = 40;
  const MIN_ABBREVIATED_PX = 90; // about twelve characters
  const MIN_CARD_GAP_PX = 8;
  const TOLERANCE_PX = 1;
  // Up to this length, a word or an id must stay on one line. A topic id has 22 characters.
  const MAX_UNBROKEN_CHARACTERS = innerWidth < 1024 ? 12 : 24;

  const faults = new Map();
  // One example is enough for all rows of a table.
  function report(element, fault) {
    const place = [element.parentElement, element].map((it) => [it.localName, ...it.classList].join(".")).join(" > ");
    const kind = `${place} ${fault.replace(/\d+/g, "")}`;
    if (!faults.has(kind)) faults.set(kind, `${place} ${fault}: ${JSON.stringify(element.textContent.trim().replace(/\s+/g, " ").slice(0, 60))}`);
  }
  const style = (element) => getComputedStyle(element);
  const box = (element) => element.getBoundingClientRect();
  const isScrollable = (element) => ["auto", "scroll"].includes(style(element).overflowX);

  function checkScrolling(element) {
    if (element.scrollWidth <= element.clientWidth + TOLERANCE_PX || !isScrollable(element)) return;
    if (!element.querySelector(":scope > table")) return report(element, "scrolls sideways");
    const pageWidth = Math.max(...[...document.querySelector("main").children].map((it) => box(it).width));
    if (box(element).width < 0.9 * pageWidth) report(element, "hides columns although the page has space for them");
  }

  function checkColumn(element) {
    const parent = style(element.parentElement);
    const isInGrid = parent.display.endsWith("grid") && parent.gridTemplateColumns.includes(" ");
    const isColumn = isInGrid || style(element).display === "table-cell";
    const { width } = box(element);
    if (isColumn && width < MIN_COLUMN_PX && element.textContent.trim()) report(element, `is a column of ${Math.round(width)} px`);
  }

  function checkSelection(select) {
    const ARROW_PX = 16;
    const { font, paddingLeft, paddingRight } = style(select);
    const canvas = Object.assign(new OffscreenCanvas(1, 1).getContext("2d"), { font });
    const space = select.clientWidth - parseFloat(paddingLeft) - parseFloat(paddingRight) - ARROW_PX;
    if (canvas.measureText(select.selectedOptions[0]?.label ?? "").width > space + TOLERANCE_PX) report(select, "clips its selected option");
  }

  function checkGaps(cards) {
    for (const [index, card] of cards.entries()) {
      const isClose = (other) => {
        const [one, two] = [box(card), box(other)];
        return Math.max(two.left - one.right, one.left - two.right, two.top - one.bottom, one.top - two.bottom) < MIN_CARD_GAP_PX;
      };
      if (cards.slice(index + 1).some((other) => !card.contains(other) && isClose(other))) report(card, "touches another card");
    }
  }

  // An ellipsis is acceptable if a useful part remains, and a click or a tooltip shows the rest.
  function isAbbreviation(element, text) {
    const hasRest = element.closest(".record > summary") || text.parentElement.closest("[title]")?.title.includes(text.data.trim());
    return style(element).textOverflow === "ellipsis" && hasRest && element.clientWidth >= MIN_ABBREVIATED_PX;
  }

  function linesOf(text, start = 0, end = text.length) {
    const range = new Range();
    range.setStart(text, start);
    range.setEnd(text, end);
    return [...range.getClientRects()].filter((it) => it.width > 0);
  }

  // Text must be inside each box around it, up to one that scrolls.
  function checkClipping(text) {
    // Preserved spaces at the end of a line may hang over its edge, so only the first words are measured.
    const hasHangingSpaces = style(text.parentElement).whiteSpace === "pre-wrap";
    const words = () => [...text.data.slice(0, 2000).matchAll(/\S+/g)].flatMap(({ 0: word, index }) => linesOf(text, index, index + word.length));
    const lines = hasHangingSpaces ? words() : linesOf(text);
    for (let element = text.parentElement; element !== document.body && !isScrollable(element); element = element.parentElement) {
      const { display, overflowX, overflowY, position } = style(element);
      if (["inline", "contents"].includes(display)) continue;
      const { left, right, top, bottom, width } = box(element);
      if (lines.some((line) => line.left < left - TOLERANCE_PX || line.right > right + TOLERANCE_PX)) {
        if (!isAbbreviation(element, text)) report(element, `${overflowX === "visible" ? "overflows" : "clips text at"} its ${Math.round(width)} px`);
        return;
      }
      const isBeyond = (line) => line.top < top - TOLERANCE_PX || line.bottom > bottom + TOLERANCE_PX;
      if (overflowY === "hidden" && !element.closest(".record > summary") && lines.some(isBeyond)) return report(element, "clips lines");
      if (position === "fixed") return;
    }
  }

  // In a sentence, a line may end at any punctuation. A cell's only word is a name or an id, which may not break at all.
  function checkWords(text) {
    if (linesOf(text).length < 2 || text.parentElement.closest("pre, .record > summary")) return;
    const isName = !/\s/.test(text.data.trim()) && text.parentElement.closest("td, th, dd");
    for (const { 0: word, index } of text.data.matchAll(isName ? /\S+/g : /(?<=^|\s)[\p{L}\d,.]+(?=\s|$)/gu)) {
      if (word.length > MAX_UNBROKEN_CHARACTERS) continue;
      const tops = new Set(linesOf(text, index, index + word.length).map((line) => Math.round(line.top)));
      if (tops.size > 1) return report(text.parentElement, "breaks a word");
    }
  }

  const root = document.documentElement;
  if (root.scrollWidth > root.clientWidth) faults.set("page", `the page is ${root.scrollWidth} px wide`);
  const visible = [...document.body.querySelectorAll(":not(option, textarea, input)")].filter((it) => it.checkVisibility({ visibilityProperty: true }));
  for (const element of visible) {
    checkScrolling(element);
    checkColumn(element);
    if (element.localName === "select") checkSelection(element);
    for (const text of [...element.childNodes].filter((it) => it.nodeType === Node.TEXT_NODE && it.data.trim())) {
      checkClipping(text);
      checkWords(text);
    }
  }
  checkGaps(visible.filter((it) => it.matches(".card")));
  return [...faults.values()];
}

module.exports = { findFaults };
