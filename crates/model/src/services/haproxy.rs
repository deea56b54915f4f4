//! HAProxy before a database. Vocabulary: HAProxy's configuration manual, sections 2 (layout), 4 (proxies)
//! and 5 (server options).

mod sections;

use std::collections::{BTreeMap, BTreeSet};

use super::Surroundings;
use super::lines::Line;
use crate::diag::{Code, Diagnostic, Severity, Span};
use sections::{SECTIONS, Section, Server, statements};

/// Links of a `track` chain that are followed.
const TRACK_DEPTH_MAX: usize = 16;

/// Words that may follow a server's name only when its address is missing.
const SERVER_OPTIONS: &[&str] = &[
    "check",
    "inter",
    "fastinter",
    "downinter",
    "rise",
    "fall",
    "backup",
    "port",
    "weight",
    "maxconn",
    "on-marked-down",
    "on-marked-up",
    "disabled",
    "cookie",
    "ssl",
    "track",
];

/// Whether a text is a configuration of HAProxy, judged by its sections.
pub(super) fn is_configuration(text: &str) -> bool {
    let mut all = statements(text).enumerate();
    all.any(|(index, (_, words))| match words[0].0.as_str() {
        "listen" | "frontend" | "backend" => words.get(1).is_some_and(|w| !w.0.starts_with('=')),
        first => index == 0 && words.len() <= 2 && SECTIONS.contains(&first),
    })
}

pub(super) fn check(text: &str, surroundings: &Surroundings) -> Vec<Diagnostic> {
    let passwords = statements(text).filter_map(|(line, words)| {
        let words: Vec<_> = words.iter().map(|(w, span)| (w.as_str(), *span)).collect();
        password(line, &words)
    });
    let mut found: Vec<Diagnostic> = passwords.collect();
    let sections = sections::read(text);
    let proxies = || sections.iter().filter(|section| section.is_proxy());
    let with_servers = proxies().filter(|proxy| proxy.kind != "frontend");
    let backends: Backends<'_> = with_servers.map(|p| (p.name.as_str(), p)).collect();
    let used: BTreeSet<&str> = proxies().flat_map(Section::backends).collect();
    let globals = sections.iter().filter(|section| section.kind == "global");
    let global_limit = globals.rev().find_map(|s| s.settings.max_connections);
    for proxy in proxies() {
        let is_backend =
            proxy.kind == "backend" || proxy.kind == "listen" && used.contains(proxy.name.as_str());
        if !proxy.has_bind && !is_backend {
            found.push(unreachable_proxy(proxy));
        }
        judge(proxy, &backends, &mut found);
        if let Some(database) = surroundings.max_connections {
            let own_limit = proxy.settings.max_connections.or(global_limit);
            let takes_clients = proxy.has_bind || !is_backend;
            let client_limit = takes_clients.then_some(own_limit);
            found.extend(connections(proxy, client_limit, &backends, database));
        }
    }
    found
}

/// The `listen` and `backend` sections by name.
type Backends<'a> = BTreeMap<&'a str, &'a Section>;

/// A `maxconn` with its place, if there is one.
type Limit = Option<(u64, Span)>;

/// Of the statistics page, or of a user list that has it as it is typed.
fn password(line: Line<'_>, words: &[(&str, Span)]) -> Option<Diagnostic> {
    let (secret, begin) = match words {
        [("stats", _), ("auth", _), (account, span), ..] => {
            let (_, secret) = account.split_once(':')?;
            let colon = line.text[span.start - line.span.start..].find(':')?;
            (secret, span.start + colon + 1)
        }
        [("user", _), _, ("insecure-password", _), (secret, span), ..] => (*secret, span.start),
        _ => return None,
    };
    // HAProxy may get it from its environment.
    if secret.is_empty() || secret.starts_with('$') {
        return None;
    }
    Some(
        Diagnostic::new(Code::PasswordInClear, "cleartext password")
            // To the line's end: between quotes it may have blanks.
            .at(Span::new(begin, line.span.end), "visible in every copy of this file")
            .because("it gives access to the status of all servers and, with `stats admin`, allows disabling them")
            .help("store a hash (mkpasswd -m sha-512) in a userlist with `user NAME password HASH`, and add `stats http-request auth unless { http_auth(LIST) }`"),
    )
}

