//! From a changed text to a changed cluster: check, what it would do, question, backup, proposal.

pub mod backups;
pub mod barriers;
pub mod editor;
mod impact;
pub mod inherited;
pub mod kept;
mod merge;
mod question;
mod running;
pub mod session;
pub mod show;

use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use quorate_core::api::admin::{LocalView, OnErrors, Request, Response};
use quorate_core::state::ClusterState;
use quorate_model::cib::{Configuration, Resource};
use quorate_model::crm::{self, Differences, Document, EditError};
use quorate_model::diag::{
    Diagnostic, Severity, Source, Span, has_errors, render, unified_diff, without_repeats,
};
use quorate_model::input::Format;
use quorate_model::lint::{self, Facts};
use quorate_model::xml;
use quorate_node::files;
use serde_json::json;

use crate::connection::{self, Client, unexpected, who};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::host::facts;
use crate::reader::{self, unmarked};
pub use impact::Impact;
pub use question::{EFFECT_CHANGED, confirm_effect, confirm_shown};
pub use running::{Wait, restart, restart_impact, switch};

/// How long a display waits for the daemon.
pub const SILENCE_MAX: Duration = Duration::from_secs(2);

/// What the cluster has now.
pub struct Current {
    /// The replicated state.
    pub state: ClusterState,
    /// The asked node's view.
    pub local: LocalView,
    /// The configuration's text.
    pub text: String,
}

impl Current {
    /// Asks the daemon of this host.
    pub fn fetch(context: &Context) -> Result<Self> {
        let (state, local) = connection::fetch(context)?;
        Self::of(state, local)
    }

    /// The same, but an error if the daemon does not answer in time.
    pub fn fetch_or_time_out(context: &Context) -> Result<Self> {
        let mut client = Client::connect(context)?;
        client.timeout(Some(SILENCE_MAX));
        let (state, local) = connection::decode(client.ask(&Request::State)?)?;
        Self::of(state, local)
    }

    /// From a daemon's answer.
    pub fn of(state: ClusterState, local: LocalView) -> Result<Self> {
        let text = to_crm("the cluster's configuration", &state.document.text)?;
        Ok(Self { state, local, text })
    }

    /// The configuration's document.
    pub fn document(&self) -> Document {
        crm::parse(&self.text).0
    }
}

/// The crm text of a configuration in either form. Older forms of XML are respelled, and standard error says which.
pub fn to_crm(name: &str, text: &str) -> Result<String> {
    let text = unmarked(text);
    if !text.trim_start().starts_with('<') {
        return Ok(text.to_owned());
    }
    let (cib, notes) = xml::import(text).map_err(|e| {
        Error::new(
            ErrorCode::InvalidFile,
            format!("{name}: {e}"),
            "check it with `xmllint --noout`",
        )
        .exit(Exit::Configuration)
    })?;
    for note in notes {
        let line = note
            .span
            .map_or(1, |span| 1 + text[..span.start].matches('\n').count());
        eprintln!(
            "{}: {name}:{line}: {}",
            note.severity.as_str(),
            note.message
        );
    }
    Ok(crm::print(&cib.configuration))
}

/// A proposed text.
#[derive(Debug, Clone)]
pub struct Change {
    /// The whole text.
    pub text: String,
    /// What changes along with what was asked for.
    pub notes: Vec<String>,
    /// What the user calls the text.
    pub name: String,
    /// The text of that name, where it is only a part of the whole.
    pub part: Option<String>,
    /// Load what can be loaded.
    pub force: bool,
    /// Ask neither agents nor this host.
    pub no_host: bool,
    /// Show what happens until the cluster has settled.
    pub wait: bool,
}

impl Change {
    /// A change without anything special.
    pub fn new(text: String, name: &str) -> Self {
        Self {
            text,
            notes: Vec::new(),
            name: name.to_owned(),
            part: None,
            force: false,
            no_host: false,
            wait: std::io::stdout().is_terminal(),
        }
    }
}

