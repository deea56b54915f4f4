//! The cluster's side of joining.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use quorate_core::api::admin::{Request, Response};
use quorate_core::api::reason::RefusalCode;
use quorate_core::api::start::Founder;
use quorate_core::base::ids::{NodeName, RaftId};
use quorate_core::state::ClusterState;
use quorate_core::state::document::milliseconds;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::AbortHandle;
use tokio_rustls::server::TlsStream;

use super::message::{self, JoinReply, JoinRequest};
use crate::clock;
use crate::config::{LINKS_MAX, check_name};
use crate::files::{self, Paths};
use crate::local::{Clients, frame};
use crate::log::Seldom;
use crate::pki::authority::{self, Authority};
use crate::pki::certificate::Facts;
use crate::pki::token;

const ASK_LIMIT: Duration = Duration::from_secs(10);
const CLUSTER_LIMIT: Duration = Duration::from_secs(25);
/// How long a newcomer waits for a quorum; where there is none after that, he is told so.
const QUORUM_LIMIT: Duration = Duration::from_secs(10);
const AGAIN: Duration = Duration::from_millis(200);

/// Newcomers that have not asked yet.
const SILENT_MAX: usize = 32;
/// Those that have, and wait for their turn. One more sees its connection close and tries again.
const WAITING_MAX: usize = 32;

/// Who lets newcomers in has it, one at a time; so has who changes the authority that they are let in by.
pub type Turn = Arc<tokio::sync::Mutex<()>>;

/// Where newcomers come. They are heard all at once, and let in one after the other: joins are rare, and each changes the membership.
/// Whoever connects and says nothing keeps nobody out: the longest silent one goes for the next.
pub struct Entrance {
    desk: Arc<JoinDesk>,
    work: Handle,
    silent: Mutex<VecDeque<AbortHandle>>,
    waiting: Arc<Semaphore>,
    turn: Turn,
}

impl Entrance {
    /// Opens it.
    #[must_use]
    pub fn new(desk: JoinDesk, work: Handle) -> Self {
        Self {
            desk: Arc::new(desk),
            work,
            silent: Mutex::new(VecDeque::new()),
            waiting: Arc::new(Semaphore::new(WAITING_MAX)),
            turn: Turn::default(),
        }
    }

    /// While somebody has it, nobody is let in.
    #[must_use]
    pub fn turn(&self) -> Turn {
        self.turn.clone()
    }

    /// Somebody comes.
    pub fn comes(&self, mut stream: TlsStream<TcpStream>) {
        let (desk, turn, work) = (self.desk.clone(), self.turn.clone(), self.work.clone());
        let waiting = self.waiting.clone();
        let heard = self.work.spawn(async move {
            if let Some(bytes) = desk.hear(&mut stream).await
                && let Ok(place) = waiting.try_acquire_owned()
            {
                work.spawn(async move {
                    tokio::select! {
                        biased;
                        // Who gives up meanwhile would never hear that he is in.
                        _ = stream.read_u8() => {}
                        _turn = turn.lock() => desk.answer(stream, bytes).await,
                    }
                    drop(place);
                });
            }
        });
        let mut silent = self.silent.lock().unwrap_or_else(PoisonError::into_inner);
        silent.retain(|one| !one.is_finished());
        if silent.len() >= SILENT_MAX
            && let Some(longest) = silent.pop_front()
        {
            longest.abort();
        }
        silent.push_back(heard.abort_handle());
    }
}

fn address_of(stream: &TlsStream<TcpStream>) -> String {
    let address = stream.get_ref().0.peer_addr();
    address.map_or_else(|_| "?".into(), |address| address.to_string())
}

/// Lets nodes in.
#[derive(Debug, Clone)]
pub struct JoinDesk {
    /// Where the authority's files are.
    pub paths: Paths,
    /// The way to the core.
    pub clients: Arc<Clients>,
    /// Told to the newcomer where the cluster's configuration has none.
    pub detection_ms: u64,
    /// Whoever is turned away is told of in the log now and then only: he may come as often as he likes.
    pub turned_away: Arc<Seldom>,
}

struct Refusal {
    reason: String,
    help: String,
}

impl Refusal {
    fn new(reason: impl Into<String>, help: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            help: help.into(),
        }
    }
}

impl JoinDesk {
    /// Hears what a newcomer asks; `None`: nothing.
    async fn hear(&self, stream: &mut TlsStream<TcpStream>) -> Option<Vec<u8>> {
        let asked = frame::read(stream, message::REQUEST_BYTES_MAX);
        let asked = tokio::time::timeout(ASK_LIMIT, asked).await;
        if let Ok(Ok(Some(bytes))) = asked {
            return Some(bytes);
        }
        if self.turned_away.is_due() {
            let from = address_of(stream);
            tracing::info!("A join connection from {from} sent no request.");
        }
        None
    }

    /// Answers one newcomer.
    async fn answer(&self, mut stream: TlsStream<TcpStream>, bytes: Vec<u8>) {
        let from = address_of(&stream);
        let verdict = match minicbor::decode::<JoinRequest>(&bytes) {
            Ok(request) if request.version == message::VERSION => {
                self.admit(&mut stream, &request).await
            }
            _ => Err(Refusal::new(
                "the joining node runs an incompatible version of Quorate",
                "install the same version of Quorate as on the cluster",
            )),
        };
        let reply = match verdict {
            Ok((name, reply)) => {
                tracing::info!("Node {name} joined from {from}.");
                reply
            }
            Err(Refusal { reason, help }) => {
                if self.turned_away.is_due() {
                    tracing::warn!("Rejected a join request from {from}: {reason}.");
                }
                JoinReply::Refused { reason, help }
            }
        };
        let bytes = minicbor::to_vec(&reply).expect("writing to memory cannot fail");
        let is_in = matches!(reply, JoinReply::Accepted { .. });
        if frame::write(&mut stream, &bytes).await.is_err() && is_in {
            tracing::warn!(
                "The joining node at {from} disconnected before it received the response."
            );
        }
        // Ends TLS properly, so that the newcomer has the whole answer.
        let _ = tokio::io::AsyncWriteExt::shutdown(&mut stream).await;
    }

