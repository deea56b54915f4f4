//! Each long-running process of a controller hangs in turn. They are found in its process list, so a new one is covered too.

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_e2e::galera::Services;
use quorate_e2e::{Fault, soak_script};

use super::on_site;

/// Longer than the judge lets clients go unserved without a word.
const HANG: Duration = Duration::from_secs(24);

#[test]
fn each_process_of_a_controller_hangs_in_turn() {
    on_site(Services::Keystone, |scene| {
        let processes = |host| soak_script(host, "processes").unwrap();
        let lists = scene.servers().map(processes);
        let names = BTreeSet::from_iter(lists.iter().flat_map(|list| list.lines()));
        assert!(names.iter().any(|it| it.contains("mariadbd")), "{names:?}");
        for name in names {
            // The holder of the address is preferred, because all clients pass through it.
            let find = || {
                (scene.servers().into_iter())
                    .find(|host| processes(host).lines().any(|it| it == name))
            };
            let found = find().or_else(|| {
                std::thread::sleep(Duration::from_secs(6));
                find()
            });
            let Some(host) = found else {
                eprintln!("{name} has ended by itself");
                continue;
            };
            scene.judged(name, |_| {
                let hang = Fault::Hang(name.to_owned());
                hang.inject(host).unwrap();
                std::thread::sleep(HANG);
                hang.repair(host).unwrap();
            });
        }
    });
}
