//! The hosts' reports, the outages that follow from them, and closed incidents. Since protocol version 3.

use std::collections::{BTreeMap, VecDeque};

use minicbor::{Decode, Encode};

use crate::api::service::{ClosedIncident, Finding, HostReport, Outage, Record, Verdict};
use crate::base::bounds::push_bounded;
use crate::base::ids::{Boot, NodeName};
use crate::state::{CHANGES_MAX, ChangeRecord, ClusterState, NodeStatus, Presence};

/// The longest encoded record.
pub const RECORD_BYTES_MAX: usize = 64 << 10;
/// Closed incidents that are kept.
pub const CLOSED_MAX: usize = 200;
/// Outages that are kept for each service, and as many times without a measurement.
const OUTAGES_MAX: usize = 50;

/// A host's latest report.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub struct Received {
    /// The report.
    #[n(0)]
    pub report: HostReport,
    /// The host's boot at that time.
    #[n(1)]
    pub boot: Boot,
    /// When it arrived, on the leader's clock.
    #[n(2)]
    pub wall_ms: i64,
}

/// What the cluster remembers of the past.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct ServiceHistory {
    /// By service, from its first answer on.
    #[n(0)]
    pub availability: BTreeMap<String, Availability>,
    /// In the order in which they were closed.
    #[n(1)]
    pub closed: VecDeque<ClosedIncident>,
    /// What `quorate up` has applied.
    #[n(2)]
    pub site: Option<String>,
    /// What the owner has been told. Since protocol version 4.
    #[n(3)]
    pub notices: Option<crate::api::notice::Notices>,
    /// What the backups can restore. Since protocol version 4.
    #[n(4)]
    pub restorable: Option<crate::api::database::Restorable>,
}

/// When one service was served.
#[derive(Debug, Clone, Default, PartialEq, Encode, Decode)]
pub struct Availability {
    /// The lists are complete from this time on.
    #[n(0)]
    pub since_wall_ms: i64,
    /// The latest measurement.
    #[n(1)]
    pub measured_wall_ms: i64,
    /// Newest last.
    #[n(2)]
    pub outages: VecDeque<Outage>,
    /// The beginnings and ends of times without a measurement.
    #[n(3)]
    pub unmeasured: VecDeque<(i64, i64)>,
    /// The number of all outages, also those that are no longer listed.
    #[n(4)]
    pub count: u64,
    /// The duration of all outages that are over.
    #[n(5)]
    pub total_ms: u64,
}

impl Received {
    /// By how much the host's clock was ahead of the leader's.
    #[must_use]
    pub fn offset_ms(&self) -> i64 {
        self.report.sent_wall_ms.saturating_sub(self.wall_ms)
    }
}

impl ClusterState {
    /// A node's entry in the option `service-addresses`, as it is written before a port.
    #[must_use]
    pub fn service_address(&self, node: &str) -> Option<String> {
        let mut pairs = self
            .option("service-addresses")?
            .split_whitespace()
            .filter_map(|it| it.split_once('='));
        let (_, address) = pairs.find(|it| it.0 == node)?;
        Some(if address.contains(':') {
            format!("[{address}]")
        } else {
            address.to_owned()
        })
    }
}

impl NodeStatus {
    /// Its latest report, if it is online and has not booted since. The report may have expired.
    #[must_use]
    pub fn last_report(&self) -> Option<&Received> {
        let received = self.received.as_deref()?;
        (self.presence == Presence::Online && received.boot == self.incarnation.boot)
            .then_some(received)
    }

    /// Drops what only protocol version 4 can store. All of it also expires when the node leaves or is fenced.
    pub(super) fn forget_fourth_level(&mut self) {
        (self.database, self.logins_without_tls) = (None, None);
        if let Some(received) = &mut self.received {
            received.report.limit_to_third_level();
        }
    }
}

