//! Secrets in a configuration: passwords and keys are shown to nobody who did not ask for them, and a text that
//! comes back with masks in their places keeps what the cluster has.

mod inline;
mod restore;
#[cfg(test)]
mod tests;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use inline::{Inline, Login, Source};
pub use restore::{MaskError, unmask};
use values::{within, within_written};

use crate::diag::{Code, Diagnostic, Severity, Span};

/// What stands in the place of a secret. `check` knows it and refuses a text that has it as a value.
pub const MASK: &str = "********";
/// The same where a text is compared with an earlier one that has another secret in that place.
const MASK_CHANGED: &str = "********(changed)";

/// Whether a parameter of that name holds a secret (and not the way to one).
pub fn is_secret(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let names_one = ["passw", "passphrase", "secret", "token", "cookie"]
        .iter()
        .any(|word| name.contains(word))
        || ["_pass", "_pw", "_pwd", "auth_key", "authkey"]
            .iter()
            .any(|end| name.ends_with(end))
        || matches!(
            name.as_str(),
            "pass"
                | "pw"
                | "pwd"
                | "wsrep_sst_auth"
                | "snmp_priv_key"
                | "community"
                | "hexadecimal_kg"
                | "apikey"
                | "api_key"
        );
    let leads_to_one = [
        "_file",
        "_script",
        "_method",
        "_path",
        "_timeout",
        "_use_empty",
    ]
    .iter()
    .any(|end| name.ends_with(end));
    names_one && !leads_to_one
}

/// Whether a node's attribute of that name holds a secret that somebody keeps there; those that are named after a resource
/// (`fail-count-token-flush`) hold none.
pub fn is_secret_note(name: &str) -> bool {
    let own = ["fail-count-", "last-failure-", "master-", "#"];
    is_secret(name) && !own.iter().any(|begin| name.starts_with(begin))
}

/// Whether a value is the way to a file that holds the secret. A password may begin with a slash, too: only the directories in which
/// such files lie count.
pub(crate) fn is_path(value: &str) -> bool {
    const HOMES: [&str; 9] = [
        "etc", "run", "var", "root", "home", "opt", "usr", "srv", "dev",
    ];
    let mut parts = value.split('/');
    parts.next() == Some("")
        && parts.next().is_some_and(|home| HOMES.contains(&home))
        && parts.next().is_some()
}

/// How a value stands in a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    /// As a word or the end of one, with quotes of its own where it needs them.
    Word,
    /// Inside these quotes: in a pair that is quoted as a whole, or as a part of a quoted value.
    Quoted(char),
    /// In an element, which has escapes of another kind.
    Element,
}

/// A secret in a text, or the mask in its place.
struct Secret<'a> {
    /// The pair's id in the information base: the same place in another text has the same.
    id: String,
    name: &'a str,
    /// As written, its own quotes included.
    value: &'a str,
    span: Span,
    form: Form,
    /// It stands in a comment, mostly in a statement that was taken out for a while.
    is_comment: bool,
    /// It is only a part of the value of `name`: the option that it follows, or `url`.
    kind: Option<String>,
    login: Login,
}

impl<'a> Secret<'a> {
    /// The value at this place of a text, outside comments.
    fn at(text: &'a str, span: Span, (id, name): (String, &'a str), form: Form) -> Self {
        Self {
            id,
            name,
            value: &text[span.start..span.end],
            span,
            form,
            is_comment: false,
            kind: None,
            login: Login::default(),
        }
    }

    fn bare(&self) -> &'a str {
        self.value.trim_matches(['"', '\''])
    }

    /// Whose secret of which name it is, wherever it stands there.
    fn family(&self) -> (&str, &str) {
        let owner = self.id.split("-instance_attributes").next();
        (owner.unwrap_or(&self.id), self.name)
    }

    fn is_masked(&self) -> bool {
        self.bare() == MASK
    }

    /// The value as it is written where `place` is; nothing where that cannot be said without reading it.
    fn written_as(&self, place: &Secret<'_>) -> Option<&'a str> {
        if self.form == place.form {
            return Some(self.value);
        }
        if self.kind.is_some() {
            let is_xml = self.form == Form::Element || place.form == Form::Element;
            let is_special =
                |c: char| c.is_whitespace() || "\"'\\".contains(c) || is_xml && "&<>".contains(c);
            return Some(self.value).filter(|value| !value.contains(is_special));
        }
        let is_plain = |c: char| c.is_alphanumeric() || "-_.:/@%+*".contains(c);
        Some(self.bare()).filter(|bare| bare.chars().all(is_plain))
    }

    /// A secret inside this value.
    fn part(&self, part: Inline) -> Self {
        let (start, end) = (part.span.start, part.span.end);
        let quote = self
            .value
            .chars()
            .next()
            .filter(|c| matches!(c, '"' | '\''));
        Self {
            id: format!("{}={}", self.id, part.kind),
            name: self.name,
            value: &self.value[start..end],
            span: Span::new(self.span.start + start, self.span.start + end),
            form: match (self.form, quote) {
                (Form::Word, Some(quote)) => Form::Quoted(quote),
                (form, _) => form,
            },
            is_comment: self.is_comment,
            kind: Some(part.kind),
            login: part.login,
        }
    }
}

