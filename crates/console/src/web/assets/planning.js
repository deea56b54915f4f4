// The matrix of faults, and the configuration with its plan.

import { $, call, confirmDialog, h, notice, openDialog, problem, seconds, time } from "./base.js";

/** With more services than this, each fault lists only those that it affects. */
const COLUMNS_MAX = 12;

function outcome({ outcome, nodes, instances, of, away_ms_max }) {
  const away = away_ms_max ? `, ${seconds(away_ms_max)}` : "";
  const [tone, text] = {
    "not-running": ["idle", "not running"],
    untouched: ["idle", "unaffected"],
    fewer: ["warning", `${instances} of ${of}${away}`],
    away: ["warning", `on ${nodes.join(" ")}${away}`],
    lost: ["bad", "LOST"],
  }[outcome];
  return h(`span.${tone}`, text);
}

function affected(services) {
  const touched = services.filter(({ outcome }) => outcome !== "untouched" && outcome !== "not-running");
  if (!touched.length) return h("span.idle", "no service is affected");
  const details = h("details", h("summary", `${touched.length} affected, ${touched.filter((it) => it.outcome === "lost").length} lost`));
  details.addEventListener("toggle", () => details.append(...touched.map((it) => h("p", `${it.service}: `, outcome(it)))), { once: true });
  return details;
}

function matrix({ services, single, single_points_of_failure: points }) {
  const isWide = services.length > COLUMNS_MAX;
  const columns = isWide ? ["Effect"] : services.map(({ service }) => service);
  const row = (it) => h("tr", h("th", it.faults.join(", then ")), (isWide ? [affected(it.services)] : it.services.map(outcome)).map((cell) => h("td", cell)));
  const table = h("table", h("thead", h("tr", ["Fault", ...columns].map((name) => h("th", name)))), h("tbody", single.map(row)));
  return [
    points.length
      ? notice("bad", "Single points of failure", ...points.slice(0, 20).map(({ fault, lost }) => `${fault}: loses ${lost.join(", ")}`))
      : notice("good", "Every running service survives each single fault"),
    Object.assign(h("div.card.scroll", table), { tabIndex: 0 }),
    h("p.quiet", `Simulated at ${time(Date.now())}.`),
  ];
}

export async function showFaults() {
  if ($("#simulate").disabled) return;
  $("#simulate").disabled = true;
  $("#matrix").replaceChildren(h("p.quiet", "Simulating. With a thousand resources this takes up to a minute …"));
  $("#matrix").replaceChildren(...(await call({ faults: {} }).then(matrix, (error) => [problem(error)])));
  $("#simulate").disabled = false;
}

let loaded;

async function load() {
  try {
    loaded = await call({ configuration: {} });
    $("#editor").value = loaded.text;
    loaded.text = $("#editor").value;
    showRevision(loaded.revision);
  } catch (error) {
    openDialog("Configuration", () => Promise.reject(error));
  }
}

const isEdited = () => loaded && $("#editor").value !== loaded.text;

/** Never discards an edit. */
export function showConfiguration() {
  if (!isEdited()) load();
}

export function showRevision(current) {
  if (loaded) $("#revision").textContent = `revision ${loaded.revision}` + (current > loaded.revision ? `; the cluster now has ${current}` : "");
}

function plan() {
  const draft = { text: $("#editor").value, revision: loaded.revision };
  const render = ({ diff, effect, findings }) => {
    const finding = ({ severity, line, message, help }) => notice(severity === "error" ? "bad" : "warning", (line ? `Line ${line}: ` : "") + message, help);
    const diffLine = (line) => h(`span${{ "+": ".good", "-": ".bad" }[line[0]] ?? ""}`, `${line}\n`);
    return [
      ...findings.map(finding),
      h("pre", diff ? diff.trimEnd().split("\n").map(diffLine) : "No changes."),
      diff && h("pre", effect),
    ];
  };
  confirmDialog({ title: "Plan", label: "Apply", preview: { plan: draft }, perform: { apply: draft }, render, after: load });
}

$("#simulate").onclick = showFaults;
$("#plan").onclick = () => loaded && plan();
$("#reload").onclick = () => (!isEdited() || confirm("Discard your edit?")) && load();
addEventListener("beforeunload", (event) => isEdited() && event.preventDefault());