    async fn admit(
        &self,
        stream: &mut TlsStream<TcpStream>,
        request: &JoinRequest,
    ) -> Result<(String, JoinReply), Refusal> {
        let name = &request.name;
        check_name("name", name)
            .map_err(|e| Refusal::new(e.to_string(), "choose a different name with `--name`"))?;
        let good = |a: &String| a.len() < 64 && a.parse::<std::net::SocketAddr>().is_ok();
        if request.addresses.is_empty()
            || request.addresses.len() > LINKS_MAX
            || !request.addresses.iter().all(good)
        {
            return Err(Refusal::new(
                "the joining node's addresses are invalid",
                "specify one or two addresses with `--address`",
            ));
        }
        let authority = self.authority()?;
        let certificate = authority
            .sign(&request.request, name, clock::wall_s())
            .map_err(|e| Refusal::new(e.to_string(), ""))?;
        let facts = Facts::of_pem(&certificate).map_err(|e| Refusal::new(e.to_string(), ""))?;
        let node = Founder {
            name: NodeName(name.clone()),
            raft_id: RaftId(0),
            addresses: request.addresses.clone(),
            fingerprint: data_encoding::HEXLOWER.encode(&facts.fingerprint),
            is_witness: request.is_witness,
            is_remote: request.is_remote,
        };
        // Under the present authority: what an earlier one's token opened is closed.
        let pinned = authority::fingerprint(authority.certificate_pem())
            .map_err(|e| Refusal::new(e.to_string(), ""))?;
        let token_hash = token::hash(&request.secret, &pinned);
        let admission = Request::Admit { node, token_hash };
        let identity = match self.ask(stream, admission).await? {
            Response::Admitted(identity) => identity,
            Response::Refused { reason, help, .. } => return Err(Refusal { reason, help }),
            other => {
                return Err(Refusal::new(
                    format!("unexpected response from the cluster: {other:?}"),
                    "",
                ));
            }
        };
        // What the cluster is configured for counts more than what this node was made with.
        let state = match self.ask(stream, Request::State).await {
            Ok(Response::State { state, .. }) => ClusterState::decode(&state).ok(),
            _ => None,
        };
        let state = state.as_ref();
        let detection_ms = state.and_then(|state| milliseconds(state.option("detection-time")?));
        let gap = state
            .filter(|_| !request.is_witness)
            .and_then(|state| quorate_core::state::devices::gap(state, &NodeName(name.clone())));
        if let Some(gap) = &gap {
            tracing::warn!("Node {name}: {gap}. Fix: {}.", gap.help());
        }
        let reply = JoinReply::Accepted {
            certificate,
            // Everything that is trusted: a rotation may be under way.
            authority: files::read(&self.paths.ca_certificate())
                .ok()
                .flatten()
                .unwrap_or_else(|| authority.certificate_pem().to_owned()),
            authority_key: (!request.is_witness && !request.is_remote)
                .then(|| authority.key_pem().to_owned()),
            identity,
            detection_ms: detection_ms.unwrap_or(self.detection_ms),
            fencing_gap: gap
                .filter(|_| {
                    state.is_some_and(|state| state.level > quorate_core::base::level::Level::FIRST)
                })
                .map(|gap| (gap.to_string(), gap.help())),
        };
        Ok((name.clone(), reply))
    }

    fn authority(&self) -> Result<Authority, Refusal> {
        let broken = |e: String| Refusal::new(e, "");
        let certificate = files::read(&self.paths.ca_certificate())
            .map_err(|e| broken(e.to_string()))?
            .ok_or_else(|| broken("this node has no CA certificate".into()))?;
        let key = files::read(&self.paths.ca_key())
            .map_err(|e| broken(e.to_string()))?
            .ok_or_else(|| {
                Refusal::new(
                    "this node is not a server, and cannot sign certificates",
                    "create the token on a server and use that server's address",
                )
            })?;
        Authority::load(&certificate, &key).map_err(|e| broken(e.to_string()))
    }

    /// Asks again while the cluster has no quorum for a moment: the node that joined a second ago has a vote already and
    /// may not have met the leader yet.
    async fn ask(
        &self,
        stream: &mut TlsStream<TcpStream>,
        request: Request,
    ) -> Result<Response, Refusal> {
        let begun = Instant::now();
        loop {
            let (id, mut responses) = self.clients.ask(request.clone());
            let left = CLUSTER_LIMIT.saturating_sub(begun.elapsed());
            let answer = tokio::time::timeout(left, responses.recv()).await;
            self.clients.gone(id);
            match answer.map(|answer| answer.map(Arc::unwrap_or_clone)) {
                Ok(Some(response))
                    if response.refusal().is_some_and(RefusalCode::is_transient)
                        && begun.elapsed() < QUORUM_LIMIT =>
                {
                    let gave_up = tokio::time::timeout(AGAIN, stream.read_u8()).await;
                    if gave_up.is_ok() {
                        return Err(Refusal::new(
                            "the joining node disconnected",
                            "retry with the same token",
                        ));
                    }
                }
                Ok(Some(response)) => return Ok(response),
                _ => {
                    return Err(Refusal::new(
                        "the request timed out: the cluster has no leader or no quorum",
                        "check `quorate status` on a cluster node, then retry with a new token",
                    ));
                }
            }
        }
    }
}
