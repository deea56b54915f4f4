//! A member that listens elsewhere than the log says: its settings were changed and its daemon was started again.
//!
//! Who a peer is its certificate says, not its address, so that one link which still works is enough: the member tells the
//! leader where it listens, and an entry tells all others.

use super::Engine;
use crate::engine::contact::LINKS_MAX;
use crate::engine::wire::entry::{Addresses, Origin, Record};

/// The longest address: an IPv6 address with its zone and port.
const ADDRESS_BYTES_MAX: usize = 128;

impl Engine {
    /// Where this node listens, if the log has other addresses for it.
    pub(super) fn moved_to(&self) -> Option<Vec<String>> {
        let record = self.roster.members.get(&self.id)?;
        let is_news = !self.listens.is_empty() && self.listens != record.addresses;
        is_news.then(|| self.listens.clone())
    }

    /// The leader tells all others, once.
    pub(super) fn commit_addresses(&mut self, raft_id: u64, addresses: &[String]) {
        let is_fit = (1..=LINKS_MAX).contains(&addresses.len())
            && addresses.iter().all(|a| a.len() <= ADDRESS_BYTES_MAX);
        let is_news = self
            .roster
            .members
            .get(&raft_id)
            .is_some_and(|record| record.addresses != addresses);
        let is_proposed = self
            .proposed
            .addresses
            .get(&raft_id)
            .is_some_and(|proposed| proposed == addresses);
        if !is_fit || !is_news || is_proposed || self.leads().is_none() {
            return;
        }
        let record = Record::Addresses(Addresses {
            raft_id,
            addresses: addresses.to_vec(),
            origin: Origin::default(),
        });
        if self.consensus.propose(record.encode()) {
            self.proposed.addresses.insert(raft_id, addresses.to_vec());
        }
    }
}
