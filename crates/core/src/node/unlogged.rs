//! Fencings that no log has taken yet: whoever forgot one would have the machine powered off once more, or leave it
//! off. They are remembered on this boot, so that they outlive the daemon.

use std::collections::{BTreeMap, VecDeque};

use crate::api::evidence::FenceOutcome;
use crate::base::cbor;
use crate::base::ids::{Boot, NodeName, Tag, Term};
use crate::base::seeded::{self, Bug};
use crate::manager::executor::Executor;
use crate::manager::outbox::Outbox;
use crate::state::{ClusterState, FenceRecord};

/// So many are kept while no log takes them.
const WAITING_MAX: usize = 64;
/// A later boot of a leader is not put down to its own fencing, milliseconds: who is away for so long is fenced by the next one.
const SECONDED_MS: i64 = 15 * 60_000;

/// What the names of the remembered ones begin with.
const PREFIX: &str = "fenced/";

/// Fencings that no log has taken yet.
#[derive(Debug, Default)]
pub(super) struct Unlogged {
    /// They wait for a leader.
    waiting: VecDeque<FenceRecord>,
    /// On their way into the log.
    underway: BTreeMap<Tag, FenceRecord>,
    /// Leaders that had this node switch them off: they cannot tell of it.
    seconded: BTreeMap<NodeName, Seconded>,
}

/// A run of a device against the leader who has asked for it.
#[derive(Debug)]
pub(super) struct Seconded {
    /// The run's id and term.
    pub run: (u64, Term),
    /// What is to be told if it has worked.
    pub record: FenceRecord,
}

impl Unlogged {
    /// Those that an earlier session of the daemon had not brought into the log.
    pub fn left(remembered: &BTreeMap<String, Vec<u8>>) -> Self {
        let records = remembered.iter().filter(|(key, _)| key.starts_with(PREFIX));
        let mut left: Vec<FenceRecord> = records
            .filter_map(|(_, value)| minicbor::decode(value).ok())
            .collect();
        left.sort_by_key(|record| record.wall_ms);
        let mut unlogged = Self::default();
        for record in left {
            unlogged.keep(record);
        }
        unlogged
    }

    /// Outlives the daemon from here on, where the machine was off: that this boot of it has ended stays true. What was only let in
    /// or kept from its storage may have been otherwise for long when the daemon is back.
    pub fn remember(record: &FenceRecord, out: &mut Outbox) {
        if matches!(record.outcome, FenceOutcome::Confirmed(evidence) if evidence.is_off() && !record.is_on())
        {
            out.remember(key(record), cbor::encode(record));
        }
    }

    /// It waits for a leader.
    pub fn keep(&mut self, record: FenceRecord) {
        crate::state::apply::make_room(&mut self.waiting, WAITING_MAX);
        self.waiting.push_back(record);
    }

    /// A leader has this node run a device against that leader itself.
    pub fn seconds(&mut self, seconded: Seconded) {
        let leader = seconded.record.target.clone();
        self.seconded.insert(leader, seconded);
    }

    /// A node answers. Where it had this one switch it off and is back before the next leader has fenced it, nothing else would say why it
    /// booted. Returns whether that waits for a leader now.
    pub fn is_back(
        &mut self,
        (node, boot): (&NodeName, Boot),
        wall_ms: i64,
        state: &ClusterState,
        executor: &Executor,
    ) -> bool {
        // Only its daemon has restarted, and the device may yet end this boot.
        let is_same_boot = self
            .seconded
            .get(node)
            .is_some_and(|it| it.record.boot == boot);
        if is_same_boot && executor.is_ending(node) {
            return false;
        }
        let has_ended = |Seconded { record, .. }: &Seconded| {
            record.boot != boot && wall_ms.saturating_sub(record.wall_ms) < SECONDED_MS
        };
        let Some(Seconded { run, mut record }) = self.seconded.remove(node).filter(has_ended)
        else {
            return false;
        };
        if let Some(words) = executor.failure_of(run, node) {
            // It may have acted all the same, or something else has: the attempt is what is known.
            record.outcome = FenceOutcome::Failed(words.to_owned());
        } else if !executor.may_have_switched(run, node) {
            return false;
        }
        let is_news = !state.fencing.iter().any(|known| tells_of(known, &record))
            && !seeded::has(Bug::OwnFencingUntold);
        if is_news {
            self.keep(record);
        }
        is_news
    }

