// The session, the live connection and the views.

import { $, h, prose, request, time } from "./base.js";
import { showHistory } from "./history.js";
import { showOverview } from "./overview.js";
import { showConfiguration, showFaults, showRevision } from "./planning.js";

/** The server sends an event at least every 4 s. */
const SILENCE_MAX_MS = 6000;
const RETRY_MS = 1000;
const VIEWS = { overview() {}, history() {}, faults: showFaults, configuration: showConfiguration };

let source, timer, lastLive, lastHeard;

function showLiveness(state, label, why) {
  document.body.classList.toggle("stale", state !== "live");
  document.body.classList.toggle("lost", state === "lost");
  Object.assign($("#liveness"), { className: `pill ${state === "live" ? "good" : "bad"}`, textContent: label });
  document.title = `${state === "live" ? "" : `${label.toUpperCase()} · `}${$("#cluster").textContent} · Quorate`;
  $("#alarm").hidden = state === "live";
  const alarm = h("p", h("strong", `${label.toUpperCase()}. `), prose(why ?? ""));
  if (alarm.textContent !== $("#alarm").textContent) $("#alarm").replaceChildren(alarm);
}

function showLost({ reason, help }) {
  const since = lastLive ? `This is the state of ${time(lastLive)}. ` : "";
  showLiveness("lost", "Not live", `${since}Cause: ${reason}.${help ? ` Fix: ${help}.` : ""}`);
}

function show({ overview, error }) {
  if (error) return showLost(error);
  lastLive = Date.now();
  $("#cluster").textContent = overview.cluster;
  if (overview.has_quorum) showLiveness("live", `Live from ${overview.seen_from}`);
  else showLiveness("no-quorum", "No quorum", `${overview.seen_from} is not part of a majority, so the cluster may differ from what is shown.`);
  showOverview(overview);
  showHistory(overview);
  showRevision(overview.revision);
}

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
  $("dialog").close();
  $("main").hidden = $("#alarm").hidden = $("#logout").hidden = true;
  $("#user").textContent = "";
  Object.assign($("#liveness"), { className: "pill idle", textContent: "Logged out" });
  $("#login").hidden = false;
  $("#login").user.focus();
}

async function connect() {
  let session;
  try {
    session = await request("session");
  } catch (error) {
    return error.status === 401 ? showLogin() : reconnect(error);
  }
  for (const role of ["read", "operate", "configure"]) document.body.classList.toggle(`role-${role}`, role === session.role);
  $("#user").textContent = `${session.name} (${session.role})`;
  $("#logout").hidden = !session.has_login;
  $("#editor").readOnly = session.role !== "configure";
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

function showView() {
  const wanted = location.hash.slice(1);
  const current = Object.hasOwn(VIEWS, wanted) ? wanted : "overview";
  for (const name of Object.keys(VIEWS)) {
    $(`#view-${name}`).hidden = name !== current;
    $(`nav [href="#${name}"]`).ariaCurrent = name === current ? "page" : null;
  }
  if (!$("main").hidden) VIEWS[current]();
}

$("#login").onsubmit = async (event) => {
  event.preventDefault();
  const { user, password } = event.target;
  try {
    await request("login", { name: user.value, password: password.value });
    password.value = $("#login-error").textContent = "";
    connect();
  } catch (error) {
    $("#login-error").textContent = error.reason;
  }
};
$("#logout").onclick = () => request("logout", {}).then(() => location.reload(), showLost);
$("#close").onclick = () => $("dialog").close();
addEventListener("hashchange", showView);
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input, textarea") || $("#view-overview").hidden) return;
  event.preventDefault();
  $("#filter").focus();
});
// Timers stand still while a phone or laptop sleeps.
document.addEventListener("visibilitychange", () => $("#login").hidden && Date.now() - lastHeard > SILENCE_MAX_MS && reconnect());
connect();
