//! Reads the primary view with `wsrep_sync_wait`, whenever `quorate_galera` wants it confirmed.

use std::time::Duration;

use quorate_galera::{Absences, Cluster, ConfirmedView, Observation};

use super::observer::{VIEW, WORKER_LIMIT};
use super::worker::{Pending, Worker};
use crate::sql::Database;

/// The answer usually comes within this time, and is then recorded together with the view.
const PATIENCE: Duration = Duration::from_millis(50);

#[derive(Default)]
pub struct Confirmer {
    pending: Option<Pending<Option<ConfirmedView>>>,
}

impl Confirmer {
    /// Brings `server.confirmed` up to date. The read waits for as long as the server's applier does, so `database` must not be the
    /// connection that shows whether the server answers.
    pub fn poll(
        &mut self,
        database: &Worker<Database>,
        cluster: &Cluster,
        server: &mut Observation,
    ) {
        let (pending, limit) = match self.pending.take() {
            Some(pending) => (pending, Duration::ZERO),
            None => {
                let Some(absences) = cluster.absences_to_confirm(server) else {
                    return;
                };
                let pending = database.submit(|database| confirm(database, absences));
                (pending, PATIENCE)
            }
        };
        match pending.wait(limit) {
            Some(Some(confirmed)) => server.confirmed = Some(confirmed),
            Some(None) => {}
            None => self.pending = Some(pending),
        }
    }
}

/// It fails outside the primary component, and after Galera's `repl.causal_read_timeout`.
fn confirm(database: &mut Database, absences: Absences) -> Option<ConfirmedView> {
    let mut query = |statement| database.query(statement, WORKER_LIMIT).ok();
    query("SET wsrep_sync_wait = 1")?;
    let members = query(VIEW)?;
    let last = query("SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'")?;
    let names = members.into_iter().filter_map(|row| row.into_iter().next());
    absences.confirmed_by(names.collect(), last.first()?.get(1)?.parse().ok()?)
}
