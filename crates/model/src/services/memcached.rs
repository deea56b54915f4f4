//! Memcached: where the daemon listens, and which servers its clients are told.
//!
//! Caches share nothing. A token lies in the cache it was put into; a client that looks for it elsewhere finds none.

use super::Readers;
use super::lines::lines;
use crate::diag::{Code, Diagnostic};

/// Options of OpenStack's services (and of their libraries) that name caches.
const CLIENT_OPTIONS: [&str; 4] = [
    "memcached_servers",
    "memcache_servers",
    "memcached_url",
    "url",
];

fn is_local(server: &str) -> bool {
    let host = server
        .trim_start_matches("inet6:")
        .trim_start_matches("inet:")
        .trim_start_matches('[');
    ["localhost", "127.", "::1", "unix:", "/"]
        .iter()
        .any(|local| host.starts_with(local))
}

/// The file of a client (`nova.conf`, `keystone.conf`, ...).
pub(super) fn check_client(text: &str, readers: Readers) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for line in lines(text, &['#', ';']) {
        let Some((name, value)) = line.text.split_once('=') else {
            continue;
        };
        let (name, value) = (name.trim(), value.trim());
        let is_cache =
            CLIENT_OPTIONS.contains(&name) && (name != "url" || value.contains("memcached"));
        if is_cache {
            found.extend(servers(name, value).map(|d| d.at(line.span, "used by every client")));
        }
        if name == "transport_url"
            && readers == Readers::Everybody
            && value
                .split("@")
                .next()
                .is_some_and(|user| user.rsplit(':').next().is_some_and(is_clear))
        {
            found.push(
                Diagnostic::new(
                    Code::PasswordInClear,
                    "the messaging URL contains a cleartext password",
                )
                .at(line.span, "readable by every user on this host")
                .because("it allows sending commands to every service that uses the broker")
                .help("restrict the file to root and the group of the service: chmod 640"),
            );
        }
    }
    found
}

fn is_clear(password: &str) -> bool {
    !password.is_empty() && !password.starts_with("//") && !password.chars().all(|c| c == '*')
}

fn servers(name: &str, value: &str) -> Option<Diagnostic> {
    let servers: Vec<&str> = value
        .split(',')
        .map(str::trim)
        .filter(|s| !s.is_empty())
        .collect();
    let away: Vec<&&str> = servers.iter().filter(|server| !is_local(server)).collect();
    let diagnostic = match (servers.len(), away.len()) {
        (_, 0) => return None,
        (1, _) => Diagnostic::new(
            Code::MemcachedMoves,
            format!(
                "`{name}` points to a single non-local cache ({})",
                servers[0]
            ),
        )
        .because(
            "when a virtual address moves or the cache host fails, all cached tokens are lost and \
             every client must authenticate again",
        ),
        _ => Diagnostic::new(
            Code::MemcachedList,
            format!("`{name}` lists {} caches", servers.len()),
        )
        .because(
            "each token is stored in only one cache; when that host is down, clients must \
             authenticate again, and requests time out until the server is marked dead",
        ),
    };
    Some(diagnostic.help(format!(
        "run Memcached on every controller, and point each client at the local one: {name} = localhost:11211"
    )))
}

/// With no `-l`, too.
fn everywhere() -> Diagnostic {
    Diagnostic::new(Code::MemcachedOpen, "Memcached listens on all addresses")
        .because("Memcached has no authentication")
        .help("use `-l 127.0.0.1,ADDRESS` with the address of this host")
}

/// The daemon's own file: `memcached.conf`, or `MEMCACHED_PARAMS` of a sysconfig file.
pub(super) fn check_daemon(text: &str) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    let (mut has_udp_off, mut has_address) = (false, false);
    let (mut options, mut udp) = (None, None);
    for line in lines(text, &['#']) {
        let words: Vec<&str> = line
            .text
            .split(|c: char| c.is_whitespace() || "\"'=".contains(c))
            .filter(|word| !word.is_empty())
            .collect();
        for (n, word) in words.iter().enumerate() {
            let next = words.get(n + 1).copied().unwrap_or("");
            has_udp_off |= *word == "-U" && next == "0";
            if word.starts_with('-') {
                options = options.or(Some(line.span));
            }
            if word.starts_with("-U") {
                udp = Some(line.span);
            }
            // `-l127.0.0.1`, `--listen=127.0.0.1`; with a socket of its own it has no address at all.
            has_address |= word.starts_with("-l") || *word == "--listen" || *word == "-s";
            let Some(listen) = (*word == "-l").then_some(next) else {
                continue;
            };
            let addresses: Vec<&str> = listen.split(',').filter(|a| !a.is_empty()).collect();
            if addresses.iter().any(|a| *a == "0.0.0.0" || *a == "::") {
                let label = "anyone who can reach the host can read and write tokens";
                found.push(everywhere().at(line.span, label));
            } else if !addresses.iter().any(|a| is_local(a)) {
                found.push(
                    Diagnostic::new(Code::MemcachedNotLocal, "Memcached does not listen on localhost")
                        .at(line.span, "clients that use localhost cannot connect")
                        .because("each client should use the cache on its own host, so that it is unaffected when another host fails")
                        .help("use `-l 127.0.0.1,ADDRESS`"),
                );
            }
        }
    }
    if let Some(options) = options.filter(|_| !has_address) {
        found.push(everywhere().at(options, "no `-l` option"));
    }
    if let Some(udp) = udp.filter(|_| !has_udp_off) {
        found.push(
            Diagnostic::new(Code::MemcachedOpen, "Memcached listens on UDP")
                .at(udp, "any port other than 0 enables UDP")
                .because("UDP allows amplification attacks: replies to a forged address can be a thousand times larger than the request")
                .help("-U 0"),
        );
    }
    found
}
