//! The manual's emergency procedures, step by step.

use std::process::Child;

use quorate_e2e::galera::{Services, Site};
use quorate_e2e::moving::OldServer;
use quorate_e2e::{Fault, Judge, Workstation};
use quorate_lab::{Host, LAB_ADDRESS, Lab, Link, VIRTUAL_ADDRESS};

use super::cloud::User;
use super::database::sql;
use super::import::{import, operate};
use super::plans::{reinstall, up};
use super::{PATIENCE, Scene, on_site, until};
use crate::common;

#[test]
fn daily_procedures_work() {
    on_site(Services::Database, |scene| {
        scene.case("a report from all hosts", report);
        scene.case("an interrupted repair", interrupted_repair);
        scene.case("going back after a cutover", going_back);
    });
}

fn report(scene: &Scene<'_>) {
    let (host, [first, second]) = (scene.tiebreaker(), scene.servers());
    operate(host, "quorate report --out alone.tar.gz", 6, first.name());
    scene.workstation().share_access(host).unwrap();
    operate(host, "quorate report --out all.tar.gz", 0, "Wrote");
    for node in [first, second, host].map(Host::name) {
        let read = format!("tar -xOf /root/all.tar.gz --wildcards '*/{node}/host.txt'");
        assert!(
            host.shell(&read)
                .unwrap()
                .contains(&format!("Linux {node} "))
        );
    }
    let secret = scene.workstation().secret("database.admin").unwrap();
    assert!(!secret.is_empty());
    assert!(
        !host
            .shell("tar -xOf /root/all.tar.gz")
            .unwrap()
            .contains(&secret)
    );
}

fn interrupted_repair(scene: &Scene<'_>) {
    let [writer, other] = scene.roles();
    let is_held = "quorate show | grep -q database-repair-others";
    let is_stopped = format!(
        "quorate galera report | grep -q '^ *{} .*stopped'",
        other.name()
    );
    for (index, moment) in [is_held, &is_stopped].into_iter().enumerate() {
        let account = format!("local{index}");
        sql(
            writer,
            &format!("SET wsrep_on = 0, sql_log_bin = 0; CREATE USER {account}"),
        );
        scene.wait_for_problem("galera-accounts-differ", "galera");
        let kill = format!(
            "quorate --yes database repair & until {moment}; do kill -0 $! || exit 1; done; kill -9 $!; wait $!"
        );
        operate(writer, &kill, 137, "");
        until("status says how to finish it", || {
            scene
                .quorate("status")
                .contains("if its command was interrupted, run `quorate database repair`")
        });
        operate(
            writer,
            "quorate --yes database repair",
            0,
            "The servers have the data of",
        );
        let query = format!("SELECT User FROM mysql.global_priv WHERE User = '{account}'");
        assert_eq!(sql(other, &query), account);
        scene.judge.approve(moment);
        scene.test_restore().unwrap();
    }
}

fn going_back(scene: &Scene<'_>) {
    let (old, writer) = (
        OldServer::start("back", Some(scene.lab), None).unwrap(),
        scene.roles()[0],
    );
    old.sql("SET GLOBAL event_scheduler = ON").unwrap();
    let order = |number: u32| {
        let client = format!("mariadb --skip-ssl -h {LAB_ADDRESS} -ushop -pshop-secret");
        writer
            .shell(&format!("{client} -e 'CALL shop.place({number})'"))
            .is_ok()
    };
    let settings = || {
        old.sql("SELECT @@read_only, @@event_scheduler; SELECT status FROM mysql.event; SELECT User, JSON_VALUE(Priv, '$.account_locked') + 0 <=> 1 FROM mysql.global_priv ORDER BY 1, Host").unwrap()
    };
    let before = settings();
    operate(writer, &import(&old.from, "--follow --yes"), 0, "");
    assert!(order(11));
    let printed = operate(writer, "quorate database cutover --yes", 0, "To go back");
    assert!(!order(12));
    let mut lines = printed
        .lines()
        .skip_while(|line| !line.contains("To go back"));
    old.sql(lines.nth(1).unwrap()).unwrap();
    assert_eq!(settings(), before);
    assert!(order(13));
    let orders = "SELECT GROUP_CONCAT(n ORDER BY n) FROM shop.orders WHERE n > 10";
    assert_eq!(old.sql(orders).unwrap(), "11,13");
    // The site must not follow again.
    assert_eq!(sql(writer, &format!("DO SLEEP(3); {orders}")), "11");
}

