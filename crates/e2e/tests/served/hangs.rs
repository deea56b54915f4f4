//! Each long-running process of a controller hangs in turn. They are found in its process list, so a new one is covered too.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_e2e::galera::Services;
use quorate_e2e::saved::wait_healthy;
use quorate_lab::Host;

use super::{Scene, on_site};

/// Longer than the judge lets clients go unserved without a word.
const HANG: Duration = Duration::from_secs(24);

/// The processes that are older than five seconds, by their unit and the first words of their command. Workers share their master's entry.
fn processes(host: &Host) -> BTreeMap<String, Vec<String>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for line in host
        .run(["ps", "-eo", "pid=,etimes=,unit:60=,args="])
        .unwrap()
        .lines()
    {
        let words = Vec::from_iter(line.split_whitespace());
        // A namespace's first process ignores the signal.
        if words[0] != "1" && words[1].parse::<u64>().unwrap() > 5 {
            let name = words[2..]
                .iter()
                .take(3)
                .copied()
                .filter(|it| it.parse::<u64>().is_err());
            all.entry(Vec::from_iter(name).join(" "))
                .or_default()
                .push(words[0].to_owned());
        }
    }
    all
}

/// The holder of the address is preferred, because all clients pass through it.
fn hang_in_turn(scene: &Scene<'_>) {
    let mut names = processes(scene.servers()[0]);
    names.extend(processes(scene.servers()[1]));
    assert!(names.keys().any(|it| it.contains("mariadbd")), "{names:?}");
    for name in names.keys() {
        let find = || {
            scene
                .servers()
                .into_iter()
                .find_map(|host| Some((host, processes(host).remove(name)?.join(" "))))
        };
        let found = find().or_else(|| {
            std::thread::sleep(Duration::from_secs(6));
            find()
        });
        let Some((host, ids)) = found else {
            eprintln!("{name} has ended by itself");
            continue;
        };
        let boot = host.init();
        host.shell(&format!("kill -STOP {ids}")).unwrap();
        std::thread::sleep(HANG);
        eprintln!(
            "== {name} on {}\n{}",
            host.name(),
            scene.quorate("status | sed -n '/^BLOCKED/,/^$/p'")
        );
        if host.init() == boot {
            // The cluster may have replaced it.
            let _ = host.shell(&format!("kill -CONT {ids}"));
        }
        scene.judge.approve(name);
        wait_healthy(scene.lab).unwrap();
    }
}

#[test]
fn each_process_of_a_controller_hangs_in_turn() {
    on_site(Services::Keystone, hang_in_turn);
}
