//! Plans again and again for one cluster, and keeps between plans what an event does not change.

use std::sync::{Arc, Mutex, PoisonError};

use quorate_model::cib::{Cib, Configuration};

use crate::Options;
use crate::decision::Situation;
use crate::plan::Plan;
use crate::resolve::{Catalog, resolve};
use crate::rest::Rest;

/// With fewer units, a full plan takes a few milliseconds at most.
const PARTIAL_FROM_UNITS: usize = 200;

/// The resolved configuration and the components at rest. It only saves time: every plan equals that of [`crate::schedule`].
#[derive(Debug)]
pub struct Memory {
    resolved: Slot<Resolved>,
    partial_from_units: usize,
}

/// The lock is never held during work, so a plan on another thread does not delay this one.
#[derive(Debug)]
struct Slot<T>(Mutex<Option<Arc<T>>>);

impl<T> Slot<T> {
    fn empty() -> Self {
        Slot(Mutex::new(None))
    }

    fn get(&self) -> Option<Arc<T>> {
        self.0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn set(&self, value: Arc<T>) -> Arc<T> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(&value));
        value
    }
}

#[derive(Debug)]
struct Resolved {
    configuration: Configuration,
    at: i64,
    catalog: Catalog,
    rest: Slot<Rest>,
}

impl Resolved {
    /// The clock may have been set back, past a date in a rule.
    fn holds_for(&self, configuration: &Configuration, now: i64) -> bool {
        now >= self.at
            && self.catalog.valid_until.is_none_or(|end| now < end)
            && self.configuration == *configuration
    }
}

impl Default for Memory {
    fn default() -> Self {
        Memory::partial_from(PARTIAL_FROM_UNITS)
    }
}

impl Memory {
    /// A memory that plans single components if the configuration has at least this many units.
    #[must_use]
    pub fn partial_from(units: usize) -> Self {
        Memory {
            resolved: Slot::empty(),
            partial_from_units: units,
        }
    }

    /// Decides what has to happen.
    #[must_use]
    pub fn schedule(&self, cib: &Cib, options: &Options) -> Plan {
        self.schedule_and_tell(cib, options).0
    }

    /// The plan, and whether any component was left out of planning.
    #[must_use]
    pub fn schedule_and_tell(&self, cib: &Cib, options: &Options) -> (Plan, bool) {
        let resolved = self.resolved(&cib.configuration, options.now);
        let (catalog, rest) = (&resolved.catalog, resolved.rest.get());
        if let Some(plan) = rest.and_then(|rest| rest.plan(catalog, cib, options)) {
            return (plan, true);
        }
        let decision = Situation::new(catalog, cib, options).decide();
        let plan = decision.plan();
        if catalog.units.len() >= self.partial_from_units
            && let Some(rest) = Rest::of(&decision, &plan)
        {
            resolved.rest.set(Arc::new(rest));
        }
        (plan, false)
    }

    fn resolved(&self, configuration: &Configuration, now: i64) -> Arc<Resolved> {
        let known = self.resolved.get();
        let known = known.filter(|it| it.holds_for(configuration, now));
        known.unwrap_or_else(|| {
            self.resolved.set(Arc::new(Resolved {
                configuration: configuration.clone(),
                at: now,
                catalog: resolve(configuration, now),
                rest: Slot::empty(),
            }))
        })
    }
}
