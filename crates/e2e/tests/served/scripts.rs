//! Scripts move into a site, and their views, triggers and routines work for its clients.

use quorate_e2e::galera::Services;
use quorate_e2e::moving::scripts;
use quorate_lab::Host;
use quorate_lab::run::{command, run};

use super::database::{restored, sql};
use super::import::operate;
use super::{Scene, on_site, until};

/// It needs a view, a function and two triggers.
const USE_OF_CINEMA: &str = "USE cinema; INSERT INTO movie (title, studio_id) VALUES ('new', 1); \
    SELECT movies_of(1) = COUNT(*) FROM catalogue JOIN movie_words USING (id) HAVING COUNT(*) > 2";

impl Scene<'_> {
    /// The answer at the virtual address, for the application's account.
    fn as_application(&self, statements: &str) -> Option<String> {
        let password = self.workstation().secret("mariadb.demo").unwrap();
        self.ask(("demo", &password), "3306", statements)
    }

    fn import_for_application(&self, options: &str, database: &str, expected: &str) {
        let writer = self.roles()[0];
        let line = format!("quorate database import {options} --yes");
        operate(writer, &line, 0, expected);
        let accounts = sql(
            writer,
            "SELECT GROUP_CONCAT('demo@', QUOTE(Host)) FROM mysql.global_priv WHERE User = 'demo'",
        );
        sql(writer, &format!("GRANT ALL ON {database}.* TO {accounts}"));
    }
}

fn copy_scripts(host: &Host) {
    let archive = host.path("/root/scripts.tar.gz").unwrap();
    let mut pack = command(["tar", "-czf"]);
    run(pack.arg(archive).arg(".").current_dir(scripts())).unwrap();
    host.shell("cd /root; tar -xf scripts.tar.gz; tar -czf cinema.tar.gz cinema")
        .unwrap();
}

#[test]
fn scripts_work_for_clients_and_missing_definers_are_repaired() {
    on_site(Services::Database, |scene| {
        let [first, second] = scene.roles();
        copy_scripts(first);
        scene.case("scripts without definers", |scene| {
            scene.import_for_application("cinema.tar.gz", "cinema", "2 servers");
            scene.import_for_application("scripts.tar.gz --script staff.sql", "staff", "2 servers");
            scene.import_for_application("web-exports.sql --database blog", "blog", "2 servers");
        });
        scene.case("a script without USE, while a server is out", |scene| {
            scene.quorate(&format!("--yes standby {}", second.name()));
            until("the other server has stopped", || !second.runs("mariadbd"));
            let warning = format!("{} is not in the cluster", second.name());
            scene.import_for_application("model.sql", "shed", &warning);
            scene.quorate(&format!("online {}", second.name()));
        });
        scene.case("the other server as the writer", |scene| {
            scene.switch_over();
            for (statements, answer) in [
                (USE_OF_CINEMA, "1"),
                (
                    "CALL staff.hire(8); SELECT COUNT(*) FROM staff.everyone",
                    "5",
                ),
                (
                    "INSERT INTO blog.post (body) VALUES ('more'); SELECT n FROM blog.post_count",
                    "2",
                ),
                (
                    "INSERT INTO shed.tool (id) VALUES (2); SELECT SUM(box) FROM shed.tool",
                    "2",
                ),
            ] {
                assert_eq!(
                    scene.as_application(statements).as_deref(),
                    Some(answer),
                    "{statements}"
                );
            }
        });
        scene.case("missing definers", repair);
    });
}

fn repair(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    let spans = || {
        let list = writer.shell("quorate --json database list").unwrap();
        let list: serde_json::Value = serde_json::from_str(&list).unwrap();
        let spans = list["spans"].as_array().unwrap();
        Vec::from_iter(spans.iter().map(|span| span["from_gtid"].to_string()))
    };
    let before = spans();
    // Version 1.1 has left its own account as the definer, and `up` drops an unlocked root@%.
    sql(
        writer,
        "DROP USER quorate_owner_cinema; CREATE DEFINER = quorate_import VIEW demo.left_over AS SELECT 1 AS one;
        CREATE DEFINER = root@'%' VIEW demo.of_root AS SELECT 2 AS two",
    );
    let views = "SELECT one + two FROM demo.left_over, demo.of_root";
    let answers = || [USE_OF_CINEMA, views].map(|statements| scene.as_application(statements));
    assert_eq!(answers(), [None, None]);
    scene.wait_for_problem("galera-definers-missing", "galera");
    until("status names them all", || {
        scene.quorate("status").contains("demo.of_root")
    });
    let advice = format!("`quorate database repair-definers` on {}", writer.name());
    operate(other, "quorate status", 6, &advice);
    operate(
        other,
        "! quorate database repair-definers",
        0,
        "not the writer",
    );
    operate(
        writer,
        "quorate database repair-definers --yes && quorate status",
        0,
        "exist now",
    );
    scene.up(&[], 0, "No changes");
    assert_eq!(answers(), [Some("1".to_owned()), Some("3".to_owned())]);
    assert_eq!(restored(other, "latest", views), "3");
    operate(
        other,
        "quorate database verify --restore",
        0,
        "equal the live ones",
    );
    assert!(!before.is_empty() && !before.contains(&"null".to_owned()));
    assert_eq!(spans(), before);
}