/// The reports that count at a time on the leader's clock.
pub fn current(state: &ClusterState, wall_ms: i64) -> impl Iterator<Item = (&NodeName, &Received)> {
    let all = state
        .nodes
        .iter()
        .filter_map(|(name, node)| Some((name, node.last_report()?)));
    all.filter(move |(_, it)| wall_ms.abs_diff(it.wall_ms) <= it.report.valid_ms.into())
}

/// The findings that tell whether clients are served. That of the address's holder counts only if there is no other.
pub fn as_clients<'a>(
    reports: impl Iterator<Item = &'a HostReport>,
    service: &str,
) -> Vec<&'a Finding> {
    let (mut outside, mut inside) = (Vec::new(), Vec::new());
    for report in reports {
        let finding = report
            .service(service)
            .and_then(|it| it.at_address.as_ref());
        let list = if report.holds_address {
            &mut inside
        } else {
            &mut outside
        };
        list.extend(finding.filter(|it| it.verdict != Verdict::Rejected));
    }
    if outside.is_empty() { inside } else { outside }
}

/// Applies a record that the leader has received at `wall_ms`.
pub fn apply(state: &mut ClusterState, node: &NodeName, record: Record, wall_ms: i64) {
    match record {
        Record::Report(report) => take_report(state, node, &report, wall_ms),
        Record::Event { code, text } => {
            let record = ChangeRecord {
                who: format!("agent@{node}"),
                what: text,
                wall_ms,
                index: state.applied,
                code: Some(code),
            };
            push_bounded(&mut state.changes, CHANGES_MAX, record);
        }
        Record::Section { key, value } => {
            if let Some(status) = state.nodes.get_mut(node) {
                status.set_section(key, value);
            }
        }
        Record::Database(findings) => {
            if let Some(status) = state.nodes.get_mut(node) {
                status.database = Some(Box::new(findings));
            }
        }
        Record::LoginsWithoutTls(logins) => {
            if let Some(status) = state.nodes.get_mut(node) {
                status.logins_without_tls = (!logins.is_empty()).then(|| Box::new(logins));
            }
        }
        Record::Notices(notices) => state
            .services
            .get_or_insert_default()
            .notices
            .get_or_insert_default()
            .merge(&notices),
        Record::Restorable(restorable) => {
            state.services.get_or_insert_default().restorable = Some(restorable);
        }
        Record::Site(text) => state.services.get_or_insert_default().site = Some(text),
        Record::Incident(incident) => {
            let closed = &mut state.services.get_or_insert_default().closed;
            let is_it = |it: &ClosedIncident| {
                (it.began_wall_ms, &it.code, &it.text)
                    == (incident.began_wall_ms, &incident.code, &incident.text)
            };
            if !closed.iter().any(is_it) {
                push_bounded(closed, CLOSED_MAX, incident);
            }
        }
    }
}

/// Drops what protocol version 2 cannot store.
pub(super) fn end(state: &mut ClusterState) {
    state.services = None;
    for node in state.nodes.values_mut() {
        node.copy_sections_to_attributes();
        (node.received, node.sections) = (None, None);
    }
    state.changes.iter_mut().for_each(|it| it.code = None);
}

fn take_report(state: &mut ClusterState, node: &NodeName, report: &HostReport, wall_ms: i64) {
    let Some(status) = state.nodes.get_mut(node) else {
        return;
    };
    let previous = status.received.replace(Box::new(Received {
        report: report.clone(),
        boot: status.incarnation.boot,
        wall_ms,
    }));
    let mut history = state.services.take().unwrap_or_default();
    for name in report.services.iter().map(|it| &it.name) {
        let findings = as_clients(current(state, wall_ms).map(|(_, it)| &it.report), name);
        if findings.iter().any(|it| it.answers()) {
            history
                .availability
                .entry(name.clone())
                .or_insert_with(|| Availability {
                    since_wall_ms: wall_ms,
                    measured_wall_ms: wall_ms,
                    ..Availability::default()
                });
        }
        let gap = |it: &HostReport| it.service(name)?.at_address.as_ref()?.gap;
        let has_new_gap = gap(report) != previous.as_ref().and_then(|it| gap(&it.report));
        if let Some(availability) = history
            .availability
            .get_mut(name)
            .filter(|_| !findings.is_empty())
        {
            availability.measured(wall_ms, report.valid_ms);
            // An old gap of one host must not become an outage when the hosts that contradict it are lost.
            if has_new_gap || findings.iter().all(|it| it.is_failure()) {
                availability.begin_outage(name, &findings);
            }
            availability.end_outage(&findings);
        }
    }
    let reports = || state.nodes.values().filter_map(|it| it.received.as_ref());
    history
        .availability
        .retain(|name, _| reports().any(|it| it.report.service(name).is_some()));
    state.services = Some(history);
}

