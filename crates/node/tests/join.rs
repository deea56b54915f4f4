//! Joining: what lets a node in, what keeps it out, and what is left on disk afterwards.

use crate::common;

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_core::api::admin::{LocalView, Request, Response};
use quorate_core::api::event::{Event, Link, Part};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{NodeName, RaftId};
use quorate_core::state::ClusterState;
use quorate_node::clock;
use quorate_node::config::{NodeConfig, Timing};
use quorate_node::files::Paths;
use quorate_node::join::{
    Entrance, InitPlan, JoinDesk, JoinError, JoinPlan, JoinRequest, connect, init, join,
};
use quorate_node::link::LinkEvents;
use quorate_node::link::Problem;
use quorate_node::link::tls::{Identity as TlsIdentity, TlsConfigs};
use quorate_node::local::{Clients, frame};
use quorate_node::pki::authority::{fingerprint, request, split};
use quorate_node::pki::certificate::Facts;
use quorate_node::pki::token::{Token, hash};
use quorate_node::rotation::client::RotationError;
use quorate_node::rotation::client::{Participant, Plan, rotate};
use quorate_node::rotation::server::Objection;
use quorate_node::rotation::server::serve;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::mpsc;
use tokio_rustls::server::TlsStream;

fn paths(root: &Path) -> Paths {
    Paths {
        config: root.join("etc"),
        state: root.join("var"),
        runtime: root.join("run"),
    }
}

fn config(name: &str) -> NodeConfig {
    NodeConfig {
        name: name.into(),
        cluster: "test".into(),
        links: vec!["127.0.0.1:7999".into()],
        witness: false,
        timing: Timing { detection_ms: 700 },
        alert: None,
        watchdog: None,
        watchdog_s: None,
        watchdog_counts: None,
        drain_s: 1,
    }
}

struct Door {
    entrance: Entrance,
    paths: Paths,
    hub: common::Slot,
}

impl LinkEvents for Door {
    fn frame(&self, _: &NodeName, _: Link, _: Vec<u8>) {}
    fn join(&self, stream: TlsStream<TcpStream>) {
        self.entrance.comes(stream);
    }
    fn rotation(&self, stream: TlsStream<TcpStream>, from: Facts, part: Part) {
        let (paths, hub) = (self.paths.clone(), self.hub.wait().clone());
        let turn = self.entrance.turn();
        tokio::spawn(serve(stream, (from, part), paths, "n1".into(), hub, turn));
    }
    fn log_info(&self, _: String) {}
    fn log_warn(&self, _: String) {}
}

/// A cluster of one, whose core is played by a thread that knows one token, another one from before its authority was
/// replaced, and one member.
struct Cluster {
    paths: Paths,
    address: String,
    /// Who wants to be admitted, as the core hears of it.
    asked: mpsc::UnboundedReceiver<String>,
    /// Lets the core answer `slow`.
    goes_on: std::sync::mpsc::Sender<()>,
    _root: tempfile::TempDir,
}

const SECRET: [u8; 16] = [9; 16];
const OLD_SECRET: [u8; 16] = [8; 16];