#[test]
fn one_server_recovers_and_the_lost_hosts_are_replaced() {
    on_site(Services::Database, |scene| {
        scene.judged("the writer and the tiebreaker are lost", |scene| {
            let ([writer, survivor], tiebreaker) = (scene.roles(), scene.tiebreaker());
            let lost = [writer.clone(), tiebreaker.clone()];
            Fault::PullCord.inject_all(&lost).unwrap();
            let status = || survivor.shell("quorate status; true").unwrap();
            until("the quorum is lost", || status().contains("no quorum"));
            let recover = format!(
                "quorate recover --lost {} --lost {} --yes-they-are-off-for-good",
                writer.name(),
                tiebreaker.name()
            );
            operate(survivor, &recover, 0, "");
            until("the database waits for the lost server", || {
                status().contains("--accept-loss")
            });
            operate(survivor, "quorate status", 6, "may exist only on");
            let bootstrap = format!(
                "quorate --yes galera bootstrap {} --accept-loss",
                survivor.name()
            );
            operate(survivor, &bootstrap, 0, "");
            scene.judge.wait_served(PATIENCE).unwrap();
            until("status says that clients are served", || {
                status().contains("NO REDUNDANCY")
            });
            operate(survivor, "quorate status | sed '/^Cluster/,$d'", 0, "");

            for host in &lost {
                replace_disk(host);
            }
            scene.up(&["--yes"], 0, "The site is up");
            // The backups were on the tiebreaker. The survivor reports their loss only if it has run their jobs.
            operate(
                survivor,
                "quorate database verify --restore",
                0,
                "equal the live ones",
            );
            scene.quorate("database acknowledge");
        });
    });
}

/// Reinstalls a host that is off. Its old daemon must not reach the others.
fn replace_disk(host: &Host) {
    let separation = Fault::Separate(host.links());
    separation.inject(host).unwrap();
    host.plug_cord().unwrap();
    host.wait_ready().unwrap();
    reinstall(host);
    separation.repair(host).unwrap();
}

/// An rclone remote outside the site.
struct Remote(Child);

