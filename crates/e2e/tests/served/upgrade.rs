//! The judge fails on version 1.0.0. Its site is then upgraded under the judge.

use std::time::Duration;

use quorate_e2e::Judge;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::releases::Release;
use quorate_e2e::saved::{wait_healthy, with_openstack};
use quorate_lab::Lab;

use super::{PATIENCE, Scene, signal, until};
use crate::common;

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
    hang_keystone(&scene);
    let breaches = scene.judge.breaches();
    eprintln!(
        "judge on version 1.0.0: {breaches:?}, {:.1?}",
        scene.judge.take_gaps()
    );
    assert!(matches!(&breaches[..], [one] if one.starts_with("tokens: unserved for")));

    let servers = || [0, 1].map(|it| lab.hosts()[it].process("mariadbd"));
    let before = servers();
    scene.case("the program is replaced on one host at a time", |scene| {
        for host in lab.hosts() {
            std::fs::copy(&program, host.path("/usr/sbin/quorate.new").unwrap()).unwrap();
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
    scene.case("Keystone hangs again", hang_keystone);
    scene.judged(
        "the holder's power cord is pulled",
        super::hardware::holder_loses_power,
    );
}

fn hang_keystone(scene: &Scene<'_>) {
    for (name, seconds) in [("STOP", 26), ("CONT", 0)] {
        for host in scene.servers() {
            signal(host, "keystone", name);
        }
        std::thread::sleep(Duration::from_secs(seconds));
    }
}
