//! The statements and commands of `crm configure`, which are collected and applied as one change.

mod external;
mod review;

use std::path::{Path, PathBuf};

use quorate_core::base::ids::base;
use quorate_model::crm::{self, Document, OnExisting, Verb};
use serde_json::json;

use self::external::Program;
use super::show::shown;
use crate::configure::{Change, Current, Impact, apply, read_file, unreadable, write_private};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::reader::Source;

/// Runs one command, or those on standard input.
pub fn configure(words: &[String], force: bool, context: &Context) -> Result {
    let mut session = Pending::open(force, context)?;
    if matches!(words, [] | [_]) && words.first().is_none_or(|word| word == "-") {
        let input = Source::read(Path::new("-"))?.script()?;
        for line in logical_lines(&input) {
            let first = line.split_whitespace().next().unwrap_or("");
            if matches!(first, "quit" | "exit" | "bye" | "end" | "up" | "cd") {
                break;
            }
            session.run(&line, &crm::words(&line))?;
        }
    } else {
        // A single argument is a statement as it stands; several were taken apart by the shell.
        match words {
            [one] => session.run(one, &crm::words(one))?,
            many => {
                let quoted: Vec<String> = many.iter().map(|word| requote(word)).collect();
                session.run(&quoted.join(" "), many)?;
            }
        }
    }
    session.commit()
}

/// Changes that are applied as one.
pub struct Pending {
    /// What they are based on.
    current: Current,
    session: Session,
    /// The files that the editor wrote. They are kept until their content is applied.
    edited_files: Vec<PathBuf>,
}

impl Pending {
    /// Starts from the cluster's configuration.
    pub fn open(force: bool, context: &Context) -> Result<Self> {
        let current = Current::fetch(context)?;
        let held = current.state.holders.keys();
        let session = Session {
            text: current.text.clone(),
            notes: Vec::new(),
            running: held.map(|id| base(id).to_owned()).collect(),
            force,
            name: "configure".to_owned(),
            part: String::new(),
            replaced: None,
            has_answered: false,
            context: context.clone(),
        };
        Ok(Self {
            current,
            session,
            edited_files: Vec::new(),
        })
    }

    /// Whether the text differs from the cluster's.
    pub fn has_changes(&self) -> bool {
        self.session.text != self.current.text
    }

    /// Runs one command or statement. `commit` only notes its `force`: the caller decides when to commit.
    pub fn run(&mut self, line: &str, words: &[String]) -> Result<()> {
        let parts: Vec<&str> = words.iter().map(String::as_str).collect();
        let session = &mut self.session;
        match parts[..] {
            ["commit", ref rest @ ..]
                if rest.iter().all(|word| matches!(*word, "force" | "replace")) =>
            {
                session.force |= rest.contains(&"force");
            }
            ["commit", ..] => return Err(usage("commit [force]")),
            ["refresh"] => *self = Self::open(session.force, &session.context)?,
            ["verify"] => review::verify(&self.current, &session.text)?,
            ["simulate" | "ptest", ..] => {
                session.answer(&Impact::of(&self.current, &session.text).text());
            }
            ["get_property" | "get-property", ref rest @ ..] => {
                session.answer(&review::properties(&session.document(), rest)?);
            }
            ["show", .., "changed"] => {
                let ids = review::changed(&self.current.document(), &session.document());
                if !ids.is_empty() {
                    session.answer(&crm::mask(&shown(
                        &session.document(),
                        &ids,
                        parts[1] == "xml",
                    )?));
                }
            }
            ["edit", ..] => self.pass(&words[1..], Program::Editor)?,
            ["filter", command, ..] => self.pass(&words[2..], Program::Filter(command))?,
            [
                word @ ("cib" | "cibstatus" | "template" | "assist" | "history" | "graph"
                | "rsctest" | "default-timeouts" | "schema"),
                ..,
            ] => {
                let help = "`crm configure help` lists the commands; to try a change without applying it: quorate plan FILE";
                return Err(Error::new(
                    ErrorCode::Unsupported,
                    format!("`configure {word}` is not supported"),
                    help,
                )
                .exit(Exit::Usage));
            }
            _ => session.run(line, words)?,
        }
        Ok(())
    }

