//! Whether a database server may serve, decided from what it says of itself.

use std::time::{Duration, Instant};

/// Within this time whoever joins has asked for the state. One that has not has the data already.
const JOINING_MAX: Duration = Duration::from_secs(5);

/// What the server said. Names follow its variables.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Facts {
    /// `wsrep_on`: it is part of a Galera cluster at all.
    pub is_galera: bool,
    /// `wsrep_local_state`: 1 joining, 2 donor or desynced, 3 joined, 4 synced.
    pub local_state: u32,
    /// `wsrep_local_state_comment`.
    pub local_state_comment: String,
    /// `wsrep_cluster_status`: `Primary` or not.
    pub cluster_status: String,
    /// `wsrep_ready`.
    pub is_ready: bool,
    /// `wsrep_reject_queries` other than `NONE`.
    pub rejects_queries: bool,
    /// `wsrep_desync`: an operator took it out of flow control.
    pub is_desynced: bool,
    /// `read_only`.
    pub is_read_only: bool,
    /// `wsrep_sst_method`: some methods block the donor.
    pub sst_method: String,
    /// Database servers in its component, itself and joining ones included (`wsrep_incoming_addresses`).
    pub servers: usize,
}

impl Facts {
    /// Whether a state transfer holds a read lock on the donor for its whole duration.
    fn transfer_blocks(&self) -> bool {
        let method = self.sst_method.to_ascii_lowercase();
        method.starts_with("rsync") || method == "mysqldump"
    }
}

/// What earlier answers tell of the others: of those in its component a server does not say which have data.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Memory {
    /// When it was last synced with no other server beside it, while nobody else can have got the data.
    alone_at: Option<Instant>,
    /// It was a donor when it was last asked.
    is_donor: bool,
}

impl Memory {
    /// Takes up what the server says at `now`.
    pub fn note(&mut self, facts: &Facts, now: Instant) {
        let was_donor = std::mem::replace(&mut self.is_donor, facts.local_state == 2);
        let is_synced = facts.local_state == 4 && facts.cluster_status == "Primary";
        self.alone_at = match self.alone_at {
            _ if is_synced && facts.servers <= 1 => Some(now),
            alone_at if self.is_donor => alone_at,
            // Others have come, and have yet to ask for the state.
            Some(at) if is_synced && !was_donor && now.duration_since(at) < JOINING_MAX => Some(at),
            _ => None,
        };
    }

    /// No other server has the data, as far as is known.
    #[must_use]
    pub fn is_only(&self) -> bool {
        self.alone_at.is_some()
    }
}

/// What the operator wants to count as available.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Policy {
    /// A donor whose state transfer does not block it may serve.
    pub available_when_donor: bool,
    /// A read-only server may not serve.
    pub disable_when_read_only: bool,
}

/// The answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// It may serve.
    pub serves: bool,
    /// One sentence with the reason.
    pub reason: String,
}

impl Verdict {
    /// It may serve.
    #[must_use]
    pub fn up(reason: impl Into<String>) -> Self {
        Self {
            serves: true,
            reason: reason.into(),
        }
    }

    /// It may not.
    #[must_use]
    pub fn down(reason: impl Into<String>) -> Self {
        Self {
            serves: false,
            reason: reason.into(),
        }
    }
}

/// Decides. The first reason against wins, the most fundamental one first.
#[must_use]
pub fn judge(facts: &Facts, memory: Memory, policy: Policy) -> Verdict {
    if !facts.is_galera {
        return Verdict::down("This server is not part of a Galera cluster (wsrep_on is OFF).");
    }
    if facts.cluster_status != "Primary" {
        return Verdict::down(format!(
            "The Galera component of this server is not primary (wsrep_cluster_status is '{}').",
            facts.cluster_status
        ));
    }
    if facts.rejects_queries {
        return Verdict::down("This server rejects queries (wsrep_reject_queries is set).");
    }
    let state = match facts.local_state {
        4 => Verdict::up("Galera node is synced."),
        2 => donor(facts, memory, policy),
        state => Verdict::down(format!(
            "Galera node is not synced (wsrep_local_state is {state}, {}).",
            facts.local_state_comment
        )),
    };
    if !state.serves {
        return state;
    }
    if !facts.is_ready {
        return Verdict::down("Galera node is not ready for queries (wsrep_ready is OFF).");
    }
    if policy.disable_when_read_only && facts.is_read_only {
        return Verdict::down("Galera node is read-only.");
    }
    state
}

fn donor(facts: &Facts, memory: Memory, policy: Policy) -> Verdict {
    if facts.is_desynced {
        return Verdict::down("Galera node was desynced by an operator (wsrep_desync is ON).");
    }
    // The others are being filled. To be taken out would only add the time that a load balancer needs to trust this
    // server again, also where an arbitrator joins, which is over at once.
    // Not by a method that blocks it: the first of several others that has the data is the better server, and nobody tells when that is.
    if facts.servers <= 2 || memory.is_only() && !facts.transfer_blocks() {
        return Verdict::up("Galera node is a donor, but no other server is available.");
    }
    if !policy.available_when_donor {
        return Verdict::down(
            "Galera node is a donor or desynced. Use option -a to keep it available.",
        );
    }
    if facts.transfer_blocks() {
        return Verdict::down(format!(
            "Galera node is a donor and is blocked by a state transfer with {}. mariabackup does not block the donor.",
            facts.sst_method
        ));
    }
    Verdict::up("Galera node is a donor with a non-blocking state transfer.")
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "nothing else makes an `Instant`")]
mod tests {
    use super::*;

