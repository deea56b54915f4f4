//! What sampling the running statements costs the writer.

use std::path::Path;

use quorate_lab::run::run;
use quorate_lab::{Host, LabError, VIRTUAL_ADDRESS};
use serde_json::json;

use super::{load, sysbench};
use crate::galera::{Services, Site};

const SECONDS: u32 = 60;
/// The nanoseconds on a processor of the sampler's thread, and of the server's threads that serve Quorate's account. It fails if either is missing.
const PROCESSOR_TIME: &str = r#"set -e
sampler=$(grep -lx activity /proc/$(systemctl show -P MainPID quorate-watch)/task/*/comm)
threads=$(mariadb -Ne "SELECT tid FROM information_schema.processlist WHERE user = 'quorate_admin'" | grep .)
cut -d' ' -f1 ${sampler%/comm}/schedstat
for thread in $threads; do cut -d' ' -f1 /proc/$(pgrep -ox mariadbd)/task/$thread/schedstat; done"#;

fn seconds(host: &Host) -> Result<f64, LabError> {
    Ok(host
        .shell(PROCESSOR_TIME)?
        .lines()
        .filter_map(|line| line.parse::<f64>().ok())
        .sum::<f64>()
        / 1e9)
}

/// Rates differ from run to run by more than the cost, so this reads the processor time. It includes the queries of the agent and of Quorate's other tasks.
pub fn measure(program: &Path) -> Result<(), LabError> {
    let lab = Site::restore(
        &Site::hosts("bench-activity"),
        program,
        Services::Database,
        1000,
    )?;
    let site = Site::open(&lab, program)?;
    sysbench::provide_certificates(&site)?;
    let [writer, _] = load::gather(&lab)?;
    // Until the backups' jobs have left the writer, their lock can refuse the creation of the tables.
    writer.run(["quorate", "tool", "crm_resource", "--wait"])?;
    let client = |threads, words: &[&str]| {
        run(site
            .workstation
            .command(sysbench::words((VIRTUAL_ADDRESS, 3306), true, threads))
            .args(words))
    };
    client(4, &["prepare"])?;
    for threads in [8, 128] {
        let before = seconds(writer)?;
        let rate = sysbench::rate(&client(threads, &[&format!("--time={SECONDS}"), "run"])?)?;
        println!(
            "{}",
            json!({"threads": threads, "per_s": rate, "percent_of_one_core": 100.0 * (seconds(writer)? - before) / f64::from(SECONDS)})
        );
    }
    Ok(())
}
