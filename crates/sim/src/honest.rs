//! Cases that the simulated disk, network and agents pass, and the real ones, too: a fake that does more, less or
//! something else than the real thing would prove nothing.
//!
//! Each kind has one list here. The simulated arm is below; the real ones are in `sim/tests/disk.rs` (a file),
//! `node/tests/links.rs` (TLS over loopback), `agents/tests/real_agents.rs` (agents as Debian installs them) and
//! `agents/tests/bmc.rs` (fence agents against a management controller).

pub mod power;

use quorate_core::api::batch::{Batch, Saved, StoreOp};
use quorate_core::api::start::Identity;
use quorate_core::base::ids::{BatchId, Lineage, NodeName, RaftId};
use quorate_core::engine::store::{self, Store};
use redb::StorageBackend;

use crate::network::{Lane, WAITING_MAX};

/// What a resource's agent answers to these calls, one after the other: action, its timeout in milliseconds, exit code
/// (`None`: it is killed).
pub const AGENT: [(&str, u64, Option<i32>); 10] = [
    ("monitor", 20_000, Some(7)),
    // Stopping what is stopped succeeds, and so does starting what runs.
    ("stop", 20_000, Some(0)),
    ("start", 20_000, Some(0)),
    ("start", 20_000, Some(0)),
    ("monitor", 20_000, Some(0)),
    ("stop", 20_000, Some(0)),
    ("stop", 20_000, Some(0)),
    ("monitor", 20_000, Some(7)),
    // Nothing starts so fast.
    ("start", 1, None),
    ("stop", 20_000, Some(0)),
];

/// The same of a resource that is promoted, and told of others: action, exit code.
pub const PROMOTABLE: [(&str, i32); 12] = [
    ("monitor", 7),
    ("start", 0),
    ("monitor", 0),
    ("promote", 0),
    ("monitor", 8),
    // Promoting what is promoted succeeds, and so does demoting what is not.
    ("promote", 0),
    ("notify", 0),
    ("demote", 0),
    ("demote", 0),
    ("monitor", 0),
    ("stop", 0),
    ("monitor", 7),
];

/// What a fence device answers of a machine that is on at first: action, exit code.
pub const POWER: [(&str, i32); 8] = [
    ("monitor", 0),
    ("power-status", 0),
    ("off", 0),
    ("power-status", 2),
    // Who is off can be switched off once more.
    ("off", 0),
    ("power-status", 2),
    ("on", 0),
    ("power-status", 0),
];

/// Sizes of frames, and whether the links carry them.
const FRAMES: [(usize, bool); 5] = [
    (1, true),
    (1_400, true),
    (70_000, true),
    (8 << 20, true),
    ((8 << 20) + 1, false),
];

/// How long a connection was cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// For a moment: it survives that.
    Short,
    /// For longer than it survives: there is another one afterwards.
    Long,
}

/// The way from one node to another, over one link.
pub trait Line {
    /// Sends a frame.
    fn send(&mut self, lane: Lane, bytes: &[u8]);
    /// What has arrived since the last time, once nothing is on its way any more.
    fn arrived(&mut self) -> Vec<Vec<u8>>;
    /// Cuts it in the middle of what is on its way.
    fn cut(&mut self);
    /// Mends it after an outage.
    fn mend(&mut self, outage: Outage);
    /// Cuts the way back only, and waits until the connection has ended for that, where it is to be a long outage.
    fn cut_back(&mut self, outage: Outage);
    /// Mends the way back.
    fn mend_back(&mut self);
}

/// Frames that can be told apart, of many sizes.
fn frames(count: usize) -> Vec<Vec<u8>> {
    let frame = |number: usize| {
        let mut bytes = vec![number as u8; 4 + number * 97 % 3_000];
        bytes[..4].copy_from_slice(&(number as u32).to_be_bytes());
        bytes
    };
    (0..count).map(frame).collect()
}

