//! Sites of earlier releases are upgraded under the judge.

use std::path::Path;

use quorate_e2e::cluster::Quorate;
use quorate_e2e::galera::{CONTROLLERS, Services, Site};
use quorate_e2e::releases::Release;
use quorate_e2e::saved::{wait_healthy, with_openstack};
use quorate_e2e::scenario::galera::GaleraScenario;
use quorate_e2e::{Judge, Scenario, SiteKind};
use quorate_lab::Lab;

use super::emergencies::uninstall;
use super::import::operate;
use super::plans::up;
use super::services::pause_keystone;
use super::{PATIENCE, Scene, until};
use crate::common;

#[test]
fn a_site_of_the_last_release_is_upgraded_by_up_and_loses_a_host() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(released) = Release::FOURTH.program(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let Some(lab) = common::or_skip(Lab::up(&Site::hosts("test-served"))) else {
        return;
    };
    let site = Site::open(&lab, &released).unwrap();
    site.write(Services::Database, 1000).unwrap();
    site.up().unwrap();
    wait_healthy(&lab).unwrap();
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &released).unwrap(),
    };
    replace_program(&scene, &program);
    let site = Site::open(&lab, &program).unwrap();
    scene.case("`up` of this version", |_| {
        site.workstation.build().unwrap();
    });
    assert!(site.workstation.changes(&[]).unwrap().is_empty());
    loses_a_host(&lab, &program);
    scene.judge.approve("a pulled cord");
}

#[test]
fn packages_upgrade_downgrade_and_purge_a_site() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(released) = Release::FOURTH.program(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let Some(lab) = common::or_skip(Lab::up(&Site::hosts("test-served"))) else {
        return;
    };
    let [old, new] = [&released, &program].map(|program| Site::open(&lab, program).unwrap());
    let packages = [
        ("old.deb", &released, "1.1.0"),
        ("new.deb", &program, "99.0"),
    ];
    for (name, program, version) in packages {
        let package = common::package(program, version);
        for host in lab.hosts() {
            std::fs::copy(&package, host.path(&format!("/var/tmp/{name}")).unwrap()).unwrap();
        }
    }
    let install = "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends";
    for host in lab.hosts() {
        old.workstation.install(host, &["kmod", "dbus"]).unwrap();
        operate(host, &format!("{install} /var/tmp/old.deb"), 0, "");
    }
    old.write(Services::Database, 1000).unwrap();
    old.up().unwrap();
    wait_healthy(&lab).unwrap();
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &released).unwrap(),
    };
    let on_each_host = |line: &str| {
        for host in lab.hosts() {
            operate(host, line, 0, "");
            scene.judge.wait_served(PATIENCE).unwrap();
            until("the node is back", || {
                let status = host.shell("quorate status; true").unwrap();
                status.contains("3 of 3 nodes online")
            });
        }
    };
    let upgrade = |scene: &Scene<'_>| {
        on_each_host(&format!("{install} /var/tmp/new.deb"));
        operate(scene.tiebreaker(), "quorate version --release", 0, "");
        until("the level has risen", || {
            scene.quorate("version").contains("protocol version 4")
        });
        up(&new.workstation, &["--yes"], 0, "The site is up");
        for _ in 0..2 {
            let restart = format!(
                "quorate --yes restart galera --node {}",
                scene.roles()[1].name()
            );
            operate(scene.tiebreaker(), &restart, 0, "");
            scene.judge.approve("a restart");
            scene.switch_over();
        }
    };
    scene.case("the upgrade", upgrade);
    scene.case("the downgrade", |scene| {
        operate(scene.tiebreaker(), "quorate version --hold 3", 0, "");
        on_each_host(&format!("{install} --allow-downgrades /var/tmp/old.deb"));
        on_each_host("systemctl disable --now quorate-watch");
        up(&old.workstation, &["--yes"], 0, "");
    });
    scene.case("the older version restores and switches over", |scene| {
        operate(scene.roles()[1], "quorate database verify --restore", 0, "");
        scene.switch_over();
    });
    scene.case("the second upgrade", upgrade);
    uninstall(&scene, "apt-get purge -qy quorate");
}

/// As the package does.
pub fn replace_program(scene: &Scene<'_>, program: &Path) {
    scene.case("the program is replaced on one host at a time", |scene| {
        for host in &scene.lab.hosts()[..3] {
            std::fs::copy(program, host.path("/usr/sbin/quorate.new").unwrap()).unwrap();
            host.shell("mv /usr/sbin/quorate.new /usr/sbin/quorate && systemctl reload quorate")
                .unwrap();
            scene.judge.wait_served(PATIENCE).unwrap();
            until("the node is back", || {
                host.run(["quorate", "status"]).is_ok()
            });
        }
        until("the level has risen", || {
            scene.quorate("version").contains("protocol version 4")
        });
    });
}

fn loses_a_host(lab: &Lab, program: &Path) {
    let cluster = Quorate::attach(lab, &CONTROLLERS).unwrap();
    let mut scenario = GaleraScenario::on_site(lab, &cluster, program).unwrap();
    scenario.pass(SiteKind::Database, "power-cord");
}

/// The judge must fail on version 1.0.0.
#[test]
fn a_site_of_version_1_0_hides_an_outage_and_is_upgraded_while_clients_are_served() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(released) = Release::THIRD.program(env!("CARGO_TARGET_TMPDIR")) else {
        return;
    };
    let Some(lab) = common::or_skip(Lab::up(&with_openstack(&Site::hosts("test-served")))) else {
        return;
    };
    let site = Site::open(&lab, &released).unwrap();
    site.write(Services::Keystone, 3000).unwrap();
    site.up().unwrap();
    wait_healthy(&lab).unwrap();
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &released).unwrap(),
    };
    pause_keystone(&scene, 26);
    let breaches = scene.judge.breaches();
    eprintln!(
        "judge on version 1.0.0: {breaches:?}, {:.1?}",
        scene.judge.take_gaps()
    );
    assert!(matches!(&breaches[..], [one] if one.starts_with("tokens: unserved for")));

    let servers = || [0, 1].map(|it| lab.hosts()[it].process("mariadbd"));
    let before = servers();
    replace_program(&scene, &program);
    let site = Site::open(&lab, &program).unwrap();
    scene.case("`up` adds the probes and the leases", |_| {
        site.workstation.build().unwrap();
    });
    assert!(site.workstation.changes(&[]).unwrap().is_empty());
    assert_eq!(servers(), before);
    for unit in [
        "quorate-revocation",
        "quorate-renew.timer",
        "quorate-backup-guard",
    ] {
        assert!(
            lab.hosts()[0]
                .run(["systemctl", "is-active", unit])
                .is_err(),
            "{unit}"
        );
    }
    scene.case("the old Galera supervisors switch over", |scene| {
        scene
            .tiebreaker()
            .run(["quorate", "galera", "switchover"])
            .unwrap();
    });
    scene.case("Keystone hangs again", |scene| pause_keystone(scene, 26));
    // Two judges would take each other's messages.
    drop(scene);
    loses_a_host(&lab, &program);
}
