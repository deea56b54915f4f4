//! Ends the connections that a former holder of a virtual address has left behind.
//!
//! A client that waits for an answer sends nothing, so it does not learn that the address has moved. The holder therefore announces its
//! connections to the other hosts, and the next holder makes each client send a packet, which its kernel answers with a reset.

use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

use rustix::net::sockopt;
use socket2::{Domain, Protocol, SockFilter, SockRef, Socket, Type};

use super::table::{REPEAT_MS, Table};
use super::{Connection, list, output, reset, ss, wire};

/// The default UDP port of the announcements.
pub const PORT: u16 = 5409;

/// How often it checks whether this host has the address.
const POLL_EVERY: Duration = Duration::from_millis(25);
/// The pause before each round of probes. A client's answer reaches this host only when ARP has been updated, and Linux answers at most
/// twice a second.
const PROBE_PAUSES_MS: [u64; 5] = [0, 510, 510, 1_000, 3_000];
/// How long a former holder keeps its connections if no other host takes the address.
const HANDOVER: Duration = Duration::from_secs(2);
/// Room for the announcements or the probes of all connections at once.
const BUFFER: usize = 32 << 20;

/// What to track.
#[derive(Debug)]
pub struct Settings {
    /// The virtual address.
    pub address: IpAddr,
    /// The other hosts that can hold it.
    pub peers: Vec<IpAddr>,
    /// This host's own address and port, as its peers know them.
    pub listen: SocketAddr,
    /// A file that keeps the known connections across an outage of all hosts.
    pub file: Option<PathBuf>,
    /// A port of the virtual address whose connections the kernel may hand to the same port of this host's own address.
    pub translated: Option<u16>,
}

/// What the peers have announced.
#[derive(Default)]
struct Heard {
    table: Table,
    last: Option<Instant>,
}

struct Tracker {
    settings: Settings,
    socket: UdpSocket,
    began: Instant,
    heard: Mutex<Heard>,
}

/// Runs until an error occurs. It needs the capabilities `CAP_NET_RAW` and `CAP_NET_ADMIN`.
pub fn run(settings: Settings) -> io::Result<Infallible> {
    let socket = UdpSocket::bind(settings.listen)?;
    enlarge_buffers(&SockRef::from(&socket))?;
    let tracker: &Tracker = Box::leak(Box::new(Tracker {
        settings,
        socket,
        began: Instant::now(),
        heard: Mutex::default(),
    }));
    if let Some(file) = &tracker.settings.file {
        let saved = fs::read(file).unwrap_or_default();
        tracker.remember(wire::announced(tracker.settings.address, &saved).unwrap_or_default());
        std::thread::spawn(|| tracker.keep_saving(file));
    }
    let (sender, errors) = mpsc::channel();
    let jobs: [fn(&Tracker) -> io::Result<Infallible>; 4] = [
        |tracker| tracker.announce_new(tracker.settings.address, None),
        Tracker::receive,
        Tracker::follow_address,
        |tracker| tracker.announce_new(tracker.settings.listen.ip(), tracker.settings.translated),
    ];
    for job in jobs
        .into_iter()
        .take(3 + usize::from(tracker.settings.translated.is_some()))
    {
        let sender = sender.clone();
        std::thread::spawn(move || sender.send(job(tracker)));
    }
    errors.recv().map_err(io::Error::other)?
}

/// Without force, the kernel caps a buffer at `wmem_max` or `rmem_max`. In a user namespace it allows no force.
fn enlarge_buffers(socket: &Socket) -> io::Result<()> {
    sockopt::set_socket_send_buffer_size_force(socket, BUFFER)
        .or_else(|_| socket.set_send_buffer_size(BUFFER))?;
    sockopt::set_socket_recv_buffer_size_force(socket, BUFFER)
        .or_else(|_| socket.set_recv_buffer_size(BUFFER))
}

fn raw_socket(address: IpAddr) -> io::Result<Socket> {
    let domain = Domain::for_address(SocketAddr::new(address, 0));
    Socket::new(domain, Type::RAW, Some(Protocol::TCP))
}

