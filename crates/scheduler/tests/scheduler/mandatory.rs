//! Once a cluster has settled, every mandatory order and colocation holds, whatever the order of the statements.
//!
//! The constraints are judged from what the generator drew, without the scheduler's reading of them.

use proptest::prelude::*;
use proptest::sample::select;
use quorate_model::cib::Cib;
use quorate_scheduler::converge::{Settled, settle};
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::explain::explain;
use quorate_scheduler::plan::{ActionKind, Code, Plan};
use quorate_scheduler::schedule;

use crate::common::{Made, NOW, config, options};

const RESOURCES: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Primitive,
    Group,
    Clone,
    ClonedGroup,
    Promotable,
}

#[derive(Debug, Clone)]
struct Resource {
    kind: Kind,
    interleave: bool,
    min: usize,
    max: usize,
    /// The member that is disabled, if it has that many.
    disabled: usize,
    /// The nodes that it is banned from and that it prefers, if there are that many.
    banned: usize,
    preferred: usize,
}

/// A resource, and the role that is meant if it has roles.
type Side = (usize, Option<&'static str>);

#[derive(Debug, Clone)]
enum Constraint {
    Order(Side, Side),
    /// The same, written as an order of the stops.
    Reversed(Side, Side),
    OneWay(usize, usize),
    Chain([usize; 3]),
    AnyOf([usize; 3]),
    Colocation(&'static str, Side, Side),
}

#[derive(Debug, Clone)]
struct Drawn {
    nodes: usize,
    resources: Vec<Resource>,
    constraints: Vec<Constraint>,
    /// The statements are sorted by these.
    keys: Vec<u8>,
}

fn resource() -> impl Strategy<Value = Resource> {
    use Kind::{Clone, ClonedGroup, Group, Primitive, Promotable};
    let kind = select(vec![
        Primitive,
        Primitive,
        Group,
        Clone,
        ClonedGroup,
        Promotable,
    ]);
    let counts = (select(vec![0, 0, 0, 2]), select(vec![3, 3, 2, 1]));
    (
        kind,
        any::<bool>(),
        counts,
        0..10_usize,
        0..6_usize,
        0..5_usize,
    )
        .prop_map(
            |(kind, interleave, (min, max), disabled, banned, preferred)| Resource {
                kind,
                interleave,
                min,
                max,
                disabled,
                banned,
                preferred,
            },
        )
}

fn constraint() -> impl Strategy<Value = Constraint> {
    let ends = Just((0..RESOURCES).collect::<Vec<_>>()).prop_shuffle();
    let role = || {
        select(vec![
            None,
            None,
            Some("Promoted"),
            Some("Promoted"),
            Some("Unpromoted"),
        ])
    };
    (0..12, ends, role(), role()).prop_map(|(form, ends, one, other)| {
        let (a, b) = ((ends[0], one), (ends[1], other));
        match form {
            0..=2 => Constraint::Order(a, b),
            3 => Constraint::OneWay(a.0, b.0),
            4 => Constraint::Chain([a.0, b.0, ends[2]]),
            5 => Constraint::AnyOf([a.0, b.0, ends[2]]),
            6 | 7 => Constraint::Colocation("inf", a, b),
            8 => Constraint::Colocation("-inf", a, b),
            9 => Constraint::Colocation("100", a, b),
            10 => Constraint::Colocation("-100", a, b),
            _ => Constraint::Reversed(a, b),
        }
    })
}

fn drawn() -> impl Strategy<Value = Drawn> {
    use prop::collection::vec;
    (
        1..4_usize,
        vec(resource(), RESOURCES),
        vec(constraint(), 1..6),
        vec(any::<u8>(), 64),
    )
        .prop_map(|(nodes, resources, constraints, keys)| Drawn {
            nodes,
            resources,
            constraints,
            keys,
        })
}

impl Resource {
    fn is_clone(&self) -> bool {
        !matches!(self.kind, Kind::Primitive | Kind::Group)
    }

    fn members(&self, at: usize) -> Vec<String> {
        match self.kind {
            Kind::Primitive => vec![format!("r{at}")],
            Kind::Clone | Kind::Promotable => vec![format!("a{at}")],
            Kind::Group | Kind::ClonedGroup => vec![format!("a{at}"), format!("b{at}")],
        }
    }

    fn statements(&self, at: usize, nodes: usize, is_restricted: bool) -> Vec<String> {
        let mut lines = Vec::new();
        for (position, name) in self.members(at).iter().enumerate() {
            let role = if is_restricted && position == self.disabled {
                "Stopped"
            } else {
                "Started"
            };
            lines.push(format!("primitive {name} ocf:x:D meta target-role={role}"));
        }
        let Resource {
            interleave,
            min,
            max,
            ..
        } = self;
        let meta = format!("meta interleave={interleave} clone-min={min} clone-max={max}");
        lines.extend(match self.kind {
            Kind::Primitive => vec![],
            Kind::Group => vec![format!("group r{at} a{at} b{at}")],
            Kind::Clone => vec![format!("clone r{at} a{at} {meta}")],
            Kind::ClonedGroup => vec![
                format!("group g{at} a{at} b{at}"),
                format!("clone r{at} g{at} {meta}"),
            ],
            Kind::Promotable => vec![
                format!("clone r{at} a{at} {meta} promotable=true"),
                format!("location role{at} r{at} role=Promoted rule 10: defined #uname"),
            ],
        });
        if is_restricted && self.banned < nodes {
            lines.push(format!("location ban{at} r{at} -inf: n{}", self.banned));
        }
        if self.preferred < nodes {
            lines.push(format!("location like{at} r{at} 50: n{}", self.preferred));
        }
        lines
    }
}

impl Drawn {
    fn role(&self, (at, role): Side) -> Option<&'static str> {
        role.filter(|_| self.resources[at].kind == Kind::Promotable)
    }

    /// An order knows only the promoted role.
    fn ordered(side: Side) -> Side {
        (side.0, side.1.filter(|it| *it == "Promoted"))
    }

    fn statement(&self, at: usize, constraint: &Constraint) -> String {
        let action = |side: &Side| {
            format!(
                "r{}:{}",
                side.0,
                self.role(Self::ordered(*side))
                    .map_or("start", |_| "promote")
            )
        };
        let role = |side: &Side| {
            format!(
                "r{}{}",
                side.0,
                self.role(*side)
                    .map_or(String::new(), |it| format!(":{it}"))
            )
        };
        match constraint {
            Constraint::Order(a, b) => {
                format!("order k{at} Mandatory: {} {}", action(a), action(b))
            }
            Constraint::Reversed(a, b) => {
                let undo = |side| {
                    action(side)
                        .replace("start", "stop")
                        .replace("promote", "demote")
                };
                format!("order k{at} Mandatory: {} {}", undo(b), undo(a))
            }
            Constraint::OneWay(a, b) => {
                format!("order k{at} Mandatory: r{a} r{b} symmetrical=false")
            }
            Constraint::Chain([a, b, c]) => format!("order k{at} Mandatory: r{a} r{b} r{c}"),
            Constraint::AnyOf([a, b, c]) => format!("order k{at} Mandatory: [ r{a} r{b} ] r{c}"),
            Constraint::Colocation(score, a, b) => {
                format!("colocation k{at} {score}: {} {}", role(a), role(b))
            }
        }
    }

    /// The configuration with or without its constraints, and with or without its bans and disabled resources.
    fn made(&self, is_constrained: bool, is_restricted: bool) -> Made {
        let resources = self.resources.iter().enumerate();
        let resources = resources.flat_map(|(at, it)| it.statements(at, self.nodes, is_restricted));
        let constraints = self
            .constraints
            .iter()
            .enumerate()
            .filter(|_| is_constrained);
        let lines = resources.chain(constraints.map(|(at, it)| self.statement(at, it)));
        let mut lines: Vec<_> = self.keys.iter().zip(lines).collect();
        lines.sort();
        let mut statements = vec!["property stonith-enabled=false".to_owned()];
        statements.extend((0..self.nodes).map(|it| format!("node n{it}")));
        statements.extend(lines.into_iter().map(|it| it.1));
        Made {
            statements,
            events: Vec::new(),
        }
    }

    /// The nodes on which all members of a resource are in a role, or at least one is.
    fn nodes(&self, plan: &Plan, side: Side, is_whole: bool) -> Vec<usize> {
        let members = self.resources[side.0].members(side.0);
        let is_on = |node: usize, member: &String| {
            plan.placements.iter().any(|it| {
                it.resource.split(':').next() == Some(member)
                    && it.now.contains(&format!("n{node}"))
                    && self.role(side).is_none_or(|role| role == it.role_now)
            })
        };
        let needed = if is_whole { members.len() } else { 1 };
        (0..self.nodes)
            .filter(|node| members.iter().filter(|it| is_on(*node, it)).count() >= needed)
            .collect()
    }

    fn is_up(&self, plan: &Plan, side: Side) -> bool {
        let resource = &self.resources[side.0];
        let minimum = if resource.is_clone() {
            resource.min.max(1)
        } else {
            1
        };
        self.nodes(plan, side, true).len() >= minimum
    }

    fn is_in_order(&self, plan: &Plan, first: Side, then: Side) -> bool {
        let (a, b) = (&self.resources[first.0], &self.resources[then.0]);
        let is_paired = a.is_clone() && a.min == 0 && b.is_clone() && b.interleave;
        let is_served = |node: &usize| {
            self.is_up(plan, first) && (!is_paired || self.nodes(plan, first, true).contains(node))
        };
        self.nodes(plan, then, false).iter().all(is_served)
    }

    /// Whether the orders lead from some resource back to itself. `check` warns of that.
    fn has_order_cycle(&self) -> bool {
        let mut leads = [[false; RESOURCES]; RESOURCES];
        for constraint in &self.constraints {
            match *constraint {
                Constraint::Order((a, _), (b, _))
                | Constraint::Reversed((a, _), (b, _))
                | Constraint::OneWay(a, b) => leads[a][b] = true,
                Constraint::Chain([a, b, c]) => (leads[a][b], leads[b][c]) = (true, true),
                Constraint::AnyOf([a, b, c]) => (leads[a][c], leads[b][c]) = (true, true),
                Constraint::Colocation(..) => {}
            }
        }
        // Each pass drops the resources that lead to none of the remaining ones.
        let mut remaining: Vec<_> = (0..RESOURCES).collect();
        for _ in 0..RESOURCES {
            let before = remaining.clone();
            remaining.retain(|a| before.iter().any(|b| leads[*a][*b]));
        }
        !remaining.is_empty()
    }

    fn holds(&self, plan: &Plan, constraint: &Constraint) -> bool {
        match *constraint {
            Constraint::Order(a, b) | Constraint::Reversed(a, b) => {
                self.is_in_order(plan, Self::ordered(a), Self::ordered(b))
            }
            Constraint::Chain(chain) => {
                (chain.windows(2)).all(|it| self.is_in_order(plan, (it[0], None), (it[1], None)))
            }
            Constraint::AnyOf([a, b, then]) => {
                self.nodes(plan, (then, None), false).is_empty()
                    || self.is_up(plan, (a, None))
                    || self.is_up(plan, (b, None))
            }
            Constraint::Colocation(score @ ("inf" | "-inf"), dependent, primary) => {
                let binds = score == "inf";
                let there = self.nodes(plan, primary, binds);
                self.nodes(plan, dependent, false)
                    .iter()
                    .all(|it| there.contains(it) == binds)
            }
            // These demand nothing of a cluster at rest.
            Constraint::OneWay(..) | Constraint::Colocation(..) => true,
        }
    }
}

/// Settles under one configuration, and then under another.
fn change(before: &Made, after: &Made) -> Settled {
    let status = settle(&before.fresh(), &options()).cib.status;
    settle(
        &Cib {
            status,
            ..after.fresh()
        },
        &options(),
    )
}

/// Each primitive that `explain` reports as running against a constraint, with that constraint.
fn named_as_broken(cib: &Cib) -> Vec<String> {
    let mut named = Vec::new();
    for verdict in explain(cib, &options()).resources {
        let parts = verdict.nodes[0]
            .reason
            .text
            .split("; it runs against the mandatory ");
        named.extend(
            parts
                .skip(1)
                .map(|it| format!("{}: {it}", verdict.primitive)),
        );
    }
    named
}

proptest! {
    #![proptest_config(config(300))]

    #[test]
    fn mandatory_constraints_hold_in_a_settled_cluster(drawn in drawn(), was_constrained: bool, was_restricted: bool) {
        let made = drawn.made(true, true);
        let settled = change(&drawn.made(was_constrained, was_restricted), &made);
        let state = settled.last.placements.iter().map(|it| format!("{} {} {:?}\n", it.resource, it.role_now, it.now));
        let state = made.text() + &state.collect::<String>();
        prop_assert!(settled.is_settled, "it does not settle:\n{}", state);
        // The one exception: what runs in a cycle of orders cannot be stopped, and the plan says so.
        let is_excused = drawn.has_order_cycle() && settled.last.blocked.iter().any(|it| it.reason.code == Code::OrderCycle);
        for (at, constraint) in drawn.constraints.iter().enumerate() {
            prop_assert!(is_excused || drawn.holds(&settled.last, constraint), "k{} is broken:\n{}", at, state);
        }
        let named = named_as_broken(&settled.cib);
        prop_assert!(is_excused || named.is_empty(), "{:?}:\n{}", named, state);
    }
}

/// Two nodes. Each word of `primitives` is a primitive without settings.
fn written(primitives: &str, text: &str) -> Made {
    let mut statements = vec![
        "property stonith-enabled=false\nnode n1\nnode n2".to_owned(),
        text.to_owned(),
    ];
    statements.extend(
        primitives
            .split_whitespace()
            .map(|it| format!("primitive {it} ocf:x:D")),
    );
    Made {
        statements,
        events: Vec::new(),
    }
}

/// What runs after a cluster that has settled under `text` gets the statements `more`.
fn running(primitives: &str, text: &str, more: &str) -> String {
    let settled = change(
        &written(primitives, text),
        &written(primitives, &format!("{text}\n{more}")),
    );
    assert!(settled.is_settled);
    let active = settled
        .last
        .placements
        .iter()
        .filter(|it| !it.now.is_empty());
    let mut names: Vec<_> = active
        .filter_map(|it| it.resource.split(':').next())
        .collect();
    names.sort_unstable();
    names.dedup();
    names.join(" ")
}

fn ban(resource: &str) -> String {
    format!("location no-{resource} {resource} rule -inf: defined #uname\n")
}

#[test]
fn a_dependent_stops_with_the_last_provider_of_a_set() {
    let text = "clone c a\norder s Mandatory: [ c b ] app";
    assert_eq!(running("a b app", text, &ban("b")), "a app");
    assert_eq!(running("a b app", text, &(ban("b") + &ban("c"))), "");
}

#[test]
fn a_one_way_order_does_not_weaken_another() {
    let orders = [
        "order a Mandatory: db app symmetrical=false\n",
        "order b Mandatory: db app\n",
    ];
    for text in [orders.concat(), [orders[1], orders[0]].concat()] {
        assert_eq!(running("db app", &text, &ban("db")), "", "{text}");
    }
    assert_eq!(running("db app", orders[0], &ban("db")), "app");
}

#[test]
fn nothing_stays_beside_a_cloned_group_that_cannot_start() {
    let text = "clone bases base\ngroup g web\nclone webs g meta interleave=true\norder o Mandatory: bases webs\n".to_owned() + &ban("bases");
    assert_eq!(running("base web vip", &text, ""), "vip");
    assert_eq!(
        running("base web vip", &text, "colocation c inf: vip webs"),
        ""
    );
}

#[test]
fn a_circle_of_colocations_runs_together_or_not_at_all() {
    let text = "colocation ab inf: a b\ncolocation ba inf: b a";
    assert_eq!(running("a b", text, ""), "a b");
    for resource in ["a", "b"] {
        assert_eq!(running("a b", text, &ban(resource)), "", "{resource}");
    }
}

#[test]
fn what_is_ordered_after_a_failed_stop_is_stopped() {
    let mut cib = settle(
        &written("db app", "order o Mandatory: db app").fresh(),
        &options(),
    )
    .cib;
    apply(
        &mut cib,
        &Event::parse("stop of db fails").expect("an event"),
        NOW,
    )
    .expect("it applies");
    let actions = schedule(&cib, &options()).actions;
    let real = actions.iter().filter(|it| it.kind != ActionKind::Pseudo);
    assert_eq!(real.map(|it| &*it.key).collect::<Vec<_>>(), ["app_stop_0"]);
}

#[test]
fn the_members_behind_an_unmanaged_one_follow_the_colocation_of_their_group() {
    let text = "primitive m ocf:x:D\ngroup g m n\ncolocation c inf: g base\n";
    let later = text.replace("x:D", "x:D meta is-managed=false") + &ban("base");
    let settled = change(&written("n base", text), &written("n base", &later));
    let active = settled
        .last
        .placements
        .iter()
        .filter(|it| !it.now.is_empty());
    assert_eq!(active.map(|it| &*it.resource).collect::<Vec<_>>(), ["m"]);
}

#[test]
fn stickiness_does_not_keep_a_promoted_role_where_its_dependent_cannot_run() {
    let text = "rsc_defaults resource-stickiness=INFINITY\nclone dbs db meta promotable=true\n\
                location role dbs role=Promoted rule 10: defined #uname\ncolocation c inf: app dbs:Promoted";
    for node in ["n1", "n2"] {
        assert_eq!(
            running("db app", text, &format!("location away app -inf: {node}")),
            "app db"
        );
    }
}

#[test]
fn an_instance_beyond_the_share_of_its_node_moves_to_an_empty_one() {
    let text = "clone c p meta globally-unique=true clone-max=2 clone-node-max=2 resource-stickiness=0\nlocation both c rule 100: defined #uname\n";
    let settled = change(
        &written("p", &format!("{text}location away c -inf: n2")),
        &written("p", text),
    );
    let nodes: Vec<_> = settled
        .last
        .placements
        .iter()
        .flat_map(|it| &it.now)
        .collect();
    assert_eq!(nodes, ["n1", "n2"]);
}

#[test]
fn an_order_of_two_stops_makes_the_first_resource_need_the_second() {
    let text = "order o Mandatory: app:stop db:stop";
    assert_eq!(running("db app", text, &ban("db")), "");
    assert_eq!(running("db app", text, &ban("app")), "db");
}

#[test]
fn a_dependent_does_not_run_at_a_site_whose_instance_cannot_start() {
    let text = "clone webs web\norder o Mandatory: gate webs symmetrical=false\n\
                colocation c inf: vip webs node-attribute=site\nlocation only vip -inf: n1\n";
    for (site, runs) in [("a", true), ("b", false)] {
        let made = |more: String| {
            let mut made = written("web vip gate", &format!("{text}{more}"));
            made.statements[0] = format!(
                "property stonith-enabled=false\nnode n1 attributes site=a\nnode n2 attributes site={site}"
            );
            made
        };
        // The instance on n1 runs on. The one on n2 waits for `gate`.
        let before = made(ban("vip") + "location half webs -inf: n2");
        let placements = change(&before, &made(ban("gate"))).last.placements;
        let is_served = (placements.iter()).any(|it| it.resource == "vip" && !it.now.is_empty());
        assert_eq!(is_served, runs, "{site}");
    }
}

#[test]
fn explain_names_the_constraints_that_an_unmanaged_resource_breaks() {
    let text = "primitive app ocf:x:D\ncolocation c inf: app db\norder o Mandatory: db app\n";
    let unmanaged = text.replace("x:D", "x:D meta is-managed=false");
    let named =
        |later: &str| named_as_broken(&change(&written("db", text), &written("db", later)).cib);
    assert_eq!(named(&unmanaged), [""; 0]);
    assert_eq!(
        named(&(unmanaged + &ban("db"))),
        ["app: colocation c", "app: order o"]
    );
}

#[test]
fn an_instance_whose_promotion_is_blocked_counts_as_unpromoted() {
    let text = "clone dbs db meta promotable=true\nlocation role dbs role=Promoted rule 10: defined #uname\n\
                order o Mandatory: gate:start dbs:promote\n";
    let apart = "colocation c -inf: app dbs:Unpromoted\n";
    assert_eq!(running("app db gate", text, apart), "app db gate");
    let blocked = text.to_owned() + &ban("gate");
    assert_eq!(running("app db gate", &blocked, apart), "db");
    // The same when the promoted instance must be demoted.
    assert_eq!(
        running("app db gate", &(text.to_owned() + apart), &ban("gate")),
        "db"
    );
    let needs = "colocation c inf: dbs:Unpromoted app\n".to_owned() + &ban("app");
    assert_eq!(running("app db gate", text, &needs), "db gate");
    assert_eq!(running("app db gate", &blocked, &needs), "");
}
