//! What to do about a problem: a sentence for people, and its commands for programs.

use std::fmt;

use serde::Serialize;

/// What to do. Build it with [`fix!`](crate::fix!), so that the text and the commands agree.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Fix {
    /// The commands that the advice names, in its order.
    pub commands: Vec<Command>,
    /// The advice. It is empty if there is none.
    #[serde(rename = "way_out")]
    pub text: String,
}

/// A command that an operator can run as it stands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, minicbor::Encode, minicbor::Decode)]
pub struct Command {
    /// A line for a POSIX shell.
    #[n(0)]
    pub line: String,
    /// Where it must run, unless any host will do.
    #[n(1)]
    pub host: Option<String>,
    /// What it is for.
    #[n(2)]
    pub purpose: Purpose,
}

/// What a command is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, minicbor::Encode, minicbor::Decode)]
#[serde(rename_all = "kebab-case")]
#[cbor(index_only)]
pub enum Purpose {
    /// It shows more, and changes nothing.
    #[n(0)]
    Inspect,
    /// It can end the problem.
    #[n(1)]
    Repair,
    /// It continues without a lost host or lost data. Only a person can decide that this is safe.
    #[n(2)]
    LastResort,
}

/// A [`Fix`] from a format string with one `{}` for each command. A command is its [`Purpose`], its line, and optionally `on HOST`:
///
/// ```
/// let (node, id) = ("db2", "haproxy");
/// let fix = quorate_problem::fix!("see {}, then run {}", Inspect "dmesg" on node, Repair "quorate cleanup {id}");
/// assert_eq!(fix.text, "see `dmesg` on db2, then run `quorate cleanup haproxy`");
/// ```
#[macro_export]
macro_rules! fix {
    ($text:literal $(, $purpose:ident $line:literal $(on $host:expr)?)* $(,)?) => {{
        let mut fix = $crate::Fix::default();
        fix.text = format!($text $(, fix.quote($crate::Command {
            line: format!($line),
            host: None$(.or(Some($host.to_string())))?,
            purpose: $crate::Purpose::$purpose,
        }))*);
        fix
    }};
}

impl Fix {
    /// Advice that is only a command, for any host.
    pub fn command(purpose: Purpose, line: impl Into<String>) -> Self {
        let line = line.into();
        Self {
            text: line.clone(),
            commands: vec![Command {
                line,
                host: None,
                purpose,
            }],
        }
    }

    /// Adds a command, and returns it as the text names it.
    #[doc(hidden)]
    pub fn quote(&mut self, command: Command) -> String {
        let quoted = match &command.host {
            Some(host) => format!("`{}` on {host}", command.line),
            None => format!("`{}`", command.line),
        };
        self.commands.push(command);
        quoted
    }

    /// Whether it names this command.
    pub fn runs(&self, line: &str) -> bool {
        self.commands.iter().any(|command| command.line == line)
    }

    /// Whether it offers a way to continue without what is lost.
    pub fn has_last_resort(&self) -> bool {
        let mut purposes = self.commands.iter().map(|command| command.purpose);
        purposes.any(|purpose| purpose == Purpose::LastResort)
    }
}

/// Advice without a command.
impl From<String> for Fix {
    fn from(text: String) -> Self {
        Self {
            text,
            commands: Vec::new(),
        }
    }
}

impl From<&str> for Fix {
    fn from(text: &str) -> Self {
        text.to_owned().into()
    }
}

impl fmt::Display for Fix {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}
