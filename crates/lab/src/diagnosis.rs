//! What is printed after a failed drill or test, before the lab and its evidence are removed.

use std::fmt::Write as _;
use std::sync::mpsc::channel;
use std::time::{Duration, SystemTime};

use crate::{Host, Lab};

/// How long a host may take to answer. After a failed drill it may be frozen, or its disk may hang.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
const POWER_EVENTS_MAX: usize = 6;

/// Each host's latest power events, `status`, `history` and logs. All hosts are asked, because their views may differ.
#[must_use]
pub fn of(lab: &Lab) -> String {
    let mut text = String::new();
    for host in lab.hosts() {
        let sections = [
            ("power", power_events(host)),
            ("quorate status", ask(host, "quorate status")),
            ("quorate history", ask(host, "quorate history -n 40")),
            ("probes", ask(host, "journalctl -q -u quorate-watch -n 40")),
            ("journal", ask(host, "journalctl -q -p warning -n 40")),
            (
                "database log",
                ask(host, "tail -n 60 /var/log/mysql/error.log"),
            ),
        ];
        for (title, content) in sections {
            let _ = write!(text, "\n    --- {}: {title}", host.name());
            for line in content.lines() {
                let _ = write!(text, "\n    {line}");
            }
        }
    }
    text
}

fn power_events(host: &Host) -> String {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let mut log = host.power_log();
    // A fence device's monitors would push out the resets and boots.
    log.retain(|(_, event)| !event.starts_with("get ") && event != "done");
    let mut text = String::new();
    for (at, event) in &log[log.len().saturating_sub(POWER_EVENTS_MAX)..] {
        let _ = writeln!(text, "{:.0} s ago: {event}", now.as_secs_f64() - at);
    }
    text
}

/// What a command prints on the host, whatever its exit code, or why it printed nothing.
fn ask(host: &Host, line: &'static str) -> String {
    let (host, (sender, answer)) = (host.clone(), channel());
    // A command that hangs ends with the lab.
    std::thread::spawn(move || sender.send(host.output(line.split(' '))));
    match answer.recv_timeout(ANSWER_TIMEOUT) {
        Ok(Ok(output)) => {
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
        }
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no answer within {} s", ANSWER_TIMEOUT.as_secs()),
    }
}
