//! A reason is true: without the line that it names something else is decided, or for another reason.

use crate::common::{Made, config, made, options};
use proptest::prelude::*;
use quorate_model::cib::Cib;
use quorate_scheduler::explain::{Explanation, Standing, explain};
use quorate_scheduler::plan::{Code, Reason};
use quorate_scheduler::source::{Source, without};

/// Everything about an explanation that is a number or a decision: no names of lines, no words.
fn numbers(e: &Explanation) -> Vec<String> {
    let mut out = Vec::new();
    for p in &e.plan.placements {
        out.push(format!("{} {:?} {}", p.resource, p.next, p.role_next));
    }
    for (ix, a) in e.plan.actions.iter().enumerate() {
        out.push(format!(
            "{ix} {} {:?} {:?} {:?}",
            a.key, a.node, a.inputs, a.kind
        ));
    }
    for v in &e.resources {
        for n in &v.nodes {
            let parts: Vec<_> = n.components.iter().map(|c| (c.before, c.after)).collect();
            out.push(format!(
                "{} {} {:?} {:?} {parts:?}",
                v.resource, n.node, n.standing, n.score
            ));
        }
        if let Some(p) = &v.promotion {
            let parts: Vec<_> = p.components.iter().map(|c| (c.before, c.after)).collect();
            out.push(format!(
                "{} {} {} {parts:?}",
                v.resource, p.score, p.is_promoted
            ));
        }
    }
    for b in &e.plan.blocked {
        out.push(format!("{} {}", b.what, b.reason.text));
    }
    out
}

/// Lines that anything in an explanation names.
fn named(e: &Explanation) -> Vec<Source> {
    let primitives: Vec<String> = e.resources.iter().map(|v| v.primitive.clone()).collect();
    let mut lines = e.lines(&primitives);
    let more = e
        .plan
        .actions
        .iter()
        .map(|a| &a.reason)
        .chain(e.waits.iter().map(|w| &w.reason));
    let more = more
        .chain(e.plan.placements.iter().map(|p| &p.reason))
        .chain(e.plan.blocked.iter().map(|b| &b.reason));
    for source in more.flat_map(|r| &r.because_of).filter(|s| s.is_line()) {
        if !lines.contains(source) {
            lines.push(source.clone());
        }
    }
    lines
}

/// The words and what they rest on, one line left out: what takes its place is another reason.
fn words(e: &Explanation, left_out: &Source) -> Vec<String> {
    let told = |reason: &Reason| {
        let others: Vec<String> = reason
            .because_of
            .iter()
            .filter(|s| *s != left_out)
            .map(ToString::to_string)
            .collect();
        format!("{} {others:?}", reason.text)
    };
    let of_node = |n: &quorate_scheduler::explain::NodeVerdict| {
        let parts = n.components.iter().map(|c| told(&c.reason));
        parts.chain([told(&n.reason)]).collect::<Vec<_>>()
    };
    let of_nodes = e
        .resources
        .iter()
        .flat_map(|v| v.nodes.iter().flat_map(of_node));
    let of_plan = e.plan.actions.iter().map(|a| &a.reason);
    let of_plan = of_plan.chain(e.plan.placements.iter().map(|p| &p.reason));
    let of_plan = of_plan.chain(e.plan.blocked.iter().map(|b| &b.reason));
    of_nodes
        .chain(of_plan.chain(e.waits.iter().map(|w| &w.reason)).map(told))
        .collect()
}

fn check(made: &Made) -> Result<(), TestCaseError> {
    let cib = made.struck();
    let told = explain(&cib, &options());
    prop_assert_eq!(
        &told.plan.placements.len(),
        &quorate_scheduler::schedule(&cib, &options())
            .placements
            .len()
    );
    for line in named(&told) {
        let Some(configuration) = without(&cib.configuration, &line) else {
            return Err(TestCaseError::fail(format!(
                "{line} is named and is not there\n{}",
                made.text()
            )));
        };
        let other = explain(
            &Cib {
                configuration,
                ..cib.clone()
            },
            &options(),
        );
        prop_assert!(
            numbers(&other) != numbers(&told) || words(&other, &line) != words(&told, &line),
            "without {line} nothing is decided otherwise\n{}{:?}",
            made.text(),
            made.events
        );
    }
    Ok(())
}

