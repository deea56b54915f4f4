//! Snapshots travel in parts, a few at a time, so that they fit any frame and do not stand in the way of others.
//!
//! A link may be slow, and shared: what was sent once more than needed makes it slower still. So a transfer begins with one
//! part, has more under way only where they arrive quickly, and repeats only the part that is missing, ever more rarely.

use std::collections::BTreeMap;
use std::sync::Arc;

use raft::eraftpb::{Message, MessageType};

use crate::base::ids::Millis;
use crate::engine::wire::{CHUNK_BYTES_MAX, Chunk, ChunkReceived};

/// The longest snapshot.
pub const SNAPSHOT_BYTES_MAX: usize = 64 << 20;
/// Bytes of a part. Log and heartbeats wait behind one of each transfer: a second in all at 1 Mbit/s.
const PART_BYTES: usize = 16 << 10;
/// Parts under way at a time, where they arrive quickly.
const WINDOW_MAX: usize = 64;
/// Transfers under way at a time; the others wait for their turn.
const TRANSFERS_MAX: usize = 8;
/// So many times as long as an answer should take, and nothing was heard: the transfer is given up.
const PATIENCE: u64 = 10;

/// Transfers under way from and to this node.
#[derive(Debug, Default)]
pub struct Transfers {
    outgoing: BTreeMap<u64, Outgoing>,
    /// Who has a whole snapshot by now, and up to which entry it has the log at least.
    arrived: BTreeMap<u64, u64>,
    incoming: Option<Incoming>,
    last: u64,
}

#[derive(Debug)]
struct Outgoing {
    header: Chunk,
    /// One for all who get the same snapshot.
    data: Arc<[u8]>,
    /// Its turn has not come.
    is_waiting: bool,
    sent: usize,
    received: usize,
    /// Parts that may be under way.
    window: usize,
    /// The end of a part whose way is timed, and when it was sent first.
    timed: Option<(usize, Millis)>,
    /// How long the last such part and its answer took.
    round_trip_ms: u64,
    heard_at: Millis,
    tried_at: Millis,
    /// How often the next part was sent again.
    repeated: u32,
}

#[derive(Debug)]
struct Incoming {
    from: u64,
    header: Chunk,
    data: Vec<u8>,
}

/// How a transfer goes on.
#[derive(Debug)]
pub enum Progress {
    /// Send these parts.
    Send(Vec<Chunk>),
    /// Everything has arrived.
    Finished,
    /// It is not known (any more).
    Unknown,
}

impl Transfers {
    /// Takes a transfer in; one to the same node under way is replaced. It begins when its turn has come (`due`).
    pub fn begin(&mut self, to: u64, message: &Message) {
        self.last += 1;
        let snapshot = message.get_snapshot();
        let metadata = snapshot.get_metadata();
        let header = Chunk {
            transfer: self.last,
            term: message.term,
            index: metadata.index,
            index_term: metadata.term,
            voters: metadata.get_conf_state().voters.clone(),
            learners: metadata.get_conf_state().learners.clone(),
            total: snapshot.data.len() as u64,
            offset: 0,
            bytes: Vec::new(),
        };
        let mut others = self.outgoing.values();
        let same = others.find(|other| *other.data == snapshot.data[..]);
        let data = same.map_or_else(|| Arc::from(&snapshot.data[..]), |same| same.data.clone());
        let outgoing = Outgoing {
            header,
            data,
            is_waiting: true,
            sent: 0,
            received: 0,
            window: 1,
            timed: None,
            round_trip_ms: 0,
            heard_at: Millis(0),
            tried_at: Millis(0),
            repeated: 0,
        };
        self.outgoing.insert(to, outgoing);
        self.arrived.remove(&to);
    }

    /// After which entries the receivers of snapshots need the whole log. Those that have theirs do until they have written it down and come
    /// to `usual`, from where on the log is there for everybody; `matched` says how far one is, `None` if it is away.
    pub fn needed_after(
        &mut self,
        usual: u64,
        matched: impl Fn(u64) -> Option<u64>,
    ) -> impl Iterator<Item = u64> {
        self.arrived.retain(|to, index| {
            let is_there = matched(*to).map(|matched| *index = matched.max(*index));
            is_there.is_some() && *index < usual
        });
        let under_way = self.outgoing.values();
        let under_way = under_way.map(|outgoing| outgoing.header.index);
        under_way.chain(self.arrived.values().copied())
    }

