//! The connections that the holder of the address has announced.

use std::collections::BTreeMap;

use super::Connection;

/// The holder announces all its connections at this interval.
pub const REPEAT_MS: u64 = 5_000;
/// A connection that two of those announcements have left out has ended.
const KEEP_MS: u64 = 5 * REPEAT_MS / 2;
/// Further connections are ignored.
const CONNECTIONS_MAX: usize = 200_000;

/// Its clock runs only while announcements arrive, so nothing is forgotten however long a fencing takes.
#[derive(Debug, Default)]
pub struct Table {
    /// When each was last announced.
    connections: BTreeMap<Connection, u64>,
    clock_ms: u64,
    heard_ms: u64,
    pruned_ms: u64,
}

impl Table {
    pub fn add(&mut self, now_ms: u64, announced: Vec<Connection>) {
        self.clock_ms += now_ms.saturating_sub(self.heard_ms).min(REPEAT_MS);
        self.heard_ms = now_ms;
        if self.clock_ms >= self.pruned_ms + REPEAT_MS / 5 {
            self.pruned_ms = self.clock_ms;
            (self.connections).retain(|_, at_ms| *at_ms + KEEP_MS > self.clock_ms);
        }
        for connection in announced {
            if self.connections.len() < CONNECTIONS_MAX
                || self.connections.contains_key(&connection)
            {
                self.connections.insert(connection, self.clock_ms);
            }
        }
    }

    pub fn all(&self) -> Vec<Connection> {
        self.connections.keys().copied().collect()
    }

    pub fn take(&mut self) -> Vec<Connection> {
        std::mem::take(&mut self.connections).into_keys().collect()
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;

    fn connection(number: u32) -> Connection {
        Connection {
            client: SocketAddr::new(number.to_be_bytes().into(), 40_000),
            port: 3306,
        }
    }

    #[test]
    fn a_connection_is_forgotten_only_when_announcements_leave_it_out() {
        let after = |times_ms: &[u64]| {
            let mut table = Table::default();
            table.add(0, vec![connection(1), connection(2)]);
            for now_ms in times_ms {
                table.add(*now_ms, vec![connection(2)]);
            }
            table.take().len()
        };
        assert_eq!(after(&[5_000, 10_000]), 2);
        assert_eq!(after(&[5_000, 10_000, 15_000]), 1);
        assert_eq!(after(&[3_600_000]), 2, "silence is no news");
    }

    #[test]
    fn a_flood_does_not_displace_known_connections() {
        let mut table = Table::default();
        table.add(0, vec![connection(u32::MAX)]);
        table.add(1, (0..300_000).map(connection).collect());
        let kept = table.take();
        assert_eq!(kept.len(), CONNECTIONS_MAX);
        assert!(kept.contains(&connection(u32::MAX)));
    }
}
