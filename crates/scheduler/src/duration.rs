//! How long operations may take, according to their timeouts.

use quorate_model::cib::Cib;

use crate::budget::OPERATION_TIMEOUT_MS;
use crate::configured::unit_of;
use crate::resolve::resolve;

/// The milliseconds that these operations may take one after the other. Each is the name of a resource or instance, and an
/// action. Demoting a resource that is not promotable takes no time.
#[must_use]
pub fn together_ms(cib: &Cib, now: i64, operations: &[(&str, &str)]) -> u64 {
    let each = each_ms(cib, now, operations).into_iter();
    each.fold(0, u64::saturating_add)
}

/// The same for each of them.
#[must_use]
pub fn each_ms(cib: &Cib, now: i64, operations: &[(&str, &str)]) -> Vec<u64> {
    let catalog = resolve(&cib.configuration, now);
    let each = operations
        .iter()
        .map(|(resource, operation)| match unit_of(&catalog, resource) {
            Some(unit) if *operation == "demote" && !catalog.is_promotable(unit) => 0,
            Some(unit) => catalog.operation(unit, operation, 0).timeout_ms,
            None => OPERATION_TIMEOUT_MS,
        });
    each.collect()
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
