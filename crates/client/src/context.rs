//! How a command runs: which daemon it asks, whether it prompts, and how it prints.

use std::io::IsTerminal;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::Arc;

use crate::error::{Error, ErrorCode, Exit};

/// Where the daemon of the shipped unit listens.
pub const SOCKET: &str = "/run/quorate/socket";

/// How a verb runs.
#[derive(Debug, Clone)]
pub struct Context {
    /// Print JSON.
    pub json: bool,
    /// Socket of the local daemon.
    pub socket: PathBuf,
    /// Do not ask.
    pub yes: bool,
    /// The way to a daemon elsewhere, in the place of the socket.
    pub remote: Option<Remote>,
}

/// How a daemon on another host is reached.
#[derive(Debug, Clone)]
pub enum Remote {
    /// At its port.
    Network {
        /// Its host, and optionally its port.
        address: String,
        /// The file that says who asks.
        credentials: PathBuf,
    },
    /// Through the remote shell of a site.
    Site(Arc<dyn Relay>),
}

/// The remote shell of a site.
pub trait Relay: std::fmt::Debug + Send + Sync {
    /// A connection to the socket of one of its daemons.
    fn connect(&self) -> Result<UnixStream, Error>;
    /// The local command that runs `command` as root on a node.
    fn words(&self, node: &str, command: &[&str]) -> Vec<String>;
    /// The options with which another process of this program reaches the same site.
    fn options(&self) -> Vec<String>;
}

impl Context {
    /// Asks the operator; `--yes` answers for him, and without a terminal there is nobody to ask.
    pub fn confirm(&self, what: &str) -> Result<(), Error> {
        if self.yes {
            return Ok(());
        }
        let refused = |why: &str| {
            Error::new(
                ErrorCode::NotConfirmed,
                format!("not confirmed: {why}"),
                "answer `yes`, or pass --yes",
            )
            .exit(Exit::NotConfirmed)
        };
        if !std::io::stdin().is_terminal() {
            eprintln!("{what}");
            return Err(refused("standard input is not a terminal"));
        }
        eprint!("{what}\nContinue? (yes/no) ");
        let mut answer = String::new();
        std::io::stdin()
            .read_line(&mut answer)
            .map_err(|e| refused(&e.to_string()))?;
        match answer.trim() {
            "yes" | "y" => Ok(()),
            _ => Err(refused("nothing was done")),
        }
    }

    /// Tells what was done.
    pub fn say(&self, what: &str) {
        crate::output::done(what);
        if self.json {
            println!("{}", serde_json::json!({ "done": what }));
        } else {
            println!("{what}");
        }
    }

    /// A remark beside the result.
    pub fn note(&self, what: &str) {
        if !self.json {
            println!("{what}");
        }
    }

    /// For the compatibility tools, which have no global options: everything from the environment.
    pub fn of_tool() -> Self {
        let socket =
            std::env::var_os("QUORATE_SOCKET").map_or_else(|| PathBuf::from(SOCKET), PathBuf::from);
        Self {
            json: false,
            socket,
            yes: false,
            remote: None,
        }
    }
}
