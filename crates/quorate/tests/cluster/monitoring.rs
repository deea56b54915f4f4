//! Monitoring and fencing through Pacemaker's and Corosync's tool names, against real daemons.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use crate::cluster::daemons::{LIMIT, Node, state_of, three, where_is};

const EXPORTER: &str = "/usr/bin/ha_cluster_exporter";

pub fn is_installed(programs: &[&str]) -> bool {
    let missing = programs.iter().find(|path| !Path::new(path).exists());
    missing
        .inspect(|path| eprintln!("SKIPPED: this test needs {path}"))
        .is_none()
}

/// Standard output and exit code.
fn tool(node: &Node, line: &str) -> (String, i32) {
    let words: Vec<&str> = ["tool"].into_iter().chain(line.split(' ')).collect();
    let output = node.quorate(&words);
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    (
        String::from_utf8(output.stdout).unwrap(),
        output.status.code().unwrap(),
    )
}

fn apply(node: &Node, text: &str) {
    let file = node.root.join("cluster.crm");
    fs::write(&file, text).unwrap();
    node.good(&["apply", file.to_str().unwrap(), "--yes"]);
}

/// Debian's exporter, on the node's loopback address, calling the daemon's own links to the tools.
struct Exporter {
    process: Child,
    url: String,
}

impl Exporter {
    fn start(node: &Node) -> Self {
        let (host, _) = node.addresses[0].rsplit_once(':').unwrap();
        let address = format!("{host}:9664");
        let mut command = Command::new(EXPORTER);
        for (flag, name) in [
            ("crm-mon-path", "crm_mon"),
            ("cibadmin-path", "cibadmin"),
            ("corosync-cfgtoolpath-path", "corosync-cfgtool"),
            ("corosync-quorumtool-path", "corosync-quorumtool"),
            // These do not exist, which turns their collectors off.
            ("sbd-path", "sbd"),
            ("drbdsetup-path", "drbdsetup"),
        ] {
            let path = node.root.join("run/tools").join(name);
            command.arg(format!("--{flag}={}", path.display()));
        }
        let process = command
            .arg(format!("--web.listen-address={address}"))
            .env("QUORATE_SOCKET", node.root.join("run/socket"))
            .spawn()
            .unwrap();
        let url = format!("http://{address}/metrics");
        Self { process, url }
    }

    /// Waits until `quorate metrics` has the same Pacemaker series with the same values.
    fn agrees_with_own_metrics(&self, node: &Node) {
        let series = |text: &str| {
            let samples = text
                .lines()
                .filter(|line| line.starts_with("ha_cluster_pacemaker_"));
            let samples = samples.filter_map(|line| line.rsplit_once(' '));
            BTreeSet::from_iter(
                samples.map(|(name, value)| format!("{name} {}", value.parse::<f64>().unwrap())),
            )
        };
        let begun = Instant::now();
        loop {
            let (theirs, ours) = (series(&self.scrape()), series(&node.good(&["metrics"])));
            if theirs == ours && !ours.is_empty() {
                return;
            }
            assert!(
                begun.elapsed() < LIMIT,
                "{:#?}",
                theirs.symmetric_difference(&ours).collect::<Vec<_>>()
            );
            std::thread::sleep(Duration::from_millis(500));
        }
    }

    fn scrape(&self) -> String {
        let scrape = Command::new("curl")
            .args(["-s", "--noproxy", "*", &self.url])
            .output();
        String::from_utf8_lossy(&scrape.unwrap().stdout).into_owned()
    }