impl Cluster {
    async fn start() -> Self {
        let root = tempfile::tempdir().unwrap();
        let paths = paths(root.path());
        init(
            &paths,
            &InitPlan {
                config: config("n1"),
                configuration: String::new(),
            },
        )
        .unwrap();
        let (events, inbox) = std::sync::mpsc::channel();
        let clients = Arc::new(Clients::new(events));
        let core = clients.clone();
        let certificate = std::fs::read_to_string(paths.ca_certificate()).unwrap();
        let authority = fingerprint(&certificate).unwrap();
        let (hears, asked) = mpsc::unbounded_channel();
        let (goes_on, waits) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let mut tokens =
                BTreeSet::from([hash(&SECRET, &authority), hash(&OLD_SECRET, &[7; 32])]);
            while let Ok(event) = inbox.recv() {
                if let Event::Client {
                    id,
                    request: Request::State,
                } = event
                {
                    let mut state = ClusterState::default();
                    // Longer than a node's own settings take.
                    state.document.text = "property detection-time=90s\n".to_owned();
                    let (state, local) = (state.encode(), LocalView::default());
                    core.reply(id, Response::State { state, local });
                    continue;
                }
                let Event::Client {
                    id,
                    request: Request::Admit { node, token_hash },
                } = event
                else {
                    continue;
                };
                let _ = hears.send(node.name.0.clone());
                if node.name.0 == "slow" {
                    let _ = waits.recv();
                }
                let refuse = |reason: &str| Response::Refused {
                    reason: reason.into(),
                    help: "help".into(),
                    code: None,
                };
                let response = if node.name.0 == "n1" {
                    refuse("there is a node named n1 already")
                } else if !tokens.remove(&token_hash) {
                    refuse(SPENT)
                } else {
                    Response::Admitted(Identity {
                        cluster: "test".into(),
                        raft_id: RaftId(2),
                        ..Identity::default()
                    })
                };
                core.reply(id, response);
            }
        });
        let desk = JoinDesk {
            paths: paths.clone(),
            clients,
            detection_ms: 700,
            turned_away: Arc::default(),
        };
        let entrance = Entrance::new(desk, tokio::runtime::Handle::current());
        let tls = TlsConfigs::new(&TlsIdentity::load(&paths).unwrap()).unwrap();
        let (_, address) = common::hub("n1", tls, |hub| Door {
            entrance,
            paths: paths.clone(),
            hub,
        })
        .await;
        Self {
            paths,
            address,
            asked,
            goes_on,
            _root: root,
        }
    }

    fn plan(&self, name: &str) -> JoinPlan {
        let certificate = std::fs::read_to_string(self.paths.ca_certificate()).unwrap();
        let own = TlsIdentity::load(&self.paths).unwrap().certificate_pem;
        JoinPlan {
            token: Token {
                addresses: vec![self.address.clone()],
                authority: fingerprint(&certificate).unwrap(),
                expires_s: clock::wall_s() + 60,
                secret: SECRET,
                server: Token::server_of(&Facts::of_pem(&own).unwrap()),
            },
            name: name.into(),
            addresses: vec!["127.0.0.1:7998".into()],
            is_witness: false,
            is_remote: false,
        }
    }
}

/// What the test's cluster answers to a token that it does not have.
const SPENT: &str = "spent";

/// What went wrong at the token's only address.
fn problem_of(error: JoinError) -> Problem {
    match error {
        JoinError::Unreachable(mut attempts) => attempts.0.remove(0).1,
        other => panic!("{other}"),
    }
}

fn is_untouched(paths: &Paths) -> bool {
    !paths.node_config().exists() && !paths.store().exists()
}

#[tokio::test]
async fn a_token_lets_one_node_in_once() {
    let cluster = Cluster::start().await;
    let root = tempfile::tempdir().unwrap();
    let joined = paths(root.path());
    let config = join(&joined, &cluster.plan("n2")).await.unwrap().config;
    assert_eq!(
        (config.cluster.as_str(), config.timing.detection_ms),
        ("test", 60_000)
    );
    assert_eq!(NodeConfig::load(&joined).unwrap(), config);
    let identity = TlsIdentity::load(&joined).unwrap();
    TlsConfigs::new(&identity).unwrap();
    assert_eq!(Facts::of_pem(&identity.certificate_pem).unwrap().name, "n2");
    for secret in [
        joined.key(),
        joined.ca_key(),
        joined.identity(),
        joined.store(),
    ] {
        let mode = std::fs::metadata(&secret).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{}", secret.display());
    }
    // The same host does not join twice, another one not with the same token.
    assert!(matches!(
        join(&joined, &cluster.plan("n2")).await,
        Err(JoinError::Local(_))
    ));
    let other = tempfile::tempdir().unwrap();
    let refused = join(&paths(other.path()), &cluster.plan("n3"))
        .await
        .unwrap_err();
    assert!(
        matches!(&refused, JoinError::Refused { reason, .. } if reason == SPENT),
        "{refused}"
    );
    assert!(is_untouched(&paths(other.path())));
}

