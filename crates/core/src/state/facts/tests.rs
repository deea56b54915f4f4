use quorate_scheduler::Options;
use quorate_scheduler::plan::ActionKind;

use super::*;
use crate::api::start::{Founder, Genesis};
use crate::base::ids::{Boot, Incarnation, Lineage, LogIndex, RaftId, Session, Term};
use crate::state::Holder;
use crate::state::apply::{apply, genesis};
use crate::state::entry::{Entry, Intent};

const NODE: &str = "n1";

/// One node that runs nothing, as the log says after a look at its one resource.
fn looked_at() -> ClusterState {
    let founder = Founder {
        name: NODE.into(),
        raft_id: RaftId(1),
        addresses: Vec::new(),
        fingerprint: String::new(),
        is_witness: false,
        is_remote: false,
    };
    let begin = Genesis {
        founders: vec![founder],
        configuration: "primitive db ocf:heartbeat:mysql\nproperty stonith-enabled=false\n"
            .to_owned(),
    };
    let mut state = genesis("test", Lineage(1), &begin);
    let incarnation = Incarnation {
        boot: Boot(1),
        session: Session(1),
    };
    says(
        &mut state,
        &Entry::NodeUp {
            node: NODE.into(),
            incarnation,
            watchdog_ms: None,
            wall_ms: 0,
            detection_ms: 0,
        },
    );
    let mut record = ResourceRecord {
        class: "ocf".to_owned(),
        provider: Some("heartbeat".to_owned()),
        agent: "mysql".to_owned(),
        ..ResourceRecord::default()
    };
    let probe = OpRecord {
        key: "db_monitor_0".to_owned(),
        operation: "monitor".to_owned(),
        call_id: 1,
        rc: 7,
        ..OpRecord::default()
    };
    record
        .operations
        .insert("db_last_0".to_owned(), probe.into());
    let status = state.nodes.get_mut(NODE).expect("it is up");
    status.resources.insert("db".to_owned(), record.into());
    state
}

fn says(state: &mut ClusterState, entry: &Entry) {
    let index = LogIndex(state.applied.0 + 1);
    apply(state, index, Term(1), &entry.encode());
}

fn stops(state: &ClusterState) -> usize {
    let cib = cib_for_plan(state, &[], 0, &mut Histories::default());
    let options = Options {
        now: 1_700_000_000,
        ..Options::default()
    };
    let plan = quorate_scheduler::schedule(&cib, &options);
    let is_stop = |kind: ActionKind| kind == ActionKind::Stop;
    plan.actions.iter().filter(|a| is_stop(a.kind)).count()
}

/// It is about to be started.
fn starts() -> Entry {
    let intent = Intent {
        action: "1.1.1".to_owned(),
        resource: "db".to_owned(),
        node: NODE.into(),
        boot: Boot(1),
        is_exclusive: true,
        source: None,
        is_source_done: false,
        may_be_promoted: false,
    };
    Entry::Intents {
        term: Term(1),
        intents: vec![intent],
    }
}

/// Its configuration is gone, and an intent to start it stands.
fn deleted_while_it_starts() -> ClusterState {
    let mut state = looked_at();
    assert_eq!(stops(&state), 0);
    says(
        &mut state,
        &Entry::Configure {
            text: "primitive ip ocf:heartbeat:IPaddr2\nproperty stonith-enabled=false\n".to_owned(),
            based_on: 1,
            who: "root".to_owned(),
            wall_ms: 0,
        },
    );
    says(&mut state, &starts());
    let holder: Option<&Holder> = state.holders["db"].get(NODE);
    assert!(holder.is_some_and(|holder| holder.is_open));
    state
}

/// A resource was deleted just when it was to be started: its node counted as running it for ever, and could not be removed.
#[test]
fn what_is_deleted_while_it_starts_is_stopped() {
    assert_eq!(stops(&deleted_while_it_starts()), 1);
}