proptest! {
    #![proptest_config(config(64))]

    #[test]
    fn without_the_line_that_a_reason_names_it_would_be_otherwise(made in made()) {
        check(&made)?;
    }

    /// Keeping score sheets does not change the decision.
    #[test]
    fn an_explained_decision_is_the_decision(made in made()) {
        let cib = made.struck();
        let plain = quorate_scheduler::schedule(&cib, &options());
        let told = explain(&cib, &options()).plan;
        prop_assert_eq!(plain.placements.iter().map(|p| (&p.resource, &p.next, p.role_next)).collect::<Vec<_>>(),
            told.placements.iter().map(|p| (&p.resource, &p.next, p.role_next)).collect::<Vec<_>>());
        prop_assert_eq!(plain.actions.iter().map(|a| (&a.key, &a.node, &a.inputs)).collect::<Vec<_>>(),
            told.actions.iter().map(|a| (&a.key, &a.node, &a.inputs)).collect::<Vec<_>>());
    }

    /// The last part of a score is the score.
    #[test]
    fn the_parts_of_a_score_lead_to_it(made in made()) {
        for verdict in explain(&made.struck(), &options()).resources {
            for node in &verdict.nodes {
                if let (Some(last), Some(score)) = (node.components.last(), node.score) {
                    prop_assert_eq!(last.after, score, "{} on {}: {:?}\n{}{:?}", verdict.resource, node.node, node, made.text(), made.events);
                }
                if let (None, Some(score)) = (node.components.last(), node.score) {
                    prop_assert_eq!(score, 0, "{} on {}\n{}{:?}", verdict.resource, node.node, made.text(), made.events);
                }
            }
        }
    }
}

fn settled(lines: &[&str]) -> Made {
    Made {
        statements: lines.iter().map(|l| (*l).to_owned()).collect(),
        events: Vec::new(),
    }
}

const TWO: [&str; 4] = [
    "node a",
    "node b",
    "property stonith-enabled=false no-quorum-policy=ignore",
    "primitive db ocf:heartbeat:Dummy op monitor interval=10s meta migration-threshold=1",
];

#[test]
fn a_threshold_names_its_line_and_the_way_out() {
    let mut made = settled(&TWO);
    made.events.push("monitor of db fails".to_owned());
    let told = explain(&made.struck(), &options());
    let verdict = &told.resources[0];
    let a = verdict
        .nodes
        .iter()
        .find(|n| n.node == "a")
        .expect("a node");
    assert_eq!(a.standing, Standing::Forbidden);
    assert_eq!(a.reason.code, Code::MigrationThreshold);
    assert!(
        a.reason.text.contains("migration-threshold=1"),
        "{}",
        a.reason.text
    );
    assert_eq!(
        a.reason.because_of[0].to_string(),
        "migration-threshold of db"
    );
    assert_eq!(a.way_out.as_ref().unwrap().text, "quorate cleanup db");
    assert_eq!(verdict.nodes[0].node, "b");
    assert_eq!(verdict.nodes[0].standing, Standing::Chosen);
}

#[test]
fn a_tie_is_explained_by_what_broke_it() {
    let mut made = settled(&TWO);
    made.statements
        .push("primitive web ocf:heartbeat:Dummy".to_owned());
    let told = explain(&made.fresh(), &options());
    let web = told.of("web").next().expect("configured");
    assert_eq!(web.nodes[0].node, "b", "the other has a resource already");
    assert_eq!(web.nodes[1].reason.code, Code::TieLoad);
    assert_eq!(made.events.len(), 0);
}

/// The simulator relies on this: whatever waits behind a cycle has the code of the cycle.
#[test]
fn a_chain_of_causes_has_the_code_of_its_root() {
    let mut made = settled(&TWO);
    let more = [
        "primitive web ocf:heartbeat:Dummy",
        "primitive last ocf:heartbeat:Dummy",
        "order one Mandatory: db web",
        "order two Mandatory: web db",
        "order three Mandatory: web last",
    ];
    made.statements.extend(more.map(str::to_owned));
    let blocked = quorate_scheduler::schedule(&made.fresh(), &options()).blocked;
    let last = blocked.iter().find(|it| it.what == "last");
    assert_eq!(
        last.map(|it| it.reason.code),
        Some(Code::OrderCycle),
        "{blocked:?}"
    );
}

#[test]
fn codes_are_unique() {
    let names: std::collections::BTreeSet<_> = Code::ALL.iter().map(|it| it.as_str()).collect();
    assert_eq!(names.len(), Code::ALL.len());
}

#[test]
fn an_instance_stops_because_of_its_own_node_and_not_because_the_others_are_full() {
    for clone in [
        "clone c db",
        "clone c db meta globally-unique=true",
        "group g db\nclone c g",
    ] {
        let mut made = settled(&[&TWO[..], &[clone]].concat());
        made.events.push("node a standby".to_owned());
        let plan = quorate_scheduler::schedule(&made.struck(), &options());
        let mut actions = plan.actions.iter();
        let stop = actions.find(|it| it.kind == quorate_scheduler::plan::ActionKind::Stop);
        let reason = &stop.expect("a stop").reason;
        assert_eq!(reason.code, Code::NodeStandby, "{clone}: {}", reason.text);
    }
}
