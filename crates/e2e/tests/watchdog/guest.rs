//! Runs the scripts of this directory on a lab's virtual machines, which have a watchdog card.

use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_e2e::Fault;
use quorate_lab::Host;
use quorate_lab::run::{command, run};

const COMMON: &str = include_str!("common.sh");
const UNITS: [(&str, &str); 2] = [
    (
        "quorate.service",
        include_str!("../../../../packaging/systemd/quorate.service"),
    ),
    (
        "quorate-sessions.target",
        include_str!("../../../../packaging/systemd/quorate-sessions.target"),
    ),
];
/// The console is all that is left of a machine's output after a reset.
const TO_CONSOLE: &str =
    "[Service]\nStandardOutput=file:/dev/console\nStandardError=file:/dev/console\n";
/// How long a script may take until its machine is reset.
const LIMIT: Duration = Duration::from_secs(280);

/// What became of a script.
pub struct Ended {
    /// What it told, line by line.
    pub told: Vec<String>,
    /// The watchdog has reset its machine.
    pub was_reset_by_watchdog: bool,
    /// All that the machine printed.
    pub console: String,
}

/// Installs `program` and its units.
fn install(host: &Host, program: &Path) {
    // An emulated processor is slow at ssh.
    let stripped = host.dir().join("quorate");
    run(command(["strip", "-o"]).args([&stripped, program])).unwrap();
    let script = "cat >/usr/sbin/quorate && chmod 755 /usr/sbin/quorate && \
                  mkdir -p /guest /etc/systemd/system/quorate.service.d";
    let mut copy = host.command(["sh", "-c", script]).unwrap();
    let status = copy.stdin(File::open(stripped).unwrap()).status();
    assert!(status.unwrap().success());
    for (name, text) in UNITS
        .into_iter()
        .chain([("quorate.service.d/console.conf", TO_CONSOLE)])
    {
        host.write(&format!("/etc/systemd/system/{name}"), text)
            .unwrap();
    }
}

/// Runs a script as a service, until the watchdog resets the machine or the time is up.
pub fn run_until_reset(host: &Host, program: &Path, script: &str) -> Ended {
    install(host, program);
    host.write("/guest/common.sh", COMMON).unwrap();
    host.write("/guest/script.sh", script).unwrap();
    let unit = format!("{TO_CONSOLE}ExecStart=/bin/sh /guest/script.sh\n");
    host.write("/etc/systemd/system/script.service", &unit)
        .unwrap();
    host.shell("systemctl daemon-reload && systemctl log-target console && systemctl start script")
        .unwrap();

    let begun = Instant::now();
    let was_reset = || host.power_log().iter().any(|(_, what)| what == "watchdog");
    while !was_reset() && begun.elapsed() < LIMIT {
        std::thread::sleep(Duration::from_millis(500));
    }
    Fault::PowerOff.inject(host).unwrap();
    let console = String::from_utf8_lossy(&std::fs::read(host.console()).unwrap()).into_owned();
    let told = console
        .lines()
        .filter_map(|line| line.trim_end().strip_prefix("TOLD ").map(str::to_owned));
    Ended {
        told: told.collect(),
        was_reset_by_watchdog: was_reset(),
        console,
    }
}
