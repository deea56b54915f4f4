// Failovers as timelines, and the other events.

import { $, h, seconds, showList, time } from "./base.js";

/** By the milestone that ends a phase: its name and colour. */
const PHASES = { detected: ["Detection", "warning"], fenced: ["Fencing", "bad"], started: ["Recovery", "good"] };

function failoverCard({ at_ms, text, milestones = [] }) {
  const phases = milestones.map(({ name, after_ms }, index) => {
    const [label, tone] = PHASES[name] ?? [name, "idle"];
    return { label, tone, ms: Math.max(0, after_ms - (milestones[index - 1]?.after_ms ?? 0)) };
  });
  const bar = ({ tone, ms }) => {
    const element = h(`div.${tone}`);
    element.style.flexGrow = Math.max(ms, 1);
    return element;
  };
  const last = milestones.at(-1);
  const outcome = last?.name === "started" ? `running again after ${seconds(last.after_ms)}` : "nothing was started";
  return h(
    "div.card.failover",
    h("div.heading", h("h3", text, h("span.quiet", `, ${outcome}`)), h("span.quiet", time(at_ms))),
    h("div.timeline", phases.map(bar)),
    h("div.legend", phases.map(({ label, tone, ms }) => h(`div.${tone}`, `${label} ${seconds(ms)}`))),
  );
}

export function eventRow({ at_ms, text, details }) {
  return h("div.row", h("span.quiet", time(at_ms)), details.length ? h("details", h("summary", text), h("pre", details.join("\n"))) : h("span", text));
}

export function showHistory({ failovers, events }) {
  showList($("#failovers"), failovers.length ? failovers : [null], (item) => (item ? failoverCard(item) : h("p.quiet", "None is recorded.")));
  showList($("#events"), events, eventRow);
}
