//! One call of an agent: its parameters, its exit codes and its metadata.

use std::fmt::{Display, Write as _};
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::{Duration, Instant};

use quorate_model::xml::escape;

/// The timeout of a call by hand.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(120);

/// OCF's exit codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    Error = 1,
    Usage = 2,
    Unimplemented = 3,
    NotInstalled = 5,
    NotConfigured = 6,
    NotRunning = 7,
}

/// Any result other than success.
#[derive(Debug)]
pub struct Failure {
    pub code: Code,
    pub reason: String,
}

pub type Outcome<T = ()> = Result<T, Failure>;

impl Failure {
    pub fn new(code: Code, reason: impl Into<String>) -> Self {
        Self {
            code,
            reason: reason.into(),
        }
    }

    pub fn error(reason: impl Display) -> Self {
        Self::new(Code::Error, reason.to_string())
    }

    pub fn not_running() -> Self {
        Self::new(Code::NotRunning, "")
    }
}

impl From<quorate_client::error::Error> for Failure {
    fn from(error: quorate_client::error::Error) -> Self {
        Self::error(error)
    }
}

/// For `map_err`: names what could not be done with a file.
pub fn cannot<'a>(verb: &'a str, path: &'a Path) -> impl Fn(std::io::Error) -> Failure + 'a {
    move |error| Failure::error(format!("cannot {verb} {}: {error}", path.display()))
}

/// A parameter's name, its default (`None` if it is required) and its description.
pub struct Parameter(pub &'static str, pub Option<&'static str>, pub &'static str);

/// A resource agent.
pub struct Agent {
    pub name: &'static str,
    pub summary: &'static str,
    pub parameters: &'static [&'static [Parameter]],
    /// The parameters that change without a restart. With any, the agent has the action `reload`.
    pub reloadable: &'static [&'static str],
    /// The advised timeout of start and stop, in seconds.
    pub timeout_s: u32,
    /// Runs `start`, `stop`, `monitor` or `validate-all`; `None` for an action that the agent lacks.
    pub act: fn(&Call, &str) -> Option<Outcome>,
}

impl Agent {
    fn all_parameters(&self) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().copied().flatten()
    }

    fn metadata(&self) -> String {
        let described = |text| {
            format!(
                r#"<longdesc lang="en">{0}</longdesc><shortdesc lang="en">{0}</shortdesc>"#,
                escape(text)
            )
        };
        let mut xml = format!(
            "<?xml version=\"1.0\"?>\n<!DOCTYPE resource-agent SYSTEM \"ra-api-1.dtd\">\n<resource-agent name=\"{}\" version=\"1.0\">\n<version>1.1</version>\n{}\n<parameters>\n",
            self.name,
            described(self.summary)
        );
        // The DTD of `ocf-tester` lacks `reloadable` and `reload-agent`. With `reload`, `unique` marks what needs a restart.
        let needs_restart = |name| !self.reloadable.is_empty() && !self.reloadable.contains(name);
        for Parameter(name, default, text) in self.all_parameters() {
            let _ = writeln!(
                xml,
                r#"<parameter name="{name}" required="{}" unique="{}">{}<content type="string" default="{}"/></parameter>"#,
                u8::from(default.is_none()),
                u8::from(needs_restart(name)),
                described(text),
                escape(default.unwrap_or_default())
            );
        }
        let timeout_s = self.timeout_s;
        let reload = match self.reloadable {
            [] => "",
            _ => "<action name=\"reload\" timeout=\"20s\"/>\n",
        };
        xml + &format!(
            r#"</parameters>
<actions>
<action name="start" timeout="{timeout_s}s"/>
<action name="stop" timeout="{timeout_s}s"/>
<action name="monitor" timeout="20s" interval="10s" depth="0"/>
{reload}<action name="validate-all" timeout="5s"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>"#
        )
    }
}

/// A running action.
pub struct Call {
    agent: &'static Agent,
    /// The resource's name, without an instance number.
    pub resource: String,
    deadline: Instant,
}

