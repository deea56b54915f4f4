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
    /// When the exceptions end.
    pub until: Millis,
}
