//! TLS for links and for joining: TLS 1.3 only, both sides show a certificate of the cluster's own authority.

use std::sync::Arc;
use std::time::Duration;

use quorate_credentials::tls::provider;
use rustls::client::{Resumption, WebPkiServerVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::{ClientConfig, RootCertStore, ServerConfig};
use tokio::sync::watch;

use super::issuer::Telling;
use crate::files::{self, FileError, Paths};
use crate::pki::authority::{PkiError, SERVER_NAME};
use crate::pki::certificate::Facts;

/// Application protocol of links.
pub const LINK_PROTOCOL: &[u8] = b"quorate/1";
/// Application protocol of joining.
pub const JOIN_PROTOCOL: &[u8] = b"quorate-join/1";

/// Application protocol of operators on other machines.
pub const CLIENT_PROTOCOL: &[u8] = b"quorate-client/1";
/// Application protocol of a rotation of the authority.
pub const AUTHORITY_PROTOCOL: &[u8] = b"quorate-authority/1";

/// Why the certificates of this node cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// One is not there.
    #[error(
        "{0} is missing, so this node cannot authenticate. Restore it from a backup of the state \
         directory. Or run `quorate remove` for this node on another node, wipe the directory, \
         and join with a new token"
    )]
    Missing(String),
    /// Reading.
    #[error(transparent)]
    File(#[from] FileError),
    /// Parsing.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// They do not fit together.
    #[error("the certificates and keys in the state directory do not match: {0}")]
    Unfit(String),
    /// Another node's.
    #[error(
        "the certificate in the state directory belongs to `{found}`, but node.toml names this \
         node `{wanted}`. If this host is `{found}`, correct node.toml. If its disk was cloned \
         from `{found}`, run `quorate remove {wanted}` on another node, run `quorate leave \
         --wipe` here, and join again"
    )]
    OtherName {
        /// In the certificate.
        found: String,
        /// In the settings.
        wanted: String,
    },
}

/// What a node shows and trusts.
#[derive(Clone)]
pub struct Identity {
    /// The authority's certificate.
    pub authority_pem: String,
    /// This node's certificate.
    pub certificate_pem: String,
    /// The certificate on disk, where that one is made for the present session only: others know this node by it.
    pub lasting_pem: Option<String>,
    /// Its key.
    pub key_pem: String,
}

impl std::fmt::Debug for Identity {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Identity").finish_non_exhaustive()
    }
}

impl Identity {
    /// From the state directory.
    pub fn load(paths: &Paths) -> Result<Self, TlsError> {
        let need = |path: std::path::PathBuf| {
            files::read(&path)?.ok_or_else(|| TlsError::Missing(path.display().to_string()))
        };
        Ok(Self {
            authority_pem: need(paths.ca_certificate())?,
            certificate_pem: need(paths.certificate())?,
            lasting_pem: None,
            key_pem: need(paths.key())?,
        })
    }

    /// Whether the own certificate is of that authority.
    #[must_use]
    pub fn is_signed_by(&self, authority_pem: &str) -> bool {
        CertificateDer::from_pem_slice(self.certificate_pem.as_bytes())
            .is_ok_and(|own| has_signed(authority_pem, &own))
    }

    /// What the own certificate says.
    pub fn facts(&self) -> Result<Facts, PkiError> {
        Facts::of_pem(&self.certificate_pem)
    }
}

/// The configurations of one identity.
#[derive(Debug)]
pub struct TlsConfigs {
    /// Dialing a peer.
    pub dial: Arc<ClientConfig>,
    /// Accepting a peer.
    pub accept: Arc<ServerConfig>,
    /// Accepting a node that has no certificate yet.
    pub join: Arc<ServerConfig>,
    /// Accepting an operator.
    pub client: Arc<ServerConfig>,
    /// Accepting a member that rotates the authority.
    pub authority: Arc<ServerConfig>,
    /// What the own certificate says.
    pub own: Facts,
    verifier: Arc<dyn ClientCertVerifier>,
}

/// Whether that certificate, DER, is of that authority.
pub(crate) fn has_signed(authority_pem: &str, certificate: &[u8]) -> bool {
    let check = || {
        let authority = authority_of(authority_pem).ok()?;
        let (_, authority) = x509_parser::parse_x509_certificate(&authority).ok()?;
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
        certificate
            .verify_signature(Some(authority.public_key()))
            .ok()
    };
    check().is_some()
}

fn authority_of(pem: &str) -> Result<CertificateDer<'static>, TlsError> {
    CertificateDer::from_pem_slice(pem.as_bytes())
        .map_err(|e| PkiError::damaged("the CA certificate (ca.pem)", e).into())
}

fn key_of(pem: &str) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(pem.as_bytes())
        .map_err(|e| PkiError::damaged("this node's key (node.key)", e).into())
}

