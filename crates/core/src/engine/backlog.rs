//! Log entries that a leader holds back for remote members, so that it sends several in one message.
//!
//! In a large cluster, a message for each entry and member, and its answer, would be most of a busy leader's work. A remote member has no vote,
//! so no commit waits for it. Its backlog is sent in place of its next heartbeat, or ahead of any other message to it. To Raft this is only
//! a delay in the network.

use std::collections::BTreeMap;

use raft::eraftpb::Message;

use crate::base::ids::NodeName;

/// The most bytes of entries that wait for one member.
const BYTES_MAX: usize = 16 << 10;

/// For each member, the append that has not been sent yet.
#[derive(Debug, Default)]
pub(super) struct Backlog(BTreeMap<NodeName, Message>);

impl Backlog {
    /// Takes an append. Returns the messages that must be sent now, in order.
    pub(super) fn add(&mut self, to: &NodeName, mut append: Message) -> [Option<Message>; 2] {
        let follows = |held: &&mut Message| {
            (held.to, held.term) == (append.to, append.term) && last_index(held) == append.index
        };
        if let Some(held) = self.0.get_mut(to).filter(follows) {
            held.commit = append.commit;
            for entry in append.take_entries() {
                held.entries.push(entry);
            }
            let is_full = is_full(held);
            return [is_full.then(|| self.take(to)).flatten(), None];
        }
        match is_full(&append) {
            true => [self.take(to), Some(append)],
            false => [self.0.insert(to.clone(), append), None],
        }
    }

    /// What waits for a member.
    pub(super) fn take(&mut self, to: &NodeName) -> Option<Message> {
        self.0.remove(to)
    }

    /// What waits for all members.
    pub(super) fn take_all(&mut self) -> BTreeMap<NodeName, Message> {
        std::mem::take(&mut self.0)
    }
}

/// The index of the last entry that the receiver has after an append.
pub(super) fn last_index(append: &Message) -> u64 {
    append.index + append.entries.len() as u64
}

fn is_full(append: &Message) -> bool {
    append.entries.iter().map(|it| it.data.len()).sum::<usize>() > BYTES_MAX
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::Entry;

    use super::*;

    /// An append of one entry with this many bytes, which commits the one before.
    fn append(term: u64, index: u64, bytes: usize) -> Message {
        let mut message = Message::default();
        (message.term, message.index, message.commit) = (term, index - 1, index - 1);
        let mut entry = Entry::default();
        (entry.term, entry.index, entry.data) = (term, index, vec![0; bytes].into());
        message.entries.push(entry);
        message
    }

    /// The indexes in each of the messages that are due.
    fn add(backlog: &mut Backlog, append: Message) -> Vec<Vec<u64>> {
        let due = backlog.add(&"r".into(), append).into_iter().flatten();
        due.map(|it| it.entries.iter().map(|it| it.index).collect())
            .collect()
    }

    #[test]
    fn consecutive_entries_become_one_message() {
        let mut backlog = Backlog::default();
        for index in 5..8 {
            assert!(add(&mut backlog, append(2, index, 10)).is_empty());
        }
        let sent = backlog.take(&"r".into()).expect("a message");
        assert_eq!((sent.index, last_index(&sent), sent.commit), (4, 7, 6));
        assert!(backlog.take(&"r".into()).is_none());
    }

    #[test]
    fn a_gap_a_repetition_or_another_term_sends_what_has_waited() {
        for next in [append(2, 7, 10), append(2, 5, 10), append(3, 6, 10)] {
            let mut backlog = Backlog::default();
            add(&mut backlog, append(2, 5, 10));
            assert_eq!(add(&mut backlog, next.clone()), [[5]]);
            assert_eq!(backlog.take(&"r".into()), Some(next));
        }
    }

    #[test]
    fn large_entries_do_not_wait() {
        let mut backlog = Backlog::default();
        add(&mut backlog, append(2, 5, 10));
        assert_eq!(add(&mut backlog, append(2, 6, BYTES_MAX)), [[5, 6]]);
        add(&mut backlog, append(2, 7, 10));
        assert_eq!(add(&mut backlog, append(2, 9, BYTES_MAX + 1)), [[7], [9]]);
        assert!(backlog.take_all().is_empty());
    }
}
