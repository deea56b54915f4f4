//! Plans again and again for one cluster, and keeps between plans what an event does not change.

use std::sync::{Arc, Mutex, PoisonError};

use quorate_model::cib::{Cib, Configuration};

use crate::Options;
use crate::decision::Situation;
use crate::plan::Plan;
use crate::resolve::{Catalog, resolve};

/// The resolved configuration of the last plan. It only saves time: every plan equals that of [`crate::schedule`].
#[derive(Debug, Default)]
pub struct Memory {
    resolved: Mutex<Option<Arc<Resolved>>>,
}

#[derive(Debug)]
struct Resolved {
    configuration: Configuration,
    at: i64,
    catalog: Catalog,
}

impl Resolved {
    /// The clock may have been set back, past a date in a rule.
    fn holds_for(&self, configuration: &Configuration, now: i64) -> bool {
        now >= self.at
            && self.catalog.valid_until.is_none_or(|end| now < end)
            && self.configuration == *configuration
    }
}

impl Memory {
    /// Decides what has to happen.
    #[must_use]
    pub fn schedule(&self, cib: &Cib, options: &Options) -> Plan {
        let resolved = self.resolved(&cib.configuration, options.now);
        Situation::new(&resolved.catalog, cib, options)
            .decide()
            .plan()
    }

    /// The lock is never held during work, so a plan on another thread does not delay this one.
    fn resolved(&self, configuration: &Configuration, now: i64) -> Arc<Resolved> {
        let slot = || self.resolved.lock().unwrap_or_else(PoisonError::into_inner);
        let known = slot().clone();
        known
            .filter(|it| it.holds_for(configuration, now))
            .unwrap_or_else(|| {
                let resolved = Arc::new(Resolved {
                    configuration: configuration.clone(),
                    at: now,
                    catalog: resolve(configuration, now),
                });
                *slot() = Some(Arc::clone(&resolved));
                resolved
            })
    }
}
