//! Hosts come and go, and secrets change, each with one `quorate up`.

use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::galera::{CONTROLLERS, Services, Site, TIEBREAKER};
use quorate_e2e::saved::with_openstack;
use quorate_e2e::{Judge, Workstation};
use quorate_lab::{BMC_PASSWORD, BmcMode, Host, Lab, LabOptions, Link};
use serde_json::Value;

use super::{PATIENCE, on_site, until};
use crate::common;

/// The target for a client's longest gap, which includes its own pause of up to 2 s.
const WAIT_MAX: Duration = Duration::from_secs(10);

struct Life<'l> {
    lab: &'l Lab,
    workstation: &'l Workstation,
    judge: Judge<'l>,
}

#[test]
fn a_site_on_debian_13_outlives_its_hosts_and_secrets() {
    live("debian-13");
}

#[test]
fn a_site_on_debian_12_outlives_its_hosts_and_secrets() {
    live("debian-12");
}

fn live(distribution: &str) {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    // The first new controller sorts before the others.
    let names = [
        CONTROLLERS[0],
        CONTROLLERS[1],
        TIEBREAKER,
        "added",
        "spare",
        "tiebreaker2",
    ];
    let options = LabOptions {
        distribution: Some(distribution.to_owned()),
        ..LabOptions::new("test-life", &names)
    };
    let Some(lab) = common::or_skip(Lab::up(&with_openstack(&options))) else {
        return;
    };
    let [first, second, tiebreaker, added, spare, next] = lab.hosts() else {
        unreachable!()
    };
    let site = Site::open(&lab, &program).unwrap();
    for host in lab.hosts() {
        // As on hardened hosts. No host knows another's name.
        host.shell("sed -i '1i umask 077; echo Authorized use only' /root/.bashrc; kept=$(grep -w -e localhost -e bmc -e $(hostname) /etc/hosts); echo \"$kept\" >/etc/hosts").unwrap();
    }
    site.write(Services::Keystone, 3000).unwrap();
    site.up().unwrap();
    let point = mark_first_backup(&site, second);
    let life = Life {
        lab: &lab,
        workstation: &site.workstation,
        judge: Judge::start(&lab, &program).unwrap(),
    };

    // A restore test starts a second server.
    let server = |host: &Host| {
        host.shell("pgrep -ox mariadbd; pgrep -ox beam.smp")
            .unwrap()
    };
    let servers = || [first, second].map(server);
    let before = servers();
    life.add(added, "controller");
    life.up("a controller is added", &[]);
    assert_eq!(servers(), before);

    Fault::PullCord.inject(first).unwrap();
    super::wait_for_release(second, first);
    life.judge.wait_served(PATIENCE).unwrap();
    eprintln!("the power loss itself: {:.1?}", life.judge.take_gaps());
    let closed = format!(
        "Closed the connections to {}:",
        first.address(Link::Service)
    );
    assert!(
        second
            .run(["journalctl", "-u", "quorate"])
            .unwrap()
            .contains(&closed)
    );
    life.remove(first);
    life.add(spare, "controller");
    life.up("a dead controller is replaced", &["--yes"]);

    life.remove(tiebreaker);
    life.add(next, "tiebreaker");
    life.up("the tiebreaker is replaced", &["--yes"]);
    Fault::PullCord.inject(tiebreaker).unwrap();

    life.remove(next);
    life.up("the tiebreaker is retired", &["--yes"]);
    Fault::PullCord.inject(next).unwrap();
    assert_eq!(server(second), before[1]);

    life.rotate_secrets(second);
    assert_eq!(site.workstation.changes(&[]).unwrap(), Vec::<Value>::new());
    eprintln!(
        "{}",
        added.shell("quorate site; quorate database list").unwrap()
    );
    added
        .run([
            "quorate",
            "--yes",
            "database",
            "restore",
            "--to",
            &point,
            "--into",
            "/var/tmp/first",
        ])
        .unwrap();
    let rows = added.run([
        "mariadb",
        "--socket=/var/tmp/first/scratch.sock",
        "-Ne",
        "SELECT t FROM early; SHOW TABLES LIKE 'judge'",
        "demo",
    ]);
    assert_eq!(rows.unwrap(), "from-the-first-day\n");
}

