//! This host's clock and time zone.

use jiff::tz::TimeZone;
use quorate_status::when;

/// Seconds since 1970.
pub fn now() -> i64 {
    std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |d| i64::try_from(d.as_secs()).unwrap_or(0))
}

/// The zone in which times are printed.
pub fn zone() -> TimeZone {
    TimeZone::try_system().unwrap_or(TimeZone::UTC)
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
