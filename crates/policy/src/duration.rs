//! How long operations may take: their timeouts as every place in the configuration that has a say gives them.

use std::collections::BTreeMap;

use crate::budget::OPERATION_TIMEOUT_MS;
use crate::facts::{failcount_base as base_name, gather};
use crate::world::{RscIx, World};
use quorate_model::cib::Cib;

/// The time that these operations may take one after the other, in milliseconds. Each is a resource's or instance's name and
/// what is done to it. A demotion of what is never promoted takes none.
#[must_use]
pub fn together_ms(cib: &Cib, now: i64, operations: &[(&str, &str)]) -> u64 {
    let each = each_ms(cib, now, operations).into_iter();
    each.fold(0, u64::saturating_add)
}

/// The same for each of them by itself.
#[must_use]
pub fn each_ms(cib: &Cib, now: i64, operations: &[(&str, &str)]) -> Vec<u64> {
    let world = gather(cib, now);
    // Of a clone's instances the first one counts.
    let primitives = (0..world.rscs.len())
        .rev()
        .filter(|r| world.is_primitive(*r));
    let known: BTreeMap<_, RscIx> = primitives
        .map(|r| (base_name(&world.rscs[r].id), r))
        .collect();
    let each = operations.iter().map(|(resource, operation)| {
        match known.get(base_name(resource)).copied() {
            Some(r) if *operation == "demote" && !is_promotable(&world, r) => 0,
            Some(r) => {
                let timeout = world.op_meta(r, operation, 0).remove("timeout");
                let ms = timeout.and_then(|ms| ms.parse().ok());
                ms.unwrap_or(OPERATION_TIMEOUT_MS)
            }
            None => OPERATION_TIMEOUT_MS,
        }
    });
    each.collect()
}

fn is_promotable(world: &World<'_>, r: RscIx) -> bool {
    let whole = world.uber(r);
    world.is_clone(whole) && world.clone_info(whole).promoted_max > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_templates_and_promotions_count() {
        let text = "\
node n1
rsc_template slow ocf:heartbeat:Dummy op stop timeout=240s
primitive fs @slow
primitive ip ocf:heartbeat:IPaddr2
primitive db ocf:heartbeat:mysql op demote timeout=70s op stop timeout=90s
group g fs ip
clone dbs db meta promotable=true
op_defaults timeout=30s
";
        let (document, diagnostics) = quorate_model::crm::parse(text);
        assert!(diagnostics.is_empty(), "{diagnostics:?}");
        let cib = Cib {
            configuration: document.into_configuration(),
            ..Cib::default()
        };
        let ms = |operations: &[(&str, &str)]| together_ms(&cib, 0, operations);
        assert_eq!(ms(&[("fs", "stop")]), 240_000);
        assert_eq!(ms(&[("ip", "stop"), ("ip", "demote")]), 30_000);
        assert_eq!(ms(&[("db", "stop"), ("db", "demote")]), 160_000);
        assert_eq!(ms(&[("fs", "stop"), ("ip", "stop")]), 270_000);
        assert_eq!(ms(&[("gone", "stop")]), OPERATION_TIMEOUT_MS);
        assert_eq!(ms(&[]), 0);
    }
}
