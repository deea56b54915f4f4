//! A new connection, with a full TLS handshake if the target has CAs.

use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use crate::settings::Target;
use crate::{Failure, Result};

pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

/// The CAs as PEM. They are read for each connection, because `quorate up` can replace them.
pub fn trusted(target: &Target) -> Result<Option<Vec<u8>>> {
    let read = |path: &std::path::PathBuf| {
        std::fs::read(path)
            .map_err(|error| Failure::Rejected(format!("cannot read {}: {error}", path.display())))
    };
    target.trusted.as_ref().map(read).transpose()
}

pub async fn connect(target: &Target) -> Result<Box<dyn Stream>> {
    let stream = TcpStream::connect(target.address).await?;
    stream.set_nodelay(true)?;
    let Some(pem) = trusted(target)? else {
        return Ok(Box::new(stream));
    };
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).flatten());
    let config = quorate_credentials::tls::client()
        .with_root_certificates(roots)
        .with_no_client_auth();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    Ok(Box::new(
        connector
            .connect(target.address.ip().into(), stream)
            .await?,
    ))
}
