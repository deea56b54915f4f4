//! What runs becomes part of something else.

use super::unfenced::{applies, elsewhere, hears_no_more, is_lost, maintenance};
use super::*;
use crate::api::admin::Switch;

fn running(text: &str) -> Cluster {
    let mut cluster = Cluster::new(&["n1", "n2"], &unfenced(text));
    cluster.run(3_000);
    cluster
}

fn unfenced(text: &str) -> String {
    format!("{text}\n{NO_DEVICES}\nproperty stonith-enabled=false\n")
}

fn cloned(meta: &str) -> String {
    format!("primitive db ocf:sim:Database op monitor interval=10s\nclone dbs db meta {meta}")
}

/// It was to be looked at, and no plan had an instance of that number to look for.
#[test]
fn an_instance_that_became_one_too_many_in_a_maintenance_is_stopped() {
    let mut cluster = running(&cloned("globally-unique=true clone-max=2 clone-node-max=1"));
    assert_eq!(cluster.active_on("n2"), ["db:1"]);
    maintenance(&mut cluster, Switch::On);
    let text = cluster
        .state()
        .document
        .text
        .replace("clone-max=2", "clone-max=1");
    applies(&mut cluster, &text);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(5_000);
    assert!(cluster.active_on("n2").is_empty());
}

/// `db:0` was stopped as `db`, again and again, and ran on.
#[test]
fn running_instances_keep_their_names() {
    let mut cluster = running(&cloned("globally-unique=true"));
    let request = applying(unfenced(&cloned("globally-unique=false")), "");
    let reply = cluster.ask("n1", request);
    assert_eq!(
        reply.as_ref().and_then(Response::refusal),
        Some(RefusalCode::InstancesRenamed),
        "{reply:?}"
    );
}

#[test]
fn a_primitive_is_stopped_whose_name_a_cloned_group_has_taken() {
    let mut cluster = running("primitive old ocf:sim:Database");
    let text = "primitive web ocf:sim:Process\ngroup old web\nclone all old";
    applies(&mut cluster, &unfenced(text));
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["web"]);
}

#[test]
fn without_a_clone_max_each_node_has_room_for_its_share() {
    let cluster = running(&cloned("clone-node-max=2"));
    let is_surplus = |id| crate::state::instances::is_surplus(cluster.state(), id);
    assert_eq!(
        cluster.active_on("n1").len() + cluster.active_on("n2").len(),
        4
    );
    assert!(!is_surplus("db:3") && is_surplus("db:4"));
}

/// Seed 1798272921558: the operator was told that it may not run there, and it ran on.
#[test]
fn a_ban_holds_for_whatever_a_clone_multiplies() {
    let unique = cloned("globally-unique=true");
    let grouped = format!("primitive {CLONED} ocf:sim:Process\ngroup all {CLONED}\nclone each all");
    for (text, resource) in [(&unique, "db"), (&grouped, "all"), (&grouped, CLONED)] {
        let mut cluster = running(text);
        let request = Request::Ban {
            resource: resource.to_owned(),
            node: Some("n2".into()),
            expires_ms: None,
            who: String::new(),
        };
        cluster.ask("n1", request);
        cluster.run(5_000);
        assert!(cluster.active_on("n2").is_empty(), "{resource} of {text}");
    }
}

/// Seed 1798272943565: without fencing, it was left alone on a node that is lost, and then made a clone.
#[test]
fn the_only_instance_of_a_clone_is_as_exclusive_as_a_primitive() {
    let alone = "primitive db ocf:sim:Database meta is-managed=false op monitor interval=10s";
    let by_default = cloned("interleave=true") + "\nrsc_defaults clone-max=1";
    for single in [cloned("clone-max=1"), by_default] {
        let text = unfenced(&single);
        let mut cluster = Cluster::new(&["n1", "n2", "n3"], &text);
        cluster.elect_node("n2");
        cluster.run(3_000);
        applies(&mut cluster, &unfenced(alone));
        hears_no_more(&mut cluster, "n1");
        is_lost(&mut cluster, "n1");
        applies(&mut cluster, &text);
        cluster.run(400_000);
        assert_eq!(cluster.active_on("n1"), ["db"]);
        assert!(elsewhere(&cluster).is_empty(), "{single}");
    }
}

#[test]
fn a_clone_that_has_one_instance_at_other_times_has_its_several_now() {
    let cluster = running(&format!(
        "primitive {CLONED} ocf:sim:Process\n\
         clone each {CLONED} meta 9: rule date lt 2001-01-01 clone-max=1 meta 1: clone-max=2"
    ));
    assert_eq!(
        [cluster.active_on("n1"), cluster.active_on("n2")],
        [[CLONED]; 2]
    );
}

#[test]
fn instances_have_numbers_where_the_scheduler_gives_them_some() {
    let by_default = format!(
        "{}\nrsc_defaults globally-unique=true",
        cloned("clone-max=2")
    );
    let script =
        format!("primitive {CLONED} lsb:web\nclone each {CLONED} meta globally-unique=true");
    let twice = cloned("1: globally-unique=false meta 9: globally-unique=true");
    for (text, id) in [(by_default, "db"), (script, CLONED), (twice, "db")] {
        let cluster = running(&text);
        let active = cluster.active_on("n2");
        let is_numbered =
            crate::state::instances::numbering(&cluster.state().configuration, id).is_some();
        assert_eq!(active.len(), 1, "{text}");
        assert_eq!(active[0].contains(':'), is_numbered, "{text}");
    }
}

/// Its failure had gone from the history with a maintenance, and its count kept it down.
#[test]
fn a_cleanup_of_all_forgets_the_failures_of_numbered_instances() {
    let mut cluster = Cluster::new(
        &["n1", "n2"],
        &unfenced(&cloned("globally-unique=true clone-max=1")),
    );
    for node in ["n1", "n2"] {
        cluster
            .scripted
            .insert(format!("db:0 start {node}"), [1].into());
    }
    cluster.run(5_000);
    maintenance(&mut cluster, Switch::On);
    maintenance(&mut cluster, Switch::Off);
    cluster.run(5_000);
    assert!(cluster.active_on("n1").is_empty());
    let (resource, node, who) = (None, None, String::new());
    cluster.ask(
        "n1",
        Request::Cleanup {
            resource,
            node,
            who,
        },
    );
    cluster.run(5_000);
    assert_eq!(cluster.active_on("n1"), ["db:0"]);
}

/// Both weighed the same, and on a split the standby had the primary powered off.
#[test]
fn a_promoted_instance_with_a_priority_outweighs_the_other_one() {
    let cluster = running(&format!(
        "primitive {CLONED} ocf:sim:Process\nclone all {CLONED} meta promotable=true priority=5\n\
         location top all role=Promoted 100: n2"
    ));
    let weight = |node: &str| crate::state::weight::of_node(cluster.state(), &node.into());
    assert!(weight("n2") > weight("n1"));
}