/// Whether a part of a parameter's value is secret, or a part of what is.
pub(crate) fn is_in_secret(name: &str, value: &str, part: &str) -> bool {
    let mut secrets = within(value).into_iter();
    is_secret(name) || secrets.any(|it| value[it.span.start..it.span.end].contains(part))
}

/// Shorter secrets are not looked for in what a program says: they would hide half of it.
const SAID_CHARACTERS_MIN: usize = 4;

/// What a program said, without the secrets among the parameters that it was given: such texts end up in logs and tickets.
#[must_use]
pub fn mask_said(said: &str, parameters: &[(String, String)]) -> String {
    let mut secrets = Vec::new();
    for (name, value) in parameters {
        if is_secret(name) {
            secrets.push(value.as_str());
        } else {
            let parts = within(value).into_iter();
            secrets.extend(parts.map(|it| &value[it.span.start..it.span.end]));
        }
    }
    mask_values(said, secrets)
}

/// What a program said, without these values.
#[must_use]
pub fn mask_values(said: &str, secrets: Vec<&str>) -> String {
    let decoded = secrets.iter().filter_map(|it| inline::percent_decoded(it));
    let decoded: Vec<String> = decoded.collect();
    let mut secrets = [secrets, decoded.iter().map(String::as_str).collect()].concat();
    secrets.retain(|secret| secret.len() >= SAID_CHARACTERS_MIN && !is_path(secret));
    // One may be a part of another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    let without = |text: String, secret: &str| text.replace(secret, MASK);
    secrets.into_iter().fold(said.to_owned(), without)
}

/// The value of a parameter as it may be shown: a mask if the name says that it is secret, otherwise with the passwords in it masked.
#[must_use]
pub fn mask_parameter(name: &str, value: &str) -> String {
    match is_secret(name) {
        true => MASK.to_owned(),
        false => with_masks(value, within(value).into_iter().map(|it| it.span)),
    }
}

/// The same for a node attribute. Those that the cluster maintains itself hold no secrets.
#[must_use]
pub fn mask_attribute(name: &str, value: &str) -> String {
    match is_secret_note(name) {
        true => MASK.to_owned(),
        false if name.starts_with('#') => value.to_owned(),
        false => mask_parameter("", value),
    }
}

/// The places of the passwords in URLs and command lines in any text, in order.
#[must_use]
pub fn inline_passwords(text: &str) -> Vec<Span> {
    let (mut found, mut at) = (Vec::new(), 0);
    for line in text.split_inclusive('\n') {
        let spans = inline::find(line.trim_end(), Source::Prose).into_iter();
        found.extend(spans.map(|it| Span::new(at + it.span.start, at + it.span.end)));
        at += line.len();
    }
    found
}

/// Any text, with the passwords in its URLs and command lines masked.
#[must_use]
pub fn mask_inline(text: &str) -> String {
    with_masks(text, inline_passwords(text))
}

fn with_masks(text: &str, spans: impl IntoIterator<Item = Span>) -> String {
    let (mut masked, mut at) = (String::new(), 0);
    for span in spans {
        masked.extend([&text[at..span.start], MASK]);
        at = span.end;
    }
    masked + &text[at..]
}

/// Every secret of a text in either form, in its order. A file's path or nothing is none.
fn secrets(text: &str) -> Vec<Secret<'_>> {
    let mut found = in_xml(text);
    if !text.trim_start().starts_with('<') {
        found.extend(in_statements(text, text, 0, false));
        found.extend(in_comments(text));
    }
    let parts: Vec<Secret<'_>> = found.iter().flat_map(parts).collect();
    found.extend(parts);
    found.retain(|secret| {
        let bare = secret.bare();
        (secret.kind.is_some() || is_secret(secret.name)) && !bare.is_empty() && !is_path(bare)
    });
    found.sort_by_key(|secret| secret.span);
    found.dedup_by_key(|secret| secret.span);
    found
}

