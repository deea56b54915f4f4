//! States in which nothing should be stopped or moved.

use quorate_model::cib::Cib;
use quorate_model::status::NodeState;
use quorate_scheduler::converge::{all_up, settle};
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::plan::ActionKind;
use quorate_scheduler::schedule;

use crate::common::{NOW, options};

const NODES: &str = "node a\nnode b\nproperty stonith-enabled=false\n";

/// A cluster that has settled under `first`, has had these events, and is now configured as `later`.
fn struck(first: &str, events: &[&str], later: &str) -> Cib {
    let fresh = |text| {
        let (document, _) = quorate_model::crm::parse(&format!("{NODES}{text}"));
        all_up(Cib {
            configuration: document.into_configuration(),
            ..Cib::default()
        })
    };
    let mut cib = settle(&fresh(first), &options()).cib;
    for event in events {
        apply(&mut cib, &Event::parse(event).expect("an event"), NOW).expect("it applies");
    }
    cib.configuration = fresh(later).configuration;
    cib
}

/// The keys of the actions that are planned for such a cluster.
fn actions(first: &str, events: &[&str], later: &str) -> Vec<String> {
    keys(&struck(first, events, later))
}

fn keys(cib: &Cib) -> Vec<String> {
    let actions = schedule(cib, &options()).actions.into_iter();
    let real = actions.filter(|it| it.kind != ActionKind::Pseudo);
    real.map(|it| it.key).collect()
}

/// The keys of the stops among them.
fn stops(first: &str, events: &[&str], later: &str) -> Vec<String> {
    let mut keys = actions(first, events, later);
    keys.retain(|key| key.ends_with("_stop_0"));
    keys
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

#[test]
fn a_primitive_whose_template_is_missing_is_left_running() {
    let first = "rsc_template t ocf:x:D\nprimitive p @t op monitor interval=10s\n";
    assert_eq!(actions(first, &[], "primitive p @t\n"), [""; 0]);
}

#[test]
fn an_instance_that_cannot_be_stopped_displaces_no_healthy_one() {
    let clone = |most: u32| {
        format!(
            "primitive p ocf:x:D\nclone c p meta globally-unique=true clone-max=2 clone-node-max={most}\n\
             location only c -inf: b\n"
        )
    };
    assert_eq!(stops(&clone(2), &[], &clone(1)).len(), 1);
    assert_eq!(stops(&clone(2), &["stop of p:1 fails"], &clone(1)), [""; 0]);
}

#[test]
fn a_resource_does_not_flee_to_a_blocked_instance_of_the_clone_that_it_avoids() {
    let common =
        "primitive p ocf:x:D\nprimitive q ocf:x:D\nclone c q\ncolocation apart -100: p c\n";
    let pinned = format!("{common}location pin p inf: a\n");
    assert_eq!(stops(&pinned, &["stop of q fails on b"], common), [""; 0]);
}

#[test]
fn nothing_that_may_run_in_a_guest_starts_while_its_machine_cannot_be_stopped() {
    let text = "primitive vm ocf:x:D meta remote-node=guest\nprimitive p ocf:x:D\nlocation inside p 100: guest\n";
    let events = ["guest fails", "stop of vm fails"];
    let mut cib = struck(text, &events, text);
    cib = settle(&cib, &options()).cib;
    let history = cib.status.nodes.iter().filter(|it| it.uname != "guest");
    let of_p = history
        .flat_map(|it| &it.resources)
        .filter(|it| it.id == "p");
    let mut results = of_p.flat_map(|it| &it.operations).peekable();
    assert!(results.peek().is_some());
    assert!(results.all(|it| it.operation != "start"));
}

#[test]
fn a_container_on_a_remote_node_keeps_its_connection_if_that_node_follows_the_bundle() {
    let text = "primitive r ocf:pacemaker:remote\nprimitive p ocf:x:D\n\
        bundle web docker image=x replicas=1 network control-port=9999 primitive p\n\
        location there web inf: r\ncolocation near 10: r web\n";
    let apart = text.replace("colocation near 10: r web\n", "");
    let mut stops = stops(&apart, &[], text);
    stops.retain(|key| key != "r_stop_0");
    assert_eq!(stops, [""; 0]);
}

#[test]
fn an_exclusive_location_confines_a_group_or_one_member() {
    let common = "primitive p ocf:x:D\nprimitive q ocf:x:D\ngroup g p q\nlocation here g inf: a\n";
    let later = format!("{common}location only q resource-discovery=exclusive 1: b\n");
    assert_eq!(stops(common, &[], &later), ["q_stop_0", "p_stop_0"]);
    assert_eq!(
        stops(
            common,
            &[],
            &later
                .replace("only q", "only g")
                .replace("here g inf", "here g 5")
        )
        .len(),
        2
    );
}

#[test]
fn clone_min_applies_to_a_pair_and_to_a_set() {
    let common = "primitive p ocf:x:D\nprimitive q ocf:x:D\nprimitive r ocf:x:D\nclone c p meta clone-min=3\n";
    let with = |order: &str| {
        stops(
            common,
            &[],
            &format!("{common}order o Mandatory: {order}\n"),
        )
    };
    assert_eq!(with("c q"), ["q_stop_0"]);
    assert_eq!(with("c q r"), ["r_stop_0", "q_stop_0"]);
    assert_eq!(with("[ c ] q"), ["q_stop_0"]);
}

/// Each file is a generated cluster that the first release has settled, reduced to what one rule needs.
#[test]
#[allow(clippy::disallowed_methods, reason = "reads the test's own files")]
fn nothing_is_planned_where_the_first_release_plans_nothing() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/scheduler/settled");
    let files = std::fs::read_dir(directory).expect("a directory");
    let files: Vec<_> = files.map(|it| it.expect("an entry").path()).collect();
    assert!(!files.is_empty());
    let planned = files.iter().filter_map(|file| {
        let text = std::fs::read_to_string(file).expect("a file");
        let cib = quorate_model::xml::read::read(&text).expect("a CIB");
        let keys = keys(&cib);
        (!keys.is_empty()).then(|| format!("{}: {keys:?}", file.display()))
    });
    assert_eq!(planned.collect::<Vec<_>>(), [""; 0]);
}

#[test]
fn nothing_starts_beside_a_blocked_resource_that_it_must_avoid() {
    let first = "primitive p ocf:x:D\nlocation p-a p inf: a\n";
    let later =
        format!("{first}primitive q ocf:x:D\ncolocation apart -inf: q p\nlocation q-a q 100: a\n");
    let cib = settle(&struck(first, &["stop of p fails"], &later), &options()).cib;
    let has_started = |node: &&NodeState| {
        let histories = node.resources.iter().filter(|it| it.id == "q");
        (histories.flat_map(|it| &it.operations)).any(|it| it.operation == "start")
    };
    let nodes = cib.status.nodes.iter().filter(has_started);
    assert_eq!(nodes.map(|it| &*it.uname).collect::<Vec<_>>(), ["b"]);
}

#[test]
fn a_dependent_moves_a_running_group_only_if_all_members_are_critical() {
    for (critical, moved) in [(true, 2), (false, 0)] {
        let common = format!(
            "primitive p ocf:x:D\nprimitive m ocf:x:D\nprimitive n ocf:x:D meta critical={critical}\n\
             group g m n\nlocation g-a g 1: a\nlocation p-b p inf: b\n"
        );
        let later = format!("{common}colocation near 100: p g\n");
        assert_eq!(stops(&common, &[], &later).len(), moved);
    }
}
