//! `cargo xtask bench tls`: sysbench through the virtual address of two sites, one with TLS on every link and one without.

use std::path::{Path, PathBuf};

use clap::Args;
use quorate_lab::run::run;
use quorate_lab::{Lab, LabError, VIRTUAL_ADDRESS};
use serde_json::json;

use super::median;
use crate::galera::{self, Services, Site};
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
                let rate =
                    rate(&text).ok_or_else(|| failure(format!("unexpected output: {text}")))?;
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
        let (workstation, first) = (&site.workstation, &lab.hosts()[0]);
        if !has_tls {
            workstation.edit("site.toml", "tls = true", "tls = false")?;
        }
        site.up()?;
        if has_tls {
            // sysbench insists on a client certificate, and reads these three names.
            for (name, file) in [
                ("cacert", "ca"),
                ("client-cert", "proxy"),
                ("client-key", "proxy"),
            ] {
                let text = first.run(["cat", &format!("/etc/ssl/quorate/{file}.pem")])?;
                workstation.write(&format!("{name}.pem"), &text)?;
            }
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
        let target = galera::target(site.lab);
        let mut command = site.workstation.command(["sysbench", "oltp_read_write"]);
        command.args(["--tables=4", "--table-size=25000", "--rand-type=uniform"]);
        run(command.args([
            &format!("--mysql-host={VIRTUAL_ADDRESS}"),
            &format!("--mysql-user={}", target.user),
            &format!("--mysql-password={}", target.password),
            &format!("--mysql-db={}", target.database),
            &format!("--mysql-ssl={}", if has_tls { "on" } else { "off" }),
            &format!("--threads={}", self.threads),
            &format!("--time={}", self.seconds),
            verb,
        ]))
    }
}

/// From a line such as `transactions: 4000 (199.8 per sec.)`.
fn rate(output: &str) -> Option<f64> {
    let line = output.split_once("transactions:")?.1;
    line.split_once('(')?.1.split_once(' ')?.0.parse().ok()
}
