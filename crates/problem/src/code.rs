//! Every problem's code. A released code keeps its name and meaning. `docs/reference/problems.md` is generated from this table.

/// The part of the product that finds a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Area {
    /// Quorum, fencing and the placement of resources.
    Cluster,
    /// The local daemon, which waits.
    Daemon,
    /// The probes of services and hosts.
    Probes,
    /// The probes of RabbitMQ.
    Broker,
    /// The Galera agent.
    Galera,
    /// Backups, renewals, imports and the second site.
    Upkeep,
}

/// How a problem can relate to others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// It stops all decisions, so it can cause any symptom.
    StopsCluster,
    /// It takes a host out, so it can cause symptoms there, and in the resources that the host holds.
    StopsHost,
    /// A fault of one resource. It can cause symptoms in that resource, and in those that need it.
    Fault,
    /// It often follows from another problem. Without one, it counts as a fault.
    Symptom,
    /// It has its own cause, and causes no other problem.
    Separate,
}

macro_rules! codes {
    ($($area:ident { $($variant:ident = $name:literal, $role:ident, $meaning:literal;)* })*) => {
        /// The stable name of a problem.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize)]
        pub enum Code {
            $($(#[doc = $meaning] #[serde(rename = $name)] $variant,)*)*
        }

        impl Code {
            /// Every code.
            pub const ALL: &[Self] = &[$($(Self::$variant,)*)*];

            /// The code as it appears in JSON and metrics.
            pub fn as_str(self) -> &'static str {
                match self { $($(Self::$variant => $name,)*)* }
            }

            /// What finds it.
            pub fn area(self) -> Area {
                match self { $($(Self::$variant => Area::$area,)*)* }
            }

            /// How it can relate to others.
            pub fn role(self) -> Role {
                match self { $($(Self::$variant => Role::$role,)*)* }
            }

            /// Its entry in the manual.
            pub fn meaning(self) -> &'static str {
                match self { $($(Self::$variant => $meaning,)*)* }
            }
        }
    };
}

impl Code {
    /// The code with this name, if this version has it.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|code| code.as_str() == name)
    }
}

