use super::*;
use crate::{Bound, Data, Downtime, LastWriter, Launch, Obstacle, Outcome};

/// What the log says about a server.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Is {
    Waiting(i64),
    Zero,
    Foreign,
    /// It stopped cleanly at this position, and has not returned.
    Away(i64),
    /// Its host was fenced while it served.
    Crashed,
    /// The same, and the others continued from this position.
    CrashedBefore(i64),
    /// Its host was lost while it served, and is not fenced.
    Unfenced,
}

const ALL: [Is; 10] = [
    Is::Waiting(10),
    Is::Waiting(20),
    Is::Zero,
    Is::Foreign,
    Is::Away(10),
    Is::Away(30),
    Is::Crashed,
    Is::CrashedBefore(10),
    Is::CrashedBefore(30),
    Is::Unfenced,
];

fn build(states: &[Is]) -> Cluster {
    let server = |(name, state): (&str, &Is)| {
        let (phase, host, position) = match *state {
            Is::Waiting(seqno) => (Phase::Waiting, Host::Online, Some(at(UUID, seqno))),
            Is::Zero => (Phase::Waiting, Host::Online, Some(Position::zero())),
            Is::Foreign => (Phase::Waiting, Host::Online, Some(at(OTHER_UUID, 99))),
            Is::Away(seqno) => (Phase::Stopped, Host::Offline, Some(at(UUID, seqno))),
            Is::Crashed | Is::CrashedBefore(_) => (Phase::Synced, Host::Fenced, None),
            Is::Unfenced => (Phase::Synced, Host::Offline, None),
        };
        let mut server = Member {
            host,
            ..member(name, phase)
        };
        server.record.position = position;
        if let Is::CrashedBefore(seqno) = *state {
            server.record.history.behind.insert(
                name.to_owned(),
                Bound {
                    term: 1,
                    seqno,
                    is_fork: false,
                },
            );
        }
        server
    };
    cluster(Vec::from_iter(
        ["a", "b", "c"].into_iter().zip(states).map(server),
    ))
}

fn wins(name: &str) -> Outcome {
    Outcome::Winner(name.to_owned())
}

fn waits_for_b(up_to: Option<i64>) -> Outcome {
    Outcome::Blocked(vec![Obstacle::MayBeAhead {
        server: "b".to_owned(),
        after: 10,
        up_to,
    }])
}

#[test]
fn a_waiting_server_against_each_state_of_the_other() {
    let outcomes = [
        wins("a"),
        wins("b"),
        wins("a"),
        wins("a"),
        wins("a"),
        waits_for_b(Some(30)),
        waits_for_b(None),
        wins("a"),
        waits_for_b(Some(30)),
        Outcome::Running,
    ];
    for (other, outcome) in ALL.into_iter().zip(outcomes) {
        assert_eq!(
            build(&[Is::Waiting(10), other]).election().outcome,
            outcome,
            "{other:?}"
        );
    }
}

#[test]
fn in_every_combination_the_winner_has_all_that_any_server_can_have() {
    let most = |state: &Is| match *state {
        Is::Waiting(seqno) | Is::Away(seqno) | Is::CrashedBefore(seqno) => seqno,
        Is::Zero | Is::Foreign => 0,
        Is::Crashed | Is::Unfenced => i64::MAX,
    };
    for states in ALL
        .into_iter()
        .flat_map(|a| ALL.into_iter().flat_map(move |b| ALL.map(|c| [a, b, c])))
    {
        let needed = Is::Waiting(states.iter().map(most).max().unwrap());
        let expected = ["a", "b", "c"]
            .into_iter()
            .zip(states)
            .find(|(_, state)| *state == needed)
            .map(|(name, _)| name);
        let cluster = build(&states);
        let launching = Vec::from_iter(
            ["a", "b", "c"]
                .into_iter()
                .filter(|name| cluster.launch(name) == Some(Launch::Bootstrap)),
        );
        assert_eq!(launching, Vec::from_iter(expected), "{states:?}");
    }
}

#[test]
fn unusable_files_of_the_last_writer_block_unless_it_had_stopped_writing() {
    for unusable in [Is::Zero, Is::Foreign] {
        for (stopped_at, outcome) in [
            (None, waits_for_b(None)),
            (Some(11), waits_for_b(Some(11))),
            (Some(10), wins("a")),
        ] {
            let mut cluster = build(&[Is::Waiting(10), unusable]);
            cluster.last_writer = Some(LastWriter {
                name: "b".to_owned(),
                stopped_at,
            });
            assert_eq!(cluster.election().outcome, outcome);
        }
    }
}

#[test]
fn a_bound_ends_when_the_server_has_served_again() {
    let mut cluster = build(&[Is::Waiting(10), Is::CrashedBefore(10)]);
    cluster.servers[1].record.term += 1;
    assert_eq!(cluster.election().outcome, waits_for_b(None));
}

