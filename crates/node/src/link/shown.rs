//! Whose the certificates of a handshake are.

use std::io;
use std::time::Duration;

use quorate_core::api::event::{Link, Peer};
use rustls::pki_types::CertificateDer;

use super::hub::Hub;
use super::tls::TlsConfigs;
use crate::pki::certificate::Facts;

/// What the other side of a handshake shows of itself.
#[derive(Debug, Clone)]
pub(super) struct Shown {
    /// Of the certificate that the handshake was made with.
    pub(super) facts: Facts,
    /// Of others for the same name and key. A host whose clock is days behind, or was days ahead when it got its certificate, shows
    /// that one beside one that is valid by its present clock.
    others: Vec<Facts>,
    /// The certificate that `facts` are of.
    certificate: CertificateDer<'static>,
}

impl Shown {
    /// From the chain of a handshake that was accepted; `None`: no node shows that.
    pub(super) fn read(chain: Option<&[CertificateDer<'_>]>, configs: &TlsConfigs) -> Option<Self> {
        let (first, others) = chain?.split_first()?;
        let facts = Facts::of_der(first).ok()?;
        // The handshake proves the key; an earlier owner of the name has another one.
        let own = |der: &CertificateDer<'_>| {
            let other = Facts::of_der(der).ok()?;
            let is_own = other.name == facts.name && other.key == facts.key;
            (is_own && configs.admits(der, other.made_s)).then_some(other)
        };
        let others = others.iter().filter_map(own).collect();
        let certificate = first.clone().into_owned();
        Some(Self {
            facts,
            others,
            certificate,
        })
    }

    /// Waits until its authority is trusted no more, and says so. Whoever has a certificate of the new one is back at once, and each link
    /// has its turn so that nobody is missed meanwhile.
    pub(super) async fn distrusted(&self, hub: &Hub, link: Link) -> io::Error {
        let is_stranger = |now: &TlsConfigs| !now.admits(&self.certificate, self.facts.made_s);
        hub.tls().until(is_stranger).await;
        let turn_ms = u64::from(link.0) * hub.options().detection_ms;
        tokio::time::sleep(Duration::from_millis(turn_ms)).await;
        io::Error::other(super::Problem::Distrusted)
    }

    /// Whether the peer was admitted with one of them, or has got one since. By the second: that is what certificates say.
    pub(super) fn is_of(&self, peer: &Peer) -> bool {
        let admitted_s = peer.admitted_wall_ms.div_euclid(1000);
        std::iter::once(&self.facts)
            .chain(&self.others)
            .any(|facts| {
                peer.fingerprint == data_encoding::HEXLOWER.encode(&facts.fingerprint)
                    || facts.made_s >= admitted_s
            })
    }
}