impl TlsConfigs {
    /// Builds them.
    pub fn new(identity: &Identity) -> Result<Self, TlsError> {
        let own = identity.facts()?;
        let authority = authority_of(&identity.authority_pem)?;
        let certificate = |pem: &String| {
            CertificateDer::from_pem_slice(pem.as_bytes())
                .map_err(|e| PkiError::damaged("this node's certificate (node.pem)", e))
        };
        let mut chain = vec![certificate(&identity.certificate_pem)?, authority.clone()];
        if let Some(lasting) = &identity.lasting_pem {
            chain.push(certificate(lasting)?);
        }
        let mut roots = RootCertStore::empty();
        let mut latest = Facts::of_der(&authority)?;
        // More than one while the authority is being rotated; the first signs.
        for trusted in CertificateDer::pem_slice_iter(identity.authority_pem.as_bytes()) {
            let trusted =
                trusted.map_err(|e| PkiError::damaged("the CA certificate (ca.pem)", e))?;
            let facts = Facts::of_der(&trusted)?;
            if facts.made_s > latest.made_s {
                latest = facts;
            }
            roots
                .add(trusted)
                .map_err(|e| TlsError::Unfit(e.to_string()))?;
        }
        let roots = Arc::new(roots);
        let unfit = |e: rustls::Error| TlsError::Unfit(e.to_string());

        let trusting = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider())
            .build()
            .map_err(|e| TlsError::Unfit(e.to_string()))?;
        let mut dial = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .map_err(unfit)?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(Telling {
                inner: trusting,
                latest,
            }))
            .with_client_auth_cert(chain.clone(), key_of(&identity.key_pem)?)
            .map_err(unfit)?;
        dial.alpn_protocols = vec![LINK_PROTOCOL.to_vec()];
        // Every connection proves itself anew, so that an expired certificate cannot come in by resumption.
        dial.resumption = Resumption::disabled();

        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider())
            .build()
            .map_err(|e| TlsError::Unfit(e.to_string()))?;
        let server = || {
            ServerConfig::builder_with_provider(provider())
                .with_protocol_versions(&[&rustls::version::TLS13])
                .map_err(unfit)
        };
        let mutual = |protocol: &[u8]| -> Result<ServerConfig, TlsError> {
            let mut config = server()?
                .with_client_cert_verifier(verifier.clone())
                .with_single_cert(chain.clone(), key_of(&identity.key_pem)?)
                .map_err(unfit)?;
            config.alpn_protocols = vec![protocol.to_vec()];
            config.send_tls13_tickets = 0;
            Ok(config)
        };
        let accept = mutual(LINK_PROTOCOL)?;
        let client = mutual(CLIENT_PROTOCOL)?;
        let rotation = mutual(AUTHORITY_PROTOCOL)?;
        let mut join = server()?
            .with_no_client_auth()
            .with_single_cert(chain.clone(), key_of(&identity.key_pem)?)
            .map_err(unfit)?;
        join.alpn_protocols = vec![JOIN_PROTOCOL.to_vec()];
        join.send_tls13_tickets = 0;
        Ok(Self {
            dial: Arc::new(dial),
            accept: Arc::new(accept),
            join: Arc::new(join),
            client: Arc::new(client),
            authority: Arc::new(rotation),
            own,
            verifier,
        })
    }

    /// Whether who shows this certificate would be let in at that time: it is valid, and of an authority that is trusted. A
    /// connection that stands was judged when it was made.
    #[must_use]
    pub fn admits(&self, shown: &CertificateDer<'_>, now_s: i64) -> bool {
        let now = Duration::from_secs(u64::try_from(now_s).unwrap_or(0));
        let now = UnixTime::since_unix_epoch(now);
        self.verifier.verify_client_cert(shown, &[], now).is_ok()
    }
}

/// The configurations in use; a renewed certificate replaces them for new connections.
#[derive(Debug)]
pub struct TlsHolder(watch::Sender<Arc<TlsConfigs>>);

impl TlsHolder {
    /// With the first ones.
    #[must_use]
    pub fn new(configs: TlsConfigs) -> Self {
        Self(watch::Sender::new(Arc::new(configs)))
    }

    /// Those to use now.
    #[must_use]
    pub fn get(&self) -> Arc<TlsConfigs> {
        self.0.borrow().clone()
    }

    /// Others from now on.
    pub fn replace(&self, configs: TlsConfigs) {
        self.0.send_replace(Arc::new(configs));
    }

    /// Waits until those in use are such.
    pub(super) async fn until(&self, are_such: impl Fn(&TlsConfigs) -> bool) {
        // The sender is here.
        let _ = self.0.subscribe().wait_for(|now| are_such(now)).await;
    }
}

/// The name to verify a server's certificate against.
#[must_use]
pub fn server_name() -> ServerName<'static> {
    ServerName::try_from(SERVER_NAME).expect("it is a DNS name")
}

/// A failed handshake in an operator's words.
#[must_use]
pub fn explain(error: &std::io::Error) -> String {
    super::Problem::from(error).to_string()
}
