//! Runs scripts on the nodes, through the operator's remote shell.

use std::io::Read;
use std::process::{Child, Command, ExitStatus, Stdio};

use quorate_client::context::{Context, Relay, Remote};
use quorate_client::error::{Error, ErrorCode, Result};
use quorate_shell::Transport;

/// How the shell on another host is reached where nothing was said.
const VIA: &str = "ssh -o BatchMode=yes {node}";

/// One step: a script on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Step {
    pub node: String,
    pub script: String,
}

/// How scripts get onto hosts.
pub(crate) struct Via<'a> {
    template: Option<&'a str>,
    relay: Option<&'a dyn Relay>,
    /// Empty if this command runs on no node.
    pub own: &'a str,
}

impl<'a> Via<'a> {
    /// `answering` is the node whose daemon answers this command.
    pub fn new(template: Option<&'a str>, context: &'a Context, answering: &'a str) -> Self {
        let (relay, own) = match &context.remote {
            None => (None, answering),
            Some(Remote::Network { .. }) => (None, ""),
            Some(Remote::Site(relay)) => (Some(&**relay), ""),
        };
        Self {
            template,
            relay,
            own,
        }
    }

    /// The words of the command that runs `command` on `node`.
    fn words(&self, node: &str, command: &[&str]) -> Vec<String> {
        let prefix = match (self.template, self.relay) {
            (Some(template), _) => template,
            (None, Some(relay)) => return relay.words(node, command),
            (None, None) if node == self.own => "",
            (None, None) => VIA,
        };
        Transport::Prefix(prefix.to_owned()).words(node, node, command)
    }

    /// As it is shown to the operator.
    pub fn show(&self, step: &Step) -> String {
        let words = self.words(&step.node, &["sh", "-c"]);
        format!("{} '{}'", words.join(" "), step.script)
    }

    /// Whether the host can be reached this way.
    pub fn try_out(&self, node: &str) -> Result<()> {
        self.run(&Step {
            node: node.to_owned(),
            script: "true".to_owned(),
        })
        .map_err(|error| {
            Error::new(
                ErrorCode::ProgramFailed,
                format!("cannot run commands on {node}: {error}"),
                "nothing was done; set the remote shell with --via, for example --via 'ssh \
                 root@{node}'",
            )
        })
    }

    /// Begins it.
    pub fn begin(&self, step: &Step) -> std::result::Result<Running, String> {
        let words = self.words(&step.node, &["sh", "-c", &step.script]);
        let child = Command::new(&words[0])
            .args(&words[1..])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .map_err(|error| format!("cannot run `{}`: {error}", words[0]))?;
        Ok(Running {
            child,
            what: words[..words.len() - 1].join(" "),
        })
    }

    /// Runs it to its end.
    pub fn run(&self, step: &Step) -> std::result::Result<(), String> {
        let Running { child, what } = self.begin(step)?;
        let output = child
            .wait_with_output()
            .map_err(|error| error.to_string())?;
        judge(&what, output.status, &output.stderr)
    }
}

/// A step under way. Its host may never answer again.
pub(crate) struct Running {
    child: Child,
    what: String,
}

impl Running {
    /// What became of it by now; one that still runs is given up.
    pub fn end(mut self) -> std::result::Result<(), String> {
        match self.child.try_wait() {
            Ok(Some(status)) => {
                let mut said = Vec::new();
                if let Some(mut stderr) = self.child.stderr.take() {
                    // What it said is a help only.
                    let _ = stderr.read_to_end(&mut said);
                }
                judge(&self.what, status, &said)
            }
            _ => {
                // It may have ended just now.
                let _ = self.child.kill();
                let _ = self.child.wait();
                Ok(())
            }
        }
    }
}

fn judge(what: &str, status: ExitStatus, said: &[u8]) -> std::result::Result<(), String> {
    if status.success() {
        return Ok(());
    }
    Err(format!(
        "`{what}` failed ({status}): {}",
        String::from_utf8_lossy(said).trim()
    ))
}
