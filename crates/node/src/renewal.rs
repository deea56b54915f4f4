//! Certificates come to an end; this notices early, renews where the authority's key is, and has a server do it elsewhere.

use std::sync::{Arc, Mutex, PoisonError};

use crate::clock;
use crate::files::{self, Paths};
use crate::link::Hub;
use crate::link::tls::{Identity, TlsConfigs, TlsError};
use crate::pki::authority::{self, Authority};
use crate::pki::certificate::{Facts, Validity};
use crate::rotation::client::{self, Participant};

/// How often certificates are looked at.
pub const PERIOD: std::time::Duration = std::time::Duration::from_secs(6 * 3600);

/// When they are looked at first: a server must be connected, where one has to be asked.
const FIRST: std::time::Duration = std::time::Duration::from_secs(10);
/// Where no server was there, or none of them renewed it.
const AGAIN: std::time::Duration = std::time::Duration::from_secs(600);

/// While this host's clock and its certificate contradict each other: the clock may be set at any moment.
const SOON: std::time::Duration = std::time::Duration::from_secs(10);

/// A certificate is valid from two days before it was made: a clock may be ahead by less than that.
pub(crate) const CLOCKS_DIFFER_S: i64 = 86_400;

/// What is wrong with this node's certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the text shows what each one is")]
pub enum Concern {
    #[error("this node's certificate is not yet valid according to this host's clock")]
    Early { has_key: bool },
    #[error(
        "this node's certificate is not yet valid according to this host's clock, and a temporary certificate cannot be issued: {0}"
    )]
    EarlyWithoutSubstitute(String),
    #[error("this node's certificate expires in {0} days")]
    Ending(i64),
    #[error("this node's certificate expired {0} days ago")]
    Expired(i64),
}

/// What status says of the certificate: the concern and the way out.
#[derive(Debug, Clone, Default)]
pub struct CertificateNotice(Arc<Mutex<Option<(Concern, String)>>>);

impl CertificateNotice {
    /// What there is to say now.
    #[must_use]
    pub fn get(&self) -> Option<(Concern, String)> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn set(&self, notice: Option<(Concern, String)>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = notice;
    }
}

/// Loads this node's identity, renewing its certificate where that is due and possible.
pub fn load(paths: &Paths, name: &str, notice: &CertificateNotice) -> Result<Identity, TlsError> {
    let mut identity = Identity::load(paths)?;
    let facts = identity.facts()?;
    if facts.name != name {
        return Err(TlsError::OtherName {
            found: facts.name,
            wanted: name.to_owned(),
        });
    }
    if is_early(&facts) {
        let (what, way_out) = match for_now(paths, &mut identity, name) {
            Ok(has_key) => early(has_key),
            // The daemon goes on: others may take the one on disk.
            Err(e) => (
                Concern::EarlyWithoutSubstitute(e.to_string()),
                "correct the clock if it is behind; otherwise fix the error above".to_owned(),
            ),
        };
        if notice.get().is_none_or(|(told, _)| told != what) {
            tracing::warn!("{what}; {way_out}.");
        }
        notice.set(Some((what, way_out)));
        return Ok(identity);
    }
    let validity = facts.validity(clock::wall_s());
    let concern = match validity {
        Validity::Good { .. } => {
            notice.set(None);
            return Ok(identity);
        }
        Validity::Ending { days } => Concern::Ending(days),
        Validity::Expired { days } => Concern::Expired(days),
    };
    match renew(paths, &identity, name) {
        Ok(Some(certificate)) => {
            tracing::info!("Renewed the node certificate ({concern}).");
            identity.certificate_pem = certificate;
            notice.set(None);
        }
        Ok(None) => {
            let way_out = way_out(name, validity);
            tracing::warn!("{concern}; {way_out}.");
            notice.set(Some((concern, way_out)));
        }
        Err(e) => {
            tracing::error!("{concern}, and it cannot be renewed: {e}.");
            notice.set(Some((
                concern,
                format!(
                    "make {} writable and restart the daemon: {e}",
                    paths.state.display()
                ),
            )));
        }
    }
    Ok(identity)
}

/// By this host's clock the certificate is valid later only. Either that clock is behind, or another one was ahead when it was made: nobody
/// here can tell, and the one on disk is good in the first case.
fn is_early(facts: &Facts) -> bool {
    facts.made_s > clock::wall_s() + CLOCKS_DIFFER_S
}

/// Signs a certificate that is valid by this host's clock, for as long as this daemon runs. The one on disk stays: it counts again as soon as
/// the clock says so. False: the authority's key is elsewhere.
fn for_now(paths: &Paths, identity: &mut Identity, name: &str) -> Result<bool, TlsError> {
    let Some(key) = files::read(&paths.ca_key())? else {
        return Ok(false);
    };
    let authority = Authority::load(&identity.authority_pem, &key)?;
    let for_now = authority.renew(&identity.key_pem, name, clock::wall_s())?;
    identity.lasting_pem = Some(std::mem::replace(&mut identity.certificate_pem, for_now));
    Ok(true)
}

