// What each single fault would do to each service.

import { $, call, h, notice, problem, seconds, time } from "./base.js";

/** With more services than this, each fault lists only those that it affects. */
const COLUMNS_MAX = 12;

const key = $("#key");
const simulate = $("#simulate", HTMLButtonElement);

/** @param {Outcome} it */
function outcome({ outcome, nodes, instances, of, away_ms_max }) {
  const away = !!away_ms_max && h("small", ` ≤ ${seconds(away_ms_max)}`);
  if (outcome === "lost") return h("span.chip.bad", "LOST");
  if (outcome === "away") return h("span.chip.warning", `→ ${nodes.join(" ")}`, away);
  if (outcome === "fewer") return h("span.chip.busy", `${instances} of ${of}`, away);
  return h("span.quiet", outcome === "untouched" ? "–" : "stopped");
}

/** @param {Outcome[]} services */
function affected(services) {
  const touched = services.filter(({ outcome }) => outcome !== "untouched" && outcome !== "not-running");
  if (!touched.length) return h("span.quiet", "no service is affected");
  const details = h("details", h("summary", `${touched.length} affected, ${touched.filter((it) => it.outcome === "lost").length} lost`));
  details.addEventListener("toggle", () => details.append(...touched.map((it) => h("p", `${it.service}: `, outcome(it)))), { once: true });
  return details;
}

/** @param {Matrix["single"]} single */
function forClients(single) {
  const noticed = single.filter(({ clients }) => clients?.notice !== "nothing");
  const rows = noticed.map(({ faults, clients }) => h("tr", h("th", faults[0]), h("td", h(clients?.notice === "not-served" ? "span.state.bad" : "span.state.warning", clients?.text))));
  const table = h("table", h("thead", h("tr", h("th", "What if"), h("th", "A client of the database notices"))), h("tbody", rows));
  return h("div.card.panel.clients", table, h("p.quiet", `The other ${single.length - noticed.length} faults cause no error. After the loss of a host, commits pause until it is noticed.`));
}

/** @param {Matrix} answer */
function matrix({ services, single, single_points_of_failure: points }) {
  const isWide = services.length > COLUMNS_MAX;
  const columns = isWide ? ["Effect"] : services.map(({ service }) => service);
  const rows = single.map((it) => {
    const cells = isWide ? [affected(it.services)] : it.services.map(outcome);
    return h("tr", h("th", it.faults.join(", then ")), cells.map((cell) => h("td", cell)));
  });
  const table = h("table", h("thead", h("tr", ["What if", ...columns].map((name) => h("th", name)))), h("tbody", rows));
  const resources = Object.assign(h("div.card.scroll", table), { tabIndex: 0 });
  return [
    points.length
      ? notice("bad", "Single points of failure", ...points.slice(0, 20).map(({ fault, lost }) => `${fault}: loses ${lost.join(", ")}`))
      : notice("good", "Every running service survives each single fault"),
    ...(single[0]?.clients ? [forClients(single), h("details", h("summary", "Each resource"), key, resources)] : [resources]),
    h("p.quiet", `Simulated from the state of ${time(Date.now())}. Nothing was done to the cluster.`),
  ];
}

export async function showFaults() {
  if (simulate.disabled) return;
  simulate.disabled = true;
  $("#matrix").replaceChildren(h("p.quiet", "Simulating. With a thousand resources this takes up to a minute …"));
  $("#matrix").replaceChildren(...(await call({ faults: {} }).then(matrix, (error) => [problem(error)])));
  simulate.disabled = false;
}

simulate.onclick = showFaults;
