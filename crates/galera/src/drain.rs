//! Which of the writer's sessions a drain closes, and when it ends.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// A pool tests a connection just before it uses it, so one that was active a moment ago is left alone.
const POOLED_IDLE: Duration = Duration::from_millis(100);
/// A request can pause for this long between two statements.
const NEW_IDLE: Duration = Duration::from_millis(1000);

/// A session that came through the network.
#[derive(Debug, Clone, Default)]
pub struct Client {
    /// The session's number.
    pub id: u64,
    /// Without the port.
    pub address: String,
    /// The client's port.
    pub port: u16,
    /// `None` while it logs in or runs a statement.
    pub idle: Option<Duration>,
    /// It began seconds ago, so it probably serves one request and then ends by itself.
    pub is_new: bool,
    /// It is the one by which `quorate connect` hears of a drain. That moves its other sessions, and then closes this one.
    pub is_connector: bool,
}

impl Client {
    /// Whether the drain of the virtual address ends this session. `connected` has the clients of the address's database ports, so a
    /// session that came through an entrance stays. Those of `servers` are drained later, unless they are a connector's.
    #[must_use]
    pub fn leaves_with_address(&self, servers: &[IpAddr], connected: &[SocketAddr]) -> bool {
        // A server that resolves names shows no address to compare.
        let Ok(address) = self.address.parse() else {
            return true;
        };
        self.is_connector
            || !servers.contains(&address)
                && connected.contains(&SocketAddr::new(address, self.port))
    }
}

/// What to do now.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Round {
    /// Their statement is interrupted, as the notice.
    pub connectors: Vec<u64>,
    /// They are closed unless they have a transaction. A pool replaces them without an error.
    pub unused: Vec<u64>,
    /// Their time is over.
    pub late: Vec<u64>,
    /// Nothing is worth waiting for.
    pub is_last: bool,
}

/// How long a drain can take, if pooled sessions get `patience`.
#[must_use]
pub fn limit(patience: Duration) -> Duration {
    2 * patience
}

/// Decides after `elapsed`.
#[must_use]
pub fn round(clients: &[Client], elapsed: Duration, patience: Duration) -> Round {
    let connectors = Vec::from_iter(clients.iter().filter(|client| client.is_connector));
    let mut round = Round {
        connectors: connectors.iter().map(|connector| connector.id).collect(),
        is_last: true,
        ..Round::default()
    };
    for client in clients {
        let is_carried = connectors
            .iter()
            .any(|connector| connector.address == client.address);
        let is_late = elapsed >= patience && !is_carried && !client.is_new;
        match client.idle {
            _ if is_carried => {}
            Some(_) if is_late => round.late.push(client.id),
            Some(idle) if idle > if client.is_new { NEW_IDLE } else { POOLED_IDLE } => {
                round.unused.push(client.id);
            }
            _ => {}
        }
        round.is_last &= is_late || elapsed >= limit(patience);
    }
    round
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn idle(id: u64, milliseconds: u64) -> Client {
        Client {
            id,
            address: format!("10.0.0.{id}"),
            idle: Some(Duration::from_millis(milliseconds)),
            ..Client::default()
        }
    }

    #[test]
    fn a_pooled_session_is_closed_at_its_first_pause_or_when_its_time_is_over() {
        let clients = [
            idle(1, 101),
            idle(2, 5),
            Client {
                idle: None,
                ..idle(3, 0)
            },
        ];
        assert_eq!(
            round(&clients, Duration::ZERO, SECOND),
            Round {
                unused: vec![1],
                ..Round::default()
            }
        );
        assert_eq!(
            round(&clients[1..], SECOND, SECOND),
            Round {
                late: vec![2],
                is_last: true,
                ..Round::default()
            }
        );
        assert!(round(&[], Duration::ZERO, SECOND).is_last);
    }

    #[test]
    fn only_the_sessions_at_the_address_leave_with_it() {
        let servers = ["10.0.0.1".parse().unwrap()];
        let connected = ["10.0.0.1:40000", "10.0.0.7:40000"].map(|it| it.parse().unwrap());
        let leaves = |address: &str, port, is_connector| {
            let client = Client {
                address: address.to_owned(),
                port,
                is_connector,
                ..Client::default()
            };
            client.leaves_with_address(&servers, &connected)
        };
        assert!(leaves("10.0.0.7", 40_000, false));
        assert!(!leaves("10.0.0.7", 40_001, false), "at an entrance");
        assert!(!leaves("10.0.0.1", 40_000, false), "a server's");
        assert!(leaves("10.0.0.1", 40_000, true));
        assert!(leaves("app.example.org", 40_000, false));
    }

    #[test]
    fn the_session_of_one_request_may_pause_and_gets_longer() {
        let clients = [Client {
            is_new: true,
            ..idle(1, 400)
        }];
        assert_eq!(round(&clients, SECOND, SECOND), Round::default());
        assert!(round(&clients, 2 * SECOND, SECOND).is_last);
    }

    #[test]
    fn a_connector_is_told_and_its_sessions_are_left_to_it() {
        let clients = [
            Client {
                id: 9,
                idle: None,
                is_connector: true,
                ..idle(1, 0)
            },
            idle(1, 5000),
            idle(2, 5000),
        ];
        assert_eq!(
            round(&clients, SECOND, SECOND),
            Round {
                connectors: vec![9],
                late: vec![2],
                ..Round::default()
            }
        );
    }
}