impl Availability {
    fn measured(&mut self, wall_ms: i64, valid_ms: u32) {
        let before_ms = std::mem::replace(&mut self.measured_wall_ms, wall_ms);
        if wall_ms.saturating_sub(before_ms) > valid_ms.into() {
            self.unmeasured.push_back((before_ms, wall_ms));
        }
        if self.unmeasured.len() > OUTAGES_MAX
            && let Some((_, end_ms)) = self.unmeasured.pop_front()
        {
            self.since_wall_ms = self.since_wall_ms.max(end_ms);
        }
    }

    /// An outage is what all hosts' latest gaps have in common. It can be over before any host could report it, as during an election.
    fn begin_outage(&mut self, service: &str, findings: &[&Finding]) {
        let (mut from_ms, mut to_ms) = (i64::MIN, i64::MAX);
        for finding in findings {
            let open = finding
                .is_failure()
                .then_some((finding.since_wall_ms, i64::MAX));
            let Some(gap) = open.or(finding.gap) else {
                return;
            };
            (from_ms, to_ms) = (from_ms.max(gap.0), to_ms.min(gap.1));
        }
        let known_ms = self
            .outages
            .back()
            .map_or(Some(self.since_wall_ms), |it| it.ended_wall_ms);
        let Some(known_ms) =
            known_ms.filter(|it| to_ms == i64::MAX || (*it..to_ms).contains(&from_ms))
        else {
            return;
        };
        self.count += 1;
        self.outages.push_back(Outage {
            service: service.to_owned(),
            began_wall_ms: from_ms.max(known_ms.min(self.measured_wall_ms)),
            ended_wall_ms: None,
            error: findings[0].error.clone(),
        });
        if self.outages.len() > OUTAGES_MAX
            && let Some(end_ms) = self.outages.pop_front().and_then(|it| it.ended_wall_ms)
        {
            self.since_wall_ms = self.since_wall_ms.max(end_ms);
        }
    }

