//! Writes a host's files. The host records the checksum of each, which tells an edit by hand from an earlier version.

use std::collections::BTreeSet;

use data_encoding::{BASE64, HEXLOWER};

use super::restart;
use super::step::{Change, Run, STATE, Step, diff};
use crate::render::{self, File};
use crate::{Result, quote};

/// A file that differs from what the site needs.
struct Outdated<'a> {
    file: &'a File,
    /// Its present content, if it exists.
    content: Option<String>,
    /// It was written neither by `up` nor by its package.
    is_edited: bool,
}

pub fn write(run: &Run<'_>, host: &str) -> Result<()> {
    let files = render::files(run.site, run.secrets, host);
    if files.is_empty() {
        return Ok(());
    }
    write_these(run, &Step::new(host, "files"), &files)
}

pub fn write_these(run: &Run<'_>, step: &Step<'_>, files: &[File]) -> Result<()> {
    let host = step.host;
    let check = || {
        let outdated = find_outdated(run, host, files)?;
        if run.is_plan {
            let units = outdated.iter().flat_map(|o| &o.file.restarts);
            restart::note_planned(run, host, units.collect())?;
        }
        Ok(describe(&outdated))
    };
    run.ensure(step, check, || {
        let outdated = find_outdated(run, host, files)?;
        let units = BTreeSet::from_iter(outdated.iter().flat_map(|o| &o.file.restarts));
        // First, so that an interruption cannot leave a changed file without its restart.
        let mut script: String = units
            .into_iter()
            .map(|unit| restart::request(unit))
            .collect();
        script += &format!(
            "install -d -m 700 {STATE} {STATE}/files\ntrap 'systemctl daemon-reload' EXIT\n"
        );
        script.extend(outdated.iter().map(replace));
        run.execute(host, &script)
    })
}

/// Where the checksums of a file's versions are.
fn record(file: &File) -> String {
    format!("{STATE}/files/{}", quote::url(&file.path))
}

/// Shell text for the file's owner and group.
fn owner(file: &File) -> String {
    format!(
        "{}:$(getent group {group} >/dev/null && echo {group} || echo root)",
        file.user,
        group = file.group
    )
}

fn find_outdated<'a>(run: &Run<'_>, host: &str, files: &'a [File]) -> Result<Vec<Outdated<'a>>> {
    let mut script = format!(
        "pristine() {{ {}\n}}\n",
        run.site.distribution().is_pristine
    );
    for file in files {
        script += &format!(
            r#"if [ -e {path} ]; then
    if grep -qxs "$(sha256sum <{path} | cut -c-64)" {record} || {replaceable} || pristine {path}; then printf 'known '; else printf 'edited '; fi
    if [ "$(stat -L -c '%U:%G %a' {path})" = "{owner} {mode:o}" ]; then printf 'same '; else printf 'other '; fi
    base64 -w0 {path}
fi
echo
"#,
            path = file.path,
            record = record(file),
            replaceable = file.replaceable_if,
            owner = owner(file),
            mode = file.mode,
        );
    }
    let output = run.sh(host, &script)?;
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

fn describe(outdated: &[Outdated<'_>]) -> Option<Change> {
    let summary = match outdated {
        [] => return None,
        [one] => format!("write {}", one.file.path),
        many => format!("write {} files", many.len()),
    };
    let difference = |Outdated { file, content, .. }: &Outdated<'_>| match content {
        Some(content) if *content == file.text => format!("{}: owner or mode differs\n", file.path),
        _ if file.is_secret => format!("{}: a secret, not shown\n", file.path),
        content => diff(&file.path, content.as_deref().unwrap_or(""), &file.text),
    };
    let edited = outdated.iter().filter(|o| o.is_edited);
    let edited: Vec<&str> = edited.map(|o| o.file.path.as_str()).collect();
    Some(Change {
        diff: outdated.iter().map(difference).collect(),
        question: (!edited.is_empty()).then(|| {
            let paths = edited.join(", ");
            format!("these files were edited by hand and will be replaced, with a copy kept in {STATE}/edited: {paths}")
        }),
        ..Change::to(summary)
    })
}

/// The record has both versions while the file is replaced.
fn replace(outdated: &Outdated<'_>) -> String {
    let file = outdated.file;
    let sum =
        HEXLOWER.encode(ring::digest::digest(&ring::digest::SHA256, file.text.as_bytes()).as_ref());
    let (path, record) = (&file.path, record(file));
    let keep = match outdated.is_edited {
        true => format!(
            "mkdir -p {STATE}/edited; cp -pL --backup=numbered --parents {path} {STATE}/edited\n"
        ),
        false => String::new(),
    };
    format!(
        r#"{keep}mkdir -p "$(dirname {path})"; rm -f {path}.quorate-new
(umask 077; printf %s {text} >{path}.quorate-new)
chown {owner} {path}.quorate-new; chmod {mode:o} {path}.quorate-new
echo {sum} >>{record}; sync {record} {path}.quorate-new
mv {path}.quorate-new {path}; sync "$(dirname {path})"; echo {sum} >{record}
"#,
        text = quote::shell(&file.text),
        owner = owner(file),
        mode = file.mode,
    )
}
