//! The server that rotates: it makes the new authority and leads all members through the rounds.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use rustls::{ClientConnection, StreamOwned};
use time::OffsetDateTime;

use super::message::{Answer, BYTES_MAX, Round};
use super::server::is_real;
use crate::clock;
use crate::files::{self, FileError, Paths};
use crate::link::tls::{self, AUTHORITY_PROTOCOL, Identity, TlsError};
use crate::pki::authority::{self, Authority, PkiError};
use crate::pki::certificate::Facts;
use crate::remote;
use crate::renewal;

const LIMIT: Duration = Duration::from_secs(10);
/// Seconds for which an authority that nobody signs with yet is kept for another attempt. Its key lies on this disk meanwhile:
/// a copy of that must not be worth anything after a rotation that comes much later.
const NEXT_S_MAX: i64 = 3_600;

/// A member that takes part.
#[derive(Debug, Clone)]
pub struct Participant {
    /// Its name.
    pub name: String,
    /// Its addresses; the first that answers is taken.
    pub addresses: Vec<String>,
    /// It does not get the key.
    pub is_witness: bool,
    /// It is known to be there.
    pub is_online: bool,
    /// When it was taken in, Unix seconds, by the leader's clock: an older certificate would be taken for that of who had the name before.
    pub admitted_s: i64,
}

/// Name and admission: who joins under a name that was given before is somebody else.
type Admission = (String, i64);

impl Participant {
    fn admission(&self) -> Admission {
        (self.name.clone(), self.admitted_s)
    }
}

/// What is to be done.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The cluster's name.
    pub cluster: String,
    /// Members that are away and are not waited for. Who is back in time takes part all the same.
    pub without: BTreeSet<String>,
}

/// The rotation stopped.
#[derive(Debug, thiserror::Error)]
pub enum RotationError {
    /// Files.
    #[error(transparent)]
    File(#[from] FileError),
    /// Certificates.
    #[error(transparent)]
    Pki(#[from] PkiError),
    /// The own identity.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Who they are.
    #[error("cannot list the cluster members: {0}")]
    Members(String),
    /// This node cannot sign.
    #[error("this node does not have the CA key")]
    NoKey,
    /// Whoever has that host could have the new key, too.
    #[error(
        "{0} was removed after it received the new CA key, so that CA is discarded; all nodes \
         still trust each other, and the next attempt creates a new CA"
    )]
    Left(String),
    /// To be left out, and nobody knows it.
    #[error("cannot exclude {0}: it is not a member of the cluster")]
    Unknown(String),
    /// To be left out, and there.
    #[error(
        "cannot exclude {0}: it is online or was until recently, and would be locked out while it runs resources"
    )]
    Up(String),
    /// Its next certificate would have to be later than that, and so be valid later only. It could not make another one for the meantime.
    #[error("according to this host's clock, {name} joined in the future, on {date}")]
    Ahead {
        /// Which member.
        name: String,
        /// Its admission, as a day.
        date: String,
    },
    /// A member.
    #[error(
        "CA rotation step `{round}` failed: {name} {problem}; all nodes still trust each other"
    )]
    Member {
        /// Which round.
        round: &'static str,
        /// Which member.
        name: String,
        /// What it said.
        problem: String,
    },
}

/// Leads everybody to a new authority. `members` tells who they are now, and is asked again and again: whoever joins meanwhile has a
/// certificate of the old one, and is led along. `tell` hears of each step. Gives those that were left out: nobody lets them in any more.
///
/// # Errors
/// A member does not answer or refuses. The same call brings it to an end.
pub fn rotate(
    paths: &Paths,
    plan: &Plan,
    members: &mut dyn FnMut() -> Result<Vec<Participant>, String>,
    tell: &mut dyn FnMut(&str),
) -> Result<Vec<String>, RotationError> {
    if !paths.ca_key().exists() {
        return Err(RotationError::NoKey);
    }
    let mut members = || members().map_err(RotationError::Members);
    let own = Identity::load(paths)?.facts()?.name;
    let (all, away) = taking_part(members()?, plan);
    check_away(paths, plan, &all, &away)?;
    check_admissions(&all)?;
    let in_use = reach(paths, &all)?;
    let mut rounds = Rounds {
        paths,
        new: next_authority(paths, &plan.cluster, 0)?,
        in_use,
        tell,
        requests: BTreeMap::new(),
        others_s: 0,
        switched: BTreeSet::new(),
        holders: BTreeSet::new(),
        retired: BTreeSet::new(),
    };
    let mut is_first = true;
    loop {
        let (all, away) = taking_part(members()?, plan);
        // Nobody shows a certificate that another one does not trust yet.
        if rounds.trust(&all)? {
            continue;
        }
        // What an attempt led by a clock that is ahead has left: members would follow no earlier authority.
        if std::mem::take(&mut is_first)
            && rounds.others_s >= authority::made(rounds.new.certificate_pem())?.0
        {
            rounds.new = next_authority(paths, &plan.cluster, rounds.others_s)?;
            rounds.requests.clear();
            continue;
        }
        let late = next(&all, &rounds.switched, &own);
        if !late.is_empty() {
            rounds.switch(&late)?;
            continue;
        }
        let present: BTreeSet<Admission> = all.iter().map(Participant::admission).collect();
        if let Some((name, _)) = rounds.holders.difference(&present).next() {
            return Err(RotationError::Left(name.clone()));
        }
        let late = next(&all, &rounds.retired, &own);
        if late.is_empty() {
            return Ok(away.into_iter().map(|member| member.name).collect());
        }
        rounds.retire(&late)?;
    }
}