fn unreachable_proxy(proxy: &Section) -> Diagnostic {
    let diagnostic = Diagnostic::new(
        Code::HaproxyAddress,
        format!("'{}' has no bind address", proxy.name),
    )
    .weighing(Severity::Warning)
    .at(proxy.header, "no 'bind' line in this section")
    .help("add: bind ADDRESS:PORT (the virtual address of the service)");
    match proxy.kind {
        "listen" => diagnostic
            .because("HAProxy treats it as a backend, but no frontend in this file uses it"),
        _ => diagnostic.because("no client can reach this frontend"),
    }
}

fn judge(proxy: &Section, backends: &Backends<'_>, found: &mut Vec<Diagnostic>) {
    let has_several = proxy.servers.len() > 1;
    let all_backup = proxy.servers.iter().all(|server| server.options.is_backup);
    if has_several && all_backup && !proxy.settings.uses_all_backups {
        found.push(all_are_backup(proxy, &proxy.name));
    }
    for server in &proxy.servers {
        judge_server(proxy, server, found);
        found.extend(tracking(proxy, server, backends));
    }
    if has_several && is_database(proxy) && !proxy.settings.is_http {
        found.extend(database_check(proxy));
    }
    if let (Some(span), true) = (proxy.stick, has_several && !proxy.has_peers) {
        found.push(
            Diagnostic::new(Code::StickTableLost, "the stick table has no peers")
                .at(span, "cleared by every reload")
                .because("after a reload, new clients may use a different server than existing \
                          ones, so two servers receive writes")
                .help("declare 'peers' for the table, or order the servers so that an empty table selects the same one"),
        );
    }
}

/// How the servers of a database are asked whether they may serve.
fn database_check(proxy: &Section) -> Option<Diagnostic> {
    let name = &proxy.name;
    let mut checked = proxy.servers.iter().filter(|s| s.options.has_check);
    let first = checked.clone().next()?;
    if proxy.settings.has_check_rules || first.options.has_agent_check {
        return None;
    }
    let Some((way, span)) = proxy.settings.check_protocol.clone() else {
        return Some(
            Diagnostic::new(Code::DatabaseCheck, format!("the health check of '{name}' does not test whether the databases can serve queries"))
                .at(first.span, "'check' alone only opens a connection")
                .because("a Galera server also accepts connections without quorum, during a state transfer and when it is out of service")
                .help("add 'option httpchk', and add 'port 8000' to each server, with a service such as clustercheck on that port"),
        );
    };
    let server = checked.find(|server| !server.options.has_check_port)?;
    (way == "httpchk").then(|| {
        Diagnostic::new(
            Code::DatabaseCheck,
            format!(
                "server '{}' is checked over HTTP on the database port",
                server.name
            ),
        )
        .at(server.span, "no health check 'port'")
        .also(span, "enables HTTP checks")
        .because("the database does not accept HTTP, so the server is marked down")
        .help("add: port 8000 (or the port of your health check)")
    })
}

/// What reaches one server at a time, against what the database takes.
///
/// `client_limit` is `None` for a back end, whose clients are limited by its frontends.
fn connections(
    proxy: &Section,
    client_limit: Option<Limit>,
    backends: &Backends<'_>,
    database: u64,
) -> Option<Diagnostic> {
    let has_database = |proxy: &Section| !proxy.servers.is_empty() && is_database(proxy);
    if let Some(limit) = server_limit(proxy).filter(|_| has_database(proxy)) {
        return too_many(proxy, Some(limit), database);
    }
    let targets = proxy.backends().filter_map(|n| backends.get(n).copied());
    let mut targets = targets.chain([proxy]);
    targets.find(|target| has_database(target) && server_limit(target).is_none())?;
    too_many(proxy, client_limit?, database)
}

/// The highest `maxconn` of the servers, if each has one: when only one server is left, it gets all clients.
fn server_limit(proxy: &Section) -> Limit {
    let limit = |server: &Server| Some((server.options.max_connections?, server.span));
    let limits: Option<Vec<(u64, Span)>> = proxy.servers.iter().map(limit).collect();
    limits?.into_iter().max_by_key(|(limit, _)| *limit)
}

/// Whether a database is behind it, as far as names and ports tell.
fn is_database(proxy: &Section) -> bool {
    let has_port = |server: &Server| {
        let address = server.address.as_ref();
        address.is_some_and(|address| address.ends_with(":3306"))
    };
    let mut words = ["galera", "mysql", "mariadb"].iter();
    let is_named = words.any(|word| proxy.name.to_lowercase().contains(word));
    is_named || proxy.has_database_port || proxy.servers.iter().any(has_port)
}

