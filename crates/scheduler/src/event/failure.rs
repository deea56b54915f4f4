//! Records the failure of an operation that has not happened.

use quorate_model::cib::Cib;
use quorate_model::status::{OperationHistory, ResourceHistory};

use super::{EventError, known_node, missing, set_transient, state_of};
use crate::decision::Situation;
use crate::resolve::{NodeId, Role, UnitId};

/// The interval of a monitor that fails although none is configured.
const INTERVAL_MS: u64 = 10_000;

/// Where a failure is written.
struct Site {
    node_id: String,
    node: String,
    history: String,
    base: String,
    count: i32,
    interval_ms: u64,
    failed_role_rc: i32,
    class: (String, Option<String>, String),
}

/// Lets an operation of a resource fail on a node, or wherever the resource is active. `before` describes `cib`.
pub(crate) fn fail(
    before: &Situation<'_>,
    cib: &mut Cib,
    resource: &str,
    operation: &str,
    node: Option<&str>,
) -> Result<(), EventError> {
    let catalog = &before.catalog;
    let node = node.map(|name| known_node(cib, name)).transpose()?;
    let node = node.and_then(|(_, name)| catalog.node_named(&name));
    let fatal =
        operation == "stop" || (operation == "start" && catalog.cluster.start_failure_is_fatal);
    for site in sites(before, resource, operation, node)? {
        write_failure(cib, &site, operation, fatal, before.options.now);
    }
    Ok(())
}

fn sites(
    situation: &Situation<'_>,
    resource: &str,
    operation: &str,
    node: Option<NodeId>,
) -> Result<Vec<Site>, EventError> {
    let (catalog, observed) = (&situation.catalog, &situation.observed);
    let own = catalog.unit_named(resource);
    let units = catalog.instances_named(resource).unwrap_or(own.as_slice());
    let Some(&first) = units.first() else {
        let ids = catalog.units.iter().map(|unit| unit.spec.id.as_str());
        return Err(missing("primitive", resource, ids));
    };
    let active = |&unit: &UnitId| {
        observed
            .unit(unit)
            .active
            .iter()
            .map(move |it| (unit, it.0))
    };
    let places = units.iter().flat_map(active);
    let mut places: Vec<_> = places
        .filter(|it| node.is_none_or(|node| node == it.1))
        .collect();
    if places.is_empty() && operation == "start" {
        // It does not run there yet: the next start fails.
        let online = || {
            catalog
                .node_ids()
                .find(|it| observed.node(*it).is_reachable())
        };
        places.extend(node.or_else(online).map(|node| (first, node)));
    }
    if places.is_empty() {
        let place = node.map_or_else(
            || "anywhere".to_owned(),
            |it| format!("on {}", catalog.node(it).name),
        );
        return Err(EventError {
            what: format!("{resource} does not run {place}: its {operation} cannot fail there"),
            help: format!("name a node where it runs, or say `start of {resource} fails on N`"),
        });
    }
    let sites = places
        .into_iter()
        .map(|(unit, node)| site(situation, unit, node, operation));
    Ok(sites.collect())
}

fn site(situation: &Situation<'_>, id: UnitId, node: NodeId, operation: &str) -> Site {
    let (catalog, observed) = (&situation.catalog, &situation.observed);
    let (unit, record) = (catalog.unit(id), observed.record(id, node));
    let is_anonymous = catalog.copies_of(id).is_some_and(|it| !it.unique);
    let base = if is_anonymous {
        &unit.spec.id
    } else {
        &unit.name
    };
    let is_monitor = operation == "monitor";
    let is_promoted = observed.unit(id).role_on(node) == Role::Promoted;
    // The monitor that runs there now, else one that is configured.
    let running = record
        .iter()
        .flat_map(|it| &it.recurring)
        .map(|it| &it.result);
    let running = running.filter(|it| it.operation == "monitor" && (!is_promoted || it.rc == 8));
    let configured =
        (unit.spec.operations.iter()).filter(|it| it.name == "monitor" && it.interval_ms > 0);
    let interval_ms = (running.map(|it| it.interval_ms).min())
        .or_else(|| configured.map(|it| it.interval_ms).min())
        .unwrap_or(INTERVAL_MS);
    let agent = &unit.spec.agent;
    Site {
        node_id: catalog.node(node).id.to_string(),
        node: catalog.node(node).name.to_string(),
        history: record.map_or(base, |it| &it.name).to_string(),
        base: base.to_string(),
        count: record.map_or(0, |it| it.fail_count),
        interval_ms: if is_monitor { interval_ms } else { 0 },
        failed_role_rc: if is_promoted && is_monitor { 8 } else { 0 },
        class: (
            agent.class.to_string(),
            agent.provider.as_deref().map(str::to_owned),
            agent.name.to_string(),
        ),
    }
}

fn write_failure(cib: &mut Cib, site: &Site, operation: &str, fatal: bool, now: i64) {
    let key = format!("{}#{operation}_{}", site.base, site.interval_ms);
    let count = if fatal {
        "INFINITY".to_owned()
    } else {
        site.count.saturating_add(1).to_string()
    };
    set_transient(
        cib,
        &site.node_id,
        &site.node,
        &format!("fail-count-{key}"),
        &count,
    );
    set_transient(
        cib,
        &site.node_id,
        &site.node,
        &format!("last-failure-{key}"),
        &now.to_string(),
    );
    let state = state_of(cib, &site.node_id, &site.node);
    state.has_history = true;
    let at = state
        .resources
        .iter()
        .position(|h| h.id == site.history)
        .unwrap_or_else(|| {
            let (class, provider, agent) = site.class.clone();
            state.resources.push(ResourceHistory {
                id: site.history.as_str().into(),
                class: class.into(),
                provider: provider.map(Into::into),
                agent: agent.into(),
                ..Default::default()
            });
            state.resources.len() - 1
        });
    let operations = &mut state.resources[at].operations;
    let call_id = operations
        .iter()
        .map(|o| o.call_id)
        .max()
        .unwrap_or(0)
        .max(0)
        + 1;
    let target = site.failed_role_rc;
    // The digest of another operation covers other parameters: they would seem to have changed.
    let same = operations
        .iter()
        .find(|o| o.operation == *operation && o.interval_ms == site.interval_ms);
    // One without any would be of another definition.
    let digest = Some(same.and_then(|o| o.digest.clone()).unwrap_or_default());
    operations.retain(|o| !o.id.ends_with("_last_failure_0"));
    let failure = OperationHistory {
        id: format!("{}_last_failure_0", site.history).into(),
        key: Some(format!("{}_{operation}_{}", site.history, site.interval_ms).into()),
        operation: operation.into(),
        call_id,
        rc: 1,
        status: 0,
        interval_ms: site.interval_ms,
        transition_key: Some(format!("1:0:{target}:what-if").into()),
        last_rc_change: Some(now),
        digest,
        ..Default::default()
    };
    if operation != "monitor" {
        let last = format!("{}_last_0", site.history);
        operations.retain(|o| o.id != last);
        operations.push(OperationHistory {
            id: last.into(),
            ..failure.clone()
        });
    }
    operations.push(failure);
}
