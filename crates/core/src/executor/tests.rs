//! Whom an executor obeys, and what a restarted daemon makes of what an earlier session of it left behind.

use super::*;
use crate::entry::FailureWeight;
use crate::event::{Digests, FoundRun};
use crate::ids::{Boot, Session};
use crate::seeded::{Bug, Careless};

const NOW: Now = Now {
    mono: Millis(1_000),
    wall_ms: 5_000,
};

fn order(name: &str, action: &str) -> Order {
    Order {
        name: name.to_owned(),
        term: Term(3),
        boot: Boot(7),
        kind: OrderKind::End,
        call: call("", action),
        key: format!("db_{action}_0"),
        transition_key: String::new(),
        expected_rc: 0,
        failure: FailureWeight::Infinite,
        migration: Vec::new(),
    }
}

fn call(name: &str, action: &str) -> AgentCall {
    AgentCall {
        resource: "db".to_owned(),
        action: action.to_owned(),
        name: name.to_owned(),
        ..AgentCall::default()
    }
}

fn result(outcome: Outcome) -> AgentResult {
    AgentResult {
        outcome,
        exit_reason: String::new(),
        output: String::new(),
        took_ms: 1,
        digests: None,
    }
}

fn found(run: u64, name: &str, action: &str, outcome: Option<Outcome>) -> FoundRun {
    FoundRun {
        run: RunId(run),
        call: call(name, action),
        result: outcome.map(result),
    }
}

/// An executor of a later session, which remembers these orders as not in the log yet.
fn restarted(orders: &[Order]) -> Executor {
    let remembered = orders
        .iter()
        .zip(1..)
        .map(|(order, run)| (format!("order/{}/{run}", order.name), encode(order)));
    restarted_with(remembered.collect())
}

/// An executor of a later session, which remembers just this.
fn restarted_with(remembered: BTreeMap<String, Vec<u8>>) -> Executor {
    let inventory = Inventory {
        remembered,
        running: Vec::new(),
    };
    let incarnation = Incarnation {
        boot: Boot(7),
        session: Session(2),
    };
    Executor::start(incarnation, None, &inventory, NOW)
}

fn runs(out: &Outbox) -> Vec<(RunId, String)> {
    out.effects
        .iter()
        .filter_map(|effect| match effect {
            Effect::RunAgent { run, call } => Some((*run, call.action.clone())),
            _ => None,
        })
        .collect()
}

#[test]
fn a_stop_that_hangs_across_a_restart_is_awaited_before_it_is_done_again() {
    let mut executor = restarted(&[order("3.1.1", "stop")]);
    executor.found(&[found(90, "3.1.1", "stop", None)], NOW);
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    executor.order(order("3.1.1", "stop"), Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out), [], "it is running still");
    executor.done(RunId(90), result(Outcome::Lost), NOW, &mut out);
    assert_eq!(
        runs(&out).len(),
        1,
        "its exit code is unknown: it is done again"
    );
    let (run, action) = runs(&out).remove(0);
    assert_eq!(action, "stop");
    executor.done(run, result(Outcome::Exited(0)), NOW, &mut out);
    assert_eq!(executor.kept_result("3.1.1"), Some(true));
}

/// Seed 1798223203849: the stop of a fence device waited for its board, and until then the node began nothing.
#[test]
fn a_stop_ends_the_monitor_that_an_earlier_session_left_running() {
    for (action, is_ended) in [("monitor", true), ("off", false)] {
        let mut executor = restarted(&[]);
        executor.found(&[found(1, "", action, None)], NOW);
        let mut out = Outbox::default();
        executor.order(order("3.1.1", "stop"), Lease::Valid, NOW, &mut out);
        let kills = |effect: &Effect| matches!(effect, Effect::KillAgent(RunId(1)));
        assert_eq!(out.effects.iter().any(kills), is_ended);
        assert_eq!(runs(&out), []);
    }
}

#[test]
fn a_start_whose_exit_code_is_lost_is_looked_at_and_never_done_again() {
    let mut executor = restarted(&[order("3.1.1", "start")]);
    executor.found(&[found(90, "3.1.1", "start", Some(Outcome::Lost))], NOW);
    assert!(executor.is_reported(), "a lost result is no failure");
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    let (run, action) = runs(&out).remove(0);
    assert_eq!(action, "monitor");
    executor.done(run, result(Outcome::Exited(0)), NOW, &mut out);
    assert_eq!(executor.kept_result("3.1.1"), Some(true));
}

