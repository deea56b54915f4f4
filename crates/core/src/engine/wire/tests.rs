use proptest::prelude::*;
use raft::eraftpb::{Message, MessageType};

use super::entry::{Certificate, Change, ChangeKind, Content, LogEntry, Origin, Record, Started};
use super::raft_message::{Kind, RaftMessage};
use super::*;
use crate::api::admin::Request;
use crate::api::start::{Founder, Genesis};
use crate::base::ids::{Boot, RaftId, Session};
use crate::engine::consensus::saved::SnapshotContent;
use crate::engine::roster::Roster;
use crate::state::ClusterState;
use crate::state::entry::Entry;

fn frame(body: Body) -> Frame {
    Frame {
        lineage: Lineage(7),
        raft_id: 3,
        incarnation: Incarnation {
            boot: Boot(1),
            session: Session(2),
        },
        start: 9,
        body,
    }
}

fn change() -> Change {
    Change {
        kind: ChangeKind::Remove,
        raft_id: 2,
        name: "n2".into(),
        addresses: vec!["n2:1".into()],
        promote: false,
        certificate: Some(Certificate {
            boot: Some(Boot(5)),
            request: 1,
            episode: 1,
        }),
        origin: Origin::default(),
    }
}

fn append() -> RaftMessage {
    RaftMessage {
        kind: Kind::Append,
        to: 1,
        term: 4,
        log_term: 3,
        index: 10,
        entries: vec![
            LogEntry {
                index: 11,
                term: 4,
                content: Content::Plain(vec![1, 2, 3]),
            },
            LogEntry {
                index: 12,
                term: 4,
                content: Content::Change(change()),
            },
        ],
        commit: 10,
        commit_term: 3,
        reject: false,
        reject_hint: 0,
        transfer: false,
        quiet_ms: None,
    }
}

fn encode<T: minicbor::Encode<()>>(value: &T) -> Vec<u8> {
    minicbor::to_vec(value).expect("encoding into memory")
}

/// One of each kind that is decoded.
fn valid() -> [Vec<u8>; 7] {
    let founder = |(number, name): (u64, &str)| Founder {
        name: name.into(),
        raft_id: RaftId(number),
        addresses: vec![format!("{name}:7410")],
        fingerprint: "ab".to_owned(),
        is_witness: false,
        is_remote: false,
    };
    let founders: Vec<Founder> = [(1, "n1"), (2, "n2")].map(founder).to_vec();
    let genesis = Genesis {
        founders: founders.clone(),
        configuration: "primitive db ocf:heartbeat:mysql\n".to_owned(),
    };
    let state = crate::state::apply::genesis("test", Lineage(7), &genesis);
    let content = SnapshotContent {
        roster: Roster::founding(&founders),
        manager: Some(state.encode()),
        genesis: Some(genesis),
    };
    let log_entry = append().entries[1].clone();
    let started = Record::Started(Started {
        raft_id: 2,
        incarnation: Incarnation::default(),
        start: 3,
        speaks: crate::base::level::Level::CURRENT,
    });
    let lost = Entry::NodeLost {
        node: "n2".into(),
        incarnation: Incarnation::default(),
        reason: "was lost".to_owned(),
        wall_ms: 5,
        is_doubted: true,
        applied: None,
        staying: vec!["db".to_owned()],
    };
    let request = Request::Fence {
        node: "n2".into(),
        action: crate::api::admin::FenceAction::Off,
        who: "root".to_owned(),
        boot: Some(crate::base::ids::Boot(7)),
    };
    [
        frame(Body::Raft(append())).encode(),
        log_entry.encode(),
        started.encode(),
        encode(&content),
        lost.encode(),
        state.encode(),
        encode(&request),
    ]
}

#[track_caller]
fn comes_back<T: PartialEq + std::fmt::Debug, E: std::fmt::Debug>(
    bytes: &[u8],
    decode: impl Fn(&[u8]) -> Result<T, E>,
    encode: impl Fn(&T) -> Vec<u8>,
) {
    if let Ok(read) = decode(bytes) {
        assert_eq!(
            decode(&encode(&read)).expect("our own encoding is read"),
            read
        );
    }
}

