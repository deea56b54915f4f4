//! Units under a real systemd: that of a lab host, on which this very program runs its cases.

use crate::common;
mod fake;

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use common::Bench;
use common::reason;
use quorate_agents::journal::RunDirectory;
use quorate_core::api::event::{AgentCall, AgentResult, Outcome};
use quorate_core::base::ids::RunId;
use quorate_lab::{Lab, LabOptions};

/// Says that this is the lab host.
const INSIDE: &str = "QUORATE_TEST_ON_LAB_HOST";
/// This program there.
const PROGRAM: &str = "/usr/local/bin/units";
const UNITS: &str = "/run/systemd/system";

#[test]
fn units_of_a_real_systemd() {
    let name = "systemd::units_of_a_real_systemd";
    if std::env::var_os(INSIDE).is_some() {
        tokio::runtime::Runtime::new().unwrap().block_on(cases());
        return;
    }
    let mut options = LabOptions::new("test-units", &["n1"]);
    options.install = vec![(PROGRAM.into(), std::env::current_exe().unwrap())];
    let lab = match Lab::up(&options) {
        Err(error) if error.is_about_the_machine() => {
            eprintln!("SKIPPED: {name}: {error}");
            return;
        }
        other => other.expect("the lab comes up"),
    };
    let inside = format!("{INSIDE}=1");
    let words = ["env", &inside, PROGRAM, "--exact", name, "--nocapture"];
    match lab.host("n1").unwrap().run(words) {
        Ok(said) => assert!(said.contains("1 passed"), "{said}"),
        Err(error) => panic!("{error}"),
    }
}

async fn cases() {
    let bench = Bench::real("systemd");
    a_unit_that_does_not_exist(&bench).await;
    one_that_lives(&bench).await;
    one_that_fails(&bench).await;
    an_active_unit_with_a_closed_port_fails_its_monitor(&bench).await;
    the_jobs_end_is_awaited(&bench).await;
    one_that_will_not_be_stopped_stays_the_clusters(&bench).await;
    one_that_systemd_is_about_to_restart(&bench).await;
    one_whose_start_waits_for_its_turn(&bench).await;
    one_is_stopped_while_the_daemon_is(&bench).await;
    one_is_started_while_the_daemon_is_restarted(&bench).await;
    one_is_asked_for_while_systemd_executes_itself_anew(&bench).await;
    a_session_begins_while_the_daemon_is_stopped();
}

/// RabbitMQ's agent stops its broker through `su`: the session waited for the end of the daemon, and that for the agent.
fn a_session_begins_while_the_daemon_is_stopped() {
    let daemon = include_str!("../../../packaging/systemd/quorate.service");
    let (orders, _) = daemon.split_once("[Service]").expect("a section");
    let orders = orders.replace("ConditionPathExists", "# ConditionPathExists");
    // A session that logind did not make in time has no number.
    let service = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\n\
        ExecStop=/bin/su nobody -s /bin/sh -c 'test -n \"$$XDG_SESSION_ID\"'\n";
    let target = include_str!("../../../packaging/systemd/quorate-sessions.target");
    let sessions = include_str!("../../../packaging/systemd/session-.scope.d/quorate.conf");
    fs::create_dir_all(format!("{UNITS}/session-.scope.d")).expect("a directory");
    for (file, text) in [
        ("quorate.service", format!("{orders}{service}").as_str()),
        ("quorate-sessions.target", target),
        ("session-.scope.d/quorate.conf", sessions),
    ] {
        fs::write(format!("{UNITS}/{file}"), text).expect("a unit");
    }
    systemctl(&["daemon-reload"]);
    systemctl(&["start", "quorate.service"]);
    assert_eq!(
        systemctl(&["is-active", "quorate-sessions.target"]),
        "active"
    );
    systemctl(&["stop", "quorate.service"]);
    let result = systemctl(&["show", "--value", "--property=Result", "quorate.service"]);
    assert_eq!(result, "success");
}

/// Writes a unit, of which systemd has not heard yet.
fn unit(name: &str, text: &str) -> String {
    let name = format!("quorate-test-{name}");
    fs::write(format!("{UNITS}/{name}.service"), text).expect("a unit");
    name
}

