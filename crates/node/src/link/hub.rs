//! All links of this node: who is connected over what, and the way out for messages.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_core::api::event::{Link, Part, Peer};
use quorate_core::api::reason::LogLine;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio_rustls::server::TlsStream;

use super::frame::Lane;
use super::outbox::Outbox;
use super::shown::Shown;
use super::tls::TlsHolder;
use super::{Problem, Replaced, accept, dial};
use crate::clock;
use crate::log::Seldom;
use crate::pki::certificate::Facts;
use crate::remote::role::Operator;

/// What is no longer than this goes with a probe that is sent at the same moment, whichever link that takes.
const SHORT_BYTES: usize = 512;
/// A connection that spoke within this time defends its name against another certificate.
const ALIVE_MS: u64 = 2000;
/// The same trouble is told again after this time.
const REPEAT_MS: u64 = 300_000;
/// A link that swallowed something is the second choice for the log for so long.
const DISTRUST_MS: u64 = 3_600_000;

/// What links report. Calls return at once.
pub trait LinkEvents: Send + Sync {
    /// A whole message of an authenticated peer.
    fn frame(&self, from: &NodeName, link: Link, bytes: Vec<u8>);
    /// Somebody wants to join, and has no certificate yet.
    fn join(&self, stream: TlsStream<TcpStream>);
    /// An operator on another machine.
    fn client(&self, _stream: TlsStream<TcpStream>, _operator: Operator) {}
    /// A member that leads a rotation of the authority.
    fn rotation(&self, _stream: TlsStream<TcpStream>, _from: Facts, _part: Part) {}
    /// The peer's host refuses connections: no daemon runs there.
    fn refused(&self, _peer: &NodeName) {}
    /// A sentence for the log.
    fn log_info(&self, text: String);
    /// A sentence for the log that is worth a look.
    fn log_warn(&self, text: String);
    /// A connection failed or ended. `line` says so for the log.
    fn problem(&self, _problem: &Problem, line: String) {
        self.log_warn(line);
    }
}

/// What the hub has to know of this node.
#[derive(Debug, Clone)]
pub struct HubOptions {
    /// This node's name.
    pub name: NodeName,
    /// The cluster's.
    pub cluster: String,
    /// Own address on each link.
    pub addresses: Vec<SocketAddr>,
    /// Detection time.
    pub detection_ms: u64,
    /// The level that this version speaks.
    pub speaks: Level,
}

/// How a link to a peer stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkStatus {
    /// To whom.
    pub peer: NodeName,
    /// Over which link.
    pub link: Link,
    /// There is a connection.
    pub is_connected: bool,
    /// Milliseconds since something was heard; `None`: never.
    pub silent_ms: Option<u64>,
    /// Messages dropped because the queue was full.
    pub dropped: u64,
}

/// One (peer, link).
#[derive(Debug)]
pub(super) struct PeerLink {
    pub(super) name: NodeName,
    pub(super) link: Link,
    /// Where it listens.
    pub(super) address: String,
    /// It is no member any more, and is to hear that.
    pub(super) is_removed: bool,
    pub(super) outbox: Outbox,
    is_connected: AtomicBool,
    /// Counts connections, so that the end of an old one is not taken for the end of the present one.
    epoch: AtomicU64,
    heard_ms: AtomicU64,
    /// When a connection last ended because the peer did not acknowledge what was sent; 0: never.
    swallowed_ms: AtomicU64,
    state: Mutex<PeerLinkState>,
}

#[derive(Debug, Default)]
struct PeerLinkState {
    /// Public key of the connection: it stays when the certificate is renewed.
    key: Option<[u8; 32]>,
    /// Ends the present accepted connection.
    replaced: Option<Arc<Notify>>,
    /// The last trouble and when it was told.
    trouble: Option<(Problem, u64)>,
}