#[test]
fn frames_and_messages_come_back_the_same() {
    let bodies = [
        Body::Probe(Probe {
            nonce: 1,
            is_new: true,
            lease: None,
        }),
        Body::Answer(Answer {
            nonce: 1,
            follows_term: 2,
            lease_ms: Some(3),
            speaks: crate::base::level::Level::CURRENT,
            leader: None,
            addresses: Some(vec!["n1:3".to_owned()]),
            applied: 4,
            writing_ms: 5,
            applied_term: Some(6),
            granted_ms: None,
        }),
        Body::Raft(append()),
        Body::Manager(vec![1; 100]),
        Body::Refusal(Refusal::Stale, None),
        Body::RemovalAcknowledged(None),
        Body::RemovalAcknowledged(Some(Removal { index: 7, term: 3 })),
    ];
    for body in bodies {
        let sent = frame(body);
        assert_eq!(Frame::decode(&sent.encode()).unwrap(), sent);
    }
    let library = append().to_library(7);
    assert_eq!(library.from, 7);
    assert_eq!(RaftMessage::from_library(&library).unwrap(), Some(append()));
}

/// An older version says only that it has stopped, and reads no more than that.
#[test]
fn a_removal_is_acknowledged_across_versions() {
    #[derive(Debug, PartialEq, minicbor::Encode, minicbor::Decode)]
    enum Older {
        #[n(9)]
        RemovalAcknowledged,
    }
    let body = |removal| encode(&Body::RemovalAcknowledged(removal));
    let read = minicbor::decode::<Body>(&encode(&Older::RemovalAcknowledged)).unwrap();
    assert_eq!(read, Body::RemovalAcknowledged(None));
    for removal in [None, Some(Removal { index: 7, term: 3 })] {
        let read = minicbor::decode::<Older>(&body(removal)).unwrap();
        assert_eq!(read, Older::RemovalAcknowledged);
    }
}

#[test]
fn proposals_and_transfers_of_the_library_do_not_travel() {
    for kind in [
        MessageType::MsgPropose,
        MessageType::MsgTransferLeader,
        MessageType::MsgReadIndex,
        MessageType::MsgHup,
        MessageType::MsgSnapshot,
    ] {
        let mut message = Message::default();
        message.set_msg_type(kind);
        assert_eq!(RaftMessage::from_library(&message).unwrap(), None);
    }
}

#[test]
fn fields_of_a_newer_version_are_skipped() {
    // A probe with an unknown field 9, inside the map of the probe.
    let mut newer = minicbor::Encoder::new(Vec::new());
    newer
        .map(2)
        .unwrap()
        .u8(0)
        .unwrap()
        .u64(42)
        .unwrap()
        .u8(9)
        .unwrap()
        .str("new")
        .unwrap();
    let probe: Probe = minicbor::decode(newer.writer()).unwrap();
    assert_eq!(probe.nonce, 42);
}

/// In its structures, and in those that they hold.
#[test]
fn what_a_newer_version_says_besides_is_skipped() {
    let sent = frame(Body::Raft(append()));
    let newer = rehearsed::extended(&sent.encode());
    assert!(newer.len() > sent.encode().len() + 100, "it says more");
    assert_eq!(Frame::decode(&newer).unwrap(), sent);
}

#[test]
fn a_frame_of_a_newer_versions_kind_is_no_frame() {
    let newer = rehearsed::of_a_new_kind(&frame(Body::Manager(Vec::new())));
    let error = Frame::decode(&newer).unwrap_err();
    assert!(matches!(error, WireError::Undecodable(_)), "{error}");
    assert!(error.to_string().contains("200"), "for its kind: {error}");
}