/// A rotation under way: who has been through which round.
struct Rounds<'a> {
    paths: &'a Paths,
    new: Authority,
    in_use: Vec<String>,
    tell: &'a mut dyn FnMut(&str),
    /// Of those that trust the new authority, to sign their keys.
    requests: BTreeMap<Admission, Vec<u8>>,
    /// When the latest other authority was made that one of them trusts, Unix seconds.
    others_s: i64,
    switched: BTreeSet<Admission>,
    /// Who has got its key.
    holders: BTreeSet<Admission>,
    retired: BTreeSet<Admission>,
}

impl Rounds<'_> {
    /// Has those trust the new authority that do not yet; `false`: there are none.
    fn trust(&mut self, all: &[Participant]) -> Result<bool, RotationError> {
        let known = self.requests.len();
        for member in all {
            if self.requests.contains_key(&member.admission()) {
                continue;
            }
            let round = Round::Trust {
                authority: self.new.certificate_pem().to_owned(),
                in_use: self.in_use.clone(),
            };
            let (request, others_s) = ask(self.paths, member, &round, None)
                .map_err(|problem| failed("trust", member, problem))?;
            self.requests.insert(member.admission(), request);
            self.others_s = self.others_s.max(others_s);
            (self.tell)(&format!(
                "{} trusts both the old and the new CA",
                member.name
            ));
        }
        Ok(self.requests.len() > known)
    }

    /// Has them show certificates of the new authority, and sign with its key if they are servers.
    fn switch(&mut self, late: &[Participant]) -> Result<(), RotationError> {
        // Whoever gets its key may be gone before the next attempt: that one shall have an authority of its own.
        forget_next(self.paths)?;
        for member in late {
            if !member.is_witness {
                self.holders.insert(member.admission());
            }
            let made_s = clock::wall_s().max(member.admitted_s + 1);
            let request = &self.requests[&member.admission()];
            let round = Round::Switch {
                authority: self.new.certificate_pem().to_owned(),
                authority_key: (!member.is_witness).then(|| self.new.key_pem().to_owned()),
                certificate: self.new.sign(request, &member.name, made_s)?,
            };
            ask(self.paths, member, &round, None)
                .map_err(|problem| failed("switch", member, problem))?;
            self.switched.insert(member.admission());
            (self.tell)(&format!(
                "{} uses a certificate from the new CA",
                member.name
            ));
        }
        Ok(())
    }

    /// Has them forget the old authority.
    fn retire(&mut self, late: &[Participant]) -> Result<(), RotationError> {
        for member in late {
            let round = Round::Retire {
                authority: self.new.certificate_pem().to_owned(),
            };
            // Trusting the new one only proves that the member really shows it.
            ask(self.paths, member, &round, Some(self.new.certificate_pem()))
                .map_err(|problem| failed("retire", member, problem))?;
            self.retired.insert(member.admission());
            (self.tell)(&format!("{} trusts only the new CA", member.name));
        }
        Ok(())
    }
}

/// Who takes part, and who is left out.
fn taking_part(members: Vec<Participant>, plan: &Plan) -> (Vec<Participant>, Vec<Participant>) {
    let takes_part =
        |member: &Participant| member.is_online || !plan.without.contains(&member.name);
    members.into_iter().partition(takes_part)
}

/// Leaves nobody out who is there: neither whom the cluster sees, nor who answers this node.
fn check_away(
    paths: &Paths,
    plan: &Plan,
    all: &[Participant],
    away: &[Participant],
) -> Result<(), RotationError> {
    let is_among =
        |members: &[Participant], name: &String| members.iter().any(|one| one.name == *name);
    for name in &plan.without {
        if is_among(all, name) {
            return Err(RotationError::Up(name.clone()));
        }
        if !is_among(away, name) {
            return Err(RotationError::Unknown(name.clone()));
        }
    }
    // A host that is off keeps one waiting: all at once.
    let answers = |member: &Participant| {
        at_any(member, |address| {
            connect(paths, &member.name, address, None)
        })
        .is_ok()
    };
    let there = std::thread::scope(|scope| {
        let asked = away.iter().map(|one| (one, scope.spawn(|| answers(one))));
        let asked: Vec<_> = asked.collect();
        let mut answered = asked.into_iter().map(|(one, it)| (one, it.join()));
        answered.find(|(_, answers)| !matches!(answers, Ok(false)))
    });
    there.map_or(Ok(()), |(one, _)| Err(RotationError::Up(one.name.clone())))
}

