mod election;
mod supervision;

use crate::{Cluster, History, Host, Member, Phase, Position, Record, with_safe_to_bootstrap};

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
        forced_in: None,
    }
}

fn cluster(servers: impl Into<Vec<Member>>) -> Cluster {
    Cluster {
        servers: servers.into(),
        has_quorum: true,
        ..Cluster::default()
    }
}

fn grastate(uuid: &str, seqno: i64) -> String {
    format!(
        "# GALERA saved state\nversion: 2.1\nuuid:    {uuid}\nseqno:   {seqno}\nsafe_to_bootstrap: 0\n"
    )
}

#[test]
fn grastate_gives_a_position_only_after_a_clean_stop() {
    let zero = Position::zero();
    assert_eq!(Position::of_grastate(&grastate(UUID, 7)), Some(at(UUID, 7)));
    assert_eq!(Position::of_grastate(&grastate(UUID, -1)), None);
    for unusable in [
        grastate(&zero.uuid, 7),
        String::new(),
        format!("uuid: {UUID}\nseq"),
    ] {
        assert_eq!(Position::of_grastate(&unusable), Some(zero.clone()));
    }
    assert_eq!(
        with_safe_to_bootstrap(&grastate(UUID, 7)),
        grastate(UUID, 7).replace("bootstrap: 0", "bootstrap: 1")
    );
}

#[test]
fn a_recovered_position_must_be_in_the_history_of_grastate() {
    let recovered = |log: &str| Position::recovered(&grastate(UUID, -1), log);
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