impl PeerLink {
    fn new(peer: &Peer, link: Link) -> Self {
        Self {
            name: peer.name.clone(),
            link,
            address: peer.addresses[usize::from(link.0)].clone(),
            is_removed: peer.part == Part::Removed,
            outbox: Outbox::default(),
            is_connected: AtomicBool::new(false),
            epoch: AtomicU64::new(0),
            heard_ms: AtomicU64::new(0),
            swallowed_ms: AtomicU64::new(0),
            state: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, PeerLinkState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_connected(&self) -> bool {
        self.is_connected.load(Ordering::Relaxed)
    }

    pub(super) fn heard(&self) {
        self.heard_ms.store(clock::mono().0, Ordering::Relaxed);
    }

    /// The connection is over.
    fn ended(&self, end: &std::io::Error) {
        self.is_connected.store(false, Ordering::Relaxed);
        if end.kind() == std::io::ErrorKind::TimedOut {
            self.swallowed_ms.store(clock::mono().0, Ordering::Relaxed);
        }
    }

    /// When it last swallowed something; 0: not lately.
    fn distrusted_since(&self) -> u64 {
        let at = self.swallowed_ms.load(Ordering::Relaxed);
        match clock::mono().0.saturating_sub(at) < DISTRUST_MS {
            true => at,
            false => 0,
        }
    }

    /// Connected, and heard within that time.
    fn is_fresh(&self, fresh_ms: u64) -> bool {
        self.is_connected() && self.silent_ms().is_some_and(|ms| ms < fresh_ms)
    }

    fn silent_ms(&self) -> Option<u64> {
        match self.heard_ms.load(Ordering::Relaxed) {
            0 => None,
            at => Some(clock::mono().0.saturating_sub(at)),
        }
    }
}

#[derive(Debug)]
struct PeerEntry {
    peer: Peer,
    links: Vec<Arc<PeerLink>>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for PeerEntry {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
        for link in &self.links {
            if let Some(replaced) = link.lock().replaced.take() {
                replaced.notify_one();
            }
        }
    }
}

/// All links of this node.
pub struct Hub {
    options: HubOptions,
    tls: TlsHolder,
    events: Arc<dyn LinkEvents>,
    peers: Mutex<BTreeMap<NodeName, PeerEntry>>,
    /// [`Hub::set_peers`] has been called.
    has_peers: tokio::sync::watch::Sender<bool>,
    bound: Mutex<BTreeMap<Link, SocketAddr>>,
    strangers: Seldom,
}

impl std::fmt::Debug for Hub {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Hub")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

impl Hub {
    /// Begins to listen on every link. Must be called inside a tokio runtime.
    pub fn start(options: HubOptions, tls: TlsHolder, events: Arc<dyn LinkEvents>) -> Arc<Self> {
        let hub = Arc::new(Self {
            options,
            tls,
            events,
            peers: Mutex::default(),
            has_peers: tokio::sync::watch::Sender::new(false),
            bound: Mutex::default(),
            strangers: Seldom::default(),
        });
        for (n, address) in hub.options.addresses.iter().enumerate() {
            tokio::spawn(accept::listen(hub.clone(), Link(n as u8), *address));
        }
        hub
    }

    /// Connects to these peers and to no others from now on.
    pub fn set_peers(self: &Arc<Self>, peers: &[Peer]) {
        let mut known = self.lock_peers();
        known.retain(|name, entry| peers.iter().any(|p| p.name == *name && *p == entry.peer));
        for peer in peers.iter().filter(|p| p.name != self.options.name) {
            if known.contains_key(&peer.name) {
                continue;
            }
            let count = peer.addresses.len().min(self.options.addresses.len());
            let links: Vec<Arc<PeerLink>> = (0..count)
                .map(|n| Arc::new(PeerLink::new(peer, Link(n as u8))))
                .collect();
            let turn = if self.options.name < peer.name {
                dial::Turn::Own
            } else {
                dial::Turn::Peers
            };
            let tasks = links
                .iter()
                .map(|link| tokio::spawn(dial::keep(self.clone(), link.clone(), turn)))
                .collect();
            let entry = PeerEntry {
                peer: peer.clone(),
                links,
                tasks,
            };
            known.insert(peer.name.clone(), entry);
        }
        self.has_peers.send_replace(true);
    }

    /// Waits until the members are known. A daemon listens before it has read its store.
    pub(super) async fn await_peers(&self) {
        // The sender lives as long as the hub.
        let _ = self.has_peers.subscribe().wait_for(|has| *has).await;
    }

    /// Sends a message at once.
    pub fn send(&self, to: &NodeName, link: Option<Link>, bytes: Vec<u8>) {
        self.queue(to, link, bytes);
        self.flush();
    }

    /// Sends what was queued.
    pub fn flush(&self) {
        let peers = self.lock_peers();
        for link in peers.values().flat_map(|entry| &entry.links) {
            link.outbox.flush();
        }
    }

    /// Puts a message into the queue of a link; it may be lost. Over a named link it overtakes what is long; without
    /// one the best is taken.
    pub fn queue(&self, to: &NodeName, link: Option<Link>, bytes: Vec<u8>) {
        let peers = self.lock_peers();
        let Some(entry) = peers.get(to) else { return };
        let (target, lane) = match link {
            Some(link) => (entry.links.get(usize::from(link.0)), Lane::Urgent),
            None => {
                let fresh_ms = self.options.detection_ms / 2;
                let link = together(&entry.links, fresh_ms, bytes.len());
                (link.or_else(|| best(&entry.links, fresh_ms)), Lane::Bulk)
            }
        };
        // Without a connection a message would be old when it goes out.
        if let Some(target) = target.filter(|t| t.is_connected.load(Ordering::Relaxed)) {
            target.outbox.push(lane, bytes);
        }
    }

    /// How every link stands.
    #[must_use]
    pub fn status(&self) -> Vec<LinkStatus> {
        let peers = self.lock_peers();
        peers
            .values()
            .flat_map(|entry| &entry.links)
            .map(|l| LinkStatus {
                peer: l.name.clone(),
                link: l.link,
                is_connected: l.is_connected.load(Ordering::Relaxed),
                silent_ms: l.silent_ms(),
                dropped: l.outbox.dropped(),
            })
            .collect()
    }

    /// The peers that are connected.
    #[must_use]
    pub fn connected_peers(&self) -> Vec<Peer> {
        let is_connected = |entry: &&PeerEntry| {
            let mut links = entry.links.iter();
            links.any(|link| link.is_connected.load(Ordering::Relaxed))
        };
        let peers = self.lock_peers();
        let connected = peers.values().filter(is_connected);
        connected.map(|entry| entry.peer.clone()).collect()
    }

    /// Peers that turn this node away, and why.
    #[must_use]
    pub fn refusals(&self) -> Vec<(NodeName, String)> {
        let peers = self.lock_peers();
        peers
            .iter()
            .filter_map(|(name, entry)| {
                let why = entry
                    .links
                    .iter()
                    .find_map(|link| match &link.lock().trouble {
                        Some((Problem::Refused(reason), _)) => Some(reason.clone()),
                        _ => None,
                    })?;
                Some((name.clone(), why))
            })
            .collect()
    }

    /// A peer whose authority is later than all that this node trusts, while no peer is connected: the authority was replaced
    /// without this node.
    #[must_use]
    pub fn left_behind_by(&self) -> Option<NodeName> {
        let peers = self.lock_peers();
        let mut links = peers.values().flat_map(|entry| &entry.links);
        if links.clone().any(|link| link.is_connected()) {
            return None;
        }
        let shows_later = |link: &&Arc<PeerLink>| {
            matches!(
                link.lock().trouble,
                Some((Problem::RemoteReplaced(Replaced::Later), _))
            )
        };
        links.find(shows_later).map(|link| link.name.clone())
    }

    /// Where a link really listens (tests let the kernel choose the port).
    #[must_use]
    pub fn bound(&self, link: Link) -> Option<SocketAddr> {
        self.bound
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(&link)
            .copied()
    }

    /// This node's name.
    #[must_use]
    pub fn name(&self) -> &NodeName {
        &self.options.name
    }

    /// The certificates in use.
    #[must_use]
    pub fn tls(&self) -> &TlsHolder {
        &self.tls
    }

    pub(super) fn options(&self) -> &HubOptions {
        &self.options
    }

    pub(super) fn events(&self) -> &dyn LinkEvents {
        &*self.events
    }

    fn lock_peers(&self) -> MutexGuard<'_, BTreeMap<NodeName, PeerEntry>> {
        self.peers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn listening(&self, link: Link, listener: &TcpListener) {
        if let Ok(address) = listener.local_addr() {
            self.bound
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(link, address);
        }
    }

    pub(super) fn peer(&self, name: &NodeName, link: Link) -> Option<Arc<PeerLink>> {
        self.lock_peers()
            .get(name)?
            .links
            .get(usize::from(link.0))
            .cloned()
    }

    /// Whether another member has this address.
    pub(super) fn is_at_home(&self, ip: IpAddr) -> bool {
        let is_it = |address: &String| {
            address
                .parse::<SocketAddr>()
                .is_ok_and(|address| address.ip() == ip)
        };
        let peers = self.lock_peers();
        peers
            .values()
            .any(|entry| entry.peer.part != Part::Removed && entry.peer.addresses.iter().any(is_it))
    }

    /// The part of who shows that, if it is a member as it is now, or this node itself. Who was removed has none, though it is
    /// connected until it has heard that.
    pub(super) fn part_of(&self, shown: &Shown) -> Option<Part> {
        let facts = &shown.facts;
        if facts.name == self.options.name.0 {
            return (facts.key == self.tls.get().own.key).then_some(Part::Server);
        }
        let peers = self.lock_peers();
        let peer = &peers.get(&NodeName(facts.name.clone()))?.peer;
        let is_its_own =
            peer.part == Part::Untold && peer.fingerprint.is_empty() || shown.is_of(peer);
        (is_its_own && peer.part != Part::Removed).then_some(peer.part)
    }

    /// Whether who shows that may speak for the peer: not while another one does.
    pub(super) fn admit(&self, peer: &PeerLink, shown: &Shown) -> Result<(), Problem> {
        let entry = self
            .lock_peers()
            .get(&peer.name)
            .map(|e| (e.peer.clone(), e.links.clone()));
        let Some((known, rivals)) = entry else {
            return Err(Problem::Removed(peer.name.0.clone()));
        };
        // A renewed certificate is younger than the admission.
        if !known.fingerprint.is_empty() && !shown.is_of(&known) {
            return Err(Problem::EarlierMembership(peer.name.0.clone()));
        }
        // A link of the peer that lives under another certificate means two machines with one name.
        for rival in rivals {
            let is_alive = rival.is_connected.load(Ordering::Relaxed)
                && rival.silent_ms().is_some_and(|ms| ms < ALIVE_MS);
            if is_alive && rival.lock().key.is_some_and(|key| key != shown.facts.key) {
                return Err(Problem::NameInUse(peer.name.0.clone()));
            }
        }
        peer.lock().key = Some(shown.facts.key);
        Ok(())
    }

    /// The newest connection to a peer is the one that counts, whoever has begun it.
    pub(super) fn take_over(&self, peer: &PeerLink) -> Arc<Notify> {
        let notify = Arc::new(Notify::new());
        if let Some(old) = peer.lock().replaced.replace(notify.clone()) {
            old.notify_one();
        }
        notify
    }

    pub(super) fn connected(&self, peer: &PeerLink) -> u64 {
        let epoch = peer.epoch.fetch_add(1, Ordering::Relaxed) + 1;
        peer.outbox.clear();
        peer.heard();
        let was = peer.is_connected.swap(true, Ordering::Relaxed);
        peer.lock().trouble = None;
        if !was {
            let (link, node) = (u64::from(peer.link.0) + 1, peer.name.clone());
            self.events
                .log_info(LogLine::LinkUp { link, node }.to_string());
        }
        epoch
    }

    pub(super) fn disconnected(&self, peer: &PeerLink, epoch: u64, end: &std::io::Error) {
        if peer.epoch.load(Ordering::Relaxed) != epoch {
            return;
        }
        peer.ended(end);
        let problem = match end.kind() {
            std::io::ErrorKind::UnexpectedEof => Problem::Closed,
            _ => end.into(),
        };
        let (link, node, why) = (
            u64::from(peer.link.0) + 1,
            peer.name.clone(),
            problem.to_string(),
        );
        self.events
            .problem(&problem, LogLine::LinkDown { link, node, why }.to_string());
    }

    pub(super) fn trouble(&self, peer: &PeerLink, problem: &Problem) {
        let now = clock::mono().0;
        let mut state = peer.lock();
        // That who was removed does not answer is no trouble for long.
        let is_told = |at: u64| peer.is_removed || now.saturating_sub(at) < REPEAT_MS;
        let is_known = state
            .trouble
            .as_ref()
            .is_some_and(|(known, at)| known == problem && is_told(*at));
        if is_known {
            return;
        }
        state.trouble = Some((problem.clone(), now));
        drop(state);
        self.events.problem(
            problem,
            format!(
                "Cannot establish link {} to {} at {}: {problem}.",
                peer.link, peer.name, peer.address
            ),
        );
    }

    pub(super) fn stranger(
        &self,
        from: Option<SocketAddr>,
        name: Option<String>,
        problem: &Problem,
    ) {
        if !self.strangers.is_due() {
            return;
        }
        let from = from.map_or_else(
            || "Listener error".to_owned(),
            |a| format!("Rejected a connection from {a}"),
        );
        let name = name.map(|name| format!(" (`{name}`)")).unwrap_or_default();
        self.events
            .problem(problem, format!("{from}{name}: {problem}."));
    }
}

/// Something short, a heartbeat say, takes the link over which something goes out anyway, if that is not silent.
fn together(links: &[Arc<PeerLink>], fresh_ms: u64, length: usize) -> Option<&Arc<PeerLink>> {
    let mut links = links.iter();
    links.find(|l| length <= SHORT_BYTES && l.is_fresh(fresh_ms) && l.outbox.is_fresh())
}

/// The link for the log: connected and not silent for longer than `fresh_ms`, the first of them; else the one heard last.
/// Healthy links speak at least every other probe, which is two fifths of the detection time.
///
/// What is heard says little of what gets through. Where nothing does, the peer's side falls silent, too, as nobody acknowledges what
/// it sends. Where only the short does, the connection ends at the first long message, again and again: the other link goes first.
fn best(links: &[Arc<PeerLink>], fresh_ms: u64) -> Option<&Arc<PeerLink>> {
    let fresh = links.iter().filter(|l| l.is_fresh(fresh_ms));
    fresh.min_by_key(|l| l.distrusted_since()).or_else(|| {
        links
            .iter()
            .filter(|l| l.is_connected())
            .min_by_key(|l| l.silent_ms().unwrap_or(u64::MAX))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The leader's entries were lost with each connection, and every leader gave up over it.
    #[test]
    fn a_link_that_swallowed_something_is_the_second_choice() {
        let peer = Peer {
            name: "b".into(),
            addresses: vec!["a:1".to_owned(), "b:1".to_owned()],
            fingerprint: String::new(),
            admitted_wall_ms: 0,
            part: Part::default(),
        };
        let links = [0, 1].map(|n| Arc::new(PeerLink::new(&peer, Link(n))));
        let connect = |n: usize| {
            links[n].is_connected.store(true, Ordering::Relaxed);
            links[n].heard();
        };
        let chosen = || best(&links, u64::MAX).map(|link| link.link.0);
        connect(0);
        connect(1);
        assert_eq!(chosen(), Some(0));
        links[0].ended(&std::io::ErrorKind::UnexpectedEof.into());
        connect(0);
        assert_eq!(chosen(), Some(0), "the peer was restarted");
        links[0].ended(&std::io::ErrorKind::TimedOut.into());
        connect(0);
        assert_eq!(chosen(), Some(1));
        links[1].ended(&std::io::ErrorKind::UnexpectedEof.into());
        assert_eq!(chosen(), Some(0), "the only one");
    }
}