/// Nobody would let in a member that was admitted by a clock that was days ahead, and that does not get the new key.
fn check_admissions(all: &[Participant]) -> Result<(), RotationError> {
    let mut without_key = all.iter().filter(|member| member.is_witness);
    let ahead = without_key.find(|member| !is_real(member.admitted_s));
    ahead.map_or(Ok(()), |member| {
        let admitted = OffsetDateTime::from_unix_timestamp(member.admitted_s);
        Err(RotationError::Ahead {
            name: member.name.clone(),
            date: admitted.map_or_else(|_| "?".to_owned(), |at| at.date().to_string()),
        })
    })
}

/// Whose turn it is in a round. This node is the last one: until then it has and trusts what it needs to reach whoever comes late.
fn next(all: &[Participant], done: &BTreeSet<Admission>, own: &str) -> Vec<Participant> {
    let left = all.iter().filter(|one| !done.contains(&one.admission()));
    let (own, others): (Vec<_>, Vec<_>) = left.cloned().partition(|one| one.name == own);
    if others.is_empty() { own } else { others }
}

/// Connects to every member before any hears of a new authority: each that did would go on trusting it while another one is down.
/// Gives the authorities of which they show certificates.
fn reach(paths: &Paths, members: &[Participant]) -> Result<Vec<String>, RotationError> {
    let mut unused = authority::split(&Identity::load(paths)?.authority_pem);
    let mut in_use = Vec::new();
    for member in members {
        let shown = at_any(member, |address| {
            connect(paths, &member.name, address, None).map(|(_, shown)| shown)
        })
        .map_err(|problem| failed("trust", member, problem))?;
        in_use.extend(unused.extract_if(.., |pem| tls::has_signed(pem, &shown)));
    }
    Ok(in_use)
}

fn failed(round: &'static str, member: &Participant, problem: String) -> RotationError {
    RotationError::Member {
        round,
        name: member.name.clone(),
        problem,
    }
}

/// The authority to come: the one of an attempt a moment ago in which nobody got its key, or a new one. Members go on trusting
/// each that they were told of until a rotation is finished, so that not every attempt should bring another one. `after_s`: it must have
/// been made later, Unix seconds.
fn next_authority(paths: &Paths, cluster: &str, after_s: i64) -> Result<Authority, RotationError> {
    let (certificate, key) = (
        files::read(&paths.next_ca_certificate())?,
        files::read(&paths.next_ca_key())?,
    );
    let now_s = clock::wall_s();
    // Members that know of a later one follow no other: somebody else's attempt may have left it.
    let trusted = authority::split(&Identity::load(paths)?.authority_pem);
    let made: Result<Vec<_>, PkiError> = trusted.iter().map(|pem| authority::made(pem)).collect();
    let latest = made?.into_iter().filter(|made| is_real(made.0)).max();
    let now_s = now_s.max(after_s + 1);
    if let (Some(certificate), Some(key)) = (certificate, key) {
        let made = authority::made(&certificate)?;
        if (0..NEXT_S_MAX).contains(&(now_s - made.0)) && Some(made) >= latest && made.0 > after_s {
            return Ok(Authority::load(&certificate, &key)?);
        }
    }
    let made_s = latest.map_or(now_s, |(latest_s, _)| now_s.max(latest_s + 1));
    let new = Authority::create(cluster, made_s)?;
    // Never the key of one beside the certificate of another.
    forget_next(paths)?;
    files::write(&paths.next_ca_key(), new.key_pem().as_bytes(), 0o600)?;
    files::write(
        &paths.next_ca_certificate(),
        new.certificate_pem().as_bytes(),
        0o644,
    )?;
    Ok(new)
}

fn forget_next(paths: &Paths) -> Result<(), FileError> {
    files::remove(&paths.next_ca_key())?;
    files::remove(&paths.next_ca_certificate())
}

/// Has one of these servers sign this node's key anew; gives the certificate, PEM.
///
/// # Errors
/// None of them did; what each said.
pub fn renewed(paths: &Paths, name: &str, servers: &[Participant]) -> Result<String, String> {
    let identity = Identity::load(paths).map_err(|e| e.to_string())?;
    let request = authority::request_for(&identity.key_pem, name).map_err(|e| e.to_string())?;
    let round = Round::Renew { request };
    let mut problems = Vec::new();
    for server in servers {
        for address in &server.addresses {
            let problem = match ask_at(paths, &server.name, address, &round, None) {
                Ok(Answer::Signed { certificate }) => return Ok(certificate),
                Ok(Answer::Refused { reason }) => reason,
                Ok(Answer::Done { .. }) => "unexpected response".to_owned(),
                Err(problem) => problem,
            };
            problems.push(format!("{}: {problem}", server.name));
        }
    }
    Err(match problems.is_empty() {
        true => "no server is connected".to_owned(),
        false => problems.join("; "),
    })
}