/// The values of the statements in `read`, which stands at this place of `text`.
fn in_statements<'a>(text: &'a str, read: &str, at: usize, is_comment: bool) -> Vec<Secret<'a>> {
    let (document, _) = super::parse(read);
    let pair = |(id, whole, value): (&str, Span, Span)| {
        let span = Span::new(at + value.start, at + value.end);
        let name = text.get(at + whole.start..span.start)?.strip_suffix('=')?;
        let form = match name.chars().next() {
            Some(quote @ ('"' | '\'')) => Form::Quoted(quote),
            _ => Form::Word,
        };
        // `$id:name=value` names its id, too.
        let name = name.rsplit([':', '$', '"', '\'']).next()?;
        text.get(span.start..span.end)?;
        Some(Secret::at(text, span, (id.to_owned(), name), form))
    };
    let mut found: Vec<Secret<'a>> = document.spans().pairs().filter_map(pair).collect();
    if !is_comment {
        found.extend(in_other_words(text, &found));
    }
    for secret in &mut found {
        secret.is_comment = is_comment;
    }
    found
}

/// Secrets in words that are no pairs of the configuration, such as the recipient of an alert or the options of a bundle.
fn in_other_words<'a>(text: &'a str, pairs: &[Secret<'_>]) -> Vec<Secret<'a>> {
    let known: BTreeSet<usize> = pairs.iter().map(|pair| pair.span.end).collect();
    let mut found = Vec::new();
    for line in super::lexer::lex(text, &mut Vec::new()) {
        let [keyword, owner, words @ ..] = &line.words[..] else {
            continue;
        };
        for word in words {
            // The value of a pair that is quoted as a whole ends before the closing quote.
            if known.range(word.span.start + 1..=word.span.end).count() > 0 {
                continue;
            }
            let id = format!("{}-instance_attributes-{}", owner.text, keyword.text);
            let value = Secret::at(text, word.span, (id, "value"), Form::Word);
            let pair = word.pair().filter(|(name, _, span)| {
                name.chars().all(inline::is_name) && span.start == word.span.start + name.len() + 1
            });
            found.extend(parts(&match pair {
                Some((_, _, span)) => {
                    let name = &text[word.span.start..span.start - 1];
                    Secret::at(text, span, (value.id, name), Form::Word)
                }
                None => value,
            }));
        }
    }
    found
}

/// The pairs in comments. Each statement is read by itself: several may have one id. What is no statement may name a password all the same.
fn in_comments(text: &str) -> Vec<Secret<'_>> {
    let comments = uncommented(text);
    let mut found = Vec::new();
    for line in super::lexer::lex(&comments, &mut Vec::new()) {
        let (from, end) = (line.span.start, line.span.end);
        let known = found.len();
        if line.words.iter().any(|word| word.equals.is_some()) {
            found.extend(in_statements(text, &comments[from..end], from, true));
        }
        let mut taken: Vec<Span> = found[known..].iter().map(|it| it.span).collect();
        let prose = in_prose(text, line.span).into_iter();
        for secret in prose.chain(inline_in_prose(text, &comments, line.span)) {
            let is_apart = |it: &Span| it.end <= secret.span.start || secret.span.end <= it.start;
            if taken.iter().all(is_apart) {
                taken.push(secret.span);
                found.push(secret);
            }
        }
    }
    found
}

/// URLs and command lines in a sentence. `comments` is the text with everything else blanked.
fn inline_in_prose<'a>(text: &'a str, comments: &str, within: Span) -> Vec<Secret<'a>> {
    let spans = inline_passwords(&comments[within.start..within.end]).into_iter();
    let secret = |span: Span| {
        let span = Span::new(within.start + span.start, within.start + span.end);
        Secret {
            is_comment: true,
            kind: Some(String::new()),
            ..Secret::at(text, span, ("#password".to_owned(), "password"), Form::Word)
        }
    };
    spans.map(secret).collect()
}

/// What looks like `name=value` in a sentence, whose quotes mean nothing here.
fn in_prose(text: &str, within: Span) -> Vec<Secret<'_>> {
    let mut found = Vec::new();
    let mut at = within.start;
    while let Some(equals) = text[at..within.end].find('=').map(|place| at + place) {
        let is_letter = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let before = text[at..equals].trim_end_matches(is_letter);
        let name = &text[at + before.len()..equals];
        at = equals + 1;
        if !is_secret(name) {
            continue;
        }
        let rest = &text[at..within.end];
        let rest = rest.lines().next().unwrap_or(rest);
        let quote = rest.chars().next().filter(|c| matches!(c, '"' | '\''));
        let length = match quote {
            Some(quote) => rest[1..].find(quote).map_or(rest.len(), |end| end + 2),
            None => {
                let word = rest.split_whitespace().next().unwrap_or("");
                match rest.starts_with(word) {
                    true => word.trim_end_matches(['"', '\'']).len(),
                    false => 0,
                }
            }
        };
        let span = Span::new(at, at + length);
        found.push(Secret {
            is_comment: true,
            ..Secret::at(text, span, (format!("#{name}"), name), Form::Word)
        });
        at += length;
    }
    found
}

