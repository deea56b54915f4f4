//! Parameters against what the agents say of themselves.

use super::view::pairs;
use super::{AgentFact, Linter};
use crate::cib::{Pair, SetKind};
use crate::crm::is_secret;
use crate::diag::{Code, Diagnostic, Severity, nearest};
use crate::fence_agents::SBD_PLUGIN;
use crate::metadata::{AgentMetadata, Parameter, ValueKind};
use crate::options;
use crate::stored_secrets::PLACEHOLDER;
use crate::times;
use crate::truth::parse_bool;
use std::collections::BTreeMap;

/// Agents that have a successor.
const OBSOLETE: &[(&str, &str, &str)] = &[
    (
        "ocf:heartbeat:LVM",
        "ocf:heartbeat:LVM-activate",
        "does not prevent a volume group from being active on two nodes",
    ),
    (
        "ocf:heartbeat:clvm",
        "ocf:heartbeat:lvmlockd",
        "clvmd was removed from LVM",
    ),
    (
        "ocf:heartbeat:IPaddr",
        "ocf:heartbeat:IPaddr2",
        "uses ifconfig",
    ),
    (
        "ocf:heartbeat:pingd",
        "ocf:pacemaker:ping",
        "no longer maintained",
    ),
    (
        "ocf:pacemaker:pingd",
        "ocf:pacemaker:ping",
        "no longer maintained",
    ),
    (
        "stonith:external/ssh",
        "stonith:fence_ipmilan",
        "for testing only: cannot power off an unresponsive host",
    ),
    (
        "stonith:ssh",
        "stonith:fence_ipmilan",
        "for testing only: cannot power off an unresponsive host",
    ),
    (
        "stonith:null",
        "stonith:fence_ipmilan",
        "for testing only: always reports success",
    ),
    (
        "stonith:external/null",
        "stonith:fence_ipmilan",
        "for testing only: always reports success",
    ),
];

