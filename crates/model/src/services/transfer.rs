//! The log of a database: how long whole state transfers took, against the time that the cluster gives them.

use super::Surroundings;
use super::lines::lines;
use crate::diag::{Code, Diagnostic, Span};
use crate::times;

/// A measured transfer may become so many times as long before it must not be cut off.
const GROWTH: u64 = 3;

/// How a server begins the line in which it asks the others for what it lacks.
const ASKED: &str = "WSREP: ####### IST uuid:";
/// The same for what it got.
const INSTALLED: &str = "WSREP: Installed new state from SST: ";

/// How this server joined the others once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Join {
    /// It got everything (SST), not only the transactions that it had missed (IST).
    pub is_whole: bool,
    took_ms: u64,
    span: Span,
}

/// Judges the longest transfer against the shortest promotion timeout.
pub(super) fn check(text: &str, surroundings: &Surroundings) -> Vec<Diagnostic> {
    let Some(longest) = joins(text)
        .into_iter()
        .filter(|join| join.is_whole)
        .max_by_key(|join| join.took_ms)
    else {
        return Vec::new();
    };
    let Some(timeout_ms) = surroundings.promote_timeout_ms else {
        return Vec::new();
    };
    let wanted_ms = longest.took_ms * GROWTH;
    if wanted_ms <= timeout_ms {
        return Vec::new();
    }
    let seconds = longest.took_ms.div_ceil(1000);
    let advised = times::spell(wanted_ms.div_ceil(60_000) * 60_000);
    vec![
        Diagnostic::new(
            Code::ShortTimeout,
            format!(
                "a state transfer took {seconds} s, but the galera promote timeout is only {}",
                times::spell(timeout_ms)
            ),
        )
        .at(longest.span, "the transfer finished here")
        .because(
            "the promote operation waits for the transfer; if it times out, the promotion fails \
             and the transfer restarts from scratch",
        )
        .help(format!("set `op promote interval=0 timeout={advised}`")),
    ]
}

/// Whether `joins` reads anything from a line.
#[must_use]
pub fn tells_of_a_join(line: &str) -> bool {
    line.contains(ASKED) || line.contains(INSTALLED)
}

/// From the request (`IST uuid:... f: 1071, l: 1225`: what is missing, from 0 where all is) to the state that was
/// installed. The scripts that transfer it tell their own part, each in another way and place.
#[must_use]
pub fn joins(text: &str) -> Vec<Join> {
    let mut asked = None;
    let mut found = Vec::new();
    for line in lines(text, &[]) {
        if let Some((_, request)) = line.text.split_once(ASKED) {
            let first = request.split_once(" f: ").and_then(|(_, rest)| {
                let number = rest.split(',').next()?;
                number.trim().parse::<u64>().ok()
            });
            asked = moment_ms(line.text).zip(first);
        } else if let Some((_, state)) = line.text.split_once(INSTALLED) {
            let position = state
                .rsplit(':')
                .next()
                .and_then(|n| n.trim().parse::<u64>().ok());
            let (Some((from_ms, first)), Some(to_ms)) = (asked.take(), moment_ms(line.text)) else {
                continue;
            };
            found.push(Join {
                // Who gets what is missing only stays, for the moment, where it was.
                is_whole: position.is_none_or(|position| position + 1 != first),
                // Over midnight of the last day of a month: not measured.
                took_ms: to_ms.saturating_sub(from_ms),
                span: line.span,
            });
        }
    }
    found
}

/// Milliseconds since the month began, of `2026-12-18  3:56:25 ...`.
fn moment_ms(line: &str) -> Option<u64> {
    let mut words = line.split_whitespace();
    let day: u64 = words.next()?.get(8..10)?.parse().ok()?;
    let mut parts = words.next()?.split(':').map(str::parse::<u64>);
    let mut next = || parts.next()?.ok();
    let (hour, minute, second) = (next()?, next()?, next()?);
    let fits = day <= 31 && hour < 24 && minute < 60 && second <= 60;
    fits.then(|| (((day * 24 + hour) * 60 + minute) * 60 + second) * 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "\
2026-11-22  5:48:10 2 [Note] WSREP: ####### IST uuid:00000000-0000-0000-0000-000000000000 f: 0, l: 2836, STRv: 3
2026-11-22  5:53:14 2 [Note] WSREP: Installed new state from SST: b56129c8-fa95-11f1-9c13-2241b3160f8e:3447
2026-11-22  6:48:10 1 [Note] WSREP: ####### IST uuid:b56129c8-fa95-11f1-9c13-2241b3160f8e f: 5071, l: 5225, STRv: 3
2026-11-22 16:58:10 1 [Note] WSREP: Installed new state from SST: b56129c8-fa95-11f1-9c13-2241b3160f8e:5070
2026-11-22 17:48:10 1 [Note] WSREP: ####### IST uuid:b56129c8-fa95-11f1-9c13-2241b3160f8e f: 6071, l: 9225, STRv: 3
2026-11-22 17:48:20 1 [Note] WSREP: Installed new state from SST: b56129c8-fa95-11f1-9c13-2241b3160f8e:9300
";

    #[test]
    fn a_server_gets_all_or_what_it_missed() {
        let found: Vec<(bool, u64)> = joins(LOG)
            .iter()
            .map(|join| (join.is_whole, join.took_ms))
            .collect();
        assert_eq!(
            found,
            [(true, 304_000), (false, 36_600_000), (true, 10_000)],
            "the last asked for less than it got"
        );
    }

    #[test]
    fn a_promotion_must_outlast_the_transfer() {
        let with = |promote_timeout_ms| Surroundings {
            promote_timeout_ms,
            ..Surroundings::default()
        };
        assert!(check(LOG, &with(None)).is_empty());
        assert!(check(LOG, &with(Some(1_000_000))).is_empty());
        let found = check(LOG, &with(Some(600_000)));
        assert!(found[0].message.contains("took 304 s"), "{found:?}");
        assert!(
            found[0]
                .help
                .iter()
                .any(|help| help.contains("timeout=16m") || help.contains("timeout=960s")),
            "{found:?}"
        );
    }
}