    fn synced() -> Facts {
        Facts {
            is_galera: true,
            local_state: 4,
            local_state_comment: "Synced".into(),
            cluster_status: "Primary".into(),
            is_ready: true,
            sst_method: "rsync".into(),
            servers: 3,
            ..Facts::default()
        }
    }

    fn verdict(change: impl FnOnce(&mut Facts), policy: Policy) -> bool {
        let mut facts = synced();
        change(&mut facts);
        judge(&facts, Memory::default(), policy).serves
    }

    #[test]
    fn each_fact_decides() {
        let plain = Policy::default();
        let donors = Policy {
            available_when_donor: true,
            ..plain
        };
        let writers = Policy {
            disable_when_read_only: true,
            ..plain
        };
        assert!(verdict(|_| (), plain));
        assert!(!verdict(|f| f.is_galera = false, plain));
        assert!(!verdict(|f| f.cluster_status = "non-Primary".into(), plain));
        assert!(!verdict(|f| f.rejects_queries = true, plain));
        assert!(!verdict(|f| f.is_ready = false, plain));
        assert!(!verdict(|f| f.local_state = 1, plain));
        assert!(!verdict(|f| f.local_state = 3, plain));
        assert!(verdict(|f| f.is_read_only = true, plain));
        assert!(!verdict(|f| f.is_read_only = true, writers));
        assert!(!verdict(|f| f.local_state = 2, plain));
        assert!(!verdict(|f| f.local_state = 2, donors), "rsync blocks");
        let backup = |f: &mut Facts| {
            f.local_state = 2;
            f.sst_method = "mariabackup".into();
        };
        assert!(verdict(backup, donors));
        assert!(!verdict(
            |f| {
                backup(f);
                f.is_desynced = true;
            },
            donors
        ));
    }

    #[test]
    fn a_donor_that_its_transfer_blocks_does_not_serve() {
        let accepting = Policy {
            available_when_donor: true,
            ..Policy::default()
        };
        for (method, serves) in [
            ("rsync_wan", false),
            ("mysqldump", false),
            ("mariabackup", true),
            ("xtrabackup-v2", true),
        ] {
            let donor = Facts {
                local_state: 2,
                sst_method: method.into(),
                ..synced()
            };
            let verdict = judge(&donor, Memory::default(), accepting);
            assert_eq!(verdict.serves, serves, "{method}");
            assert_eq!(verdict.reason.contains(method), !serves);
            let only = Memory {
                alone_at: Some(Instant::now()),
                is_donor: true,
            };
            assert_eq!(judge(&donor, only, Policy::default()).serves, serves);
        }
    }

    #[test]
    fn a_donor_serves_where_nobody_else_can() {
        let plain = Policy::default();
        let donor = |servers: usize| {
            move |f: &mut Facts| {
                f.local_state = 2;
                f.servers = servers;
            }
        };
        // An arbitrator joins one server; a server joins one.
        assert!(verdict(donor(1), plain));
        assert!(verdict(donor(2), plain));
        assert!(!verdict(donor(3), plain));
        let taken_out = |f: &mut Facts| {
            donor(2)(f);
            f.is_desynced = true;
        };
        assert!(!verdict(taken_out, plain), "the operator said so");
    }

    /// Whether it serves after each answer: seconds, `wsrep_local_state`, servers.
    fn serves(answers: &[(u64, u32, usize)]) -> Vec<bool> {
        let (begun, mut memory) = (Instant::now(), Memory::default());
        let mut one = |&(seconds, local_state, servers): &(u64, u32, usize)| {
            let facts = Facts {
                local_state,
                servers,
                sst_method: "mariabackup".into(),
                ..synced()
            };
            memory.note(&facts, begun + Duration::from_secs(seconds));
            judge(&facts, memory, Policy::default()).serves
        };
        answers.iter().map(&mut one).collect()
    }

    #[test]
    fn the_only_one_with_data_serves_while_it_fills_several() {
        // Two join at once: none of them can take its place.
        let filling = [(0, 4, 1), (2, 4, 3), (4, 2, 3), (600, 2, 3)];
        assert_eq!(serves(&filling), [true; 4]);
        // One has the data, and the other is filled next.
        let next = [(0, 4, 1), (2, 2, 3), (600, 4, 3), (602, 2, 3)];
        assert_eq!(serves(&next), [true, true, true, false]);
        // The second one got the few transactions that it had missed in between two answers.
        let quick = [(0, 4, 1), (2, 4, 2), (3600, 4, 2), (3602, 2, 3)];
        assert_eq!(serves(&quick), [true, true, true, false]);
        // Nobody knows who is synced beside it.
        assert_eq!(serves(&[(0, 4, 3), (2, 2, 3)]), [true, false]);
        assert_eq!(serves(&[(0, 2, 3)]), [false]);
    }
}
