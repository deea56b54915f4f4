//! A site on bare Debian 13 hosts with IPv6, host names with dots, names that resolve to another network, and Redfish.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use quorate_e2e::Fault;
use quorate_e2e::Workstation;
use quorate_lab::run::run;
use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, LAB_ADDRESS, Lab, Link, VIRTUAL_ADDRESS, ipv6};
use serde_json::Value;

use super::control_plane::up;
use super::openstack_lab;
use crate::site::PROGRAM;

const REDFISH: &str = include_str!("../../../../e2e/assets/redfish.py");

fn full_name(host: &Host) -> String {
    format!("{}.site.test", host.name())
}

/// Gives the hosts their full names, which resolve to a heartbeat network.
fn rename(lab: &Lab, workstation: &Workstation) {
    let (mut names, mut ssh) = (String::new(), String::new());
    for host in lab.hosts() {
        let (name, address) = (full_name(host), host.address(Link::Service));
        names += &format!("{} {name}\n", host.address(Link::Link1));
        ssh += &format!("Host {name}\n  HostName {address}\n");
    }
    for host in lab.hosts() {
        let script = format!(
            "set -e; echo {0} >/etc/hostname; hostname {0}; printf %s '{names}' >>/etc/hosts",
            full_name(host)
        );
        host.shell(&script).unwrap();
    }
    let config = ssh + &workstation.read(Workstation::SSH_CONFIG).unwrap();
    workstation.write(Workstation::SSH_CONFIG, &config).unwrap();
}

/// It ends with its standard input.
fn start_redfish(lab: &Lab, workstation: &Workstation) -> Child {
    let certificate =
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bmc -keyout bmc.pem -out bmc.pem";
    run(&mut workstation.command(certificate.split(' '))).unwrap();
    let mut command = workstation.command(["/usr/bin/python3", "-c", REDFISH]);
    command.arg(lab.dir().join("host-power"));
    command.args(["bmc.pem", &format!("{BMC_USER}:{BMC_PASSWORD}")]);
    let bmc = |host: &Host| format!("{}={}", host.name(), host.bmc_address());
    command.args(lab.hosts().iter().map(bmc));
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut server = command.stderr(Stdio::null()).spawn().unwrap();
    let ready = BufReader::new(server.stdout.take().unwrap()).lines().next();
    assert_eq!(ready.unwrap().unwrap(), "listening");
    server
}

fn write_site(lab: &Lab, workstation: &Workstation) {
    let named = |host| format!("{}={}", full_name(host), ipv6(&host.address(Link::Service)));
    let hosts = Vec::from_iter(lab.hosts().iter().map(named));
    workstation.write("bmc-password", BMC_PASSWORD).unwrap();
    let line = format!(
        "blueprint openstack --controllers {},{} --tiebreaker {} --vip {} --clients {} --fence redfish --fence-user {BMC_USER} \
         --fence-password-file bmc-password",
        hosts[0],
        hosts[1],
        hosts[2],
        ipv6(VIRTUAL_ADDRESS),
        ipv6(LAB_ADDRESS),
    );
    run(&mut workstation.quorate(&Vec::from_iter(line.split(' ')))).unwrap();
    let edit = |old: &str, new: &str| workstation.edit("site.toml", old, new).unwrap();
    for host in lab.hosts() {
        edit(&format!("{}-bmc", full_name(host)), &host.bmc_address());
    }
    edit("ipport = 443", "ipport = 443, ssl_insecure = true");
    edit("detection_ms = 1000", "detection_ms = 3000");
    for table in ["[services.placement]", "[services.nova]"] {
        workstation.remove_table(table).unwrap();
    }
}

fn status(host: &Host) -> Value {
    let output = host.output(["quorate", "--json", "status"]).unwrap();
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

#[track_caller]
fn eventually(what: &str, host: &Host, mut holds: impl FnMut(&Value) -> bool) {
    let deadline = Instant::now() + Duration::from_secs(300);
    while !holds(&status(host)) {
        assert!(Instant::now() < deadline, "{what}: {:#}", status(host));
        std::thread::sleep(Duration::from_secs(1));
    }
}

fn is_whole(status: &Value) -> bool {
    let is_empty = |list: &Value| list.as_array().is_some_and(Vec::is_empty);
    is_empty(&status["blocked"]) && is_empty(&status["galera"][0]["blocked"])
}

/// Whether a client writes to the database and reaches Keystone at the virtual address.
fn serves(workstation: &Workstation) -> bool {
    let address = ipv6(VIRTUAL_ADDRESS);
    let mut sql = workstation.command(["mariadb", "--no-defaults", "--ssl", "--connect-timeout=3"]);
    sql.args(["-h", &address, "-u", "keystone", "keystone", "-e"]);
    sql.arg("CREATE TABLE IF NOT EXISTS t (id SERIAL PRIMARY KEY); INSERT INTO t VALUES ()");
    sql.env("MYSQL_PWD", workstation.secret("mariadb.keystone").unwrap());
    let mut api = workstation.command(["curl", "-fsS", "--noproxy", "*", "--max-time", "10"]);
    api.args(["--cacert", Workstation::TRUSTED]);
    run(&mut sql).is_ok() && run(api.arg(format!("https://[{address}]:5000/v3"))).is_ok()
}

#[test]
fn a_site_with_ipv6_dotted_names_and_redfish_fails_over_and_reports_what_is_out_of_date() {
    let Some(lab) = openstack_lab("debian-13", "test-today", &["c1", "c2", "t1"]) else {
        return;
    };
    let workstation = Workstation::open(&lab, Path::new(PROGRAM)).unwrap();
    rename(&lab, &workstation);
    let mut redfish = start_redfish(&lab, &workstation);
    write_site(&lab, &workstation);
    up(&workstation, &[]);
    workstation.render_clients().unwrap();
    assert!(serves(&workstation));
    let judge = super::judge(&lab);

    let [c1, c2, t1] = lab.hosts() else {
        unreachable!()
    };
    let writer = status(t1)["galera"][0]["writer"].clone();
    let lost = if writer == full_name(c1) { c1 } else { c2 };
    Fault::Freeze.inject(lost).unwrap();
    eventually("the clients are served", t1, |_| serves(&workstation));
    eventually("the host has returned", t1, |status| {
        !lost.frozen().unwrap() && is_whole(status)
    });
    let switched = |(_, line): &(f64, String)| line.starts_with("set power 0 (bmc");
    assert!(lost.power_log().iter().any(switched));
    lost.run(["quorate", "database", "backup"]).unwrap();

    lost.shell("cd /usr/sbin && cp -p mariadbd new && mv new mariadbd")
        .unwrap();
    eventually("the old program is reported", t1, |status| {
        status["outdated"][0]["node"] == full_name(lost)
    });
    up(&workstation, &["--yes", "--upgrade"]);
    eventually("the server has restarted", t1, |status| {
        status["outdated"][0].is_null()
    });

    judge.approve(lab.name());
    drop(judge);
    let plugin = "quorate tool crm_resource -r galera -p additional_parameters --parameter-value=--plugin-wsrep-provider=ON";
    t1.shell(plugin).unwrap();
    eventually("the failing eviction is reported", t1, |status| {
        status["galera"].to_string().contains("galera-cannot-evict")
    });
    drop(redfish.stdin.take());
    redfish.wait().unwrap();
}
