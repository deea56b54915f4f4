//! The optional parts of a status: node attributes, fail counts and failed actions.

use quorate_model::cib::Cib;
use quorate_model::status::OperationHistory;
use quorate_model::text::Text;
use quorate_model::xml::Element;

use super::outline::Item;
use super::view::View;
use crate::decision::Situation;
use crate::observe::Record;
use crate::resolve::{NodeId, UnitId, resolve};
use crate::score::Score;
use crate::{Options, score, time};

/// An optional part of a status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    /// The attributes of the nodes that are online.
    Attributes,
    /// The fail counts, by node.
    FailCounts,
    /// The failed actions.
    Failures,
}

/// One part as text with a blank line before it, or nothing if it is empty.
#[must_use]
pub fn section(cib: &Cib, now: i64, section: Section) -> String {
    let item = with_view(cib, now, |view| text(view, section));
    let mut text = String::new();
    if !item.children.is_empty() {
        text.push('\n');
        item.write(0, &mut text);
    }
    text
}

/// One part as XML, or nothing if it is empty.
#[must_use]
pub fn section_xml(cib: &Cib, now: i64, section: Section) -> String {
    let element = with_view(cib, now, |view| xml(view, section));
    match element.children.is_empty() {
        true => String::new(),
        false => super::outline::indented(&element),
    }
}

fn with_view<T>(cib: &Cib, now: i64, render: impl FnOnce(View<'_>) -> T) -> T {
    let options = Options {
        now,
        ..Options::default()
    };
    let catalog = resolve(&cib.configuration, now);
    render(View::of(&Situation::new(&catalog, cib, &options)))
}

/// What an agent's exit code means.
#[must_use]
pub fn exit_word(rc: i32) -> &'static str {
    match rc {
        0 => "ok",
        1 => "error",
        2 => "invalid parameter",
        3 => "unimplemented feature",
        4 => "insufficient privileges",
        5 => "not installed",
        6 => "not configured",
        7 => "not running",
        8 => "promoted",
        9 => "promoted (failed)",
        189 => "no fence device",
        190 => "degraded",
        191 => "promoted (degraded)",
        193 => "pending",
        _ => "unknown",
    }
}

/// What an `op-status` means.
#[must_use]
pub fn status_word(status: i32) -> &'static str {
    match status {
        -1 => "pending",
        0 => "complete",
        1 => "Cancelled",
        2 => "Timed Out",
        3 => "Not supported",
        4 => "Error",
        5 => "Hard error",
        6 => "Fatal error",
        7 => "Not installed",
        8 => "Internal communication failure",
        9 => "Cannot execute now",
        10 => "No fence device",
        11 => "CIB secrets unavailable",
        _ => "unknown",
    }
}

/// A node attribute, with the value that it has while the node reaches all hosts if a ping resource sets it.
type Attribute<'a> = (&'a str, &'a str, Option<Score>);