#[tokio::test]
async fn a_witness_does_not_get_the_authoritys_key() {
    let cluster = Cluster::start().await;
    let root = tempfile::tempdir().unwrap();
    let plan = JoinPlan {
        is_witness: true,
        is_remote: false,
        ..cluster.plan("w")
    };
    join(&paths(root.path()), &plan).await.unwrap();
    assert!(!paths(root.path()).ca_key().exists());
}

#[tokio::test]
async fn a_name_that_is_taken_is_refused_with_the_clusters_words() {
    let cluster = Cluster::start().await;
    let root = tempfile::tempdir().unwrap();
    let refused = join(&paths(root.path()), &cluster.plan("n1"))
        .await
        .unwrap_err();
    assert!(
        matches!(&refused, JoinError::Refused { help, .. } if help == "help"),
        "{refused}"
    );
    assert!(is_untouched(&paths(root.path())));
}

#[tokio::test]
async fn expired_token_wrong_cluster_nobody_there() {
    let cluster = Cluster::start().await;
    let root = tempfile::tempdir().unwrap();
    let here = paths(root.path());
    let mut plan = cluster.plan("n2");
    plan.token.expires_s = clock::wall_s() - 5;
    plan.token.secret = [1; 16];
    let error = join(&here, &plan).await.unwrap_err().to_string();
    assert!(
        error.contains("s ago") && error.contains("quorate token create"),
        "{error}"
    );

    let mut plan = cluster.plan("n2");
    plan.token.authority = [0; 32];
    let error = join(&here, &plan).await.unwrap_err();
    assert_eq!(problem_of(error), Problem::TokenOfOtherCluster);

    let mut plan = cluster.plan("n2");
    plan.token.addresses = vec!["127.0.0.1:1".into()];
    let error = join(&here, &plan).await.unwrap_err();
    assert!(matches!(problem_of(error), Problem::Other(_)));
    assert!(is_untouched(&here));
    // None of these spent the token.
    tokio::time::timeout(Duration::from_secs(20), join(&here, &cluster.plan("n2")))
        .await
        .unwrap()
        .unwrap();
}

#[tokio::test]
async fn a_host_that_cannot_write_does_not_spend_the_token() {
    let cluster = Cluster::start().await;
    let root = tempfile::tempdir().unwrap();
    let here = paths(root.path());
    // A file where the directory should be refuses root as well.
    std::fs::write(&here.state, "in the way").unwrap();
    let error = join(&here, &cluster.plan("n2"))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains(&here.state.display().to_string()), "{error}");
    std::fs::remove_file(&here.state).unwrap();
    join(&here, &cluster.plan("n2")).await.unwrap();
}

#[tokio::test]
async fn who_connects_and_says_nothing_keeps_no_newcomer_out() {
    let cluster = Cluster::start().await;
    let plan = cluster.plan("n2");
    let authority = plan.token.authority;
    let mut silent = Vec::new();
    for _ in 0..40 {
        let stream = connect(&cluster.address, authority).await;
        silent.push(stream.expect("connected"));
    }
    let root = tempfile::tempdir().unwrap();
    join(&paths(root.path()), &plan).await.unwrap();
}

/// Not even a word of TLS: all seats for strangers were taken, and nobody could join, or replace the authority.
#[tokio::test]
async fn nor_does_who_does_not_even_begin_a_handshake() {
    let cluster = Cluster::start().await;
    let mut silent = Vec::new();
    for _ in 0..40 {
        silent.push(tokio::net::TcpStream::connect(&cluster.address).await);
    }
    let root = tempfile::tempdir().unwrap();
    join(&paths(root.path()), &cluster.plan("n2"))
        .await
        .unwrap();
}

/// Each node's certificate is the authority's, a stolen witness's too. With the secret its thief would get the authority's key.
#[tokio::test]
async fn the_secret_goes_to_nobody_but_the_server_that_made_the_token() {
    let cluster = Cluster::start().await;
    let mut plan = cluster.plan("n2");
    plan.token.server[0] ^= 1;
    let root = tempfile::tempdir().unwrap();
    let refused = join(&paths(root.path()), &plan).await.unwrap_err();
    assert_eq!(problem_of(refused), Problem::TokenOfOtherNode);
}

