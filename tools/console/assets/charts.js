// Draws each <figure data-chart> with uPlot, from the history that the console samples. It uses the helpers of console.js.
"use strict";

const CHART_MS = 2000;
const CHART_HEIGHT = 168;
const MIN_SPAN_SECONDS = 60;

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const exact = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const clock = (seconds) => `${new Date(seconds * 1000).toLocaleTimeString("en-GB", { timeZone: "UTC" })} UTC`;
// By the values of the columns NAME_bound.
const BOUND_SIGNS = { "-1": "≥ ", 1: "≤ " };

function bytes(value) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  for (; value >= 999.5 && unit < units.length - 1; unit++) value /= 1024;
  return `${Number(value.toPrecision(3))} ${units[unit]}`;
}

function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "m"]].find(([size]) => seconds >= size) ?? [1, "s"];
  return `${Number((seconds / size).toPrecision(3))}${unit}`;
}

const decimalSteps = Array.from({ length: 15 }, (_, power) => [1, 2, 5].map((step) => step * 10 ** power)).flat();
const binarySteps = Array.from({ length: 50 }, (_, power) => 2 ** power);
const timeSteps = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21600, 43200, ...decimalSteps.map((days) => days * 86400)];
const UNITS = {
  count: { axis: compact.format, value: exact.format, steps: decimalSteps },
  rate: { axis: compact.format, value: (rate) => `${rate < 10 ? Number(rate.toFixed(1)) : exact.format(rate)}/s`, steps: decimalSteps },
  seconds: { axis: duration, value: duration, steps: timeSteps },
  bytes: { axis: bytes, value: (rate) => `${bytes(rate)}/s`, steps: binarySteps },
};

// A canvas needs resolved colours, so they are read from elements that the style sheet colours.
const colorOf = (element, property = "color") => getComputedStyle(element)[property];

// A label near the right edge would be clipped.
function timeLabels(chart, times) {
  const { min, max } = chart.scales.x;
  return times.map((time) => (time > max - (max - min) * (40 / chart.width + 0.02) ? "" : clock(time)));
}

function createChart(figure) {
  const unit = UNITS[figure.dataset.chart];
  const legends = all("[data-series]", figure);
  const add = (tag, className) => figure.appendChild(Object.assign(document.createElement(tag), { className }));
  const [time, plot, note] = [add("time", ""), add("div", "plot waiting"), add("p", "note")];
  let shown = {};
  const boundOf = (legend, index) => shown[`${legend.dataset.series}_bound`]?.[index];
  const showValues = (chart) => {
    const index = chart.cursor.idx ?? chart.data[0].length - 1;
    time.textContent = chart.cursor.idx == null ? "" : clock(chart.data[0][index]);
    for (const legend of legends) {
      const value = shown[legend.dataset.series]?.[index];
      one("b", legend).textContent = value == null ? "–" : (BOUND_SIGNS[boundOf(legend, index)] ?? "") + unit.value(value);
    }
  };
  const axis = { stroke: () => colorOf(plot), font: `11px ${getComputedStyle(plot).fontFamily}`, ticks: { show: false } };
  const line = (legend) => ({
    stroke: () => colorOf(one("i", legend)),
    fill: () => colorOf(one("i", legend)).replace("rgb(", "rgba(").replace(")", ", 0.08)"),
    width: 1.75,
    points: { show: false },
  });
  // A value that is only a bound is on a dashed line of its own, so that a partial lag does not look like progress.
  const dashed = (legend) => ({ ...line(legend), fill: undefined, dash: [4, 4] });
  const options = {
    width: plot.clientWidth,
    height: CHART_HEIGHT,
    padding: [8, 4, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false }, sync: { key: "page" } },
    scales: {
      x: { range: (_, first, last) => (last == null ? [null, null] : [Math.min(first, last - MIN_SPAN_SECONDS), last]) },
      y: { range: (_, __, max) => [0, Math.max((max ?? 0) * 1.15, 2)] },
    },
    axes: [
      { ...axis, size: 26, space: 110, grid: { show: false }, values: timeLabels },
      {
        ...axis,
        size: figure.dataset.chart === "bytes" ? 60 : 44,
        space: 32,
        incrs: unit.steps,
        grid: { stroke: () => colorOf(figure, "borderTopColor"), width: 1 },
        values: (_, values) => values.map((value) => unit.axis(value)),
      },
    ],
    series: [{}, ...legends.map(line), ...legends.map(dashed)],
    hooks: { setCursor: [showValues], setData: [showValues] },
  };
  const chart = new uPlot(options, options.series.map(() => []), plot);
  new ResizeObserver(() => chart.setSize({ width: plot.clientWidth, height: CHART_HEIGHT })).observe(plot);
  document.addEventListener("themechange", () => chart.redraw());
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => chart.redraw());

  return (history) => {
    const series = legends.map((legend) => history[legend.dataset.series]);
    const known = Math.max(...series.map((values) => values.filter((value) => value != null).length));
    note.hidden = known > 1;
    note.textContent = known === 0 && history.time.length > 2 ? figure.dataset.unknown : "Collecting samples…";
    plot.classList.toggle("waiting", known <= 1);
    shown = history;
    const only = (isBound) =>
      legends.map((legend, at) => series[at].map((value, index) => (Boolean(boundOf(legend, index)) === isBound ? value : null)));
    chart.setData([history.time, ...only(false), ...only(true)]);
  };
}

for (const charts of all("[data-history]")) {
  const updates = all("[data-chart]", charts).map(createChart);
  repeat(async () => {
    const history = await load(charts.dataset.history, "json");
    updates.forEach((update) => update(history));
  }, CHART_MS, 0);
}
