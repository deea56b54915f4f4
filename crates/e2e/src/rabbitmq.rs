//! RabbitMQ on three controllers: the files, the configuration and the commands of the documents.

use std::io::Write;
use std::process::Stdio;

use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, IoContext, LabError};
use serde_json::{Value, json};

const CONFIGURATION: &str = include_str!("../../../examples/rabbitmq/rabbitmq.crm");
const ENVIRONMENT: &str = include_str!("../../../examples/rabbitmq/rabbitmq-env.conf");
const CONTROL: &str = include_str!("../../../examples/rabbitmq/ocf-rabbitmqctl");
const EVENT: &str = include_str!("../../../examples/rabbitmq/cluster-event");
const PORT_MAPPER: &str = include_str!("../../../examples/rabbitmq/epmd-ports.conf");
const PROMOTION: &str = include_str!("../../../examples/rabbitmq/ocf-promote");

/// The hosts, each with a broker: two brokers cannot lose one.
pub const CONTROLLERS: [&str; 3] = ["controller01", "controller02", "controller03"];

/// What all brokers share.
const COOKIE: &str = "QUORATELABCOOKIE";
/// What the example has in its place.
const EXAMPLE_COOKIE: &str = "REPLACE_THIS_COOKIE";
/// Password of the user `openstack`.
pub const PASSWORD: &str = "lab-openstack";
/// The name that the brokers' cluster is given.
const CLUSTER: &str = "rabbit@TRAIN";
/// Where the agent writes down what it is told of the other brokers (`debug=true`).
pub const TOLD: &str = "/tmp/rmq-ocf.log";
/// What the names of the demo's queues begin with.
pub const QUEUE: &str = "demo";

/// What the policy of the queues says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Policy {
    /// As the document sets it: two copies of each queue.
    Document,
    /// As in the examples, with the one thing that the document lacks: a new copy is filled by itself. Without that the
    /// loss of a second host, minutes after that of the first, takes the messages along.
    Example,
}

impl Policy {
    /// Its definition, without blanks.
    fn definition(self) -> &'static str {
        match self {
            Self::Document => r#"{"ha-mode":"exactly","ha-params":2}"#,
            Self::Example => r#"{"ha-mode":"exactly","ha-params":2,"ha-sync-mode":"automatic"}"#,
        }
    }
}

/// Which of the two agents runs the brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Agent {
    /// `rabbitmq-server-ha`: one broker is promoted, the others join it.
    ServerHa,
    /// `rabbitmq-cluster`: a clone, each broker joins whoever is there.
    Cluster,
}

/// What to set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Setup {
    /// Who runs the brokers.
    pub agent: Agent,
    /// How the queues are mirrored.
    pub policy: Policy,
    /// Whether a broker that is alone stops (`pause_minority`); the document leaves that open.
    pub pauses_minority: bool,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            agent: Agent::ServerHa,
            policy: Policy::Example,
            pauses_minority: false,
        }
    }
}

/// Writes each host's files: node name, port mapper, the agent's `rabbitmqctl`, the script of the promotion, the script
/// for events.
pub fn prepare(hosts: &[Host], setup: Setup) -> Result<(), LabError> {
    let example = Policy::Example.definition();
    assert!(PROMOTION.contains(example), "the example sets the policy");
    let promotion = PROMOTION.replace(example, setup.policy.definition());
    for host in hosts {
        host.shell("mkdir -p /etc/systemd/system/epmd.socket.d /usr/local/sbin")?;
        host.write(
            "/etc/rabbitmq/rabbitmq-env.conf",
            &ENVIRONMENT.replace(CONTROLLERS[0], host.name()),
        )?;
        if setup.pauses_minority {
            let text = "cluster_partition_handling = pause_minority\n";
            host.write("/etc/rabbitmq/rabbitmq.conf", text)?;
        }
        host.write("/usr/local/sbin/ocf-rabbitmqctl", CONTROL)?;
        host.write("/etc/systemd/system/epmd.socket.d/ports.conf", PORT_MAPPER)?;
        host.write("/etc/rabbitmq/ocf-promote", &promotion)?;
        host.write("/usr/local/sbin/cluster-event", EVENT)?;
        // `rabbitmq-cluster` takes the cookie from where RabbitMQ has it; the other agent writes it itself.
        host.shell(&format!(
            "cd /var/lib/rabbitmq; printf %s {COOKIE} >.erlang.cookie; chown rabbitmq: .erlang.cookie; chmod 400 .erlang.cookie"
        ))?;
        host.shell(
            "chmod 755 /usr/local/sbin/*; systemctl daemon-reload; systemctl enable --now epmd.socket",
        )?;
    }
    Ok(())
}

