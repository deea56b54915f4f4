//! Tells a peer of another cluster from one of this cluster that was away, or was not, while the authority was replaced.

use std::cmp::Ordering;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, DigitallySignedStruct, Error, OtherError, SignatureScheme};

use crate::pki::certificate::Facts;

/// A peer shows a certificate of an authority that this node does not trust, though it has this cluster's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Replaced {
    /// Made after all that are trusted here.
    #[error(
        "the remote certificate is from a newer CA of this cluster; the CA was rotated while this node was offline"
    )]
    Later,
    /// Made before.
    #[error(
        "the remote certificate is from an older CA of this cluster; the CA was rotated while \
         that node was offline, so join it again with a new token"
    )]
    Earlier,
}

/// Lets in whom `inner` lets in, and nobody else; says more of those whom it does not.
#[derive(Debug)]
pub(super) struct Telling {
    pub(super) inner: Arc<WebPkiServerVerifier>,
    /// The latest authority that is trusted here.
    pub(super) latest: Facts,
}

impl Telling {
    /// What a refused peer says of its authority is not proven: it makes a sentence, and opens nothing.
    fn replaced(&self, shown: &[CertificateDer<'_>]) -> Option<Replaced> {
        let theirs = shown
            .iter()
            .filter_map(|der| Facts::of_der(der).ok())
            .find(|facts| facts.name == self.latest.name)?;
        match theirs.made_s.cmp(&self.latest.made_s) {
            Ordering::Greater => Some(Replaced::Later),
            Ordering::Less => Some(Replaced::Earlier),
            // A rotation makes its authority at least a second later.
            Ordering::Equal => None,
        }
    }
}

impl ServerCertVerifier for Telling {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verdict = self.inner.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        );
        verdict.map_err(|error| match &error {
            Error::InvalidCertificate(
                CertificateError::UnknownIssuer | CertificateError::BadSignature,
            ) => match self.replaced(intermediates) {
                Some(why) => CertificateError::Other(OtherError(Arc::new(why))).into(),
                None => error,
            },
            _ => error,
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.inner.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.inner.supported_verify_schemes()
    }
}
