//! sysbench's `oltp_read_write` as a client of a site.

use quorate_lab::LabError;

use crate::galera::{PASSWORD, Site, USER};
use crate::wait::failure;

/// sysbench insists on a client certificate, and reads these three names.
pub fn provide_certificates(site: &Site<'_>) -> Result<(), LabError> {
    [
        ("cacert", "ca"),
        ("client-cert", "proxy"),
        ("client-key", "proxy"),
    ]
    .into_iter()
    .try_for_each(|(name, file)| {
        site.workstation.write(
            &format!("{name}.pem"),
            &site.lab.hosts()[0].run(["cat", &format!("/etc/ssl/quorate/{file}.pem")])?,
        )
    })
}

/// The command without its verb.
pub fn words((host, port): (&str, u16), has_tls: bool, threads: u16) -> Vec<String> {
    let line = format!(
        "sysbench oltp_read_write --tables=4 --table-size=25000 --rand-type=uniform --threads={threads} --mysql-host={host} --mysql-port={port} \
        --mysql-user={USER} --mysql-password={PASSWORD} --mysql-db={USER} --mysql-ssl={}",
        if has_tls { "on" } else { "off" }
    );
    line.split(' ').map(str::to_owned).collect()
}

/// From a line such as `transactions: 4000 (199.8 per sec.)`.
pub fn rate(output: &str) -> Result<f64, LabError> {
    let read = || {
        output
            .split_once("transactions:")?
            .1
            .split_once('(')?
            .1
            .split_once(' ')?
            .0
            .parse()
            .ok()
    };
    read().ok_or_else(|| failure(format!("unexpected output: {output}")))
}
