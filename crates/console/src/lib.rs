//! The live displays of a cluster: the web page and the terminal view. Both show one overview and offer the same actions.
#![forbid(unsafe_code)]

// Its `eprint!` and `eprintln!` replace the standard ones.
#[cfg(not(test))]
#[macro_use]
extern crate quorate_client;

mod offers;
mod overview;
mod panels;
mod sampler;
pub mod top;
pub mod web;

use std::time::Duration;

use quorate_client::configure::SILENCE_MAX;
use quorate_client::connection::{self, Client};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_client::host::job;
use quorate_client::readings;
use quorate_core::api::admin::Request;
use quorate_core::state::ClusterState;
use quorate_status::history;

use overview::{Health, Overview, Resource};
use sampler::Sampler;

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// The latest operations of a resource or on a node, oldest first.
fn operations(state: &ClusterState, name: &str) -> Vec<history::Happening> {
    let mut names = quorate_core::state::view::leaves(&state.configuration, name);
    names.push(name.to_owned());
    history::about(history::operations(state), &names)
}

/// Calls `show` after each change, and every few seconds without one, until it returns false. A hung daemon is an error too.
fn follow(context: &Context, mut show: impl FnMut(Result<Overview>) -> bool) {
    let mut sampler = Sampler::default();
    let mut next = |client: &mut Client| -> Result<Overview> {
        let (state, local) = connection::decode(client.receive()?)?;
        let readings = sampler.readings(readings::sources(context, &state, &local.name));
        Ok(Overview::new(
            &state,
            &local,
            readings,
            job::is_possible(context),
        ))
    };
    loop {
        let opened = Client::connect(context).and_then(|mut client| {
            client.timeout(Some(SILENCE_MAX));
            client.send(&Request::Watch)?;
            let first = next(&mut client)?;
            Ok((client, first))
        });
        match opened {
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