/// By node, the attributes that operators and agents have set. Those of the cluster itself are left out.
fn attributes(view: View<'_>) -> Vec<Vec<Attribute<'_>>> {
    let is_own = |name: &str| {
        ["#", "fail-count-", "last-failure-"]
            .iter()
            .any(|it| name.starts_with(it))
            || ["shutdown", "terminate", "standby"].contains(&name)
    };
    let by_node = view.observed.nodes.iter().map(|state| {
        let pairs = state
            .attributes
            .iter()
            .filter(|it| View::is_online(state) && !is_own(it.0));
        pairs
            .map(|it| (it.0.as_str(), it.1.as_str(), None))
            .collect()
    });
    let mut by_node: Vec<Vec<Attribute<'_>>> = by_node.collect();
    let is_ping = |it: &UnitId| {
        matches!(
            view.catalog.unit(*it).spec.agent.name.as_str(),
            "ping" | "pingd"
        )
    };
    for unit in view.catalog.unit_ids().filter(is_ping) {
        for (node, _) in &view.observed.unit(unit).active {
            let parameters = view
                .catalog
                .parameters(unit, &view.observed.node(*node).attributes);
            let get = |name: &str| parameters.get(name).map(Text::as_str);
            let hosts = get("host_list").map_or(0, |it| it.split_whitespace().count());
            let expected = Score::try_from(hosts)
                .unwrap_or(0)
                .saturating_mul(get("multiplier").map_or(1, score::parse));
            let name = get("name").unwrap_or("pingd");
            for attribute in by_node[node.index()]
                .iter_mut()
                .filter(|it| it.0 == name && expected > 0)
            {
                attribute.2 = Some(expected);
            }
        }
    }
    by_node
}

fn attribute_line(&(name, value, expected): &Attribute<'_>) -> Item {
    let remark = match (score::parse(value), expected) {
        (..=0, Some(_)) => "\t: Connectivity is lost".to_owned(),
        (value, Some(all)) if value < all => {
            format!("\t: Connectivity is degraded (Expected={all})")
        }
        _ => String::new(),
    };
    Item::line(format!("{name:<32}\t: {value:<10}{remark}"))
}

fn attribute_element(&(name, value, expected): &Attribute<'_>) -> Element {
    let mut element = Element::new("attribute")
        .with("name", name)
        .with("value", value);
    if let Some(expected) = expected {
        element.set("expected", expected.to_string());
    }
    element
}

/// The records of all nodes, by node.
fn records(view: View<'_>) -> Vec<Vec<&Record>> {
    let mut by_node = vec![Vec::new(); view.catalog.nodes.len()];
    for unit in view
        .catalog
        .unit_ids()
        .filter(|it| view.observed.owner(*it) == *it)
    {
        for record in view.observed.records(unit) {
            by_node[record.node.index()].push(record);
        }
    }
    by_node
}

/// The values that describe a fail count, under their names.
fn count(view: View<'_>, record: &Record) -> Option<Vec<(&'static str, String)>> {
    let threshold = view.catalog.unit(record.unit).spec.migration_threshold;
    let mut values = vec![("migration-threshold", threshold.to_string())];
    values.extend((record.fail_count > 0).then(|| ("fail-count", record.fail_count.to_string())));
    values.extend(
        record
            .last_failure
            .map(|it| ("last-failure", time::long_text(it))),
    );
    (values.len() > 1).then_some(values)
}

fn failures(view: View<'_>) -> Vec<(&str, &OperationHistory)> {
    let records = records(view).into_iter().flatten();
    let online = records.filter(|it| View::is_online(view.observed.node(it.node)));
    online
        .flat_map(|record| {
            record
                .failures
                .iter()
                .map(|it| (view.node_name(record.node), it))
        })
        .collect()
}

/// `exec-time` or `queue-time`, in milliseconds.
fn duration(result: &OperationHistory, name: &str) -> i32 {
    let found = result.extra.iter().find(|it| it.0 == name);
    found.map_or(0, |it| it.1.parse().unwrap_or_else(|_| score::parse(&it.1)))
}

fn key(result: &OperationHistory) -> &str {
    result.key.as_ref().unwrap_or(&result.id)
}

pub(super) fn text(view: View<'_>, section: Section) -> Item {
    let by_node = |lines: &dyn Fn(NodeId) -> Vec<Item>| {
        let lists = view.nodes().into_iter();
        let lists =
            lists.map(|node| Item::list(&format!("Node: {}", view.node_name(node)), lines(node)));
        lists.filter(|it| !it.children.is_empty()).collect()
    };
    match section {
        Section::Attributes => {
            let attributes = attributes(view);
            Item::list(
                "Node Attributes",
                by_node(&|node| {
                    attributes[node.index()]
                        .iter()
                        .map(attribute_line)
                        .collect()
                }),
            )
        }
        Section::FailCounts => {
            let records = records(view);
            let line = |record: &&Record| {
                let values = count(view, record)?
                    .into_iter()
                    .map(|(name, value)| match name {
                        "last-failure" => format!(" {name}='{value}'"),
                        _ => format!(" {name}={value}"),
                    });
                Some(Item::line(format!(
                    "{}:{}",
                    view.unit_name(record.unit),
                    values.collect::<String>()
                )))
            };
            Item::list(
                "Migration Summary",
                by_node(&|node| records[node.index()].iter().filter_map(line).collect()),
            )
        }
        Section::Failures => {
            let lines = failures(view)
                .into_iter()
                .map(|(node, it)| Item::line(failure_line(node, it)));
            Item::list("Failed Resource Actions", lines.collect())
        }
    }
}

fn failure_line(node: &str, result: &OperationHistory) -> String {
    let (rc, call, status) = (result.rc, result.call_id, status_word(result.status));
    let mut text = format!(
        "{} on {node} '{}' ({rc}): call={call}, status='{status}'",
        key(result),
        exit_word(rc)
    );
    if let Some(reason) = result.exit_reason.as_ref().filter(|it| !it.is_empty()) {
        text += &format!(", exitreason='{reason}'");
    }
    if let Some(at) = result.last_rc_change {
        let (queued, took) = (
            duration(result, "queue-time"),
            duration(result, "exec-time"),
        );
        text += &format!(
            ", last-rc-change='{}', queued={queued}ms, exec={took}ms",
            time::long_text(at)
        );
    }
    text
}

pub(super) fn xml(view: View<'_>, section: Section) -> Element {
    let by_node = |name: &str, children: &dyn Fn(NodeId) -> Vec<Element>| {
        let nodes = view.nodes().into_iter();
        let nodes = nodes.map(|node| {
            Element::new("node")
                .with("name", view.node_name(node))
                .containing(children(node))
        });
        Element::new(name).containing(nodes.filter(|it| !it.children.is_empty()))
    };
    match section {
        Section::Attributes => {
            let attributes = attributes(view);
            by_node("node_attributes", &|node| {
                attributes[node.index()]
                    .iter()
                    .map(attribute_element)
                    .collect()
            })
        }
        Section::FailCounts => {
            let records = records(view);
            let element = |record: &&Record| {
                let head = Element::new("resource_history")
                    .with("id", view.unit_name(record.unit))
                    .with(
                        "orphan",
                        view.catalog.unit(record.unit).is_orphan.to_string(),
                    );
                Some(
                    count(view, record)?
                        .into_iter()
                        .fold(head, |all, (name, value)| all.with(name, value)),
                )
            };
            by_node("node_history", &|node| {
                records[node.index()].iter().filter_map(element).collect()
            })
        }
        Section::Failures => {
            let elements = failures(view)
                .into_iter()
                .map(|(node, it)| failure_element(node, it));
            Element::new("failures").containing(elements)
        }
    }
}

fn failure_element(node: &str, result: &OperationHistory) -> Element {
    let element = Element::new("failure")
        .with(
            if result.key.is_some() { "op_key" } else { "id" },
            key(result),
        )
        .with("node", node)
        .with("exitstatus", exit_word(result.rc))
        .with(
            "exitreason",
            result.exit_reason.as_deref().unwrap_or("none"),
        )
        .with("exitcode", result.rc.to_string())
        .with("call", result.call_id.to_string())
        .with("status", status_word(result.status));
    let Some(at) = result.last_rc_change else {
        return element;
    };
    element
        .with("last-rc-change", time::text(at))
        .with("queued", duration(result, "queue-time").to_string())
        .with("exec", duration(result, "exec-time").to_string())
        .with("interval", result.interval_ms.to_string())
        .with("task", result.operation.as_str())
}