impl Linter<'_> {
    pub(super) fn agents(&mut self) {
        let mut found = Vec::new();
        for view in &self.views {
            let Some(name) = view.agent() else { continue };
            let id = &view.primitive.id;
            let class_span = self.spans.near(id, "class");
            if let Some((_, successor, reason)) = OBSOLETE.iter().find(|(old, _, _)| *old == name) {
                let diagnostic =
                    Diagnostic::new(Code::ObsoleteAgent, format!("`{name}` is obsolete"))
                        .at(class_span, *reason)
                        .help(format!("use `{successor}`"));
                found.push(diagnostic.about(id.clone()));
            }
            match self.facts.agents.get(&name) {
                // Installing it would not help; `sbd-unsupported` says so.
                Some(AgentFact::Missing) if view.agent_type() == SBD_PLUGIN => {}
                Some(AgentFact::Missing) => {
                    let installed = self
                        .facts
                        .agents
                        .iter()
                        .filter(|(_, fact)| matches!(fact, AgentFact::Known(_)));
                    let near = nearest(&name, installed.map(|(name, _)| name.as_str()));
                    let mut diagnostic = Diagnostic::new(
                        Code::MissingAgent,
                        format!("agent `{name}` is not installed on this host"),
                    )
                    .at(class_span, "agent not found")
                    .because("every start on this host would fail")
                    .about(id.clone());
                    diagnostic = match near {
                        Some(near) => diagnostic.help(format!("did you mean `{near}`?")),
                        None => diagnostic.help(install_help(&name)),
                    };
                    found.push(diagnostic);
                }
                Some(AgentFact::Unreadable(reason)) => {
                    let diagnostic = Diagnostic::new(
                        Code::MissingAgent,
                        format!("cannot read the metadata of `{name}`: {reason}"),
                    )
                    .weighing(Severity::Warning)
                    .at(class_span, "its parameters and timeouts cannot be checked");
                    found.push(diagnostic.about(id.clone()));
                }
                Some(AgentFact::Known(metadata)) => {
                    let first = found.len();
                    let own: Vec<&Pair> = pairs(&view.primitive.sets, SetKind::Instance).collect();
                    let all: Vec<&Pair> = view.parameters().collect();
                    self.parameters(id, view.is_fence_device(), metadata, &own, &mut found);
                    let is_referring = view.primitive.sets.iter().any(|set| set.id_ref.is_some());
                    if !view.is_template && !is_referring {
                        self.required(id, view.is_fence_device(), metadata, &all, &mut found);
                    }
                    self.supported(id, view, metadata, &mut found);
                    // The compiled plugins of cluster-glue mark optional parameters as required, and omit some.
                    let agent = view.agent_type();
                    if view.is_fence_device()
                        && !agent.starts_with("fence_")
                        && !agent.contains('/')
                    {
                        for diagnostic in &mut found[first..] {
                            diagnostic.severity = diagnostic.severity.min(Severity::Warning);
                        }
                    }
                }
                None => {}
            }
        }
        self.found.append(&mut found);
        self.unique_values();
    }

    fn parameters(
        &self,
        id: &str,
        is_device: bool,
        metadata: &AgentMetadata,
        own: &[&Pair],
        found: &mut Vec<Diagnostic>,
    ) {
        // Agents that describe no parameter at all cannot be judged.
        if metadata.parameters.is_empty() {
            return;
        }
        for pair in own.iter().filter(|pair| !pair.name.is_empty()) {
            let pair_id = pair.id.as_deref().unwrap_or("");
            if let Some(parameter) = metadata.parameter(&pair.name) {
                if let Some(objection) = pair
                    .value
                    .as_deref()
                    .filter(|value| *value != PLACEHOLDER)
                    .and_then(|value| objection(parameter, value))
                {
                    let diagnostic = Diagnostic::new(
                        Code::BadParameter,
                        format!("`{}` of `{id}`: {objection}", pair.name),
                    )
                    .at(self.spans.near(pair_id, "value"), "invalid value")
                    .help(format!("{}: {}", pair.name, parameter.short));
                    found.push(diagnostic.about(id));
                }
                continue;
            }
            if (is_device && (options::is_fencing_parameter(&pair.name) || pair.name == "action"))
                || pair.name.starts_with("crmd_")
                || pair.name.starts_with("CRM_meta")
                // The shell library that most agents share takes these.
                || ["trace_ra", "trace_dir", "trace_file"].contains(&pair.name.as_str())
            {
                continue;
            }
            let span = self.spans.get(pair_id, "");
            let mut diagnostic = Diagnostic::new(Code::UnknownParameter, format!("the agent of `{id}` has no parameter `{}`", pair.name))
                .at(span, format!("not a parameter of {}", metadata.name))
                .because("agents ignore unknown parameters, so a misspelled parameter keeps its default value")
                .about(id);
            // What is set already was not meant.
            let is_free = |name: &&str| !own.iter().any(|other| other.name == *name);
            let names = metadata
                .parameters
                .iter()
                .map(|parameter| parameter.name.as_str());
            diagnostic = match nearest(&pair.name, names.filter(is_free)) {
                Some(near) => {
                    let diagnostic = diagnostic.help(format!("did you mean `{near}`?"));
                    match span {
                        Some(span)
                            if self.text.get(span.start..span.start + pair.name.len())
                                == Some(&pair.name) =>
                        {
                            diagnostic.fix(
                                crate::diag::Span::new(span.start, span.start + pair.name.len()),
                                near,
                            )
                        }
                        _ => diagnostic,
                    }
                }
                None => {
                    let names: Vec<&str> = metadata
                        .parameters
                        .iter()
                        .filter(|p| !p.is_deprecated)
                        .map(|p| p.name.as_str())
                        .take(12)
                        .collect();
                    diagnostic.help(format!(
                        "valid parameters: {}{}",
                        names.join(", "),
                        if metadata.parameters.len() > 12 {
                            " ..."
                        } else {
                            ""
                        }
                    ))
                }
            };
            found.push(diagnostic);
        }
    }

    fn required(
        &self,
        id: &str,
        is_device: bool,
        metadata: &AgentMetadata,
        all: &[&Pair],
        found: &mut Vec<Diagnostic>,
    ) {
        for parameter in metadata
            .parameters
            .iter()
            .filter(|parameter| parameter.is_required)
        {
            let has = |name: &str| {
                all.iter()
                    .any(|pair| pair.name == name || pair.id_ref.is_some() && pair.name.is_empty())
            };
            let names = metadata.synonyms(&parameter.name);
            // The cluster passes the action and the target; fence agents apply their own defaults.
            let is_given = |name: &&str| {
                let is_argument = |pair: &&Pair| {
                    pair.name == "pcmk_host_argument" && pair.value.as_deref() == Some(name)
                };
                matches!(*name, "action" | "port" | "plug" | "nodename")
                    || all.iter().any(is_argument)
            };
            let is_fence_agent = is_device && metadata.name.starts_with("fence_");
            let has_default = parameter
                .default
                .as_deref()
                .is_some_and(|it| !it.is_empty());
            let is_supplied = match is_fence_agent {
                true => has_default || names.iter().any(is_given),
                false => is_device && matches!(parameter.name.as_str(), "action" | "port" | "plug"),
            };
            // One finding for a renamed parameter, under its current name.
            let is_superseded = metadata
                .parameters
                .iter()
                .any(|new| new.is_required && new.obsoletes.as_ref() == Some(&parameter.name));
            if names.iter().copied().any(has) || is_supplied || is_superseded {
                continue;
            }
            let diagnostic = Diagnostic::new(
                Code::MissingParameter,
                format!(
                    "`{id}` is missing the required parameter `{}`",
                    parameter.name
                ),
            )
            .at(
                self.spans.get(id, ""),
                format!("required by {}", metadata.name),
            )
            .help(format!("{}: {}", parameter.name, parameter.short));
            found.push(diagnostic.about(id));
        }
    }

    fn supported(
        &self,
        id: &str,
        view: &super::View<'_>,
        metadata: &AgentMetadata,
        found: &mut Vec<Diagnostic>,
    ) {
        if metadata.actions.is_empty() || view.is_fence_device() {
            return;
        }
        for operation in &view.primitive.operations.list {
            let offers = metadata
                .actions
                .iter()
                .any(|action| action.name == operation.name);
            if offers || operation.name == "monitor" {
                continue;
            }
            let names: Vec<&str> = metadata
                .actions
                .iter()
                .map(|action| action.name.as_str())
                .collect();
            let mut diagnostic = Diagnostic::new(
                Code::UnsupportedOperation,
                format!(
                    "the agent of `{id}` does not support the `{}` operation",
                    operation.name
                ),
            )
            .at(
                self.spans.get(&operation.id, ""),
                "would fail as unimplemented",
            );
            if let Some(near) = nearest(&operation.name, names) {
                diagnostic = diagnostic.help(format!("did you mean `{near}`?"));
            }
            found.push(diagnostic.about(id));
        }
    }

    /// Two resources with one value of a parameter that must be unique.
    fn unique_values(&mut self) {
        let mut seen: BTreeMap<(String, String, String), (String, Option<String>)> =
            BTreeMap::new();
        let mut found = Vec::new();
        // In Quorate's own agents, `unique` only marks what a reload cannot change.
        for view in (self.views.iter()).filter(|view| !view.is_template && !view.is_native()) {
            let (Some(name), Some(metadata)) = (view.agent(), self.metadata(view)) else {
                continue;
            };
            // A group of several parameters is unique together; single ones are what happens in practice.
            let alone = metadata.parameters.iter().filter(|parameter| {
                let group = parameter.unique_group.as_ref();
                group.is_some()
                    && metadata
                        .parameters
                        .iter()
                        .filter(|other| other.unique_group.as_ref() == group)
                        .count()
                        == 1
            });
            // Plugins mark every parameter as unique, but devices may share an account.
            let is_account =
                |name: &str| name.contains("user") || name == "login" || is_secret(name);
            for parameter in alone.filter(|it| !(view.is_fence_device() && is_account(&it.name))) {
                let Some(pair) = view.parameter(&parameter.name) else {
                    continue;
                };
                let Some(value) = pair
                    .value
                    .clone()
                    .filter(|value| !value.is_empty() && value != PLACEHOLDER)
                else {
                    continue;
                };
                let key = (name.clone(), parameter.name.clone(), value);
                let id = &view.primitive.id;
                match seen.get(&key) {
                    Some((other, other_pair)) => found.push(
                        Diagnostic::new(
                            Code::BadParameter,
                            format!("`{id}` and `{other}` have the same `{}`", parameter.name),
                        )
                        .at(
                            pair.id.as_deref().and_then(|id| self.spans.get(id, "")),
                            "the agent requires a unique value",
                        )
                        .also(
                            other_pair.as_deref().and_then(|id| self.spans.get(id, "")),
                            "also here",
                        )
                        .because("the two resources would interfere with each other")
                        .about(id.clone()),
                    ),
                    None => {
                        seen.insert(key, (id.clone(), pair.id.clone()));
                    }
                }
            }
        }
        self.found.append(&mut found);
    }
}

