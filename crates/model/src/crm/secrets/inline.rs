//! Passwords inside a value or a line of text: in URLs, and as arguments of command-line options.
//!
//! These are recognized by their syntax alone. In doubt, too much is masked rather than too little.

use super::{is_path, is_secret};
use crate::diag::Span;

/// A password inside a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Inline {
    /// `url`, or the option that it follows.
    pub kind: String,
    pub login: Login,
    pub span: Span,
}

/// What a password is for, as far as the text around it says. It tells several passwords of one value apart.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Login {
    /// The user, with the scheme of a URL.
    pub account: String,
    pub host: String,
}

/// What kind of text is searched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// The value of a parameter.
    Value,
    /// A comment, a message or a log line. The word after `-p ` is rarely a password there.
    Prose,
}

/// All passwords in one line, in order and without overlaps.
pub(super) fn find(text: &str, source: Source) -> Vec<Inline> {
    let mut found = Vec::new();
    if text.contains('@') {
        let mut at = 0;
        for word in text.split_inclusive(char::is_whitespace) {
            in_urls(word.trim_end(), at, &mut found);
            at += word.len();
        }
    }
    in_options(text, source, &mut found);
    in_header(text, &mut found);
    found.retain(|it| it.span.start < it.span.end && !is_path(&text[it.span.start..it.span.end]));
    found.sort_by_key(|it| it.span.start);
    found.dedup_by(|next, kept| next.span.start < kept.span.end);
    found
}

/// `scheme://user:password@host`, or `user:password@host` as database drivers write it. The word begins at `at`.
fn in_urls(word: &str, at: usize, found: &mut Vec<Inline>) {
    let marks: Vec<usize> = word.match_indices("://").map(|(mark, _)| mark).collect();
    for (number, mark) in marks.iter().enumerate() {
        let end = marks.get(number + 1).copied().unwrap_or(word.len());
        let mut schemes = word[..*mark].rsplit(|c: char| !is_name(c) && c != '+');
        let scheme = schemes.next().unwrap_or_default();
        in_authority(scheme, &word[mark + 3..end], at + mark + 3, found);
    }
    let Some((before, rest)) = word.split_once(':').filter(|_| marks.is_empty()) else {
        return;
    };
    let user = before.rsplit(['=', '"', '\'']).next().unwrap_or(before);
    // A systemd instance, a mail address, an image with its digest and a remote path look alike.
    let is_other = ["systemd", "service", "mailto", "sip", "xmpp"].contains(&user)
        || rest.contains("@sha256:")
        || rest.starts_with(['/', '"']);
    if !user.is_empty() && user.chars().all(is_name) && !is_other {
        let start = before.len() - user.len();
        in_authority("", &word[start..], at + start, found);
    }
}

/// What follows `://`. It may list several servers, each with its own credentials, and a password may be written without escapes.
fn in_authority(scheme: &str, text: &str, at: usize, found: &mut Vec<Inline>) {
    let mut from = 0;
    while let Some((user, rest)) = text[from..].split_once(':') {
        let Some(first) = rest.find('@').filter(|_| !user.contains(['/', '?', '['])) else {
            return;
        };
        let start = from + user.len() + 1;
        let after_port = rest[..first].trim_start_matches(|c: char| c.is_ascii_digit());
        if after_port.len() < first && after_port.starts_with(['/', '?']) {
            return;
        }
        if after_port.len() < first && after_port.starts_with(',') && after_port.contains(':') {
            from = start + first - after_port.len() + 1;
            continue;
        }
        let has_after = |text: &str, first: char, second: char| {
            text.split_once(first)
                .is_some_and(|(_, rest)| rest.contains(second))
        };
        let mut end = first;
        while let Some((between, _)) = rest[end + 1..].split_once('@')
            && !has_after(between, ',', ':')
            && !has_after(between, '?', '=')
        {
            end += 1 + between.len();
        }
        let host = rest[end + 1..].split([',', '/', '?', '"', '\'']).next();
        let host = host.unwrap_or_default();
        found.push(Inline {
            kind: "url".to_owned(),
            login: Login {
                account: format!("{scheme}://{user}"),
                host: host.to_owned(),
            },
            span: Span::new(at + start, at + start + end),
        });
        from = start + end + 1 + host.len();
        if !text[from..].starts_with(',') {
            return;
        }
        from += 1;
    }
}

