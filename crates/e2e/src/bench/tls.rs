//! `cargo xtask bench tls`: sysbench through the virtual address of two sites, one with TLS on every link and one without.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_lab::run::run;
use quorate_lab::{Lab, LabError, VIRTUAL_ADDRESS};
use serde_json::json;

use super::{median, sysbench};
use crate::galera::{Services, Site};
use crate::packages;
use crate::program::{Profile, build};
use crate::wait::{describe, failure};

/// The transaction rate of `oltp_read_write`.
#[derive(Debug, Args)]
pub struct Tls {
    /// How often each site is measured, in turns. The median counts.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(1..))]
    runs: u8,
    /// The length of one run.
    #[arg(long, default_value_t = 20)]
    seconds: u32,
    /// The number of clients.
    #[arg(long, default_value_t = 8)]
    threads: u16,
    /// Put this program onto the hosts instead of building a release.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

impl Tls {
    /// Prints one line of JSON.
    pub fn measure(&self) -> Result<(), String> {
        let needed = [packages::LAB, packages::SITE, &["sysbench"]].concat();
        packages::check_machine()?;
        packages::ensure(&needed)?;
        let program = (self.program.clone()).map_or_else(|| build(Profile::Release), Ok)?;
        self.compare(&program).map_err(describe)
    }

    fn compare(&self, program: &Path) -> Result<(), LabError> {
        let lab = |name| Lab::up(&Site::hosts(name));
        let labs = [lab("bench-plain")?, lab("bench-tls")?];
        let sites = [
            (self.site(&labs[0], program, false)?, false),
            (self.site(&labs[1], program, true)?, true),
        ];
        let mut rates = [Vec::new(), Vec::new()];
        for _ in 0..self.runs {
            for ((site, has_tls), rates) in sites.iter().zip(&mut rates) {
                let text = self.sysbench(site, *has_tls, "run")?;
                let rate = sysbench::rate(&text)?;
                eprintln!(
                    "{}: {rate:.0} transactions a second",
                    if *has_tls { "TLS" } else { "plain" }
                );
                rates.push(rate);
            }
        }
        let [plain, tls] = rates.clone().map(|all| median(all).unwrap_or_default());
        println!(
            "{}",
            json!({"plain": plain, "tls": tls, "ratio": tls / plain, "runs": rates})
        );
        Ok(())
    }

    fn site<'l>(&self, lab: &'l Lab, program: &Path, has_tls: bool) -> Result<Site<'l>, LabError> {
        eprintln!("building {}", lab.name());
        let site = Site::open(lab, program)?;
        site.write(Services::Database, 3000)?;

        if !has_tls {
            site.workstation
                .edit("site.toml", "tls = true", "tls = false")?;
        }
        site.up()?;
        if has_tls {
            sysbench::provide_certificates(&site)?;
        }
        let encrypted = || {
            let count = [
                "mariadb",
                "-NBe",
                "SHOW GLOBAL STATUS LIKE 'Ssl_finished_accepts'",
            ];
            lab.hosts()[..2]
                .iter()
                .map(|server| server.run(count))
                .collect::<Result<Vec<_>, _>>()
        };
        let before = encrypted()?;
        self.sysbench(&site, has_tls, "prepare")?;
        match (encrypted()? != before) == has_tls {
            true => Ok(site),
            false => Err(failure("sysbench does not use TLS as it was told")),
        }
    }

    fn sysbench(&self, site: &Site<'_>, has_tls: bool, verb: &str) -> Result<String, LabError> {
        run(site
            .workstation
            .command(sysbench::words(
                (VIRTUAL_ADDRESS, 3306),
                has_tls,
                self.threads,
            ))
            .args([&format!("--time={}", self.seconds), verb]))
    }
}
