//! The table that says whether a member is up, and whether it must be fenced.
//!
//! The rows are what `crm_simulate` prints for every combination of the four columns. They do not overlap, so their order means
//! nothing. A cell is a set of values, each of which is one bit.

use quorate_model::status::NodeState;

use super::Presence::{self, Offline, Online, Pending};
use super::Unclean::{self, DaemonLost, Lost, NeverSeen, Refused, Requested};
use crate::score::{self, parse_bool};

// What is asked of the node: `expected`, and the attributes `shutdown` and `terminate`.
const UP: u16 = 1 << 0;
const DOWN: u16 = 1 << 1;
const LEAVE: u16 = 1 << 2;
const FENCE: u16 = 1 << 3;
// `in_ccm`.
const IN: u16 = 1 << 4;
const OUT: u16 = 1 << 5;
const UNSEEN: u16 = 1 << 6;
// `crmd`.
const RUNS: u16 = 1 << 7;
const GONE: u16 = 1 << 8;
// `join`.
const JOINED: u16 = 1 << 9;
const JOINING: u16 = 1 << 10;
const LEFT: u16 = 1 << 11;
const BANNED: u16 = 1 << 12;

const ANY: u16 = u16::MAX;

type Row = ([u16; 4], Presence, Option<Unclean>);

#[rustfmt::skip]
const WITH_FENCING: &[Row] = &[
    ([UP,     IN,     RUNS, JOINED],           Online,  None),
    ([LEAVE,  ANY,    RUNS, ANY],              Online,  None),
    ([UP,     IN,     RUNS, JOINING | LEFT],   Pending, None),
    ([DOWN,   IN,     ANY,  !BANNED],          Pending, None),
    ([DOWN,   OUT,    RUNS, !BANNED],          Pending, None),
    ([DOWN,   OUT,    GONE, !BANNED],          Offline, None),
    ([LEAVE,  ANY,    GONE, ANY],              Offline, None),
    ([FENCE,  OUT,    GONE, LEFT],             Offline, None),
    ([UP,     IN,     GONE, !BANNED],          Online,  Some(DaemonLost)),
    ([FENCE,  IN,     ANY,  !BANNED],          Online,  Some(Requested)),
    ([!LEAVE, IN,     ANY,  BANNED],           Online,  Some(Refused)),
    ([UP,     OUT,    ANY,  !BANNED],          Offline, Some(Lost)),
    ([FENCE,  OUT,    RUNS, !BANNED],          Offline, Some(Requested)),
    ([FENCE,  OUT,    GONE, JOINED | JOINING], Offline, Some(Requested)),
    ([!LEAVE, OUT,    ANY,  BANNED],           Offline, Some(Refused)),
    ([!LEAVE, UNSEEN, ANY,  ANY],              Offline, Some(NeverSeen)),
];

/// A node that is not a full member is assumed to run nothing.
#[rustfmt::skip]
const WITHOUT_FENCING: &[Row] = &[
    ([ANY, IN,  RUNS, JOINED],  Online,  None),
    ([ANY, IN,  RUNS, !JOINED], Offline, None),
    ([ANY, !IN, ANY,  ANY],     Offline, None),
    ([!UP, IN,  GONE, ANY],     Offline, None),
    ([UP,  IN,  GONE, ANY],     Offline, Some(DaemonLost)),
];

/// True, or a number other than 0.
pub(super) fn is_set(text: &str) -> bool {
    parse_bool(text).unwrap_or_else(|| score::parse(text) != 0)
}

pub(super) fn has_daemon(entry: &NodeState) -> bool {
    (entry.crmd.as_deref()).is_some_and(|it| it == "online" || is_set(it))
}

/// Looks up the entry of a member.
pub(super) fn of(
    entry: &NodeState,
    is_leaving: bool,
    must_terminate: bool,
    fencing: bool,
) -> (Presence, Option<Unclean>) {
    let asked = match (
        is_leaving,
        must_terminate && fencing,
        entry.expected.as_deref(),
    ) {
        (true, ..) => LEAVE,
        (false, true, _) => FENCE,
        (false, false, Some("member")) => UP,
        (false, false, _) => DOWN,
    };
    let membership = match entry.in_cluster.as_deref().map(is_set) {
        Some(true) => IN,
        Some(false) => OUT,
        None => UNSEEN,
    };
    let daemon = if has_daemon(entry) { RUNS } else { GONE };
    let join = match entry.join.as_deref() {
        Some("member") => JOINED,
        Some("banned") => BANNED,
        Some("down") | None => LEFT,
        Some(_) => JOINING,
    };
    let table = if fencing {
        WITH_FENCING
    } else {
        WITHOUT_FENCING
    };
    let row = table
        .iter()
        .find(|row| matches(row, [asked, membership, daemon, join]));
    row.map_or((Offline, Some(NeverSeen)), |row| (row.1, row.2))
}

fn matches(row: &Row, values: [u16; 4]) -> bool {
    row.0
        .iter()
        .zip(values)
        .all(|(cell, value)| cell & value != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_combination_has_exactly_one_row() {
        for asked in [UP, DOWN, LEAVE, FENCE] {
            for membership in [IN, OUT, UNSEEN] {
                for daemon in [RUNS, GONE] {
                    for join in [JOINED, JOINING, LEFT, BANNED] {
                        let values = [asked, membership, daemon, join];
                        for table in [WITH_FENCING, WITHOUT_FENCING] {
                            let rows = table.iter().filter(|row| matches(row, values));
                            assert_eq!(rows.count(), 1, "{values:?}");
                        }
                    }
                }
            }
        }
    }
}
