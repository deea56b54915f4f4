//! Two clients of `shop` that keep trying to write: one at the old server, and one at the site.

use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use quorate_lab::{Lab, VIRTUAL_ADDRESS, inside};

use crate::Workstation;
use crate::client::{self, Target};

const LIMIT: Duration = Duration::from_secs(5);

/// The acknowledged orders.
type Log = Mutex<Vec<(u64, Instant)>>;

/// They end when this is dropped.
pub struct Clients([Arc<Log>; 2]);

async fn write(target: &Target, mut number: u64, log: &Weak<Log>, pause_ms: u64) {
    while log.strong_count() > 0 {
        let mut connection = client::connect(target, LIMIT).await;
        while let (Ok(connection), Some(log)) = (&mut connection, log.upgrade()) {
            number += 1;
            let Ok(Ok(())) = tokio::time::timeout(
                LIMIT,
                connection.query_drop(format!("INSERT INTO orders (n) VALUES ({number})")),
            )
            .await
            else {
                break;
            };
            log.lock().unwrap().push((number, Instant::now()));
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

impl Clients {
    /// Each writes up to 100 orders a second.
    #[must_use]
    pub fn start(lab: &Lab, old_address: &str) -> Self {
        Self::with_pause(lab, old_address, 10)
    }

    pub(crate) fn with_pause(lab: &Lab, old_address: &str, pause_ms: u64) -> Self {
        let trusted = Workstation::directory(lab).join(Workstation::TRUSTED);
        Self(
            [
                (old_address, None, 1000),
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
                let log = Arc::default();
                let (shared, namespace) = (Arc::downgrade(&log), lab.namespace_file());
                std::thread::spawn(move || {
                    inside(&namespace, move || {
                        client::runtime().block_on(write(&target, first, &shared, pause_ms));
                    })
                });
                log
            }),
        )
    }

    /// What the old server and the site have acknowledged, and when.
    #[must_use]
    pub fn acknowledged(&self) -> [Vec<(u64, Instant)>; 2] {
        self.0.each_ref().map(|it| it.lock().unwrap().clone())
    }
}