    /// `edit` and `filter`, with `[xml] [changed | ID...]`.
    fn pass(&mut self, words: &[String], program: Program<'_>) -> Result<()> {
        let as_xml = words.first().is_some_and(|word| word == "xml");
        let document = self.session.document();
        let mut ids = words[usize::from(as_xml)..].to_vec();
        if ids == ["changed"] {
            ids = review::changed(&self.current.document(), &document);
            if ids.is_empty() {
                return Ok(());
            }
        }
        let (text, file) = external::pass(&document, &ids, as_xml, program)?;
        if text == self.session.text {
            let _ = std::fs::remove_file(file);
        } else if file.exists() {
            self.edited_files.push(file);
        }
        self.session.text = text;
        Ok(())
    }

    /// Applies the changes, with the checks of `quorate apply`.
    pub fn commit(&self) -> Result {
        let session = &self.session;
        if !self.has_changes() {
            if session.context.json && !session.has_answered {
                session.context.say("No changes.");
            }
            return Ok(Exit::Done);
        }
        let mut change = Change {
            notes: session.notes.clone(),
            force: session.force,
            part: (!session.part.is_empty()).then(|| session.part.clone()),
            ..Change::new(session.text.clone(), &session.name)
        };
        if let Some(replaced) = &session.replaced {
            crate::configure::barriers::keep(replaced, &mut change)?;
        }
        let result = apply(&session.context, &self.current, &change);
        for file in &self.edited_files {
            match result {
                Ok(_) => drop(std::fs::remove_file(file)),
                Err(_) => eprintln!("Your edits are saved in {}.", file.display()),
            }
        }
        result
    }
}

struct Session {
    text: String,
    notes: Vec<String>,
    /// The primitives that may be running.
    running: Vec<String>,
    force: bool,
    name: String,
    /// The statements that were given, where they are not the whole text.
    part: String,
    /// The text before the first `erase` or `load`.
    replaced: Option<String>,
    /// Something was printed for a command, which then is the answer.
    has_answered: bool,
    context: Context,
}

impl Session {
    fn document(&self) -> Document {
        crm::parse(&self.text).0
    }

    /// One command or statement on the text so far: as the language writes it, and its words as they are meant.
    fn run(&mut self, line: &str, words: &[String]) -> Result<()> {
        let Some((first, rest)) = words.split_first() else {
            return Ok(());
        };
        let rest: Vec<&str> = rest.iter().map(String::as_str).collect();
        if matches!(first.as_str(), "erase" | "load") && self.replaced.is_none() {
            self.replaced = Some(self.text.clone());
        }
        match first.as_str() {
            // There is no schema version to upgrade.
            "_regtest" | "_test" | "upgrade" => Ok(()),
            "show" => self.show(&rest),
            // A name alone is a question.
            "property" if !rest.is_empty() && rest.iter().all(|word| is_name(word)) => {
                self.has_answered = true;
                super::show::properties(&self.document(), &rest, &self.context).map(drop)
            }
            "delete" | "remove" | "rm" | "del" => {
                let names: Vec<&str> = rest
                    .into_iter()
                    .filter(|word| !matches!(*word, "--force" | "-f"))
                    .collect();
                // What is deleted by name is not kept, even if it is DRBD's constraint.
                if let Some(replaced) = &mut self.replaced {
                    crate::configure::barriers::release(replaced, &names);
                }
                self.edited(
                    self.document()
                        .remove(&names)
                        .map(|edited| (edited.text, edited.notes)),
                )
            }
            "rename" => match rest.as_slice() {
                [old, _] if !self.force && self.running.iter().any(|id| id == old) => {
                    Err(Error::new(
                        ErrorCode::StillRunning,
                        format!(
                            "cannot rename `{old}` while it may be running: it would start under the new name before it has stopped"
                        ),
                        format!("run `quorate stop {old}`, rename it, then start it again"),
                    ))
                }
                [old, new] => self.edited(
                    self.document()
                        .rename(old, new)
                        .map(|edited| (edited.text, edited.notes)),
                ),
                _ => Err(usage("rename OLD NEW")),
            },
            "erase" => {
                let nodes: Vec<String> = match rest.as_slice() {
                    ["nodes"] => Vec::new(),
                    _ => self
                        .document()
                        .statements()
                        .iter()
                        .filter(|s| s.verb == Verb::Node)
                        .map(|s| self.text[s.span.start..s.span.end].to_owned())
                        .collect(),
                };
                self.text = nodes.iter().map(|node| format!("{node}\n")).collect();
                Ok(())
            }
            "load" => self.load(&rest),
            "save" => match rest.as_slice() {
                ["xml", file] => self.save(file, &shown(&self.document(), &[], true)?),
                [file] => self.save(file, &self.text.clone()),
                _ => Err(usage("save [xml] FILE")),
            },
            "modgroup" => self.modgroup(&rest),
            "set" => self.set(&rest),
            _ => {
                let result = self.document().define(line, OnExisting::Refuse);
                self.part.push_str(line);
                self.part.push('\n');
                self.edited(result.map(|edited| (edited.text, edited.notes)))
            }
        }
    }

