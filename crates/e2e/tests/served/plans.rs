//! What `quorate up` refuses, takes back and works around.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use quorate_e2e::Fault;
use quorate_e2e::galera::Services;
use quorate_lab::Host;

use super::{Scene, on_site, until};

const SITE: &str = "site.toml";
const SECRETS: &str = "site.secrets.toml";

#[test]
fn mistakes_leave_the_site_as_it_was() {
    on_site(Services::Database, |scene| {
        scene.case("inputs that would not work", bad_inputs);
        scene.case("two runs, and older files", stale_files);
        scene.case("a setting that stops clients", taken_back);
        scene.case("settings that make data unreachable", unreachable_data);
    });
}

#[test]
fn hosts_are_taken_as_they_are() {
    on_site(Services::Database, |scene| {
        scene.case(
            "a locked apt, automatic updates and a second firewall",
            other_software,
        );
        scene.case("a server is in standby", standby);
        scene.judged(
            "a server is down, and then reinstalled",
            down_and_reinstalled,
        );
        scene.judged("a PDU fences where the BMC is dead", second_level);
    });
}

#[track_caller]
pub(super) fn up(
    workstation: &quorate_e2e::Workstation,
    options: &[&str],
    code: i32,
    expected: &str,
) {
    let output = workstation.up(options).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    eprintln!("$ quorate up {}\n{text}", options.join(" "));
    assert!(
        output.status.code() == Some(code) && text.contains(expected),
        "{}: {expected}",
        output.status
    );
}

impl Scene<'_> {
    pub(super) fn edit(&self, file: &str, old: &str, new: &str) {
        self.workstation().edit(file, old, new).unwrap();
    }

    #[track_caller]
    pub(super) fn up(&self, options: &[&str], code: i32, expected: &str) {
        up(&self.workstation(), options, code, expected);
    }

    /// Tries an edit, which must change no host, and undoes it.
    #[track_caller]
    pub(super) fn refuses(
        &self,
        (file, old, new): (&str, &str, &str),
        options: &[&str],
        code: i32,
        expected: &str,
    ) {
        let sums = "find /etc/mysql /etc/haproxy /etc/quorate /var/lib/quorate-site -type f -exec md5sum {} + | sort; quorate show";
        let state = || Vec::from_iter(self.lab.hosts().iter().map(|it| it.shell(sums).ok()));
        let (before, text) = (state(), self.workstation().read(file).unwrap());
        self.edit(file, old, new);
        self.up(options, code, expected);
        assert_eq!(state(), before);
        self.workstation().write(file, &text).unwrap();
    }

    fn setting(&self, name: &str) -> [String; 2] {
        self.servers().map(|it| {
            it.run(["mariadb", "-Ne", &format!("SELECT @@{name}")])
                .unwrap_or_default()
                .trim()
                .to_owned()
        })
    }
}

/// Leaves the host with its packages, and with nothing of the site.
pub(super) fn reinstall(host: &Host) {
    host.shell("systemctl -q disable quorate quorate-watch quorate-renew quorate-firewall; systemctl -q disable quorate-backup-store; sync -f /etc").unwrap();
    Fault::PowerOff.inject(host).unwrap();
    host.power_on().unwrap();
    host.wait_ready().unwrap();
    host.shell("rm -rf /etc/quorate /etc/ssl/quorate /var/lib/quorate* /var/lib/mysql/* /var/lib/rabbitmq/mnesia /var/backups/quorate /usr/sbin/quorate; sync -f /etc").unwrap();
}

fn bad_inputs(scene: &Scene<'_>) {
    scene.refuses(
        (SITE, quorate_lab::VIRTUAL_ADDRESS, "10.78.0.99"),
        &[],
        7,
        "which interrupts it",
    );
    scene.refuses(
        (SITE, "[mariadb]", "[mariadb]\nmax_conections = 5"),
        &["--yes"],
        3,
        "unknown variable 'max_conections",
    );
    scene.refuses(
        (SECRETS, "\"fencing\" = \"", "\"fencing\" = \"x"),
        &["--yes"],
        3,
        "fence_ipmilan fails",
    );
    scene.refuses(
        (SITE, "/var/backups/quorate", "elsewhere:bucket"),
        &[],
        7,
        "the existing backups stay in",
    );
}

