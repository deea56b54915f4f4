//! What each fault would do to a site's services, and what a client of its database would notice.

use quorate_model::ENTRANCE_RESOURCE;
use quorate_scheduler::event::{Event, apply};
use quorate_scheduler::faults::{Depth, Fault, Matrix, Outcome, Survival, matrix_with_progress};
use serde_json::{Value, json};

use crate::galera::roster::Roster;
use crate::inputs::Inputs;

const ADDRESS: &str = "address";
/// How long a role takes to move once its loss is known.
const MOVE_MS: u64 = 500;
/// How long the probes take to notice a process that hangs.
const HANG_MS: u64 = 10_000;

/// What a client of the database notices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Notice {
    /// No error.
    Nothing,
    /// The connections through one entrance end.
    SomeReconnect,
    /// All open connections end, and new ones work after about this time.
    Reconnect {
        /// An estimate from the detection time.
        after_ms: u64,
    },
    /// The same, but the only server that can write must start again first.
    Restart,
    /// It is not served until an operator acts.
    NotServed,
}

impl Notice {
    fn code(self) -> &'static str {
        match self {
            Self::Nothing => "nothing",
            Self::SomeReconnect => "some-reconnect",
            Self::Reconnect { .. } => "reconnect",
            Self::Restart => "restart",
            Self::NotServed => "not-served",
        }
    }

    fn words(self) -> String {
        match self {
            Self::Nothing => "no error".to_owned(),
            Self::SomeReconnect => "connections through that entrance end".to_owned(),
            Self::Reconnect { after_ms } => format!(
                "connections end; new ones work after about {}",
                crate::duration::brief(after_ms)
            ),
            Self::Restart => "not served until the server has restarted".to_owned(),
            Self::NotServed => "NOT SERVED".to_owned(),
        }
    }
}

/// The outcomes of all faults.
#[derive(Debug)]
pub struct Forecast {
    /// For each resource.
    pub matrix: Matrix,
    /// For each of its single faults. It is empty without a Galera writer.
    pub clients: Vec<Notice>,
}

/// Where the database's parts run before a fault.
struct Places<'a> {
    galera: &'a str,
    writer_resource: &'a str,
    writer: &'a str,
    address: Option<&'a str>,
    entrances: &'a [String],
    has_other_server: bool,
    detection_ms: u64,
}

impl Places<'_> {
    fn notice(&self, outcome: &Outcome) -> Notice {
        let of = |name: &str| {
            outcome
                .services
                .iter()
                .find(|service| service.service.trim_start_matches("cl-") == name)
        };
        let is_lost = |name: &str| {
            of(name).is_none_or(|service| {
                matches!(service.survival, Survival::Lost | Survival::NotRunning)
            })
        };
        if is_lost(self.writer_resource) || is_lost(ADDRESS) && is_lost(ENTRANCE_RESOURCE) {
            return Notice::NotServed;
        }
        // The route stops with its host's HAProxy, and the writer's own route then closes all sessions.
        let carries_clients = |resource: &str| {
            resource == "haproxy" || resource.ends_with("-route") || resource == ENTRANCE_RESOURCE
        };
        let on = |node: &str, after_ms| match node {
            _ if node == self.writer || Some(node) == self.address => {
                Notice::Reconnect { after_ms }
            }
            _ if self.entrances.iter().any(|entrance| entrance == node) => Notice::SomeReconnect,
            _ => Notice::Nothing,
        };
        match &outcome.faults[..] {
            [Fault::Node(node) | Fault::Power(node) | Fault::ServiceLink(node)] => {
                on(node, self.detection_ms + MOVE_MS)
            }
            [Fault::Link { node, .. }]
                if of(self.galera).is_some_and(|service| !service.nodes.contains(node)) =>
            {
                on(node, self.detection_ms + MOVE_MS)
            }
            [Fault::Resource { resource, node }]
                if node == self.writer && resource == self.galera && !self.has_other_server =>
            {
                Notice::Restart
            }
            [Fault::Resource { resource, node }]
                if node == self.writer
                    && [self.galera, self.writer_resource].contains(&resource.as_str()) =>
            {
                on(node, MOVE_MS)
            }
            [Fault::Resource { resource, node }]
                if carries_clients(resource) || resource == ADDRESS =>
            {
                on(node, MOVE_MS)
            }
            [Fault::Hang { resource, node, .. }] if carries_clients(resource) => on(node, HANG_MS),
            _ => Notice::Nothing,
        }
    }
}