/// Findings that a change adds to those that are there already.
pub fn new_findings(current: &Current, change: &Change) -> Vec<Diagnostic> {
    let before = crm::parse(&current.text);
    let after = crm::parse(&change.text);
    let known = |diagnostics: &[Diagnostic]| -> BTreeSet<(String, String)> {
        diagnostics
            .iter()
            .map(|d| (d.code.as_str().to_owned(), d.message.clone()))
            .collect()
    };
    let mut facts = Facts::default();
    if !change.no_host {
        // Agents are asked about what is new only: asking all of them takes seconds.
        let differences = crm::differences(before.0.configuration(), after.0.configuration());
        facts = facts::gather(&lint::questions(&changed_resources(
            after.0.configuration(),
            &differences,
        )));
        facts
            .hosts
            .extend(facts::of_peers(&current.state, &current.local.name));
    }
    facts.members = facts::members(&current.state);
    let all = |(document, diagnostics): &(Document, Vec<Diagnostic>), facts: &Facts| {
        let mut all = diagnostics.clone();
        all.extend(lint::lint(document.configuration(), Some(document), facts));
        all
    };
    let running = all(&before, &facts);
    let old = known(&running);
    let mut found = all(&after, &facts);
    found.retain(|d| {
        inherited::may_be_inherited(d)
            || !old.contains(&(d.code.as_str().to_owned(), d.message.clone()))
    });
    inherited::excuse(&mut found, &running);
    if !change.force {
        crm::keep_root_cause(&mut found);
    }
    found.sort_by_key(|d| {
        (
            d.span.map_or(usize::MAX, |span| span.start),
            std::cmp::Reverse(d.severity),
        )
    });
    found
}

fn changed_resources(configuration: &Configuration, differences: &Differences) -> Configuration {
    let is_changed = |id: &str| {
        let key = format!("resource {id}");
        differences.added.contains(&key) || differences.changed.contains(&key)
    };
    let id = |resource: &Resource| match resource {
        Resource::Primitive(primitive) | Resource::Template(primitive) => primitive.id.clone(),
        Resource::Group(group) => group.id.clone(),
        Resource::Clone(clone) => clone.id.clone(),
        Resource::Bundle(bundle) => bundle.id.clone(),
    };
    let resources = configuration
        .resources
        .iter()
        .filter(|resource| is_changed(&id(resource)) || matches!(resource, Resource::Template(_)));
    Configuration {
        resources: resources.cloned().collect(),
        ..Configuration::default()
    }
}

/// Prints a change's new findings, and refuses it if it has errors or would abandon a running resource.
pub fn vet(context: &Context, current: &Current, change: &Change) -> Result<Impact> {
    let found = new_findings(current, change);
    report(&found, change, context);
    let errors: Vec<&Diagnostic> = found
        .iter()
        .filter(|d| d.severity == Severity::Error)
        .collect();
    if !errors.is_empty() && !change.force {
        let count = match errors.len() {
            1 => "1 error".to_owned(),
            many => format!("{many} errors"),
        };
        // People have read them above.
        let list: BTreeSet<&str> = errors.iter().map(|d| d.message.as_str()).collect();
        let list = if context.json {
            format!(": {}", Vec::from_iter(list).join("; "))
        } else {
            String::new()
        };
        let help = if Path::new(&change.name).is_file() {
            format!(
                "fix the errors (`quorate check {} --fix` suggests fixes), or use --force to \
                 load the rest",
                change.name
            )
        } else {
            "fix the errors and retry".to_owned()
        };
        return Err(Error::new(
            ErrorCode::InvalidConfiguration,
            format!("nothing was loaded: the configuration has {count}{list}"),
            help,
        )
        .exit(Exit::Configuration));
    }
    refuse_abandoning(Impact::of(current, &change.text), change)
}

fn refuse_abandoning(impact: Impact, change: &Change) -> Result<Impact> {
    if let (Some(first), false) = (impact.abandoned.first(), change.force) {
        return Err(Error::new(
            ErrorCode::StillRunning,
            format!(
                "cannot remove {} while running: the cluster would no longer stop it",
                impact.abandoned.join(", ")
            ),
            format!("run `quorate stop {first}` first, then remove it"),
        ));
    }
    Ok(impact)
}

/// The request that stores a change which [`vet`] has accepted.
pub fn request(current: &Current, change: &Change) -> Request {
    // What was forced before stays forced: only new errors refuse a change, and there are none.
    let had_errors = has_errors(&crm::parse(&current.text).1);
    Request::Apply {
        text: change.text.clone(),
        based_on: Some(current.state.document.revision),
        errors: if change.force || had_errors {
            OnErrors::Drop
        } else {
            OnErrors::Refuse
        },
        who: who(),
    }
}

