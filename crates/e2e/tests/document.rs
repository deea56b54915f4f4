//! The 2021 document as it stands, on real hosts: its crm statements, its two option files, its section for HAProxy and its
//! commands for the brokers, with nothing changed but what was masked or lost when it was published, and the paths of
//! Debian. Its text is not part of the source tree: the test looks for it beside the workspace and says so when it is absent.

use crate::common;

use std::time::{Duration, Instant};

use quorate_e2e::cluster::{Cluster, Quorate};
use quorate_e2e::galera::{CONTROLLERS, TIEBREAKER, stock};
use quorate_e2e::rabbitmq;
use quorate_e2e::rabbitmq::Policy;
use quorate_e2e::scenario::galera::GaleraScenario;
use quorate_e2e::{Fault, Scenario};
use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, Lab, LabOptions, Link, VIRTUAL_ADDRESS};

use common::program;

/// What was masked in the document, or lost with its markup, or is elsewhere on Debian 12.
const STATEMENTS: [(&str, &str); 6] = [
    ("check_passwd=****", "check_passwd=monitoring"),
    ("erlang_cookie=XX...", "erlang_cookie=QUORATELABCOOKIE"),
    (
        "-E /usr/bin/ --watch",
        "-E /usr/local/sbin/cluster-event --watch",
    ),
    ("/var/run/mysql/mysql.sock", "/run/mysqld/mysqld.sock"),
    ("controller01.domain", "controller01"),
    ("controller02.domain", "controller02"),
];

/// What is no part of the brokers' commands: the prompt, the quoting of the tool that they were copied from, the password.
const COMMANDS: [(&str, &str); 4] = [
    ("controller01:~ # ", ""),
    ("\\\"", "\""),
    ("}'\"", "}'"),
    ("PASSWORD", rabbitmq::PASSWORD),
];

/// What the document has elsewhere: the arbitrator on the third machine, the address, the load balancer, fencing.
const AROUND: &str = r#"
primitive garbd ocf:heartbeat:garbd \
        params binary="/usr/bin/garbd" wsrep_cluster_address="gcomm://controller01:4567,controller02:4567" \
        wsrep_cluster_name="galera" \
        op start interval=0 timeout=20s op monitor interval=20s timeout=20s op stop interval=0 timeout=20s \
        meta failure-timeout=30s
location garbd-on-tiebreaker garbd inf: tiebreaker
location garbd-not-on-controller01 garbd -inf: controller01
location garbd-not-on-controller02 garbd -inf: controller02
primitive galera-ip ocf:heartbeat:IPaddr2 params ip=ADDRESS cidr_netmask=24 op monitor interval=5s timeout=20s
primitive haproxy systemd:haproxy op monitor interval=10s timeout=100s \
        op start interval=0 timeout=100s op stop interval=0 timeout=100s
group galera-entry galera-ip haproxy meta resource-stickiness=100
property stonith-enabled=true
"#;

/// What its clients have to survive, behind its own load balancer.
const FAULTS: [Fault; 5] = [
    Fault::ServerKilled,
    Fault::HostKilled,
    Fault::OtherHostKilled,
    Fault::BothKilled,
    Fault::StopStart,
];

/// What stands between two marks.
fn part<'a>(text: &'a str, from: &str, to: &str) -> &'a str {
    let (_, rest) = text.split_once(from).expect("the document has it");
    rest.split_once(to).expect("and its end").0
}

fn filled(text: &str, holes: &[(&str, &str)]) -> String {
    holes.iter().fold(text.to_owned(), |text, (hole, value)| {
        assert!(text.contains(hole), "{hole} is not in\n{text}");
        text.replace(hole, value)
    })
}

fn statements(text: &str, lab: &Lab) -> String {
    let galera = part(text, "# Galera (MariaDB cluster)\n", "\nTo success");
    let rabbitmq = part(text, "# RabbitMQ\n", "\nIf the rabbit");
    let mut all = filled(&format!("{galera}\n{rabbitmq}\n"), &STATEMENTS);
    all += &AROUND.replace("ADDRESS", VIRTUAL_ADDRESS);
    for host in lab.hosts() {
        let (name, address) = (host.name(), host.bmc_address());
        all += &format!(
            "primitive fence-{name} stonith:fence_ipmilan params pcmk_host_list={name} ip={address} \
             username={BMC_USER} password={BMC_PASSWORD} lanplus=true cipher=3 power_wait=0 \
             op start interval=0 timeout=60 op stop interval=0 timeout=60 op monitor interval=60 timeout=60\n\
             location fence-{name}-elsewhere fence-{name} -inf: {name}\n"
        );
    }
    all
}

