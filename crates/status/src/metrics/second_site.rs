//! The metrics of a site with a second site.

use super::Page;
use crate::second_site::{Role, SecondSite};

pub fn write(page: &mut Page, pair: &SecondSite) {
    page.gauge(
        "quorate_site_is_primary",
        "Whether this site takes the writes.",
    )
    .add(&[], u8::from(pair.role == Role::Primary));
    let seconds = |ms: u64| ms as f64 / 1000.0;
    for (name, help, value) in [
        (
            "quorate_standby_lag_seconds",
            "By how much the standby's data is behind the primary's.",
            pair.lag_ms.map(seconds),
        ),
        (
            "quorate_standby_loss_seconds",
            "The time whose writes the standby has not received.",
            pair.loss_ms.map(seconds),
        ),
        (
            "quorate_standby_comparison_timestamp_seconds",
            "When the sites were last compared.",
            pair.compared_ms.map(|at_ms| (at_ms / 1000) as f64),
        ),
    ] {
        if let Some(value) = value {
            page.gauge(name, help).add(&[], value);
        }
    }
}
