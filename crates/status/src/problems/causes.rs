//! Which problem causes which. It follows from each code's [`Role`], the nodes, and what the resources and services need.

use std::collections::BTreeSet;

use quorate_core::api::service::ServiceReport;
use quorate_core::base::ids::base;
use quorate_core::state::{ClusterState, view};
use quorate_model::cib::Constraint;
use quorate_model::score;
use quorate_problem::{Area, Code, Problem, Role, Subject};

use crate::backup::{ARCHIVE_RESOURCE, JOBS_RESOURCE};
use crate::galera::roster::Roster;

/// The primitives that a problem concerns.
#[derive(Default)]
struct Reach {
    /// Those that it may stop.
    affects: BTreeSet<String>,
    /// Those whose failure would explain it.
    needs: BTreeSet<String>,
}

/// Sets the cause of each problem that has one in the list. Of two symptoms, only the earlier can cause the later.
pub(crate) fn link(problems: &mut [Problem], state: &ClusterState, services: &[&ServiceReport]) {
    let reach = Vec::from_iter(
        problems
            .iter()
            .map(|problem| reach(problem, state, services)),
    );
    for effect in 0..problems.len() {
        let explains = |cause: &usize| {
            let (own, other) = (&problems[effect], &problems[*cause]);
            let is_same_node = own.node.is_some() && own.node == other.node;
            let is_needed = !reach[*cause].affects.is_disjoint(&reach[effect].needs);
            match (other.code.role(), own.code.role()) {
                _ if own.code == other.code => false,
                // The probes and the Galera agent both measure the data disk.
                _ if own.code == Code::DiskNearlyFull => {
                    is_same_node && matches!(other.code, Code::GaleraDiskFull | Code::GaleraDiskLow)
                }
                (Role::StopsCluster, Role::StopsHost | Role::Symptom) => true,
                (Role::StopsHost, Role::Symptom) => {
                    is_same_node || is_needed && other.is_critical()
                }
                (Role::Symptom, _) if *cause > effect => false,
                (Role::Fault | Role::Symptom, Role::Symptom) => {
                    // A missing member of a resource is no consequence of that resource's outage.
                    let is_member = own.subject == other.subject && !own.is_critical();
                    is_needed && (is_same_node || other.is_critical() && !is_member)
                }
                _ => false,
            }
        };
        problems[effect].caused_by = (0..problems.len()).find(explains);
    }
}

fn reach(problem: &Problem, state: &ClusterState, services: &[&ServiceReport]) -> Reach {
    let leaves = |id: &str| view::leaves(&state.configuration, base(id));
    let resource_of = |name: &String| {
        let service = services.iter().find(|service| service.name == *name);
        service.map_or_else(Vec::new, |service| leaves(&service.resource))
    };
    let rosters = Roster::all(state);
    let mut reach = Reach::default();
    match &problem.subject {
        Subject::Resource(id) => reach.affects.extend(leaves(id)),
        Subject::Service(name) => {
            reach.affects.extend(resource_of(name));
            let own = services.iter().filter(|service| service.name == *name);
            let needed = own.flat_map(|service| &service.needs);
            reach.needs.extend(needed.flat_map(resource_of));
        }
        Subject::Node(_) if problem.code.area() == Area::Broker => {
            let brokers = crate::site::brokers(state).map(|broker| broker.id.clone());
            reach.affects.extend(brokers);
        }
        Subject::Node(name) if problem.code.role() == Role::StopsHost => {
            let name = name.as_str().into();
            reach.affects.extend(state.held_by(&name).flat_map(leaves));
        }
        Subject::Node(_)
        | Subject::Cluster
        | Subject::Credentials(_)
        | Subject::Import
        | Subject::SecondSite => {}
    }
    reach.needs.extend(reach.affects.iter().cloned());
    // No constraint ties the writer, the backups or an import to Galera: node attributes place them.
    for roster in &rosters {
        if reach.affects.contains(&roster.id) {
            reach
                .affects
                .extend(roster.writer_resource(state).map(str::to_owned));
        }
        let is_backup = [ARCHIVE_RESOURCE, JOBS_RESOURCE]
            .iter()
            .any(|id| reach.affects.contains(*id));
        if is_backup || problem.code.area() == Area::Upkeep {
            reach.needs.insert(roster.id.clone());
        }
    }
    add_dependencies(&mut reach.needs, state);
    reach
}