/// What is wrong with a value by the agent's own description.
fn objection(parameter: &Parameter, value: &str) -> Option<String> {
    if has_form_of_default(parameter, value) || is_described(parameter, value) {
        return None;
    }
    let expected = match &parameter.kind {
        ValueKind::Integer if value.trim().parse::<i64>().is_err() => "an integer".to_owned(),
        // An agent that calls its cookie a truth value has described it wrongly; nobody means that.
        ValueKind::Boolean
            if parse_bool(value).is_none()
                && !parameter.name.contains("cookie")
                && !parameter.name.contains("passw") =>
        {
            "true or false".to_owned()
        }
        ValueKind::Time if times::milliseconds(value).is_none() => "a duration".to_owned(),
        ValueKind::Select(options)
            if !options.is_empty() && !options.iter().any(|option| option == value) =>
        {
            format!("one of {}", options.join(", "))
        }
        _ => return None,
    };
    Some(format!("`{value}` is not {expected}"))
}

/// A description often names values that the declared type lacks, such as `safe` for a truth value.
fn is_described(parameter: &Parameter, value: &str) -> bool {
    let is_gap = |it: char| it.is_whitespace() || "\"'`,;:()[]|=".contains(it);
    let mut words = parameter
        .long
        .split(is_gap)
        .chain(parameter.short.split(is_gap));
    let is_it =
        |word: &str| word == value || word.split('/').any(|it| it.trim_end_matches('.') == value);
    !value.is_empty() && words.any(is_it)
}

