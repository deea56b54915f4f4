// The views that consist of panels: the site, a node and a resource.

import { actions } from "./actions.js";
import { $, call, h, link, problem, prose, showList } from "./base.js";
import { incidentCard } from "./history.js";

/** The least time between two requests for the view that is open. */
const REFRESH_MS = 1500;

/** @param {Value} value */
function value({ text, health, link: subject, is_code }) {
  return subject ? link(subject) : health ? h(`span.state.${health}`, text) : is_code ? h("span.code", text) : text;
}

/** @param {Panel} panel */
export function panelCard({ title, summary, columns, rows, note, offers }) {
  const head = columns.length > 0 && h("thead", h("tr", columns.map((name) => h("th", name))));
  const body = h("tbody", rows.map((row) => h("tr", row.map((it) => h("td", value(it))))));
  return h(
    columns.length > 4 || rows[0]?.length === 1 ? "section.card.panel.wide" : "section.card.panel",
    h("div.heading", h("h3", title), summary && value(summary), actions(offers)),
    rows.length > 0 && h("div.scroll", h("table", head, body)),
    note && h("p.quiet", prose(note)),
  );
}

/** @param {Overview} overview */
export function showSite({ site }) {
  showList($("#view-site"), site, panelCard);
}

/** @type {Subject | undefined} */
let open;
let isLoading = false;
let isOutdated = false;
/** An explanation takes a plan, so it is requested only when the resource has changed. */
let explained = "";

/** @param {Subject} subject */
async function load(subject) {
  /** @type {Details} */
  const { summary, remarks, offers, panels, incidents } = await call({ details: subject });
  if (subject !== open) return;
  $("#details-error").replaceChildren();
  $("#details-state").replaceChildren(value(summary), h("span.quiet", remarks));
  showList($("#details-actions"), [offers], actions);
  showList($("#details-panels"), panels, panelCard);
  showList($("#details-incidents"), incidents, incidentCard);
  $("#details-history").hidden = !incidents.length;
  const source = JSON.stringify([summary, remarks, panels.slice(0, -1), incidents]);
  if (!("resource" in subject) || source === explained) return;
  const { text } = await call({ explain: subject.resource });
  if (subject !== open) return;
  explained = source;
  $("#explanation").hidden = false;
  // The incidents below tell the recent events.
  $("#explanation pre").textContent = text.split("\nRecent events:\n")[0];
}

/** Loads the open view again, soon. */
export async function refreshDetails() {
  isOutdated = true;
  if (isLoading) return;
  isLoading = true;
  while (isOutdated && open) {
    const subject = open;
    isOutdated = false;
    await load(subject).catch((error) => subject === open && $("#details-error").replaceChildren(problem(error)));
    await new Promise((resolve) => setTimeout(resolve, REFRESH_MS));
  }
  isLoading = false;
}

/** @param {Subject} [subject] Without one, the view is closed. */
export function showDetails(subject) {
  [open, explained] = [subject, ""];
  if (!subject) return;
  for (const part of ["error", "state", "actions", "panels", "incidents"]) $(`#details-${part}`).replaceChildren();
  $("#explanation").hidden = $("#details-history").hidden = true;
  $("#details-name").textContent = Object.values(subject)[0];
  load(subject).catch((error) => subject === open && $("#details-error").replaceChildren(problem(error)));
}
