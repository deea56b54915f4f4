//! A member's side of a rotation.

use std::sync::Arc;
use std::time::Duration;

use quorate_core::api::event::Part;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::message::{Answer, BYTES_MAX, Round};
use crate::clock;
use crate::files::{self, Paths};
use crate::join::Turn;
use crate::link::Hub;
use crate::link::tls::{Identity, TlsConfigs};
use crate::local::frame;
use crate::pki::authority::{self, Authority};
use crate::pki::certificate::Facts;
use crate::renewal::{self, CLOCKS_DIFFER_S};

const LIMIT: Duration = Duration::from_secs(10);
/// How long a round waits for a newcomer who is being let in: less than the other side waits for the answer.
const TURN_LIMIT: Duration = Duration::from_secs(5);
/// Most authorities that are trusted at once: a rotation that stops half-way leaves one more, until one is finished. Then the oldest
/// makes room of which nobody shows a certificate.
const TRUSTED_MAX: usize = 16;

/// Why a node takes no part in a round. The other side receives it as text.
#[derive(Debug, Clone, Copy, thiserror::Error)]
#[allow(missing_docs, reason = "the text shows what each one is")]
pub enum Objection {
    #[error("only a server can rotate the CA")]
    NotServer,
    #[error("a node is joining through this node; retry when the join has finished")]
    Joining,
}

/// Serves one connection of a member that rotates.
pub async fn serve(
    mut stream: TlsStream<TcpStream>,
    (from, part): (Facts, Part),
    paths: Paths,
    name: String,
    hub: Arc<Hub>,
    turn: Turn,
) {
    let Ok(Ok(Some(bytes))) =
        tokio::time::timeout(LIMIT, frame::read(&mut stream, BYTES_MAX)).await
    else {
        return;
    };
    let answer = match minicbor::decode::<Round>(&bytes) {
        Ok(Round::Renew { request }) => match sign(&paths, &from, &request) {
            Ok(certificate) => {
                tracing::info!("Renewed the certificate of {}.", from.name);
                Answer::Signed { certificate }
            }
            Err(reason) => Answer::Refused { reason },
        },
        // Whoever makes others trust an authority of its own could name itself as anybody.
        Ok(_) if part == Part::Other => Answer::Refused {
            reason: Objection::NotServer.to_string(),
        },
        Ok(round) => match take_in_turn(&paths, &name, &round, &turn).await {
            Ok(request) => {
                let reloaded = renewal::identity(&paths)
                    .and_then(|identity| Ok((TlsConfigs::new(&identity)?, identity)));
                match reloaded {
                    Ok((configs, identity)) => {
                        hub.tls().replace(configs);
                        tracing::info!("CA rotation by {}: {}.", from.name, told(&round));
                        Answer::Done {
                            request,
                            others_s: others_s(&identity, &round),
                        }
                    }
                    Err(e) => Answer::Refused {
                        reason: e.to_string(),
                    },
                }
            }
            Err(reason) => {
                tracing::warn!("Rejected a CA rotation by {}: {reason}.", from.name);
                Answer::Refused { reason }
            }
        },
        Err(_) => Answer::Refused {
            reason: "cannot decode the request; install the same version of Quorate on all nodes"
                .to_owned(),
        },
    };
    let bytes = minicbor::to_vec(&answer).expect("writing to memory cannot fail");
    let _ = frame::write(&mut stream, &bytes).await;
    let _ = stream.shutdown().await;
}

fn told(round: &Round) -> &'static str {
    match round {
        Round::Trust { .. } => "both the old and the new CA are trusted",
        Round::Switch { .. } => "this node uses a certificate from the new CA",
        Round::Retire { .. } => "the old CA is no longer trusted",
        Round::Renew { .. } => "a certificate was renewed",
    }
}

/// A new certificate for the key that a member has shown: for its name and for no other key.
fn sign(paths: &Paths, from: &Facts, request: &[u8]) -> Result<String, String> {
    let told = |e: &dyn std::fmt::Display| e.to_string();
    let key = files::read(&paths.ca_key()).map_err(|e| told(&e))?;
    let key = key.ok_or("this node does not have the CA key")?;
    let identity = Identity::load(paths).map_err(|e| told(&e))?;
    // What the old authority had signed must not become a certificate of the new one; the rotation gives every member its own.
    if authority::split(&identity.authority_pem).len() > 1 {
        return Err("a CA rotation is in progress".to_owned());
    }
    let authority = Authority::load(&identity.authority_pem, &key).map_err(|e| told(&e))?;
    // Never older than the one shown: the clock of whoever signed that may have been ahead.
    let made_s = clock::wall_s().max(from.made_s);
    let signed = authority.sign(request, &from.name, made_s);
    let certificate = signed.map_err(|e| told(&e))?;
    match Facts::of_pem(&certificate) {
        Ok(facts) if facts.key == from.key => Ok(certificate),
        _ => Err("the certificate request does not match the key of the connection".to_owned()),
    }
}

/// Carries a round out while nobody is let in. Who was let in by the old authority is in the log by then: the rotation finds him
/// among the members, and leads him along.
async fn take_in_turn(
    paths: &Paths,
    name: &str,
    round: &Round,
    turn: &Turn,
) -> Result<Vec<u8>, String> {
    let _turn = tokio::time::timeout(TURN_LIMIT, turn.lock())
        .await
        .map_err(|_| Objection::Joining.to_string())?;
    take(paths, name, round)
}