pub(super) fn is_name(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_.".contains(c)
}

/// Options with one dash that begin like `-pSECRET`.
const OTHER_OPTIONS: [&str; 12] = [
    "path", "pid", "pidfile", "pid-file", "pool", "port", "prefix", "print", "profile", "proto",
    "protocol", "proxy",
];

/// Short options that take a password only for these programs.
const OF_PROGRAMS: [(&str, &str); 4] = [
    ("-P", "ipmitool"),
    ("-a", "redis-cli"),
    ("-a", "valkey-cli"),
    ("-w", "ldap"),
];

fn in_options(text: &str, source: Source, found: &mut Vec<Inline>) {
    let (mut account, mut end) = ("", 0);
    for (at, _) in text.match_indices('-') {
        let before = text[..at].chars().next_back();
        if at < end || !before.is_none_or(|c| c.is_whitespace() || "\"'`=,(".contains(c)) {
            continue;
        }
        let rest = &text[at..];
        let name = &rest[..rest.find(|c| !is_name(c)).unwrap_or(rest.len())];
        let short = name.get(..2).unwrap_or(name);
        let is_of_program = |it: &(&str, &str)| it.0 == short && text.contains(it.1);
        let (kind, span) = if takes_password(name) {
            // `--password=SECRET` is found with the other named values.
            (name, separate_argument(text, at + name.len()))
        } else if short == "-p" {
            let span = short_password(text, at, name, source);
            let is_client = !account.is_empty() || text.contains("mysql") || text.contains("maria");
            let is_attached = !rest[2..].starts_with(char::is_whitespace);
            // To a database client `-p1234` is a password. To most other programs it is a port.
            let is_meant =
                |span: &Span| !is_port(&text[span.start..span.end]) || is_client && is_attached;
            (short, span.filter(is_meant))
        } else if OF_PROGRAMS.iter().any(is_of_program) || short == "-P" && text.contains("-U ") {
            (short, any_argument(text, at + 2))
        } else if ["-u", "-U"].contains(&short) || ["--user", "--proxy-user"].contains(&name) {
            let length = if short == "--" { name.len() } else { 2 };
            let skipped = usize::from(rest[length..].starts_with('='));
            let Some(span) = any_argument(text, at + length + skipped) else {
                continue;
            };
            let password;
            (account, password) = user_and_password(text, span);
            ("user", password)
        } else {
            continue;
        };
        if let Some(span) = span {
            end = span.end;
            found.push(Inline {
                kind: kind.to_owned(),
                login: Login {
                    account: account.to_owned(),
                    host: String::new(),
                },
                span,
            });
        }
    }
}

/// Whether the word after this long option is a password.
fn takes_password(option: &str) -> bool {
    let name = option.trim_start_matches('-').replace('-', "_");
    if !option.starts_with("--") && name.starts_with('p') {
        // Any other is `-p` with a password such as `secret`.
        return ["pass", "passwd", "password", "passphrase", "pw", "pwd"].contains(&name.as_str());
    }
    let is_switch = ["no_", "ask_", "skip_", "prompt_"]
        .iter()
        .any(|start| name.starts_with(start))
        || name.ends_with("_stdin");
    let is_user = option.starts_with("-u");
    !is_switch && !is_user && is_secret_option(&name)
}

/// Whether an option of this name holds a secret.
pub(super) fn is_secret_option(name: &str) -> bool {
    let name = name.trim_start_matches('-').replace('-', "_");
    is_secret(&name)
        || ["requirepass", "masterauth", "sshpass"].contains(&name.to_lowercase().as_str())
}

