//! Links on loopback: what gets through, and what is turned away and why.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_core::api::event::{Link, Part, Peer};
use quorate_core::api::reason::LogLine;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use quorate_core::engine::FRAME_BYTES_MAX;
use quorate_node::clock;
use quorate_node::files::Paths;
use quorate_node::link::tls::{Identity, TlsConfigs, TlsHolder};
use quorate_node::link::{Hub, HubOptions, LinkEvents, Problem};
use quorate_node::pki::authority::{Authority, NODE_DAYS};
use quorate_node::pki::certificate::Facts;
use quorate_node::renewal;
use quorate_sim::honest::{Line, Outage};
use quorate_sim::network::Lane;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::{Notify, mpsc, watch};

/// A line of the log, and the problem that it reports.
type Logged = (String, Option<Problem>);

struct Recorder {
    frames: mpsc::UnboundedSender<(NodeName, Link, Vec<u8>)>,
    log: mpsc::UnboundedSender<Logged>,
}

impl LinkEvents for Recorder {
    fn frame(&self, from: &NodeName, link: Link, bytes: Vec<u8>) {
        let _ = self.frames.send((from.clone(), link, bytes));
    }
    fn join(&self, _stream: tokio_rustls::server::TlsStream<TcpStream>) {}
    fn log_info(&self, text: String) {
        let _ = self.log.send((text, None));
    }
    fn problem(&self, problem: &Problem, line: String) {
        let _ = self.log.send((line, Some(problem.clone())));
    }
    fn log_warn(&self, text: String) {
        let _ = self.log.send((text, None));
    }
}

struct TestNode {
    name: NodeName,
    hub: Arc<Hub>,
    frames: mpsc::UnboundedReceiver<(NodeName, Link, Vec<u8>)>,
    log: mpsc::UnboundedReceiver<Logged>,
    seen: Mutex<Vec<Logged>>,
}

impl TestNode {
    async fn start(authority: &Authority, name: &str, days: i64) -> Self {
        Self::begin(authority, name, days, 1000).await
    }

    async fn begin(authority: &Authority, name: &str, days: i64, detection_ms: u64) -> Self {
        let identity = Self::identity(authority, name, days);
        Self::with(&identity, name, detection_ms).await
    }

    fn identity(authority: &Authority, name: &str, days: i64) -> Identity {
        let made_s = if days < 0 {
            clock::wall_s() + days * 86_400 * 2
        } else {
            clock::wall_s()
        };
        let (certificate_pem, key_pem) = authority.issue(name, made_s, days.abs()).unwrap();
        Identity {
            authority_pem: authority.certificate_pem().to_owned(),
            certificate_pem,
            lasting_pem: None,
            key_pem,
        }
    }

    async fn with(identity: &Identity, name: &str, detection_ms: u64) -> Self {
        Self::speaking(Level::CURRENT, identity, name, detection_ms).await
    }

    async fn speaking(speaks: Level, identity: &Identity, name: &str, detection_ms: u64) -> Self {
        let (frames_in, frames) = mpsc::unbounded_channel();
        let (log_in, log) = mpsc::unbounded_channel();
        let local: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let options = HubOptions {
            name: name.into(),
            cluster: "test".into(),
            addresses: vec![local, local],
            detection_ms,
            speaks,
        };
        let tls = TlsHolder::new(TlsConfigs::new(identity).unwrap());
        let hub = Hub::start(
            options,
            tls,
            Arc::new(Recorder {
                frames: frames_in,
                log: log_in,
            }),
        );
        while hub.bound(Link(0)).is_none() || hub.bound(Link(1)).is_none() {
            tokio::task::yield_now().await;
        }
        Self {
            name: name.into(),
            hub,
            frames,
            log,
            seen: Mutex::default(),
        }
    }

    fn peer(&self) -> Peer {
        let address = |n| self.hub.bound(Link(n)).unwrap().to_string();
        Peer {
            name: self.name.clone(),
            addresses: vec![address(0), address(1)],
            fingerprint: String::new(),
            admitted_wall_ms: 0,
            part: Part::default(),
        }
    }

    async fn link_up(&mut self) {
        self.logs(|(text, _)| matches!(LogLine::read(text), LogLine::LinkUp { .. }))
            .await;
    }

