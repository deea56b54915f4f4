//! What the web page and the terminal view share: the live overview, and the actions with their previews.

mod action;
mod overview;

use std::time::Duration;

use quorate_core::api::admin::Request;
use quorate_core::state::ClusterState;

pub use action::{Action, Preview};
pub use overview::{Health, Overview, Resource};

use crate::cli::context::Context;
use crate::cli::error::{Error, ErrorCode, Result};
use crate::client::Client;
use crate::configure::Current;
use crate::view::{self, history};

/// After this long without a change, the daemon is asked again. It must answer within the same time.
const SILENCE_MAX: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The cluster's state, or an error if the daemon does not answer in time.
pub fn fetch(context: &Context) -> Result<Current> {
    let mut client = Client::connect(context)?;
    client.timeout(Some(SILENCE_MAX));
    let (state, local) = view::decode(client.ask(&Request::State)?)?;
    Current::of(state, local)
}

/// The latest operations of a resource or on a node, oldest first.
pub fn operations(state: &ClusterState, name: &str) -> Vec<history::Happening> {
    let mut names = quorate_core::state::view::leaves(&state.configuration, name);
    names.push(name.to_owned());
    history::about(history::operations(state), &names)
}

/// Calls `show` after each change, and every few seconds without one, until it returns false. A hung daemon is an error too.
pub fn follow(context: &Context, mut show: impl FnMut(Result<Overview>) -> bool) {
    let next = |client: &mut Client| -> Result<Overview> {
        let (state, local) = view::decode(client.receive()?)?;
        Ok(Overview::new(&state, &local))
    };
    let open = || -> Result<(Client, Overview)> {
        let mut client = Client::connect(context)?;
        client.timeout(Some(SILENCE_MAX));
        client.send(&Request::Watch)?;
        let first = next(&mut client)?;
        Ok((client, first))
    };
    loop {
        match open() {
            Ok((mut client, first)) => {
                let later = std::iter::from_fn(|| next(&mut client).ok());
                if !std::iter::once(first)
                    .chain(later)
                    .all(|overview| show(Ok(overview)))
                {
                    return;
                }
            }
            Err(Error { reason, exit, .. }) => {
                let help = "check `systemctl status quorate` on this node, or use another node";
                if !show(Err(
                    Error::new(ErrorCode::DaemonUnreachable, reason, help).exit(exit)
                )) {
                    return;
                }
                std::thread::sleep(RETRY_AFTER);
            }
        }
    }
}
