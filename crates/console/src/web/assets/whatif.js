// What each single fault would do to each service.

import { $, call, h, notice, problem, seconds, time } from "./base.js";

/** With more services than this, each fault lists only those that it affects. */
const COLUMNS_MAX = 12;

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

/** @param {Matrix} answer */
function matrix({ services, single, single_points_of_failure: points }) {
  const isWide = services.length > COLUMNS_MAX;
  const columns = isWide ? ["Effect"] : services.map(({ service }) => service);
  const rows = single.map((it) => {
    const cells = isWide ? [affected(it.services)] : it.services.map(outcome);
    return h("tr", h("th", it.faults.join(", then ")), cells.map((cell) => h("td", cell)));
  });
  const table = h("table", h("thead", h("tr", ["What if", ...columns].map((name) => h("th", name)))), h("tbody", rows));
  return [
    points.length
      ? notice("bad", "Single points of failure", ...points.slice(0, 20).map(({ fault, lost }) => `${fault}: loses ${lost.join(", ")}`))
      : notice("good", "Every running service survives each single fault"),
    Object.assign(h("div.card.scroll", table), { tabIndex: 0 }),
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
