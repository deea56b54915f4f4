//! `quorate leave`: take this node out of its cluster, and wipe what made it a member.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_client::configure::{Impact, confirm_effect};
use quorate_client::connection::{Client, who};
use quorate_client::context::{Context, SOCKET};
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::Request;
use quorate_core::base::ids::NodeName;
use quorate_node::boot;
use quorate_node::config::NodeConfig;

use super::directories::Directories;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only delete this host's membership data, without contacting the cluster. Use this if the
    /// daemon is stopped or the node was already removed.
    #[arg(long)]
    wipe: bool,
    #[command(flatten)]
    directories: Directories,
}

/// Leaves.
pub fn run(args: Args, context: &Context) -> Result {
    let paths = args.directories.paths();
    if !args.wipe {
        let config = NodeConfig::load(&paths)
            .map_err(|e| Error::new(ErrorCode::CannotLeave, e.to_string(), ""))?;
        let question = format!(
            "Node `{}` will leave cluster `{}`. Its daemon will be stopped and its state deleted.",
            config.name, config.cluster
        );
        let node = NodeName(config.name);
        confirm_effect(context, &question, |now| {
            Ok(Impact::removal_text(now, &node))
        })?;
        let mut client = Client::connect(context)?;
        client.timeout(Some(Duration::from_secs(config.drain_s + 30)));
        client.ask(&Request::remove(node, who()))?;
        stop(context, Duration::from_secs(config.drain_s + 30))?;
    } else if is_running(&context.socket) || is_running(&paths.socket()) {
        return Err(Error::new(
            ErrorCode::CannotLeave,
            "cannot wipe this host while its daemon is running",
            "run `systemctl disable --now quorate` first",
        ));
    } else {
        context.confirm(&format!(
            "This deletes the host's membership data: {} and the cluster state in {}.",
            paths.node_config().display(),
            paths.state.display()
        ))?;
    }
    for path in paths.of_member() {
        match std::fs::remove_file(&path) {
            Err(e) if e.kind() != std::io::ErrorKind::NotFound => {
                return Err(Error::new(
                    ErrorCode::Io,
                    format!("cannot remove {}: {e}", path.display()),
                    "",
                ));
            }
            _ => {}
        }
    }
    boot::forget(&paths).map_err(|e| {
        let help = "fix the problem and run `quorate leave --wipe` again before this host joins another cluster";
        Error::new(ErrorCode::Io, e.to_string(), help)
    })?;
    context.say("This host is no longer in a cluster.");
    Ok(Exit::Done)
}

/// A daemon answers there.
fn is_running(socket: &std::path::Path) -> bool {
    std::os::unix::net::UnixStream::connect(socket).is_ok()
}

/// Ends the daemon: a service manager would start one that ended by itself again.
fn stop(context: &Context, limit: Duration) -> Result<()> {
    let systemctl = |words: &[&str]| {
        let status = Command::new("systemctl")
            .args(words)
            .arg("quorate.service")
            .stderr(Stdio::null())
            .status();
        status.is_ok_and(|status| status.success())
    };
    if context.socket == Path::new(SOCKET) && systemctl(&["is-active", "--quiet"]) {
        if systemctl(&["disable", "--now"]) {
            return Ok(());
        }
        return Err(Error::new(
            ErrorCode::CannotLeave,
            "the node has left the cluster, but its daemon could not be stopped",
            "run `systemctl disable --now quorate`, then `quorate leave --wipe`",
        ));
    }
    match Client::connect(context)?.ask(&Request::Shutdown) {
        Err(error) if error.exit != Exit::NoDaemon => Err(error),
        // A daemon with nothing to drain can exit before its answer is sent.
        _ => wait_for_end(context, limit),
    }
}

fn wait_for_end(context: &Context, limit: Duration) -> Result<()> {
    let begun = std::time::Instant::now();
    while begun.elapsed() < limit {
        if !is_running(&context.socket) {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    Err(Error::new(
        ErrorCode::CannotLeave,
        "timed out waiting for the daemon to exit",
        "run `systemctl stop quorate`, then `quorate leave --wipe`",
    ))
}

#[cfg(test)]
mod tests {
    use quorate_agents::journal::{self, RunDirectory};
    use quorate_core::api::event::AgentCall;

    use super::*;

    #[test]
    fn nothing_of_this_boot_is_left_for_the_next_cluster() {
        let root = tempfile::tempdir().unwrap();
        let directories = Directories {
            config: root.path().join("etc"),
            state: root.path().join("var"),
            runtime: root.path().join("run"),
        };
        let paths = directories.paths();
        journal::prepare(&paths.runs()).unwrap();
        std::fs::create_dir(paths.memory()).unwrap();
        RunDirectory::begin(&paths.runs(), "1", &AgentCall::default()).unwrap();
        let context = Context {
            json: false,
            socket: paths.socket(),
            yes: true,
            remote: None,
        };
        let args = Args {
            wipe: true,
            directories,
        };
        run(args, &context).unwrap();
        assert!(!paths.runs().exists() && !paths.memory().exists());
    }
}