impl Forecast {
    /// Before each case, `progress` gets the number of cases that are done and of all.
    pub fn new(inputs: &Inputs, depth: Depth, progress: &mut dyn FnMut(usize, usize)) -> Self {
        let configured = quorate_core::state::ClusterState {
            configuration: inputs.cib.configuration.clone(),
            ..Default::default()
        };
        let (state, mut cib) = (
            inputs.live.as_ref().map_or(&configured, |(state, _)| state),
            inputs.cib.clone(),
        );
        let roster = Roster::all(state).into_iter().next();
        let serving = roster.iter().flat_map(|roster| {
            roster.servers.iter().filter(move |name| {
                inputs.live.is_none() || roster.member(state, name).is_serving()
            })
        });
        // A server that is busy, as with a backup, leaves the role to others. It takes it when there is no other.
        for (node, roster) in serving
            .clone()
            .filter_map(|node| Some((node, roster.as_ref()?)))
            .filter(|_| inputs.live.is_some())
        {
            let _ = apply(
                &mut cib,
                &Event::Attribute {
                    node: node.clone(),
                    name: roster.synced_attribute(),
                    value: "1".to_owned(),
                },
                inputs.options.now,
            );
        }
        let matrix =
            matrix_with_progress(&cib, &inputs.options, &inputs.surroundings, depth, progress);
        let nodes = |name: &str| {
            matrix
                .before
                .iter()
                .find(|(service, _)| service.trim_start_matches("cl-") == name)
                .map_or(&[][..], |(_, nodes)| nodes)
        };
        let places = roster.as_ref().and_then(|roster| {
            let writer_resource = roster.writer_resource(state)?;
            Some(Places {
                galera: &roster.id,
                writer_resource,
                writer: nodes(writer_resource).first()?,
                address: nodes(ADDRESS).first().map(String::as_str),
                entrances: nodes(ENTRANCE_RESOURCE),
                has_other_server: serving.count() > 1,
                detection_ms: inputs.detection_ms,
            })
        });
        let places =
            places.filter(|places| places.address.is_some() || !places.entrances.is_empty());
        let clients = places.map_or_else(Vec::new, |places| {
            matrix
                .single
                .iter()
                .map(|outcome| places.notice(outcome))
                .collect()
        });
        Self { matrix, clients }
    }

    /// The clients' part first, and then each resource's.
    pub fn text(&self) -> String {
        let mut noticed = Vec::from_iter(
            self.matrix
                .single
                .iter()
                .zip(&self.clients)
                .filter(|(_, notice)| **notice != Notice::Nothing)
                .map(|(outcome, notice)| (outcome.faults[0].to_string(), *notice)),
        );
        noticed.sort_by_key(|(_, notice)| std::cmp::Reverse(*notice));
        let width = noticed
            .iter()
            .map(|(fault, _)| fault.len())
            .max()
            .unwrap_or(0);
        let lines = String::from_iter(
            noticed
                .iter()
                .map(|(fault, notice)| format!("  {fault:width$}  {}\n", notice.words())),
        );
        let others = self.clients.len() - noticed.len();
        let clients = (!self.clients.is_empty()).then(|| format!("What a client of the database notices:\n{lines}  The other {others} faults cause no error. After the loss of a host, commits pause until it is noticed.\n\n"));
        clients.unwrap_or_default() + &crate::matrix::text(&self.matrix)
    }

    /// Each single fault has `clients` beside its resources.
    pub fn json(&self) -> Value {
        let mut all = crate::matrix::json(&self.matrix);
        for (index, notice) in self.clients.iter().enumerate() {
            let after_ms = if let Notice::Reconnect { after_ms } = notice {
                Some(after_ms)
            } else {
                None
            };
            all["single"][index]["clients"] =
                json!({"notice": notice.code(), "text": notice.words(), "after_ms": after_ms});
        }
        all
    }
}