/// What a link carries, and what becomes of it when it is cut.
///
/// # Panics
/// Where the network does something else.
pub fn network(line: &mut impl Line) {
    let long = vec![7; 1 << 20];
    for (size, arrives) in FRAMES {
        line.send(Lane::Bulk, &vec![7; size]);
        let sizes: Vec<usize> = line.arrived().iter().map(Vec::len).collect();
        assert_eq!(sizes.is_empty(), !arrives, "{size} bytes");
        assert!(sizes.iter().all(|arrived| *arrived == size));
    }
    for lane in [Lane::Urgent, Lane::Bulk] {
        let sent = frames(300);
        sent.iter().for_each(|frame| line.send(lane, frame));
        assert!(line.arrived() == sent, "{lane:?}: each once and in order");
    }
    line.send(Lane::Bulk, &long);
    line.send(Lane::Urgent, b"probe");
    let arrived = line.arrived();
    assert!(
        arrived == [b"probe".to_vec(), long.clone()],
        "what is short overtakes what is long"
    );

    let behind = frames(3);
    line.send(Lane::Bulk, &long);
    line.cut();
    behind.iter().for_each(|frame| line.send(Lane::Bulk, frame));
    line.mend(Outage::Short);
    let arrived = line.arrived();
    assert!(arrived[0] == long && arrived[1..] == behind, "late");

    line.send(Lane::Bulk, &long);
    line.cut();
    behind.iter().for_each(|frame| line.send(Lane::Bulk, frame));
    line.mend(Outage::Long);
    line.send(Lane::Bulk, b"new");
    assert!(
        line.arrived() == [b"new"],
        "nothing of it comes over the next connection, and no part of a frame"
    );

    line.cut_back(Outage::Short);
    line.send(Lane::Bulk, b"one-way");
    assert!(
        line.arrived() == [b"one-way"],
        "nobody has missed an answer yet"
    );
    line.mend_back();
    line.cut_back(Outage::Long);
    behind.iter().for_each(|frame| line.send(Lane::Bulk, frame));
    line.mend_back();
    line.send(Lane::Bulk, b"new");
    assert!(
        line.arrived() == [b"new"],
        "without answers there is no connection, and the open way carries nothing"
    );

    line.cut();
    let many = frames(WAITING_MAX + 500);
    many.iter().for_each(|frame| line.send(Lane::Bulk, frame));
    line.mend(Outage::Short);
    assert!(line.arrived() == many[500..], "the oldest make room");
}

/// What the store asks of a disk; `open` opens the same disk again.
///
/// # Panics
/// Where the disk does something else.
pub fn disk<Disk: StorageBackend>(open: impl Fn() -> Disk) {
    let read = |disk: &Disk, from: u64, length: usize| {
        let mut bytes = vec![0xee; length];
        disk.read(from, &mut bytes).map(|()| bytes)
    };
    let disk = open();
    assert_eq!(disk.len().expect("a length"), 0, "a new disk is empty");
    disk.set_len(4_096).expect("grows");
    assert_eq!(disk.len().expect("a length"), 4_096);
    assert_eq!(read(&disk, 0, 4_096).expect("reads"), vec![0; 4_096]);
    disk.write(100, &[1; 1_000]).expect("writes");
    disk.write(600, &[2; 1_000]).expect("writes over it");
    let bytes = read(&disk, 0, 2_000).expect("reads");
    assert!(bytes[..100].iter().all(|byte| *byte == 0));
    assert!(bytes[100..600].iter().all(|byte| *byte == 1));
    assert!(bytes[600..1_600].iter().all(|byte| *byte == 2));
    assert!(
        read(&disk, 4_000, 200).is_err(),
        "there is nothing beyond the end"
    );
    disk.set_len(1_000).expect("shrinks");
    disk.set_len(2_000).expect("grows again");
    let bytes = read(&disk, 0, 2_000).expect("reads");
    assert!(bytes[600..1_000].iter().all(|byte| *byte == 2));
    assert!(
        bytes[1_000..].iter().all(|byte| *byte == 0),
        "what was cut off does not come back"
    );
    disk.sync_data().expect("syncs");
    disk.close().expect("closes");
    drop(disk);
    let disk = open();
    assert_eq!(disk.len().expect("a length"), 2_000);
    assert_eq!(read(&disk, 0, 2_000).expect("reads"), bytes);
}

/// What a disk says that is full: `fill` takes all room that is left, `free` gives it back.
///
/// # Panics
/// Where the disk does something else.
pub fn full_disk<Disk: StorageBackend>(open: impl Fn() -> Disk, fill: impl Fn(), free: impl Fn()) {
    const PART: usize = 64 << 10;
    let disk = open();
    disk.set_len(4 * PART as u64).expect("grows");
    disk.write(0, &[1; PART]).expect("writes");
    disk.sync_data().expect("syncs");
    fill();
    disk.write(0, &[2; PART])
        .expect("what has its room can be written over");
    disk.set_len(8 * PART as u64)
        .expect("a file may be longer than there is room");
    for place in [2 * PART, 6 * PART] {
        let refused = disk
            .write(place as u64, &[3; PART])
            .expect_err("there is no room");
        assert_eq!(
            std::io::Error::from(refused).kind(),
            std::io::ErrorKind::StorageFull
        );
    }
    disk.sync_data().expect("syncs what there is");
    let mut bytes = [0; PART];
    disk.read(0, &mut bytes).expect("reads");
    assert_eq!(bytes, [2; PART]);
    free();
    disk.write(6 * PART as u64, &[3; PART])
        .expect("there is room again");
}

/// One batch with one entry of some size.
fn entry(index: u64) -> Batch {
    Batch {
        id: BatchId(index),
        operations: vec![StoreOp::Append {
            first: index,
            entries: vec![vec![index as u8; 3_000]],
        }],
    }
}

