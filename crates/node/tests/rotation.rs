//! A rotation of the authority that does not reach everybody, and the next attempt.

use crate::common;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use quorate_core::api::event::{Link, Part, Peer};
use quorate_core::base::ids::NodeName;
use quorate_node::clock;
use quorate_node::files::Paths;
use quorate_node::join::Turn;
use quorate_node::link::tls::{Identity, TlsConfigs};
use quorate_node::link::{Hub, LinkEvents, Problem, Replaced};
use quorate_node::pki::authority::{Authority, NODE_DAYS, split};
use quorate_node::pki::certificate::Facts;
use quorate_node::renewal;
use quorate_node::rotation::client::{Participant, Plan, RotationError, rotate, trusted};
use quorate_node::rotation::message::Round;
use quorate_node::rotation::server::{serve, take};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio_rustls::server::TlsStream;

/// Serves so many rounds, then hears none any more.
struct Door {
    paths: Paths,
    name: String,
    hub: common::Slot,
    rounds_left: Arc<AtomicUsize>,
    log: mpsc::UnboundedSender<Problem>,
}

impl LinkEvents for Door {
    fn frame(&self, _: &NodeName, _: Link, _: Vec<u8>) {}
    fn join(&self, _: TlsStream<TcpStream>) {}
    fn rotation(&self, stream: TlsStream<TcpStream>, from: Facts, part: Part) {
        let one_less = |left: usize| left.checked_sub(1);
        let left = &self.rounds_left;
        if left
            .try_update(Ordering::Relaxed, Ordering::Relaxed, one_less)
            .is_ok()
        {
            let (paths, name) = (self.paths.clone(), self.name.clone());
            let hub = self.hub.wait().clone();
            let turn = Turn::default();
            tokio::spawn(serve(stream, (from, part), paths, name, hub, turn));
        }
    }
    fn log_info(&self, _: String) {}
    fn log_warn(&self, _: String) {}
    fn problem(&self, problem: &Problem, _: String) {
        let _ = self.log.send(problem.clone());
    }
}

struct Node {
    paths: Paths,
    hub: Arc<Hub>,
    name: String,
    address: String,
    rounds_left: Arc<AtomicUsize>,
    log: mpsc::UnboundedReceiver<Problem>,
    _root: tempfile::TempDir,
}

impl Node {
    async fn start(authority: &Authority, name: &str, rounds: usize) -> Self {
        let root = tempfile::tempdir().unwrap();
        let paths = Paths {
            state: root.path().into(),
            ..Paths::default()
        };
        let (certificate, key) = authority.issue(name, clock::wall_s(), NODE_DAYS).unwrap();
        std::fs::write(paths.ca_certificate(), authority.certificate_pem()).unwrap();
        std::fs::write(paths.ca_key(), authority.key_pem()).unwrap();
        std::fs::write(paths.certificate(), certificate).unwrap();
        std::fs::write(paths.key(), key).unwrap();
        let tls = TlsConfigs::new(&Identity::load(&paths).unwrap()).unwrap();
        let rounds_left = Arc::new(AtomicUsize::new(rounds));
        let (log_in, log) = mpsc::unbounded_channel();
        let door = |hub| Door {
            paths: paths.clone(),
            name: name.to_owned(),
            hub,
            rounds_left: rounds_left.clone(),
            log: log_in,
        };
        let (hub, address) = common::hub(name, tls, door).await;
        Self {
            paths,
            hub,
            name: name.to_owned(),
            address,
            rounds_left,
            log,
            _root: root,
        }
    }

    fn peer(&self) -> Peer {
        Peer {
            name: NodeName(self.name.clone()),
            addresses: vec![self.address.clone()],
            fingerprint: String::new(),
            admitted_wall_ms: 0,
            part: Part::Server,
        }
    }

    fn participant(&self) -> Participant {
        Participant {
            name: self.name.clone(),
            addresses: vec![self.address.clone()],
            is_witness: false,
            is_online: true,
            admitted_s: 0,
        }
    }

