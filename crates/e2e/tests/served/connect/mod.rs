//! How applications connect: DNS names, the settings of `render --client`, exceptions from TLS, and refused logins in `status`.

mod drivers;
mod entrances;

use std::time::Duration;

use quorate_e2e::Judge;
use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::wait_healthy;
use quorate_lab::run::run;
use quorate_lab::{LAB_ADDRESS, Lab, STRANGER_ADDRESS, VIRTUAL_ADDRESS};

use super::database::sql;
use super::{Scene, until};
use crate::common;
use drivers::{Drivers, Login};

const SITE: &str = "site.toml";
const PORTS: [&str; 2] = ["3306", "3307"];

const FIRST_NAME: &str = "db.example.test";
const LATER_NAME: &str = "sql.example.test";
/// It resolves to the virtual address too, but no certificate has it.
const OTHER_NAME: &str = "other.example.test";

/// Its password has what is special in any of the languages.
const SHOP: Login = Login {
    account: "shop",
    password: r#" p'a"s\s\n $x #{1} ${y} `z` ?> @:/,;&%=! é€😀\"#,
};
/// The site file declares this account, and never exempts it.
const DEMO: Login = Login {
    account: "demo",
    password: "demo",
};
/// An administrator creates this one, so `up` knows nothing about it.
const BY_HAND: Login = Login {
    account: "by_hand",
    password: "by hand",
};

#[test]
fn applications_connect_with_their_settings_or_by_an_exception() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(lab) = common::or_skip(Lab::up(&Site::hosts("test-connect"))) else {
        return;
    };
    let site = Site::open(&lab, &program).unwrap();
    let first = format!("database_names = ['{FIRST_NAME}']\naccounts_without_tls = ['shop']\n");
    write_site(&site, &first);
    site.up().unwrap();
    wait_healthy(&lab).unwrap();
    let hosts = format!("{VIRTUAL_ADDRESS} {FIRST_NAME} {LATER_NAME} {OTHER_NAME}\n");
    let drivers = &Drivers::install(&lab, site.workstation, &hosts);
    let scene = Scene {
        lab: &lab,
        judge: Judge::start(&lab, &program).unwrap(),
    };
    sql(
        scene.roles()[0],
        "CREATE USER by_hand IDENTIFIED BY 'by hand'",
    );

    scene.case("a new site with a name and an exempt account", |scene| {
        by_name(scene, drivers, FIRST_NAME);
        exempt_account(drivers);
        assert!(!drivers.admits(STRANGER_ADDRESS, PORTS[0], DEMO));
    });
    scene.case("the name and the exception are taken away", |scene| {
        scene.edit(SITE, &first, "");
        change_without_a_gap(scene, drivers);
        assert_eq!(
            PORTS.map(|port| drivers.admits(LAB_ADDRESS, port, SHOP)),
            [false; 2]
        );
        by_address(scene, drivers);
    });
    scene.case("status names a client without TLS", |scene| {
        refusal_is_noted(scene, drivers);
    });
    scene.case("a running site gets a name and both exceptions", |scene| {
        let later = format!(
            "[security]\ndatabase_names = ['{LATER_NAME}', '{FIRST_NAME}']\n\
             accounts_without_tls = ['shop']\nnetworks_without_tls = ['{STRANGER_ADDRESS}/32']\n"
        );
        scene.edit(SITE, "[security]\n", &later);
        change_without_a_gap(scene, drivers);
        scene.up(&[], 0, "No changes");
        exempt_network(drivers);
    });
    scene.case(
        "the exceptions outlast a restart and a switchover",
        |scene| {
            let other = scene.roles()[1];
            let restart = [
                "quorate",
                "--yes",
                "restart",
                "galera",
                "--node",
                other.name(),
            ];
            scene.tiebreaker().run(restart).unwrap();
            wait_healthy(scene.lab).unwrap();
            scene.switch_over();
            scene.judge.wait_served(super::PATIENCE).unwrap();
            exempt_account(drivers);
            exempt_network(drivers);
            // With exceptions, the refusal is HAProxy's.
            assert!(!drivers.admits(LAB_ADDRESS, PORTS[0], unknown("late")));
            until("status names the client", || {
                is_noted(scene, "late", LAB_ADDRESS)
            });
        },
    );
    scene.case("the names outlast a renewal", |scene| {
        for server in scene.servers() {
            server.run(["quorate", "renew", "--force"]).unwrap();
        }
        by_name(scene, drivers, LATER_NAME);
        drivers.all_connect(&with_name(scene, LATER_NAME, FIRST_NAME), SHOP.account);
    });
    scene.case("the note ends by itself", |scene| {
        let has_ended = |_| {
            std::thread::sleep(Duration::from_secs(2));
            scene.list("status", "refused_logins").is_empty()
        };
        assert!((0..200).any(has_ended));
    });
}

