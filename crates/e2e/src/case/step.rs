//! One line of a case.

use std::str::FromStr;
use std::time::Duration;

use crate::applications::Application;
use crate::fault::Fault;

/// How each kind of step is written, and what it does.
#[rustfmt::skip]
pub const USAGE: &[(&str, &str)] = &[
    ("HOSTS: FAULT", "Injects the fault, on all these hosts at once"),
    ("repair [HOSTS [FAULT]]", "Ends all faults and boots the hosts, or ends only these faults"),
    ("HOSTS$ COMMAND", "Runs bash on each host, with the functions of assets/host.sh. It must succeed"),
    ("NAME = HOST$ COMMAND", "The same, and later commands get its output as $NAME"),
    ("until HOSTS$ COMMAND", "Repeats it until it succeeds"),
    ("HOSTS reports CODE [SUBJECT]", "Waits until `status` has that problem"),
    ("HOSTS shows PATH = VALUE", "Waits for a value in the JSON of `status`. A list's element is chosen by its number, and a node by its name or role"),
    ("HOSTS reboots", "Waits until the host has rebooted or lost power"),
    ("served", "Waits until all clients are served"),
    ("settled", "Waits until the site is healthy"),
    ("wait SECONDS", "Lets that time pass"),
    ("standby HOST, online HOST", "As the cluster manager's own commands"),
    ("stop-all, start-all", "Stops or starts all resources"),
    ("reconfigure HOST", "Applies a change that moves nothing. All nodes must have it in the end"),
    ("join HOST, replace HOST", "Lets an empty host join; `replace` first removes and wipes it"),
    ("gather", "Makes the host with the address the writer"),
    ("short-sessions", "Until the repair, no SQL client keeps a connection open"),
    ("edit OLD -> NEW", "Replaces text in the site file"),
    ("up [changes COUNT | says TEXT]", "Runs `quorate up --yes`"),
    ("copy HOST PATH HOST PATH", "Copies a directory from one host to another"),
    ("package HOST NAME", "Installs a Debian package"),
    ("install APPLICATION", "Installs it on the site, and makes it a client of the judge"),
    ("setup NAME", "Changes the fencing or the agents of virtual machines"),
    ("upgrade", "Gives each host the next version of Quorate, or the previous one again"),
    ("update-packages", "Updates the servers' packages with `quorate up --upgrade`"),
    ("renew-certificates, rotate-ca", "Replaces all certificates, and checks that the servers present them"),
];

/// What names hosts, beside their own names.
#[rustfmt::skip]
pub const ROLES: &[(&str, &str)] = &[
    ("active, other", "The host that has the service when the case begins, and another server"),
    ("witness", "The third voter"),
    ("writer, leader", "The database's writer and the cluster's leader, when the case first names them"),
    ("hit, spared", "The server that the first step affects, and the other one"),
    ("workstation", "For a command: the operator's machine, in the directory of the site file"),
    ("servers, all", "Several hosts, as is a list with commas"),
    ("any", "The first running host on which the step succeeds. It is repeated until one does"),
];

/// Roles or names of hosts, divided by commas.
pub type Hosts = String;

/// A fault, an operator's action, or something that is expected. [`USAGE`] describes them.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Step {
    Inject(Hosts, Fault),
    Repair {
        hosts: Option<Hosts>,
        fault: Option<String>,
    },
    Command {
        hosts: Hosts,
        line: String,
        variable: Option<String>,
    },
    Until(Hosts, String),
    Reports {
        hosts: Hosts,
        code: String,
        subject: String,
    },
    Shows {
        hosts: Hosts,
        path: String,
        value: String,
    },
    Reboots(Hosts),
    Served,
    Settled,
    Wait(Duration),
    /// Until so long after the steps began.
    WaitUntil(Duration),
    Standby(Hosts),
    Online(Hosts),
    StopAll,
    StartAll,
    Reconfigure(Hosts),
    Join(Hosts),
    Replace(Hosts),
    Gather,
    ShortSessions,
    Edit {
        old: String,
        new: String,
    },
    UpChanges(usize),
    UpSays(String),
    Copy {
        from: (Hosts, String),
        to: (Hosts, String),
    },
    Package(Hosts, String),
    Install(Application),
    Setup(String),
    Upgrade,
    UpdatePackages,
    RenewCertificates,
    RotateCa,
}

