//! Databases under the galera agent: their names, their number, their third vote.

use std::collections::BTreeMap;

use super::Linter;
use super::view::{View, pairs};
use crate::cib::{Pair, SetKind};
use crate::diag::{Code, Diagnostic, Severity};
use crate::metadata::is_true;
use crate::services::refused_timers;

/// The servers that a `gcomm://` address names.
pub(super) fn servers(address: &str) -> Vec<&str> {
    let list = address.trim_start_matches("gcomm://").split('?').next();
    list.unwrap_or("")
        .split(',')
        .map(str::trim)
        .filter(|server| !server.is_empty())
        .collect()
}

impl Linter<'_> {
    pub(super) fn databases(&mut self) {
        let mut found = Vec::new();
        for view in self
            .views
            .iter()
            .filter(|view| view.agent_type() == "galera")
        {
            if let Some(address) = view.parameter("wsrep_cluster_address") {
                let value = address.value.as_deref().unwrap_or("");
                let servers = servers(value);
                found.extend(self.no_address(view, address, value, &servers));
                found.extend(self.one_copy_each(view, address, &servers));
                found.extend(self.third_vote(view, address, &servers));
                found.extend(self.names(view, address, &servers));
            }
            found.extend(self.promoted_role(view));
            found.extend(self.promotes_too_few(view));
            found.extend(self.made_by_accident(view));
        }
        for view in self
            .views
            .iter()
            .filter(|view| view.agent_type() == "garbd")
        {
            let options = view.parameter("options");
            let refused = options.and_then(|pair| {
                let refused = refused_timers(pair.value.as_deref()?.trim_matches(['\'', '"']))?;
                Some(refused.at(
                    self.value_span(pair),
                    "the arbitrator does not start with these",
                ))
            });
            found.extend(refused.map(|refused| refused.about(view.primitive.id.clone())));
        }
        self.found.append(&mut found);
    }

    fn no_address(
        &self,
        view: &View<'_>,
        address: &Pair,
        value: &str,
        servers: &[&str],
    ) -> Option<Diagnostic> {
        let (what, cause) = match servers {
            [] => (
                "names no server",
                "The agent looks for its own node in this list, and refuses every start where it is not there.",
            ),
            _ if !value.starts_with("gcomm://") => (
                "does not begin with gcomm://",
                "The server gets it as it stands, takes it for a kind of cluster that it does not know, and ends.",
            ),
            _ => return None,
        };
        let id = &view.primitive.id;
        Some(
            Diagnostic::new(
                Code::GaleraSetting,
                format!("wsrep_cluster_address of `{id}` {what}"),
            )
            .at(self.value_span(address), "no database starts with it")
            .because(cause)
            .help("wsrep_cluster_address=\"gcomm://HOST,HOST\": all servers; the bootstrap is the agent's")
            .about(id.clone()),
        )
    }

    /// The agent waits for every server of its list before it bootstraps.
    fn one_copy_each(
        &self,
        view: &View<'_>,
        address: &Pair,
        servers: &[&str],
    ) -> Option<Diagnostic> {
        let clone = view.clone?;
        let asked = pairs(&clone.sets, SetKind::Meta).find(|pair| pair.name == "clone-max")?;
        let wanted: usize = asked.value.as_deref()?.parse().ok()?;
        let count = servers.len();
        if count == 0 || wanted == count {
            return None;
        }
        let diagnostic = Diagnostic::new(
            Code::CloneBeyondNodes,
            format!(
                "`{}` asks for {wanted} instances, wsrep_cluster_address names {count}",
                clone.id
            ),
        );
        let place = asked.id.as_deref().and_then(|id| self.spans.get(id, ""));
        Some(
            diagnostic
                .at(place, format!("{wanted} instances"))
                .also(self.value_span(address), format!("{count} addresses"))
                .because(match wanted > count {
                    true => "an instance on a node outside the list cannot join, and blocks the promotion of the others",
                    false => "after a loss of everything the agent waits until each server of the list has told what it has: one that \
                              runs no instance never will",
                })
                .help(format!("clone-max={count} promoted-max={count}; a tiebreaker runs garbd, not a database"))
                .about(clone.id.clone()),
        )
    }

    fn third_vote(&self, view: &View<'_>, address: &Pair, servers: &[&str]) -> Option<Diagnostic> {
        let has_arbitrator = self.views.iter().any(|view| view.agent_type() == "garbd");
        let id = &view.primitive.id;
        (servers.len() == 2 && !has_arbitrator).then(|| {
            Diagnostic::new(
                Code::QuorumUndecided,
                format!("two databases in `{id}`: losing one leaves no majority"),
            )
            .weighing(Severity::Note)
            .at(self.value_span(address), "two addresses")
            .because("Galera's own quorum makes the survivor refuse queries (error 1047)")
            .help("run garbd on a third host")
            .about(id.clone())
        })
    }

    /// The agent compares names word by word: those of the address list with the nodes', or with what the map makes
    /// of them.
    fn names(&self, view: &View<'_>, address: &Pair, servers: &[&str]) -> Vec<Diagnostic> {
        let nodes = self.members();
        let id = &view.primitive.id;
        let map_pair = view.parameter("cluster_host_map");
        let map: BTreeMap<&str, &str> = map_pair
            .and_then(|pair| pair.value.as_deref())
            .unwrap_or("")
            .split(';')
            .filter_map(|entry| entry.split_once(':'))
            .map(|(node, name)| (node.trim(), name.trim()))
            .collect();
        let mut found = Vec::new();
        if let Some(pair) = map_pair {
            let place = self.value_span(pair);
            let entries = pair.value.as_deref().unwrap_or("").split(';');
            let broken = entries
                .map(str::trim)
                .find(|entry| !entry.is_empty() && !entry.contains(':'));
            if let Some(broken) = broken {
                found.push(
                    Diagnostic::new(
                        Code::BadParameter,
                        format!(
                            "`cluster_host_map` of `{id}` has an entry without a colon: {broken}"
                        ),
                    )
                    .at(place, "maps nothing")
                    .because("the agent finds no name for that node, and its database never starts")
                    .help("write NODE:SERVER for each node, divided by semicolons")
                    .about(id.clone()),
                );
            }
            let unknown = map.keys().filter(|node| !nodes.contains(node));
            if let Some(unknown) = listed(unknown).filter(|_| !nodes.is_empty()) {
                found.push(
                    Diagnostic::new(Code::GaleraMembers, format!("`cluster_host_map` of `{id}` maps nodes that the cluster does not have: {unknown}"))
                        .at(place, format!("the nodes are {}", nodes.join(", ")))
                        .because("where there is a map the agent asks nothing else: the node that was meant has no name, and its database never starts")
                        .help("write NODE:SERVER for each node, divided by semicolons")
                        .about(id.clone()),
                );
            }
            let missing = map.values().filter(|name| !servers.contains(name));
            if let Some(missing) = listed(missing).filter(|_| !servers.is_empty()) {
                found.push(
                    Diagnostic::new(Code::BadParameter, format!("`cluster_host_map` of `{id}` maps to names that wsrep_cluster_address does not have: {missing}"))
                        .at(place, format!("the addresses are {}", servers.join(", ")))
                        .because("the agent looks for the mapped name in the address list: no instance starts, and no node can bootstrap")
                        .help("write the same names in both, or leave the map out where nodes and addresses have one name")
                        .about(id.clone()),
                );
            }
        }
        // Whom a map leaves out has no name for the agent, not its own one.
        let name_of = |node| match map.is_empty() {
            true => Some(node),
            false => map.get(node),
        };
        let is_known =
            |server: &&&str| nodes.iter().filter_map(name_of).any(|name| name == *server);
        let strangers = servers.iter().filter(|server| !is_known(server));
        // Where the map is wrong that has been said.
        if let Some(strangers) = listed(strangers).filter(|_| !nodes.is_empty() && found.is_empty())
        {
            found.push(
                Diagnostic::new(Code::GaleraMembers, format!("`{id}` has servers that no node stands for: {strangers}"))
                    .at(self.value_span(address), format!("the nodes are {}", nodes.join(", ")))
                    .because(if map.is_empty() {
                        "after a loss of everything the agent waits until each server of this list has told what it has: this one never will"
                    } else {
                        "where there is a map the agent asks nothing else: for these it finds no node, and no database is ever the first"
                    })
                    .help("name the nodes, or say which is which: cluster_host_map=\"NODE:SERVER;NODE:SERVER\"")
                    .about(id.clone()),
            );
        }
        found
    }

    fn promoted_role(&self, view: &View<'_>) -> Option<Diagnostic> {
        let clone = view.clone?;
        let role = pairs(&clone.sets, SetKind::Meta).find(|pair| pair.name == "target-role")?;
        let word = role.value.as_deref().map(str::to_ascii_lowercase);
        matches!(word.as_deref(), Some("master" | "promoted")).then(|| {
            Diagnostic::new(
                Code::PromotedRole,
                format!(
                    "target-role of `{}` breaks the galera agent under Pacemaker",
                    clone.id
                ),
            )
            .at(role.id.as_deref().and_then(|id| self.spans.get(id, "")), "set to a promoted role")
            .because("crm_mon shows the word there beside each instance; the agent takes it for a database that runs, and none is ever bootstrapped (Quorate's status does not have it)")
            .help("leave target-role out, or write Started")
            .about(clone.id.clone())
        })
    }

    /// An instance that is only started runs no database.
    fn promotes_too_few(&self, view: &View<'_>) -> Option<Diagnostic> {
        let clone = view.clone?;
        let address = view.parameter("wsrep_cluster_address")?;
        let wanted = servers(address.value.as_deref().unwrap_or("")).len();
        let number = pairs(&clone.sets, SetKind::Meta)
            .find(|pair| matches!(pair.name.as_str(), "promoted-max" | "master-max"));
        let promoted = match number {
            _ if !view.is_promotable() => 0,
            Some(number) => number.value.as_deref()?.parse().ok()?,
            None => 1,
        };
        let place = number.and_then(|pair| self.spans.get(pair.id.as_deref()?, ""));
        (promoted < wanted).then(|| {
            Diagnostic::new(
                Code::TooFewPromoted,
                format!("`{}` runs {promoted} of {wanted} databases", clone.id),
            )
            .at(
                place.or_else(|| self.spans.get(&clone.id, "")),
                "so many are promoted",
            )
            .because("the agent starts its database when it is promoted, not before")
            .help(format!("meta promotable=true promoted-max={wanted}"))
            .about(clone.id.clone())
        })
    }

    fn made_by_accident(&self, view: &View<'_>) -> Option<Diagnostic> {
        let pair = view.parameter("enable_creation")?;
        let id = &view.primitive.id;
        (pair.value.as_deref().and_then(is_true) == Some(true)).then(|| {
            Diagnostic::new(
                Code::EmptyDatabase,
                format!("`{id}` makes an empty database where it finds none"),
            )
            .at(self.value_span(pair), "also when a disk was not mounted")
            .because(
                "an empty data directory then looks like a new member, or begins a new cluster",
            )
            .help("leave enable_creation out once the cluster has been set up")
            .about(id.clone())
        })
    }
}

/// Names in a row; nothing where there are none.
fn listed<'a>(names: impl Iterator<Item = &'a &'a str>) -> Option<String> {
    let names: Vec<&str> = names.copied().collect();
    (!names.is_empty()).then(|| names.join(", "))
}
