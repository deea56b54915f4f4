//! A service's last 24 hours.

use quorate_core::state::services::Availability;
use serde::Serialize;

use super::Serving;

const HOUR_MS: i64 = 3_600_000;
/// A measurement that is this recent covers the present.
const RECENT_MS: i64 = 60_000;

/// What the probes have measured.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Day {
    /// The worst state of each hour, oldest first.
    pub hours: Vec<Serving>,
    /// The sum of its outages.
    pub outage_ms: u64,
}

impl Day {
    pub(super) fn of(availability: &Availability, now_ms: i64) -> Self {
        let outages = Vec::from_iter(
            availability
                .outages
                .iter()
                .map(|it| (it.began_wall_ms, it.ended_wall_ms.unwrap_or(now_ms))),
        );
        let mut unmeasured = Vec::from(availability.unmeasured.clone());
        unmeasured.push((availability.measured_wall_ms + RECENT_MS, i64::MAX));
        let within = |spans: &[(i64, i64)], from_ms: i64, to_ms: i64| -> u64 {
            spans
                .iter()
                .filter_map(|it| u64::try_from(it.1.min(to_ms) - it.0.max(from_ms)).ok())
                .sum()
        };
        let hour = |ago: i64| match (now_ms - ago * HOUR_MS, now_ms - (ago - 1) * HOUR_MS) {
            (from_ms, to_ms) if within(&outages, from_ms, to_ms) > 0 => Serving::NotServed,
            (from_ms, to_ms)
                if to_ms < availability.since_wall_ms
                    || within(&unmeasured, from_ms, to_ms) > 0 =>
            {
                Serving::Unknown
            }
            _ => Serving::Served,
        };
        Self {
            hours: (1..=24).rev().map(hour).collect(),
            outage_ms: within(&outages, now_ms - 24 * HOUR_MS, now_ms),
        }
    }
}