fn write_site(site: &Site<'_>, security: &str) {
    let workstation = &site.workstation;
    site.write(Services::Database, 3000).unwrap();
    let clients = format!("{security}client_networks = ['{STRANGER_ADDRESS}', ");
    workstation
        .edit(SITE, "client_networks = [", &clients)
        .unwrap();
    let tables = "[galera]\nread_port = 3307\n[services.shop]\n[services.demo]";
    workstation.edit(SITE, "[services.demo]", tables).unwrap();
    // JSON's strings are valid in TOML.
    let secret = format!(
        "\"mariadb.shop\" = {}\n\"fencing\"",
        serde_json::json!(SHOP.password)
    );
    workstation
        .edit("site.secrets.toml", "\"fencing\"", &secret)
        .unwrap();
}

fn unknown(account: &'static str) -> Login {
    let password = "wrong";
    Login { account, password }
}

fn shell(scene: &Scene<'_>, script: &str) -> String {
    run(&mut scene.workstation().command(["sh", "-ec", script])).unwrap()
}

fn render(scene: &Scene<'_>, site: &str, directory: &str) {
    shell(scene, &format!("rm -rf {directory}"));
    run(&mut scene
        .workstation()
        .quorate(&["render", site, directory, "--client"]))
    .unwrap();
}

/// A copy of the directory `settings` with another name for the database.
fn with_name(scene: &Scene<'_>, old: &str, new: &str) -> String {
    shell(
        scene,
        &format!(
            "rm -rf {new}; cp -r settings {new}; sed -i s/{old}/{new}/ {new}/shop.cnf {new}/shop/*"
        ),
    );
    new.to_owned()
}

fn by_name(scene: &Scene<'_>, drivers: &Drivers, name: &str) {
    render(scene, SITE, "settings");
    drivers.all_connect("settings", SHOP.account);
    drivers.all_reject_the_certificate(&with_name(scene, name, OTHER_NAME), SHOP.account);
}

fn by_address(scene: &Scene<'_>, drivers: &Drivers) {
    render(scene, SITE, "settings");
    drivers.all_connect("settings", SHOP.account);
    // The same site with the same passwords, and new CAs.
    shell(
        scene,
        "umask 077; mkdir foreign; cp site.toml foreign; grep -v tls.ca site.secrets.toml >foreign/site.secrets.toml",
    );
    render(scene, "foreign/site.toml", "foreign/settings");
    drivers.all_reject_the_certificate("foreign/settings", SHOP.account);
}

fn exempt_account(drivers: &Drivers) {
    for port in PORTS {
        let admitted = [SHOP, DEMO, BY_HAND].map(|login| drivers.admits(LAB_ADDRESS, port, login));
        assert_eq!(admitted, [true, false, false], "port {port}");
    }
    // A pool resets a session in this way.
    assert!(drivers.admits_change(SHOP, SHOP));
    assert!(!drivers.admits_change(SHOP, DEMO));
}

fn exempt_network(drivers: &Drivers) {
    for (port, login) in PORTS.into_iter().zip([DEMO, BY_HAND]) {
        let admitted =
            [STRANGER_ADDRESS, LAB_ADDRESS].map(|source| drivers.admits(source, port, login));
        assert_eq!(admitted, [true, false], "port {port}");
    }
}

/// Runs `up`, which must restart no server, and never admit an account that has no exception.
fn change_without_a_gap(scene: &Scene<'_>, drivers: &Drivers) {
    let processes = || {
        Vec::from_iter(
            scene
                .lab
                .hosts()
                .iter()
                .map(|host| host.process("mariadbd")),
        )
    };
    let before = processes();
    drivers.never_admits(DEMO, || scene.up(&["--yes"], 0, "exceptions from TLS"));
    assert_eq!(processes(), before);
}

fn is_noted(scene: &Scene<'_>, account: &str, address: &str) -> bool {
    let refused = scene.list("status", "refused_logins");
    refused
        .iter()
        .any(|login| login["account"] == account && login["address"] == address)
}

fn refusal_is_noted(scene: &Scene<'_>, drivers: &Drivers) {
    // A wrong password with TLS is another matter.
    let mistyped = format!(
        "! mariadb --no-defaults --ssl-ca ca.pem -h {VIRTUAL_ADDRESS} -u mistyped -pwrong -e 'DO 1' 2>&1"
    );
    assert!(shell(scene, &mistyped).contains("1045"));
    assert!(!drivers.admits(STRANGER_ADDRESS, PORTS[1], unknown("wordpress")));
    until("status names the client", || {
        is_noted(scene, "wordpress", STRANGER_ADDRESS)
    });
    assert!(!is_noted(scene, "mistyped", LAB_ADDRESS));
    // It exits with 0.
    let text = scene.tiebreaker().run(["quorate", "status"]).unwrap();
    eprintln!("{text}");
    assert!(text.contains("--client") && text.contains("accounts_without_tls"));
}
