//! Galera under its own agent: brought up as documented, interrupted on the way, and through a host's power loss.

use crate::common;

use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use quorate_e2e::cluster::Quorate;
use quorate_e2e::galera::stock::{self, BRING_UP_FILE, Timers};
use quorate_e2e::galera::{CONTROLLERS, TIEBREAKER};
use quorate_e2e::scenario::galera::GaleraScenario;
use quorate_e2e::{Fault, Scenario, SiteKind};
use quorate_lab::{Host, Lab, LabOptions, Link, inside};

use common::program;

/// The health check under its other agent, beside the one of the example.
const OTHER_CHECK: &str = "
primitive clustercheck ocf:quorate:clustercheck params port=8001 \
        op start interval=0 timeout=20s op monitor interval=10s timeout=20s op stop interval=0 timeout=20s
clone cl-other-clustercheck clustercheck meta clone-max=2 interleave=true
location no-other-clustercheck-on-tiebreaker cl-other-clustercheck -inf: tiebreaker
";
/// The ports of both.
const CHECKS: [u16; 2] = [8000, 8001];
const AGENT: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../packaging/ocf/clustercheck"
);

/// A state transfer that lasts until somebody writes into the pipe.
const TRANSFER: &str = "#!/bin/sh
if [ \"$2\" = donor ]; then : >/run/mysqld/giving; else echo ready nowhere; fi
read -r _ </run/transfer
exit 1
";

/// What of the second document's software is missing on this machine.
fn missing() -> Option<&'static str> {
    [
        "/usr/lib/galera/libgalera_smm.so",
        "/usr/bin/garbd",
        "/usr/sbin/haproxy",
        "/usr/bin/rsync",
        "/usr/bin/xmllint",
    ]
    .into_iter()
    .find(|path| !std::path::Path::new(path).exists())
}

#[test]
fn galera_survives_a_host() {
    let name = "galera_survives_a_host";
    if let Some(path) = missing() {
        eprintln!("SKIPPED: {name}: {path} is not installed (cargo xtask install)");
        return;
    }
    let Some(program) = program() else {
        eprintln!("SKIPPED: {name}: build the program first (cargo build -p quorate)");
        return;
    };
    let mut options = LabOptions::new("test-galera", &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER]);
    options.install = vec![
        ("/usr/sbin/quorate".into(), program),
        (
            "/usr/lib/ocf/resource.d/quorate/clustercheck".into(),
            AGENT.into(),
        ),
    ];
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {name}: {error}");
            return;
        }
        other => other.expect("the lab comes up"),
    };
    // The examples as they are published: also their timers, with which a server must start.
    let setup = stock::Options {
        timers: Timers::Example,
        ..stock::Options::default()
    };
    stock::prepare(lab.hosts(), setup).unwrap();
    let [first, second] = CONTROLLERS.map(|name| lab.host(name).unwrap());
    bring_up_can_be_interrupted(first);
    joiner_can_be_interrupted(second);
    // The wish to be promoted, with which Pacemaker's status misleads the agent, does no harm here.
    let (started, promoted) = ("target-role=\"Started\"", "target-role=\"Master\"");
    let text = stock::configuration(lab.hosts(), setup);
    assert!(text.contains(started), "the example has it");
    let text = text.replace(started, promoted) + OTHER_CHECK;
    check_reads_the_hosts_files(first, &text);
    let cluster = Quorate::form(&lab, &CONTROLLERS, 2000, &text).unwrap();
    let mut scenario = GaleraScenario::with_stock_agents(&lab, &cluster).unwrap();
    scenario.pass(SiteKind::DebianGalera, "host-killed");
    a_donor_does_not_serve(&lab);
    // A donor whose joiner died may end with it: the cluster starts it again.
    scenario.settle().unwrap();
    answers(&lab, first, "HTTP/1.1 200", "synced");
    bring_up_leaves_a_member_alone(first);
    bring_up_leaves_a_member_alone(second);
}

