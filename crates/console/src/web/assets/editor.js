// The configuration: an editor with line numbers that marks errors in place, and the plan of an edit.

import { $, button, call, confirmDialog, h, notice, openDialog, prose, showList } from "./base.js";

/** How long after the last key the text is checked. */
const CHECK_AFTER_MS = 600;

const editor = $("#editor", HTMLTextAreaElement);
/** @type {{ text: string, revision: number } | undefined} */
let loaded;
let checkTimer = 0;

/** @param {Finding} finding */
const tone = ({ severity }) => (severity === "error" ? "bad" : "warning");
const isEdited = () => loaded !== undefined && editor.value !== loaded.text;

/** The numbers and the marks lie behind the text area, and scroll with it. */
function scroll() {
  $("#numbers").style.translate = `0 ${-editor.scrollTop}px`;
  $("#marks").style.translate = `${-editor.scrollLeft}px ${-editor.scrollTop}px`;
}

/** @param {Finding} finding */
function select({ line, columns }) {
  const lines = editor.value.split("\n");
  const index = (line ?? 1) - 1;
  const start = lines.slice(0, index).reduce((sum, text) => sum + text.length + 1, 0);
  const [from, to] = columns ?? [0, lines[index]?.length ?? 0];
  editor.focus();
  editor.setSelectionRange(start + from, start + to);
  editor.scrollTop = (index - 3) * parseFloat(getComputedStyle(editor).lineHeight);
}

/** @param {Finding[]} findings */
function mark(findings) {
  const lines = editor.value.split("\n");
  $("#numbers").textContent = lines.map((_, index) => index + 1).join("\n");
  const marks = findings.map((finding) => {
    const text = lines[(finding.line ?? 0) - 1];
    if (text === undefined) return "";
    const [from, to] = finding.columns ?? [0, text.length];
    const isFirst = findings.find(({ line }) => line === finding.line) === finding;
    const element = h(`div.${tone(finding)}`, text.slice(0, from), h("u", text.slice(from, to)), text.slice(to), isFirst && h("em", finding.message));
    element.style.setProperty("--line-number", `${finding.line}`);
    return element;
  });
  $("#marks").replaceChildren(...marks);
  showList($("#findings"), findings, (finding) => {
    const place = finding.line !== null && button(`Line ${finding.line}`, () => select(finding), ".link");
    return h("div.row", h(`span.state.${tone(finding)}`, place), h("span", prose(finding.message), h("p.quiet", prose(finding.help))));
  });
  scroll();
}

async function check() {
  const text = editor.value;
  const findings = await call({ check: text }).then(
    (answer) => answer.findings,
    ({ reason, help }) => [{ severity: "error", line: null, columns: null, message: reason, help: help ?? "" }],
  );
  if (text === editor.value) mark(findings);
}

async function load() {
  try {
    const { text, revision } = await call({ configuration: {} });
    editor.value = text;
    editor.setSelectionRange(0, 0);
    loaded = { text: editor.value, revision };
    showRevision(revision);
    mark([]);
  } catch (error) {
    openDialog("Configuration", () => Promise.reject(error));
  }
}

/** Never discards an edit. */
export function showConfiguration() {
  if (!isEdited()) load();
}

/** @param {number} current */
export function showRevision(current) {
  if (loaded) $("#revision").textContent = `revision ${loaded.revision}` + (current > loaded.revision ? `; the cluster now has ${current}` : "");
}

/** @param {number} revision */
function plan(revision) {
  const draft = { text: editor.value, revision };
  /** @param {{ diff: string, effect: string, interrupts: boolean, findings: Finding[] }} shown */
  const render = ({ diff, effect, findings }) => {
    if (draft.text === editor.value) mark(findings);
    const lines = diff.trimEnd().split("\n").map((line) => h(line[0] === "+" ? "span.good" : line[0] === "-" ? "span.bad" : "span", `${line}\n`));
    return [
      ...findings.map((it) => notice(tone(it), (it.line ? `Line ${it.line}: ` : "") + it.message, it.help)),
      h("pre", diff ? lines : "No changes."),
      diff && h("pre", effect),
    ];
  };
  confirmDialog({ title: "Plan", label: "Apply", preview: { plan: draft }, perform: { apply: draft }, render, after: load });
}

editor.onscroll = scroll;
editor.oninput = () => {
  mark([]);
  clearTimeout(checkTimer);
  checkTimer = setTimeout(check, CHECK_AFTER_MS);
};
$("#plan").onclick = () => loaded && plan(loaded.revision);
$("#reload").onclick = () => (!isEdited() || confirm("Discard your edit?")) && load();
addEventListener("beforeunload", (event) => isEdited() && event.preventDefault());