#[test]
fn too_long_is_refused() {
    let long = frame(Body::Chunk(Chunk {
        transfer: 1,
        term: 1,
        index: 1,
        index_term: 1,
        voters: vec![1],
        learners: vec![],
        total: 1 << 30,
        offset: 0,
        bytes: vec![0; CHUNK_BYTES_MAX + 1],
    }));
    assert!(matches!(
        Frame::decode(&long.encode()),
        Err(WireError::OutOfBounds { .. })
    ));
    assert!(matches!(
        Frame::decode(&vec![0; FRAME_BYTES_MAX + 1]),
        Err(WireError::TooLong { .. })
    ));
}

proptest! {
    #[test]
    fn garbage_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..400)) {
        let _ = Frame::decode(&bytes);
        let _ = LogEntry::decode(&bytes);
        let _ = Record::decode(&bytes);
        let _ = minicbor::decode::<SnapshotContent>(&bytes);
    }

    /// What fuzzing begins from, too: valid bytes of everything that a peer sends, with a little damage.
    #[test]
    fn what_is_read_of_damaged_bytes_is_written_the_same(
        at in 0_usize..2_000,
        value in any::<u8>(),
        cut in prop::option::of(0_usize..2_000),
    ) {
        for (number, whole) in valid().into_iter().enumerate() {
            let mut bytes = whole;
            let at = at % bytes.len();
            bytes[at] = value;
            bytes.truncate(cut.unwrap_or(usize::MAX));
            match number {
                0 => comes_back(&bytes, Frame::decode, Frame::encode),
                1 => comes_back(&bytes, LogEntry::decode, LogEntry::encode),
                2 => comes_back(&bytes, Record::decode, Record::encode),
                3 => comes_back(&bytes, |bytes| minicbor::decode(bytes), encode::<SnapshotContent>),
                4 => comes_back(&bytes, Entry::decode, Entry::encode),
                // It may say that it is of a level that this version does not write.
                5 => drop(ClusterState::decode(&bytes)),
                _ => comes_back(&bytes, |bytes| minicbor::decode(bytes), encode::<Request>),
            }
        }
    }

    #[test]
    fn damaged_frames_never_panic(at in 0_usize..200, value in any::<u8>(), cut in 0_usize..200) {
        let mut bytes = frame(Body::Raft(append())).encode();
        let at = at % bytes.len();
        bytes[at] = value;
        let _ = Frame::decode(&bytes);
        bytes.truncate(cut);
        let _ = Frame::decode(&bytes);
    }
}

/// A message's length bounds what it takes once it is decoded: of nothing that a list may hold the smallest is so much larger in memory
/// than in the message. Lists grow by doubling.
#[test]
fn what_is_decoded_takes_a_bounded_multiple_of_its_length() {
    const TIMES_MAX: usize = 100;
    /// The first node of a set of names, which has room for eleven.
    const SET: usize = 11 * size_of::<String>() + 16;
    fn times<T: minicbor::Encode<()>>(smallest: &T) -> usize {
        2 * size_of::<T>() / encode(smallest).len()
    }
    let entry = LogEntry {
        index: 0,
        term: 0,
        content: Content::Plain(Vec::new()),
    };
    let order = crate::api::message::Order {
        name: String::new(),
        term: crate::base::ids::Term(0),
        boot: Boot(0),
        kind: crate::api::message::OrderKind::Begin,
        call: crate::api::event::AgentCall::default(),
        key: String::new(),
        transition_key: String::new(),
        expected_rc: 0,
        failure: crate::api::report::FailureWeight::None,
        migration: Vec::new(),
    };
    let notice = crate::state::OwedNotice {
        operation: String::new(),
        resource: String::new(),
        node: "".into(),
        heard: ["".into()].into(),
    };
    let all = [
        times(&notice) + SET / encode(&notice).len(),
        times(&String::new()),
        times(&(String::new(), String::new())),
        times(&entry),
        times(&order),
        times(&crate::api::event::AgentCall::default()),
        times(&crate::state::Member::default()),
        times(&crate::state::NodeStatus::default()),
        times(&crate::state::ResourceRecord::default()),
        times(&crate::state::OpRecord::default()),
    ];
    assert!(all.iter().all(|times| *times <= TIMES_MAX), "{all:?}");
}