/// A socket that receives the headers of requests for a connection to `address`, whichever host has it now.
fn requests_to(address: IpAddr) -> io::Result<UdpSocket> {
    const LOAD_WORD: u16 = 0x20;
    const LOAD_HEADER_LENGTH: u16 = 0xb1;
    const LOAD_BYTE_AFTER_HEADER: u16 = 0x50;
    const AND: u16 = 0x54;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    let (destination_at, flags_at, syn, ack) = (16, 13, 0x02, 0x10);
    let (socket, mut filter) = (raw_socket(address)?, Vec::new());
    match address {
        IpAddr::V4(it) => filter.extend([
            SockFilter::new(LOAD_WORD, 0, 0, destination_at),
            SockFilter::new(JUMP_IF_EQUAL, 0, 5, it.to_bits()),
            SockFilter::new(LOAD_HEADER_LENGTH, 0, 0, 0),
        ]),
        // The filter does not get the IP header.
        IpAddr::V6(_) => {
            socket.set_freebind_v6(true)?;
            socket.bind(&SocketAddr::new(address, 0).into())?;
        }
    }
    filter.extend([
        SockFilter::new(LOAD_BYTE_AFTER_HEADER, 0, 0, flags_at),
        SockFilter::new(AND, 0, 0, syn | ack),
        SockFilter::new(JUMP_IF_EQUAL, 0, 1, syn),
        SockFilter::new(RETURN, 0, 0, 64),
        SockFilter::new(RETURN, 0, 0, 0),
    ]);
    enlarge_buffers(&socket)?;
    socket.attach_filter(&filter)?;
    Ok(socket.into())
}

/// Whether this host has the address. A bind alone proves nothing with `ip_nonlocal_bind`, but no route starts at a foreign address.
fn holds(address: IpAddr) -> bool {
    let socket = UdpSocket::bind((address, 0));
    socket.is_ok_and(|socket| socket.connect((address, PORT)).is_ok())
}

/// Makes the clients of these connections send a packet to the address. Those that it cannot send to come first in the next round.
fn probe(address: IpAddr, connections: &mut Vec<Connection>) -> io::Result<()> {
    let socket = raw_socket(address)?;
    socket.bind(&SocketAddr::new(address, 0).into())?;
    // Packets for a client that is down wait for ARP, and must not hold up the others.
    socket.set_nonblocking(true)?;
    enlarge_buffers(&socket)?;
    let (sent, failed): (Vec<Connection>, Vec<_>) = connections.iter().partition(|it| {
        socket
            .send_to(
                &wire::probe(address, **it),
                &SocketAddr::new(it.client.ip(), 0).into(),
            )
            .is_ok()
    });
    if !failed.is_empty() {
        eprintln!(
            "Cannot send {} of {} probes.",
            failed.len(),
            connections.len()
        );
    }
    *connections = [failed, sent].concat();
    Ok(())
}

impl Tracker {
    fn heard(&self) -> MutexGuard<'_, Heard> {
        self.heard.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn remember(&self, connections: Vec<Connection>) {
        let now_ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.heard().table.add(now_ms, connections);
    }

    /// A disk that is full or hangs stops only this.
    fn keep_saving(&self, file: &Path) {
        let (partial, mut saved) = (file.with_extension("new"), Vec::new());
        loop {
            std::thread::sleep(Duration::from_millis(REPEAT_MS));
            // `quorate watch` reads the time of this file.
            let (heard, last) = (file.with_extension("heard"), self.heard().last);
            if last.is_some_and(|it| it.elapsed().as_millis() <= REPEAT_MS.into())
                || !heard.exists()
            {
                let _ = File::create(heard);
            }
            let known = self.heard().table.all();
            let save = || {
                let mut output = File::create(&partial)?;
                output.write_all(&wire::announcement(self.settings.address, &known))?;
                output.sync_all()?;
                fs::rename(&partial, file)?;
                file.parent()
                    .map_or(Ok(()), |it| File::open(it)?.sync_all())
            };
            if known != saved {
                if let Err(error) = save() {
                    eprintln!("Cannot write {}: {error}", file.display());
                }
                saved = known;
            }
        }
    }

