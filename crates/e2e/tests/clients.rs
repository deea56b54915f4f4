//! What clients see when an address moves, a service is drained or a node is rebooted.

use crate::common;

use std::io::{BufRead, BufReader, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use quorate_e2e::Fault;
use quorate_e2e::cluster::Quorate;
use quorate_lab::{Host, Lab, LabOptions, Link, VIRTUAL_ADDRESS, inside};
use quorate_testing::skip;

/// Far more than anything here takes, and far less than TCP's own timeouts.
const PATIENCE: Duration = Duration::from_secs(60);
const PORT: u16 = 7000;

fn lab(name: &str, hosts: &[&str]) -> Option<Lab> {
    let Some(program) = common::program().filter(|_| Path::new("/usr/sbin/nft").exists()) else {
        skip("build the program and install nftables first (cargo xtask test)");
        return None;
    };
    let mut options = LabOptions::new(name, hosts);
    options.install = vec![("/usr/sbin/quorate".into(), program)];
    match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            skip(error);
            None
        }
        other => Some(other.unwrap()),
    }
}

fn wait_until(what: &str, is_so: impl Fn() -> bool) {
    let began = std::time::Instant::now();
    while !is_so() {
        assert!(began.elapsed() < PATIENCE, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// A socket in the host's network. It outlives the host's processes, but not its cables.
fn listen(host: &Host) -> TcpListener {
    let namespace = PathBuf::from(format!("/proc/{}/ns/net", host.init().unwrap()));
    let listener = inside(&namespace, || TcpListener::bind(("0.0.0.0", PORT)));
    listener.unwrap().unwrap()
}

/// A client outside the cluster.
fn connect(lab: &Lab, address: &str) -> std::io::Result<TcpStream> {
    let address = address.to_owned();
    let stream = inside(&lab.namespace_file(), move || {
        TcpStream::connect((address, PORT))
    });
    let stream = stream.unwrap()?;
    stream.set_read_timeout(Some(PATIENCE))?;
    Ok(stream)
}

fn track(host: &Host, peer: &Host) {
    let [own, peer] = [host, peer].map(|it| it.address(Link::Service));
    let command = format!("quorate connections track {VIRTUAL_ADDRESS} --own {own} --peers {peer}");
    host.shell(&format!("systemd-run {command}")).unwrap();
    wait_until("the tracker listens", || {
        host.shell("ss -Hlun | grep -q :5409 && ss -Hawn | grep -q :6")
            .is_ok()
    });
}

#[test]
fn a_client_that_waits_for_a_dead_host_gets_a_reset_from_the_next_holder() {
    let Some(lab) = lab("test-tracker", &["n1", "n2"]) else {
        return;
    };
    let (first, second) = (&lab.hosts()[0], &lab.hosts()[1]);
    let take = format!("ip address add {VIRTUAL_ADDRESS}/24 dev service");
    first.shell(&take).unwrap();
    let _listener = listen(first);
    // One is known only from the list of all connections, and one only from its first packet.
    let older = connect(&lab, VIRTUAL_ADDRESS).unwrap();
    track(second, first);
    track(first, second);
    let received = || {
        let counters = second.shell("awk '/^Udp: [0-9]/ { print $2 }' /proc/net/snmp");
        counters.unwrap().trim().parse::<u32>().unwrap()
    };
    wait_until("the list has arrived", || received() > 0);
    let before = received();
    let newer = connect(&lab, VIRTUAL_ADDRESS).unwrap();
    wait_until("the connection is announced", || received() > before);

    Fault::Cut(vec![Link::Service]).inject(first).unwrap();
    second.shell(&take).unwrap();
    for mut client in [older, newer] {
        let error = client.read(&mut [0]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionReset);
    }
}

#[test]
fn a_drain_refuses_new_clients_and_lets_a_request_finish() {
    let Some(lab) = lab("test-drain", &["n1"]) else {
        return;
    };
    let host = &lab.hosts()[0];
    let (address, listener) = (host.address(Link::Service), listen(host));
    let command = |verb: &str| host.shell(&format!("quorate connections {verb} {address}:{PORT}"));
    let mut client = connect(&lab, &address).unwrap();
    let mut server = listener.accept().unwrap().0;
    std::thread::scope(|scope| {
        let drain = scope.spawn(|| command("drain --wait 600").unwrap());
        wait_until("the rule exists", || {
            host.shell("nft list ruleset | grep -q reject").is_ok()
        });
        let error = connect(&lab, &address).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::ConnectionRefused);
        server.write_all(b"answer").unwrap();
        client.read_exact(&mut [0; 6]).unwrap();
        assert!(!drain.is_finished());
        drop(server);
        assert!(drain.join().unwrap().contains("reset: 0"));
    });
    command("accept").unwrap();
    let mut idle = connect(&lab, &address).unwrap();
    let _server = listener.accept().unwrap();
    assert!(command("drain --wait 0").unwrap().contains("reset: 1"));
    assert!(idle.read(&mut [0]).is_err());
}

#[test]
fn nodes_reboot_one_at_a_time_and_not_while_one_is_needed() {
    let servers = ["n1", "n2"];
    let Some(lab) = lab("test-reboot", &["n1", "n2", "w"]) else {
        return;
    };
    let configuration = "primitive job ocf:heartbeat:Dummy op monitor interval=10s\n\
                         location pin job -inf: n2\n\
                         primitive api ocf:heartbeat:Dummy meta health-url=\"file:///root/{node}.ready\"\n\
                         clone apis api\nproperty stonith-enabled=false\n";
    let _cluster = Quorate::form(&lab, &servers, 3000, configuration).unwrap();
    let witness = &lab.hosts()[2];
    let settle = [
        "quorate",
        "tool",
        "crm_resource",
        "--wait",
        "--timeout",
        "60s",
    ];
    let program = common::program().unwrap();
    let reboot = || {
        witness.run(settle).unwrap();
        let via = format!(
            "{} lab --name test-reboot exec {{node}} --",
            program.display()
        );
        let mut command = Command::new(&program);
        command.arg("--socket");
        command.arg(witness.socket("/run/quorate/socket").unwrap());
        command.args([
            "--yes",
            "reboot",
            "--all",
            "--timeout",
            "120",
            "--via",
            &via,
        ]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().unwrap()
    };
    let boots = |host: &Host| {
        let log = host.power_log().into_iter();
        Vec::from_iter(log.filter(|(_, what)| what == "boot").map(|(at, _)| at))
    };

    wait_until("the witness has joined", || {
        let status = witness.run(["quorate", "status"]);
        status.is_ok_and(|text| text.contains("3 of 3 nodes online") && text.contains("Started"))
    });
    let refusal = reboot().wait_with_output().unwrap();
    let text = String::from_utf8_lossy(&refusal.stderr);
    assert_eq!(refusal.status.code(), Some(6), "{text}");
    assert!(text.contains("no other node can run job"), "{text}");
    assert!(lab.hosts().iter().all(|host| boots(host).len() == 1));

    witness.shell("quorate --yes configure delete pin").unwrap();
    lab.hosts()[1].shell("touch /root/n2.ready").unwrap();
    let mut running = reboot();
    let mut text = String::new();
    for line in BufReader::new(running.stdout.take().unwrap()).lines() {
        let line = line.unwrap();
        if line.contains("n1.ready does not answer") {
            assert_eq!(boots(&lab.hosts()[1]).len(), 1);
            lab.hosts()[0].shell("touch /root/n1.ready").unwrap();
        }
        text += &(line + "\n");
    }
    let output = running.wait_with_output().unwrap();
    assert!(output.status.success(), "{text}{output:?}");
    let steps = [
        "n1: rebooting",
        "n1.ready does not answer",
        "n1: back",
        "n2: draining",
        "n2: back",
        "w: rebooting",
    ];
    let places = steps.map(|step| text.find(step).expect(step));
    assert!(places.is_sorted(), "{text}");
    wait_until("every host has booted again", || {
        lab.hosts().iter().all(|host| boots(host).len() == 2)
    });
    wait_until("every node is online", || {
        let status = lab.hosts()[0].run(["quorate", "status"]);
        status.is_ok_and(|text| text.contains("3 of 3 nodes online") && !text.contains("standby"))
    });
}
