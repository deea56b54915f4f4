//! What a decision is explained for: the running cluster, or a file.

use std::collections::{BTreeMap, BTreeSet};

use quorate_core::api::admin::LocalView;
use quorate_core::base::ids::{NodeName, RaftId};
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, Member, MemberRole, NodeStatus, Presence};
use quorate_core::state::{devices, document};
use quorate_model::cib::{Cib, Primitive};
use quorate_model::{UNFIT_ATTRIBUTE, crm, lease, lint, xml};
use quorate_scheduler::converge;
use quorate_scheduler::faults::{ServiceLink, Surroundings};
use quorate_scheduler::pacemaker::decision_time;

use crate::galera::roster::Roster;

/// Links that a node is supposed to have where nothing says otherwise.
const LINKS: usize = 2;

/// Everything that a decision rests on.
pub struct Inputs {
    /// Configuration and status.
    pub cib: Cib,
    /// When it is decided.
    pub options: quorate_scheduler::Options,
    /// The configuration's text, as it was written.
    pub text: String,
    /// What the text is called.
    pub name: String,
    /// The running cluster, where it is one.
    pub live: Option<(ClusterState, LocalView)>,
    /// What the configuration does not say.
    pub surroundings: Surroundings,
    /// After how long a silent node is lost.
    pub detection_ms: u64,
    /// What was supposed.
    pub notes: Vec<String>,
}

/// Why nothing can be decided from a text.
#[derive(Debug)]
pub struct Unusable {
    /// What is wrong.
    pub reason: String,
    /// What to do.
    pub help: &'static str,
}

impl Inputs {
    /// The running cluster, as one daemon knows it.
    pub fn of_state(state: ClusterState, local: LocalView) -> Self {
        let quorum = if local.has_quorum {
            Quorum::Has
        } else {
            Quorum::Lost
        };
        let mut links_of = BTreeMap::new();
        let mut witnesses = Vec::new();
        for (name, member) in &state.members {
            let only_votes = !facts::takes_part(&state, name);
            if only_votes && member.role == MemberRole::Voter {
                witnesses.push(name.0.clone());
            } else if !only_votes {
                links_of.insert(name.0.clone(), member.addresses.len().max(1));
            }
        }
        let cib = facts::cib(&state, quorum, local.wall_ms);
        let unfenced = unfenced(&state, &cib);
        let probed = state
            .nodes
            .values()
            .filter_map(|it| it.last_report())
            .flat_map(|it| &it.report.services);
        Self {
            cib,
            options: options(local.wall_ms / 1000),
            // Explanations print its lines.
            text: crm::mask(&state.document.text),
            name: "configuration".to_owned(),
            surroundings: Surroundings {
                witnesses,
                links_of,
                links: LINKS,
                unfenced,
                dependent_on_bmc: dependent_on_bmc(&state),
                service_link: service_link(&state),
                proxies: state
                    .configuration
                    .primitives()
                    .filter(|it| it.agent.as_deref() == Some("haproxy"))
                    .map(|it| it.id.clone())
                    .collect(),
                restarted_after_ms: probed
                    .filter_map(|it| Some((it.resource.clone(), it.restart_after_ms?)))
                    .collect(),
            },
            detection_ms: detection_ms(&state),
            live: Some((state, local)),
            notes: Vec::new(),
        }
    }

    /// A site's whole configuration, with all hosts online and all Galera servers synced.
    pub fn of_site(text: String, members: &[lint::Member], clock: i64) -> Self {
        let mut state = ClusterState {
            configuration: document::derive(&text),
            level: quorate_core::base::level::Level::CURRENT,
            ..ClusterState::default()
        };
        state.document.text = text;
        let rosters = Roster::all(&state);
        let sbd = devices::all(&state.configuration)
            .into_iter()
            .filter(|it| it.agent == quorate_model::fence_agents::SBD_AGENT);
        let sbd_disks = sbd
            .flat_map(|it| it.parameters)
            .find(|it| it.0 == "devices");
        let sbd_disks = sbd_disks.map(|it| (devices::reported::SBD_DISKS.to_owned(), it.1));
        for (number, lint::Member { name, is_witness }) in (1..).zip(members) {
            let member = Member {
                raft_id: RaftId(number),
                role: MemberRole::Voter,
                is_witness: *is_witness,
                ..Member::default()
            };
            state.members.insert(name.as_str().into(), member);
            let synced = rosters
                .iter()
                .filter(|it| it.servers.contains(name))
                .map(|it| (it.synced_attribute(), "1".to_owned()));
            let node = NodeStatus {
                presence: Presence::Online,
                has_history: true,
                transient: synced.chain(sbd_disks.clone()).collect(),
                watchdog_ms: state.option("watchdog-fallback").map(|_| 0),
                ..NodeStatus::default()
            };
            state.nodes.insert(name.as_str().into(), node);
        }
        quorate_core::state::leases::assume_accepted(&mut state);
        let mut inputs = Self::of_state(
            state,
            LocalView {
                has_quorum: true,
                wall_ms: clock * 1000,
                ..LocalView::default()
            },
        );
        crate::promotion_scores::assume(&mut inputs.cib, &inputs.options);
        Self {
            live: None,
            ..inputs
        }
    }

