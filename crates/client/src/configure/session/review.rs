//! Commands that inspect the uncommitted configuration: `verify`, `simulate`, `show changed`, `get_property`.

use std::io::IsTerminal;

use quorate_core::state::document;
use quorate_model::crm::{self, Document};
use quorate_model::diag::{Severity, Source, render};
use quorate_model::lint;
use quorate_model::options::{self, CLUSTER};

use super::usage;
use crate::configure::{Current, inherited};
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::host::facts;

/// Checks the whole text as `quorate check` does, and prints warnings and errors. Errors make it fail.
pub fn verify(current: &Current, text: &str) -> Result<()> {
    let (document, mut found) = crm::parse(text);
    let mut known = facts::gather(&lint::questions(document.configuration()));
    known
        .hosts
        .extend(facts::of_peers(&current.state, &current.local.name));
    known.members = facts::members(&current.state);
    found.extend(lint::lint(
        document.configuration(),
        Some(&document),
        &known,
    ));
    if found.iter().any(inherited::may_be_inherited) {
        inherited::excuse(&mut found, &lint::check(&current.text, &known).1);
    }
    found.retain(|it| it.severity > Severity::Note);
    let masked = crm::mask_in_place(text, &found);
    let source = Source {
        name: "configuration",
        text: &masked,
    };
    for finding in &found {
        eprintln!(
            "{}",
            render(finding, source, std::io::stderr().is_terminal())
        );
    }
    let reason = match found
        .iter()
        .filter(|it| it.severity == Severity::Error)
        .count()
    {
        0 => return Ok(()),
        1 => "the configuration has 1 error".to_owned(),
        many => format!("the configuration has {many} errors"),
    };
    Err(Error::new(
        ErrorCode::InvalidConfiguration,
        reason,
        "`quorate check --explain CODE` explains a diagnostic",
    )
    .exit(Exit::Configuration))
}

/// The IDs of the statements that are new or differ from those in `before`.
pub fn changed(before: &Document, after: &Document) -> Vec<String> {
    let is_known = |source: &str| {
        let mut statements = before.statements().iter();
        statements.any(|old| &before.print()[old.span.start..old.span.end] == source)
    };
    let statements = after.statements().iter();
    let new = statements.filter(|it| !is_known(&after.print()[it.span.start..it.span.end]));
    let mut ids: Vec<String> = new.map(|it| it.id.clone()).collect();
    ids.dedup();
    ids
}

/// `get_property [--true] NAME...`: bare values, or their defaults. Without names: the known options.
pub fn properties(document: &Document, words: &[&str]) -> Result<String> {
    let (flags, names): (Vec<&str>, Vec<&str>) =
        words.iter().partition(|word| word.starts_with('-'));
    let as_boolean = match flags[..] {
        [] => false,
        ["-t" | "--true"] => true,
        _ => return Err(usage("get_property [--true] [NAME...]")),
    };
    if names.is_empty() {
        return Ok(CLUSTER
            .iter()
            .map(|option| format!("{}\n", option.name))
            .collect());
    }
    let line = |name: &&str| {
        let default = || options::find(CLUSTER, name).map(|option| option.default);
        match (
            document::option(document.configuration(), name).or_else(default),
            as_boolean,
        ) {
            (value, true) => Ok(format!("{}\n", value.is_some_and(document::is_true))),
            (Some(value), false) => Ok(format!("{value}\n")),
            (None, false) => Err(Error::new(
                ErrorCode::UnknownName,
                format!("unknown cluster option `{name}`"),
                "`get_property` without a name lists them",
            )),
        }
    };
    names.iter().map(line).collect()
}
