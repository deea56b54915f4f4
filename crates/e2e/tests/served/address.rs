//! The virtual address leaves a host that cannot serve it, and what `up` has set up outside the cluster is kept.

use quorate_e2e::galera::Services;
use quorate_e2e::saved::wait_healthy;
use quorate_lab::{Link, VIRTUAL_ADDRESS};

use super::{Scene, invocation, on_site, signal, until};

pub(super) const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1";

#[test]
fn a_database_site_keeps_serving_and_remembers_its_outages() {
    on_site(Services::Database, |scene| {
        scene.case("the holder's service cable is pulled", pulled_cable);
        scene.case("the holder's HAProxy hangs", hung_proxy);
        scene.case("the holder drops its clients' packets", filtered_port);
        scene.case("the firewall is flushed", flushed_firewall);
        scene.case("a renewal sees a wrong clock", wrong_clock);
        closed_incidents_survive_a_power_cut(scene);
    });
}

pub(super) fn pulled_cable(scene: &Scene<'_>) {
    let [holder, other] = scene.servers();
    holder.cut(Link::Service).unwrap();
    scene.wait_for_move(other);
    scene.wait_for_problem("service-link-down", holder.name());
    holder.plug(Link::Service).unwrap();
}

fn hung_proxy(scene: &Scene<'_>) {
    let [holder, other] = scene.servers();
    let before = invocation(holder, "haproxy");
    signal(holder, "haproxy", "STOP");
    scene.wait_for_move(other);
    scene.wait_for_problem("instance-not-answering", "proxy");
    until("HAProxy is restarted", || {
        invocation(holder, "haproxy") != before
    });
    assert!(!scene.quorate("history").contains("galera-route failed"));
}

fn filtered_port(scene: &Scene<'_>) {
    let [holder, other] = scene.servers();
    let rules = format!(
        "table inet test {{ chain input {{ type filter hook input priority 0; iif != lo ip daddr {VIRTUAL_ADDRESS} drop; }}; }}"
    );
    holder.run(["nft", &rules]).unwrap();
    scene.wait_for_problem("service-not-served", "database");
    assert!(
        scene
            .quorate("history -n 2")
            .contains("database is not served")
    );
    scene.wait_for_move(other);
    holder.run(["nft", "delete table inet test"]).unwrap();
}

fn flushed_firewall(scene: &Scene<'_>) {
    let host = scene.servers()[0];
    let rules = || host.run(["nft", "list table inet quorate_site"]).ok();
    let before = rules();
    for damage in ["flush ruleset", "flush chain inet quorate_site input"] {
        host.run(["nft", damage]).unwrap();
        until("the rules are back", || rules() == before);
    }
    until("the history says so", || {
        scene.count_in_history("firewall-restored") > 0
    });
}

fn wrong_clock(scene: &Scene<'_>) {
    let host = scene.servers()[0];
    std::fs::copy(FAKETIME, host.path("/root/faketime.so").unwrap()).unwrap();
    let renew =
        "LD_PRELOAD=/root/faketime.so FAKETIME=+40d FAKETIME_DONT_FAKE_MONOTONIC=1 quorate renew";
    let certificate = || host.run(["cat", "/etc/ssl/quorate/database.pem"]).unwrap();
    let before = certificate();
    let refusal = host.shell(renew).unwrap_err().to_string();
    assert!(refusal.contains("clock differs"), "{refusal}");
    assert_eq!(certificate(), before);
    // As at boot, when there is no cluster to ask. The site must repair this by itself.
    host.shell(&format!("{renew} --force")).unwrap();
    let early = certificate();
    until("the certificate is replaced", || certificate() != early);
}

fn closed_incidents_survive_a_power_cut(scene: &Scene<'_>) {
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
    scene
        .lab
        .hosts()
        .iter()
        .for_each(|it| it.power_off().unwrap());
    scene.lab.boot().unwrap();
    scene.judge.approve("all hosts lose power");
    wait_healthy(scene.lab).unwrap();
    eprintln!(
        "{}",
        scene.quorate("history -n 30; quorate metrics | grep ^quorate_service")
    );
    assert_eq!(incidents()[..before.len()], before);
}