    async fn first_link_up(&mut self, to: &str) {
        let up = LogLine::LinkUp {
            link: 1,
            node: to.into(),
        };
        self.logs(|(text, _)| LogLine::read(text) == up).await;
    }

    async fn link_down(&mut self) {
        self.logs(|(text, _)| matches!(LogLine::read(text), LogLine::LinkDown { .. }))
            .await;
    }

    async fn reports(&mut self, awaited: Problem) {
        self.logs(|(_, problem)| problem.as_ref() == Some(&awaited))
            .await;
    }

    async fn logs(&mut self, is_awaited: impl Fn(&Logged) -> bool) {
        // Others may go on saying something else.
        let limit = tokio::time::Instant::now() + Duration::from_secs(60);
        loop {
            let text = tokio::time::timeout_at(limit, self.log.recv())
                .await
                .unwrap_or_else(|_| {
                    panic!(
                        "{} did not log the awaited line: {:?}",
                        self.name, self.seen
                    )
                })
                .unwrap();
            self.seen.lock().unwrap().push(text.clone());
            if is_awaited(&text) {
                return;
            }
        }
    }

    async fn frame(&mut self) -> (NodeName, Link, Vec<u8>) {
        tokio::time::timeout(Duration::from_secs(60), self.frames.recv())
            .await
            .unwrap()
            .unwrap()
    }
}

fn acquaint(nodes: &[&TestNode]) {
    let peers: Vec<Peer> = nodes.iter().map(|n| n.peer()).collect();
    for node in nodes {
        node.hub.set_peers(&peers);
    }
}

fn authority() -> Authority {
    Authority::create("test", clock::wall_s()).unwrap()
}

#[tokio::test]
async fn messages_pass_both_ways_over_both_links() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    acquaint(&[&a, &b]);
    for node in [&mut a, &mut b] {
        node.link_up().await;
        node.link_up().await;
    }
    for link in [Link(0), Link(1)] {
        a.hub.send(&b.name, Some(link), vec![link.0; 5]);
        assert_eq!(b.frame().await, (a.name.clone(), link, vec![link.0; 5]));
        b.hub.send(&a.name, Some(link), vec![link.0; 6]);
        assert_eq!(a.frame().await, (b.name.clone(), link, vec![link.0; 6]));
    }
}

/// Stands between two nodes: what one sends to the other passes here, or does not.
struct Relay {
    address: SocketAddr,
    /// Bytes that still pass; `None`: all.
    passing: watch::Sender<Option<usize>>,
    /// What comes back passes, too.
    returning: watch::Sender<bool>,
    hang_up: Arc<Notify>,
}

impl Relay {
    async fn start(to: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let relay = Self {
            address: listener.local_addr().unwrap(),
            passing: watch::Sender::new(None),
            returning: watch::Sender::new(true),
            hang_up: Arc::default(),
        };
        let (passing, hang_up) = (relay.passing.clone(), relay.hang_up.clone());
        let returning = relay.returning.clone();
        tokio::spawn(async move {
            loop {
                let (near, _) = listener.accept().await.unwrap();
                let far = TcpStream::connect(to).await.unwrap();
                tokio::select! {
                    biased;
                    () = hang_up.notified() => {}
                    _ = pass(near, far, &passing, &returning) => {}
                }
            }
        });
        relay
    }
}

async fn pass(
    near: TcpStream,
    far: TcpStream,
    passing: &watch::Sender<Option<usize>>,
    returning: &watch::Sender<bool>,
) -> std::io::Result<()> {
    let (mut near_in, mut near_out) = near.into_split();
    let (mut far_in, mut far_out) = far.into_split();
    let there = async {
        let mut allowed = passing.subscribe();
        let mut bytes = vec![0; 16 << 10];
        loop {
            let read = near_in.read(&mut bytes).await?;
            if read == 0 {
                return Ok(());
            }
            let _ = allowed.wait_for(|left| *left != Some(0)).await;
            far_out.write_all(&bytes[..read]).await?;
            passing.send_modify(|left| {
                if let Some(left) = left {
                    *left = left.saturating_sub(read);
                }
            });
        }
    };
    let back = async {
        let mut returns = returning.subscribe();
        let mut bytes = vec![0; 16 << 10];
        loop {
            let read = far_in.read(&mut bytes).await?;
            if read == 0 {
                return Ok(());
            }
            let _ = returns.wait_for(|returns| *returns).await;
            near_out.write_all(&bytes[..read]).await?;
        }
    };
    tokio::select! {
        ended = there => ended,
        ended = back => ended,
    }
}