    fn edited(
        &mut self,
        result: std::result::Result<(String, Vec<String>), crm::EditError>,
    ) -> Result<()> {
        let (text, notes) = result.map_err(|e| {
            Error::new(ErrorCode::InvalidConfiguration, e.to_string(), "").exit(Exit::Configuration)
        })?;
        self.text = text;
        self.notes.extend(notes);
        Ok(())
    }

    fn show(&mut self, rest: &[&str]) -> Result<()> {
        let as_xml = rest.first() == Some(&"xml");
        let ids: Vec<String> = rest
            .iter()
            .skip(usize::from(as_xml))
            .map(|id| (*id).to_owned())
            .collect();
        let text = crm::mask(&shown(&self.document(), &ids, as_xml)?);
        self.answer(&text);
        Ok(())
    }

    /// Prints a text that was asked for.
    fn answer(&mut self, text: &str) {
        self.has_answered = true;
        if self.context.json {
            println!("{}", json!({ "text": text }));
        } else {
            print!("{text}");
        }
    }

    fn save(&mut self, file: &str, text: &str) -> Result<()> {
        if file == "-" {
            self.answer(text);
            return Ok(());
        }
        write_private(Path::new(file), text)
            .map_err(|e| Error::new(ErrorCode::Io, format!("cannot write {file}: {e}"), ""))?;
        if self.context.json {
            self.has_answered = true;
            self.context
                .say(&format!("Saved the configuration to {file}."));
        }
        Ok(())
    }

    /// `load [xml] {replace|update|push} FILE`.
    fn load(&mut self, rest: &[&str]) -> Result<()> {
        let rest = if rest.first() == Some(&"xml") {
            &rest[1..]
        } else {
            rest
        };
        let [method, file] = rest else {
            return Err(usage("load [xml] {replace|update|push} FILE"));
        };
        let text = read_file(Path::new(file), &self.text, self.force)?;
        (*file).clone_into(&mut self.name);
        match *method {
            "replace" | "push" => {
                self.text = text;
                Ok(())
            }
            "update" if self.document().statements().is_empty() => {
                self.text = text;
                Ok(())
            }
            "update" => {
                let edited = self
                    .document()
                    .define(&text, OnExisting::Replace)
                    .map_err(|why| unreadable(file, &text, &why, &self.context))?;
                self.part.push_str(&text);
                self.edited(Ok((edited.text, edited.notes)))
            }
            _ => Err(usage("load [xml] {replace|update|push} FILE")),
        }
    }

    /// `modgroup GROUP {add RESOURCE [{after|before} OTHER] | remove RESOURCE}`.
    fn modgroup(&mut self, rest: &[&str]) -> Result<()> {
        let (group, change) = match rest {
            [group, "add", resource] => (group, crm::GroupChange::Append(resource)),
            [group, "add", resource, "after", other] => {
                (group, crm::GroupChange::After(resource, other))
            }
            [group, "add", resource, "before", other] => {
                (group, crm::GroupChange::Before(resource, other))
            }
            [group, "remove", resource] => (group, crm::GroupChange::Remove(resource)),
            _ => {
                return Err(usage(
                    "modgroup GROUP {add RESOURCE [{after|before} OTHER] | remove RESOURCE}",
                ));
            }
        };
        let result = self.document().change_group(group, change);
        self.edited(result.map(|text| (text, Vec::new())))
    }

    /// `set RESOURCE.PARAMETER VALUE`.
    fn set(&mut self, rest: &[&str]) -> Result<()> {
        let [path, value] = rest else {
            return Err(usage("set RESOURCE.[OPERATION.[INTERVAL.]]NAME VALUE"));
        };
        let result = self.document().set_path(path, value);
        self.edited(result.map(|text| (text, Vec::new())))
    }
}

/// Neither `name=value` nor the name of a set (`cib-bootstrap-options:`).
fn is_name(word: &str) -> bool {
    !word.contains(['=', ':', '$'])
}

fn usage(text: &str) -> Error {
    Error::new(
        ErrorCode::Usage,
        "missing or invalid arguments",
        format!("usage: {text}"),
    )
    .exit(Exit::Usage)
}

