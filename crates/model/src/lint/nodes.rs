//! Names of nodes in constraints, rules, fencing levels.

use super::Linter;
use super::view::View;
use crate::cib::{Constraint, Rule, RulePart};
use crate::diag::{Code, Diagnostic, Severity, Span, nearest};
use crate::remote::{self, Connection};
use std::collections::BTreeSet;

impl<'a> Linter<'a> {
    pub(super) fn nodes(&mut self) {
        self.connections();
        if self.configuration.nodes.is_empty() && self.facts.members.is_empty() {
            return;
        }
        let mut uses: Vec<(String, String, Option<Span>)> = Vec::new();
        for constraint in &self.configuration.constraints {
            let Constraint::Location(location) = constraint else {
                continue;
            };
            if let Some(node) = &location.node {
                uses.push((
                    location.id.clone(),
                    node.clone(),
                    self.spans.near(&location.id, "node"),
                ));
            }
            for rule in &location.rules {
                self.rule_nodes(&location.id, rule, &mut uses);
            }
        }
        for level in &self.configuration.fencing_levels {
            if let Some(node) = &level.target {
                let span = self.spans.get("fencing_topology", &format!("node:{node}"));
                uses.push(("fencing_topology".to_owned(), node.clone(), span));
            }
        }
        uses.dedup();
        let guests = self.guests();
        uses.retain(|(_, node, _)| !guests.contains(node.as_str()));
        for (owner, node, span) in uses {
            self.node_use(&owner, &node, span);
        }
        self.node_placeholders();
        self.strangers();
    }

    /// What Pacemaker reaches through another daemon.
    fn connections(&mut self) {
        const JOIN: &str = "run `quorate join --no-vote` on that machine to make it a non-voting member that runs resources";
        for connection in remote::connections(self.configuration) {
            let (id, what, help) = match connection {
                Connection::Remote(id) => {
                    let what = format!("`{id}` defines a remote node");
                    (id, what, format!("remove it; {JOIN}"))
                }
                Connection::Guest(id, guest) => {
                    let what = format!("`{id}` defines the guest node `{guest}`");
                    (id, what, format!("remove `remote-node`; {JOIN}"))
                }
                Connection::Bundle(id) => {
                    let what = format!("`{id}` runs a resource inside containers");
                    let help = "remove the primitive and let the containers start the service, or \
                                run the resource directly on the nodes";
                    (id, what, help.to_owned())
                }
            };
            let diagnostic = Diagnostic::new(Code::NoConnection, what)
                .at(self.spans.get(&id, ""), "not supported")
                .because("this requires Pacemaker Remote, which Quorate does not support")
                .help(help)
                .about(id);
            self.push(diagnostic);
        }
    }

    /// Nodes of the text that the running cluster does not have: a file for other machines, or a name misspelt.
    fn strangers(&mut self) {
        let joined: Vec<&str> = self.facts.members.iter().map(|m| m.name.as_str()).collect();
        if joined.is_empty() {
            return;
        }
        let named: Vec<String> = self.members().into_iter().map(str::to_owned).collect();
        for name in named {
            if joined.iter().any(|other| other.eq_ignore_ascii_case(&name)) {
                continue;
            }
            let help = match nearest(&name, joined.iter().copied()) {
                Some(near) => format!("did you mean `{near}`?"),
                None => format!(
                    "the members are {}; use one of these names, or join `{name}` to the cluster",
                    joined.join(", ")
                ),
            };
            let diagnostic = Diagnostic::new(
                Code::NoMember,
                format!("`{name}` is not a member of this cluster"),
            )
            .at(
                self.spans.get(&format!("node:{name}"), ""),
                "no node has joined with this name",
            )
            .because(
                "no resource will run there, and its fence devices protect none of the members",
            )
            .help(help)
            .about(name);
            self.push(diagnostic);
        }
    }

