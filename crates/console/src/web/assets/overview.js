// The first screen: the services, what needs attention, the running transition, and the grid of resources by node.

import { actions } from "./actions.js";
import { $, button, h, keyed, link, notice, showList } from "./base.js";

/** With more rows than this, groups begin folded. */
const UNFOLDED_ROWS_MAX = 60;
const STEPS_MAX = 6;

const filter = $("#filter", HTMLInputElement);
const problemsOnly = $("#problems-only", HTMLInputElement);
/**
 * The groups and clones that the operator has folded or unfolded.
 * @type {Map<string, boolean>}
 */
const folded = new Map();
/** @type {Overview} */
let latest;

/** @typedef {{ resource: Resource, isFolded?: boolean, closed: string[], columns: string[] }} Row */

/** @param {ClusterNode} node */
function nodeHeader({ name, health, state, remarks }) {
  return cell("columnheader", `div.node.${health}`, link({ node: name }), h(`span.state.${health}`, state.replace(" (offline)", "")), h("span.quiet", remarks));
}

/**
 * @param {string} role
 * @param {string} tag
 * @param {Child[]} children
 */
function cell(role, tag, ...children) {
  const element = h(tag, ...children);
  element.setAttribute("role", role);
  return element;
}

/** @param {Row} row */
function resourceRow({ resource, isFolded, closed, columns }) {
  const { id, depth, kind, health, summary, remarks, cells } = resource;
  const toggle = () => (folded.set(id, !isFolded), showResources());
  const fold = isFolded === undefined ? h("span.fold") : keyed(`fold ${id}`, button("", toggle, ".fold"));
  if (isFolded !== undefined) Object.assign(fold, { ariaExpanded: String(!isFolded), ariaLabel: `Members of ${id}` });
  const instances = columns.map((node) => {
    const found = cells.find((it) => it.node === node);
    const chip = found && h(`span.chip.state.${found.health}${found.state === "Promoted" ? ".promoted" : ""}`, h("span", found.state));
    if (chip) chip.title = `${id} on ${node}: ${found.state}`;
    return cell("cell", closed.includes(node) ? "div.slot.closed" : "div.slot", chip);
  });
  const type = Object.assign(h("span.quiet.kind", kind.replace(/^ocf:[^:]*:|^stonith:/, "")), { title: kind });
  return cell(
    "row",
    "div.line",
    cell("rowheader", `div.name.depth-${depth}`, fold, link({ resource: id }), type),
    cell("cell", "div.summary", h(`span.${health}`, summary), remarks && h("span.quiet", remarks)),
    ...instances,
  );
}

/**
 * Which rows a filter keeps: each that matches, with its members and with the groups and clones that contain it.
 * @param {Resource[]} all
 * @param {(resource: Resource) => boolean} matches
 */
function kept(all, matches) {
  const found = new Set();
  /** @type {{ resource: Resource, isMatch: boolean }[]} */
  const path = [];
  for (const resource of all) {
    path.length = resource.depth;
    const isMatch = path.at(-1)?.isMatch || matches(resource);
    path.push({ resource, isMatch });
    if (isMatch) path.forEach((step) => found.add(step.resource));
  }
  return all.filter((resource) => found.has(resource));
}

function showResources() {
  const [all, text] = [latest.resources, filter.value.trim().toLowerCase()];
  /** @param {{ health: Health }} it */
  const isUnwell = ({ health }) => health === "bad" || health === "warning";
  const named = kept(all, ({ id, kind, state, summary }) => `${id} ${kind} ${state} ${summary}`.toLowerCase().includes(text));
  const shown = problemsOnly.checked ? kept(named, (it) => isUnwell(it) || it.cells.some(isUnwell)) : named;
  const columns = latest.nodes.map(({ name }) => name);
  const closed = latest.nodes.filter((node) => !node.is_online || node.is_standby).map(({ name }) => name);
  /** @type {Row[]} */
  const rows = [];
  let hiddenBelow = Infinity;
  shown.forEach((resource, index) => {
    if (resource.depth > hiddenBelow) return;
    const [first, second] = [1, 2].map((step) => shown[index + step]?.depth > resource.depth);
    // The row of a clone with one primitive shows everything already.
    const isFoldedAtFirst = !text && (shown.length > UNFOLDED_ROWS_MAX || (resource.kind === "clone" && !second));
    const isFolded = first ? folded.get(resource.id) ?? isFoldedAtFirst : undefined;
    hiddenBelow = isFolded ? resource.depth : Infinity;
    rows.push({ resource, isFolded, closed, columns });
  });
  $("#resource-count").textContent = shown.length < all.length ? `${shown.length} of ${all.length}` : `${all.length}`;
  $("#no-resources").textContent = rows.length ? "" : all.length ? "Nothing matches the filter." : "No resource is configured yet.";
  showList($("#resources"), rows, resourceRow);
}

/** @param {Transition} transition */
function transitionCard({ done, total, steps }) {
  const more = steps.length > STEPS_MAX ? `, and ${steps.length - STEPS_MAX} more` : "";
  const now = steps.length ? `Waiting for ${steps.slice(0, STEPS_MAX).join(", ")}${more}` : "";
  const card = notice("busy", total ? `In progress: ${done} of ${total} actions done` : "In progress", now);
  card.append(Object.assign(h("progress"), total ? { max: total, value: done } : {}));
  return card;
}

/** @param {Attention} item */
export function attentionCard({ health, what, why, fix, consequences, offers }) {
  const card = notice(health, what, why, fix && `Fix: ${fix}`, ...consequences.map((line) => `As a result, ${line.replace("\n  -> ", ". Fix: ")}`));
  if (offers.length) card.append(actions(offers));
  return card;
}

/** @param {Served} service */
function serviceRow({ name, health, state, places, remark, hours, day }) {
  const words = { good: "served", warning: "an outage", bad: "an outage", idle: "not measured throughout" };
  const marks = hours.map((it, index) => Object.assign(h(`i.${it}`), { title: `The hour that began ${hours.length - index} h ago: ${words[it]}` }));
  return h("tr", [h("b", name), h(`span.state.${health}`, state), places, remark, h("div.hours", marks), h("span.quiet", day)].map((it) => h("td", it)));
}

/** @param {Overview} overview */
export function showOverview(overview) {
  latest = overview;
  const { attention, nodes, transition } = overview;
  $("#services").hidden = !overview.services.length;
  showList($("#service-rows"), overview.services, serviceRow);
  const online = `${nodes.filter((node) => node.is_online).length} of ${nodes.length} nodes are online`;
  if (overview.has_quorum && !attention.length) showList($("#attention"), [online], (text) => notice("good.calm", "Nothing needs attention", text));
  else showList($("#attention"), attention, attentionCard);
  showList($("#transition"), transition ? [transition] : [], transitionCard);
  showList($("#cluster-actions"), [overview.offers], actions);
  $("#grid").style.setProperty("--nodes", `${nodes.length}`);
  showList($("#nodes"), nodes, nodeHeader);
  showResources();
}

filter.oninput = problemsOnly.onchange = () => {
  folded.clear();
  if (latest) showResources();
};
