//! Answers to an operator's requests claim only what happens.

use super::handiwork::running;
use super::*;
use crate::api::admin::{Lifetime, Switch};

fn cluster_with(more: &str) -> Cluster {
    running(&format!(
        "primitive db ocf:sim:Database op monitor interval=1s {more}\n{NO_DEVICES}\n"
    ))
}

fn answer(cluster: &mut Cluster, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    let (resource, who) = (words[words.len().min(2) - 1].to_owned(), String::new());
    let (node, expires_ms) = (words.get(2).map(|it| NodeName::from(*it)), None);
    let switch = match words[0] {
        "start" | "standby" | "maintain" => Switch::On,
        _ => Switch::Off,
    };
    let request = match words[0] {
        "start" | "stop" => Request::Run {
            resource,
            switch,
            who,
        },
        "restart" => Request::Restart {
            resource,
            node,
            who,
        },
        "move" => Request::Move {
            resource,
            node,
            expires_ms,
            who,
        },
        "ban" => Request::Ban {
            resource,
            node,
            expires_ms,
            who,
        },
        "clear" => Request::Clear {
            resource,
            node,
            who,
        },
        "cleanup" => Request::Cleanup {
            resource: words.get(1).map(|_| resource),
            node,
            who,
        },
        "standby" | "online" => Request::Standby {
            node: NodeName(resource),
            switch,
            lifetime: Lifetime::Forever,
            who,
        },
        "maintain" | "resume" => Request::Maintenance {
            node: words.get(1).map(|_| NodeName(resource)),
            switch,
            who,
        },
        _ => Request::Reprobe { node, who },
    };
    super::moves::told(cluster, request)
}

#[track_caller]
fn check(cluster: &mut Cluster, answers: &[(&str, &str)]) {
    for (command, expected) in answers {
        let answer = answer(cluster, command);
        assert!(answer.contains(expected), "{command}: {answer}");
    }
}

#[test]
fn what_the_cluster_does_not_manage_is_not_said_to_change() {
    for (meta, before, why) in [
        (
            "meta is-managed=false",
            "",
            "db is unmanaged (is-managed=false)",
        ),
        (
            "meta maintenance=true",
            "",
            "db is unmanaged (maintenance=true)",
        ),
        ("", "maintain", "the cluster is in maintenance"),
        ("", "maintain n1", "n1 is in maintenance"),
    ] {
        let mut cluster = cluster_with(meta);
        cluster
            .hosts
            .get_mut("n1")
            .expect("n1")
            .active
            .insert("db".to_owned());
        answer(&mut cluster, "reprobe");
        if !before.is_empty() {
            answer(&mut cluster, before);
        }
        for command in [
            "restart db",
            "move db n2",
            "ban db n1",
            "clear db",
            "stop db",
            "stop db",
            "start db",
        ] {
            check(&mut cluster, &[(command, why)]);
        }
        check(&mut cluster, &[("standby n1", "in standby, but")]);
        assert_eq!(cluster.count("db stop"), 0, "{why}");
    }
}

#[test]
fn a_request_that_changes_nothing_says_so() {
    check(
        &mut cluster_with(""),
        &[
            ("start db", "nothing changed"),
            ("online n2", "nothing changed"),
            ("resume n2", "nothing changed"),
            ("resume", "not in maintenance"),
            ("cleanup db", "db has no failures to clear"),
            ("cleanup db:0", "db has no failures to clear"),
            ("move db n1", "db is already on n1"),
            ("move db n1", "nothing changed"),
            ("clear db", "db: removed the move to n1"),
            ("standby n2", "no service runs there"),
            ("standby n2", "n2 is already in standby"),
            ("ban db n3", "db is banned from n3"),
            ("move db", "will stop: no other node can run it"),
        ],
    );
}

#[test]
fn a_move_to_a_node_that_cannot_run_the_resource_is_refused() {
    let tied = "\nprimitive fs ocf:sim:Disk\nlocation never fs -inf: n2\n";
    for (more, before, why) in [
        ("\nlocation never db -inf: n2".to_owned(), "", "never"),
        (
            "\nlocation never db -inf: n2".to_owned(),
            "stop db",
            "never",
        ),
        (
            "\nlocation never db -inf: n2".to_owned(),
            "maintain",
            "never",
        ),
        (format!("{tied}colocation with inf: db fs"), "", "with"),
        (format!("{tied}group g db fs"), "", "never"),
        (
            "\nproperty symmetric-cluster=false\nlocation l db 1: n1".to_owned(),
            "standby n2",
            "standby",
        ),
        (String::new(), "maintain n2", "maintenance"),
    ] {
        let mut cluster = cluster_with(&more);
        if !before.is_empty() {
            answer(&mut cluster, before);
        }
        let moved = if more.contains("group") { "g" } else { "db" };
        let answer = answer(&mut cluster, &format!("move {moved} n2"));
        let reason = answer.strip_prefix(&format!("refused: cannot move {moved} to n2: "));
        assert!(
            reason.is_some_and(|it| it.contains(why)),
            "{more}: {answer}"
        );
        assert!(cluster.state().moves.is_empty());
    }
}

#[test]
fn a_move_to_a_witness_or_an_offline_node_is_refused() {
    let text = format!("primitive db ocf:sim:Database\n{NO_DEVICES}\n");
    let mut cluster = Cluster::new(&["n1", "n2", "n3", "w"], &text);
    cluster.run(5_000);
    cluster.cut("n3");
    cluster.run(5_000);
    check(
        &mut cluster,
        &[
            (
                "move db w",
                "refused: cannot move db to w: w is not a server",
            ),
            ("move db n3", "refused: cannot move db to n3: n3 is offline"),
        ],
    );
}

#[test]
fn a_stopped_resource_can_be_moved_before_it_starts() {
    let mut cluster = cluster_with("meta target-role=Stopped");
    check(
        &mut cluster,
        &[
            ("move db n3", "not running now"),
            ("start db", "db is set to run"),
        ],
    );
    assert_eq!(cluster.active_on("n3"), ["db"]);
}

#[test]
fn a_probe_that_finds_a_healthy_service_is_no_failure() {
    let mut cluster = cluster_with("");
    for command in ["reprobe", "cleanup db"] {
        answer(&mut cluster, command);
        check(&mut cluster, &[("cleanup", "no failures to clean up")]);
    }
}

#[test]
fn the_cleanup_of_a_member_clears_the_failures_of_its_group() {
    let others = "\nprimitive fs ocf:sim:Disk op monitor interval=1s\ngroup g fs db\n\
                  primitive log ocf:sim:Disk op monitor interval=1s\nlocation l log 9: n1\nlocation m g 9: n1";
    let mut cluster = cluster_with(others);
    let active = &mut cluster.hosts.get_mut("n1").expect("n1").active;
    active.retain(|id| id == "db");
    cluster.run(5_000);
    check(
        &mut cluster,
        &[
            ("cleanup db", "cleared the failures of fs;"),
            ("cleanup", "cleared the failures of log;"),
        ],
    );
}
