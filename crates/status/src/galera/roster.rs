//! A Galera cluster's data in the replicated log: its members' [`sections`], and two node attributes named after the `galera` resource.
//!
//! | attribute | lifetime | value |
//! |---|---|---|
//! | `ID-accept-loss` | permanent | the epoch in which an operator has chosen this server |
//! | `ID-synced` | until a reboot | 1 while the server can be the writer; location rules read it |

use quorate_core::api::admin::LocalView;
use quorate_core::api::evidence::Evidence;
use quorate_core::state::facts::{self, Quorum};
use quorate_core::state::{ClusterState, NodeStatus, Presence};
use quorate_galera::{Cluster, Downtime, Health, Host, LastWriter, Limits, Member};
use quorate_model::cib::{Primitive, SetKind};
use quorate_scheduler::standing::{self, Standing};
use serde::{Deserialize, Serialize};

use crate::activity::Role;
use crate::sections::{self, Section};

/// The agent of the servers and the arbitrator.
pub const MEMBER_AGENT: &str = "galera";
/// The agent of the writer.
pub const WRITER_AGENT: &str = "galera-writer";

/// The parameters that a running supervisor reads from the configuration. An invalid one must not stop every server, so the default
/// applies and `status` shows it.
const TIMEOUTS: [&str; 2] = ["commit_timeout", "flow_control_timeout"];
/// The default of `commit_timeout` and `flow_control_timeout`.
pub const TIMEOUT_DEFAULT: &str = "15s";

/// That a server is or was the writer.
#[derive(Debug, Serialize, Deserialize)]
pub struct WriterMark {
    /// An index of the log when it began. The greatest one is the most recent writer's.
    pub since: u64,
    /// Its last transaction, if it has stopped being the writer.
    pub stopped_at: Option<i64>,
}

/// How far a server is behind the others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Load {
    /// Transactions that it has received and not yet applied (`wsrep_local_recv_queue`).
    pub queue: u64,
    /// For how long flow control has paused it since it started (`wsrep_flow_control_paused_ns`).
    pub paused_ms: u64,
}

/// A `galera` resource and its nodes.
#[derive(Debug, Clone)]
pub struct Roster {
    /// The id of the resource.
    pub id: String,
    /// The nodes with a database server.
    pub servers: Vec<String>,
    /// The node with the arbitrator.
    pub arbitrator: Option<String>,
    /// The values of [`TIMEOUTS`], as they are written.
    timeouts: [String; 2],
    /// `flow_control` is `lag`.
    permits_lag: bool,
}

/// The configuration with its defaults and rules applied.
pub fn standing(state: &ClusterState, local: &LocalView) -> Standing {
    let cib = facts::cib(state, Quorum::Has, local.wall_ms);
    standing::of(&cib, &crate::inputs::options(local.wall_ms / 1_000))
}

/// Whether the cluster may act on a resource on a node. It may stop one that is no longer configured.
pub fn is_managed_on(standing: &Standing, resource: &str, node: &str) -> bool {
    let instances = standing.resources.get(resource).map_or(&[][..], |it| it);
    let own = (instances.iter()).find(|it| it.nodes.iter().any(|name| name == node));
    let may_be_placed = || instances.is_empty() || instances.iter().any(|it| it.is_managed);
    !standing.settings.is_maintenance
        && !standing.nodes.get(node).is_some_and(|it| it.is_maintenance)
        && own.map_or_else(may_be_placed, |it| it.is_managed)
}

fn is_disabled(standing: &Standing, resource: &str) -> bool {
    let mut instances = standing.resources.get(resource).into_iter().flatten();
    standing.settings.stops_all
        || instances.all(|it| it.target_role.map(Role::named) == Some(Role::Stopped))
}

/// The primitives that use one of Quorate's agents.
pub(crate) fn primitives<'s>(state: &'s ClusterState, agent: &str) -> Vec<&'s Primitive> {
    let mut found = Vec::new();
    quorate_scheduler::source::each_primitive(&state.configuration, &mut |primitive| {
        if primitive.provider.as_deref() == Some("quorate")
            && primitive.agent.as_deref() == Some(agent)
        {
            found.push(primitive);
        }
    });
    found
}

