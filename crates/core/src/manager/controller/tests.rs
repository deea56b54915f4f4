//! What a controller does while the log stands still.

use std::collections::BTreeMap;

use quorate_model::cib::Cib;
use quorate_scheduler::plan::{Action, ActionId, ActionKind, Plan, Reason, ResourceRef};
use quorate_scheduler::{Memory, Options};

use super::Controller;
use crate::api::event::KILLED_WITHIN_MS;
use crate::api::evidence::FenceOutcome;
use crate::api::report::{FailureWeight, Report};
use crate::base::ids::{Boot, Incarnation, LogIndex, Millis, NodeName, Now, Session, Term};
use crate::manager::executor::exited;
use crate::manager::fencing::Finished;
use crate::manager::outbox::Outbox;
use crate::manager::runner::{Runner, Step};
use crate::manager::world::{Contact, World};
use crate::state::entry::Entry;
use crate::state::{ClusterState, FenceRecord, Holder, Member};

fn one_monitor(_: &Memory, _: &Cib, _: &Options) -> Plan {
    let monitor = Action {
        kind: ActionKind::Monitor,
        key: "db_monitor_10000".to_owned(),
        resource: None,
        node: Some("n1".to_owned()),
        router: None,
        inputs: Vec::new(),
        parameters: Vec::new(),
        meta: Vec::new(),
        timeout_ms: 20_000,
        interval_ms: 10_000,
        expected_rc: 0,
        failure_is_harmless: true,
        priority: 0,
        reason: Reason::default(),
    };
    Plan {
        actions: vec![monitor],
        ..Plan::default()
    }
}

const LIFE: Incarnation = Incarnation {
    boot: Boot(1),
    session: Session(1),
};

/// A leader that may dispatch.
fn world<'a>(
    name: &'a NodeName,
    state: &'a ClusterState,
    contacts: &'a BTreeMap<NodeName, Contact>,
) -> World<'a> {
    World {
        name,
        incarnation: LIFE,
        state,
        contacts,
        now: Now {
            mono: Millis(1_000),
            wall_ms: 1_700_000_000_000,
        },
        is_outstanding: false,
        is_calm: false,
        plans_are_long: false,
        heard: Millis(1_000),
        lease_until: Some(Millis(2_000)),
        detection_ms: 1_000,
        usual_detection_ms: 1_000,
        leads: Some(Term(1)),
        blocked: &[],
        former_members: &[],
        is_changing_members: false,
    }
}

/// Orders are named after their transition, and a repeated name is answered with the kept result: two transitions of
/// one number once made the leader and an executor answer each other without end.
#[test]
fn transitions_have_numbers_of_their_own_before_the_log_knows_them() {
    let (name, state, contacts) = (
        NodeName::from("n1"),
        ClusterState::default(),
        BTreeMap::new(),
    );
    let world = world(&name, &state, &contacts);
    let mut controller = Controller::new(Term(1), one_monitor, world.now.mono);
    controller.may_dispatch = true;
    let mut begun = Vec::new();
    for _ in 0..3 {
        let mut out = Outbox::default();
        controller.disturb(&crate::api::reason::Trigger::Status);
        controller.advance(&world, &mut out);
        begun.extend(
            out.proposals
                .into_iter()
                .filter_map(|(_, entry)| match entry {
                    Entry::Transition(record) if record.end.is_empty() => Some(record.number),
                    _ => None,
                }),
        );
    }
    assert_eq!(begun, [1, 2, 3]);
}

/// The daemon woke for such an action without end while the fencing before it ran.
#[test]
fn an_action_whose_time_has_come_is_no_reason_to_wake() {
    let mut plan = one_monitor(&Memory::default(), &Cib::default(), &Options::default());
    plan.actions.push(plan.actions[0].clone());
    plan.actions[1].inputs = vec![ActionId(0)];
    let mut runner = Runner::new(1, Term(1), plan, String::new());
    runner.hold(ActionId(1), Millis(500));
    assert_eq!(runner.held_until(Millis(499)), Some(Millis(500)));
    assert_eq!(runner.held_until(Millis(500)), None);
    assert!(!runner.is_over(Millis(500)), "the other goes first");
}

