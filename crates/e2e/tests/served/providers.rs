//! Virtual addresses that cannot move, or that a provider routes, and the change between an address and entrances.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::Command;
use std::time::Duration;

use quorate_e2e::galera::rented::{self, Balancer};
use quorate_e2e::galera::{self, Services, Site};
use quorate_e2e::saved::wait_healthy;
use quorate_e2e::{Client, Fault, Judge, Target, WayIn, Workstation};
use quorate_lab::run::output;
use quorate_lab::{LAB_ADDRESS, Lab, Link, VIRTUAL_ADDRESS};

use super::{PATIENCE, on_site, until};
use crate::common;

fn shell(workstation: &Workstation, line: &str) -> String {
    workstation.shell(line, &BTreeMap::new()).unwrap()
}

fn refusal(mut up: Command) -> String {
    let ended = output(&mut up).unwrap();
    let errors = String::from_utf8_lossy(&ended.stderr).into_owned();
    assert!(!ended.status.success(), "`up` has passed: {errors}");
    eprintln!("{errors}");
    errors
}

#[test]
fn an_address_that_cannot_move_is_refused() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(lab) = common::or_skip(Lab::up(&Site::hosts("test-tied"))) else {
        return;
    };
    let site = Site::open(&lab, &program).unwrap();
    site.write(Services::Database, 1000).unwrap();
    let (workstation, second) = (&site.workstation, &lab.hosts()[1]);

    workstation
        .edit("site.toml", VIRTUAL_ADDRESS, "10.78.7.100")
        .unwrap();
    assert!(refusal(workstation.up(&["--yes"])).contains("which has no interface on its network"));
    assert!(
        second.run(["test", "-e", "/usr/sbin/quorate"]).is_err(),
        "a host was changed"
    );

    workstation
        .edit("site.toml", "10.78.7.100", quorate_lab::STRANGER_ADDRESS)
        .unwrap();
    assert!(refusal(workstation.up(&["--yes"])).contains("another machine already answers"));

    workstation
        .edit("site.toml", quorate_lab::STRANGER_ADDRESS, VIRTUAL_ADDRESS)
        .unwrap();
    let tied = Fault::Block("address".to_owned());
    tied.inject(second).unwrap();
    assert!(
        refusal(workstation.up(&["--yes"]))
            .contains("the virtual address cannot move: while controller02 has")
    );
    assert!(
        lab.hosts()
            .iter()
            .all(|host| !host.has_address(VIRTUAL_ADDRESS))
    );

    tied.repair(second).unwrap();
    site.up().unwrap();
    assert_eq!(
        workstation.changes(&["--yes"]).unwrap(),
        [(); 0].map(|()| serde_json::Value::Null)
    );
}

/// What a host needs to take the lab's own network for its provider.
const ON_THE_PROVIDER: &str = r#"echo '169.254.169.254 metadata.google.internal compute.googleapis.com' >>/etc/hosts
update-ca-certificates
mkdir -p /root/.aws && printf '[default]\nendpoint_url = http://169.254.169.254\n' >/root/.aws/config
printf '#!/bin/sh\nanswer=$(curl -fsS -m 5 http://169.254.169.254/hook/$1/$2) || exit\n[ $answer = here ] || exit 3\n' >/usr/local/sbin/move-address
chmod +x /usr/local/sbin/move-address; sync"#;

/// The table that `blueprint --cloud` writes, with the lab's values.
fn recipe(workstation: &Workstation, cloud: &str) -> String {
    let blueprint = format!(
        "quorate blueprint mariadb --servers a=10.0.0.1,b=10.0.0.2,c=10.0.0.3 --vip 10.9.9.9 --fence none --cloud {cloud} -o {cloud}.toml >&2"
    );
    let table = shell(
        workstation,
        &format!(
            "{blueprint}; sed -n '/^.address_resource/,/^$/p' {cloud}.toml | sed 's/<interface>/service/; s/<[a-z-]*>/lab/g'"
        ),
    );
    assert!(table.starts_with("[address_resource]"), "{table}");
    table
}