/// Checks, shows, asks, keeps a backup, and proposes.
pub fn apply(context: &Context, current: &Current, change: &Change) -> Result {
    let change = &Change {
        text: unmasked(&change.text, current)?,
        ..change.clone()
    };
    if change.text == current.text {
        change.notes.iter().for_each(|note| context.note(note));
        context.say("No changes: the cluster already has this configuration.");
        return Ok(Exit::Done);
    }
    let impact = vet(context, current, change)?;
    let effect = impact.text();
    if !context.json {
        if !context.yes || std::io::stdout().is_terminal() {
            print!("{}", masked_diff(&current.text, &change.text));
        }
        change.notes.iter().for_each(|note| println!("{note}"));
        print!("{effect}");
    }
    let question = "The configuration will be changed as shown above.";
    confirm_shown(context, effect.clone(), question, |now| {
        // The cluster refuses the change if its configuration is another one by now.
        if now.state.document.revision != current.state.document.revision {
            return Ok(effect.clone());
        }
        Ok(refuse_abandoning(Impact::of(now, &change.text), change)?.text())
    })?;
    if let Err(reason) = backups::keep(current) {
        context.note(&format!(
            "warning: cannot back up the configuration: {reason}"
        ));
    }
    match Client::connect(context)?.ask(&request(current, change))? {
        Response::Done { text, index } => {
            if context.json {
                println!(
                    "{}",
                    json!({"done": text, "index": index.0, "impact": impact.json(), "notes": change.notes})
                );
            } else {
                println!("{text}");
            }
            if change.wait {
                return crate::progress::until_settled(context, index.0);
            }
            Ok(Exit::Done)
        }
        Response::Conflict {
            revision,
            text,
            who,
        } => Err(Error::new(
            ErrorCode::Conflict,
            format!(
                "{who} changed the configuration in the meantime (revision {revision}):\n{}",
                masked_diff(&current.text, &text)
            ),
            "review that change, then apply yours again",
        )
        .exit(Exit::Conflict)),
        other => Err(unexpected(&other)),
    }
}

/// What changes, without passwords and keys.
pub fn masked_diff(before: &str, after: &str) -> String {
    let (before, after) = crm::mask_both(before, after);
    unified_diff(&before, &after, "configuration")
}

/// A text with the secrets that the cluster has in the places where it has masks.
pub fn unmasked(text: &str, current: &Current) -> Result<String> {
    crm::unmask(text, &current.text).map_err(|e| {
        Error::new(
            ErrorCode::InvalidConfiguration,
            e.to_string(),
            "replace the mask with the real value, or have the agent read the value from a file",
        )
        .exit(Exit::Configuration)
    })
}

/// Why a file's statements cannot be taken up: its own findings are printed, with their places.
pub fn unreadable(name: &str, text: &str, why: &EditError, context: &Context) -> Error {
    let mut found = crm::parse(text).1;
    found.extend(crm::paste_damage(text));
    crm::keep_root_cause(&mut found);
    let change = Change::new(text.to_owned(), name);
    report(&found, &change, context);
    let reason = if has_errors(&found) && !context.json {
        format!("nothing was loaded: {name} has errors")
    } else {
        format!("nothing was loaded: {name}: {why}")
    };
    Error::new(
        ErrorCode::InvalidConfiguration,
        reason,
        "fix the errors and retry",
    )
    .exit(Exit::Configuration)
}

/// Prints findings; notes only where nothing is worse.
fn report(found: &[Diagnostic], change: &Change, context: &Context) {
    if context.json {
        return;
    }
    let whole = (
        if change.part.is_some() {
            "configuration"
        } else {
            &change.name
        },
        crm::mask_in_place(&change.text, found),
    );
    let part = change.part.as_deref().unwrap_or_default();
    let own = (change.name.as_str(), crm::mask_in_place(part, &[]));
    for diagnostic in without_repeats(found)
        .iter()
        .filter(|d| d.severity > Severity::Note)
    {
        let moved = moved(diagnostic, &change.text, part);
        let (name, text) = if moved.is_some() { &own } else { &whole };
        let source = Source { name, text };
        eprintln!(
            "{}",
            render(
                moved.as_ref().unwrap_or(diagnostic),
                source,
                std::io::stderr().is_terminal()
            )
        );
    }
}

