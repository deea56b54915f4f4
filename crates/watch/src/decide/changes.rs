//! The tables whose rows the servers compare.
//!
//! Galera sends changed rows as they are, but each server runs a schema change itself. So that is where rows can come to differ, as
//! with a new column whose default is `UUID()`.

use std::collections::BTreeMap;

/// It keeps the server's report small.
const TABLES_MAX: usize = 40;

/// The tables that were created or changed lately.
#[derive(Default)]
pub struct ChangedTables {
    /// The checksum of each table's definition. It is absent until they were read once.
    definitions: Option<BTreeMap<String, u64>>,
    /// The latest change is last.
    changed: Vec<String>,
}

impl ChangedTables {
    /// Takes the current definitions.
    pub fn note(&mut self, definitions: BTreeMap<String, u64>) {
        if let Some(before) = &self.definitions {
            let is_same = |name: &String| before.get(name) == definitions.get(name);
            self.changed.retain(is_same);
            let changed = definitions.keys().filter(|name| !is_same(name));
            self.changed.extend(changed.cloned());
            let surplus = self.changed.len().saturating_sub(TABLES_MAX);
            self.changed.drain(..surplus);
        }
        self.definitions = Some(definitions);
    }

    pub fn names(&self) -> &[String] {
        &self.changed
    }

    /// The servers have had the time to compare them.
    pub fn forget(&mut self) {
        self.changed.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tables<const N: usize>(all: [(&str, u64); N]) -> BTreeMap<String, u64> {
        all.map(|(name, sum)| (name.to_owned(), sum)).into()
    }

    #[test]
    fn new_and_changed_tables_are_kept_until_they_are_dropped_or_forgotten() {
        let mut changes = ChangedTables::default();
        changes.note(tables([("a", 1), ("b", 1)]));
        assert!(changes.names().is_empty());
        changes.note(tables([("a", 1), ("b", 2), ("c", 1), ("d", 1)]));
        changes.note(tables([("a", 1), ("b", 3), ("c", 1)]));
        assert_eq!(changes.names(), ["c", "b"]);
        changes.forget();
        changes.note(tables([("a", 1), ("b", 3), ("c", 1)]));
        assert!(changes.names().is_empty());
    }

    #[test]
    fn only_the_latest_changes_are_kept() {
        let mut changes = ChangedTables::default();
        for count in 0..=50 {
            changes.note((0..count).map(|n| (format!("t{n}"), 1)).collect());
        }
        assert_eq!(changes.names().len(), TABLES_MAX);
        assert_eq!(changes.names()[0], "t10");
    }
}
