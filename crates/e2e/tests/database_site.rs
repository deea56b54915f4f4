//! An operator's work on a site without brokers: a new account, a reboot, an update, and the rebuild of the lost site.

use quorate_e2e::Fault;
use quorate_e2e::Judge;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::wait_healthy;
use quorate_lab::Lab;
use quorate_lab::run::{command, run};
use serde_json::Value;

use crate::common;

const DESTINATION: &str = "/var/backups/quorate";

fn as_shop(site: &Site<'_>, statements: &str) -> String {
    site.workstation.render_clients().unwrap();
    let client = [
        "mariadb",
        "--defaults-file=client/shop.cnf",
        "-NBe",
        statements,
        "shop_reports",
    ];
    run(&mut site.workstation.command(client)).unwrap()
}

#[test]
fn a_database_site_is_changed_rebooted_updated_and_rebuilt_from_its_backups() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let hosts = Site::hosts("test-operated");
    let Some(lab) = common::or_skip(Site::restore(&hosts, &program, Services::Database, 1000))
    else {
        return;
    };
    let [first, second, tiebreaker] = lab.hosts() else {
        unreachable!()
    };
    let site = Site::open(&lab, &program).unwrap();
    let workstation = &site.workstation;
    let judge = Judge::start(&lab, &program).unwrap();
    let shop = "[services.shop]\ndatabases = [\"shop\", \"shop_reports\"]\n[mariadb]";
    workstation.edit("site.toml", "[mariadb]", shop).unwrap();
    workstation.build().unwrap();
    as_shop(
        &site,
        "CREATE TABLE t (n INT PRIMARY KEY); INSERT INTO t VALUES (7)",
    );

    let boot = first.init();
    workstation.share_access(second).unwrap();
    second
        .run(["quorate", "--yes", "reboot", first.name()])
        .unwrap();
    assert_ne!(first.init(), boot);

    let server = second.process("mariadbd");
    second
        .shell("cd /usr/sbin && cp -p mariadbd new && mv new mariadbd")
        .unwrap();
    // The first attempt fails while the host is drained.
    let failing = "#!/bin/sh\ncase $* in *force-confold*) echo no space left >&2; exit 100; esac\nexec /usr/bin/apt-get \"$@\"\n";
    second.write("/usr/local/bin/apt-get", failing).unwrap();
    second.shell("chmod +x /usr/local/bin/apt-get").unwrap();
    for (options, cause) in [
        (&["--yes", "--upgrade"][..], "no space left"),
        (&["--yes"], "--upgrade"),
    ] {
        let error = workstation.changes(options).unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    second.shell("rm /usr/local/bin/apt-get").unwrap();
    workstation.changes(&["--yes", "--upgrade"]).unwrap();
    wait_healthy(&lab).unwrap();
    assert_ne!(second.process("mariadbd"), server);

    judge.approve("a new account, a reboot and an update");
    drop(judge);
    first.run(["quorate", "database", "backup"]).unwrap();
    [first, second]
        .iter()
        .for_each(|it| Fault::PowerOff.inject(it).unwrap());
    let new_lab = Lab::up(&Site::hosts("test-rebuilt")).unwrap();
    let rebuilt = Site::open(&new_lab, &program).unwrap();
    let backups = [tiebreaker, &new_lab.hosts()[0]].map(|it| it.path(DESTINATION).unwrap());
    run(command(["cp", "-rT"]).args(&backups)).unwrap();
    for file in ["site.toml", "site.secrets.toml"] {
        std::fs::copy(workstation.path(file), rebuilt.workstation.path(file)).unwrap();
    }
    rebuilt
        .workstation
        .changes(&["--restore", "--restore-from", DESTINATION])
        .unwrap();
    // As in a rehearsal, the source is only read.
    run(command(["diff", "-r", "--exclude=partial-*"]).args(backups)).unwrap();
    assert_eq!(as_shop(&rebuilt, "SELECT n FROM t"), "7\n");
    assert_eq!(
        rebuilt.workstation.changes(&[]).unwrap(),
        Vec::<Value>::new()
    );
}

#[test]
fn on_shared_disks_a_site_is_restored_in_place_and_rebuilt() {
    match quorate_e2e::scenario::restore_shared_disks("test-disk-backups") {
        Err(error) if error.is_about_the_machine() => quorate_testing::skip(error),
        other => other.unwrap(),
    }
}

#[test]
fn onto_shared_disks_a_database_is_imported() {
    match quorate_e2e::scenario::import_onto_shared_disks("test-disk-import") {
        Err(error) if error.is_about_the_machine() => quorate_testing::skip(error),
        other => other.unwrap(),
    }
}
