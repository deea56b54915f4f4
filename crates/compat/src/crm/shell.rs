//! Levels, scripts and the interactive prompt.
//!
//! Changes in the level `configure` are collected and applied as one: at `commit`, or when the level is left. A script
//! ends at its first error, and what it has not committed is discarded.

use std::io::IsTerminal;
use std::path::Path;

use quorate_client::configure::session::{self, Pending, logical_lines};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_model::crm;

use super::table::{self, Command, Kind};
use super::{Settings, wrong_usage};

/// One run of `crm`.
pub struct Shell<'s> {
    settings: &'s Settings,
    /// The levels that were entered, outermost first.
    levels: Vec<&'static Command>,
    /// The uncommitted configuration.
    pending: Option<Pending>,
    is_interactive: bool,
    has_quit: bool,
}

impl<'s> Shell<'s> {
    pub fn new(settings: &'s Settings) -> Self {
        Self {
            settings,
            levels: Vec::new(),
            pending: None,
            is_interactive: false,
            has_quit: false,
        }
    }

    /// Runs the command in `words`. If they are empty or only name a level, commands are read from `file` or
    /// standard input.
    pub fn start(mut self, words: &[String], file: Option<&str>) -> Result {
        if let Some((first, rest)) = words.split_first() {
            let named = table::find(table::ROOT, first, "crm").ok();
            let level = named.filter(|it| matches!(it.kind, Kind::Level(_) | Kind::Configure));
            match level {
                Some(level) if rest.is_empty() || rest == ["-"] => self.levels.push(level),
                _ if file.is_some() => {
                    return Err(wrong_usage("-f excludes a command", "crm -f FILE [LEVEL]"));
                }
                _ => return self.command(table::ROOT, "crm", words, None),
            }
        }
        if file.is_none() && std::io::stdin().is_terminal() {
            return self.interact();
        }
        let script = Source::read(Path::new(file.unwrap_or("-")))?.script()?;
        for line in logical_lines(&script) {
            let result = self.line(&line);
            if !matches!(result, Ok(Exit::Done | Exit::Attention)) {
                return Err(self.stopped_at(&line, result));
            }
            if self.has_quit {
                break;
            }
        }
        self.commit()
    }

    /// The error that ends a script.
    fn stopped_at(&self, line: &str, result: Result) -> Error {
        if let Err(error) = result {
            let _ = error.report(&self.settings.context);
        }
        // Later words may be passwords.
        let words = line
            .split_whitespace()
            .take_while(|word| !word.contains('='))
            .take(3);
        let discarded = match self.pending.as_ref().is_some_and(Pending::has_changes) {
            true => "; the uncommitted configuration changes were discarded",
            false => "",
        };
        Error::new(
            ErrorCode::ProgramFailed,
            format!(
                "the script stopped at `{}`{discarded}",
                Vec::from_iter(words).join(" ")
            ),
            "",
        )
    }

    fn interact(mut self) -> Result {
        self.is_interactive = true;
        while !self.has_quit {
            let level = self.levels.last().map_or("", |level| level.names[0]);
            eprint!("crm(live){level}# ");
            let mut text = String::new();
            while text.is_empty() || text.trim_end().ends_with('\\') {
                let read = std::io::stdin().read_line(&mut text);
                if read.map_err(|e| {
                    Error::new(
                        ErrorCode::Io,
                        format!("cannot read standard input: {e}"),
                        "",
                    )
                })? == 0
                {
                    eprintln!();
                    return self.leave_configure();
                }
            }
            for line in logical_lines(&text) {
                if let Err(error) = self.line(&line) {
                    let _ = error.report(&self.settings.context);
                }
            }
        }
        Ok(Exit::Done)
    }

    /// One line in the current level.
    fn line(&mut self, line: &str) -> Result {
        let words = crm::words(line);
        let parts: Vec<&str> = words.iter().map(String::as_str).collect();
        match parts[..] {
            [] => Ok(Exit::Done),
            ["quit" | "exit" | "bye"] => {
                let exit = self.leave_configure()?;
                self.has_quit = true;
                Ok(exit)
            }
            ["up" | "end" | "back"] => self.change_level(".."),
            ["cd"] => self.change_level("/"),
            ["cd", path] => self.change_level(path),
            ["ra"] if self.is_in_configure() => self.change_level("ra"),
            ["ra", ..] if self.is_in_configure() => {
                self.command(table::ROOT, "crm", &words, Some(line))
            }
            _ => match self
                .levels
                .last()
                .map(|level| (level.names[0], &level.kind))
            {
                None => self.command(table::ROOT, "crm", &words, Some(line)),
                Some((name, Kind::Level(commands))) => {
                    self.command(commands, &format!("crm {name}"), &words, Some(line))
                }
                Some(_) if is_help(parts[0]) => configure_help(),
                Some(_) => self.edit(line, &words),
            },
        }
    }

    fn is_in_configure(&self) -> bool {
        self.levels
            .iter()
            .any(|level| matches!(level.kind, Kind::Configure))
    }

