//! The table of options: every cluster option, meta attribute, operation attribute and fence device parameter, with its effect.
//!
//! `check` warns from it and `docs/reference/options.md` is generated from it. The `options` tests of `quorate-core` run a
//! cluster with and without each option to verify what the table claims.

mod cluster;
mod fencing;
mod resources;

pub use cluster::CLUSTER;
pub use fencing::FENCING_PARAMETERS;
pub use resources::{ALERT, META, OPERATION};

use crate::times;
use crate::truth::parse_bool;

/// What an option takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OptionKind {
    /// Yes or no.
    Boolean,
    /// A whole number.
    Integer,
    /// A whole number, inf or -inf.
    Score,
    /// A time.
    Time,
    /// A time, or -1.
    TimeOrMinusOne,
    /// A part of a hundred.
    Percent,
    /// One of these.
    Choice(&'static [&'static str]),
    /// Anything.
    Text,
}

/// A known option.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KnownOption {
    /// Its name.
    pub name: &'static str,
    /// What it takes.
    pub kind: OptionKind,
    /// The value when it is not set.
    pub default: &'static str,
    /// One line about it.
    pub about: &'static str,
    /// What setting it does.
    pub effect: Effect,
    /// Where it must be set to have that effect.
    pub scope: Scope,
}

/// What setting an option does. The texts say what to use instead.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It changes what the cluster does.
    Applied,
    /// These values are applied; `check` warns about the others.
    Only(&'static [&'static str], &'static str),
    /// Free text for the reader.
    Label,
    /// Nothing; `check` warns.
    Ignored(&'static str),
    /// Nothing: Pacemaker wrote it as a record of its own state. `check` adds a note.
    Record(&'static str),
    /// It needs a feature that Quorate lacks; `check` reports an error.
    Refused(&'static str),
}

/// Where an option must be set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Wherever its table applies.
    Anywhere,
    /// On a clone.
    Clones,
    /// On an operation, not in `op_defaults`.
    OneOperation,
}

/// What replaces Pacemaker's remote and guest nodes.
const REMOTE: &str =
    "Pacemaker Remote is not supported; make the machine a member with `quorate join --no-vote`";

/// What replaces limits on parallel fencing.
const STAGGER: &str =
    "lost nodes are always fenced in parallel; stagger them with `pcmk_delay_base=\"n1:0s;n2:5s\"`";

const fn applied(
    name: &'static str,
    kind: OptionKind,
    default: &'static str,
    about: &'static str,
) -> KnownOption {
    KnownOption {
        name,
        kind,
        default,
        about,
        effect: Effect::Applied,
        scope: Scope::Anywhere,
    }
}

const fn ignored(
    name: &'static str,
    kind: OptionKind,
    default: &'static str,
    instead: &'static str,
) -> KnownOption {
    applied(name, kind, default, "has no effect").with(Effect::Ignored(instead))
}

const fn record(
    name: &'static str,
    kind: OptionKind,
    default: &'static str,
    instead: &'static str,
) -> KnownOption {
    ignored(name, kind, default, instead).with(Effect::Record(instead))
}

const fn refused(
    name: &'static str,
    kind: OptionKind,
    default: &'static str,
    instead: &'static str,
) -> KnownOption {
    applied(name, kind, default, "is not supported").with(Effect::Refused(instead))
}

const fn label(name: &'static str) -> KnownOption {
    applied(name, Text, "", "free text").with(Effect::Label)
}

impl KnownOption {
    const fn with(self, effect: Effect) -> Self {
        Self { effect, ..self }
    }

    const fn only(self, values: &'static [&'static str], instead: &'static str) -> Self {
        self.with(Effect::Only(values, instead))
    }

    const fn on(self, scope: Scope) -> Self {
        Self { scope, ..self }
    }
}

use OptionKind::{Boolean, Choice, Integer, Percent, Score, Text, Time, TimeOrMinusOne};

/// Options with two names: old and new.
pub const RENAMED: &[(&str, &str)] = &[
    ("master-max", "promoted-max"),
    ("master-node-max", "promoted-node-max"),
];

/// The option of that name.
pub fn find<'a>(known: &'a [KnownOption], name: &str) -> Option<&'a KnownOption> {
    known.iter().find(|option| option.name == name)
}

/// Whether a device takes the parameter beside its own.
pub fn is_fencing_parameter(name: &str) -> bool {
    // `pcmk_ACTION_action`, `pcmk_ACTION_timeout`, `pcmk_ACTION_retries` for every action.
    let of_action = name.strip_prefix("pcmk_").is_some_and(|rest| {
        ["_action", "_timeout", "_retries"]
            .iter()
            .any(|end| rest.ends_with(end))
    });
    of_action || find(FENCING_PARAMETERS, name).is_some()
}

impl OptionKind {
    /// What is wrong with a value, in words; `None` when it is good.
    pub fn objection(self, value: &str) -> Option<String> {
        let good = match self {
            Boolean => parse_bool(value).is_some(),
            Integer => value.trim().parse::<i64>().is_ok() || is_score(value),
            Score => is_score(value),
            Time => times::milliseconds(value).is_some() || value.eq_ignore_ascii_case("infinity"),
            TimeOrMinusOne => value.trim().starts_with('-') || times::milliseconds(value).is_some(),
            Percent => value.trim_end_matches('%').trim().parse::<f64>().is_ok(),
            Choice(choices) => choices
                .iter()
                .any(|choice| choice.eq_ignore_ascii_case(value)),
            Text => true,
        };
        (!good).then(|| format!("`{value}` is not {}", self.describe()))
    }

    /// What it takes, in words.
    pub fn describe(self) -> String {
        match self {
            Boolean => "true or false".to_owned(),
            Integer => "an integer".to_owned(),
            Score => "an integer, INFINITY or -INFINITY".to_owned(),
            Time => "a duration such as 30s or 2min".to_owned(),
            TimeOrMinusOne => "a duration such as 10s, or -1".to_owned(),
            Percent => "a percentage".to_owned(),
            Choice(choices) => format!("one of {}", choices.join(", ")),
            Text => "a string".to_owned(),
        }
    }
}

fn is_score(value: &str) -> bool {
    let value = value.trim().trim_start_matches(['+', '-']);
    value.eq_ignore_ascii_case("infinity")
        || value.eq_ignore_ascii_case("inf")
        || (!value.is_empty() && value.bytes().all(|b| b.is_ascii_digit()))
}
