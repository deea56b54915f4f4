//! Ledgers in the shapes that real clusters write.

use quorate_core::api::evidence::{Evidence, FenceOutcome};
use quorate_core::base::ids::{Boot, LogIndex, NodeName};
use quorate_core::state::{ChangeRecord, FenceRecord, OpRecord, TransitionRecord};
use quorate_fixtures::{NOW, bad_day, cluster, op};

use super::*;

const STATUS: &str = "the status changed";
const REPLACED: &str = "replaced: the status changed";

/// A cluster whose nodes have no records of operations. Times are milliseconds after [`NOW`].
struct Log(ClusterState);

impl Log {
    fn new() -> Self {
        let mut state = cluster().0;
        state.configuration = quorate_core::state::document::derive(
            "primitive db ocf:heartbeat:Dummy\nprimitive ip ocf:heartbeat:Dummy\nprimitive pg ocf:pacemaker:Stateful\n\
             clone pgs pg meta promotable=true\nprimitive power stonith:fence_dummy\n",
        );
        state.nodes.values_mut().for_each(|it| it.resources.clear());
        Self(state)
    }

    fn change(&mut self, at_ms: i64, what: &str) -> &mut Self {
        self.0.changes.push_back(ChangeRecord {
            code: None,
            who: "ann".into(),
            what: what.into(),
            wall_ms: NOW + at_ms,
            index: LogIndex(1),
        });
        self
    }

    /// `actions` is a list such as `db stop n1, db start n2`.
    fn plan(
        &mut self,
        (from_ms, to_ms): (i64, i64),
        trigger: &str,
        actions: &str,
        end: &str,
    ) -> &mut Self {
        let action = |text: &str| match Vec::from_iter(text.split(' '))[..] {
            [resource, name, node] => Some((
                format!("{resource}_{name}_0"),
                node.into(),
                "a rule applies".into(),
            )),
            _ => None,
        };
        self.0.ledger.push_back(TransitionRecord {
            number: self.0.ledger.len() as u64,
            leader: "n2".into(),
            trigger: trigger.into(),
            wall_ms: NOW + from_ms,
            actions: actions.split(", ").filter_map(action).collect(),
            blocked: Vec::new(),
            end: end.into(),
            end_wall_ms: NOW + to_ms,
        });
        self
    }

    fn result(
        &mut self,
        resource: &str,
        name: &str,
        node: &str,
        (from_ms, to_ms): (i64, i64),
    ) -> &mut Self {
        let node = self.0.nodes.get_mut(&NodeName::from(node)).unwrap();
        let record = OpRecord {
            changed_wall_ms: NOW + to_ms,
            took_ms: to_ms.abs_diff(from_ms),
            ..op(name, 1, 0, 0)
        };
        let operations = &mut node
            .resources
            .entry(resource.into())
            .or_default()
            .operations;
        operations.insert("last".into(), record.into());
        self
    }

    fn failure(&mut self, at_ms: i64, what: &str, milestones: &[(&str, u64)]) -> &mut Self {
        self.0.incidents.push_back(quorate_core::state::Incident {
            what: what.into(),
            node: "n1".into(),
            began_wall_ms: NOW + at_ms,
            milestones: milestones
                .iter()
                .map(|(name, ms)| ((*name).into(), *ms))
                .collect(),
        });
        self
    }

    fn fencing(&mut self, at_ms: i64, reason: &str, is_ordered: bool) -> &mut Self {
        self.0.fencing.push_back(FenceRecord {
            target: "n1".into(),
            boot: Boot(1),
            action: "reboot".into(),
            devices: vec!["power".into()],
            by: "n2".into(),
            reason: reason.into(),
            outcome: FenceOutcome::Confirmed(Evidence::PowerOff),
            wall_ms: NOW + at_ms,
            took_ms: 700,
            is_ordered,
        });
        self
    }

    /// Each incident on one line.
    fn told(&self) -> Vec<String> {
        let line = |it: &Incident| [vec![it.text.clone()], it.lines()].concat().join(" | ");
        all(&self.0).iter().map(line).collect()
    }
}

#[test]
fn a_standby_is_one_entry_however_often_it_is_planned_again() {
    let mut log = Log::new();
    log.change(0, "n1 standby on")
        .plan(
            (5, 40),
            STATUS,
            "db stop n1, db start n2, power stop n1, pg stop n1",
            REPLACED,
        )
        .plan(
            (41, 900),
            STATUS,
            "db start n2, db stop n1, pg stop n1",
            REPLACED,
        )
        .plan((901, 3000), STATUS, "db start n2, pg stop n1", "complete");
    let told = |down| {
        [format!(
            "put n1 in standby (ann) | db moved from n1 to n2; down for {down} | pg stopped on n1 | Finished after 3.0 s."
        )]
    };
    assert_eq!(log.told(), told("up to 3.0 s"));
    log.result("db", "stop", "n1", (500, 880))
        .result("db", "start", "n2", (950, 2000));
    assert_eq!(log.told(), told("1.5 s"));
    assert_eq!(about(all(&log.0), &["db".into()])[0].services.len(), 1);
    assert_eq!(about(all(&log.0), &["ip".into()]), []);
}