/// Agents often declare a type that their own default does not have, such as an integer with the default `5s`.
fn has_form_of_default(parameter: &Parameter, value: &str) -> bool {
    /// What follows the number that a text starts with, and whether that number has a fraction.
    fn unit(text: &str) -> Option<(&str, bool)> {
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
        let number = &text[..text.len() - unit.len()];
        number.parse::<f64>().ok()?;
        Some((unit, number.contains('.')))
    }
    let Some(default) = parameter.default.as_deref().map(str::trim) else {
        return false;
    };
    let value = value.trim();
    let is_time = |text| times::milliseconds(text).is_some();
    let is_size = |unit: &str| ["K", "M", "G", "T"].contains(&unit);
    match (&parameter.kind, unit(default), unit(value)) {
        _ if value == default => true,
        (ValueKind::Select(_), _, _) => false,
        (ValueKind::Boolean, _, _) if parse_bool(default).is_some() => false,
        (_, Some((usual, may_have_fraction)), Some((given, has_fraction))) => {
            let is_same_kind = usual == given
                || is_size(usual) && is_size(given)
                || !usual.is_empty() && is_time(default) && is_time(value);
            is_same_kind && (may_have_fraction || !has_fraction)
        }
        _ => {
            parse_bool(default).is_some() && unit(default).is_none() && parse_bool(value).is_some()
        }
    }
}

/// How to get an agent.
fn install_help(name: &str) -> String {
    let package = match name {
        name if name.starts_with("stonith:fence_") => "fence-agents",
        name if name.starts_with("stonith:") => "cluster-glue",
        name if name.starts_with("ocf:heartbeat:") => "resource-agents",
        name if name.starts_with("ocf:pacemaker:") => "pacemaker-resource-agents",
        name if name.starts_with("ocf:rabbitmq:") => "rabbitmq-server",
        name if name.starts_with("systemd:") => "the package of the service",
        _ => "the package that provides it",
    };
    format!("install {package} on every node, or correct the name")
}