    /// Uses the certificates that are on its disk.
    fn reload(&self) {
        let identity = Identity::load(&self.paths).unwrap();
        self.hub.tls().replace(TlsConfigs::new(&identity).unwrap());
    }

    /// While its daemon is down.
    fn away(&self) -> Participant {
        let closed = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        Participant {
            addresses: vec![closed.local_addr().unwrap().to_string()],
            is_online: false,
            ..self.participant()
        }
    }

    async fn meets(&mut self, authority: Replaced) {
        while self.log.recv().await.unwrap() != Problem::RemoteReplaced(authority) {}
    }

    fn key(&self) -> String {
        std::fs::read_to_string(self.paths.ca_key()).unwrap()
    }
}

/// Nodes that serve so many rounds, each.
async fn nodes(rounds: &[usize]) -> Vec<Node> {
    nodes_of(clock::wall_s(), rounds).await
}

/// The same, by an authority made at that time.
async fn nodes_of(made_s: i64, rounds: &[usize]) -> Vec<Node> {
    let authority = Authority::create("test", made_s).unwrap();
    let mut nodes = Vec::new();
    for (number, rounds) in (1..).zip(rounds) {
        nodes.push(Node::start(&authority, &format!("n{number}"), *rounds).await);
    }
    let peers: Vec<Peer> = nodes.iter().map(Node::peer).collect();
    for node in &nodes {
        node.hub.set_peers(&peers);
    }
    nodes
}

fn attempt(leader: &Node, members: &[Node]) -> Result<(), RotationError> {
    let members: Vec<Participant> = members.iter().map(Node::participant).collect();
    let mut members = || Ok(members.clone());
    let rotated = rotate(&leader.paths, &Plan::default(), &mut members, &mut |_| {});
    rotated.map(drop)
}

/// The way out that the error names: remove the member that does not answer, and say the same again.
#[tokio::test(flavor = "multi_thread")]
async fn who_was_removed_after_it_got_the_new_key_does_not_have_that_in_force() {
    // It is reached, trusts and switches.
    let nodes = nodes(&[100, 100, 3]).await;
    let old = nodes[0].key();
    let stopped = attempt(&nodes[0], &nodes).unwrap_err();
    assert!(
        matches!(&stopped, RotationError::Member { round: "retire", name, .. } if name == "n3"),
        "{stopped}"
    );
    let stolen = nodes[2].key();
    assert_ne!(stolen, old);
    attempt(&nodes[0], &nodes[..2]).unwrap();
    for node in &nodes[..2] {
        assert!(![&old, &stolen].contains(&&node.key()), "{}", node.name);
        assert_eq!(trusted(&node.paths).unwrap(), 1);
        assert!(!node.paths.next_ca_key().exists());
    }
}

/// The clock was a month ahead when the cluster was made, and so was the first server's certificate: both can be replaced at once.
#[tokio::test(flavor = "multi_thread")]
async fn an_authority_of_the_future_is_replaced() {
    let ahead_s = clock::wall_s() + 30 * 86_400;
    let nodes = nodes_of(ahead_s, &[100, 100]).await;
    let leader = &nodes[0].paths;
    let pem = std::fs::read_to_string(leader.ca_certificate()).unwrap();
    let authority = Authority::load(&pem, &nodes[0].key()).unwrap();
    let own = std::fs::read_to_string(leader.key()).unwrap();
    let early = authority.renew(&own, &nodes[0].name, ahead_s).unwrap();
    std::fs::write(leader.certificate(), early).unwrap();
    attempt(&nodes[0], &nodes).unwrap();
    for node in &nodes {
        let shown = Identity::load(&node.paths).unwrap().facts().unwrap();
        assert!(shown.made_s <= clock::wall_s());
        assert_eq!(trusted(&node.paths).unwrap(), 1);
    }
}