/// A plan ends a monitor to promote what it watches, and the daemon dies before the log has it: nobody watched the instance again.
#[test]
fn a_monitor_that_was_ended_is_told_of_after_a_restart() {
    let monitor = Order {
        kind: OrderKind::Recurring,
        key: "db_monitor_3000".to_owned(),
        ..order("3.1.1", "monitor")
    };
    let cancel = Order {
        kind: OrderKind::Cancel,
        name: "3.2.1".to_owned(),
        ..monitor.clone()
    };
    let mut remembered = BTreeMap::new();
    let mut executor = restarted(&[]);
    ended(&mut executor, monitor, 0, &mut remembered);
    let mut out = Outbox::default();
    executor.order(cancel, Lease::Valid, NOW, &mut out);
    remember(&out, &mut remembered);
    let mut executor = restarted_with(remembered.clone());
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    let pending = executor.pending.iter().map(|report| report.action.as_str());
    assert_eq!(pending.collect::<Vec<_>>(), ["3.2.1"]);
    assert_eq!(executor.monitored_resources().count(), 0);
    // Once the log has it, nobody has to say so any more.
    executor.recorded(Session(2), 1, 0, &mut out);
    remember(&out, &mut remembered);
    let mut left = remembered.keys();
    assert!(!left.any(|key| key.contains("3.2.1")), "{remembered:?}");
}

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

#[test]
fn what_the_log_has_already_is_no_news_after_a_restart() {
    let mut executor = restarted(&[order("3.1.2", "stop")]);
    executor.found(
        &[
            found(90, "3.1.1", "start", Some(Outcome::Exited(0))),
            found(91, "3.1.2", "stop", Some(Outcome::Exited(0))),
        ],
        NOW,
    );
    let pending: Vec<&str> = executor
        .pending
        .iter()
        .map(|report| report.action.as_str())
        .collect();
    assert_eq!(pending, ["3.1.2"]);
    // A copy of the order that was long on its way begins nothing all the same.
    let mut out = Outbox::default();
    executor.order(order("3.1.1", "start"), Lease::Valid, NOW, &mut out);
    assert_eq!(runs(&out), []);
}

#[test]
fn of_a_stop_that_was_done_twice_the_last_result_counts() {
    let mut executor = restarted(&[order("3.1.1", "stop")]);
    executor.found(
        &[
            found(90, "3.1.1", "stop", Some(Outcome::Lost)),
            found(91, "3.1.1", "stop", Some(Outcome::Exited(0))),
        ],
        NOW,
    );
    assert_eq!(executor.kept_result("3.1.1"), Some(true));
}

