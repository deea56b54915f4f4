//! What is left of a disk when the power goes, and when the device takes no more.

use redb::StorageBackend;

use super::{begin, entry, write};
use quorate_core::engine::store;

/// A machine with a disk of its own.
pub trait Machine {
    /// A handle on the disk.
    type Disk: StorageBackend;
    /// Opens the disk, as a daemon of this boot.
    fn open(&self) -> Self::Disk;
    /// The power goes, and comes back: the disk is as the next boot finds it.
    fn cut(&mut self);
    /// From now on the device takes nothing new.
    fn fail(&mut self);
    /// The device works again, and the machine is booted anew.
    fn mend(&mut self);
}

/// Writes, and cuts the power. Whether something was lost that no sync had confirmed: a machine that never loses anything proves nothing.
///
/// # Panics
/// Where something else is lost.
pub fn loses_what_was_not_synced(machine: &mut impl Machine) -> bool {
    const PART: usize = 64 << 10;
    let disk = machine.open();
    disk.set_len(2 * PART as u64).expect("grows");
    disk.write(0, &[1; PART]).expect("writes");
    disk.sync_data().expect("syncs");
    disk.write(PART as u64, &[2; PART]).expect("writes");
    machine.cut();
    drop(disk);
    let disk = machine.open();
    let mut bytes = vec![0xee; 2 * PART];
    disk.read(0, &mut bytes).expect("reads");
    let (synced, other) = bytes.split_at(PART);
    assert!(synced.iter().all(|byte| *byte == 1), "it was synced");
    assert!(other.iter().all(|byte| [0, 2].contains(byte)));
    other.contains(&0)
}

/// A node's log after each of some power losses: all that was committed, and nothing else.
///
/// # Panics
/// Where something else is there.
pub fn keeps_the_log(machine: &mut impl Machine) {
    let (mut store, mut durable) = begin(&|| machine.open());
    for index in 1..=30 {
        write(&mut store, &mut durable, index).expect("it commits");
        if index % 10 == 0 {
            machine.cut();
            let (next, saved) = store::open(machine.open()).expect("it opens");
            assert!(saved == durable, "after {index} entries");
            store = next;
        }
    }
}

/// A sync that fails ends the log's life, and takes nothing along that was committed before it.
///
/// # Panics
/// Where it does not fail, or something is lost.
pub fn fails_and_keeps_the_log(machine: &mut impl Machine) {
    let (mut store, mut durable) = begin(&|| machine.open());
    for index in 1..=20 {
        write(&mut store, &mut durable, index).expect("it commits");
    }
    machine.fail();
    let failed = (21..5_000)
        .find(|index| write(&mut store, &mut durable, *index).is_err())
        .expect("the device takes no more");
    machine.mend();
    let (_, saved) = store::open(machine.open()).expect("it opens");
    // Of the one that failed nobody can say how far it came.
    let mut more = durable.clone();
    more.apply(&entry(failed));
    assert!(saved == durable || saved == more);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{Crash, Disk, Handle};

    impl Machine for Disk {
        type Disk = Handle;

        fn open(&self) -> Handle {
            Disk::open(self)
        }

        fn cut(&mut self) {
            self.settle();
            self.crash(Crash::Power);
        }

        fn fail(&mut self) {
            self.fail_syncs(1);
        }

        fn mend(&mut self) {
            self.fail_syncs(0);
            self.cut();
        }
    }

    #[test]
    fn the_simulated_machine_loses_what_a_real_one_does() {
        let losing = (0..20).filter(|seed| loses_what_was_not_synced(&mut Disk::new(*seed)));
        assert!(losing.count() > 0);
        for seed in 0..20 {
            keeps_the_log(&mut Disk::new(seed));
            fails_and_keeps_the_log(&mut Disk::new(seed));
        }
    }
}
