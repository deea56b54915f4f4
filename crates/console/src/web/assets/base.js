// Elements, requests and the dialog. Text from the cluster only ever becomes text nodes.

/**
 * An element of index.html.
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} selector
 * @param {new () => T} [_kind]
 */
export const $ = (selector, _kind) => /** @type {T} */ (document.querySelector(selector));

const dialog = $("dialog", HTMLDialogElement);

/** @param {(Child | Child[])[]} children */
const present = (children) => /** @type {(Node | string)[]} */ (children.flat().filter((child) => child));

/**
 * @param {string} tag May carry classes, as in "span.quiet".
 * @param {(Child | Child[])[]} children
 */
export function h(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElement(name);
  element.className = classes.join(" ");
  element.append(...present(children));
  return element;
}

/**
 * @param {string} label
 * @param {() => unknown} onclick
 */
export function button(label, onclick, classes = "") {
  return Object.assign(h(`button${classes}`, label), { onclick });
}

/**
 * A link to the view of a node or resource.
 * @param {Subject} subject
 */
export function link(subject) {
  const [[kind, name]] = Object.entries(subject);
  return keyed(`${kind} ${name}`, Object.assign(h("a", name), { href: `#${kind}/${encodeURIComponent(name)}` }));
}

/**
 * A message, with its `commands` set as code.
 * @param {string} text
 */
export function prose(text) {
  return text.split("`").map((part, index) => (index % 2 ? h("code", part) : part));
}

/**
 * @param {string} health
 * @param {string} title
 * @param {(string | undefined)[]} lines
 */
export function notice(health, title, ...lines) {
  return h(`div.card.notice.${health}`, h("div.text", h("h3", prose(title)), lines.map((line) => line && h("p", prose(line)))));
}

/** @param {Failure} error */
export const problem = (error) => notice("bad", error.reason, error.help);
/** @param {number} ms */
export const time = (ms) => new Date(ms).toLocaleString("sv");

/** @param {number} ms */
export function seconds(ms) {
  const whole = Math.round(ms / 1000);
  if (ms < 50) return `${ms} ms`;
  if (ms < 60000) return `${+(ms / 1000).toFixed(1)} s`;
  return whole < 3600 ? `${Math.floor(whole / 60)} min ${whole % 60} s` : `${Math.floor(whole / 3600)} h ${Math.floor(whole / 60) % 60} min`;
}

/**
 * What each element of a list was made from.
 * @type {WeakMap<Element, string>}
 */
const sources = new WeakMap();

/**
 * Shows a list, and keeps the elements of unchanged items, so that focus, selection and open details survive an update.
 * @template T
 * @param {HTMLElement} parent
 * @param {T[]} items
 * @param {(item: T) => HTMLElement} render
 */
export function showList(parent, items, render) {
  const known = new Map([...parent.children].map((child) => [sources.get(child), child]));
  const active = document.activeElement;
  const focused = active instanceof HTMLElement && parent.contains(active) && active.dataset.key;
  const wanted = items.map((item) => {
    const source = JSON.stringify(item);
    const element = known.get(source) ?? render(item);
    sources.set(element, source);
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
  const successor = focused && !parent.contains(document.activeElement) && parent.querySelector(`[data-key="${CSS.escape(focused)}"]`);
  if (successor instanceof HTMLElement) successor.focus({ preventScroll: true });
}

/**
 * Marks an element that gets the focus again after it is replaced.
 * @param {string} key
 * @param {HTMLElement} element
 */
export function keyed(key, element) {
  element.dataset.key = key;
  return element;
}

/**
 * A GET, or a POST if there is a body. Throws a `Failure`.
 * @param {string} path
 * @param {object} [body]
 */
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

/** @param {object} body */
export const call = (body) => request("api", body);

let latestDialog = 0;

export const closeDialog = () => dialog.close();

/**
 * Opens the dialog with what `content` resolves to, unless another one has been opened by then.
 * @param {string} title
 * @param {() => Promise<Child[]>} content
 */
export async function openDialog(title, content) {
  const number = ++latestDialog;
  $("#dialog-title").textContent = title;
  $("#dialog-body").replaceChildren(h("p.quiet", "Working …"), h("progress"));
  if (!dialog.open) dialog.showModal();
  $("#close").focus();
  const children = await content().catch((error) => [problem(error)]);
  if (number !== latestDialog) return;
  $("#dialog-body").replaceChildren(...present(children));
}

let toastTimer = 0;

/** @param {string} text */
function toast(text) {
  $("#toast").textContent = text;
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => $("#toast").replaceChildren(), 8000);
}

/**
 * Shows the answer to the call `preview` with `render`, and a button that makes the call `perform`. The preview is requested again on
 * confirmation: if its effect has changed, the new one is shown and has to be confirmed.
 * @template {{ effect: string, interrupts: boolean, can_apply?: boolean }} T
 * @param {{ title: string, label: string, preview: object, perform: object, render: (shown: T) => Child[], after?: () => void }} options
 */
export function confirmDialog({ title, label, preview, perform, render, after }) {
  /**
   * @param {T} shown
   * @returns {Child[]}
   */
  const show = (shown) => {
    const confirm = () =>
      openDialog(title, async () => {
        const number = latestDialog;
        const now = await call(preview);
        if (now.effect !== shown.effect) return [notice("warning", "Nothing was done: the effect has changed since it was shown."), ...show(now)];
        // An action can take minutes, and the operator may have closed its dialog by then.
        const isShown = () => dialog.open && number === latestDialog;
        const { done } = await call(perform).catch((error) => {
          if (!isShown()) toast(`${title} failed: ${error.reason}`);
          throw error;
        });
        if (isShown()) closeDialog();
        toast(done);
        after?.();
        return [];
      });
    const yes = Object.assign(button(label, confirm, shown.interrupts ? ".danger" : ".primary"), { id: "confirm" });
    return [...render(shown), shown.can_apply !== false && h("div.actions", yes, button("Cancel", closeDialog))];
  };
  openDialog(title, async () => show(await call(preview)));
}
