//! Times as people read them.

use jiff::Timestamp;
use jiff::tz::TimeZone;

/// Date and time in a zone.
pub fn date(wall_ms: i64, zone: &TimeZone) -> String {
    formatted(wall_ms, zone, "%Y-%m-%d %H:%M:%S")
}

/// A time in a zone, in a format of `strftime`.
pub fn formatted(wall_ms: i64, zone: &TimeZone, format: &str) -> String {
    match Timestamp::from_millisecond(wall_ms) {
        Ok(t) => t
            .to_zoned_datetime(zone.clone())
            .strftime(format)
            .to_string(),
        Err(_) => "?".to_owned(),
    }
}

/// How long ago, in one or two units.
pub fn ago(now_ms: i64, then_ms: i64) -> String {
    let ms = u64::try_from(now_ms - then_ms).unwrap_or(0);
    crate::duration::show(ms / 1000 * 1000).replace("0 ms", "0 s")
}
