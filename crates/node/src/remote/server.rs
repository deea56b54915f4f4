//! Serves one remote operator, request after request.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_core::api::admin::{Request, Response};
use quorate_core::api::reason::Refusal;
use quorate_core::state::ClusterState;
use rustls::pki_types::CertificateDer;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::role::Operator;
use crate::clock;
use crate::link::Hub;
use crate::local::{Clients, frame};

/// A connection without a request for so long is closed.
const IDLE_LIMIT: Duration = Duration::from_secs(600);
/// A response that cannot be written in this time ends the connection.
const WRITE_LIMIT: Duration = Duration::from_secs(30);
/// A revocation takes effect after this long at most.
const TRUST: Duration = Duration::from_secs(5);

/// Until the operator goes away, or his certificate would not let him in any more.
pub async fn serve(
    mut stream: TlsStream<TcpStream>,
    operator: Operator,
    clients: Arc<Clients>,
    hub: Arc<Hub>,
) {
    let from = stream
        .get_ref()
        .0
        .peer_addr()
        .map_or_else(|_| "?".to_owned(), |a| a.to_string());
    tracing::info!(
        "Remote client {} ({}) connected from {from}.",
        operator.name,
        operator.role.as_str()
    );
    // Who went away is no event worth a message.
    let _ = converse(&mut stream, &operator, &clients, &hub).await;
    let _ = stream.shutdown().await;
}

async fn converse(
    stream: &mut TlsStream<TcpStream>,
    operator: &Operator,
    clients: &Clients,
    hub: &Hub,
) -> std::io::Result<()> {
    let mut rights = Rights::of(stream, operator, clients, hub);
    loop {
        let kept_max = operator.role.request_bytes_max();
        let asked = frame::read_keeping(stream, kept_max, frame::REQUEST_BYTES_MAX);
        let asked = tokio::time::timeout(IDLE_LIMIT, asked).await;
        let Ok(Some((bytes, length))) = asked.map_err(|_| std::io::ErrorKind::TimedOut)? else {
            return Ok(());
        };
        // Whatever it is: nonsense, sent now and then, would keep his seat for ever.
        if let Some(refusal) = rights.ended().await {
            return respond(stream, refusal.into()).await;
        }
        if length > kept_max {
            let reason = format!(
                "a request of {length} bytes is too large for the role `{}`",
                operator.role.as_str()
            );
            let help = "configuration changes require the role `configure`";
            respond(stream, refused(&reason, help)).await?;
            continue;
        }
        let Ok(request) = Request::decode(&bytes) else {
            let (reason, help) = (
                "the daemon cannot decode the request",
                "use the same version of Quorate as the cluster",
            );
            respond(stream, refused(reason, help)).await?;
            continue;
        };
        let request = match operator.authorize(request) {
            Ok(request) => request,
            Err((reason, help)) => {
                tracing::warn!("Rejected a remote client request: {reason}.");
                respond(stream, refused(&reason, &help)).await?;
                continue;
            }
        };
        carry_out(stream, request, &mut rights).await?;
    }
}

/// One request and its responses.
async fn carry_out(
    stream: &mut TlsStream<TcpStream>,
    request: Request,
    rights: &mut Rights<'_>,
) -> std::io::Result<()> {
    let (operator, clients) = (rights.operator, rights.clients);
    let is_watch = matches!(request, Request::Watch);
    let (id, mut responses) = clients.ask(request);
    let end = loop {
        let Some(response) = responses.recv_for(stream).await else {
            break Err(std::io::ErrorKind::ConnectionAborted.into());
        };
        // A watch lasts: what ends the operator's rights meanwhile ends it before he is told more.
        if is_watch {
            rights.looked_up = None;
            if let Some(refusal) = rights.ended().await {
                respond(stream, refusal.into()).await.ok();
                break Err(std::io::ErrorKind::PermissionDenied.into());
            }
        }
        let is_refusal = matches!(*response, Response::Refused { .. });
        let response = operator.seen(Arc::unwrap_or_clone(response));
        let told = respond(stream, response).await;
        if told.is_err() || !is_watch || is_refusal {
            break told;
        }
    };
    clients.gone(id);
    end
}

fn refused(reason: &str, help: &str) -> Response {
    Response::Refused {
        reason: reason.to_owned(),
        help: help.to_owned(),
        code: None,
    }
}

/// What an operator's connection stands on. It was judged when the connection was made, and may end before that does.
struct Rights<'a> {
    operator: &'a Operator,
    clients: &'a Clients,
    hub: &'a Hub,
    shown: Option<CertificateDer<'static>>,
    /// When the name was looked up among those whose rights were revoked.
    looked_up: Option<Instant>,
}

impl<'a> Rights<'a> {
    fn of(
        stream: &TlsStream<TcpStream>,
        operator: &'a Operator,
        clients: &'a Clients,
        hub: &'a Hub,
    ) -> Self {
        let shown = stream.get_ref().1.peer_certificates();
        Self {
            operator,
            clients,
            hub,
            shown: shown.and_then(<[_]>::first).cloned(),
            looked_up: None,
        }
    }

    /// Why they have ended, and what to do, if they have.
    async fn ended(&mut self) -> Option<Refusal> {
        let name = &self.operator.name;
        let configs = self.hub.tls().get();
        let now_s = clock::wall_s();
        let shown = self.shown.as_ref();
        if !shown.is_some_and(|shown| configs.admits(shown, now_s)) {
            return Some(Refusal::OperatorExpired {
                operator: name.clone(),
            });
        }
        #[allow(
            clippy::disallowed_methods,
            reason = "how long ago the name was looked up"
        )]
        let now = Instant::now();
        if self
            .looked_up
            .is_none_or(|at| now.duration_since(at) > TRUST)
        {
            if is_out(self.clients, name).await {
                return Some(Refusal::OperatorRevoked {
                    operator: name.clone(),
                });
            }
            self.looked_up = Some(now);
        }
        None
    }
}

/// Whether the client's rights were revoked. Where that cannot be found out, it is.
async fn is_out(clients: &Clients, name: &str) -> bool {
    let (id, mut responses) = clients.ask(Request::State);
    let response = tokio::time::timeout(WRITE_LIMIT, responses.recv()).await;
    clients.gone(id);
    match response {
        Ok(Some(response)) => match &*response {
            Response::State { state, .. } => {
                ClusterState::decode(state).map_or(true, |state| state.revoked.contains(name))
            }
            _ => true,
        },
        _ => true,
    }
}

async fn respond(stream: &mut TlsStream<TcpStream>, response: Response) -> std::io::Result<()> {
    tokio::time::timeout(WRITE_LIMIT, frame::write(stream, &response.encode()))
        .await
        .map_err(|_| std::io::Error::from(std::io::ErrorKind::TimedOut))?
}
