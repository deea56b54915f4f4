//! Secrets that are only a part of a value, and their places in the value as it is written.

use super::inline::{self, Inline, Login, Source, is_secret_option};
use super::{Form, is_path};
use crate::diag::Span;

/// The secrets in a value that has no quotes or escapes of the configuration around it.
pub(super) fn within(value: &str) -> Vec<Inline> {
    merged(named(value), inline::find(value, Source::Value))
}

/// The secrets in a value as it stands in a configuration. One that is interrupted by the configuration's quotes is found in pieces.
pub(super) fn within_written(written: &str, form: Form) -> Vec<Inline> {
    let (value, places) = read(written, form);
    let mut found = Vec::new();
    for secret in within(&value) {
        let mut pieces = places[secret.span.start..secret.span.end].to_vec();
        pieces.dedup_by(|next, kept| {
            let is_adjacent = next.start <= kept.end;
            if is_adjacent {
                kept.end = next.end;
            }
            is_adjacent
        });
        found.extend(pieces.into_iter().map(|span| Inline {
            span,
            ..secret.clone()
        }));
    }
    found
}

/// Both lists in order, without overlaps.
fn merged(named: Vec<Inline>, inline: Vec<Inline>) -> Vec<Inline> {
    let tagged = |list: Vec<Inline>, is_named| list.into_iter().map(move |it| (it, is_named));
    let mut all: Vec<_> = tagged(named, true).chain(tagged(inline, false)).collect();
    all.sort_by_key(|(it, _)| it.span.start);
    all.dedup_by(|(next, _), (kept, is_named)| {
        let overlaps = next.span.start < kept.span.end;
        // What looks like `name=value` inside the password of a URL is a part of that password, and ends with it.
        if overlaps && *is_named {
            kept.span.end = kept.span.end.max(next.span.end);
        }
        overlaps
    });
    all.into_iter().map(|(it, _)| it).collect()
}

/// A value without its quotes and escapes, and for each of its bytes the place where that character is written.
fn read(written: &str, form: Form) -> (String, Vec<Span>) {
    const ENTITIES: [(&str, char); 5] = [
        ("&quot;", '"'),
        ("&apos;", '\''),
        ("&amp;", '&'),
        ("&lt;", '<'),
        ("&gt;", '>'),
    ];
    let (mut value, mut places) = (String::new(), Vec::new());
    let mut quote = match form {
        Form::Quoted(quote) => Some(quote),
        _ => None,
    };
    let mut at = 0;
    while let Some(first) = written[at..].chars().next() {
        let rest = &written[at..];
        let (meant, length) = match (first, rest.chars().nth(1), quote) {
            _ if form == Form::Element => {
                let entity = ENTITIES.iter().find(|it| rest.starts_with(it.0));
                entity.map_or((Some(first), first.len_utf8()), |it| {
                    (Some(it.1), it.0.len())
                })
            }
            ('"' | '\'', _, _) if quote.is_none_or(|open| open == first) => {
                quote = quote.xor(Some(first));
                (None, 1)
            }
            ('\\', Some('\n'), Some('"')) => (None, 2),
            ('\\', Some(next @ ('"' | '\\')), Some('"')) | ('\\', Some(next), None) => {
                (Some(next), 1 + next.len_utf8())
            }
            _ => (Some(first), first.len_utf8()),
        };
        value.extend(meant);
        places.resize(value.len(), Span::new(at, at + length));
        at += length;
    }
    (value, places)
}

/// What may stand between two options of one value.
const SEPARATORS: [char; 6] = [',', ';', ' ', '&', '"', '\''];

/// Secrets among the options that a value holds (`options="credentials=/x,password=tiger"`, `--wsrep-sst-auth=sst:tiger`).
/// A password may have a separator in it: it ends where another option begins.
fn named(value: &str) -> Vec<Inline> {
    let mut found: Vec<(&str, Span)> = Vec::new();
    let mut open: Option<&str> = None;
    let mut at = 0;
    for part in value.split_inclusive(SEPARATORS) {
        let option = part.trim_end_matches(SEPARATORS);
        let end = at + option.len();
        if let Some((name, secret)) = name_and_value(option) {
            open = (is_secret_option(name) && !is_path(secret)).then_some(name);
            if open.is_some() && !secret.is_empty() {
                found.push((name, Span::new(end - secret.len(), end)));
            }
        } else if let Some(name) = open
            && !option.is_empty()
            && !option.starts_with('-')
        {
            // Better an option too many is hidden than a part of a password shown.
            match found.last_mut() {
                Some((known, span)) if *known == name => span.end = end,
                _ => found.push((name, Span::new(at, end))),
            }
        }
        at += part.len();
    }
    let inline = |(name, span): (&str, Span)| Inline {
        kind: name.to_owned(),
        login: Login::default(),
        span,
    };
    found.into_iter().map(inline).collect()
}

/// Splits `name=value`. Of `--env=PASSWORD=tiger` and `postgresql://h/db?password=tiger` it gives the inner pair.
fn name_and_value(option: &str) -> Option<(&str, &str)> {
    fn split(text: &str) -> Option<(&str, &str)> {
        let pair = text.split_once('=');
        pair.filter(|(name, _)| !name.is_empty() && name.chars().all(inline::is_name))
    }
    let outer = split(option);
    let inner = outer.and_then(|(_, value)| split(value));
    let query = option.split_once('?').and_then(|(_, query)| split(query));
    let mut pairs = [outer, inner, query].into_iter().flatten();
    pairs.find(|(name, _)| is_secret_option(name)).or(outer)
}
