//! What a plan consists of.

use super::record::Place;

/// The steps of a service, in their order. Each names what is in place when it begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The packages and Quorate. The hosts still have their earlier files.
    BeforeFiles,
    /// The files. New hosts have not joined yet; the cluster starts services on them as soon as they do.
    Prepare,
    /// All hosts are members. The configuration has not been applied yet.
    Joined,
    /// The configuration. No step may wait for another service, which may need the change in order to start.
    Refresh,
    /// The same. The service waits until its members are the site's hosts, and nothing restarts before that.
    Settle,
    /// The database. These steps run beside other services' steps.
    Tables,
    /// The services that it needs. It provides what its new files refer to, such as accounts.
    Start,
    /// It runs with its current files. It waits until it is served, and completes its set-up.
    Complete,
    /// All services are ready, and use their current files.
    Finish,
}

/// Work that compares the hosts with the site, and changes what differs. It stops no instance of a replicated service.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Task {
    /// Packages, users and Quorate itself.
    Install,
    Files,
    /// Creates the cluster, and starts its members' daemons.
    Form,
    ReloadDaemons,
    Configure,
    /// Starts that have failed: a changed file may be what they lacked.
    Retry,
    /// Of the service at this place in the site's list.
    Service(Phase, usize),
    /// Services that the site no longer has.
    RemoveOthers,
}

/// One thing that `up` does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    Task(Task),
    /// `is_last` ends the writes to the source first.
    CopyBackups {
        from: Place,
        to: Place,
        is_last: bool,
    },
    /// Starts brokers that wait for a member that is gone.
    ForceBoot,
    /// Stops all that runs on a member.
    Drain(String),
    /// Takes a host out of the brokers' list.
    Forget(String),
    /// Takes it out of the cluster.
    Remove(String),
    /// Deletes the membership data of a host that was removed.
    Reset(String),
    Join(String),
    Restart {
        service: usize,
        unit: String,
        host: String,
    },
}

impl Action {
    /// The host that it concerns, the name of its step, and a summary. A task has its own steps.
    pub fn describe(&self) -> Option<(Option<&str>, String, String)> {
        let (host, step, summary) = match self {
            Self::Task(_) => return None,
            Self::CopyBackups {
                from,
                to,
                is_last: false,
            } => (to.host.as_ref(), "copy backups", format!("from {from}")),
            Self::CopyBackups { to, .. } => (
                to.host.as_ref(),
                "move backups",
                format!("continue them in {}", to.path),
            ),
            Self::ForceBoot => (
                None,
                "recover brokers",
                "start them without the missing ones".to_owned(),
            ),
            Self::Drain(host) => (None, "drain", format!("move all services off {host}")),
            Self::Forget(host) => (None, "former brokers", format!("remove {host}")),
            Self::Remove(host) => (None, "former members", format!("remove {host}")),
            Self::Reset(host) => (Some(host), "former membership", "delete it".to_owned()),
            Self::Join(host) => (Some(host), "member", "join the cluster".to_owned()),
            Self::Restart { unit, host, .. } => {
                return Some((
                    Some(host),
                    format!("restart {unit}"),
                    "its files have changed".to_owned(),
                ));
            }
        };
        Some((host.map(String::as_str), step.to_owned(), summary))
    }
}