#[test]
fn a_lost_node_has_its_fencing_and_outages_and_its_return_is_another_entry() {
    let mut log = Log::new();
    log.plan((-90_000, -89_000), STATUS, "ip start n1", "complete")
        .failure(
            0,
            "n1 was lost",
            &[("detected", 3000), ("fenced", 3700), ("started", 5000)],
        )
        .plan(
            (3000, 4000),
            "n1 was lost: no answer for 3000 ms",
            "db start n2, pg promote n2",
            REPLACED,
        )
        .fencing(3700, "it was lost", false)
        .plan((4000, 5000), STATUS, "pg promote n2", "complete")
        .plan(
            (6000, 7000),
            "n1 joined",
            "pg start n1, ip start n1",
            "complete",
        );
    let told = log.told();
    for part in [
        "n1 was lost",
        "n2 fenced n1 with power in 0.7 s",
        "db moved from n1 to n2; down for up to 4.0 s",
        "promoted on n2; no promoted instance for up to 5.0 s",
        "ip stopped on n1",
        "Not recovered: ip stayed down.",
    ] {
        assert!(told[1].contains(part), "{part}: {told:#?}");
    }
    assert_eq!(
        told[2..],
        [
            "n1 joined | ip started on n1; down for up to 7.0 s | pg started on n1 | Finished after 1.0 s."
        ]
    );
}

#[test]
fn a_requested_fencing_and_the_loss_that_it_causes_are_one_entry() {
    let mut log = Log::new();
    log.fencing(700, "ann asked for it", true)
        .failure(300, "n1 was lost", &[("detected", 500)])
        .plan(
            (810, 2000),
            "n1 ann asked for it",
            "db start n2",
            "complete",
        );
    let told = log.told();
    assert_eq!(told.len(), 1, "{told:#?}");
    assert!(
        told[0].starts_with("fencing of n1: ann requested it")
            && told[0].contains("db moved from n1 to n2"),
        "{told:#?}"
    );
}

#[test]
fn a_failed_start_is_told_and_is_not_counted_as_a_start() {
    let failed = "db_start_0 on n1 gave exit code 1 (no disk)";
    let mut log = Log::new();
    log.failure(0, "db failed on n1", &[("detected", 20)])
        .plan(
            (25, 500),
            "db_monitor_1000 on n1 gave exit code 7",
            "db stop n1, db start n1",
            &format!("replaced: {failed}"),
        )
        .plan((501, 600), failed, "db stop n1", "complete");
    assert_eq!(
        log.told(),
        [
            "db failed on n1 | the monitor of db on n1 reported that it is not running | the start of db on n1 reported an error (no disk) | \
          db failed to start on n1, stopped on n1 | Not recovered: db stayed down."
        ]
    );
    log.plan((20_000, 21_000), STATUS, "db start n2", "complete");
    let [incident] = &all(&log.0)[..] else {
        panic!("{:#?}", log.told())
    };
    assert_eq!(
        (incident.outcome, incident.services[0].down_ms),
        (Outcome::Recovered, Some(21_000))
    );
}

#[test]
fn an_action_that_was_planned_and_never_ran_is_not_reported() {
    let mut log = Log::new();
    log.result("db", "start", "n1", (-9000, -8000))
        .result("db", "monitor", "n2", (-9000, -8000))
        .change(0, "n1 standby on")
        .plan((5, 40), STATUS, "db stop n1, db start n2", REPLACED)
        .change(30, "n1 standby off");
    assert_eq!(
        log.told(),
        ["put n1 in standby (ann)", "took n1 out of standby (ann)"]
    );
}

#[test]
fn a_change_does_not_take_over_the_actions_of_another_cause() {
    let mut log = Log::new();
    log.change(0, "db is to run on n2")
        .plan((5, 1000), STATUS, "db stop n1, db start n2", REPLACED)
        .change(990, "rack=7 on n1")
        .plan((1001, 2000), STATUS, "db start n2", "complete")
        .plan((60_000, 61_000), STATUS, "ip stop n1", "");
    assert_eq!(
        log.told(),
        [
            "requested a move of db to n2 (ann) | db moved from n1 to n2; down for up to 2.0 s | Finished after 2.0 s.",
            "rack=7 on n1 (ann)",
            "a rule applies | In progress.",
        ]
    );
}

#[test]
fn a_node_that_cannot_be_fenced_is_not_called_recovered() {
    let [incident] = &all(&bad_day().0)[..] else {
        panic!()
    };
    assert_eq!(incident.outcome, Outcome::InProgress);
    assert_eq!(
        incident.details,
        ["n2 FAILED to fence n1: Connection timed out"]
    );
}

