//! Fail counts and operation history: `--cleanup`, `--refresh`, `--fail`, `--restart`.

use std::time::{Duration, Instant};

use quorate_client::configure::{Current, Impact};
use quorate_client::connection::who;
use quorate_core::api::admin::{Access, Lifetime, Request};
use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::ClusterState;
use quorate_core::state::running::{ask_for_restart, to_restart};
use quorate_core::state::{document, view};

use super::scene::Scene;
use super::{request, timeout_ms};
use crate::cluster::{Cluster, FAILED, Said, change, usage};
use crate::options::Given;
use crate::report::Report;

/// `CRM_EX_NOT_RUNNING`.
const NOT_RUNNING: u8 = 7;
/// `CRM_EX_TIMEOUT`.
const TIMED_OUT: u8 = 124;

/// Which failures are meant.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    pub resource: Option<String>,
    pub node: Option<NodeName>,
    /// `monitor_10000`, as in the name of a fail count.
    pub operation: Option<String>,
}

impl Filter {
    /// Reads `--operation` and `--interval`.
    pub fn operation_of(given: &Given) -> Result<Option<String>, Said> {
        let interval = given.get("interval").unwrap_or("0");
        let ms = document::milliseconds(interval);
        let ms =
            ms.ok_or_else(|| usage(format!("`{interval}` is not an interval; write 10s or 0")))?;
        Ok(given.get("operation").map(|name| format!("{name}_{ms}")))
    }
}

/// The attribute `fail-count-INSTANCE#OPERATION` of a node.
#[derive(Debug, PartialEq, Eq)]
pub struct FailCount<'s> {
    pub node: &'s NodeName,
    pub instance: &'s str,
    pub operation: &'s str,
    pub value: &'s str,
}

/// The fail counts that match. A group or clone stands for the primitives in it.
pub fn fail_counts<'s>(state: &'s ClusterState, filter: &Filter) -> Vec<FailCount<'s>> {
    let resource = filter.resource.as_deref();
    let leaves = resource
        .map(|id| view::leaves(&state.configuration, id))
        .unwrap_or_default();
    let all = state.nodes.iter().flat_map(|(node, status)| {
        status.transient.iter().filter_map(move |(name, value)| {
            let name = name.strip_prefix("fail-count-")?;
            let (instance, operation) = name.split_once('#').unwrap_or((name, ""));
            Some(FailCount {
                node,
                instance,
                operation,
                value,
            })
        })
    });
    all.filter(|it| filter.node.as_ref().is_none_or(|node| node == it.node))
        .filter(|it| {
            filter
                .operation
                .as_ref()
                .is_none_or(|name| name == it.operation)
        })
        .filter(|it| {
            resource.is_none_or(|id| {
                id == it.instance || leaves.iter().any(|leaf| leaf == base(it.instance))
            })
        })
        .collect()
}

/// `--cleanup` and `--refresh`. Without `--force` they apply to the whole group or clone of a resource.
pub fn clear(
    cluster: &mut dyn Cluster,
    scene: &Scene,
    given: &Given,
    command: &str,
) -> Result<Report, Said> {
    let lineage = scene
        .resource
        .as_ref()
        .map(|_| scene.lineage())
        .transpose()?;
    let is_alone = given.has("force");
    let named = lineage.as_ref().map(|it| it.item().id().to_owned());
    let whole = lineage.as_ref().map(|it| it.outermost().id().to_owned());
    let operation = Filter::operation_of(given)?.filter(|_| command == "cleanup");
    let (node, who) = (scene.node.clone(), who());
    let filter = Filter {
        resource: if is_alone { named.clone() } else { whole },
        node: node.clone(),
        operation,
    };
    let counts = fail_counts(&scene.state, &filter);
    if filter.operation.is_some()
        || counts
            .iter()
            .any(|it| has_others(&scene.state, it, &counts))
    {
        return clear_counts(cluster, &scene.state, &counts).map(Report::from);
    }
    let asked = match (command, filter.resource) {
        // The daemon adds the failed members of its group.
        ("cleanup", _) => Request::Cleanup {
            resource: named,
            node,
            who,
        },
        (_, None) => Request::Reprobe { node, who },
        (_, resource) => Request::Cleanup {
            resource,
            node,
            who,
        },
    };
    Ok(Said::out(request(cluster, given, &asked)?).into())
}

/// Clears the failures that match.
pub fn cleanup(
    cluster: &mut dyn Cluster,
    state: &ClusterState,
    filter: &Filter,
) -> Result<Said, Said> {
    if filter.operation.is_some() {
        return clear_counts(cluster, state, &fail_counts(state, filter));
    }
    let (resource, node) = (filter.resource.clone(), filter.node.clone());
    change(
        cluster,
        &Request::Cleanup {
            resource,
            node,
            who: who(),
        },
    )
}

/// Whether the daemon's cleanup of `count` would also clear a fail count that is not among the `chosen`.
fn has_others(state: &ClusterState, count: &FailCount<'_>, chosen: &[FailCount<'_>]) -> bool {
    let of_node = Filter {
        node: Some(count.node.clone()),
        ..Filter::default()
    };
    fail_counts(state, &of_node).iter().any(|it| {
        !chosen.contains(it)
            && view::go_together(
                &state.configuration,
                base(count.instance),
                base(it.instance),
            )
    })
}

