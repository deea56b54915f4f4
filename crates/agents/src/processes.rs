//! What `/proc` tells of processes: who they are, whose children they are.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use std::{fs, io};

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open};

/// How often a short wait checks a process when no pidfd is available (Linux before 5.3, some sandboxes).
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A process that cannot be mistaken for a later one with the same number.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, minicbor::Encode, minicbor::Decode,
)]
pub struct ProcessId {
    /// Its number.
    #[n(0)]
    pub pid: i32,
    /// When it started, in clock ticks since boot.
    #[n(1)]
    pub start_ticks: u64,
}

/// The few fields of `/proc/PID/stat` that are used here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// The process.
    pub id: ProcessId,
    /// Its parent.
    pub parent: i32,
    /// Dead, and not yet waited for.
    pub is_zombie: bool,
}

fn parse_stat(text: &str) -> Option<Stat> {
    // The command name stands in parentheses and may hold blanks and parentheses of its own.
    let (number, rest) = text.split_once(' ')?;
    let rest = &rest[rest.rfind(')')? + 1..];
    let fields: Vec<&str> = rest.split_ascii_whitespace().collect();
    Some(Stat {
        id: ProcessId {
            pid: number.parse().ok()?,
            start_ticks: fields.get(19)?.parse().ok()?,
        },
        parent: fields.get(1)?.parse().ok()?,
        is_zombie: matches!(fields.first(), Some(&"Z" | &"X")),
    })
}

