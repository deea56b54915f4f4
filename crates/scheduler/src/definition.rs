//! Compares the parameters with which an operation ran with those that are configured now.

use quorate_model::status::OperationHistory;

use crate::digest;
use crate::resolve::{Attributes, Catalog, UnitId};

/// The parameters that a secure digest leaves out if the history does not list them.
const PRIVATE: &str = "passwd password user";

/// How the configured parameters differ from the recorded ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Drift {
    /// They are equal.
    Same,
    /// Only parameters differ that the agent can reload.
    Reload,
    /// The operation must be run again.
    Restart,
}

/// Compares a recorded result with the configuration, for a node with these attributes.
///
/// A result with a secure digest counts as equal if it differs only in private parameters, because Pacemaker's reports have
/// their passwords replaced. A running cluster stores no such digests.
#[must_use]
pub fn compare(
    catalog: &Catalog,
    unit: UnitId,
    node: &Attributes,
    result: &OperationHistory,
) -> Drift {
    let recorded = match result.digest.as_deref() {
        // An empty digest marks a service that was adopted while it ran.
        Some("") => return Drift::Same,
        Some(recorded) => recorded,
        None => return Drift::Restart,
    };
    let call = |name: &str| parameters(catalog, unit, node, name, result.interval_ms);
    let mut now = call(&result.operation);
    if digest_of(&now, |_| true) == recorded {
        return Drift::Same;
    }
    // Whatever showed that the resource is active stands for its start.
    if result.interval_ms == 0 && result.operation != "start" {
        now = call("start");
        if digest_of(&now, |_| true) == recorded {
            return Drift::Same;
        }
    }
    let lists = |list: &str, name: &str| list.split_whitespace().any(|it| it == name);
    if let Some(secure) = result.secure_digest.as_deref() {
        let private = result.secure_params.as_deref().unwrap_or(PRIVATE);
        let is_device = catalog.unit(unit).spec.agent.is_fence_device();
        let is_public = |name: &str| !(lists(private, name) || is_device && is_for_fencer(name));
        let without_timeout = |name: &str| is_public(name) && name != "CRM_meta_timeout";
        if digest_of(&now, is_public) == secure || digest_of(&now, without_timeout) == secure {
            return Drift::Same;
        }
    }
    let fixed = result.force_restart.as_deref();
    // A reload passes on only the resource's parameters, not those of the start operation.
    let start = catalog.unit(unit).spec.configured("start", 0);
    let is_of_start =
        |name: &str| start.is_some_and(|it| it.parameters.on(node).contains_key(name));
    let counts = |name: &str| fixed.is_none_or(|list| lists(list, name)) || is_of_start(name);
    match &result.restart_digest {
        Some(restart) if result.interval_ms == 0 && digest_of(&now, counts) == restart.as_str() => {
            Drift::Reload
        }
        _ => Drift::Restart,
    }
}

/// The digests of a fence device's parameters on a node, as unfencing records them: of all, and of the public ones.
#[must_use]
pub fn of_device(catalog: &Catalog, device: UnitId, node: &Attributes) -> [String; 2] {
    let all = catalog.parameters(device, node);
    let is_public = |name: &str| !PRIVATE.split(' ').any(|it| it == name) && !is_for_fencer(name);
    [digest_of(&all, |_| true), digest_of(&all, is_public)]
}

/// The digest that an executor records for an action.
pub(crate) fn of_action(action: &crate::plan::Action) -> String {
    let pairs = action.parameters.iter();
    let mut all: Attributes = pairs.map(|it| ((&it.0).into(), (&it.1).into())).collect();
    if action.interval_ms > 0 {
        all.insert(
            "CRM_meta_timeout".into(),
            action.timeout_ms.to_string().into(),
        );
    }
    digest_of(&all, |_| true)
}

/// Whether a parameter of a fence device is read by the cluster instead of the agent.
fn is_for_fencer(name: &str) -> bool {
    name.starts_with("pcmk_") || name == "provides"
}

/// What an executor puts into the digest of a call.
fn parameters(
    catalog: &Catalog,
    unit: UnitId,
    node: &Attributes,
    name: &str,
    interval_ms: u64,
) -> Attributes {
    let spec = &catalog.unit(unit).spec;
    let mut all = spec.parameters.on(node).into_owned();
    if let Some(operation) = spec.configured(name, interval_ms) {
        all.extend(operation.parameters.on(node).into_owned());
    }
    if interval_ms > 0 {
        let timeout = catalog
            .operation(unit, name, interval_ms)
            .timeout_ms_on(node);
        all.insert("CRM_meta_timeout".into(), timeout.to_string().into());
    }
    if spec.agent.is_connection()
        && let Some(address) = all.get_mut("addr").filter(|it| *it == "#uname")
        && let Some(host) = node.get("#uname")
    {
        address.clone_from(host);
    }
    all
}

fn digest_of(parameters: &Attributes, counts: impl Fn(&str) -> bool) -> String {
    /// Names that describe the call, not the resource.
    const IGNORED: [&str; 6] = [
        "id",
        "crm_feature_set",
        "op-digest",
        "on_node",
        "on_node_uuid",
        "pcmk_external_ip",
    ];
    let pairs = parameters.iter().map(|it| (it.0.as_str(), it.1.as_str()));
    digest::of_sorted(pairs.filter(|(name, _)| !IGNORED.contains(name) && counts(name)))
}