fn stale_files(scene: &Scene<'_>) {
    let workstation = scene.workstation();
    workstation
        .write("older.toml", &workstation.read(SITE).unwrap())
        .unwrap();
    scene.edit(SITE, "= 2048", "= 999");
    scene.edit(SECRETS, "= \"root\"", "= \"newer\"");
    let mut first = workstation.up(&[]).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(first.stdout.take().unwrap()).lines();
    lines.next();
    scene.up(&[], 1, "another `quorate up` is running: root@");
    lines.for_each(|it| eprintln!("{}", it.unwrap()));
    assert!(first.wait().unwrap().success());

    let older = workstation
        .quorate(&["--yes", "up", "older.toml", "--ssh-config", "ssh_config"])
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&older.stderr).contains("mariadb.max_connections: 999 -> 2048")
            && older.status.code() == Some(7),
        "{older:?}"
    );
    assert_eq!(scene.setting("max_connections"), ["999"; 2]);
    scene.refuses(
        (SECRETS, "newer", "root"),
        &["--yes"],
        7,
        "`mariadb.root` has its earlier value",
    );
    scene.edit(SECRETS, "newer", "root");
    scene.up(&["--force"], 0, "set root's password");
}

/// The server accepts both options. The first shows on a server that is not the writer, and the second only to clients.
fn taken_back(scene: &Scene<'_>) {
    for (statement, step) in [
        ("CALL missing()", "`galera answers` failed"),
        (
            "SET SESSION TRANSACTION READ ONLY",
            "`clients still served` failed",
        ),
    ] {
        let option = format!("[mariadb]\ninit_connect = {statement:?}");
        scene.edit(SITE, "[mariadb]", &option);
        scene.up(&[], 1, step);
        eprintln!("longest gaps {:.1?}", scene.judge.take_gaps());
        assert_eq!(scene.setting("init_connect = ''"), ["1"; 2]);
        scene.edit(SITE, &option, "[mariadb]");
    }
    scene.up(&[], 0, "No changes");
}

fn unreachable_data(scene: &Scene<'_>) {
    let option = "[mariadb]\nlower_case_table_names = 1";
    scene.refuses(
        (SITE, "[mariadb]", option),
        &["--yes"],
        1,
        "fixed when the data is created",
    );
    let create = "CREATE DATABASE hidden; CREATE TABLE hidden.parts (n INT PRIMARY KEY) PARTITION BY HASH (n) PARTITIONS 2";
    scene.servers()[0].run(["mariadb", "-e", create]).unwrap();
    for (line, lost) in [
        ("partition = \"OFF\"", "hidden.parts"),
        ("ignore_db_dirs = \"hidden\"", "hidden"),
    ] {
        let option = format!("[mariadb]\n{line}");
        scene.edit(SITE, "[mariadb]", &option);
        scene.up(&[], 1, &format!("the server cannot open {lost}"));
        for server in scene.servers() {
            server
                .run(["mariadb", "-e", "SELECT * FROM hidden.parts"])
                .unwrap();
        }
        scene.edit(SITE, &option, "[mariadb]");
    }
}

fn other_software(scene: &Scene<'_>) {
    let [_, host] = scene.servers();
    scene
        .workstation()
        .install(host, &["needrestart", "unattended-upgrades"])
        .unwrap();
    let is_restarted = |unit: &str| {
        let program = r#"our %nrconf; eval `cat /etc/needrestart/needrestart.conf`; die $@ if $@; print "no" if grep { $ARGV[0] =~ /$_/ } keys %{$nrconf{override_rc}}"#;
        host.run(["perl", "-e", program, unit]).unwrap().is_empty()
    };
    assert_eq!(
        ["quorate.service", "haproxy.service", "cron.service"].map(is_restarted),
        [false, false, true]
    );
    host.shell("grep -x 'drain_s = 720' /etc/quorate/node.toml && dpkg -r --force-depends psmisc && systemd-run -q --unit firewalld sleep infinity").unwrap();
    host.shell("nft 'add table inet other; add chain inet other in { type filter hook input priority 0; }; add rule inet other in udp dport 5409 drop'").unwrap();
    scene.up(&["--plan"], 0, "installs updates automatically");
    scene.up(&["--plan"], 0, "runs firewalld");
    let leftover = "/etc/mysql/mariadb.conf.d/99-old.cnf";
    host.write(leftover, "[mysqld]\nbind-address = 0.0.0.0\n")
        .unwrap();
    scene.up(&["--plan"], 0, "overrides the site's bind_address,");
    host.run(["rm", leftover]).unwrap();
    scene.wait_for_problem("tracker-hears-nothing", host.name());
    host.shell(
        "nft delete table inet other; systemctl stop firewalld; dpkg -P unattended-upgrades",
    )
    .unwrap();
    let hold = "import fcntl, time; f = open('/var/lib/dpkg/lock-frontend', 'w'); fcntl.lockf(f, fcntl.LOCK_EX); time.sleep(15)";
    host.run(["systemd-run", "-q", "python3", "-c", hold])
        .unwrap();
    scene.up(&[], 0, "waiting: python3");
}