/// One round with one member: what it answers.
fn ask(
    paths: &Paths,
    member: &Participant,
    round: &Round,
    only: Option<&str>,
) -> Result<(Vec<u8>, i64), String> {
    let ask = |address: &str| ask_at(paths, &member.name, address, round, only);
    match at_any(member, ask)? {
        Answer::Done { request, others_s } => Ok((request, others_s)),
        Answer::Refused { reason } => Err(format!("rejected the request: {reason}")),
        Answer::Signed { .. } => Err("sent an unexpected response".to_owned()),
    }
}

/// What comes of the first address of a member that answers.
fn at_any<T>(
    member: &Participant,
    mut ask: impl FnMut(&str) -> Result<T, String>,
) -> Result<T, String> {
    let mut problems = Vec::new();
    for address in &member.addresses {
        match ask(address) {
            Ok(answer) => return Ok(answer),
            Err(problem) => problems.push(format!("{address}: {problem}")),
        }
    }
    Err(format!("is unreachable ({})", problems.join("; ")))
}

type Stream = StreamOwned<ClientConnection, TcpStream>;

/// A connection to the node of that name, and the certificate that it shows, DER.
fn connect(
    paths: &Paths,
    name: &str,
    address: &str,
    only: Option<&str>,
) -> Result<(Stream, Vec<u8>), String> {
    let identity = renewal::identity(paths).map_err(|e| e.to_string())?;
    let trusted = only.unwrap_or(&identity.authority_pem);
    let credentials = format!(
        "{}\n{}\n{trusted}",
        identity.certificate_pem, identity.key_pem
    );
    let beside = identity.lasting_pem.as_deref();
    let config = remote::client::config(&credentials, beside, AUTHORITY_PROTOCOL)?;
    let to: SocketAddr = address.parse().map_err(|_| "invalid address".to_owned())?;
    let socket = TcpStream::connect_timeout(&to, LIMIT).map_err(|e| e.to_string())?;
    socket
        .set_read_timeout(Some(LIMIT))
        .map_err(|e| e.to_string())?;
    socket
        .set_write_timeout(Some(LIMIT))
        .map_err(|e| e.to_string())?;
    let connection =
        ClientConnection::new(Arc::new(config), tls::server_name()).map_err(|e| e.to_string())?;
    let mut stream = StreamOwned::new(connection, socket);
    while stream.conn.is_handshaking() {
        stream
            .conn
            .complete_io(&mut stream.sock)
            .map_err(|e| tls::explain(&e))?;
    }
    // The key of the new authority goes to nobody else.
    let shown = stream.conn.peer_certificates().and_then(<[_]>::first);
    let shown = shown.map(|der| der.to_vec()).unwrap_or_default();
    let facts =
        Facts::of_der(&shown).map_err(|_| "the remote node presented no node certificate")?;
    if facts.name != name {
        return Err(format!("the node at this address is `{}`", facts.name));
    }
    Ok((stream, shown))
}

fn ask_at(
    paths: &Paths,
    name: &str,
    address: &str,
    round: &Round,
    only: Option<&str>,
) -> Result<Answer, String> {
    let (mut stream, _) = connect(paths, name, address, only)?;
    let bytes = minicbor::to_vec(round).expect("writing to memory cannot fail");
    let length = u32::try_from(bytes.len()).map_err(|e| e.to_string())?;
    let mut message = length.to_be_bytes().to_vec();
    message.extend_from_slice(&bytes);
    stream.write_all(&message).map_err(|e| tls::explain(&e))?;
    stream.flush().map_err(|e| tls::explain(&e))?;
    let mut length = [0; 4];
    stream
        .read_exact(&mut length)
        .map_err(|e| tls::explain(&e))?;
    let length = u32::from_be_bytes(length) as usize;
    if length > BYTES_MAX {
        return Err("the response is too long".to_owned());
    }
    let mut bytes = vec![0; length];
    stream
        .read_exact(&mut bytes)
        .map_err(|e| tls::explain(&e))?;
    minicbor::decode(&bytes).map_err(|_| "cannot decode the response".to_owned())
}

/// How many authorities a node trusts now: more than one while a rotation is under way.
pub fn trusted(paths: &Paths) -> Result<usize, RotationError> {
    let text = files::read(&paths.ca_certificate())?.unwrap_or_default();
    Ok(authority::split(&text).len())
}