/// The identity that this node shows to others at present.
///
/// # Errors
/// It is missing or damaged.
pub fn identity(paths: &Paths) -> Result<Identity, TlsError> {
    let mut identity = Identity::load(paths)?;
    let facts = identity.facts()?;
    if is_early(&facts) {
        for_now(paths, &mut identity, &facts.name)?;
    }
    Ok(identity)
}

fn early(has_key: bool) -> (Concern, String) {
    let way_out = if has_key {
        "correct the clock if it is behind; otherwise the issuing node's clock was ahead, so run `quorate certificate rotate`"
    } else {
        "correct the clock if it is behind; otherwise the issuing node's clock was ahead, so remove this node and join it again"
    };
    (Concern::Early { has_key }, way_out.to_owned())
}

/// How a node that does not have the authority's key gets another certificate.
#[must_use]
pub fn way_out(name: &str, validity: Validity) -> String {
    match validity {
        Validity::Expired { .. } => format!(
            "remove the node and join it again: {}",
            join_again(name)
        ),
        Validity::Good { .. } | Validity::Ending { .. } => {
            "it is renewed automatically when a server is connected; if that does not happen, check the log"
                .to_owned()
        }
    }
}

/// What an operator says to have a node whose certificate nobody takes any more join anew.
#[must_use]
pub fn join_again(name: &str) -> String {
    format!(
        "on a server, run `quorate remove {name}` and `quorate token create`; then on {name}, run \
         `systemctl disable --now quorate`, `quorate leave --wipe` and `echo TOKEN | quorate join \
         - && systemctl enable --now quorate`"
    )
}

/// Has a server renew the certificate.
fn ask_for_another(paths: &Paths, name: &str, hub: &Hub) -> Result<(), String> {
    let peers = hub.connected_peers().into_iter();
    let servers: Vec<Participant> = peers
        .map(|peer| Participant {
            name: peer.name.0,
            addresses: peer.addresses,
            is_witness: false,
            is_online: true,
            admitted_s: 0,
        })
        .collect();
    let shown = Identity::load(paths).map_err(|e| e.to_string())?;
    let certificate = client::renewed(paths, name, &servers)?;
    let own = shown.facts().map_err(|e| e.to_string())?;
    let new = Facts::of_pem(&certificate).map_err(|e| e.to_string())?;
    if new.name != name || new.key != own.key {
        return Err("the new certificate belongs to another node".to_owned());
    }
    if new.made_s > clock::wall_s() + CLOCKS_DIFFER_S {
        return Err(
            "the new certificate is not yet valid; check the clocks of both nodes".to_owned(),
        );
    }
    let present = Identity::load(paths).map_err(|e| e.to_string())?;
    let is_same = present.certificate_pem == shown.certificate_pem
        && present.authority_pem == shown.authority_pem;
    if !is_same || authority::split(&present.authority_pem).len() > 1 {
        return Err("a CA rotation is in progress".to_owned());
    }
    files::write(&paths.certificate(), certificate.as_bytes(), 0o644).map_err(|e| e.to_string())
}

fn renew(paths: &Paths, identity: &Identity, name: &str) -> Result<Option<String>, TlsError> {
    let Some(key) = files::read(&paths.ca_key())? else {
        return Ok(None);
    };
    let authority = Authority::load(&identity.authority_pem, &key)?;
    let certificate = authority.renew(&identity.key_pem, name, clock::wall_s())?;
    files::write(&paths.certificate(), certificate.as_bytes(), 0o644)?;
    Ok(Some(certificate))
}