codes! {
    Cluster {
        NoQuorum = "no-quorum", StopsCluster, "Too few voting nodes are reachable. No resource is started or moved";
        LogNotApplied = "log-not-applied", StopsCluster, "A node cannot apply a log entry of a later version. Resources keep running, and scheduling has stopped";
        FencingSlow = "fencing-slow", StopsHost, "A node that held resources was lost more than 10 s ago, and its fencing is not confirmed";
        FencingFailed = "fencing-failed", StopsHost, "A lost node could not be fenced, or kept running although its device reported it as off";
        WaitingForWatchdog = "waiting-for-watchdog", StopsHost, "No device can fence a lost node. The cluster continues when the node's watchdog must have reset it";
        LeaseEnded = "lease-ended", StopsHost, "A node is lost and not fenced. Its lease has ended, so leased resources run without it";
        UnfencingFailed = "unfencing-failed", StopsHost, "A device did not give a node its access back, so resources that require unfencing cannot start there";
        NodeOutdated = "node-outdated", StopsHost, "A node runs from an old copy of its disk, as after the return to a snapshot. The others refuse it, because it has forgotten its votes";
        LeaseUnguarded = "lease-unguarded", Separate, "A node's kernel cannot enforce its lease, so its loss would wait for fencing";
        NoFenceDevice = "no-fence-device", Separate, "No device can fence a server. If it fails, its resources stay blocked";
        NoPowerReading = "no-power-reading", Separate, "No device can confirm that one of two nodes is off. If it fails, the other has no quorum";
        FenceDeviceFailed = "fence-device-failed", Symptom, "A fence device has failed on every node that may run it. Fencing still uses it";
        NoEligibleNode = "no-eligible-node", Symptom, "A resource should run, and no node may run it";
        PlanBlocked = "plan-blocked", Symptom, "A resource cannot be started, stopped or recovered";
        ActionBlocked = "action-blocked", Symptom, "The same as `plan-blocked`, as the leader reports it";
    }
    Daemon {
        WaitingForPeer = "waiting-for-peer", StopsCluster, "One of two nodes has started, and waits for the other";
        PeerLost = "peer-lost", StopsCluster, "One of two nodes is lost, and the other may not continue alone";
        PeerLostFencingSuspended = "peer-lost-fencing-suspended", StopsCluster, "One of two nodes is lost during maintenance, so it is not fenced automatically";
        FencingPeer = "fencing-peer", StopsCluster, "One of two nodes is fencing the other";
        FencingPeerFailed = "fencing-peer-failed", StopsCluster, "One of two nodes is lost, and the other could not fence it";
        RemovalUnconfirmed = "removal-unconfirmed", Separate, "A removed node has not confirmed that it stopped, so neither remaining voter can continue alone";
        DiskHung = "disk-hung", StopsHost, "A write of the daemon to its disk does not complete";
        OtherLineage = "other-lineage", StopsCluster, "One of two nodes was forced to continue alone, and both have made decisions since";
        RejectedRemoved = "rejected-removed", StopsCluster, "The cluster rejects this node, because it was removed";
        RejectedStaleDisk = "rejected-stale-disk", StopsCluster, "The cluster rejects this node, because its disk was restored from a backup or copied";
        RejectedFenced = "rejected-fenced", StopsCluster, "The other node has fenced this one, which still runs";
        RejectedOtherName = "rejected-other-name", StopsCluster, "This node's Raft ID belongs to a member with another name";
        Certificate = "certificate", Separate, "The daemon's certificate or its CA ends soon, or cannot be renewed";
        LinkRejected = "link-rejected", Separate, "A heartbeat link is rejected, for example because of a certificate";
        OldCa = "old-ca", Separate, "A node still uses the CA from before a rotation";
        Committing = "committing", Separate, "Scheduling is paused until the leader's log entries are committed";
        WaitingForInventory = "waiting-for-inventory", Separate, "Scheduling is paused until a node has reported its resources";
        NodeRejoining = "node-rejoining", Separate, "Scheduling is paused while a node rejoins";
        NodeRestarted = "node-restarted", Separate, "Scheduling is paused while a node rejoins after a restart";
        NodeJoining = "node-joining", Separate, "Scheduling is paused while a new node joins";
        NodeInOtherLineage = "node-in-other-lineage", Separate, "Scheduling is paused, because a node runs in another lineage";
        NodeUnseenSinceStart = "node-unseen-since-start", Separate, "Scheduling is paused, because a node has not responded since this one started alone";
        FormerMemberNotFenced = "former-member-not-fenced", StopsCluster, "Scheduling is paused until a node that `quorate recover` gave up is powered off";
        NodeUnseen = "node-unseen", Separate, "Scheduling is paused, because a node has not responded yet";
        WaitingForSelfStop = "waiting-for-self-stop", Separate, "Fencing is disabled, and scheduling is paused until a lost node has had time to stop its resources";
        FormerActionsRunning = "former-actions-running", Separate, "Scheduling is paused until the actions of a former leader have ended";
        NodeWaiting = "node-waiting", Separate, "The daemon waits for a reason that this version of the command has no code for";
    }
    Probes {
        ServiceNotServed = "service-not-served", Symptom, "No host gets an answer. A service that fails because the database does is not listed";
        ServicePartlyServed = "service-partly-served", Symptom, "Some hosts get no answer";
        EntranceNotServed = "entrance-not-served", Symptom, "A server's entrance is open, but the other hosts get no answer there";
        ServiceSlow =  "service-slow", Symptom, "The latest answer at the virtual address took more than 5 s";
        InstanceNotAnswering = "instance-not-answering", Symptom, "An instance is started, and fails its probe";
        ProbeRejected = "probe-rejected", Separate, "The probe's account is missing, as after a restore to a point before it existed";
        ReportMissing = "report-missing", Symptom, "A host is online, and its `quorate-watch` does not report";
        ServiceLinkDown = "service-link-down", StopsHost, "The interface that leads to the virtual address is down";
        ServiceNetworkBad = "service-network-bad", StopsHost, "The service network is bad between one host and the others, and good among those. The host is left out until it is good";
        ServicePathBad = "service-path-bad", Separate, "The service network is bad between two hosts, and neither can be blamed. Nothing moves";
        AddressUnreachable = "address-unreachable", Symptom, "Clients were not served while a host had the address or the writer, so another host is tried. If that helps, this is shown for a minute";
        ServiceOverloaded = "service-overloaded", Separate, "Clients have been queued for 5 s, because all workers or database connections are in use. HAProxy refuses a request after 20 s with status 503, and an SQL connection after 5 s";
        BackendDown = "backend-down", Symptom, "An instance answers on its own host, and has failed an HAProxy's check for 20 s";
        TrackerHearsNothing = "tracker-hears-nothing", Symptom, "The connection tracker gets nothing from the holder of the address, as behind a second firewall";
        FirewallOpen = "firewall-open", Separate, "The rules cannot be loaded, or their unit is disabled";
        UnitStopped = "unit-stopped", Separate, "A unit of the site that systemd runs without the cluster is stopped, such as the backups' store";
        SettingsInvalid = "settings-invalid", Separate, "`node.toml` is missing or invalid, so the next start of the daemon would fail. `quorate check /etc/quorate/node.toml` shows the mistake";
        FileChanged = "file-changed", Separate, "A file that `up` has written was edited or removed. `up` writes it again, and keeps a copy of the edit";
        ClockOffset = "clock-offset", Separate, "A host's clock differs from the median by more than 10 s";
        DiskNearlyFull = "disk-nearly-full", Separate, "A file system that a service writes to has less than 5 % and less than 10 GiB free, or less than 5 % and less than 100,000 of its inodes";
        WatchTaskFailed = "watch-task-failed", Symptom, "A periodic task fails";
    }
    Broker {
        RabbitmqAlarm = "rabbitmq-alarm", Fault, "A broker has a memory or disk alarm, so all brokers block their publishers";
        BrokerTakenOut = "broker-taken-out", Fault, "A broker is stopped after an alarm, so that the others accept messages";
        BrokerSplit = "broker-split", Fault, "A broker answers, but has not rejoined the others after a partition. New queues and bindings exist on one side only";
        QueueReplicasStopped = "queue-replicas-stopped", Symptom, "A broker answers, but does not replicate some of its queues, for example after its disk was full";
        QueuesWithoutLeader = "queues-without-leader", Fault, "Some quorum queues accept no messages, although the brokers answer";
        DataMissing = "data-missing", Fault, "A broker's data directory was emptied, or is not mounted. That broker is not started, because it could form a cluster of its own. `quorate up` removes it from the others, and adds it again with a copy of each queue. If you move the directory, keep the link `quorate-member` in it. Brokers with mirrored queues are not checked";
    }
    Galera {
        GaleraNoWriter = "galera-no-writer", Symptom, "No server is the writer, so clients cannot work";
        GaleraMayBeAhead = "galera-may-be-ahead", Symptom, "No server bootstraps, because a missing one may have later transactions";
        GaleraNoData = "galera-no-data", Fault, "No server bootstraps, because none of those that wait has usable data";
        GaleraSeveralHistories = "galera-several-histories", Fault, "No server bootstraps, because they report different state UUIDs";
        GaleraInMaintenance = "galera-in-maintenance", Fault, "No server bootstraps while another is stopped on a node in maintenance";
        GaleraServerMissing = "galera-server-missing", Symptom, "A server is offline, stopped, in standby or in a state transfer";
        GaleraArbitratorMissing = "galera-arbitrator-missing", Symptom, "The arbitrator is offline, stopped, or outside the primary component";
        GaleraUnsupervised = "galera-unsupervised", Fault, "A member was started by hand. The agent never evicts a server that it has not started";
        GaleraRestarting = "galera-restarting", Symptom, "A member fails again and again. The agent pauses 4 s before the third attempt, and doubles that up to 60 s";
        GaleraRefusing = "galera-refusing", Fault, "A server refuses writes: `read_only`, `tx_read_only`, `wsrep_reject_queries` or `wsrep_desync`. The agent moves the writer at once";
        GaleraDiskFull = "galera-disk-full", Fault, "The data disk is full, or has no free inodes. The agent moves the writer at once, and restarts a server that then fails";
        GaleraDiskFailing = "galera-disk-failing", Fault, "The data disk returns errors. The agent moves the writer at once, and restarts a server that then fails";
        GaleraDiskLow = "galera-disk-low", Separate, "The data disk has less than 10 % and less than 20 GiB free. Free space now: a server that cannot apply a transaction needs a full transfer";
        GaleraDiskHung = "galera-disk-hung", Fault, "The data disk hangs. After `commit_timeout`, the agent kills the server if the others have a majority without it, and otherwise moves the writer";
        GaleraFilesLost = "galera-files-lost", Fault, "The data directory is emptied, or the socket is deleted. The agent moves the writer, and restarts the server. The last server keeps running";
        GaleraDataDamaged = "galera-data-damaged", Fault, "A server has reported corrupt data, or the scan has found a page with a wrong checksum. The agent replaces that copy if another one is sound";
        GaleraGlobalLock = "galera-global-lock", Fault, "A global read lock or backup lock pauses a server. The agent moves the writer after `commit_timeout`";
        GaleraStalled = "galera-stalled", Fault, "Writes wait while nothing commits. The agent moves the writer after `commit_timeout`. If two schema changes have deadlocked, it kills the server after about 3 s, and restarts it";
        GaleraNotAnswering = "galera-not-answering", Fault, "A server does not answer queries. The agent moves the writer after `commit_timeout`";
        GaleraRouteDown = "galera-route-down", Symptom, "An HAProxy's check of the writer fails. If it is the writer's own HAProxy, the agent moves the writer after `commit_timeout`";
        GaleraFlowControl = "galera-flow-control", Fault, "A server holds the others in flow control. After `flow_control_timeout` without a commit, the agent closes the sessions that hold locks on it. If that has not helped 5 s later, it shuts the server down and lets it rejoin. Without `flow_control=lag`, a server that is applying a large transaction gets eight times as long";
        GaleraBehind = "galera-behind", Fault, "A server is more than 10 s behind. It becomes the writer only if no other server can";
        GaleraSchemaChange = "galera-schema-change", Fault, "A schema change holds all writes. If a backup has paused the writer and waits for a statement such as `CREATE TABLE … SELECT`, the agent closes the backup's session after about 3 s, and that backup fails";
        GaleraConnectionsFull = "galera-connections-full", Fault, "`max_connections` is used up";
        GaleraSecondWritable = "galera-second-writable", Separate, "Another server than the writer is writable. The agent makes it read-only";
        GaleraCannotEvict = "galera-cannot-evict", Separate, "A server refuses to evict members, so a failover waits for Galera's own timeout. The plugin `wsrep_provider` causes that, and the agent turns it off unless you turn it on";
        GaleraQueryRefused = "galera-query-refused", Fault, "A server refuses the agent's account or one of its queries";
        GaleraInvalidTimeout = "galera-invalid-timeout", Separate, "A timeout of the resource is not a time, so its default applies";
        GaleraAccountsDiffer = "galera-accounts-differ", Separate, "Servers have different accounts, as after a dump with `--all-databases` or a direct write to the `mysql` database";
        GaleraSchemasDiffer = "galera-schemas-differ", Separate, "Servers have different definitions, as after a rolling schema change that has not reached every server";
        GaleraTablesUnreadable = "galera-tables-unreadable", Separate, "A table's files are damaged or missing on one server";
        GaleraNotReplicated = "galera-not-replicated", Separate, "A table uses MyISAM, Aria or MEMORY, so only one server has its rows";
        GaleraDefinersMissing = "galera-definers-missing", Separate, "The account as which a view, trigger, routine or event runs does not exist";
        GaleraEventsIdle = "galera-events-idle", Separate, "A scheduled event does not run, because the writer was lost before it recorded whether the event is enabled";
        GaleraProcedureUnfinished = "galera-procedure-unfinished", Separate, "A repair or a restore is running, or was interrupted. Its constraints keep servers or backups stopped until it has ended";
        GaleraProblem = "galera-problem", Fault, "A server with a later version reports a problem that this version has no code for";
    }
    Upkeep {
        BackupArchiveBehind = "backup-archive-behind", Symptom, "New transactions are not archived, for example because the destination is full or unreachable. The archive catches up by itself while the server still has the logs";
        BackupMissing = "backup-missing", Symptom, "There is no base backup yet, or the archive had a gap. The cluster takes one";
        BackupDamaged = "backup-damaged", Separate, "A file is missing, or a description is unreadable. The cluster takes a new base backup if the present cannot be restored";
        BackupLost = "backup-lost", Separate, "Points within the retention cannot be restored: their files are gone, they were never archived, or they failed a test. The cluster remembers this until the files return, the points expire, or you run `quorate database acknowledge`";
        BackupDestination = "backup-destination", Symptom, "The destination cannot be read, or belongs to another cluster";
        BackupFailed = "backup-failed", Symptom, "The last base backup failed or was interrupted, or the site's files were not saved completely. The latter counts only once the jobs have run for two minutes, since the broker may still be starting";
        BackupTestFailed = "backup-test-failed", Symptom, "The last restore test failed. If the backups are at fault, the cluster takes one new base backup and tests again. A test that a restart or a failover interrupts is repeated, and does not count as failed";
        BackupOverdue = "backup-overdue", Symptom, "The last base backup is more than two periods old";
        BackupTestOverdue = "backup-test-overdue", Symptom, "The last successful restore test is more than two periods old";
        BackupHousekeepingFailed = "backup-housekeeping-failed", Symptom, "The housekeeping or the retention failed";
        RenewalFailed = "renewal-failed", Separate, "A host could not renew a service's certificate or the token keys";
        RenewalOverdue = "renewal-overdue", Separate, "A certificate or key should have been replaced, and ends soon";
        ImportStopped = "import-stopped", Symptom, "An import of databases does not advance";
        OtherSiteUnreachable = "other-site-unreachable", Separate, "The second site's writer does not answer. A standby falls behind meanwhile, and catches up by itself";
        NoPrimarySite = "no-primary-site", Separate, "Neither site is known to take writes: a switch has not finished, or both are standbys";
        StandbyMissing = "standby-missing", Separate, "The standby has no complete copy yet, or the other site has a different database";
        StandbyStopped = "standby-stopped", Separate, "The standby cannot receive or apply the primary's transactions, or a site cannot change its role";
        StandbyBehind = "standby-behind", Separate, "The standby is more than a minute behind, beyond its delay";
        StandbyDiffers = "standby-differs", Separate, "The last comparison has found that the two sites' rows, definitions or accounts differ";
        StandbyUnproven = "standby-unproven", Separate, "The last comparison of the two sites is more than two periods old";
        TransactionsSaved = "transactions-saved", Separate, "A former primary had transactions that the promoted site lacks. They are in a file, and in neither site's database";
    }
}