/// A finding in the whole text as one in the part that brought the line, if that did.
fn moved(diagnostic: &Diagnostic, whole: &str, part: &str) -> Option<Diagnostic> {
    let span = diagnostic.span?;
    let begin = whole[..span.start].rfind('\n').map_or(0, |at| at + 1);
    let line = whole[begin..].lines().next()?;
    let mut from = 0;
    let at = part.lines().find_map(|own| {
        let at = from;
        from += own.len() + 1;
        (own == line).then_some(at)
    })?;
    let shifted = Span::new(span.start - begin + at, span.end - begin + at);
    (part.get(shifted.start..shifted.end) == whole.get(span.start..span.end)).then(|| Diagnostic {
        span: Some(shifted),
        related: Vec::new(),
        ..diagnostic.clone()
    })
}

/// Writes a text that only its owner reads, configurations hold passwords: whole or not at all, also over an earlier file.
pub fn write_private(path: &Path, text: &str) -> std::io::Result<()> {
    let is_special = std::fs::metadata(path).is_ok_and(|there| !there.is_file());
    if is_special {
        // A pipe or a terminal keeps nothing, and nothing may take its place.
        return std::fs::write(path, text);
    }
    // What a link names is written, not the link.
    let path = std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    files::write(&path, text.as_bytes(), 0o600).map_err(|e| e.source)
}

/// Corrects an operator's own file: whole or not at all; it stays readable for whom it was.
pub fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    use std::os::unix::fs::{MetadataExt, chown};
    let before = std::fs::metadata(path)?;
    write_private(path, text)?;
    chown(path, Some(before.uid()), Some(before.gid()))?;
    std::fs::set_permissions(path, before.permissions())
}

/// Writes such a text into a file that must not be there yet: nobody can have put a link in its place.
pub fn write_new_private(path: &Path, text: &str) -> std::io::Result<()> {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;
    let mut file = std::fs::OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

/// A configuration file as crm text, `-` being standard input.
///
/// XML with duplicate ids is refused, unless it is forced or the cluster already has this configuration.
pub fn read_file(path: &Path, current: &str, force: bool) -> Result<String> {
    let source = reader::Source::read(path)?.configuration()?;
    let text = to_crm(&source.name, &source.text)?;
    if source.format == Format::Xml
        && let Err(error) = source.refuse_damage()
    {
        if !force && text != current {
            return Err(error);
        }
        eprintln!("warning: {}", error.reason);
    }
    Ok(text)
}

/// A backup as crm text. It is what a cluster stored, so it may be empty and is not cleaned up.
pub fn read_backup(path: &Path) -> Result<String> {
    let source = reader::Source::read(path)?;
    to_crm(&source.name, source.exact_text()?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{FileTypeExt, MetadataExt, PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_text_with_passwords_is_its_owners_alone_also_over_an_earlier_file() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("db.crm");
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        std::fs::write(&file, "earlier").unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o644)).unwrap();
        // His own, whatever it is called.
        let neighbour = folder.path().join("db.new");
        std::fs::write(&neighbour, "mine").unwrap();
        // Who has the earlier one open reads that to its end: it is replaced, not cut off.
        let before = std::fs::metadata(&file).unwrap().ino();
        write_private(&file, "passwd=tiger").unwrap();
        assert_eq!(mode(&file), 0o600);
        assert_ne!(std::fs::metadata(&file).unwrap().ino(), before);
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "passwd=tiger");
        assert_eq!(std::fs::read_to_string(&neighbour).unwrap(), "mine");

        // What is corrected in place is for whom it was.
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o640)).unwrap();
        replace(&file, "passwd=bear").unwrap();
        assert_eq!(mode(&file), 0o640);

        let link = folder.path().join("link.crm");
        symlink(&file, &link).unwrap();
        write_private(&link, "passwd=lion").unwrap();
        assert!(std::fs::symlink_metadata(&link).unwrap().is_symlink());
        assert_eq!(std::fs::read_to_string(&file).unwrap(), "passwd=lion");

        write_private(Path::new("/dev/null"), "passwd=tiger").unwrap();
        let device = std::fs::metadata("/dev/null").unwrap();
        assert!(device.file_type().is_char_device());
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 3);
    }
}
