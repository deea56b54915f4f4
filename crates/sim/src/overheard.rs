//! What simulated clusters say and write, one of each kind: the fuzz targets of the binary forms begin with it.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

use quorate_core::api::admin::Request;
use quorate_core::api::batch::StoreOp;
use quorate_core::api::event::{Effect, Event};
use quorate_core::api::message::Message;
use quorate_core::api::start::Start;
use quorate_core::base::ids::{Millis, Now};
use quorate_core::engine::consensus::saved::{SnapshotContent, SnapshotRecord};
use quorate_core::engine::wire::entry::{Content, LogEntry, Record};
use quorate_core::engine::wire::{Body, Frame};
use quorate_core::state::entry::Entry;

use crate::brain::{Brain, Maker, Production};
use crate::network::NetworkRates;
use crate::scenario::{Scenario, Shapes};
use crate::trace::Trace;
use crate::world;

/// Longer ones find nothing that shorter ones do not.
const SEED_BYTES_MAX: usize = 1_500;
/// What one node hears in a row, for the target that runs a node.
const HEARD_BYTES_MAX: usize = 12_000;

/// Seeds by target and kind.
pub type Seeds = BTreeMap<(&'static str, String), Vec<u8>>;

/// Makes production nodes and listens to them.
#[derive(Clone, Default)]
struct Listener {
    seeds: Arc<Mutex<Seeds>>,
    /// What the first machine hears, as the target `peers` reads it.
    heard: Arc<Mutex<Vec<u8>>>,
}

struct Overheard {
    brain: Box<dyn Brain>,
    listener: Listener,
    is_first: bool,
    last: Millis,
}

/// Listens to clusters of these seeds.
#[must_use]
pub fn seeds(clusters: std::ops::Range<u64>) -> Seeds {
    let listener = Listener::default();
    for seed in clusters {
        let scenario = Scenario::draw(seed, Shapes::Any);
        let _ = world::run(&scenario, &listener, Trace::default());
    }
    for machines in [2, 3] {
        let calm = Scenario {
            steps: Vec::new(),
            network: NetworkRates::default(),
            ..Scenario::draw(1, Shapes::Machines(machines))
        };
        listener.heard().clear();
        let _ = world::run(&calm, &listener, Trace::default());
        let heard = listener.heard().clone();
        let name = format!("of-{machines}");
        listener.seeds().insert(("peers", name), heard);
    }
    listener.seeds().clone()
}

/// The name of a variant.
fn kind(value: &dyn Debug) -> String {
    let text = format!("{value:?}");
    let name = text.split(|char: char| !char.is_alphanumeric()).next();
    name.unwrap_or_default().to_lowercase()
}

impl Listener {
    fn seeds(&self) -> std::sync::MutexGuard<'_, Seeds> {
        self.seeds.lock().expect("one thread")
    }

    fn heard(&self) -> std::sync::MutexGuard<'_, Vec<u8>> {
        self.heard.lock().expect("one thread")
    }

    /// Keeps the longest of each kind that is not too long.
    fn keep(&self, target: &'static str, name: String, bytes: &[u8]) {
        let mut seeds = self.seeds();
        let known = seeds.entry((target, name)).or_default();
        let is_better = bytes.len() > known.len() && bytes.len() <= SEED_BYTES_MAX;
        if is_better || known.is_empty() {
            *known = bytes.to_vec();
        }
    }

    fn frame(&self, bytes: &[u8]) {
        let Ok(frame) = Frame::decode(bytes) else {
            return;
        };
        let name = match &frame.body {
            Body::Raft(message) => kind(&message.kind),
            body => kind(body),
        };
        self.keep("wire", format!("frame-{name}"), bytes);
        // Some clusters rehearse the next version's form.
        if let Body::Manager(bytes) = &frame.body
            && let Ok(message) = Message::decode(bytes)
        {
            self.keep("entries", format!("message-{}", kind(&message)), bytes);
        }
    }

    fn written(&self, operation: &StoreOp) {
        match operation {
            StoreOp::Append { entries, .. } => entries.iter().for_each(|bytes| self.entry(bytes)),
            StoreOp::Put { key, value } if key == "snapshot" => self.snapshot(value),
            _ => {}
        }
    }

    fn snapshot(&self, bytes: &[u8]) {
        let Ok(record) = minicbor::decode::<SnapshotRecord>(bytes) else {
            return;
        };
        self.keep("records", "snapshot".to_owned(), &record.content);
        let content = minicbor::decode::<SnapshotContent>(&record.content);
        if let Some(state) = content.ok().and_then(|content| content.manager) {
            self.keep("entries", "state".to_owned(), &state);
        }
    }

    fn entry(&self, bytes: &[u8]) {
        let Ok(entry) = LogEntry::decode(bytes) else {
            return;
        };
        self.keep("wire", format!("entry-{}", kind(&entry.content)), bytes);
        let Content::Plain(data) = entry.content else {
            return;
        };
        let Ok(record) = Record::decode(&data) else {
            return;
        };
        self.keep("records", kind(&record), &data);
        if let Record::Payload(payload) = record
            && let Ok(entry) = Entry::decode(&payload.bytes)
        {
            self.keep("entries", format!("entry-{}", kind(&entry)), &payload.bytes);
        }
    }
}

fn append<T: minicbor::Encode<()>>(to: &mut Vec<u8>, value: &T) {
    minicbor::encode(value, to).expect("encoding into memory cannot fail");
}

impl Maker for Listener {
    fn start(&self, start: Start, now: Now) -> (Box<dyn Brain>, Vec<Effect>) {
        let is_first = start.name.0 == "n1";
        if is_first && self.heard().is_empty() {
            append(&mut self.heard(), &(start.incarnation, start.seed));
        }
        let (brain, effects) = Production.start(start, now);
        let overheard = Overheard {
            brain,
            listener: self.clone(),
            is_first,
            last: now.mono,
        };
        (Box::new(overheard), effects)
    }
}

impl Brain for Overheard {
    fn step(&mut self, now: Now, event: Event) -> Vec<Effect> {
        match &event {
            Event::Client { request, .. } => self.asked(request),
            Event::Frame { from, bytes, .. } => {
                self.listener.frame(bytes);
                let mut heard = self.listener.heard();
                if self.is_first && heard.len() < HEARD_BYTES_MAX {
                    let from = from.0.trim_start_matches('n').parse::<u8>().unwrap_or(0);
                    append(&mut heard, &(now.mono.since(self.last), from));
                    heard.extend_from_slice(bytes);
                    self.last = now.mono;
                }
            }
            _ => {}
        }
        let effects = self.brain.step(now, event);
        for effect in &effects {
            if let Effect::Persist(batch) = effect {
                let operations = batch.operations.iter();
                operations.for_each(|operation| self.listener.written(operation));
            }
        }
        effects
    }

    fn deadline(&self) -> Millis {
        self.brain.deadline()
    }
}

impl Overheard {
    fn asked(&self, request: &Request) {
        let name = format!("request-{}", kind(request));
        self.listener.keep("conversations", name, &request.encode());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_target_gets_something_to_begin_with() {
        let seeds = seeds(0..1);
        for target in ["wire", "entries", "records", "peers", "conversations"] {
            assert!(seeds.keys().any(|(of, _)| *of == target), "{target}");
        }
        assert!(Frame::decode(&seeds[&("wire", "frame-append".to_owned())]).is_ok());
    }
}
