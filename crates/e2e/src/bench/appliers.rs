//! What parallel appliers gain: how fast a server that has fallen behind applies its queue.

use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_lab::run::run;
use quorate_lab::{Host, IoContext, LabError, VIRTUAL_ADDRESS};
use serde_json::json;

use super::load::gather;
use super::{median, sysbench};
use crate::galera::{Services, Site};
use crate::wait::until;

const APPLIERS: [u8; 3] = [1, 2, 4];
const TRANSACTIONS: u32 = 3_000;

/// Prints one line of JSON for each number of appliers.
pub fn measure(program: &Path, runs: u8) -> Result<(), LabError> {
    let hosts = Site::hosts("bench-appliers");
    let lab = Site::restore(&hosts, program, Services::Database, 1000)?;
    let site = Site::open(&lab, program)?;
    sysbench::provide_certificates(&site)?;
    let [_, other] = gather(&lab)?;
    let mut words = sysbench::words((VIRTUAL_ADDRESS, 3306), true, 8);
    words[1] = "oltp_write_only".to_owned();
    let sysbench = |more: &[&str]| run(site.workstation.command(&words).args(more));
    sysbench(&["prepare"])?;
    // The agent would close the session that holds the queue back.
    other.run(["quorate", "maintenance", "on", other.name()])?;
    let mut rates = APPLIERS.map(|_| (Vec::new(), Vec::new()));
    for _ in 0..runs {
        for (appliers, (written, applied)) in APPLIERS.iter().zip(&mut rates) {
            sql(
                other,
                &format!("SET GLOBAL wsrep_slave_threads = {appliers}"),
            )?;
            let mut lock = other.command([
                "mariadb",
                "-e",
                "FLUSH TABLES WITH READ LOCK; DO SLEEP(3600)",
            ])?;
            let mut lock = lock
                .stderr(Stdio::null())
                .spawn()
                .io("cannot run", "mariadb")?;
            let holder =
                "SELECT id FROM information_schema.processlist WHERE info = 'DO SLEEP(3600)'";
            until("the server is paused", Duration::from_secs(60), 100, || {
                Ok(!sql(other, holder)?.is_empty())
            })?;
            let output = sysbench(&["--time=0", &format!("--events={TRANSACTIONS}"), "run"])?;
            written.push(sysbench::rate(&output)?);
            let release = format!(
                "KILL {}; SET wsrep_sync_wait = 1; SELECT 1 FROM mysql.wsrep_cluster",
                sql(other, holder)?
            );
            let began = Instant::now();
            sql(other, &release)?;
            applied.push(f64::from(TRANSACTIONS) / began.elapsed().as_secs_f64());
            let _ = lock.wait();
        }
    }
    for (appliers, (written, applied)) in APPLIERS.iter().zip(rates) {
        let (written, applied) = (median(written), median(applied));
        println!(
            "{}",
            json!({"appliers": appliers, "written_per_s": written, "applied_per_s": applied})
        );
    }
    Ok(())
}

fn sql(host: &Host, statements: &str) -> Result<String, LabError> {
    Ok(host.run(["mariadb", "-NBe", statements])?.trim().to_owned())
}