/// Looks again and again, for ever.
pub async fn watch(paths: Paths, name: String, notice: CertificateNotice, hub: Arc<Hub>) {
    let mut pause = FIRST;
    loop {
        tokio::time::sleep(pause).await;
        if notice.get().is_some() && !paths.ca_key().exists() {
            let (paths, name, hub) = (paths.clone(), name.clone(), hub.clone());
            let asks = move || ask_for_another(&paths, &name, &hub);
            match tokio::task::spawn_blocking(asks).await {
                Ok(Ok(())) => tracing::info!("A server renewed this node's certificate."),
                Ok(Err(why)) => {
                    tracing::warn!("Cannot renew this node's certificate: {why}.");
                }
                Err(_) => {}
            }
        }
        let configs = load(&paths, &name, &notice).and_then(|identity| TlsConfigs::new(&identity));
        match configs {
            Ok(configs) => hub.tls().replace(configs),
            Err(e) => tracing::error!("Cannot read this node's certificates: {e}."),
        }
        let on_disk = Identity::load(&paths).ok();
        let on_disk = on_disk.and_then(|identity| identity.facts().ok());
        let is_contradicted = on_disk.is_some_and(|facts| is_early(&facts));
        pause = match notice.get() {
            _ if is_contradicted => SOON,
            Some(_) => AGAIN,
            None => PERIOD,
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(days: i64, has_key: bool) -> (tempfile::TempDir, Paths) {
        let dir = tempfile::tempdir().unwrap();
        let paths = Paths {
            state: dir.path().into(),
            ..Paths::default()
        };
        let authority = Authority::create("c", clock::wall_s()).unwrap();
        let (certificate, key) = authority.issue("n1", clock::wall_s(), days).unwrap();
        std::fs::write(paths.ca_certificate(), authority.certificate_pem()).unwrap();
        std::fs::write(paths.certificate(), certificate).unwrap();
        std::fs::write(paths.key(), key).unwrap();
        if has_key {
            std::fs::write(paths.ca_key(), authority.key_pem()).unwrap();
        }
        (dir, paths)
    }

    fn validity_on_disk(paths: &Paths) -> Validity {
        let pem = std::fs::read_to_string(paths.certificate()).unwrap();
        Facts::of_pem(&pem).unwrap().validity(clock::wall_s())
    }

    #[test]
    fn another_nodes_state_is_refused_with_the_way_out() {
        let (_dir, paths) = node(30, true);
        let refused = load(&paths, "n2", &CertificateNotice::default());
        let found = refused.map(drop).unwrap_err();
        assert!(
            matches!(&found, TlsError::OtherName { found, wanted } if found == "n1" && wanted == "n2"),
            "{found}"
        );
    }

    #[test]
    fn a_server_renews_in_time_and_a_witness_warns_in_time() {
        let notice = CertificateNotice::default();
        let (_dir, server) = node(30, true);
        let identity = load(&server, "n1", &notice).unwrap();
        assert!(matches!(validity_on_disk(&server), Validity::Good { .. }));
        TlsConfigs::new(&identity).unwrap();
        assert_eq!(notice.get(), None);

        let (_dir, witness) = node(30, false);
        load(&witness, "n1", &notice).unwrap();
        assert!(matches!(
            validity_on_disk(&witness),
            Validity::Ending { .. }
        ));
        assert!(matches!(notice.get(), Some((Concern::Ending(29 | 30), _))));

        let (_dir, late) = node(-1, false);
        load(&late, "n1", &notice).unwrap();
        let (concern, way_out) = notice.get().unwrap();
        assert!(matches!(concern, Concern::Expired(_)), "{concern}");
        assert!(way_out.contains(&join_again("n1")), "{way_out}");
    }

    /// Either its clock was a year ahead when it renewed its certificate, and no peer lets it in with that. Or its clock is behind, and the one on
    /// disk is the only one that its peers will take when it is set.
    #[test]
    fn a_certificate_of_the_future_is_replaced_for_this_session_only() {
        let notice = CertificateNotice::default();
        let (_dir, server) = node(400, true);
        let key = std::fs::read_to_string(server.ca_key()).unwrap();
        let own = std::fs::read_to_string(server.key()).unwrap();
        let ahead_s = clock::wall_s() + 365 * 86_400;
        let late = Authority::create("c", ahead_s).unwrap();
        let present = std::fs::read_to_string(server.ca_certificate()).unwrap();
        for (authority, key) in [
            (present, key),
            // The cluster itself was made while the clock was ahead.
            (late.certificate_pem().to_owned(), late.key_pem().to_owned()),
        ] {
            std::fs::write(server.ca_certificate(), &authority).unwrap();
            std::fs::write(server.ca_key(), &key).unwrap();
            let early = Authority::load(&authority, &key).unwrap();
            let early = early.renew(&own, "n1", ahead_s).unwrap();
            std::fs::write(server.certificate(), &early).unwrap();
            for shown in [load(&server, "n1", &notice), identity(&server)] {
                let shown = shown.unwrap();
                assert!(shown.facts().unwrap().made_s <= clock::wall_s());
                TlsConfigs::new(&shown).unwrap();
            }
            let left = std::fs::read_to_string(server.certificate()).unwrap();
            assert_eq!(left, early, "it is the only one of its kind");
            assert_eq!(notice.get(), Some(super::early(true)));
        }

        // A backup may have brought back one file of two.
        let other = Authority::create("c", clock::wall_s()).unwrap();
        std::fs::write(server.ca_key(), other.key_pem()).unwrap();
        load(&server, "n1", &notice).unwrap();
        assert!(
            matches!(notice.get(), Some((Concern::EarlyWithoutSubstitute(why), _)) if why.contains("ca.key"))
        );

        std::fs::remove_file(server.ca_key()).unwrap();
        load(&server, "n1", &notice).unwrap();
        assert_eq!(notice.get(), Some(super::early(false)));
    }

    #[test]
    fn anothers_a_damaged_and_a_missing_certificate_are_refused() {
        let notice = CertificateNotice::default();
        let (_dir, paths) = node(400, true);
        let refused = |name| load(&paths, name, &notice).map(drop).unwrap_err();
        assert!(matches!(refused("n2"), TlsError::OtherName { .. }));
        std::fs::write(paths.certificate(), "-----BEGIN CERTIFICATE-----\nAAAA\n").unwrap();
        assert!(matches!(refused("n1"), TlsError::Pki(_)));
        std::fs::remove_file(paths.certificate()).unwrap();
        assert!(matches!(refused("n1"), TlsError::Missing(_)));
    }
}
