// Buttons and menus for the actions that the server offers. Each opens its preview.

import { button, confirmDialog, h, keyed, prose } from "./base.js";

/** @param {Offer} offer */
const label = ({ verb, target }) => `${verb} ${target}`.trim();

/** @param {Offer} offer */
function preview(offer) {
  /** @param {{ question: string, effect: string, interrupts: boolean }} shown */
  const render = ({ question, effect }) => {
    /** @param {string} line */
    const paragraph = (line) => h(line.startsWith("  ") ? "p.effect" : /^(WARNING|QUORUM)/.test(line) ? "p.bad" : "p", prose(line.trim()));
    return [h("h3", question), h("div.preview", effect.trimEnd().split("\n").map(paragraph))];
  };
  confirmDialog({ title: offer.verb, label: label(offer), preview: { preview: offer.action }, perform: { perform: offer.action }, render });
}

/**
 * @param {Offer} offer
 * @param {string} text
 */
function offerButton(offer, text) {
  return keyed(`${offer.action.action} ${offer.action.node ?? ""}`.trim(), button(text, () => preview(offer), `.${offer.role}`));
}

/** @param {Offer[]} offers */
function menu(offers) {
  const { verb, role } = offers[0];
  const items = offers.map((offer) => offerButton(offer, offer.target));
  return h(`details.menu.${role}`, keyed(verb, h("summary", verb)), h("div.card", items));
}

/**
 * A row of buttons. Offers with the same verb share a menu.
 * @param {Offer[]} offers
 */
export function actions(offers) {
  const verbs = [...new Set(offers.map(({ verb }) => verb))];
  const groups = verbs.map((verb) => offers.filter((offer) => offer.verb === verb));
  return h("div.actions", groups.map((group) => (group.length > 1 ? menu(group) : offerButton(group[0], label(group[0])))));
}

/** @param {Event} event */
function closeMenus({ target }) {
  const own = target instanceof Element && target.closest("summary")?.parentElement;
  for (const open of document.querySelectorAll(".menu[open]")) if (open !== own) open.removeAttribute("open");
}

addEventListener("click", closeMenus);
addEventListener("keydown", (event) => event.key === "Escape" && document.querySelector(".menu[open]")?.removeAttribute("open"));
