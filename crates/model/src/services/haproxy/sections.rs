//! The sections of an HAProxy configuration, each with the settings that it inherits.

use crate::diag::Span;
use crate::services::lines::{Line, lines};

/// Words that start a section.
pub(super) const SECTIONS: [&str; 18] = [
    "global",
    "defaults",
    "listen",
    "frontend",
    "backend",
    "peers",
    "userlist",
    "resolvers",
    "mailers",
    "program",
    "http-errors",
    "ring",
    "cache",
    "log-forward",
    "fcgi-app",
    "crt-store",
    "traces",
    "acme",
];

/// Inherited words are copied, so only this much of a word is kept. Names and addresses are shorter.
const WORD_BYTES_MAX: usize = 512;

/// Options that make a health check do more than open a connection.
const CHECK_PROTOCOLS: [&str; 5] = [
    "httpchk",
    "mysql-check",
    "tcp-check",
    "external-check",
    "ssl-hello-chk",
];

/// Server options that the checks do not evaluate, and whose argument could be mistaken for an option.
const WITH_FREE_ARGUMENT: [&str; 5] = ["cookie", "agent-send", "resolvers", "namespace", "redir"];

/// The options of a server. A later word overrides an earlier one.
#[derive(Debug, Clone, Default)]
pub(super) struct ServerOptions {
    pub has_check: bool,
    pub has_agent_check: bool,
    pub has_check_port: bool,
    pub is_backup: bool,
    pub shuts_sessions_down: bool,
    pub max_connections: Option<u64>,
    /// `[PROXY/]SERVER` whose state it takes.
    pub track: Option<String>,
}

pub(super) struct Server {
    pub name: String,
    pub span: Span,
    /// The word after the name.
    pub address: Option<String>,
    pub options: ServerOptions,
    /// A `server-template`, whose servers have a number after the name.
    is_template: bool,
}

impl Server {
    pub fn has_name(&self, name: &str) -> bool {
        match name.strip_prefix(&self.name) {
            Some(number) if self.is_template => number.parse::<u32>().is_ok(),
            rest => rest == Some(""),
        }
    }
}

/// What a `defaults` section passes on.
#[derive(Debug, Clone, Default)]
pub(super) struct Settings {
    /// The default mode is TCP.
    pub is_http: bool,
    pub uses_all_backups: bool,
    pub max_connections: Option<(u64, Span)>,
    /// The `option` that selects the protocol of health checks.
    pub check_protocol: Option<(String, Span)>,
    /// Rules name the address and port of health checks.
    pub has_check_rules: bool,
    pub default_backend: Option<String>,
    default_server: ServerOptions,
}

#[derive(Default)]
pub(super) struct Section {
    /// The word that starts it.
    pub kind: &'static str,
    pub name: String,
    pub header: Span,
    pub settings: Settings,
    pub has_bind: bool,
    /// It listens on MariaDB's port.
    pub has_database_port: bool,
    pub stick: Option<Span>,
    /// Peers keep its stick table across a reload.
    pub has_peers: bool,
    pub servers: Vec<Server>,
    use_backends: Vec<String>,
}

/// The lines that have words, with those words.
pub(super) fn statements(text: &str) -> impl Iterator<Item = (Line<'_>, Vec<(String, Span)>)> {
    lines(text, &[]).filter_map(|line| {
        let words = words(line);
        let span = Span::new(line.span.start, words.last()?.1.end);
        let text = &text[span.start..span.end];
        Some((Line { text, span }, words))
    })
}

/// Words without their quotes. A `#` that is neither quoted nor escaped starts a comment, also inside a word.
fn words(line: Line<'_>) -> Vec<(String, Span)> {
    let mut words: Vec<(String, Span)> = Vec::new();
    let (mut quote, mut is_escaped, mut is_in_word) = (None, false, false);
    for (at, c) in line.text.char_indices() {
        let at = line.span.start + at;
        if quote.is_none() && !is_escaped {
            if c == '#' {
                break;
            }
            if c.is_ascii_whitespace() {
                is_in_word = false;
                continue;
            }
        }
        if !std::mem::replace(&mut is_in_word, true) {
            words.push((String::new(), Span::new(at, at)));
        }
        let (word, span) = words.last_mut().expect("a word has been started");
        span.end = at + c.len_utf8();
        match (c, quote) {
            _ if std::mem::take(&mut is_escaped) => word.push(c),
            ('\\', None | Some('"')) => is_escaped = true,
            ('"' | '\'', None) => quote = Some(c),
            _ if quote == Some(c) => quote = None,
            _ => word.push(c),
        }
        if word.len() > WORD_BYTES_MAX {
            word.pop();
        }
    }
    words
}