impl FromStr for Step {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let unknown = || format!("`{line}` is no step; `cargo xtask cases --steps` lists them");
        let words = Vec::from_iter(line.split(' '));
        let rest = |from: usize| words[from..].join(" ");
        let prompt = |word: &str| word.strip_suffix('$').map(str::to_owned);
        let command = |at: usize, variable: Option<&str>| {
            prompt(words[at]).map(|hosts| Self::Command {
                hosts,
                line: rest(at + 1),
                variable: variable.map(str::to_owned),
            })
        };
        let step = match words[..] {
            [hosts, _, ..] if hosts.ends_with(':') => {
                let hosts = hosts.trim_end_matches(':').to_owned();
                Some(Self::Inject(hosts, rest(1).parse()?))
            }
            [hosts, _, ..] if hosts.ends_with('$') => command(0, None),
            [variable, "=", _, _, ..] => command(2, Some(variable)),
            ["until", hosts, _, ..] => prompt(hosts).map(|hosts| Self::Until(hosts, rest(2))),
            ["repair", ref more @ ..] if more.len() <= 2 => Some(Self::Repair {
                hosts: more.first().map(|&hosts| hosts.into()),
                fault: more.get(1).map(|&fault| fault.into()),
            }),
            [hosts, "reports", code, ..] => Some(Self::Reports {
                hosts: hosts.into(),
                code: code.into(),
                subject: rest(3),
            }),
            [hosts, "shows", path, "=", value] => Some(Self::Shows {
                hosts: hosts.into(),
                path: path.into(),
                value: value.into(),
            }),
            [hosts, "reboots"] => Some(Self::Reboots(hosts.into())),
            ["served"] => Some(Self::Served),
            ["settled"] => Some(Self::Settled),
            ["wait", seconds] => (seconds.parse().ok())
                .and_then(|seconds| Duration::try_from_secs_f64(seconds).ok())
                .map(Self::Wait),
            ["standby", host] => Some(Self::Standby(host.into())),
            ["online", host] => Some(Self::Online(host.into())),
            ["stop-all"] => Some(Self::StopAll),
            ["start-all"] => Some(Self::StartAll),
            ["reconfigure", host] => Some(Self::Reconfigure(host.into())),
            ["join", host] => Some(Self::Join(host.into())),
            ["replace", host] => Some(Self::Replace(host.into())),
            ["gather"] => Some(Self::Gather),
            ["short-sessions"] => Some(Self::ShortSessions),
            ["edit", ..] => rest(1).split_once(" -> ").map(|(old, new)| Self::Edit {
                old: old.into(),
                new: new.into(),
            }),
            ["up"] => Some(Self::UpSays(String::new())),
            ["up", "says", _, ..] => Some(Self::UpSays(rest(2))),
            ["up", "changes", count] => count.parse().ok().map(Self::UpChanges),
            ["copy", source, from, target, to] => Some(Self::Copy {
                from: (source.into(), from.into()),
                to: (target.into(), to.into()),
            }),
            ["package", host, name] => Some(Self::Package(host.into(), name.into())),
            ["install", name] => (Application::ALL.into_iter())
                .find(|application| application.name() == name)
                .map(Self::Install),
            ["setup", name] => Some(Self::Setup(name.into())),
            ["upgrade"] => Some(Self::Upgrade),
            ["update-packages"] => Some(Self::UpdatePackages),
            ["renew-certificates"] => Some(Self::RenewCertificates),
            ["rotate-ca"] => Some(Self::RotateCa),
            _ => None,
        };
        step.ok_or_else(unknown)
    }
}

/// A step, and its text.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Line {
    pub text: String,
    pub step: Step,
}

/// A text with one step on each line. Lines that begin with `#` are comments.
#[derive(Debug, Clone, Default, serde::Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Script(pub Vec<Line>);

impl TryFrom<String> for Script {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let lines = text.lines().map(str::trim);
        let steps = lines.filter(|line| !line.is_empty() && !line.starts_with('#'));
        let parse = |text: &str| {
            let (step, text) = (text.parse()?, text.to_owned());
            Ok(Line { text, step })
        };
        steps.map(parse).collect::<Result<_, String>>().map(Self)
    }
}
