//! From samples, as MariaDB 10.11 gives them, to symptoms, steps, the writer's role and problems.

use super::*;
use crate::{
    Candidacy, Diagnosis, Disk, Findings, Inspection, Kind, Observation, Offer, Role, Sample,
    Session, Step, Symptom, Trouble,
};

fn client(id: u64, state: &str, statement: &str, locks: &[&str]) -> Session {
    Session {
        id,
        user: "app".to_owned(),
        host: "192.0.2.1:4000".to_owned(),
        seconds: 5,
        is_killed: false,
        state: state.to_owned(),
        statement: statement.to_owned(),
        locks: locks.iter().map(|it| (*it).to_owned()).collect(),
        written_tables: Vec::new(),
    }
}

fn applier(state: &str, statement: &str) -> Session {
    Session {
        user: "system user".to_owned(),
        ..client(2, state, statement, &[])
    }
}

fn waiting_insert() -> Session {
    let locks = ["MDL_BACKUP_TRANS_DML", "MDL_SHARED_WRITE"];
    client(
        14,
        "Waiting for certification",
        "INSERT INTO t VALUES (1)",
        &locks,
    )
}

fn dump() -> Session {
    client(
        9,
        "Sending data",
        "SELECT * FROM t",
        &["MDL_SHARED_READ_ONLY"],
    )
}

fn alter() -> Session {
    client(
        38,
        "copy to tmp table",
        "/* migration */ ALTER TABLE big ADD h INT",
        &[],
    )
}

fn sample(role: Role, values: &[(&str, &str)], sessions: &[Session]) -> Sample {
    let read_only = if role == Role::Writer { "OFF" } else { "ON" };
    let all = [("wsrep_last_committed", "7"), ("read_only", read_only)];
    let pair = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Sample {
        login_refusal: None,
        role,
        values: all.iter().chain(values).map(pair).collect(),
        sessions: sessions.to_vec(),
        inspection: None,
    }
}

/// The findings after one sample a second.
fn after(seconds: u64, disk: &Disk, sample_at: impl Fn(u64) -> Sample) -> Findings {
    let mut diagnosis = Diagnosis::default();
    (0..=seconds).for_each(|second| diagnosis.note(second * 1000, &sample_at(second)));
    diagnosis.findings(seconds * 1000, 0, disk, None)
}

fn lasting(seconds: u64, sample: &Sample) -> Findings {
    after(seconds, &Disk::default(), |_| sample.clone())
}

fn committing(sample: &Sample, per_second: u64) -> impl Fn(u64) -> Sample {
    move |second| {
        let mut sample = sample.clone();
        let seqno = (second * per_second).to_string();
        sample
            .values
            .insert("wsrep_last_committed".to_owned(), seqno);
        sample
    }
}

fn kinds(findings: &Findings) -> Vec<Kind> {
    findings.symptoms.iter().map(|(it, _)| it.kind).collect()
}

/// The writer `a`, the server `b` and the arbitrator `t`, all well.
fn site() -> Cluster {
    let mut cluster = cluster([member("a", Phase::Synced), member("b", Phase::Synced)]);
    for server in &mut cluster.servers {
        server.record.view = Vec::from(["a", "b", "t"].map(String::from));
    }
    Cluster {
        arbitrator: Some(member("t", Phase::Arbitrating)),
        writer: Some("a".to_owned()),
        needs_writer: true,
        is_writer_managed: true,
        ..cluster
    }
}

fn with(mut cluster: Cluster, server: usize, kind: Kind) -> Cluster {
    (cluster.servers[server].health.symptoms).push(Symptom::new(kind, ""));
    cluster
}

fn step(cluster: &Cluster, name: &str, findings: Findings) -> Step {
    let view = cluster
        .members()
        .map(|it| (it.name.clone(), it.name.clone()));
    let server = Observation {
        phase: Phase::Synced,
        view: view.collect(),
        findings,
        ..Observation::default()
    };
    cluster.step(name, &server, LIMITS)
}

fn gives_up(cluster: &Cluster, findings: &Findings) -> bool {
    let offer = Candidacy::default().decide(0, (cluster, "a"), findings, LIMITS);
    matches!(offer, Offer::GivenUp(_))
}

fn problems(cluster: &Cluster) -> Vec<(&'static str, bool)> {
    let all = cluster.problems("galera").into_iter();
    all.map(|it| (it.code.as_str(), it.is_critical())).collect()
}

