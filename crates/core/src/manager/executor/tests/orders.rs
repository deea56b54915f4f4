//! Whom an executor obeys, and that it does nothing twice.

use super::*;
use crate::manager::executor::monitors::CHANGED_MAX;

/// The board of a dead machine did not answer its start, and a new leader planned nothing for 20 s.
#[test]
fn a_new_leader_does_not_wait_for_the_start_of_a_fence_device() {
    let mut executor = restarted(&[]);
    let mut device = order("3.1.1", "start");
    device.call.class = "stonith".to_owned();
    device.call.resource = "fence-n1".to_owned();
    let mut out = Outbox::default();
    executor.order(device, Lease::Valid, NOW, &mut out);
    executor.order(order("3.1.2", "start"), Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out).len(), 2);
    assert_eq!(executor.inventory(Term(4)).running, ["3.1.2"]);
}

/// A hole that a careless version has: an order that was on its way while its machine was reset.
#[test]
fn an_order_for_one_boot_is_not_obeyed_by_the_next() {
    let mut next = Executor::start(
        Incarnation {
            boot: Boot(8),
            session: Session(3),
        },
        None,
        &Inventory::default(),
        NOW,
    );
    let mut out = Outbox::default();
    for (action, kind) in [
        ("start", OrderKind::Begin),
        ("stop", OrderKind::End),
        ("monitor", OrderKind::Look),
    ] {
        let late = Order {
            kind,
            ..order("3.1.1", action)
        };
        next.order(late, Lease::Valid, NOW, &mut out);
    }
    assert_eq!(
        runs(&out),
        [],
        "it obeys what was meant for the boot before"
    );
    assert_eq!(next.begun().count(), 0);
    let own = Order {
        boot: Boot(8),
        kind: OrderKind::Begin,
        ..order("3.1.2", "start")
    };
    next.order(own, Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out).len(), 1);
}

#[test]
#[should_panic = "it obeys what was meant for the boot before"]
fn without_looking_at_the_boot_it_is_obeyed() {
    let _bug = Careless::with(Bug::OtherBootObeyed);
    an_order_for_one_boot_is_not_obeyed_by_the_next();
}

/// A hole that a careless version has: the leader lost its quorum while this order was on its way.
#[test]
fn an_order_to_start_begins_nothing_without_a_lease() {
    let mut executor = restarted_with(BTreeMap::new());
    let mut out = Outbox::default();
    let start = Order {
        kind: OrderKind::Begin,
        ..order("3.1.1", "start")
    };
    executor.order(start, Lease::Expired, NOW, &mut out);
    assert_eq!(runs(&out), [], "it begins without a lease");
    executor.with_lease(Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out).len(), 1);
}

#[test]
#[should_panic = "it begins without a lease"]
fn without_looking_at_the_lease_it_begins() {
    let _bug = Careless::with(Bug::LeaseIgnored);
    an_order_to_start_begins_nothing_without_a_lease();
}

/// A fence device that an earlier session left running ends before it runs again; then a repeated asking is answered
/// with what is kept.
#[test]
fn a_repeated_asking_for_a_device_runs_it_once() {
    let mut executor = restarted(&[]);
    let call = AgentCall {
        resource: "st1".to_owned(),
        class: "stonith".to_owned(),
        action: "off".to_owned(),
        ..AgentCall::default()
    };
    let left = FoundRun {
        run: RunId(77),
        call: call.clone(),
        result: None,
    };
    executor.found(&[left], NOW);
    let by = || Coordinator::Node(crate::base::ids::NodeName::from("n2"));
    let mut out = Outbox::default();
    executor.run_device(5, Term(9), by(), call.clone(), &mut out);
    assert_eq!(runs(&out), []);
    executor.done(RunId(77), result(Outcome::Exited(0)), NOW, &mut out);
    for _ in 0..2 {
        executor.run_device(5, Term(9), by(), call.clone(), &mut out);
    }
    let begun = runs(&out);
    assert_eq!(begun.len(), 1);
    executor.done(begun[0].0, result(Outcome::Exited(0)), NOW, &mut out);
    let sent = out.messages.len();
    executor.run_device(5, Term(9), by(), call, &mut out);
    assert_eq!(runs(&out).len(), 1);
    assert_eq!(out.messages.len(), sent + 1, "what is kept is told again");
}

/// The leader takes a report for known when it has had a later one: none may overtake another that was lost on its way.
#[test]
fn a_repeated_order_is_answered_with_all_that_the_log_lacks() {
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    for name in ["3.1.1", "3.1.2"] {
        executor.order(order(name, "stop"), Lease::Valid, NOW, &mut out);
        let (run, _) = runs(&out).pop().unwrap();
        executor.done(run, result(Outcome::Exited(0)), NOW, &mut out);
    }
    let mut again = Outbox::default();
    executor.order(order("3.1.2", "stop"), Lease::Valid, NOW, &mut again);
    let (_, Message::Reports { reports, .. }) = again.messages.remove(0) else {
        panic!("{again:?}");
    };
    let numbers: Vec<u64> = reports.iter().map(|report| report.number).collect();
    assert_eq!(numbers, [1, 2]);
}