/// Their certificates have to be later than their admission, which is next month's: they show others meanwhile.
#[tokio::test(flavor = "multi_thread")]
async fn members_that_were_admitted_by_a_clock_ahead_are_led_to_a_new_authority() {
    let ahead_s = clock::wall_s() + 30 * 86_400;
    let nodes = nodes(&[100, 100]).await;
    let pem = std::fs::read_to_string(nodes[0].paths.ca_certificate()).unwrap();
    let authority = Authority::load(&pem, &nodes[0].key()).unwrap();
    let mut peers = Vec::new();
    for node in &nodes {
        let key = std::fs::read_to_string(node.paths.key()).unwrap();
        let early = authority.renew(&key, &node.name, ahead_s).unwrap();
        std::fs::write(node.paths.certificate(), early).unwrap();
        let shown = renewal::identity(&node.paths).unwrap();
        node.hub.tls().replace(TlsConfigs::new(&shown).unwrap());
        peers.push(Peer {
            fingerprint: "00".repeat(32),
            admitted_wall_ms: ahead_s * 1000,
            ..node.peer()
        });
    }
    for node in &nodes {
        node.hub.set_peers(&peers);
    }
    let mut members: Vec<Participant> = nodes.iter().map(Node::participant).collect();
    members.iter_mut().for_each(|one| one.admitted_s = ahead_s);
    let lead = |members: &[Participant]| {
        let mut members = || Ok(members.to_vec());
        rotate(&nodes[0].paths, &Plan::default(), &mut members, &mut |_| {})
    };

    // A witness could not make such a certificate.
    let mut with_witness = members.clone();
    with_witness[1].is_witness = true;
    let refused = lead(&with_witness).unwrap_err();
    assert!(
        matches!(&refused, RotationError::Ahead { name, .. } if name == "n2"),
        "{refused}"
    );
    assert_eq!(trusted(&nodes[0].paths).unwrap(), 1);
    assert_eq!(nodes[0].key(), authority.key_pem());

    lead(&members).unwrap();
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
        assert_ne!(node.key(), authority.key_pem(), "{}", node.name);
    }
}

/// Members trust each authority that they were told of until a rotation is finished.
#[tokio::test(flavor = "multi_thread")]
async fn attempts_that_reach_nobody_else_do_not_add_up() {
    let nodes = nodes(&[1_000, 1_000, 0]).await;
    for _ in 0..20 {
        for leader in &nodes[..2] {
            let stopped = attempt(leader, &nodes).unwrap_err();
            assert!(
                matches!(&stopped, RotationError::Member { round: "trust", name, .. } if name == "n3"),
                "{stopped}"
            );
        }
    }
    assert!(trusted(&nodes[0].paths).unwrap() <= 16);
    attempt(&nodes[1], &nodes[..2]).unwrap();
    assert_eq!(trusted(&nodes[0].paths).unwrap(), 1);
}

/// Each attempt of a later hour would leave one more authority with those that are up, until they took no other.
#[tokio::test(flavor = "multi_thread")]
async fn while_a_member_is_down_nobody_hears_of_a_new_authority() {
    let nodes = nodes(&[100, 100]).await;
    let mut all: Vec<Participant> = nodes.iter().map(Node::participant).collect();
    all.push(Participant {
        name: "n3".to_owned(),
        ..nodes[0].away()
    });
    let mut members = || Ok(all.clone());
    let stopped = rotate(&nodes[0].paths, &Plan::default(), &mut members, &mut |_| {}).unwrap_err();
    assert!(
        matches!(&stopped, RotationError::Member { round: "trust", name, .. } if name == "n3"),
        "{stopped}"
    );
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
    }
}

/// Nobody has the keys of those that attempts have left any more: no rotation could be finished.
#[tokio::test(flavor = "multi_thread")]
async fn a_member_that_trusts_too_many_authorities_forgets_those_that_nobody_shows() {
    let nodes = nodes(&[100, 100]).await;
    let trust = |in_use: &[String]| {
        // Of the same second either could be the later one.
        let authority = Authority::create("test", clock::wall_s() - 60).unwrap();
        let round = Round::Trust {
            authority: authority.certificate_pem().to_owned(),
            in_use: in_use.to_vec(),
        };
        take(&nodes[0].paths, "n1", &round)
    };
    while trust(&[]).is_ok() {}
    let full = std::fs::read_to_string(nodes[0].paths.ca_certificate()).unwrap();
    assert!(trust(&split(&full)).is_err(), "members show them");
    attempt(&nodes[1], &nodes).unwrap();
    assert_eq!(trusted(&nodes[0].paths).unwrap(), 1);
}

