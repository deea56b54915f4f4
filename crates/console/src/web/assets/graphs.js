// The graphs of the database, drawn with uPlot.
import { $, call, h, time } from "./base.js";

const REFRESH_MS = 10000;
const HEIGHT = 130;
const PERIODS = { hour: { length: 3600, step: 10 }, day: { length: 86400, step: 300 } };

/** @type {{ title: string, unit: string, of: (point: Point) => number | null, least: number }[]} */
const FIGURES = [
  { title: "Queries", unit: "a second", of: (point) => point.queries_per_s, least: 10 },
  { title: "Time of a commit", unit: "ms", of: (point) => (point.commit_us === null ? null : point.commit_us / 1000), least: 1 },
  { title: "Connections", unit: "", of: (point) => point.connections, least: 10 },
  { title: "Replication queue", unit: "transactions", of: (point) => point.queue, least: 4 },
  { title: "Disk use", unit: "%", of: (point) => point.disk_permille / 10, least: 100 },
];

/** @type {"hour" | "day"} */
let period = "hour";
/** @type {Graphs | null} */
let graphs = null;
/** @type {Mark[]} */
let marks = [];
/** Without that, the last sample says nothing about the present. */
let isServed = true;
/** The cluster's time, which the browser's clock need not have. */
let now = Date.now();
/** @type {{ plot: uPlot, value: HTMLElement, place: HTMLElement }[]} */
let charts = [];
const failovers = h("div.card.graph.marks");

/** @param {string} name */
const colour = (name) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);

/** @param {uPlot} plot */
function drawMarks(plot) {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.setLineDash([4, 3]);
  ctx.lineWidth = devicePixelRatio;
  for (const { at_ms, is_failure } of marks) {
    const x = plot.valToPos(at_ms / 1000, "x", true);
    if (x < bbox.left) continue;
    ctx.strokeStyle = colour(is_failure ? "bad" : "quiet");
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
  }
  ctx.restore();
}

/**
 * Says the value under the cursor, or else the present one.
 * @param {number} index
 */
function showValue(index) {
  const [{ plot, value }, { unit }] = [charts[index], FIGURES[index]];
  const pointed = plot.cursor.idx ?? -1;
  const latest = graphs?.hour.at(-1);
  const present = isServed && latest && now - latest.at_ms < 3 * REFRESH_MS ? FIGURES[index].of(latest) : null;
  const figure = pointed >= 0 ? plot.data[1][pointed] : present;
  const when = pointed >= 0 ? `at ${time(1000 * Number(plot.data[0][pointed])).slice(11, 16)}` : "now";
  value.textContent = figure === null || figure === undefined ? `not measured ${when}` : `${(+figure.toFixed(figure < 10 ? 1 : 0)).toLocaleString("en")} ${unit} ${when}`;
}

function createCharts() {
  const axis = { stroke: () => colour("quiet"), grid: { stroke: () => colour("line"), width: 1 }, ticks: { show: false }, font: "11px system-ui, sans-serif" };
  charts = FIGURES.map(({ title, least }, index) => {
    const [value, place] = [h("span.quiet"), h("div")];
    $("#graphs").append(h("div.card.graph", h("div.heading", h("h3", title), value), place));
    const options = {
      width: place.clientWidth,
      height: HEIGHT,
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, sync: { key: "database" } },
      scales: {
        x: { range: () => [now / 1000 - PERIODS[period].length, now / 1000] },
        y: { range: (/** @type {uPlot} */ _plot, /** @type {number} */ _low, /** @type {number | null} */ high) => [0, least === 100 ? 100 : Math.max(least, 1.1 * (high ?? 0))] },
      },
      axes: [
        { ...axis, size: 24, values: (/** @type {uPlot} */ _plot, /** @type {number[]} */ ticks) => ticks.map((second) => time(1000 * second).slice(11, 16)) },
        { ...axis, size: 46, space: 24 },
      ],
      series: [{}, { stroke: () => colour("accent"), fill: () => `${colour("accent")}22`, width: 1.5, points: { show: false } }],
      hooks: { draw: [drawMarks], setCursor: [() => charts[index] && showValue(index)] },
    };
    return { plot: new uPlot(options, [[], []], place), value, place };
  });
  $("#graphs").append(failovers);
  new ResizeObserver(() => charts.forEach(({ plot, place }) => place.clientWidth && plot.setSize({ width: place.clientWidth, height: HEIGHT }))).observe($("#graphs"));
}

function draw() {
  $("#graph-note").textContent = !graphs ? "This host has no figures yet, or they cannot be read from here." : period === "day" ? "Each point is the highest of five minutes; for queries, the mean." : "";
  if (!charts.length) createCharts();
  const { length, step } = PERIODS[period];
  // A time without figures is a gap in the line.
  const points = (graphs?.[period] ?? []).flatMap((point, index, all) => (index && point.at_ms - all[index - 1].at_ms > 2500 * step ? [{ at_ms: point.at_ms - 1, point: null }, { at_ms: point.at_ms, point }] : [{ at_ms: point.at_ms, point }]));
  FIGURES.forEach(({ of }, index) => {
    charts[index].plot.setData([points.map(({ at_ms }) => at_ms / 1000), points.map(({ point }) => point && of(point))]);
    showValue(index);
  });
  const shown = marks.filter(({ at_ms }) => now - at_ms < 1000 * length);
  const lines = shown.slice(-4).reverse().map(({ at_ms, is_failure, text }) => h("p", h(is_failure ? "span.bad" : "span.quiet", `┊ ${time(at_ms).slice(11, 16)} `), text));
  failovers.replaceChildren(h("h3", "Failovers and switchovers"), ...(lines.length ? lines : [h("p.quiet", `None in the last ${period}.`)]), shown.length > 4 ? h("p.quiet", `The history has ${shown.length - 4} more.`) : "");
}

/**
 * @param {Mark[]} all
 * @param {number} at_ms
 * @param {boolean} is_served
 */
export function setMarks(all, at_ms, is_served) {
  const hasChanged = all.length !== marks.length || is_served !== isServed;
  [marks, now, isServed] = [all, at_ms, is_served];
  if (hasChanged && charts.length) draw();
}

export async function refreshGraphs() {
  if ($("#view-database").hidden || $("main").hidden || document.hidden) return;
  // The banner of the page says why a request fails.
  graphs = await call({ graphs: {} }).then((answer) => answer.graphs, () => graphs);
  draw();
}

for (const name of /** @type {const} */ (["hour", "day"])) {
  $(`#period-${name}`).onclick = () => {
    period = name;
    for (const other of ["hour", "day"]) $(`#period-${other}`).ariaPressed = String(other === name);
    draw();
  };
}
setInterval(refreshGraphs, REFRESH_MS);