#[test]
fn what_is_left_waits_for_what_still_runs() {
    let mut executor = restarted(&[order("3.1.1", "start"), order("3.1.2", "stop")]);
    executor.found(&[found(90, "3.1.2", "stop", None)], NOW);
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    assert_eq!(runs(&out), [], "the stop is running still");
    // A leader that did not know of the start would plan before it has a result, which then took a later start for over.
    let mut running = executor.inventory(Term(4)).running;
    running.sort();
    assert_eq!(running, ["3.1.1", "3.1.2"]);
    executor.done(RunId(90), result(Outcome::Exited(0)), NOW, &mut out);
    executor.resolve_left(NOW, &mut out);
    assert_eq!(runs(&out).len(), 1);
    assert_eq!(runs(&out)[0].1, "monitor");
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
    let by = || Coordinator::Node(crate::ids::NodeName::from("n2"));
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

/// Seed 1798141302810: an earlier session had left a monitor of the device running, which hung. The machine was not fenced, and when it answered
/// again nobody asked any more: nothing was decided for a minute.
#[test]
fn a_monitor_that_was_left_running_holds_no_fencing_up() {
    let mut executor = restarted(&[]);
    let to = |action: &str| AgentCall {
        resource: "st1".to_owned(),
        class: "stonith".to_owned(),
        ..call("", action)
    };
    let left = FoundRun {
        run: RunId(77),
        call: to("monitor"),
        result: None,
    };
    executor.found(&[left], NOW);
    let by = Coordinator::Node(crate::ids::NodeName::from("n2"));
    let mut out = Outbox::default();
    executor.run_device(5, Term(9), by, to("off"), &mut out);
    assert_eq!(runs(&out).len(), 1);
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

/// `start-delay`: a service that needs a while after its start is not looked at before, and nobody waits for the look.
#[test]
fn the_first_look_waits_for_its_delay() {
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    let mut monitor = order("3.1.1", "monitor");
    monitor.kind = OrderKind::Recurring;
    monitor.key = "db_monitor_10000".to_owned();
    monitor.call.interval_ms = 10_000;
    monitor.call.meta = vec![("start_delay".to_owned(), "30000".to_owned())];
    executor.order(monitor, Lease::Valid, NOW, &mut out);
    assert_eq!(executor.kept_result("3.1.1"), Some(true));
    let at = |ms| Now {
        mono: NOW.mono.plus(ms),
        ..NOW
    };
    // A process that it leaves behind while it starts ends: no reason to look.
    executor.process_exited("db", at(5_000), &mut out);
    executor.tick(at(29_999), &mut out);
    assert_eq!(runs(&out), []);
    executor.tick(at(30_000), &mut out);
    let (run, action) = runs(&out).remove(0);
    assert_eq!(action, "monitor");
    executor.done(run, result(Outcome::Exited(7)), at(30_100), &mut out);
    let report = executor.pending.back().unwrap();
    assert_eq!(report.result.outcome, Outcome::Exited(7));
    // A look by itself has no name; this one is no news where all is well.
    assert_eq!(report.action, "3.1.1.look");
}

/// A failure expired, and the plan had the monitor run again, every other second: each time it was put off once more, and said that
/// all was well. A broker that was not in its cluster stayed out of it for ever.
#[test]
fn a_monitor_that_is_asked_for_again_is_not_put_off_again() {
    let at = |ms| Now {
        mono: NOW.mono.plus(ms),
        ..NOW
    };
    let monitor = |name: &str| {
        let mut monitor = order(name, "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.call.interval_ms = 10_000;
        monitor.call.meta = vec![("start_delay".to_owned(), "30000".to_owned())];
        monitor
    };
    let mut executor = restarted(&[]);
    for second in 0..30 {
        let mut out = Outbox::default();
        let name = format!("3.{}.1", second + 1);
        executor.order(monitor(&name), Lease::Valid, at(second * 1_000), &mut out);
        assert_eq!(runs(&out), []);
    }
    let mut out = Outbox::default();
    executor.tick(at(30_000), &mut out);
    let (run, _) = runs(&out).remove(0);
    executor.done(run, result(Outcome::Exited(7)), at(30_100), &mut out);
    // Who asks now wants to know, and is told when it is known.
    let mut out = Outbox::default();
    executor.order(monitor("3.40.1"), Lease::Valid, at(31_000), &mut out);
    assert_eq!(runs(&out).len(), 1);
    assert_eq!(executor.kept_result("3.40.1"), None);
}

/// The daemon may have been restarted while the service was still starting up.
#[test]
fn the_first_look_waits_for_its_delay_after_a_restart_of_the_daemon_too() {
    let mut monitor = order("3.1.1", "monitor");
    monitor.kind = OrderKind::Recurring;
    monitor.call.interval_ms = 10_000;
    monitor.call.meta = vec![("start_delay".to_owned(), "30000".to_owned())];
    let mut out = Outbox::default();
    restarted(&[]).order(monitor, Lease::Valid, NOW, &mut out);
    let remembered = out.effects.into_iter().filter_map(|effect| match effect {
        Effect::Remember { key, value } => value.map(|value| (key, value)),
        _ => None,
    });
    let mut next = restarted_with(remembered.collect());
    let at = |ms| Now {
        mono: NOW.mono.plus(ms),
        ..NOW
    };
    let mut out = Outbox::default();
    next.tick(at(29_999), &mut out);
    assert_eq!(runs(&out), []);
    next.tick(at(30_000), &mut out);
    assert_eq!(runs(&out).len(), 1);
}

/// A daemon was restarted while it stopped what it ran for want of a quorum: an order from before would run on top of that.
#[test]
fn what_an_earlier_session_began_to_stop_holds_up_older_orders() {
    let mut executor = restarted(&[order("local.3.1.0.9", "stop")]);
    let mut out = Outbox::default();
    executor.resolve_left(NOW, &mut out);
    assert!(executor.stops_by_itself());
    let mut start = order("3.1.1", "start");
    start.kind = OrderKind::Begin;
    start.call.resource = "web".to_owned();
    executor.order(start, Lease::Valid, NOW, &mut out);
    assert!(runs(&out).iter().all(|(_, action)| action != "start"));
}

/// An agent's monitor may take half a minute: one that became due during a notification must not hold up the next.
#[test]
fn a_monitor_lets_the_next_notification_pass_but_not_when_the_process_died() {
    let at = |ms: u64| Now {
        mono: Millis(ms),
        wall_ms: 5_000,
    };
    for has_died in [false, true] {
        let mut executor = restarted(&[]);
        let mut out = Outbox::default();
        let mut monitor = order("3.1.1", "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.call.interval_ms = 10_000;
        executor.order(monitor, Lease::Valid, at(1_000), &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(0)), at(1_100), &mut out);
        let mut out = Outbox::default();
        executor.order(order("3.2.1", "notify"), Lease::Valid, at(5_000), &mut out);
        let (run, _) = runs(&out).remove(0);
        if has_died {
            executor.process_exited("db", at(12_000), &mut out);
        }
        let mut out = Outbox::default();
        executor.done(run, result(Outcome::Exited(0)), at(20_000), &mut out);
        executor.order(order("3.3.1", "notify"), Lease::Valid, at(20_050), &mut out);
        let begun: Vec<String> = runs(&out).into_iter().map(|(_, action)| action).collect();
        assert_eq!(begun, [if has_died { "monitor" } else { "notify" }]);
        if !has_died {
            let (run, _) = runs(&out).remove(0);
            executor.done(run, result(Outcome::Exited(0)), at(20_100), &mut out);
            let mut out = Outbox::default();
            executor.tick(at(21_099), &mut out);
            assert_eq!(runs(&out), []);
            executor.tick(at(21_100), &mut out);
            assert_eq!(runs(&out).len(), 1, "it is put off, not forgotten");
        }
    }
}

/// The order with a parameter, as an agent that needs one has it.
fn at(place: &str, mut order: Order) -> Order {
    order.call.class = "ocf".to_owned();
    order.call.parameters = vec![("state".to_owned(), place.to_owned())];
    order
}

/// Orders it, and ends the run that it leads to; gives the run's call and what is remembered from now on.
fn ended(
    executor: &mut Executor,
    order: Order,
    rc: i32,
    remembered: &mut BTreeMap<String, Vec<u8>>,
) -> AgentCall {
    ended_with(executor, order, &[rc], remembered)
}

/// The same where its runs end with these exit codes, all further ones with the last.
fn ended_with(
    executor: &mut Executor,
    order: Order,
    codes: &[i32],
    remembered: &mut BTreeMap<String, Vec<u8>>,
) -> AgentCall {
    let mut codes = codes.iter().copied();
    let mut rc = 0;
    let mut out = Outbox::default();
    executor.order(order, Lease::Valid, NOW, &mut out);
    let mut last = None;
    for place in 0.. {
        let Some(effect) = out.effects.get(place).cloned() else {
            break;
        };
        match effect {
            Effect::RunAgent { run, call } => {
                last = Some(call);
                rc = codes.next().unwrap_or(rc);
                executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
            }
            Effect::Remember { key, value } => {
                match value {
                    Some(value) => remembered.insert(key, value),
                    None => remembered.remove(&key),
                };
            }
            _ => {}
        }
    }
    last.expect("a run")
}

/// What is remembered after these effects.
fn remember(out: &Outbox, remembered: &mut BTreeMap<String, Vec<u8>>) {
    for effect in &out.effects {
        match effect {
            Effect::Remember {
                key,
                value: Some(value),
            } => {
                remembered.insert(key.clone(), value.clone());
            }
            Effect::Remember { key, value: None } => {
                remembered.remove(key);
            }
            _ => {}
        }
    }
}

fn place_of(call: &AgentCall) -> &str {
    call.parameters.first().map_or("", |(_, value)| value)
}

/// `Filesystem stop` that is told another directory unmounts nothing and says that all is well.
#[test]
fn a_resource_is_stopped_as_it_was_started() {
    for (rc, is_restarted) in [(0, false), (0, true), (1, true)] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/old", order("3.1.1", "start"));
        ended(&mut executor, start, rc, &mut memory);
        if is_restarted {
            memory.retain(|key, _| !key.starts_with("order/"));
            executor = restarted_with(memory.clone());
        }
        // It is configured no longer: the leader knows no parameters.
        let stop = ended(&mut executor, order("3.2.1", "stop"), 0, &mut memory);
        assert_eq!((stop.class.as_str(), place_of(&stop)), ("ocf", "/old"));
        let start = at("/new", order("3.3.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let stop = at("/newer", order("3.4.1", "stop"));
        let stop = ended(&mut executor, stop, 0, &mut memory);
        assert_eq!(place_of(&stop), "/new");
        memory.retain(|key, _| !key.starts_with("order/"));
        assert_eq!(memory, BTreeMap::new(), "what has stopped is forgotten");
    }
}

#[test]
fn a_reload_that_worked_changes_what_a_resource_runs_with() {
    for (rc, place) in [(0, "/new"), (1, "/old")] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/old", order("3.1.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let reload = at("/new", order("3.2.1", "reload-agent"));
        let reload = ended(&mut executor, reload, rc, &mut memory);
        assert_eq!(place_of(&reload), "/new");
        let demote = at("/newer", order("3.3.1", "demote"));
        let demote = ended(&mut executor, demote, 0, &mut memory);
        assert_eq!(place_of(&demote), place);
    }
}

/// Seed 1798135612460: a reload took over some parameters and hung, and those of before were configured once more. What a look had found then
/// passed for what was configured.
#[test]
fn after_a_failed_reload_nobody_knows_what_a_resource_runs_with() {
    for (rc, is_known) in [(0, true), (1, false), (5, true)] {
        let mut memory = BTreeMap::new();
        let mut executor = restarted(&[]);
        let start = at("/there", order("3.1.1", "start"));
        ended(&mut executor, start, 0, &mut memory);
        let reload = at("/there", order("3.2.1", "reload-agent"));
        ended(&mut executor, reload, rc, &mut memory);
        memory.retain(|key, _| !key.starts_with("order/"));
        let mut executor = restarted_with(memory);
        let look = Order {
            kind: OrderKind::Look,
            ..at("/there", order("3.3.1", "monitor"))
        };
        let mut out = Outbox::default();
        executor.order(look, Lease::Valid, NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        let mut found = result(Outcome::Exited(0));
        found.digests = Some(Digests {
            all: "of these".to_owned(),
            ..Digests::default()
        });
        executor.done(run, found, NOW, &mut out);
        let told = &executor.pending.back().expect("a result").result;
        let digest = &told.digests.as_ref().expect("as it was given").all;
        assert_eq!(digest == "of these", is_known, "{rc}");
    }
}

#[test]
fn a_probe_looks_where_a_resource_was_started_first() {
    let look = |name: &str| Order {
        kind: OrderKind::Look,
        ..at("/new", order(name, "monitor"))
    };
    let mut memory = BTreeMap::new();
    let mut executor = restarted(&[]);
    // Found running before its configuration changed.
    let found = Order {
        kind: OrderKind::Look,
        ..at("/old", order("3.1.1", "monitor"))
    };
    ended(&mut executor, found, 0, &mut memory);
    let seen = ended(&mut executor, look("3.2.1"), 0, &mut memory);
    assert_eq!(place_of(&seen), "/old");
    // Somebody has stopped it: it may have been started by hand as it is configured now.
    let seen = ended(&mut executor, look("3.3.1"), 7, &mut memory);
    assert_eq!(place_of(&seen), "/new");
    assert_eq!(executor.pending.len(), 3, "one answer to each");
    let stop = at("/new", order("3.4.1", "stop"));
    let stop = ended(&mut executor, stop, 0, &mut memory);
    assert_eq!(place_of(&stop), "/new");
}

/// Seed 1798141305766: a package was missing for a while, and then the resource passed for one that had been started as it is configured now.
#[test]
fn a_look_without_the_agent_says_nothing_of_what_runs() {
    let look = |name: &str| Order {
        kind: OrderKind::Look,
        ..at("/new", order(name, "monitor"))
    };
    let mut executor = restarted(&[]);
    let mut memory = BTreeMap::new();
    let start = at("/old", order("3.1.1", "start"));
    ended(&mut executor, start, 0, &mut memory);
    for (name, rc) in [("3.2.1", 5), ("3.3.1", 0)] {
        let seen = ended(&mut executor, look(name), rc, &mut memory);
        assert_eq!(place_of(&seen), "/old", "{name}");
    }
    // Another agent may find what the one that is missing cannot. That it finds nothing says nothing: the database ran on, and was started on
    // a second node.
    let others = [([5, 5], 5), ([5, 7], 5), ([5, 1], 5), ([5, 0], 0)];
    for (number, (codes, told)) in (4..).zip(others) {
        let mut elsewhere = look(&format!("3.{number}.1"));
        elsewhere.call.agent = "other".to_owned();
        let seen = ended_with(&mut executor, elsewhere, &codes, &mut memory);
        assert_eq!(place_of(&seen), "/new");
        let report = executor.pending.back().expect("a result");
        assert_eq!(report.result.outcome, Outcome::Exited(told), "{codes:?}");
        assert_eq!(report.agent == "other", told == 0, "{codes:?}");
    }
    let stop = ended(&mut executor, order("3.9.1", "stop"), 0, &mut memory);
    assert_eq!((stop.agent.as_str(), place_of(&stop)), ("other", "/new"));
}

/// It would find another role, and count that as a failure of the service: a database that had just been promoted was restarted for
/// the answer "promoted" (`demo --galera`).
#[test]
fn a_change_of_the_role_ends_the_monitor_of_the_other_one() {
    for (change, left) in [
        ("demote", "db/db_monitor_11000"),
        ("promote", "db/db_monitor_10000"),
    ] {
        let mut executor = restarted(&[]);
        let mut out = Outbox::default();
        for (rc, interval_ms) in [(8, 10_000), (0, 11_000)] {
            let mut monitor = order(&format!("3.1.{rc}"), "monitor");
            monitor.kind = OrderKind::Recurring;
            monitor.key = format!("db_monitor_{interval_ms}");
            monitor.expected_rc = rc;
            monitor.call.interval_ms = interval_ms;
            executor.order(monitor, Lease::Valid, NOW, &mut out);
        }
        executor.order(order("3.2.1", change), Lease::Valid, NOW, &mut out);
        let monitors: Vec<&String> = executor.recurring.keys().collect();
        assert_eq!(monitors, [left]);
    }
}

/// It came by the slower of two links, and found the database promoted that it was to watch as a replica.
#[test]
fn a_monitor_from_before_the_last_change_is_not_begun() {
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    let monitor = |name: &str| {
        let mut monitor = order(name, "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.key = "db_monitor_11000".to_owned();
        monitor.call.interval_ms = 11_000;
        monitor
    };
    executor.order(order("3.2.1", "promote"), Lease::Valid, NOW, &mut out);
    executor.order(monitor("3.1.5"), Lease::Valid, NOW, &mut out);
    assert!(executor.recurring.is_empty());
    executor.order(monitor("3.2.2"), Lease::Valid, NOW, &mut out);
    assert_eq!(executor.recurring.len(), 1);
}

/// What has left a node is not there any more: a lost exit code said the opposite, and the machine was restarted.
#[test]
fn a_migration_whose_exit_code_is_lost_has_worked_when_the_resource_is_gone() {
    for (rc, has_worked) in [(7, true), (0, false)] {
        let mut executor = restarted(&[order("3.1.1", "migrate_to")]);
        executor.found(
            &[found(90, "3.1.1", "migrate_to", Some(Outcome::Lost))],
            NOW,
        );
        let mut out = Outbox::default();
        executor.resolve_left(NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
        assert_eq!(executor.kept_result("3.1.1"), Some(has_worked));
    }
}

#[test]
fn a_degraded_service_has_not_failed() {
    for (rc, failure) in [(190, FailureWeight::None), (1, FailureWeight::One)] {
        let mut executor = restarted(&[]);
        let mut monitor = order("3.1.1", "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.failure = FailureWeight::One;
        monitor.call.interval_ms = 10_000;
        ended(&mut executor, monitor, rc, &mut BTreeMap::new());
        assert_eq!(executor.pending.back().unwrap().failure, failure);
    }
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
    for number in 0..=2 * monitors::CHANGED_MAX {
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

/// An upgrade restarted the daemon before the agent had begun: the start counted as failed, and the node was barred from the service.
#[test]
fn what_an_earlier_session_did_not_get_to_does_not_count_as_failed() {
    for (action, rc) in [("start", 7), ("promote", 0), ("migrate_to", 0)] {
        let mut executor = restarted(&[order("3.1.1", action)]);
        let mut out = Outbox::default();
        // The leader may ask again before anything else happens: nobody knows yet whether it has begun.
        executor.order(order("3.1.1", action), Lease::Valid, NOW, &mut out);
        assert_eq!(runs(&out), []);
        executor.resolve_left(NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
        let report = executor.pending.back().unwrap();
        let is_done = executor.kept_result("3.1.1");
        assert_eq!(
            (is_done, report.failure),
            (Some(false), FailureWeight::None)
        );
    }
    // Its supervisor was found dead.
    let mut executor = restarted(&[order("3.1.1", "start")]);
    executor.found(&[found(90, "3.1.1", "start", None)], NOW);
    let mut out = Outbox::default();
    executor.done(RunId(90), result(Outcome::Lost), NOW, &mut out);
    let (run, _) = runs(&out).remove(0);
    executor.done(run, result(Outcome::Exited(7)), NOW, &mut out);
    assert_eq!(
        executor.pending.back().unwrap().failure,
        FailureWeight::None
    );
    // What this session has begun was killed on its way, and may be so each time.
    let start = order("3.2.1", "start");
    executor.order(start, Lease::Valid, NOW, &mut out);
    let (run, _) = runs(&out).pop().unwrap();
    executor.done(run, result(Outcome::Lost), NOW, &mut out);
    let (run, _) = runs(&out).pop().unwrap();
    executor.done(run, result(Outcome::Exited(7)), NOW, &mut out);
    assert_eq!(
        executor.pending.back().unwrap().failure,
        FailureWeight::Infinite
    );
}

/// The look after a reload said "promoted", which counted as a failure of the database.
#[test]
fn a_reload_whose_exit_code_is_lost_has_worked_in_either_role() {
    for (rc, has_worked) in [(0, true), (8, true), (7, false)] {
        let mut executor = restarted(&[order("3.1.1", "reload-agent")]);
        let mut out = Outbox::default();
        executor.resolve_left(NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
        assert_eq!(executor.kept_result("3.1.1"), Some(has_worked), "{rc}");
    }
}

/// It serves its clients, and was stopped and started again.
#[test]
fn what_a_look_finds_degraded_was_done() {
    for (action, rc) in [("start", 190), ("promote", 191), ("reload", 191)] {
        let mut executor = restarted(&[order("3.1.1", action)]);
        let mut out = Outbox::default();
        executor.resolve_left(NOW, &mut out);
        let (run, _) = runs(&out).remove(0);
        executor.done(run, result(Outcome::Exited(rc)), NOW, &mut out);
        assert_eq!(executor.kept_result("3.1.1"), Some(true), "{action}: {rc}");
    }
}

/// The log may have the failure for its last word, or none of it: the next session tells what it sees first, and counts nothing twice.
#[test]
fn a_monitor_that_has_failed_speaks_after_a_restart_of_the_daemon() {
    for (rc, is_recorded) in [(0, true), (7, true), (0, false), (7, false)] {
        let mut memory = BTreeMap::new();
        let mut monitor = order("3.1.1", "monitor");
        monitor.kind = OrderKind::Recurring;
        monitor.failure = FailureWeight::One;
        monitor.call.interval_ms = 10_000;
        let mut before = restarted(&[]);
        ended(&mut before, monitor, 7, &mut memory);
        if is_recorded {
            let mut out = Outbox::default();
            before.recorded(Session(2), u64::MAX, 0, &mut out);
            for effect in out.effects {
                if let Effect::Remember { key, value } = effect {
                    memory.insert(key, value.expect("nothing is forgotten yet"));
                }
            }
        }
        let mut next = restarted_with(memory);
        let mut said = Vec::new();
        for (round, rc) in [rc, 0, 7].into_iter().enumerate() {
            let mut out = Outbox::default();
            let mono = NOW.mono.plus(round as u64 * 10_000);
            next.tick(Now { mono, ..NOW }, &mut out);
            let (run, _) = runs(&out).remove(0);
            next.done(
                run,
                result(Outcome::Exited(rc)),
                Now { mono, ..NOW },
                &mut out,
            );
        }
        for report in &next.pending {
            assert_eq!(report.action, "", "the log would take it for known");
            said.push((report.result.outcome, report.failure));
        }
        let (well, failed) = (Outcome::Exited(0), Outcome::Exited(7));
        let mut expected = vec![(well, FailureWeight::None), (failed, FailureWeight::One)];
        if rc == 7 {
            let weight = match is_recorded {
                true => FailureWeight::None,
                false => FailureWeight::One,
            };
            expected.insert(0, (failed, weight));
        }
        assert_eq!(said, expected);
    }
}