#[test]
fn an_idle_server_a_slow_statement_and_a_row_lock_are_no_symptoms() {
    let update = client(
        5,
        "Updating",
        "UPDATE t SET n = 1",
        &["MDL_BACKUP_TRANS_DML"],
    );
    for sessions in [vec![], vec![update], vec![dump()]] {
        assert_eq!(
            kinds(&lasting(600, &sample(Role::Writer, &[], &sessions))),
            []
        );
    }
    // One table is locked, and the others are written to.
    let busy = sample(Role::Writer, &[], &[dump(), waiting_insert()]);
    assert_eq!(
        kinds(&after(600, &Disk::default(), committing(&busy, 1))),
        []
    );
}

#[test]
fn the_writer_gives_up_at_once_if_it_says_that_it_cannot_write() {
    for setting in [
        ("wsrep_reject_queries", "ALL"),
        ("wsrep_desync", "ON"),
        ("wsrep_ready", "OFF"),
        ("wsrep_on", "OFF"),
        ("tx_read_only", "ON"),
        ("read_only", "ON"),
        ("read_only", "NO_LOCK_NO_ADMIN"),
    ] {
        let findings = lasting(0, &sample(Role::Writer, &[setting], &[]));
        assert!(gives_up(&site(), &findings), "{setting:?}");
        assert!(!gives_up(&with(site(), 1, Kind::DiskFull), &findings));
    }
}

#[test]
fn the_writer_gives_up_after_the_timeout_if_it_commits_nothing() {
    let global_lock = client(20, "", "", &["MDL_BACKUP_FTWRL2"]);
    for sessions in [vec![waiting_insert()], vec![global_lock]] {
        let sample = sample(Role::Writer, &[], &sessions);
        assert!(!gives_up(&site(), &lasting(14, &sample)));
        assert!(gives_up(&site(), &lasting(15, &sample)));
        assert_eq!(step(&site(), "a", lasting(600, &sample)), Step::Continue);
    }
    // The client times out and tries again.
    let retrying = |second| {
        let sessions = Vec::from_iter((second % 10 != 9).then(waiting_insert));
        sample(Role::Writer, &[], &sessions)
    };
    assert!(gives_up(&site(), &after(15, &Disk::default(), retrying)));
}

#[test]
fn a_writer_that_gave_up_does_not_take_the_role_back_at_once() {
    let (mut candidacy, mut cluster) = (Candidacy::default(), site());
    let stalled = lasting(15, &sample(Role::Writer, &[], &[waiting_insert()]));
    candidacy.decide(0, (&cluster, "a"), &stalled, LIMITS);
    cluster.writer = None;
    let mut offer = |now_ms, cluster: &Cluster| {
        candidacy.decide(now_ms, (cluster, "a"), &Findings::default(), LIMITS)
    };
    assert_eq!(offer(1_000, &cluster), Offer::Withheld);
    assert_eq!(
        offer(1_000, &with(cluster.clone(), 1, Kind::Silent)),
        Offer::Made
    );
    assert_eq!(offer(10_000, &cluster), Offer::Made);
}

#[test]
fn a_schema_change_a_full_connection_limit_and_anothers_flow_control_are_only_shown() {
    let full = [("max_connections", "40"), ("threads_connected", "41")];
    let paused = [("wsrep_flow_control_active", "true")];
    for (sample, kind) in [
        (
            sample(Role::Writer, &[], &[waiting_insert(), alter()]),
            Kind::SchemaChange,
        ),
        (sample(Role::Writer, &full, &[]), Kind::ConnectionsFull),
        (
            sample(Role::Writer, &paused, &[waiting_insert()]),
            Kind::Throttled,
        ),
    ] {
        let findings = lasting(600, &sample);
        assert_eq!(kinds(&findings), [kind]);
        assert!(!gives_up(&site(), &findings));
        assert_eq!(step(&site(), "a", findings), Step::Continue);
        assert!(problems(&with(site(), 0, kind))[0].1);
    }
}

