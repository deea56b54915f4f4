//! TLS for the clients that insist on it, as MariaDB's do from version 11.4. They accept any certificate from a socket or the loopback.

use std::io;
use std::sync::Arc;

use rustls::pki_types::PrivatePkcs8KeyDer;
use tokio_rustls::TlsAcceptor;

use crate::wire::Wire;

/// With a self-signed certificate, whose key stays in memory.
pub fn acceptor() -> io::Result<TlsAcceptor> {
    let made =
        rcgen::generate_simple_self_signed(["localhost".to_owned()]).map_err(io::Error::other)?;
    let key = PrivatePkcs8KeyDer::from(made.signing_key.serialize_der());
    let mut config = quorate_credentials::tls::server()
        .with_no_client_auth()
        .with_single_cert(vec![made.cert.der().clone()], key.into())
        .map_err(io::Error::other)?;
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config).into())
}

/// A client begins the handshake right after its request, so a part of it may have been received already.
pub async fn accept(acceptor: &TlsAcceptor, client: Wire) -> io::Result<Wire> {
    let (stream, received) = client.into_parts();
    let mut fed = Ok(());
    let handshake = acceptor.accept_with(stream, |connection| fed = feed(connection, &received));
    fed?;
    Ok(Wire::new(handshake.await?))
}

fn feed(connection: &mut rustls::ServerConnection, mut received: &[u8]) -> io::Result<()> {
    while !received.is_empty() && connection.read_tls(&mut received)? > 0 {
        connection.process_new_packets().map_err(io::Error::other)?;
    }
    Ok(())
}
