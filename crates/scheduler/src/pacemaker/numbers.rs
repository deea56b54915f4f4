//! The table of scores and capacities.

use quorate_model::xml::Element;

use super::Request;
use super::view::View;
use crate::decision::Decision;
use crate::resolve::UnitId;
use crate::score;

/// The labels by which scripts find these lines in the output of `crm_simulate`.
const SCORE_LABEL: &str = "pcmk__primitive_assign";
const USE_LABEL: &str = "pcmk__finalize_assignment";

/// One entry of the table, as a line and as an element.
pub(super) type Entry = (String, Element);

/// The entries that were requested. The scores are the final ones of each unit.
pub(super) fn entries(decision: &Decision<'_>, request: &Request) -> Vec<Entry> {
    let view = View::of(&decision.situation);
    let mut free: Vec<Vec<i64>> = view
        .observed
        .nodes
        .iter()
        .map(|it| it.capacity.clone())
        .collect();
    let mut entries = Vec::new();
    if request.utilization {
        entries.extend(capacities(view, "Original", &free));
    }
    for id in view.catalog.unit_ids() {
        let (unit, node) = (view.catalog.unit(id), decision.desired.unit(id).node);
        if request.scores {
            entries.extend(scores(decision, id));
        }
        let Some(node) = node.filter(|_| request.utilization) else {
            continue;
        };
        for (free, used) in free[node.index()].iter_mut().zip(&unit.spec.utilization) {
            *free = free.saturating_sub(*used);
        }
        let (name, node) = (unit.name.as_str(), view.node_name(node));
        let element = Element::new("utilization")
            .with("resource", name)
            .with("node", node)
            .with("function", USE_LABEL);
        let head = format!("{USE_LABEL}: {name} utilization on {node}:");
        let used = unit
            .spec
            .utilization
            .iter()
            .map(|it| Some(*it).filter(|it| *it != 0));
        entries.push(with_amounts(view, (head, element), used));
    }
    if request.utilization {
        entries.extend(capacities(view, "Remaining", &free));
    }
    entries
}

fn scores(decision: &Decision<'_>, unit: UnitId) -> Vec<Entry> {
    let view = View::of(&decision.situation);
    let Some(sheets) = decision.desired.sheets.get(unit.index()) else {
        return Vec::new();
    };
    let name = view.catalog.unit(unit).name.as_str();
    let placement = view.nodes().into_iter().map(|node| {
        let (total, node) = (score::text(sheets.node.total(node)), view.node_name(node));
        let line = format!("{SCORE_LABEL}: {name} allocation score on {node}: {total}");
        let element = Element::new("node_weight")
            .with("function", SCORE_LABEL)
            .with("node", node);
        (line, element.with("score", total).with("id", name))
    });
    let promotion = view.catalog.is_promotable(unit).then(|| {
        let chosen = decision
            .desired
            .unit(unit)
            .node
            .zip(sheets.promotion.as_ref());
        let total = score::text(chosen.map_or(-score::INF, |(node, sheet)| sheet.total(node)));
        let element = Element::new("promotion_score")
            .with("id", name)
            .with("score", &total);
        match chosen.map(|it| view.node_name(it.0)) {
            Some(node) => (
                format!("{name} promotion score on {node}: {total}"),
                element.with("node", node),
            ),
            None => (
                format!("{name} promotion score (inactive): {total}"),
                element,
            ),
        }
    });
    placement.chain(promotion).collect()
}

fn capacities(view: View<'_>, comment: &str, free: &[Vec<i64>]) -> Vec<Entry> {
    let entries = view.nodes().into_iter().map(|id| {
        let node = view.catalog.node(id);
        let element = Element::new("capacity")
            .with("node", node.name.as_str())
            .with("comment", comment);
        let amounts = free[id.index()]
            .iter()
            .zip(&view.observed.node(id).capacity);
        let amounts = amounts.map(|(free, all)| (*free != 0 || *all != 0).then_some(*free));
        with_amounts(
            view,
            (format!("{comment}: {} capacity:", node.name), element),
            amounts,
        )
    });
    entries.collect()
}

fn with_amounts(
    view: View<'_>,
    (mut line, mut element): Entry,
    amounts: impl Iterator<Item = Option<i64>>,
) -> Entry {
    for (name, amount) in view.catalog.capacities.iter().zip(amounts) {
        if let Some(amount) = amount {
            line += &format!(" {name}={amount}");
            element
                .children
                .push(Element::new(name).with(AMOUNT, amount.to_string()));
        }
    }
    (line, element)
}

/// Holds an amount until [`xml`] makes it the content of its element.
const AMOUNT: &str = "quorate-amount";

/// The table as it stands inside `pacemaker-result`.
pub(super) fn xml(entries: Vec<Entry>, request: &Request) -> String {
    let name = match (request.scores, request.utilization) {
        (true, true) => "allocations_utilizations",
        (true, false) => "allocations",
        _ => "utilizations",
    };
    let text = super::outline::indented(
        &Element::new(name).containing(entries.into_iter().map(|it| it.1)),
    );
    let marker = format!(" {AMOUNT}=\"");
    let lines = text.lines().map(|line| match line.split_once(&marker) {
        Some((open, amount)) => {
            let (name, amount) = (
                open.trim_start_matches([' ', '<']),
                amount.trim_end_matches("\"/>"),
            );
            format!("{open}>{amount}</{name}>\n")
        }
        None => format!("{line}\n"),
    });
    lines.collect()
}