#[test]
fn flow_control_is_named_at_once_and_ended_after_the_timeout() {
    let requested = [("wsrep_flow_control_requested", "true")];
    let blocked = applier("Waiting to execute in isolation", "ALTER TABLE t FORCE");
    let innocent = client(3, "Sending data", "SELECT 1 FROM u", &["MDL_SHARED_READ"]);
    let held = sample(Role::Reader, &requested, &[blocked, innocent, dump()]);
    assert_eq!(kinds(&lasting(2, &held)), [Kind::FlowControl]);
    assert_eq!(step(&site(), "b", lasting(14, &held)), Step::Continue);
    assert_eq!(
        step(&site(), "b", lasting(15, &held)),
        Step::CloseSessions(vec![(9, dump().to_string())])
    );
    assert_eq!(step(&site(), "b", lasting(20, &held)), Step::TakeOut);
    // The time before flow control began does not count.
    let queued = sample(Role::Reader, &[("wsrep_local_recv_queue", "1")], &[dump()]);
    let late = after(30, &Disk::default(), |second| match second {
        ..20 => queued.clone(),
        _ => held.clone(),
    });
    assert_eq!(step(&site(), "b", late), Step::Continue);
    // It is the only server that can commit.
    assert_eq!(
        step(&with(site(), 0, Kind::DiskFull), "b", lasting(20, &held)),
        Step::Continue
    );

    let crawling = after(600, &Disk::default(), committing(&held, 1));
    assert_eq!(kinds(&crawling), [Kind::FlowControl]);
    assert_eq!(step(&site(), "b", crawling), Step::Continue);
    assert_eq!(
        kinds(&after(600, &Disk::default(), committing(&held, 50))),
        []
    );
    let altering = applier("copy to tmp table", "ALTER TABLE t FORCE");
    let altering = lasting(600, &sample(Role::Reader, &requested, &[altering]));
    assert_eq!(step(&site(), "b", altering), Step::Continue);
}

#[test]
fn a_server_whose_disk_hangs_is_killed_only_if_the_others_can_continue() {
    let idle = sample(Role::Writer, &[], &[]);
    let disk = |seconds: u64| Disk {
        pending_ms: seconds * 1000,
        ..Disk::default()
    };
    let hung = |seconds| after(seconds, &disk(seconds), |_| idle.clone());
    assert_eq!(step(&site(), "a", hung(14)), Step::Continue);
    assert_eq!(step(&site(), "a", hung(15)), Step::Fail(Trouble::DiskHung));
    assert_eq!(
        step(&with(site(), 1, Kind::DiskHung), "a", hung(600)),
        Step::Continue
    );
    let pair = Cluster {
        arbitrator: None,
        ..site()
    };
    assert_eq!(step(&pair, "a", hung(600)), Step::Continue);
    assert!(gives_up(&pair, &hung(15)));
    assert_eq!(kinds(&after(60, &disk(60), committing(&idle, 1))), []);
}

#[test]
fn disk_space_is_reported_before_it_runs_out() {
    let kind = |free_mib: u64, all_mib: u64| {
        let disk = Disk {
            space: Some((free_mib << 20, all_mib << 20)),
            ..Disk::default()
        };
        disk.symptom().map(|it| it.kind)
    };
    assert_eq!(kind(200, 1_000), None);
    assert_eq!(kind(99, 1_000), Some(Kind::DiskLow));
    assert_eq!(kind(7, 1_000), Some(Kind::DiskFull));
    assert_eq!(kind(30_000, 4_000_000), None);
    assert_eq!(kind(0, 0), None);
}

#[test]
fn only_the_writer_stays_writable() {
    let writable = |role| lasting(0, &sample(role, &[("read_only", "OFF")], &[]));
    assert_eq!(
        step(&site(), "b", writable(Role::Reader)),
        Step::MakeReadOnly
    );
    for role in [Role::Writer, Role::Undecided] {
        assert_eq!(step(&site(), "b", writable(role)), Step::Continue);
    }
    let unmanaged = Cluster {
        is_writer_managed: false,
        ..site()
    };
    assert_eq!(
        step(&unmanaged, "b", writable(Role::Reader)),
        Step::Continue
    );
}

#[test]
fn whatever_removes_redundancy_is_a_problem() {
    let changed = |change: fn(&mut Cluster)| {
        let mut cluster = site();
        change(&mut cluster);
        problems(&cluster)
    };
    assert_eq!(changed(|_| ()), []);
    let missing = [("galera-server-missing", false)];
    assert_eq!(changed(|it| it.servers[1].host = Host::Offline), missing);
    assert_eq!(
        changed(|it| it.servers[1].record.phase = Phase::Stopped),
        missing
    );
    assert_eq!(
        changed(|it| it.servers[1].record.phase = Phase::Joining),
        missing
    );
    assert_eq!(
        changed(|it| it.servers[1].record.phase = Phase::NonPrimary),
        missing
    );
    assert_eq!(
        changed(|it| it
            .servers
            .iter_mut()
            .for_each(|it| it.record.view.truncate(2))),
        [("galera-arbitrator-missing", false)]
    );
    assert_eq!(changed(|it| it.writer = None), [("galera-no-writer", true)]);
    assert_eq!(changed(|it| (it.writer, it.is_disabled) = (None, true)), []);
    assert_eq!(
        changed(|it| it.closed_routes.push(("b".to_owned(), "L4CON".to_owned()))),
        [("galera-route-down", true)]
    );
    assert_eq!(
        problems(&with(site(), 1, Kind::DiskFull)),
        [("galera-disk-full", false)]
    );
    let held = with(with(site(), 0, Kind::Throttled), 1, Kind::FlowControl).problems("galera");
    assert_eq!(
        Vec::from_iter(held.iter().map(|it| it.node.as_deref())),
        [Some("b")]
    );
}

