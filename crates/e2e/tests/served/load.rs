//! Keystone's caches, and more clients than a site can take.

use std::process::Stdio;

use quorate_e2e::galera::Services;
use quorate_lab::VIRTUAL_ADDRESS;
use serde_json::{Value, json};

use super::database::sql;
use super::{Scene, invocation, on_site};

impl Scene<'_> {
    /// The clients' result, and whether `status` has named an overload meanwhile.
    fn strain(&self, verb: &str) -> (Value, bool) {
        let mut python = self.workstation().python("strain").unwrap();
        let mut child = python
            .args([
                "-c",
                include_str!("../../assets/strain.py"),
                VIRTUAL_ADDRESS,
                verb,
            ])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut is_named = false;
        while child.try_wait().unwrap().is_none() {
            is_named |= self
                .list("status", "blocked")
                .iter()
                .any(|it| it["code"] == "service-overloaded");
            std::thread::sleep(std::time::Duration::from_secs(2));
        }
        let result = serde_json::from_slice(&child.wait_with_output().unwrap().stdout).unwrap();
        eprintln!("{verb}: {result}; overload named: {is_named}");
        (result, is_named)
    }
}

#[test]
fn keystone_answers_with_what_it_has_acknowledged() {
    on_site(Services::Keystone, |scene| {
        scene.case("changes, revocations and wrong passwords", |scene| {
            let generation = || {
                scene.roles()[0]
                    .run([
                        "mariadb",
                        "-NBe",
                        "SELECT value FROM keystone.quorate_generation",
                    ])
                    .ok()
            };
            let (found, before) = (scene.strain("consistency").0, generation());
            scene.strain("validations");
            assert_eq!(found, json!({"stale_reads": 0, "revoked_accepted": 0}));
            assert_eq!(generation().unwrap(), before.unwrap());
        });
        assert!(scene.quorate("status").contains("the gcache covers"));
    });
}

#[test]
fn overload_is_queued_or_refused_and_named() {
    on_site(Services::Keystone, |scene| {
        // Column 23 counts how often HAProxy has taken a server for dead.
        let downs =
            "echo 'show stat -1 4 -1' | socat - /run/haproxy-admin.sock | cut -d, -f1,2,23 | xargs";
        let state = || {
            scene.servers().map(|it| {
                [
                    invocation(it, "keystone"),
                    sql(it, "SHOW STATUS LIKE 'wsrep_gcomm_uuid'"),
                    it.shell(downs).unwrap(),
                ]
            })
        };
        let before = state();
        let [connections, logins] = ["connections", "logins"].map(|verb| {
            let result = scene.strain(verb);
            scene.judge.approve(verb);
            result
        });
        assert_eq!(state(), before);
        assert!(
            connections.1
                && connections.0["hung"] == 0
                && connections.0["held"].as_u64() > Some(2000)
        );
        assert!(logins.1 && logins.0["201"].is_u64() && logins.0["0"].is_null());
    });
}
