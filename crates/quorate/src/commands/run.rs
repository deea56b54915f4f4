//! `quorate run`: the daemon.

use std::time::{Duration, Instant};

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::host::facts;
use quorate_node::daemon::{self, DaemonOptions};

use super::directories::Directories;

/// A daemon that ended so soon will do so again.
const BRIEF: Duration = Duration::from_secs(5);
/// What it waits then: the service manager starts it again after a tenth of a second, and a full disk would fill the journal, too.
/// Short enough for a watchdog of three seconds, which nobody feeds meanwhile.
const PAUSE: Duration = Duration::from_secs(1);

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    directories: Directories,
}

/// Runs until it is told to stop.
pub fn run(args: Args, context: &Context) -> Result {
    quorate_node::log::begin().map_err(|e| {
        Error::new(
            ErrorCode::System,
            format!("cannot start the logging thread: {e}"),
            "",
        )
    })?;
    match serve(args) {
        Err(error) if !context.json => {
            quorate_node::log::last_words(&error.lines());
            Ok(error.exit)
        }
        ended => {
            quorate_node::log::finish();
            ended
        }
    }
}

fn serve(args: Args) -> Result {
    let program = std::env::current_exe().map_err(|e| {
        Error::new(
            ErrorCode::System,
            format!("cannot find the path of this executable: {e}"),
            "",
        )
    })?;
    let (device_events, used_devices) = std::sync::mpsc::channel();
    let options = DaemonOptions {
        device_events,
        paths: args.directories.paths(),
        supervisor: vec!["/proc/self/exe".into(), "agent-supervise".into()],
        tools: quorate_compat::list().map(str::to_owned).collect(),
        program,
    };
    let others = facts::other_managers_here();
    if !others.is_empty() {
        quorate_node::log::warn(&format!(
            "Another cluster manager is running or enabled on this host ({}). Both would start, \
             stop and fence on the same machines. Run `quorate check FILE` for the fix.",
            Vec::from_iter(others).join(" ")
        ));
    }
    quorate_operations::host::host_facts::keep_told(
        options.paths.socket(),
        options.paths.node_config(),
        used_devices,
    );
    quorate_operations::host::incidents::keep_closing(options.paths.socket());
    let begun = Instant::now();
    let ended = daemon::run(&options);
    let is_clean = ended.as_ref().is_ok_and(|ending| ending.is_clean);
    if !is_clean && begun.elapsed() < BRIEF {
        std::thread::sleep(PAUSE);
    }
    let ending = ended.map_err(|e| Error::new(ErrorCode::DaemonFailed, e.to_string(), ""))?;
    match ending.is_clean {
        true => Ok(Exit::Done),
        false => Err(Error::new(
            ErrorCode::DaemonFailed,
            format!("the daemon exited: {}", ending.reason),
            "this node's resources keep running; the service manager restarts the daemon",
        )),
    }
}
