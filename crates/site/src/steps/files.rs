//! Generated files, and the step that writes them. The host records the checksum of each, which tells an edit by hand from an earlier version.

use std::collections::BTreeSet;

use data_encoding::BASE64;

use super::restart::Unit;
use super::{Change, ChangeKind, Run, Step, Steps, diff, in_turn};
use crate::host::{STATE, Script, cmd, sh};
use crate::plan::Instance;
use crate::{Error, Result, quote};

const SCRIPTS: &str = include_str!("files.sh");

/// The first line of each generated file that allows comments.
const NOTICE: &str = "# Written by `quorate up`. Change the site file, not this file.\n";

/// A file on a host.
#[derive(Clone)]
pub struct File {
    /// Its absolute path.
    pub path: String,
    /// Its content.
    pub text: String,
    /// Its owner.
    pub user: &'static str,
    /// Its group; root, if the host has no such group.
    pub group: String,
    /// Its permissions.
    pub mode: u32,
    /// What must restart when it changes.
    pub(crate) restarts: Vec<Unit>,
    /// The whole content is a secret.
    pub is_secret: bool,
    /// The condition under which a file that `up` did not write may be replaced without asking.
    pub(crate) replaceable_if: Script,
    /// The beginnings of lines that only a new instance needs. Their change restarts nothing.
    pub(crate) read_once: &'static [&'static str],
    /// Checks a new version as its consumer reads it, before that replaces the present one. Its last argument is a path.
    pub(crate) verifier: Script,
    /// Gives a new version to the running service, in the same way.
    pub(crate) loader: Script,
}

impl File {
    pub(crate) fn new(path: impl Into<String>, text: &str) -> Self {
        Self::verbatim(path, &format!("{NOTICE}{text}"))
    }

    pub(crate) fn verbatim(path: impl Into<String>, text: &str) -> Self {
        Self {
            path: path.into(),
            text: text.to_owned(),
            user: "root",
            group: "root".into(),
            mode: 0o644,
            restarts: Vec::new(),
            is_secret: false,
            replaceable_if: cmd!["false"],
            read_once: &[],
            verifier: Script::default(),
            loader: Script::default(),
        }
    }

    pub(crate) fn secret(path: impl Into<String>, value: &str) -> Self {
        Self {
            mode: 0o600,
            is_secret: true,
            ..Self::verbatim(path, value)
        }
    }

    /// A systemd unit that replaces the package's.
    pub(crate) fn unit(unit: Unit, text: &str) -> Self {
        Self::new(format!("/etc/systemd/system/{}.service", unit.name), text).restarting(unit)
    }

    pub(crate) fn drop_in(unit: Unit, text: &str) -> Self {
        let path = format!(
            "/etc/systemd/system/{}.service.d/quorate-site.conf",
            unit.name
        );
        Self::new(path, text).restarting(unit)
    }

    pub(crate) fn restarting(mut self, unit: Unit) -> Self {
        self.restarts.push(unit);
        self
    }

    pub(crate) fn verified_by(self, verifier: Script) -> Self {
        Self { verifier, ..self }
    }

    /// Whether a service that has read `earlier` must restart.
    pub(crate) fn outdates(&self, earlier: &str) -> bool {
        let matters = |line: &&str| !self.read_once.iter().any(|start| line.starts_with(start));
        self.read_once.is_empty()
            || self
                .text
                .lines()
                .filter(matters)
                .ne(earlier.lines().filter(matters))
    }

    fn given_to(&self, command: &Script) -> Script {
        command
            .clone()
            .under(cmd!["with_file", self.text])
            .quietly()
    }

    pub(crate) fn with_mode(self, mode: u32) -> Self {
        Self { mode, ..self }
    }

    pub(crate) fn readable_by(self, group: &str) -> Self {
        Self {
            group: group.to_owned(),
            mode: 0o640,
            ..self
        }
    }
}

/// A file that differs from what the site needs.
struct Outdated<'a> {
    file: &'a File,
    /// Its present content, if it exists.
    content: Option<String>,
    /// It was written neither by `up` nor by its package.
    is_edited: bool,
}

impl Outdated<'_> {
    fn is_replaced(&self) -> bool {
        self.content
            .as_ref()
            .is_some_and(|it| *it != self.file.text)
    }
}