#[test]
fn failed_fencings_share_a_line_and_a_confirmation_ends_their_phase() {
    let mut log = Log::new();
    log.failure(0, "n1 was lost", &[("detected", 1000), ("started", 9000)]);
    for at_ms in [2000, 4000, 8000] {
        log.fencing(at_ms, "it was lost", false);
    }
    for record in log.0.fencing.iter_mut().take(2) {
        record.outcome = FenceOutcome::Failed(format!("error at {}", record.wall_ms - NOW));
    }
    let incident = all(&log.0).remove(0);
    assert_eq!(incident.details.len(), 2);
    assert!(incident.details[0].ends_with("error at 4000 (the last of 2 attempts)"));
    let phases = Vec::from_iter(incident.milestones.iter().map(|it| it.after_ms));
    assert_eq!(phases, [1000, 8000, 9000]);
}

#[test]
fn the_recovery_from_a_lost_leader_does_not_belong_to_its_unfinished_plan() {
    let mut log = Log::new();
    let milestones = [("detected", 3000), ("fenced", 9700), ("started", 12_000)];
    log.change(-500, "maintenance off: n1")
        .plan((-490, 0), STATUS, "", "")
        .failure(0, "n1 was lost", &milestones)
        .plan(
            (9000, 12_000),
            "a leader was elected",
            "db start n2",
            "complete",
        )
        .fencing(9700, "it was lost", false);
    let told = log.told();
    assert!(told[1].contains("db moved from n1 to n2"), "{told:#?}");
}

fn close_all(state: &mut ClusterState, now_ms: i64) {
    for closed in all(state)
        .into_iter()
        .filter_map(|it| it.close(NOW + now_ms))
    {
        let record = quorate_core::api::service::Record::Incident(closed);
        quorate_core::state::services::apply(state, &"n1".into(), record, NOW + now_ms);
    }
}

#[test]
fn a_closed_incident_stays_when_its_records_are_gone() {
    let mut log = Log::new();
    log.change(0, "n1 standby on")
        .plan((10, 900), STATUS, "db stop n1, db start n2", "complete");
    let shown = |log: &Log| text(&all(&log.0), &TimeZone::UTC);
    let before = shown(&log);
    close_all(&mut log.0, 5_000);
    assert!(!all(&log.0).pop().unwrap().is_closed);
    close_all(&mut log.0, 30_000);
    assert_eq!(shown(&log), before);
    log.0.changes.clear();
    assert_eq!(shown(&log), before);
    log.0.ledger.clear();
    assert_eq!(shown(&log), before);
}

#[test]
fn a_failure_has_not_recovered_until_clients_are_served() {
    let with_end = |end_ms: Option<i64>| {
        let mut log = Log::new();
        log.change(0, "moving the address").plan(
            (10, 900),
            STATUS,
            "ip stop n1, ip start n2",
            "complete",
        );
        log.0.changes.back_mut().unwrap().code = Some("address-given-up".into());
        let outage = Outage {
            service: "database".into(),
            began_wall_ms: NOW + 100,
            ended_wall_ms: end_ms.map(|it| NOW + it),
            error: String::new(),
        };
        let history = log.0.services.get_or_insert_default();
        history
            .availability
            .entry("database".into())
            .or_default()
            .outages
            .push_back(outage);
        close_all(&mut log.0, 100_000);
        let last = all(&log.0).pop().unwrap();
        (last.ending, last.is_closed)
    };
    assert_eq!(
        with_end(None),
        ("Not recovered yet: database is not served.".into(), false)
    );
    assert_eq!(
        with_end(Some(12_300)),
        ("Recovered after 12.3 s.".into(), true)
    );
}

#[test]
fn many_outages_of_one_service_share_a_line() {
    let mut log = Log::new();
    let history = log.0.services.get_or_insert_default();
    for (service, began_ms, length_ms) in [
        ("database", 0, Some(1_100)),
        ("keystone", 500, Some(2_000)),
        ("database", 2_000, Some(4_200)),
        ("database", 7_000, Some(1_000)),
        ("database", 9_000, Some(1_500)),
        ("database", 11_000, None),
    ] {
        let record = history.availability.entry(service.into()).or_default();
        record.outages.push_back(Outage {
            service: service.into(),
            began_wall_ms: NOW + began_ms,
            ended_wall_ms: length_ms.map(|it| NOW + began_ms + it),
            error: "no answer".into(),
        });
    }
    let [incident] = &all(&log.0)[..] else {
        panic!("{:?}", log.told());
    };
    assert_eq!(
        incident.details,
        [
            "database was not served 4 times, for 7.8 s in total; the longest outage was 4.2 s",
            "keystone was not served for 2.0 s",
            "database is not served: no answer",
        ]
    );
    assert_eq!(incident.outages.len(), 6);
}
