//! What every tool has: the daemon it asks, what it says, and with which code it ends.

use std::process::ExitCode;

use quorate_client::connection::{self, Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, Exit};
use quorate_client::host::host_name;
use quorate_core::api::admin::{Access, LocalView, OnErrors, Request, Response};
use quorate_core::state::ClusterState;
use quorate_core::state::document::as_crm;
use quorate_model::crm::{self, Document};

/// `CRM_EX_ERROR`.
pub const FAILED: u8 = 1;
/// `CRM_EX_USAGE`.
pub const USAGE: u8 = 64;
/// `CRM_EX_DISCONNECT`: no cluster to ask.
pub const DISCONNECTED: u8 = 102;
/// `CRM_EX_NOSUCH`.
pub const NO_SUCH: u8 = 105;

/// How often a change is made anew because somebody else was faster: agents of all nodes begin at once.
pub const TRIES_MAX: usize = 100;

/// Whom the tools ask.
pub trait Cluster {
    /// The state and this node's view.
    fn state(&mut self) -> Result<(ClusterState, LocalView), Error>;
    /// One request.
    fn ask(&mut self, request: &Request) -> Result<Response, Error>;
}

/// The daemon of this host.
pub struct Daemon(Context);

impl Daemon {
    /// As the environment names it.
    pub fn new() -> Self {
        Self(Context::of_tool())
    }
}

impl Cluster for Daemon {
    fn state(&mut self) -> Result<(ClusterState, LocalView), Error> {
        connection::fetch(&self.0)
    }

    fn ask(&mut self, request: &Request) -> Result<Response, Error> {
        Client::connect(&self.0)?.ask(request)
    }
}

/// What a tool says, and its exit code.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Said {
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
    /// Exit code.
    pub code: u8,
}

impl Said {
    /// Success with this output.
    pub fn out(text: impl Into<String>) -> Self {
        Self {
            out: text.into(),
            ..Self::default()
        }
    }

    /// Success without a word.
    pub fn nothing() -> Self {
        Self::default()
    }

    /// Failure with this sentence.
    pub fn failed(code: u8, sentence: impl Into<String>) -> Self {
        Self {
            err: sentence.into(),
            code,
            out: String::new(),
        }
    }

    /// Prints it; every line of standard error names the tool.
    pub fn print(self, tool: &str) -> ExitCode {
        use std::io::Write;
        // Whoever does not want to read it to the end need not.
        let _ = std::io::stdout().write_all(self.out.as_bytes());
        for line in self.err.lines() {
            eprintln!("{tool}: {line}");
        }
        ExitCode::from(self.code)
    }
}

impl From<Error> for Said {
    fn from(error: Error) -> Self {
        let code = match error.exit {
            Exit::NoDaemon if quorate_client::cib_file::is_selected() => NO_SUCH,
            Exit::NoDaemon => DISCONNECTED,
            _ => FAILED,
        };
        let help = if error.help.is_empty() {
            String::new()
        } else {
            format!("\n{}", error.help)
        };
        Self::failed(code, format!("{}{help}", error.reason))
    }
}

/// What a tool does: arguments in, words and exit code out.
pub type Body = fn(&[String], &mut dyn Cluster) -> Result<Said, Said>;

/// Runs a tool's body against the cluster.
pub fn run(body: Body, arguments: &[String]) -> Said {
    body(arguments, &mut Daemon::new()).unwrap_or_else(|said| said)
}

/// Agents take the second word for the version that they have to do with.
pub fn version() -> String {
    let own = env!("CARGO_PKG_VERSION");
    format!("Pacemaker 2.1.5 (compatible tools of Quorate {own})")
}

/// `pacemakerd`: agents ask for its version, and for their node's name (`crm_node -n`) only where there is one. Without
/// it they take the host's name for the node's.
pub fn pacemakerd(_: &[String], _: &mut dyn Cluster) -> Result<Said, Said> {
    Err(usage(
        "this cluster is managed by Quorate, whose pacemakerd supports only --version; see \
         `systemctl status quorate`",
    ))
}

/// A mistake in the arguments.
pub fn usage(sentence: impl Into<String>) -> Said {
    Said::failed(USAGE, sentence)
}

/// Asks for a change; its sentence is of no interest to a tool's caller.
pub fn change(cluster: &mut dyn Cluster, request: &Request) -> Result<Said, Said> {
    match cluster.ask(request)? {
        Response::Done { .. } => Ok(Said::nothing()),
        Response::Conflict { who, .. } => Err(Said::failed(
            FAILED,
            format!("{who} changed the configuration in the meantime; try again"),
        )),
        other => Err(quorate_client::connection::unexpected(&other).into()),
    }
}

/// The resource that an agent was called for, where one calls.
pub fn instance() -> Option<String> {
    std::env::var("OCF_RESOURCE_INSTANCE")
        .ok()
        .filter(|name| !name.is_empty())
}

/// Changes the configuration's text to what `edit` makes of it. What others change meanwhile stays: the edit is then
/// made anew from their text.
pub fn configure(
    cluster: &mut dyn Cluster,
    edit: &dyn Fn(&ClusterState, &Document) -> Result<String, Said>,
) -> Result<Said, Said> {
    let who = instance().map_or_else(who, |agent| format!("agent of {agent}@{}", host_name()));
    for _ in 0..TRIES_MAX {
        let (state, _) = cluster.state()?;
        let document = crm::parse(&as_crm(&state.document.text)).0;
        let text = edit(&state, &document)?;
        if text == document.print() {
            return Ok(Said::nothing());
        }
        let request = Request::Apply {
            text,
            based_on: Some(state.document.revision),
            // What the operator forced stays forced.
            errors: OnErrors::Drop,
            who: who.clone(),
        };
        match cluster.ask(&request)? {
            Response::Done { .. } => return Ok(Said::nothing()),
            Response::Conflict { .. } => {}
            other => return Err(quorate_client::connection::unexpected(&other).into()),
        }
    }
    Err(Said::failed(
        FAILED,
        format!("the configuration changed {TRIES_MAX} times during this command; try again"),
    ))
}

/// A capacity or a need as the scheduler counts it; `++` and `+=` count on from `before`.
pub fn amount(name: &str, value: &str, before: Option<&str>) -> Result<String, Said> {
    let number = match super::attribute::access(name, value) {
        Access::Add(more) => {
            let before = before.and_then(|before| before.parse::<i64>().ok());
            before.unwrap_or(0).saturating_add(more)
        }
        _ => value
            .parse()
            .map_err(|_| usage(format!("{name} must be an integer, found `{value}`")))?,
    };
    Ok(number.to_string())
}
