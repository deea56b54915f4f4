use quorate_core::api::service::{Condition, ConditionKind, Finding, HostReport, Record, Verdict};
use quorate_core::state::{Presence, services};
use quorate_fixtures::{NOW, cluster};

use super::*;

fn failing(for_ms: i64) -> Option<Finding> {
    Some(Finding {
        verdict: Verdict::Fails,
        since_wall_ms: NOW - for_ms,
        error: "no answer".into(),
        ..Finding::default()
    })
}

/// Both servers run a database, and an API that needs it. The witness only probes them.
fn reported(change: impl Fn(&str, &mut HostReport)) -> ClusterState {
    let mut state = cluster().0;
    for host in ["n1", "n2", "w"] {
        let service = |name: &str, needs: Option<&str>| ServiceReport {
            name: name.into(),
            resource: "db-mysql-p".into(),
            needs: Vec::from_iter(needs.map(str::to_owned)),
            is_public: true,
            is_hosted: host != "w",
            instance: (host != "w").then(Finding::default),
            at_address: Some(Finding::default()),
            ..ServiceReport::default()
        };
        let mut report = HostReport {
            sent_wall_ms: NOW,
            valid_ms: 30_000,
            fitness: if host == "w" {
                Fitness::NoProxy
            } else {
                Fitness::Fit
            },
            services: vec![service("database", None), service("api", Some("database"))],
            ..HostReport::default()
        };
        change(host, &mut report);
        services::apply(&mut state, &host.into(), Record::Report(report), NOW);
    }
    state
}

/// The lines, followed by the subject and code of each problem.
fn shown(state: &ClusterState, later_ms: i64) -> String {
    let mut local = cluster().1;
    local.wall_ms = NOW + later_ms;
    let picture = Picture::new(state, &local);
    let problems = picture
        .blocked
        .iter()
        .map(|it| format!("{}: {}\n", it.subject, it.code.as_str()));
    summary(&picture.services) + &String::from_iter(problems)
}

#[test]
fn a_healthy_site_has_one_line_for_each_service() {
    assert_eq!(
        shown(&reported(|_, _| {}), 0),
        "Services\n  database  served  n1, n2  can lose 1 host\n  api       served  n1, n2  can lose 1 host\n\n"
    );
}

#[test]
fn an_outage_is_charged_to_the_service_that_fails_once_it_lasts() {
    let state = reported(|_, report| {
        report.services[0].at_address = failing(0);
        (report.services[1].at_address, report.services[1].instance) = (failing(0), failing(0));
    });
    assert!(
        shown(&state, 1000).contains("database  NOT SERVED")
            && shown(&state, 1000).ends_with("\n\n")
    );
    assert!(shown(&state, 6000).ends_with("\n\ndatabase: service-not-served\n"));
}

#[test]
fn a_service_that_only_just_answers_is_one_problem() {
    let state =
        reported(|_, report| report.services[1].at_address.as_mut().unwrap().slow_ms = Some(8000));
    assert!(shown(&state, 0).ends_with("can lose 1 host\n\napi: service-slow\n"));
}

#[test]
fn a_hung_instance_costs_the_redundancy_of_all_that_need_it() {
    let state = reported(|host, report| {
        if host == "n2" {
            report.services[0].instance = failing(9000);
        }
    });
    assert_eq!(shown(&state, 0).matches("NO REDUNDANCY").count(), 2);
    assert!(shown(&state, 0).ends_with("\n\ndatabase: instance-not-answering\n"));
}

#[test]
fn an_instance_that_runs_on_deleted_files_is_no_spare() {
    let state = reported(|host, report| {
        report.conditions.extend((host == "n2").then(|| Condition {
            kind: ConditionKind::DataMissing,
            subject: "db-mysql-p".into(),
            detail: "/var/lib/mysql".into(),
        }));
    });
    assert!(shown(&state, 0).contains("database  served  n1, n2  NO REDUNDANCY"));
    assert!(shown(&state, 0).ends_with(": data-missing\n"));
}

#[test]
fn a_broker_that_is_split_off_or_lacks_replicas_is_no_spare() {
    let remarks = |found: Option<(ConditionKind, &str)>| {
        let state = reported(|host, report| {
            report.services[1] = ServiceReport {
                name: "messages".into(),
                redundancy: Redundancy::Majority,
                is_hosted: true,
                instance: Some(Finding::default()),
                ..report.services[0].clone()
            };
            let found = found.filter(|_| host == "n1");
            report
                .conditions
                .extend(found.map(|(kind, detail)| Condition {
                    kind,
                    subject: "n2".into(),
                    detail: detail.into(),
                }));
        });
        let mut local = cluster().1;
        local.wall_ms = NOW;
        Vec::from_iter(
            Picture::new(&state, &local)
                .services
                .iter()
                .map(ServiceLine::remark),
        )
    };
    assert_eq!(remarks(None), ["can lose 1 host"; 2]);
    for found in [
        (ConditionKind::ReplicasStopped, "3"),
        (ConditionKind::SplitOff, "messages"),
    ] {
        assert_eq!(remarks(Some(found)), ["can lose 1 host", "NO REDUNDANCY"]);
    }
}

#[test]
fn an_expired_report_or_that_of_a_lost_host_is_unknown() {
    let mut state = reported(|_, _| {});
    assert!(
        shown(&state, 31_000).contains("database  unknown")
            && shown(&state, 31_000).contains("node w: report-missing")
    );
    state.nodes.get_mut("n2").unwrap().presence = Presence::Fenced;
    assert!(shown(&state, 0).contains("database  served  n1, n2 (unknown)  NO REDUNDANCY"));
}

#[test]
fn a_wrong_clock_is_named_and_its_report_still_counts() {
    let state = reported(|host, report| report.sent_wall_ms += i64::from(host == "w") * 3_600_000);
    assert!(shown(&state, 0).ends_with("can lose 1 host\n\nnode w: clock-offset\n"));
}

#[test]
fn an_entrance_counts_only_while_the_other_hosts_are_served_there() {
    let site = |blocked: &[&str]| {
        let mut state = reported(|host, report| {
            let finding = |entrance: &str| {
                failing(9000)
                    .filter(|_| blocked.contains(&entrance) && entrance != host)
                    .unwrap_or_default()
            };
            report.services.truncate(1);
            report.services[0].at_entrances = Some(
                ["n1", "n2"]
                    .map(|entrance| (entrance.to_owned(), finding(entrance)))
                    .into(),
            );
        });
        let holder = quorate_core::state::Holder::default();
        let holders = ["n1", "n2"].map(|host| (host.into(), holder.clone()));
        state
            .holders
            .insert(quorate_model::ENTRANCE_RESOURCE.to_owned(), holders.into());
        shown(&state, 0)
    };
    assert_eq!(
        site(&[]),
        "Services\n  database  served  n1, n2  can lose 1 host\n  Entrances: n1, n2\n\n"
    );
    let one = site(&["n2"]);
    assert!(
        one.contains("NO REDUNDANCY\n  Entrances: n1\n") && one.ends_with("entrance-not-served\n"),
        "{one}"
    );
    assert!(site(&["n1", "n2"]).contains("NOT SERVED"));
}