/// Hours without a quorum: what the leader is told then has to fit into a message, and the log.
#[test]
fn what_the_log_lacks_is_bounded() {
    let mut executor = restarted(&[]);
    let mut failed = result(Outcome::Exited(1));
    failed.output = "x".repeat(64 << 10);
    let mut monitor = order("", "monitor");
    monitor.call.interval_ms = 10_000;
    let mut well = result(Outcome::Exited(0));
    well.output.clone_from(&failed.output);
    for _ in 0..2_500 {
        executor.report(&monitor, failed.clone(), NOW);
        executor.report(&monitor, well.clone(), NOW);
    }
    assert_eq!(executor.pending.len(), 4_096);
    let printed = |executor: &Executor| -> Vec<u64> {
        let pending = executor.pending.iter();
        let printed = pending.filter(|report| !report.result.output.is_empty());
        printed.map(|report| report.number).collect()
    };
    assert_eq!(
        printed(&executor),
        [4_999],
        "the history keeps the last failure's words"
    );
    let words = executor
        .pending
        .iter()
        .map(|report| report.result.output.len());
    assert!(words.max() <= Some(4 << 10), "and of those the last ones");
    // A failed stop's stay beside those of a monitor that fails after it.
    executor.report(&order("3.1.1", "stop"), failed.clone(), NOW);
    executor.report(&monitor, failed.clone(), NOW);
    assert_eq!(printed(&executor), [5_001, 5_002]);
    let last = executor.pending.back().map(|report| report.number);
    let mut told = Vec::new();
    let mut rounds = 0;
    while !executor.is_reported() {
        let inventory = executor.inventory(Term(4));
        let upto = inventory.reports.last().map(|report| report.number);
        assert_eq!(inventory.running.is_empty(), upto == last, "there is more");
        assert!(Message::Inventory(inventory).encode().len() < 2 << 20);
        let mut out = Outbox::default();
        executor.recorded(Session(2), upto.unwrap(), 0, &mut out);
        assert!(
            executor.is_reported() || executor.deadline() <= NOW.mono,
            "the rest follows at once"
        );
        told.extend(upto);
        rounds += 1;
    }
    assert_eq!(told.last().copied(), last);
    assert!(rounds > 1);
}

/// Seed 1798022439457: a start waited for the lease while a later plan had this node look at the resource. Nothing was found, it was
/// started elsewhere, and then the lease came.
#[test]
fn what_a_later_plan_has_looked_at_is_not_begun_for_an_earlier_one() {
    let mut executor = restarted_with(BTreeMap::new());
    let mut out = Outbox::default();
    let of = |name: &str, action: &str, kind| Order {
        kind,
        ..order(name, action)
    };
    let late = of("3.13.9", "start", OrderKind::Begin);
    executor.order(late, Lease::Expired, NOW, &mut out);
    let look = of("3.16.1", "monitor", OrderKind::Look);
    executor.order(look, Lease::Expired, NOW, &mut out);
    let (run, _) = runs(&out).remove(0);
    executor.with_lease(Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out).len(), 1, "the look alone");
    assert_eq!(executor.kept_result("3.13.9"), Some(false));
    // Whoever waits for it hears that, before this session has reported anything else; the log has no use for it.
    let Some((_, Message::Reports { reports, .. })) = out.messages.pop() else {
        panic!("{out:?}");
    };
    assert_eq!((reports.len(), reports[0].number), (1, 0));
    assert!(executor.is_reported());
    executor.done(run, result(Outcome::Exited(7)), NOW, &mut out);
    let next = of("3.17.2", "start", OrderKind::Begin);
    executor.order(next, Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out).len(), 2, "what was planned after it begins");
}

/// A probe of everything looks at more resources than it remembers.
#[test]
fn a_look_at_very_many_resources_is_not_forgotten() {
    let mut executor = restarted_with(BTreeMap::new());
    let mut out = Outbox::default();
    for number in 0..=2 * CHANGED_MAX {
        let mut look = order(&format!("3.16.{number}"), "monitor");
        look.kind = OrderKind::Look;
        look.call.resource = format!("r{number}");
        executor.changes(&look);
    }
    let mut late = order("3.13.9", "start");
    late.kind = OrderKind::Begin;
    late.call.resource = "r0".to_owned();
    executor.order(late, Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out), []);
}

/// Seed 1798248349053: the stop of a fence device waited for its start, whose board was silent, and the database waited for that stop.
#[test]
fn a_fence_device_that_is_stopped_for_want_of_a_quorum_holds_up_nothing() {
    for (class, begins) in [("stonith", true), ("ocf", false)] {
        let mut executor = restarted(&[]);
        let mut out = Outbox::default();
        for (name, action) in [("3.1.1", "start"), ("local.3.1.0.2", "stop")] {
            let mut other = order(name, action);
            (other.call.resource, other.call.class) = ("other".to_owned(), class.to_owned());
            executor.order(other, Lease::Valid, NOW, &mut out);
        }
        let mut start = order("3.2.1", "start");
        start.kind = OrderKind::Begin;
        let mut out = Outbox::default();
        executor.order(start, Lease::Valid, NOW, &mut out);
        assert_eq!(runs(&out).len(), usize::from(begins), "{class}");
    }
}
