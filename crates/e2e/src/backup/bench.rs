//! `cargo xtask bench backup`: time and memory of a backup and a restore, beside the same tools run by hand.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use clap::Args;
use quorate_lab::{IoContext, LabError};
use serde_json::{Value, json};

use super::Standalone;
use crate::packages;
use crate::program::{Profile, build};
use crate::wait::{describe, failure};

/// With InnoDB's overhead, a row takes about this much. Its text is half random, and compresses to about a quarter.
const ROW_BYTES: f64 = 1170.0;
const ROWS_PER_INSERT: u64 = 20_000;

const BACKUP_BY_HAND: &str = "mariadb-backup --no-defaults --backup --stream=mbstream --user=root --socket=\"$PWD/run/socket\" \
    --target-dir=work/backup 2>/dev/null | zstd -1 | age -e -i key >by-hand.age; sync by-hand.age";
/// It ends as `restore --into` does: with a server that answers.
const RESTORE_BY_HAND: &str = "mkdir restored; age -d -i key by-hand.age | zstd -d | mbstream -x -C restored; cd restored
    mariadb-backup --no-defaults --prepare --target-dir=\"$PWD\" 2>/dev/null; chown -R mysql: .
    /usr/sbin/mariadbd --defaults-file=\"$PWD/backup-my.cnf\" --user=mysql --datadir=\"$PWD\" --tmpdir=\"$PWD\" --skip-networking \
        --socket=\"$PWD/scratch.sock\" --pid-file=\"$PWD/scratch.pid\" >/dev/null 2>&1 &
    until mariadb --no-defaults -S scratch.sock -e 'DO 1' 2>/dev/null; do sleep 0.02; done";