    /// `cd`: `..`, `/` and level names, joined by slashes.
    fn change_level(&mut self, path: &str) -> Result {
        let mut levels = if path.starts_with('/') {
            Vec::new()
        } else {
            self.levels.clone()
        };
        for part in path.split('/').filter(|part| !part.is_empty()) {
            if part == ".." {
                levels.pop();
                continue;
            }
            let level = table::find(table::ROOT, part, "crm")?;
            if !matches!(level.kind, Kind::Level(_) | Kind::Configure) {
                return Err(wrong_usage(format!("`{part}` is not a level"), "cd LEVEL"));
            }
            // Only `ra` can be entered from within `configure`.
            levels.retain(|outer| matches!(outer.kind, Kind::Configure) && part == "ra");
            levels.push(level);
        }
        let stays = levels
            .iter()
            .any(|level| matches!(level.kind, Kind::Configure));
        let exit = if stays {
            Exit::Done
        } else {
            self.leave_configure()?
        };
        self.levels = levels;
        Ok(exit)
    }

    /// Runs the command that `words` name among `commands`. `line` is their source text, if they come from a script.
    fn command(
        &mut self,
        commands: &'static [Command],
        path: &str,
        words: &[String],
        line: Option<&str>,
    ) -> Result {
        let parts: Vec<&str> = words.iter().map(String::as_str).collect();
        let (word, rest) = match parts[..] {
            [] => return Ok(Exit::Done),
            [word] if is_help(word) => {
                print!("{}", table::help(commands));
                return Ok(Exit::Done);
            }
            ["help", topic, ..] => (topic, &["--help"][..]),
            [word, ..] => (word, &parts[1..]),
        };
        let command = table::find(commands, word, path)?;
        let path = format!("{path} {}", command.names[0]);
        let usage = format!("{path} {}", command.usage);
        let misused = || wrong_usage(format!("wrong arguments for `{path}`"), usage.trim_end());
        let settings = self.settings;
        match (&command.kind, rest) {
            (Kind::Refused(why), _) => {
                let reason = format!("`{path}` is not supported: {}", why.reason);
                Err(Error::new(
                    ErrorCode::Unsupported,
                    reason,
                    format!("use `{}`", why.native),
                )
                .exit(Exit::Usage))
            }
            (Kind::Level(_) | Kind::Configure, []) => self.change_level(command.names[0]),
            (Kind::Level(inner), _) => {
                let rest: Vec<String> = rest.iter().map(|&word| word.to_owned()).collect();
                self.command(inner, &path, &rest, line)
            }
            (Kind::Configure, [first, ..] | [_, first @ ("-h" | "--help")]) if is_help(first) => {
                configure_help()
            }
            (Kind::Configure, _) => match line {
                Some(line) => {
                    let statement = line
                        .trim_start()
                        .strip_prefix(word)
                        .unwrap_or(line)
                        .trim_start();
                    let result = self
                        .edit(statement, &words[1..])
                        .and_then(|_| self.commit());
                    self.pending = None;
                    result
                }
                None => {
                    let exit =
                        session::configure(&words[1..], settings.is_forced, &settings.context)?;
                    settings.settle(exit)
                }
            },
            (_, ["-h" | "--help"]) => {
                println!("usage: {}", usage.trim_end());
                Ok(Exit::Done)
            }
            (Kind::Query(run), _) => run(settings, rest).ok_or_else(misused)?,
            (Kind::Change(run), _) => settings.settle(run(settings, rest).ok_or_else(misused)??),
        }
    }

    /// One line of the level `configure`.
    fn edit(&mut self, line: &str, words: &[String]) -> Result {
        let pending = match &mut self.pending {
            Some(pending) => pending,
            empty => empty.insert(Pending::open(
                self.settings.is_forced,
                &self.settings.context,
            )?),
        };
        pending.run(line, words)?;
        let is_commit = words.first().is_some_and(|word| word == "commit");
        if is_commit {
            return self.commit();
        }
        // Without changes, the next command starts from the configuration as it is then.
        self.pending.take_if(|pending| !pending.has_changes());
        Ok(Exit::Done)
    }

    /// Applies the pending changes. If they are refused they stay pending, so that they can be corrected.
    fn commit(&mut self) -> Result {
        let Some(pending) = &self.pending else {
            return Ok(Exit::Done);
        };
        let exit = pending.commit()?;
        self.pending = None;
        self.settings.settle(exit)
    }

    fn leave_configure(&mut self) -> Result {
        if self.is_interactive && self.pending.is_some() {
            let asking = Context {
                yes: self.settings.is_forced,
                ..self.settings.context.clone()
            };
            if asking
                .confirm("There are uncommitted changes: yes commits them, no discards them.")
                .is_err()
            {
                self.pending = None;
            }
        }
        self.commit()
    }
}

fn is_help(word: &str) -> bool {
    matches!(word, "help" | "?" | "ls" | "-h" | "--help")
}

fn configure_help() -> Result {
    print!("{}", table::CONFIGURE);
    Ok(Exit::Done)
}