pub(crate) fn parameter<'p>(primitive: &'p Primitive, name: &str) -> &'p str {
    let sets = primitive
        .sets
        .iter()
        .filter(|set| set.kind == SetKind::Instance);
    let pair = sets
        .flat_map(|set| &set.pairs)
        .find(|pair| pair.name == name);
    pair.and_then(|pair| pair.value.as_deref())
        .unwrap_or_default()
}

impl Roster {
    /// From the values of the agent's parameters.
    pub fn new(id: &str, servers: &str, arbitrator: &str) -> Self {
        Self {
            id: id.to_owned(),
            servers: servers
                .split([' ', ','])
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
                .collect(),
            arbitrator: Some(arbitrator.to_owned()).filter(|it| !it.is_empty()),
            timeouts: Default::default(),
            permits_lag: false,
        }
    }

    /// The timeouts that are set, but are not times, each with its value.
    pub(crate) fn invalid_timeouts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let is_invalid =
            |it: &str| !it.is_empty() && quorate_model::times::milliseconds(it).is_none();
        (TIMEOUTS.into_iter().zip(&self.timeouts)).filter(move |(_, value)| is_invalid(value))
    }

    /// The time limits that a supervisor applies.
    pub fn limits(&self, transfer_ms: u64) -> Limits {
        let [commit_ms, flow_control_ms] = self.timeouts.each_ref().map(|value| {
            let values = [value, TIMEOUT_DEFAULT].into_iter();
            let ms = values.filter_map(quorate_model::times::milliseconds).next();
            ms.filter(|ms| *ms > 0).unwrap_or(u64::MAX)
        });
        Limits {
            transfer_ms,
            commit_ms,
            flow_control_ms,
            permits_lag: self.permits_lag,
        }
    }

    /// Those that are configured.
    pub fn all(state: &ClusterState) -> Vec<Self> {
        let roster = |it: &Primitive| Self {
            timeouts: TIMEOUTS.map(|name| parameter(it, name).to_owned()),
            permits_lag: parameter(it, "flow_control") == "lag",
            ..Self::new(
                &it.id,
                parameter(it, "servers"),
                parameter(it, "arbitrator"),
            )
        };
        primitives(state, MEMBER_AGENT)
            .into_iter()
            .map(roster)
            .collect()
    }

    /// The configured one with this id.
    pub fn named(state: &ClusterState, id: &str) -> Option<Self> {
        Self::all(state).into_iter().find(|roster| roster.id == id)
    }

    /// Takes the list of members from the configuration, so that all members decide on the same one. A deleted resource keeps its list.
    pub fn follow(&mut self, state: &ClusterState) {
        let configured = Self::named(state, &self.id);
        if let Some(configured) = configured.filter(|it| !it.servers.is_empty()) {
            *self = configured;
        }
    }

    /// The name of its `galera-writer` resource.
    pub fn writer_resource<'s>(&self, state: &'s ClusterState) -> Option<&'s str> {
        let mut all = primitives(state, WRITER_AGENT).into_iter();
        all.find(|it| parameter(it, "galera") == self.id)
            .map(|it| it.id.as_str())
    }

    /// The node on which the writer has started.
    pub fn writer(&self, state: &ClusterState) -> Option<String> {
        let id = self.writer_resource(state)?;
        let mut holders = state
            .holders_of(id)
            .filter(|(name, _)| !state.node(name).is_some_and(|it| it.has_revoked(id)));
        let (node, holder) = holders.next()?;
        (!holder.is_open && holders.next().is_none()).then(|| node.0.clone())
    }

    /// The name of the attribute with which an operator chooses a server.
    pub fn accept_loss_attribute(&self) -> String {
        format!("{}-accept-loss", self.id)
    }

    /// The mark of a node that is or was the writer.
    pub fn writer_mark(&self, state: &ClusterState, node: &str) -> Option<WriterMark> {
        sections::WRITER.of(&self.id).on(state.nodes.get(node))
    }

    /// Whether the server on a node offers to be the writer.
    pub fn is_candidate(&self, state: &ClusterState, node: &str) -> bool {
        let node = state.node(&node.into());
        let value = node.and_then(|it| it.transient.get(&self.synced_attribute()));
        value.is_some_and(|it| it == "1")
    }

    /// The name of the attribute with which a server offers to be the writer.
    pub fn synced_attribute(&self) -> String {
        format!("{}-synced", self.id)
    }

    /// The name of the attribute of a server that has the cluster's data, whether or not it can be the writer.
    pub fn readable_attribute(&self) -> String {
        format!("{}-readable", self.id)
    }

    /// What the serving servers contain, as far as they report it.
    pub fn contents<'c>(
        &self,
        state: &ClusterState,
        cluster: &'c Cluster,
    ) -> Vec<(&'c str, quorate_galera::contents::Contents)> {
        let serving = cluster
            .servers
            .iter()
            .filter(|it| cluster.has_quorum && it.is_serving());
        serving
            .filter_map(|it| {
                let node = state.nodes.get(it.name.as_str())?;
                let mut contents = sections::CONTENTS.of(&self.id).on(node)?;
                if let Some(found) = &node.database
                    && found.resource == self.id
                    && found.term == contents.term
                {
                    contents.samples.clone_from(&found.samples);
                    (contents.missing_definers).clone_from(&found.missing_definers);
                }
                (contents.term == it.record.term).then_some((it.name.as_str(), contents))
            })
            .collect()
    }

    /// The load that a running server has reported.
    pub fn load(&self, state: &ClusterState, node: &str) -> Option<Load> {
        sections::LOAD.of(&self.id).on(state.nodes.get(node))
    }

    /// The last transaction that a running server has reported.
    pub fn seqno(&self, state: &ClusterState, node: &str) -> Option<i64> {
        sections::SEQNO.of(&self.id).on(state.nodes.get(node))
    }

    /// A member, apart from what the configuration says about its node.
    pub fn member(&self, state: &ClusterState, name: &str) -> Member {
        let node = state.node(&name.into());
        let evidence = node
            .and_then(|node| node.certificate.as_ref())
            .map(|it| it.evidence);
        let host = match node.map(|node| node.presence) {
            _ if node.is_some_and(|it| it.has_revoked(&self.id)) => Host::Fenced,
            Some(Presence::Online) => Host::Online,
            Some(Presence::Fenced) if evidence.is_some_and(|it| it != Evidence::Device) => {
                Host::Fenced
            }
            Some(Presence::Fenced) => Host::Isolated,
            _ if node.is_some_and(|it| it.is_released_from(&self.id)) => Host::Fenced,
            _ => Host::Offline,
        };
        Member {
            name: name.to_owned(),
            record: sections::MEMBER.of(&self.id).on(node).unwrap_or_default(),
            host,
            downtime: self
                .downtime(state, name)
                .filter(|_| host != Host::Isolated),
            boot: state.boot(&name.into()).0,
            forced_in: node.and_then(|it| {
                it.permanent
                    .get(&self.accept_loss_attribute())?
                    .parse()
                    .ok()
            }),
            health: self.health(node).unwrap_or_default(),
            is_managed: true,
            is_standby: false,
        }
    }

    /// A node is a holder from before the start until after the stop, so every run leaves a trace that is compared here.
    fn downtime(&self, state: &ClusterState, name: &str) -> Option<Downtime> {
        let node = state.node(&name.into())?;
        let is_held = (state.holders_of(&self.id)).any(|(holder, _)| holder.0 == name);
        let operations = (node.resources.get(&self.id).into_iter())
            .flat_map(|record| record.operations.values());
        let last_call = operations.map(|operation| operation.call_id).max();
        (!is_held && !node.has_revoked(&self.id)).then(|| Downtime {
            last_entry: node.booted_at.max(node.ended_at).0,
            // After a cleanup, any operation on the node may have been this resource's.
            last_call: last_call.unwrap_or(node.next_call),
        })
    }

    fn health(&self, node: Option<&NodeStatus>) -> Option<Health> {
        let node = node.filter(|it| it.presence == Presence::Online)?;
        sections::HEALTH.of(&self.id).on(node)
    }

    /// The input of the decisions in `quorate_galera`.
    pub fn cluster(&self, state: &ClusterState, standing: &Standing, has_quorum: bool) -> Cluster {
        let marks = self
            .servers
            .iter()
            .filter_map(|name| Some((name, self.writer_mark(state, name)?)));
        let last = marks.max_by_key(|(_, mark)| mark.since);
        let member = |name: &String| Member {
            is_managed: is_managed_on(standing, &self.id, name),
            is_standby: standing.nodes.get(name).is_some_and(|it| it.is_standby),
            ..self.member(state, name)
        };
        let (writer, writer_resource) = (self.writer(state), self.writer_resource(state));
        let of_each_node = |section: Section<String>| {
            let online = (state.nodes.iter()).filter(|(_, it)| it.presence == Presence::Online);
            online.filter_map(move |(name, node)| Some((name.0.clone(), section.on(node)?)))
        };
        let closed_routes = of_each_node(sections::ROUTE.of(&self.id));
        Cluster {
            servers: self.servers.iter().map(member).collect(),
            arbitrator: self.arbitrator.as_ref().map(member),
            last_writer: last.map(|(name, mark)| LastWriter {
                name: name.clone(),
                stopped_at: mark.stopped_at,
            }),
            has_quorum,
            is_disabled: is_disabled(standing, &self.id),
            needs_writer: writer_resource.is_some_and(|id| !is_disabled(standing, id)),
            is_writer_managed: writer_resource.is_some_and(|id| {
                is_managed_on(standing, id, writer.as_deref().unwrap_or_default())
            }),
            closed_routes: closed_routes.filter(|_| writer.is_some()).collect(),
            inspections: of_each_node(sections::INSPECTION.of(&self.id)).collect(),
            writer,
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::base::ids::LogIndex;
    use quorate_core::state::{Holder, ResourceRecord};
    use quorate_fixtures::{cluster, op};

    use super::*;

    #[test]
    fn a_downtime_ends_with_any_run_of_the_member() {
        let roster = Roster::new("galera", "n1 n2", "w");
        let stopped_by_call = |call| {
            let (mut state, _) = cluster();
            let node = state.nodes.get_mut("w").unwrap();
            let record = ResourceRecord {
                operations: [("last".into(), op("stop", call, 0, 0).into())].into(),
                ..ResourceRecord::default()
            };
            node.resources.insert("galera".into(), record.into());
            node.next_call = call;
            state
        };
        let downtime_after = |change: &dyn Fn(&mut NodeStatus)| {
            let mut state = stopped_by_call(5);
            change(state.nodes.get_mut("w").unwrap());
            roster.member(&state, "w").downtime
        };
        let first = downtime_after(&|_| ());
        assert!(first.is_some());
        assert_eq!(downtime_after(&|node| node.next_call += 1), first);

        assert_ne!(roster.member(&stopped_by_call(7), "w").downtime, first);
        assert_ne!(downtime_after(&|node| node.ended_at = LogIndex(9)), first);
        assert_ne!(downtime_after(&|node| node.booted_at = LogIndex(9)), first);
        let after_cleanup = downtime_after(&|node| {
            node.resources.clear();
            node.next_call += 2;
        });
        assert_ne!(after_cleanup, first);

        let mut starting = stopped_by_call(5);
        let holders = starting.holders.entry("galera".into()).or_default();
        holders.insert("w".into(), Holder::default());
        assert_eq!(roster.member(&starting, "w").downtime, None);
    }
}