    /// Whether a transfer from this node is under way.
    #[must_use]
    pub fn is_sending(&self) -> bool {
        !self.outgoing.is_empty()
    }

    /// The receiver has so much. An answer should take no longer than `answer_ms`.
    pub fn received(
        &mut self,
        now: Millis,
        from: u64,
        progress: &ChunkReceived,
        answer_ms: u64,
    ) -> Progress {
        let Some(outgoing) = self.outgoing.get_mut(&from) else {
            return Progress::Unknown;
        };
        let received = usize::try_from(progress.received).unwrap_or(usize::MAX);
        if outgoing.header.transfer != progress.transfer || received > outgoing.data.len() {
            return Progress::Unknown;
        }
        outgoing.heard_at = now;
        if received > outgoing.received {
            outgoing.received = received;
            outgoing.tried_at = now;
            outgoing.repeated = 0;
            outgoing.measure(now, answer_ms);
        }
        if outgoing.received == outgoing.data.len() {
            self.arrived.insert(from, outgoing.header.index);
            self.outgoing.remove(&from);
            return Progress::Finished;
        }
        Progress::Send(outgoing.more(now))
    }

    /// Transfers of whose receivers nothing was heard for long are given up; names these.
    pub fn give_up(&mut self, now: Millis, answer_ms: u64) -> Vec<u64> {
        let is_late = |outgoing: &Outgoing| {
            now.since(outgoing.heard_at) >= PATIENCE * outgoing.patience_ms(answer_ms)
        };
        let late: Vec<u64> = self
            .outgoing
            .iter()
            .filter(|(_, outgoing)| !outgoing.is_waiting && is_late(outgoing))
            .map(|(&to, _)| to)
            .collect();
        for to in &late {
            self.outgoing.remove(to);
        }
        late
    }

    /// Parts to be sent now, by receiver: of transfers whose turn has come, and those that seem to be lost.
    pub fn due(&mut self, now: Millis, answer_ms: u64) -> Vec<(u64, Vec<Chunk>)> {
        let mut parts = Vec::new();
        for (&to, outgoing) in &mut self.outgoing {
            let wait_ms = outgoing.patience_ms(answer_ms) << outgoing.repeated;
            if !outgoing.is_waiting && now.since(outgoing.tried_at) >= wait_ms {
                outgoing.tried_at = now;
                outgoing.repeated += 1;
                outgoing.window = 1;
                outgoing.sent = outgoing.received;
                parts.push((to, outgoing.more(now)));
            }
        }
        let (mut waiting, under_way): (Vec<_>, Vec<_>) = self
            .outgoing
            .iter_mut()
            .partition(|(_, outgoing)| outgoing.is_waiting);
        waiting.sort_unstable_by_key(|(_, outgoing)| outgoing.header.transfer);
        let free = TRANSFERS_MAX.saturating_sub(under_way.len());
        for (&to, outgoing) in waiting.into_iter().take(free) {
            outgoing.is_waiting = false;
            outgoing.heard_at = now;
            outgoing.tried_at = now;
            parts.push((to, outgoing.more(now)));
        }
        parts
    }

    /// This node does not lead any more.
    pub fn stop_sending(&mut self) {
        self.outgoing.clear();
        self.arrived.clear();
    }

    /// A part came in. Gives the answer, and the library's message once the snapshot is whole.
    pub fn part(
        &mut self,
        from: u64,
        own: u64,
        part: &Chunk,
    ) -> Option<(ChunkReceived, Option<Message>)> {
        let total = usize::try_from(part.total).ok()?;
        let offset = usize::try_from(part.offset).ok()?;
        if total > SNAPSHOT_BYTES_MAX || part.bytes.len() > CHUNK_BYTES_MAX {
            return None;
        }
        let is_known = self.incoming.as_ref().is_some_and(|incoming| {
            let header = &incoming.header;
            // A sender that was started anew counts its transfers anew.
            incoming.from == from
                && (header.transfer, header.term, header.index, header.total)
                    == (part.transfer, part.term, part.index, part.total)
        });
        if !is_known {
            if offset != 0 {
                return None;
            }
            self.incoming = Some(Incoming {
                from,
                header: Chunk {
                    bytes: Vec::new(),
                    ..part.clone()
                },
                data: Vec::new(),
            });
        }
        let incoming = self.incoming.as_mut()?;
        // Parts may arrive twice or after a gap; only the next one counts.
        if offset == incoming.data.len() && offset + part.bytes.len() <= total {
            incoming.data.extend_from_slice(&part.bytes);
        }
        let answer = ChunkReceived {
            transfer: part.transfer,
            received: incoming.data.len() as u64,
        };
        if incoming.data.len() < total {
            return Some((answer, None));
        }
        let whole = self.incoming.take()?;
        Some((answer, Some(message(from, own, whole))))
    }
}

