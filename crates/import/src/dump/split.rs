//! Splits SQL text into statements, as the command-line client does. It holds one statement in memory.

use std::io::{BufRead, Read};

use crate::{Error, Result};

#[derive(Clone, Copy, PartialEq)]
enum Inside {
    Code,
    Quotes(u8),
    Comment,
}

pub struct Splitter<R> {
    input: R,
    bytes_max: usize,
    delimiter: Vec<u8>,
    line: Vec<u8>,
    at: usize,
    pub line_number: u64,
    pub bytes: u64,
}

/// The length of the next piece of a line, what follows it, and whether it is more than space or a comment.
fn piece(inside: Inside, rest: &[u8]) -> (usize, Inside, bool) {
    match (inside, rest) {
        (Inside::Quotes(quote), _) => match rest
            .iter()
            .position(|it| *it == quote || *it == b'\\' && quote != b'`')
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

impl<R: BufRead> Splitter<R> {
    pub fn new(input: R, bytes_max: usize) -> Self {
        Self {
            input,
            bytes_max,
            delimiter: b";".to_vec(),
            line: Vec::new(),
            at: 0,
            line_number: 0,
            bytes: 0,
        }
    }

    fn read_line(&mut self, held: usize) -> Result<bool> {
        self.line.clear();
        let count = (&mut self.input)
            .take(self.bytes_max as u64)
            .read_until(b'\n', &mut self.line)
            .map_err(Error::failed)?;
        self.at = 0;
        if self.bytes == 0 {
            if self.line.contains(&0) {
                return Err(Error::failed("the file is not SQL text: it is binary, an archive, or UTF-16").help("write the dump with --result-file; it may be compressed with gzip, zstd, xz or bzip2"));
            }
            if matches!(self.line.get(..2), Some(b"--" | b"/*"))
                && self.line.trim_ascii_end().contains(&b'\r')
            {
                return Err(Error::failed("the dump's lines end with a carriage return only").help("use the file as the dump tool wrote it, since an editor may have changed the data too"));
            }
            self.at = if self.line.starts_with("\u{feff}".as_bytes()) {
                3
            } else {
                0
            };
        }
        self.bytes += count as u64;
        self.line_number += u64::from(count > 0);
        if held + count >= self.bytes_max {
            return Err(Error::failed(format!(
                "the statement at line {} of the dump has more than {} bytes",
                self.line_number, self.bytes_max
            ))
            .help(
                "raise `max_allowed_packet` in [mariadb] of the site file, and run `quorate up`",
            ));
        }
        Ok(count > 0)
    }

    /// The next statement, without the comments before it.
    pub fn next(&mut self) -> Result<Option<Vec<u8>>> {
        let (mut statement, mut inside) = (Vec::new(), Inside::Code);
        while self.at < self.line.len() || self.read_line(statement.len())? {
            let mut start = (!statement.is_empty()).then_some(self.at);
            while let rest @ [first, ..] = &self.line[self.at..] {
                if inside == Inside::Code {
                    if start.is_none()
                        && rest
                            .trim_ascii_end()
                            .get(..10)
                            .is_some_and(|it| it.eq_ignore_ascii_case(b"DELIMITER "))
                    {
                        (self.delimiter, self.at) =
                            (rest[10..].trim_ascii().to_vec(), self.line.len());
                        break;
                    }
                    if *first == self.delimiter[0] && rest.starts_with(&self.delimiter) {
                        statement.extend_from_slice(&self.line[start.unwrap_or(self.at)..self.at]);
                        self.at += self.delimiter.len();
                        return Ok(Some(statement));
                    }
                }
                let (length, next, is_code) = piece(inside, rest);
                (start, inside) = (start.or(is_code.then_some(self.at)), next);
                self.at += length;
            }
            statement.extend_from_slice(&self.line[start.unwrap_or(self.at)..]);
        }
        if statement.is_empty() && inside == Inside::Code {
            Ok(None)
        } else {
            Err(super::truncated(self.line_number))
        }
    }
}
