//! The problems that an operator should see first. Each appears once, with the actions that fix it.

use std::collections::BTreeMap;

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::base;
use quorate_problem::{Code, Folded, Problem, Severity, Subject};
use quorate_status::picture::{Failure, Picture};
use quorate_status::site::{BackEndState, Readings};
use quorate_status::{failed, operation};
use serde::Serialize;

use super::{Health, Node};
use crate::offers::{self, Offer};
use crate::panels::site;

/// Of problems that share an entry, this many are named and have their own buttons.
const NAMED_MAX: usize = 8;

/// Something that an operator should know first.
#[derive(Debug, Clone, Serialize)]
pub struct Attention {
    pub health: Health,
    pub code: &'static str,
    pub what: String,
    pub why: String,
    pub fix: String,
    /// The problems that follow from this one.
    pub consequences: Vec<String>,
    pub offers: Vec<Offer>,
}

/// The entry as `top` shows it.
impl std::fmt::Display for Attention {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}: {}\n  -> {}", self.what, self.why, self.fix)?;
        let mut lines = self
            .consequences
            .iter()
            .map(|line| line.replace('\n', "\n  "));
        lines.try_for_each(|line| write!(out, "\n  as a result, {line}"))
    }
}

fn warning(code: &'static str, what: &str, why: &str, fix: &str) -> Attention {
    let [what, why, fix] = [what, why, fix].map(str::to_owned);
    Attention {
        health: Health::Warning,
        code,
        what,
        why,
        fix,
        consequences: Vec::new(),
        offers: Vec::new(),
    }
}

pub fn all(
    picture: &Picture,
    nodes: &[Node],
    local: &LocalView,
    readings: &Readings,
) -> Vec<Attention> {
    let mut all = of_nodes(picture, nodes);
    let folded = quorate_problem::fold(&picture.blocked);
    let own = folded
        .iter()
        .filter(|it| !repeats_offline_node(picture, it));
    all.extend(own.map(|it| of_problem(picture, nodes, it)));
    let mut failures: BTreeMap<&str, Vec<Failure>> = BTreeMap::new();
    for failure in &picture.failures {
        failures
            .entry(base(&failure.resource))
            .or_default()
            .push(failure.clone());
    }
    // The entry of a blocked resource has its failure already.
    let is_told = |resource: &str| {
        let mut blocked = picture.blocked.iter().filter_map(Problem::resource);
        blocked.any(|id| base(id) == resource)
    };
    for (resource, failures) in failures.iter().filter(|(resource, _)| !is_told(resource)) {
        let why = failed::lines(failures, picture.at_ms)
            .pop()
            .unwrap_or_default();
        let fix = format!("correct the cause, then run `quorate cleanup {resource}`");
        all.push(Attention {
            offers: vec![offers::cleanup(resource).at(*resource)],
            ..warning("operation-failed", resource, &why, &fix)
        });
    }
    // Where hosts report, alarms and back ends are among the blocked items.
    let unread = Readings::default();
    all.extend(of_site(
        picture,
        local,
        if picture.services.is_empty() {
            readings
        } else {
            &unread
        },
    ));
    all.extend(of_cluster(picture));
    let mut all = merged(all);
    let mut offered = Vec::new();
    // A node is usually the cause, and its resources the effect.
    all.sort_by_key(|item| {
        (
            std::cmp::Reverse(item.health),
            !item.what.starts_with("node"),
        )
    });
    for item in &mut all {
        item.offers
            .retain(|it| it.is_possible(picture.has_quorum) && !offered.contains(&it.action));
        offered.extend(item.offers.iter().map(|it| it.action.clone()));
    }
    all
}

/// The page has its own entry for a node that is offline.
fn repeats_offline_node(picture: &Picture, folded: &Folded<'_>) -> bool {
    let (cause, mut offline) = (
        folded.cause,
        picture.nodes.iter().filter(|node| !node.is_online),
    );
    cause.resource().is_some()
        && folded.severity() == Severity::Warning
        && offline.any(|node| cause.node.as_ref() == Some(&node.name))
}