    /// All that wait, for a leader who is there now.
    pub fn take(&mut self) -> VecDeque<FenceRecord> {
        std::mem::take(&mut self.waiting)
    }

    /// This boot was switched off, and is to stay so: nobody who asks again wants it on.
    pub fn is_to_stay_off(&self, target: &NodeName, boot: Boot) -> bool {
        let mut records = self.waiting.iter().chain(self.underway.values());
        records.any(|record| {
            let is_it = record.is_of(target, boot);
            is_it && record.action == "off" && record.outcome.is_confirmed()
        })
    }

    /// It is on its way.
    pub fn proposed(&mut self, tag: Tag, record: FenceRecord) {
        self.underway.insert(tag, record);
    }

    /// The log has it.
    pub fn logged(&mut self, tag: Tag, out: &mut Outbox) {
        if let Some(record) = self.underway.remove(&tag) {
            out.forget(key(&record));
        }
    }

    /// It did not get in, as far as is known.
    pub fn dropped(&mut self, tag: Tag) {
        if let Some(record) = self.underway.remove(&tag) {
            self.keep(record);
        }
    }
}

/// Whether the history says with `known` all that `record` would add. Two nodes' clocks are compared: at worst a failure is told twice, or once for
/// two.
fn tells_of(known: &FenceRecord, record: &FenceRecord) -> bool {
    let is_same_end = known.target == record.target && known.boot == record.boot && !known.is_on();
    let has_failed = record.outcome.is_failed();
    let is_same_failure = has_failed && known.wall_ms >= record.wall_ms;
    is_same_end && (is_same_failure || known.outcome.is_confirmed())
}

/// Who was only kept from its storage, and answers in that very boot, has been taken back in since: it would have to be cut off anew.
pub(super) fn is_void(record: &FenceRecord, answers: Option<Boot>) -> bool {
    matches!(record.outcome, FenceOutcome::Confirmed(evidence) if !evidence.is_off())
        && !record.is_on()
        && answers == Some(record.boot)
}

fn key(record: &FenceRecord) -> String {
    format!("{PREFIX}{}/{}", record.target, record.wall_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::evidence::Evidence;

    fn record(action: &str, outcome: FenceOutcome, wall_ms: i64) -> FenceRecord {
        FenceRecord {
            target: NodeName::from("n1"),
            boot: Boot(1),
            action: action.to_owned(),
            devices: Vec::new(),
            by: NodeName::from("n2"),
            reason: String::new(),
            outcome,
            wall_ms,
            took_ms: 0,
            is_ordered: false,
        }
    }

    /// Seed 1798238864914: a device said no twice, and acted the second time.
    #[test]
    fn an_earlier_failure_does_not_stand_for_a_later_one() {
        let failed = |wall_ms| record("reboot", FenceOutcome::Failed(String::new()), wall_ms);
        let done = |wall_ms| record("reboot", FenceOutcome::Confirmed(Evidence::Device), wall_ms);
        assert!(!tells_of(&failed(1), &failed(2)));
        assert!(tells_of(&failed(3), &failed(2)));
        assert!(!tells_of(&failed(3), &done(2)));
        assert!(tells_of(&done(1), &failed(2)));
    }

    /// What failed, and who was let in, belongs into the log although the node answers.
    #[test]
    fn only_a_node_that_was_kept_from_its_storage_and_is_back_makes_a_record_void() {
        let is_void =
            |action: &str, outcome, answers| is_void(&record(action, outcome, 0), answers);
        let (own, device) = (Some(Boot(1)), FenceOutcome::Confirmed(Evidence::Device));
        assert!(is_void("off", device.clone(), own));
        assert!(!is_void("off", device.clone(), Some(Boot(2))));
        assert!(!is_void("off", device.clone(), None));
        assert!(!is_void("on", device, own));
        assert!(!is_void("off", FenceOutcome::Failed(String::new()), own));
        let off = FenceOutcome::Confirmed(Evidence::PowerOff);
        assert!(!is_void("off", off, own));
    }
}