/// Writes those of the files that differ, on the step's host.
pub fn write<'a>(run: &'a Run<'a>, step: &Step<'a>, files: Vec<File>) -> Steps<'a> {
    let host = step.host;
    let [to_verify, to_check] = [files.clone(), files.clone()];
    let verify = move || {
        let outdated = find_outdated(run, host, &to_verify)?;
        let mut replaced = outdated
            .iter()
            .filter(|it| it.is_replaced() && it.file.verifier != Script::default());
        replaced.try_for_each(|Outdated { file, .. }| {
            run.execute(host, &file.given_to(&file.verifier))
                .map_err(|error| {
                    let message =
                        format!("the new {} would not work: {}", file.path, error.message);
                    Error::input(message, "correct the site's files, or pass --force")
                })
        })
    };
    let check = move || {
        let outdated = find_outdated(run, host, &to_check)?;
        let Some(mut change) = describe(&outdated, run.seen.enrolled.contains(host)) else {
            return Ok(None);
        };
        for unit in affected(&outdated) {
            change.outdates.extend(
                run.succeeds(host, &unit.is_running)?
                    .then(|| Instance::new(&unit.name, host)),
            );
        }
        Ok(Some(change))
    };
    let change = move || {
        let outdated = find_outdated(run, host, &files)?;
        let replaced = outdated.iter().filter(|it| it.is_replaced());
        // First, so that an interruption cannot leave a changed file without its restart. Last, for a unit that systemd has restarted meanwhile.
        let request = Script::from_iter(affected(&outdated).into_iter().map(Unit::request));
        let script = request
            .clone()
            .then(
                replaced
                    .map(|it| it.file.given_to(&it.file.loader))
                    .collect(),
            )
            .then(sh!(begin_replacing_files))
            .then(Script::from_iter(outdated.iter().map(replace)))
            .then(request);
        run.execute(host, &script)
    };
    in_turn([
        step.clone().verify(verify).only_if(!run.is_forced),
        step.clone().usually("write them").ensure(check, change),
    ])
}

fn affected<'a>(outdated: &[Outdated<'a>]) -> BTreeSet<&'a Unit> {
    let read = outdated.iter().filter(|it| {
        it.content
            .as_ref()
            .is_none_or(|earlier| it.file.outdates(earlier))
    });
    BTreeSet::from_iter(read.flat_map(|it| &it.file.restarts))
}

/// Restores the versions that these files had when a run last finished. Returns those that had another.
pub fn put_back(run: &Run<'_>, host: &str, mut files: Vec<File>) -> Result<Vec<File>> {
    // The running service has the new version of these.
    files.retain(|it| it.loader == Script::default());
    let restored = run.sh(
        host,
        &sh!(begin_replacing_files).then(
            files
                .iter()
                .map(|it| sh!(put_file_back, attributes(it)))
                .collect(),
        ),
    )?;
    files.retain(|file| restored.lines().any(|it| it == file.path));
    Ok(files)
}

/// The present versions have proved to work.
pub fn forget_previous() -> Script {
    cmd!["rm", "-rf", format!("{STATE}/previous")].then(sh!(forget_foreign_files))
}

/// The present version of one file must stay, whatever fails later.
pub fn forget_previous_of(path: &str) -> Script {
    cmd!["rm", "-f", format!("{STATE}/previous/{}", quote::url(path))]
}

/// Removes a file that `up` has written, with its record.
pub fn remove(path: &str) -> Script {
    sh!(remove_file, path, quote::url(path))
}

/// The first arguments of the script file's functions: the path, the name of its record, owner, group and mode.
fn attributes(file: &File) -> [String; 5] {
    [
        file.path.clone(),
        quote::url(&file.path),
        file.user.to_owned(),
        file.group.clone(),
        format!("{:o}", file.mode),
    ]
}

fn find_outdated<'a>(run: &Run<'_>, host: &str, files: &'a [File]) -> Result<Vec<Outdated<'a>>> {
    let examine =
        |file: &File| (file.replaceable_if.clone()).under(sh!(examine_file, attributes(file)));
    let output = run.sh(host, &files.iter().map(examine).collect())?;
    let compare = |(file, line): (&'a File, &str)| {
        let words: Vec<&str> = line.split(' ').collect();
        let bytes = words
            .get(2)
            .and_then(|text| BASE64.decode(text.as_bytes()).ok());
        let content = bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        let is_equal = content.as_ref() == Some(&file.text);
        (!is_equal || words[1] != "same").then(|| Outdated {
            file,
            content,
            is_edited: !is_equal && words[0] == "edited",
        })
    };
    Ok(files
        .iter()
        .zip(output.lines())
        .filter_map(compare)
        .collect())
}

fn describe(outdated: &[Outdated<'_>], is_member: bool) -> Option<Change> {
    let summary = match outdated {
        [] => return None,
        [one] => format!("write {}", one.file.path),
        many => format!("write {} files", many.len()),
    };
    let difference = |Outdated { file, content, .. }: &Outdated<'_>| match content {
        Some(content) if *content == file.text => {
            format!("{}: its owner, mode or record differs\n", file.path)
        }
        _ if file.is_secret => format!("{}: a secret, not shown\n", file.path),
        content => diff(&file.path, content.as_deref().unwrap_or(""), &file.text),
    };
    let edited = outdated.iter().filter(|o| o.is_edited);
    let edited: Vec<&str> = edited.map(|o| o.file.path.as_str()).collect();
    let existing = outdated
        .iter()
        .filter(|it| it.is_edited || is_member && it.content.is_some());
    Some(Change {
        kind: ChangeKind::Files(outdated.len()),
        diff_of_existing: existing.map(difference).collect(),
        diff: outdated.iter().map(difference).collect(),
        question: (!edited.is_empty()).then(|| {
            let paths = edited.join(", ");
            format!("these files were edited by hand and will be replaced, with a copy kept in {STATE}/edited: {paths}")
        }),
        ..Change::to(summary)
    })
}

fn replace(outdated: &Outdated<'_>) -> Script {
    let file = outdated.file;
    let keep = outdated.is_edited.then(|| sh!(keep_edited_file, file.path));
    Script::from_iter(keep).then(sh!(replace_file, attributes(file), file.text))
}