/// Seed 1798291657354: a cleanup came just before, and nothing was left to tell that it runs.
#[test]
fn so_is_what_is_deleted_before_it_was_looked_at_anew() {
    for meanwhile in [Presence::Online, Presence::Lost] {
        let mut state = looked_at();
        says(&mut state, &starts());
        let holders = state.holders.values_mut().flat_map(|it| it.values_mut());
        holders.for_each(|it| it.is_open = false);
        let (who, wall_ms) = (String::new, 0);
        let cleanup = Entry::Forget {
            what: vec![(NODE.into(), None)],
            who: who(),
            wall_ms,
        };
        let text = "property stonith-enabled=false\n".to_owned();
        let deletion = Entry::Configure {
            text,
            based_on: 1,
            who: who(),
            wall_ms,
        };
        for (entry, then) in [(cleanup, meanwhile), (deletion, Presence::Online)] {
            says(&mut state, &entry);
            state.nodes.get_mut(NODE).expect("founded it").presence = then;
        }
        assert_eq!(stops(&state), 1, "{meanwhile:?}");
    }
}

/// Seed 4197: what one plan had believed of it was taken over by the next.
#[test]
fn what_a_plan_believed_is_not_taken_over() {
    let mut state = deleted_while_it_starts();
    let mut earlier = Histories::default();
    let cib = cib_for_plan(&state, &[], 0, &mut earlier);
    earlier.keep(&state, cib.status.nodes);
    state.holders.clear();
    let anew = cib_for_plan(&state, &[], 0, &mut Histories::default());
    assert!(cib_for_plan(&state, &[], 0, &mut earlier) == anew);
}

/// A probe once found it promoted, or it was promoted before: since then it has been demoted.
#[test]
fn the_last_entry_tells_whether_it_is_promoted() {
    let entry = |operation: &str, rc: i32, call_id: i64| OpRecord {
        operation: operation.to_owned(),
        call_id,
        rc,
        ..OpRecord::default()
    };
    let cases = [
        (vec![entry("promote", 0, 2)], true),
        (vec![entry("monitor", 8, 1)], true),
        (vec![entry("promote", 0, 2), entry("demote", 0, 3)], false),
        (vec![entry("monitor", 8, 1), entry("demote", 0, 3)], false),
        (vec![entry("promote", 0, 2), entry("demote", 1, 3)], true),
        (vec![entry("start", 0, 1)], false),
        // The history has the last of them only.
        (vec![entry("start", 0, 1), entry("demote", 1, 3)], true),
    ];
    for (entries, is_promoted) in cases {
        let mut state = ClusterState::default();
        let node = NodeName::from("n1");
        let status = state.nodes.entry(node.clone()).or_default();
        let record = status.resources.entry("db".to_owned()).or_default();
        for (place, entry) in entries.iter().enumerate() {
            let entry = entry.clone().into();
            record.operations.insert(place.to_string(), entry);
        }
        let told = super::is_promoted(&state, &node, "db");
        assert_eq!(told, is_promoted, "{entries:?}");
    }
}

/// Seeds 2628 and 1798124177740: a node was lost while it started something, and what that needs was stopped elsewhere before it was off.
/// Another instance of a clone may run there.
#[test]
fn what_a_lost_node_was_starting_runs_there_until_it_is_off() {
    let mut state = looked_at();
    says(&mut state, &starts());
    let holders = state.holders.get_mut("db").expect("it is to run");
    let other = holders[NODE].clone();
    holders.insert("n2".into(), other);
    assert_eq!(last_done_once_lost(state).as_deref(), Some("start"));
}

/// Seed 1798252325369: the same where an operator had had its history forgotten when it was frozen already.
#[test]
fn what_a_lost_node_holds_without_a_history_runs_there_until_it_is_off() {
    let mut state = looked_at();
    says(&mut state, &starts());
    let node = state.nodes.get_mut(NODE).expect("a member");
    node.resources.clear();
    let text = "primitive db ocf:heartbeat:mysql\n";
    state.configuration = quorate_model::crm::parse(text).0.into_configuration();
    assert_eq!(last_done_once_lost(state).as_deref(), Some("start"));
}

/// The last operation of which a plan knows when the node is lost.
fn last_done_once_lost(mut state: ClusterState) -> Option<String> {
    let incarnation = state.nodes[NODE].incarnation;
    says(
        &mut state,
        &Entry::NodeLost {
            node: NODE.into(),
            incarnation,
            reason: String::new(),
            wall_ms: 0,
            is_doubted: false,
            applied: None,
            staying: Vec::new(),
        },
    );
    let cib = cib_for_plan(&state, &[], 0, &mut Histories::default());
    let histories = cib.status.nodes.iter().flat_map(|node| &node.resources);
    let operations = histories.flat_map(|history| &history.operations);
    let last = operations.max_by_key(|operation| operation.call_id);
    last.map(|last| last.operation.to_string())
}