/// Carries a round out, durably; the same round again changes nothing.
pub fn take(paths: &Paths, name: &str, round: &Round) -> Result<Vec<u8>, String> {
    let told = |e: &dyn std::fmt::Display| e.to_string();
    let identity = Identity::load(paths).map_err(|e| told(&e))?;
    let mut trusted = authority::split(&identity.authority_pem);
    if let Some(new) = authority_of(round) {
        let made = authority::made(new).map_err(|e| told(&e))?;
        if !is_real(made.0) {
            return Err("the new CA is not yet valid; check the clocks of both nodes".to_owned());
        }
        // Of two rotations at a time the later one goes on: whoever trusts its authority follows no earlier one any more, and it begins
        // to switch when all do.
        let is_late = |pem: &String| {
            let other = authority::made(pem);
            other.is_ok_and(|other| other > made && is_real(other.0))
        };
        if !matches!(round, Round::Trust { .. }) && trusted.iter().any(is_late) {
            return Err("a newer CA rotation has started; retry when it has finished".to_owned());
        }
    }
    match round {
        Round::Trust {
            authority: new,
            in_use,
        } => {
            let fingerprint = authority::fingerprint(new).map_err(|e| told(&e))?;
            if trusted.len() >= TRUSTED_MAX && !is_among(&trusted, fingerprint) {
                make_room(&mut trusted, &identity, in_use)?;
            }
            // Behind the present one: the first is who signs.
            let all: Vec<&str> = trusted
                .iter()
                .map(String::as_str)
                .chain([new.as_str()])
                .collect();
            write_trusted(paths, &all)?;
            authority::request_for(&identity.key_pem, name).map_err(|e| told(&e))
        }
        Round::Switch {
            authority: new,
            authority_key,
            certificate,
        } => {
            let facts = Facts::of_pem(certificate).map_err(|e| told(&e))?;
            let own = identity.facts().map_err(|e| told(&e))?;
            if facts.name != name || facts.key != own.key {
                return Err("the certificate belongs to another node".to_owned());
            }
            let fingerprint = authority::fingerprint(new).map_err(|e| told(&e))?;
            if !is_among(&trusted, fingerprint) {
                return Err("this node does not trust the new CA yet".to_owned());
            }
            if let Some(key) = authority_key {
                Authority::load(new, key).map_err(|e| told(&e))?;
            }
            // Trust is there already; the certificate, then who signs: a crash between leaves what peers accept.
            files::write(&paths.certificate(), certificate.as_bytes(), 0o644)
                .map_err(|e| told(&e))?;
            let all: Vec<&str> = [new.as_str()]
                .into_iter()
                .chain(trusted.iter().map(String::as_str))
                .collect();
            if let Some(key) = authority_key {
                files::write(&paths.ca_key(), key.as_bytes(), 0o600).map_err(|e| told(&e))?;
            }
            write_trusted(paths, &all)?;
            Ok(Vec::new())
        }
        Round::Retire { authority: new } => {
            if !identity.is_signed_by(new) {
                return Err(
                    "this node's certificate is not from the new CA, so the node would lock itself out"
                        .to_owned(),
                );
            }
            write_trusted(paths, &[new])?;
            Ok(Vec::new())
        }
        Round::Renew { .. } => Err("the request is not a CA rotation step".to_owned()),
    }
}

/// One that was made while a clock was days ahead is no later one.
pub(super) fn is_real(made_s: i64) -> bool {
    made_s <= clock::wall_s() + CLOCKS_DIFFER_S
}

/// When the latest authority was made that is trusted besides the one of this round.
fn others_s(identity: &Identity, round: &Round) -> i64 {
    let of_round = authority_of(round).and_then(|pem| authority::made(pem).ok());
    let trusted = authority::split(&identity.authority_pem);
    let made = trusted.iter().filter_map(|pem| authority::made(pem).ok());
    let others = made.filter(|made| Some(*made) != of_round);
    let others = others.map(|(made_s, _)| made_s);
    others.filter(|made_s| is_real(*made_s)).max().unwrap_or(0)
}

fn authority_of(round: &Round) -> Option<&str> {
    match round {
        Round::Trust { authority, .. }
        | Round::Switch { authority, .. }
        | Round::Retire { authority } => Some(authority),
        Round::Renew { .. } => None,
    }
}

/// Forgets the oldest authority that no member needs: an attempt that stopped has left it, and its key may be gone.
fn make_room(
    trusted: &mut Vec<String>,
    identity: &Identity,
    in_use: &[String],
) -> Result<(), String> {
    let is_needed = |pem: &String| {
        identity.is_signed_by(pem)
            || in_use.is_empty()
            || authority::fingerprint(pem).is_ok_and(|f| is_among(in_use, f))
    };
    // The first is who signs.
    let mut others = trusted.iter().skip(1);
    let oldest = others.position(|pem| !is_needed(pem)).ok_or(
        "too many CAs are already trusted, and each may still be in use; install the same version of Quorate on all nodes",
    )?;
    trusted.remove(oldest + 1);
    Ok(())
}

fn is_among(trusted: &[String], fingerprint: [u8; 32]) -> bool {
    let is_it = |pem: &String| authority::fingerprint(pem).is_ok_and(|f| f == fingerprint);
    trusted.iter().any(is_it)
}

/// Writes the list of trusted authorities, each once.
fn write_trusted(paths: &Paths, all: &[&str]) -> Result<(), String> {
    let mut seen = std::collections::BTreeSet::new();
    let mut text = String::new();
    for pem in all {
        let fingerprint = authority::fingerprint(pem).map_err(|e| e.to_string())?;
        if seen.insert(fingerprint) {
            text.push_str(pem.trim_end());
            text.push('\n');
        }
    }
    files::write(&paths.ca_certificate(), text.as_bytes(), 0o644).map_err(|e| e.to_string())
}
