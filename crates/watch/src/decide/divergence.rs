//! When a server's data is replaced because a schema change has had another result there than on the writer.
//!
//! Galera does not notice that. The writer has what the client was told, provided that it was already the writer when the servers last
//! agreed. The two reports are never from the same moment, so a difference counts only if neither side of it changes for some time.

use std::collections::BTreeMap;

use quorate_galera::contents::Contents;

/// Longer than the time for which a report can be out of date.
const LASTING_MS: u64 = 10_000;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    /// With the writer's checksums.
    Definitions(BTreeMap<String, u64>),
    /// In a table's sample.
    Rows {
        table: String,
        own: u64,
        theirs: u64,
    },
}

/// `None` if the reports cannot be compared.
fn differences(own: &Contents, theirs: &Contents) -> Option<Vec<Difference>> {
    let (own_schemas, their_schemas) = (own.schemas.as_ref())
        .zip(theirs.schemas.as_ref())
        .filter(|_| own.version == theirs.version)?;
    if own_schemas != their_schemas {
        return Some(vec![Difference::Definitions(their_schemas.clone())]);
    }
    let differing = own.samples.iter().filter_map(|(table, &own)| {
        let theirs = *theirs.samples.get(table)?;
        let table = table.clone();
        (own != theirs).then_some(Difference::Rows { table, own, theirs })
    });
    Some(differing.collect())
}

/// One server's memory.
#[derive(Default)]
pub struct Divergence {
    /// The writer's name and term when this server last agreed with it.
    agreed_under: Option<(String, u64)>,
    /// Since when each difference has lasted.
    differing_since_ms: BTreeMap<Difference, u64>,
    /// The differences for which a copy was last requested. A second one would not help.
    copied: Vec<Difference>,
}

impl Divergence {
    /// An operator may be changing one server on purpose.
    pub fn suspend(&mut self) {
        *self = Self::default();
    }

    /// Whether this server now requests a copy of the writer's data.
    pub fn needs_copy(
        &mut self,
        now_ms: u64,
        own: &Contents,
        writer: &str,
        theirs: &Contents,
    ) -> bool {
        let tenure = (writer.to_owned(), theirs.term);
        self.agreed_under.take_if(|agreed| *agreed != tenure);
        let before = std::mem::take(&mut self.differing_since_ms);
        let Some(differences) = differences(own, theirs) else {
            return false;
        };
        if differences.is_empty() {
            (self.agreed_under, self.copied) = (Some(tenure), Vec::new());
        }
        // Nothing that only this server has may be lost.
        let is_writer_complete = theirs.unreadable.is_none()
            && theirs.tables >= own.tables
            && own.with_own_rows.is_none();
        if self.agreed_under.is_none() || !is_writer_complete {
            return false;
        }
        for difference in differences.iter().filter(|it| !self.copied.contains(it)) {
            let since_ms = before.get(difference).copied().unwrap_or(now_ms);
            self.differing_since_ms.insert(difference.clone(), since_ms);
        }
        let is_due =
            (self.differing_since_ms.values()).any(|since_ms| now_ms - since_ms >= LASTING_MS);
        if is_due {
            self.copied = differences;
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(sum: u64, tables: usize) -> Contents {
        Contents {
            schemas: Some([("d".to_owned(), sum)].into()),
            tables,
            ..Contents::default()
        }
    }

    fn agreed_under(writer: &str) -> Divergence {
        let mut divergence = Divergence::default();
        assert!(!divergence.needs_copy(0, &report(1, 5), writer, &report(1, 5)));
        divergence
    }

    /// The seconds, of one minute, in which a copy is requested.
    fn requests(mut divergence: Divergence, theirs: &Contents) -> Vec<u64> {
        Vec::from_iter(
            (1..60)
                .filter(|second| divergence.needs_copy(second * 1000, &report(1, 5), "a", theirs)),
        )
    }

    #[test]
    fn a_lasting_difference_gets_one_copy() {
        assert_eq!(requests(agreed_under("a"), &report(2, 5)), [11]);
    }

    #[test]
    fn rows_differ_only_if_neither_sample_changes() {
        let sampled = |sum| Contents {
            samples: [("t".to_owned(), sum)].into(),
            ..report(1, 5)
        };
        let requests = |own: fn(u64) -> u64, theirs: fn(u64) -> u64| {
            let mut divergence = agreed_under("a");
            Vec::from_iter((1..60).filter(|&second| {
                let (own, theirs) = (sampled(own(second)), sampled(theirs(second)));
                divergence.needs_copy(second * 1000, &own, "a", &theirs)
            }))
        };
        assert_eq!(requests(|_| 1, |_| 2), [11]);
        assert_eq!(requests(|_| 1, |_| 1), [0; 0]);
        assert_eq!(requests(|second| second / 4, |_| 100), [0; 0]);
        assert_eq!(requests(|_| 100, |second| second / 4), [0; 0]);
    }

    #[test]
    fn nothing_is_replaced_if_the_writer_may_be_the_one_that_is_wrong() {
        let unreadable = Contents {
            unreadable: Some("t".to_owned()),
            ..report(2, 5)
        };
        let restarted = Contents {
            term: 2,
            ..report(2, 5)
        };
        let upgraded = Contents {
            version: "12".to_owned(),
            ..report(2, 5)
        };
        for theirs in [report(2, 4), unreadable, restarted, upgraded] {
            assert!(
                requests(agreed_under("a"), &theirs).is_empty(),
                "{theirs:?}"
            );
        }
        let mut after_maintenance = agreed_under("a");
        after_maintenance.suspend();
        for divergence in [agreed_under("b"), after_maintenance] {
            assert!(requests(divergence, &report(2, 5)).is_empty());
        }
    }
}