/// The examples' configuration of the brokers with the lab's boards, or the same brokers under the other agent.
#[must_use]
pub fn configuration(hosts: &[Host], setup: Setup) -> String {
    if setup.agent == Agent::Cluster {
        let policy = setup.policy.definition();
        let nodes = hosts.iter().map(|host| format!("node {}\n", host.name()));
        let text = format!(
            r#"primitive rabbitmq ocf:heartbeat:rabbitmq-cluster \
        params set_policy='-p / ha-all ^(?!amq\.).* {policy}' \
        meta failure-timeout=30s migration-threshold=10 \
        op monitor interval=10s timeout=60s \
        op start interval=0 timeout=200s \
        op stop interval=0 timeout=200s \
        op notify interval=0 timeout=60s
clone cl-rabbitmq rabbitmq meta ordered=true interleave=true notify=true
"#
        );
        return nodes.collect::<String>() + &text + &fencing(hosts);
    }
    let (brokers, _) = CONFIGURATION
        .split_once("primitive memcached")
        .expect("the example names its caches after the brokers");
    let broker = "params default_vhost=openstack";
    assert!(brokers.contains(broker), "the example has its vhost first");
    brokers
        .replace(EXAMPLE_COOKIE, COOKIE)
        .replace(broker, &format!("{broker} debug=true"))
        + &fencing(hosts)
}

/// A fence device for each host.
#[must_use]
pub fn fencing(hosts: &[Host]) -> String {
    let mut text = String::new();
    for host in hosts {
        let (name, address) = (host.name(), host.bmc_address());
        text += &format!(
            r#"primitive ipmi-{name} stonith:fence_ipmilan \
        params pcmk_host_list="{name}" ip="{address}" username="{BMC_USER}" password="{BMC_PASSWORD}" lanplus="true" cipher="3" power_wait="0" \
        op start interval=0 timeout=60 \
        op stop interval=0 timeout=60 \
        op monitor interval=60 timeout=60
location loc-ipmi-{name} ipmi-{name} -inf: {name}
"#
        );
    }
    text + "property stonith-enabled=true\n"
}

/// The document's commands, once the brokers are one cluster. The password goes over standard input.
pub fn provision(host: &Host, policy: Policy) -> Result<(), LabError> {
    let ctl = |words: &[&str]| {
        let mut all = vec!["rabbitmqctl", "-q"];
        all.extend(words);
        host.run(all).map(drop)
    };
    ctl(&["set_cluster_name", CLUSTER])?;
    ctl(&["add_vhost", "openstack"])?;
    ctl(&[
        "set_policy",
        "--vhost",
        "openstack",
        "--priority",
        "0",
        "--apply-to",
        "queues",
        "ha-queues",
        "^(?!amq.).*",
        policy.definition(),
    ])?;
    let mut add = host.command(["rabbitmqctl", "-q", "add_user", "openstack"])?;
    let mut child = add
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .io("cannot run", "rabbitmqctl")?;
    if let Some(mut input) = child.stdin.take() {
        writeln!(input, "{PASSWORD}").io("cannot write to", "rabbitmqctl")?;
    }
    child.wait().io("cannot wait for", "rabbitmqctl")?;
    ctl(&["set_user_tags", "openstack", "management"])?;
    ctl(&[
        "set_permissions",
        "--vhost",
        "openstack",
        "openstack",
        ".*",
        ".*",
        ".*",
    ])
}

/// What of `provision` this host's broker does not have exactly as it was set, each with what it has in its place; empty
/// when all is there.
pub fn forgotten(host: &Host, policy: Policy) -> Vec<String> {
    let text = match host.run(["rabbitmqctl", "-q", "export_definitions", "-"]) {
        Ok(text) => text,
        Err(error) => return vec![format!("everything: {error}")],
    };
    match serde_json::from_str(&text) {
        Ok(definitions) => missing(&definitions, policy),
        Err(error) => vec![format!("everything: {error} in {text:?}")],
    }
}

