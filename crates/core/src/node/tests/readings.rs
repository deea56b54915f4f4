//! Power states that an operator asks for (`fence check`).

use super::fencing::with;
use super::*;
use crate::api::admin::Reader;

fn read(cluster: &mut Cluster, asked: &str, node: &str) -> Option<Response> {
    let node = NodeName::from(node);
    cluster.ask(asked, Request::FenceCheck { node })
}

fn reader(node: &str, others: &[&str]) -> Reader {
    Reader {
        node: Some(node.into()),
        others: others.iter().map(|name| NodeName::from(*name)).collect(),
    }
}

/// The asked node's own way to the device says nothing of the way that a fencing takes.
#[test]
fn a_power_state_is_read_where_the_fencing_would_be_carried_out() {
    let mut cluster = with("location not-home ipmi -inf: n1\nfencing_topology n1: ipmi\n");
    for asked in ["n1", "n2", "w"] {
        let said = vec![("ipmi".to_owned(), "on".to_owned())];
        let by = vec![reader("n2", &["w"])];
        assert_eq!(
            read(&mut cluster, asked, "n1"),
            Some(Response::Power(said, by)),
            "asked {asked}"
        );
    }
    assert_eq!(cluster.count("ipmi power-status n2"), 3);
    assert_eq!(cluster.count("ipmi power-status n1"), 0);
}

#[test]
fn a_device_that_nobody_there_may_run_is_named() {
    let bans = "location a ipmi -inf: n1\nlocation b ipmi -inf: n2\nlocation c ipmi -inf: w\n";
    let mut cluster = with(&format!("{bans}fencing_topology n1: ipmi\n"));
    let Some(Response::Power(said, by)) = read(&mut cluster, "n1", "n1") else {
        panic!("no answer");
    };
    assert_eq!(said[0].1, "no online node is allowed to run it");
    assert_eq!(by, [Reader::default()]);
}

#[test]
fn an_asking_that_gets_lost_is_repeated() {
    let mut cluster = with("fencing_topology n1: ipmi\n");
    cluster.lost_askings = 1;
    assert_eq!(read(&mut cluster, "w", "n1"), None);
    cluster.run(2_000);
    let reply = cluster.replies.pop_back();
    assert!(matches!(reply, Some(Response::Power(..))), "{reply:?}");
}

/// Without a quorum the survivor is the one that fences, and nobody else answers.
#[test]
fn without_a_leader_the_asked_node_reads_it() {
    let mut cluster = with("fencing_topology n1: ipmi\n");
    super::finds::loses_quorum(&mut cluster, "w");
    let reply = read(&mut cluster, "w", "n1");
    let Some(Response::Power(_, by)) = reply else {
        panic!("{reply:?}");
    };
    assert_eq!(by, [reader("w", &[])]);
}
