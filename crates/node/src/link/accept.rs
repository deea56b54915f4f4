//! Accepting: one listener a link. A peer is told apart from a node that wants to join by the protocol it names.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use quorate_core::api::event::Link;
use quorate_core::base::ids::NodeName;
use quorate_core::base::level::Level;
use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, oneshot};
use tokio_rustls::server::TlsStream;
use tokio_rustls::{LazyConfigAcceptor, StartHandshake};

use super::dial::{self, HANDSHAKE_LIMIT};
use super::hello::{self, Hello};
use super::hub::{Hub, PeerLink};
use super::shown::Shown;
use super::{Problem, connection, tls};
use crate::pki::certificate::operator_of;

/// Most handshakes at once; more wait in the kernel's queue.
const HANDSHAKES_MAX: usize = 32;
/// Most of them with strangers: those who connect and say nothing must not keep a member out.
const STRANGERS_MAX: usize = 16;
const BIND_PAUSE: Duration = Duration::from_millis(500);

/// Handshakes with strangers, oldest first; one ends when its seat is dropped.
#[derive(Default)]
struct Strangers(Vec<(IpAddr, oneshot::Sender<()>)>);

impl Strangers {
    /// Where all seats are taken, the address that has most of them loses its oldest: newcomers and operators are strangers, too.
    fn seat(&mut self, from: IpAddr, seat: oneshot::Sender<()>) {
        self.0.retain(|(_, seat)| !seat.is_closed());
        self.0.push((from, seat));
        if self.0.len() > STRANGERS_MAX {
            let seats = |ip: IpAddr| self.0.iter().filter(|(other, _)| *other == ip).count();
            let places = (0..self.0.len()).rev();
            let greediest = places.max_by_key(|place| seats(self.0[*place].0));
            self.0.remove(greediest.unwrap_or(0));
        }
    }
}

/// Listens on a link for ever.
pub(super) async fn listen(hub: Arc<Hub>, link: Link, address: SocketAddr) {
    let slots = Arc::new(Semaphore::new(HANDSHAKES_MAX));
    let mut strangers = Strangers::default();
    let mut is_first = true;
    let listener = loop {
        match TcpListener::bind(address).await {
            Ok(listener) => break listener,
            // The address may come up after the daemon.
            Err(e) => {
                if is_first {
                    hub.events().log_warn(format!(
                        "Cannot listen on {address} (link {link}): {e}. Retrying."
                    ));
                }
                is_first = false;
                tokio::time::sleep(BIND_PAUSE).await;
            }
        }
    };
    connection::keep_segments_short(&listener);
    hub.listening(link, &listener);
    loop {
        let slot = slots
            .clone()
            .acquire_owned()
            .await
            .expect("the semaphore is never closed");
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(e) => {
                hub.stranger(
                    None,
                    None,
                    &Problem::Other(format!("cannot accept connections: {e}")),
                );
                tokio::time::sleep(BIND_PAUSE).await;
                continue;
            }
        };
        let (seat, displaced) = oneshot::channel();
        // A member keeps its seat itself.
        let mut seat = Some(seat);
        if let Some(seat) = seat.take_if(|_| !hub.is_at_home(from.ip())) {
            strangers.seat(from.ip(), seat);
        }
        let hub = hub.clone();
        tokio::spawn(async move {
            let mut name = None;
            let greeting = tokio::select! {
                greeting = tokio::time::timeout(HANDSHAKE_LIMIT, greet(&hub, link, stream, &mut name)) => greeting,
                _ = displaced => Ok(Err(Problem::TooManyStrangers)),
            };
            drop((slot, seat));
            match greeting {
                Ok(Ok(Some(peer))) => peer.await,
                Ok(Ok(None)) => {}
                Ok(Err(problem)) => hub.stranger(Some(from), name, &problem),
                Err(_) => hub.stranger(Some(from), name, &Problem::HandshakeTimedOut),
            }
        });
    }
}

fn offers(start: &StartHandshake<TcpStream>, protocol: &[u8]) -> bool {
    start
        .client_hello()
        .alpn()
        .is_some_and(|mut offered| offered.any(|p| p == protocol))
}

fn chain(stream: &TlsStream<TcpStream>) -> Option<&[CertificateDer<'static>]> {
    stream.get_ref().1.peer_certificates()
}

/// The peer that shows this.
fn member(hub: &Hub, shown: &Shown, link: Link) -> Result<Arc<PeerLink>, Problem> {
    let name = &shown.facts.name;
    let peer = hub
        .peer(&NodeName(name.clone()), link)
        .ok_or_else(|| Problem::NotMember(name.clone()))?;
    hub.admit(&peer, shown).map(|()| peer)
}

type Served = std::pin::Pin<Box<dyn Future<Output = ()> + Send>>;

