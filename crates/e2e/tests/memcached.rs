//! Memcached on every controller, its clients told of localhost: tokens survive the loss of another controller.

use crate::common;

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_e2e::Fault;
use quorate_e2e::cluster::{Cluster, Quorate};
use quorate_e2e::rabbitmq::{CONTROLLERS, fencing};
use quorate_lab::{Host, Lab, LabOptions};

use common::{built, program};

const EXAMPLE: &str = include_str!("../../../examples/rabbitmq/memcached.conf");

/// A service that validates tokens: 200 of them, through dogpile.cache; a token that the cache does not have is asked
/// for anew ("miss"), which users notice as being unauthorized.
const CLIENT: &str = r#"
import random, sys, threading, time, os
from dogpile.cache import make_region
threading.Thread(target=lambda: (sys.stdin.read(), os._exit(0)), daemon=True).start()
region = make_region().configure(
    "dogpile.cache.pymemcache", expiration_time=3600,
    arguments={"url": sys.argv[1:], "socket_timeout": 0.5},
)
asked = []
def ask_anew():
    asked.append(1)
    return "valid"
tokens = ["token-%d" % n for n in range(200)]
for token in tokens:
    region.get_or_create(token, ask_anew)
print("ready", flush=True)
while True:
    asked.clear()
    try:
        region.get_or_create(random.choice(tokens), ask_anew)
        print("miss" if asked else "hit", flush=True)
    except Exception as error:
        print("error", error, flush=True)
    time.sleep(0.02)
"#;

/// Where the client's libraries are on its host.
const LIBRARIES: &str = "/opt/token-client";

/// Copies a directory there.
fn copy(from: &Path, host: &Host) {
    host.run(["mkdir", "-p", LIBRARIES]).unwrap();
    let mut pack = Command::new("tar");
    let pack = pack
        .arg("-C")
        .arg(from)
        .args(["-c", "."])
        .stdout(Stdio::piped());
    let mut pack = pack.spawn().unwrap();
    let mut unpack = host.command(["tar", "-C", LIBRARIES, "-x"]).unwrap();
    let status = unpack.stdin(pack.stdout.take().unwrap()).status().unwrap();
    assert!(status.success() && pack.wait().unwrap().success());
}

struct Client {
    child: Child,
    lines: Arc<Mutex<Vec<String>>>,
}