fn standby(scene: &Scene<'_>) {
    let [_, resting] = scene.servers();
    scene.quorate(&format!("standby {}", resting.name()));
    until("its server has stopped", || !resting.runs("mariadbd"));
    scene.edit(SITE, "= 2048", "= 999");
    scene.up(&[], 0, "still runs with its earlier files");
    scene.quorate(&format!("online {}", resting.name()));
    scene.up(&[], 0, "restart galera");
    assert_eq!(scene.setting("max_connections"), ["999"; 2]);
}

fn down_and_reinstalled(scene: &Scene<'_>) {
    let [lost, other, _] = scene.lab.hosts() else {
        unreachable!()
    };
    let power = |verb| {
        assert!(
            std::process::Command::new(crate::common::program().unwrap())
                .args([
                    "lab",
                    "--name",
                    scene.lab.name(),
                    "power",
                    verb,
                    lost.name()
                ])
                .status()
                .unwrap()
                .success()
        );
    };
    power("unplug");
    super::wait_for_release(other, lost);
    scene.refuses(
        (SECRETS, "= \"root\"", "= \"newer\""),
        &["--yes"],
        1,
        "controller01 is down",
    );
    scene.edit(SITE, "[mariadb]", "[services.shop]\n[mariadb]");
    scene.up(&[], 0, "add database shop");
    power("plug");
    scene.judge.approve("the server is back");
    // Otherwise its fencing would reset it during the installation.
    lost.run(["systemctl", "stop", "quorate"]).unwrap();
    reinstall(lost);
    scene.up(&[], 7, "will be removed and join again");
    scene.up(&["--yes"], 0, "join the cluster");
    lost.run(["mariadb", "-e", "USE shop"]).unwrap();
}

/// The lab has one power device for each host, so that becomes the second level, behind a port at which nothing answers.
fn second_level(scene: &Scene<'_>) {
    let ([other, lost], workstation) = (scene.servers(), scene.workstation());
    let (name, bmc, user) = (lost.name(), lost.bmc_address(), quorate_lab::BMC_USER);
    let good = workstation.read(SITE).unwrap()
        + &format!(
            "[[fencing.levels]]\nname = 'pdu'\nagent = 'fence_ipmilan'\nuser = '{user}'\noutlets.{name} = [{{ ip = '{bmc}', lanplus = true, cipher = 3 }}]\n"
        );
    workstation.write(SITE, &good).unwrap();
    scene.edit(
        SECRETS,
        "\"fencing\"",
        &format!(
            "'fencing-level.pdu' = '{}'\n\"fencing\"",
            quorate_lab::BMC_PASSWORD
        ),
    );
    scene.up(&[], 0, "apply it");
    let port = |number: u16| {
        other
            .shell(&format!(
                "quorate tool crm_resource -r fence-{name} -p ipport -v {number}"
            ))
            .unwrap()
    };
    port(624);
    Fault::Freeze.inject(lost).unwrap();
    until("the second level has fenced", || !lost.frozen().unwrap());
    port(623);
    until("the history names it", || {
        scene
            .quorate("fence history; quorate history")
            .contains(&format!("fence-{name}-pdu-1"))
    });
    scene.quorate("cleanup");
    lost.power_on().unwrap();
}
