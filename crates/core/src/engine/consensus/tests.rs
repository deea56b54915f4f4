//! Whatever an authenticated peer sends, the library must not panic.

use proptest::prelude::*;

use super::saved::{decode, founding_batch};
use super::*;
use crate::api::batch::Saved;
use crate::api::start::{Founder, Genesis, Identity};
use crate::base::ids::{Lineage, RaftId};
use crate::base::level::Level;
use crate::engine::store::StoreError;
use crate::engine::wire::raft_message::{Kind, RaftMessage};

fn founder(id: u64) -> Founder {
    Founder {
        name: format!("n{id}").as_str().into(),
        raft_id: RaftId(id),
        addresses: vec![],
        fingerprint: String::new(),
        is_witness: false,
        is_remote: false,
    }
}

/// An older version can read a disk as soon as its snapshot is of that version's level.
#[test]
fn a_disk_has_the_form_of_its_snapshots_level() {
    for level in [Level::FIRST, Level::REHEARSED] {
        let mut content = saved::SnapshotContent::default();
        content.roster.level = level;
        let record = SnapshotRecord {
            content: minicbor::to_vec(&content).unwrap(),
            ..SnapshotRecord::default()
        };
        assert_eq!(saved::put_snapshot(&record)[0], StoreOp::Form(level));
    }
}

/// The level rose, the next version wrote an entry of a new kind, and no snapshot yet: a downgraded node told its operator to wipe it.
#[test]
fn an_entry_of_the_next_version_is_not_called_damage() {
    let (_, mut saved) = member();
    saved.first = 2;
    saved.entries = vec![minicbor::to_vec("of the next version").unwrap()];
    let error = decode(&saved).unwrap_err();
    assert!(matches!(error, StoreError::TooNew { .. }), "{error}");
}

/// One of three, with a few committed entries, durable at once.
fn member() -> (Consensus, Saved) {
    let identity = Identity {
        cluster: "t".into(),
        lineage: Lineage(1),
        raft_id: RaftId(1),
        genesis: Some(Genesis {
            founders: vec![founder(1), founder(2), founder(3)],
            configuration: String::new(),
        }),
        contacts: vec![],
    };
    let mut saved = Saved::default();
    saved.apply(&founding_batch(&"n1".into(), &identity));
    let disk = decode(&saved).unwrap();
    (Consensus::new(1, disk.log, disk.applied, 5), saved)
}

fn run(consensus: &mut Consensus, saved: &mut Saved) -> Vec<Message> {
    let mut sent = Vec::new();
    loop {
        let mut out = Vec::new();
        consensus.pump(&mut out);
        if out.is_empty() {
            return sent;
        }
        for item in out {
            match item {
                Out::Persist(batch) => {
                    saved.apply(&batch);
                    let mut more = Vec::new();
                    consensus.durable(batch.id, &mut more);
                    for item in more {
                        if let Out::Send(message) = item {
                            sent.push(message);
                        }
                    }
                }
                Out::Send(message) => sent.push(message),
                _ => {}
            }
        }
    }
}

fn append(term: u64, index: u64, log_term: u64, terms: &[u64], commit: u64) -> RaftMessage {
    RaftMessage {
        kind: Kind::Append,
        to: 1,
        term,
        log_term,
        index,
        entries: (1_u64..)
            .zip(terms)
            .map(|(place, &term)| LogEntry {
                index: index.wrapping_add(place),
                term,
                content: Content::Plain(vec![7]),
            })
            .collect(),
        commit,
        commit_term: 0,
        reject: false,
        reject_hint: 0,
        transfer: false,
        quiet_ms: None,
    }
}