impl Outgoing {
    fn more(&mut self, now: Millis) -> Vec<Chunk> {
        // What was sent before a repetition may have arrived after all.
        self.sent = self.sent.max(self.received);
        let limit = self.received + self.window * PART_BYTES;
        let mut parts = Vec::new();
        while (self.sent < self.data.len() && self.sent < limit)
            || (self.data.is_empty() && parts.is_empty())
        {
            let end = (self.sent + PART_BYTES).min(self.data.len());
            parts.push(Chunk {
                offset: self.sent as u64,
                bytes: self.data[self.sent..end].to_vec(),
                ..self.header.clone()
            });
            self.sent = end;
        }
        if !parts.is_empty() && self.timed.is_none() {
            self.timed = Some((self.sent, now));
        }
        parts
    }

    /// Adapts to the link: whatever else is to be sent waits behind the parts under way, for half an answer's time at most.
    fn measure(&mut self, now: Millis, answer_ms: u64) {
        let Some((_, sent_at)) = self.timed.take_if(|(end, _)| *end <= self.received) else {
            return;
        };
        self.round_trip_ms = now.since(sent_at);
        if self.round_trip_ms <= answer_ms / 4 {
            self.window = (2 * self.window).min(WINDOW_MAX);
        } else if self.round_trip_ms > answer_ms / 2 {
            self.window = (self.window / 2).max(1);
        }
    }

    /// How long an answer may take on this link.
    fn patience_ms(&self, answer_ms: u64) -> u64 {
        // A pause of the link counts into what was measured last.
        (2 * self.round_trip_ms).clamp(answer_ms, 2 * PATIENCE * answer_ms)
    }
}

