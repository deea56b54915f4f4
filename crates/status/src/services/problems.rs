//! The problems in the hosts' reports. A failure is charged to the service that fails, not to those that need it.

use quorate_core::api::service::{
    Condition, ConditionKind, Finding, Fitness, ServiceReport, Verdict,
};
use quorate_core::state::ClusterState;
use quorate_problem::{Code, Fix, Problem, Subject, fix};

use super::{Reports, Serving};
use crate::duration;
use crate::picture::Picture;

/// A failure that ends sooner needs no operator: a switchover causes one.
const LASTS_MS: u64 = 5_000;
/// A report's way to the leader can take seconds, so a smaller offset cannot be told from a delay.
const OFFSET_MS_MAX: u64 = 10_000;

fn of_node(code: Code, node: &str, why: impl Into<String>, fix: Fix) -> Problem {
    Problem::new(code, Subject::Node(node.to_owned()), why, fix)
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
) -> Vec<Problem> {
    let mut all = reports.network().problems();
    for name in picture
        .nodes
        .iter()
        .filter(|it| it.is_online && picture.has_quorum)
        .map(|it| it.name.as_str())
    {
        if let Some(report) = reports.from(name) {
            all.extend(report.conditions.iter().map(|it| of_condition(name, it)));
            if report.fitness == Fitness::Unreachable
                && report.is_reachable()
                && !reports.network().is_to_blame(name)
            {
                let why = "clients were not served while it had the virtual address or the writer, so another host is tried";
                let fix = fix!("check the firewall and the switch port of {name}");
                all.push(of_node(Code::AddressUnreachable, name, why, fix));
            }
        } else if state
            .nodes
            .get(name)
            .is_some_and(|it| it.received.is_some())
        {
            let why = "its probes do not report, so the state of its services is unknown";
            let fix = fix!("run {}; {} has the cause", Repair "systemctl restart quorate-watch" on name, Inspect "journalctl -u quorate-watch" on name);
            all.push(of_node(Code::ReportMissing, name, why, fix));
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
        all.push(of_node(
            Code::ClockOffset,
            host,
            why,
            fix!("check `timedatectl` on each host"),
        ));
    }
    for service in super::known(state, picture) {
        all.extend(of_entrances(state, reports, picture, service));
        all.extend(of_service(reports, picture, service));
    }
    all
}

/// While the service fails for everybody, its entrances are not to blame.
fn of_entrances(
    state: &ClusterState,
    reports: &Reports<'_>,
    picture: &Picture,
    service: &ServiceReport,
) -> Vec<Problem> {
    let mut findings = reports
        .about(&service.name)
        .filter_map(|(.., own)| own.at_address.as_ref());
    let open =
        super::entrances::open(state, reports, service).filter(|_| findings.any(Finding::answers));
    let is_unserved = picture
        .services
        .iter()
        .any(|line| line.name == service.name && line.state == Serving::NotServed);
    let problem = |entrance: super::entrances::Entrance<'_>| {
        let (host, (finding, age_ms)) = (
            entrance.host,
            entrance.failure.filter(|(_, age_ms)| *age_ms >= LASTS_MS)?,
        );
        let why = format!(
            "the entrance of {host} has not served the other hosts for {}: {}",
            duration::brief(age_ms),
            finding.error
        );
        let fix = fix!("check the firewalls of {host} and of its provider; {} lists the ports", Inspect "quorate up --plan");
        let subject = Subject::Service(service.name.clone());
        Some(
            Problem::new(Code::EntranceNotServed, subject, why, fix)
                .on(host)
                .critical_if(is_unserved),
        )
    };
    open.into_iter().flatten().filter_map(problem).collect()
}