    fn rule_nodes(&self, owner: &str, rule: &Rule, uses: &mut Vec<(String, String, Option<Span>)>) {
        for part in &rule.parts {
            match part {
                RulePart::Rule(inner) => self.rule_nodes(owner, inner, uses),
                RulePart::Expression {
                    id,
                    attribute,
                    operation,
                    value: Some(value),
                    ..
                } if attribute == "#uname" && matches!(operation.as_str(), "eq" | "ne") => {
                    uses.push((
                        owner.to_owned(),
                        value.clone(),
                        self.spans.near(id, "value"),
                    ));
                }
                _ => {}
            }
        }
    }

    fn node_use(&mut self, owner: &str, node: &str, span: Option<Span>) {
        let names: Vec<&str> = self
            .configuration
            .nodes
            .iter()
            .map(|node| node.uname.as_str())
            .chain(self.facts.members.iter().map(|member| member.name.as_str()))
            .collect();
        if names.contains(&node) || self.is_in_bundle(node) {
            return;
        }
        let text = span.and_then(|span| self.text.get(span.start..span.end));
        let fixable = span.filter(|_| text == Some(node));
        if let Some(meant) = names.iter().find(|name| name.eq_ignore_ascii_case(node)) {
            let defined = self.spans.get(&format!("node:{meant}"), "");
            let mut diagnostic = Diagnostic::new(
                Code::NodeCase,
                format!("node `{node}` is spelled `{meant}` elsewhere"),
            )
            .at(span, format!("referenced by `{owner}`"))
            .also(defined, "defined here")
            .because("Quorate ignores case in node names, but other tools and scripts do not")
            .help(format!("write `{meant}`"))
            .about(owner);
            if let Some(span) = fixable {
                diagnostic = diagnostic.fix(span, *meant);
            }
            return self.push(diagnostic);
        }
        let mut diagnostic = Diagnostic::new(Code::UnknownNode, format!("unknown node `{node}`"))
            .at(span, format!("referenced by `{owner}`"))
            .because(format!("`{owner}` would never apply"))
            .about(owner);
        diagnostic = match nearest(node, names.iter().copied()) {
            Some(near) => diagnostic.help(format!("did you mean `{near}`?")),
            None => diagnostic.help(format!(
                "the nodes are {}; add `node {node}` or correct the name",
                names.join(", ")
            )),
        };
        self.push(diagnostic);
    }

    /// Guests and remote nodes are resources: a `remote-node` meta attribute, or an agent `ocf:pacemaker:remote`.
    fn guests(&self) -> BTreeSet<&'a str> {
        let own = |view: &View<'a>| {
            let remote = view.agent_type() == "remote";
            let remote = remote.then_some(view.primitive.id.as_str());
            [view.meta("remote-node"), remote]
        };
        self.views.iter().flat_map(own).flatten().collect()
    }

    /// A bundle's guests begin with its name.
    fn is_in_bundle(&self, node: &str) -> bool {
        let resources = self.configuration.resources.iter();
        let mut bundles = resources.filter_map(|resource| match resource {
            crate::cib::Resource::Bundle(bundle) => Some(&bundle.id),
            _ => None,
        });
        bundles.any(|id| node.starts_with(id))
    }

    /// `SERVER1` is what documentation calls a machine.
    fn node_placeholders(&mut self) {
        for node in &self.configuration.nodes {
            let stem = node
                .uname
                .trim_end_matches(|c: char| c.is_ascii_digit() || c == '_');
            let is_placeholder = matches!(
                stem,
                "SERVER" | "NODE" | "HOST" | "HOSTNAME" | "SERVER_NAME" | "NODE_NAME"
            );
            if is_placeholder {
                let diagnostic = Diagnostic::new(
                    Code::Placeholder,
                    format!("node name `{}` looks like a placeholder", node.uname),
                )
                .weighing(Severity::Warning)
                .at(
                    self.spans.get(&format!("node:{}", node.uname), ""),
                    "may not be a real host name",
                )
                .because("a node name must match the output of `uname -n` on that node")
                .help("use the real host name, or ignore this warning if the name is correct")
                .about(node.uname.clone());
                self.found.push(diagnostic);
            }
        }
    }
}
