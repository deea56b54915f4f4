//! Options that every verb has.

use std::io::IsTerminal;
use std::path::PathBuf;

use crate::cli::error::{Error, ErrorCode, Exit};

/// Where the daemon of the shipped unit listens.
pub const SOCKET: &str = "/run/quorate/socket";

/// Global options.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub struct Global {
    /// Print JSON.
    #[arg(long, global = true)]
    pub json: bool,
    /// Path of the local daemon's socket.
    #[arg(
        long,
        global = true,
        env = "QUORATE_SOCKET",
        hide_env_values = true,
        default_value = SOCKET,
        value_name = "FILE"
    )]
    pub socket: PathBuf,
    /// Do not prompt for confirmation.
    #[arg(long, short = 'y', global = true)]
    pub yes: bool,
    /// Connect to a node over the network, as HOST or HOST:PORT (the default port is 5407).
    #[arg(
        long,
        global = true,
        env = "QUORATE_REMOTE",
        hide_env_values = true,
        value_name = "ADDRESS",
        requires = "credentials"
    )]
    pub remote: Option<String>,
    /// Credentials for --remote, as created by `quorate client add`.
    #[arg(
        long,
        global = true,
        env = "QUORATE_CREDENTIALS",
        hide_env_values = true,
        value_name = "FILE"
    )]
    pub credentials: Option<PathBuf>,
}

/// How a verb runs.
#[derive(Debug, Clone)]
pub struct Context {
    /// Print JSON.
    pub json: bool,
    /// Socket of the local daemon.
    pub socket: PathBuf,
    /// Do not ask.
    pub yes: bool,
    /// A node elsewhere, and the file that says who asks it.
    pub remote: Option<(String, PathBuf)>,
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
        crate::cli::output::done(what);
        if self.json {
            println!("{}", serde_json::json!({ "done": what }));
        } else {
            println!("{what}");
        }
    }

    /// From the global options.
    pub fn new(global: Global) -> Self {
        Self {
            json: global.json,
            socket: global.socket,
            yes: global.yes,
            remote: global.remote.zip(global.credentials),
        }
    }

    /// A remark beside the result.
    pub fn note(&self, what: &str) {
        if !self.json {
            println!("{what}");
        }
    }

    /// For the compatibility tools, which have no global options: everything from the environment.
    #[allow(dead_code, reason = "for the tools")]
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