/// The document's files in the place of the examples'.
fn write_files(text: &str, host: &Host, lab: &Lab) {
    let own = host.address(Link::Service);
    let folder = "/etc/mysql/mariadb.conf.d";
    let tuning = part(text, "74-galera-tuning.cnf \n", "\n# Regular");
    host.write(
        &format!("{folder}/74-galera-tuning.cnf"),
        &format!("[mysqld]\n{tuning}\n"),
    )
    .unwrap();
    let custom = part(
        text,
        "cat /etc/my.cnf.d/75-galera-custom.cnf \n",
        "\nTo allow",
    );
    let custom = filled(
        custom,
        &[
            ("/usr/lib64/galera-3/", "/usr/lib/galera/libgalera_smm.so"),
            // Printed over two lines, which no option file can have.
            ("tcp://; \\\n", &format!("tcp://{own}:4567; ")),
            ("bind-address           =", &format!("bind-address = {own}")),
        ],
    );
    // The name is the one that the arbitrator is told.
    let custom =
        format!("[mysqld]\nwsrep_cluster_name = galera\nwsrep_node_address = {own}\n{custom}\n");
    host.write(&format!("{folder}/75-galera-custom.cnf"), &custom)
        .unwrap();
    let listen = part(text, "cat /etc/haproxy/haproxy.cfg\n", "\nThese settings");
    let mut listen = filled(
        listen,
        &[(
            "listen galera\n",
            &format!("listen galera\n        bind {VIRTUAL_ADDRESS}:3306\n"),
        )],
    );
    for name in CONTROLLERS {
        let address = lab.host(name).unwrap().address(Link::Service);
        listen = filled(
            &listen,
            &[(
                &format!("server {name} check"),
                &format!("server {name} {address}:3306 check"),
            )],
        );
    }
    assert_eq!(
        listen.matches(" backup ").count(),
        2,
        "both servers are backups there"
    );
    let defaults = "global\n        user haproxy\n        group haproxy\ndefaults\n        timeout connect 5s\n        \
                    timeout client 30m\n        timeout server 30m\n";
    host.write("/etc/haproxy/haproxy.cfg", &format!("{defaults}{listen}\n"))
        .unwrap();
}

#[test]
fn the_document_runs_as_it_stands() {
    let Some(text) = quorate_testing::document("ms ms-galera galera") else {
        return;
    };
    let program = program().expect("the program was built (cargo build -p quorate)");
    let mut options = LabOptions::new(
        "test-document",
        &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER],
    );
    options.install = vec![("/usr/sbin/quorate".into(), program)];
    let lab = Lab::up(&options).expect("the lab comes up");
    let controllers = CONTROLLERS.map(|name| lab.host(name).unwrap());
    let brokers = rabbitmq::Setup {
        policy: Policy::Document,
        ..rabbitmq::Setup::default()
    };
    rabbitmq::prepare(lab.hosts(), brokers).unwrap();
    stock::prepare(lab.hosts(), stock::Options::default()).unwrap();
    for host in controllers {
        write_files(&text, host, &lab);
    }
    let cluster = Quorate::form(&lab, &CONTROLLERS, 2000, &statements(&text, &lab)).unwrap();
    let mut scenario =
        GaleraScenario::start(&lab, &cluster, quorate_e2e::agents::Agents::Stock).unwrap();
    let brokers_are_one = || {
        let deadline = Instant::now() + Duration::from_secs(300);
        while controllers
            .iter()
            .any(|host| rabbitmq::brokers(host) != CONTROLLERS)
        {
            let seen = controllers.map(rabbitmq::brokers);
            assert!(Instant::now() < deadline, "the brokers see {seen:?}");
            std::thread::sleep(Duration::from_secs(1));
        }
    };
    brokers_are_one();
    let commands = part(&text, "our openstack environment:\n", "\n# Check status");
    let commands = filled(commands, &COMMANDS);
    controllers[0]
        .shell(&format!("set -e\n{commands}"))
        .unwrap();
    for fault in FAULTS {
        let result = scenario
            .run(fault, &mut |text| eprintln!("{text}"))
            .unwrap();
        eprintln!(
            "{}: outage {:.2} s, {} rows lost",
            result.title, result.outage_s, result.lost_rows
        );
        if !result.problems.is_empty() {
            let history = controllers[1].run(["quorate", "history", "--operations", "-n", "400"]);
            panic!("{result:?}\n{}", history.unwrap_or_default());
        }
        brokers_are_one();
        // Without the example's `ctl` the agent empties brokers that have all stopped (`check`: brokers-emptied).
        if matches!(fault, Fault::BothKilled | Fault::StopStart) {
            continue;
        }
        for host in controllers {
            let forgotten = rabbitmq::forgotten(host, brokers.policy);
            assert_eq!(forgotten, Vec::<String>::new(), "{}", host.name());
        }
    }
    let heard = lab.hosts().iter().any(|host| {
        let log = host.run(["cat", "/var/log/cluster-event.log"]);
        log.is_ok_and(|text| text.contains("CRM_notify_task=start"))
    });
    assert!(heard, "no event reached the script of ClusterMon");
    assert!(cluster.settled().is_ok());
}