/// Reads one process; `None` when it is gone.
#[must_use]
pub fn stat(pid: i32) -> Option<Stat> {
    parse_stat(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

impl ProcessId {
    /// This very process is there and not a zombie.
    #[must_use]
    pub fn is_alive(self) -> bool {
        stat(self.pid).is_some_and(|stat| stat.id == self && !stat.is_zombie)
    }

    /// It has certainly exited. One that cannot be looked at, for want of a descriptor, may be there: neither this nor `is_alive`
    /// holds.
    #[must_use]
    pub fn is_gone(self) -> bool {
        match fs::read_to_string(format!("/proc/{}/stat", self.pid)) {
            Ok(text) => parse_stat(&text).is_some_and(|stat| stat.id != self || stat.is_zombie),
            Err(error) => {
                let went_meanwhile = rustix::io::Errno::SRCH.raw_os_error();
                error.kind() == io::ErrorKind::NotFound
                    || error.raw_os_error() == Some(went_meanwhile)
            }
        }
    }

    /// Waits for its exit; `false` where it goes on for longer than this.
    #[must_use]
    pub fn exits_within(self, limit: Duration) -> bool {
        let Some(Ok(pidfd)) = self
            .number()
            .map(|pid| pidfd_open(pid, PidfdFlags::empty()))
        else {
            let began = Instant::now();
            while self.is_alive() && began.elapsed() < limit {
                std::thread::sleep(POLL_INTERVAL);
            }
            return !self.is_alive();
        };
        // Only now is it certain that the descriptor is of the one we mean.
        if self.is_alive() {
            let limit = Timespec {
                tv_sec: i64::try_from(limit.as_secs()).unwrap_or(i64::MAX),
                tv_nsec: i64::from(limit.subsec_nanos()),
            };
            // Whether it is over or was interrupted: the process itself tells.
            let _ = poll(&mut [PollFd::new(&pidfd, PollFlags::IN)], Some(&limit));
        }
        !self.is_alive()
    }

    /// Its number as the kernel interface wants it.
    #[must_use]
    pub fn number(self) -> Option<Pid> {
        Pid::from_raw(self.pid)
    }
}

/// All processes of this pid namespace.
#[must_use]
pub fn all() -> Vec<Stat> {
    let Ok(entries) = fs::read_dir("/proc") else {
        return Vec::new();
    };
    entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
        .filter_map(stat)
        .collect()
}

/// Living descendants of the given processes, parents before children; the given ones are not among them.
#[must_use]
pub fn descendants(of: &[i32]) -> Vec<Stat> {
    let mut children: BTreeMap<i32, Vec<Stat>> = BTreeMap::new();
    for stat in all() {
        children.entry(stat.parent).or_default().push(stat);
    }
    let mut found = Vec::new();
    let mut todo: Vec<i32> = of.to_vec();
    while let Some(parent) = todo.pop() {
        // Taken out, so that a parent link that changed under us cannot make a circle.
        for child in children.remove(&parent).unwrap_or_default() {
            todo.push(child.id.pid);
            if !child.is_zombie {
                found.push(child);
            }
        }
    }
    found
}

/// How long a round of killing waits for a process that does not end at once.
const ROUND: Duration = Duration::from_millis(2);

/// Kills every descendant of `of` (its own children and what they left to a subreaper), until none is left or
/// the time is over; how many are left. Whoever forks faster than this is left to the next attempt.
pub fn kill_descendants(of: i32, within: Duration) -> usize {
    kill_all(within, || descendants(&[of]))
}

/// Kills every process whose environment holds this line, with its descendants, as `kill_descendants` does.
pub fn kill_with_environment(line: &str, within: Duration) -> usize {
    kill_all(within, || {
        let mut living = with_environment(line);
        let pids: Vec<i32> = living.iter().map(|stat| stat.id.pid).collect();
        // Some have given themselves another environment.
        living.extend(descendants(&pids));
        living
    })
}

/// Longer than asked for nobody is killed who forks all the time.
const FORKING: Duration = Duration::from_secs(5);

/// By time, not by rounds: on a host with many processes each look at them takes long, and somebody waits for the end. Not before all that
/// are left were killed an earlier time: what has just been found may have begun others a moment before.
fn kill_all(within: Duration, living: impl Fn() -> Vec<Stat>) -> usize {
    let began = Instant::now();
    let mut killed: Vec<ProcessId> = Vec::new();
    loop {
        let living = living();
        let are_known = living.iter().all(|process| killed.contains(&process.id));
        for process in &living {
            if let Some(pid) = process.id.number() {
                // It may have ended by itself since.
                let _ = rustix::process::kill_process(pid, Signal::KILL);
            }
        }
        let limit = if are_known { within } else { within + FORKING };
        if living.is_empty() || began.elapsed() >= limit {
            return living.len();
        }
        killed = living.iter().map(|process| process.id).collect();
        // One that waits in the kernel is not waited for: the next round begins.
        living.iter().all(|process| process.id.exits_within(ROUND));
    }
}

/// Processes whose environment holds this line (`NAME=value`).
#[must_use]
pub fn with_environment(line: &str) -> Vec<Stat> {
    let line = line.as_bytes();
    all()
        .into_iter()
        .filter(|stat| !stat.is_zombie)
        .filter(|stat| {
            fs::read(format!("/proc/{}/environ", stat.id.pid))
                .is_ok_and(|all| all.split(|byte| *byte == 0).any(|entry| entry == line))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_parentheses_does_not_confuse() {
        let text = "42 (a) (b c) S 7 42 42 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 99 1 2";
        let stat = parse_stat(text).expect("a stat line");
        assert_eq!((stat.id.pid, stat.parent, stat.id.start_ticks), (42, 7, 99));
        assert!(!stat.is_zombie);
    }

    /// Each look at the processes of a busy host took so long that the leader had given the answer up.
    #[test]
    fn killing_ends_with_its_time_though_something_is_left() {
        let looks = std::cell::Cell::new(0);
        let undying = Stat {
            id: ProcessId {
                pid: i32::MAX,
                start_ticks: 0,
            },
            parent: 1,
            is_zombie: false,
        };
        let left = kill_all(Duration::ZERO, || {
            looks.set(looks.get() + 1);
            vec![undying]
        });
        assert_eq!((left, looks.get()), (1, 2));
    }

    /// The supervisor had no processor for a while: the first one had begun another one just before it was killed.
    #[test]
    fn what_was_begun_by_the_last_one_killed_is_killed_as_well() {
        let looks = std::cell::Cell::new(0);
        let left = kill_all(Duration::ZERO, || {
            looks.set(looks.get() + 1);
            let pid = i32::MAX - looks.get();
            let id = ProcessId {
                pid,
                start_ticks: 0,
            };
            let process = Stat {
                id,
                parent: 1,
                is_zombie: false,
            };
            Vec::from_iter((looks.get() < 3).then_some(process))
        });
        assert_eq!((left, looks.get()), (0, 3));
    }

    #[test]
    fn finds_itself() {
        let me = i32::try_from(std::process::id()).expect("a pid fits");
        assert!(stat(me).expect("own stat").id.is_alive());
    }
}