/// An older removal at the same place, or one of somebody else, is not what a removed peer speaks of.
#[test]
fn only_the_same_entry_is_known_to_be_committed() {
    let (mut consensus, mut saved) = member();
    let last = consensus.log().last();
    let change = Change::new(ChangeKind::Remove, 2, &"n2".into());
    let mut removal = append(3, last, consensus.log().last_term(), &[3], 0);
    removal.entries[0].content = Content::Change(change);
    consensus.step(removal.to_library(3)).unwrap();
    run(&mut consensus, &mut saved);
    let votes = |consensus: &Consensus| consensus.log().configuration().voters.len();
    for (index, term, id, left) in [
        (last + 1, 2, 2, 3),
        (last + 2, 3, 2, 3),
        (last + 1, 3, 1, 3),
        (last + 1, 3, 2, 2),
    ] {
        consensus.is_committed(index, term, |change| change.raft_id == id);
        run(&mut consensus, &mut saved);
        assert_eq!(votes(&consensus), left, "{index} of term {term}, n{id}");
    }
}

/// Seed 1798261264024: it had its own removal in its log, was elected, and committed that. The next acknowledgement ended the daemon.
#[test]
fn a_leader_that_has_committed_its_own_removal_leads_no_more() {
    let (mut consensus, mut saved) = member();
    let raft = &mut consensus.node.as_mut().unwrap().raft;
    raft.become_candidate();
    raft.become_leader();
    let term = raft.term;
    let mut all_acknowledge = |consensus: &mut Consensus, index| {
        run(consensus, &mut saved);
        for from in [2, 3] {
            let answer = RaftMessage {
                kind: Kind::AppendResponse,
                ..append(term, index, 0, &[], 0)
            };
            consensus.step(answer.to_library(from)).unwrap();
            run(consensus, &mut saved);
        }
    };
    let first = consensus.log().last() + 1;
    all_acknowledge(&mut consensus, first);
    assert!(consensus.propose_change(&own_removal()));
    assert!(consensus.propose(vec![1]));
    all_acknowledge(&mut consensus, first + 1);
    all_acknowledge(&mut consensus, first + 2);
    assert!(!consensus.role().leads);
}

fn own_removal() -> Change {
    Change::new(ChangeKind::Remove, 1, &"n1".into())
}

/// To count other votes than the rest does would give two leaders: it ends here, in a shipped program, too.
#[test]
fn a_change_that_the_library_does_not_make_ends_it() {
    let identity = Identity {
        cluster: "t".into(),
        lineage: Lineage(1),
        raft_id: RaftId(1),
        genesis: Some(Genesis {
            founders: vec![founder(1)],
            configuration: String::new(),
        }),
        contacts: vec![],
    };
    let mut saved = Saved::default();
    saved.apply(&founding_batch(&"n1".into(), &identity));
    let disk = decode(&saved).unwrap();
    let mut consensus = Consensus::new(1, disk.log, disk.applied, 5);
    consensus.campaign_alone();
    run(&mut consensus, &mut saved);
    // By the log there are two voters, by the library one, which it does not remove.
    let node = consensus.node.as_mut().unwrap();
    node.mut_store().set_configuration(&[1, 2], &[]);
    let applied = consensus.applied();
    assert!(consensus.propose_change(&own_removal()));
    let mut broken = Vec::new();
    let mut out = Vec::new();
    consensus.pump(&mut out);
    while !out.is_empty() {
        let mut more = Vec::new();
        for item in out {
            match item {
                Out::Persist(batch) => consensus.durable(batch.id, &mut more),
                Out::Broken(why) => broken.push(why),
                _ => {}
            }
        }
        consensus.pump(&mut more);
        out = more;
    }
    assert_eq!(broken.len(), 1, "{broken:?}");
    assert_eq!(consensus.applied(), applied);
}

#[test]
fn a_heartbeat_beyond_the_log_and_a_contradiction_are_refused() {
    let (mut consensus, mut saved) = member();
    consensus
        .step(append(2, 1, 1, &[2, 2, 2], 4).to_library(2))
        .unwrap();
    run(&mut consensus, &mut saved);
    assert_eq!(consensus.applied(), 4);
    let beyond = RaftMessage {
        kind: Kind::Heartbeat,
        ..append(2, 0, 0, &[], 9)
    };
    assert!(matches!(
        consensus.step(beyond.to_library(2)),
        Err(Unfit::LogTooShort {
            remembered: 9,
            last: 4
        })
    ));
    assert!(matches!(
        consensus.step(append(3, 2, 2, &[3], 3).to_library(3)),
        Err(Unfit::Contradiction { index: 3 })
    ));
    let again = decode(&saved).unwrap();
    assert_eq!(again.log.last(), 4);
}

