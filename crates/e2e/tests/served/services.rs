//! Instances that do not answer are restarted, and those that must not be are not.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_e2e::galera::Services;

use super::{PATIENCE, Scene, invocation, on_site, signal, until};

#[test]
fn hung_and_blocked_services_are_reported_and_recovered() {
    on_site(Services::Keystone, |scene| {
        eprintln!("{}", scene.quorate("status; quorate watch --once"));
        scene.case("three services hang, each on another host", three_hang);
        scene.case("one broker has a memory alarm", memory_alarm);
        scene.case("Keystone and the brokers hang on all hosts", all_hang);
    });
}

#[test]
fn an_api_that_answers_late_is_reported() {
    on_site(Services::Keystone, |scene| {
        scene.case("Keystone pauses for 8 s on both controllers", |scene| {
            let signal_both = |name| scene.servers().map(|it| signal(it, "keystone", name));
            // A probe must begin early in the pause.
            until("it is reported as slow", || {
                signal_both("STOP");
                std::thread::sleep(Duration::from_secs(8));
                signal_both("CONT");
                std::thread::sleep(Duration::from_secs(3));
                scene
                    .list("status", "blocked")
                    .iter()
                    .any(|it| it["code"] == "service-slow")
            });
        });
    });
}

fn three_hang(scene: &Scene<'_>) {
    let [first, second] = scene.servers();
    let hung = [
        (second, "memcached"),
        (first, "keystone"),
        (scene.tiebreaker(), "rabbitmq-server"),
    ];
    let (before, dependent) = (
        hung.map(|(host, unit)| invocation(host, unit)),
        invocation(second, "keystone"),
    );
    for (host, unit) in hung {
        signal(host, unit, "STOP");
    }
    for service in ["memcached", "messages", "keystone"] {
        scene.wait_for_problem("instance-not-answering", service);
    }
    let weight = || {
        first
            .shell("echo get weight rabbitmq-tls/tiebreaker | socat - /run/haproxy-admin.sock")
            .unwrap()
    };
    until("the hung broker gets no clients", || {
        weight().starts_with("0 ")
    });
    for ((host, unit), before) in hung.into_iter().zip(before) {
        until(&format!("{unit} is restarted"), || {
            invocation(host, unit) != before
        });
    }
    assert_eq!(invocation(second, "keystone"), dependent);
}

fn memory_alarm(scene: &Scene<'_>) {
    let host = scene.servers()[0];
    host.run([
        "rabbitmqctl",
        "set_vm_memory_high_watermark",
        "absolute",
        "1MB",
    ])
    .unwrap();
    scene.wait_for_problem("rabbitmq-alarm", host.name());
    assert!(
        scene
            .quorate("metrics")
            .contains("quorate_rabbitmq_alarms 1")
    );
    for host in scene.lab.hosts() {
        assert_eq!(
            host.output(["quorate", "status"]).unwrap().status.code(),
            Some(6)
        );
    }
    scene.wait_for_problem("broker-taken-out", host.name());
    scene.judge.wait_served(PATIENCE).unwrap();
}

fn all_hang(scene: &Scene<'_>) {
    let restarts = scene.count_in_history("restart-requested");
    let signal_all = |name| {
        for host in scene.servers() {
            signal(host, "keystone", name);
        }
        scene
            .lab
            .hosts()
            .iter()
            .for_each(|it| signal(it, "rabbitmq-server", name));
    };
    signal_all("STOP");
    scene.wait_for_problem("service-not-served", "messages");
    scene.wait_for_problem("service-not-served", "keystone");
    // Longer than `restart_after_s`.
    std::thread::sleep(Duration::from_secs(40));
    assert_eq!(scene.count_in_history("restart-requested"), restarts);
    signal_all("CONT");
}

#[test]
fn ten_minutes_on_saturated_cores_restart_nothing() {
    on_site(Services::Keystone, |scene| {
        let servers = || {
            Vec::from_iter(scene.lab.hosts().iter().map(|it| it.shell("for name in mariadbd garbd haproxy beam.smp memcached uwsgi; do pgrep -ol $name; done; true").unwrap()))
        };
        let (before, is_over) = (servers(), AtomicBool::new(false));
        scene.case("all cores are saturated", |_| {
            std::thread::scope(|scope| {
                for _ in 0..4 * std::thread::available_parallelism().unwrap().get() {
                    scope.spawn(|| {
                        while !is_over.load(Ordering::Relaxed) {
                            std::hint::spin_loop();
                        }
                    });
                }
                std::thread::sleep(Duration::from_secs(600));
                is_over.store(true, Ordering::Relaxed);
            });
        });
        eprintln!("{}", scene.quorate("history --since 11m"));
        assert_eq!(servers(), before);
        assert_eq!(scene.count_in_history("restart-requested"), 0);
    });
}