/// What becomes of a node's log when the disk fills up, and when there is room again.
///
/// # Panics
/// Where something else becomes of it.
pub fn full_store<Disk: StorageBackend>(open: impl Fn() -> Disk, fill: impl Fn(), free: impl Fn()) {
    let (failed, durable) = fills_up(&open, fill);
    // That ends the daemon, and its next start finds the disk as full as it was.
    let (_, saved) = store::open(open()).expect("a full disk can be read");
    assert!(
        saved == durable,
        "nothing durable is lost, nothing else there"
    );
    free();
    goes_on(&open, failed, durable);
}

/// Makes a node's log, and opens it.
fn begin<Disk: StorageBackend>(open: &impl Fn() -> Disk) -> (Store, Saved) {
    let identity = Identity {
        cluster: "test".to_owned(),
        lineage: Lineage(1),
        raft_id: RaftId(1),
        genesis: None,
        contacts: Vec::new(),
    };
    store::initialise(open(), &NodeName("a".to_owned()), &identity).expect("initialises");
    store::open(open()).expect("opens")
}

/// Writes until the disk takes nothing any more: the entry that it refused, and what it had taken before.
fn fills_up<Disk: StorageBackend>(open: &impl Fn() -> Disk, fill: impl Fn()) -> (u64, Saved) {
    let (mut store, mut durable) = begin(open);
    for index in 1..=20 {
        write(&mut store, &mut durable, index).expect("there is room");
    }
    fill();
    let failed = (21..5_000)
        .find(|index| write(&mut store, &mut durable, *index).is_err())
        .expect("it is full at some time");
    (failed, durable)
}

/// There is room again: what was durable is there, and nothing else, and it goes on.
fn goes_on<Disk: StorageBackend>(open: &impl Fn() -> Disk, failed: u64, mut durable: Saved) {
    let (mut store, saved) = store::open(open()).expect("opens");
    assert!(saved == durable, "nothing durable is lost");
    write(&mut store, &mut durable, failed).expect("there is room again");
    drop(store);
    assert!(store::open(open()).expect("opens").1 == durable);
}

