use super::*;
use crate::{Downtime, Launch, Observation, RecordKeeper, Step};

const DOWNTIME: Option<Downtime> = Some(Downtime {
    last_entry: 4,
    last_call: 7,
});

/// The servers `a` and `b` serve, and the arbitrator is stopped.
fn pair() -> Cluster {
    Cluster {
        arbitrator: Some(Member {
            downtime: DOWNTIME,
            ..member("t", Phase::Stopped)
        }),
        ..cluster([member("a", Phase::Synced), member("b", Phase::Synced)])
    }
}

/// The step of `a` after it has confirmed the view of the pair and has lost `b`, and after `change`.
fn step_after(change: impl FnOnce(&mut Cluster, &mut Observation)) -> Step {
    let mut cluster = pair();
    let mut server = Observation {
        phase: Phase::NonPrimary,
        ..confirmed_in(&cluster, &["a", "b"], 10)
    };
    cluster.servers[0].record.phase = Phase::NonPrimary;
    cluster.servers[1].host = Host::Fenced;
    change(&mut cluster, &mut server);
    cluster.step("a", &server, LIMITS)
}

fn step_with_arbitrator(change: impl FnOnce(&mut Member)) -> Step {
    step_after(|cluster, _| change(cluster.arbitrator.as_mut().unwrap()))
}

#[test]
fn one_of_two_becomes_primary_only_after_the_other_is_fenced() {
    for (phase, host, step) in [
        (Phase::Synced, Host::Fenced, Step::BecomePrimary),
        (Phase::Synced, Host::Offline, Step::Continue),
        (Phase::Synced, Host::Isolated, Step::Continue),
        (Phase::Stopped, Host::Online, Step::Restart),
    ] {
        let found = step_after(|cluster, server| {
            server.phase_ms = 3_600_000;
            cluster.servers[1].record.phase = phase;
            cluster.servers[1].host = host;
        });
        assert_eq!(found, step, "{phase:?} {host:?}");
    }
}

#[test]
fn a_server_whose_lease_has_ended_is_no_survivor() {
    let step = step_after(|cluster, _| cluster.servers[0].host = Host::Fenced);
    assert_eq!(step, Step::Restart);
}

#[test]
fn a_server_that_was_voted_out_is_no_survivor() {
    let step = step_after(|_, server| server.is_inconsistent = true);
    assert_eq!(step, Step::Restart);
}

#[test]
fn an_arbitrator_may_have_joined_after_the_last_poll() {
    let running = step_with_arbitrator(|arbitrator| {
        (arbitrator.record.phase, arbitrator.downtime) = (Phase::Arbitrating, None);
    });
    let stopped_again = step_with_arbitrator(|arbitrator| {
        arbitrator.downtime.as_mut().unwrap().last_call += 2;
    });
    let in_maintenance = step_with_arbitrator(|arbitrator| arbitrator.is_managed = false);
    for step in [running, stopped_again, in_maintenance] {
        assert_eq!(step, Step::Restart);
    }
}

#[test]
fn an_arbitrator_that_has_only_lost_its_lease_may_have_returned() {
    let step = step_after(|cluster, server| {
        let mut before = pair();
        before.arbitrator = Some(Member {
            host: Host::Fenced,
            ..member("t", Phase::Arbitrating)
        });
        server.confirmed = confirmed_in(&before, &["a", "b"], 10).confirmed;
        cluster.arbitrator = before.arbitrator;
    });
    assert_eq!(step, Step::Restart);
}

#[test]
fn the_view_must_be_confirmed_and_the_last_one_that_was_seen() {
    assert_eq!(
        step_after(|_, server| server.confirmed = None),
        Step::Restart
    );
    let with_stranger = step_after(|_, server| server.view.push(("x".into(), "uuid-x".into())));
    assert_eq!(with_stranger, Step::Restart);
}

#[test]
fn the_other_server_and_the_arbitrator_may_have_continued_together() {
    let step = step_after(|cluster, server| {
        let mut before = pair();
        before.arbitrator = Some(member("t", Phase::Arbitrating));
        *server = confirmed_in(&before, &["a", "b", "t"], 10);
        server.phase = Phase::NonPrimary;
        cluster.arbitrator = before.arbitrator;
    });
    assert_eq!(step, Step::Restart);
}

#[test]
fn the_survivor_first_records_that_it_is_outside() {
    let step = step_after(|cluster, _| cluster.servers[0].record.phase = Phase::Synced);
    assert_eq!(step, Step::Continue);
}