/// The commands of the fix that exist as actions become buttons.
fn of_problem(picture: &Picture, nodes: &[Node], folded: &Folded<'_>) -> Attention {
    let (problem, mut offers) = (folded.cause, Vec::new());
    let advises = |verb: &str, name: &str| problem.fix.runs(&format!("quorate {verb} {name}"));
    for node in nodes {
        let is_subject = problem.subject == Subject::Node(node.name.clone());
        if node.is_unclean && (is_subject || advises("fence confirm", &node.name)) {
            offers.extend(offers::power(node));
        }
        if node.is_standby && advises("online", &node.name) {
            offers.push(offers::standby(node).at(format!("of {}", node.name)));
        }
    }
    let all = || std::iter::once(&problem).chain(&folded.consequences);
    let resources = Vec::from_iter(all().filter_map(|it| it.resource()).map(base));
    for resource in &resources {
        if picture
            .failures
            .iter()
            .any(|failure| base(&failure.resource) == *resource)
        {
            offers.push(offers::cleanup(resource).at(*resource));
        }
    }
    for moved in picture.moves.iter().map(|it| it.resource.as_str()) {
        if resources.contains(&moved) || advises("clear", moved) {
            offers.push(offers::clear(moved).at(format!("of {moved}")));
        }
    }
    offers.dedup();
    for galera in &picture.galera {
        if problem.resource() == Some(&galera.resource)
            && problem.node.is_some()
            && problem.node == galera.writer
        {
            offers.extend(site::switchovers(galera, picture));
        }
    }
    let what = problem
        .resource()
        .map_or(problem.subject.to_string(), |id| base(id).to_owned());
    let why = operation::in_words(&problem.why);
    Attention {
        health: match folded.severity() {
            Severity::Critical => Health::Bad,
            Severity::Warning => Health::Warning,
        },
        consequences: folded.consequence_lines(),
        offers,
        ..warning(problem.code.as_str(), &what, &why, &problem.fix.text)
    }
}

fn of_nodes(picture: &Picture, nodes: &[Node]) -> Vec<Attention> {
    let mut all = Vec::new();
    for (line, node) in picture.nodes.iter().zip(nodes) {
        let what = format!("node {}", node.name);
        let subject = Subject::Node(node.name.clone());
        if picture.blocked.iter().any(|it| it.subject == subject) {
            continue;
        }
        let offers = offers::power(node);
        if node.is_unclean {
            let item = warning(
                line.code,
                &what,
                &line.reason,
                "its resources fail over once it is fenced",
            );
            // The cluster is fencing it already. If that is slow or fails, it is blocked and has buttons.
            all.push(Attention {
                health: Health::Bad,
                ..item
            });
        } else if !node.is_online {
            let item = warning(
                line.code,
                &what,
                &line.reason,
                "power it on, and run `systemctl start quorate` there",
            );
            all.push(Attention { offers, ..item });
        } else if !line.links_down.is_empty() {
            all.push(warning(
                "link-down",
                &what,
                "a heartbeat link is down",
                "check its cables, switch and firewall",
            ));
        }
    }
    all
}

fn of_site(picture: &Picture, local: &LocalView, readings: &Readings) -> Vec<Attention> {
    let mut all = Vec::new();
    for alarm in readings.alarms.iter().flatten().flatten() {
        let why = format!(
            "its RabbitMQ broker has a {} alarm, so all brokers block their publishers",
            alarm.kind
        );
        let fix = format!(
            "free {} on {}",
            if alarm.kind == "disk" {
                "disk space"
            } else {
                "memory"
            },
            alarm.node
        );
        let item = warning(
            Code::RabbitmqAlarm.as_str(),
            &format!("node {}", alarm.node),
            &why,
            &fix,
        );
        all.push(Attention {
            health: Health::Bad,
            ..item
        });
    }
    // A server on a node that is offline or in standby is expected to be down, and Galera reports its own problems.
    let is_expected = |server: &str| {
        (picture.nodes.iter()).any(|it| it.name == server && (!it.is_online || it.modes.is_standby))
    };
    for it in readings.back_ends.iter().flatten().flatten() {
        if it.state == BackEndState::Down
            && !is_expected(&it.server)
            && picture.running.is_empty()
            && it.service != "galera"
        {
            let why = format!("HAProxy sends no clients to {}: {}", it.server, it.check);
            all.push(warning(
                Code::BackendDown.as_str(),
                &it.service,
                &why,
                &format!("check the service's log on {}", it.server),
            ));
        }
    }
    if let Some((health @ (Health::Warning | Health::Bad), why)) = site::certificate(local) {
        let what = format!("the certificate of {}", local.name);
        all.push(Attention {
            health,
            ..warning(
                "certificate-expires",
                &what,
                &why,
                "see `quorate certificate`",
            )
        });
    }
    all
}

