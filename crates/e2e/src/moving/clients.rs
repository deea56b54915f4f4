//! Two clients of `shop` that keep trying to write: one at the old server, and one at the site.

use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_lab::{Lab, VIRTUAL_ADDRESS};

use crate::Workstation;
use crate::client::{Client, Target, Workload};

const LIMIT: Duration = Duration::from_secs(5);

/// They end when this is dropped.
pub struct Clients([Client; 2]);

impl Clients {
    /// Each writes up to 100 orders a second.
    #[must_use]
    pub fn start(lab: &Lab, old_address: &str) -> Self {
        Self::with_pause(lab, old_address, 10)
    }

    pub(crate) fn with_pause(lab: &Lab, old_address: &str, pause_ms: u64) -> Self {
        let trusted = Workstation::directory(lab).join(Workstation::TRUSTED);
        let workload = Workload {
            table: "orders",
            pause: Duration::from_millis(pause_ms),
            retry_pause: Duration::from_millis(200),
            connect_max: LIMIT,
            write_max: LIMIT,
            ..Workload::SESSION
        };
        Self(
            [
                (old_address, None, 1001),
                (VIRTUAL_ADDRESS, Some(trusted), 1 << 40),
            ]
            .map(|(address, trusted, first)| {
                let target = Target {
                    address: address.into(),
                    port: 3306,
                    user: "shop".into(),
                    password: "shop-secret".into(),
                    database: "shop".into(),
                    trusted,
                };
                let settings = Arc::new(move || target.clone());
                Client::with(&lab.namespace_file(), settings, workload, first)
            }),
        )
    }

    /// What the old server and the site have acknowledged, and when.
    #[must_use]
    pub fn acknowledged(&self) -> [Vec<(u64, Instant)>; 2] {
        self.0.each_ref().map(|client| client.acknowledgements())
    }
}
