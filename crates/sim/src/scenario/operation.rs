//! What operators do.

use quorate_core::base::level::Level;

use super::Rebuild;
use crate::rng::{Rate, Rng};
use crate::truth::Host;

/// What an operator does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Operation {
    /// Applies a configuration with other parameters: everything starts anew.
    Apply(u64),
    /// Applies one that has something more, less, or elsewhere.
    Change(Variant),
    /// Puts the cluster or one node in maintenance.
    Maintenance(Option<Host>),
    /// Puts a node in standby.
    Standby(Host),
    /// Takes it back.
    Online(Host),
    /// Moves a resource.
    Move(String, Host),
    /// Moves it for so many milliseconds.
    MoveFor(String, Host, u64),
    /// Moves it away from where it runs.
    MoveAway(String),
    /// Keeps a resource from a node.
    Ban(String, Host),
    /// Takes moves and bans back.
    Clear(String),
    /// Puts a node in standby until it boots.
    StandbyUntilBoot(Host),
    /// Takes the ticket away that the first worker needs.
    RevokeTicket,
    /// Fences a node.
    Fence(Host),
    /// Has a node powered off, to stay so.
    SwitchOff(Host),
    /// Has a node powered on, whatever goes on.
    SwitchOn(Host),
    /// Hands over the lead.
    Transfer(Host),
    /// Looks whether a machine is off, pulls its plugs, and says so; then he lets it boot.
    Confirm(Host),
    /// Takes a machine that is off for lost for good, has the other one of the pair go on alone, and gives the first one its power
    /// back: its disk may know of a life alone, too. Then he reads that there are two, and wipes that disk.
    GiveUp(Host),
    /// Drains a node and stops its daemon; it is started again later.
    Shutdown(Host),
    /// Forgets failures, or all that is known of one resource.
    Cleanup(Option<String>),
    /// Forgets one node's failures.
    CleanupOn(Host),
    /// Has what runs of a resource on one node stopped and started again.
    RestartOn(String, Host),
    /// Probes one node anew.
    ReprobeOn(Host),
    /// Has a resource stopped, or a fence device left alone, until he lets it run again.
    Stop(String),
    /// Has a resource stopped and started again.
    Restart(String),
    /// Probes everything anew.
    Reprobe,
    /// The machine is replaced by another of its name with an empty disk, which joins.
    Replace(Host),
    /// A machine that is no founder joins.
    Join(Host),
    /// A machine that works is taken out, and comes back as a new one.
    Retire(Host),
    /// A machine is taken out whatever goes on, and comes back as a new one.
    Remove(Host),
    /// An image of its disk is kept.
    KeepDisk(Host),
    /// The machine comes back with the kept image, or with a copy of another's disk.
    GetDisk {
        /// Which.
        host: Host,
        /// Whose disk it was.
        of: Host,
    },
    /// The machine is installed anew, and founded as on its first day: its name and number are the old ones, its log is empty.
    EmptyDisk(Host),
    /// All machines but one are lost for good; that one is told to go on alone.
    Disaster {
        /// Which one.
        survivor: Host,
    },
    /// Installs the version that speaks this level on a machine, and restarts its daemon.
    Install(Host, Level),
    /// Holds the cluster at a level, or lets it rise again.
    HoldLevel(Option<Level>),
}

/// A configuration that an operator has in force for a while.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Variant {
    /// This worker is deleted.
    Without(String),
    /// The database may not run on this machine.
    Away(Host),
    /// There is one more process.
    With,
    /// The clone has one copy.
    OneCopy,
    /// This machine's board is not configured for it any more.
    NoBoard(Host),
    /// This worker is left alone (`is-managed=false`).
    Unmanaged(String),
    /// The same by a rule, of which only the scheduler knows whether it holds.
    Ruled(String),
    /// So many milliseconds without an answer make a loss.
    Detection(u64),
    /// This machine is in maintenance. What ends that is the command for it, not another configuration.
    Resting(Host),
    /// What runs stands in other groups or clones.
    Rebuilt(Rebuild),
}

impl Variant {
    /// The first worker is left alone, in one of the two ways.
    pub(crate) fn left_alone(rng: &Rng) -> Self {
        let worker = "worker1".to_owned();
        match rng.fork("by a rule").chance(Rate::percent(40)) {
            true => Self::Ruled(worker),
            false => Self::Unmanaged(worker),
        }
    }
}
