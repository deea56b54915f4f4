//! What must restart, what cannot run, and what waits for what.

use quorate_scheduler::plan::Plan;
use quorate_scheduler::{Options, Owed, schedule};

use crate::cluster::{Cluster, NOW, absent, dummy, history, meta, op, pair, runs};

fn plan(cluster: &Cluster) -> Plan {
    let options = Options {
        now: NOW,
        ..Options::default()
    };
    schedule(&cluster.cib(), &options)
}

/// The position of an action, given as `KEY@NODE`.
fn find(plan: &Plan, name: &str) -> Option<usize> {
    let (key, node) = name.split_once('@').expect("a node");
    let mut actions = plan.actions.iter();
    actions.position(|it| it.key == key && it.node.as_deref() == Some(node))
}

#[track_caller]
fn waits(plan: &Plan, then: &str, first: &str) -> bool {
    let [then, first] = [then, first].map(|it| find(plan, it).expect("it is planned"));
    let mut open = vec![then];
    while let Some(at) = open.pop() {
        if at == first {
            return true;
        }
        open.extend(plan.actions[at].inputs.iter().map(|it| it.0 as usize));
    }
    false
}

fn order(first: &str, then: &str, extra: &str) -> String {
    format!(r#"<rsc_order id="{first}-{then}" first="{first}" then="{then}" {extra}/>"#)
}

fn pin(resource: &str, node: &str) -> String {
    format!(r#"<rsc_location id="l-{resource}" rsc="{resource}" node="{node}" score="INFINITY"/>"#)
}

fn renamed(old: &str) -> Cluster {
    Cluster::new()
        .node("a", "", "", &[old.to_owned()])
        .node("b", "", "", &[])
        .resources(&dummy("new", ""))
        .constraints(&pin("new", "b"))
}

#[test]
fn a_renamed_resource_stops_before_it_is_probed_and_started_under_its_new_name() {
    let plan = plan(&renamed(&runs("old")));
    assert!(waits(&plan, "new_start_0@b", "old_stop_0@a"));
    assert!(waits(&plan, "new_monitor_0@a", "old_stop_0@a"));
}

#[test]
fn a_renamed_resource_waits_even_if_its_parameters_changed_too() {
    let old = runs("old").replace(r#"op-digest="""#, r#"op-digest="other""#);
    assert!(waits(
        &plan(&renamed(&old)),
        "new_start_0@b",
        "old_stop_0@a"
    ));
}

#[test]
fn a_new_resource_does_not_wait_for_a_removed_one_with_another_agent() {
    let old = runs("old").replace(r#"type="D""#, r#"type="E""#);
    assert!(!waits(
        &plan(&renamed(&old)),
        "new_start_0@b",
        "old_stop_0@a"
    ));
}

#[test]
fn a_renamed_resource_does_not_start_after_its_old_self_failed_to_stop() {
    let old = op("old", "start", 0, 2, 0).replace("old_last_0", "old_start_0");
    let plan = plan(&renamed(&history(
        "old",
        &(old + &op("old", "stop", 0, 3, 1)),
    )));
    assert_eq!(find(&plan, "new_start_0@b"), None);
    assert!(plan.blocked.iter().any(|it| it.what == "new"));
}

#[test]
fn an_instance_that_cannot_start_does_not_restart_another_clone_for_ever() {
    let clone = |id: &str, options: &str| {
        format!(
            r#"<clone id="{id}s">{}{}</clone>"#,
            meta(id, options),
            dummy(id, "")
        )
    };
    let resources = clone("base", &pair("clone-max", "1"))
        + &clone("db", &pair("interleave", "true"))
        + &clone("app", "");
    let cluster = Cluster::new()
        .node("a", "", "", &[runs("base"), runs("db"), runs("app")])
        .node("b", "", "", &[absent("base"), absent("db"), runs("app")])
        .resources(&resources)
        .constraints(&(order("bases", "dbs", "") + &order("dbs", "apps", "")));
    cluster.never_says("Restart");
    assert_eq!(plan(&cluster).actions, []);
}

#[test]
fn a_migration_precedes_the_stop_of_what_it_optionally_follows() {
    let storage = format!(r#"<clone id="disks">{}</clone>"#, dummy("disk", ""));
    let vm = dummy("vm", &meta("vm", &pair("allow-migrate", "true")));
    let standby = format!(
        r#"<instance_attributes id="s">{}</instance_attributes>"#,
        pair("standby", "on")
    );
    let cluster = Cluster::new()
        .node("a", &standby, "", &[runs("disk"), runs("vm")])
        .node("b", "", "", &[runs("disk"), absent("vm")])
        .resources(&(storage + &vm))
        .constraints(&order("disks", "vm", r#"kind="Optional""#));
    assert!(waits(
        &plan(&cluster),
        "disk_stop_0@a",
        "vm_migrate_from_0@b"
    ));
}

#[test]
fn an_optional_order_gives_way_to_a_mandatory_one() {
    let cluster = Cluster::new()
        .node("a", "", "", &[absent("p"), absent("q")])
        .resources(&(dummy("p", "") + &dummy("q", "")))
        .constraints(&(order("p", "q", "") + &order("q", "p", r#"kind="Optional""#)));
    assert!(waits(&plan(&cluster), "q_start_0@a", "p_start_0@a"));
}

#[test]
fn an_order_between_two_clones_takes_edges_in_proportion_to_their_instances() {
    const NODES: usize = 40;
    let mut cluster = Cluster::new();
    for node in 0..NODES {
        cluster = cluster.node(&format!("n{node}"), "", "", &[absent("p"), absent("q")]);
    }
    let clone = |id: &str| format!(r#"<clone id="{id}s">{}</clone>"#, dummy(id, ""));
    let cluster = cluster.resources(&(clone("p") + &clone("q")));
    let plan = plan(&cluster.constraints(&order("ps", "qs", "")));
    assert!(waits(&plan, "q_start_0@n0", "p_start_0@n39"));
    let edges: usize = plan.actions.iter().map(|it| it.inputs.len()).sum();
    assert_eq!(edges, 2 * NODES);
}

#[test]
fn a_start_in_progress_is_stopped_before_what_it_needs() {
    let starting = history("q", &op("q", "start", 0, 2, 193));
    let cluster = |role: &str| {
        Cluster::new()
            .node("a", "", "", &[runs("p"), starting.clone()])
            .resources(&(dummy("p", &meta("p", &pair("target-role", role))) + &dummy("q", "")))
            .constraints(&order("p", "q", ""))
    };
    assert!(waits(
        &plan(&cluster("Stopped")),
        "p_stop_0@a",
        "q_stop_0@a"
    ));
    assert_eq!(find(&plan(&cluster("Started")), "q_stop_0@a"), None);
}

#[test]
fn a_resource_restarts_with_the_instance_beside_it_and_with_no_other() {
    let changed = runs("p").replace(r#"op-digest="""#, r#"op-digest="other""#);
    let restarts = |here: &str, there: &str| {
        let cluster = Cluster::new()
            .node("a", "", "", &[here.to_owned(), runs("q")])
            .node("b", "", "", &[there.to_owned(), absent("q")])
            .resources(&format!(
                r#"<clone id="ps">{}</clone>{}"#,
                dummy("p", ""),
                dummy("q", "")
            ))
            .constraints(&(order("ps", "q", "") + &pin("q", "a")));
        find(&plan(&cluster), "q_stop_0@a").is_some()
    };
    assert!(restarts(&changed, &runs("p")));
    assert!(!restarts(&runs("p"), &changed));
}

#[test]
fn the_expected_copy_of_a_multiply_active_resource_restarts_only_with_what_it_needs() {
    let stops = |base: String| {
        let policy = meta("q", &pair("multiple-active", "stop_unexpected"));
        let cluster = Cluster::new()
            .node("a", "", "", &[base, runs("q")])
            .node("b", "", "", &[absent("p"), runs("q")])
            .resources(&(dummy("p", "") + &dummy("q", &policy)))
            .constraints(&(order("p", "q", "") + &pin("p", "a") + &pin("q", "a")));
        ["q_stop_0@a", "q_stop_0@b"].map(|it| find(&plan(&cluster), it).is_some())
    };
    assert_eq!(stops(runs("p")), [false, true]);
    assert_eq!(stops(absent("p")), [true, true]);
}

#[test]
fn remove_after_stop_deletes_the_history_where_a_resource_stops() {
    let cluster = |target: &str| {
        let mut cluster = Cluster::new()
            .node("a", "", "", &[runs("p")])
            .node("b", "", "", &[absent("p")])
            .resources(&dummy("p", ""))
            .constraints(&pin("p", target));
        cluster.options += &pair("remove-after-stop", "true");
        cluster
    };
    assert_eq!(plan(&cluster("a")).actions, []);
    assert!(waits(&plan(&cluster("b")), "p_delete_0@a", "p_stop_0@a"));
}

#[test]
fn missed_operations_are_announced_in_one_notification_for_each_instance() {
    let options = meta("ps", &pair("notify", "true"));
    let cluster = Cluster::new()
        .node("a", "", "", &[runs("p")])
        .node("b", "", "", &[runs("p")])
        .resources(&format!(
            r#"<clone id="ps">{options}{}</clone>"#,
            dummy("p", "")
        ));
    let owed = |node: &str, heard: &[&str]| Owed {
        operation: "start".to_owned(),
        resource: "p".to_owned(),
        node: node.to_owned(),
        heard: heard.iter().map(|it| (*it).to_owned()).collect(),
    };
    let options = Options {
        now: NOW,
        owed: vec![owed("a", &["a"]), owed("b", &[])],
        ..Options::default()
    };
    let plan = schedule(&cluster.cib(), &options);
    let told = plan.actions.iter().map(|action| {
        let nodes = action.meta.iter().find(|it| it.0 == "notify_start_uname");
        (action.node.as_deref(), nodes.map(|it| it.1.as_str()))
    });
    assert_eq!(
        told.collect::<Vec<_>>(),
        [(Some("a"), Some("b")), (Some("b"), Some("a b"))]
    );
}

#[test]
fn a_reload_waits_for_the_probes_on_other_nodes() {
    let digests = r#"op-digest="other" op-force-restart="" op-restart-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8""#;
    let cluster = Cluster::new()
        .node(
            "a",
            "",
            "",
            &[runs("db").replace(r#"op-digest="""#, digests)],
        )
        .node("b", "", "", &[])
        .resources(&dummy("db", ""));
    assert!(waits(
        &plan(&cluster),
        "db_reload-agent_0@a",
        "db_monitor_0@b"
    ));
}
