use super::*;
use crate::{Observation, Step, Trouble};

fn in_view(phase: Phase, names: &[&str]) -> Observation {
    let view = names
        .iter()
        .map(|name| ((*name).to_owned(), format!("uuid-{name}")));
    Observation {
        phase,
        view: view.collect(),
        ..Observation::default()
    }
}

fn with_b(phase: Phase, host: Host) -> Cluster {
    cluster([
        member("a", Phase::Synced),
        Member {
            host,
            ..member("b", phase)
        },
    ])
}

#[test]
fn only_a_dead_or_fenced_member_is_evicted_and_only_with_quorum() {
    let server = in_view(Phase::Synced, &["a", "b", "stranger"]);
    for (phase, host, is_evicted) in [
        (Phase::Synced, Host::Online, false),
        (Phase::Synced, Host::Offline, false),
        (Phase::Joining, Host::Online, false),
        (Phase::Synced, Host::Fenced, true),
        (Phase::Synced, Host::Isolated, true),
        (Phase::Stopped, Host::Online, true),
        (Phase::Waiting, Host::Online, true),
    ] {
        let mut cluster = with_b(phase, host);
        let expected = if is_evicted {
            Step::Evict("uuid-b".to_owned())
        } else {
            Step::Continue
        };
        assert_eq!(
            cluster.step("a", &server, LIMITS),
            expected,
            "{phase:?} {host:?}"
        );
        cluster.has_quorum = false;
        assert_eq!(cluster.step("a", &server, LIMITS), Step::Continue);
    }
}

#[test]
fn a_transfer_fails_only_when_it_stops_moving() {
    let step = |donor, idle_ms| {
        let server = Observation {
            phase_ms: 86_400_000,
            idle_ms,
            ..in_view(Phase::Joining, &[])
        };
        with_b(donor, Host::Online).step("a", &server, LIMITS)
    };
    assert_eq!(step(Phase::Donor, TRANSFER_MS - 1), Step::Continue);
    assert_eq!(
        step(Phase::Donor, TRANSFER_MS),
        Step::Fail(Trouble::TransferStalled)
    );
    assert_eq!(step(Phase::Stopped, 0), Step::Continue);
    assert_eq!(step(Phase::Stopped, 20_000), Step::Fail(Trouble::DonorLost));
}

#[test]
fn servers_join_one_at_a_time_and_after_their_eviction() {
    let mut cluster = cluster([
        member("a", Phase::Synced),
        member("b", Phase::Waiting),
        member("c", Phase::Waiting),
    ]);
    let joining = |cluster: &Cluster| {
        Vec::from_iter(
            ["b", "c"]
                .into_iter()
                .filter(|name| cluster.launch(name).is_some()),
        )
    };
    assert_eq!(joining(&cluster), ["b"]);
    cluster.servers[1].record.phase = Phase::Joining;
    assert!(joining(&cluster).is_empty());
    cluster.servers[1].record.phase = Phase::Synced;
    assert_eq!(joining(&cluster), ["c"]);
    cluster.servers[0].record.view.push("c".to_owned());
    assert!(joining(&cluster).is_empty());
}

#[test]
fn a_silent_server_is_killed_early_only_if_the_others_have_dropped_it() {
    let server = Observation {
        silent_ms: 5_000,
        ..in_view(Phase::Synced, &["a", "b"])
    };
    let mut cluster = with_b(Phase::Synced, Host::Online);
    assert_eq!(
        cluster.step("a", &server, LIMITS),
        Step::Fail(Trouble::Hung)
    );
    cluster.servers[1].record.view.push("a".to_owned());
    assert_eq!(cluster.step("a", &server, LIMITS), Step::Continue);
}

#[test]
fn the_arbitrator_restarts_after_a_bootstrap() {
    let cluster = with_b(Phase::Synced, Host::Online);
    assert!(cluster.needs_arbitrator("t", None));
    assert!(!with_b(Phase::Joining, Host::Online).needs_arbitrator("t", None));
    assert!(cluster.needs_arbitrator("t", Some(1)));
    assert!(!cluster.needs_arbitrator("t", Some(0)));
}

#[test]
fn an_eviction_is_forgotten_once_the_member_has_left_the_view() {
    let step = |view: &[&str]| {
        let server = Observation {
            evicted: vec!["uuid-b".to_owned()],
            ..in_view(Phase::Synced, view)
        };
        with_b(Phase::Stopped, Host::Online).step("a", &server, LIMITS)
    };
    assert_eq!(step(&["a", "b"]), Step::Continue);
    assert_eq!(step(&["a"]), Step::ForgetEvictions);
}

#[test]
fn a_server_that_shuts_down_or_has_lost_its_socket_is_not_killed() {
    let server = Observation {
        silent_ms: 600_000,
        is_closed: true,
        ..in_view(Phase::Synced, &["a", "b"])
    };
    let mut cluster = with_b(Phase::Synced, Host::Online);
    assert_eq!(cluster.step("a", &server, LIMITS), Step::Restart);
    cluster.servers[1].record.view.push("a".to_owned());
    assert_eq!(cluster.step("a", &server, LIMITS), Step::Continue);
}

#[test]
fn a_server_that_was_started_by_hand_is_not_evicted() {
    let cluster = with_b(Phase::Stopped, Host::Online);
    let (alone, mut server) = (
        in_view(Phase::Synced, &["a"]),
        in_view(Phase::Synced, &["a", "b"]),
    );
    assert_eq!(cluster.unsupervised(&server.view, &server), [""; 0]);
    server.unsupervised = cluster.unsupervised(&server.view, &alone);
    assert_eq!(cluster.unsupervised(&server.view, &server), ["uuid-b"]);
    assert_eq!(cluster.step("a", &server, LIMITS), Step::Continue);
    let supervised = with_b(Phase::Joining, Host::Online);
    assert_eq!(supervised.unsupervised(&server.view, &server), [""; 0]);
}

#[test]
fn in_maintenance_nothing_is_evicted_killed_or_started() {
    let server = in_view(Phase::Synced, &["a", "b"]);
    for unmanaged in [0, 1] {
        let mut cluster = with_b(Phase::Waiting, Host::Online);
        cluster.servers[unmanaged].is_managed = false;
        assert_eq!(cluster.step("a", &server, LIMITS), Step::Continue);
        assert_eq!(cluster.launch("b").is_some(), unmanaged == 0);
    }
    let mut cluster = with_b(Phase::Synced, Host::Online);
    cluster.servers[0].is_managed = false;
    let silent = Observation {
        silent_ms: 600_000,
        ..server
    };
    assert_eq!(cluster.step("a", &silent, LIMITS), Step::Continue);
    cluster.arbitrator = Some(Member {
        is_managed: false,
        ..member("t", Phase::Waiting)
    });
    assert!(!cluster.needs_arbitrator("t", None));
    assert!(cluster.needs_arbitrator("t", Some(0)));
}