    /// A datagram that is lost is made up for by the next announcement of all connections.
    fn announce(&self, connections: &[Connection]) {
        let Settings { peers, listen, .. } = &self.settings;
        for datagram in wire::announcements(self.settings.address, connections) {
            for peer in peers {
                let to = SocketAddr::new(*peer, listen.port()).into();
                let no_wait = rustix::net::SendFlags::DONTWAIT.bits().cast_signed();
                let _ = SockRef::from(&self.socket).send_to_with_flags(&datagram, &to, no_wait);
            }
        }
    }

    /// Announces each connection as it opens, because an API request lasts less than any interval.
    ///
    /// With `translated`, `address` is this host's own. A connection that came another way is announced too, which cannot harm it.
    fn announce_new(&self, address: IpAddr, translated: Option<u16>) -> io::Result<Infallible> {
        let mut packet = [0; 64];
        let socket = requests_to(address)?;
        loop {
            let (length, sender) = socket.recv_from(&mut packet)?;
            if let Some(connection) = wire::requested(address, sender.ip(), &packet[..length])
                && translated
                    .is_none_or(|port| port == connection.port && holds(self.settings.address))
            {
                self.announce(&[connection]);
            }
        }
    }

    fn receive(&self) -> io::Result<Infallible> {
        let mut datagram = [0; 1500];
        loop {
            let (length, sender) = self.socket.recv_from(&mut datagram)?;
            if self.settings.peers.contains(&sender.ip())
                && let Some(all) = wire::announced(self.settings.address, &datagram[..length])
            {
                self.remember(all);
                self.heard().last = Some(Instant::now());
            }
        }
    }

    fn follow_address(&self) -> io::Result<Infallible> {
        let address = self.settings.address;
        loop {
            while !holds(address) {
                std::thread::sleep(POLL_EVERY);
            }
            self.end_inherited();
            let mut next = Instant::now();
            while holds(address) {
                if Instant::now() >= next {
                    next = Instant::now() + Duration::from_millis(REPEAT_MS);
                    let mut own = list(address, &[])?;
                    if let Some(port) = self.settings.translated {
                        own.extend(list(self.settings.listen.ip(), &[port])?);
                    }
                    self.announce(&own);
                    self.remember(own);
                }
                std::thread::sleep(POLL_EVERY);
            }
            self.end_own()?;
        }
    }

    fn end_inherited(&self) {
        let (address, mut inherited) = (self.settings.address, self.heard().table.take());
        eprintln!(
            "This host has {address}. Ending up to {} connections of its former holder.",
            inherited.len()
        );
        std::thread::spawn(move || {
            for pause_ms in PROBE_PAUSES_MS {
                std::thread::sleep(Duration::from_millis(pause_ms));
                if let Err(error) = probe(address, &mut inherited) {
                    return eprintln!("Cannot send from {address}: {error}");
                }
            }
        });
    }

    /// The address has left. Its connections here are dead, but would keep their locks and unacknowledged messages.
    ///
    /// They are reset when another host has the address, so that their clients can connect again at once.
    fn end_own(&self) -> io::Result<()> {
        let (address, left) = (self.settings.address, Instant::now());
        while left.elapsed() < HANDOVER && self.heard().last.is_none_or(|last| last < left) {
            if holds(address) {
                return Ok(());
            }
            std::thread::sleep(POLL_EVERY);
        }
        eprintln!("{address} has left this host. Ending its connections.");
        if let Some(port) = self.settings.translated {
            // The others are HAProxy's.
            let (own, peers) = (self.settings.listen.ip(), &self.settings.peers);
            let clients = peers.iter().chain([&own]).map(|host| match host {
                IpAddr::V4(_) => format!("and not dst {host}"),
                IpAddr::V6(_) => format!("and not dst [{host}]"),
            });
            output(ss(own, &[port]).args(clients).arg("--kill"))?;
        }
        reset(address, &[])
    }
}
