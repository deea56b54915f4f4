//! Three real brokers under their unmodified agents: through the loss of the promoted one's host, and as equals through the
//! loss of one.

use crate::common;

use std::collections::BTreeMap;
use std::path::Path;

use quorate_e2e::cluster::Quorate;
use quorate_e2e::rabbitmq::{self, Agent, CONTROLLERS, Policy, Setup};
use quorate_e2e::scenario::rabbitmq::RabbitmqScenario;
use quorate_e2e::{Scenario, SiteKind};
use quorate_lab::{Lab, LabOptions};

use common::program;

/// Three hosts; nothing, said aloud, where the machine lacks what it takes.
fn lab(name: &str) -> Option<Lab> {
    let needed = [
        "/usr/sbin/rabbitmq-server",
        "/usr/lib/ocf/resource.d/heartbeat/rabbitmq-server-ha",
        "/usr/lib/ocf/resource.d/heartbeat/rabbitmq-cluster",
        "/usr/lib/ocf/resource.d/pacemaker/ClusterMon",
        "/usr/sbin/iptables",
        "/usr/lib/python3/dist-packages/pika",
    ];
    if let Some(path) = needed.into_iter().find(|path| !Path::new(path).exists()) {
        eprintln!("SKIPPED: {name}: {path} is not installed (cargo xtask install)");
        return None;
    }
    let Some(program) = program() else {
        eprintln!("SKIPPED: {name}: build the program first (cargo build -p quorate)");
        return None;
    };
    let mut options = LabOptions::new("test-rabbitmq", &CONTROLLERS);
    options.install = vec![("/usr/sbin/quorate".into(), program)];
    match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {name}: {error}");
            None
        }
        other => Some(other.expect("the lab comes up")),
    }
}

#[test]
fn brokers_survive_a_host() {
    let Some(lab) = lab("brokers_survive_a_host") else {
        return;
    };
    // The document's own policy: all that it sets has to be there on every host after the loss.
    let setup = Setup {
        agent: Agent::ServerHa,
        policy: Policy::Document,
        pauses_minority: false,
    };
    rabbitmq::prepare(lab.hosts(), setup).unwrap();
    let text = rabbitmq::configuration(lab.hosts(), setup);
    // With the document's threshold, too, which the example leaves out because it is never reached.
    let meta = "meta failure-timeout=30s";
    assert!(text.contains(meta), "the example has it");
    let text = text.replace(meta, &format!("{meta} migration-threshold=10"));
    // On every host, so that survivors hear of the fencing whichever host is lost; somebody is to be told.
    let options = "--watch-fencing";
    assert!(text.contains(options), "the example has it");
    let text = text.replace(options, &format!("{options} -e operators"))
        + "clone cl-events rabbitmq-port-blocker\n";
    let cluster = Quorate::form(&lab, &CONTROLLERS, 2000, &text).unwrap();
    let mut scenario = RabbitmqScenario::start(&lab, &cluster, setup).unwrap();
    let result = scenario.pass(SiteKind::DebianRabbitmq, "promoted-host-lost");
    assert_ne!(result.active_before, result.active_after);
    events_reached_the_script(&lab, &result.active_before);
    // The cookie is in the broker's file, and where the cluster is shown it is not.
    let host = &lab.hosts()[0];
    let cookie = host
        .run(["cat", "/var/lib/rabbitmq/.erlang.cookie"])
        .unwrap();
    for words in [
        &["quorate", "show"][..],
        &["quorate", "tool", "crm", "configure", "show"],
        &["quorate", "tool", "cibadmin", "-Q"],
        &["quorate", "status"],
        &["quorate", "history", "--operations", "-n", "1000"],
        &["ps", "-eo", "args"],
        &["journalctl", "--no-pager"],
    ] {
        let output = host.output(words).unwrap();
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(!said.trim().is_empty(), "{words:?}: {output:?}");
        assert!(
            !said.contains(cookie.trim()),
            "the cookie is shown by {words:?}"
        );
    }
}

/// The survivors' ClusterMon told its script of the fencing, and of the broker's new start on the lost host, with all
/// that such a script is promised.
fn events_reached_the_script(lab: &Lab, lost: &str) {
    let fencing = [
        ("desc", "Operation "),
        ("node", lost),
        ("rc", "0"),
        ("recipient", "operators"),
        ("rsc", ""),
        ("status", "0"),
        ("target_rc", "0"),
        ("task", "st_notify_fence"),
    ];
    let start = [
        ("desc", "ok"),
        ("node", lost),
        ("rc", "0"),
        ("recipient", "operators"),
        ("rsc", "rabbitmq"),
        ("status", "0"),
        ("target_rc", "0"),
        ("task", "start"),
    ];
    for host in lab.hosts().iter().filter(|host| host.name() != lost) {
        let log = host.run(["cat", "/var/log/cluster-event.log"]).unwrap();
        let events: Vec<BTreeMap<&str, &str>> = log.lines().map(variables).collect();
        for wanted in [fencing, start] {
            let is_it = |event: &BTreeMap<&str, &str>| {
                event.len() == wanted.len()
                    && wanted.iter().all(|(name, value)| {
                        let there = event.get(name);
                        there.is_some_and(|there| match *name {
                            "desc" => there.starts_with(value),
                            _ => there == value,
                        })
                    })
            };
            assert!(
                events.iter().any(is_it),
                "{} was not told {wanted:?}: {log}",
                host.name()
            );
        }
    }
}

/// The variables `CRM_notify_*` of one event, as the example's script writes them down: values may have blanks.
fn variables(line: &str) -> BTreeMap<&str, &str> {
    let parts = line.split("CRM_notify_").skip(1);
    let pairs = parts.filter_map(|part| part.split_once('='));
    pairs
        .map(|(name, value)| (name, value.trim_end()))
        .collect()
}

#[test]
fn equal_brokers_survive_one() {
    let Some(lab) = lab("equal_brokers_survive_one") else {
        return;
    };
    let setup = Setup {
        agent: Agent::Cluster,
        ..Setup::default()
    };
    rabbitmq::prepare(lab.hosts(), setup).unwrap();
    let text = rabbitmq::configuration(lab.hosts(), setup);
    let cluster = Quorate::form(&lab, &CONTROLLERS, 2000, &text).unwrap();
    let mut scenario = RabbitmqScenario::start(&lab, &cluster, setup).unwrap();
    scenario.pass(SiteKind::DebianRabbitmq, "promoted-broker-killed");
    assert!(scenario.acknowledged() > 0);
}