impl Remote {
    fn serve(workstation: &Workstation, directory: &std::path::Path) -> Self {
        let address = format!("{LAB_ADDRESS}:8080");
        let mut serve = workstation.command(["rclone", "serve", "webdav", "--addr", &address]);
        Self(serve.arg(directory).spawn().unwrap())
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_lost_site_is_rebuilt_from_a_remote() {
    let (program, directory) = (common::program().unwrap(), tempfile::tempdir().unwrap());
    let rows = "SELECT COUNT(*), SUM(n) FROM kept";
    let mut files = Vec::new();
    on_site(Services::Database, |scene| {
        let workstation = scene.workstation();
        let _remote = Remote::serve(&workstation, directory.path());
        let destination = format!(
            "'offsite:site'\nrclone = {{ type = 'webdav', url = 'http://{LAB_ADDRESS}:8080' }}"
        );
        scene.edit("site.toml", "\"/var/backups/quorate\"", &destination);
        scene.up(&["--yes"], 0, "The site is up");
        let writer = scene.roles()[0];
        until("the remote has a base backup", || {
            writer
                .shell("quorate database list | grep 'base backup  '")
                .is_ok()
        });
        sql(
            writer,
            "USE demo; CREATE TABLE kept (n INT PRIMARY KEY); INSERT INTO kept SELECT seq FROM seq_1_to_100",
        );
        let point = super::database::position(writer);
        super::database::restored(writer, &point, "DO 1");
        files = Vec::from(
            ["site.toml", "site.secrets.toml"].map(|name| (name, workstation.read(name).unwrap())),
        );
        Fault::PullCord.inject_all(scene.lab.hosts()).unwrap();
    });
    if files.is_empty() {
        return;
    }

    let lab = Lab::up(&Site::hosts("test-served")).unwrap();
    let site = Site::open(&lab, &program).unwrap();
    let _remote = Remote::serve(&site.workstation, directory.path());
    for (name, text) in &files {
        site.workstation.write(name, text).unwrap();
    }
    let mut protect = site
        .workstation
        .command(["chmod", "600", "site.secrets.toml"]);
    assert!(protect.status().unwrap().success());
    up(&site.workstation, &["--yes"], 1, "--restore");
    up(
        &site.workstation,
        &["--yes", "--restore"],
        0,
        "The site is up",
    );
    let judge = Judge::start(&lab, &program).unwrap();
    assert_eq!(site.sql(rows).unwrap(), "100\t5050\n");
    operate(
        &lab.hosts()[0],
        "quorate database verify --restore",
        0,
        "equal the live ones",
    );
    judge.approve("the rebuilt site");
}

#[test]
fn stolen_keys_are_replaced() {
    on_site(Services::Keystone, |scene| {
        let workstation = &scene.workstation();
        let mut thief = User {
            workstation,
            origin: format!("https://{VIRTUAL_ADDRESS}"),
            token: String::new(),
        };
        let password = workstation.secret("keystone.admin").unwrap();
        thief.log_in("admin", &password);
        let is_admitted = |user: &User<'_>| user.curl("5000/v3/users", &[]).is_some();
        assert!(is_admitted(&thief));

        let secrets = workstation.read("site.secrets.toml").unwrap();
        let is_stolen = |line: &&str| {
            line.starts_with("\"tls.ca.") || line.starts_with("\"keystone.token-keys\"")
        };
        assert_eq!(secrets.lines().filter(is_stolen).count(), 3);
        let kept = secrets.lines().filter(|line| !is_stolen(line));
        workstation
            .write(
                "site.secrets.toml",
                &(Vec::from_iter(kept).join("\n") + "\n"),
            )
            .unwrap();
        let old_authorities = workstation.read(Workstation::TRUSTED).unwrap();
        scene.up(&["--yes"], 0, "The site is up");
        assert!(!is_admitted(&thief), "the old CA still signs");
        workstation.render_clients().unwrap();
        assert!(is_admitted(&thief));
        for host in scene.lab.hosts() {
            let trusted = host.shell("cat /etc/ssl/quorate/ca.pem").unwrap();
            let mut old = old_authorities
                .split_inclusive("-----END CERTIFICATE-----")
                .map(str::trim);
            assert!(
                !old.any(|certificate| !certificate.is_empty() && trusted.contains(certificate))
            );
        }

        for host in scene.servers() {
            operate(
                host,
                "rm /etc/keystone/fernet-keys/* && quorate renew",
                0,
                "",
            );
        }
        // Keystone does not decrypt a token that is in its cache.
        operate(scene.tiebreaker(), "quorate --yes restart memcached", 0, "");
        until("Keystone answers", || thief.curl("5000/v3", &[]).is_some());
        for _ in 0..10 {
            assert!(!is_admitted(&thief), "a token of the old keys is valid");
        }
        thief.log_in("admin", &password);
        assert!((0..10).all(|_| is_admitted(&thief)));
        scene.up(&[], 0, "No changes");
        // The first judge's clients have the old CA.
        Judge::start(scene.lab, &common::program().unwrap())
            .unwrap()
            .approve("new keys");
    });
}

#[test]
fn a_site_is_uninstalled_and_keeps_its_data() {
    on_site(Services::Database, |scene| {
        uninstall(
            scene,
            "systemctl disable --now quorate; rm -r /usr/sbin/quorate /usr/lib/ocf/resource.d/quorate",
        );
    });
}

/// `removal` removes the program from a host.
pub(super) fn uninstall(scene: &Scene<'_>, removal: &str) {
    let [writer, _] = scene.roles();
    sql(
        writer,
        "CREATE TABLE demo.kept (n INT PRIMARY KEY); INSERT INTO demo.kept VALUES (7)",
    );
    operate(
        writer,
        "quorate --yes property stop-all-resources=true",
        0,
        "",
    );
    scene.wait_idle();
    for host in scene.lab.hosts() {
        operate(host, removal, 0, "");
        let units = "systemctl list-unit-files --no-legend 'quorate*' | cut -d' ' -f1 | grep -v @";
        operate(host, &format!("systemctl disable --now $({units})"), 0, "");
        assert!(!host.runs("quorate mariadbd haproxy garbd") && !host.has_address(VIRTUAL_ADDRESS));
    }
    writer.run(["sync", "-f", "/etc"]).unwrap();
    Fault::PowerOff.inject(writer).unwrap();
    writer.power_on().unwrap();
    writer.wait_ready().unwrap();
    assert_eq!(writer.shell("systemctl --failed --no-legend").unwrap(), "");
    let alone = "[mysqld]\nwsrep_on = OFF\n";
    writer
        .write("/etc/mysql/mariadb.conf.d/80-alone.cnf", alone)
        .unwrap();
    operate(writer, "systemctl enable --now mariadb", 0, "");
    let client = format!(
        "mariadb --ssl-ca /etc/ssl/quorate/ca.pem -h {} -udemo -pdemo demo -NBe",
        writer.address(Link::Service)
    );
    let statements = "INSERT INTO kept VALUES (8); SELECT GROUP_CONCAT(n) FROM kept";
    operate(writer, &format!("{client} '{statements}'"), 0, "7,8");
}
