//! Splits SQL text into statements and the client's commands, as the `mariadb` client does. It holds one statement in memory.

use std::io::{BufRead, Read};

use crate::script::conversion;
use crate::{Error, Result};

#[derive(Clone, Copy, PartialEq)]
enum Inside {
    Code,
    Quotes(u8),
    Comment,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Item {
    /// It has no comments before it.
    Statement(Vec<u8>),
    /// The same at the end of the input, without a delimiter.
    Unterminated(Vec<u8>),
    /// The command `source`, with its file.
    Source(String),
    /// The command `system`.
    Shell,
    Quit,
}

/// What the client keeps from one statement to the next, also across `source`.
#[derive(Clone)]
pub struct Syntax {
    pub delimiter: Vec<u8>,
    /// It is false in the mode `NO_BACKSLASH_ESCAPES`.
    pub has_escapes: bool,
}

impl Default for Syntax {
    fn default() -> Self {
        Self {
            delimiter: b";".to_vec(),
            has_escapes: true,
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Command {
    Delimiter,
    Source,
    Use,
    Charset,
    Shell,
    Quit,
    /// It changes only what the client prints.
    Display,
}

/// The client's commands: the name, the letter after a backslash, and whether it takes arguments.
const COMMANDS: [(&str, u8, Command, bool); 19] = [
    ("delimiter", b'd', Command::Delimiter, true),
    ("source", b'.', Command::Source, true),
    ("use", b'u', Command::Use, true),
    ("connect", b'r', Command::Use, true),
    ("charset", b'C', Command::Charset, true),
    ("system", b'!', Command::Shell, true),
    ("quit", b'q', Command::Quit, false),
    ("exit", b'q', Command::Quit, false),
    ("tee", b'T', Command::Display, true),
    ("pager", b'P', Command::Display, true),
    ("prompt", b'R', Command::Display, true),
    ("notee", b't', Command::Display, false),
    ("nopager", b'n', Command::Display, false),
    ("warnings", b'W', Command::Display, false),
    ("nowarning", b'w', Command::Display, false),
    ("status", b's', Command::Display, false),
    ("print", b'p', Command::Display, false),
    ("rehash", b'#', Command::Display, false),
    ("sandbox", b'-', Command::Display, false),
];

pub struct Splitter {
    input: Box<dyn BufRead + Send>,
    /// That of the file. `None` for the output of a dump tool, whose line ends are exact.
    name: Option<String>,
    bytes_max: usize,
    line: Vec<u8>,
    at: usize,
    line_number: u64,
    /// The line on which the last item began.
    item_line_number: u64,
    pub bytes: u64,
}

/// The length of the next piece of a line, what follows it, and whether it is more than space or a comment.
fn piece(inside: Inside, rest: &[u8], has_escapes: bool) -> (usize, Inside, bool) {
    match (inside, rest) {
        (Inside::Quotes(quote), _) => match rest
            .iter()
            .position(|it| *it == quote || *it == b'\\' && quote != b'`' && has_escapes)
        {
            Some(at) if rest[at] == quote => (at + 1, Inside::Code, true),
            Some(at) => (rest.len().min(at + 2), inside, true),
            None => (rest.len(), inside, true),
        },
        (Inside::Comment, [b'*', b'/', ..]) => (2, Inside::Code, false),
        (Inside::Comment, _) => (1, inside, false),
        (_, [quote @ (b'\'' | b'"' | b'`'), ..]) => (1, Inside::Quotes(*quote), true),
        (_, [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ', ..]) => (rest.len(), inside, false),
        // The version 999999 marks a command for the client.
        (_, [b'/', b'*', b'!', code @ ..] | [b'/', b'*', b'M', b'!', code @ ..])
            if !code.starts_with(b"999999") =>
        {
            (2, inside, true)
        }
        (_, [b'/', b'*', ..]) => (2, Inside::Comment, false),
        _ => (1, inside, !rest[0].is_ascii_whitespace()),
    }
}

/// A command of the client at the beginning of a text.
struct Call<'t> {
    command: Command,
    argument: &'t [u8],
    length: usize,
}

impl<'t> Call<'t> {
    fn at(text: &'t [u8], delimiter: &[u8]) -> Option<Self> {
        let word = text.iter().take_while(|byte| byte.is_ascii_alphabetic());
        let (is_short, word) = (text[0] == b'\\', &text[..word.count()]);
        let &(_, _, command, takes_arguments) =
            COMMANDS.iter().find(|(name, letter, ..)| match is_short {
                true => text.get(1) == Some(letter),
                false => word.eq_ignore_ascii_case(name.as_bytes()),
            })?;
        let rest = &text[if is_short { 2 } else { word.len() }..];
        let end = rest
            .windows(delimiter.len())
            .position(|window| window == delimiter)
            .filter(|_| command != Command::Delimiter);
        let argument = &rest[..end.unwrap_or(rest.len())];
        let is_alone = argument.trim_ascii().is_empty();
        let is_command = match command {
            // With a delimiter, `USE` is read as SQL, since its name may be quoted.
            Command::Use if word.eq_ignore_ascii_case(b"use") && end.is_some() => false,
            Command::Use | Command::Delimiter if is_alone => false,
            _ => is_alone || takes_arguments && (is_short || argument[0].is_ascii_whitespace()),
        };
        is_command.then(|| Self {
            command,
            argument: argument.trim_ascii(),
            length: text.len() - rest.len() + argument.len(),
        })
    }

    /// What it means for the import.
    fn run(&self, syntax: &mut Syntax) -> Option<Item> {
        let statement = |start: &[u8]| Item::Statement([start, self.argument].concat());
        match self.command {
            Command::Delimiter => {
                let word = self.argument.split(u8::is_ascii_whitespace).next()?;
                syntax.delimiter = match word {
                    [quote @ (b'\'' | b'"' | b'`'), inner @ .., last]
                        if quote == last && !inner.is_empty() =>
                    {
                        inner.to_vec()
                    }
                    _ => word.to_vec(),
                };
                None
            }
            Command::Source => Some(Item::Source(
                String::from_utf8_lossy(self.argument).into_owned(),
            )),
            Command::Use => Some(statement(b"USE ")),
            Command::Charset => Some(statement(b"SET NAMES ")),
            Command::Shell => Some(Item::Shell),
            Command::Quit => Some(Item::Quit),
            Command::Display => None,
        }
    }
}

impl Splitter {
    pub fn new(input: Box<dyn BufRead + Send>, name: Option<String>, bytes_max: usize) -> Self {
        Self {
            input,
            name,
            bytes_max,
            line: Vec::new(),
            at: 0,
            line_number: 0,
            item_line_number: 0,
            bytes: 0,
        }
    }

    fn name(&self) -> &str {
        self.name.as_deref().unwrap_or("the dump")
    }

    /// Where the last item began.
    pub fn place(&self) -> String {
        format!("line {} of {}", self.item_line_number, self.name())
    }

    pub fn truncated(&self) -> Error {
        Error::failed(format!(
            "{} is truncated: the statement or comment at line {} has no end",
            self.name(),
            self.item_line_number
        ))
        .help("copy or write it again")
    }

    fn require_text(&self) -> Result {
        let name = self.name();
        if self.line.contains(&0) {
            return Err(Error::failed(format!("{name} is not SQL text")).help(
                "write a dump at the source: mariadb-dump --databases NAME --routines --events --result-file=dump.sql",
            ));
        }
        let is_one_line = self.line.last() != Some(&b'\n');
        if (is_one_line || matches!(self.line.get(..2), Some(b"--" | b"/*")))
            && self.line.trim_ascii_end().contains(&b'\r')
        {
            return Err(Error::failed(format!(
                "the lines of {name} end with a carriage return only"
            ))
            .help(conversion(r"tr '\r' '\n'", name)));
        }
        Ok(())
    }

    fn read_line(&mut self, held: usize) -> Result<bool> {
        self.line.clear();
        let count = (&mut self.input)
            .take(self.bytes_max as u64)
            .read_until(b'\n', &mut self.line)
            .map_err(|error| Error::failed(format!("cannot read {}: {error}", self.name())))?;
        self.at = 0;
        if self.bytes == 0 {
            self.require_text()?;
        }
        self.bytes += count as u64;
        self.line_number += u64::from(count > 0);
        if held + count >= self.bytes_max {
            return Err(Error::failed(format!(
                "the statement at line {} of {} has more than {} bytes",
                self.line_number,
                self.name(),
                self.bytes_max
            ))
            .help(
                "raise `max_allowed_packet` in [mariadb] of the site file, and run `quorate up`",
            ));
        }
        // The client does this within strings too.
        if self.name.is_some() && self.line.ends_with(b"\r\n") {
            self.line.remove(count - 2);
        }
        Ok(count > 0)
    }

    /// `None` at the end.
    pub fn next(&mut self, syntax: &mut Syntax) -> Result<Option<Item>> {
        let (mut statement, mut inside) = (Vec::new(), Inside::Code);
        while self.at < self.line.len() || self.read_line(statement.len())? {
            let mut start = (!statement.is_empty()).then_some(self.at);
            while let rest @ [first, ..] = &self.line[self.at..] {
                if inside == Inside::Code && start.is_none() {
                    self.item_line_number = self.line_number;
                    let skipped = match rest {
                        // Each of several joined files may have a byte order mark. DOS ends a file with Ctrl-Z.
                        [0xef, 0xbb, 0xbf, ..] => 3,
                        [0x1a, ..] => 1,
                        // Between statements, a comment needs no space.
                        [b'-', b'-', ..] => rest.len(),
                        _ => 0,
                    };
                    if skipped > 0 {
                        self.at += skipped;
                        continue;
                    }
                    if let Some(call) = Call::at(rest, &syntax.delimiter) {
                        self.at += call.length;
                        match call.run(syntax) {
                            Some(item) => return Ok(Some(item)),
                            None => continue,
                        }
                    }
                }
                let end = match rest {
                    _ if inside != Inside::Code => 0,
                    [b'\\', b'g' | b'G', ..] => 2,
                    _ if *first == syntax.delimiter[0] && rest.starts_with(&syntax.delimiter) => {
                        syntax.delimiter.len()
                    }
                    _ => 0,
                };
                if end > 0 {
                    statement.extend_from_slice(&self.line[start.unwrap_or(self.at)..self.at]);
                    self.at += end;
                    return Ok(Some(Item::Statement(statement)));
                }
                let (length, next, is_code) = piece(inside, rest, syntax.has_escapes);
                (start, inside) = (start.or(is_code.then_some(self.at)), next);
                self.at += length;
            }
            statement.extend_from_slice(&self.line[start.unwrap_or(self.at)..]);
        }
        if inside != Inside::Code {
            return Err(self.truncated());
        }
        Ok((!statement.is_empty()).then_some(Item::Unterminated(statement)))
    }
}
