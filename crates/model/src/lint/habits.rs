//! Habits that are known to hurt: instances that are missing, failures nobody counts, moves left behind.

use super::Linter;
use super::view::pairs;
use crate::cib::{Constraint, Pair, SetKind};
use crate::diag::{Code, Diagnostic, Severity, Span, nearest};
use crate::times;
use crate::truth::parse_bool;

/// Agents whose place is every node: they measure it, or serve what is asked on each.
const ON_EVERY_NODE: &[(&str, &str)] = &[
    ("ping", "it tests the connectivity of the local node only"),
    ("pingd", "it tests the connectivity of the local node only"),
    ("ethmonitor", "it monitors a link of the local node only"),
    ("SysInfo", "it reports on the local node only"),
    ("HealthCPU", "it monitors the local node only"),
    ("HealthIOWait", "it monitors the local node only"),
    (
        "HealthSMART",
        "it monitors the disks of the local node only",
    ),
    ("NodeUtilization", "it reports on the local node only"),
    ("controld", "the lock manager is required on every node"),
    ("lvmlockd", "the lock manager is required on every node"),
    ("clvm", "the lock manager is required on every node"),
    ("o2cb", "the lock manager is required on every node"),
    (
        "memcached",
        "each client should use the cache on its own host; with a single cache, all tokens are \
         lost when that host fails",
    ),
];

/// Agents whose instances agree among themselves which of them is promoted.
const ONLY_PROMOTABLE: &[&str] = &[
    "galera",
    "rabbitmq-server-ha",
    "drbd",
    "Stateful",
    "pgsqlms",
    "SAPHana",
];

/// Whether a constraint reads what `quorate watch` has found.
fn follows_probes(constraint: &crate::cib::Constraint) -> bool {
    let crate::cib::Constraint::Location(location) = constraint else {
        return false;
    };
    let mut parts = location.rules.iter().flat_map(|rule| &rule.parts);
    parts.any(|it| matches!(it, crate::cib::RulePart::Expression { attribute, .. } if attribute == crate::UNFIT_ATTRIBUTE))
}

