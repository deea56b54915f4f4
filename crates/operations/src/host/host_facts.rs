//! The daemon's host tells the cluster what `check` on another node wants to know: numbers of accounts, units that init
//! starts, agents and programs; and how long its database needs to miss another that died. It does so through the daemon's own socket, as any client, whenever it changed.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

use quorate_client::connection::Client;
use quorate_client::context::Context;
use quorate_client::host::facts;
use quorate_core::api::admin::{Access, Lifetime, Request, Response};
use quorate_core::base::ids::NodeName;
use quorate_core::state::facts::{HOST_FACTS, MISSED_AFTER_MS};
use quorate_model::services;
use quorate_node::daemon::DeviceEvent;

use crate::host::fence_reports::Reporter;
use crate::host::option_files;

/// Between two looks at the host.
const LOOK: Duration = Duration::from_secs(60);
/// After a look that could not be told: no daemon yet, no quorum.
const RETRY: Duration = Duration::from_secs(2);
/// Longest text; a host with more agents than that tells nothing.
const BYTES_MAX: usize = 64 << 10;

/// Keeps the cluster informed until the daemon drops its end of `devices`.
pub fn keep_told(socket: PathBuf, settings: PathBuf, devices: Receiver<DeviceEvent>) {
    let context = Context {
        json: false,
        socket,
        yes: true,
        remote: None,
    };
    let tell_all = move || {
        let mut reporter = Reporter::new(settings);
        let mut started = Vec::new();
        loop {
            let enabled = enabled_at();
            let pause = if tell(&context, &mut reporter, &std::mem::take(&mut started)).is_some() {
                LOOK
            } else {
                RETRY
            };
            let mut waits = (0..pause.as_secs())
                .take_while(|_| enabled_at() == enabled)
                .map(|_| devices.recv_timeout(Duration::from_secs(1)));
            let event = waits
                .find(|it| !matches!(it, Err(RecvTimeoutError::Timeout)))
                .unwrap_or(Err(RecvTimeoutError::Timeout));
            if matches!(event, Err(RecvTimeoutError::Disconnected)) {
                return;
            }
            for event in event.into_iter().chain(devices.try_iter()) {
                if let DeviceEvent::Started(id) = event {
                    started.push(id);
                }
            }
        }
    };
    // Without it `check` knows less. Fencing stays safe: the node that runs an agent checks its metadata again.
    let _ = std::thread::Builder::new()
        .name("host-facts".into())
        .spawn(tell_all);
}

/// When a unit was last enabled or disabled. `apply` on another node refuses a unit that is still reported as enabled.
fn enabled_at() -> Option<std::time::SystemTime> {
    std::fs::metadata("/etc/systemd/system/multi-user.target.wants")
        .ok()?
        .modified()
        .ok()
}

/// Tells what the cluster does not know yet; nothing where it could not.
fn tell(context: &Context, reporter: &mut Reporter, started: &[String]) -> Option<()> {
    let host = facts::of_this_host();
    let text = facts::to_json(&host).to_string();
    let mut client = Client::connect(context).ok()?;
    client.timeout(Some(Duration::from_secs(30)));
    let Ok(Response::State { state, local }) = client.ask(&Request::State) else {
        return None;
    };
    let state = quorate_core::state::ClusterState::decode(&state).ok()?;
    let node = NodeName(local.name);
    let first = services::galera_option_file(&state.configuration);
    let files = option_files::read(Path::new("/"), first).into_iter();
    let files: Vec<String> = files.map(|(_, text)| text).collect();
    let missed_after_ms = services::suspect_timeout_in_files_ms(&files);
    let words = [
        (
            HOST_FACTS,
            Some(text).filter(|text| text.len() <= BYTES_MAX),
        ),
        (MISSED_AFTER_MS, missed_after_ms.map(|ms| ms.to_string())),
    ];
    let known = state.nodes.get(&node).map(|status| &status.transient);
    let words = words.into_iter().filter(|(_, word)| word.is_some());
    let words = words.map(|(name, word)| (name.to_owned(), word));
    reporter.log_gap(&state, &node);
    let reports = reporter.changes(&state, &node, started);
    for (name, word) in reports.into_iter().chain(words) {
        if known.and_then(|known| known.get(&name)) == word.as_ref() {
            continue;
        }
        let request = Request::Attribute {
            who: format!("quorate@{node}"),
            node: node.clone(),
            name,
            access: word.map_or(Access::Delete, Access::Set),
            lifetime: Lifetime::Reboot,
        };
        client.ask(&request).ok()?;
    }
    Some(())
}
