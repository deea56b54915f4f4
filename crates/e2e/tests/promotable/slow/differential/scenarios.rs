//! What is done to both clusters. `db` is the clone's primitive; `app` runs with the promoted instance, after its promotion.

use super::transcript::Call;
use Step::{Await, Called, Cleanup, Meta, Online, PowerOff, PowerOn, Score, Script, Standby};

/// Something that the test does.
#[derive(Debug, Clone, Copy)]
pub enum Step {
    /// On this node, the next such call of `db` first runs these shell commands. They may set `rc` and `role`.
    Script(&'static str, &'static str, &'static str),
    /// Sets a node's promotion score.
    Score(&'static str, &'static str),
    /// Sets a meta attribute of the clone.
    Meta(&'static str, &'static str),
    Standby(&'static str),
    Online(&'static str),
    /// Clears the failures.
    Cleanup,
    PowerOff(&'static str),
    PowerOn(&'static str),
    /// Waits until the agent has been called like this.
    Called(&'static str),
    /// Waits until the cluster is idle with these roles on n1, n2 and n3: `P`romoted, `u`npromoted, or `-`.
    Await(&'static str),
}

/// Each begins with all instances running and the scores 100, 50 and 5, so that n1 is promoted.
pub struct Scenario {
    pub name: &'static str,
    /// Not compared.
    pub prepare: &'static [Step],
    pub steps: &'static [Step],
    /// Removes a documented difference from the calls of both clusters, which are in the order of their beginning.
    pub except: fn(&mut Vec<Call>),
}

const STOP: Step = Meta("target-role", "Stopped");
const START: Step = Meta("target-role", "Started");
const STOPPED: &[Step] = &[STOP, Await("---")];
const NO_SCORES: &[Step] = &[
    STOP,
    Await("---"),
    Score("n1", "-1"),
    Score("n2", "-1"),
    Score("n3", "-1"),
];
const PREFER_N2: Step = Score("n2", "1000");

const fn same(name: &'static str, prepare: &'static [Step], steps: &'static [Step]) -> Scenario {
    Scenario {
        name,
        prepare,
        steps,
        except: |_| {},
    }
}

/// Pacemaker 2.1.5 treats an instance whose start has failed as promoted, and demotes it before it stops it. Quorate only stops it.
fn without_demotion(calls: &mut Vec<Call>) {
    calls.retain(|call| !call.action.ends_with("demote"));
    let by_role = ["demote", "promoted", "master", "unpromoted", "slave"];
    for call in calls {
        call.lists.retain(|name, _| {
            name.split_once('_')
                .is_none_or(|(list, _)| !by_role.contains(&list))
        });
    }
}

/// What Pacemaker announces about the fencing that follows depends on whether it fences its own DC.
fn after_the_failed_stop(calls: &mut Vec<Call>) {
    let post_stops = calls
        .iter()
        .enumerate()
        .filter(|(_, call)| call.action == "post-stop");
    if let Some((last, _)) = post_stops.take(2).last() {
        calls.truncate(last + 1);
    }
}

pub const OPERATOR_AND_SCORES: &[Scenario] = &[
    same("start", STOPPED, &[START, Await("Puu")]),
    same("stop", &[], &[STOP, Await("---")]),
    same("switchover by score", &[], &[PREFER_N2, Await("uPu")]),
    same("primary to standby", &[], &[Standby("n1"), Await("-Pu")]),
    same(
        "replica to standby and back",
        &[],
        &[Standby("n3"), Await("Pu-"), Online("n3"), Await("Puu")],
    ),
    same(
        "demote all",
        &[],
        &[Meta("target-role", "Unpromoted"), Await("uuu")],
    ),
    same(
        "start sets the best score late",
        NO_SCORES,
        &[
            Script("n1", "start", "sleep 4; score 100"),
            Script("n2", "start", "score 5"),
            Script("n3", "start", "score 5"),
            START,
            Await("Puu"),
        ],
    ),
    same(
        "first monitor sets all scores",
        &[
            STOP,
            Await("---"),
            Score("n1", "1"),
            Score("n2", "-1"),
            Score("n3", "-1"),
        ],
        &[
            Script(
                "n1",
                "monitor-promoted",
                "score 1000 n2; score 990 n3; sleep 2; score 1001",
            ),
            START,
            Await("Puu"),
        ],
    ),
    same(
        "promote sets a score",
        STOPPED,
        &[
            Script("n1", "promote", "score 101"),
            Script("n3", "post-promote", "sleep 3"),
            START,
            Await("Puu"),
        ],
    ),
    same(
        "post-start sets a better score",
        STOPPED,
        &[
            Script("n3", "post-start", "score 1000"),
            START,
            Await("uuP"),
        ],
    ),
    same(
        "pre-promote sets a better score",
        STOPPED,
        &[
            Script("n2", "pre-promote", "score 1000"),
            START,
            Await("uPu"),
        ],
    ),
    same(
        "demote sets a better score",
        &[],
        &[
            Script("n1", "demote", "score 2000 n3"),
            PREFER_N2,
            Await("uuP"),
        ],
    ),
    same(
        "stop sets a better score",
        &[],
        &[
            Script("n1", "stop", "score 2000 n3"),
            Standby("n1"),
            Await("-uP"),
        ],
    ),
];

pub const FAILURES: &[Scenario] = &[
    Scenario {
        name: "start fails",
        prepare: STOPPED,
        steps: &[Script("n1", "start", "sleep 2; rc=1"), START, Await("-Pu")],
        except: without_demotion,
    },
    same(
        "cleanup after a failed start",
        &[
            STOP,
            Await("---"),
            Script("n3", "start", "rc=1"),
            START,
            Await("Pu-"),
        ],
        &[Cleanup, Await("Puu")],
    ),
    same(
        "promote fails and names a better node",
        STOPPED,
        &[
            Script("n1", "promote", "score 1000 n2; rc=1"),
            START,
            Await("uPu"),
        ],
    ),
    same(
        "demote fails",
        &[],
        &[Script("n1", "demote", "rc=1"), PREFER_N2, Await("uPu")],
    ),
    same(
        "notify fails",
        &[],
        &[
            Script("n3", "pre-demote", "rc=1"),
            Script("n2", "post-promote", "rc=1"),
            PREFER_N2,
            Await("uPu"),
        ],
    ),
    same(
        "replica's monitor fails",
        &[],
        &[Script("n2", "monitor", "rc=1"), Await("Puu")],
    ),
    same(
        "primary's monitor fails",
        &[],
        &[Script("n1", "monitor-promoted", "rc=9"), Await("Puu")],
    ),
    same(
        "primary's process dies",
        &[],
        &[
            Script("n1", "monitor-promoted", "rm $state; role="),
            Await("Puu"),
        ],
    ),
];

pub const FENCING: &[Scenario] = &[
    Scenario {
        name: "stop fails",
        prepare: &[],
        steps: &[Script("n3", "stop", "rc=1"), Standby("n3"), Await("Pu-")],
        except: after_the_failed_stop,
    },
    same("replica's host dies", &[], &[PowerOff("n3"), Await("Pu-")]),
    same(
        "replica's host returns",
        &[PowerOff("n3"), Await("Pu-")],
        &[PowerOn("n3"), Await("Puu")],
    ),
    same("primary's host dies", &[], &[PowerOff("n1"), Await("-Pu")]),
    Scenario {
        name: "a node comes online during the fencing",
        prepare: &[Standby("n3"), Await("Pu-")],
        steps: &[
            PowerOff("n1"),
            Called("pre-demote"),
            Online("n3"),
            Await("-Pu"),
        ],
        // Pacemaker loses this notification with the transition; Quorate delivers it.
        except: |calls| calls.retain(|call| call.action != "post-stop"),
    },
];
