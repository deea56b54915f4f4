//! Rules with times: the plan says when it has to be made anew.

use crate::cluster::{Cluster, NOW, absent, dummy, history, meta, op, pair, runs};
use quorate_scheduler::{Options, schedule};

/// The midnight after [`NOW`].
const MIDNIGHT: i64 = 1_700_006_400;

/// What holds from midnight on.
const RULE: &str = r#"<rule id="r" score="0"><date_expression id="d" operation="in_range" start="2023-11-15T00:00:00Z"/></rule>"#;

fn set(kind: &str, name: &str) -> String {
    format!(r#"<{kind} id="s">{RULE}{}</{kind}>"#, pair(name, "1"))
}

#[track_caller]
fn is_looked_at_again(cluster: &Cluster) {
    let options = Options {
        now: NOW,
        ..Options::default()
    };
    let plan = schedule(&cluster.cib(), &options);
    assert_eq!(plan.recheck_at, Some(MIDNIGHT));
    // What is past changes nothing more.
    let options = Options {
        now: MIDNIGHT,
        ..Options::default()
    };
    assert_eq!(schedule(&cluster.cib(), &options).recheck_at, None);
}

/// One resource that runs.
fn running(inner: &str) -> Cluster {
    Cluster::new()
        .node("a", "", "", &[runs("p")])
        .resources(&dummy("p", inner))
}

#[test]
fn when_the_lifetime_of_a_constraint_begins() {
    let constraints = [
        r#"rsc_location id="l" rsc="p" node="a" score="-INFINITY""#,
        r#"rsc_colocation id="l" rsc="p" with-rsc="q" score="INFINITY""#,
        r#"rsc_order id="l" first="q" then="p""#,
    ];
    for text in constraints {
        let (kind, _) = text.split_once(' ').expect("attributes");
        let cluster = Cluster::new()
            .node("a", "", "", &[runs("p"), absent("q")])
            .resources(&(dummy("p", "") + &dummy("q", &meta("q", &pair("target-role", "Stopped")))))
            .constraints(&format!("<{text}><lifetime>{RULE}</lifetime></{kind}>"));
        is_looked_at_again(&cluster);
        // Until then it says nothing.
        cluster.never_says("Stop p");
    }
}

#[test]
fn when_parameters_change() {
    is_looked_at_again(&running(&set("instance_attributes", "x")));
    let stopped = Cluster::new()
        .node("a", "", "", &[absent("p")])
        .resources(&dummy("p", &set("instance_attributes", "x")));
    is_looked_at_again(&stopped);
}

#[test]
fn when_attributes_of_an_operation_change() {
    for kind in ["instance_attributes", "meta_attributes"] {
        let monitor = format!(
            r#"<operations><op id="m" name="monitor" interval="10s">{}</op></operations>"#,
            set(kind, "timeout")
        );
        is_looked_at_again(&running(&monitor));
        let operations = op("p", "start", 0, 2, 0) + &op("p", "monitor", 10_000, 3, 0);
        let watched = Cluster::new()
            .node("a", "", "", &[history("p", &operations)])
            .resources(&dummy("p", &monitor));
        is_looked_at_again(&watched);
    }
}

#[test]
fn when_capacities_change() {
    is_looked_at_again(&running(&set("utilization", "cpu")));
    let node = Cluster::new()
        .node("a", &set("utilization", "cpu"), "", &[])
        .resources("");
    is_looked_at_again(&node);
}

#[test]
fn when_attributes_of_a_node_change() {
    let permanent = Cluster::new()
        .node("a", &set("instance_attributes", "x"), "", &[])
        .resources("");
    is_looked_at_again(&permanent);
    let mut transient = Cluster::new().node("a", "", "", &[]).resources("");
    let end = "</transient_attributes>";
    let with_rule = set("instance_attributes", "x") + end;
    transient.status = transient.status.replace(end, &with_rule);
    is_looked_at_again(&transient);
}