/// Lines with their continuations, comments and blank lines left out.
pub fn logical_lines(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for part in text.lines() {
        if line.is_empty() && (part.trim().is_empty() || part.trim_start().starts_with('#')) {
            continue;
        }
        // Inside a statement, `#uname` and its like are words.
        let comment = part.trim_start().strip_prefix('#');
        if comment.is_some_and(|rest| rest.is_empty() || rest.starts_with([' ', '\t', '#'])) {
            continue;
        }
        line.push_str(part);
        if part.trim_end().ends_with('\\') {
            line.push('\n');
        } else {
            lines.push(std::mem::take(&mut line));
        }
    }
    if !line.is_empty() {
        lines.push(line);
    }
    lines
}

/// A shell word as the language wants it: values with blanks get their quotes back.
fn requote(word: &str) -> String {
    let needs = |text: &str| {
        text.is_empty()
            || text.contains(|c: char| {
                c.is_whitespace() || matches!(c, '"' | '\'' | '\\' | '\u{feff}')
            })
    };
    if !needs(word) {
        return word.to_owned();
    }
    let quote = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""));
    match word.split_once('=') {
        Some((name, value)) if !needs(name) => format!("{name}={}", quote(value)),
        _ => quote(word),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use quorate_agents::{Surroundings, stonith};
    use quorate_core::api::event::AgentCall;
    use quorate_model::cib::SetKind;

    use super::*;

    const DEVICE: &str = "primitive f stonith:fence_ipmilan params ip=10.0.0.1 passwd=old\n";

    fn session() -> Session {
        Session {
            running: Vec::new(),
            text: DEVICE.to_owned(),
            notes: Vec::new(),
            force: false,
            name: "configure".to_owned(),
            part: String::new(),
            replaced: None,
            has_answered: false,
            context: Context::of_tool(),
        }
    }

    #[test]
    fn what_may_be_running_is_renamed_by_force_only() {
        for force in [false, true] {
            let mut session = Session {
                running: vec!["f".to_owned()],
                force,
                ..session()
            };
            let renamed = session.run("rename f g", &crm::words("rename f g"));
            assert_eq!(renamed.is_ok(), force);
        }
    }

    /// What `quorate configure WORDS` makes of a text with a fence device.
    fn after(words: &[&str]) -> String {
        let mut session = session();
        let words: Vec<String> = words.iter().map(|word| (*word).to_owned()).collect();
        let quoted: Vec<String> = words.iter().map(|word| requote(word)).collect();
        session.run(&quoted.join(" "), &words).unwrap();
        session.text
    }

    /// What a fence agent reads when that device is asked for something.
    fn told_to_the_agent(text: &str, device: &str) -> String {
        let configuration = quorate_core::state::document::derive(text);
        let primitive = configuration.primitives().find(|p| p.id == device).unwrap();
        let sets = primitive.sets.iter();
        let pairs = sets
            .filter(|set| set.kind == SetKind::Instance)
            .flat_map(|set| &set.pairs);
        let call = AgentCall {
            resource: device.to_owned(),
            class: "stonith".to_owned(),
            agent: "fence_ipmilan".to_owned(),
            action: "monitor".to_owned(),
            parameters: pairs
                .map(|pair| (pair.name.clone(), pair.value.clone().unwrap_or_default()))
                .collect(),
            ..AgentCall::default()
        };
        let plan = stonith::plan(&Surroundings::default(), &call, None).unwrap();
        plan.steps[0].job.input.clone()
    }

    proptest! {
        #[test]
        fn a_password_is_kept_and_used_as_it_was_given(value in "\\PC{0,16}") {
            let line = format!("\npasswd={value}\n");
            let text = after(&["set", "f.passwd", &value]);
            let told = told_to_the_agent(&text, "f");
            prop_assert!(told.contains(&line), "{told}{text}");
            let pair = format!("passwd={value}");
            let text = after(&["primitive", "g", "stonith:fence_ipmilan", "params", "ip=10.0.0.2", &pair]);
            let told = told_to_the_agent(&text, "g");
            prop_assert!(told.contains(&line), "{told}{text}");
        }
    }

    #[test]
    fn shell_words_get_their_quotes_back() {
        assert_eq!(requote("ip=10.0.0.1"), "ip=10.0.0.1");
        assert_eq!(requote("hostlist=a b"), "hostlist=\"a b\"");
        assert_eq!(requote("a\"b"), "\"a\\\"b\"");
        assert_eq!(
            logical_lines("# c\nnode a\n\nprimitive p x \\\n  params a=b\n").len(),
            2
        );
    }
}
