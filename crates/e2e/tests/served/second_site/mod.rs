//! Two sites, of which one follows the other.

mod following;
mod keystone;
mod next_debian;
mod switches;

use quorate_e2e::Workstation;
use quorate_e2e::backup::Administrator;
use quorate_e2e::galera::pair::{self, Side};
use quorate_lab::{Host, Lab};

use super::database::sql;
use super::import::operate;
use super::until;
use crate::common;

/// Restores the saved pair for `test`.
fn on_pair(test: impl FnOnce(&Lab, &Workstation)) {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    if let Some(lab) = common::or_skip(pair::restore("test-served", &program)) {
        test(&lab, &Workstation::open(&lab, &program).unwrap());
    }
}

/// The primary and the standby, once both are healthy.
fn paired(lab: &Lab) -> [Side<'_>; 2] {
    pair::wait_paired(lab).unwrap()
}

fn writer(side: Side<'_>) -> &Host {
    side.writer().unwrap()
}

fn compare(standby: Side<'_>) {
    operate(
        writer(standby),
        "timeout 300 quorate database compare",
        0,
        "equal those of",
    );
}

fn switch(primary: Side<'_>) {
    operate(
        writer(primary),
        "quorate --yes database switch",
        0,
        "is the primary now",
    );
}

fn wait_for_problem(side: Side<'_>, code: &str) {
    until(&format!("status has {code}"), || {
        side.status()["blocked"]
            .as_array()
            .into_iter()
            .flatten()
            .any(|problem| problem["code"] == code)
    });
    eprintln!(
        "{}",
        side.0[2]
            .shell("quorate status | sed '/^Cluster/,$d'")
            .unwrap()
    );
}

/// How often the site has begun to load a new copy. Its journals say so.
fn copies(side: Side<'_>) -> usize {
    let journals = side
        .0
        .iter()
        .map(|host| host.shell("journalctl -u quorate-watch -o cat").unwrap());
    journals
        .map(|journal| journal.matches("takes a new copy").count())
        .sum()
}

/// The generated administrator's statements of one seed, on a writer.
fn administer(writer: &Host, seed: u64) {
    let prelude = "mkdir -p /var/tmp/work; cd /var/tmp/work; socket=/run/mysqld/mysqld.sock";
    let shell = |script: &str| writer.run(["bash", "-ec", &format!("{prelude}\n{script}")]);
    // With a switchover, it uses only what Galera supports.
    Administrator {
        shell: &shell,
        switchover: Some(&|| {}),
    }
    .change_things(seed)
    .unwrap();
    // This removes grants that a failed statement has left only in the server's memory.
    sql(writer, "FLUSH PRIVILEGES");
}
