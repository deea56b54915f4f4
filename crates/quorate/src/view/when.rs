//! Times as people read them.

use jiff::Timestamp;
use jiff::tz::TimeZone;

/// Local date and time.
pub fn date(wall_ms: i64) -> String {
    local(wall_ms, "%Y-%m-%d %H:%M:%S")
}

/// Local date and time with the offset from UTC, as Pacemaker's tools print the time of an event.
pub fn iso(wall_ms: i64) -> String {
    local(wall_ms, "%Y-%m-%d %H:%M:%S %:z").replace(" +00:00", "Z")
}

/// Local date and time as C's `ctime` prints them. Prometheus's exporter parses this form.
pub fn ctime(wall_ms: i64) -> String {
    local(wall_ms, "%a %b %e %H:%M:%S %Y")
}

fn local(wall_ms: i64, format: &str) -> String {
    match Timestamp::from_millisecond(wall_ms) {
        Ok(t) => t
            .to_zoned(TimeZone::try_system().unwrap_or(TimeZone::UTC))
            .strftime(format)
            .to_string(),
        Err(_) => "?".to_owned(),
    }
}

/// How long ago, in one or two units.
pub fn ago(now_ms: i64, then_ms: i64) -> String {
    let ms = u64::try_from(now_ms - then_ms).unwrap_or(0);
    crate::commands::duration::show(ms / 1000 * 1000).replace("0 ms", "0 s")
}