fn of_service(reports: &Reports<'_>, picture: &Picture, service: &ServiceReport) -> Vec<Problem> {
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
    let problem =
        |code, why: String, fix| Problem::new(code, Subject::Service(name.clone()), why, fix);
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
            let fix = fix!("see its log on {host}; to restart it now, run {}", Repair "quorate restart {resource} --node {host}");
            let is_last = reports.answering(name).is_empty();
            all.push(
                problem(Code::InstanceNotAnswering, why, fix)
                    .on(host)
                    .critical_if(is_last),
            );
        }
    }
    if let Some(finding) = rejection {
        let why = format!(
            "the probe is rejected, so clients may be too: {}",
            finding.error
        );
        let fix = fix!("run {}, which restores the accounts", Repair "quorate up");
        all.push(problem(Code::ProbeRejected, why, fix).critical_if(true));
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
        let why = format!(
            "an answer took {}, so clients may time out",
            duration::brief(ms)
        );
        let fix = fix!("check the load of its hosts' processors and disks");
        all.push(problem(Code::ServiceSlow, why, fix));
    }
    if let Some((_, first)) = unserved.first().filter(|_| !is_effect) {
        let hosts = Vec::from_iter(unserved.iter().map(|it| it.0)).join(", ");
        let (code, why) = match state_of(name) {
            Some(Serving::NotServed) => {
                (Code::ServiceNotServed, "clients are not served".to_owned())
            }
            _ => (
                Code::ServicePartlyServed,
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
        let fix = match gone.as_str() {
            "" => {
                fix!("correct the other problems first; {} and {} show more", Inspect "quorate explain {resource}", Inspect "quorate watch --once")
            }
            gone => {
                fix!("it may wait for {gone}; if that will not return, replace it in the site file and run {}", LastResort "quorate up")
            }
        };
        all.push(problem(code, format!("{why}: {}", first.error), fix).critical_if(true));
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
) -> Problem {
    let scarce = if subject == "disk" {
        "disk space"
    } else {
        subject
    };
    let copy = quorate_shell::join(["cp", detail, subject]);
    let (code, why, fix) = match kind {
        ConditionKind::LinkDown => (Code::ServiceLinkDown, format!("its service link {subject} is down"), fix!("check its cable and switch port")),
        ConditionKind::BrokerAlarm => (Code::RabbitmqAlarm, format!("its RabbitMQ broker has a {subject} alarm, so all brokers block their publishers"), fix!("free {scarce} on {host}")),
        ConditionKind::BrokerTakenOut => (Code::BrokerTakenOut, "its broker is stopped after an alarm, so that the others accept messages; it will be tried again".to_owned(), fix!("free memory or disk space on {host}; to try it now, run {}", Repair "quorate clear {subject}")),
        ConditionKind::QueuesStalled => (Code::QueuesWithoutLeader, format!("its broker finds no leader for {detail} of the queues, such as {subject}, so their clients wait"), fix!("elections are repeated automatically; if this lasts, see `rabbitmq-queues quorum_status` on {host}")),
        ConditionKind::ReplicasStopped => (Code::QueueReplicasStopped, format!("its broker has no working replica of {detail} of the queues, so another broker's failure can stop them"), fix!("they are repaired automatically; if this lasts, check the disk on {subject}, then run {}", Repair "quorate restart rabbitmq-server --node {subject}")),
        ConditionKind::SplitOff => (Code::BrokerSplit, "its broker has not rejoined the others after a network partition, so new queues exist on one side only, and their messages can be lost".to_owned(), fix!("it is restarted if the others can do without it; to restart it now, run {}", Repair "quorate restart rabbitmq-server --node {subject}")),
        ConditionKind::BackEndDown => (Code::BackendDown, format!("its HAProxy sends no clients to {subject}, which answers on its own host: {detail}"), fix!("check the network and the certificates between the two hosts")),
        ConditionKind::Overloaded => (Code::ServiceOverloaded, format!("{subject} has more clients than it can take, so its HAProxy queues them, and refuses those that wait too long"), fix!("reduce the load, or raise `{detail}` in the site file")),
        ConditionKind::FileChanged => (Code::FileChanged, format!("{subject} was {detail} after the site's set-up, so a service may not start again"), fix!("put what you need into the site file, and run {}", Repair "quorate up")),
        ConditionKind::DataMissing => (Code::DataMissing, format!("the data of {subject} is missing from {detail}, so it will not be started there"), fix!("if a file system is not mounted, mount it; otherwise run {}, which copies the data from the other hosts", Repair "quorate up")),
        ConditionKind::SettingsInvalid => (Code::SettingsInvalid, format!("{subject} is missing or invalid, so the daemon would not start again"), fix!("correct it, or return to the settings in use with {}", Repair "{copy}" on host)),
        ConditionKind::UnitStopped => (Code::UnitStopped, format!("its unit {subject} is stopped, and the cluster does not start it"), fix!("run {}; {} has the cause", Repair "systemctl start {subject}" on host, Inspect "journalctl -u {subject}" on host)),
        ConditionKind::TransactionsSaved => (Code::TransactionsSaved, format!("it had transactions that the promoted site lacks; they are in {subject}, and no longer in the database"), fix!("read the file on {host}, repeat on the primary what you need, and move the file away")),
        ConditionKind::FirewallOpen => (Code::FirewallOpen, format!("the site's firewall is not in effect: {detail}"), fix!("run {}", Repair "quorate up")),
        ConditionKind::DiskFull => (Code::DiskNearlyFull, format!("the file system of {subject} has {detail}"), fix!("free space on {host}")),
        ConditionKind::TrackerDeaf => (Code::TrackerHearsNothing, format!("its connection tracker hears nothing from {subject}, so clients would wait for their own timeouts after a failover"), fix!("open UDP port 5409 from {subject} to {host}")),
        ConditionKind::TaskFailed => (Code::WatchTaskFailed, format!("the task `{subject}` fails: {detail}"), fix!("see {}", Inspect "journalctl -u quorate-watch" on host)),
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
    let stops_clients = matches!(code, Code::RabbitmqAlarm | Code::QueuesWithoutLeader);
    of_node(code, affected, why, fix).critical_if(stops_clients)
}
