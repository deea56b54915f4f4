//! Who sends a request, and whether it comes from this site.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use data_encoding::{BASE64, HEXLOWER};
use hyper::HeaderMap;
use quorate_node::pki::{random, sha256};
use quorate_node::remote::role::{Operator, Role};

use super::users::{self, Account};

/// With this prefix, browsers accept the cookie only from this host and over TLS.
const COOKIE: &str = "__Host-quorate";
const SESSION_LIFETIME: Duration = Duration::from_secs(12 * 3600);
const WRONG_PASSWORD_DELAY: Duration = Duration::from_secs(1);

pub fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

/// Whether the request names a loopback host. Another site could point its own name at loopback, and would then count as the same origin.
pub fn names_loopback(headers: &HeaderMap) -> bool {
    let authority = header(headers, "host").parse::<hyper::http::uri::Authority>();
    authority.is_ok_and(|authority| {
        let host = authority.host().trim_matches(['[', ']']);
        host == "localhost"
            || host
                .parse::<IpAddr>()
                .is_ok_and(|address| address.is_loopback())
    })
}

/// Whether a POST comes from the page itself or from a program. A form of another site cannot send JSON, and its scripts cannot hide their origin.
pub fn is_same_site(headers: &HeaderMap) -> bool {
    let origin = header(headers, "origin");
    let is_own = origin
        .split_once("://")
        .is_some_and(|(_, host)| host == header(headers, "host"));
    (is_own || !headers.contains_key("origin"))
        && matches!(header(headers, "sec-fetch-site"), "" | "same-origin")
        && header(headers, "content-type").split(';').next() == Some("application/json")
}

/// The local user at the other end of a loopback connection, if that user may use the daemon's socket too.
pub fn local_operator(peer: SocketAddr, own: SocketAddr) -> Option<Operator> {
    let tables = ["tcp", "tcp6"]
        .map(|name| std::fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default());
    let name = quorate_node::local::permitted_user(owner(&tables.concat(), peer, own)?)?;
    Some(Operator {
        name,
        role: Role::Configure,
    })
}

/// The user of an established socket in the kernel's table. A socket that is closing is listed as root's.
fn owner(table: &str, local: SocketAddr, remote: SocketAddr) -> Option<u32> {
    const ESTABLISHED: &str = "01";
    let address = |text: &str| {
        let (words, port) = text.split_once(':')?;
        let words = HEXLOWER.decode(words.to_lowercase().as_bytes()).ok()?;
        let bytes = Vec::from_iter(
            words
                .as_chunks()
                .0
                .iter()
                .flat_map(|word| u32::from_be_bytes(*word).to_ne_bytes()),
        );
        let ip = <[u8; 4]>::try_from(&*bytes)
            .map(IpAddr::from)
            .or_else(|_| <[u8; 16]>::try_from(&*bytes).map(IpAddr::from));
        Some(SocketAddr::new(
            ip.ok()?.to_canonical(),
            u16::from_str_radix(port, 16).ok()?,
        ))
    };
    table
        .lines()
        .find_map(|line| match Vec::from_iter(line.split_whitespace())[..] {
            [_, from, to, ESTABLISHED, _, _, _, uid, ..]
                if address(from) == Some(local) && address(to) == Some(remote) =>
            {
                uid.parse().ok()
            }
            _ => None,
        })
}

/// Passwords and sessions.
pub struct Logins {
    users: PathBuf,
    /// By the hash of the token, or of an `Authorization` header that was right.
    sessions: Mutex<BTreeMap<[u8; 32], (Account, Instant)>>,
    /// One password is checked at a time. That limits guessing, and the processor time that strangers can take from the node.
    turn: tokio::sync::Mutex<()>,
}

impl Logins {
    pub fn new(users: PathBuf) -> Self {
        Self {
            users,
            sessions: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    fn sessions(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], (Account, Instant)>> {
        let mut sessions = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        sessions.retain(|_, (_, begun)| begun.elapsed() < SESSION_LIFETIME);
        sessions
    }

    async fn open(&self, key: &str, name: String, password: String) -> Option<()> {
        let _turn = self.turn.lock().await;
        let accounts = users::read(&self.users)
            .inspect_err(|error| eprint!("{}", error.lines()))
            .ok()?;
        let shown = format!("{:?}", String::from_iter(name.chars().take(64)));
        let verified =
            tokio::task::spawn_blocking(move || users::verify(accounts, &name, &password)).await;
        let Ok(Some(account)) = verified else {
            eprintln!("Rejected a login as {shown}.");
            tokio::time::sleep(WRONG_PASSWORD_DELAY).await;
            return None;
        };
        self.sessions()
            .insert(sha256(key.as_bytes()), (account, Instant::now()));
        Some(())
    }

    /// The `Set-Cookie` header of a new session.
    pub async fn log_in(&self, name: String, password: String) -> Option<String> {
        let token = HEXLOWER.encode(&random::<32>());
        self.open(&token, name, password).await?;
        Some(format!(
            "{COOKIE}={token}; Path=/; Secure; HttpOnly; SameSite=Strict"
        ))
    }

    pub fn log_out(&self, headers: &HeaderMap) {
        self.sessions().remove(&sha256(token(headers).as_bytes()));
    }

    /// A session ends when its account is removed or changed.
    fn of_session(&self, key: &str) -> Option<Operator> {
        let (account, _) = self.sessions().get(&sha256(key.as_bytes()))?.clone();
        let is_current = users::read(&self.users).ok()?.contains(&account);
        is_current.then_some(Operator {
            name: account.name,
            role: account.role,
        })
    }

    /// The user of the session cookie, or of basic authentication, which Prometheus uses.
    pub async fn operator(&self, headers: &HeaderMap) -> Option<Operator> {
        let basic = header(headers, "authorization");
        let Some(encoded) = basic.strip_prefix("Basic ") else {
            return self.of_session(token(headers));
        };
        if self.of_session(basic).is_none() {
            let pair = String::from_utf8(BASE64.decode(encoded.as_bytes()).ok()?).ok()?;
            let (name, password) = pair.split_once(':')?;
            self.open(basic, name.to_owned(), password.to_owned())
                .await?;
        }
        self.of_session(basic)
    }
}

fn token(headers: &HeaderMap) -> &str {
    let mut cookies = header(headers, "cookie")
        .split(';')
        .filter_map(|cookie| cookie.trim().split_once('='));
    cookies
        .find(|(name, _)| *name == COOKIE)
        .map_or("", |(_, token)| token)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn only_an_established_socket_names_its_user() {
        let line = |state, uid| {
            format!(
                "0: 0100007F:9C40 0100007F:1520 {state} 00000000:00000000 00:00000000 00000000 {uid} 0 1\n"
            )
        };
        let [client, server] =
            ["127.0.0.1:40000", "127.0.0.1:5408"].map(|text| text.parse().unwrap());
        assert_eq!(owner(&line("01", 1000), client, server), Some(1000));
        assert_eq!(owner(&line("01", 0), server, client), None);
        assert_eq!(owner(&line("06", 0), client, server), None);
    }
}