/// Writes a row after the first base backup, and returns its GTID.
fn mark_first_backup(site: &Site<'_>, server: &Host) -> String {
    let gtid = site.sql("CREATE TABLE early (t CHAR(30) PRIMARY KEY); INSERT INTO early VALUES ('from-the-first-day'); SELECT @@gtid_binlog_pos").unwrap();
    eprintln!("{}", server.shell("quorate database list").unwrap());
    gtid.trim().split(',').next().unwrap().to_owned()
}

impl Life<'_> {
    fn add(&self, host: &Host, role: &str) {
        let (name, address, bmc) = (host.name(), host.address(Link::Service), host.bmc_address());
        let line = format!(
            "[hosts]\n{name} = {{ role = {role:?}, address = {address:?}, bmc = {bmc:?} }}\n"
        );
        self.workstation
            .edit("site.toml", "[hosts]\n", &line)
            .unwrap();
    }

    fn remove(&self, host: &Host) {
        self.workstation
            .edit("site.toml", &format!("\n{} ", host.name()), "\n# ")
            .unwrap();
    }

    fn up(&self, case: &str, options: &[&str]) {
        eprintln!("== {case}");
        assert!(
            self.workstation.up(options).status().unwrap().success(),
            "{case}"
        );
        let gaps = self.judge.take_gaps();
        let verdict = if gaps.values().all(|it| *it <= WAIT_MAX) {
            "within"
        } else {
            "ABOVE"
        };
        eprintln!("== longest gaps, {verdict} the target of {WAIT_MAX:?}: {gaps:.1?}");
        self.workstation.render_clients().unwrap();
        self.judge.approve(case);
    }

    /// Only the CA in reserve stays, and the key that reads the earlier backups.
    fn rotate_secrets(&self, server: &Host) {
        let old = |name| self.workstation.secret(name).unwrap();
        let key = server.shell("age-keygen 2>/dev/null | tail -n 1").unwrap();
        let cookie = old("rabbitmq.cookie");
        assert_eq!(old("fencing"), BMC_PASSWORD);
        for host in self.lab.hosts().iter().filter(|it| it.powered().unwrap()) {
            Fault::Bmc(BmcMode::WrongPassword).inject(host).unwrap();
        }
        let text = format!(
            "fencing = 'changed'\n'tls.ca.2' = {:?}\n'backup.key' = '{} {}'\n",
            old("tls.ca.2"),
            key.trim(),
            old("backup.key")
        );
        self.workstation.write("site.secrets.toml", &text).unwrap();
        self.up("every secret is rotated", &[]);
        assert!(
            !server
                .run(["rabbitmqctl", "eval", "erlang:get_cookie()."])
                .unwrap()
                .contains(&cookie)
        );
        server.run(["quorate", "fence", "check"]).unwrap();
    }
}

#[test]
fn brokers_that_wait_for_a_reinstalled_host_are_recovered() {
    on_site(Services::Keystone, |scene| {
        let ([first, second], lost, workstation) =
            (scene.servers(), scene.tiebreaker(), scene.workstation());
        scene.case("a planned stop would cost the brokers' majority", |scene| {
            scene.quorate("--yes ban cl-rabbitmq-server tiebreaker");
            until("the broker has stopped", || !lost.runs("beam.smp"));
            let preview = scene.quorate(&format!(
                "restart rabbitmq-server --node {} 2>&1",
                first.name()
            ));
            assert!(
                preview.contains("rabbitmq-server would lose its majority"),
                "{preview}"
            );
            scene.up(&[], 0, "its services are not waited for");
            scene.quorate("clear cl-rabbitmq-server");
        });
        scene.case("a host that was removed by hand joins again", |scene| {
            scene.quorate("standby tiebreaker");
            until("it is removed", || first.shell("quorate --yes remove tiebreaker").is_ok());
            first.shell("rabbitmq-queues -q shrink rabbit@tiebreaker && rabbitmqctl forget_cluster_node rabbit@tiebreaker").unwrap();
            workstation.build().unwrap();
        });
        scene.judged(
            "the tiebreaker loses its disk in a power cut of the site",
            |_| {
                [first, second]
                    .iter()
                    .for_each(|it| Fault::PowerOff.inject(it).unwrap());
                super::plans::reinstall(lost);
                [first, second].iter().for_each(|it| it.power_on().unwrap());
                until("`status` gives the command", || {
                    first
                        .shell("quorate status; true")
                        .is_ok_and(|it| it.contains("it may wait for tiebreaker"))
                });
                workstation.build().unwrap();
                // The backups were on that disk.
                scene.wait_for_problem("backup-lost", "jobs");
                scene.quorate("database acknowledge");
            },
        );
    });
}
