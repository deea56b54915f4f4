//! Random clusters: a few resources of every kind, with constraints between them.

use crate::dice::Dice;
use quorate_model::xml::Element;

mod constraints;
mod hosts;
mod names;
mod rules;

/// Makes configurations.
pub struct Maker<'d> {
    pub dice: &'d mut Dice,
    /// Whether to make remote nodes, guest nodes and bundles.
    pub makes_hosts: bool,
    /// Primitives that constraints may name, and their kinds' tops.
    tops: Vec<Top>,
    nodes: Vec<String>,
    remote: Vec<String>,
    /// Tags and templates, which constraints may name, too.
    groups: Vec<String>,
    templates: Vec<Element>,
    number: usize,
    opt_in: bool,
}

#[derive(Clone)]
struct Top {
    id: String,
    promotable: bool,
    clone: bool,
    members: Vec<String>,
}

const SCORES: [&str; 8] = [
    "INFINITY",
    "-INFINITY",
    "INFINITY",
    "100",
    "-100",
    "10",
    "1",
    "500",
];

impl<'d> Maker<'d> {
    pub fn new(dice: &'d mut Dice) -> Self {
        Maker {
            dice,
            makes_hosts: true,
            tops: Vec::new(),
            nodes: Vec::new(),
            remote: Vec::new(),
            groups: Vec::new(),
            templates: Vec::new(),
            number: 0,
            opt_in: false,
        }
    }

    fn id(&mut self, what: &str) -> String {
        self.number += 1;
        format!("{what}-{}", self.number)
    }

    fn set(&mut self, kind: &str, pairs: &[(String, String)]) -> Option<Element> {
        if pairs.is_empty() {
            return None;
        }
        let id = self.id("set");
        let pairs: Vec<Element> = pairs
            .iter()
            .map(|(n, v)| {
                Element::new("nvpair")
                    .with("id", format!("{id}-{}", n.replace('#', ".")))
                    .with("name", n)
                    .with("value", v)
            })
            .collect();
        Some(Element::new(kind).with("id", id).containing(pairs))
    }

    fn metas(&mut self, list: &[(&str, &[&str], usize)]) -> Vec<(String, String)> {
        let mut out = Vec::new();
        for (name, values, percent) in list {
            if self.dice.chance(*percent) {
                let value = (*self.dice.pick(values)).to_owned();
                out.push(((*name).to_owned(), value));
            }
        }
        out
    }