impl Client {
    fn start(host: &Host, servers: &[&str]) -> Self {
        let path = format!("PYTHONPATH={LIBRARIES}");
        let mut words = vec!["env", &path, "/usr/bin/python3", "-u", "-c", CLIENT];
        words.extend(servers);
        let mut child = host
            .command(words)
            .unwrap()
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = Arc::new(Mutex::new(Vec::new()));
        let (output, kept) = (child.stdout.take().unwrap(), Arc::clone(&lines));
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                kept.lock().unwrap().push(line);
            }
        });
        let client = Self { child, lines };
        client.wait(|lines| lines.len() > 20);
        client
    }

    fn lines(&self) -> Vec<String> {
        self.lines.lock().unwrap().clone()
    }

    fn wait(&self, is_there: impl Fn(&[String]) -> bool) {
        let deadline = Instant::now() + Duration::from_secs(60);
        while !is_there(&self.lines()) {
            assert!(Instant::now() < deadline, "{:?}", self.lines());
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn tokens_survive_a_controller() {
    let name = "tokens_survive_a_controller";
    if !Path::new("/usr/bin/memcached").exists() {
        eprintln!("SKIPPED: {name}: memcached is not installed (cargo xtask install)");
        return;
    }
    let Some(client) = built("token-client/INSTALLED") else {
        eprintln!("SKIPPED: {name}: dogpile.cache of PyPI is not there (cargo xtask install)");
        return;
    };
    let Some(program) = program() else {
        eprintln!("SKIPPED: {name}: build the program first (cargo build -p quorate)");
        return;
    };
    let mut options = LabOptions::new("test-memcached", &CONTROLLERS);
    options.install = vec![("/usr/sbin/quorate".into(), program)];
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {name}: {error}");
            return;
        }
        other => other.expect("the lab comes up"),
    };
    let mut text = String::new();
    for host in lab.hosts() {
        text += &format!("node {}\n", host.name());
        // As the document ended up: localhost and the primary address.
        let file = EXAMPLE.replace("192.0.2.1", &host.address(quorate_lab::Link::Service));
        host.write("/etc/memcached.conf", &file).unwrap();
    }
    text += "primitive memcached systemd:memcached op monitor interval=10s timeout=30s op start interval=0 timeout=60s \
             op stop interval=0 timeout=60s\nclone cl-memcached memcached meta interleave=true\n";
    text += &fencing(lab.hosts());
    let cluster = Quorate::form(&lab, &CONTROLLERS, 2000, &text).unwrap();
    settles(&cluster);
    let (lost, stays) = (&lab.hosts()[0], &lab.hosts()[1]);
    copy(client.parent().unwrap(), stays);
    let own = Client::start(stays, &["127.0.0.1:11211"]);
    // The variant that the document rejected: all caches in a list.
    let list = Client::start(stays, &["controller01:11211", "controller02:11211"]);
    let (own_before, list_before) = (own.lines().len(), list.lines().len());
    Fault::PowerOff.inject(lost).unwrap();
    own.wait(|lines| lines.len() > own_before + 400);
    let bad: Vec<String> = own.lines()[1..]
        .iter()
        .filter(|line| *line != "hit")
        .cloned()
        .collect();
    assert_eq!(
        bad,
        Vec::<String>::new(),
        "a client of its own host's cache noticed"
    );
    list.wait(|lines| lines[list_before..].iter().any(|line| line != "hit"));
    // The cache of the lost controller is there again, empty, when its host is.
    settles(&cluster);
    let state = lost.run(["systemctl", "is-active", "memcached"]).unwrap();
    assert_eq!(state.trim(), "active");
    // What runs on a host and is not waited for after its death keeps the host from shutting down.
    drop((own, list));
    a_stopped_daemon_and_its_units_do_not_wait_for_each_other(&cluster, stays);
}

fn settles(cluster: &Quorate<'_>) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while let Err(problem) = cluster.settled() {
        assert!(Instant::now() < deadline, "{problem}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// A daemon that is stopped, or whose host shuts down, has systemd stop the units that it runs before it ends.
fn a_stopped_daemon_and_its_units_do_not_wait_for_each_other(cluster: &Quorate<'_>, host: &Host) {
    let switched = || {
        let log = cluster.hosts().iter().flat_map(Host::power_log);
        log.filter(|(_, what)| what.starts_with("set ") && what.contains("(bmc"))
            .count()
    };
    let times = switched();
    let property = |name: &str, unit: &str| {
        let property = format!("--property={name}");
        let value = host.run(["systemctl", "show", "--value", &property, unit]);
        value.unwrap().trim().to_owned()
    };
    host.run(["systemctl", "stop", "quorate"]).unwrap();
    assert_eq!(property("Result", "quorate"), "success");
    assert_eq!(property("ActiveState", "memcached"), "inactive");
    host.run(["systemctl", "start", "quorate"]).unwrap();
    settles(cluster);
    assert_eq!(switched(), times, "nobody was fenced for the stop");

    let life = ["cat", "/proc/sys/kernel/random/boot_id"];
    let before = host.run(life).unwrap();
    host.run(["systemctl", "reboot"]).unwrap();
    let deadline = Instant::now() + Duration::from_secs(180);
    while host.run(life).map_or(true, |now| now == before) {
        assert!(Instant::now() < deadline, "the host reboots");
        std::thread::sleep(Duration::from_millis(200));
    }
    settles(cluster);
    assert_eq!(switched(), times, "nobody was fenced for the reboot");
}