/// Where a line that is a comment goes on behind its marks; a block may have been commented out with its own comments.
fn behind_marks(line: &str) -> Option<usize> {
    let is_blank = |c: char| c.is_whitespace() || c == '\u{feff}';
    let inner = line.trim_start_matches(is_blank);
    let plain = inner.trim_start_matches(|c| c == '#' || is_blank(c));
    inner.starts_with('#').then_some(line.len() - plain.len())
}

/// The comments of a text without the marks that make them such, and blanks for all else: each byte stays in its place.
fn uncommented(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let from = behind_marks(line).unwrap_or(line.len());
        let blank = |byte| if byte == b'\n' { '\n' } else { ' ' };
        out.extend(line.bytes().take(from).map(blank));
        out.push_str(&line[from..]);
    }
    out
}

/// What is secret in the value of a pair that is not secret itself.
fn parts<'a>(pair: &Secret<'a>) -> Vec<Secret<'a>> {
    if is_secret(pair.name) || pair.kind.is_some() {
        return Vec::new();
    }
    let found = within_written(pair.value, pair.form).into_iter();
    found.map(|part| pair.part(part)).collect()
}

/// The pairs of elements `nvpair`, and the secrets in the attributes of other elements. An `xml` statement has them as well.
fn in_xml(text: &str) -> Vec<Secret<'_>> {
    let mut found = Vec::new();
    let (mut line, mut looked_at, mut latest_id) = (0, 0, "");
    for (at, _) in text.match_indices('<') {
        if let Some(end) = text[looked_at..at].rfind('\n') {
            line = looked_at + end + 1;
        }
        looked_at = at;
        let begin = text[line..].trim_start();
        let tag = text[at + 1..].split(|c| !inline::is_name(c)).next();
        let tag = tag.unwrap_or_default();
        let mut from = at + 1 + tag.len();
        let mut attributes = BTreeMap::new();
        while let Some((attribute, span)) = xml_attribute(text, from) {
            attributes.insert(attribute, span);
            from = span.end + 1;
        }
        let value_of = |name| attributes.get(name).map(|it| &text[it.start..it.end]);
        let secret = |span: &Span, id: String, name| Secret {
            is_comment: begin.starts_with('#'),
            ..Secret::at(text, *span, (id, name), Form::Element)
        };
        if tag == "nvpair" {
            let [id, name] = ["id", "name"].map(|it| value_of(it).unwrap_or_default());
            let value = attributes.get("value");
            found.extend(value.map(|span| secret(span, id.to_owned(), name)));
            continue;
        }
        latest_id = value_of("id").unwrap_or(latest_id);
        for name in ["value", "options", "run-command", "description"] {
            let id = || format!("{latest_id}-instance_attributes-{tag}-{name}");
            let value = attributes.get(name);
            found.extend(value.map(|span| secret(span, id(), name)));
        }
    }
    found
}

/// The next attribute of an element: its name, and the place of its value between the quotes.
fn xml_attribute(text: &str, from: usize) -> Option<(&str, Span)> {
    let rest = text.get(from..)?;
    let (name, after) = rest.split_once('=')?;
    if name.contains(['<', '>', '/']) {
        return None;
    }
    let after = after.trim_start();
    let quote = after.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let start = text.len() - after.len() + 1;
    let length = text[start..].find(quote)?;
    Some((name.trim(), Span::new(start, start + length)))
}

/// So often a masked text is read once more.
const READINGS_MAX: usize = 8;

/// The text with something else in the place of some secrets; nothing else changes.
fn replaced<'a>(text: &str, new: impl Fn(&Secret<'_>) -> Option<&'a str>) -> String {
    let mut out = String::with_capacity(text.len());
    let mut at = 0;
    for secret in secrets(text) {
        if let Some(new) = new(&secret).filter(|_| secret.span.start >= at) {
            out.push_str(&text[at..secret.span.start]);
            out.push_str(new);
            at = secret.span.end;
        }
    }
    out.push_str(&text[at..]);
    out
}