#[test]
fn each_recipe_moves_its_address_on_a_lease() {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let Some(lab) = common::or_skip(Lab::up(&rented::hosts(
        "test-recipes",
        Services::Database,
        0,
    ))) else {
        return;
    };
    let site = Site::open(&lab, &program).unwrap();
    let workstation = &site.workstation;
    shell(
        workstation,
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=provider -addext subjectAltName=DNS:compute.googleapis.com -keyout provider.key -out provider.pem",
    );
    for host in lab.hosts() {
        workstation.install(host, &["ca-certificates"]).unwrap();
        host.write(
            "/usr/local/share/ca-certificates/provider.crt",
            &workstation.read("provider.pem").unwrap(),
        )
        .unwrap();
        host.shell(ON_THE_PROVIDER).unwrap();
    }
    let mut provider = workstation.command([
        "setpriv",
        "--pdeathsig=KILL",
        "/usr/bin/python3",
        "-c",
        include_str!("../../assets/provider.py"),
    ]);
    provider.args(lab.hosts().iter().map(|host| host.address(Link::Service)));
    let mut provider = provider
        .stdout(File::create(workstation.path("routes")).unwrap())
        .spawn()
        .unwrap();

    rented::write(&site, Services::Database, 1000, &["--vip", "192.168.78.0"]).unwrap();
    let base = workstation.read("site.toml").unwrap();
    let hook =
        "[address_resource]\nhook = \"/usr/local/sbin/move-address\"\npackages = [\"curl\"]\n"
            .to_owned();
    let recipes = [
        ("192.168.78.4", hook),
        ("192.168.78.1", recipe(workstation, "aws")),
        ("192.168.78.2", recipe(workstation, "gce")),
        ("192.168.78.3", recipe(workstation, "azure")),
    ];
    for (address, table) in recipes {
        eprintln!("== {table}");
        workstation
            .write(
                "site.toml",
                &(base.replace("192.168.78.0", address) + &table),
            )
            .unwrap();
        workstation.build().unwrap();
        wait_healthy(&lab).unwrap();
        let judge = Judge::start(&lab, &program).unwrap();
        // Its agents, and the port of Azure's probe, run on.
        let holder = lab
            .hosts()
            .iter()
            .find(|host| host.has_address(address))
            .unwrap();
        let frozen = Fault::Hang("daemon".to_owned());
        frozen.inject(holder).unwrap();
        until("another host has the address", || {
            lab.hosts()
                .iter()
                .filter(|host| host.has_address(address))
                .count()
                == 2
        });
        until("the provider routes it there", || {
            let routes = workstation.read("routes").unwrap();
            routes
                .lines()
                .rfind(|line| line.starts_with(address))
                .is_some_and(|line| {
                    !line.ends_with(&holder.address(Link::Service)) && !line.ends_with("None")
                })
        });
        judge.wait_served(PATIENCE).unwrap();
        frozen.repair(holder).unwrap();
        judge.approve(address);
    }
    assert!(
        !workstation
            .read("routes")
            .unwrap()
            .contains("several hosts")
    );
    provider.kill().and_then(|()| provider.wait()).unwrap();
}

#[test]
fn a_database_site_changes_between_an_address_and_entrances() {
    change_ways(Services::Database);
}

#[test]
fn a_control_plane_changes_between_an_address_and_entrances() {
    change_ways(Services::Keystone);
}

fn change_ways(services: Services) {
    quorate_e2e::packages::ensure(&["haproxy"]).unwrap();
    on_site(services, |scene| {
        let (workstation, at_address) = (scene.workstation(), galera::target(scene.lab));
        let (with_address, line) = (
            workstation.read("site.toml").unwrap(),
            format!("address = \"{VIRTUAL_ADDRESS}\"\n\n"),
        );
        let with_both = format!("{with_address}\n[entrances]\nname = \"{LAB_ADDRESS}\"\n");
        let apply = |text: &str| {
            workstation.write("site.toml", text).unwrap();
            workstation.build().unwrap();
            wait_healthy(scene.lab).unwrap();
            assert!(workstation.changes(&["--yes"]).unwrap().is_empty());
        };
        let catalog = || {
            scene.servers()[0]
                .shell("mariadb -Ne 'SELECT DISTINCT url FROM keystone.endpoint'; true")
                .unwrap()
        };

        apply(&with_both);
        let counts = scene.judge.approve("the entrances open");
        assert_eq!(counts["rows"].failed, 0);
        workstation.render_clients().unwrap();
        let _balancer = Balancer::start(&workstation).unwrap().unwrap();
        let target = Target {
            address: LAB_ADDRESS.to_owned(),
            port: 3306 + WayIn::ENTRANCE_OFFSET,
            ..at_address.clone()
        };
        let mut balanced = Client::start(&scene.lab.namespace_file(), target);
        assert!(
            balanced.wait_steady(Duration::from_secs(1), Duration::from_secs(1), PATIENCE),
            "{}",
            balanced.last_error()
        );
        assert!(
            services == Services::Database
                || catalog().trim() == format!("https://{LAB_ADDRESS}:25000/v3"),
            "{}",
            catalog()
        );

        let began = std::time::Instant::now();
        apply(&with_both.replacen(line.trim_end(), "", 1));
        assert!(
            scene
                .lab
                .hosts()
                .iter()
                .all(|host| !host.has_address(VIRTUAL_ADDRESS))
        );
        apply(&with_both);
        balanced.stop();
        eprintln!(
            "longest gap at the entrances: {:?}",
            balanced.longest_outage(began).length()
        );
        assert_eq!(balanced.errors_since(began), Vec::<String>::new());
        assert_eq!(balanced.lost_rows().unwrap().len(), 0);

        scene.judge.wait_served(PATIENCE).unwrap();
        // Its clients had no address meanwhile, so only their losses count.
        let _ = (scene.judge.losses_and_silences(), scene.judge.take_counts());
        assert_eq!(scene.judge.lost(), 0);
        apply(&with_address);
        assert_eq!(scene.judge.approve("the entrances close")["rows"].failed, 0);
        assert!(
            services == Services::Database
                || catalog().trim() == format!("https://{VIRTUAL_ADDRESS}:5000/v3"),
            "{}",
            catalog()
        );
    });
}
