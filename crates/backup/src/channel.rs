//! Connections between hosts that share a secret.
//!
//! Both sides derive one key pair from the secret, and trust only that key. Every message is a frame: four bytes of length, then JSON or data.

use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use rustix::net::sockopt;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer};
use rustls::{ClientConfig, ClientConnection, ServerConfig, ServerConnection, StreamOwned};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Error, Result, log};

/// What precedes the seed of an Ed25519 key in PKCS #8 (RFC 8410).
const KEY_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const CONNECTIONS_MAX: usize = 64;
/// Enough for the listing of a million files.
const FRAME_BYTES_MAX: usize = 128 << 20;
const CONNECT_LIMIT: Duration = Duration::from_secs(3);
const REQUEST_LIMIT: Duration = Duration::from_secs(30);

/// A connection that this host has opened.
pub type Outgoing = StreamOwned<ClientConnection, TcpStream>;
/// A connection that it has accepted.
pub type Incoming = StreamOwned<ServerConnection, TcpStream>;

/// The credentials of both sides.
#[derive(Clone)]
pub struct Channel {
    name: &'static str,
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Channel {
    /// `name` goes into the certificate. It names the protocol and its version.
    pub fn new(name: &'static str, secret: &[u8]) -> Result<Self> {
        let seed = [name.as_bytes(), secret.trim_ascii()].concat();
        let seed = ring::digest::digest(&ring::digest::SHA256, &seed);
        let key = PrivatePkcs8KeyDer::from([KEY_PREFIX, seed.as_ref()].concat());
        let build = || -> std::result::Result<_, Box<dyn std::error::Error>> {
            let pair = rcgen::KeyPair::from_pkcs8_der_and_sign_algo(&key, &rcgen::PKCS_ED25519)?;
            let parameters = rcgen::CertificateParams::new([name.to_owned()])?;
            let certificate: CertificateDer<'static> = parameters.self_signed(&pair)?.into();
            let mut roots = rustls::RootCertStore::empty();
            roots.add(certificate.clone())?;
            let roots = Arc::new(roots);
            let provider = quorate_credentials::tls::provider();
            let versions = [&rustls::version::TLS13];
            let verifier = rustls::server::WebPkiClientVerifier::builder_with_provider;
            let client = ClientConfig::builder_with_provider(provider.clone())
                .with_protocol_versions(&versions)?
                .with_root_certificates(roots.clone())
                .with_client_auth_cert(vec![certificate.clone()], key.clone_key().into())?;
            let server = ServerConfig::builder_with_provider(provider.clone())
                .with_protocol_versions(&versions)?
                .with_client_cert_verifier(verifier(roots, provider).build()?)
                .with_single_cert(vec![certificate], key.clone_key().into())?;
            Ok(Self {
                name,
                client: Arc::new(client),
                server: Arc::new(server),
            })
        };
        build().map_err(|error| Error::failed(format!("cannot set up TLS: {error}")))
    }

    /// Connects. The handshake is part of the first message.
    pub fn connect(&self, address: SocketAddr, limit: Duration) -> io::Result<Outgoing> {
        let socket = TcpStream::connect_timeout(&address, CONNECT_LIMIT)?;
        set_limit(&socket, limit)?;
        let name = self.name.try_into().map_err(io::Error::other)?;
        let tls = ClientConnection::new(self.client.clone(), name).map_err(io::Error::other)?;
        Ok(StreamOwned::new(tls, socket))
    }

    /// Gives each connection to `attend`, in a thread of its own.
    pub fn serve(
        &self,
        listener: &TcpListener,
        attend: &(dyn Fn(&mut Incoming) -> io::Result<()> + Sync),
    ) -> ! {
        let connections = Arc::new(());
        std::thread::scope(|scope| {
            loop {
                let Ok((socket, peer)) = listener.accept() else {
                    std::thread::sleep(Duration::from_millis(100));
                    continue;
                };
                if Arc::strong_count(&connections) > CONNECTIONS_MAX {
                    continue;
                }
                let counted = connections.clone();
                let _ = std::thread::Builder::new().spawn_scoped(scope, move || {
                    if let Err(error) = self
                        .accept(socket)
                        .and_then(|mut stream| attend(&mut stream))
                    {
                        log(format!("The request from {peer} failed: {error}."));
                    }
                    drop(counted);
                });
            }
        })
    }

    fn accept(&self, socket: TcpStream) -> io::Result<Incoming> {
        set_limit(&socket, REQUEST_LIMIT)?;
        // It frees the connection of a host that has lost power.
        sockopt::set_socket_keepalive(&socket, true)?;
        sockopt::set_tcp_keepidle(&socket, REQUEST_LIMIT)?;
        let connection = ServerConnection::new(self.server.clone()).map_err(io::Error::other)?;
        Ok(StreamOwned::new(connection, socket))
    }
}

/// Why a connection has failed, for people.
pub fn cause(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::WouldBlock => "timed out".to_owned(),
        io::ErrorKind::UnexpectedEof => "the connection was closed".to_owned(),
        _ => error.to_string(),
    }
}

/// Sends one frame.
pub fn send(stream: &mut impl Write, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), bytes].concat())?;
    stream.flush()
}

/// Receives one frame.
pub fn receive(stream: &mut impl Read, frame: &mut Vec<u8>) -> io::Result<()> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > FRAME_BYTES_MAX {
        return Err(io::Error::other("a message is too large"));
    }
    if frame.len() < length {
        *frame = vec![0; length];
    }
    frame.truncate(length);
    stream.read_exact(frame)
}

/// Sends a value as a frame.
pub fn send_json(stream: &mut impl Write, value: &impl Serialize) -> io::Result<()> {
    send(stream, &serde_json::to_vec(value)?)
}

/// Receives a frame with a value.
pub fn receive_json<T: DeserializeOwned>(stream: &mut impl Read) -> io::Result<T> {
    let mut frame = Vec::new();
    receive(stream, &mut frame)?;
    Ok(serde_json::from_slice(&frame)?)
}

/// Sets how long a read or a write may wait.
pub fn set_limit(socket: &TcpStream, limit: Duration) -> io::Result<()> {
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(limit))?;
    socket.set_write_timeout(Some(limit))
}
