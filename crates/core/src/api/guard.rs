//! What the core asks of the kernel, so that a leased address stops answering when the lease ends (rule R10).

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::base::ids::{LogIndex, Millis};

/// The addresses that this host must not use, and the exceptions. It replaces the guard before it, and outlasts the daemon.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Guard {
    /// The entry that set the lease's terms. `Event::Guarded` returns it.
    pub terms: LogIndex,
    /// The host neither answers for these addresses nor sends from them.
    pub addresses: BTreeSet<IpAddr>,
    /// Except for these.
    pub held: BTreeSet<IpAddr>,
    /// The host takes no clients at these TCP ports.
    pub ports: BTreeSet<u16>,
    /// Except at these.
    pub held_ports: BTreeSet<u16>,
    /// When the exceptions end.
    pub until: Millis,
}

impl Guard {
    /// Whether it guards nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty() && self.ports.is_empty()
    }

    /// Whether it has exceptions, which must be renewed.
    #[must_use]
    pub fn holds_any(&self) -> bool {
        !self.held.is_empty() || !self.held_ports.is_empty()
    }
}
