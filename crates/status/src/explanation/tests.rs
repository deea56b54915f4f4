//! Explanations of a small configuration in which everything runs.

use jiff::tz::TimeZone;
use quorate_fixtures::NOW;
use quorate_scheduler::event::{self, Event};
use quorate_scheduler::explain::explain;

use super::{Report, Scene};
use crate::inputs::Inputs;
use crate::lines::Lines;

const TEXT: &str = "\
node a
node b
node c
primitive fs Dummy op monitor interval=10s
primitive db Dummy op monitor interval=10s
group g fs db
location likes-a g 100: a
location not-c g -inf: c
location nor-there db -inf: c
primitive alone Dummy op monitor interval=10s meta target-role=Stopped
primitive middle Dummy
primitive last Dummy
colocation one inf: middle alone
colocation two inf: last middle
primitive banned Dummy
primitive follower Dummy
colocation three inf: follower banned
location ban-a banned -inf: a
location ban-b banned -inf: b
location ban-c banned -inf: c
property stonith-enabled=false
";

fn told(resource: &str) -> String {
    said(resource, None)
}

fn if_happened(resource: &str, event: &str) -> String {
    said(resource, Some(event))
}

fn said(resource: &str, event: Option<&str>) -> String {
    let inputs = Inputs::of_text("c.crm".to_owned(), TEXT.to_owned(), NOW / 1000).unwrap();
    let lines = Lines::new("c.crm", &inputs.text, &inputs.cib);
    let explained = explain(&inputs.cib, &inputs.options);
    let scene = Scene {
        resource,
        parts: &[resource.to_owned()],
        cib: &inputs.cib,
        options: &inputs.options,
        lines: &lines,
    };
    let Some(event) = event else {
        return Report::new(&scene, &explained).text(&TimeZone::UTC);
    };
    let mut changed = inputs.cib.clone();
    event::apply(
        &mut changed,
        &Event::parse(event).unwrap(),
        inputs.options.now,
    )
    .unwrap();
    let then = explain(&changed, &inputs.options);
    let scene = Scene {
        cib: &changed,
        ..scene
    };
    let mut report = Report::new(&scene, &then);
    report.what_if(&scene, &explained, &then, vec![event.to_owned()]);
    report.text(&TimeZone::UTC)
}

#[test]
fn each_reason_is_said_once() {
    let said = told("db");
    assert!(said.contains("  runs on a: "), "{said}");
    assert!(
        said.contains("  not on b: it is colocated with fs, which runs on a\n"),
        "{said}"
    );
    assert_eq!(said.matches("it is colocated with fs").count(), 1, "{said}");
    assert_eq!(
        said.matches("location nor-there db -inf: c").count(),
        1,
        "{said}"
    );
    assert!(!said.contains("its score is -INFINITY"), "{said}");
}

#[test]
fn reasons_that_differ_by_node_are_not_repeated_in_the_summary() {
    let said = told("follower");
    for node in ["a", "b", "c"] {
        let cause = format!("The cause, for banned: location constraint ban-{node} applies");
        assert_eq!(said.matches(&cause).count(), 1, "{said}");
    }
    assert!(!said.contains("-INFINITY it is colocated"), "{said}");
}

#[test]
fn what_holds_for_several_nodes_is_one_sentence() {
    let said = told("alone");
    assert!(
        said.contains("not placed on any node: its target-role is Stopped"),
        "{said}"
    );
    assert!(said.contains("  not on a, b, c: "), "{said}");
}

#[test]
fn without_quorum_it_is_said_to_stop_and_why() {
    let said = if_happened("db", "quorum lost");
    assert!(said.contains("now db on a; then db nowhere"), "{said}");
    assert!(
        said.contains("the stop of db on a: the cluster has no quorum (no-quorum-policy=stop)"),
        "{said}"
    );
    assert_eq!(said.matches("bring enough nodes back").count(), 1, "{said}");
}

#[test]
fn a_start_that_fails_moves_it_on() {
    let said = if_happened("db", "start of db fails on a");
    assert!(said.contains("now db on a; then db on b"), "{said}");
}

#[test]
fn a_chain_of_colocations_is_followed_to_its_first_cause() {
    let said = told("last");
    assert!(
        said.contains("The cause, for alone: its target-role is Stopped"),
        "{said}"
    );
}
