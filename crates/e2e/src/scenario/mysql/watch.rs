//! Looks at the hosts from outside, all the time: the truth that no node's belief can change.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use quorate_lab::{Host, VIRTUAL_ADDRESS};

use crate::scenario::DATABASE;

/// Between two looks.
const PERIOD: Duration = Duration::from_millis(20);
/// Processes cost more to look for: at each look of so many.
const PROCESSES_EACH: usize = 10;
/// More is not kept.
const WRONG_MAX: usize = 1000;

/// What was seen.
#[derive(Debug, Clone, Default)]
pub(crate) struct Seen {
    /// What must never be, in words, and when it was: must stay empty.
    pub wrong: Vec<(Instant, String)>,
}

/// What a host has of the service at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Holds {
    disk: bool,
    address: bool,
    database: bool,
}

impl Holds {
    fn of(host: &Host, with_processes: bool) -> Self {
        // In the order in which they are stopped: what is missing later was not just taken away in between.
        let database = with_processes && host.runs(DATABASE);
        let address = host.has_address(VIRTUAL_ADDRESS);
        let disk = host.has_shared_mounted();
        // Of a host that is dying now some things are gone before others.
        match host.is_alive() {
            true => Self {
                disk,
                address,
                database,
            },
            false => Self::default(),
        }
    }
}

/// What must never be: two owners of anything, or something running without what it stands on.
fn wrong(holds: &[(&str, Holds)]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut single = |what: &str, has: fn(&Holds) -> bool| {
        let owners = holds.iter().filter(|(_, holds)| has(holds));
        let owners: Vec<&str> = owners.map(|(name, _)| *name).collect();
        if owners.len() > 1 {
            found.insert(format!("{what} on {} at once", owners.join(" and ")));
        }
    };
    single("the shared disk was mounted", |holds| holds.disk);
    single("the virtual IP was active", |holds| holds.address);
    single("the database ran", |holds| holds.database);
    for (name, holds) in holds {
        if holds.address && !holds.disk {
            found.insert(format!("{name} had the virtual IP without the shared disk"));
        }
        if holds.database && !holds.address {
            found.insert(format!("the database ran on {name} without the virtual IP"));
        }
    }
    found
}

/// Watches until it is dropped.
#[derive(Debug)]
pub(crate) struct Watch {
    seen: Arc<Mutex<Seen>>,
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Watch {
    /// Starts watching who has the disk, the address and the database.
    pub fn start(hosts: &[&Host]) -> Self {
        let seen = Arc::new(Mutex::new(Seen::default()));
        let stop = Arc::new(AtomicBool::new(false));
        let hosts: Vec<Host> = hosts.iter().map(|host| (*host).clone()).collect();
        let thread = {
            let (seen, stop) = (Arc::clone(&seen), Arc::clone(&stop));
            std::thread::spawn(move || look(&hosts, &seen, &stop))
        };
        Self {
            seen,
            stop,
            thread: Some(thread),
        }
    }

    /// What was seen so far.
    pub fn seen(&self) -> Seen {
        self.seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        if let Some(thread) = self.thread.take() {
            // Its panic, if any, was printed already.
            let _ = thread.join();
        }
    }
}

fn look(hosts: &[Host], seen: &Mutex<Seen>, stop: &AtomicBool) {
    for round in 0_usize.. {
        if stop.load(Ordering::Relaxed) {
            return;
        }
        let look = || -> Vec<(&str, Holds)> {
            let with_processes = round.is_multiple_of(PROCESSES_EACH);
            let one = |host| (Host::name(host), Holds::of(host, with_processes));
            hosts.iter().map(one).collect()
        };
        let now = look();
        let at = Instant::now();
        let mut found = wrong(&now);
        if !found.is_empty() {
            // The hosts are looked at one after the other, and a service may move meanwhile: what is seen twice in a row was
            // there in between.
            let again = wrong(&look());
            found.retain(|what| again.contains(what));
        }
        let mut seen = seen.lock().unwrap_or_else(PoisonError::into_inner);
        if seen.wrong.len() < WRONG_MAX {
            seen.wrong.extend(found.into_iter().map(|what| (at, what)));
        }
        drop(seen);
        std::thread::sleep(PERIOD);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_lab::{Lab, LabOptions};

    #[test]
    fn two_owners_and_a_broken_order_are_wrong() {
        let holds = |disk, address, database| Holds {
            disk,
            address,
            database,
        };
        let (all, none) = (holds(true, true, true), Holds::default());
        assert!(wrong(&[("a", all), ("b", none)]).is_empty());
        let stopping = [holds(true, true, false), holds(true, false, false)];
        for half in stopping {
            assert!(wrong(&[("a", half), ("b", none)]).is_empty());
        }
        let said = |holds: &[(&str, Holds)]| Vec::from_iter(wrong(holds)).join("; ");
        assert_eq!(
            said(&[("a", all), ("b", holds(true, true, false))]),
            "the shared disk was mounted on a and b at once; the virtual IP was active on a and b at once"
        );
        assert_eq!(
            said(&[("a", holds(false, true, false))]),
            "a had the virtual IP without the shared disk"
        );
        assert_eq!(
            said(&[("a", holds(true, false, true))]),
            "the database ran on a without the virtual IP"
        );
    }

    #[test]
    fn a_double_mount_is_noticed() {
        let lab = match Lab::up(&LabOptions::new("test-double", &["n1", "n2"])) {
            Err(error) if error.is_about_the_machine() => {
                eprintln!("SKIPPED: a_double_mount_is_noticed: {error}");
                return;
            }
            other => other.expect("the lab comes up"),
        };
        let hosts: Vec<&Host> = lab.hosts().iter().collect();
        let watch = Watch::start(&hosts);
        hosts[0].run(["mount", "/dev/shared", "/mnt"]).unwrap();
        std::thread::sleep(PERIOD * 5);
        assert!(watch.seen().wrong.is_empty());
        // Nothing in the machine's kernel stands in the way, as nothing would between two real hosts.
        hosts[1].run(["mount", "/dev/shared", "/mnt"]).unwrap();
        let deadline = Instant::now() + Duration::from_secs(10);
        while watch.seen().wrong.is_empty() {
            assert!(Instant::now() < deadline, "two owners are seen");
            std::thread::sleep(PERIOD);
        }
        let seen = watch.seen();
        assert_eq!(
            seen.wrong[0].1,
            "the shared disk was mounted on n1 and n2 at once"
        );
    }
}
