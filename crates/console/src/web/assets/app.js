// The session, the live connection and the views.

import { $, closeDialog, h, prose, request, time } from "./base.js";
import { showDatabase } from "./database.js";
import { showConfiguration, showRevision } from "./editor.js";
import { refreshGraphs } from "./graphs.js";
import { showHistory } from "./history.js";
import { showOverview } from "./overview.js";
import { refreshDetails, showDetails, showSite } from "./panels.js";
import { showFaults } from "./whatif.js";

/** The server sends an event at least every 4 s. */
const SILENCE_MAX_MS = 6000;
const RETRY_MS = 1000;
const VIEWS = ["database", "overview", "site", "history", "faults", "configuration"];

const user = $("[name=user]", HTMLInputElement);
const password = $("[name=password]", HTMLInputElement);

/** @type {EventSource | undefined} */
let source;
let timer = 0;
/** The view without an address. It is known with the first event. */
let home = "overview";
let lastLive = 0;
let lastHeard = Date.now();

/**
 * @param {"live" | "lost" | "no-quorum"} state
 * @param {string} label
 * @param {string} [why]
 */
function showLiveness(state, label, why) {
  document.body.classList.toggle("stale", state !== "live");
  document.body.classList.toggle("lost", state === "lost");
  Object.assign($("#liveness"), { className: `pill ${state === "live" ? "good" : "bad"}`, textContent: label });
  document.title = `${state === "live" ? "" : `${label.toUpperCase()} · `}${$("#cluster").textContent} · Quorate`;
  $("#alarm").hidden = state === "live";
  const alarm = h("p", h("strong", `${label.toUpperCase()}. `), prose(why ?? ""));
  if (alarm.textContent !== $("#alarm").textContent) $("#alarm").replaceChildren(alarm);
}

/** @param {Failure} error */
function showLost({ reason, help }) {
  const since = lastLive ? `This is the state of ${time(lastLive)}. ` : "";
  showLiveness("lost", "Not live", `${since}Cause: ${reason}.${help ? ` Fix: ${help}.` : ""}`);
}

/** @param {{ overview: Overview, error?: Failure }} event */
function show({ overview, error }) {
  if (error) return showLost(error);
  lastLive = Date.now();
  $("#cluster").textContent = overview.cluster;
  if (overview.has_quorum) showLiveness("live", `Live from ${overview.seen_from}`);
  else showLiveness("no-quorum", "No quorum", `${overview.seen_from} is not part of a majority, so the cluster may differ from what is shown.`);
  const wanted = overview.database?.is_alone ? "database" : "overview";
  $('nav [href="#database"]').hidden = !overview.database;
  $('nav [href="#overview"]').textContent = wanted === "database" ? "Resources" : "Overview";
  if (wanted !== home) {
    home = wanted;
    if (!location.hash) showView();
  }
  showDatabase(overview);
  showOverview(overview);
  showSite(overview);
  showHistory(overview);
  refreshDetails();
  showRevision(overview.revision);
}

/** @param {Failure} error */
function reconnect(error = { reason: "the web server does not answer" }) {
  source?.close();
  clearTimeout(timer);
  showLost(error);
  timer = setTimeout(connect, RETRY_MS);
}

function heard() {
  lastHeard = Date.now();
  clearTimeout(timer);
  timer = setTimeout(reconnect, SILENCE_MAX_MS);
}

function showLogin() {
  source?.close();
  clearTimeout(timer);
  closeDialog();
  $("main").hidden = $("#alarm").hidden = $("#logout").hidden = true;
  $("#user").textContent = "";
  Object.assign($("#liveness"), { className: "pill idle", textContent: "Logged out" });
  $("#login").hidden = false;
  user.focus();
}

async function connect() {
  let session;
  try {
    session = await request("session");
  } catch (/** @type {any} */ error) {
    return error.status === 401 ? showLogin() : reconnect(error);
  }
  for (const role of ["read", "operate", "configure"]) document.body.classList.toggle(`role-${role}`, role === session.role);
  $("#user").textContent = `${session.name} (${session.role})`;
  $("#logout").hidden = !session.has_login;
  $("#editor", HTMLTextAreaElement).readOnly = session.role !== "configure";
  $("#login").hidden = true;
  if ($("main").hidden) {
    $("main").hidden = false;
    showView();
  }
  source?.close();
  source = new EventSource("events");
  source.onerror = () => reconnect();
  source.onmessage = ({ data }) => {
    heard();
    show(JSON.parse(data));
  };
  heard();
}

/** @param {string} text */
function decoded(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/** The address is `#VIEW`, `#node/NAME` or `#resource/NAME`. */
function showView() {
  const [wanted, name] = location.hash.slice(1).split("/").map(decoded);
  const subject = !name ? undefined : wanted === "node" ? { node: name } : wanted === "resource" ? { resource: name } : undefined;
  const current = VIEWS.includes(wanted) ? wanted : home;
  for (const view of VIEWS) {
    $(`#view-${view}`).hidden = view !== current || subject !== undefined;
    $(`nav [href="#${view}"]`).ariaCurrent = view === current ? "page" : null;
  }
  $("#view-details").hidden = !subject;
  if ($("main").hidden) return;
  showDetails(subject);
  if (subject) scrollTo(0, 0);
  if (current === "database") refreshGraphs();
  if (current === "faults") showFaults();
  if (current === "configuration") showConfiguration();
}

$("#login").onsubmit = async (event) => {
  event.preventDefault();
  try {
    await request("login", { name: user.value, password: password.value });
    password.value = $("#login-error").textContent = "";
    connect();
  } catch (/** @type {any} */ error) {
    $("#login-error").textContent = error.reason;
  }
};
$("#logout").onclick = () => request("logout", {}).then(() => location.reload(), showLost);
$("#close").onclick = closeDialog;
addEventListener("hashchange", showView);
addEventListener("keydown", (event) => {
  if (event.key !== "/" || document.activeElement?.matches("input, textarea") || $("#view-overview").hidden) return;
  event.preventDefault();
  $("#filter").focus();
});
// Timers stand still while a phone or laptop sleeps.
document.addEventListener("visibilitychange", () => $("#login").hidden && Date.now() - lastHeard > SILENCE_MAX_MS && reconnect());
connect();