    /// Waits for a scrape in which both collectors succeed and these samples appear.
    fn reports(&self, samples: &[&str]) {
        let succeeded = ["pacemaker", "corosync"]
            .map(|name| format!("ha_cluster_scrape_success{{collector=\"{name}\"}} 1"));
        let begun = Instant::now();
        loop {
            let metrics = self.scrape();
            let has = |sample: &str| metrics.lines().any(|line| line.ends_with(sample));
            let wanted = samples
                .iter()
                .copied()
                .chain(succeeded.iter().map(String::as_str));
            let missing: Vec<&str> = wanted.filter(|sample| !has(sample)).collect();
            if missing.is_empty() {
                return;
            }
            assert!(
                begun.elapsed() < LIMIT,
                "missing {missing:#?} in:\n{metrics}"
            );
            std::thread::sleep(Duration::from_millis(500));
        }
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn the_prometheus_exporter_scrapes_a_cluster() {
    if !is_installed(&[
        EXPORTER,
        "/usr/bin/curl",
        "/usr/lib/ocf/resource.d/heartbeat/Dummy",
    ]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let exporter = Exporter::start(&nodes[0]);
    exporter.reports(&["corosync_quorate 1"]);

    let state = root.path().join("d1.state");
    apply(
        &nodes[0],
        &format!(
            "primitive d1 ocf:heartbeat:Dummy params state=\"{}\" op monitor interval=1s timeout=60s\n\
             primitive idle ocf:heartbeat:Dummy params state=\"{0}.idle\" meta is-managed=false\n\
             location home d1 100: n1\nproperty stonith-enabled=false\n",
            state.display()
        ),
    );
    nodes[0].until("d1 started", |s| where_is(s, "d1").is_some());
    exporter
        .reports(&[r#"managed="true",node="n1",resource="d1",role="started",status="active"} 1"#]);
    exporter.agrees_with_own_metrics(&nodes[0]);
    nodes[0].good(&["ban", "d1", "n2"]);
    nodes[0].good(&["standby", "n3"]);
    fs::remove_file(&state).unwrap();
    exporter.reports(&[
        r#"pacemaker_fail_count{node="n1",resource="d1"} 1"#,
        r#"managed="false",node="",resource="idle",role="stopped",status="active"} 0"#,
        r#"pacemaker_nodes{node="n3",status="standby",type="member"} 1"#,
        r#"node="n2",resource="d1",role=""} -Inf"#,
        "pacemaker_stonith_enabled 0",
        r#"corosync_quorum_votes{type="total_votes"} 3"#,
        r#"corosync_member_votes{local="true",node="n1",node_id="1"} 1"#,
    ]);
    exporter.agrees_with_own_metrics(&nodes[0]);
    let (links, _) = tool(&nodes[0], "corosync-cfgtool -s");
    assert!(
        links.contains("LINK ID 0 ") && links.contains("LINK ID 1 "),
        "{links}"
    );
    assert_eq!(links.matches(":\tconnected").count(), 4, "{links}");

    nodes[1].kill();
    nodes[2].kill();
    exporter.reports(&[
        "corosync_quorate 0",
        r#"corosync_quorum_votes{type="total_votes"} 1"#,
        r#"pacemaker_nodes{node="n2",status="unclean",type="member"} 1"#,
    ]);
    assert_eq!(tool(&nodes[0], "corosync-quorumtool -s").1, 2);
    assert_eq!(
        tool(&nodes[0], "corosync-cfgtool -sb")
            .0
            .matches("= n11")
            .count(),
        2
    );
    assert_eq!(tool(&nodes[0], "crmadmin -S n2").1, 124);
}

#[test]
fn stonith_admin_fences_and_reports_it() {
    if !is_installed(&["/usr/sbin/fence_dummy"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = three(root.path());
    let power = root.path().join("power");
    fs::write(&power, "on").unwrap();
    let power_is = || fs::read_to_string(&power).unwrap();
    // In maintenance the cluster fences nothing by itself.
    apply(
        &nodes[0],
        &format!(
            "primitive f stonith:fence_dummy params status_file=\"{}\" pcmk_host_list=\"n1 n2 n3\"\n\
             property maintenance-mode=true\n",
            power.display()
        ),
    );
    nodes[2].kill();
    let n1 = &nodes[0];
    n1.until("n3 lost", |s| {
        // The time is set once the cluster has recorded the loss.
        state_of(s, "n3").starts_with("UNCLEAN") && s["nodes"][2]["since_ms"] != 0
    });
    assert_eq!(tool(n1, "stonith_admin -Q f").1, 0);

    assert_eq!(
        tool(n1, "stonith_admin --confirm n3").1,
        1,
        "its power is on"
    );
    fs::write(&power, "off").unwrap();
    assert_eq!(tool(n1, "stonith_admin --confirm n3").1, 0);
    n1.until("n3 fenced", |s| state_of(s, "n3") == "OFFLINE");
    assert_eq!(
        tool(n1, "stonith_admin --confirm n3").1,
        0,
        "nothing changed"
    );

    for (command, power, event) in [
        ("--unfence n3", "on", "unfencing of n3 successful"),
        (
            "--tolerance 5s --tag drbd --fence n3",
            "off",
            "turning off of n3 successful",
        ),
        ("--reboot n3", "on", "reboot of n3 successful"),
    ] {
        assert_eq!(
            tool(n1, &format!("stonith_admin {command}")),
            (String::new(), 0)
        );
        n1.until(event, |_| {
            power_is() == power
                && tool(n1, "stonith_admin -VH n3")
                    .0
                    .contains(&format!("{event}: delegate=n"))
        });
    }
    assert!(n1.good(&["history"]).contains("drbd:"));
    let (xml, _) = tool(n1, "crm_mon --output-as=xml");
    assert!(
        xml.contains(r#"<fence_event action="off" target="n3" client="operator""#),
        "{xml}"
    );
}