/// Or a rotation that was begun could not be finished.
#[tokio::test(flavor = "multi_thread")]
async fn where_many_authorities_are_trusted_a_known_one_is_no_further_one() {
    let nodes = nodes(&[0]).await;
    let trust = || {
        let authority = Authority::create("test", clock::wall_s()).unwrap();
        Round::Trust {
            authority: authority.certificate_pem().to_owned(),
            in_use: Vec::new(),
        }
    };
    let take = |round: &Round| take(&nodes[0].paths, "n1", round);
    let rounds: Vec<Round> = std::iter::repeat_with(trust)
        .take_while(|round| take(round).is_ok())
        .collect();
    assert_eq!(trusted(&nodes[0].paths).unwrap(), rounds.len() + 1);
    for round in &rounds {
        take(round).unwrap();
    }
}

/// Each switched some members to an authority of its own, and those that had retired the other one were left outside.
#[tokio::test(flavor = "multi_thread")]
async fn of_two_rotations_at_a_time_the_later_one_goes_on() {
    let nodes = nodes(&[100, 100]).await;
    let [earlier, later] = [0, 10].map(|after_s| {
        let authority = Authority::create("test", clock::wall_s() + after_s).unwrap();
        authority.certificate_pem().to_owned()
    });
    for node in &nodes {
        let hear = |round: &Round| take(&node.paths, &node.name, round);
        for authority in [later.clone(), earlier.clone()] {
            let in_use = Vec::new();
            hear(&Round::Trust { authority, in_use }).unwrap();
        }
        let authority = earlier.clone();
        let refused = hear(&Round::Retire { authority }).unwrap_err();
        assert!(refused.contains("a newer CA rotation"), "{refused}");
    }
    // What those have left is in nobody's way.
    attempt(&nodes[0], &nodes).unwrap();
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
    }
}

/// It would have a certificate of an authority that nobody trusts any more.
#[tokio::test(flavor = "multi_thread")]
async fn who_joins_while_the_old_authority_is_retired_is_led_along() {
    let nodes = nodes(&[100, 100, 100]).await;
    let all: Vec<Participant> = nodes.iter().map(Node::participant).collect();
    let is_in = AtomicUsize::new(2);
    let mut members = || Ok(all[..is_in.load(Ordering::Relaxed)].to_vec());
    let old = nodes[1].key();
    let mut joins = |_: &str| {
        let has_retired = nodes[1].key() != old && trusted(&nodes[1].paths).unwrap() == 1;
        if has_retired && is_in.load(Ordering::Relaxed) == 2 {
            // He is given all authorities that are trusted then.
            std::fs::copy(
                nodes[0].paths.ca_certificate(),
                nodes[2].paths.ca_certificate(),
            )
            .unwrap();
            nodes[2].reload();
            is_in.store(3, Ordering::Relaxed);
        }
    };
    rotate(&nodes[0].paths, &Plan::default(), &mut members, &mut joins).unwrap();
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
        assert_eq!(node.key(), nodes[0].key(), "{}", node.name);
    }
}

fn without(name: &str) -> Plan {
    Plan {
        cluster: "test".to_owned(),
        without: [name.to_owned()].into(),
    }
}

/// A leaked key must not stay in force for weeks because one server is away. That one hears what has become of it.
#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_leaves_out_who_is_away_and_that_one_is_told_when_it_is_back() {
    let mut nodes = nodes(&[100, 100, 0]).await;
    let peers: Vec<Peer> = nodes.iter().map(Node::peer).collect();
    nodes[2].hub.set_peers(&[]);
    let all = [
        nodes[0].participant(),
        nodes[1].participant(),
        nodes[2].away(),
    ];
    let mut members = || Ok(all.to_vec());
    let left_out = rotate(&nodes[0].paths, &without("n3"), &mut members, &mut |_| {});
    assert_eq!(left_out.unwrap(), ["n3"]);
    for node in &nodes[..2] {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
        assert_eq!(node.key(), nodes[0].key(), "{}", node.name);
    }

    assert_eq!(nodes[2].hub.left_behind_by(), None);
    nodes[2].hub.set_peers(&peers);
    nodes[2].meets(Replaced::Later).await;
    assert!(nodes[2].hub.left_behind_by().is_some());
    nodes[0].meets(Replaced::Earlier).await;
    assert_eq!(nodes[0].hub.left_behind_by(), None);
}