#[test]
fn a_switchover_waits_for_a_statement_however_young_it_is() {
    let obstacle = |session: Session| {
        let mut sample = sample(Role::Writer, &[], &[session]);
        sample.inspection = Some("1".to_owned());
        let mut cluster = site();
        cluster.servers[0].health.inspection = lasting(0, &sample).inspection;
        assert_eq!(cluster.switchover_obstacle("b", "0"), None);
        cluster.switchover_obstacle("b", "1")
    };
    assert_eq!(
        obstacle(Session {
            seconds: 0,
            ..alter()
        })
        .unwrap(),
        "a schema change is running on a: `ALTER TABLE big ADD h INT` in session 38 of app"
    );
    assert!(obstacle(client(20, "", "", &["MDL_BACKUP_WAIT_COMMIT"])).is_some());
    assert!(obstacle(dump()).is_some());
    assert!(obstacle(client(5, "Updating", "update t set n = 1", &[])).is_some());
    // A writer that commits nothing is a reason to move.
    assert_eq!(obstacle(waiting_insert()), None);
    assert!(
        with(site(), 1, Kind::GlobalLock)
            .switchover_obstacle("b", "1")
            .is_some()
    );
}

#[test]
fn a_statement_is_shown_without_its_values() {
    for (statement, shown) in [
        (
            "ALTER USER bob IDENTIFIED BY 'secret'",
            "`ALTER USER bob IDENTIFIED BY ...`",
        ),
        ("insert into t\nvalues (4711)", "`insert into t values ...`"),
        ("/*!40000 ALTER TABLE `t` \u{1b}[2J", "`ALTER TABLE t [2J`"),
        ("SET STATEMENT a=1 FOR DROP TABLE é", "`DROP TABLE é`"),
    ] {
        assert_eq!(applier("", statement).to_string(), shown);
    }
}

#[test]
fn a_report_of_a_later_version_can_be_read() {
    let text = r#"{"symptoms":[{"kind":"new","detail":"d"}],"inspection":{"id":"1"},"more":1}"#;
    let health: Health = serde_json::from_str(text).unwrap();
    assert_eq!(health.symptoms, [Symptom::new(Kind::Unknown, "d")]);
    assert!(matches!(
        health.answer_to("1"),
        Some(Inspection { obstacle: None, .. })
    ));
}

#[test]
fn a_server_that_applies_a_large_transaction_gets_more_time() {
    let applying = |seconds| {
        after(seconds, &Disk::default(), |second| {
            sample(
                Role::Reader,
                &[
                    ("wsrep_flow_control_requested", "true"),
                    ("handler_delete", &second.to_string()),
                ],
                &[client(
                    3,
                    "Sending data",
                    "SELECT 1 FROM u",
                    &["MDL_SHARED_READ"],
                )],
            )
        })
    };
    assert_eq!(applying(100).lock_holders, []);
    assert_eq!(
        [100, 125].map(|it| step(&site(), "b", applying(it))),
        [Step::Continue, Step::TakeOut]
    );
}

#[test]
fn a_server_whose_files_are_deleted_restarts_unless_it_is_the_last() {
    let disk = Disk {
        lost: Some("/data/mysql".to_owned()),
        ..Disk::default()
    };
    let lost = |ms| {
        let mut diagnosis = Diagnosis::default();
        diagnosis.findings(0, 0, &disk, None);
        diagnosis.findings(ms, 0, &disk, None)
    };
    assert!(gives_up(&site(), &lost(0)));
    assert_eq!(step(&site(), "b", lost(4_000)), Step::Continue);
    assert_eq!(step(&site(), "b", lost(5_000)), Step::ReplaceFiles);
    assert_eq!(
        step(&with(site(), 0, Kind::FilesLost), "b", lost(600_000)),
        Step::Continue
    );
}

