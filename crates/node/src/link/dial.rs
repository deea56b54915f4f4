//! Dialing: of two nodes the one whose name sorts first dials, again and again, with growing pauses. The other one does
//! when it was not called for long: one that was removed meanwhile would never learn why it stands alone, and one behind a
//! firewall or NAT may be the only one that can. From then on it dials at once, until the other one gets through.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use quorate_core::base::level::Level;
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::hello::{self, Hello};
use super::hub::{Hub, PeerLink};
use super::shown::Shown;
use super::{Problem, connection, tls};

const PAUSE_MS_MIN: u64 = 50;
const PAUSE_MS_MAX: u64 = 500;
/// Between calls to who is no member any more.
const REMOVED_PAUSE_MS_MAX: u64 = 5_000;
/// A connection or handshake that takes longer is given up.
pub(super) const HANDSHAKE_LIMIT: Duration = Duration::from_secs(3);

/// Who is to be called dials after so long without a connection.
const PATIENCE: Duration = Duration::from_secs(5);

/// Looks at a host whose daemon is gone: for as long as the others wait for that daemon.
const LOOKS: u32 = 6;

/// Who begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Turn {
    /// This node.
    Own,
    /// The peer; this node only when that does not happen.
    Peers,
}

/// Keeps one (peer, link) connected for ever.
pub(super) async fn keep(hub: Arc<Hub>, peer: Arc<PeerLink>, turn: Turn) {
    let mut pause_ms = PAUSE_MS_MIN;
    // A daemon that has just started does not know whether the peer can call: it must not be missed for that.
    let half = Duration::from_millis(hub.options().detection_ms / 2);
    let mut patience = (turn == Turn::Peers).then_some(half.min(PATIENCE));
    loop {
        if let Some(patience) = &mut patience {
            tokio::time::sleep(std::mem::replace(patience, PATIENCE)).await;
        }
        if turn == Turn::Peers && peer.is_connected() {
            patience = Some(PATIENCE);
            continue;
        }
        let attempt = tokio::time::timeout(HANDSHAKE_LIMIT, dial(&hub, &peer)).await;
        match attempt {
            Ok(Ok((stream, framing, shown))) => {
                pause_ms = PAUSE_MS_MIN;
                // Both may dial at once after an outage; two connections would take the pieces of one message in turns.
                let replaced = hub.take_over(&peer);
                let epoch = hub.connected(&peer);
                tokio::select! {
                    end = connection::run(stream, &peer, framing, hub.events()) => {
                        hub.disconnected(&peer, epoch, &end);
                        patience = None;
                    }
                    end = shown.distrusted(&hub, peer.link) => {
                        hub.disconnected(&peer, epoch, &end);
                        patience = None;
                    }
                    () = replaced.notified() => {}
                }
            }
            Ok(Err(problem)) => hub.trouble(&peer, &problem),
            Err(_) => hub.trouble(&peer, &Problem::TimedOut),
        }
        // Spread by up to a half, so that nodes that were cut off together do not come back in step.
        let spread = u64::from(crate::pki::random::<1>()[0]) * pause_ms / 512;
        tokio::time::sleep(Duration::from_millis(pause_ms + spread)).await;
        pause_ms = next_pause_ms(pause_ms, peer.is_removed);
    }
}

/// Who was removed, or given up with `quorate recover`, hears of it when it is back. It calls by itself, and may never come.
fn next_pause_ms(pause_ms: u64, is_removed: bool) -> u64 {
    let max = match is_removed {
        true => REMOVED_PAUSE_MS_MAX,
        false => PAUSE_MS_MAX,
    };
    (pause_ms * 2).min(max)
}

/// After the end of a connection that the peer had begun: whether anybody would still take one. First in the middle of the
/// detection time: a daemon that is only started anew is back by then. Then again, as long as its host says that nobody
/// listens.
pub(super) async fn look(hub: &Hub, peer: &PeerLink) {
    let half = Duration::from_millis(hub.options().detection_ms / 2);
    for _ in 0..LOOKS {
        tokio::time::sleep(half).await;
        if peer.is_connected() {
            return;
        }
        // What it tells was told by then.
        match tokio::time::timeout(half, connect(hub, peer)).await {
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => {}
            _ => return,
        }
    }
}

async fn dial(hub: &Hub, peer: &PeerLink) -> Result<(TlsStream<TcpStream>, Level, Shown), Problem> {
    let stream = connect(hub, peer).await?;
    connection::prepare(&stream, hub.options().detection_ms)?;
    let configs = hub.tls().get();
    let mut stream = TlsConnector::from(configs.dial.clone())
        .connect(tls::server_name(), stream)
        .await?;
    let shown = Shown::read(stream.get_ref().1.peer_certificates(), &configs)
        .ok_or(Problem::NoNodeCertificate)?;
    if shown.facts.name != peer.name.0 {
        return Err(Problem::OtherNode(shown.facts.name));
    }
    hub.admit(peer, &shown)?;
    let speaks = hub.options().speaks;
    let own = hello::welcome(speaks, peer.link.0, &hub.options().cluster);
    hello::send(&mut stream, &own).await?;
    // In TLS 1.3 a refusal of our certificate arrives only with the first read.
    match hello::receive(&mut stream).await? {
        Hello::Welcome {
            version, oldest, ..
        } => Ok((stream, hello::common(speaks, version, oldest)?, shown)),
        Hello::Refused { reason } => Err(Problem::Refused(reason)),
    }
}

async fn connect(hub: &Hub, peer: &PeerLink) -> io::Result<TcpStream> {
    let to: SocketAddr = peer
        .address
        .parse()
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "invalid address"))?;
    // From this node's own address on that link, so that the traffic takes that network and no other.
    let own = hub.options().addresses.get(usize::from(peer.link.0));
    let connected = open(to, own.map(SocketAddr::ip)).await;
    if let Err(error) = &connected
        && error.kind() == io::ErrorKind::ConnectionRefused
    {
        hub.events().refused(&peer.name);
    }
    connected
}

async fn open(to: SocketAddr, from: Option<IpAddr>) -> io::Result<TcpStream> {
    let socket = if to.is_ipv4() {
        TcpSocket::new_v4()?
    } else {
        TcpSocket::new_v6()?
    };
    connection::keep_segments_short(&socket);
    if let Some(from) = from.filter(|from| from.is_ipv4() == to.is_ipv4()) {
        socket.bind(SocketAddr::new(from, 0))?;
    }
    socket.connect(to).await
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Either side does it alone: the other one may be of an earlier version.
    #[tokio::test]
    async fn segments_are_short_in_both_directions() {
        for (dials, listens) in [(true, false), (false, true)] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            if listens {
                connection::keep_segments_short(&listener);
            }
            let to = listener.local_addr().unwrap();
            let near = match dials {
                true => open(to, None).await.unwrap(),
                false => TcpStream::connect(to).await.unwrap(),
            };
            let (far, _) = listener.accept().await.unwrap();
            for stream in [near, far] {
                let bytes = socket2::SockRef::from(&stream).tcp_mss().unwrap();
                assert!(bytes <= 1200, "{bytes}");
            }
        }
    }

    /// Nobody may ever listen there again.
    #[test]
    fn who_was_removed_is_called_seldom() {
        let after_many = |is_removed| {
            (0..20).fold(PAUSE_MS_MIN, |pause_ms, _| {
                next_pause_ms(pause_ms, is_removed)
            })
        };
        assert_eq!(after_many(false), PAUSE_MS_MAX);
        assert_eq!(after_many(true), REMOVED_PAUSE_MS_MAX);
    }
}
