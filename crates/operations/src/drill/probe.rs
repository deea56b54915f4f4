//! The drill's client: it connects to the service continuously and records when the service answered.
//!
//! An accepted connection is not an answer. The kernel of a frozen host accepts connections for a process that never reads them.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Between two connections. They overlap, so that one that hangs does not delay the next.
const PERIOD: Duration = Duration::from_millis(50);
/// How long one connection waits for an answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a service has to speak first before it is sent a request.
const GREETING_WITHIN: Duration = Duration::from_secs(1);

/// HTTP servers answer this. Most other services send an error or close the connection, which shows as well that they run.
const REQUEST: &[u8] = b"HEAD / HTTP/1.0\r\n\r\n";
/// PostgreSQL's `SSLRequest`, which it answers without logging an error.
const POSTGRESQL_REQUEST: &[u8] = &[0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
const POSTGRESQL_PORT: u16 = 5432;

/// How a service reacts to a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reaction {
    Sends,
    Closes,
    Waits,
}

/// A service, and how it reacts while it is healthy.
#[derive(Debug, Clone, Copy)]
pub(super) struct Probe {
    address: SocketAddr,
    request: &'static [u8],
    healthy: Reaction,
}

impl Probe {
    /// Finds out how the service reacts. Call it before the fault.
    pub fn learn(address: SocketAddr) -> io::Result<Self> {
        let (request, healthy) = match react(address, &[], GREETING_WITHIN)? {
            Reaction::Sends => (&[][..], Reaction::Sends),
            Reaction::Closes => {
                return Err(io::Error::other("the connection was closed immediately"));
            }
            Reaction::Waits => {
                let is_postgresql = address.port() == POSTGRESQL_PORT;
                let request = if is_postgresql {
                    POSTGRESQL_REQUEST
                } else {
                    REQUEST
                };
                (request, react(address, request, TIMEOUT)?)
            }
        };
        Ok(Self {
            address,
            request,
            healthy,
        })
    }

    /// Whether the service's process takes part in an answer. If not, a frozen host looks healthy.
    pub fn reaches_process(self) -> bool {
        self.healthy != Reaction::Waits
    }

    fn answers(self) -> bool {
        let wait = if self.reaches_process() {
            TIMEOUT
        } else {
            PERIOD
        };
        react(self.address, self.request, wait)
            .is_ok_and(|it| it == self.healthy || it == Reaction::Sends)
    }

    /// Connects until the returned client is dropped.
    pub fn start(self) -> Client {
        let now = Instant::now();
        let record = Arc::new(Mutex::new(Gaps::new(now)));
        let shared = Arc::downgrade(&record);
        std::thread::spawn(move || {
            while shared.strong_count() > 0 {
                let shared = shared.clone();
                // Without a thread this connection is skipped.
                let _ = std::thread::Builder::new().spawn(move || {
                    if self.answers()
                        && let Some(record) = shared.upgrade()
                    {
                        lock(&record).served(Instant::now());
                    }
                });
                std::thread::sleep(PERIOD);
            }
        });
        Client(record)
    }
}

fn react(address: SocketAddr, request: &[u8], wait: Duration) -> io::Result<Reaction> {
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_read_timeout(Some(wait))?;
    stream.write_all(request)?;
    match stream.read(&mut [0; 512]) {
        Ok(0) => Ok(Reaction::Closes),
        Ok(_) => Ok(Reaction::Sends),
        Err(error) => match error.kind() {
            ErrorKind::ConnectionReset => Ok(Reaction::Closes),
            ErrorKind::WouldBlock | ErrorKind::TimedOut => Ok(Reaction::Waits),
            _ => Err(error),
        },
    }
}

/// A running probe.
pub(super) struct Client(Arc<Mutex<Gaps>>);

impl Client {
    pub fn gaps(&self) -> Gaps {
        *lock(&self.0)
    }
}

fn lock(gaps: &Mutex<Gaps>) -> MutexGuard<'_, Gaps> {
    gaps.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The longest time between two moments at which a service was available.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gaps {
    /// When it was last available.
    pub last: Instant,
    pub longest: Duration,
    pub longest_from: Instant,
}

impl Gaps {
    pub fn new(begun: Instant) -> Self {
        Self {
            last: begun,
            longest: Duration::ZERO,
            longest_from: begun,
        }
    }

    pub fn served(&mut self, at: Instant) {
        let gap = at.saturating_duration_since(self.last);
        if gap > self.longest {
            (self.longest, self.longest_from) = (gap, self.last);
        }
        self.last = self.last.max(at);
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    /// Serves that many connections, and then only keeps its socket open, like a frozen host.
    fn frozen_after(connections: usize, serve: fn(TcpStream)) -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (server, address) = (
            listener.try_clone().unwrap(),
            listener.local_addr().unwrap(),
        );
        std::thread::spawn(move || {
            server
                .incoming()
                .flatten()
                .take(connections)
                .for_each(serve);
        });
        (listener, address)
    }

    fn answers_until_frozen(connections: usize, serve: fn(TcpStream)) {
        let (_socket, address) = frozen_after(connections, serve);
        let probe = Probe::learn(address).unwrap();
        assert!(probe.reaches_process());
        assert!(probe.answers());
        assert!(TcpStream::connect(address).is_ok());
        assert!(!probe.answers());
    }

    #[test]
    fn a_frozen_service_that_greets_does_not_answer() {
        answers_until_frozen(2, |mut stream| drop(stream.write_all(b"hello")));
    }

    #[test]
    fn a_frozen_service_that_waits_for_requests_does_not_answer() {
        answers_until_frozen(3, |mut stream| {
            let _ = stream
                .read(&mut [0; 512])
                .and_then(|_| stream.write_all(b"HTTP/1.0 200 OK\r\n\r\n"));
        });
    }

    #[test]
    fn a_frozen_service_that_rejects_the_request_does_not_answer() {
        answers_until_frozen(3, |mut stream| drop(stream.read(&mut [0; 512])));
    }

    #[test]
    fn a_service_that_never_reacts_is_known_as_such() {
        let (_socket, address) = frozen_after(0, drop);
        assert!(!Probe::learn(address).unwrap().reaches_process());
    }
}
