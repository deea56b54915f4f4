// Elements, requests and the dialog. Text from the cluster only ever becomes text nodes.

export const $ = (selector) => document.querySelector(selector);

/** `tag` may carry classes, as in "span.quiet". */
export function h(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElement(name);
  element.className = classes.join(" ");
  element.append(...children.flat().filter((child) => child));
  return element;
}

export function button(label, onclick, classes = "") {
  return Object.assign(h(`button${classes}`, label), { onclick });
}

/** A message, with its `commands` set as code. */
export function prose(text) {
  return text.split("`").map((part, index) => (index % 2 ? h("code", part) : part));
}

export function notice(health, title, ...lines) {
  return h(`div.card.notice.${health}`, h("h3", prose(title)), lines.filter((line) => line).map((line) => h("p", prose(line))));
}

export const problem = (error) => notice("bad", error.reason, error.help);
export const time = (ms) => new Date(ms).toLocaleString("sv");
export const seconds = (ms) => `${(ms / 1000).toFixed(ms < 10000 ? 2 : 0)} s`;

/** Shows a list, and keeps the elements of unchanged items, so that focus, selection and open details survive an update. */
export function showList(parent, items, render) {
  const known = new Map([...parent.children].map((child) => [child.source, child]));
  const focused = parent.contains(document.activeElement) && document.activeElement.dataset.key;
  const wanted = items.map((item) => {
    const source = JSON.stringify(item);
    const element = known.get(source) ?? Object.assign(render(item), { source });
    known.delete(source);
    return element;
  });
  const kept = new Set(wanted);
  [...parent.children].filter((child) => !kept.has(child)).forEach((child) => child.remove());
  let next = parent.firstElementChild;
  for (const element of wanted) {
    if (element === next) next = next.nextElementSibling;
    else parent.insertBefore(element, next);
  }
  if (focused && !parent.contains(document.activeElement)) parent.querySelector(`[data-key="${CSS.escape(focused)}"]`)?.focus();
}

/** Marks an element that gets the focus again after it is replaced. */
export function keyed(key, element) {
  element.dataset.key = key;
  return element;
}

/** A GET, or a POST if there is a body. Throws `{ status, reason, help }`. */
export async function request(path, body) {
  const options = body && { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body) };
  let response, answer;
  try {
    response = await fetch(path, options);
    answer = await response.json();
  } catch {
    throw { reason: "the web server does not answer", help: body && "A change may still have been made: check the history." };
  }
  if (!response.ok) throw { status: response.status, ...answer.error };
  return answer;
}

export const call = (body) => request("api", body);

let latestDialog = 0;

/** Opens the dialog with what `content` resolves to, unless another one has been opened by then. */
export async function openDialog(title, content) {
  const number = ++latestDialog;
  $("#dialog-title").textContent = title;
  $("#dialog-body").replaceChildren(h("p.quiet", "Working …"));
  if (!$("dialog").open) $("dialog").showModal();
  $("#close").focus();
  const children = await content().catch((error) => [problem(error)]);
  if (number !== latestDialog) return;
  $("#dialog-body").replaceChildren(...children.filter((child) => child));
}

let toastTimer;

function showDone(done) {
  $("dialog").close();
  $("#toast").textContent = done;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => $("#toast").replaceChildren(), 8000);
}

/**
 * Shows the answer to the call `preview` with `render`, and a button that makes the call `perform`. The preview is requested again on
 * confirmation: if its effect has changed, the new one is shown and has to be confirmed.
 */
export function confirmDialog({ title, label, preview, perform, render, after = () => {} }) {
  const show = (shown) => {
    const confirm = () =>
      openDialog(title, async () => {
        const now = await call(preview);
        if (now.effect !== shown.effect) return [notice("warning", "Nothing was done: the effect has changed since it was shown."), ...show(now)];
        showDone((await call(perform)).done);
        after();
        return [];
      });
    const yes = Object.assign(button(label, confirm, shown.interrupts ? ".danger" : ".primary"), { id: "confirm" });
    return [...render(shown), shown.can_apply !== false && h("div.actions", yes, button("Cancel", () => $("dialog").close()))];
  };
  openDialog(title, async () => show(await call(preview)));
}
