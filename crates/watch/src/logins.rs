//! Reports the logins that the database refuses for lack of TLS.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use quorate_core::api::service::Record;
use quorate_mariadb::Database;
use quorate_node::clock;
use quorate_probe::haproxy::{self, TLS_REFUSAL};
use quorate_probe::logins::Listener;
use quorate_probe::settings::{self, Request};
use quorate_status::logins::{RefusedLogin, recent};

use crate::board::Board;
use crate::cluster;

pub const EVERY: Duration = Duration::from_secs(2);
const LIMIT: Duration = Duration::from_secs(5);
/// However often clients try, the cluster's log gets no more entries than this allows.
const PUBLISH_EVERY: Duration = Duration::from_secs(10);

pub struct Refusals {
    board: &'static Board,
    own: &'static settings::Database,
    /// By the address at which clients' packets arrive.
    listeners: BTreeMap<IpAddr, Listener>,
    /// Why the listener could not be opened, so that the log says it once.
    last_error: Option<ErrorKind>,
    database: Option<Database>,
    /// The server's last answer, which also serves while this host's server is down.
    requires_tls: bool,
    refused: Vec<RefusedLogin>,
    published: Option<Instant>,
}

impl Refusals {
    pub fn new(board: &'static Board, own: &'static settings::Database) -> Self {
        Self {
            board,
            own,
            listeners: BTreeMap::new(),
            last_error: None,
            database: None,
            requires_tls: false,
            refused: Vec::new(),
            published: None,
        }
    }

    /// This is only advice, so no failure here is a problem of the site.
    pub fn check(&mut self) {
        let now_ms = clock::wall_ms();
        let mut all = self.by_server(now_ms);
        all.extend(self.by_proxy());
        all.append(&mut self.refused);
        self.refused = recent(all, now_ms);
        self.publish();
    }

    /// Without exceptions, the server refuses every login without TLS.
    fn by_server(&mut self, now_ms: i64) -> Vec<RefusedLogin> {
        self.listen();
        // HAProxy repeats a client's login at the server's own address.
        let (address, proxies) = (
            self.board
                .settings
                .address
                .as_ref()
                .map(|address| address.ip),
            &self.own.proxies,
        );
        let logins = self.listeners.iter().flat_map(|(at, listener)| {
            listener
                .take()
                .into_iter()
                .filter(move |login| Some(*at) == address || !proxies.contains(&login.source))
        });
        let mut logins = Vec::from_iter(
            logins.map(|login| RefusedLogin::new(&login.account, login.source, now_ms)),
        );
        if !logins.is_empty() {
            self.requires_tls = self.ask_server().unwrap_or(self.requires_tls);
        }
        logins.retain(|_| self.requires_tls);
        logins
    }

    fn listen(&mut self) {
        let mut ports = BTreeMap::<IpAddr, Vec<u16>>::new();
        for service in &self.board.settings.services {
            let direct = service
                .instance
                .iter()
                .chain(service.at_entrances.values())
                .filter(|_| !self.own.proxies.is_empty());
            for target in service.at_address.iter().chain(direct) {
                let is_database = matches!(target.request, Request::SqlRead | Request::SqlWrite);
                if is_database
                    && target.trusted.is_some()
                    && !self.listeners.contains_key(&target.address.ip())
                {
                    ports
                        .entry(target.address.ip())
                        .or_default()
                        .push(target.address.port());
                }
            }
        }
        for (address, ports) in ports {
            match Listener::open(address, ports) {
                Ok(listener) => drop(self.listeners.insert(address, listener)),
                Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {}
                Err(error) if self.last_error == Some(error.kind()) => {}
                Err(error) => {
                    self.last_error = Some(error.kind());
                    eprintln!("Logins without TLS cannot be reported: {error}.");
                }
            }
        }
    }

    fn ask_server(&mut self) -> Option<bool> {
        if self.database.is_none() {
            self.database = Database::own(&self.own.socket).ok();
        }
        let question = "SHOW GLOBAL VARIABLES LIKE 'require_secure_transport'";
        let values = self.database.as_mut()?.pairs(question, LIMIT).ok()?;
        Some(values.values().any(|value| value == "ON"))
    }

    /// With exceptions, HAProxy decides, and keeps its latest refusal.
    fn by_proxy(&self) -> Option<RefusedLogin> {
        let socket = &self.board.settings.proxy.as_ref()?.socket;
        let answer = haproxy::ask(socket, &format!("get var {TLS_REFUSAL}"), LIMIT).ok()?;
        parse(&answer)
    }

    fn publish(&mut self) {
        let is_due = self
            .published
            .is_none_or(|at| at.elapsed() >= PUBLISH_EVERY);
        let Some(view) = self.board.view().filter(|_| is_due) else {
            return;
        };
        let logins = Vec::from_iter(self.refused.iter().map(RefusedLogin::stored));
        let stored = view.own().and_then(|own| own.logins_without_tls.as_deref());
        if view.local.has_quorum && stored.map_or(&[][..], Vec::as_slice) != logins {
            self.published = Some(Instant::now());
            cluster::record(self.board, &view, Record::LoginsWithoutTls(logins));
        }
    }
}

/// Reads `NAME: type=str value=<SECONDS ADDRESS ACCOUNT>`.
fn parse(answer: &str) -> Option<RefusedLogin> {
    let value = answer.split_once("value=<")?.1.split_once('>')?.0;
    let mut words = value.splitn(3, ' ');
    let at_s: i64 = words.next()?.parse().ok()?;
    let address: IpAddr = words.next()?.parse().ok()?;
    Some(RefusedLogin::new(
        words.next()?,
        address,
        at_s.checked_mul(1000)?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_is_read_from_the_answers_of_haproxy() {
        assert_eq!(
            parse("proc.tls_refusal: type=str value=<17 10.0.5.7 web>\n"),
            Some(RefusedLogin::new("web", [10, 0, 5, 7].into(), 17_000))
        );
        assert_eq!(parse("proc.tls_refusal: type=str value=<none>\n"), None);
        assert_eq!(parse("Variable not found.\n"), None);
    }
}
