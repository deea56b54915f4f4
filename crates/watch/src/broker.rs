//! One broker's alarm blocks the publishers of all. So that broker is kept stopped for a while, if the others can do without it.

use quorate_core::api::admin::Request;
use quorate_core::api::service::{Condition, ConditionKind, Redundancy, Verdict};
use quorate_node::clock;
use quorate_probe::rabbitmq::Status;
use quorate_probe::settings::Broker;
use quorate_status::galera::roster::{is_managed_on, standing};
use quorate_status::services::{hosts_of, spare_copies};

use crate::board::{Board, Found, Place, condition};
use crate::cluster::{self, View};
use crate::decide::Recurring;
use crate::decide::restart::Backoff;
use crate::host;
use quorate_model::services::replicas::QUEUES_CAN_SPARE_BROKER;

/// RabbitMQ's tools take a second of processor time, so they run only while publishers are blocked, and not more often than this.
const ASK_EVERY_MS: u64 = 5_000;
/// The other hosts have reported their own alarms by then.
const ALONE_MS: u64 = 10_000;
const MEMBERS_VALID_MS: u64 = 1_800_000;
const FIRST_BAN_MS: u64 = 60_000;
const WHO: &str = "quorate watch, for an alarm";

#[derive(Default)]
pub struct Alarms {
    /// This broker's alarms, and when they were read.
    read: Option<(Vec<Condition>, u64)>,
    /// An alarm can come and go, as when repeated state transfers empty and fill the disk.
    is_alone: Recurring,
    backoff: Backoff,
}

pub fn tool(broker: &Broker, words: &[&str]) -> Result<String, String> {
    host::output(
        broker
            .tool_prefix
            .iter()
            .map(String::as_str)
            .chain(words.iter().copied()),
    )
}

fn own_alarms(broker: &Broker) -> Found {
    let status = Status::ask(&broker.tool_prefix, "status", 60)?;
    let own = status
        .alarms()
        .filter(|(host, _)| broker.node == format!("rabbit@{host}"));
    Ok(own
        .map(|(_, kind)| condition(ConditionKind::BrokerAlarm, kind, ""))
        .collect())
}

/// Keeps the broker's own list of members on the board. It is read again while it differs from the site's, and otherwise seldom.
pub fn follow_members(board: &Board, broker: &'static Broker, read_ms: &mut u64) {
    let (Some(view), now_ms, service) = (board.view(), clock::mono().0, broker.service.as_str())
    else {
        return;
    };
    let is_expected = board
        .notes()
        .members
        .get(service)
        .is_some_and(|it| *it == hosts_of(&view.state, service));
    if is_expected && now_ms - *read_ms < MEMBERS_VALID_MS
        || !view
            .reports()
            .answering(service)
            .contains(&view.local.name.as_str())
    {
        return;
    }
    if let Ok(status) = Status::ask(&broker.tool_prefix, "cluster_status", 20) {
        let full_name = |short| {
            view.state
                .members
                .keys()
                .map(|it| it.0.as_str())
                .find(|it| it.split('.').next() == Some(short))
                .unwrap_or(short)
        };
        let mut members = Vec::from_iter(status.members().map(full_name).map(str::to_owned));
        members.sort();
        board.notes().members.insert(service, members);
        *read_ms = now_ms;
    }
}

/// No other broker has an alarm, and those that work are a majority.
fn is_only_obstacle(view: &View, service: &str) -> bool {
    let reports = view.reports();
    let others = || reports.about(service).filter(|it| it.0 != view.local.name);
    let linked = others().filter(|it| it.1.report.is_reachable());
    let working = linked.filter_map(|(host, _, broker)| {
        matches!(
            broker.instance.as_ref()?.verdict,
            Verdict::Answers | Verdict::Blocked
        )
        .then_some(host)
    });
    others()
        .flat_map(|it| &it.1.report.conditions)
        .all(|it| it.kind != ConditionKind::BrokerAlarm)
        && spare_copies(&view.state, service, Redundancy::Majority, working).is_some()
        && is_managed(view, service, &view.local.name)
}

pub fn is_managed(view: &View, service: &str, host: &str) -> bool {
    view.reports()
        .about(service)
        .next()
        .is_some_and(|it| is_managed_on(&standing(&view.state, &view.local), &it.2.resource, host))
}

impl Alarms {
    pub fn check(&mut self, board: &Board, broker: &'static Broker) -> Found {
        let (Some(view), now_ms) = (board.view(), clock::mono().0) else {
            return Ok(Vec::new());
        };
        let mut bans = view
            .state
            .moves
            .values()
            .filter(|it| it.who == WHO && it.node == view.name());
        if let Some(ban) = bans.find(|it| it.expires_wall_ms > Some(clock::wall_ms())) {
            return Ok(vec![condition(
                ConditionKind::BrokerTakenOut,
                &ban.resource,
                "",
            )]);
        }
        let verdict = board
            .notes()
            .findings
            .get(&(&broker.service, Place::Instance))
            .map(|it| it.verdict);
        self.read = match self.read.take().filter(|it| now_ms - it.1 < ASK_EVERY_MS) {
            _ if verdict != Some(Verdict::Blocked) => None,
            None => Some((own_alarms(broker)?, clock::mono().0)),
            recent => recent,
        };
        let alarms = self.read.clone().unwrap_or_default().0;
        let is_alone = !alarms.is_empty() && is_only_obstacle(&view, &broker.service);
        if self.is_alone.reaches(is_alone, now_ms, ALONE_MS)
            && let Some(clone) = &broker.clone
        {
            self.is_alone = Recurring::default();
            // A queue may lack a replica on another broker.
            if tool(broker, &QUEUES_CAN_SPARE_BROKER).is_ok() {
                let expires_ms = Some(self.backoff.scale(FIRST_BAN_MS, now_ms));
                cluster::ask(
                    board,
                    &Request::Ban {
                        resource: clone.clone(),
                        node: Some(view.name()),
                        expires_ms,
                        who: WHO.to_owned(),
                    },
                )?;
                self.backoff.note(now_ms);
            }
        }
        Ok(alarms)
    }
}
