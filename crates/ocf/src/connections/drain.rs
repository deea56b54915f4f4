//! Lets connections finish before a service stops or an address moves. A rule of nftables keeps new ones out meanwhile.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::process::Command;
use std::time::{Duration, Instant};

use super::{Connection, list, output, reset};

/// The kernel does not report that a connection has ended.
pub(super) const POLL_EVERY: Duration = Duration::from_millis(15);
/// How long a service's rule outlasts the drain, if nothing removes it.
const STOP_LIMIT: Duration = Duration::from_secs(120);

/// What happens to a request for a new connection.
#[derive(Debug, Clone, Copy)]
pub(super) enum Answer {
    /// It is refused, so a load balancer tries another server.
    Refusal,
    /// It is dropped, so the client repeats it after a second.
    Silence,
}

/// The ports of one address. Each such set has a table of its own, so other rules are not touched.
pub(super) struct Ports {
    pub address: IpAddr,
    pub ports: Vec<u16>,
    pub table: String,
}

pub(super) fn list_of(items: &[impl ToString]) -> String {
    Vec::from_iter(items.iter().map(ToString::to_string)).join(", ")
}

impl Ports {
    /// The name of the address's family in nftables.
    pub fn family(&self) -> &'static str {
        if self.address.is_ipv4() { "ip" } else { "ip6" }
    }

    /// The family and the name of the table.
    pub fn table(&self) -> String {
        format!("{} {}", self.family(), self.table.replace(':', "_"))
    }

    /// Creating the table first makes its deletion succeed.
    pub fn removal(&self) -> String {
        format!("table {0}; delete table {0}; ", self.table())
    }

    /// The rule expires, so a drain that is killed cannot close a port for ever.
    fn rule(&self, answer: Answer, except: &[IpAddr], lifetime: Duration) -> String {
        let ports = list_of(&self.ports);
        let ip = self.family();
        let except = String::from_iter(except.iter().map(|it| format!("{ip} saddr != {it} ")));
        // Silence comes before any translation of the address.
        let (hook, verdict) = match answer {
            Answer::Refusal => ("input priority -10", "reject with tcp reset"),
            Answer::Silence => ("prerouting priority -150", "drop"),
        };
        format!(
            "table {} {{ set ports {{ type inet_service; timeout {}s; elements = {{ {ports} }}; }}; \
             chain requests {{ type filter hook {hook}; \
             {ip} daddr {} {except}tcp dport @ports tcp flags & (syn | ack) == syn {verdict}; }}; }}",
            self.table(),
            lifetime.as_secs().max(1),
            self.address,
        )
    }

    /// Keeps new connections out, unless they come from `except`.
    pub fn close(&self, answer: Answer, except: &[IpAddr], lifetime: Duration) -> io::Result<()> {
        let commands = self.removal() + &self.rule(answer, except, lifetime);
        output(Command::new("nft").arg(commands)).map(drop)
    }

    pub fn open_all(all: &[Self]) -> io::Result<()> {
        output(Command::new("nft").arg(String::from_iter(all.iter().map(Self::removal)))).map(drop)
    }

    /// Waits until no connection from outside `except` is left, or until the deadline. Returns how many are left.
    pub fn wait(&self, except: &[IpAddr], deadline: Instant) -> io::Result<usize> {
        let counts = |it: &&Connection| !except.contains(&it.client.ip());
        loop {
            let left = list(self.address, &self.ports)?
                .iter()
                .filter(counts)
                .count();
            if left == 0 || Instant::now() >= deadline {
                return Ok(left);
            }
            std::thread::sleep(POLL_EVERY);
        }
    }
}

fn of_service(service: SocketAddr) -> Ports {
    Ports {
        address: service.ip(),
        ports: vec![service.port()],
        table: format!("quorate_drain_{}_{}", service.ip(), service.port()),
    }
}

/// Refuses new connections to a service, waits for the open ones, and resets those that are left. Returns their number.
pub fn begin(service: SocketAddr, patience: Duration) -> io::Result<usize> {
    let ports = of_service(service);
    ports.close(Answer::Refusal, &[], patience + STOP_LIMIT)?;
    let left = ports.wait(&[], Instant::now() + patience)?;
    reset(ports.address, &ports.ports)?;
    Ok(left)
}

/// Lets new connections reach a service again.
pub fn end(service: SocketAddr) -> io::Result<()> {
    Ports::open_all(&[of_service(service)])
}
