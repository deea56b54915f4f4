//! What `status` and the history say of services.

use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::galera::Services;
use quorate_e2e::saved::wait_healthy;

use super::{Scene, on_site, until};

pub(super) fn pause_keystone(scene: &Scene<'_>, seconds: u64) {
    let (servers, hang) = (scene.servers(), Fault::Hang("keystone.service".into()));
    hang.inject_all(servers).unwrap();
    std::thread::sleep(Duration::from_secs(seconds));
    servers.iter().for_each(|host| hang.repair(host).unwrap());
}

#[test]
fn an_api_that_answers_late_is_reported() {
    on_site(Services::Keystone, |scene| {
        scene.case("Keystone pauses for 8 s on both controllers", |scene| {
            // A probe must begin early in the pause.
            until("it is reported as slow", || {
                pause_keystone(scene, 8);
                std::thread::sleep(Duration::from_secs(3));
                (scene.list("status", "blocked").iter()).any(|it| it["code"] == "service-slow")
            });
        });
        let (host, vhost) = (scene.tiebreaker(), "a$(echo b)`echo c`");
        let script = concat!(
            include_str!("../../../site/src/common/rabbitmq.sh"),
            "broker_tool '' rabbitmqctl add_vhost \"$0\""
        );
        host.run(["bash", "-c", script, vhost]).unwrap();
        let vhosts = host.shell("rabbitmqctl list_vhosts").unwrap();
        assert!(
            vhosts.contains(vhost),
            "the broker's tool must get a name as text"
        );
    });
}

#[test]
fn closed_incidents_survive_a_power_cut() {
    on_site(Services::Database, |scene| {
        scene.case("the holder drops its clients' packets", |scene| {
            let ([holder, other], block) = (scene.servers(), Fault::Block("address".into()));
            block.inject(holder).unwrap();
            scene.wait_for_move(other);
            block.repair(holder).unwrap();
        });
        let incidents = || scene.list("history -n 500", "incidents");
        until("all incidents are closed", || {
            incidents().iter().all(|it| it["is_closed"] == true)
        });
        let before = incidents();
        assert!(
            before
                .iter()
                .any(|it| it["outages"][0]["service"] == "database")
        );
        Fault::PowerOff.inject_all(scene.lab.hosts()).unwrap();
        scene.lab.boot().unwrap();
        scene.judge.approve("all hosts lose power");
        wait_healthy(scene.lab).unwrap();
        assert_eq!(incidents()[..before.len()], before);
    });
}
