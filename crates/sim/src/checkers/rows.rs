//! A row that the database acknowledged is never lost: it is on the shared disk as long as there is one.

use super::Checker;
use crate::truth::{Fact, Kind, Stage, Truth};

/// Follows the rows that clients were told of.
#[derive(Debug, Default)]
pub struct Rows {
    acknowledged: Vec<u64>,
    /// What is on the disk was not as it should be, by a fence device's fault.
    was_spoilt: bool,
}

impl Checker for Rows {
    fn name(&self) -> &'static str {
        "rows"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        let Fact::RowWritten { host, row } = fact else {
            return Ok(());
        };
        self.acknowledged.push(*row);
        if std::mem::replace(&mut self.was_spoilt, truth.is_spoilt) {
            self.acknowledged.clone_from(&truth.rows);
        }
        if !truth.is_spoilt && truth.rows != self.acknowledged {
            let lost = self
                .acknowledged
                .iter()
                .find(|row| !truth.rows.contains(row));
            return Err(format!(
                "{host} wrote row {row} over what was there: of {} acknowledged rows {} are left, {} is gone",
                self.acknowledged.len(),
                truth.rows.len(),
                lost.map_or("none".to_owned(), |row| format!("row {row}"))
            ));
        }
        // Its fence device had said that it was off: others were right to mount the disk.
        if truth.machines[host.0].belied {
            return Ok(());
        }
        let elsewhere = truth.resources.values().find_map(|resource| {
            let other = truth.hosts().find(|other| {
                other != host
                    && resource.kind == Kind::Mount
                    && !truth.machines[other.0].belied
                    && truth.stage(*other, &resource.name) != Stage::Stopped
            })?;
            Some(format!(
                "row {row} of {host} went to {}, which {other} has too",
                resource.name
            ))
        });
        elsewhere.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::super::bad_worlds::{set, world};
    use super::*;
    use crate::truth::Host;

    fn write(truth: &mut Truth, rows: &mut Rows, host: usize, row: u64) -> Result<(), String> {
        let host = Host(host);
        truth.writes(host, row);
        rows.observe(truth, &Fact::RowWritten { host, row })
    }

    #[test]
    fn bites_on_a_disk_with_two_masters() {
        let mut truth = world();
        set(&mut truth, 0, "disk", Stage::Running);
        let mut rows = Rows::default();
        assert_eq!(write(&mut truth, &mut rows, 0, 1), Ok(()));
        set(&mut truth, 1, "disk", Stage::Running);
        assert!(write(&mut truth, &mut rows, 0, 2).is_err());
    }

    /// The first one was frozen meanwhile, and nobody has the disk mounted twice at the moment.
    #[test]
    fn bites_on_rows_that_were_written_over() {
        let mut truth = world();
        let mut rows = Rows::default();
        truth.opens(Host(0));
        assert_eq!(write(&mut truth, &mut rows, 0, 1), Ok(()));
        truth.opens(Host(1));
        assert_eq!(write(&mut truth, &mut rows, 1, 2), Ok(()));
        let late = write(&mut truth, &mut rows, 0, 3);
        assert!(late.is_err() && !truth.rows.contains(&2));
    }

    /// What a machine spoils of which a device has lied is judged no more; what is written after it has gone is.
    #[test]
    fn bites_again_once_a_spoilt_disk_is_opened_anew() {
        let mut truth = world();
        let mut rows = Rows::default();
        truth.machines[0].belied = true;
        truth.opens(Host(0));
        truth.opens(Host(1));
        assert_eq!(write(&mut truth, &mut rows, 1, 1), Ok(()));
        assert_eq!(write(&mut truth, &mut rows, 0, 2), Ok(()), "over row 1");
        truth.machines[0].belied = false;
        truth.opens(Host(1));
        assert_eq!(write(&mut truth, &mut rows, 1, 3), Ok(()));
        truth.opens(Host(2));
        assert_eq!(write(&mut truth, &mut rows, 2, 4), Ok(()));
        assert!(write(&mut truth, &mut rows, 1, 5).is_err(), "over row 4");
    }
}