fn write(store: &mut Store, durable: &mut Saved, index: u64) -> Result<(), store::StoreError> {
    store.commit(&entry(index))?;
    durable.apply(&entry(index));
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use quorate_core::api::event::{AgentCall, Effect, Event, Outcome};
    use quorate_core::api::start::Start;
    use quorate_core::base::ids::{Millis, Now, RunId};

    use super::*;
    use crate::brain::{Brain, Maker};
    use crate::disk::Disk;
    use crate::network::{Network, NetworkRates, Sent, Wire};
    use crate::queue::Queue;
    use crate::rng::Rng;
    use crate::scenario::{Fault, Fencing, Scenario, Shape, Shapes, Step};
    use crate::time::{SECOND, Time};
    use crate::trace::Trace;
    use crate::truth::Host;

    /// The first machine's daemon makes these calls, one after the other, and notes what is answered.
    #[derive(Clone)]
    struct Caller {
        calls: Vec<AgentCall>,
        answers: Arc<Mutex<Vec<Outcome>>>,
    }

    impl Caller {
        fn call(&self) -> Vec<Effect> {
            let done = self.answers.lock().expect("one thread").len();
            let call = self.calls.get(done).cloned();
            let run = RunId(done as u64 + 1);
            call.map(|call| Effect::RunAgent { run, call })
                .into_iter()
                .collect()
        }
    }

    impl Maker for Caller {
        fn start(&self, start: Start, _: Now) -> (Box<dyn Brain>, Vec<Effect>) {
            let is_first = start.name.0 == "n1";
            let calls = if is_first { self.call() } else { Vec::new() };
            (Box::new(self.clone()), calls)
        }
    }

    impl Brain for Caller {
        fn step(&mut self, _: Now, event: Event) -> Vec<Effect> {
            let Event::AgentDone { result, .. } = event else {
                return Vec::new();
            };
            self.answers
                .lock()
                .expect("one thread")
                .push(result.outcome);
            self.call()
        }

        fn deadline(&self) -> Millis {
            Millis(u64::MAX)
        }
    }

    /// What the world answers to these calls. Nothing of it is a cluster: what the checkers say of it does not matter.
    fn answers(machines: usize, calls: Vec<AgentCall>) -> Vec<Outcome> {
        let caller = Caller {
            calls,
            answers: Arc::default(),
        };
        let drawn = Scenario::draw(1, Shapes::Machines(machines));
        let scenario = Scenario {
            // Who is cut off may be fenced.
            steps: vec![Step {
                at: 0,
                trigger: None,
                during: 100 * SECOND,
                fault: Fault::Cut {
                    one: Host(0),
                    other: Host(machines - 1),
                    links: 3,
                    one_way: false,
                },
            }],
            shape: Shape {
                leased: false,
                promotable: true,
                devices: Fencing::default(),
                ..drawn.shape.clone()
            },
            faults_until: 60 * SECOND,
            quiet_max: 1,
            ..drawn
        };
        let _ = crate::world::run(&scenario, &caller, Trace::default());
        let answers = caller.answers.lock().expect("one thread");
        answers.clone()
    }

    fn agent(resource: &str, action: &str, timeout_ms: u64) -> AgentCall {
        AgentCall {
            resource: resource.to_owned(),
            class: "ocf".to_owned(),
            action: action.to_owned(),
            timeout_ms,
            ..AgentCall::default()
        }
    }

    #[test]
    fn the_simulated_agent_answers_as_a_real_one() {
        let calls = AGENT.map(|(action, timeout_ms, _)| agent("disk", action, timeout_ms));
        let wanted = AGENT.map(|(.., code)| code.map_or(Outcome::TimedOut, Outcome::Exited));
        assert_eq!(answers(1, calls.to_vec()), wanted);
        let calls = PROMOTABLE.map(|(action, _)| agent("store", action, 20_000));
        let wanted = PROMOTABLE.map(|(_, code)| Outcome::Exited(code));
        assert_eq!(answers(1, calls.to_vec()), wanted);
    }

    #[test]
    fn the_simulated_fence_device_answers_as_a_real_one() {
        let calls = POWER.map(|(action, _)| AgentCall {
            class: "stonith".to_owned(),
            parameters: vec![("hostname".to_owned(), "n2".to_owned())],
            target: (action != "monitor").then(|| "n2".to_owned()),
            ..agent("fence-n2", action, 60_000)
        });
        let wanted = POWER.map(|(_, code)| Outcome::Exited(code));
        assert_eq!(answers(2, calls.to_vec()), wanted);
    }

    #[test]
    fn the_simulated_disk_is_a_disk() {
        let simulated = Disk::new(1);
        disk(|| simulated.open());
    }

    #[test]
    fn the_simulated_disk_fills_up_like_a_real_one() {
        let simulated = Disk::new(1);
        let (fill, free) = (|| simulated.set_full(true), || simulated.set_full(false));
        full_disk(|| simulated.open(), fill, free);
        simulated.wipe();
        full_store(|| simulated.open(), fill, free);
    }

    /// In the middle of a commit as well as between two.
    #[test]
    fn a_disk_that_takes_nothing_from_any_write_on_loses_nothing() {
        for writes in 0..100 {
            let simulated = Disk::new(u64::from(writes));
            let open = || simulated.open();
            let (failed, durable) = fills_up(&open, || simulated.fail_writes_after(writes));
            simulated.set_full(false);
            goes_on(&open, failed, durable);
        }
    }

    const WIRE: Wire = Wire {
        from: Host(0),
        to: Host(1),
        link: 0,
    };

    /// A wire of the simulated network, as the world uses it.
    struct Simulated {
        net: Network,
        queue: Queue<Sent>,
        now: Time,
    }

    impl Simulated {
        fn pass_on(&mut self, frame: &Sent) {
            for at in self.net.send(frame, self.now) {
                self.queue.push(at, frame.clone());
            }
        }
    }

    impl Line for Simulated {
        fn send(&mut self, lane: Lane, bytes: &[u8]) {
            let frame = self.net.frame(WIRE, lane, bytes, self.now);
            self.pass_on(&frame);
        }

        fn arrived(&mut self) -> Vec<Vec<u8>> {
            let mut arrived = Vec::new();
            while let Some((at, frame)) = self.queue.pop() {
                self.now = at;
                let frame = self.net.gets_through(frame, at);
                arrived.extend(frame.map(|frame| frame.bytes.to_vec()));
            }
            arrived
        }

        fn cut(&mut self) {
            self.net.cut(WIRE, self.now);
        }

        fn mend(&mut self, outage: Outage) {
            assert!(self.arrived().is_empty(), "it is cut");
            self.now += match outage {
                Outage::Short => SECOND,
                Outage::Long => 3 * SECOND,
            };
            for frame in self.net.heal(WIRE, self.now) {
                self.pass_on(&frame);
            }
        }

        fn cut_back(&mut self, outage: Outage) {
            self.net.cut(WIRE.back(), self.now);
            if outage == Outage::Long {
                self.now += 3 * SECOND;
            }
        }

        fn mend_back(&mut self) {
            assert!(self.net.heal(WIRE.back(), self.now).is_empty());
        }
    }

    #[test]
    fn the_simulated_network_is_a_connection() {
        network(&mut Simulated {
            net: Network::new(NetworkRates::default(), Rng::new(1)),
            queue: Queue::default(),
            now: 0,
        });
    }
}
