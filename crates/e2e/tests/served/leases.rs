//! A host that outlives its lease stops answering for the address, and nothing else ends a lease.

use std::time::Duration;

use quorate_e2e::galera::Services;
use quorate_lab::{Host, Link, VIRTUAL_ADDRESS};

use super::capture::Capture;
use super::hardware::{remove_fencing, wait_for_release};
use super::{Scene, on_site, until};

/// Longer than any lease of the site.
const OBSERVED: Duration = Duration::from_secs(6);

#[test]
fn only_the_loss_of_its_holder_interrupts_the_address() {
    on_site(Services::Database, |scene| {
        scene.case("`up` removes the fence devices", remove_fencing);
        let capture = Capture::start(scene.lab);
        scene.case("the holder's daemon is frozen", frozen_daemon);
        scene.case("the holder's heartbeat links are cut", cut_heartbeats);
        assert_eq!(capture.finish().0, 2);

        let capture = Capture::start(scene.lab);
        scene.case("each daemon is reloaded", reloads);
        scene.judged("the leader loses power", lost_leader);
        scene.case("all daemons are frozen in maintenance", maintenance);
        scene.case("the cores are saturated", saturation);
        assert_eq!(capture.finish(), (1, 0));
    });
}

fn signal_daemon(host: &Host, name: &str) {
    host.run([
        "systemctl",
        "kill",
        "--kill-whom=main",
        "--signal",
        name,
        "quorate",
    ])
    .unwrap();
}

fn frozen_daemon(scene: &Scene<'_>) {
    let [holder, other] = scene.gather();
    signal_daemon(holder, "STOP");
    scene.wait_for_move(other);
    std::thread::sleep(OBSERVED);
    assert!(holder.has_address(VIRTUAL_ADDRESS));
    eprintln!("before it wakes: {:.1?}", scene.judge.take_gaps());
    signal_daemon(holder, "CONT");
    until("it has removed the address", || {
        !holder.has_address(VIRTUAL_ADDRESS)
    });
}

fn cut_heartbeats(scene: &Scene<'_>) {
    let [holder, other] = scene.gather();
    for link in [Link::Link1, Link::Link2] {
        holder.cut(link).unwrap();
    }
    scene.wait_for_move(other);
    until("it has stopped its database", || !holder.runs("mariadbd"));
    scene.lab.heal().unwrap();
}

fn reloads(scene: &Scene<'_>) {
    for host in scene.lab.hosts() {
        host.run(["systemctl", "reload", "quorate"]).unwrap();
        std::thread::sleep(OBSERVED);
    }
}

fn lost_leader(scene: &Scene<'_>) {
    let [holder, _] = scene.gather();
    let leader = || {
        let status: serde_json::Value =
            serde_json::from_str(&scene.quorate("--json status")).unwrap();
        scene
            .lab
            .host(status["leader"].as_str()?)
            .ok()
            .filter(|it| it.name() != holder.name())
    };
    until("another host leads", || {
        if leader().is_none() {
            holder.run(["systemctl", "reload", "quorate"]).unwrap();
            std::thread::sleep(OBSERVED);
        }
        leader().is_some()
    });
    let lost = leader().unwrap();
    lost.pull_cord().unwrap();
    wait_for_release(holder, lost);
    lost.plug_cord().unwrap();
}

fn maintenance(scene: &Scene<'_>) {
    scene.quorate("--yes maintenance on");
    for name in ["STOP", "CONT"] {
        scene
            .lab
            .hosts()
            .iter()
            .for_each(|it| signal_daemon(it, name));
        std::thread::sleep(OBSERVED);
    }
    scene.quorate("--yes maintenance off");
}

fn saturation(scene: &Scene<'_>) {
    let script =
        "for n in $(seq $((4 * $(nproc)))); do timeout 20 sh -c 'while :; do :; done' & done; wait";
    scene.servers()[0].shell(script).unwrap();
}
