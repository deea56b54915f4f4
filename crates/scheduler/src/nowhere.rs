//! Services that should run and have no node.

use quorate_model::cib::Cib;

use crate::Options;
use crate::decision::{Decision, Situation};
use crate::explain::Reader;
use crate::place::Cause;
use crate::plan::Blocked;
use crate::reasons::Reasons;
use crate::resolve::{Role, UnitId, resolve};

/// The primitives that neither run nor are placed although nothing asks for them to be stopped, each with the reason for every
/// node. Fence devices are left out, and so are resources that only follow another one that has no node.
#[must_use]
pub fn services(cib: &Cib, options: &Options) -> Vec<Blocked> {
    let catalog = resolve(&cib.configuration, options.now);
    let decision = Situation::new(&catalog, cib, options).decide_with_sheets();
    let reasons = Reasons::new(&decision);
    let units = catalog
        .unit_ids()
        .filter(|unit| is_missing(&decision, *unit));
    let missing = units.map(|unit| {
        let reader = Reader::new(&decision, &reasons, unit);
        let advice = reader.summary(&reader.verdict().nodes);
        advice.about(&catalog.unit(unit).spec.id)
    });
    missing.collect()
}

/// A clone is reported once, by its first instance.
fn is_missing(decision: &Decision<'_>, unit: UnitId) -> bool {
    let Situation {
        catalog, observed, ..
    } = &decision.situation;
    let spec = &catalog.unit(unit).spec;
    let own = [unit];
    let instances = catalog.instances_named(&spec.id).unwrap_or(&own);
    let is_down = |unit: &UnitId| {
        observed.unit(*unit).active.is_empty() && decision.desired.unit(*unit).node.is_none()
    };
    let is_intended = spec.target_role == Some(Role::Stopped)
        || catalog.cluster.stop_all
        || !observed.unit(unit).managed;
    let only_follows = match decision.desired.unit(unit).cause {
        Some(Cause::Primary { scope, .. }) => catalog.scope(scope).units.iter().any(is_down),
        _ => false,
    };
    instances.first() == Some(&unit)
        && instances.iter().all(is_down)
        && !(is_intended || only_follows || spec.agent.is_fence_device())
}