/// It would lose its peers while it runs resources.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_is_left_out_who_is_up() {
    let nodes = nodes(&[100, 100]).await;
    let says = |name: &str, is_online| {
        let mut all: Vec<Participant> = nodes.iter().map(Node::participant).collect();
        all[1].is_online = is_online;
        let mut members = || Ok(all.clone());
        let stopped = rotate(&nodes[0].paths, &without(name), &mut members, &mut |_| {});
        stopped.unwrap_err()
    };
    assert!(matches!(says("n2", true), RotationError::Up(name) if name == "n2"));
    // The cluster does not see it, but this node reaches it.
    assert!(matches!(says("n2", false), RotationError::Up(name) if name == "n2"));
    assert!(matches!(says("n7", true), RotationError::Unknown(name) if name == "n7"));
    assert_eq!(trusted(&nodes[0].paths).unwrap(), 1);
}

/// It trusts only the old authority, and the one that leads is the last that has a certificate of that.
#[tokio::test(flavor = "multi_thread")]
async fn who_is_back_before_the_end_is_led_along() {
    let nodes = nodes(&[100, 100, 100]).await;
    let is_back = AtomicBool::new(false);
    let mut members = || {
        let third = match is_back.load(Ordering::Relaxed) {
            true => nodes[2].participant(),
            false => nodes[2].away(),
        };
        Ok(vec![nodes[0].participant(), nodes[1].participant(), third])
    };
    let mut comes_back = |step: &str| {
        is_back.fetch_or(step.starts_with("n2 uses"), Ordering::Relaxed);
    };
    let plan = without("n3");
    let left_out = rotate(&nodes[0].paths, &plan, &mut members, &mut comes_back).unwrap();
    assert!(left_out.is_empty(), "{left_out:?}");
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
        assert_eq!(node.key(), nodes[0].key(), "{}", node.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_without_somebody_that_stopped_anywhere_is_brought_to_an_end_by_either_server() {
    // They are reached, trust, switch and retire.
    for rounds in 0..4 {
        for stops in 0..2 {
            for goes_on in 0..2 {
                let mut served = [100, 100, 0];
                served[stops] = rounds;
                let nodes = nodes(&served).await;
                let all = [
                    nodes[0].participant(),
                    nodes[1].participant(),
                    nodes[2].away(),
                ];
                let mut members = || Ok(all.to_vec());
                let plan = without("n3");
                rotate(&nodes[0].paths, &plan, &mut members, &mut |_| {}).unwrap_err();
                nodes[stops].rounds_left.store(100, Ordering::Relaxed);
                rotate(&nodes[goes_on].paths, &plan, &mut members, &mut |_| {}).unwrap();
                for node in &nodes[..2] {
                    assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
                    assert_eq!(node.key(), nodes[0].key(), "{}", node.name);
                }
            }
        }
    }
}

/// Its clock was ahead. Members follow no authority that is earlier than one that they know of, and for so long all rotations stopped.
#[tokio::test(flavor = "multi_thread")]
async fn what_another_leader_has_left_with_one_member_stops_nobody() {
    let nodes = nodes(&[100, 100]).await;
    let left = Authority::create("test", clock::wall_s() + 3_600).unwrap();
    let round = Round::Trust {
        authority: left.certificate_pem().to_owned(),
        in_use: Vec::new(),
    };
    take(&nodes[1].paths, "n2", &round).unwrap();
    attempt(&nodes[0], &nodes).unwrap();
    for node in &nodes {
        assert_eq!(trusted(&node.paths).unwrap(), 1, "{}", node.name);
    }
}