/// With the same relaxed flushing as Quorate's scratch server. A merged log covers those that begin within it.
const REPLAY_BY_HAND: &str = r#"mariadb --no-defaults -S scratch.sock -e 'SET GLOBAL innodb_flush_log_at_trx_commit = 0'; reached=0
    for name in $(ls ../destination | grep -e -log- | sort -t- -k3,3 -k4,4r); do
        IFS=-. read -r _ _ _ last _ <<<"$name"; (( 10#$last > reached )) || continue
        age -d -i ../key -o $name.log ../destination/$name; reached=$((10#$last))
    done
    mariadb-binlog --no-defaults --start-position=0-1-1000000000 *.age.log | mariadb --no-defaults --binary-mode -S scratch.sock"#;

/// A backup through the directory's service, and a restore with `--into`.
#[derive(Debug, Args)]
pub struct Backup {
    /// The sizes of the database.
    #[arg(long, value_delimiter = ',', default_value = "0.5,5")]
    gigabytes: Vec<f64>,
    /// The numbers of transactions to replay.
    #[arg(long, value_delimiter = ',', default_value = "10000,100000")]
    transactions: Vec<u64>,
    /// How often each is measured, in turns. The median counts.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(1..))]
    runs: u8,
    /// Measure this program instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Backup {
    /// Prints one line of JSON for each size.
    pub fn measure(&self) -> Result<(), String> {
        let needed = Standalone::NEEDED.map(|(package, _)| package);
        if !packages::is_root() {
            return Err("this benchmark needs root".to_owned());
        }
        packages::ensure(&needed)?;
        let program = self
            .program
            .clone()
            .map_or_else(|| build(Profile::Release), Ok)?;
        self.transactions
            .iter()
            .try_for_each(|it| self.measure_replay(&program, *it))
            .map_err(describe)?;
        self.measure_all(&program).map_err(describe)
    }

    fn measure_replay(&self, program: &Path, count: u64) -> Result<(), LabError> {
        let mut server = Standalone::start("bench-replay", program)?;
        server.sql("SET GLOBAL sync_binlog = 0, innodb_flush_log_at_trx_commit = 0; CREATE DATABASE b; CREATE TABLE b.t (n BIGINT PRIMARY KEY, v TEXT)")?;
        server.start_archive()?;
        timed(&server, &["backup"])?;
        server.shell(&format!("seq {count} | sed 's/.*/INSERT INTO b.t VALUES (&, SHA2(&, 512));/' | mariadb --no-defaults -S run/socket; cp destination/*.xb.* by-hand.age"))?;
        server.wait_restorable()?;
        let check = || match server.sql_at("restored/scratch.sock", "SELECT COUNT(*) FROM b.t")?
            == count.to_string()
        {
            true => server.discard("restored"),
            false => Err(failure("the restored table lacks rows")),
        };
        let mut runs = Vec::new();
        for _ in 0..self.runs {
            let [own_s, memory_mb] = timed(&server, &["restore", "--into", "restored"])?;
            check()?;
            let began = Instant::now();
            server.shell(&format!("{RESTORE_BY_HAND}\n{REPLAY_BY_HAND}"))?;
            runs.push([own_s, began.elapsed().as_secs_f64(), memory_mb]);
            check()?;
        }
        println!(
            "{}",
            json!({"transactions": count, "restore": figures(&runs, 0)})
        );
        Ok(())
    }

    fn measure_all(&self, program: &Path) -> Result<(), LabError> {
        let mut server = Standalone::start("bench-backup", program)?;
        server
            .sql("CREATE DATABASE b; CREATE TABLE b.t (n BIGINT PRIMARY KEY, v VARBINARY(1000))")?;
        server.start_archive()?;
        let mut rows = 0;
        for gigabytes in &self.gigabytes {
            eprintln!("filling the database to {gigabytes} GB");
            while (rows as f64) * ROW_BYTES < gigabytes * 1e9 {
                let (first, last) = (rows + 1, rows + ROWS_PER_INSERT);
                server.sql(&format!(
                    "SET sql_log_bin = 0; INSERT INTO b.t SELECT seq, RPAD(HEX(RANDOM_BYTES(250)), 1000, 'x') FROM b.seq_{first}_to_{last}"
                ))?;
                rows = last;
            }
            server.shell("sync -f data")?;
            let runs = (0..self.runs).map(|_| one_run(&server, rows));
            println!(
                "{}",
                summary(*gigabytes, &runs.collect::<Result<Vec<_>, _>>()?)
            );
        }
        Ok(())
    }
}

/// Seconds, and the peak memory of the `quorate` process in MB.
fn timed(server: &Standalone, arguments: &[&str]) -> Result<[f64; 2], LabError> {
    let (began, mut peak_kb) = (Instant::now(), 0.0);
    let mut child = server
        .database(arguments)
        .stdout(Stdio::null())
        .spawn()
        .io("cannot start", "quorate")?;
    loop {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        peak_kb = line
            .and_then(|it| it.split_whitespace().next()?.parse().ok())
            .unwrap_or(peak_kb);
        match child.try_wait().io("cannot wait for", "quorate")? {
            Some(status) if status.success() => {
                return Ok([began.elapsed().as_secs_f64(), peak_kb / 1000.0]);
            }
            Some(_) => {
                return Err(failure(format!(
                    "`quorate database {}` failed",
                    arguments.join(" ")
                )));
            }
            None => std::thread::sleep(Duration::from_millis(20)),
        }
    }
}

fn one_run(server: &Standalone, rows: u64) -> Result<[f64; 6], LabError> {
    let by_hand = |script| {
        let began = Instant::now();
        server.shell(script).map(|_| began.elapsed().as_secs_f64())
    };
    let check = || match server.sql_at("restored/scratch.sock", "SELECT MAX(n) FROM b.t")?
        == rows.to_string()
    {
        true => server.discard("restored"),
        false => Err(failure("the restored table lacks rows")),
    };
    let [backup_s, backup_mb] = timed(server, &["backup"])?;
    let backup_by_hand_s = by_hand(BACKUP_BY_HAND)?;
    let [restore_s, restore_mb] = timed(server, &["restore", "--into", "restored"])?;
    check()?;
    let restore_by_hand_s = by_hand(RESTORE_BY_HAND)?;
    check()?;
    server.shell("rm by-hand.age destination/*-base-*")?;
    Ok([
        backup_s,
        backup_by_hand_s,
        backup_mb,
        restore_s,
        restore_by_hand_s,
        restore_mb,
    ])
}

fn summary(gigabytes: f64, runs: &[[f64; 6]]) -> Value {
    json!({"gigabytes": gigabytes, "backup": figures(runs, 0), "restore": figures(runs, 3)})
}

/// The medians of three columns: Quorate's seconds, those by hand, and Quorate's memory.
fn figures<const N: usize>(runs: &[[f64; N]], first: usize) -> Value {
    let median = |index: usize| {
        let mut values = Vec::from_iter(runs.iter().map(|run| run[index]));
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    let round = |value: f64| (value * 100.0).round() / 100.0;

    let [own, by_hand, memory] = [first, first + 1, first + 2].map(median);
    json!({"seconds": round(own), "by_hand_s": round(by_hand), "ratio": round(own / by_hand), "memory_mb": round(memory)})
}