/// The step of `a`, which still reports a view of three, after `b` was fenced and after `change`.
fn eviction_after(change: impl FnOnce(&mut Cluster, &mut Observation)) -> Step {
    let mut cluster = pair();
    cluster.arbitrator = Some(member("t", Phase::Arbitrating));
    let mut server = confirmed_in(&cluster, &["a", "b", "t"], 10);
    cluster.servers[1].host = Host::Fenced;
    change(&mut cluster, &mut server);
    cluster.step("a", &server, LIMITS)
}

#[test]
fn a_server_whose_lease_has_ended_evicts_no_member() {
    assert_eq!(eviction_after(|_, _| ()), Step::Evict("uuid-b".into()));
    let step = eviction_after(|cluster, _| cluster.servers[0].host = Host::Fenced);
    assert_eq!(step, Step::Continue);
}

#[test]
fn a_server_evicts_only_after_its_term_is_in_the_log() {
    let step = eviction_after(|cluster, _| cluster.servers[0].record.phase = Phase::Joining);
    assert_eq!(step, Step::Continue);
}

#[test]
fn two_members_of_one_view_are_never_evicted() {
    let together = eviction_after(|cluster, _| cluster.arbitrator = pair().arbitrator);
    let in_turn = eviction_after(|_, server| server.evicted.push("uuid-t".into()));
    assert_eq!([together, in_turn], [Step::Continue, Step::Continue]);
}

#[test]
fn no_member_is_evicted_while_another_server_may_run_without_its_lease() {
    for (downtime, step) in [
        (None, Step::Continue),
        (DOWNTIME, Step::Evict("uuid-b".into())),
    ] {
        let third = Member {
            host: Host::Fenced,
            downtime,
            ..member("c", Phase::Synced)
        };
        assert_eq!(
            eviction_after(|cluster, _| cluster.servers.push(third)),
            step
        );
    }
}

#[test]
fn a_view_is_confirmed_once_after_each_change() {
    let mut cluster = pair();
    let server = confirmed_in(&cluster, &["a", "b"], 10);
    assert_eq!(cluster.absences_to_confirm(&server), None);
    let downtime = &mut cluster.arbitrator.as_mut().unwrap().downtime;
    downtime.as_mut().unwrap().last_call += 1;
    let absences = cluster.absences_to_confirm(&server).unwrap();
    let with_arbitrator = Vec::from(["a", "b", "t"].map(str::to_owned));
    assert_eq!(absences.confirmed_by(with_arbitrator, 11), None);
    // The confirmed view of the pair must outlast the loss of the peer.
    cluster.servers[1].host = Host::Fenced;
    assert_eq!(cluster.absences_to_confirm(&server), None);
}

fn next_record(cluster: &Cluster, server: &Observation) -> Record {
    let launch = Launch::Join {
        discards_files: false,
        donors: Vec::new(),
    };
    let mut keeper = RecordKeeper::new(cluster, "a", &launch, &at(UUID, 1));
    keeper.next(&cluster.servers[0].record, cluster, server)
}

#[test]
fn a_request_for_a_copy_does_not_restart_the_server_that_has_just_got_it() {
    let (cluster, launch) = (pair(), Launch::Bootstrap);
    let mut keeper = RecordKeeper::new(&cluster, "a", &launch, &at(UUID, 1));
    assert!(!keeper.needs_copy(true));
    let server = confirmed_in(&cluster, &["a", "b"], 10);
    let _ = keeper.next(&cluster.servers[0].record, &cluster, &server);
    assert!(keeper.needs_copy(true));
}

#[test]
fn a_view_from_before_a_server_has_served_gives_it_no_bound() {
    let mut cluster = pair();
    cluster.servers[1].record.phase = Phase::Waiting;
    let stale = confirmed_in(&cluster, &["a"], 10);
    assert_eq!(next_record(&cluster, &stale).history.behind["b"].seqno, 10);
    cluster.servers[1].record.term += 1;
    cluster.servers[1].host = Host::Fenced;
    assert!(next_record(&cluster, &stale).history.behind.is_empty());
}

#[test]
fn a_server_whose_lease_has_ended_records_no_term_and_no_bound() {
    let mut cluster = pair();
    cluster.servers[1].host = Host::Fenced;
    let server = confirmed_in(&cluster, &["a"], 10);
    cluster.servers[0].host = Host::Fenced;
    let expected = Record {
        phase: Phase::NonPrimary,
        ..cluster.servers[0].record.clone()
    };
    assert_eq!(next_record(&cluster, &server), expected);
}
