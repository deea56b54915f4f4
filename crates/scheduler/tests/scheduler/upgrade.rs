//! States in which the first release leaves everything running.

use quorate_model::cib::Cib;
use quorate_scheduler::converge::{all_up, settle};
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::plan::ActionKind;
use quorate_scheduler::{Options, schedule};

use crate::common::{NOW, options};

const NODES: &str = "node a\nnode b\nproperty stonith-enabled=false\n";

/// The keys of the stops that are planned under `later`, once a cluster has settled under `first` and had these events.
fn stops(first: &str, events: &[&str], later: &str) -> Vec<String> {
    let parse = |text| {
        quorate_model::crm::parse(&format!("{NODES}{text}"))
            .0
            .into_configuration()
    };
    let options = Options {
        own_rules: true,
        ..options()
    };
    let fresh = all_up(Cib {
        configuration: parse(first),
        ..Cib::default()
    });
    let mut cib = settle(&fresh, &options).cib;
    for event in events {
        apply(&mut cib, &Event::parse(event).expect("an event"), NOW).expect("it applies");
    }
    cib.configuration = all_up(Cib {
        configuration: parse(later),
        ..Cib::default()
    })
    .configuration;
    let actions = schedule(&cib, &options).actions.into_iter();
    let stops = actions.filter(|it| it.kind == ActionKind::Stop);
    stops.map(|it| it.key).collect()
}

#[test]
fn what_runs_beside_a_blocked_resource_keeps_running() {
    let text = "primitive base ocf:x:D\nprimitive app ocf:x:D\ncolocation beside inf: app base\n";
    assert_eq!(stops(text, &["stop of base fails"], text), [""; 0]);
}

#[test]
fn a_resource_does_not_flee_from_a_clone_that_is_everywhere() {
    let common =
        "primitive p ocf:x:D\nprimitive q ocf:x:D\nclone c q\ncolocation apart -100: p c\n";
    for node in ["a", "b"] {
        let pinned = format!("{common}location pin p inf: {node}\n");
        assert_eq!(stops(&pinned, &[], common), [""; 0], "{node}");
    }
}

#[test]
fn a_preference_of_a_group_that_is_not_colocated_concerns_its_first_member() {
    let common = "rsc_defaults resource-stickiness=1\nprimitive p ocf:x:D\nprimitive m ocf:x:D\nprimitive n ocf:x:D\n\
        group g m n meta collocated=false\nlocation p-a p inf: a\n";
    let first = format!("{common}location m-a m inf: a\nlocation n-b n inf: b\n");
    let later = format!("{common}colocation near 100: g p\n");
    assert_eq!(stops(&first, &[], &later), [""; 0]);
}
