//! The number by which a client knows its connection is that on its first server. A `KILL` must reach the present one, and never another.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// No server has a connection with this number.
const NONE: u32 = 0;

#[derive(Debug, Clone, Copy)]
pub struct Ids {
    pub known_to_client: u32,
    pub on_server: Option<u32>,
}

/// By the connector's own number of each session.
#[derive(Debug, Default)]
pub struct Directory(Mutex<HashMap<u64, Ids>>);

impl Directory {
    fn all(&self) -> MutexGuard<'_, HashMap<u64, Ids>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn set_on_server(&self, session: u64, on_server: Option<u32>) {
        self.all()
            .entry(session)
            .and_modify(|ids| ids.on_server = on_server);
    }

    pub fn insert(&self, session: u64, ids: Ids) {
        self.all().insert(session, ids);
    }

    pub fn remove(&self, session: u64) {
        self.all().remove(&session);
    }

    /// The connection that a client means by `id`. If it could mean two, it is none.
    pub fn actual(&self, id: u32) -> u32 {
        let all = self.all();
        let mut meant = all
            .values()
            .filter(|ids| ids.known_to_client == id || ids.on_server == Some(id));
        match (meant.next(), meant.next()) {
            (None, _) => id,
            (Some(ids), None) => ids.on_server.unwrap_or(NONE),
            (Some(_), Some(_)) => NONE,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_leads_to_one_connection_or_to_none() {
        let directory = Directory::default();
        for (session, known_to_client, on_server) in [
            (1, 10, Some(20)),
            (2, 11, None),
            (3, 12, Some(21)),
            (4, 12, Some(12)),
        ] {
            directory.insert(
                session,
                Ids {
                    known_to_client,
                    on_server,
                },
            );
        }
        assert_eq!(
            [10, 20, 11, 12, 99].map(|id| directory.actual(id)),
            [20, 20, NONE, NONE, 99]
        );
    }
}