    /// The text of a file: an information base with its status, or a configuration alone (all its nodes are up then).
    /// `clock` is the time in seconds since 1970.
    pub fn of_text(name: String, text: String, clock: i64) -> Result<Self, Unusable> {
        let mut cib = if text.trim_start().starts_with('<') {
            xml::read::read(&text).map_err(|e| Unusable {
                reason: format!("{name}: {e}"),
                help: "check it with `xmllint --noout`",
            })?
        } else {
            Cib {
                configuration: crm::parse(&text).0.into_configuration(),
                ..Cib::default()
            }
        };
        let now = decision_time(&cib, None, clock).unwrap_or(clock);
        let mut notes = Vec::new();
        if cib.status.nodes.is_empty() {
            if cib.configuration.nodes.is_empty() {
                return Err(Unusable {
                    reason: format!("{name} defines no nodes"),
                    help: "add a `node NAME` statement for each node, so that resources can be placed",
                });
            }
            cib = converge::all_up(cib);
            let leased = Vec::from_iter(lease::covered(&cib.configuration).into_keys()).join(" ");
            if !leased.is_empty() && cib.status.nodes.len() >= lease::VOTERS_MIN {
                for node in &mut cib.status.nodes {
                    node.extra
                        .push((lease::NODE_ATTRIBUTE.to_owned(), leased.clone()));
                }
            }
            let clones = crate::promotion_scores::assume(&mut cib, &options(now));
            cib = converge::settle(&cib, &options(now)).cib;
            notes.push(format!("{name} has no status section. Assuming that all nodes are online and the cluster has settled."));
            if !clones.is_empty() {
                notes.push(format!(
                    "Every instance of {} is assumed to be promotable. In a running cluster the agent decides that with its promotion scores.",
                    clones.join(", ")
                ));
            }
        }
        let state = ClusterState {
            configuration: cib.configuration.clone(),
            ..ClusterState::default()
        };
        let surroundings = Surroundings {
            links: LINKS,
            unfenced: unfenced(&state, &cib),
            ..Surroundings::default()
        };
        let is_xml = text.trim_start().starts_with('<');
        Ok(Self {
            cib,
            options: options(now),
            text: if is_xml { text } else { crm::mask(&text) },
            name,
            live: None,
            detection_ms: detection_ms(&state),
            surroundings,
            notes,
        })
    }
}

fn detection_ms(state: &ClusterState) -> u64 {
    let own = || {
        state
            .nodes
            .values()
            .map(|node| node.own_detection_ms)
            .max()
            .filter(|ms| *ms > 0)
    };
    state
        .option("detection-time")
        .and_then(quorate_model::times::milliseconds)
        .or_else(own)
        .unwrap_or(1000)
}

fn is_site(state: &ClusterState) -> bool {
    state.option("service-addresses").is_some() || state.document.text.contains(UNFIT_ATTRIBUTE)
}

/// The hosts of a site whose every fencing level needs their BMC. The BMCs of other clusters may have power of their own.
fn dependent_on_bmc(state: &ClusterState) -> BTreeSet<String> {
    let depends = |(name, status): &(&NodeName, &NodeStatus)| {
        let levels = devices::levels(state, name);
        let needs_bmc = |level: &Vec<devices::Device>| {
            level
                .iter()
                .any(|it| quorate_model::fence_agents::is_for_bmcs(&it.agent))
        };
        let has_fallback = facts::has_watchdog_fallback(state) && status.watchdog_ms.is_some();
        is_site(state) && !levels.is_empty() && levels.iter().all(needs_bmc) && !has_fallback
    };
    state
        .nodes
        .iter()
        .filter(depends)
        .map(|(name, _)| name.0.clone())
        .collect()
}

/// What a site's hosts do without their service link. Of other clusters it is not known which link that is.
fn service_link(state: &ClusterState) -> Option<ServiceLink> {
    let unsynced = Roster::all(state)
        .into_iter()
        .flat_map(|it| [it.synced_attribute(), it.readable_attribute()])
        .map(|name| (name, "0".to_owned()));
    is_site(state).then(|| ServiceLink {
        attributes: unsynced
            .chain([(UNFIT_ATTRIBUTE.to_owned(), "1".to_owned())])
            .collect(),
    })
}

/// The nodes that no working device can fence. Where none is configured at all the policy knows that by itself, and what has a watchdog
/// makes an end of itself.
fn unfenced(state: &ClusterState, cib: &Cib) -> BTreeSet<String> {
    let configuration = &cib.configuration;
    let is_device = |primitive: &Primitive| primitive.class.as_deref() == Some("stonith");
    let has_watchdogs =
        document::option(configuration, "have-watchdog").is_some_and(document::is_true);
    if !configuration.primitives().any(is_device)
        || has_watchdogs
        || !facts::is_fencing_enabled(state)
    {
        return BTreeSet::new();
    }
    let names = configuration.nodes.iter().map(|node| &node.uname);
    let is_unfenced =
        |name: &&String| devices::levels(state, &NodeName::from(name.as_str())).is_empty();
    names.filter(is_unfenced).cloned().collect()
}

/// How the cluster decides, at this time.
pub fn options(now: i64) -> quorate_scheduler::Options {
    #[allow(clippy::needless_update, reason = "the options grow")]
    quorate_scheduler::Options {
        now,
        ..Default::default()
    }
}
