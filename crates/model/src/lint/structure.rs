//! How resources and constraints are put together.

use super::Linter;
use super::view::pairs;
use crate::cib::{CloneChild, CloneResource, Constraint, Resource, SetKind};
use crate::diag::{Code, Diagnostic, Severity};
use crate::metadata::AgentMetadata;
use crate::truth::parse_bool;
use std::collections::BTreeMap;

/// Agents that only write down what they are notified of.
const DEAF: [&str; 4] = ["sg_persist", "mpathpersist", "Stateful", "kamailio"];

impl Linter<'_> {
    pub(super) fn structure(&mut self) {
        self.constraints_on_members();
        self.stickiness();
        let clones: Vec<&CloneResource> = self
            .configuration
            .resources
            .iter()
            .filter_map(|resource| match resource {
                Resource::Clone(clone) => Some(clone),
                _ => None,
            })
            .collect();
        for clone in clones {
            self.clone_counts(clone);
            for pair in clone.sets.iter().flat_map(|set| &set.pairs) {
                self.renamed(pair, &clone.id);
            }
        }
        self.unheard_notifications();
        self.cluster_monitor();
    }

    /// Agents whose instances have to hear of each other.
    fn unheard_notifications(&mut self) {
        let mut found = Vec::new();
        for view in &self.views {
            let Some(clone) = view.clone else { continue };
            let agent = view.agent_type();
            let joins_brokers = matches!(agent, "rabbitmq-server-ha" | "rabbitmq-cluster");
            let has_action = |metadata: &AgentMetadata| {
                let mut actions = metadata.actions.iter();
                !DEAF.contains(&agent) && actions.any(|action| action.name == "notify")
            };
            let reacts = joins_brokers
                || view.is_promotable() && self.metadata(view).is_some_and(has_action);
            if !reacts || view.meta("notify").and_then(parse_bool) == Some(true) {
                continue;
            }
            let cause = if joins_brokers {
                "brokers rely on start, promote and stop notifications to join the cluster and to remove members"
            } else {
                "the agent has a `notify` action that is never called"
            };
            found.push(
                Diagnostic::new(
                    Code::NotNotified,
                    format!("the instances of `{}` receive no notifications", clone.id),
                )
                .at(self.spans.get(&clone.id, ""), "notify=true is missing")
                .because(cause)
                .help("add `meta notify=true`")
                .about(clone.id.clone()),
            );
        }
        self.found.append(&mut found);
    }

    fn constraints_on_members(&mut self) {
        let mut inside: BTreeMap<&str, &str> = BTreeMap::new();
        for resource in &self.configuration.resources {
            match resource {
                Resource::Group(group) => {
                    inside.extend(
                        group
                            .members
                            .iter()
                            .map(|member| (member.id.as_str(), group.id.as_str())),
                    );
                }
                Resource::Clone(clone) => match &clone.child {
                    CloneChild::Primitive(primitive) => {
                        inside.insert(&primitive.id, &clone.id);
                    }
                    CloneChild::Group(group) => {
                        inside.insert(&group.id, &clone.id);
                        inside.extend(
                            group
                                .members
                                .iter()
                                .map(|member| (member.id.as_str(), clone.id.as_str())),
                        );
                    }
                },
                _ => {}
            }
        }
        let mut found = Vec::new();
        for constraint in &self.configuration.constraints {
            let (id, names) = match constraint {
                Constraint::Location(c) => (&c.id, vec![c.resource.as_deref()]),
                Constraint::Colocation(c) => {
                    (&c.id, vec![c.resource.as_deref(), c.with.as_deref()])
                }
                Constraint::Order(c) => (&c.id, vec![c.first.as_deref(), c.then.as_deref()]),
                Constraint::Ticket(c) => (&c.id, vec![c.resource.as_deref()]),
            };
            for name in names.into_iter().flatten() {
                if let Some(owner) = inside.get(name) {
                    let diagnostic = Diagnostic::new(
                        Code::ConstraintOnMember,
                        format!("`{id}` refers to `{name}`, which is a member of `{owner}`"),
                    )
                    .at(
                        self.spans.near(id, &format!("ref:{name}")),
                        "constraints usually refer to the whole group or clone",
                    )
                    .help(format!("refer to `{owner}` instead"));
                    found.push(diagnostic.about(id.clone()));
                }
            }
        }
        self.found.append(&mut found);
    }

    fn stickiness(&mut self) {
        if self.members().len() < 2 {
            return;
        }
        let defaults = self
            .configuration
            .resource_defaults
            .iter()
            .flat_map(|set| &set.pairs);
        if defaults
            .clone()
            .any(|pair| pair.name == "resource-stickiness")
        {
            return;
        }
        let loose: Vec<&str> = self
            .views
            .iter()
            .filter(|view| {
                !view.is_fence_device()
                    && !view.is_template
                    && view.meta("resource-stickiness").is_none()
            })
            .map(|view| {
                view.group
                    .map_or(view.primitive.id.as_str(), |group| group.id.as_str())
            })
            .collect();
        let Some(first) = loose.first() else { return };
        let mut diagnostic = Diagnostic::new(
            Code::NoStickiness,
            format!("`{first}` has no resource-stickiness"),
        )
        .because("it may move back when a repaired node rejoins, which causes a second outage")
        .help("add `rsc_defaults resource-stickiness=100`");
        if self.document.is_some() {
            diagnostic = diagnostic.fix(
                self.end_of_text(),
                self.addition("rsc_defaults resource-stickiness=100"),
            );
        }
        self.push(diagnostic);
    }

    fn clone_counts(&mut self, clone: &CloneResource) {
        let mut names = vec![clone.id.as_str()];
        if let CloneChild::Primitive(child) = &clone.child {
            names.push(&child.id);
        }
        let nodes = self.places(&names).len();
        let number = |name: &str| {
            let pair = pairs(&clone.sets, SetKind::Meta).find(|pair| pair.name == name)?;
            Some((
                pair.value.as_deref()?.parse::<usize>().ok()?,
                pair.id.clone(),
            ))
        };
        let per_node = number("clone-node-max").map_or(1, |(count, _)| count);
        if nodes > 0
            && let Some((count, id)) =
                number("clone-max").filter(|(count, _)| *count > nodes * per_node)
        {
            let diagnostic = Diagnostic::new(
                Code::CloneBeyondNodes,
                format!(
                    "`{}` requests {count} instances, but {nodes} nodes can run only {}",
                    clone.id,
                    nodes * per_node
                ),
            )
            .at(
                id.as_deref().and_then(|id| self.spans.get(id, "")),
                "some instances never run",
            )
            .because("agents receive this value as the number of instances")
            .help(format!(
                "set clone-max={}, or remove it: the default is one instance per node",
                nodes * per_node
            ));
            self.push(diagnostic.about(clone.id.clone()));
        }
        if nodes == 0 {
            self.beyond_addresses(clone, number("clone-max"));
        }
        let most = number("clone-max")
            .map(|(count, _)| count)
            .or((nodes > 0).then_some(nodes * per_node));
        let promoted = number("promoted-max").or_else(|| number("master-max"));
        if let (Some(most), Some((promoted, id))) = (most, promoted)
            && promoted > most
        {
            let diagnostic = Diagnostic::new(
                Code::CloneBeyondNodes,
                format!("`{}` promotes {promoted} of {most} instances", clone.id),
            )
            .at(
                id.as_deref().and_then(|id| self.spans.get(id, "")),
                "more than the number of instances",
            )
            .because("agents receive this value as the number of promoted instances")
            .help(format!("promoted-max={most}"));
            self.push(diagnostic.about(clone.id.clone()));
        }
    }

    /// Where no node is named, the addresses of a database say how many servers there are.
    fn beyond_addresses(&mut self, clone: &CloneResource, wanted: Option<(usize, Option<String>)>) {
        let CloneChild::Primitive(child) = &clone.child else {
            return;
        };
        let Some((wanted, id)) = wanted.filter(|_| child.agent.as_deref() != Some("galera")) else {
            return;
        };
        let servers = self.database_servers();
        if servers == 0 || wanted <= servers {
            return;
        }
        let diagnostic = Diagnostic::new(
            Code::CloneBeyondNodes,
            format!(
                "`{}` requests {wanted} instances, but the database lists {servers} servers",
                clone.id
            ),
        )
        .at(
            id.as_deref().and_then(|id| self.spans.get(id, "")),
            format!("{wanted} instances"),
        )
        .because("an extra instance runs on any available node, such as the witness, or never starts")
        .help(format!("set clone-max={servers} or remove it, and ban the clone from the witness with a location constraint"));
        self.push(diagnostic.about(clone.id.clone()));
    }

    /// The external agent of ClusterMon must be a program.
    fn cluster_monitor(&mut self) {
        let mut found = Vec::new();
        for view in self
            .views
            .iter()
            .filter(|view| view.agent_type() == "ClusterMon")
        {
            let Some(pair) = view.parameter("extra_options") else {
                continue;
            };
            let words: Vec<&str> = pair
                .value
                .as_deref()
                .unwrap_or("")
                .split_whitespace()
                .collect();
            let program = words
                .windows(2)
                .find(|two| matches!(two[0], "-E" | "--external-agent"))
                .map(|two| two[1]);
            if let Some(program) = program.filter(|program| program.ends_with('/')) {
                let diagnostic = Diagnostic::new(
                    Code::MissingFile,
                    format!("external agent `{program}` is a directory"),
                )
                .at(
                    pair.id
                        .as_deref()
                        .and_then(|id| self.spans.near(id, "value")),
                    "expected a program after -E",
                )
                .because("the file name is missing, so no program would be called")
                .help("specify the program, and install it on every node");
                found.push(diagnostic.about(view.primitive.id.clone()));
            }
            if program.is_some() {
                let diagnostic = Diagnostic::new(
                    Code::ObsoleteAgent,
                    format!("`{}` calls a program for every event", view.primitive.id),
                )
                .weighing(Severity::Note)
                .at(
                    self.spans.near(&view.primitive.id, "class"),
                    "an alert does this without a resource",
                )
                .because("a resource reports events only where and while it runs; an alert is called on every node")
                .help("use `alert NAME /path/to/program`");
                found.push(diagnostic.about(view.primitive.id.clone()));
            }
            if view.clone.is_none() {
                let diagnostic = Diagnostic::new(
                    Code::NoMonitor,
                    format!("`{}` reports from one node only", view.primitive.id),
                )
                .weighing(Severity::Note)
                .at(self.spans.get(&view.primitive.id, ""), "not cloned")
                .help("clone it if its program must run on every node");
                found.push(diagnostic.about(view.primitive.id.clone()));
            }
        }
        self.found.append(&mut found);
    }
}
