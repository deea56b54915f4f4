//! The options of the cluster as a whole.

use super::OptionKind::{Boolean, Choice, Integer, Percent, Score, Text, Time, TimeOrMinusOne};
use super::{KnownOption, OptionKind, applied, ignored, record};

const FENCING_ACTIONS: OptionKind = Choice(&["reboot", "off", "poweroff"]);
const REACTIONS: OptionKind = Choice(&["stop", "panic"]);

const WATCHDOG: &str =
    "set `watchdog` and `watchdog_s` in node.toml on every server; the wait is derived from them";
const REACTION: &str = "remove it: a fenced node that is still running stops its resources and starts none until it is rebooted";
const JOIN: &str =
    "remove it: Quorate has no join phase; `dc-deadtime` limits the wait for nodes at startup";
const INPUTS: &str = "use `quorate history` for past decisions, and `cibadmin --query` to save an input for `quorate simulate`";
const DELAY: &str = "to let attribute changes settle, use `attrd_updater --delay` or the agent's `dampen` parameter";
const ALERT: &str = "use `alert NAME /path/to/program to RECIPIENT`";

/// Cluster options: Pacemaker's, including those it has dropped, and Quorate's own.
#[rustfmt::skip]
pub const CLUSTER: &[KnownOption] = &[
    // Membership and quorum.
    applied("detection-time", Time, "1s", "time without contact after which a node is considered lost"),
    applied("dc-deadtime", Time, "20s", "how long to wait for other nodes at startup"),
    applied("no-quorum-policy", Choice(&["stop", "freeze", "ignore", "demote", "fence", "suicide"]), "stop", "what a partition without quorum does")
        .only(&["stop", "freeze", "ignore", "demote"], "use `stop`, which is the actual behavior; the partition with quorum fences the other one"),
    applied("cluster-name", Text, "", "the value of `#cluster-name` in rules"),
    applied("service-addresses", Text, "", "`NODE=ADDRESS` pairs, separated by spaces: where each node's services listen, if not at its name; Galera's members and `health-url` use them"),
    ignored("node-pending-timeout", Time, "0", "use `detection-time` and `dc-deadtime`: a node is either online or lost, never pending"),
    ignored("cluster-delay", Time, "60s", "use `detection-time` for slow networks and `timeout` for slow operations"),
    ignored("election-timeout", Time, "2min", "use `detection-time`, from which the election timers are derived"),
    ignored("join-integration-timeout", Time, "3min", JOIN),
    ignored("join-finalization-timeout", Time, "30min", JOIN),
    ignored("crmd-integration-timeout", Text, "", JOIN),
    ignored("crmd-finalization-timeout", Text, "", JOIN),
    ignored("shutdown-escalation", Time, "20min", "set `drain_s` in node.toml"),
    ignored("expected-quorum-votes", Integer, "", "remove it: votes follow the membership (`quorate join`, `quorate remove`)"),

    // Fencing.
    applied("stonith-enabled", Boolean, "true", "fence failed nodes"),
    applied("fencing-enabled", Boolean, "true", "newer name of `stonith-enabled`"),
    applied("stonith-action", FENCING_ACTIONS, "reboot", "whether a fenced node is powered on again"),
    applied("fencing-action", FENCING_ACTIONS, "reboot", "newer name of `stonith-action`"),
    applied("stonith-timeout", Time, "60s", "timeout of one call to a fence device"),
    applied("fencing-timeout", Time, "60s", "newer name of `stonith-timeout`"),
    applied("stonith-max-attempts", Score, "10", "failed attempts after which fencing is retried only every `cluster-recheck-interval`"),
    applied("fencing-max-attempts", Score, "10", "newer name of `stonith-max-attempts`"),
    applied("fence-delay", Time, "1s", "in a two-node cluster, how long the node with the lower priority waits before it fences; 10s with SBD"),
    applied("priority-fencing-delay", Time, "0", "head start of the node with the more important resources"),
    applied("startup-fencing", Boolean, "true", "fence nodes that have never been seen"),
    applied("watchdog-fallback", Boolean, "false", "with three or more voters, rely on a node's watchdog once its fence devices have failed"),
    applied("have-watchdog", Boolean, "false", "start resources without a fence device; Quorate sets it when every server has a watchdog"),
    ignored("concurrent-fencing", Boolean, "true", super::STAGGER),
    ignored("stonith-watchdog-timeout", TimeOrMinusOne, "0", WATCHDOG),
    ignored("fencing-watchdog-timeout", TimeOrMinusOne, "0", WATCHDOG),
    ignored("fence-reaction", REACTIONS, "stop", REACTION),
    ignored("fencing-reaction", REACTIONS, "stop", REACTION),
    ignored("fence-remote-without-quorum", Text, "false", super::REMOTE),

    // Resources.
    applied("symmetric-cluster", Boolean, "true", "resources may run anywhere unless a constraint forbids it"),
    applied("maintenance-mode", Boolean, "false", "do not start, stop or monitor any resource"),
    applied("stop-all-resources", Boolean, "false", "stop every resource"),
    applied("start-failure-is-fatal", Boolean, "true", "a failed start bans the resource from the node"),
    applied("enable-startup-probes", Boolean, "true", "probe for running resources when a node joins"),
    applied("shutdown-lock", Boolean, "false", "the resources of a cleanly shut down node stay stopped until it rejoins"),
    applied("shutdown-lock-limit", Time, "0", "how long `shutdown-lock` applies; 0 is no limit"),
    applied("stop-orphan-resources", Boolean, "true", "a resource that is deleted while it runs is stopped"),
    applied("stop-removed-resources", Boolean, "true", "newer name of `stop-orphan-resources`"),
    applied("stop-orphan-actions", Boolean, "true", "a monitor that is deleted while it runs is cancelled"),
    applied("cancel-removed-actions", Boolean, "true", "newer name of `stop-orphan-actions`"),
    applied("remove-after-stop", Boolean, "false", "delete a resource's history on a node after it stops there"),
    applied("cluster-recheck-interval", Time, "15min", "how often `date_spec` rules are evaluated and failed fencing is retried"),
    ignored("default-resource-stickiness", Score, "0", "use `rsc_defaults resource-stickiness=...`"),
    ignored("default-migration-threshold", Text, "", "use `rsc_defaults migration-threshold=...`"),
    ignored("default-resource-failure-stickiness", Text, "", "use `rsc_defaults migration-threshold=...`"),
    ignored("is-managed-default", Boolean, "true", "use `rsc_defaults is-managed=...`"),
    ignored("default-action-timeout", Time, "20s", "use `op_defaults timeout=...`"),

    // Placement.
    applied("placement-strategy", Choice(&["default", "utilization", "minimal", "balanced"]), "default", "how utilization affects placement"),
    applied("node-health-strategy", Choice(&["none", "migrate-on-red", "only-green", "progressive", "custom"]), "none", "how `#health` attributes affect placement"),
    applied("node-health-base", Score, "0", "initial health score of a node (`progressive`)"),
    applied("node-health-green", Score, "0", "score of a green health attribute (`progressive`)"),
    applied("node-health-yellow", Score, "0", "score of a yellow health attribute (`progressive`)"),
    applied("node-health-red", Score, "-INFINITY", "score of a red health attribute (`progressive`)"),

    // Load.
    applied("batch-limit", Integer, "0", "actions that run at once in the cluster; 0 is no limit"),
    applied("node-action-limit", Integer, "0", "operations that run at once on a node; 0 is twice its cores"),
    applied("load-threshold", Percent, "80%", "system load above which a node runs fewer operations at once"),
    ignored("migration-limit", Integer, "-1", "use `node-action-limit` or `batch-limit`, or an order with `kind=Serialize`"),
    ignored("transition-delay", Time, "0s", DELAY),
    ignored("crmd-transition-delay", Text, "", DELAY),
    ignored("cluster-ipc-limit", Integer, "500", "remove it: Quorate is one daemon and has no such queue"),

    // Administration.
    ignored("enable-acl", Boolean, "false", "ACLs are not enforced; give each operator a role with `quorate client add NAME --role ROLE`"),
    ignored("pe-error-series-max", Integer, "-1", INPUTS),
    ignored("pe-warn-series-max", Integer, "5000", INPUTS),
    ignored("pe-input-series-max", Integer, "4000", INPUTS),
    ignored("notification-agent", Text, "", ALERT),
    ignored("notification-recipient", Text, "", ALERT),
    record("cluster-infrastructure", Text, "", "remove it: Quorate has its own membership layer"),
    record("dc-version", Text, "", "remove it; `quorate version` shows the versions"),
    record("last-lrm-refresh", Text, "", "remove it; `quorate reprobe` probes all resources again"),
];
