//! Faults of running sites, under the outside judge.

mod applications;
mod backups;
mod cloud;
mod connect;
mod connector;
mod daily;
mod database;
mod emergencies;
mod hangs;
mod import;
mod life;
mod load;
mod neighbours;
mod notify;
mod ordinary_sql;
mod origins;
mod plans;
mod providers;
mod restores;
mod scripts;
mod second_site;
mod services;
pub(crate) mod suite;
mod upgrade;
mod waits;

use std::time::{Duration, Instant};

use quorate_e2e::galera::{Services, Site};
use quorate_e2e::saved::wait_healthy;
use quorate_e2e::{Judge, Workstation};
use quorate_lab::{Host, Lab, VIRTUAL_ADDRESS};
use serde_json::Value;

use crate::common;

const PATIENCE: Duration = Duration::from_secs(120);

/// A running site with its judge.
struct Scene<'l> {
    lab: &'l Lab,
    judge: Judge<'l>,
}

/// Restores a saved site for `test`.
fn on_site(services: Services, test: impl FnOnce(&Scene<'_>)) {
    let program = common::program().expect("`cargo xtask e2e` builds it");
    let detection_ms = if services == Services::Database {
        1000
    } else {
        3000
    };
    if let Some(lab) = common::or_skip(Site::restore(
        &Site::hosts("test-served"),
        &program,
        services,
        detection_ms,
    )) {
        test(&Scene {
            lab: &lab,
            judge: Judge::start(&lab, &program).unwrap(),
        });
    }
}

/// Waits, and prints how long that took.
fn until(what: &str, is_so: impl Fn() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < PATIENCE, "timed out waiting until {what}");
        std::thread::sleep(Duration::from_millis(200));
    }
    eprintln!("after {:.1?}: {what}", began.elapsed());
}

fn wait_for_release(witness: &Host, lost: &Host) {
    until("the lease has ended", || {
        let status = witness
            .shell("quorate --json status; true")
            .unwrap_or_default();
        let status: Value = serde_json::from_str(&status).unwrap_or_default();
        let mut nodes = status["nodes"].as_array().into_iter().flatten();
        nodes.any(|it| it["name"] == lost.name() && it["is_released"] == true)
    });
}

/// It changes when the unit starts again.
fn invocation(host: &Host, unit: &str) -> String {
    host.run(["systemctl", "show", "--value", "-p", "InvocationID", unit])
        .unwrap()
}

impl Scene<'_> {
    /// The holder of the address, and the other server.
    fn servers(&self) -> [&Host; 2] {
        let mut both = [&self.lab.hosts()[0], &self.lab.hosts()[1]];
        both.sort_by_key(|it| !it.has_address(VIRTUAL_ADDRESS));
        both
    }

    fn workstation(&self) -> Workstation {
        Workstation::open(self.lab, &common::program().unwrap()).unwrap()
    }

    fn tiebreaker(&self) -> &Host {
        &self.lab.hosts()[2]
    }

    /// What a command prints, whatever its exit code.
    fn quorate(&self, line: &str) -> String {
        self.tiebreaker()
            .shell(&format!("quorate {line}; true"))
            .unwrap()
    }

    /// One list of a command's JSON.
    fn list(&self, line: &str, key: &str) -> Vec<Value> {
        let all: Value = serde_json::from_str(&self.quorate(&format!("--json {line}"))).unwrap();
        all[key].as_array().cloned().unwrap_or_default()
    }

    fn wait_for_problem(&self, code: &str, what: &str) {
        let is_it = |it: &Value| it["code"] == code && it["what"].as_str().unwrap().ends_with(what);
        until(&format!("status has {code} for {what}"), || {
            self.list("status", "blocked").iter().any(is_it)
        });
        eprintln!("{}", self.quorate("status | sed '/^Cluster/,$d'"));
    }

    /// Tests a restore, and waits until `status` has the result, which the service of the jobs reads at the destination.
    fn test_restore(&self) -> Result<String, quorate_lab::LabError> {
        let reported = || {
            let status: Value = serde_json::from_str(&self.quorate("--json status")).unwrap();
            status["backups"]["last_test"].clone()
        };
        let before = reported();
        let result = self.roles()[1].shell("quorate database verify --restore >&2");
        until("status has the test's result", || {
            reported() != before || result.is_err() && !self.list("status", "blocked").is_empty()
        });
        result
    }

    fn count_in_history(&self, code: &str) -> usize {
        self.list("history -n 500", "incidents")
            .iter()
            .filter(|it| it["code"] == code)
            .count()
    }

    /// Makes the holder of the address the writer too, and returns [`Self::servers`].
    fn gather(&self) -> [&Host; 2] {
        let servers = self.servers();
        servers[0]
            .run(["quorate", "galera", "switchover", servers[0].name()])
            .unwrap();
        self.judge.wait_served(PATIENCE).unwrap();
        servers
    }

    fn wait_for_move(&self, to: &Host) {
        until("the address has moved", || to.has_address(VIRTUAL_ADDRESS));
        self.judge.wait_served(PATIENCE).unwrap();
    }

    /// Runs a case that repairs what it breaks.
    fn judged(&self, name: &str, case: impl FnOnce(&Self)) {
        eprintln!("== {name}");
        case(self);
        self.judge.approve(name);
        wait_healthy(self.lab).unwrap();
    }

    /// The same for one that needs no fencing.
    fn case(&self, name: &str, case: impl FnOnce(&Self)) {
        let boots = || Vec::from_iter(self.lab.hosts().iter().map(Host::init));
        let before = boots();
        self.judged(name, case);
        assert_eq!(boots(), before, "{name}: a host was fenced");
    }
}
