//! What a restarted daemon makes of what an earlier session of it left behind.

use super::*;

fn recurring() -> Order {
    Order {
        kind: OrderKind::Recurring,
        key: "db_monitor_3000".to_owned(),
        ..order("3.1.1", "monitor")
    }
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
    let monitor = recurring();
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

/// Seed 1798291658858: the daemon ended while the stop waited for a run, the next plan had no stop, and nobody watched the database again.
#[test]
fn a_monitor_outlasts_a_stop_that_never_began() {
    let monitor = recurring();
    for waits in [true, false] {
        let mut remembered = BTreeMap::new();
        let mut executor = restarted(&[]);
        ended(&mut executor, monitor.clone(), 0, &mut remembered);
        let mut out = Outbox::default();
        if waits {
            executor.order(order("3.2.1", "reload"), Lease::Valid, NOW, &mut out);
        }
        executor.order(order("3.2.2", "stop"), Lease::Valid, NOW, &mut out);
        remember(&out, &mut remembered);
        let next = restarted_with(remembered);
        assert_eq!(next.monitored_resources().count(), usize::from(waits));
    }
}

#[test]
fn a_monitor_goes_on_when_a_promotion_that_waited_for_it_has_no_lease() {
    let monitor = recurring();
    let mut executor = restarted(&[]);
    let mut out = Outbox::default();
    executor.order(monitor, Lease::Valid, NOW, &mut out);
    let (run, _) = runs(&out).remove(0);
    let promote = Order {
        kind: OrderKind::Begin,
        ..order("3.2.1", "promote")
    };
    executor.order(promote, Lease::Valid, NOW, &mut out);
    let kills = |effect: &Effect| matches!(effect, Effect::KillAgent(it) if *it == run);
    assert!(out.effects.iter().any(kills));
    executor.set_lease(Lease::Expired);
    let mut out = Outbox::default();
    executor.done(run, result(Outcome::Exited(1)), NOW, &mut out);
    let actions: Vec<String> = runs(&out).into_iter().map(|(_, it)| it).collect();
    assert_eq!(actions, ["monitor"]);
    assert!(executor.is_reported(), "how a killed run ends is no news");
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
    let by = Coordinator::Node(crate::base::ids::NodeName::from("n2"));
    let mut out = Outbox::default();
    executor.run_device(5, Term(9), by, to("off"), &mut out);
    assert_eq!(runs(&out).len(), 1);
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

/// Seed 1798254664628: the log had the stop already when the order came that was planned without it.
#[test]
fn what_an_earlier_session_has_stopped_holds_up_older_orders_also_when_the_log_has_it() {
    let name = "local.3.1.0.9";
    let mut executor = restarted(&[order(name, "stop")]);
    let mut out = Outbox::default();
    executor.found(&[found(90, name, "stop", Some(Outcome::Exited(0)))], NOW);
    executor.resolve_left(NOW, &mut out);
    executor.recorded(Session(2), u64::MAX, 5, &mut out);
    for (name, begins) in [("3.4.1", false), ("3.5.1", true)] {
        let mut start = order(name, "start");
        start.kind = OrderKind::Begin;
        start.call.resource = "web".to_owned();
        let mut out = Outbox::default();
        executor.order(start, Lease::Valid, NOW, &mut out);
        assert_eq!(runs(&out).len(), usize::from(begins), "{name}");
    }
}