impl Linter<'_> {
    pub(super) fn habits(&mut self) {
        self.fragment();
        self.missing_instances();
        self.fence_devices();
        self.forgotten_failures();
        self.left_behind();
        self.ignored_failures();
        self.addresses();
        self.empty_pairs();
    }

    /// Without a node nothing is said about fencing and quorum: say that.
    fn fragment(&mut self) {
        let runs_something = self.views.iter().any(|view| !view.is_template);
        if !self.configuration.nodes.is_empty() || !self.facts.members.is_empty() || !runs_something
        {
            return;
        }
        self.push(
            Diagnostic::new(
                Code::Fragment,
                "no nodes are defined, so fencing, quorum and placement are not checked",
            )
            .because("the file is treated as a configuration fragment")
            .help("check it together with the rest of the configuration, or add `node NAME` for each server"),
        );
    }

    /// Resources that belong on every node, or that must be promotable, and are single.
    fn missing_instances(&mut self) {
        let has_galera = self
            .views
            .iter()
            .any(|view| view.agent_type() == "galera" && view.clone.is_some());
        let mut found = Vec::new();
        for view in &self.views {
            if view.is_template || view.clone.is_some() || view.is_fence_device() {
                continue;
            }
            let id = &view.primitive.id;
            let agent = view.agent_type();
            let place = ON_EVERY_NODE
                .iter()
                .find(|(name, _)| *name == agent)
                .map(|(_, why)| (*why).to_owned());
            let is_check = agent.contains("clustercheck") && has_galera;
            let promotes = ONLY_PROMOTABLE.contains(&agent) && !view.is_native();
            let (why, how) = if let Some(why) = place {
                (why, format!("clone {id}-clone {id}"))
            } else if is_check {
                let why = "the load balancer queries it on every database server, and marks servers without it as down";
                (
                    why.to_owned(),
                    format!("clone {id}-clone {id} meta interleave=true"),
                )
            } else if promotes {
                (
                    "the agent requires promotion, and only clone instances can be promoted"
                        .to_owned(),
                    format!("clone {id}-clone {id} meta promotable=true notify=true"),
                )
            } else {
                continue;
            };
            found.push(
                Diagnostic::new(Code::ShouldBeClone, format!("`{id}` runs on one node only"))
                    .at(self.spans.get(id, ""), "not cloned")
                    .because(why)
                    .help(format!("add `{how}`"))
                    .about(id.clone()),
            );
        }
        self.found.append(&mut found);
    }

    /// Names that devices give to nodes, and methods that confirm nothing.
    fn fence_devices(&mut self) {
        let nodes: Vec<String> = self
            .configuration
            .nodes
            .iter()
            .map(|node| node.uname.clone())
            .collect();
        let mut found = Vec::new();
        for view in self
            .views
            .iter()
            .filter(|view| view.is_fence_device() && !view.is_template)
        {
            let id = &view.primitive.id;
            for name in ["pcmk_host_list", "hostlist", "hostname"] {
                let Some(pair) = view.parameter(name).filter(|_| !nodes.is_empty()) else {
                    continue;
                };
                let value = pair.value.as_deref().unwrap_or("");
                // Parameters of one device that its maker calls host name are its own address where a list is given.
                if name == "hostname"
                    && (view.parameter("pcmk_host_list").is_some()
                        || !view.agent_type().starts_with("external/"))
                {
                    continue;
                }
                let words = value.split(|c: char| c.is_whitespace() || matches!(c, ',' | ';'));
                for word in words.filter(|word| !word.is_empty()) {
                    found.extend(self.fence_target(id, pair, word, &nodes));
                }
            }
            let is_cycle = view
                .parameter("method")
                .filter(|pair| pair.value.as_deref() == Some("cycle"));
            if let Some(pair) = is_cycle {
                found.push(
                    Diagnostic::new(Code::FenceCycle, format!("`{id}` fences with a power cycle"))
                        .at(self.value_span(pair), "powers off and on in one command")
                        .because("the BMC may report success before the power is off, so two nodes may write to the same disk")
                        .help("set method=onoff to power off, verify the state, and then power on")
                        .about(id.clone()),
                );
            }
            let lan = view.parameter("interface");
            let is_lan = lan.is_none_or(|pair| pair.value.as_deref() == Some("lan"));
            if view.agent_type() == "external/ipmi" && is_lan {
                let span = lan
                    .and_then(|pair| self.value_span(pair))
                    .or_else(|| self.spans.get(id, ""));
                found.push(
                    Diagnostic::new(Code::IpmiInClear, format!("`{id}` uses IPMI 1.5"))
                        .at(span, if lan.is_some() { "obsolete protocol" } else { "interface=lan is the default" })
                        .because("IPMI 1.5 has no encryption and weak authentication, and many BMCs disable it")
                        .help("interface=lanplus")
                        .about(id.clone()),
                );
            }
        }
        self.found.append(&mut found);
    }

    fn fence_target(
        &self,
        device: &str,
        pair: &Pair,
        word: &str,
        nodes: &[String],
    ) -> Option<Diagnostic> {
        if nodes.iter().any(|node| node == word) {
            return None;
        }
        let span = self.value_span(pair);
        if let Some(meant) = nodes.iter().find(|node| node.eq_ignore_ascii_case(word)) {
            let mut diagnostic = Diagnostic::new(
                Code::NodeCase,
                format!("node `{word}` is spelled `{meant}` elsewhere"),
            )
            .at(span, format!("`{}` of `{device}`", pair.name))
            .because("Quorate ignores case in node names, but other tools and fence agents do not")
            .help(format!("write `{meant}`"))
            .about(device);
            let whole = span.filter(|_| pair.value.as_deref() == Some(word));
            if let (Some(span), Some(text)) = (
                whole,
                whole.and_then(|span| self.text.get(span.start..span.end)),
            ) {
                diagnostic = diagnostic.fix(span, text.replace(word, meant));
            }
            return Some(diagnostic);
        }
        let help = nearest(word, nodes.iter().map(String::as_str)).map_or_else(
            || format!("the nodes are {}", nodes.join(", ")),
            |near| format!("did you mean `{near}`?"),
        );
        Some(
            Diagnostic::new(Code::UnknownNode, format!("`{device}` targets unknown node `{word}`"))
                .weighing(Severity::Warning)
                .at(span, format!("`{}`", pair.name))
                .because("the intended node may have no fence device, so its resources stay blocked when it fails")
                .help(help)
                .about(device),
        )
    }

    /// Failures that are forgotten before the next one can be counted.
    fn forgotten_failures(&mut self) {
        let mut found = Vec::new();
        for view in self.views.iter().filter(|view| !view.is_template) {
            let (Some(limit), Some(memory)) = (
                view.meta("migration-threshold"),
                view.meta("failure-timeout"),
            ) else {
                continue;
            };
            let (Ok(limit), Some(memory)) = (limit.parse::<u64>(), times::milliseconds(memory))
            else {
                continue;
            };
            let shortest = view
                .operations()
                .into_iter()
                .filter(|operation| operation.name == "monitor")
                .filter_map(|operation| operation.interval.as_deref().and_then(times::milliseconds))
                .filter(|interval| *interval > 0)
                .min();
            let Some(interval) = shortest
                .filter(|interval| limit > 1 && memory > 0 && memory <= interval * (limit - 1))
            else {
                continue;
            };
            let id = &view.primitive.id;
            let meta = pairs(&view.primitive.sets, SetKind::Meta)
                .find(|pair| pair.name == "failure-timeout");
            found.push(
                Diagnostic::new(Code::ThresholdOutOfReach, format!("`{id}` can never reach its migration-threshold of {limit}"))
                    .at(
                        meta.and_then(|pair| self.value_span(pair)).or_else(|| self.spans.get(id, "")),
                        format!("failures expire after {}", times::spell(memory)),
                    )
                    .because(format!(
                        "the monitor runs every {}, so {limit} failures take at least {}; the first has expired by then",
                        times::spell(interval),
                        times::spell(interval * (limit - 1))
                    ))
                    .help(format!("set failure-timeout={} or more, or lower migration-threshold", times::spell(interval * limit * 2)))
                    .about(id.clone()),
            );
        }
        self.found.append(&mut found);
    }

    /// What a move or a maintenance left behind.
    fn left_behind(&mut self) {
        let mut found = Vec::new();
        for constraint in &self.configuration.constraints {
            let Constraint::Location(location) = constraint else {
                continue;
            };
            let is_move = ["cli-ban-", "cli-prefer-", "cli-standby-"]
                .iter()
                .any(|begin| location.id.starts_with(begin));
            if is_move && location.rules.is_empty() && location.lifetime.is_none() {
                let resource = location.resource.as_deref().unwrap_or("?");
                found.push(
                    Diagnostic::new(
                        Code::MoveLeftBehind,
                        format!(
                            "`{}` is left over from a manual move of `{resource}`",
                            location.id
                        ),
                    )
                    .at(
                        self.spans.get(&location.id, ""),
                        "applies until it is removed",
                    )
                    .because("it can prevent the resource from failing over or moving back")
                    .help(format!(
                        "run `quorate clear {resource}`, or remove the constraint"
                    ))
                    .about(location.id.clone()),
                );
            }
        }
        if let Some((_, id)) = self
            .cluster_option("maintenance-mode")
            .filter(|(value, _)| parse_bool(value) == Some(true))
        {
            found.push(
                Diagnostic::new(
                    Code::LeftUnmanaged,
                    "maintenance-mode is enabled: resources are not started, stopped or monitored",
                )
                .at(
                    id.and_then(|id| self.spans.get(id, "")),
                    "applies to the whole cluster",
                )
                .help("set maintenance-mode=false when maintenance is complete"),
            );
        }
        for view in self.views.iter().filter(|view| !view.is_template) {
            let is_left = view.meta("is-managed").and_then(parse_bool) == Some(false)
                || view.meta("maintenance").and_then(parse_bool) == Some(true);
            if is_left {
                let id = &view.primitive.id;
                found.push(
                    Diagnostic::new(
                        Code::LeftUnmanaged,
                        format!("`{id}` is unmanaged and is not recovered if it fails"),
                    )
                    .at(
                        self.spans.get(id, ""),
                        "is-managed=false or maintenance=true",
                    )
                    .because(
                        "it also stays where it is if that breaks a mandatory order or colocation",
                    )
                    .help("remove the setting when maintenance is complete")
                    .about(id.clone()),
                );
            }
        }
        self.found.append(&mut found);
    }

    fn ignored_failures(&mut self) {
        let mut found = Vec::new();
        for view in &self.views {
            for operation in &view.primitive.operations.list {
                let ignores = operation
                    .extra
                    .iter()
                    .any(|(name, value)| name == "on-fail" && value.eq_ignore_ascii_case("ignore"));
                if ignores {
                    found.push(
                        Diagnostic::new(
                            Code::FailureIgnored,
                            format!(
                                "a failed {} of `{}` is treated as successful",
                                operation.name, view.primitive.id
                            ),
                        )
                        .at(
                            self.spans.near(&operation.id, "on-fail"),
                            "no recovery is attempted",
                        )
                        .because(match operation.name.as_str() {
                            "stop" => {
                                "the resource may still be active when it starts on another node"
                            }
                            _ => "the service may stay down unnoticed",
                        })
                        .help("remove on-fail, or set on-fail=block to wait for an operator")
                        .about(view.primitive.id.clone()),
                    );
                }
            }
        }
        self.found.append(&mut found);
    }

    /// Virtual addresses: their link, and what binds to them.
    fn addresses(&mut self) {
        let watches_links = self
            .views
            .iter()
            .any(|view| matches!(view.agent_type(), "ethmonitor" | "ping" | "pingd"))
            || self.configuration.constraints.iter().any(follows_probes);
        let mut found = Vec::new();
        for view in self
            .views
            .iter()
            .filter(|view| view.agent_type() == "IPaddr2" && !view.is_template)
        {
            let id = &view.primitive.id;
            if let Some(pair) = view
                .parameter("nic")
                .filter(|pair| pair.value.as_deref().is_some_and(|nic| nic.contains(':')))
            {
                let value = pair.value.as_deref().unwrap_or("");
                let (nic, label) = value.split_once(':').unwrap_or((value, ""));
                found.push(
                    Diagnostic::new(
                        Code::BadParameter,
                        format!("`nic` of `{id}` is an alias, not an interface"),
                    )
                    .at(self.value_span(pair), "interface names contain no colon")
                    .help(format!("write nic={nic} iflabel={label}"))
                    .about(id.clone()),
                );
            }
            if !watches_links && view.parameter("check_link_status").is_none() {
                found.push(
                    Diagnostic::new(Code::AddressWithoutLink, format!("`{id}` does not move when the network link fails"))
                        .at(self.spans.get(id, ""), "the monitor checks the address, not the link")
                        .because("an unplugged cable or a failed switch port does not cause a failover")
                        .help("clone an ocf:heartbeat:ethmonitor or ocf:pacemaker:ping, and add `location NAME RESOURCE rule -inf: not_defined ATTRIBUTE or ATTRIBUTE number:lt 1`")
                        .about(id.clone()),
                );
            }
        }
        self.found.append(&mut found);
        self.inside_services();
    }

    /// A service that binds to an address must be behind it in the group.
    fn inside_services(&mut self) {
        let addresses: Vec<(&str, &str, Option<&str>)> = self
            .views
            .iter()
            .filter(|view| matches!(view.agent_type(), "IPaddr2" | "IPaddr"))
            .filter_map(|view| {
                let ip = view.parameter("ip")?.value.as_deref()?;
                Some((
                    view.primitive.id.as_str(),
                    ip,
                    view.group.map(|group| group.id.as_str()),
                ))
            })
            .filter(|(_, ip, _)| ip.len() > 3)
            .collect();
        let mut found = Vec::new();
        for view in self
            .views
            .iter()
            .filter(|view| !matches!(view.agent_type(), "IPaddr2" | "IPaddr"))
        {
            let id = view.primitive.id.as_str();
            for (address, ip, group) in &addresses {
                let Some(pair) = view.parameters().find(|pair| binds(pair, ip)) else {
                    continue;
                };
                let Some(own) = view.group.filter(|own| Some(own.id.as_str()) == *group) else {
                    continue;
                };
                let at = |name: &str| own.members.iter().position(|member| member.id == name);
                if at(address) < at(id) {
                    continue;
                }
                found.push(
                    Diagnostic::new(
                        Code::AddressInsideService,
                        format!("`{id}` binds to {ip} but starts before `{address}`"),
                    )
                    .weighing(Severity::Warning)
                    .at(self.value_span(pair), "the address is not configured yet")
                    .because("the bind fails, so the start fails")
                    .help(format!("put `{address}` before `{id}` in `{}`", own.id))
                    .about(id),
                );
            }
        }
        self.found.append(&mut found);
    }

    /// `params state` without a value.
    fn empty_pairs(&mut self) {
        let mut found = Vec::new();
        for view in &self.views {
            let id = &view.primitive.id;
            for pair in view.primitive.sets.iter().flat_map(|set| &set.pairs) {
                if pair.value.is_none() && pair.id_ref.is_none() {
                    found.push(
                        Diagnostic::new(
                            Code::PairWithoutValue,
                            format!("`{}` of `{id}` has no value", pair.name),
                        )
                        .at(
                            pair.id.as_deref().and_then(|id| self.spans.get(id, "")),
                            "no value",
                        )
                        .help(format!("write {}=VALUE, or remove it", pair.name))
                        .about(id.clone()),
                    );
                }
            }
        }
        self.found.append(&mut found);
    }

    pub(super) fn value_span(&self, pair: &Pair) -> Option<Span> {
        self.spans.near(pair.id.as_deref()?, "value")
    }
}

/// Whether a parameter makes a service listen on that address.
fn binds(pair: &Pair, ip: &str) -> bool {
    let value = pair.value.as_deref().unwrap_or("");
    let is_bind = pair.name.contains("bind")
        || pair.name.contains("listen")
        || value.contains("bind-address=");
    is_bind
        && value
            .split(|c: char| !(c.is_alphanumeric() || matches!(c, '.' | ':' | '_')))
            .any(|word| word == ip)
}
