//! A new user's first day: the README's site without fence devices, an import, a lost host, and a dropped table.

use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::saved::{bare_hosts, wait_healthy};
use quorate_e2e::{Judge, Workstation};
use quorate_lab::run::run;
use quorate_lab::{Host, LAB_ADDRESS, Lab, Link, VIRTUAL_ADDRESS};

use crate::common;

const DUMP: &str = "CREATE DATABASE wiki;\nUSE wiki;\nCREATE TABLE page (n INT PRIMARY KEY);\nINSERT INTO page VALUES (7);\n";

/// The steps of "Getting one table back".
const DROP_AND_RESTORE: &str = r"set -e
mariadb wiki -e 'DROP TABLE page'
for _ in $(seq 60); do
    point=$(quorate database list --schema-changes 1h | grep -A1 'DROP TABLE `page`' | sed -n 's/.*--to //p')
    [ ${#point} = 0 ] || break
    sleep 1
done
quorate database restore --into /var/tmp/before --to $point
mariadb-dump --socket /var/tmp/before/scratch.sock --skip-add-locks wiki page | mariadb wiki
mariadb-admin --socket /var/tmp/before/scratch.sock shutdown";

#[test]
fn the_readmes_site_takes_data_loses_a_host_and_gets_a_table_back() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(lab) = common::or_skip(Lab::up(&bare_hosts(
        "test-first-site",
        &["db3", "db1", "db2", "t1"],
    ))) else {
        return;
    };
    let [spare, first, second, tiebreaker] = lab.hosts() else {
        unreachable!()
    };
    let workstation = Workstation::open(&lab, &program).unwrap();
    let address = |host: &Host| host.address(Link::Service);
    let blueprint = format!(
        "blueprint mariadb --servers db1={},db2={} --tiebreaker t1={} --vip {VIRTUAL_ADDRESS} --clients {LAB_ADDRESS} --fence none",
        address(first),
        address(second),
        address(tiebreaker)
    );
    run(&mut workstation.quorate(&Vec::from_iter(blueprint.split(' ')))).unwrap();
    let edit = |old: &str, new: &str| workstation.edit("site.toml", old, new).unwrap();
    // The hosts share one machine, and the judge needs its account.
    edit("[sizes]", "[sizes]\ncores = 2\nmemory_gb = 1\ndisk_gb = 4");
    edit("[services.app]", "[services.demo]\n[services.app]");
    run(&mut workstation.up(&["--plan"])).unwrap();
    run(&mut workstation.up(&[])).unwrap();
    let judge = Judge::start(&lab, &program).unwrap();

    first.write("/root/wiki.sql", DUMP).unwrap();
    first
        .shell("quorate galera switchover db1 && quorate --yes database import /root/wiki.sql")
        .unwrap();
    wait_healthy(&lab).unwrap();
    Fault::PullCord.inject(first).unwrap();
    judge.wait_served(Duration::from_secs(120)).unwrap();

    edit("\ndb1 ", "\ndb3 ");
    edit(
        &format!("\"{}\"", address(first)),
        &format!("\"{}\"", address(spare)),
    );
    workstation.build().unwrap();
    judge.approve("a pulled cord, and a new host");

    second.shell(DROP_AND_RESTORE).unwrap();
    let rows = spare.shell("mariadb -Ne 'SET wsrep_sync_wait = 1; SELECT n FROM wiki.page'");
    assert_eq!(rows.unwrap().trim(), "7");
    judge.approve("a table is restored");
}
