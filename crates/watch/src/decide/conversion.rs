//! How and when the writer converts a table that Galera does not replicate.

use std::collections::BTreeMap;

use quorate_mariadb::engines::Table;

/// A table that must be copied is left alone until its creator has had this long to add indexes, or to drop it again.
const SETTLE_MS: u64 = 3_000;
/// The pause after a failure doubles between these. A client's schema change can be the cause, and `status` names the table meanwhile.
const FIRST_PAUSE_MS: u64 = 250;
const PAUSE_MS_MAX: u64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// The table is equal on all servers, so each converts its own.
    Alter,
    /// The other servers may lack the table or its rows.
    Copy,
}

struct Pending {
    method: Method,
    due_ms: u64,
    /// The pause after the next failure.
    pause_ms: u64,
}

/// The tables that are still to be converted.
#[derive(Default)]
pub struct Conversions(BTreeMap<Table, Pending>);

impl Conversions {
    /// Takes the present tables. `may_differ` says that the server has changed something without Galera since the last call.
    pub fn note(&mut self, now_ms: u64, tables: Vec<Table>, may_differ: bool) {
        // A table that is renamed looks like a new one.
        let may_differ = may_differ
            || (self.0.iter())
                .any(|(table, pending)| pending.method == Method::Copy && !tables.contains(table));
        self.0.retain(|table, _| tables.contains(table));
        for table in tables {
            let pending = self.0.entry(table).or_insert(Pending {
                method: Method::Alter,
                due_ms: now_ms,
                pause_ms: FIRST_PAUSE_MS,
            });
            if may_differ && pending.method == Method::Alter {
                pending.method = Method::Copy;
                pending.due_ms = pending.due_ms.max(now_ms + SETTLE_MS);
            }
        }
    }

    /// The next table to convert.
    pub fn due(&self, now_ms: u64) -> Option<(Table, Method)> {
        let (table, pending) = self.0.iter().find(|(_, it)| it.due_ms <= now_ms)?;
        Some((table.clone(), pending.method))
    }

    pub fn converted(&mut self, table: &Table) {
        self.0.remove(table);
    }

    pub fn failed(&mut self, now_ms: u64, table: &Table) {
        if let Some(pending) = self.0.get_mut(table) {
            pending.due_ms = now_ms + pending.pause_ms;
            pending.pause_ms = PAUSE_MS_MAX.min(2 * pending.pause_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(name: &str) -> Table {
        Table {
            database: "d".to_owned(),
            name: name.to_owned(),
        }
    }

    #[test]
    fn a_replicated_table_is_altered_at_once_and_again_only_after_a_pause() {
        let mut all = Conversions::default();
        all.note(0, vec![table("t")], false);
        assert_eq!(all.due(0), Some((table("t"), Method::Alter)));
        all.failed(0, &table("t"));
        all.failed(250, &table("t"));
        all.note(300, vec![table("t")], false);
        assert_eq!(all.due(749), None);
        assert!(all.due(750).is_some());
    }

    #[test]
    fn a_table_that_may_differ_is_never_altered_even_under_another_name() {
        let mut all = Conversions::default();
        all.note(0, vec![table("t")], true);
        all.note(100, vec![table("t")], false);
        assert_eq!(all.due(100), None);
        assert_eq!(all.due(SETTLE_MS), Some((table("t"), Method::Copy)));
        all.note(200, vec![table("u")], false);
        assert_eq!(all.due(200 + SETTLE_MS), Some((table("u"), Method::Copy)));
    }
}