fn message(from: u64, own: u64, whole: Incoming) -> Message {
    let mut message = Message::default();
    message.set_msg_type(MessageType::MsgSnapshot);
    message.from = from;
    message.to = own;
    message.term = whole.header.term;
    let snapshot = message.mut_snapshot();
    snapshot.data = whole.data.into();
    let metadata = snapshot.mut_metadata();
    metadata.index = whole.header.index;
    metadata.term = whole.header.index_term;
    let state = metadata.mut_conf_state();
    state.voters = whole.header.voters;
    state.learners = whole.header.learners;
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: usize = 12 * PART_BYTES + 17;
    const ANSWER_MS: u64 = 1000;

    fn snapshot(fill: u8) -> Message {
        let mut message = Message::default();
        message.set_msg_type(MessageType::MsgSnapshot);
        message.term = 3;
        let snapshot = message.mut_snapshot();
        snapshot.data = vec![fill; BYTES].into();
        snapshot.mut_metadata().index = 9;
        snapshot.mut_metadata().term = 2;
        message
    }

    /// Carries parts until `parts_max` have arrived; the message, if it is whole.
    fn carry(
        sender: &mut Transfers,
        receiver: &mut Transfers,
        message: &Message,
        parts_max: usize,
    ) -> Option<Message> {
        sender.begin(2, message);
        let due = sender.due(Millis(0), ANSWER_MS);
        let mut waiting: Vec<Chunk> = due.into_iter().flat_map(|(_, parts)| parts).collect();
        for _ in 0..parts_max {
            if waiting.is_empty() {
                return None;
            }
            let part = waiting.remove(0);
            let (progress, whole) = receiver.part(1, 2, &part)?;
            if whole.is_some() {
                return whole;
            }
            if let Progress::Send(more) = sender.received(Millis(1), 2, &progress, ANSWER_MS) {
                waiting.extend(more);
            }
        }
        None
    }

    #[test]
    fn interrupted_after_any_part_it_begins_anew_and_is_never_mixed() {
        let parts = BYTES.div_ceil(PART_BYTES);
        for interrupted in 0..parts {
            let (mut old, mut new, mut receiver) = <(Transfers, Transfers, Transfers)>::default();
            assert!(carry(&mut old, &mut receiver, &snapshot(1), interrupted).is_none());
            // Another transfer, with another number: of a leader that has restarted.
            new.last = 40;
            let whole = carry(&mut new, &mut receiver, &snapshot(2), 10 * parts).expect("whole");
            assert_eq!(whole.get_snapshot().data.len(), BYTES);
            assert!(whole.get_snapshot().data.iter().all(|byte| *byte == 2));
        }
    }

    /// Whatever length the last part that arrives has: nothing is whole before the last byte, and the next transfer has none of it.
    #[test]
    fn interrupted_at_any_byte_nothing_of_it_is_taken() {
        let short = |fill| {
            let mut message = snapshot(fill);
            message.mut_snapshot().data = vec![fill; 500].into();
            message
        };
        for arrived in 0..500 {
            let (mut old, mut new, mut receiver) = <(Transfers, Transfers, Transfers)>::default();
            old.begin(2, &short(1));
            let mut part = old.due(Millis(0), ANSWER_MS).remove(0).1.remove(0);
            part.bytes.truncate(arrived);
            let (_, whole) = receiver.part(1, 2, &part).expect("it begins");
            assert!(whole.is_none());
            new.last = 40;
            let whole = carry(&mut new, &mut receiver, &short(2), 1).expect("whole");
            assert_eq!(whole.get_snapshot().data[..], [2; 500]);
        }
    }

    /// Who gets parts now, and how many.
    fn due(sender: &mut Transfers, now: u64) -> Vec<(u64, usize)> {
        let due = sender.due(Millis(now), ANSWER_MS);
        due.iter().map(|(to, parts)| (*to, parts.len())).collect()
    }

    #[test]
    fn only_the_missing_part_is_repeated_ever_more_rarely() {
        let mut sender = Transfers::default();
        sender.begin(2, &snapshot(1));
        let sent: Vec<u64> = (0..10_000)
            .step_by(100)
            .filter(|now| due(&mut sender, *now) == [(2, 1)])
            .collect();
        assert_eq!(sent, [0, 1_000, 3_000, 7_000]);
        assert!(sender.give_up(Millis(9_999), ANSWER_MS).is_empty());
        assert_eq!(sender.give_up(Millis(10_000), ANSWER_MS), [2]);
    }

    #[test]
    fn a_slow_link_gets_the_time_that_it_takes() {
        let mut sender = Transfers::default();
        sender.begin(2, &snapshot(1));
        assert_eq!(due(&mut sender, 0), [(2, 1)]);
        let progress = ChunkReceived {
            transfer: 1,
            received: PART_BYTES as u64,
        };
        // The first answer comes when the transfer would soon have been given up.
        let Progress::Send(parts) = sender.received(Millis(9_000), 2, &progress, ANSWER_MS) else {
            panic!("it goes on");
        };
        assert_eq!(parts.len(), 1);
        assert_eq!(due(&mut sender, 26_999), []);
        assert!(sender.give_up(Millis(26_999), ANSWER_MS).is_empty());
        assert_eq!(due(&mut sender, 27_000), [(2, 1)]);
    }

    #[test]
    fn a_few_at_a_time_share_one_snapshot() {
        let mut sender = Transfers::default();
        let receivers = 2 * TRANSFERS_MAX as u64;
        for to in 1..=receivers {
            sender.begin(to, &snapshot(1));
        }
        let data = &sender.outgoing[&1].data;
        assert_eq!(Arc::strong_count(data), 2 * TRANSFERS_MAX);
        let first: Vec<_> = (1..=TRANSFERS_MAX as u64).map(|to| (to, 1)).collect();
        assert_eq!(due(&mut sender, 0), first);
        assert_eq!(due(&mut sender, 1), []);
        let progress = ChunkReceived {
            transfer: 3,
            received: BYTES as u64,
        };
        let end = sender.received(Millis(2), 3, &progress, ANSWER_MS);
        assert!(matches!(end, Progress::Finished));
        assert_eq!(due(&mut sender, 2), [(TRANSFERS_MAX as u64 + 1, 1)]);
    }
}