fn of_cluster(picture: &Picture) -> Vec<Attention> {
    let item = |code, why, fix| warning(code, "the cluster", why, fix);
    let maintenance = Attention {
        offers: vec![offers::maintenance(None, true)],
        ..item(
            "maintenance",
            "in maintenance: nothing is recovered or fenced",
            "`quorate maintenance off`",
        )
    };
    let items = [
        (picture.is_maintenance, maintenance),
        (
            picture.controls.is_stopping_all,
            item(
                "stop-all-resources",
                "all resources are kept stopped",
                "`quorate property stop-all-resources=false`",
            ),
        ),
        (
            picture.is_unprotected,
            item(
                "fencing-disabled",
                "fencing is disabled, so a resource can run on two nodes",
                "add fence devices, and set `stonith-enabled=true`",
            ),
        ),
    ];
    Vec::from_iter(
        items
            .into_iter()
            .filter_map(|(applies, item)| applies.then_some(item)),
    )
}

/// The text with another word in place of a name.
fn renamed(text: &str, name: &str, word: &str) -> String {
    let is_in_name = |character: char| character.is_alphanumeric() || "-_".contains(character);
    let (mut out, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once(name).filter(|_| !name.is_empty()) {
        out += before;
        let is_whole = !out.ends_with(is_in_name) && !after.starts_with(is_in_name);
        out += if is_whole { word } else { name };
        rest = after;
    }
    out + rest
}

/// Nodes or resources whose problems differ only in their names share an entry.
fn merged(all: Vec<Attention>) -> Vec<Attention> {
    let mut groups: Vec<(Attention, Vec<Attention>)> = Vec::new();
    for item in all {
        let (what, name, noun, placeholder) = match item.what.strip_prefix("node ") {
            Some(name) => ("nodes ", name, "the node", "NODE"),
            None => ("", item.what.as_str(), "each", "RESOURCE"),
        };
        let why = renamed(
            &item.why.replace(&format!("node {name} "), "the node "),
            name,
            noun,
        );
        let shared = Attention {
            health: item.health,
            ..warning(
                item.code,
                what,
                &why,
                &renamed(&item.fix, name, placeholder),
            )
        };
        let is_alike = |it: &Attention| {
            (it.code, &it.what, &it.why, &it.fix)
                == (shared.code, &shared.what, &shared.why, &shared.fix)
        };
        match groups.iter_mut().find(|(other, _)| is_alike(other)) {
            Some((_, items)) if items.iter().any(|it| it.what == item.what) => {}
            Some((_, items)) => items.push(item),
            None => groups.push((shared, vec![item])),
        }
    }
    let entry = |(mut shared, mut items): (Attention, Vec<Attention>)| {
        if items.len() == 1 {
            return items.remove(0);
        }
        let more = items.split_off(items.len().min(NAMED_MAX)).len();
        shared.what +=
            &Vec::from_iter(items.iter().map(|it| it.what.trim_start_matches("node "))).join(", ");
        if more > 0 {
            shared.what += &format!(" and {more} more");
        }
        shared.consequences = items
            .iter()
            .flat_map(|it| it.consequences.clone())
            .collect();
        for offer in items.into_iter().flat_map(|it| it.offers) {
            if !shared.offers.contains(&offer) {
                shared.offers.push(offer);
            }
        }
        shared
    };
    groups.into_iter().map(entry).collect()
}
