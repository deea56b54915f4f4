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

fn returning(scene: &Scene<'_>) {
    let ([first, second], workstation) = (
        scene.servers().map(quorate_lab::Host::name),
        &scene.workstation(),
    );
    let mut user = super::cloud::User {
        workstation,
        origin: format!("https://{VIRTUAL_ADDRESS}"),
        token: String::new(),
    };
    user.log_in("admin", &workstation.secret("keystone.admin").unwrap());
    let project = format!(
        "5000/v3/projects/{}",
        user.create("project", json!({"name": "before"}))
    );
    // Memcached keeps running, with its entries.
    let name_without = |host: &str| {
        scene.quorate(&format!(
            "--yes clear cl-keystone; quorate --yes ban cl-keystone {host}"
        ));
        super::until("one Keystone answers", || {
            !scene.lab.host(host).unwrap().runs("uwsgi") && user.get(&project).is_object()
        });
        user.get(&project)["project"]["name"].take()
    };
    assert_eq!([name_without(first), name_without(second)], ["before"; 2]);
    user.curl(
        &project,
        &["-XPATCH", "--json", r#"{"project": {"name": "after"}}"#],
    )
    .unwrap();
    assert_eq!(name_without(first), "after");
    scene.quorate("--yes clear cl-keystone");
}

#[test]
fn a_large_transaction_restarts_no_server() {
    on_site(Services::Database, |scene| {
        scene.use_original_defaults();
        scene.case("a slow applier", |scene| {
            let [writer, other] = scene.roles();
            let before = other.process("mariadbd");
            let count = || sql(other, "SELECT COUNT(*) FROM demo.keyless");
            let wait_for =
                |rows: u128| super::until("the rows are applied", || count() == rows.to_string());
            let keep = |rows| {
                sql(
                    writer,
                    &format!("DELETE FROM demo.keyless WHERE n > {rows}"),
                )
            };
            sql(writer, "USE demo; CREATE TABLE keyless (n INT)");
            sql(other, "SET wsrep_sync_wait = 1; SELECT 1 FROM demo.keyless");
            sql(
                writer,
                "USE demo; INSERT keyless SELECT * FROM seq_1_to_200040",
            );
            wait_for(200_040);
            // Without a key, the applier searches the table for each row. A sample tells how many rows take three times the ordinary limit.
            let began = std::time::Instant::now();
            keep(200_000);
            wait_for(200_000);
            let rest = 200_000 - 40 * 45_000 / began.elapsed().as_millis();
            keep(rest);
            scene.wait_for_problem("galera-flow-control", "");
            wait_for(rest);
            sql(writer, "DROP TABLE demo.keyless");
            assert_eq!(other.process("mariadbd"), before);
        });
    });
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
        scene.case("a controller that has missed a change returns", returning);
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
