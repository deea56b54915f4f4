//! When a server's data is replaced because its definitions differ from the writer's.
//!
//! A schema change can have another result on the other servers than in the client's session, and Galera does not notice that. The
//! writer has what the client was told, provided that it was already the writer when the servers last agreed.

use quorate_galera::contents::Contents;

/// Longer than the time for which a report can be out of date.
const LASTING_MS: u64 = 10_000;

/// One server's memory.
#[derive(Default)]
pub struct Divergence {
    /// The writer's name and term when this server last agreed with it.
    agreed_under: Option<(String, u64)>,
    /// The writer's report from which this server differs, and since when.
    differing: Option<(Contents, u64)>,
    /// The writer's report for which a copy was last requested.
    copied: Option<Contents>,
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
        let is_known =
            own.schemas.is_some() && theirs.schemas.is_some() && own.version == theirs.version;
        if is_known && own.schemas == theirs.schemas {
            (self.agreed_under, self.copied) = (Some(tenure), None);
        }
        // Nothing that only this server has may be lost.
        let is_writer_complete = theirs.unreadable.is_none()
            && theirs.tables >= own.tables
            && own.with_own_rows.is_none();
        let is_same = |report: &Contents| report.schemas == theirs.schemas;
        let applies = is_known
            && own.schemas != theirs.schemas
            && self.agreed_under.is_some()
            && is_writer_complete
            && !self.copied.as_ref().is_some_and(is_same);
        self.differing
            .take_if(|(report, _)| !applies || !is_same(report));
        if !applies {
            return false;
        }
        let (_, since_ms) = self
            .differing
            .get_or_insert_with(|| (theirs.clone(), now_ms));
        let is_due = now_ms - *since_ms >= LASTING_MS;
        if is_due {
            self.copied = Some(theirs.clone());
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