fn systemctl(words: &[&str]) -> String {
    let output = Command::new("systemctl").args(words).output().unwrap();
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

fn call(unit: &str, action: &str, timeout_ms: u64) -> AgentCall {
    AgentCall {
        resource: "unit".into(),
        instance: "unit".into(),
        class: "systemd".into(),
        agent: unit.into(),
        action: action.into(),
        timeout_ms,
        ..AgentCall::default()
    }
}

async fn run(bench: &Bench, unit: &str, action: &str) -> AgentResult {
    bench.run_call(call(unit, action, 20_000)).await
}

async fn gives(bench: &Bench, unit: &str, action: &str, code: i32) {
    let result = run(bench, unit, action).await;
    assert_eq!(
        result.outcome,
        Outcome::Exited(code),
        "{action} of {unit}: {result:?}"
    );
}

/// The drop-in by which a unit is the cluster's.
fn drop_in(unit: &str) -> Option<String> {
    fs::read_to_string(format!("{UNITS}/{unit}.service.d/50-quorate.conf")).ok()
}

async fn a_unit_that_does_not_exist(bench: &Bench) {
    let missing = "quorate-test-nosuch";
    for action in ["start", "monitor"] {
        let result = run(bench, missing, action).await;
        assert_eq!(result.outcome, Outcome::NotRun, "{result:?}");
        assert_eq!(reason(&result), "unit-missing", "{result:?}");
    }
    gives(bench, missing, "stop", 0).await;
}

async fn one_that_lives(bench: &Bench) {
    let sleeper = &unit(
        "sleeper",
        "[Service]\nExecStart=/bin/sleep 100000\nRestart=always\nRestartSec=0\n",
    );
    gives(bench, sleeper, "monitor", 7).await;
    gives(bench, sleeper, "start", 0).await;
    assert!(drop_in(sleeper).is_some_and(|text| text.contains("Restart=no")));
    gives(bench, sleeper, "monitor", 0).await;
    gives(bench, sleeper, "start", 0).await;
    gives(bench, sleeper, "stop", 0).await;
    assert_eq!(drop_in(sleeper), None);
    gives(bench, sleeper, "monitor", 7).await;
    gives(bench, sleeper, "stop", 0).await;
}

async fn an_active_unit_with_a_closed_port_fails_its_monitor(bench: &Bench) {
    let paused = &unit("paused", "[Service]\nExecStart=/bin/sleep 100000\n");
    let monitor = async |port: &str, interval_ms, timeout_ms| {
        let mut monitor = call(paused, "monitor", timeout_ms);
        monitor.interval_ms = interval_ms;
        monitor.parameters = vec![
            ("tcp_port".into(), port.into()),
            ("tcp_except".into(), "127.0.0.9".into()),
        ];
        bench.run_call(monitor).await.outcome
    };
    assert_eq!(monitor("5672", 1_000, 4_000).await, Outcome::Exited(7));
    gives(bench, paused, "start", 0).await;
    let _load_balancer = std::net::TcpListener::bind("127.0.0.9:5672").unwrap();
    assert_eq!(monitor("5672", 1_000, 4_000).await, Outcome::Exited(1));
    assert_eq!(monitor("5672", 0, 4_000).await, Outcome::Exited(0));
    assert_eq!(monitor("amqp", 1_000, 4_000).await, Outcome::Exited(6));
    let open_late = async {
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        std::net::TcpListener::bind("127.0.0.1:5672").unwrap()
    };
    let (outcome, _listener) = tokio::join!(monitor("5672", 1_000, 60_000), open_late);
    assert_eq!(outcome, Outcome::Exited(0));
    gives(bench, paused, "stop", 0).await;
}

async fn one_that_fails(bench: &Bench) {
    let broken = &unit("broken", "[Service]\nExecStart=/bin/false\nType=oneshot\n");
    let result = run(bench, broken, "start").await;
    assert_eq!(result.outcome, Outcome::Exited(1), "{result:?}");
    assert!(
        result
            .exit_reason
            .contains("journalctl -u quorate-test-broken.service"),
        "{}",
        result.exit_reason
    );
    gives(bench, broken, "stop", 0).await;
}

async fn the_jobs_end_is_awaited(bench: &Bench) {
    let slow = &unit(
        "slow",
        "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sleep 1\nExecStop=/bin/sleep 0.5\n",
    );
    let began = Instant::now();
    gives(bench, slow, "start", 0).await;
    assert!(began.elapsed().as_millis() >= 1000);
    let late = bench.run_call(call(slow, "stop", 100)).await;
    assert_eq!(late.outcome, Outcome::TimedOut, "{late:?}");
    gives(bench, slow, "stop", 0).await;
}

async fn one_that_will_not_be_stopped_stays_the_clusters(bench: &Bench) {
    let stubborn = &unit(
        "stubborn",
        "[Unit]\nRefuseManualStop=yes\n[Service]\nExecStart=/bin/sleep 100000\nRestart=always\n",
    );
    gives(bench, stubborn, "start", 0).await;
    gives(bench, stubborn, "stop", 1).await;
    assert!(drop_in(stubborn).is_some_and(|text| text.contains("Restart=no")));
}

/// Not started by the cluster: nothing keeps systemd from it.
async fn one_that_systemd_is_about_to_restart(bench: &Bench) {
    let restless = &unit(
        "restless",
        "[Service]\nExecStart=/bin/false\nRestart=always\nRestartSec=1000\n",
    );
    systemctl(&["start", restless]);
    until(|| systemctl(&["show", "--value", "--property=SubState", restless]) == "auto-restart");
    gives(bench, restless, "monitor", 1).await;
    gives(bench, restless, "stop", 0).await;
    gives(bench, restless, "monitor", 7).await;
}

/// At boot, or after a start that took too long: the unit is `inactive`, and runs as soon as what it waits for is there.
async fn one_whose_start_waits_for_its_turn(bench: &Bench) {
    let first = &unit(
        "first",
        "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'until test -e /run/go; do sleep 0.05; done'\n",
    );
    let second = &unit(
        "second",
        "[Unit]\nAfter=quorate-test-first.service\n[Service]\nExecStart=/bin/sleep 100000\n",
    );
    systemctl(&["start", "--no-block", first]);
    systemctl(&["start", "--no-block", second]);
    assert_eq!(systemctl(&["is-active", second]), "inactive");
    let look = bench.run_call(call(second, "monitor", 300)).await;
    assert_eq!(look.outcome, Outcome::TimedOut, "{look:?}");
    gives(bench, second, "stop", 0).await;
    fs::write("/run/go", "").unwrap();
    // Comes back when it has started: nobody waits for it any more.
    systemctl(&["start", first]);
    assert_eq!(systemctl(&["is-active", first]), "active");
    gives(bench, second, "monitor", 7).await;
}

/// The daemon ends when its resources are stopped. With the host's shutdown their own stops are asked for, too.
async fn one_is_stopped_while_the_daemon_is(bench: &Bench) {
    let drained = &unit("drained", "[Service]\nExecStart=/bin/sleep 100000\n");
    fs::write(
        format!("{UNITS}/quorate.service"),
        "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true\nTimeoutStopSec=120\n\
         ExecStop=/bin/sh -c 'while systemctl --quiet is-active quorate-test-drained; do sleep 0.05; done'\n",
    )
    .unwrap();
    for is_shutdown in [false, true] {
        systemctl(&["start", "quorate"]);
        gives(bench, drained, "start", 0).await;
        systemctl(&["stop", "--no-block", "quorate"]);
        if is_shutdown {
            systemctl(&["stop", "--no-block", drained]);
        }
        assert_eq!(systemctl(&["is-active", drained]), "active");
        gives(bench, drained, "stop", 0).await;
        until(|| systemctl(&["is-active", "quorate"]) == "inactive");
        let result = systemctl(&["show", "--value", "--property=Result", "quorate"]);
        assert_eq!(result, "success");
    }
}

/// What runs is the cluster's as if nothing had happened; what does not is not started without a lease.
async fn one_is_started_while_the_daemon_is_restarted(bench: &Bench) {
    let text = "[Service]\nExecStart=/bin/sleep 100000\n\
                ExecStartPre=/bin/sh -c 'until test -e /run/go-on; do sleep 0.05; done'\n";
    let begun = &unit("begun", text);
    let unbegun = &unit("unbegun", text);
    let start = |unit: &str| AgentCall {
        name: format!("1.1.{unit}"),
        ..call(unit, "start", 60_000)
    };
    let (runner, order) = (bench.runner.clone(), start(begun));
    let run = tokio::spawn(async move { runner.run(RunId(1000), order).await });
    while systemctl(&["is-active", begun]) != "activating" {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    run.abort();
    RunDirectory::begin(&bench.path("runs"), "unbegun", &start(unbegun)).unwrap();

    let again = bench.second_session();
    fs::write("/run/go-on", "").unwrap();
    for found in again.inventory().await {
        if found.result.is_none() {
            let is_begun = found.call.agent == *begun;
            let result = again.finish_found(found.run).await;
            let expected = if is_begun {
                Outcome::Exited(0)
            } else {
                Outcome::Lost
            };
            assert_eq!(result.outcome, expected, "{result:?}");
        }
    }
    assert!(drop_in(begun).is_some_and(|text| text.contains("Before=quorate.service")));
    assert_eq!(systemctl(&["is-active", unbegun]), "inactive");
    let watched = fs::read_dir(bench.path("watched")).unwrap().count();
    assert_eq!(watched, 1, "its main process is watched");
    gives(bench, begun, "stop", 0).await;
}

/// As upgrades have it do: it leaves the bus each time, and who has just asked gets no answer.
async fn one_is_asked_for_while_systemd_executes_itself_anew(bench: &Bench) {
    let asked = &unit("asked", "[Service]\nExecStart=/bin/sleep 100000\n");
    gives(bench, asked, "start", 0).await;
    let anew = tokio::task::spawn_blocking(|| {
        for _ in 0..10 {
            systemctl(&["daemon-reexec"]);
        }
    });
    while !anew.is_finished() {
        gives(bench, asked, "monitor", 0).await;
    }
    gives(bench, asked, "stop", 0).await;
}

/// A node was fenced for it: a stop that fails is no less.
#[tokio::test]
async fn a_bus_that_is_away_for_a_moment_fails_no_stop() {
    let Some(fake) = fake::Systemd::start().await else {
        eprintln!("SKIPPED: this test needs dbus-daemon");
        return;
    };
    let bench = Bench::with("fakesystemd", |surroundings, directory| {
        surroundings.system_bus = Some(fake.address());
        surroundings.unit_drop_ins.clone_from(directory);
    });
    gives(&bench, "db", "stop", 0).await;
    assert_eq!(fake.stops(), 2, "the first one had no answer");
    gives(&bench, "db", "stop", 0).await;
    // The job ends while it is being asked for.
    gives(&bench, "db", "reload", 1).await;
}

/// Each action took its whole time, and each stop failed.
#[tokio::test]
async fn a_bus_without_a_systemd_says_so() {
    // Where one is installed that is not process 1 the bus tries to start it.
    for program in [None, Some("/bin/false")] {
        let Some(bus) = fake::Bus::start(program) else {
            eprintln!("SKIPPED: this test needs dbus-daemon");
            return;
        };
        let bench = Bench::with("lonelybus", |surroundings, directory| {
            surroundings.system_bus = Some(bus.address());
            surroundings.unit_drop_ins = directory.join("nosuch");
        });
        for action in ["start", "monitor"] {
            let result = run(&bench, "cron", action).await;
            assert_eq!(result.outcome, Outcome::NotRun, "{action}: {result:?}");
        }
        gives(&bench, "cron", "stop", 0).await;
    }
}

/// systemd tells nobody but by asking.
fn until(is_so: impl Fn() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < Duration::from_secs(60));
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// On a machine with no systemd no unit runs; where one does not answer, any may.
#[tokio::test]
async fn no_systemd_is_said_so() {
    let none = Bench::with("nosystemd", |surroundings, directory| {
        surroundings.system_bus = Some(format!("unix:path={}/nosuch", directory.display()));
        surroundings.unit_drop_ins = directory.join("nosuch");
    });
    let silent = Bench::with("silentsystemd", |surroundings, directory| {
        surroundings.system_bus = Some(format!("unix:path={}/nosuch", directory.display()));
        surroundings.unit_drop_ins.clone_from(directory);
    });
    for action in ["start", "monitor"] {
        // One that does not answer is asked until the time is up.
        let call = call("cron", action, 500);
        let results = [
            (none.run_call(call.clone()).await, Outcome::NotRun),
            (silent.run_call(call).await, Outcome::Exited(1)),
        ];
        for (result, outcome) in results {
            assert_eq!(result.outcome, outcome, "{action}: {result:?}");
            assert_eq!(reason(&result), "systemd-unreachable", "{result:?}");
        }
    }
    gives(&none, "cron", "stop", 0).await;
    let stop = silent.run_call(call("cron", "stop", 500)).await;
    assert_eq!(stop.outcome, Outcome::Exited(1), "{stop:?}");
}
