//! The services that users know, worded for a live display.

use quorate_status::duration;
use quorate_status::services::{ServiceLine, Serving};
use serde::Serialize;

use super::Health;

#[derive(Debug, Clone, Serialize)]
pub struct Service {
    pub name: String,
    pub health: Health,
    pub state: String,
    pub places: String,
    pub remark: String,
    /// The last 24 hours, oldest first. Empty for a service that is not probed.
    pub hours: Vec<Health>,
    /// The same in words.
    pub day: String,
}

fn health(state: Serving) -> Health {
    match state {
        Serving::Served => Health::Good,
        Serving::NotServed => Health::Bad,
        Serving::Stopped | Serving::Unknown => Health::Idle,
    }
}

impl Service {
    pub fn of(line: &ServiceLine) -> Self {
        let is_at_risk = line.spare_hosts == Some(0) || line.state == Serving::Unknown;
        Self {
            name: line.name.clone(),
            health: if is_at_risk {
                Health::Warning
            } else {
                health(line.state)
            },
            state: line.state_text(),
            places: line.places(),
            remark: line.remark(),
            hours: line
                .day
                .iter()
                .flat_map(|it| &it.hours)
                .copied()
                .map(health)
                .collect(),
            day: match line.day.as_ref().map(|it| it.outage_ms) {
                None => String::new(),
                Some(0) => "no outage in the last 24 hours".to_owned(),
                Some(ms) => format!(
                    "outages in the last 24 hours: {} in all",
                    duration::brief(ms)
                ),
            },
        }
    }
}