/// A server that boots while it is being fenced is often switched off by that very fencing, and fenced once more: ten
/// seconds later, as if the device had failed. One of ten cold starts took that long.
#[test]
fn only_a_device_that_failed_is_given_time() {
    let (name, booting) = (NodeName::from("n1"), NodeName::from("n2"));
    let state = ClusterState::default();
    let finished = Finished {
        has_ended_boot: false,
        record: FenceRecord {
            target: booting.clone(),
            boot: Boot(7),
            action: "reboot".to_owned(),
            devices: Vec::new(),
            by: name.clone(),
            reason: String::new(),
            outcome: FenceOutcome::Failed("it answers in a new boot".to_owned()),
            wall_ms: 0,
            took_ms: 0,
            is_ordered: false,
        },
        waiters: Vec::new(),
    };
    let life = |boot| Incarnation { boot, ..LIFE };
    // Not there; in the boot that was to end, in spite of a device that says so; in another.
    for (is_up, boot, waits) in [
        (false, Boot(7), true),
        (true, Boot(7), true),
        (true, Boot(8), false),
    ] {
        let contact = Contact {
            incarnation: Some(life(boot)),
            is_up,
            ..Contact::default()
        };
        let contacts = BTreeMap::from([(booting.clone(), contact)]);
        let mut controller = Controller::new(Term(1), one_monitor, Millis(0));
        let mut out = Outbox::default();
        controller.fenced(&finished, &world(&name, &state, &contacts), &mut out);
        assert_eq!(controller.fence_after.contains_key(&booting), waits);
    }
}

/// Seed 1797546961262: it had the node fenced in the moment in which that answered.
#[test]
fn a_leader_that_has_just_started_gives_a_lost_node_the_time_to_answer() {
    let (name, lost) = (NodeName::from("n1"), NodeName::from("n2"));
    let (state, contacts) = (ClusterState::default(), BTreeMap::new());
    let world = world(&name, &state, &contacts);
    let begun = |at| Controller::new(Term(1), one_monitor, Millis(at));
    assert!(!begun(1_000).may_fence(&lost, &world));
    assert!(begun(0).may_fence(&lost, &world), "it has had that time");
    let met = Contact {
        incarnation: Some(LIFE),
        ..Contact::default()
    };
    let contacts = BTreeMap::from([(lost.clone(), met)]);
    let knows = World {
        contacts: &contacts,
        ..world
    };
    assert!(
        begun(1_000).may_fence(&lost, &knows),
        "it saw the loss itself"
    );
}

thread_local! {
    static PLANS: std::cell::Cell<u32> = const { std::cell::Cell::new(0) };
}

fn nothing_to_do(_: &Memory, _: &Cib, _: &Options) -> Plan {
    PLANS.set(PLANS.get() + 1);
    Plan::default()
}

/// `date_spec` says which hours a rule holds in, and no time at which to look again.
#[test]
fn a_cluster_at_rest_decides_anew_from_time_to_time_without_a_word() {
    for (text, every) in [
        ("", Some(900_000)),
        ("property cluster-recheck-interval=1min\n", Some(60_000)),
        ("property cluster-recheck-interval=0\n", None),
    ] {
        let (name, contacts) = (NodeName::from("n1"), BTreeMap::new());
        let state = ClusterState {
            configuration: crate::state::document::derive(text),
            ..ClusterState::default()
        };
        let world = world(&name, &state, &contacts);
        let mut controller = Controller::new(Term(1), nothing_to_do, world.now.mono);
        controller.may_dispatch = true;
        controller.advance(&world, &mut Outbox::default());
        let planned = PLANS.get();
        let due = controller.deadline(&world);
        let Some(every) = every else {
            assert_eq!(due, Millis(u64::MAX));
            continue;
        };
        assert_eq!(due, world.now.mono.plus(every));
        for (ms, plans) in [(every - 1, 0), (every, 1)] {
            let mono = world.now.mono.plus(ms);
            let now = Now { mono, ..world.now };
            let mut out = Outbox::default();
            let without_lease = World { now, ..world };
            controller.advance(&without_lease, &mut out);
            assert_eq!(PLANS.get(), planned);
            assert!(controller.deadline(&without_lease) > mono, "it waits");
            let lease_until = Some(mono.plus(1));
            let world = World {
                lease_until,
                ..without_lease
            };
            controller.advance(&world, &mut out);
            assert_eq!(PLANS.get() - planned, plans);
            assert!(out.proposals.is_empty() && out.effects.is_empty());
        }
    }
}

