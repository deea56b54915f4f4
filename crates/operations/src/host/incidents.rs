//! While this node leads, its daemon stores each incident that is over.

use std::time::Duration;

use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::Result;
use quorate_core::api::admin::{Request, Response};
use quorate_core::api::service::Record;
use quorate_core::base::ids::{LogIndex, Term};
use quorate_core::base::level::Level;
use quorate_status::incidents;

const EVERY: Duration = Duration::from_secs(15);

/// Runs for as long as the process does.
pub fn keep_closing(socket: std::path::PathBuf) {
    let context = Context {
        json: false,
        socket,
        yes: true,
        remote: None,
    };
    let work = move || {
        let mut settled = None;
        loop {
            std::thread::sleep(EVERY);
            // Until an attempt succeeds, the incidents stay open.
            let _ = close(&context, &mut settled);
        }
    };
    let _ = std::thread::Builder::new()
        .name("incidents".into())
        .spawn(work);
}

/// `settled` is the end of the log at which no incident was open.
fn close(context: &Context, settled: &mut Option<(Term, LogIndex)>) -> Result<()> {
    let mut client = Client::connect(context)?;
    client.timeout(Some(EVERY));
    let response = client.ask(&Request::State)?;
    let Response::State { local, .. } = &response else {
        return Ok(());
    };
    let leader = local.leader.clone().filter(|it| it.0 == local.name);
    let Some(node) = leader.filter(|_| *settled != Some(local.last_entry)) else {
        return Ok(());
    };
    let (state, local) = connection::decode(response)?;
    let mut open = incidents::all(&state);
    open.retain(|it| !it.is_closed && state.level >= Level::THIRD);
    *settled = (open.is_empty() && state.applied == local.last_entry.1).then_some(local.last_entry);
    for closed in open.into_iter().filter_map(|it| it.close(local.wall_ms)) {
        client.send(&Request::record(node.clone(), Record::Incident(closed)))?;
        // One that is refused must not hold up the others.
        let _ = client.receive();
    }
    Ok(())
}