pub(super) fn read(text: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    let mut defaults: Vec<usize> = Vec::new();
    for (line, words) in statements(text) {
        let words: Vec<&str> = words.iter().map(|(word, _)| word.as_str()).collect();
        let Some(kind) = SECTIONS.into_iter().find(|kind| *kind == words[0]) else {
            if let Some(section) = sections.last_mut() {
                section.add(&words, line.span);
            }
            continue;
        };
        let mut latest_first = defaults.iter().rev().map(|&index| &sections[index]);
        let parent = match words[..] {
            [.., "from", name] => latest_first.find(|section| section.name == name),
            ["listen" | "frontend" | "backend", ..] => latest_first.next(),
            _ => None,
        };
        let section = Section {
            kind,
            name: words.get(1).copied().unwrap_or("").to_owned(),
            header: line.span,
            settings: parent.map(|p| p.settings.clone()).unwrap_or_default(),
            ..Section::default()
        };
        defaults.extend((kind == "defaults").then_some(sections.len()));
        sections.push(section);
    }
    sections
}

impl Section {
    pub fn is_proxy(&self) -> bool {
        matches!(self.kind, "listen" | "frontend" | "backend")
    }

    /// The names of the proxies to which it sends clients.
    pub fn backends(&self) -> impl Iterator<Item = &str> {
        let takes_clients = matches!(self.kind, "listen" | "frontend");
        let names = self.settings.default_backend.iter();
        let names = names.chain(&self.use_backends).map(String::as_str);
        names.filter(move |_| takes_clients)
    }

    fn add(&mut self, words: &[&str], span: Span) {
        let settings = &mut self.settings;
        match words {
            ["bind", addresses, ..] => {
                self.has_bind = true;
                self.has_database_port |= addresses.split(',').any(|a| a.ends_with(":3306"));
            }
            ["mode", mode, ..] => settings.is_http = *mode == "http",
            ["http-check" | "tcp-check", "connect", ..] => settings.has_check_rules = true,
            ["option", "allbackups", ..] => settings.uses_all_backups = true,
            ["no", "option", "allbackups", ..] => settings.uses_all_backups = false,
            ["option", protocol, ..] if CHECK_PROTOCOLS.contains(protocol) => {
                settings.check_protocol = Some(((*protocol).to_owned(), span));
            }
            ["default-server", options @ ..] => settings.default_server.set(options),
            ["maxconn", value, ..] => {
                settings.max_connections = value.parse().ok().map(|limit| (limit, span));
            }
            ["default_backend", name, ..] => settings.default_backend = Some((*name).to_owned()),
            ["use_backend", name, ..] => self.use_backends.push((*name).to_owned()),
            ["stick", ..] => self.stick = Some(span),
            ["stick-table", options @ ..] => self.has_peers = options.contains(&"peers"),
            ["server", name, rest @ ..] | ["server-template", name, _, rest @ ..] => {
                // A `default-server` applies only to the servers after it.
                let mut options = settings.default_server.clone();
                options.set(rest);
                self.servers.push(Server {
                    name: (*name).to_owned(),
                    span,
                    address: rest.first().map(|word| (*word).to_owned()),
                    options,
                    is_template: words[0] == "server-template",
                });
            }
            _ => {}
        }
    }
}

impl ServerOptions {
    fn set(&mut self, words: &[&str]) {
        let mut words = words.iter().copied();
        while let Some(word) = words.next() {
            match word {
                "check" | "no-check" => self.has_check = word == "check",
                "agent-check" | "no-agent-check" => self.has_agent_check = word == "agent-check",
                "backup" | "no-backup" => self.is_backup = word == "backup",
                "port" => self.has_check_port = true,
                "on-marked-down" => {
                    self.shuts_sessions_down = words.next() == Some("shutdown-sessions");
                }
                "maxconn" => {
                    // 0 means unlimited.
                    let limit = words.next().and_then(|value| value.parse().ok());
                    self.max_connections = limit.filter(|limit| *limit > 0);
                }
                "track" => self.track = words.next().map(str::to_owned),
                _ if WITH_FREE_ARGUMENT.contains(&word) => drop(words.next()),
                _ => {}
            }
        }
    }
}
