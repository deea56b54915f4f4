//! The levels of `crm` and their commands: names, help, and the reasons for those that are refused.

use quorate_client::error::{Error, ErrorCode, Exit, Result};

use super::{Settings, node, ra, resource, status};
use crate::options::Unsupported;

/// Runs a command with its arguments. `None`: the arguments do not fit its usage.
pub type Handler = fn(&Settings, &[&str]) -> Option<Result>;

/// A command of a level.
pub struct Command {
    /// Its name, then its aliases.
    pub names: &'static [&'static str],
    pub usage: &'static str,
    pub kind: Kind,
}

/// What a command does.
pub enum Kind {
    /// It only reads.
    Query(Handler),
    /// It changes the cluster, so that `--wait` applies.
    Change(Handler),
    /// It is a level with these commands.
    Level(&'static [Command]),
    /// The level `configure`, whose commands are those of `quorate configure`.
    Configure,
    /// It is refused.
    Refused(Unsupported),
}

pub const fn query(names: &'static [&'static str], usage: &'static str, run: Handler) -> Command {
    Command {
        names,
        usage,
        kind: Kind::Query(run),
    }
}

pub const fn change(names: &'static [&'static str], usage: &'static str, run: Handler) -> Command {
    Command {
        names,
        usage,
        kind: Kind::Change(run),
    }
}

pub const fn refused(
    names: &'static [&'static str],
    reason: &'static str,
    native: &'static str,
) -> Command {
    Command {
        names,
        usage: "",
        kind: Kind::Refused(Unsupported { reason, native }),
    }
}

const fn level(names: &'static [&'static str], commands: &'static [Command]) -> Command {
    Command {
        names,
        usage: "[COMMAND]",
        kind: Kind::Level(commands),
    }
}

/// The top level.
pub const ROOT: &[Command] = &[
    query(
        &["status", "st"],
        "[bynode|inactive|ops|failcounts|full|xml...]",
        |s, words| Some(status(s, words)),
    ),
    Command {
        names: &["configure"],
        usage: "[STATEMENT|COMMAND]",
        kind: Kind::Configure,
    },
    level(&["resource"], resource::COMMANDS),
    level(&["node"], node::COMMANDS),
    level(&["ra"], ra::COMMANDS),
    level(&["maintenance"], MAINTENANCE),
    query(&["verify"], "[scores]", verify),
    refused(
        &["cluster"],
        "Quorate has its own commands to create, join and leave a cluster",
        "quorate --help",
    ),
    refused(
        &["corosync"],
        "Quorate does not use Corosync",
        "quorate status",
    ),
    refused(&["cib"], "there are no shadow CIBs", "quorate plan FILE"),
    refused(
        &["cibstatus"],
        "there are no shadow CIBs",
        "quorate simulate",
    ),
    refused(
        &["history", "report"],
        "the history is in the replicated log, not in reports",
        "quorate history",
    ),
    refused(&["site"], "only tickets are supported", "quorate ticket"),
    refused(
        &["script", "template", "assist"],
        "there are no configuration wizards",
        "quorate apply FILE",
    ),
    refused(
        &["options"],
        "crmsh's preferences do not apply",
        "quorate --help",
    ),
];

const MAINTENANCE: &[Command] = &[
    change(&["on"], "[RESOURCE]", |s, words| {
        maintenance(s, "on", words)
    }),
    change(&["off"], "[RESOURCE]", |s, words| {
        maintenance(s, "off", words)
    }),
    refused(
        &["action"],
        "agents are not run on other nodes",
        "quorate agent RESOURCE ACTION",
    ),
];

/// The commands of `configure`, for its help.
pub const CONFIGURE: &str = "Commands:
  primitive, group, clone, location, colocation, order, property and the other statements
  show [xml] [changed|ID...]
  edit [xml] [ID...]
  filter PROGRAM [ID...]
  verify
  simulate, ptest
  commit [force]
  refresh
  delete ID...
  rename OLD NEW
  modgroup GROUP add|remove RESOURCE [after|before OTHER]
  set RESOURCE.NAME VALUE
  get_property [--true] NAME...
  load [xml] replace|update|push FILE
  save [xml] FILE
  erase [nodes]
";

fn maintenance(settings: &Settings, switch: &str, words: &[&str]) -> Option<Result> {
    match words {
        [] => Some(settings.verb(&["maintenance", switch])),
        [id] => resource::maintenance(settings, &[id, switch]),
        _ => None,
    }
}

fn verify(settings: &Settings, words: &[&str]) -> Option<Result> {
    let verified = || settings.verb(&["configure", "verify"]);
    match words {
        [] => Some(verified()),
        ["scores"] => Some(verified().and_then(|_| resource::scores(settings))),
        _ => None,
    }
}

/// The command that a word names, in full or by a unique prefix. `path` is `crm` and the level, for the error.
pub fn find(commands: &'static [Command], word: &str, path: &str) -> Result<&'static Command> {
    if let Some(command) = commands
        .iter()
        .find(|command| command.names.contains(&word))
    {
        return Ok(command);
    }
    let is_prefix = |command: &&Command| command.names.iter().any(|name| name.starts_with(word));
    if let [command] = Vec::from_iter(commands.iter().filter(is_prefix))[..] {
        return Ok(command);
    }
    let names = commands.iter().flat_map(|command| command.names).copied();
    let near =
        quorate_model::diag::nearest(word, names).map(|near| format!("did you mean `{near}`? "));
    let help = format!(
        "{}see `{path} help`, or the native `quorate --help`",
        near.unwrap_or_default()
    );
    Err(Error::new(
        ErrorCode::UnknownCommand,
        format!("unknown command `{path} {word}`"),
        help,
    )
    .exit(Exit::Usage))
}

/// The usage of each command.
pub fn help(commands: &[Command]) -> String {
    let (mut supported, mut refused) = (String::new(), String::new());
    for command in commands {
        let names = command.names.join(", ");
        match &command.kind {
            Kind::Refused(why) => {
                refused += &format!("  {names}: {}; use `{}`\n", why.reason, why.native);
            }
            _ => supported += &format!("{}\n", format!("  {names} {}", command.usage).trim_end()),
        }
    }
    let section = |title: &str, lines: String| {
        if lines.is_empty() {
            lines
        } else {
            format!("{title}:\n{lines}")
        }
    };
    section("Commands", supported) + &section("Unsupported commands", refused)
}

/// `crm --help`.
pub fn overview() -> String {
    format!("{}\n{}", crate::help::of("crm"), help(ROOT))
}