/// That limit, or none, against what the database takes.
fn too_many(proxy: &Section, limit: Limit, database: u64) -> Option<Diagnostic> {
    let name = &proxy.name;
    if limit.is_some_and(|(limit, _)| limit < database) {
        return None;
    }
    let (many, place, label) = match limit {
        Some((limit, span)) => (limit.to_string(), span, "not below max_connections"),
        None => ("all".to_owned(), proxy.header, "no maxconn"),
    };
    Some(
        Diagnostic::new(
            Code::ConnectionLimits,
            format!("'{name}' allows {many} connections, but the database accepts {database}"),
        )
        .at(place, label)
        .because(
            "if clients use all connections, the monitor fails and a healthy server is \
                  restarted at peak load; health checks and administrators also need connections",
        )
        .help(format!(
            "set maxconn to at most {}",
            database.saturating_sub(10)
        )),
    )
}

/// Why HAProxy refuses the `track` of a server. A proxy that this file lacks may be in another file.
fn tracking(proxy: &Section, server: &Server, backends: &Backends<'_>) -> Option<Diagnostic> {
    let target = server.options.track.as_ref()?;
    let refused = |problem: String, help: &str| {
        let message = format!("server '{}' tracks '{target}', {problem}", server.name);
        let diagnostic = Diagnostic::new(Code::HaproxyTrack, message)
            .at(server.span, "HAProxy refuses to start");
        Some(diagnostic.help(help))
    };
    if server.options.has_check {
        let help = "remove 'check', or add 'no-check' if it comes from 'default-server'";
        return refused("but also has its own check".to_owned(), help);
    }
    let (mut proxy, mut next) = (proxy, target.as_str());
    for _ in 0..TRACK_DEPTH_MAX {
        if let Some((other, name)) = next.split_once('/') {
            (proxy, next) = (backends.get(other)?, name);
        }
        let Some(tracked) = proxy.servers.iter().find(|s| s.has_name(next)) else {
            let problem = format!("but '{}' has no server '{next}'", proxy.name);
            return refused(problem, "write: track PROXY/SERVER");
        };
        match &tracked.options.track {
            _ if tracked.options.has_check || tracked.options.has_agent_check => return None,
            Some(further) => next = further,
            None => break,
        }
    }
    let help = "add 'check' to the server at the end of the chain";
    refused("which has no health check".to_owned(), help)
}

fn all_are_backup(proxy: &Section, name: &str) -> Diagnostic {
    let mut diagnostic = Diagnostic::new(
        Code::AllServersBackup,
        format!(
            "all {} servers of '{name}' are backups",
            proxy.servers.len()
        ),
    )
    .at(proxy.servers[0].span, "a backup without a primary server");
    for server in &proxy.servers[1..] {
        diagnostic = diagnostic.also(server.span, "also a backup");
    }
    diagnostic
        .because(
            "HAProxy uses the first backup that is up; when that server returns after a \
                  failure, all new clients move back to it",
        )
        .help("remove 'backup' from the server that should receive writes first")
}

fn judge_server(proxy: &Section, server: &Server, found: &mut Vec<Diagnostic>) {
    let (name, options) = (&server.name, &server.options);
    let address = server.address.as_deref();
    if address.is_none_or(|word| SERVER_OPTIONS.contains(&word)) {
        found.push(no_address(server));
    }
    if !options.has_check && !options.has_agent_check && options.track.is_none() {
        found.push(
            Diagnostic::new(Code::ServerUnchecked, format!("server '{name}' has no health check"))
                .at(server.span, "no 'check'")
                .because("HAProxy sends clients to it even when it is down")
                .help("add: check port 8000 inter 2s (with 'option httpchk' and a health check on that port)"),
        );
    }
    if !proxy.settings.is_http && !options.shuts_sessions_down {
        found.push(
            Diagnostic::new(
                Code::SessionsOutliveServer,
                format!("sessions to '{name}' stay open when it fails"),
            )
            .at(server.span, "no 'on-marked-down shutdown-sessions'")
            .because("a client without a read timeout waits for minutes, until its TCP connection times out")
            .help("add: on-marked-down shutdown-sessions"),
        );
    }
}

fn no_address(server: &Server) -> Diagnostic {
    Diagnostic::new(
        Code::HaproxyAddress,
        format!("server '{}' has no address", server.name),
    )
    .at(
        server.span,
        "expected an address between the name and the options",
    )
    .because("HAProxy reads the first word after the name as the address, and tries to resolve it")
    .help(format!(
        "write: server {} ADDRESS:3306 check ...",
        server.name
    ))
}