/// Without fencing: what it holds is started elsewhere when it must have stopped it, the last of a group after the others.
#[test]
fn a_lost_node_is_given_the_time_to_stop_everything() {
    let lost = NodeName::from("n2");
    let text = "primitive fs ocf:heartbeat:Filesystem op stop timeout=240s\n\
                primitive db ocf:heartbeat:mysql op start timeout=50s\n\
                group g fs db\nop_defaults timeout=30s\n";
    let mut state = ClusterState {
        configuration: crate::state::document::derive(text),
        ..ClusterState::default()
    };
    for (resource, is_open) in [("fs", false), ("db", true)] {
        let holder = Holder {
            boot: Boot(1),
            action: String::new(),
            term: Term(1),
            index: LogIndex(1),
            is_open,
            source: None,
            brought: None,
            is_source_done: false,
            may_be_promoted: false,
        };
        let nodes = BTreeMap::from([(lost.clone(), holder)]);
        state.holders.insert(resource.to_owned(), nodes);
        let status = state.nodes.entry(lost.clone()).or_default();
        let record = status.resources.entry(resource.to_owned()).or_default();
        record
            .operations
            .entry(format!("{resource}_last_0"))
            .or_default();
    }
    // One that was just starting starts first.
    let expected = 240_000 + 50_000 + 30_000;
    let stop_time = |state: &ClusterState| crate::state::cut_off::stop_ms(state, &lost, 0);
    assert_eq!(stop_time(&state), expected);
    // What was cleaned up is looked at before that.
    if let Some(status) = state.nodes.get_mut(&lost) {
        status.resources.remove("fs");
    }
    assert_eq!(stop_time(&state), expected + 30_000);
    // Also where a record names its agent, since it was deleted after that.
    if let Some(status) = state.nodes.get_mut(&lost) {
        status.resources.entry("fs".to_owned()).or_default();
    }
    assert_eq!(stop_time(&state), expected + 30_000);
}

/// It was the first word of a daemon that had just been restarted: the log had it as a failed start, and nobody tried another one there.
#[test]
fn what_was_not_begun_is_no_result_for_the_log() {
    let (name, state, contacts) = (
        NodeName::from("n1"),
        ClusterState::default(),
        BTreeMap::new(),
    );
    let world = world(&name, &state, &contacts);
    let mut controller = Controller::new(Term(1), one_monitor, world.now.mono);
    let report = |number| Report {
        number,
        action: "1.1.1".to_owned(),
        resource: "db".to_owned(),
        class: "ocf".to_owned(),
        provider: None,
        agent: "Dummy".to_owned(),
        key: "db_start_0".to_owned(),
        operation: "start".to_owned(),
        interval_ms: 0,
        transition_key: String::new(),
        expected_rc: 0,
        result: exited(1),
        wall_ms: 0,
        failure: FailureWeight::Infinite,
        migration: Vec::new(),
        session: LIFE.session,
    };
    // Its results are numbered from 1 on.
    for (number, proposals) in [(0, 0), (1, 1), (0, 0), (1, 0), (2, 1)] {
        let mut out = Outbox::default();
        controller.reports(&name, LIFE, vec![report(number)], &world, &mut out);
        assert_eq!(out.proposals.len(), proposals, "{number}");
    }
}

/// It was ordered anew while its node was still killing the first one, and the node was fenced only after the second.
#[test]
fn a_stop_is_not_given_up_while_its_node_kills_it() {
    let (name, contacts) = (NodeName::from("n1"), BTreeMap::new());
    let mut state = ClusterState::default();
    state.members.insert(name.clone(), Member::default());
    let world = world(&name, &state, &contacts);
    let mut plan = one_monitor(&Memory::default(), &Cib::default(), &Options::default());
    plan.actions[0].kind = ActionKind::Stop;
    plan.actions[0].resource = Some(ResourceRef {
        id: "db".to_owned(),
        instance: "db".to_owned(),
        class: "ocf".to_owned(),
        provider: None,
        agent: "Dummy".to_owned(),
    });
    let mut runner = Runner::new(1, Term(1), plan, String::new());
    let mut batches = BTreeMap::new();
    super::progress::dispatch(&mut runner, ActionId(0), &world, &mut batches);
    let answered = batches[&name][0].call.timeout_ms + KILLED_WITHIN_MS;
    let Step::Dispatched { overdue, .. } = runner.step(ActionId(0)) else {
        panic!("it was not ordered");
    };
    assert!(overdue > world.now.mono.plus(answered));
}
