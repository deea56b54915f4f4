//! The stable codes of the command line's own errors. A released code keeps its meaning; wording may change.

macro_rules! codes {
    ($($variant:ident = $code:literal, $meaning:literal;)*) => {
        /// What kind of error it is, for programs.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum ErrorCode {
            $(#[doc = $meaning] $variant,)*
        }

        impl ErrorCode {
            /// The code as it appears in JSON.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $code,)*
                }
            }
        }
    };
}

codes! {
    Io = "io", "A file, socket or terminal cannot be read or written.";
    System = "system", "The operating system refused a thread, a process or a privilege.";
    Usage = "usage", "The arguments are missing, malformed or do not fit together.";
    Unsupported = "unsupported", "Quorate does not support this command or option.";
    UnknownCommand = "unknown-command", "No command or tool has this name.";
    UnknownNode = "unknown-node", "No node has this name.";
    UnknownResource = "unknown-resource", "No resource has this name.";
    UnknownName = "unknown-name", "No option, object, ticket, user or diagnostic has this name.";
    WrongResourceKind = "wrong-resource-kind", "The command does not apply to this kind of resource.";
    AgentUnavailable = "agent-unavailable", "An agent is not installed, or has no usable metadata.";
    DaemonUnreachable = "daemon-unreachable", "The daemon does not answer.";
    UnknownHost = "unknown-host", "A host name does not resolve.";
    OutcomeUnknown = "outcome-unknown", "The daemon did not confirm a request, which may have been applied.";
    Protocol = "protocol", "A request or response is too large or cannot be decoded.";
    Refused = "refused", "The cluster refused a request and gave no code.";
    NoQuorum = "no-quorum", "The command requires quorum or a leader.";
    NotCaughtUp = "not-caught-up", "This node does not have the current state yet.";
    InvalidFile = "invalid-file", "An input file is not what the command expects.";
    InvalidConfiguration = "invalid-configuration", "The configuration has errors.";
    FileExists = "file-exists", "The command does not overwrite an existing file.";
    Conflict = "conflict", "The configuration was changed concurrently.";
    UnresolvedConflict = "unresolved-conflict", "A file still contains conflict markers.";
    StillRunning = "still-running", "The change would lose track of a running resource.";
    NotConfirmed = "not-confirmed", "The operator did not confirm.";
    ProgramFailed = "program-failed", "An editor, filter, tool or remote command failed.";
    NoBackup = "no-backup", "This host has no suitable backup.";
    BackupTooOld = "backup-too-old", "Restoring the newest backup would undo more than the last change.";
    SecretsProtected = "secrets-protected", "The command would expose or omit passwords.";
    Credentials = "credentials", "A certificate or key is missing or unusable.";
    OperatorRevoked = "operator-revoked", "The operator has been revoked.";
    RotationFailed = "rotation-failed", "The CA was not rotated.";
    CannotExclude = "cannot-exclude", "A node that may be online cannot be left out of a CA rotation.";
    CannotListen = "cannot-listen", "An address is in use or does not belong to this host.";
    CannotJoin = "cannot-join", "This host cannot create or join a cluster.";
    CannotLeave = "cannot-leave", "This host cannot leave its cluster.";
    DaemonFailed = "daemon-failed", "The daemon cannot start or continue.";
    NotFenced = "not-fenced", "A node was not fenced, or is not off.";
    FenceCheckFailed = "fence-check-failed", "A fence device does not work as configured.";
    HasQuorum = "has-quorum", "Recovery is not needed.";
    Unmanaged = "unmanaged", "The cluster does not manage the resource.";
    NotSettled = "not-settled", "The cluster did not reach the requested state.";
    CannotReboot = "cannot-reboot", "The cluster is not whole, or cannot do without the node.";
    DrillImpossible = "drill-impossible", "This cluster or node cannot run the drill.";
    DrillHitsObserver = "drill-hits-observer", "The drill would take down the node that it runs on.";
    DrillFailed = "drill-failed", "A step of a drill failed.";
    GaleraState = "galera-state", "The Galera cluster's state does not permit the command.";
    Lab = "lab", "The lab cannot do this.";
    Web = "web", "The web server refused a request.";
    SetUpFailed = "set-up-failed", "A step of `quorate up` failed.";
}
