// What needs attention, the running transition, nodes and resources, and the actions on them.

import { $, button, call, confirmDialog, h, keyed, notice, openDialog, showList } from "./base.js";
import { eventRow } from "./history.js";

let latest;

function preview(label, action) {
  const render = ({ question, effect }) => [h("h3", question), h("pre", effect)];
  confirmDialog({ title: label, label, preview: { preview: action }, perform: { perform: action }, render });
}

function actionButton(label, action) {
  return keyed(`${action.action} ${action.node}`, button(label, () => preview(label, action), ".operate"));
}

function maintenanceButton(node, isOn) {
  return actionButton(isOn ? "End maintenance" : node ? "Maintenance" : "Cluster maintenance", { action: "maintenance", node, is_on: !isOn });
}

function nodeCard(node) {
  const count = `${node.instances} ${node.instances === 1 ? "resource" : "resources"}`;
  return h(
    `div.card.node.${node.health}`,
    h("div.heading", h("h3", node.name), h(`span.state.${node.health}`, node.state)),
    h("p.quiet", [count, node.remarks].filter((text) => text).join(", ")),
    h(
      "div.actions",
      actionButton(node.is_standby ? "End standby" : "Standby", { action: "standby", node: node.name, is_on: !node.is_standby }),
      maintenanceButton(node.name, node.is_maintenance),
      actionButton("Fence", { action: "fence", node: node.name }),
    ),
  );
}

function explain({ id: resource, is_moved }) {
  openDialog(resource, async () => {
    const [{ text }, { operations }] = await Promise.all([call({ explain: resource }), call({ operations: resource })]);
    const target = h("select.operate", new Option("to any other node", ""), latest.nodes.map(({ name }) => new Option(`to ${name}`, name)));
    target.ariaLabel = "Where to move it";
    const move = () => preview("Move", { action: "move", resource, node: target.value || null });
    return [
      h(
        "div.actions",
        button("Move", move, ".operate"),
        target,
        is_moved && actionButton("Clear moves", { action: "clear", resource }),
        actionButton("Clean up", { action: "cleanup", resource }),
      ),
      h("h3", "Why it is where it is"),
      h("pre", text),
      h("h3", "Latest operations"),
      h("div.card", operations.reverse().slice(0, 100).map(eventRow)),
    ];
  });
}

function resourceRow(resource) {
  return h(
    "div.row",
    keyed(resource.id, button(resource.id, () => explain(resource), `.link.depth-${resource.depth}`)),
    h("span.quiet.kind", resource.kind),
    h("span", h(`span.state.${resource.health}`, resource.state), resource.remarks && h("span.quiet", ` (${resource.remarks})`)),
  );
}

function transitionCard({ done, total, running }) {
  const more = running.length > 8 ? `, and ${running.length - 8} more` : "";
  const card = notice("busy", total ? `In progress: ${done} of ${total} actions done` : "In progress", running.slice(0, 8).join(", ") + more);
  card.append(Object.assign(h("progress"), total ? { max: total, value: done } : {}));
  return card;
}

function showResources() {
  const filter = $("#filter").value.toLowerCase();
  const all = latest.resources;
  const shown = all.filter(({ id, kind, state }) => `${id} ${kind} ${state}`.toLowerCase().includes(filter));
  $("#resource-count").textContent = filter ? `${shown.length} of ${all.length}` : all.length;
  const none = () => h("p.notice.quiet", all.length ? "Nothing matches the filter." : "None is configured yet.");
  showList($("#resources"), shown.length ? shown : [all.length], shown.length ? resourceRow : none);
}

export function showOverview(overview) {
  latest = overview;
  const calm = overview.has_quorum && !overview.attention.length;
  showList($("#attention"), calm ? [null] : overview.attention, (item) =>
    item ? notice(item.health, item.what, item.why, item.fix && `Fix: ${item.fix}`) : notice("good", "Nothing needs attention"),
  );
  showList($("#transition"), overview.transition ? [overview.transition] : [], transitionCard);
  showList($("#cluster-actions"), [overview.is_maintenance], (isOn) => maintenanceButton(null, isOn));
  showList($("#nodes"), overview.nodes, nodeCard);
  showResources();
}

$("#filter").oninput = () => latest && showResources();
