//! Databases under the galera agent: their names, their number, their third vote.

use std::collections::BTreeMap;

use super::Linter;
use super::view::{View, pairs};
use crate::cib::{Pair, SetKind};
use crate::diag::{Code, Diagnostic, Severity};
use crate::services::refused_timers;
use crate::truth::parse_bool;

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
            .filter(|view| view.agent_type() == "galera" && !view.is_native())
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
                    "the arbitrator does not start with these options",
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
                "lists no servers",
                "the agent refuses to start on a node that is not in this list",
            ),
            _ if !value.starts_with("gcomm://") => (
                "does not start with gcomm://",
                "the server receives the value unchanged, does not recognize the backend, and exits",
            ),
            _ => return None,
        };
        let id = &view.primitive.id;
        Some(
            Diagnostic::new(
                Code::GaleraSetting,
                format!("wsrep_cluster_address of `{id}` {what}"),
            )
            .at(self.value_span(address), "no database can start with this value")
            .because(cause)
            .help("list all servers: wsrep_cluster_address=\"gcomm://HOST,HOST\"; the agent performs the bootstrap")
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
                "`{}` requests {wanted} instances, but wsrep_cluster_address lists {count} servers",
                clone.id
            ),
        );
        let place = asked.id.as_deref().and_then(|id| self.spans.get(id, ""));
        Some(
            diagnostic
                .at(place, format!("{wanted} instances"))
                .also(self.value_span(address), format!("{count} addresses"))
                .because(match wanted > count {
                    true => "an instance on an unlisted node cannot join, and blocks the promotion of the others",
                    false => "after a full outage, the agent waits for every listed server to \
                              report its last commit; a server without an instance never does",
                })
                .help(format!("set clone-max={count} promoted-max={count}; a witness runs garbd, not a database"))
                .about(clone.id.clone()),
        )
    }

    fn third_vote(&self, view: &View<'_>, address: &Pair, servers: &[&str]) -> Option<Diagnostic> {
        let has_arbitrator = self.views.iter().any(|view| view.agent_type() == "garbd");
        let id = &view.primitive.id;
        (servers.len() == 2 && !has_arbitrator).then(|| {
            Diagnostic::new(
                Code::QuorumUndecided,
                format!("`{id}` has only two databases and loses its majority if one fails"),
            )
            .weighing(Severity::Note)
            .at(self.value_span(address), "two addresses")
            .because("without Galera quorum, the surviving server rejects queries (error 1047)")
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
                    .at(place, "invalid entry")
                    .because(
                        "the agent cannot map that node to a server, so its database never starts",
                    )
                    .help("write NODE:SERVER for each node, separated by semicolons")
                    .about(id.clone()),
                );
            }
            let unknown = map.keys().filter(|node| !nodes.contains(node));
            if let Some(unknown) = listed(unknown).filter(|_| !nodes.is_empty()) {
                found.push(
                    Diagnostic::new(Code::GaleraMembers, format!("`cluster_host_map` of `{id}` contains unknown nodes: {unknown}"))
                        .at(place, format!("the nodes are {}", nodes.join(", ")))
                        .because("the agent uses only the map, so the database on an unmapped node never starts")
                        .help("write NODE:SERVER for each node, separated by semicolons")
                        .about(id.clone()),
                );
            }
            let missing = map.values().filter(|name| !servers.contains(name));
            if let Some(missing) = listed(missing).filter(|_| !servers.is_empty()) {
                found.push(
                    Diagnostic::new(Code::BadParameter, format!("`cluster_host_map` of `{id}` maps to servers that are not in wsrep_cluster_address: {missing}"))
                        .at(place, format!("the addresses are {}", servers.join(", ")))
                        .because("the agent requires the mapped name in the address list; otherwise no instance starts and no node can bootstrap")
                        .help("use the same names in both, or remove the map if node names and addresses are identical")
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
                Diagnostic::new(Code::GaleraMembers, format!("`{id}` lists servers that match no node: {strangers}"))
                    .at(self.value_span(address), format!("the nodes are {}", nodes.join(", ")))
                    .because(if map.is_empty() {
                        "after a full outage, the agent waits for every listed server to report its last commit; these servers never will"
                    } else {
                        "the agent uses only the map and finds no node for these servers, so the database is never bootstrapped"
                    })
                    .help("use the node names, or map them: cluster_host_map=\"NODE:SERVER;NODE:SERVER\"")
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
            .because("Pacemaker's crm_mon prints this role next to each instance, so the agent assumes that a database is running and never bootstraps; Quorate's output is not affected")
            .help("remove target-role, or set it to Started")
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
                format!("`{}` runs only {promoted} of {wanted} databases", clone.id),
            )
            .at(
                place.or_else(|| self.spans.get(&clone.id, "")),
                "too few instances are promoted",
            )
            .because("the agent starts the database only on promoted instances")
            .help(format!("set `meta promotable=true promoted-max={wanted}`"))
            .about(clone.id.clone())
        })
    }

    fn made_by_accident(&self, view: &View<'_>) -> Option<Diagnostic> {
        let pair = view.parameter("enable_creation")?;
        let id = &view.primitive.id;
        (pair.value.as_deref().and_then(parse_bool) == Some(true)).then(|| {
            Diagnostic::new(
                Code::EmptyDatabase,
                format!("`{id}` creates an empty database if it finds none"),
            )
            .at(self.value_span(pair), "also applies when the disk is not mounted")
            .because(
                "a server with an empty data directory then joins as a new member, or bootstraps a new cluster",
            )
            .help("remove enable_creation after the initial setup")
            .about(id.clone())
        })
    }
}

/// Names in a row; nothing where there are none.
fn listed<'a>(names: impl Iterator<Item = &'a &'a str>) -> Option<String> {
    let names: Vec<&str> = names.copied().collect();
    (!names.is_empty()).then(|| names.join(", "))
}
