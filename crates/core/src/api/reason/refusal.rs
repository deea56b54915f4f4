//! Why a request is refused.

use crate::api::admin::Response;
use crate::base::ids::NodeName;
use crate::base::level::Level;

reasons! {
    /// Why a request is refused.
    Refusal,
    /// The stable code of a [`Refusal`].
    RefusalCode;

    // Clients of the first release compare the text of these four: do not reword it. Their help may change.
    NoLeader = "no-leader", "no leader is known: this node has no quorum at the moment", "run `quorate status` to see why";
    ConfirmWithoutQuorum { node: NodeName } = "confirm-without-quorum", "no leader is known: this node has no quorum at the moment",
        "confirming a node as fenced does not restore quorum. Start {node}, or enough voters to form a majority. If they are permanently \
         lost, run `quorate recover --lost {node}` and name every other voter";
    QuorumSilent = "quorum-not-responding", "the quorum does not answer at the moment", "try again; `quorate status` shows the leader";
    NothingToClear { resource: String, advice: String } = "nothing-to-clear", "{resource} is neither moved nor banned", "{advice}";

    // The replicated log.
    LeaderChanged = "outcome-unknown-leader-changed", "the leader changed before the request was confirmed",
        "the change may have been applied; check `quorate status` and `quorate history` before you try again";
    TimedOut = "outcome-unknown-timeout", "the request was not confirmed in time",
        "the change may have been applied; check `quorate status` and `quorate history` before you try again";
    NotForwarded = "not-forwarded", "the request was not applied: there is no leader or no quorum", "try again; `quorate status` shows the leader";
    NotLeader = "not-leader", "the request was not applied: the leader changed", "try again; `quorate status` shows the leader";
    HandedOver = "leadership-transferred", "the node was the leader and had to transfer leadership first", "try again";
    Busy = "busy", "too many changes are pending", "try again in a moment";
    LogUnavailable = "log-unavailable", "the replicated log is not accepting entries at the moment", "try again; `quorate status` shows the leader";
    EntryTooLarge = "entry-too-large", "the change exceeds the maximum size of a log entry", "split it into smaller changes";
    Stale = "stale-request", "the cluster's state changed before the request was applied", "check `quorate status` and try again";
    LocalOnly = "local-only", "this request cannot be forwarded to another node", "run the command on the node itself";

    // Configuration and attributes.
    InvalidConfiguration { diagnostics: String } = "invalid-configuration", "{diagnostics}",
        "fix the errors (`quorate check --fix` suggests how), or use --force to load only the valid statements";
    UnreadableConfiguration { error: String } = "unreadable-configuration", "{error}", "apply a valid configuration with `quorate apply FILE`";
    CannotEdit { error: String } = "cannot-edit", "{error}", "make the change with `quorate edit`";
    OptionRepeated { option: &'static str } = "option-repeated", "the configuration sets {option} in more than one place",
        "make the change with `quorate edit`";
    TooLarge { what: &'static str, bytes: usize, most: usize } = "too-large", "the {what} is too large: {bytes} bytes", "the limit is {most} bytes";
    TooManyHistories { nodes: usize, wanted: usize, most: usize } = "too-many-histories",
        "the configuration needs {wanted} operation histories (one for each resource on each of {nodes} nodes)",
        "the limit is {most}. Replace identical resources with clones, split the cluster, or probe resources only where they can run: \
         `location NAME RESOURCE resource-discovery=exclusive 0: NODE`";
    WatchdogTooShort { node: NodeName, detection_ms: u64, needed_s: u64 } = "watchdog-too-short",
        "with a `detection-time` of {detection_ms} ms, the watchdog of {node} could reset it during a leader election",
        "set `watchdog_s` in node.toml to {needed_s} or more on every server that has no fence device, and run \
         `systemctl restart quorate` on one server at a time (this drains the node first). If {node} is offline and powered off, run \
         `quorate fence confirm {node}`";
    InstancesRenamed { resource: String } = "instances-renamed",
        "`{resource}` may be running, and this change would rename its instances: only instances of a `globally-unique` clone are numbered",
        "run `quorate stop {resource}` first, and start it again after the change";
    AttributeConfigured { name: String, node: NodeName } = "attribute-in-configuration", "{name} on {node} is set in the configuration",
        "change it with `quorate edit`";
    AttributesFull { node: NodeName, used: usize, most: usize } = "attributes-full",
        "the attributes of {node} already use {used} bytes, and the limit is {most}",
        "delete unused attributes with `quorate tool crm_attribute --node {node} --name NAME --delete`";
    TooManyTickets { most: usize } = "too-many-tickets", "the limit of {most} tickets has been reached", "reuse an existing ticket";
    TransientMaintenance { node: NodeName } = "transient-maintenance", "maintenance cannot be set with lifetime `reboot`",
        "run `quorate maintenance on {node}`, and end it with `quorate maintenance off {node}`";

    // Resources.
    UnknownResource { resource: String, advice: String } = "unknown-resource", "unknown resource `{resource}`", "{advice}";
    ParentStopped { resource: String, parent: String } = "parent-stopped", "{resource} is part of {parent}, which is stopped",
        "run `quorate start {parent}`";
    NotRunning { resource: String, place: String } = "not-running", "cannot restart {resource}: it is not running{place}",
        "run `quorate explain {resource}` to see why, or `quorate start {resource}` to start it";
    Unmanaged { resource: String, why: String } = "unmanaged", "cannot restart {resource}: {why}",
        "make the resource managed again, or restart the service manually";
    NoCurrentNode { resource: String } = "no-current-node", "{resource} is not running on any node",
        "name the node: `quorate move {resource} NODE` or `quorate ban {resource} NODE`";
    SeveralNodes { resource: String } = "several-current-nodes", "{resource} is running on several nodes",
        "name the node: `quorate move {resource} NODE` or `quorate ban {resource} NODE`";
    ConflictingMove { resource: String, other: String, constraint: String } = "conflicting-move",
        "{constraint}, which also applies to {resource}", "run `quorate clear {other}` first";
    MoveToWitness { resource: String, node: NodeName } = "move-to-witness", "cannot move {resource} to {node}: {node} is not a server",
        "choose a server; this node only votes, and runs a resource only if a location constraint names it";
    MoveToOffline { resource: String, node: NodeName } = "move-to-offline-node", "cannot move {resource} to {node}: {node} is offline",
        "start {node}, or choose another node";
    MoveForbidden { resource: String, node: NodeName, why: String, advice: String } = "move-forbidden",
        "cannot move {resource} to {node}: {why}", "{advice}";

    // Membership.
    UnknownNode { node: NodeName, members: String } = "unknown-node", "unknown node `{node}`", "the cluster's members are: {members}";
    NotMember { node: NodeName } = "not-a-member", "{node} is not a member of this cluster", "`quorate status` lists the members";
    TokenExpired = "token-expired", "the join token has expired", "run `quorate token create` on a member; each token admits one node";
    TokenUnknown = "token-unknown", "the join token is unknown or already used, or it was created by another version or for another CA",
        "run `quorate token create` on a member; each token admits one node";
    TokenLifetime { days: i64 } = "token-lifetime", "a join token cannot be valid for more than {days} days",
        "choose a shorter lifetime with `quorate token create --expires MINUTES`, or correct this host's clock";
    TooManyTokens = "too-many-tokens", "too many unused join tokens exist", "use an existing token, or try again after one has expired";
    NameTaken { node: NodeName } = "name-taken", "a node named {node} is already a member",
        "choose another name, or run `quorate remove {node}` and try again";
    NameDiffersInCase { member: NodeName } = "name-differs-in-case", "{member} is already a member, and node names are not case-sensitive",
        "choose another name for the new node";
    NameOfLeader { node: NodeName } = "name-of-leader", "a node named {node} is the leader of this cluster", "choose another name for the new node";
    JustAdmitted { node: NodeName } = "just-admitted", "a node named {node} was admitted a moment ago", "check `quorate status` and try again";
    CannotReplace { node: NodeName } = "cannot-replace", "the existing member named {node} cannot be removed", "check `quorate status` and try again";
    NotLearner { node: NodeName } = "not-a-learner", "{node} is not a learner", "check `quorate status` and try again";
    NotVoter { node: NodeName } = "not-a-voter", "{node} has no vote to give up", "check `quorate status` and try again";
    VoterRestarted { node: NodeName } = "voter-restarted", "{node} keeps its vote because it has restarted";
    VoteNeeded { node: NodeName } = "vote-needed", "without {node} there would be no quorum: another voter is not responding",
        "start the offline voters and try again";
    RemovalLosesQuorum { node: NodeName, offline: NodeName } = "removal-loses-quorum",
        "cannot remove {node}: {offline} is not responding, so there would be no quorum",
        "start {offline}, or remove it first with `quorate remove {offline}`";
    LastVoter { node: NodeName } = "last-voter", "cannot remove {node}: it is the only voter",
        "join another server first. To dissolve the cluster, run `systemctl disable --now quorate` and then `quorate leave --wipe` on {node}";
    NoSuccessor { node: NodeName } = "no-successor", "cannot remove {node}: no other voter is available to take over",
        "check `quorate status` and try again";
    HasResources { node: NodeName, resources: String } = "node-has-resources", "{node} may be running {resources}",
        "move its resources away with `quorate standby {node}`, then try again";
    OfflineWithResources { node: NodeName, resources: String } = "offline-node-has-resources", "{node} may be running {resources}",
        "fence it first with `quorate fence {node}`. If no device can fence it, verify that it is powered off and run \
         `quorate fence confirm {node}`";
    RemovalUnmanaged { node: NodeName, why: String } = "removal-while-unmanaged", "{why}, so resources may have been started on {node} manually",
        "end the maintenance or manage the resource again. Alternatively run `systemctl stop quorate` on {node}, which probes its \
         resources, and then `quorate remove {node}` on another server";
    RemovalDuringFencing { node: NodeName, target: NodeName } = "removal-during-fencing",
        "{target} is being fenced; {node} cannot be removed until that has finished", "try again in a moment; `quorate status` shows the fencing";
    NodeReplaced { node: NodeName } = "node-replaced", "another machine joined as {node} after the removal was requested",
        "check `quorate status`; to remove the new machine too, try again";

    // Fencing.
    NodeRebooted { node: NodeName } = "node-rebooted", "{node} rebooted after the request was made",
        "check `quorate status`; if the request still applies, try again";
    NodeResponds { node: NodeName } = "node-responds", "{node} is responding, so it is not powered off", "fence it with `quorate fence {node}`";
    NothingToConfirm { node: NodeName } = "nothing-to-confirm", "{node} is not waiting for a fencing confirmation", "`quorate status` shows its state";
    FenceLeader { node: NodeName } = "fence-leader", "{node} is the leader and cannot fence itself",
        "use `quorate fence` of this version, which transfers leadership first";
    NotFenceable { node: NodeName, why: String } = "no-fence-device", "{node} cannot be fenced: {why}",
        "add a stonith resource for it, or fix the existing one, with `quorate edit`";
    NoUsableDevice { doing: &'static str, node: NodeName, why: String } = "no-usable-fence-device", "{doing} {node} failed: {why}",
        "add a stonith resource that can fence {node}, or fix the existing one, with `quorate edit`. If {node} is powered off, run \
         `quorate fence confirm {node}`";
    FencingFailed { doing: &'static str, node: NodeName, why: String } = "fencing-failed", "{doing} {node} failed: {why}",
        "test the device with `quorate fence check {node}`";
    FencingRefuted { node: NodeName } = "fencing-refuted", "{node} responded after it was fenced",
        "its fence device reported a false power-off; fix the device, or add another one";
    PeerReturned { node: NodeName } = "peer-returned", "{node} is responding again and was not fenced", "to fence it anyway, run `quorate fence {node}`";
    PeerBeingFenced { node: NodeName } = "peer-being-fenced", "an attempt to fence {node} is already running",
        "wait for its result in `quorate status`, and try again if it fails";
    PeerNeeded { node: NodeName, why: String } = "peer-needed", "this node cannot continue without {node}: {why}",
        "start {node}; if it is permanently powered off, run `quorate recover --lost {node}`";

    // Recovery without quorum.
    HasQuorum = "has-quorum", "the cluster has a leader and quorum, so there is nothing to recover",
        "to remove a node that is permanently lost, run `quorate remove NODE`";
    RecoverOnWitness = "recover-on-witness", "cannot recover on this node: it is not a server, so it cannot run resources or admit nodes on its own",
        "recover on a server. If no server is left, or this node has the newer configuration, run `quorate backup FILE` here and \
         `quorate restore FILE` on a server (after `quorate init` if the server is new)";
    RecoverOnRemote = "recover-on-remote", "cannot recover on a remote member: it has no vote",
        "recover on a voter. If none is left, run `quorate init` on a new server and restore a backup there";
    RecoverRival { node: NodeName } = "recover-other-lineage",
        "{node} is responding from another lineage: it is not powered off and may be running the services",
        "to keep {node}, run `quorate leave --wipe` here and join {node}; to keep this node, power off {node} first";
    RecoverLostResponds { node: NodeName } = "recover-lost-node-responds", "{node} is responding, so it is not powered off", "power it off first";
    RecoverOtherResponds { node: NodeName } = "recover-other-node-responds", "{node} is responding, so it is not powered off",
        "start enough voters to form a majority. If that is impossible, power off {node} and name it with --lost too; afterwards run \
         `quorate leave --wipe` on it and join it again";
    RecoverUnconfirmed { nodes: String } = "recover-unconfirmed", "{nodes} may still be running: there is no quorum, and no power-off was confirmed",
        "start or reconnect a majority of the voters. If they are permanently lost, run `quorate recover --lost NODE` and name each of them";
    RecoverWrongNodes = "recover-wrong-nodes", "--lost must name every other member, and must not name this node", "`quorate status` lists the members";
    RecoverFailed = "recover-failed", "this node cannot continue alone", "run `journalctl -t quorate` to see why";

    // Remote operators.
    OperatorExpired { operator: String } = "operator-certificate-invalid", "the certificate of `{operator}` has expired, or its CA was replaced",
        "ask an administrator for a new certificate (`quorate client add` on a server)";
    OperatorRevoked { operator: String } = "operator-revoked", "access for `{operator}` was revoked", "contact a cluster administrator";
    TooManyRevoked { most: usize } = "too-many-revoked", "the limit of {most} revoked operators has been reached",
        "run `quorate certificate rotate` to replace the CA, which invalidates all old credentials; then remove each name with \
         `quorate client allow NAME`";
    NotRevoked { operator: String, revoked: String } = "not-revoked", "operator `{operator}` is not revoked", "revoked operators: {revoked}";

    // Protocol versions.
    VersionChanged = "version-changed", "the cluster's protocol version changed before the request was applied", "try again";
    VersionTooLow { lowest: Level } = "version-too-low", "the lowest protocol version is {lowest}", "`quorate version` shows the versions in use";
    VersionStep { current: Level } = "version-step", "the cluster uses protocol version {current}, and can change it by only one step at a time",
        "`quorate version` shows the versions in use";
    VersionHeld { current: Level } = "version-held", "an operator has held the cluster at protocol version {current}",
        "`quorate version` shows the versions in use";
    VersionUnsupported { wanted: Level } = "version-unsupported", "not every member supports protocol version {wanted}",
        "upgrade the members that `quorate version` shows as older";
    DowngradeOffline { node: NodeName } = "downgrade-node-offline", "cannot lower the protocol version: {node} is not responding",
        "start or remove {node}, then try again";
}

impl RefusalCode {
    /// Nothing was applied, and the cause usually ends within moments: a client may repeat the request on its own.
    #[must_use]
    pub fn is_transient(self) -> bool {
        matches!(
            self,
            Self::NoLeader
                | Self::ConfirmWithoutQuorum
                | Self::QuorumSilent
                | Self::HandedOver
                | Self::NotLeader
                | Self::LogUnavailable
                | Self::PeerBeingFenced
        )
    }

    /// The request may have been applied despite the refusal.
    #[must_use]
    pub fn is_uncertain(self) -> bool {
        matches!(self, Self::LeaderChanged | Self::TimedOut)
    }

    /// The code of a refusal that came without one, as far as clients depend on it. Nodes send no codes to each other at protocol
    /// version 1, and the first release sends none at all.
    fn of_first_release(reason: &str) -> Option<Self> {
        let fits = |code: &Self| super::table::fields(code.template(), reason).is_some();
        [Self::NoLeader, Self::QuorumSilent, Self::NothingToClear]
            .into_iter()
            .find(fits)
    }
}

impl Response {
    /// The code of a refusal, if it has one that this version knows.
    #[must_use]
    pub fn refusal(&self) -> Option<RefusalCode> {
        match self {
            Self::Refused {
                code: Some(code), ..
            } => RefusalCode::named(code),
            Self::Refused { reason, .. } => RefusalCode::of_first_release(reason),
            _ => None,
        }
    }

    /// The form in which it is sent to another node at this protocol version.
    #[must_use]
    pub fn at_level(mut self, level: Level) -> Self {
        if let Self::Refused { code, .. } = &mut self
            && level < Level::SECOND
        {
            *code = None;
        }
        self
    }
}

impl From<Refusal> for Response {
    fn from(refusal: Refusal) -> Self {
        Self::Refused {
            reason: refusal.to_string(),
            help: refusal.help(),
            code: Some(refusal.code().as_str().to_owned()),
        }
    }
}

impl From<Refusal> for Box<Response> {
    fn from(refusal: Refusal) -> Self {
        Self::new(refusal.into())
    }
}
