//! The metrics, alert rules and dashboard, with Debian's Prometheus.

use std::fs;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::cluster::console::can_run;
use crate::cluster::console::{Process, cluster, curl, eventually, web};

const CONTRIB: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../contrib");

/// The dashboard's panels from this id on are about a site's services.
const FIRST_SITE_PANEL: u64 = 100;

fn queries(ids: impl std::ops::RangeBounds<u64>) -> Vec<String> {
    let dashboard: Value =
        serde_json::from_slice(&fs::read(format!("{CONTRIB}/grafana/quorate.json")).unwrap())
            .unwrap();
    let panels = dashboard["panels"].as_array().unwrap().iter();
    let panels = panels.filter(|it| ids.contains(&it["id"].as_u64().unwrap()));
    let query = |panel: &Value| {
        let text = panel["targets"][0]["expr"].as_str().unwrap();
        text.replace("$job", "quorate")
            .replace("$__rate_interval", "1m")
    };
    panels.map(query).collect()
}

pub fn site_queries() -> Vec<String> {
    queries(FIRST_SITE_PANEL..)
}

#[test]
fn the_alert_rules_pass_their_tests() {
    if can_run(&["/usr/bin/promtool"]) {
        let tests = format!("{CONTRIB}/prometheus/alerts.test.yml");
        assert!(
            Command::new("promtool")
                .args(["test", "rules", &tests])
                .status()
                .unwrap()
                .success()
        );
    }
}

#[test]
fn prometheus_scrapes_a_failover_and_every_panel_has_data() {
    if !can_run(&["/usr/bin/prometheus"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let mut nodes = cluster(root.path(), &["n1", "n2", "n3"]);
    let (_server, url) = web(&nodes[2], &[]);
    let job = json!({"job_name": "quorate", "static_configs": [{"targets": [url.trim_start_matches("http://").trim_end_matches('/')]}]});
    let settings = json!({
        "global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
        "rule_files": [format!("{CONTRIB}/prometheus/alerts.yml")],
        "scrape_configs": [job],
    });
    fs::write(root.path().join("prometheus.yml"), settings.to_string()).unwrap();
    let address = format!("{}:9090", nodes[2].addresses[0].rsplit_once(':').unwrap().0);
    let mut command = Command::new("prometheus");
    command.args([
        "--config.file=prometheus.yml",
        "--storage.tsdb.path=data",
        "--web.listen-address",
        &address,
    ]);
    let _prometheus = Process(
        command
            .current_dir(&root)
            .stderr(Stdio::null())
            .spawn()
            .unwrap(),
    );
    let has_data = |query: &str| {
        let ask = || {
            (
                query,
                curl(
                    &format!("http://{address}/api/v1/query"),
                    &["--data-urlencode", &format!("query={query}")],
                )
                .1,
            )
        };
        eventually(ask, |(_, text)| {
            serde_json::from_str::<Value>(text)
                .is_ok_and(|answer| !answer["data"]["result"][0].is_null())
        });
    };
    has_data(
        r#"ha_cluster_pacemaker_resources{resource="mysql",group="database",node="n1",status="active"} == 1"#,
    );
    has_data("count(quorate_link_round_trip_seconds_count > 0) == 4");
    has_data("quorate_certificate_expiry_timestamp_seconds > time()");
    has_data(r#"quorate_fence_device_healthy{device="power"} == 1"#);

    nodes[0].kill();
    has_data(
        r#"count(quorate_failover_phase_seconds{node="n1",phase=~"detected|fenced|started"}) == 3"#,
    );
    has_data(r#"quorate_operation_duration_seconds{resource="mysql",operation="start"} >= 2"#);
    has_data(r#"ALERTS{alertname="QuorateFailover",alertstate="firing"}"#);
    has_data("quorate_commit_seconds_sum > 0");
    for query in queries(..FIRST_SITE_PANEL) {
        has_data(&query);
    }
    // This cluster has no data for them, but they must be valid.
    for query in site_queries() {
        has_data(&format!("({query}) or vector(1)"));
    }
    let mut check = Command::new("promtool");
    fs::write(root.path().join("metrics"), nodes[2].good(&["metrics"])).unwrap();
    let output = check
        .args(["check", "metrics"])
        .stdin(fs::File::open(root.path().join("metrics")).unwrap())
        .output()
        .unwrap();
    // The exporter's names cannot be changed.
    let findings = String::from_utf8_lossy(&output.stderr);
    assert!(
        findings.lines().all(|line| line.starts_with("ha_cluster_")),
        "{findings}"
    );
    nodes[2].kill();
    has_data("quorate_up == 0");
}
