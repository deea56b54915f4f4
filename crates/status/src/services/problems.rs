//! The problems in the hosts' reports. A failure is charged to the service that fails, not to those that need it.

use quorate_core::api::service::{
    Condition, ConditionKind, Finding, Fitness, ServiceReport, Verdict,
};
use quorate_core::state::ClusterState;

use super::{Reports, Serving};
use crate::duration;
use crate::picture::{Blocked, Picture};

/// A failure that ends sooner needs no operator: a switchover causes one.
const LASTS_MS: u64 = 5_000;
/// A report's way to the leader can take seconds, so a smaller offset cannot be told from a delay.
const OFFSET_MS_MAX: u64 = 10_000;

fn problem(code: &'static str, what: &str, why: String, way_out: String) -> Blocked {
    Blocked {
        what: what.to_owned(),
        code,
        why,
        way_out,
    }
}

/// By how much each host's clock is ahead of the median.
pub(crate) fn clock_offsets<'s>(reports: &Reports<'s>) -> Vec<(&'s str, i64)> {
    let mut all = Vec::from_iter(reports.all.iter().map(|(host, it)| (*host, it.offset_ms())));
    all.sort_by_key(|it| it.1);
    let median = all.get(all.len() / 2).map_or(0, |it| it.1);
    all.into_iter()
        .map(|(host, ms)| (host, ms.saturating_sub(median)))
        .collect()
}

/// Causes come before their effects. The picture already has its services.
pub(crate) fn problems(
    state: &ClusterState,
    reports: &Reports<'_>,
    picture: &Picture,
) -> Vec<Blocked> {
    let mut all = Vec::new();
    for name in picture
        .nodes
        .iter()
        .filter(|it| it.is_online && picture.has_quorum)
        .map(|it| it.name.as_str())
    {
        let what = format!("node {name}");
        if let Some(report) = reports.from(name) {
            all.extend(report.conditions.iter().map(|it| of_condition(name, it)));
            if report.fitness == Fitness::Unreachable {
                let why = "the other hosts got no answer at the virtual address while it was here, although this host did".to_owned();
                all.push(problem(
                    "address-unreachable",
                    &what,
                    why,
                    format!("check the firewall and the switch port of {name}"),
                ));
            }
        } else if state
            .nodes
            .get(name)
            .is_some_and(|it| it.received.is_some())
        {
            let why =
                "its probes do not report, so the state of its services is unknown".to_owned();
            all.push(problem(
                "report-missing",
                &what,
                why,
                format!("run `systemctl restart quorate-watch` on {name}; `journalctl -u quorate-watch` has the cause"),
            ));
        }
    }
    for (host, ms) in clock_offsets(reports)
        .into_iter()
        .filter(|it| it.1.unsigned_abs() > OFFSET_MS_MAX)
    {
        let way = if ms > 0 { "ahead of" } else { "behind" };
        let why = format!(
            "its clock is {} {way} the other hosts",
            duration::brief(ms.unsigned_abs())
        );
        all.push(problem(
            "clock-offset",
            &format!("node {host}"),
            why,
            "check `timedatectl` on each host".to_owned(),
        ));
    }
    for service in super::known(state, picture) {
        all.extend(of_service(reports, picture, service));
    }
    all
}

fn of_service(reports: &Reports<'_>, picture: &Picture, service: &ServiceReport) -> Vec<Blocked> {
    let ServiceReport { name, resource, .. } = service;
    let state_of = |name: &String| {
        picture
            .services
            .iter()
            .find(|it| it.name == *name)
            .map(|it| it.state)
    };
    if state_of(name) == Some(Serving::Stopped) {
        return Vec::new();
    }
    let (mut all, mut unserved, mut rejection) = (Vec::new(), Vec::new(), None);
    for (host, received, own) in reports.about(name) {
        let lasts = |it: &&Finding| reports.age_ms(received, it) >= LASTS_MS;
        let [instance, at_address] =
            [&own.instance, &own.at_address].map(|it| it.as_ref().filter(lasts));
        rejection = rejection.or([instance, at_address]
            .into_iter()
            .flatten()
            .find(|it| it.verdict == Verdict::Rejected));
        unserved.extend(at_address.filter(|it| it.is_failure()).map(|it| (host, it)));
        let is_explained = received.report.excuses(own)
            || picture
                .galera
                .iter()
                .any(|it| it.resource == *resource && it.is_out_of_service(host));
        if let Some(finding) = instance.filter(|it| it.verdict == Verdict::Fails && !is_explained) {
            let age = duration::brief(reports.age_ms(received, finding));
            let why = format!(
                "{resource} is started on {host}, but has not answered for {age}: {}",
                finding.error
            );
            let way_out = format!(
                "see its log on {host}; to restart it now: quorate restart {resource} --node {host}"
            );
            all.push(problem("instance-not-answering", name, why, way_out));
        }
    }
    if let Some(finding) = rejection {
        let why = format!(
            "the probe is rejected, so clients may be too: {}",
            finding.error
        );
        all.push(problem(
            "probe-rejected",
            name,
            why,
            "run `quorate up`, which restores the accounts".to_owned(),
        ));
    }
    let is_effect = service
        .needs
        .iter()
        .any(|it| state_of(it) == Some(Serving::NotServed));
    let slowest = reports
        .about(name)
        .filter_map(|(.., own)| own.at_address.as_ref()?.slow_ms)
        .max();
    if let Some(ms) = slowest.filter(|_| unserved.is_empty() && !is_effect) {
        all.push(problem(
            "service-slow",
            name,
            format!(
                "an answer took {}, so clients may time out",
                duration::brief(ms)
            ),
            "check the load of its hosts' processors and disks".to_owned(),
        ));
    }
    if let Some((_, first)) = unserved.first().filter(|_| !is_effect) {
        let hosts = Vec::from_iter(unserved.iter().map(|it| it.0)).join(", ");
        let (code, why) = match state_of(name) {
            Some(Serving::NotServed) => ("service-not-served", "clients are not served".to_owned()),
            _ => (
                "service-partly-served",
                format!("requests from {hosts} fail"),
            ),
        };
        let voters = picture
            .replicas
            .get(resource)
            .into_iter()
            .flat_map(|it| &it.voters);
        let gone = Vec::from_iter(
            voters
                .map(String::as_str)
                .filter(|it| reports.from(it).is_none()),
        )
        .join(", ");
        let way_out = if gone.is_empty() {
            format!(
                "correct the other problems first; `quorate explain {resource}` and `quorate watch --once` show more"
            )
        } else {
            format!(
                "it may wait for {gone}; if that will not return, replace it in the site file and run `quorate up`"
            )
        };
        all.push(problem(
            code,
            name,
            format!("{why}: {}", first.error),
            way_out,
        ));
    }
    all
}

