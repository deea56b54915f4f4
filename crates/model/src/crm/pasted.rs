//! Damage that copying does to crm text: prompts, script commands, typographic quotes and lost backslashes.
//!
//! Each of these causes many follow-up errors, so [`keep_root_cause`] reports only the cause.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::lexer::{Line, lex};
use super::statement::Verb;
use crate::diag::{Code, Diagnostic, Severity, Span};

/// The causes. One that comes earlier hides the later ones.
const CAUSES: [Code; 4] = [
    Code::PastedPrefix,
    Code::CrmScript,
    Code::LostContinuation,
    Code::TypographicQuote,
];

/// Commands of the crm shell that are not configuration statements.
const SHELL_COMMANDS: [&str; 15] = [
    "configure",
    "commit",
    "verify",
    "cib",
    "end",
    "up",
    "cd",
    "quit",
    "exit",
    "bye",
    "erase",
    "delete",
    "resource",
    "show",
    "edit",
];

/// Words that start a part of a statement.
const SECTIONS: [&str; 9] = [
    "params",
    "op",
    "meta",
    "utilization",
    "operations",
    "attributes",
    "rule",
    "and",
    "or",
];

const DOUBLE_QUOTES: [char; 8] = ['“', '”', '„', '‟', '″', '«', '»', '＂'];
const SINGLE_QUOTES: [char; 5] = ['‘', '’', '‚', '‛', '′'];

static PREFIX: LazyLock<Regex> = LazyLock::new(|| {
    let prompts = [
        r"crm\([^)]*\)[\w ]*#",              // crm(live)configure#
        r"\[[^\]]*@[^\]]*\][#$]",            // [root@n1 ~]#
        r"[\w.-]+@[\w.-]+(?::\S*?)? ?[#$%]", // root@n1:~#
        r"[\w.-]+:[~/]\S*? ?[#$]",           // n1:~ #
        r"(?:[\w.-]+[#$]|[$%|])(?:\s|$)",    // n1#, $
        r"```\w*",                           // a Markdown code fence
    ];
    let pattern = format!(r"^(?:\s*>)*(?:\s*(?:{}))?", prompts.join("|"));
    Regex::new(&pattern).expect("the pattern is valid")
});

/// A line without the mail quoting or the prompt at its start.
pub(crate) fn without_prefix(line: &str) -> &str {
    // A prefix is short, and most lines have none of its characters.
    let mut start = line.bytes().take(200);
    if !start.any(|byte| b">#$%|`".contains(&byte)) {
        return line;
    }
    match PREFIX.find(line).map_or(0, |found| found.end()) {
        0 => line,
        end if line[..end].ends_with(' ') => &line[end..],
        end => line[end..].strip_prefix(' ').unwrap_or(&line[end..]),
    }
}

/// Finds the damage in a text.
pub fn paste_damage(text: &str) -> Vec<Diagnostic> {
    let statements = lex(text, &mut Vec::new());
    let mut found = Vec::from_iter(script(text, &statements).or_else(|| prefix(text, &statements)));
    if !found.is_empty() {
        return found;
    }
    let mut previous: Option<&Line> = None;
    for statement in &statements {
        found.extend(previous.and_then(|previous| lost_backslash(text, previous, statement)));
        found.extend(lost_line_break(text, statement));
        if verb(statement) != Some(Verb::Xml) {
            found.extend(typographic_quotes(text, statement));
        }
        previous = (previous.is_some() || verb(statement).is_some()).then_some(statement);
    }
    found
}

/// If `found` has an error from [`paste_damage`], reduces it to that one error, with all its places and fixes.
pub fn keep_root_cause(found: &mut Vec<Diagnostic>) {
    let is_error = |d: &Diagnostic, code: Code| d.code == code && d.severity == Severity::Error;
    let mut causes = CAUSES.into_iter();
    let Some(cause) = causes.find(|code| found.iter().any(|d| is_error(d, *code))) else {
        return;
    };
    found.retain(|d| is_error(d, cause));
    *found = vec![crate::diag::merged(found)];
}

fn verb(statement: &Line) -> Option<Verb> {
    Verb::from_word(&statement.words[0].text.to_ascii_lowercase())
}

fn line_start(text: &str, at: usize) -> usize {
    text[..at].rfind('\n').map_or(0, |newline| newline + 1)
}

/// The rest of the line from `at`.
fn rest_of_line(text: &str, at: usize) -> &str {
    text[at..].lines().next().unwrap_or("")
}

/// The arguments of a command line that runs `crm`.
fn crm_arguments(line: &str) -> Option<Vec<&str>> {
    let mut words = line.split_whitespace().skip_while(|word| *word == "sudo");
    (words.next()?.rsplit('/').next() == Some("crm")).then(|| words.collect())
}