#[test]
fn a_delayed_record_from_an_earlier_epoch_ends_no_fork() {
    let history = build(&[Is::Waiting(10), Is::Crashed]).history_after_bootstrap("a", 10);
    let mut cluster = build(&[Is::Waiting(15), Is::Waiting(20)]);
    cluster.servers[0].record.history = history;
    cluster.servers[1].record.term += 1;
    assert_eq!(cluster.election().data[1], Data::Diverged);
    assert_eq!(cluster.election().outcome, wins("a"));
}

#[test]
fn a_bootstrap_is_awaited_until_its_server_is_certainly_gone() {
    let mut cluster = build(&[Is::Waiting(10), Is::CrashedBefore(10)]);
    cluster.servers[1].record.phase = Phase::Bootstrapping;
    assert_eq!(cluster.election().outcome, waits_for_b(None));
    cluster.servers[1].downtime = Some(Downtime {
        last_entry: 1,
        last_call: 1,
    });
    assert_eq!(cluster.election().outcome, wins("a"));
}

#[test]
fn without_a_history_all_servers_must_agree_on_the_uuid() {
    for (other, outcome) in [
        (Is::Zero, wins("a")),
        (Is::Waiting(20), wins("b")),
        (Is::Crashed, waits_for_b(None)),
        (
            Is::Foreign,
            Outcome::Blocked(vec![Obstacle::SeveralHistories]),
        ),
    ] {
        let mut cluster = build(&[Is::Waiting(10), other]);
        cluster
            .servers
            .iter_mut()
            .for_each(|it| it.record.history = History::default());
        assert_eq!(cluster.election().outcome, outcome, "{other:?}");
    }
}

#[test]
fn an_accepted_loss_holds_for_one_bootstrap_and_never_beside_a_running_server() {
    for (other, epoch, outcome) in [
        (Is::Crashed, 1, wins("a")),
        (Is::Crashed, 0, waits_for_b(None)),
        (Is::Unfenced, 1, Outcome::Running),
    ] {
        let mut cluster = build(&[Is::Waiting(10), other]);
        cluster.servers[0].forced_in = Some(epoch);
        assert_eq!(cluster.election().outcome, outcome);
    }
}

#[test]
fn discarded_transactions_neither_win_nor_rejoin() {
    let history = build(&[Is::Waiting(10), Is::Crashed]).history_after_bootstrap("a", 10);
    for (returns_at, discards_files) in [(10, false), (20, true)] {
        let mut cluster = build(&[Is::Waiting(15), Is::Waiting(returns_at)]);
        cluster.servers[0].record.history = history.clone();
        assert_eq!(cluster.election().outcome, wins("a"));
        // The fork outlasts a later bootstrap.
        cluster.servers[0].record.history = cluster.history_after_bootstrap("a", 25);
        cluster.servers[0].record.phase = Phase::Synced;
        let donors = vec!["a".to_owned()];
        assert_eq!(
            cluster.launch("b"),
            Some(Launch::Join {
                discards_files,
                donors
            })
        );
    }
}

#[test]
fn only_a_server_that_is_gone_gets_a_bound() {
    let mut cluster = build(&[Is::Waiting(10), Is::Crashed, Is::Unfenced]);
    cluster.servers[0].record.phase = Phase::Synced;
    let history = cluster.history_in_view(confirmed_in(&cluster, &["a"], 40).confirmed.as_ref());
    assert_eq!(Vec::from_iter(history.behind.keys()), ["b"]);
    assert_eq!(history.behind["b"].seqno, 40);
}

#[test]
fn no_server_bootstraps_beside_one_that_may_have_been_started_by_hand() {
    let mut cluster = build(&[Is::Waiting(20), Is::Away(10)]);
    cluster.servers[1].host = Host::Online;
    assert_eq!(cluster.election().outcome, wins("a"));
    cluster.servers[1].is_managed = false;
    let server = "b".to_owned();
    assert_eq!(
        cluster.election().outcome,
        Outcome::Blocked(vec![Obstacle::InMaintenance { server }])
    );
}

#[test]
fn the_command_that_is_offered_keeps_what_innodb_has_recovered() {
    let offered = |recovered: Position| {
        let mut cluster = build(&[Is::Waiting(10), Is::Zero]);
        cluster.last_writer = Some(LastWriter {
            name: "b".to_owned(),
            stopped_at: None,
        });
        cluster.servers[1].health.recovered = Some(recovered);
        let fix = cluster.problems("galera").remove(0).fix.text;
        ["a", "b"].map(|name| fix.contains(&format!("bootstrap {name} ")))
    };
    assert_eq!(offered(at(UUID, 11)), [false, true]);
    assert_eq!(offered(at(UUID, 10)), [true, false]);
    assert_eq!(offered(at(OTHER_UUID, 11)), [true, false]);
}