#[test]
fn a_server_that_is_behind_names_the_table_that_it_searches() {
    let searching = Session {
        written_tables: vec!["`shop`.`log`".to_owned()],
        ..applier("Delete_rows_log_event::find_row()", "")
    };
    let queue = [("wsrep_local_recv_queue", "40")];
    let findings = lasting(12, &sample(Role::Reader, &queue, &[searching]));
    let behind = Symptom::new(Kind::Behind, "`shop`.`log`");
    assert!(findings.symptoms.iter().any(|(it, _)| *it == behind));
}

#[test]
fn a_server_that_is_further_behind_than_a_copy_takes_gets_one() {
    let applying = |seconds, commits_a_second| {
        after(seconds, &Disk::default(), |second| {
            let (queue, rows) = ((40 + second * 10).to_string(), (second + 1).to_string());
            let values = [
                ("wsrep_local_recv_queue", &*queue),
                ("handler_delete", &rows),
            ];
            committing(&sample(Role::Reader, &values, &[]), commits_a_second)(second)
        })
    };
    let step = |cluster: &Cluster, gigabytes: u64, findings| {
        let server = Observation {
            phase: Phase::Synced,
            data_bytes: Some(gigabytes << 30),
            findings,
            ..Observation::default()
        };
        let limits = Limits {
            permits_lag: true,
            ..LIMITS
        };
        cluster.step("b", &server, limits)
    };
    assert_eq!(step(&site(), 1, applying(60, 0)), Step::RequestCopy);
    assert_eq!(step(&site(), 1, applying(45, 0)), Step::Continue);
    assert_eq!(step(&site(), 100, applying(600, 0)), Step::Continue);
    assert_eq!(step(&site(), 1, applying(600, 1)), Step::Continue);
    let without_writer = with(site(), 0, Kind::DiskFull);
    assert_eq!(step(&without_writer, 1, applying(60, 0)), Step::Continue);
}

#[test]
fn a_server_whose_schema_changes_have_deadlocked_is_killed() {
    let waiting = |id, statement| {
        let state = "Waiting to execute in isolation";
        client(id, state, statement, &["MDL_BACKUP_DDL"])
    };
    let victim = Session {
        is_killed: true,
        ..waiting(7, "CREATE VIEW v AS SELECT * FROM t")
    };
    let step_with = |seconds, sessions: &[Session]| {
        let findings = lasting(seconds, &sample(Role::Writer, &[], sessions));
        step(&site(), "a", findings)
    };
    let deadlock = [victim.clone(), waiting(8, "ALTER TABLE t FORCE")];
    assert_eq!(step_with(1, &deadlock), Step::Continue);
    assert_eq!(step_with(3, &deadlock), Step::Fail(Trouble::Deadlocked));
    // A client has interrupted a statement that waits behind a long schema change.
    let queue = [victim, waiting(8, "DROP TABLE u"), alter()];
    assert_eq!(step_with(30, &queue), Step::Continue);
}

#[test]
fn a_server_that_was_voted_out_gets_its_copy_at_once() {
    let server = Observation {
        phase: Phase::NonPrimary,
        is_inconsistent: true,
        ..Observation::default()
    };
    assert_eq!(site().step("b", &server, LIMITS), Step::ReplaceData);
}

#[test]
fn a_backup_that_has_paused_the_writer_and_waits_for_a_client_is_ended() {
    let backup = client(5, "Waiting for backup lock", "BACKUP STAGE BLOCK_DDL", &[]);
    let step_with = |seconds, role, other: Session| {
        let findings = lasting(seconds, &sample(role, &[], &[backup.clone(), other]));
        step(&site(), "a", findings)
    };
    let holder = |state, statement| client(7, state, statement, &["MDL_BACKUP_DDL"]);
    let copy = "create table t2 select * from t1";
    for other in [
        holder("Commit", copy),
        holder("Sending data", copy),
        holder(
            "Waiting to execute in isolation",
            "CREATE VIEW v AS SELECT 1",
        ),
    ] {
        assert_eq!(step_with(1, Role::Writer, other.clone()), Step::Continue);
        assert_eq!(step_with(3, Role::Reader, other.clone()), Step::Continue);
        assert_eq!(step_with(3, Role::Writer, other), Step::EndBackup(5));
    }
    // A state transfer does not pause its donor, and can wait for a long schema change.
    assert_eq!(step_with(30, Role::Writer, alter()), Step::Continue);
}
