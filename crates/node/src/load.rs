//! The host's cores and load, for the limit on operations.

use std::sync::mpsc::Sender;
use std::time::Duration;

use quorate_core::api::event::Event;

/// The kernel updates the load average this often.
const EVERY: Duration = Duration::from_secs(5);

/// The cores that this process may use.
pub(crate) fn cores() -> u32 {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    u32::try_from(cores).unwrap_or(u32::MAX)
}

/// Reports the load until the daemon ends. Without `/proc` there is none.
pub(crate) async fn report(events: Sender<Event>) {
    loop {
        let read = |path| std::fs::read_to_string(path).unwrap_or_default();
        let load = percent(&read("/proc/loadavg"), &read("/proc/stat"));
        if events.send(Event::Load(load.unwrap_or(0))).is_err() {
            return;
        }
        tokio::time::sleep(EVERY).await;
    }
}

/// The load average of the last minute in percent of the host's CPUs. A container sees the load of the whole host, so its own share of
/// the CPUs would be the wrong measure.
fn percent(loadavg: &str, stat: &str) -> Option<u32> {
    // The kernel prints two decimals.
    let hundredths = loadavg.split_whitespace().next()?.replace('.', "");
    let is_cpu = |line: &&str| line.starts_with("cpu") && !line.starts_with("cpu ");
    let cpus = u32::try_from(stat.lines().filter(is_cpu).count()).ok()?;
    hundredths.parse::<u32>().ok()?.checked_div(cpus)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_load_is_divided_among_the_cpus() {
        let stat = "cpu  9 0 9\ncpu0 4 0 4\ncpu1 5 0 5\nintr 7\n";
        assert_eq!(percent("3.10 0.50 0.20 2/80 999\n", stat), Some(155));
        assert_eq!(percent("", stat), None);
        assert_eq!(percent("3.10 0.50 0.20 2/80 999\n", ""), None);
    }
}
