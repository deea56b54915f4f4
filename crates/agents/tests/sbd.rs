//! `fence_sbd` and `sbd` on loop devices. No daemon watches them.

use std::process::Command;

use quorate_core::api::event::{AgentCall, Outcome};

use crate::common::Bench;

fn run(line: &str) -> Option<String> {
    let output = Command::new("sh").args(["-ec", line]).output().ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

struct Disk(String);

impl Disk {
    fn create(bench: &Bench, name: &str) -> Option<Self> {
        let image = bench.path(name).display().to_string();
        let disk = Self(run(&format!(
            "truncate -s 4M {image}; losetup --find --show {image}"
        ))?);
        run(&format!(
            "sbd -d {0} -1 1 -2 1 -4 2 create; sbd -d {0} allocate n2",
            disk.0
        ))
        .map(|_| disk)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        run(&format!(
            "blockdev --setrw {0}; losetup --detach {0}",
            self.0
        ));
    }
}

#[tokio::test]
async fn a_message_counts_only_if_most_disks_have_it() {
    let bench = Bench::real("sbd");
    let [Some(first), Some(second)] = ["first", "second"].map(|it| Disk::create(&bench, it)) else {
        return quorate_testing::skip("this test needs root, loop devices and the package sbd");
    };
    let devices = format!(
        "{},{},{}",
        first.0,
        second.0,
        bench.path("missing").display()
    );
    let call = |action: &str, target: Option<&str>| AgentCall {
        resource: "sbd".into(),
        class: "stonith".into(),
        agent: "fence_sbd".into(),
        action: action.into(),
        target: target.map(str::to_owned),
        parameters: vec![("devices".into(), devices.clone())],
        timeout_ms: 60_000,
        ..AgentCall::default()
    };
    let monitored = bench.run_call(call("monitor", None)).await;
    assert_eq!(monitored.outcome, Outcome::Exited(0), "{monitored:?}");

    run(&format!("blockdev --setro {}", second.0)).unwrap();
    let lost = bench.run_call(call("off", Some("n2"))).await;
    assert!(
        lost.exit_reason.contains("did not reach the disks"),
        "{lost:?}"
    );
    assert_eq!(lost.outcome, Outcome::Exited(1));

    run(&format!("blockdev --setrw {}", second.0)).unwrap();
    let delivered = bench.run_call(call("off", Some("n2"))).await;
    assert_eq!(delivered.outcome, Outcome::Exited(0), "{delivered:?}");
}
