//! Why a connection between two hosts failed or ended.

use std::io;

use quorate_core::api::event::Link;
use quorate_core::base::level::Level;
use rustls::{AlertDescription, CertificateError};

use super::issuer::Replaced;

/// The cause, for the log and for error messages.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the text shows what each one is")]
pub enum Problem {
    #[error("the connection timed out")]
    TimedOut,
    #[error("the handshake timed out")]
    HandshakeTimedOut,
    #[error("closed by the remote node")]
    Closed,
    #[error("too many unauthenticated connections")]
    TooManyStrangers,
    #[error("the remote side sent data that is not TLS")]
    NotTls,
    #[error("the remote side uses an incompatible protocol version, or is not Quorate")]
    NotQuorate,
    #[error(
        "link protocol version {theirs} is not compatible with version {own}; upgrade the older node"
    )]
    Version { theirs: u32, own: Level },
    #[error(
        "link {theirs} of the connecting node reaches link {own} of the listening node; the networks are swapped, so correct the addresses"
    )]
    LinksSwapped { theirs: Link, own: Link },
    #[error(
        "the node at this address is `{0}`; correct the addresses in its node.toml, or remove the node and join it again"
    )]
    OtherNode(String),
    #[error("`{0}` is not a member of the cluster; join it with a token")]
    NotMember(String),
    #[error("`{0}` is no longer a member of the cluster")]
    Removed(String),
    #[error(
        "the certificate of `{0}` is older than its membership. If that host's clock is days behind, correct it. If the host is a removed \
         node with the same name, run `quorate leave --wipe` on it and join it with a token"
    )]
    EarlierMembership(String),
    #[error(
        "another host is already connected as `{0}`; stop one of the two and join it under a different name"
    )]
    NameInUse(String),
    /// The remote node sends its reason as text.
    #[error("the remote node rejected this node: {0}")]
    Refused(String),
    #[error("the remote side presented no certificate")]
    NoCertificate,
    #[error("the remote node presented no node certificate")]
    NoNodeCertificate,
    #[error("the client presented no operator certificate")]
    NoOperatorCertificate,
    #[error("only cluster members may send CA requests")]
    MembersOnly,
    #[error(
        "the remote certificate has expired, or this host's clock is wrong; restart the remote daemon if that node has the CA key, or \
         remove the node and join it again"
    )]
    RemoteExpired,
    #[error(
        "the remote certificate is not yet valid; this host's clock is days behind, so correct it"
    )]
    RemoteNotYetValid,
    #[error("the remote certificate was issued by another cluster's CA")]
    RemoteForeign,
    #[error("{0}")]
    RemoteReplaced(Replaced),
    #[error("the connection was authenticated by a CA that has been replaced")]
    Distrusted,
    #[error(
        "the remote node reports that this node's certificate has expired, or its clock is wrong; `quorate certificate` shows the expiry date"
    )]
    OwnExpired,
    #[error(
        "the remote node reports that this node's certificate was issued by another cluster's CA"
    )]
    OwnForeign,
    #[error(
        "the remote node reports that this node's certificate is from a different CA of this cluster; one of the two was offline during a CA rotation"
    )]
    OwnReplaced,
    #[error("the remote node requires a certificate")]
    CertificateRequired,
    #[error("the node at this address belongs to a different cluster than the token")]
    TokenOfOtherCluster,
    #[error("the node at this address did not issue the token")]
    TokenOfOtherNode,
    /// An error of the operating system or of a library.
    #[error("{0}")]
    Other(String),
}

impl From<&io::Error> for Problem {
    fn from(error: &io::Error) -> Self {
        use rustls::Error as Tls;
        let inner = error.get_ref();
        if let Some(own) = inner.and_then(|inner| inner.downcast_ref::<Self>()) {
            return own.clone();
        }
        match inner.and_then(|inner| inner.downcast_ref()) {
            None => Self::Other(error.to_string()),
            Some(Tls::InvalidCertificate(problem)) => Self::of_certificate(problem),
            Some(Tls::AlertReceived(alert)) => Self::of_alert(*alert),
            Some(Tls::NoCertificatesPresented) => Self::NoCertificate,
            Some(Tls::InvalidMessage(_)) => Self::NotTls,
            Some(other) => Self::Other(other.to_string()),
        }
    }
}

impl From<io::Error> for Problem {
    fn from(error: io::Error) -> Self {
        Self::from(&error)
    }
}

impl Problem {
    fn of_certificate(problem: &CertificateError) -> Self {
        use CertificateError as Error;
        let rejected = || Self::Other(format!("the remote certificate was rejected: {problem}"));
        match problem {
            Error::Expired | Error::ExpiredContext { .. } => Self::RemoteExpired,
            Error::NotValidYet | Error::NotValidYetContext { .. } => Self::RemoteNotYetValid,
            Error::UnknownIssuer | Error::BadSignature => Self::RemoteForeign,
            Error::Other(other) => other
                .0
                .downcast_ref()
                .copied()
                .map_or_else(rejected, Self::RemoteReplaced),
            _ => rejected(),
        }
    }

    fn of_alert(alert: AlertDescription) -> Self {
        match alert {
            AlertDescription::CertificateExpired => Self::OwnExpired,
            AlertDescription::UnknownCA | AlertDescription::DecryptError => Self::OwnForeign,
            AlertDescription::CertificateUnknown => Self::OwnReplaced,
            AlertDescription::CertificateRequired => Self::CertificateRequired,
            AlertDescription::NoApplicationProtocol => Self::NotQuorate,
            other => Self::Other(format!(
                "the remote side rejected the TLS handshake: {other:?}"
            )),
        }
    }

    /// Whether one side's certificate is from an unrelated CA.
    #[must_use]
    pub fn is_of_another_cluster(&self) -> bool {
        matches!(self, Self::RemoteForeign | Self::OwnForeign)
    }
}
