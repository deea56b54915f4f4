//! Pulled power cords and cables, and a host that boots late.

use quorate_e2e::Workstation;
use quorate_e2e::galera::Services;
use quorate_lab::Host;

use super::address::pulled_cable;
use super::capture::Capture;
use super::{PATIENCE, Scene, invocation, on_site, signal, until};

#[test]
fn a_database_site_with_fence_devices_survives_its_hardware() {
    on_site(Services::Database, all_cases);
}

#[test]
fn a_database_site_without_fence_devices_survives_its_hardware() {
    on_site(Services::Database, |scene| {
        scene.case("`up` removes the fence devices", remove_fencing);
        all_cases(scene);
    });
}

#[test]
fn an_openstack_site_survives_its_hardware() {
    on_site(Services::Keystone, all_cases);
}

pub(super) fn remove_fencing(scene: &Scene<'_>) {
    let workstation = Workstation::open(scene.lab, &crate::common::program().unwrap()).unwrap();
    workstation.remove_table("# The BMCs' password").unwrap();
    workstation.build().unwrap();
    assert!(!scene.quorate("show").contains("stonith:"));
}

fn all_cases(scene: &Scene<'_>) {
    let capture = Capture::start(scene.lab);
    scene.judged("the holder's power cord is pulled", holder_loses_power);
    scene.judged(
        "the tiebreaker's power cord is pulled",
        tiebreaker_loses_power,
    );
    scene.case("the holder's service cable is pulled", pulled_cable);
    scene.judged("a server boots late", |it| boots_late(it, it.servers()[1]));
    assert_eq!(capture.finish().0, 2);
}

pub(super) fn holder_loses_power(scene: &Scene<'_>) {
    let [holder, other] = scene.gather();
    holder.pull_cord().unwrap();
    scene.wait_for_move(other);
    eprintln!("{}", scene.quorate("status; quorate history -n 2"));
    assert_eq!(scene.list("status", "galera")[0]["writer"], other.name());
    assert!(
        other.run(["quorate", "status"]).is_err(),
        "the lost redundancy is not reported"
    );
    other.run(["quorate", "database", "backup"]).unwrap();
    for unit in ["quorate-backup-archive", "quorate-backup-jobs"] {
        until(unit, || other.run(["systemctl", "is-active", unit]).is_ok());
    }
    holder.plug_cord().unwrap();
}

fn tiebreaker_loses_power(scene: &Scene<'_>) {
    let [holder, other] = scene.gather();
    scene.tiebreaker().pull_cord().unwrap();
    wait_for_release(holder, scene.tiebreaker());
    let before = invocation(holder, "haproxy");
    signal(holder, "haproxy", "KILL");
    until("HAProxy is restarted", || {
        invocation(holder, "haproxy") != before && holder.runs("haproxy")
    });
    scene.judge.wait_served(PATIENCE).unwrap();
    holder
        .run(["quorate", "galera", "switchover", other.name()])
        .unwrap();
    scene.judge.wait_served(PATIENCE).unwrap();
    scene.tiebreaker().plug_cord().unwrap();
}

pub(super) fn wait_for_release(witness: &Host, lost: &Host) {
    until("the lease has ended", || {
        let status = witness
            .shell("quorate --json status; true")
            .unwrap_or_default();
        let status: serde_json::Value = serde_json::from_str(&status).unwrap_or_default();
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.any(|it| it["name"] == lost.name() && it["is_released"] == true)
    });
}

/// The host's BMC answers all the while, and gets no command.
fn boots_late(scene: &Scene<'_>, late: &Host) {
    let hosts = scene.lab.hosts();
    hosts.iter().for_each(|it| it.power_off().unwrap());
    let commands = || {
        late.power_log()
            .iter()
            .filter(|it| it.1.starts_with("set ") && it.1.contains("(bmc"))
            .count()
    };
    let before = commands();
    let early = Vec::from_iter(hosts.iter().filter(|it| it.name() != late.name()));
    early.iter().for_each(|it| it.power_on().unwrap());
    wait_for_release(early[0], late);
    until("the others start their services", || {
        early[0].runs("haproxy")
    });
    // A fencing would have begun with the loss.
    std::thread::sleep(std::time::Duration::from_secs(8));
    eprintln!("{}", early[0].shell("quorate status; true").unwrap());
    assert_eq!(commands(), before);
    late.power_on().unwrap();
}