impl Call {
    pub fn from_environment(agent: &'static Agent) -> Self {
        let instance =
            std::env::var("OCF_RESOURCE_INSTANCE").unwrap_or_else(|_| agent.name.to_owned());
        let timeout = std::env::var("OCF_RESKEY_CRM_meta_timeout")
            .ok()
            .and_then(|text| text.parse::<u32>().ok());
        Self {
            agent,
            resource: instance.split(':').next().unwrap_or_default().to_owned(),
            deadline: Instant::now()
                + timeout.map_or(DEFAULT_TIMEOUT, |ms| Duration::from_millis(ms.into())),
        }
    }

    pub fn run(&self, action: &str) -> Outcome {
        if action == "meta-data" {
            println!("{}", self.agent.metadata());
            return Ok(());
        }
        let is_missing = |it: &&Parameter| it.1.is_none() && self.get(it.0).is_empty();
        // A probe or a stop must work with any parameters: its failure would cause fencing.
        if matches!(action, "start" | "reload" | "validate-all")
            && let Some(Parameter(name, ..)) = self.agent.all_parameters().find(is_missing)
        {
            return Err(Failure::new(
                Code::NotConfigured,
                format!("the parameter `{name}` is required"),
            ));
        }
        let unknown = || {
            Err(Failure::new(
                Code::Unimplemented,
                format!("unknown action `{action}`"),
            ))
        };
        (self.agent.act)(self, action).unwrap_or_else(unknown)
    }

    /// A parameter's value, or its default.
    pub fn get(&self, name: &str) -> String {
        let given = std::env::var(format!("OCF_RESKEY_{name}"))
            .ok()
            .filter(|value| !value.is_empty());
        let default = || {
            self.agent
                .all_parameters()
                .find(|it| it.0 == name)?
                .1
                .map(str::to_owned)
        };
        given.or_else(default).unwrap_or_default()
    }

    pub fn parsed<T: FromStr>(&self, name: &str) -> Outcome<T> {
        parse(name, &self.get(name))
    }

    /// A parameter with values that spaces separate.
    pub fn words<T: FromStr>(&self, name: &str) -> Outcome<Vec<T>> {
        self.get(name)
            .split_whitespace()
            .map(|word| parse(name, word))
            .collect()
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.get(name).into()
    }

    pub fn duration(&self, name: &str) -> Outcome<Duration> {
        let value = self.get(name);
        let invalid = || {
            Failure::new(
                Code::NotConfigured,
                format!("`{name}` must be a time such as 30s, found `{value}`"),
            )
        };
        quorate_model::times::milliseconds(&value)
            .map(Duration::from_millis)
            .ok_or_else(invalid)
    }

    /// The time until the action's timeout.
    pub fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}

fn parse<T: FromStr>(name: &str, word: &str) -> Outcome<T> {
    let invalid = || format!("`{name}` has the invalid value `{word}`");
    word.parse()
        .map_err(|_| Failure::new(Code::NotConfigured, invalid()))
}

/// A file that belongs to a resource until the host reboots.
pub fn run_file(resource: &str, kind: &str) -> PathBuf {
    let directory = std::env::var_os("HA_RSCTMP").unwrap_or_else(|| "/run/resource-agents".into());
    Path::new(&directory).join(format!("quorate-{resource}.{kind}"))
}

/// Replaces a file in one step, and creates its directory if necessary.
pub fn write_file(path: &Path, bytes: impl AsRef<[u8]>) -> Outcome {
    let mut partial = path.as_os_str().to_owned();
    partial.push(".new");
    let write = || {
        path.parent().map(std::fs::create_dir_all).transpose()?;
        std::fs::write(&partial, bytes)?;
        std::fs::rename(&partial, path)
    };
    write().map_err(cannot("write", path))
}

/// Removes a file if it exists.
pub fn remove_file(path: &Path) -> Outcome {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(cannot("remove", path)(error))
        }
        _ => Ok(()),
    }
}
