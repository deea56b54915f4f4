mod election;
mod health;
mod supervision;
mod survivor;

use crate::{
    Cluster, Ending, Grastate, Health, History, Host, Limits, Member, Observation, Phase, Position,
    Record, Retries, with_safe_to_bootstrap,
};

const TRANSFER_MS: u64 = 300_000;
const LIMITS: Limits = Limits {
    transfer_ms: TRANSFER_MS,
    commit_ms: 15_000,
    flow_control_ms: 15_000,
    permits_lag: false,
};
const UUID: &str = "aaaaaaaa-0000-0000-0000-000000000001";
const OTHER_UUID: &str = "bbbbbbbb-0000-0000-0000-000000000002";

fn at(uuid: &str, seqno: i64) -> Position {
    Position {
        uuid: uuid.to_owned(),
        seqno,
    }
}

fn member(name: &str, phase: Phase) -> Member {
    let history = History {
        epoch: 1,
        uuid: UUID.to_owned(),
        ..History::default()
    };
    Member {
        name: name.to_owned(),
        record: Record {
            phase,
            term: 1,
            history,
            ..Record::default()
        },
        host: Host::Online,
        boot: 0,
        downtime: None,
        forced_in: None,
        health: Health::default(),
        is_managed: true,
        is_standby: false,
    }
}

fn cluster(servers: impl Into<Vec<Member>>) -> Cluster {
    Cluster {
        servers: servers.into(),
        has_quorum: true,
        ..Cluster::default()
    }
}

/// A synced server whose view was confirmed while the log showed `cluster`.
fn confirmed_in(cluster: &Cluster, names: &[&str], seqno: i64) -> Observation {
    let entry = |name: &&str| ((*name).to_owned(), format!("uuid-{name}"));
    let mut server = Observation {
        phase: Phase::Synced,
        view: names.iter().map(entry).collect(),
        position: Some(at(UUID, seqno)),
        ..Observation::default()
    };
    let absences = cluster.absences_to_confirm(&server).unwrap();
    server.confirmed = absences.confirmed_by(server.view_names(), seqno);
    server
}

fn grastate(uuid: &str, seqno: i64) -> String {
    format!(
        "# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   {seqno}\nsafe_to_bootstrap: 0\n"
    )
}

#[test]
fn grastate_gives_a_position_only_after_a_clean_stop() {
    let parse = |text: &str| Grastate::parse(Some(text));
    assert_eq!(parse(&grastate(UUID, 7)), Grastate::Saved(at(UUID, 7)));
    assert_eq!(
        parse(&grastate(UUID, -1)),
        Grastate::Crashed(UUID.to_owned())
    );
    assert_eq!(at(UUID, 7).grastate_after_crash(), grastate(UUID, -1));
    assert_eq!(
        parse(&grastate(&Position::zero().uuid, 7)),
        Grastate::Unusable
    );
    assert_eq!(Grastate::parse(None), Grastate::Unusable);
    assert_eq!(
        with_safe_to_bootstrap(&grastate(UUID, 7)),
        grastate(UUID, 7).replace("bootstrap: 0", "bootstrap: 1")
    );
}

#[test]
fn a_damaged_grastate_leaves_the_position_to_innodb() {
    let whole = grastate(UUID, 123);
    let shortened = (0..whole.find("safe_to").unwrap()).map(|length| &whole[..length]);
    for damaged in shortened.chain(["\0\0\0\0", "garbage: 1"]) {
        let position = Grastate::parse(Some(damaged)).position(at(UUID, 124));
        assert_eq!(position, at(UUID, 124), "{damaged:?}");
    }
}

#[test]
fn restarts_slow_down_until_a_run_has_lasted() {
    let mut retries = Retries::default();
    let mut pause_s = |ending| {
        retries = retries.after(ending, "");
        retries.pause_ms() / 1000
    };
    let failing = [Ending::DuringStart, Ending::After(5_000)].repeat(4);
    let pauses = Vec::from_iter(failing.into_iter().map(&mut pause_s));
    assert_eq!(pauses, [0, 4, 8, 16, 32, 60, 60, 60]);
    assert_eq!(pause_s(Ending::After(60_000)), 0);
    assert_eq!(pause_s(Ending::FromOutside), 0);
}

#[test]
fn a_recovered_position_must_be_in_the_history_of_grastate() {
    let recovered = |log: &str| {
        Position::recovered(log).map(|it| Grastate::Crashed(UUID.to_owned()).position(it))
    };
    let line =
        |position: &str| format!("2026-01-01 0 [Note] WSREP: Recovered position: {position}\n");
    assert_eq!(recovered(&line(&format!("{UUID}:12"))), Some(at(UUID, 12)));
    assert_eq!(
        recovered(&line(&format!("{UUID}:12,0-1-9"))),
        Some(at(UUID, 12))
    );
    assert_eq!(
        recovered(&line(&format!("{OTHER_UUID}:12"))),
        Some(Position::zero())
    );
    assert_eq!(recovered("[ERROR] Aborting\n"), None);
}