/// Seed 1798022429855: what an earlier leader had sent before the next one was elected came seconds later, and the log told of a
/// damaged disk.
#[test]
fn late_entries_of_an_earlier_leader_say_nothing_of_a_disk() {
    let (mut consensus, mut saved) = member();
    let committed = append(3, 1, 1, &[3, 3], 3).to_library(2);
    consensus.step(committed).unwrap();
    run(&mut consensus, &mut saved);
    assert_eq!(consensus.applied(), 3);
    let late = append(2, 1, 1, &[2, 2], 1).to_library(3);
    assert_eq!(consensus.step(late), Ok(()));
    run(&mut consensus, &mut saved);
    assert_eq!(consensus.applied(), 3);
    let log = decode(&saved).unwrap().log;
    assert_eq!(raft::Storage::term(&log, 3), Ok(3));
}

fn kinds() -> impl Strategy<Value = Kind> {
    prop_oneof![
        Just(Kind::Append),
        Just(Kind::AppendResponse),
        Just(Kind::RequestVote),
        Just(Kind::RequestVoteResponse),
        Just(Kind::RequestPreVote),
        Just(Kind::RequestPreVoteResponse),
        Just(Kind::Heartbeat),
        Just(Kind::HeartbeatResponse),
        Just(Kind::TimeoutNow),
    ]
}

/// Small ones meet each other; any other one is what a member says that was taken over.
fn number(end: u64) -> impl Strategy<Value = u64> {
    prop_oneof![20 => 0..end, 1 => any::<u64>(), 1 => Just(u64::MAX)]
}

/// One heartbeat with the greatest of all terms ended every daemon at its next election, and again at each start.
#[test]
fn a_term_that_no_cluster_reaches_is_refused() {
    let (mut consensus, _) = member();
    for term in [u64::MAX, u64::MAX / 2, 1 << 40] {
        let far = RaftMessage {
            kind: Kind::Heartbeat,
            ..append(term, 0, 0, &[], 0)
        };
        assert!(matches!(
            consensus.step(far.to_library(2)),
            Err(Unfit::Malformed(_))
        ));
    }
}

fn config() -> ProptestConfig {
    let is_sweep = std::env::var_os("PROPTEST_CASES").is_some();
    if is_sweep {
        return ProptestConfig::default();
    }
    ProptestConfig {
        cases: 100,
        rng_seed: proptest::test_runner::RngSeed::Fixed(7),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

proptest! {
    // The seed is fixed: a run of the tests says the same each time. A sweep sets PROPTEST_CASES.
    #![proptest_config(config())]
    #[test]
    fn no_sequence_of_messages_panics(
        messages in proptest::collection::vec(
            (kinds(), 2_u64..5, number(6), number(6), number(8),
             proptest::collection::vec(number(6), 0..4), number(12), any::<bool>(), number(12), 0_usize..12),
            1..60)
    ) {
        let (mut consensus, mut saved) = member();
        for (kind, from, term, log_term, index, terms, commit, reject, reject_hint, ticks) in messages {
            let message = RaftMessage {
                kind,
                reject,
                reject_hint,
                commit_term: log_term,
                ..append(term, index, log_term, &terms, commit)
            };
            let _ = consensus.step(message.to_library(from));
            run(&mut consensus, &mut saved);
            for _ in 0..ticks * 4 {
                consensus.tick();
                run(&mut consensus, &mut saved);
            }
            let _ = consensus.propose(vec![1]);
            run(&mut consensus, &mut saved);
        }
        prop_assert!(decode(&saved).is_ok());
    }
}