/// One link from `a` to `b` over a relay. Time passes for it only while something is awaited.
struct RealLine {
    runtime: tokio::runtime::Runtime,
    relay: Relay,
    a: TestNode,
    b: TestNode,
    /// Something was sent that may not have arrived.
    is_busy: bool,
    /// The connection has ended, and there is no other one yet.
    is_down: bool,
}

impl RealLine {
    fn start() -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        let (relay, a, b) = runtime.block_on(async {
            let authority = authority();
            // A slow machine must not take a cut for a lost peer before the case says so.
            let mut a = TestNode::begin(&authority, "a", NODE_DAYS, 10_000).await;
            let b = TestNode::begin(&authority, "b", NODE_DAYS, 10_000).await;
            let relay = Relay::start(b.hub.bound(Link(0)).unwrap()).await;
            let over = |node: &TestNode, address: String| Peer {
                addresses: vec![address],
                ..node.peer()
            };
            // Nobody listens on that port: `b` shall not call by itself.
            b.hub.set_peers(&[over(&a, "127.0.0.1:9".to_owned())]);
            a.hub.set_peers(&[over(&b, relay.address.to_string())]);
            a.link_up().await;
            (relay, a, b)
        });
        Self {
            runtime,
            relay,
            a,
            b,
            is_busy: false,
            is_down: false,
        }
    }
}

impl Line for RealLine {
    fn send(&mut self, lane: Lane, bytes: &[u8]) {
        let link = (lane == Lane::Urgent).then_some(Link(0));
        self.a.hub.send(&self.b.name, link, bytes.to_vec());
        self.is_busy |= bytes.len() <= FRAME_BYTES_MAX && !self.is_down;
    }

    fn arrived(&mut self) -> Vec<Vec<u8>> {
        const LAST: &[u8] = b"nothing else is on its way";
        let mut arrived = Vec::new();
        if self.is_busy {
            // Once something has left the queue, the last one takes nobody's room.
            arrived.push(self.runtime.block_on(self.b.frame()).2);
        }
        let lanes = [Lane::Urgent, Lane::Bulk];
        lanes.iter().for_each(|lane| self.send(*lane, LAST));
        self.is_busy = false;
        self.runtime.block_on(async {
            let mut left = lanes.len();
            while left > 0 {
                match self.b.frame().await.2 {
                    last if last == LAST => left -= 1,
                    frame => arrived.push(frame),
                }
            }
            arrived
        })
    }

    fn cut(&mut self) {
        let some = if self.is_busy { 64 << 10 } else { 0 };
        self.relay.passing.send_replace(Some(some));
        let mut passing = self.relay.passing.subscribe();
        let stopped = passing.wait_for(|left| *left == Some(0));
        self.runtime.block_on(stopped).unwrap();
    }

    fn mend(&mut self, outage: Outage) {
        self.relay.passing.send_replace(None);
        if outage == Outage::Long {
            // What the kernel does when nothing was acknowledged for too long.
            self.relay.hang_up.notify_one();
            self.runtime.block_on(async {
                self.a.link_down().await;
                self.a.link_up().await;
            });
        }
    }

    fn cut_back(&mut self, outage: Outage) {
        self.relay.returning.send_replace(false);
        if outage == Outage::Long {
            self.relay.hang_up.notify_one();
            self.runtime.block_on(self.a.link_down());
            self.is_down = true;
        }
    }

    fn mend_back(&mut self) {
        self.relay.returning.send_replace(true);
        if std::mem::take(&mut self.is_down) {
            self.runtime.block_on(self.a.link_up());
        }
    }
}

#[test]
fn a_link_passes_the_cases_of_the_simulated_network() {
    quorate_sim::honest::network(&mut RealLine::start());
}

/// Two nodes of these versions; the first one calls.
async fn of_versions(versions: [Level; 2]) -> [TestNode; 2] {
    let authority = authority();
    let mut nodes = Vec::new();
    for (name, speaks) in ["a", "b"].into_iter().zip(versions) {
        let identity = TestNode::identity(&authority, name, NODE_DAYS);
        nodes.push(TestNode::speaking(speaks, &identity, name, 1000).await);
    }
    let [a, b] = nodes.try_into().ok().unwrap();
    acquaint(&[&a, &b]);
    [a, b]
}