/// What `provision` sets and the definitions of a broker lack.
fn missing(definitions: &Value, policy: Policy) -> Vec<String> {
    let definition: Value =
        serde_json::from_str(policy.definition()).expect("a policy's definition is JSON");
    let settings = [
        (
            "the cluster name",
            "global_parameters",
            json!({"name": "cluster_name", "value": CLUSTER}),
        ),
        ("the vhost", "vhosts", json!({"name": "openstack"})),
        (
            "the policy",
            "policies",
            json!({"vhost": "openstack", "name": "ha-queues", "pattern": "^(?!amq.).*", "apply-to": "queues",
                   "priority": 0, "definition": definition}),
        ),
        (
            "the user with its tag",
            "users",
            json!({"name": "openstack", "tags": ["management"]}),
        ),
        (
            "the permissions",
            "permissions",
            json!({"vhost": "openstack", "user": "openstack", "configure": ".*", "write": ".*", "read": ".*"}),
        ),
    ];
    let is_missing = |kind: &str, wanted: &Value| {
        let wanted = wanted.as_object().into_iter().flatten();
        let is_it = |one: &Value| wanted.clone().all(|(name, value)| one[name] == *value);
        !definitions[kind]
            .as_array()
            .is_some_and(|all| all.iter().any(is_it))
    };
    settings
        .into_iter()
        .filter(|(_, kind, wanted)| is_missing(kind, wanted))
        .map(|(what, kind, _)| format!("{what}; it has {}", definitions[kind]))
        .collect()
}

/// The brokers that run and are not partitioned, as this host's broker sees them, in order.
#[must_use]
pub fn brokers(host: &Host) -> Vec<String> {
    let look = "case rabbit_node_monitor:partitions() of [] -> rabbit_mnesia:cluster_nodes(running); _ -> [] end.";
    let text = host
        .run(["timeout", "20", "rabbitmqctl", "-q", "eval", look])
        .unwrap_or_default();
    let mut names: Vec<String> = text
        .split(|c: char| !(c.is_alphanumeric() || c == '@' || c == '-'))
        .filter_map(|word| word.strip_prefix("rabbit@"))
        .map(str::to_owned)
        .collect();
    names.sort();
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_counts_only_as_it_was_set() {
        // As RabbitMQ 3.10 exports it.
        let text = r#"{"global_parameters":[{"name":"cluster_name","value":"rabbit@TRAIN"}],
            "permissions":[{"configure":".*","read":".*","user":"guest","vhost":"/","write":".*"},
                           {"configure":".*","read":".*","user":"openstack","vhost":"openstack","write":".*"}],
            "policies":[{"apply-to":"queues","definition":{"ha-mode":"exactly","ha-params":2},"name":"ha-queues",
                         "pattern":"^(?!amq.).*","priority":0,"vhost":"openstack"}],
            "users":[{"name":"guest","tags":["administrator"]},{"name":"openstack","tags":["management"]}],
            "vhosts":[{"name":"/"},{"name":"openstack"}]}"#;
        let lacks = |from: &str, to: &str, policy| {
            assert!(text.contains(from), "{from}");
            missing(
                &serde_json::from_str(&text.replace(from, to)).unwrap(),
                policy,
            )
        };
        assert_eq!(lacks("", "", Policy::Document), Vec::<String>::new());
        for (from, to, what) in [
            ("rabbit@TRAIN", "rabbit@controller01", "the cluster name; "),
            (
                r#","vhost":"openstack","write":".*""#,
                r#","vhost":"openstack","write":"""#,
                "the permissions; ",
            ),
            (r#""ha-params":2"#, r#""ha-params":3"#, "the policy; "),
            (r#"["management"]"#, "[]", "the user with its tag; "),
            (
                r#"{"name":"/"},{"name":"openstack"}"#,
                r#"{"name":"/"}"#,
                "the vhost; ",
            ),
        ] {
            let found = lacks(from, to, Policy::Document);
            assert!(found.len() == 1 && found[0].starts_with(what), "{found:?}");
        }
        assert_eq!(
            lacks("", "", Policy::Example).len(),
            1,
            "it has another policy"
        );
    }
}
