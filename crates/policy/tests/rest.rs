//! What is left out because it stays as it is changes nothing: the plan is the one that is made when every resource
//! goes through every stage.

#![allow(
    clippy::disallowed_methods,
    reason = "a test reads recorded cases from files"
)]

mod common;

use common::{config, made, made_rich, options};
use proptest::prelude::*;
use quorate_model::cib::Cib;
use quorate_policy::converge::settle;
use quorate_policy::event::{Event, apply};
use quorate_policy::{Options, decide_thoroughly, schedule};
use std::path::Path;

/// Where the two differ, in a few words, by the recorded rules or by a cluster's own.
fn difference(cib: &Cib, options: &Options) -> Option<String> {
    let own = Options {
        own_rules: true,
        ..options.clone()
    };
    difference_by(cib, options).or_else(|| difference_by(cib, &own))
}

fn difference_by(cib: &Cib, options: &Options) -> Option<String> {
    let (short, whole) = (schedule(cib, options), decide_thoroughly(cib, options));
    if short == whole {
        return None;
    }
    let keys = |plan: &quorate_policy::plan::Plan| -> Vec<String> {
        let of = |a: &quorate_policy::plan::Action| {
            format!("{} on {:?} after {:?}", a.key, a.node, a.inputs)
        };
        plan.actions.iter().map(of).collect()
    };
    let (left, right) = (keys(&short), keys(&whole));
    let at = left.iter().zip(&right).position(|(a, b)| a != b);
    Some(format!(
        "{} actions, not {}; first difference {at:?}; blocked {:?} {:?}",
        left.len(),
        right.len(),
        short.blocked,
        whole.blocked
    ))
}

proptest! {
    #![proptest_config(config(192))]

    #[test]
    fn a_random_cluster_gets_the_same_plan(made in made()) {
        let settled = settle(&made.fresh(), &options()).cib;
        for cib in [made.fresh(), settled, made.struck()] {
            let found = difference(&cib, &options());
            prop_assert!(found.is_none(), "{found:?}\n{}{:?}", made.text(), made.events);
        }
    }
}

proptest! {
    #![proptest_config(config(96))]

    #[test]
    fn so_does_one_with_every_construct(made in made_rich()) {
        let settled = settle(&made.fresh(), &options()).cib;
        for cib in [settled, made.struck()] {
            let found = difference(&cib, &options());
            prop_assert!(found.is_none(), "{found:?}\n{}{:?}", made.text(), made.events);
        }
    }
}

/// As the daemon writes histories: those of instances that are alike go by the name without a number.
fn without_numbers(cib: &mut Cib) {
    for history in cib
        .status
        .nodes
        .iter_mut()
        .flat_map(|node| &mut node.resources)
    {
        let long = history.id.to_string();
        let Some((name, _)) = long.split_once(':') else {
            continue;
        };
        let mut operations = history.operations.as_slice().to_vec();
        for operation in &mut operations {
            let key = operation
                .key
                .as_deref()
                .unwrap_or_default()
                .replace(&long, name);
            operation.id = operation.id.replace(&long, name).as_str().into();
            operation.key = Some(key.as_str().into());
        }
        history.id = name.into();
        history.operations = operations.into();
    }
}

/// In large clusters most resources are instances of clones, one on each node: shortcuts for those, too, change nothing.
#[test]
fn instances_on_every_node_get_the_same_plan() {
    let mut text = "property stonith-enabled=false\n".to_owned();
    for node in 0..12 {
        text += &format!("node n{node}\n");
    }
    for (clone, more) in [
        "",
        "interleave=true",
        "clone-max=7",
        "migration-threshold=1",
    ]
    .iter()
    .enumerate()
    {
        text += &format!(
            "primitive p{clone} ocf:heartbeat:Dummy op monitor interval=10s\nclone c{clone} p{clone} meta {more}\n"
        );
    }
    text += "order o Mandatory: c0 c1\n";
    let configuration = quorate_model::crm::parse(&text).0.into_configuration();
    let fresh = Cib {
        configuration,
        ..Cib::default()
    };
    let fresh = quorate_policy::converge::all_up(fresh);
    let mut settled = settle(&fresh, &options()).cib;
    without_numbers(&mut settled);
    let events = [
        "monitor of p0 fails on n3",
        "monitor of p3 fails on n5",
        "node n4 standby",
        "node n7 down",
        "node n7 up",
        "without o",
    ];
    let mut states = vec![fresh, settled.clone()];
    for event in events {
        let event = Event::parse(event).expect("an event");
        apply(&mut settled, &event, options().now).expect("it can happen");
        without_numbers(&mut settled);
        states.push(settled.clone());
    }
    for (number, state) in states.iter().enumerate() {
        assert_eq!(difference(state, &options()), None, "state {number}");
    }
}

/// The recorded clusters have every construct, but mostly in trouble: each is settled first, then loses one service.
#[test]
fn a_recorded_cluster_gets_the_same_plan() {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folders = ["../../../shared", "../../../../shared"];
    let found = folders
        .iter()
        .find_map(|f| std::fs::read_dir(here.join(f).join("conformance/cases/xml")).ok());
    let Some(files) = found else {
        println!("SKIPPED: the recorded cases are not beside the workspace");
        return;
    };
    // Settling them all takes a minute: every fourth, unless more was asked for.
    let step = if config(0).cases == 0 { 4 } else { 1 };
    let mut paths: Vec<_> = files.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    let (mut compared, mut different) = (0, Vec::new());
    for path in paths.into_iter().step_by(step) {
        let text = std::fs::read_to_string(&path).expect("a case is readable");
        let cib = quorate_model::xml::read::read(&text).expect("a case is well formed");
        let settled = settle(&cib, &options()).cib;
        let mut states = vec![cib];
        let service = settled.status.nodes.iter().find_map(|node| {
            let runs = |h: &&quorate_model::status::ResourceHistory| {
                h.operations.iter().any(|o| o.interval_ms > 0 && o.rc == 0)
            };
            node.resources.iter().find(runs).map(|h| h.id.to_string())
        });
        if let Some(service) = service {
            let mut struck = settled.clone();
            let event = Event::parse(&format!("monitor of {service} fails")).expect("an event");
            if apply(&mut struck, &event, options().now).is_ok() {
                states.push(struck);
            }
        }
        states.push(settled);
        for state in &states {
            compared += 1;
            if let Some(difference) = difference(state, &options()) {
                different.push(format!("{}: {difference}", path.display()));
            }
        }
    }
    println!(
        "{} of {compared} plans are the same",
        compared - different.len()
    );
    assert!(different.is_empty(), "{}", different.join("\n"));
}
