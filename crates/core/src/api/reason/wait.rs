//! Why a node, or the cluster, cannot proceed. `status` lists these as blocked.

use crate::base::ids::NodeName;

reasons! {
    /// Why a node waits. `recover` and `lost` are the words before `quorate recover`, and its options.
    Wait,
    /// The stable code of a [`Wait`].
    WaitCode;
    PeerNotSeen { peer: NodeName, recover: String, lost: String } = "waiting-for-peer", "this node has started and is waiting for {peer}",
        "start {peer}; {recover} {}", LastResort "quorate recover{lost}";
    PeerLost { peer: NodeName, why: String, recover: String, lost: String } = "peer-lost", "{peer} is lost, and this node cannot continue alone: {why}",
        "start {peer}; {recover} {}", LastResort "quorate recover{lost}";
    PeerLostFencingSuspended { peer: NodeName, why: String } = "peer-lost-fencing-suspended",
        "{peer} is lost, and this node cannot continue alone: {why}",
        "start or reconnect {peer}; to power it off and continue without it, run {}", Repair "quorate fence {peer}";
    FencingPeer { peer: NodeName } = "fencing-peer", "{peer} is being fenced";
    FencingPeerFailed { peer: NodeName, failures: u32, next: String, recover: String, lost: String } = "fencing-peer-failed",
        "{peer} is lost, and attempt {failures} to fence it failed; {next}",
        "test its fence device with {} and retry with {}, or start {peer}; {recover} {}",
        Inspect "quorate fence check {peer}", Repair "quorate fence {peer}", LastResort "quorate recover{lost}";
    RemovalUnconfirmed { peer: NodeName } = "removal-unconfirmed",
        "{peer} was removed but has not confirmed that it stopped; until it does, neither remaining voter can continue without the other",
        "start {peer} once more; if it is permanently powered off, run {}", LastResort "quorate fence confirm {peer}";
    DiskHung { node: NodeName } = "disk-hung", "a disk write on {node} is not completing",
        "check {}; if the disk does not recover, reboot {node}", Inspect "journalctl -k" on node;
    OtherLineage { peer: NodeName } = "other-lineage", "{peer} belongs to another lineage",
        "One of the two nodes was forced to continue alone. Decide which node has the correct data. Stop the other node, wipe its state \
         directory and join it again.";
    Removed { by: NodeName } = "rejected-removed", "{by} rejects this node",
        "This node was removed from the cluster, or its disk is outdated or a copy of a member's disk. If it is still listed as a member, \
         run `quorate remove` for it on another node. Then wipe its state directory and join it again.";
    StaleDisk { by: NodeName } = "rejected-stale-disk", "{by} rejects this node",
        "This node's disk is older than the cluster's record of it: it was restored from a backup, or copied. If a copy is running \
         elsewhere, stop it first. Then run `quorate remove` for this node on another node, wipe this node's state directory and join it again.";
    FencedButRunning { by: NodeName } = "rejected-fenced", "{by} rejects this node",
        "{by} fenced this node and continues alone, but this node is still running: its fence device does not work. Reboot this node and \
         repair the device.";
    OtherName { by: NodeName } = "rejected-other-name", "{by} rejects this node",
        "This node's Raft ID belongs to a member with another name. Wipe this node's state directory and join it again.";
    Certificate { what: String, advice: String } = "certificate", "{what}", "{advice}";
    LinkRejected { what: String, advice: String } = "link-rejected", "{what}", "{advice}";
    OldAuthority { what: String, advice: String } = "old-ca", "{what}", "{advice}";
    UnreadableEntry { error: String } = "log-not-applied", "{error}", "upgrade Quorate on this node";
    Resource { what: String, why: String, advice: String } = "action-blocked", "{what}: {why}", "{advice}";

    Committing = "committing", "scheduling is paused until the leader's log entries are committed";
    NoInventory { node: NodeName } = "waiting-for-inventory", "scheduling is paused: {node} has not yet reported its resources";
    Rejoining { node: NodeName } = "node-rejoining", "scheduling is paused: {node} is rejoining";
    Restarted { node: NodeName } = "node-restarted", "scheduling is paused: {node} is rejoining after a restart";
    Joining { node: NodeName } = "node-joining", "scheduling is paused: {node} is joining";
    Rival { node: NodeName } = "node-in-other-lineage", "scheduling is paused: {node} is running in another lineage";
    UnseenSinceStart { node: NodeName } = "node-unseen-since-start",
        "scheduling is paused: {node} has not responded since this node started alone";
    FormerMember { node: NodeName } = "former-member-not-fenced",
        "scheduling is paused until {node} is powered off: `quorate recover` gave it up, and it may have taken over while this node was down",
        "if its fence device is stopped, run `quorate start DEVICE`; if {node} is powered off or wiped, run {}; if \
         it will not return, remove it from the fence devices (`quorate edit`)", LastResort "quorate fence confirm {node}";
    Unseen { node: NodeName } = "node-unseen", "scheduling is paused: {node} has not responded yet";
    SelfStop { node: NodeName } = "waiting-for-self-stop",
        "scheduling is paused: {node} is lost and will not be fenced (stonith-enabled=false); its resources will start elsewhere once its \
         time to stop them has elapsed";
    FormerActions { node: NodeName } = "former-actions-running", "scheduling is paused: actions of a former leader are still running on {node}";

    NotFenceable { node: NodeName, why: String } = "no-fence-device", "it cannot be fenced: {why}. If it fails, its resources stay blocked",
        "add a fence device for {node}, or add {node} to `pcmk_host_list` or `pcmk_host_map` of a device that controls it \
         (`quorate edit`); then run {}", Inspect "quorate fence check {node}";
    NoPowerReading = "no-power-reading", "no fence device can confirm that it is powered off. If it fails, the other node has no quorum",
        "add a device that reads the power state (such as fence_ipmilan), SBD on a shared disk, or a third voter: `quorate join --witness`";
}