fn of_condition(
    host: &str,
    Condition {
        kind,
        subject,
        detail,
    }: &Condition,
) -> Blocked {
    let (code, why, way_out) = match kind {
        ConditionKind::LinkDown => ("service-link-down", format!("its service link {subject} is down"), "check its cable and switch port".to_owned()),
        ConditionKind::BrokerAlarm => ("rabbitmq-alarm", format!("its RabbitMQ broker has a {subject} alarm, so all brokers block their publishers"), format!("free {} on {host}", if subject == "disk" { "disk space" } else { subject })),
        ConditionKind::BrokerTakenOut => ("broker-taken-out", "its broker is stopped after an alarm, so that the others accept messages; it will be tried again".to_owned(), format!("free memory or disk space on {host}; to try it now: quorate clear {subject}")),
        ConditionKind::QueuesStalled => ("queues-without-leader", format!("its broker finds no leader for {detail} of the queues, such as {subject}, so their clients wait"), format!("elections are repeated automatically; if this lasts, see `rabbitmq-queues quorum_status` on {host}")),
        ConditionKind::ReplicasStopped => ("queue-replicas-stopped", format!("its broker has no working replica of {detail} of the queues, so another broker's failure can stop them"), format!("they are repaired automatically; if this lasts, check the disk on {subject}, then run `quorate restart rabbitmq-server --node {subject}`")),
        ConditionKind::SplitOff => ("broker-split", "its broker has not rejoined the others after a network partition, so new queues exist on one side only, and their messages can be lost".to_owned(), format!("it is restarted if the others can do without it; to restart it now: quorate restart rabbitmq-server --node {subject}")),
        ConditionKind::BackEndDown => ("backend-down", format!("its HAProxy sends no clients to {subject}, which answers on its own host: {detail}"), "check the network and the certificates between the two hosts".to_owned()),
        ConditionKind::Overloaded => ("service-overloaded", format!("{subject} has more clients than it can take, so its HAProxy queues them, and refuses those that wait too long"), format!("reduce the load, or raise `{detail}` in the site file")),
        ConditionKind::FileChanged => ("file-changed", format!("{subject} was {detail} after the site's set-up, so a service may not start again"), "put what you need into the site file, and run `quorate up`".to_owned()),
        ConditionKind::DataMissing => ("data-missing", format!("the data of {subject} is missing from {detail}, so it will not be started there"), "if a file system is not mounted, mount it; otherwise run `quorate up`, which copies the data from the other hosts".to_owned()),
        ConditionKind::SettingsInvalid => ("settings-invalid", format!("{subject} is missing or invalid, so the daemon would not start again"), format!("correct it, or return to the settings in use on {host}: cp {detail} {subject}")),
        ConditionKind::FirewallOpen => ("firewall-open", format!("the site's firewall is not in effect: {detail}"), "run `quorate up`".to_owned()),
        ConditionKind::DiskFull => ("disk-nearly-full", format!("the file system of {subject} has {detail}"), format!("free space on {host}")),
        ConditionKind::TrackerDeaf => ("tracker-hears-nothing", format!("its connection tracker hears nothing from {subject}, so clients would wait for their own timeouts after a failover"), format!("open UDP port 5409 from {subject} to {host}")),
        ConditionKind::TaskFailed => ("watch-task-failed", format!("the task `{subject}` fails: {detail}"), format!("see `journalctl -u quorate-watch` on {host}")),
    };
    // One host checks all brokers.
    let affected = if matches!(
        kind,
        ConditionKind::ReplicasStopped | ConditionKind::SplitOff
    ) {
        subject
    } else {
        host
    };
    problem(code, &format!("node {affected}"), why, way_out)
}