/// The command whose output was copied along with it.
fn is_show_command(line: &str) -> bool {
    let words = crm_arguments(line).unwrap_or_else(|| line.split_whitespace().collect());
    matches!(words.as_slice(), ["configure", "show", ..] | ["show", ..])
}

fn script(text: &str, statements: &[Line]) -> Option<Diagnostic> {
    let unknown = statements.iter().filter(|line| verb(line).is_none());
    let commands = unknown.filter_map(|statement| {
        let line = rest_of_line(text, statement.span.start);
        let command = without_prefix(line);
        let is_transcript = command.len() < line.len() && is_show_command(command);
        let span = Span::new(statement.span.start, statement.span.start + line.len());
        (!is_transcript).then_some((command, span))
    });
    if let Some((_, span)) = commands.clone().find(|c| crm_arguments(c.0).is_some()) {
        return Some(
            Diagnostic::new(Code::CrmScript, "this is a shell script of `crm` commands, not a configuration")
                .at(span, "a shell command")
                .because("a script changes the current configuration step by step; a configuration file describes all of it")
                .help("run the commands with a shell: Quorate provides `crm`")
                .help("or remove `crm configure` from each statement, and remove all other commands"),
        );
    }
    let (_, span) = commands.clone().find(|(command, _)| {
        let first = command.split_whitespace().next().unwrap_or("");
        SHELL_COMMANDS.contains(&first.to_lowercase().as_str())
    })?;
    Some(
        Diagnostic::new(Code::CrmScript, "this is a script for the crm shell, not a configuration")
            .at(span, "a command, not a statement")
            .because("a script changes the current configuration step by step; a configuration file describes all of it")
            .help("run it with `crm -f FILE`")
            .help("or remove commands such as `configure`, `verify` and `commit`, and keep the statements"),
    )
}

/// A line without the number that a listing puts before it.
fn without_number(line: &str) -> &str {
    let rest = line.trim_start();
    let after = rest.trim_start_matches(|c: char| c.is_ascii_digit());
    if after.len() == rest.len() {
        return line;
    }
    let after = after.strip_prefix([':', '.']).unwrap_or(after);
    after.strip_prefix([' ', '\t']).unwrap_or(after)
}

fn prefix(text: &str, statements: &[Line]) -> Option<Diagnostic> {
    let is_numbered = statements.first().is_some_and(|first| {
        let line = rest_of_line(text, first.span.start);
        without_number(line).len() < line.len()
    });
    let strip = if is_numbered {
        without_number
    } else {
        without_prefix
    };
    let has_prefix = |statement: &Line| match verb(statement) {
        None => {
            let line = rest_of_line(text, statement.span.start);
            strip(line).len() < line.len()
        }
        Some(Verb::Xml) => false,
        // A shell prompts with `>` for the further lines of a command.
        Some(_) => statement.words.windows(2).any(|pair| {
            let gap = &text[pair[0].span.end..pair[1].span.start];
            !pair[1].quoted && pair[1].text.starts_with('>') && gap.contains('\n')
        }),
    };
    statements.iter().find(|statement| has_prefix(statement))?;
    let mut diagnostic = Diagnostic::new(
        Code::PastedPrefix,
        "lines start with a prompt, a line number or email quoting",
    )
    .because("the text was probably copied from a terminal, an email or a web page")
    .help("remove the prefix from each line, or run `quorate check FILE --fix`");
    let mut start = 0;
    for whole in text.split_inclusive('\n') {
        let line = whole.trim_end_matches(['\r', '\n']);
        let rest = strip(line);
        if rest.len() < line.len() {
            let kept = if is_show_command(rest) { "" } else { rest };
            diagnostic = diagnostic.fix(Span::new(start, start + line.len() - kept.len()), "");
        }
        start += whole.len();
    }
    let first = diagnostic.fixes.first()?.span;
    Some(diagnostic.at(first, "not part of the configuration"))
}