/// Adds the primitives that these cannot run without, by mandatory constraints between two resources.
fn add_dependencies(primitives: &mut BTreeSet<String>, state: &ClusterState) {
    let is_infinite = |text: &Option<String>| text.as_deref().map(score::parse) == Some(score::INF);
    let leaves =
        |id: &Option<String>| view::leaves(&state.configuration, id.as_deref().unwrap_or_default());
    let mut known = 0;
    while known < primitives.len() {
        known = primitives.len();
        for constraint in &state.configuration.constraints {
            let (dependent, needed) = match constraint {
                Constraint::Colocation(it) if is_infinite(&it.score) => (&it.resource, &it.with),
                Constraint::Order(it)
                    if it.kind.as_deref() == Some("Mandatory") || is_infinite(&it.score) =>
                {
                    (&it.then, &it.first)
                }
                _ => continue,
            };
            if leaves(dependent).iter().any(|id| primitives.contains(id)) {
                primitives.extend(leaves(needed));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::service::{Finding, HostReport, Record, Verdict};
    use quorate_core::state::{Presence, services};
    use quorate_fixtures::{NOW, cluster};
    use quorate_galera::{History, Phase, Position};

    use super::*;
    use crate::picture::Picture;
    use crate::sections::MEMBER;

    const SITE: &str = "\
primitive galera ocf:quorate:galera params servers=\"n1 n2\" arbitrator=w
clone cl-galera galera
primitive writer ocf:quorate:galera-writer params galera=galera
location writer-on-synced writer rule -inf: not_defined galera-synced or galera-synced ne 1
primitive route ocf:quorate:galera-route params galera=galera
order route-after-writer Mandatory: writer route
primitive quorate-backup-jobs systemd:quorate-backup-jobs
location jobs-on-synced quorate-backup-jobs rule -inf: not_defined galera-readable
";

    #[test]
    fn a_failed_device_follows_from_the_loss_of_its_only_target() {
        let (state, _) = cluster();
        let problem = |code, subject| Problem::new(code, subject, "", String::new());
        let device = |node| {
            problem(
                Code::FenceDeviceFailed,
                Subject::Resource(format!("fence-{node}")),
            )
            .on(node)
        };
        let mut problems = [
            problem(Code::LeaseEnded, Subject::Node("n1".into())),
            device("n1"),
            device("n2"),
        ];
        link(&mut problems, &state, &[]);
        assert_eq!(
            problems.map(|problem| problem.caused_by),
            [None, Some(0), None]
        );
    }

    #[test]
    fn a_lost_writer_and_a_stale_server_are_one_problem() {
        let (mut state, local) = cluster();
        state.document.text = SITE.into();
        state
            .nodes
            .values_mut()
            .for_each(|node| node.resources.clear());
        let mut state = ClusterState::decode(&state.encode()).unwrap();
        let uuid = "6b0d3a4e-0000-0000-0000-000000000001".to_owned();
        for (host, phase, seqno) in [
            ("n1", Phase::Stopped, None),
            ("n2", Phase::Waiting, Some(5)),
        ] {
            let record = quorate_galera::Record {
                boot: state.boot(&host.into()).0,
                phase,
                position: seqno.map(|seqno| Position {
                    uuid: uuid.clone(),
                    seqno,
                }),
                history: History {
                    epoch: 1,
                    uuid: uuid.clone(),
                    ..History::default()
                },
                ..Default::default()
            };
            let key = MEMBER.of("galera").set(None).key;
            let value = serde_json::to_string(&record).ok();
            services::apply(
                &mut state,
                &host.into(),
                Record::Section { key, value },
                NOW,
            );
        }
        for host in ["n2", "w"] {
            let database = ServiceReport {
                name: "database".into(),
                resource: "galera".into(),
                is_public: true,
                at_address: Some(Finding {
                    verdict: Verdict::Fails,
                    since_wall_ms: NOW - 60_000,
                    ..Finding::default()
                }),
                ..ServiceReport::default()
            };
            let report = HostReport {
                sent_wall_ms: NOW,
                valid_ms: 30_000,
                services: vec![database],
                ..HostReport::default()
            };
            services::apply(&mut state, &host.into(), Record::Report(report), NOW);
        }
        state.nodes.get_mut("n1").unwrap().presence = Presence::Fenced;

        let problems = Picture::new(&state, &local).blocked;
        let [folded] = &quorate_problem::fold(&problems)[..] else {
            panic!("{problems:#?}");
        };
        assert_eq!(folded.cause.code, Code::GaleraMayBeAhead);
        let consequences = Vec::from_iter(folded.consequences.iter().map(|effect| effect.code));
        assert!(
            consequences.contains(&Code::ServiceNotServed),
            "{consequences:?}"
        );
        assert_eq!(folded.to_string().matches("  -> ").count(), 1);
    }
}
