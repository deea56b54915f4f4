//! This host's clock and time zone.

use std::path::Path;
use std::sync::OnceLock;

use jiff::tz::TimeZone;
use quorate_status::when;

/// Seconds since 1970.
pub fn now() -> i64 {
    std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |d| i64::try_from(d.as_secs()).unwrap_or(0))
}

/// The zone in which times are printed: that of `TZ`, or else of this host.
///
/// The time library is built without a zone database, so that the scheduler's decisions cannot depend on a host's files.
pub fn zone() -> TimeZone {
    static ZONE: OnceLock<TimeZone> = OnceLock::new();
    let find = || named(&std::env::var("TZ").unwrap_or_else(|_| "/etc/localtime".to_owned()));
    ZONE.get_or_init(find).clone()
}

/// The zone for a value of `TZ`: a name, a file or a POSIX rule. Anything else means UTC, as in the C library.
fn named(value: &str) -> TimeZone {
    let name = value.strip_prefix(':').unwrap_or(value);
    let path = Path::new("/usr/share/zoneinfo").join(name);
    let file = path.is_file().then(|| std::fs::read(path).ok()).flatten();
    file.and_then(|bytes| TimeZone::tzif(name, &bytes).ok())
        .or_else(|| TimeZone::posix(name).ok())
        .unwrap_or(TimeZone::UTC)
}

/// Local date and time.
pub fn date(wall_ms: i64) -> String {
    when::date(wall_ms, &zone())
}

/// Local date and time with the offset from UTC, as Pacemaker's tools print the time of an event.
pub fn iso(wall_ms: i64) -> String {
    when::formatted(wall_ms, &zone(), "%Y-%m-%d %H:%M:%S %:z").replace(" +00:00", "Z")
}

/// Local date and time as C's `ctime` prints them. Prometheus's exporter parses this form.
pub fn ctime(wall_ms: i64) -> String {
    when::formatted(wall_ms, &zone(), "%a %b %e %H:%M:%S %Y")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_follow_the_zone() {
        let shown = |value| when::date(0, &named(value));
        assert_eq!(shown("JST-9"), "1970-01-01 09:00:00");
        for value in ["", "No/Where", "/dev/zero"] {
            assert_eq!(shown(value), "1970-01-01 00:00:00");
        }
        if Path::new("/usr/share/zoneinfo/Asia/Tokyo").exists() {
            assert_eq!(shown(":Asia/Tokyo"), "1970-01-01 09:00:00");
        }
    }
}
