//! `edit` and `filter`: the configuration, or some of its statements, passes through another program.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use quorate_model::crm::{self, Document, Statement, Verb};

use super::logical_lines;
use crate::configure::editor::run_editor;
use crate::configure::show::shown;
use crate::configure::{to_crm, write_new_private};
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::reader::Source;

/// What changes the text.
#[derive(Debug, Clone, Copy)]
pub enum Program<'a> {
    /// The operator's editor.
    Editor,
    /// A shell command. It gets each statement as one line.
    Filter(&'a str),
}

/// The whole text after `program` has changed the statements `ids` (none: all), and the file with the program's result.
pub fn pass(
    document: &Document,
    ids: &[String],
    as_xml: bool,
    program: Program<'_>,
) -> Result<(String, PathBuf)> {
    if as_xml && !ids.is_empty() {
        let help = "leave out `xml` or the IDs; to replace one object by XML: cibadmin --replace";
        return Err(Error::new(
            ErrorCode::Unsupported,
            "single objects cannot be edited as XML",
            help,
        )
        .exit(Exit::Usage));
    }
    // This reports unknown IDs.
    let mut offered = shown(document, ids, as_xml)?;
    let statements = document.statements().iter();
    let chosen: Vec<&Statement> = statements
        .filter(|it| ids.is_empty() || ids.contains(&it.id))
        .collect();
    let is_whole = as_xml || (ids.is_empty() && matches!(program, Program::Editor));
    let form = |statement: &Statement| {
        let source = &document.print()[statement.span.start..statement.span.end];
        match program {
            Program::Editor => source.to_owned(),
            Program::Filter(_) => Vec::from_iter(
                source
                    .lines()
                    .map(|line| line.trim().trim_end_matches('\\').trim_end()),
            )
            .join(" "),
        }
    };
    if !is_whole {
        offered = chosen
            .iter()
            .map(|statement| form(statement) + "\n")
            .collect();
    }
    let name = format!(
        "quorate-{}-{}.crm",
        std::process::id(),
        jiff::Timestamp::now().as_nanosecond()
    );
    let path = std::env::temp_dir().join(name);
    write_new_private(&path, &offered).map_err(|e| {
        Error::new(
            ErrorCode::Io,
            format!("cannot write {}: {e}", path.display()),
            "set TMPDIR to a writable directory",
        )
    })?;
    let result = match program {
        Program::Editor => {
            run_editor(&path)?;
            Source::read(&path)?.exact_text()?.to_owned()
        }
        Program::Filter(command) => {
            let output = filter(command, &path);
            let _ = std::fs::remove_file(&path);
            output?
        }
    };
    let text = if result == offered {
        document.print().to_owned()
    } else if is_whole {
        to_crm(&path.display().to_string(), &result)?
    } else {
        merged(document, &chosen, &form, logical_lines(&result))
    };
    Ok((text, path))
}

fn filter(command: &str, input: &Path) -> Result<String> {
    let failed = |why: String| {
        Error::new(
            ErrorCode::ProgramFailed,
            format!("the filter failed: {why}"),
            "nothing was changed",
        )
    };
    let input = std::fs::File::open(input).map_err(|e| failed(e.to_string()))?;
    let output = Command::new("sh")
        .args(["-c", command])
        .stdin(input)
        .stderr(Stdio::inherit())
        .output();
    let output = output.map_err(|e| failed(e.to_string()))?;
    if !output.status.success() || output.stdout.trim_ascii().is_empty() {
        return Err(failed(format!(
            "{}, {} bytes of output",
            output.status,
            output.stdout.len()
        )));
    }
    String::from_utf8(output.stdout).map_err(|e| failed(e.to_string()))
}

/// Each chosen statement is replaced in place by its new form, or removed if it has none. Other lines are appended.
fn merged(
    document: &Document,
    chosen: &[&Statement],
    form: &dyn Fn(&Statement) -> String,
    mut lines: Vec<String>,
) -> String {
    let (source, mut text, mut at) = (document.print(), String::new(), 0);
    for statement in chosen {
        let old = form(statement);
        let unchanged = lines.iter().position(|line| *line == old);
        let new = unchanged.or_else(|| {
            lines
                .iter()
                .position(|line| is_same_object(&old, line, statement))
        });
        text += &source[at..statement.span.start];
        at = statement.span.end;
        match new.map(|index| lines.remove(index)) {
            Some(line) if line == old => text += &source[statement.span.start..at],
            Some(line) => text += &line,
            None => at += usize::from(source[at..].starts_with('\n')),
        }
    }
    text += &source[at..];
    if !lines.is_empty() && !text.is_empty() && !text.ends_with('\n') {
        text.push('\n');
    }
    text.extend(lines.into_iter().map(|line| line + "\n"));
    text
}

/// Whether `new` has the verb of `old`, and its ID where that is spelled out.
fn is_same_object(old: &str, new: &str, statement: &Statement) -> bool {
    let (old, new) = (crm::words(old), crm::words(new));
    let id_at = old
        .iter()
        .take(3)
        .skip(1)
        .position(|word| word.trim_end_matches(':') == statement.id);
    new.first().and_then(|word| Verb::from_word(word)) == Some(statement.verb)
        && id_at.is_none_or(|at| new.get(at + 1) == old.get(at + 1))
}
