//! What the daemons of the lab's hosts wrote into their journals.

use quorate_core::api::reason::LogLine;
use quorate_lab::Host;

use crate::cluster::{Call, Cluster, Quorate};

impl Quorate<'_> {
    /// What each host that is up has written since then (seconds since 1970), stamped with such times.
    pub(super) fn journals(&self, since_s: f64) -> impl Iterator<Item = (&Host, String)> {
        let since = format!("@{since_s:.0}");
        self.live().into_iter().map(move |host| {
            let form = ["journalctl", "-q", "-o", "short-unix", "-t", "quorate"];
            let words = [&form[..], &["--since", &since]].concat();
            (host, host.run(words).unwrap_or_default())
        })
    }
}

/// `1700000000.123456 server1 quorate[59]: stop of db completed in 84 ms.`
pub(super) fn logged_stop(line: &str) -> Option<Call> {
    let (head, text) = line.split_once("]: ")?;
    let LogLine::Completed {
        action,
        resource,
        took_ms,
    } = LogLine::read(text)
    else {
        return None;
    };
    (action == "stop").then_some(Call {
        resource,
        action,
        took_s: std::time::Duration::from_millis(took_ms).as_secs_f64(),
        ended_s: Some(head.split(' ').next()?.parse().ok()?),
    })
}

/// `1700000000.123456 server1 quorate[59]: This node is the leader in term 7.`
pub(super) fn led_term(line: &str) -> Option<u64> {
    match LogLine::read(line.split_once("]: ")?.1) {
        LogLine::Leading { term } => Some(term),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stop_is_read_from_the_journal() {
        let line = "1700000000.500000 server1 quorate[59]: stop of db completed in 84 ms.";
        let stop = Call {
            resource: "db".to_owned(),
            action: "stop".to_owned(),
            took_s: 0.084,
            ended_s: Some(1_700_000_000.5),
        };
        assert_eq!(logged_stop(line), Some(stop));
        assert_eq!(
            logged_stop("1700000000.5 server1 quorate[59]: start of db completed in 84 ms."),
            None
        );
    }

    #[test]
    fn a_term_is_read_from_the_journal() {
        let line = "1700000000.500000 server1 quorate[59]: This node is the leader in term 7.";
        assert_eq!(led_term(line), Some(7));
    }
}
