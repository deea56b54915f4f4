//! Meta attributes of resources and alerts, and attributes of operations.

use super::OptionKind::{Boolean, Choice, Integer, Score, Text, Time};
use super::Scope::{Clones, OneOperation};
use super::{KnownOption, OptionKind, REMOTE, applied, ignored, label, refused};

const ROLES: OptionKind = Choice(&[
    "Started",
    "Stopped",
    "Master",
    "Slave",
    "Promoted",
    "Unpromoted",
]);
const REQUIREMENTS: OptionKind = Choice(&["nothing", "quorum", "lease", "fencing", "unfencing"]);

const ISOLATION: &str = "run the container as a resource, for example with `ocf:heartbeat:podman`";

/// Meta attributes of resources of any kind.
#[rustfmt::skip]
pub const META: &[KnownOption] = &[
    applied("target-role", ROLES, "Started", "the state to keep the resource in"),
    applied("is-managed", Boolean, "true", "the cluster may start and stop the resource"),
    applied("maintenance", Boolean, "false", "do not start, stop or monitor the resource"),
    applied("resource-stickiness", Score, "0", "how much the resource prefers to stay where it runs"),
    applied("priority", Score, "0", "which resources take precedence when not all can run"),
    applied("critical", Boolean, "true", "a failure may move the resources that this one is colocated with"),
    applied("requires", REQUIREMENTS, "fencing", "what must be true before the resource starts"),
    applied("lease-address", Text, "", "with `requires=lease`, the IP address that a node may use only under its lease; IPaddr2, IPaddr and IPv6addr need none"),
    applied("lease-listeners", Text, "", "with `requires=lease`, TCP ports and loopback addresses at which a node takes clients only under its lease, separated by spaces"),
    applied("migration-threshold", Score, "INFINITY", "failures after which the resource leaves the node"),
    applied("health-url", Text, "", "URL at which a started resource answers once it is ready; `quorate reboot` waits for it, with the node's name for `{node}` and its service address for `{address}`"),
    applied("failure-timeout", Time, "0", "time after which failures expire"),
    applied("multiple-active", Choice(&["block", "stop_only", "stop_start", "stop_unexpected"]), "stop_start", "what to do when the resource is active on several nodes"),
    applied("allow-migrate", Boolean, "false", "move the resource by live migration"),
    applied("allow-unhealthy-nodes", Boolean, "false", "node health does not restrict the resource"),
    applied("container", Text, "", "a resource that this one runs inside and is recovered with"),
    applied("provides", Choice(&["unfencing"]), "", "the fence device must unfence a node before resources start there"),
    applied("ordered", Boolean, "false", "start the instances of a clone, or the members of a group (default: true), one after another"),
    applied("collocated", Boolean, "true", "keep the members of a group on one node"),
    applied("clone-max", Integer, "", "instances in the cluster; one for each node if not set").on(Clones),
    applied("clone-node-max", Integer, "1", "instances on one node").on(Clones),
    applied("clone-min", Integer, "0", "instances that must run before resources ordered after the clone start").on(Clones),
    applied("notify", Boolean, "false", "notify the instances when others start, stop or change role").on(Clones),
    applied("globally-unique", Boolean, "false", "the instances are distinct from each other").on(Clones),
    applied("interleave", Boolean, "false", "wait only for the other clone's instance on the same node").on(Clones),
    applied("promotable", Boolean, "false", "instances can be promoted").on(Clones),
    applied("promoted-max", Integer, "1", "promoted instances in the cluster").on(Clones),
    applied("promoted-node-max", Integer, "1", "promoted instances on one node").on(Clones),
    applied("master-max", Integer, "1", "older name of `promoted-max`").on(Clones),
    applied("master-node-max", Integer, "1", "older name of `promoted-node-max`").on(Clones),
    label("description"),
    refused("remote-node", Text, "", REMOTE),
    ignored("remote-addr", Text, "", REMOTE),
    ignored("remote-port", Integer, "3121", REMOTE),
    ignored("remote-connect-timeout", Time, "60s", REMOTE),
    ignored("remote-allow-migrate", Boolean, "true", REMOTE),
    ignored("container-attribute-target", Text, "", "remove it: resources run on cluster nodes only, and use those nodes' attributes"),
    ignored("resource-discovery-enabled", Boolean, "true", "use `resource-discovery=never` in a location constraint"),
    ignored("restart-type", Text, "", "use a mandatory order constraint"),
    ignored("resource-failure-stickiness", Text, "", "use `migration-threshold`"),
    ignored("isolation", Text, "", ISOLATION),
    ignored("isolation-host", Text, "", ISOLATION),
    ignored("isolation-instance", Text, "", ISOLATION),
    ignored("isolation-wrapper", Text, "", ISOLATION),
];

/// Attributes of operations.
#[rustfmt::skip]
pub const OPERATION: &[KnownOption] = &[
    applied("name", Text, "", "the agent's action").on(OneOperation),
    applied("interval", Time, "0", "how often the operation runs; 0 is once").on(OneOperation),
    applied("timeout", Time, "20s", "how long the operation may take"),
    applied("on-fail", Choice(&["ignore", "block", "stop", "restart", "standby", "fence", "restart-container", "demote"]), "restart", "what to do when the operation fails"),
    applied("enabled", Boolean, "true", "the recurring operation runs").on(OneOperation),
    applied("role", ROLES, "", "the role in which a monitor runs").on(OneOperation),
    applied("start-delay", Time, "0", "delay of a recurring operation's first run").on(OneOperation),
    applied("interval-origin", Text, "", "a date and time from which the intervals are counted").on(OneOperation),
    label("description"),
    ignored("record-pending", Boolean, "true", "remove it: `quorate status` always shows operations in progress"),
    ignored("requires", REQUIREMENTS, "", "use the resource's meta attribute `requires`"),
    ignored("can_fail", Text, "", "use `on-fail=ignore`"),
    ignored("role_after_failure", Text, "", "use `on-fail=demote` or `on-fail=stop`"),
];

/// Meta attributes of alerts and their recipients.
#[rustfmt::skip]
pub const ALERT: &[KnownOption] = &[
    ignored("timeout", Text, "", "an alert program may run for 30 s; let it start longer work in the background"),
    ignored("timestamp-format", Text, "", "format `CRM_alert_timestamp_epoch` in the alert program"),
    ignored("enabled", Text, "", "delete the alert to disable it"),
];