#[tokio::test]
async fn neighbour_versions_understand_each_other() {
    let (this, next) = (Level::CURRENT, Level::REHEARSED);
    for versions in [[this, next], [next, this], [next, next]] {
        let mut nodes = of_versions(versions).await;
        for node in &mut nodes {
            node.link_up().await;
        }
        let [mut a, mut b] = nodes;
        let long = vec![7; 100_000];
        for _ in 0..2 {
            a.hub.send(&b.name, None, long.clone());
            let (from, _, heard) = b.frame().await;
            assert!(from == a.name && heard == long);
            std::mem::swap(&mut a, &mut b);
        }
    }
}

#[tokio::test]
async fn versions_that_are_no_neighbours_say_so() {
    let (this, later) = (Level::CURRENT, Level::REHEARSED.next());
    for versions in [[this, later], [later, this]] {
        let [own, theirs] = versions;
        let found = [(own, theirs), (theirs, own)].map(|(own, theirs)| Problem::Version {
            theirs: theirs.0,
            own,
        });
        let is_it = |problem: &Problem| {
            found
                .iter()
                .any(|it| it == problem || *problem == Problem::Refused(it.to_string()))
        };
        for node in &mut of_versions(versions).await {
            node.logs(|(_, problem)| problem.as_ref().is_some_and(is_it))
                .await;
        }
    }
}

#[tokio::test]
async fn a_probe_overtakes_a_snapshot() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    acquaint(&[&a, &b]);
    a.link_up().await;
    a.link_up().await;
    b.link_up().await;
    b.link_up().await;
    let link = a.hub.status().first().unwrap().link;
    a.hub.send(&b.name, None, vec![1; 8 << 20]);
    a.hub.send(&b.name, Some(link), b"probe".to_vec());
    assert_eq!(b.frame().await.2, b"probe");
    assert_eq!(b.frame().await.2.len(), 8 << 20);
}

#[tokio::test]
async fn a_member_of_another_cluster_is_told_apart() {
    let other = Authority::create("other", clock::wall_s()).unwrap();
    let mut a = TestNode::start(&authority(), "a", NODE_DAYS).await;
    let mut b = TestNode::start(&other, "b", NODE_DAYS).await;
    acquaint(&[&a, &b]);
    for node in [&mut a, &mut b] {
        node.logs(|(_, problem)| problem.as_ref().is_some_and(Problem::is_of_another_cluster))
            .await;
    }
}

#[tokio::test]
async fn an_expired_certificate_is_named_on_both_sides() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", -10).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    acquaint(&[&a, &b]);
    a.reports(Problem::OwnExpired).await;
    b.reports(Problem::RemoteExpired).await;
}

#[tokio::test]
async fn a_node_that_is_no_member_is_refused() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    a.hub.set_peers(&[a.peer(), b.peer()]);
    b.hub.set_peers(&[b.peer()]);
    let problem = Problem::NotMember("a".into());
    b.reports(problem.clone()).await;
    a.reports(Problem::Refused(problem.to_string())).await;
}

#[tokio::test]
async fn a_node_that_has_not_read_its_members_yet_refuses_nobody() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let b = TestNode::start(&authority, "b", NODE_DAYS).await;
    a.hub.set_peers(&[a.peer(), b.peer()]);
    // A held greeting causes no event to wait for. A slow machine can only miss a refusal, not fail the test.
    tokio::time::sleep(Duration::from_millis(300)).await;
    b.hub.set_peers(&[a.peer(), b.peer()]);
    a.link_up().await;
    let seen = a.seen.lock().unwrap();
    let is_refusal = |(_, problem): &Logged| matches!(problem, Some(Problem::Refused(_)));
    assert!(!seen.iter().any(is_refusal), "{seen:?}");
}

/// The certificate of a machine that was removed is valid for years; the name's next owner was admitted later.
#[tokio::test]
async fn the_certificate_of_an_earlier_membership_is_refused() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    let admitted = |node: &TestNode, after_ms| Peer {
        fingerprint: "00".repeat(32),
        admitted_wall_ms: quorate_node::clock::wall_ms() + after_ms,
        ..node.peer()
    };
    a.hub.set_peers(&[a.peer(), admitted(&b, 5_000)]);
    b.hub.set_peers(&[a.peer(), b.peer()]);
    a.reports(Problem::EarlierMembership("b".into())).await;
    // A renewed certificate is another one as well, and younger.
    a.hub.set_peers(&[a.peer(), admitted(&b, -5_000)]);
    a.link_up().await;
    b.link_up().await;
}

