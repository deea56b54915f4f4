// The database's view: whether clients are served, how they connect, what the servers do, and what can be restored.
import { $, h, notice, showList, time } from "./base.js";
import { setMarks } from "./graphs.js";
import { attentionCard } from "./overview.js";
import { panelCard } from "./panels.js";

/** The timeline's right end moves in steps, so that it is not drawn again with each event. */
const STEP_MS = 5000;

/** @param {{ backups: Timeline, now: number }} item */
function timelineCard({ backups: { panel, spans, bases, tested_ms }, now }) {
  const card = panelCard(panel);
  if (!spans.length) {
    card.append(h("p.quiet", "Nothing is known to be restorable yet."));
    return card;
  }
  const first = Math.min(spans[0][0], ...bases);
  /** @param {number} ms */
  const share = (ms) => (100 * (Math.min(ms, now) - first)) / Math.max(now - first, 1);
  /**
   * @param {string} tag
   * @param {string} title
   * @param {number} from
   */
  const piece = (tag, title, from, to = from) => {
    const element = Object.assign(h(tag), { title });
    Object.assign(element.style, { left: `${share(from)}%`, width: to > from ? `${share(to) - share(from)}%` : "" });
    return element;
  };
  const bar = h(
    "div.restorable",
    spans.map(([from, to]) => piece("i.span", `Restorable from ${time(from)} to ${time(to)}`, from, to)),
    bases.map((at) => piece("i.base", `Base backup of ${time(at)}`, at)),
    tested_ms !== null && tested_ms >= first && piece("i.tested", `A restore was proven at ${time(tested_ms)}`, tested_ms),
  );
  const words = spans.slice(-3).map(([from, to]) => `from ${time(from)} to ${time(to)}`);
  const legend = h("div.legend", h("span.good", "can be restored"), h("span.busy", "base backup"), h("span.warning", "proven restore"));
  card.children[0].after(h("div.backups", h("p", `You can restore any second ${words.join(", and ")}.`), bar, h("div.heading.quiet", h("time", time(first)), "now"), legend));
  return card;
}

/** @param {Overview} overview */
export function showDatabase({ database, attention, at_ms }) {
  if (!database) return;
  const { health, headline, detail, day, connect, panels, backups, marks } = database;
  const served = { health, headline, detail, day };
  showList($("#database-top"), [served, connect], (item) => ("headline" in item ? notice(`${item.health}.served`, item.headline, item.detail, item.day && `${item.day[0].toUpperCase()}${item.day.slice(1)}.`) : panelCard(item)));
  showList($("#database-attention"), attention, attentionCard);
  showList($("#database-panels"), panels, panelCard);
  showList($("#database-backups"), backups ? [{ backups, now: Math.ceil(at_ms / STEP_MS) * STEP_MS }] : [], timelineCard);
  setMarks(marks, at_ms, database.is_served);
}