/// A text in either form with a mask in the place of every secret; nothing else changes.
pub fn mask(text: &str) -> String {
    let mut masked = replaced(text, |_| Some(MASK));
    // With a mask in its middle a word that was put together oddly may read otherwise, and have another secret in it.
    for _ in 0..READINGS_MAX {
        let again = replaced(&masked, |_| Some(MASK));
        if again == masked {
            break;
        }
        masked = again;
    }
    masked
}

/// Two versions of a text with masks, so that a comparison shows which secrets differ, and none of them.
pub fn mask_both(before: &str, after: &str) -> (String, String) {
    let known = secrets(before);
    let mut values: BTreeMap<(&str, bool), Vec<&str>> = BTreeMap::new();
    for old in &known {
        let place = (old.id.as_str(), old.is_comment);
        values.entry(place).or_default().push(old.value);
    }
    let masked = replaced(after, |secret| {
        let old = values.get(&(secret.id.as_str(), secret.is_comment));
        let is_other = old.is_some_and(|values| !values.contains(&secret.value));
        Some(if is_other { MASK_CHANGED } else { MASK })
    });
    // The secrets of a pasted text are in lines that are not statements.
    let finish = |text: String| match super::paste_damage(&text).is_empty() {
        true => text,
        false => mask_in_place(&text, &[]),
    };
    (finish(mask(before)), finish(masked))
}

/// The secrets in a configuration, without their quotes.
#[must_use]
pub fn secret_values(text: &str) -> Vec<&str> {
    secrets(text).iter().map(Secret::bare).collect()
}

/// Whether a mask stands in the place of a secret.
#[must_use]
pub fn is_masked(text: &str) -> bool {
    secrets(text).iter().any(|it| it.value.contains(MASK))
}

/// A sentence about a text, without the secret where it quotes one (`` `passwd=tiger` is not expected here ``).
pub fn mask_quoted(sentence: &str) -> String {
    let pieces = sentence.split('`').enumerate();
    let pieces = pieces.map(|(number, piece)| match number % 2 {
        0 => piece.to_owned(),
        _ => mask_inline(piece),
    });
    let sentence = &Vec::from_iter(pieces).join("`");
    let name_of = |(at, _): (usize, &str)| {
        let (name, _) = sentence[at + 1..].split_once('=')?;
        (!name.contains(['`', ' ']) && is_secret(name)).then_some((at, name))
    };
    let Some((at, name)) = sentence.match_indices('`').find_map(name_of) else {
        return sentence.to_owned();
    };
    // The secret itself may have such quotes.
    let end = sentence.rfind('`').filter(|end| *end > at);
    let rest = end.map_or("", |end| &sentence[end..]);
    format!("{}`{name}={MASK}{rest}", &sentence[..at])
}

/// Secrets that stand where no pair is expected, and are read as none.
fn misplaced(text: &str) -> Vec<Span> {
    if text.trim_start().starts_with('<') {
        return Vec::new();
    }
    let lines = super::lexer::lex(text, &mut Vec::new());
    let words = lines.iter().flat_map(|line| &line.words);
    let pairs = words.filter_map(|word| word.pair());
    let secret =
        pairs.filter(|(name, value, _)| is_secret(name) && !value.is_empty() && !is_path(value));
    secret.map(|(_, _, span)| span).collect()
}

/// The text with stars in the place of every secret, one for each byte: what points into the text still does.
/// What a finding says to be a placeholder or a mask, and nothing else, is no secret, and is shown.
pub fn mask_in_place(text: &str, findings: &[Diagnostic]) -> String {
    let is_shown = |span: Span| {
        let bare = |span: Span| {
            text.get(span.start..span.end)
                .map(|value| value.trim_matches(['"', '\'']))
        };
        let refused = findings.iter().filter(|d| d.severity == Severity::Error);
        refused
            .filter(|d| matches!(d.code, Code::Placeholder | Code::MaskedValue))
            .filter_map(|d| d.span)
            .filter(|known| span.start <= known.start && known.end <= span.end)
            .any(|known| bare(known) == bare(span))
    };
    let mut bytes = text.as_bytes().to_vec();
    let known = secrets(text).into_iter().map(|secret| secret.span);
    for span in known.chain(misplaced(text)).filter(|span| !is_shown(*span)) {
        for byte in &mut bytes[span.start..span.end] {
            // Line ends keep the lines where they are; quotation marks keep the value a value.
            if !matches!(*byte, b'\n' | b'"' | b'\'' | b'\\') {
                *byte = b'*';
            }
        }
    }
    String::from_utf8(bytes).unwrap_or_else(|_| mask(text))
}