    fn end_outage(&mut self, findings: &[&Finding]) {
        let answered_ms = findings
            .iter()
            .filter(|it| it.answers())
            .map(|it| it.since_wall_ms)
            .min();
        let open = self
            .outages
            .back_mut()
            .filter(|it| it.ended_wall_ms.is_none());
        if let Some((outage, answered_ms)) = open.zip(answered_ms) {
            // A former holder of the address may have been answered all the time.
            let end_ms = Some(answered_ms).filter(|it| *it > outage.began_wall_ms);
            let end_ms = end_ms.unwrap_or(self.measured_wall_ms.max(outage.began_wall_ms));
            outage.ended_wall_ms = Some(end_ms);
            self.total_ms = self
                .total_ms
                .saturating_add(end_ms.abs_diff(outage.began_wall_ms));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::service::ServiceReport;
    use crate::base::level::Level;

    /// `a` holds the address, and all three have been answered since time 0.
    fn served() -> ClusterState {
        let mut state = ClusterState {
            level: Level::THIRD,
            ..ClusterState::default()
        };
        for node in ["a", "b", "c"] {
            state.nodes.entry(node.into()).or_default().presence = Presence::Online;
            report(&mut state, node, 0, Finding::default());
        }
        state
    }

    fn report(state: &mut ClusterState, node: &str, wall_ms: i64, finding: Finding) {
        let report = HostReport {
            valid_ms: 1000,
            holds_address: node == "a",
            services: vec![ServiceReport {
                name: "db".into(),
                at_address: Some(finding),
                ..ServiceReport::default()
            }],
            ..HostReport::default()
        };
        apply(state, &node.into(), Record::Report(report), wall_ms);
    }

    fn failing(since_wall_ms: i64) -> Finding {
        Finding {
            verdict: Verdict::Fails,
            since_wall_ms,
            ..Finding::default()
        }
    }

    fn after_gap(from_ms: i64, to_ms: i64) -> Finding {
        Finding {
            since_wall_ms: to_ms,
            gap: Some((from_ms, to_ms)),
            ..Finding::default()
        }
    }

    fn availability(state: &ClusterState) -> &Availability {
        &state.services.as_ref().unwrap().availability["db"]
    }

    fn outages(state: &ClusterState) -> Vec<(i64, Option<i64>)> {
        Vec::from_iter(
            availability(state)
                .outages
                .iter()
                .map(|it| (it.began_wall_ms, it.ended_wall_ms)),
        )
    }

    #[test]
    fn an_outage_lasts_while_no_other_host_than_the_holder_is_answered() {
        let mut state = served();
        report(&mut state, "b", 20, failing(10));
        assert_eq!(outages(&state), []);
        report(&mut state, "c", 22, failing(12));
        assert_eq!(outages(&state), [(12, None)]);
        report(&mut state, "b", 51, after_gap(10, 50));
        report(&mut state, "c", 56, after_gap(12, 55));
        assert_eq!(outages(&state), [(12, Some(50))]);
        assert_eq!(availability(&state).total_ms, 38);
    }

    #[test]
    fn an_outage_that_ended_before_it_was_reported_is_recorded() {
        let mut state = served();
        report(&mut state, "b", 90, after_gap(10, 50));
        report(&mut state, "c", 90, after_gap(12, 55));
        assert_eq!(outages(&state), [(12, Some(50))]);
    }

    #[test]
    fn one_hosts_old_gap_is_no_outage_and_silence_is_no_service() {
        let mut state = served();
        report(&mut state, "b", 90, after_gap(10, 50));
        report(&mut state, "b", 5000, after_gap(10, 50));
        assert_eq!(outages(&state), []);
        assert_eq!(availability(&state).unmeasured, [(90, 5000)]);
        assert_eq!(current(&state, 5000).count(), 1);
    }

    #[test]
    fn lowering_the_level_to_3_leaves_nothing_of_version_4() {
        let mut state = served();
        let at_third = state.encode();
        state.level = Level::FOURTH;
        let login = crate::api::database::LoginWithoutTls {
            account: "web".into(),
            address: [10, 0, 5, 7].into(),
            at_ms: 1,
        };
        for record in [
            Record::Database(crate::api::database::DatabaseFindings::default()),
            Record::LoginsWithoutTls(vec![login]),
            Record::Notices(crate::api::notice::Notices::default()),
            Record::Restorable(crate::api::database::Restorable::default()),
        ] {
            assert_eq!(record.level(), Level::FOURTH);
            apply(&mut state, &"a".into(), record, 0);
        }
        let stored = ClusterState::decode(&state.encode()).unwrap();
        assert_eq!(stored.nodes, state.nodes);
        assert!(stored.nodes["a"].database.is_some());
        assert!(ClusterState::decode_at(Level::THIRD, &state.encode()).is_err());
        for reader in [Level::SECOND, Level::THIRD] {
            assert!(ClusterState::decode_at(reader, &state.encode_for_clients()).is_ok());
        }
        let applied = state.applied;
        crate::state::apply::apply_members(&mut state, applied, &[], Level::THIRD);
        assert_eq!(state.encode(), at_third);
    }

    #[test]
    fn a_client_of_version_2_can_still_read_the_state_but_a_node_cannot() {
        let state = served();
        assert!(ClusterState::decode_at(Level::SECOND, &state.encode_for_clients()).is_ok());
        assert!(ClusterState::decode_at(Level::SECOND, &state.encode()).is_err());
    }
}