/// The argument of the `-p` at `at`, unless it is evidently no password. `name` is the option with the letters that follow it.
fn short_password(text: &str, at: usize, name: &str, source: Source) -> Option<Span> {
    if let Some(span) = separate_argument(text, at + 2) {
        let word = &text[span.start..span.end];
        let is_other = word.starts_with(['/', '.', '~']) || ["tcp", "udp"].contains(&word);
        return (source == Source::Value && !is_other).then_some(span);
    }
    argument(text, at + 2).filter(|_| !OTHER_OPTIONS.contains(&&name[1..]))
}

/// `3306`, `8080:80/tcp`, `192.0.2.1:80:80`.
fn is_port(word: &str) -> bool {
    let word = word.trim_end_matches("/tcp").trim_end_matches("/udp");
    word.split([':', '.', '-', ','])
        .all(|number| number.parse::<u16>().is_ok())
}

/// Splits `user:password` (curl) or `user%password` (Samba). `mysql:mysql` and `27:27` name a user and a group.
fn user_and_password(text: &str, span: Span) -> (&str, Option<Span>) {
    let word = &text[span.start..span.end];
    match word.split_once([':', '%']) {
        Some((user, rest)) if user != rest && !is_port(user) && !rest.starts_with("//") => {
            (user, Some(Span::new(span.end - rest.len(), span.end)))
        }
        _ => (word, None),
    }
}

fn any_argument(text: &str, at: usize) -> Option<Span> {
    argument(text, at).or_else(|| separate_argument(text, at))
}

/// The word after the blanks at `at`, unless it is another option.
fn separate_argument(text: &str, at: usize) -> Option<Span> {
    let rest = text[at..].trim_start();
    let start = text.len() - rest.len();
    argument(text, start).filter(|_| start > at && !rest.starts_with('-'))
}

/// The shell word that begins at `at`, without the quotes around it.
fn argument(text: &str, at: usize) -> Option<Span> {
    const QUOTES: [char; 3] = ['"', '\'', '`'];
    let rest = &text[at..];
    // A quote that is not closed ends a command that the word stands in, as in `sh -c 'mysql -pSECRET'`.
    let (mut length, mut is_escaped) = (0, false);
    while let Some(c) = rest[length..].chars().next() {
        if c.is_whitespace() && !is_escaped {
            break;
        }
        length += c.len_utf8();
        let is_opening =
            QUOTES[..2].contains(&c) && text[..at + length].matches(c).count() % 2 == 1;
        if is_opening && !is_escaped {
            length += rest[length..].find(c).map_or(0, |end| end + 1);
        }
        is_escaped = c == '\\' && !is_escaped;
    }
    let word = rest[..length].trim_start_matches(QUOTES);
    let start = at + length - word.len();
    let word = word.trim_end_matches(QUOTES);
    (!word.is_empty()).then(|| Span::new(start, start + word.len()))
}

/// `Authorization: Bearer SECRET`, as it is passed to curl.
fn in_header(text: &str, found: &mut Vec<Inline>) {
    for header in ["Authorization: Bearer", "Authorization: Basic"] {
        let ends = text.match_indices(header).map(|(at, _)| at + header.len());
        let spans = ends.filter_map(|at| separate_argument(text, at));
        found.extend(spans.map(|span| Inline {
            kind: "authorization".to_owned(),
            login: Login::default(),
            span,
        }));
    }
}

/// A password of a URL as the program that reads the URL sees it, if that differs.
pub(super) fn percent_decoded(password: &str) -> Option<String> {
    let (first, escaped) = password.split_once('%')?;
    let mut bytes = first.as_bytes().to_vec();
    for part in escaped.split('%') {
        bytes.push(u8::from_str_radix(part.get(..2)?, 16).ok()?);
        bytes.extend(&part.as_bytes()[2..]);
    }
    String::from_utf8(bytes).ok()
}
