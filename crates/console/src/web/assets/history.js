// Incidents, each with its cause, phases, outages and ending; and the single records.

import { $, h, prose, seconds, showList, time } from "./base.js";

/**
 * By the milestone that ends a phase: its name and colour.
 * @type {Record<string, string[]>}
 */
const PHASES = { detected: ["Detection", "warning"], fenced: ["Fencing", "bad"], started: ["Recovery", "good"] };
const TONES = { "no-action": "idle", "in-progress": "busy", finished: "good", recovered: "good", unresolved: "bad" };
const SERVICES_MAX = 12;

/** @param {Incident["milestones"]} milestones */
function timeline(milestones) {
  const phases = milestones.map(({ name, after_ms }, index) => {
    const [label, tone] = PHASES[name] ?? [name, "idle"];
    return { label, tone, ms: Math.max(0, after_ms - (milestones[index - 1]?.after_ms ?? 0)) };
  });
  const bars = phases.map(({ tone, ms }) => {
    const element = h(`div.${tone}`);
    element.style.flexGrow = `${Math.max(ms, 1)}`;
    return element;
  });
  return h("div.phases", h("div.timeline", bars), h("div.legend", phases.map(({ label, tone, ms }) => h(`div.${tone}`, `${label} ${seconds(ms)}`))));
}

/**
 * Services that fared alike share a line.
 * @param {Service[]} services
 */
function outages(services) {
  /** @type {Map<string, { names: string[], what: string, down: string }>} */
  const lines = new Map();
  for (const { resource, what, down_ms, is_upper_limit } of services) {
    const down = down_ms === null ? "" : `down for ${is_upper_limit ? "up to " : ""}${seconds(down_ms)}`;
    const line = lines.get(what + down) ?? { names: [], what, down };
    line.names.push(resource);
    lines.set(what + down, line);
  }
  const all = [...lines.values()].map(({ names, what, down }) => h("p", h("strong", names.join(", ")), ` ${what} `, down && h("span.outage", down)));
  const rest = all.splice(SERVICES_MAX);
  return [...all, rest.length > 0 && h("details", h("summary", `${rest.length} more`), rest)];
}

/** @param {Incident} incident */
export function incidentCard({ at_ms, text, is_failure, details, services, milestones, outcome, ending }) {
  const tone = TONES[outcome];
  return h(
    `article.incident.${is_failure ? "failure" : outcome}`,
    h("time.quiet", time(at_ms)),
    h(
      "div.text",
      h("div.heading", h("h3", prose(text)), ending && h(`span.state.${tone}`, ending.replace(/\.$/, ""))),
      milestones.length > 1 && timeline(milestones),
      details.map((line) => h("p.quiet", prose(line))),
      outages(services),
    ),
  );
}

/** @param {Happening} event */
function eventRow({ at_ms, text, details }) {
  return h("div.row", h("time.quiet", time(at_ms)), details.length ? h("details", h("summary", text), h("pre", details.join("\n"))) : h("span", text));
}

/** @param {Overview} overview */
export function showHistory({ incidents, events }) {
  if (incidents.length) showList($("#incidents"), incidents, incidentCard);
  else showList($("#incidents"), [null], () => h("p.notice.quiet", "Nothing is recorded yet."));
  showList($("#events"), events, eventRow);
}