    /// The whole information base, nothing known of any resource.
    pub fn cib(&mut self) -> Element {
        let count = 1 + self.dice.below(4);
        self.nodes = (1..=count).map(|n| format!("n{n}")).collect();
        let options = self.options();
        let nodes = self.node_elements();
        let mut resources = self.resources();
        resources.append(&mut self.templates);
        let tags = self.tags();
        let constraints = self.constraints();
        let mut configuration = Element::new("configuration").containing([
            Element::new("crm_config").containing(options),
            Element::new("nodes").containing(nodes),
            Element::new("resources").containing(resources),
            Element::new("constraints").containing(constraints),
        ]);
        let defaults = self.metas(&[
            ("resource-stickiness", &["100", "1", "INFINITY"], 30),
            ("migration-threshold", &["1", "3"], 10),
            ("failure-timeout", &["60s"], 6),
        ]);
        if let Some(set) = self.set("meta_attributes", &defaults) {
            configuration
                .children
                .push(Element::new("rsc_defaults").containing([set]));
        }
        configuration.children.extend(tags);
        let states: Vec<Element> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(n, name)| state(n + 1, name))
            .collect();
        let quorum = if self.dice.chance(12) { 0 } else { 1 };
        Element::new("cib")
            .with("crm_feature_set", "3.15.0")
            .with("validate-with", "pacemaker-3.8")
            .with("epoch", 1)
            .with("num_updates", 0)
            .with("admin_epoch", 0)
            .with("have-quorum", quorum)
            .with("dc-uuid", 1)
            .containing([configuration, Element::new("status").containing(states)])
    }

    fn options(&mut self) -> Option<Element> {
        let mut pairs = self.metas(&[
            (
                "no-quorum-policy",
                &["ignore", "freeze", "stop", "demote", "suicide"],
                25,
            ),
            ("symmetric-cluster", &["false"], 10),
            ("stop-all-resources", &["true"], 2),
            ("maintenance-mode", &["true"], 3),
            ("start-failure-is-fatal", &["false"], 10),
            ("enable-startup-probes", &["false"], 5),
            ("stop-orphan-resources", &["false"], 4),
            ("stonith-action", &["off"], 5),
            ("concurrent-fencing", &["false"], 8),
            (
                "placement-strategy",
                &["utilization", "balanced", "minimal"],
                12,
            ),
            (
                "node-health-strategy",
                &["migrate-on-red", "only-green", "progressive", "custom"],
                8,
            ),
            ("node-health-base", &["10"], 3),
            ("node-health-yellow", &["-5", "-INFINITY"], 3),
            ("node-health-red", &["-100"], 3),
            ("shutdown-lock", &["true"], 4),
            ("have-watchdog", &["true"], 4),
            ("cluster-name", &["here"], 10),
            ("startup-fencing", &["false"], 4),
            ("priority-fencing-delay", &["30s"], 4),
        ]);
        self.opt_in = pairs.iter().any(|(n, _)| n == "symmetric-cluster");
        let fencing = self.dice.chance(55);
        pairs.push(("stonith-enabled".to_owned(), fencing.to_string()));
        let set = self.set("cluster_property_set", &pairs);
        set.map(|mut s| {
            s.set("id", "cib-bootstrap-options");
            s
        })
    }

    fn node_elements(&mut self) -> Vec<Element> {
        let mut out = Vec::new();
        for n in 0..self.nodes.len() {
            let name = self.nodes[n].clone();
            let mut pairs = self.metas(&[
                ("a", &["1", "2"], 25),
                ("standby", &["on"], 5),
                ("maintenance", &["true"], 3),
                ("v", &["1.9", "1.10", "2"], 10),
                ("#health-x", &["red", "yellow", "green"], 8),
                ("#health-y", &["red", "yellow", "-7", "20"], 5),
            ]);
            pairs.dedup();
            let mut node = Element::new("node").with("id", n + 1).with("uname", &name);
            node.children
                .extend(self.set("instance_attributes", &pairs));
            if self.dice.chance(30) {
                let capacity = self.amounts(5);
                node.children.extend(self.set("utilization", &capacity));
            }
            out.push(node);
        }
        out
    }

    /// Capacities, or needs.
    fn amounts(&mut self, end: usize) -> Vec<(String, String)> {
        let mut out = vec![("cpu".to_owned(), (1 + self.dice.below(end)).to_string())];
        if self.dice.chance(40) {
            out.push(("memory".to_owned(), (1 + self.dice.below(end)).to_string()));
        }
        out
    }

    fn resources(&mut self) -> Vec<Element> {
        let mut out = Vec::new();
        if self.dice.chance(70) {
            let mut device = Element::new("primitive")
                .with("id", "fence")
                .with("class", "stonith")
                .with("type", "fence_xvm");
            let provides = self.metas(&[("provides", &["unfencing"], 12)]);
            device
                .children
                .extend(self.set("meta_attributes", &provides));
            out.push(device);
        }
        for n in 0..1 + self.dice.below(4) {
            match self.dice.below(if self.makes_hosts { 23 } else { 18 }) {
                0..=7 => {
                    let id = format!("p{n}");
                    let mut primitive = self.primitive(&id, Kind::Plain);
                    if self.dice.chance(10) {
                        self.move_into_template(&mut primitive);
                    }
                    out.push(primitive);
                    self.tops.push(Top {
                        members: vec![id.clone()],
                        id,
                        promotable: false,
                        clone: false,
                    });
                }
                8..=11 => {
                    let group = self.group(n);
                    let members = group.children.iter().filter(|c| c.name == "primitive");
                    let members = members
                        .filter_map(|c| c.attribute("id").map(str::to_owned))
                        .collect();
                    self.tops.push(Top {
                        id: format!("g{n}"),
                        promotable: false,
                        clone: false,
                        members,
                    });
                    out.push(group);
                }
                12..=14 => out.push(self.clone_of(n, false)),
                15..=17 => out.push(self.clone_of(n, true)),
                18..=20 => out.push(self.bundle(n)),
                21 => {
                    let remote = self.remote_node(n);
                    out.push(remote);
                }
                _ => {
                    let guest = self.guest(n);
                    out.push(guest);
                }
            }
        }
        out
    }

    fn primitive(&mut self, id: &str, kind: Kind) -> Element {
        let agent = if kind == Kind::Promotable {
            "Stateful"
        } else {
            "Dummy"
        };
        let mut out = Element::new("primitive")
            .with("id", id)
            .with("class", "ocf")
            .with("provider", "pacemaker")
            .with("type", agent);
        let metas = self.metas(&[
            ("resource-stickiness", &["0", "50", "INFINITY", "-1"], 10),
            ("target-role", &["Stopped", "Started", "Slave"], 9),
            ("is-managed", &["false"], 5),
            ("priority", &["5", "10", "-5"], 12),
            ("migration-threshold", &["1", "2"], 12),
            ("failure-timeout", &["60s"], 5),
            ("allow-migrate", &["true"], 12),
            (
                "multiple-active",
                &["stop_only", "block", "stop_unexpected"],
                8,
            ),
            ("requires", &["nothing", "quorum", "fencing"], 8),
            ("critical", &["false"], 6),
            ("maintenance", &["true"], 2),
            ("restart-type", &["restart"], 4),
        ]);
        out.children.extend(self.set("meta_attributes", &metas));
        if self.dice.chance(8) {
            // Something else at other times, or on other nodes.
            let (kind, pair) = *self.dice.pick(&[
                ("meta_attributes", ("target-role", "Stopped")),
                ("meta_attributes", ("resource-stickiness", "7")),
                ("instance_attributes", ("fake", "ruled")),
            ]);
            let set = self.set(kind, &[(pair.0.to_owned(), pair.1.to_owned())]);
            let mut rule = self.rule(&format!("{id}-rule"), kind == "instance_attributes");
            rule.set("score", "INFINITY");
            out.children.extend(set.map(|mut set| {
                set.set("score", "10");
                set.children.insert(0, rule);
                set
            }));
        }
        if self.dice.chance(20) {
            let need = self.amounts(3);
            out.children.extend(self.set("utilization", &need));
        }
        let mut ops = Vec::new();
        let on_fail = [
            "ignore", "block", "stop", "restart", "standby", "fence", "demote",
        ];
        let mut op = |dice: &mut Dice, name: &str, interval: &str, role: Option<&str>| {
            let mut element = Element::new("op")
                .with("id", format!("{id}-{name}-{interval}"))
                .with("name", name)
                .with("interval", interval);
            if let Some(role) = role {
                element.set("role", role);
            }
            if dice.chance(25) {
                let policy = *dice.pick(&on_fail);
                if policy != "demote" || name == "promote" || role == Some("Master") {
                    element.set("on-fail", policy);
                }
            }
            ops.push(element);
        };
        if self.dice.chance(70) {
            let role = (kind == Kind::Promotable).then_some("Slave");
            op(self.dice, "monitor", "10s", role);
        }
        if kind == Kind::Promotable && self.dice.chance(70) {
            op(self.dice, "monitor", "11s", Some("Master"));
        }
        if self.dice.chance(1) {
            op(self.dice, "monitor", "20s", Some("Stopped"));
        }
        for name in ["start", "stop", "promote", "demote"] {
            if self.dice.chance(10)
                && (kind == Kind::Promotable || matches!(name, "start" | "stop"))
            {
                op(self.dice, name, "0", None);
            }
        }
        if !ops.is_empty() {
            out.children
                .push(Element::new("operations").containing(ops));
        }
        out
    }

    fn group(&mut self, n: usize) -> Element {
        let mut out = Element::new("group").with("id", format!("g{n}"));
        let metas = self.metas(&[
            ("target-role", &["Stopped", "Started"], 6),
            ("ordered", &["false"], 8),
            ("collocated", &["false"], 8),
            ("is-managed", &["false"], 3),
            ("priority", &["5"], 5),
            ("resource-stickiness", &["100"], 8),
        ]);
        out.children.extend(self.set("meta_attributes", &metas));
        for m in 0..1 + self.dice.below(3) {
            let member = self.primitive(&format!("g{n}m{m}"), Kind::Plain);
            out.children.push(member);
        }
        out
    }

    fn clone_of(&mut self, n: usize, promotable: bool) -> Element {
        let id = format!("c{n}");
        let mut metas = self.metas(&[
            ("clone-max", &["1", "2", "3", "0"], 30),
            ("clone-node-max", &["1", "2"], 12),
            ("interleave", &["true"], 35),
            ("ordered", &["true"], 20),
            ("notify", &["true"], 20),
            ("globally-unique", &["true", "false"], 15),
            ("clone-min", &["1", "2"], 4),
            ("target-role", &["Stopped", "Slave", "Started"], 8),
            ("is-managed", &["false"], 3),
            ("resource-stickiness", &["100"], 8),
        ]);
        // More than one instance a node means, in newer versions, that they can be told apart.
        let several = metas.iter().any(|(n, v)| n == "clone-node-max" && v != "1");
        if several {
            let mut say = |name: &str, value: &str| {
                if !metas.iter().any(|(n, _)| n == name) {
                    metas.push((name.to_owned(), value.to_owned()));
                }
            };
            say("globally-unique", "true");
            say("clone-max", "2");
        }
        if promotable {
            metas.push(("promotable".to_owned(), "true".to_owned()));
            let more = self.metas(&[
                ("promoted-max", &["1", "2", "0"], 25),
                ("promoted-node-max", &["1", "2"], 6),
            ]);
            metas.extend(more);
        }
        let mut out = Element::new("clone").with("id", &id);
        out.children.extend(self.set("meta_attributes", &metas));
        let kind = if promotable {
            Kind::Promotable
        } else {
            Kind::Plain
        };
        let mut members = Vec::new();
        if self.dice.chance(25) {
            let mut group = Element::new("group").with("id", format!("cg{n}"));
            for m in 0..1 + self.dice.below(2) {
                let member = format!("c{n}m{m}");
                group.children.push(self.primitive(&member, kind));
                members.push(member);
            }
            out.children.push(group);
        } else {
            let inner = format!("c{n}p");
            out.children.push(self.primitive(&inner, kind));
            members.push(inner);
        }
        self.tops.push(Top {
            id,
            promotable,
            clone: true,
            members,
        });
        out
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Plain,
    Promotable,
}

/// A node that is up and of which nothing is known.
fn state(id: usize, name: &str) -> Element {
    Element::new("node_state")
        .with("id", id)
        .with("uname", name)
        .with("in_ccm", "true")
        .with("crmd", "online")
        .with("join", "member")
        .with("expected", "member")
        .with("crm-debug-origin", "x")
        .containing([Element::new("lrm")
            .with("id", id)
            .containing([Element::new("lrm_resources")])])
}