/// Who found an old token would get the new authority's key: only the honest newcomer looks at the fingerprint in it.
#[tokio::test]
async fn a_token_from_before_the_authority_was_replaced_opens_nothing() {
    let cluster = Cluster::start().await;
    let mut plan = cluster.plan("n2");
    plan.token.secret = OLD_SECRET;
    let root = tempfile::tempdir().unwrap();
    let refused = join(&paths(root.path()), &plan).await.unwrap_err();
    assert!(
        matches!(&refused, JoinError::Refused { reason, .. } if reason == SPENT),
        "{refused}"
    );
}

/// It would be a member that nobody starts, and its token would be spent.
#[tokio::test]
async fn a_newcomer_that_gave_up_while_it_waited_is_not_let_in() {
    let mut cluster = Cluster::start().await;
    let slow = cluster.plan("slow");
    let root = tempfile::tempdir().unwrap();
    let first = paths(root.path());
    let first = tokio::spawn(async move { join(&first, &slow).await.map(drop) });
    assert_eq!(cluster.asked.recv().await.as_deref(), Some("slow"));

    let authority = cluster.plan("n2").token.authority;
    let stream = connect(&cluster.address, authority).await;
    let mut stream = stream.expect("connected");
    let asks = JoinRequest {
        version: 1,
        secret: SECRET.to_vec(),
        name: "n2".into(),
        addresses: vec!["127.0.0.1:7998".into()],
        request: request("n2").unwrap().1,
        is_witness: false,
        is_remote: false,
    };
    let bytes = minicbor::to_vec(&asks).unwrap();
    frame::write(&mut stream, &bytes).await.unwrap();
    stream.shutdown().await.unwrap();
    // The cluster lets go of it while the first one is still being served.
    let mut rest = Vec::new();
    let end = tokio::time::timeout(Duration::from_secs(20), stream.read_to_end(&mut rest));
    let _ = end.await.expect("it is let go");
    assert!(rest.is_empty());

    cluster.goes_on.send(()).unwrap();
    first.await.unwrap().unwrap();
    let root = tempfile::tempdir().unwrap();
    join(&paths(root.path()), &cluster.plan("n3"))
        .await
        .unwrap_err();
    assert_eq!(cluster.asked.recv().await.as_deref(), Some("n3"));
}

/// He would have a certificate of the old authority, which nobody trusts when he starts.
#[tokio::test]
async fn the_authority_is_not_replaced_while_somebody_is_let_in_by_it() {
    let mut cluster = Cluster::start().await;
    let slow = cluster.plan("slow");
    let root = tempfile::tempdir().unwrap();
    let joined = paths(root.path());
    let joins = joined.clone();
    let joins = tokio::spawn(async move { join(&joins, &slow).await.map(drop) });
    assert_eq!(cluster.asked.recv().await.as_deref(), Some("slow"));

    let own = Participant {
        name: "n1".into(),
        addresses: vec![cluster.address.clone()],
        is_witness: false,
        is_online: true,
        admitted_s: 0,
    };
    let of_cluster = cluster.paths.clone();
    let rotates = tokio::task::spawn_blocking(move || {
        rotate(
            &of_cluster,
            &Plan::default(),
            &mut || Ok(vec![own.clone()]),
            &mut |_| {},
        )
    });
    let stopped = rotates.await.unwrap().unwrap_err();
    assert!(
        matches!(&stopped, RotationError::Member { problem, .. } if problem.ends_with(&Objection::Joining.to_string())),
        "{stopped}"
    );

    cluster.goes_on.send(()).unwrap();
    joins.await.unwrap().unwrap();
    let newcomer = TlsIdentity::load(&joined).unwrap();
    let trusted = std::fs::read_to_string(cluster.paths.ca_certificate()).unwrap();
    assert!(split(&trusted).iter().any(|pem| newcomer.is_signed_by(pem)));
}