/// What a load balancer is told by the health check on that port of a host.
fn answer(lab: &Lab, host: &Host, port: u16) -> String {
    let address = format!("{}:{port}", host.address(Link::Service));
    let ask = move || -> std::io::Result<String> {
        let mut stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(Duration::from_secs(10)))?;
        stream.write_all(b"OPTIONS / HTTP/1.0\r\n\r\n")?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    };
    let said = inside(&lab.namespace_file(), ask).unwrap();
    said.unwrap_or_else(|error| error.to_string())
}

/// Waits until both health checks of a host answer with that status for that reason.
fn answers(lab: &Lab, host: &Host, status: &str, reason: &str) {
    let deadline = Instant::now() + Duration::from_secs(60);
    for port in CHECKS {
        let mut said = answer(lab, host, port);
        while !(said.starts_with(status) && said.contains(reason)) {
            let name = host.name();
            assert!(Instant::now() < deadline, "{name}, port {port}: {said}");
            std::thread::sleep(Duration::from_millis(100));
            said = answer(lab, host, port);
        }
    }
}

/// Where a third database could take its place a donor answers 503 for as long as it gives, whichever agent runs the
/// health check.
fn a_donor_does_not_serve(lab: &Lab) {
    let [donor, other] = CONTROLLERS.map(|name| lab.host(name).unwrap());
    let third = lab.host(TIEBREAKER).unwrap();
    for host in [donor, third] {
        let script = "/usr/bin/wsrep_sst_held";
        host.write(script, TRANSFER).unwrap();
        host.shell(&format!("chmod 755 {script}; mkfifo -m 666 /run/transfer"))
            .unwrap();
    }
    answers(lab, donor, "HTTP/1.1 200", "synced");
    let address = third.address(Link::Service);
    let provider = format!(
        "--wsrep-provider-options=gmcast.listen_addr=tcp://{address}:5567;{}",
        Timers::Example.options()
    );
    // The arbitrator has the usual port. What it would keep is never there: the transfer comes to nothing.
    let join = || {
        third
            .command([
                "mariadbd",
                "--no-defaults",
                "--user=mysql",
                "--datadir=/var/lib/mysql",
                "--log-error=/var/log/mysql/third.log",
                "--binlog-format=ROW",
                "--innodb-autoinc-lock-mode=2",
                "--wsrep-on=ON",
                "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
                "--wsrep-cluster-name=galera",
                "--wsrep-cluster-address=gcomm://controller01,controller02",
                &format!("--wsrep-node-address={address}"),
                &provider,
                "--wsrep-sst-method=held",
                &format!("--wsrep-sst-donor={}", donor.name()),
            ])
            .unwrap()
            .stdin(Stdio::null())
            .spawn()
            .unwrap()
    };
    let mut joiner = is_given_to(donor, third, &join);
    answers(lab, donor, "HTTP/1.1 503", "Galera node is a donor");
    answers(lab, other, "HTTP/1.1 200", "synced");
    Fault::Kill("mariadbd".into()).inject(third).unwrap();
    joiner.wait().unwrap();
    donor.shell("echo >/run/transfer").unwrap();
}

