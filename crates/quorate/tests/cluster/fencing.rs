//! Which fence actions reach which target. The agents are scripts that log their calls; Quorate knows them only by their metadata.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::time::{Duration, Instant};

use quorate_core::api::reason::ExitReason;
use serde_json::Value;

use crate::cluster::daemons::{LIMIT, Node, join_by, start_after, state_of, where_is};

const SECRETS: &str = "overlay/var/lib/pacemaker/lrm/secrets";
const SERVICE: &str = "primitive db ocf:test:logged\nlocation home db 100: n3\n";
const MAP: &str = "pcmk_host_map=\"n1:1;n2:2;n3:3\"";

struct Site {
    nodes: Vec<Node>,
    root: tempfile::TempDir,
}

impl Site {
    /// Daemons that see the test's agents in the usual directories.
    fn new(count: usize) -> Option<Self> {
        let mut site = Self {
            nodes: Vec::new(),
            root: tempfile::tempdir().unwrap(),
        };
        let agent = include_str!("fencing/agent.sh");
        for (path, text) in [
            ("sbin/fence_test_fabric", agent),
            ("sbin/fence_test_power", agent),
            ("sbin/fence_test_probe", agent),
            (
                "lib/stonith/plugins/external/logged",
                include_str!("fencing/plugin.sh"),
            ),
            (
                "lib/ocf/resource.d/test/logged",
                include_str!("fencing/service.sh"),
            ),
        ] {
            let path = format!("overlay/usr/{path}");
            site.write(&path, text);
            let executable = fs::Permissions::from_mode(0o755);
            fs::set_permissions(site.root.path().join(path), executable).unwrap();
        }
        site.write(&format!("{SECRETS}/db/key"), "open sesame\n");
        site.write(&format!("{SECRETS}/pdu/password"), "tiger\n");
        for at in 0..count {
            let mut node = Node::new(site.root.path(), &format!("n{}", at + 1));
            match site.nodes.first() {
                Some(first) => join_by(first, &node),
                None => node.init(),
            }
            start(&mut node).then_some(())?;
            site.nodes.push(node);
            site.nodes[0].sees_online(at + 1);
        }
        site.wait_for_votes();
        Some(site)
    }

