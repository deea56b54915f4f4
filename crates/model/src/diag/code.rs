//! The rules that findings name, each with its explanation.

use super::Severity;

macro_rules! codes {
    ($($variant:ident, $name:literal, $severity:ident, $explanation:literal;)*) => {
        /// Which rule made a finding.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Code {
            $(#[doc = $explanation] $variant,)*
        }

        impl Code {
            /// Every rule.
            pub const ALL: &'static [Code] = &[$(Code::$variant,)*];

            /// The name that users see and give to `check --explain`.
            pub fn as_str(self) -> &'static str {
                match self { $(Code::$variant => $name,)* }
            }

            /// What the rule is about.
            pub fn explanation(self) -> &'static str {
                match self { $(Code::$variant => $explanation,)* }
            }

            /// How much a finding of the rule weighs unless the finder says otherwise.
            pub fn severity(self) -> Severity {
                match self { $(Code::$variant => Severity::$severity,)* }
            }
        }
    };
}

impl Code {
    /// The rule of that name.
    pub fn from_name(name: &str) -> Option<Code> {
        Code::ALL.iter().copied().find(|code| code.as_str() == name)
    }
}

codes! {
    // The language.
    Syntax, "syntax", Error, "The statement is not valid crm syntax. The caret marks the first word that could not be parsed.";
    UnknownStatement, "unknown-statement", Error, "The statement does not start with a known keyword such as `node`, `primitive`, `group` or `location`. A configuration file contains only statements, not shell commands.";
    UnknownSection, "unknown-section", Error, "The word looks like a misspelled section name (`params`, `meta`, `op`, `utilization`, `operations`). It would be read as a parameter without a value. Correct the spelling.";
    DuplicateId, "duplicate-id", Error, "Two objects have the same name, so references to it would be ambiguous. Rename or remove one. A parameter or option that is set twice is a warning: the last value is used.";
    BadId, "bad-id", Error, "Names of resources and constraints must be valid XML IDs. They start with a letter or `_` and contain only letters, digits, `-`, `_` and `.`.";
    BadScore, "bad-score", Error, "A score must be an integer, `inf` or `-inf`, followed by a colon.";
    BadRole, "bad-role", Error, "The role is unknown. Valid roles are Started, Stopped, Promoted (Master) and Unpromoted (Slave).";
    BadRule, "bad-rule", Error, "The rule is malformed. A rule compares node attributes, dates or versions. Join the expressions of one rule with either `and` or `or`, not both.";
    BadSet, "bad-set", Error, "The resource set is malformed. Use `( )` for an unordered set, and `[ ]` if one active member is enough. Brackets must be closed and cannot be nested.";
    UnclosedQuote, "unclosed-quote", Error, "A quoted value has no closing quotation mark before the end of the statement.";
    Continuation, "continuation", Warning, "A line-continuation backslash is followed by whitespace. The backslash should be the last character on its line. Remove the whitespace.";
    LostContinuation, "lost-continuation", Error, "A statement continues on the next line only if the line ends with a backslash. Either the backslash or the line break is missing.";
    PastedPrefix, "pasted-prefix", Error, "Lines start with a shell prompt, a line number or the `>` of a quoted email. `quorate check --fix` removes these prefixes.";
    TypographicQuote, "typographic-quote", Error, "Only ASCII quotation marks quote a value. Typographic ones would be passed to the agent as part of the value. `quorate check --fix` replaces them.";
    CrmScript, "crm-script", Error, "The file is a script of crm or shell commands. A configuration file contains only statements. Run the script, or remove its commands.";
    DuplicateIdXml, "duplicate-id-xml", Error, "Two elements of a CIB have the same ID, or two nodes have the same name. References to them would be ambiguous. Rename or remove one.";
    TooLarge, "too-large", Error, "The input exceeds a parser limit on size, statements, words or nesting depth. These limits prevent input from exhausting memory or the stack.";
    BadXml, "bad-xml", Error, "The XML is not well-formed, or is not part of a cluster configuration.";
    UpgradedForm, "upgraded-form", Note, "The XML uses syntax from an older schema. Quorate converts it to the current syntax with the same meaning. No action is required.";
    NotKept, "not-kept", Warning, "An XML element or attribute is not part of any schema that Quorate supports. It is discarded and has no effect.";
    DeprecatedWord, "deprecated-word", Note, "The keyword is deprecated. Use the newer form that the message shows. Old keywords are still accepted, but ACL rules inside `user` are an error.";
    // References.
    UndefinedMember, "undefined-member", Error, "A group, clone or bundle lists a resource that is not defined. crmsh drops such a member with a message and loads the rest, so the group runs without it. Define the resource or remove it from the list. `quorate check --fix` can remove it.";
    UndefinedReference, "undefined-reference", Error, "A constraint, tag, fencing level or ACL rule refers to an object that is not defined, so it would have no effect. Correct the name, define the object, or remove the reference.";
    UndefinedTemplate, "undefined-template", Error, "The primitive refers to a template that is not defined. Correct the name, or define it with `rsc_template`.";
    UndefinedIdRef, "undefined-id-ref", Error, "An `$id-ref` or `@reference` refers to an attribute set, rule, operation list or name-value pair that does not exist.";
    MemberTwice, "member-twice", Error, "A resource can belong to only one group or clone, and can be listed there only once.";
    WrongMember, "wrong-member", Error, "The resource cannot be a member here. A group contains primitives. A clone contains one primitive or one group. A bundle contains one primitive.";
    ConstraintOnMember, "constraint-on-member", Warning, "The constraint refers to a member of a group or clone. It applies only to that member, which can move or split the whole group. Usually the constraint should refer to the group or clone.";
    // Nodes.
    UnknownNode, "unknown-node", Error, "The name does not match any configured node, so the constraint would never apply. For example, a fence device could then run on the node that it fences. Correct the name, or add a `node` statement.";
    NodeCase, "node-case", Warning, "The name differs from the `node` statement only in letter case. Quorate ignores case in node names, but other tools and scripts do not. Use the same spelling everywhere.";
    NoMember, "no-member", Warning, "No member of the running cluster has this name. No resource will run on this node, and its constraints and fence devices apply to none of the actual members. Correct the name, or join the node.";
    NoConnection, "no-connection", Error, "Remote nodes (`ocf:pacemaker:remote`), guest nodes (`remote-node`) and resources inside bundles require Pacemaker Remote, which Quorate does not support. They are excluded from all decisions. To run resources on a machine that does not vote, join it with `quorate join TOKEN --no-vote`.";
    // Values.
    Placeholder, "placeholder", Error, "The value is a placeholder from documentation. Replace it with the value for your site. Other upper-case words with an underscore may be real names, so they cause only a warning.";
    MaskedValue, "masked-value", Error, "The value was masked (`****`, `XX...`) or removed, probably when the configuration was published. Replace it with the real value.";
    PasswordInClear, "password-in-clear", Warning, "Anyone who can read the configuration, a backup or a support bundle can read the password. Store it in a file that only root can read. Many agents have a `*_file` or `*_script` parameter for this.";
    UnknownOption, "unknown-option", Warning, "The cluster option is unknown. It would be stored but ignored. Option names are case-sensitive.";
    UnknownMeta, "unknown-meta", Warning, "The meta attribute is unknown. It would be stored but ignored.";
    MetaUnderParams, "meta-under-params", Warning, "A clone or group has a meta attribute such as `clone-max` under `params`, where it has no effect. `quorate check --fix` moves it under `meta`.";
    UnknownOpAttribute, "unknown-op-attribute", Warning, "The operation attribute is unknown. It is passed to the agent as a parameter of the operation.";
    NoEffect, "no-effect", Warning, "The option is accepted and stored, but has no effect in Quorate, or no effect where it is set. The message shows what to use instead. docs/reference/options.md lists every option and its effect.";
    BadValue, "bad-value", Error, "The value is not valid for this option. The message shows the expected type or the allowed values.";
    ValueCase, "value-case", Warning, "The cluster recognizes this value only in lower case. Values in a file are converted when the file is read; values in a command are not.";
    StraySpace, "stray-space", Note, "The value starts or ends with whitespace, which is passed to the agent unchanged. Remove it unless the agent requires it.";
    RenamedOption, "renamed-option", Note, "The option has a newer name. Both names are accepted and have the same meaning.";
    OverriddenOption, "overridden-option", Warning, "The option is set more than once, or under both of its names, with different values. The newer name takes precedence, then the set `cib-bootstrap-options`, then the set with the highest score, then the last set. Keep only one value.";
    RuledSetting, "ruled-setting", Error, "Only the scheduler evaluates rules. Fencing and the behavior of an isolated node must not depend on the scheduler or on node clocks, so they use only settings without a rule. Set the option without a rule.";
    // Protection.
    BadPattern, "bad-pattern", Error, "The pattern of a constraint or fencing level is not a valid extended regular expression. Such a constraint applies to no resource. With such a fencing level, a node is fenced only if it has levels under its own name or an earlier target. Otherwise its resources stay blocked after it fails.";
    FencingUndecided, "fencing-undecided", Warning, "`stonith-enabled` is not set. Fencing is enabled by default, but a reader cannot tell whether that is intended. Set it explicitly. Without fencing, an unreachable node may continue to write to shared data.";
    FencingOff, "fencing-off", Warning, "Fencing is disabled. After a network failure, a resource may be active on two nodes (split brain), which corrupts shared data. In addition, two servers without a third voter cannot survive a node failure, because the remaining node has no quorum. Configure a fence device and set `stonith-enabled=true`.";
    NoFenceDevice, "no-fence-device", Error, "Fencing is enabled, but no fence device is configured or all are stopped. When a node fails, its resources stay blocked. Add or start a fence device.";
    UnfitDevice, "unfit-device", Error, "Quorate fences a node by powering it off and then verifying the power state. The agent cannot do that with these parameters. If it could report a running node as off, this is an error and the device is never used.";
    SbdUnsupported, "sbd-unsupported", Error, "Quorate supports SBD through fence_sbd only, and never uses the external/sbd plugin. Use fence_sbd with the same disks, and enable quorate-sbd.service on every server.";
    PairWithoutPowerFencing, "pair-without-power-fencing", Error, "In a two-node cluster, the surviving node gains quorum only after a fence device confirms that the other node is powered off. Fabric devices and agents without a power status cannot confirm that. Add a power device, SBD on a shared disk, or a witness, or set `pcmk_trust_success=true` on the device.";
    TrustedDevice, "trusted-device", Warning, "With `pcmk_trust_success=true`, Quorate does not verify that a fenced node is off. If the agent reports success too early or for the wrong machine, a resource can run on two nodes. Test the device with `quorate fence check --reset`.";
    DeprecatedFenceAction, "deprecated-fence-action", Note, "The cluster selects the action of a fence agent. `action=off` is treated as `pcmk_reboot_action=off`. Other values are ignored.";
    FenceTargetIgnored, "fence-target-ignored", Warning, "The agent controls only the machine at its address, but the device is used for several nodes. Fencing another node would power off the wrong machine. Define one device per node.";
    HeuristicAlone, "heuristic-alone", Warning, "A heuristic agent tests a condition but does not fence. It has an effect only in a fencing level that also contains a real fence device.";
    NeedsCorosync, "needs-corosync", Error, "DLM gets its membership from Corosync, which does not run alongside Quorate. As a result, controld, lvmlockd with DLM, clvmd, GFS2 and OCFS2 cannot start.";
    MissingSecret, "missing-secret", Error, "The value `lrm://` is read from `/var/lib/pacemaker/lrm/secrets/RESOURCE/PARAMETER` on the node that runs the agent. That file does not exist. Create it on every node.";
    NodeWithoutFencing, "node-without-fencing", Warning, "No fence device can fence this node. When the node fails, its resources stay blocked. Add a device, or add the node to the `pcmk_host_list` of an existing one.";
    FenceDeviceAtHome, "fence-device-at-home", Warning, "The fence device may run on the node that it fences. Fencing still works, because another node calls the device. However, the monitor then tests the connection from the wrong node. Add a location constraint.";
    FenceCycle, "fence-cycle", Warning, "With `method=cycle`, power-off and power-on are one command. The BMC may report success before the power is off, so two nodes may write to the same disk. Use `method=onoff`.";
    IpmiInClear, "ipmi-in-clear", Note, "IPMI 1.5 (`lan`) protects neither the password nor the command. Use IPMI 2.0 (`lanplus`), which current BMCs support.";
    LeaseOnly, "lease-only", Note, "Every resource fails over on a lease, and there is no fence device. Nothing resets a hung host, and a resource that fails to stop waits for an operator.";
    LeaseUnused, "lease-unused", Warning, "The resource has `requires=lease`, but waits for fencing. A lease needs three voters and a literal address, and does not cover promotion, notifications or live migration.";
    SingleFencePath, "single-fence-path", Note, "The node has only one fence device. If a BMC loses power together with its server, fencing cannot be confirmed and recovery is blocked. Add a second method, such as a switched PDU or a watchdog.";
    QuorumUndecided, "quorum-undecided", Warning, "With two voters, neither has a majority on its own. Enable fencing (`stonith-enabled=true`) so that the survivor can fence the other node and continue, or add a third voter: a witness, or garbd for Galera.";
    QuorumIgnored, "quorum-ignored", Warning, "`no-quorum-policy=ignore` keeps resources running on every side of a network partition. This is safe only while fencing works. A two-node Quorate cluster does not need it, because the survivor gains quorum through confirmed fencing.";
    // Operations.
    NoMonitor, "no-monitor", Warning, "The resource has no recurring monitor, so its failures are not detected. Add an `op monitor` with an interval.";
    MonitorInterval, "monitor-interval", Warning, "A recurring operation requires an interval greater than zero.";
    DuplicateOperation, "duplicate-operation", Error, "Recurring operations are identified by name and interval, so these two cannot be distinguished. Give one of them a different interval.";
    DelayIgnored, "delay-ignored", Warning, "`start-delay` delays only the first run of a recurring operation. Other operations ignore it.";
    ShortTimeout, "short-timeout", Warning, "The timeout is shorter than the agent recommends. A slow start or monitor is then treated as a failure. A slow stop causes the node to be fenced, or blocks the resource if fencing is disabled. Increase the timeout.";
    StopFencesNode, "stop-fences-node", Note, "If a stop fails or times out, the node is fenced. Set `on-fail=block` on the stop operation to wait for an operator instead.";
    LongStop, "long-stop", Note, "The stop and start timeouts allow a planned move to take a long time. The message shows the worst case. Measure the real durations with `quorate drill` and adjust the timeouts.";
    // Agents.
    MissingAgent, "missing-agent", Error, "The agent is not installed on a host, or its metadata cannot be read. Install it on every node, or correct the name.";
    UnknownParameter, "unknown-parameter", Error, "The agent's metadata does not list this parameter, so the agent would ignore it. Check the spelling.";
    MissingParameter, "missing-parameter", Error, "The agent's metadata marks this parameter as required, but it is not set.";
    BadParameter, "bad-parameter", Warning, "The value is not valid for this agent parameter, or the parameter must be unique and another resource has the same value.";
    UnsupportedOperation, "unsupported-operation", Warning, "The agent's metadata does not list this operation, so it would fail as unimplemented.";
    ObsoleteAgent, "obsolete-agent", Warning, "The agent is obsolete or meant only for testing. The message shows its replacement.";
    // Structure.
    NoStickiness, "no-stickiness", Note, "Without `resource-stickiness`, a resource may move back as soon as a repaired node rejoins. That causes a second, unnecessary outage. Set a default in `rsc_defaults`.";
    CloneBeyondNodes, "clone-beyond-nodes", Warning, "The clone's instance count does not match the available nodes or the Galera server list, or more instances are to be promoted than exist. Adjust `clone-max` or `promoted-max`.";
    PromotedRole, "promoted-role", Warning, "The `target-role` of a promotable clone is set to a promoted role. Under Pacemaker, this breaks some agents, such as galera. Remove it or use `Started`, so that the agent's scores decide which instances are promoted.";
    NotNotified, "not-notified", Warning, "The agent relies on notifications that other instances were started, promoted or stopped. Without `notify=true` it receives none: brokers do not form a cluster, and replicas keep following the old primary.";
    TooFewPromoted, "too-few-promoted", Warning, "The galera agent starts the database only on promoted instances. By default only one instance is promoted, so the other servers never start. Set `promoted-max` to the number of servers.";
    ShouldBeClone, "should-be-clone", Warning, "The agent is designed to run on every node, or to be promoted. It does not work correctly as a single resource. Add a clone.";
    NotInterleaved, "not-interleaved", Note, "Two clones are ordered without `interleave=true`. Every instance of the second clone waits for every instance of the first. Restarting one instance of the first restarts the second on all nodes.";
    OrderCircle, "order-circle", Warning, "The order constraints form a cycle, so no resource can go first. Resources in the cycle cannot start, and those that already run cannot be stopped. Remove one constraint, or make it optional.";
    Contradiction, "contradiction", Warning, "The constraints conflict: resources are required to run both together and apart. One of the resources can never run. Remove one of the constraints.";
    OrderWithoutColocation, "order-without-colocation", Note, "An order constraint controls sequence, not placement. Without a colocation constraint or a group, the two resources may run on different nodes.";
    OrderWithoutAction, "order-without-action", Warning, "Only promotable clones can be promoted and demoted. The action of the second resource defaults to that of the first. So `order o drbd:promote fs` refers to a promotion of the file system, which never happens, and the constraint is ignored. Write `fs:start`.";
    ColocationAgainstOrder, "colocation-against-order", Note, "In a colocation constraint, the first resource follows the second. Here the second resource also starts later, so it may select a node where the resource that it depends on cannot run. Swap the two names.";
    ColocationWithoutOrder, "colocation-without-order", Note, "A colocation constraint controls placement, not sequence. Without an order constraint, both resources start at the same time.";
    NowhereAllowed, "nowhere-allowed", Warning, "The resource cannot run on any node. Either it is banned from every node, or the cluster is opt-in (`symmetric-cluster=false`) and no location constraint enables it.";
    MoveLeftBehind, "move-left-behind", Warning, "A manual move or ban leaves a location constraint that stays until it is removed. It can prevent a later failover. Remove it with `quorate clear RESOURCE`.";
    LeftUnmanaged, "left-unmanaged", Warning, "The configuration enables maintenance mode or sets `is-managed=false`. The cluster does not recover the affected resources when they fail, and does not stop or move them to satisfy a mandatory order or colocation.";
    FailureIgnored, "failure-ignored", Warning, "With `on-fail=ignore`, a failed operation is treated as successful. A failed service is not recovered, and after a failed stop the resource may be active on two nodes.";
    ThresholdOutOfReach, "threshold-out-of-reach", Warning, "`failure-timeout` is so short that failures expire before the count reaches `migration-threshold`. The resource restarts on the same node indefinitely and never moves. Increase the timeout or lower the threshold.";
    AddressWithoutLink, "address-without-link", Note, "The IPaddr2 monitor checks the address, not the network link. If the link goes down, the address stays on the unreachable node. Add an ethmonitor or ping clone and a location rule.";
    EmptyDatabase, "empty-database", Warning, "The agent creates an empty database if it finds none, even if the disk is only unmounted or was replaced. Remove `enable_creation` after the initial setup.";
    Fragment, "fragment", Note, "The configuration defines no nodes, so it is checked as a fragment. Fencing, quorum and placement are not checked.";
    EmptyGroup, "empty-group", Error, "A group must have at least one member.";
    PairWithoutValue, "pair-without-value", Note, "The parameter has a name but no value. Set a value, or remove it.";
    AddressInsideService, "address-inside-service", Note, "A service binds to a virtual IP address but starts before that address, so the bind fails. List the address before the service in the group.";
    // Files of services.
    HaproxyAddress, "haproxy-address", Error, "HAProxy does not start if a server has no address. A proxy without a `bind` address receives no clients, unless a frontend uses it as a backend.";
    HaproxyTrack, "haproxy-track", Error, "HAProxy does not start if a server tracks one that does not exist or has no health check, or if it has both `check` and `track`.";
    AllServersBackup, "all-servers-backup", Warning, "Every server of a proxy is marked `backup`. HAProxy then uses the first one that is up, and fails back as soon as an earlier one returns. Remove `backup` from the preferred server.";
    ServerUnchecked, "server-unchecked", Warning, "The server has no health check, so HAProxy sends clients to it even when it is down. Add `check`.";
    DatabaseCheck, "database-check", Warning, "The health check cannot tell whether a database is able to serve queries. An open port is not sufficient, and the database port does not accept HTTP. Use `option httpchk` with a service such as clustercheck on its own port.";
    SessionsOutliveServer, "sessions-outlive-server", Warning, "Without `on-marked-down shutdown-sessions`, clients of a failed server keep waiting until their connections time out.";
    ConnectionLimits, "connection-limits", Warning, "The proxy allows at least as many connections as the database accepts, which leaves none for monitors and administrators. Set `maxconn` below `max_connections`.";
    StickTableLost, "stick-table-lost", Note, "A stick table without `peers` is empty after a reload. New clients may then be sent to a different server than existing ones.";
    OptionFile, "option-file", Error, "The database cannot parse its option file and does not start. Options must follow a group header such as `[mysqld]`, and each option must be on one line.";
    OptionGroup, "option-group", Error, "A group header in an option file is malformed. If the closing bracket is missing, MariaDB does not start. If the name starts with whitespace, MariaDB ignores the group.";
    SettingTwice, "setting-twice", Warning, "An option file sets the same variable twice. The last value is used.";
    DurabilityOff, "durability-off", Warning, "The database acknowledges transactions before they are on disk, so a power failure can lose committed data. Set `innodb_flush_log_at_trx_commit = 1`.";
    GaleraSetting, "galera-setting", Error, "The setting prevents a Galera server from starting or from replicating correctly.";
    GaleraBootstrapLeft, "galera-bootstrap-left", Error, "With an empty `gcomm://` address, the server bootstraps a new cluster every time it starts. List all servers, and let the agent perform the bootstrap.";
    GaleraMembers, "galera-members", Warning, "The Galera membership settings do not match the cluster: the server list, the host map or the cluster name differs.";
    FlowControl, "flow-control", Note, "With these flow control settings, the slowest server pauses all writers earlier or for longer than with the defaults.";
    SuspectTimeout, "suspect-timeout", Note, "After a server fails, writes are blocked for at least `evs.suspect_timeout` (5 s by default). The value must be the same on all members, including the arbitrator.";
    MirroredQueues, "mirrored-queues", Warning, "Classic mirrored queues were removed in RabbitMQ 4.0. Use quorum queues, which require three brokers.";
    PartitionsIgnored, "partitions-ignored", Warning, "RabbitMQ keeps running on both sides of a network partition, so the queues diverge. Use `pause_minority` with three brokers.";
    MemcachedList, "memcached-list", Warning, "With several Memcached servers, each token is stored on only one of them, and is unavailable when that host is down. Point each client at the cache on its own host.";
    MemcachedMoves, "memcached-moves", Warning, "Clients reach Memcached through a remote or virtual address. When the address moves, the cached data is lost. Point each client at the cache on its own host.";
    MemcachedNotLocal, "memcached-not-local", Warning, "Memcached does not listen on localhost, so clients that use the cache on their own host cannot connect.";
    MemcachedOpen, "memcached-open", Warning, "Memcached has no authentication. Anyone who can connect to it can read tokens. Restrict its listen addresses and disable UDP.";
    SingleBroker, "single-broker", Warning, "The service knows only one message broker, so it stops working when that host fails. List every broker in `transport_url`. A load balancer at the virtual address is accepted if the cluster's configuration is checked too.";
    WrongVhost, "wrong-vhost", Warning, "The service uses a different RabbitMQ vhost than the cluster sets up. The broker refuses the connection, or the queues are not replicated.";
    DatabaseNotAtAddress, "database-not-at-address", Warning, "The service connects to one database host instead of the cluster's virtual address, so it does not follow a failover.";
    TwoBrokers, "two-brokers", Warning, "A cluster of two message brokers loses its majority when one fails, and quorum queues require a majority. Add a third broker.";
    BrokersEmptied, "brokers-emptied", Warning, "After all hosts fail at once, the RabbitMQ agent resets brokers that are waiting for each other, which deletes their messages.";
    PromotionWanders, "promotion-wanders", Warning, "The RabbitMQ agent gives equally healthy brokers promotion scores that differ by up to 1000. With a lower stickiness, a healthy broker can be demoted. Set `resource-stickiness=1000`.";
    AgentElsewhere, "agent-elsewhere", Note, "The distribution installs the agent under a different provider. Quorate accepts both names.";
    // The host.
    OtherManager, "other-manager", Error, "Pacemaker or Corosync is running or enabled on the host. Two cluster managers would start, stop and fence the same machines. Put Pacemaker in maintenance mode, then disable both services.";
    StartedByInit, "started-by-init", Error, "The cluster manages this service, but the init system also starts it. After a reboot it can be active on two nodes and corrupt shared data. Disable the unit on every node.";
    VolumeGroupAtBoot, "volume-group-at-boot", Warning, "The cluster manages this volume group, but LVM also activates it at boot. After a reboot it is active on two nodes. Turn its autoactivation off.";
    MountedAtBoot, "mounted-at-boot", Warning, "The cluster manages this file system, but /etc/fstab also mounts it. After a reboot it can be mounted on two nodes and be corrupted. Remove the line, or add noauto.";
    SinglePathsExposed, "single-paths-exposed", Warning, "LVM's filter accepts the single paths of a multipath device. LVM can then activate a volume group on one path, which does not fail over. Reject the paths in global_filter.";
    UidDiffers, "uid-differs", Error, "File ownership on a shared disk is stored as numeric IDs. The account must exist with the same UID and GID on every node.";
    AppArmor, "apparmor-data-directory", Error, "The AppArmor profile of the database server does not allow access to the data directory, so the start fails with \"permission denied\". Add the directory to the profile on every node.";
    MissingProgram, "missing-program", Error, "An agent requires a program that is not installed on the host.";
    MissingFile, "missing-file", Warning, "A path in the configuration does not exist on the host.";
}