/// Starts a joiner, and returns it when the donor gives. Galera ends one that is not let in in time, which says nothing of the health check.
fn is_given_to(donor: &Host, third: &Host, join: &dyn Fn() -> Child) -> Child {
    let log = || {
        third
            .run(["tail", "-n", "60", "/var/log/mysql/third.log"])
            .unwrap_or_default()
    };
    let deadline = Instant::now() + Duration::from_secs(90);
    let mut joiner = join();
    while donor.run(["test", "-e", "/run/mysqld/giving"]).is_err() {
        assert!(Instant::now() < deadline, "no transfer began:\n{}", log());
        if let Some(status) = joiner.try_wait().unwrap() {
            eprintln!(
                "the joiner ended before its transfer ({status}):\n{}",
                log()
            );
            third
                .shell("rm -f /var/lib/mysql/gvwstate.dat /var/lib/mysql/grastate.dat")
                .unwrap();
            joiner = join();
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    joiner
}

/// Once a cluster manager runs the database, no step of the procedure touches it.
fn bring_up_leaves_a_member_alone(host: &Host) {
    let server = host.process("mariadbd");
    assert!(server.is_some());
    // Also where an interrupted run has left its mark.
    let mark = "/var/lib/mysql/bring-up.pid";
    host.write(mark, "starting\n").unwrap();
    for name in ["start", "secure", "grants", "stop", "joiner", "all"] {
        let said = host.run(words(&[], name)).unwrap_err().to_string();
        let refused = [
            "did not start is running",
            "a server is running here",
            "no server started by",
        ]
        .iter()
        .any(|refusal| said.contains(refusal));
        assert!(refused, "{name}: {said}");
    }
    host.run(["rm", mark]).unwrap();
    assert_eq!(host.process("mariadbd"), server);
}

/// Nobody names the database's option files: `check` finds them, and says in which one something is.
fn check_reads_the_hosts_files(host: &Host, text: &str) {
    host.write("/root/galera.crm", text).unwrap();
    let said = |option: &[&str]| {
        let output = host.output([&["quorate", "check", "/root/galera.crm"], option].concat());
        String::from_utf8_lossy(&output.unwrap().stdout).into_owned()
    };
    let found = "gcs.fc_limit = 5 is below the default of 16\n  --> /etc/mysql/mariadb.conf.d/75-galera-custom.cnf:";
    let with_host = said(&[]);
    assert!(with_host.contains(found), "{with_host}");
    assert!(!said(&["--no-host"]).contains("75-galera-custom.cnf"));
}

/// The words that run a step of the procedure.
fn words<'a>(variables: &[&'a str], name: &'a str) -> Vec<&'a str> {
    let secrets = "BRING_UP_SECRETS=/root/galera";
    [&["env", secrets], variables, &[BRING_UP_FILE, name]].concat()
}

/// Runs a step, and kills the script once it has come so far. What it had started is left alone.
fn interrupt(host: &Host, words: &[&str], has_come_so_far: &dyn Fn() -> bool) {
    let mut step = host.command(words).unwrap();
    let mut step = step
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    while !has_come_so_far() {
        let ended = step.try_wait().unwrap();
        assert!(ended.is_none(), "{words:?} was not interrupted: {ended:?}");
    }
    host.run(["pkill", "-KILL", "-x", "bring-up|mariadb"])
        .unwrap();
    assert!(!step.wait().unwrap().success(), "{words:?}");
}

fn ask(host: &Host, statement: &str) -> String {
    let client = ["mariadb", "--user=root", "--password=root", "-BN", "-e"];
    let said = host.run(client.into_iter().chain([statement])).unwrap();
    said.trim().to_owned()
}

/// The data of another server, killed while they are installed: they are made anew.
fn installation_can_be_interrupted(host: &Host) {
    let data = "/var/lib/mysql-interrupted";
    let variable = format!("BRING_UP_DATADIR={data}");
    let step = |name| host.run(words(&[&variable], name));
    step("files").unwrap();
    interrupt(host, &words(&[&variable], "start"), &|| {
        host.process("mariadbd").is_some()
    });
    let mark = format!("{data}/bring-up.installing");
    host.run(["test", "-e", &mark])
        .expect("it was killed while it installed the data");
    step("start").unwrap();
    assert!(host.run(["test", "-e", &mark]).is_err());
    let status = step("status").unwrap();
    assert!(
        status.contains("start: a server started by this"),
        "{status}"
    );
    step("stop").unwrap();
    host.run(["rm", "-r", data]).unwrap();
}

/// Killed in the middle of many databases, it makes those that are missing.
fn grants_can_be_interrupted(host: &Host) {
    let names: Vec<String> = (0..100).map(|n| format!("many{n}")).collect();
    let variable = format!("BRING_UP_DATABASES={}", names.join(" "));
    let grants = words(&[&variable], "grants");
    let users = "SELECT COUNT(*) FROM mysql.global_priv WHERE User LIKE 'many%'";
    interrupt(host, &grants, &|| ask(host, users) != "0");
    let made = ask(host, users);
    assert_ne!(made, "200", "it was killed when all was done");
    host.run(&grants).unwrap();
    assert_eq!(ask(host, users), "200");
    let databases =
        "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name LIKE 'many%'";
    assert_eq!(ask(host, databases), "100");
}

/// The other controller's step, killed while it installs the data, is run again; once more it finds nothing to do.
fn joiner_can_be_interrupted(host: &Host) {
    let joiner = words(&[], "joiner");
    let data = "/var/lib/mysql";
    host.shell(&format!("rm -r {data}/*")).unwrap();
    interrupt(host, &joiner, &|| host.process("mariadbd").is_some());
    host.run(["test", "-e", &format!("{data}/bring-up.installing")])
        .expect("it was killed while it installed the data");
    host.run(&joiner).unwrap();
    let list = || host.shell(&format!("ls -AliR --time-style=full-iso {data}"));
    let made = list().unwrap();
    assert!(made.contains("global_priv.MAD") && !made.contains("bring-up.installing"));
    host.run(&joiner).unwrap();
    assert_eq!(list().unwrap(), made);
}

/// What `secure` takes away is there before it, and gone after it.
fn secure_closes_what_is_open(host: &Host) {
    let step = |name| host.run(words(&[], name)).unwrap();
    let open = "SELECT (SELECT COUNT(*) FROM mysql.global_priv WHERE User = ''), \
                (SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'root' AND Host = '%'), \
                (SELECT COUNT(*) FROM mysql.db WHERE Db LIKE 'test%'), \
                (SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name = 'test')";
    ask(
        host,
        "CREATE USER ''@'localhost'; CREATE USER 'root'@'%' IDENTIFIED BY 'remote'; CREATE DATABASE test; \
         GRANT ALL ON test.* TO ''@'localhost'; GRANT ALL ON `test\\_%`.* TO ''@'localhost'",
    );
    assert_eq!(ask(host, open), "1\t1\t2\t1");
    assert!(step("status").contains("secure: to do"));
    step("secure");
    assert_eq!(ask(host, open), "0\t0\t0\t0");
    assert!(step("status").contains("secure: done"));
    step("secure");
}

/// A step that fails ends the procedure: nothing is granted, nothing is called done, and root keeps its password.
fn a_failed_step_ends_the_procedure(host: &Host) {
    host.shell("mkdir /root/bad; echo \"it's\" >/root/bad/root")
        .unwrap();
    let all = ["env", "BRING_UP_SECRETS=/root/bad", BRING_UP_FILE, "all"];
    let said = host.run(all).unwrap_err().to_string();
    assert!(said.contains("a password must not contain"), "{said}");
    let grants = host.run(words(&["BRING_UP_DATABASES=good not-good"], "grants"));
    let said = grants.unwrap_err().to_string();
    assert!(said.contains("invalid database name not-good"), "{said}");
    let made = "SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'good'";
    assert_eq!(ask(host, made), "0");
}

/// The procedure was run to its end before; it is begun again, its script and its server die on the way, it is run again.
fn bring_up_can_be_interrupted(host: &Host) {
    let step = |name| host.run(words(&["BRING_UP_DATABASES=demo"], name));
    installation_can_be_interrupted(host);
    step("start").unwrap();
    step("start").unwrap();
    secure_closes_what_is_open(host);
    a_failed_step_ends_the_procedure(host);
    grants_can_be_interrupted(host);
    Fault::Kill("mariadbd".into()).inject(host).unwrap();
    while host.process("mariadbd").is_some() {
        std::thread::yield_now();
    }
    assert!(
        step("secure").is_err(),
        "nothing runs that could be secured"
    );
    step("all").unwrap();
    step("all").unwrap();
    let status = step("status").unwrap();
    assert!(status.contains("stop: done"), "{status}");
    step("start").unwrap();
    let denied = host.output([
        "mariadb",
        "--user=root",
        "--password=wrong",
        "-e",
        "SELECT 1",
    ]);
    assert!(!denied.unwrap().status.success(), "root has a password");
    step("stop").unwrap();
    // A cluster could begin with these data in place of the other controller's.
    let refused = step("joiner").unwrap_err().to_string();
    assert!(refused.contains("contains a database"), "{refused}");
}