/// Clears exactly these fail counts, and with them the history unless that would clear other failures.
fn clear_counts(
    cluster: &mut dyn Cluster,
    state: &ClusterState,
    counts: &[FailCount<'_>],
) -> Result<Said, Said> {
    let mut said = Said::nothing();
    for count in counts {
        let (id, node, operation) = (base(count.instance), count.node, count.operation);
        if !has_others(state, count, counts) {
            let (resource, node) = (Some(id.to_owned()), Some(node.clone()));
            change(
                cluster,
                &Request::Cleanup {
                    resource,
                    node,
                    who: who(),
                },
            )?;
            continue;
        }
        for prefix in ["fail-count", "last-failure"] {
            let name = format!("{prefix}-{}#{operation}", count.instance);
            change(cluster, &attribute(node, name, Access::Delete))?;
        }
        said.err += &format!(
            "cleared the {operation} fail count of {id} on {node}; the history is kept because it has other failures\n"
        );
    }
    Ok(said)
}

fn attribute(node: &NodeName, name: String, access: Access) -> Request {
    Request::Attribute {
        node: node.clone(),
        name,
        access,
        lifetime: Lifetime::Reboot,
        who: who(),
    }
}

/// The running instances of the resource, provided that the cluster would restart all of them.
fn restartable(scene: &Scene, id: &str) -> Result<Vec<(NodeName, String)>, Said> {
    let instances = to_restart(&scene.state, id, scene.node.as_ref())
        .map_err(|why| Said::failed(NOT_RUNNING, format!("{why}\n{}", why.help())))?;
    let current = Current {
        state: scene.state.clone(),
        local: scene.local.clone(),
        text: document::as_crm(&scene.state.document.text),
    };
    let mut state = scene.state.clone();
    ask_for_restart(&mut state, &instances, &who());
    let impact = Impact::after(&current, state);
    if instances.iter().all(|(node, id)| impact.stops(node, id)) {
        return Ok(instances);
    }
    let reason = format!(
        "the cluster cannot restart {id}: it is unmanaged or blocked; run: quorate explain {id}"
    );
    Err(Said::failed(FAILED, reason))
}

fn request_restart(cluster: &mut dyn Cluster, scene: &Scene, id: &str) -> Result<Said, Said> {
    let (resource, node) = (id.to_owned(), scene.node.clone());
    change(
        cluster,
        &Request::Restart {
            resource,
            node,
            who: who(),
        },
    )
}

/// `--fail`: counts a failure of the operation `asyncmon`, as Pacemaker does, and has the resource recovered.
pub fn inject(cluster: &mut dyn Cluster, scene: &Scene) -> Result<Report, Said> {
    let lineage = scene.lineage()?;
    let id = lineage.item().id();
    if lineage.agent().is_none() || scene.node.is_none() {
        return Err(usage("--fail requires a primitive and -N NODE"));
    }
    let instances = restartable(scene, id)?;
    // The count comes first, so that the recovery honors migration-threshold.
    for (node, instance) in &instances {
        let now = Access::Set((scene.local.wall_ms / 1000).to_string());
        change(
            cluster,
            &attribute(node, format!("last-failure-{instance}#asyncmon_0"), now),
        )?;
        change(
            cluster,
            &attribute(
                node,
                format!("fail-count-{instance}#asyncmon_0"),
                Access::Add(1),
            ),
        )?;
    }
    match request_restart(cluster, scene, id) {
        // At the threshold it may have left the node already.
        Err(_) if to_restart(&cluster.state()?.0, id, scene.node.as_ref()).is_err() => {
            Ok(Report::default())
        }
        result => result.map(Report::from),
    }
}

/// `--restart`: returns when as many instances run again as were stopped.
pub fn restart(cluster: &mut dyn Cluster, scene: &Scene, given: &Given) -> Result<Report, Said> {
    let id = scene.lineage()?.item().id();
    let limit = Duration::from_millis(timeout_ms(given)?.unwrap_or(3_600_000));
    let instances = restartable(scene, id)?;
    let count = to_restart(&scene.state, id, None).map_or(0, |all| all.len());
    let last_call = |state: &ClusterState, (node, id): &(NodeName, String)| {
        let record = state.node(node)?.resources.get(id)?;
        Some((
            record.operations.get(&format!("{id}_last_0"))?.call_id,
            record.restart_for.is_some(),
        ))
    };
    request_restart(cluster, scene, id)?;
    let began = Instant::now();
    let timed_out = || {
        Said::failed(
            TIMED_OUT,
            format!("timed out waiting for {id} to restart; the restart continues"),
        )
    };
    loop {
        let state = cluster.state()?.0;
        let has_stopped = |it| {
            last_call(&state, it)
                .is_none_or(|now| !now.1 && Some(now) != last_call(&scene.state, it))
        };
        if instances.iter().all(has_stopped) {
            break;
        }
        if began.elapsed() > limit {
            return Err(timed_out());
        }
        std::thread::sleep(Duration::from_millis(250));
    }
    let left = u64::try_from(limit.saturating_sub(began.elapsed()).as_millis()).ok();
    crate::wait::until_idle(cluster, left)?;
    let after = Scene::fetch(cluster, given)?;
    let picture = after.picture();
    if after
        .active(&picture, id)
        .iter()
        .filter(|it| !it.is_failed)
        .count()
        < count
    {
        let reason =
            format!("{id} was stopped but is not running again; run: quorate explain {id}");
        return Err(Said::failed(FAILED, reason));
    }
    Ok(Report::default())
}