/// Its certificate and its membership are of next month: the clocks were ahead then, or this host's is behind. It shows a certificate for
/// the meantime, and whoever had the name before has another key.
#[tokio::test]
async fn a_member_that_was_admitted_by_a_clock_ahead_is_let_in() {
    let authority = authority();
    let ahead_s = clock::wall_s() + 30 * 86_400;
    for (early, other) in [("a", "b"), ("b", "a")] {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths {
            state: root.path().into(),
            ..Paths::default()
        };
        let (certificate, key) = authority.issue(early, ahead_s, NODE_DAYS).unwrap();
        std::fs::write(paths.ca_certificate(), authority.certificate_pem()).unwrap();
        std::fs::write(paths.ca_key(), authority.key_pem()).unwrap();
        std::fs::write(paths.certificate(), &certificate).unwrap();
        std::fs::write(paths.key(), key).unwrap();
        let identity = renewal::identity(&paths).unwrap();
        let early = TestNode::with(&identity, early, 1000).await;
        let mut other = TestNode::start(&authority, other, NODE_DAYS).await;
        let admitted = |fingerprint: String, at_s: i64| Peer {
            fingerprint,
            admitted_wall_ms: at_s * 1000,
            ..early.peer()
        };
        early.hub.set_peers(&[early.peer(), other.peer()]);
        let admission = Facts::of_pem(&certificate).unwrap().fingerprint;
        let admission = data_encoding::HEXLOWER.encode(&admission);
        // With that certificate, or with one before that was renewed since.
        for known in [
            admitted(admission, ahead_s + 60),
            admitted("00".repeat(32), ahead_s - 60),
        ] {
            other.hub.set_peers(&[known, other.peer()]);
            other.link_up().await;
        }
        other
            .hub
            .set_peers(&[admitted("00".repeat(32), ahead_s + 60), other.peer()]);
        other
            .reports(Problem::EarlierMembership(early.name.0.clone()))
            .await;
    }
}

#[tokio::test]
async fn of_two_machines_with_one_name_the_second_is_refused() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut first = TestNode::start(&authority, "z", NODE_DAYS).await;
    acquaint(&[&a, &first]);
    a.link_up().await;
    a.link_up().await;
    first.link_up().await;
    // The impostor calls itself `Z` where the order of names makes it the dialer.
    let (certificate_pem, key_pem) = authority.issue("z", clock::wall_s(), NODE_DAYS).unwrap();
    let identity = Identity {
        authority_pem: authority.certificate_pem().to_owned(),
        certificate_pem,
        lasting_pem: None,
        key_pem,
    };
    let configs = TlsConfigs::new(&identity).unwrap();
    let tcp = TcpStream::connect(a.hub.bound(Link(0)).unwrap())
        .await
        .unwrap();
    let mut tls = tokio_rustls::TlsConnector::from(configs.dial.clone())
        .connect(quorate_node::link::tls::server_name(), tcp)
        .await
        .unwrap();
    use quorate_node::link::hello::{self, Hello};
    // The first one speaks all the time, as members do.
    let (hub, to) = (first.hub.clone(), a.name.clone());
    let speaking = tokio::spawn(async move {
        let mut rhythm = tokio::time::interval(Duration::from_millis(50));
        loop {
            rhythm.tick().await;
            hub.send(&to, Some(Link(0)), b"alive".to_vec());
        }
    });
    a.frame().await;
    let own = hello::welcome(Level::CURRENT, 0, "test");
    hello::send(&mut tls, &own).await.unwrap();
    let Hello::Refused { reason } = hello::receive(&mut tls).await.unwrap() else {
        panic!("it was let in")
    };
    let problem = Problem::NameInUse("z".into());
    assert_eq!(reason, problem.to_string());
    a.reports(problem).await;
    speaking.abort();
    first
        .hub
        .send(&a.name, Some(Link(0)), b"still here".to_vec());
    while a.frame().await.2 != b"still here" {}
}

