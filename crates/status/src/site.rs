//! What a site's services report about themselves on one host: HAProxy's back ends and RabbitMQ's alarms.
//!
//! These figures are not in the replicated state. This module says where to read them and parses the answers; the client does the I/O.

use quorate_core::api::service::ConditionKind;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, services};
use quorate_model::cib::Primitive;
use quorate_model::services::statistics;

use crate::galera::roster::{parameter, primitives};
use crate::resources::is_instance;

/// The default of `galera-route`'s parameter `socket`.
const HAPROXY_SOCKET: &str = "/run/haproxy/admin.sock";

/// How the names of a site's sections end that only pass requests on to another.
const RELAYS: [&str; 2] = ["-decrypt", "-from-peers"];

/// What can be read on a node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Sources {
    /// The runtime socket of its HAProxy.
    pub haproxy: Option<String>,
    /// It runs a broker.
    pub has_broker: bool,
    /// The brokers' alarms, if `quorate watch` reports them. The broker is then not asked.
    pub alarms: Option<Vec<Alarm>>,
}

/// The answers. `None` where the service does not run on this host; an error says why it could not be read.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Readings {
    /// The servers of every HAProxy section.
    pub back_ends: Option<Result<Vec<BackEnd>, String>>,
    /// The alarms of all brokers.
    pub alarms: Option<Result<Vec<Alarm>, String>>,
}

/// A server in one section of HAProxy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackEnd {
    /// The section: `keystone`, `galera`.
    pub service: String,
    /// The server's name.
    pub server: String,
    /// Whether it gets clients.
    pub state: BackEndState,
    /// Its open sessions.
    pub sessions: u64,
    /// The result of its last health check.
    pub check: String,
}

named! {
    /// Whether HAProxy sends clients to a server.
    pub enum BackEndState {
        /// It does.
        Up = "up",
        /// The server fails its health check.
        Down = "down",
        /// The server gets no new sessions.
        Draining = "draining",
        /// The server is disabled, as is every Galera server but the writer.
        Disabled = "disabled",
    }
}

/// A resource alarm. While one is set, every broker blocks its publishers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alarm {
    /// The host of the broker.
    pub node: String,
    /// `memory` or `disk`.
    pub kind: String,
}

/// Where a node's services listen, as it is written before a port: its entry in the option `service-addresses`, or else its name.
pub fn service_host(state: &ClusterState, node: &str) -> String {
    state
        .service_address(node)
        .unwrap_or_else(|| node.to_owned())
}

/// The resources that run RabbitMQ.
pub fn brokers(state: &ClusterState) -> impl Iterator<Item = &Primitive> {
    state.configuration.primitives().filter(|it| {
        let agent = it.agent.as_deref().unwrap_or_default();
        agent.starts_with("rabbitmq-server") || agent == "rabbitmq-cluster"
    })
}

/// The resources that control an HAProxy.
pub fn routes(state: &ClusterState) -> Vec<&Primitive> {
    primitives(state, "galera-route")
}

impl Sources {
    /// What runs on this node.
    pub fn on(state: &ClusterState, node: &str) -> Self {
        let node = NodeName::from(node);
        let held = Vec::from_iter(state.held_by(&node));
        let runs = |it: &Primitive| held.iter().any(|id| is_instance(id, &it.id));
        // The route stops while there is no writer, and HAProxy does not.
        let mut all = state.configuration.primitives();
        let has_haproxy = all.any(|it| it.agent.as_deref() == Some("haproxy") && runs(it));
        let route = routes(state).into_iter().find(|it| has_haproxy || runs(it));
        let socket = route
            .map(|it| parameter(it, "socket"))
            .filter(|it| !it.is_empty());
        Self {
            haproxy: (has_haproxy || route.is_some())
                .then(|| socket.unwrap_or(HAPROXY_SOCKET).to_owned()),
            has_broker: brokers(state).any(runs),
            alarms: reported_alarms(state, &node),
        }
    }
}

/// Parses HAProxy's answer to `show stat`.
pub fn back_ends(answer: &str) -> Result<Vec<BackEnd>, String> {
    let mut rows = statistics::rows(answer).ok_or_else(|| unexpected(answer))?;
    rows.retain(|it| it.is_server() && !RELAYS.iter().any(|end| it.section.ends_with(end)));
    let back_end = |row: statistics::Row| BackEnd {
        service: row.section,
        server: row.name,
        state: match row.state.as_str() {
            "DOWN" => BackEndState::Down,
            "DRAIN" | "NOLB" => BackEndState::Draining,
            "MAINT" => BackEndState::Disabled,
            _ => BackEndState::Up,
        },
        sessions: row.sessions,
        check: row.check,
    };
    Ok(rows.into_iter().map(back_end).collect())
}

/// The alarms in the hosts' reports. `None` if this node sends no reports.
fn reported_alarms(state: &ClusterState, node: &NodeName) -> Option<Vec<Alarm>> {
    let reports = services::current(state, state.node(node)?.last_report()?.wall_ms);
    let alarms = reports.flat_map(|(node, it)| {
        let alarms = it
            .report
            .conditions
            .iter()
            .filter(|it| it.kind == ConditionKind::BrokerAlarm);
        alarms.map(|it| Alarm {
            node: node.0.clone(),
            kind: it.subject.clone(),
        })
    });
    Some(alarms.collect())
}

fn unexpected(answer: &str) -> String {
    format!(
        "unexpected answer `{}`",
        String::from_iter(answer.trim().chars().take(80))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn back_ends_are_read_by_the_names_of_the_columns() {
        let answer = "# pxname,svname,scur,status,check_desc\napi,FRONTEND,3,OPEN,\napi,c1,3,UP 1/2,ok\napi,c2,0,DOWN,refused\n\
                      api-from-peers,c1,0,UP,\ndb,c1,0,MAINT,\napi,BACKEND,3,UP,\n\n";
        let found = Vec::from_iter(
            back_ends(answer)
                .unwrap()
                .into_iter()
                .map(|it| (it.state, it.sessions)),
        );
        assert_eq!(
            found,
            [
                (BackEndState::Up, 3),
                (BackEndState::Down, 0),
                (BackEndState::Disabled, 0)
            ]
        );
        assert!(back_ends("Permission denied\n").is_err());
    }
}