    fn wait_for_votes(&self) {
        self.nodes[0].until("every node voting", |status| {
            let mut nodes = status["nodes"].as_array().unwrap().iter();
            nodes.all(|node| node["is_learner"] == false && node["state"] == "online")
        });
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// `--force`: the command itself does not see the test's agents.
    fn apply(&self, text: &str) {
        self.write(
            "site.crm",
            &format!("{text}\nproperty stonith-enabled=true\n"),
        );
        let file = self.root.path().join("site.crm");
        let file = file.to_str().unwrap();
        self.nodes[0].good(&["apply", file, "--yes", "--force", "--no-wait"]);
    }

    fn wait_until_on(&self, resource: &str, wanted: impl Fn(&str) -> bool) {
        self.nodes[0].until(resource, |s| {
            where_is(s, resource).is_some_and(|at| wanted(&at))
        });
    }

    fn calls(&self) -> Vec<String> {
        let text = fs::read_to_string(self.root.path().join("calls")).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    fn wait_for_call(&self, call: &str) {
        let begun = Instant::now();
        while !self.calls().iter().any(|it| it == call) {
            let log = self.nodes[0].log();
            assert!(
                begun.elapsed() < LIMIT,
                "no `{call}` in {:?}\n{log}",
                self.calls()
            );
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    fn take_calls(&self) -> Vec<String> {
        let calls = self.calls();
        self.write("calls", "");
        calls
    }

    /// Ends the daemon of n3 and waits until the node is fenced and the service has moved.
    fn lose_n3(&mut self) {
        self.nodes[2].kill();
        self.wait_until_on("db", |node| node != "n3");
    }

    fn reboot_n3(&mut self) {
        fs::remove_dir_all(self.nodes[2].root.join("run")).unwrap();
        start(&mut self.nodes[2]);
        self.wait_until_on("db", |node| node == "n3");
        self.wait_for_votes();
    }
}

fn start(node: &mut Node) -> bool {
    let script = "for d in /usr/sbin /usr/lib /var/lib; do \
                  mount -t overlay -o \"lowerdir=$PWD/../overlay$d:$d\" overlay $d; done";
    start_after(node, script)
}

fn without_starts(mut calls: Vec<String>) -> Vec<String> {
    calls.retain(|call| !call.starts_with("start "));
    calls
}

fn is_unfenceable(status: &Value, node: &str) -> bool {
    let mut blocked = status["blocked"].as_array().into_iter().flatten();
    blocked.any(|it| it["what"] == format!("node {node}") && it["code"] == "no-fence-device")
}

#[test]
fn a_fabric_device_cuts_a_node_off_until_its_next_boot() {
    let Some(mut site) = Site::new(3) else { return };
    site.apply(&format!(
        "{SERVICE}primitive san stonith:fence_test_fabric params {MAP}\nlocation near san 100: n1"
    ));
    site.wait_until_on("db", |node| node == "n3");
    site.wait_for_call("fabric on 1");
    // Learning that the device is a fabric device has not restarted the service.
    let calls = site.take_calls();
    assert_eq!(calls.iter().filter(|it| it.starts_with("start")).count(), 1);

    site.lose_n3();
    // The same boot returns: the node had only lost its daemon.
    start(&mut site.nodes[2]);
    site.nodes[2].until("a leader or its own fencing", |_| true);
    let refused = site.nodes[0].bad(&["fence", "n3", "--on"]);
    assert!(
        refused.contains(&ExitReason::NoPowerControl.to_string()),
        "{refused}"
    );
    let status = site.nodes[0].sees_online(2);
    assert_ne!(state_of(&status, "n3"), "online");
    let mut calls = without_starts(site.take_calls());
    calls.retain(|call| call.ends_with(" 3"));
    assert_eq!(calls, ["fabric off 3"]);

    site.nodes[2].kill();
    site.reboot_n3();
    assert_eq!(site.take_calls(), ["fabric on 3", "start n3"]);
}

#[test]
fn a_server_without_a_device_is_reported_when_it_joins() {
    let Some(site) = Site::new(1) else { return };
    site.apply("primitive pdu stonith:fence_test_power params pcmk_host_list=n1");
    site.nodes[0].until("the device running", |s| where_is(s, "pdu").is_some());
    let newcomer = Node::new(site.root.path(), "n2");
    let token = site.nodes[0].good(&["token", "create"]);
    let joined = newcomer.join(token.trim());
    let warning = String::from_utf8_lossy(&joined.stderr);
    assert!(joined.status.success(), "{warning}");
    assert!(
        warning.contains("warning: node n2: it cannot be fenced"),
        "{warning}"
    );
    site.nodes[0].until("n2 without a device", |s| is_unfenceable(s, "n2"));
}

#[test]
fn a_ticket_is_granted_listed_and_revoked() {
    let Some(site) = Site::new(1) else { return };
    site.apply(
        "primitive db ocf:test:logged\nrsc_ticket needs site-a: db\n\
         primitive pdu stonith:fence_test_power",
    );
    let node = &site.nodes[0];
    site.wait_until_on("pdu", |_| true);
    let list = || node.good(&["ticket", "list"]);
    assert_eq!(list(), "site-a  revoked  db (loss-policy=stop)\n");
    assert!(
        node.bad(&["ticket", "grant", "sitea"])
            .contains("did you mean `site-a`")
    );
    assert!(!node.root.join("run/db.state").exists());

    node.good(&["ticket", "grant", "site-a"]);
    site.wait_until_on("db", |_| true);
    assert_eq!(list(), "site-a  granted  db (loss-policy=stop)\n");
    assert_eq!(
        node.error_code(&["ticket", "revoke", "site-a"]),
        "not-confirmed"
    );
    node.good(&["ticket", "revoke", "site-a", "--yes"]);
    node.until("db stopped", |_| !node.root.join("run/db.state").exists());
}

mod slow {
    use super::*;

    #[test]
    fn a_heuristic_guards_a_power_device_that_has_a_secret_and_a_network_port() {
        let Some(mut site) = Site::new(3) else { return };
        let configuration = |more: &str| {
            format!(
                "primitive db ocf:test:logged params key=\"lrm://\"\nlocation home db 100: n3\n\
             primitive ping stonith:fence_test_probe\n\
             primitive pdu stonith:fence_test_power params {MAP} port=161 password=\"lrm://\" {more}\n\
             fencing_topology n1: pdu n2: pdu n3: ping,pdu"
            )
        };
        site.apply(&configuration(""));
        site.wait_until_on("db", |node| node == "n3");
        site.wait_until_on("ping", |_| true);
        site.wait_until_on("pdu", |_| true);
        assert_eq!(site.take_calls(), ["start n3 key=open sesame"]);

        site.write("fail-probe", "");
        site.nodes[0].bad(&["fence", "n3", "--yes"]);
        assert_eq!(site.take_calls(), ["probe off", "probe off"]);

        fs::remove_file(site.root.path().join("fail-probe")).unwrap();
        site.lose_n3();
        site.wait_for_call("power on 3 password=tiger");
        let mut calls = without_starts(site.take_calls());
        calls.dedup();
        let off = "power off 3 password=tiger";
        assert_eq!(calls, ["probe off", off, "power on 3 password=tiger"]);

        // With the deprecated `action=off` the node stays off.
        site.apply(&configuration("action=off"));
        site.reboot_n3();
        site.lose_n3();
        site.reboot_n3();
        assert_eq!(without_starts(site.take_calls()), ["probe off", off]);
        for node in &site.nodes {
            assert!(!node.log().contains("tiger") && !node.log().contains("sesame"));
        }
    }

    #[test]
    fn a_plugin_is_run_only_for_the_nodes_that_it_lists() {
        let Some(mut site) = Site::new(3) else { return };
        let mut text = SERVICE.to_owned();
        for (machine, node) in [("a", "n1"), ("b", "other"), ("c", "n3")] {
            site.write(&format!("machine-{machine}"), node);
            text += &format!(
                "primitive {machine} stonith:external/logged params machine={machine} port=161\n"
            );
        }
        site.apply(&text);
        site.wait_until_on("db", |node| node == "n3");
        let status = site.nodes[0].until("n2 without a device", |s| is_unfenceable(s, "n2"));
        assert!(!is_unfenceable(&status, "n1") && !is_unfenceable(&status, "n3"));
        assert_eq!(site.nodes[0].quorate(&["status"]).status.code(), Some(6));

        // The device is rewired after it has listed its nodes.
        site.write("machine-c", "n2");
        let refused = site.nodes[0].bad(&["fence", "n3", "--yes"]);
        let unlisted = ExitReason::FenceUnlisted {
            device: String::new(),
            node: "n3".into(),
            listed: "n2".into(),
        };
        assert!(refused.contains(&unlisted.to_string()), "{refused}");
        site.write("machine-c", "n3");

        site.lose_n3();
        site.wait_for_call("plugin-c on n3");
        assert_eq!(
            without_starts(site.calls()),
            ["plugin-c off n3", "plugin-c on n3"]
        );
    }
}
