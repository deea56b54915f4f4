//! The web server: a process of its own, and a client of the daemon like any other.

mod access;
mod api;
mod connections;
mod routes;
pub mod users;

use std::convert::Infallible;
use std::io::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use hyper::body::Bytes;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use serde_json::json;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use connections::{Connections, HasSpoken};

/// The answer to a connection beyond the limit, where there is no TLS.
const BUSY: &[u8] = b"HTTP/1.1 503 Service Unavailable\r\nConnection: close\r\nContent-Length: 21\r\nRetry-After: 1\r\n\r\ntoo many connections\n";
/// Threads for planning and for waiting on the daemon.
const WORKERS_MAX: usize = 8;
/// For a handshake, and for each part of a request.
const PATIENCE: Duration = Duration::from_secs(20);
const IDLE_POLL: Duration = Duration::from_millis(100);

struct Server {
    context: Context,
    /// With TLS there is a login. Without it, the kernel says who connects.
    logins: Option<access::Logins>,
    /// The latest server-sent event; none while nobody watches.
    events: watch::Sender<Option<Bytes>>,
}

/// Serves until the process is stopped. `tls` names the certificate and its key.
pub fn serve(
    context: &Context,
    address: SocketAddr,
    tls: Option<(PathBuf, PathBuf)>,
    users: PathBuf,
) -> Result {
    let usage =
        |reason: String, help| Err(Error::new(ErrorCode::Usage, reason, help).exit(Exit::Usage));
    if tls.is_none() && !address.ip().is_loopback() {
        let help = "pass --certificate and --key, or keep the default and use `ssh -L 5408:localhost:5408 NODE`";
        return usage(format!("listening on {} requires TLS", address.ip()), help);
    }
    if tls.is_some() && users::read(&users)?.is_empty() {
        return usage(
            format!("nobody could log in: {} has no users", users.display()),
            "add one with `quorate web add-user NAME --role ROLE`",
        );
    }
    let acceptor = tls
        .map(|(certificate, key)| acceptor(&certificate, &key))
        .transpose()?;
    let server = Arc::new(Server {
        context: context.clone(),
        logins: acceptor.is_some().then(|| access::Logins::new(users)),
        events: watch::Sender::new(None),
    });
    let follower = Arc::clone(&server);
    std::thread::spawn(move || publish(&follower));
    let runtime = tokio::runtime::Builder::new_current_thread()
        .max_blocking_threads(WORKERS_MAX)
        .enable_all()
        .build();
    let served = runtime.and_then(|runtime| runtime.block_on(accept(address, acceptor, server)));
    served.map_err(|error| {
        Error::new(
            ErrorCode::CannotListen,
            format!("cannot listen on {address}: {error}"),
            "choose another address or port with --listen",
        )
    })
}

fn acceptor(certificate: &Path, key: &Path) -> Result<TlsAcceptor> {
    let invalid = |path: &Path, error: &dyn std::fmt::Display| {
        Error::new(
            ErrorCode::InvalidFile,
            format!("cannot use {}: {error}", path.display()),
            "give a certificate and its unencrypted key in PEM format",
        )
    };
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
    let chain = chain.map_err(|error| invalid(certificate, &error))?;
    let key = PrivateKeyDer::from_pem_file(key).map_err(|error| invalid(key, &error))?;
    let config = quorate_credentials::tls::server()
        .with_no_client_auth()
        .with_single_cert(chain, key);
    Ok(Arc::new(config.map_err(|error| invalid(certificate, &error))?).into())
}

/// Follows the daemon while a page is open.
fn publish(server: &Server) {
    loop {
        while server.events.is_closed() {
            std::thread::sleep(IDLE_POLL);
        }
        crate::follow(&server.context, |update| {
            let data = match update {
                Ok(overview) => json!({ "overview": overview }),
                Err(error) => json!({"error": {"reason": error.reason, "help": error.help}}),
            };
            server
                .events
                .send(Some(format!("data: {data}\n\n").into()))
                .is_ok()
        });
        server.events.send_replace(None);
    }
}

async fn accept(
    address: SocketAddr,
    acceptor: Option<TlsAcceptor>,
    server: Arc<Server>,
) -> std::io::Result<Exit> {
    let listener = TcpListener::bind(address).await?;
    let url = format!(
        "http{}://{}/",
        if acceptor.is_some() { "s" } else { "" },
        listener.local_addr()?
    );
    match server.context.json {
        true => println!("{}", json!({ "url": url })),
        false => println!("Serving {url}"),
    }
    let mut connections = Connections::default();
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            tokio::time::sleep(IDLE_POLL).await;
            continue;
        };
        if !connections.make_room() {
            if acceptor.is_none() {
                let _ = stream.into_std().and_then(|mut stream| stream.write(BUSY));
            }
            continue;
        }
        let has_spoken = HasSpoken::default();
        let served = connection(
            stream,
            acceptor.clone(),
            Arc::clone(&server),
            Arc::clone(&has_spoken),
        );
        connections.add(tokio::spawn(served).abort_handle(), has_spoken);
    }
}

async fn connection(
    stream: TcpStream,
    acceptor: Option<TlsAcceptor>,
    server: Arc<Server>,
    has_spoken: HasSpoken,
) -> Option<()> {
    let _ = stream.set_nodelay(true);
    let Some(acceptor) = acceptor else {
        let ends = (stream.peer_addr().ok()?, stream.local_addr().ok()?);
        return converse(Box::new(stream), Some(ends), server, has_spoken).await;
    };
    let stream = timeout(PATIENCE, acceptor.accept(stream))
        .await
        .ok()?
        .ok()?;
    converse(Box::new(stream), None, server, has_spoken).await
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// `loopback` has the peer's address and our own, for a connection without TLS.
async fn converse(
    stream: Box<dyn Stream>,
    loopback: Option<(SocketAddr, SocketAddr)>,
    server: Arc<Server>,
    has_spoken: HasSpoken,
) -> Option<()> {
    // Finding the user reads the kernel's whole table of sockets, which an idle connection must not cause.
    let local =
        LazyLock::new(|| loopback.and_then(|(peer, own)| access::local_operator(peer, own)));
    let service = service_fn(|request| {
        has_spoken.store(true, Ordering::Relaxed);
        let (server, local) = (Arc::clone(&server), (*local).clone());
        // A task of its own, so that a client that hangs up cannot cut the delay after a wrong password short.
        let answer = tokio::spawn(routes::respond(server, local, request));
        async { Ok::<_, Infallible>(answer.await.unwrap_or_else(|_| routes::internal_error())) }
    });
    let mut builder = http1::Builder::new();
    builder
        .timer(TokioTimer::new())
        .header_read_timeout(PATIENCE);
    builder
        .serve_connection(TokioIo::new(stream), service)
        .await
        .ok()
}
