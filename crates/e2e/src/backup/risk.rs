//! Measures from outside how long acknowledged rows are not in the archive.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_lab::run::{command, run};
use quorate_lab::{IoContext, LabError};

use crate::wait::failure;

const LOOK_EVERY: Duration = Duration::from_millis(50);

/// Copies each new log of a destination, and notes when it appeared.
pub struct Watch {
    copies: PathBuf,
    stop: Sender<()>,
    /// By the number of each log's last transaction.
    thread: JoinHandle<BTreeMap<u64, Instant>>,
}

/// An acknowledged row.
#[derive(Debug, Clone, Copy)]
pub struct Row {
    pub acknowledged: Instant,
    pub archived: Instant,
}

impl Watch {
    pub fn start(destination: PathBuf, copies: &Path) -> Result<Self, LabError> {
        std::fs::create_dir_all(copies).io("cannot create", copies)?;
        let ((stop, stopped), target) = (mpsc::channel(), copies.to_owned());
        let thread = std::thread::spawn(move || {
            let mut seen = BTreeMap::new();
            while stopped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                for entry in std::fs::read_dir(&destination)
                    .into_iter()
                    .flatten()
                    .flatten()
                {
                    let name = entry.file_name().to_string_lossy().into_owned();
                    let last = name
                        .strip_suffix(".binlog.age")
                        .and_then(|it| it.rsplit('-').next()?.parse().ok());
                    if let Some(last) = last.filter(|last| !seen.contains_key(last)) {
                        seen.insert(last, Instant::now());
                        let _ = std::fs::copy(entry.path(), target.join(name));
                    }
                }
            }
            seen
        });
        Ok(Self {
            copies: copies.to_owned(),
            stop,
            thread,
        })
    }

    /// Reads the copies with the standard tools. It fails unless they have each acknowledged row exactly once.
    pub fn finish(self, key: &str, acknowledged: &[(u64, Instant)]) -> Result<Vec<Row>, LabError> {
        drop(self.stop);
        let seen = self
            .thread
            .join()
            .map_err(|_| failure("the watch has panicked"))?;
        std::fs::write(self.copies.join("key"), key).io("cannot write to", &self.copies)?;
        let script = "for f in *.age; do age -d -i key -o \"${f%.age}\" \"$f\"; done; mariadb-binlog --no-defaults -v --base64-output=decode-rows ./*.binlog";
        let text = run(command(["sh", "-ec", script]).current_dir(&self.copies))?;
        let (mut number, mut is_row, mut numbers) = (0, false, BTreeMap::<u64, u64>::new());
        for line in text.lines() {
            if let Some((_, gtid)) = line.split_once("\tGTID ") {
                number = gtid
                    .split([' ', '-'])
                    .nth(2)
                    .and_then(|it| it.parse().ok())
                    .unwrap_or(0);
            }
            is_row |= line.starts_with("### INSERT INTO `demo`.`rows_written`");
            let row = line
                .strip_prefix("###   @1=")
                .filter(|_| std::mem::take(&mut is_row));
            if let Some(row) = row.and_then(|it| it.parse().ok())
                && numbers.insert(row, number).is_some()
            {
                return Err(failure(format!("the archive has row {row} twice")));
            }
        }
        let row = |(row, acknowledged): &(u64, Instant)| {
            let archived = numbers
                .get(row)
                .and_then(|number| seen.range(number..).next());
            let (_, archived) =
                archived.ok_or_else(|| failure(format!("the archive lacks row {row}")))?;
            Ok(Row {
                acknowledged: *acknowledged,
                archived: *archived,
            })
        };
        acknowledged.iter().map(row).collect()
    }
}

/// The most seconds of writing that the archive lacked at one moment, and the longest wait of one row. The first does not count the
/// longest pause between those rows: during a failover nothing is written.
pub fn worst(rows: &[Row]) -> (f64, f64) {
    let each = rows.iter().enumerate().map(|(index, row)| {
        let count = rows[index..].partition_point(|it| it.acknowledged <= row.archived);
        let gaps = rows[index..index + count]
            .windows(2)
            .map(|it| it[1].acknowledged - it[0].acknowledged);
        let writing = gaps.clone().sum::<Duration>() - gaps.max().unwrap_or_default();
        (
            writing.as_secs_f64(),
            row.archived
                .saturating_duration_since(row.acknowledged)
                .as_secs_f64(),
        )
    });
    each.fold((0.0, 0.0), |worst, it| {
        (it.0.max(worst.0), it.1.max(worst.1))
    })
}
