//! Why a daemon exits.

use crate::base::ids::NodeName;

reasons! {
    /// Why a daemon exits.
    Halt,
    /// The stable code of a [`Halt`].
    HaltCode;
    Drained = "drained", "the node was drained";
    Idle = "idle-without-leader", "no resources are active on this node, and there is no leader";
    DrainTimeout = "drain-timeout", "draining timed out; resources that are still active keep running";
    VersionTooOld { detail: String } = "version-too-old", "{detail}";
    UnreadableEntry { index: u64, error: String } = "unreadable-entry", "this version cannot read log entry {index} ({error}); upgrade this node";
    UnreadableSnapshot { from: NodeName } = "unreadable-snapshot", "this version cannot read the snapshot from {from}; upgrade this node";
    SnapshotRejected { from: NodeName, error: String } = "snapshot-rejected", "rejected the snapshot from {from}: {error}";
    BadState { error: String } = "bad-state", "cannot load the replicated state: {error}";
    RaftFailed { error: String } = "raft-failed", "Raft cannot continue: {error}";
    WriteFailed { error: String } = "write-failed", "cannot write the replicated state to disk: {error}";
    DiskHung { seconds: u64 } = "disk-hung",
        "a disk write has been pending for {seconds} s (see `journalctl -k`); this node's resources will start on another node once this \
         node is powered off";
}
