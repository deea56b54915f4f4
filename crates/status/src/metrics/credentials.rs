//! The metrics of the services' certificates and token keys.

use super::Page;
use crate::credentials::Credentials;

pub fn write(page: &mut Page, credentials: &Credentials) {
    page.gauge(
        "quorate_credential_expiry_timestamp_seconds",
        "When a service's certificate, or a controller's set of token keys, stops working.",
    );
    for (node, report) in &credentials.nodes {
        for (name, expiry) in &report.expiries {
            page.add(&[("node", node), ("name", name)], expiry.ends_s as f64);
        }
    }
}