#[tokio::test]
async fn strangers_are_turned_away_and_do_no_harm() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    let mut stranger = TcpStream::connect(b.hub.bound(Link(0)).unwrap())
        .await
        .unwrap();
    stranger.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    b.reports(Problem::NotTls).await;
    let mut rest = Vec::new();
    let _ = stranger.read_to_end(&mut rest).await;
    acquaint(&[&a, &b]);
    a.first_link_up("b").await;
    // A client without a certificate learns nothing.
    let mut roots = rustls::RootCertStore::empty();
    use rustls::pki_types::pem::PemObject;
    let der =
        rustls::pki_types::CertificateDer::from_pem_slice(authority.certificate_pem().as_bytes());
    roots.add(der.unwrap()).unwrap();
    let provider = quorate_credentials::tls::provider();
    let mut config = rustls::ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![quorate_node::link::tls::LINK_PROTOCOL.to_vec()];
    let tcp = TcpStream::connect(b.hub.bound(Link(1)).unwrap())
        .await
        .unwrap();
    let outcome = async {
        let mut tls = tokio_rustls::TlsConnector::from(Arc::new(config))
            .connect(quorate_node::link::tls::server_name(), tcp)
            .await?;
        tls.write_all(&[0; 100]).await?;
        tls.read_u8().await
    };
    assert!(outcome.await.is_err());
}

#[tokio::test]
async fn silent_strangers_keep_no_member_out() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    b.hub.set_peers(&[a.peer(), b.peer()]);
    let mut silent = Vec::new();
    for _ in 0..50 {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        let to = b.hub.bound(Link(0)).unwrap();
        silent.push(socket.connect(to).await.unwrap());
    }
    b.reports(Problem::TooManyStrangers).await;
    a.hub.set_peers(&[a.peer(), b.peer()]);
    a.first_link_up("b").await;
    let seen = a.seen.lock().unwrap();
    assert!(
        !seen
            .iter()
            .any(|(_, problem)| *problem == Some(Problem::TimedOut))
    );
}

#[tokio::test]
async fn a_peer_that_comes_back_is_connected_again_soon() {
    let authority = authority();
    let mut a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    acquaint(&[&a, &b]);
    b.link_up().await;
    b.link_up().await;
    a.link_up().await;
    a.link_up().await;
    let peers = [a.peer(), b.peer()];
    // The listener's side forgets the peer (its connections end), then knows it again.
    b.hub.set_peers(&[]);
    a.link_down().await;
    let gone = Instant::now();
    b.hub.set_peers(&peers);
    a.link_up().await;
    assert!(gone.elapsed() < Duration::from_secs(20));
}

/// Each cut would last longer than the detection time, and a healthy node be fenced for it.
#[tokio::test]
async fn the_only_one_that_can_call_does_so_at_once_after_a_cut() {
    let authority = authority();
    let a = TestNode::start(&authority, "a", NODE_DAYS).await;
    let mut b = TestNode::start(&authority, "b", NODE_DAYS).await;
    let relay = Relay::start(a.hub.bound(Link(0)).unwrap()).await;
    let over = |node: &TestNode, address: String| Peer {
        addresses: vec![address],
        ..node.peer()
    };
    // `a` is the one to call, and nobody listens where it does.
    a.hub.set_peers(&[over(&b, "127.0.0.1:9".to_owned())]);
    b.hub.set_peers(&[over(&a, relay.address.to_string())]);
    b.link_up().await;
    let cuts = async {
        for _ in 0..20 {
            relay.hang_up.notify_one();
            b.link_down().await;
            b.link_up().await;
        }
    };
    let limit = tokio::time::timeout(Duration::from_secs(60), cuts);
    limit.await.expect("a cut takes no five seconds");
}

/// Who had the old authority's key has signed for a member that is away. The rotation did without that one, and the link stood.
#[tokio::test]
async fn a_link_ends_when_its_authority_is_replaced() {
    let (old, new) = (authority(), authority());
    for thief in ["a", "c"] {
        let mut b = TestNode::start(&old, "b", NODE_DAYS).await;
        let other = TestNode::start(&old, thief, NODE_DAYS).await;
        acquaint(&[&b, &other]);
        b.first_link_up(thief).await;
        let renewed = TestNode::identity(&new, "b", NODE_DAYS);
        b.hub.tls().replace(TlsConfigs::new(&renewed).unwrap());
        b.reports(Problem::Distrusted).await;
    }
}