/// A line that is the rest of the statement above it.
fn lost_backslash(text: &str, previous: &Line, statement: &Line) -> Option<Diagnostic> {
    if verb(statement).is_some() {
        return None;
    }
    let first = &statement.words[0];
    let start = line_start(text, first.span.start);
    let previous_start = line_start(text, previous.span.start);
    let is_deeper = first.span.start - start > previous.span.start - previous_start;
    let is_section = |word: String| SECTIONS.contains(&word.as_str());
    let verbs = Verb::WORDS.iter().map(|(word, _)| *word);
    let is_part = first.pair().is_some()
        || first.keyword().is_some_and(is_section)
        || is_deeper && crate::diag::nearest(&first.text, verbs).is_none();
    if !is_part {
        return None;
    }
    let gap = Span::new(previous.span.end, start);
    let diagnostic = Diagnostic::new(
        Code::LostContinuation,
        "missing backslash before a continuation line",
    )
    .at(first.span, "this does not start a statement")
    .help("end the previous line of the statement with ` \\`");
    // After a comment, the line may belong to a statement that was commented out.
    let mut between = text[gap.start..gap.end].chars();
    Some(match between.all(|c| c.is_whitespace() || c == '\\') {
        true => diagnostic.fix(gap, " \\\n"),
        false => diagnostic,
    })
}

/// A backslash in the middle of a line, where two lines were joined.
fn lost_line_break(text: &str, statement: &Line) -> Option<Diagnostic> {
    // The parser refuses these words, because no name starts with white space.
    let backslashes = statement.words.iter().filter_map(|word| {
        let start = word.span.start;
        let is_stray = text[start..].starts_with("\\ ") || text[start..].starts_with("\\\t");
        is_stray.then(|| Span::new(start, start + 1))
    });
    let diagnostic = Diagnostic::new(
        Code::LostContinuation,
        "missing line break after a backslash",
    )
    .at(backslashes.clone().next()?, "not at the end of the line")
    .help("start a new line after the backslash, or remove it");
    Some(backslashes.fold(diagnostic, |diagnostic, span| diagnostic.fix(span, "\\\n")))
}

/// The ASCII quotation mark that a character is, or stands for.
fn straight(c: char) -> Option<char> {
    if c == '"' || DOUBLE_QUOTES.contains(&c) {
        Some('"')
    } else {
        (c == '\'' || SINGLE_QUOTES.contains(&c)).then_some('\'')
    }
}

/// Typographic marks in the position of quotes. Inside a word or between ASCII quotes they are ordinary characters.
fn typographic_quotes(text: &str, statement: &Line) -> Option<Diagnostic> {
    let source = &text[statement.span.start..statement.span.end];
    if source.is_ascii() {
        return None;
    }
    let characters: Vec<(usize, char)> = source.char_indices().collect();
    let mut marks = Vec::new();
    let mut at = 0;
    while let Some(&(_, c)) = characters.get(at) {
        let before = at.checked_sub(1).map_or(' ', |at| characters[at].1);
        let starts_value = before == '=' || before.is_whitespace();
        if c == '\\' {
            at += 1;
        } else if straight(c).is_some() && (c.is_ascii() || starts_value) {
            let Some(length) = closing_mark(&characters[at..]) else {
                break;
            };
            marks.extend([characters[at], characters[at + length]]);
            at += length;
        }
        at += 1;
    }
    let name = statement
        .words
        .iter()
        .take(2)
        .map(|word| word.text.as_str());
    let name: Vec<&str> = name.take_while(|word| !word.contains('=')).collect();
    let mut diagnostic = Diagnostic::new(
        Code::TypographicQuote,
        format!("`{}` has typographic quotation marks", name.join(" ")),
    )
    .because("they would become part of the value; web pages and word processors insert them")
    .help("replace them with \" or ', or run `quorate check FILE --fix`")
    .help("if they are part of the value, enclose the value in ASCII quotes");
    for (offset, c) in marks.into_iter().filter(|(_, c)| !c.is_ascii()) {
        let start = statement.span.start + offset;
        diagnostic = diagnostic.fix(Span::new(start, start + c.len_utf8()), straight(c)?);
    }
    let first = diagnostic.fixes.first()?.span;
    Some(diagnostic.at(first, "not an ASCII quote"))
}

/// The index of the mark that closes the quote at index 0.
fn closing_mark(characters: &[(usize, char)]) -> Option<usize> {
    let open = characters[0].1;
    let ends_word = |at: usize| characters.get(at + 1).is_none_or(|c| c.1.is_whitespace());
    let (mut typographic, mut at) = (None, 1);
    while let Some(&(_, c)) = characters.get(at) {
        if c == '\\' && open != '\'' {
            at += 1;
        } else if c == open && open.is_ascii() {
            // In `a="x” b="y”` the second ASCII mark opens the next value.
            let opens_next = characters[at - 1].1 == '=' && !ends_word(at);
            return typographic.filter(|_| opens_next).or(Some(at));
        } else if straight(c) == straight(open) && ends_word(at) {
            typographic = typographic.or(Some(at));
            if !open.is_ascii() {
                break;
            }
        }
        at += 1;
    }
    typographic
}
