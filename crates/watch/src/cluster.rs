//! The local daemon: its latest state, and requests with a time limit.

use std::sync::Arc;
use std::time::Duration;

use quorate_client::connection::{self, Client};
use quorate_client::error::Result;
use quorate_core::api::admin::{LocalView, Request};
use quorate_core::api::service::Record;
use quorate_core::base::ids::NodeName;
use quorate_core::state::{ClusterState, NodeStatus};
use quorate_node::clock;
use quorate_probe::settings::{ADDRESS_TICKET, Settings};
use quorate_status::activity::{self, Role};
use quorate_status::events::Event;
use quorate_status::services::Reports;

use crate::board::Board;

const LIMIT: Duration = Duration::from_secs(2);

#[derive(Clone)]
pub struct View {
    pub state: ClusterState,
    pub local: LocalView,
}

impl View {
    pub fn name(&self) -> NodeName {
        self.local.name.as_str().into()
    }

    pub fn own(&self) -> Option<&NodeStatus> {
        self.state.nodes.get(self.local.name.as_str())
    }

    /// The reports that count now. The view itself may be old.
    pub fn reports(&self) -> Reports<'_> {
        Reports::at(&self.state, &self.local, clock::wall_ms())
    }

    /// The Galera cluster with this resource.
    pub fn galera(&self, resource: &str) -> Option<quorate_galera::Cluster> {
        let roster = quorate_status::galera::roster::Roster::named(&self.state, resource)?;
        Some(quorate_client::switchover::cluster_of(
            &roster,
            &self.state,
            &self.local,
        ))
    }

    /// Whether this host's database server takes the writes. Without Galera, it does whenever it runs.
    pub fn is_writer(&self, resource: &str) -> bool {
        match quorate_status::galera::roster::Roster::named(&self.state, resource) {
            Some(roster) => {
                roster
                    .writer_resource(&self.state)
                    .map(quorate_ocf::writer_role)
                    == Some(quorate_galera::Role::Writer)
            }
            None => self.started_wall_ms(resource).is_some(),
        }
    }

    pub fn is_configured(&self, resource: &str) -> bool {
        self.state
            .configuration
            .primitives()
            .any(|it| it.id == resource)
    }

    /// When a resource was started on this host. `None` while it starts or stops, or does not run.
    pub fn started_wall_ms(&self, resource: &str) -> Option<i64> {
        let record = self.own()?.resources.get(resource)?;
        let activity = activity::of(record, false);
        let stop = format!("{resource}_stop_0 on {}", self.local.name);
        let is_stopping = self
            .local
            .transition
            .iter()
            .any(|it| it.running.contains(&stop));
        let single = record
            .operations
            .values()
            .filter(|it| it.interval_ms == 0 && it.operation != "notify");
        let at_ms = single.map(|it| it.changed_wall_ms).max();
        at_ms.filter(|_| {
            activity.role != Role::Stopped && activity.pending.is_none() && !is_stopping
        })
    }
}

/// Whether the site shares its address with a second site, and is not the one that holds it.
pub fn is_address_elsewhere(settings: &Settings, state: &ClusterState) -> bool {
    settings
        .address
        .as_ref()
        .is_some_and(|address| address.is_shared)
        && !state
            .tickets
            .get(ADDRESS_TICKET)
            .is_some_and(|ticket| ticket.granted)
}

/// Keeps the board's view current. While the daemon is away, the last view stays, without quorum.
pub fn follow(board: &Board) {
    let receive = || -> Result<()> {
        let mut client = Client::connect(&board.context)?;
        client.send(&Request::Watch)?;
        loop {
            let (state, local) = connection::decode(client.receive()?)?;
            let services = board.settings.services.iter();
            let resources = services.map(|it| (it.name.as_str(), it.resource.as_str()));
            board.notes().replace_view(View { state, local }, resources);
        }
    };
    while receive().is_err() {
        if let Some(view) = &mut board.notes().view {
            Arc::make_mut(view).local.has_quorum = false;
        }
        std::thread::sleep(Duration::from_millis(500));
    }
}

pub fn ask(board: &Board, request: &Request) -> std::result::Result<(), String> {
    let ask = || {
        let mut client = Client::connect(&board.context)?;
        client.timeout(Some(LIMIT));
        client.send(request)?;
        client.receive()
    };
    ask().map(drop).map_err(|error| error.reason)
}

/// Stores a record, if the cluster can be reached and its protocol version has such records.
pub fn record(board: &Board, view: &View, record: Record) {
    if view.state.level >= record.level() {
        let _ = ask(board, &Request::record(view.name(), record));
    }
}

/// Writes to the log, and to the history if the cluster can be reached.
pub fn announce(board: &Board, event: Event, text: impl Fn(&str) -> String) {
    eprintln!("{}: {}", event.code(), text("this host"));
    if let Some(view) = board.view() {
        let event = Record::Event {
            code: event.code().to_owned(),
            text: text(&view.local.name),
        };
        record(board, &view, event);
    }
}