/// The handshake. Gives what then serves the connection, or nothing where somebody else does. It sets `name` once a node
/// has proved it.
async fn greet(
    hub: &Arc<Hub>,
    link: Link,
    stream: TcpStream,
    name: &mut Option<String>,
) -> Result<Option<Served>, Problem> {
    connection::prepare(&stream, hub.options().detection_ms)?;
    let acceptor = LazyConfigAcceptor::new(rustls::server::Acceptor::default(), stream);
    let start = acceptor.await?;
    let configs = hub.tls().get();
    let wants_to_join = offers(&start, tls::JOIN_PROTOCOL);
    if wants_to_join {
        let stream = start.into_stream(configs.join.clone()).await?;
        hub.events().join(stream);
        return Ok(None);
    }
    if offers(&start, tls::CLIENT_PROTOCOL) {
        let stream = start.into_stream(configs.client.clone()).await?;
        let operator = chain(&stream)
            .and_then(<[_]>::first)
            .and_then(|der| operator_of(der).ok().flatten())
            .ok_or(Problem::NoOperatorCertificate)?;
        hub.events().client(stream, operator);
        return Ok(None);
    }
    if offers(&start, tls::AUTHORITY_PROTOCOL) {
        let stream = start.into_stream(configs.authority.clone()).await?;
        let (facts, part) = Shown::read(chain(&stream), &configs)
            .and_then(|shown| hub.part_of(&shown).map(|part| (shown.facts, part)))
            .ok_or(Problem::MembersOnly)?;
        hub.events().rotation(stream, facts, part);
        return Ok(None);
    }
    let mut stream = start.into_stream(configs.accept.clone()).await?;
    let shown = Shown::read(chain(&stream), &configs).ok_or(Problem::NoNodeCertificate)?;
    *name = Some(shown.facts.name.clone());
    hub.await_peers().await;
    let speaks = hub.options().speaks;
    let verdict = match hello::receive(&mut stream).await {
        Ok(Hello::Welcome {
            version,
            oldest,
            link: theirs,
            ..
        }) => hello::common(speaks, version, oldest).and_then(|framing| match theirs == link.0 {
            true => member(hub, &shown, link).map(|peer| (peer, framing)),
            false => Err(Problem::LinksSwapped {
                theirs: Link(theirs),
                own: link,
            }),
        }),
        Ok(Hello::Refused { reason }) => Err(Problem::Refused(reason)),
        Err(error) => Err(error.into()),
    };
    let (peer, framing) = match verdict {
        Ok(greeted) => greeted,
        Err(problem) => {
            let refusal = Hello::Refused {
                reason: problem.to_string(),
            };
            // The other side learns why if it still listens.
            let _ = hello::send(&mut stream, &refusal).await;
            return Err(problem);
        }
    };
    let own = hello::welcome(speaks, link.0, &hub.options().cluster);
    hello::send(&mut stream, &own).await?;
    Ok(Some(Box::pin(serve(
        hub.clone(),
        peer,
        stream,
        framing,
        shown,
    ))))
}

/// Serves a connection that a peer has begun.
async fn serve<S: AsyncRead + AsyncWrite + Unpin>(
    hub: Arc<Hub>,
    peer: Arc<PeerLink>,
    stream: S,
    framing: Level,
    shown: Shown,
) {
    let replaced = hub.take_over(&peer);
    // Removed since it was greeted, or known by another address: nobody would end this connection, and nothing is sent over it.
    let present = hub.peer(&peer.name, peer.link);
    if !present.is_some_and(|present| Arc::ptr_eq(&present, &peer)) {
        return;
    }
    let epoch = hub.connected(&peer);
    tokio::select! {
        end = connection::run(stream, &peer, framing, hub.events()) => {
            hub.disconnected(&peer, epoch, &end);
            dial::look(&hub, &peer).await;
        }
        end = shown.distrusted(&hub, peer.link) => hub.disconnected(&peer, epoch, &end),
        // A newer connection of the same peer: this one is a leftover.
        () = replaced.notified() => {}
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::event::{Part, Peer};
    use rustls::pki_types::pem::PemObject;

    use super::super::HubOptions;
    use super::super::hub::LinkEvents;
    use super::super::tls::{Identity, TlsConfigs, TlsHolder};
    use super::*;
    use crate::clock;
    use crate::pki::authority::{Authority, NODE_DAYS};

    struct Silent;

    impl LinkEvents for Silent {
        fn frame(&self, _: &NodeName, _: Link, _: Vec<u8>) {}
        fn join(&self, _: TlsStream<TcpStream>) {}
        fn log_info(&self, _: String) {}
        fn log_warn(&self, _: String) {}
    }

    /// The other side took the link for a good one, and heard nothing over it.
    #[tokio::test]
    async fn who_is_forgotten_while_he_is_greeted_is_not_served() {
        let authority = Authority::create("test", clock::wall_s()).unwrap();
        let own = authority.issue("a", clock::wall_s(), NODE_DAYS);
        let (certificate_pem, key_pem) = own.unwrap();
        let identity = Identity {
            authority_pem: authority.certificate_pem().to_owned(),
            certificate_pem,
            lasting_pem: None,
            key_pem,
        };
        let options = HubOptions {
            name: "a".into(),
            cluster: "test".into(),
            addresses: vec!["127.0.0.1:0".parse().unwrap()],
            detection_ms: 1000,
            speaks: Level::CURRENT,
        };
        let tls = TlsHolder::new(TlsConfigs::new(&identity).unwrap());
        let own = CertificateDer::from_pem_slice(identity.certificate_pem.as_bytes()).unwrap();
        let shown = Shown::read(Some(&[own]), &tls.get()).unwrap();
        let hub = Hub::start(options, tls, Arc::new(Silent));
        let at = |address: &str| Peer {
            name: "b".into(),
            addresses: vec![address.to_owned()],
            fingerprint: String::new(),
            admitted_wall_ms: 0,
            part: Part::Server,
        };
        for next in [vec![], vec![at("127.0.0.1:8")]] {
            hub.set_peers(&[at("127.0.0.1:9")]);
            let greeted = hub.peer(&"b".into(), Link(0)).unwrap();
            hub.set_peers(&next);
            let (near, _far) = tokio::io::duplex(64);
            tokio::select! {
                biased;
                () = serve(hub.clone(), greeted, near, Level::CURRENT, shown.clone()) => {}
                () = std::future::ready(()) => panic!("it is served"),
            }
        }
    }
}
