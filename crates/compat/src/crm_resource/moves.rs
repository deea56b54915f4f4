//! `--move`, `--ban` and `--clear`.
//!
//! A move or ban is a record in the cluster state. Such a record has no role, so one that is limited to the promoted
//! role is a location constraint in the configuration, under the ID that Pacemaker gives it. Imported configurations
//! contain constraints with these IDs too.

use std::collections::BTreeSet;

use quorate_client::connection::who;
use quorate_core::api::admin::Request;
use quorate_core::api::reason::RefusalCode;
use quorate_core::base::ids::NodeName;
use quorate_model::cib::{Constraint, Location, RulePart};
use quorate_model::crm::OnExisting;
use quorate_model::times;
use quorate_status::activity::Role;

use super::request;
use super::scene::Scene;
use crate::cluster::{Cluster, FAILED, Said, configure, usage};
use crate::lineage::Lineage;
use crate::options::Given;
use crate::report::Report;

/// `CRM_EX_EXISTS`.
const EXISTS: u8 = 108;

const PREFER: &str = "cli-prefer-";
const BAN: &str = "cli-ban-";

/// One call of `--move` or `--ban`.
struct Order<'s> {
    scene: &'s Scene,
    given: &'s Given,
    lineage: Lineage<'s>,
    expires_ms: Option<u64>,
    is_promoted_only: bool,
}

/// `--move` and `--ban`.
pub fn place(
    cluster: &mut dyn Cluster,
    scene: &Scene,
    given: &Given,
    command: &str,
) -> Result<Report, Said> {
    let lineage = scene.lineage()?;
    let id = lineage.item().id();
    let order = Order {
        scene,
        given,
        expires_ms: given.get("lifetime").map(lifetime_ms).transpose()?,
        is_promoted_only: given.has("promoted") && lineage.is_promotable(),
        lineage,
    };
    let mut warning = String::new();
    if given.has("promoted") && !order.is_promoted_only {
        warning = format!("--promoted does not apply: {id} is not promotable");
        if command == "ban" {
            return Err(usage(warning));
        }
    }
    let current = order.current_nodes();
    let text = match (command, &scene.node, current.as_slice()) {
        ("ban", Some(node), _) | (_, None, [node]) => order.add(cluster, BAN, node)?,
        (_, None, _) => {
            let count = current.len();
            return Err(usage(format!(
                "{id} is active on {count} nodes; name a node with -N NODE"
            )));
        }
        (_, Some(node), _) if current.contains(node) && !given.has("force") => {
            let reason = format!(
                "{id} is already on {node}; to keep it there, add --force or run: quorate move {id} {node}"
            );
            return Err(Said::failed(EXISTS, reason));
        }
        (_, Some(node), [old]) if old != node && given.has("force") => {
            order.add(cluster, PREFER, node)? + &order.add(cluster, BAN, old)?
        }
        (_, Some(node), _) => order.add(cluster, PREFER, node)?,
    };
    Ok(Report {
        text,
        warning,
        ..Report::default()
    })
}

/// A lifetime that cannot be read must not become "for ever".
fn lifetime_ms(text: &str) -> Result<u64, Said> {
    times::milliseconds(text).filter(|ms| *ms > 0).ok_or_else(|| {
        usage(format!(
            "`{text}` is not a lifetime; write PT30M, PT1H30M or P7D (months and years differ in length)"
        ))
    })
}

impl Order<'_> {
    /// Where the resource is promoted, or else where it is active.
    fn current_nodes(&self) -> Vec<NodeName> {
        let picture = self.scene.picture();
        let mut active = self.scene.active(&picture, self.lineage.item().id());
        if self.is_promoted_only || active.iter().any(|it| it.role == Role::Promoted) {
            active.retain(|it| it.role == Role::Promoted);
        }
        let nodes: BTreeSet<_> = active.iter().map(|it| NodeName(it.node.clone())).collect();
        Vec::from_iter(nodes)
    }

    /// Adds a preference or a ban. It replaces the one with the same ID, and a preference lifts a ban from its node.
    fn add(
        &self,
        cluster: &mut dyn Cluster,
        prefix: &str,
        node: &NodeName,
    ) -> Result<String, Said> {
        let resource = self.lineage.item().id().to_owned();
        let ban_id = format!("{BAN}{resource}-on-{node}");
        let id = if prefix == BAN {
            ban_id.clone()
        } else {
            format!("{PREFER}{resource}")
        };
        let is_replaced = |entry: &Entry| entry.id == id || entry.id == ban_id;
        let (entries, expires_ms, who) = (entries(self.scene), self.expires_ms, who());
        if !self.is_promoted_only {
            let node = Some(node.clone());
            let text = match prefix {
                BAN => request(
                    cluster,
                    self.given,
                    &Request::Ban {
                        resource,
                        node,
                        expires_ms,
                        who,
                    },
                )?,
                _ => request(
                    cluster,
                    self.given,
                    &Request::Move {
                        resource,
                        node,
                        expires_ms,
                        who,
                    },
                )?,
            };
            remove(cluster, &entries, &|entry| {
                entry.is_configured && is_replaced(entry)
            })?;
            return Ok(text);
        }
        let clone = self.lineage.outermost().id();
        let score = if prefix == BAN { "-inf" } else { "inf" };
        let statement = match expires_ms {
            None => format!("location {id} {clone} role=Promoted {score}: {node}"),
            Some(ms) => {
                let seconds = i64::try_from(ms.div_ceil(1000)).unwrap_or(i64::MAX);
                let end = jiff::Timestamp::from_second(
                    (self.scene.local.wall_ms / 1000).saturating_add(seconds),
                )
                .map_err(|_| usage("the lifetime is too long"))?;
                format!(
                    "location {id} {clone} rule $role=Promoted {score}: #uname eq {node} and date lt \"{end}\""
                )
            }
        };
        configure(cluster, &|_, document| {
            let edited = document.define(&statement, OnExisting::Replace);
            Ok(edited
                .map_err(|why| Said::failed(FAILED, why.to_string()))?
                .text)
        })?;
        remove(cluster, &entries, &|entry| {
            is_replaced(entry) && !(entry.is_configured && entry.id == id)
        })?;
        Ok(match self.given.has("quiet") {
            true => String::new(),
            false => format!(
                "Added the constraint {id}. To remove it, run: crm_resource --clear -r {resource}\n"
            ),
        })
    }
}

/// A move or ban that exists.
struct Entry {
    id: String,
    resource: String,
    node: Option<NodeName>,
    is_expired: bool,
    /// It is a constraint in the configuration.
    is_configured: bool,
}

fn entries(scene: &Scene) -> Vec<Entry> {
    let now_ms = scene.local.wall_ms;
    let records = scene.state.moves.iter().map(|(id, record)| Entry {
        id: id.clone(),
        resource: record.resource.clone(),
        node: Some(record.node.clone()),
        is_expired: record.expires_wall_ms.is_some_and(|end| end <= now_ms),
        is_configured: false,
    });
    let constraints = scene.state.configuration.constraints.iter();
    let configured = constraints.filter_map(|constraint| match constraint {
        Constraint::Location(location) => configured(location, now_ms / 1000),
        _ => None,
    });
    records.chain(configured).collect()
}

fn configured(location: &Location, now: i64) -> Option<Entry> {
    let parts = || location.rules.iter().flat_map(|rule| &rule.parts);
    let node = location.node.clone().or_else(|| {
        parts().find_map(|part| match part {
            RulePart::Expression {
                attribute, value, ..
            } if attribute == "#uname" => value.clone(),
            _ => None,
        })
    });
    let resource = match (
        location.id.strip_prefix(PREFER),
        location.id.strip_prefix(BAN),
    ) {
        (Some(resource), _) => resource,
        (_, Some(rest)) => rest.strip_suffix(&format!("-on-{}", node.as_ref()?))?,
        _ => return None,
    };
    let is_expired = parts().any(|part| match part {
        RulePart::Date { end: Some(end), .. } => {
            quorate_scheduler::time::parse(end).is_some_and(|end| end <= now)
        }
        _ => false,
    });
    Some(Entry {
        id: location.id.clone(),
        resource: resource.to_owned(),
        node: node.map(NodeName),
        is_expired,
        is_configured: true,
    })
}

/// Removes the chosen entries.
fn remove(
    cluster: &mut dyn Cluster,
    entries: &[Entry],
    is_chosen: &dyn Fn(&Entry) -> bool,
) -> Result<(), Said> {
    let records = || entries.iter().filter(|entry| !entry.is_configured);
    for entry in records().filter(|entry| is_chosen(entry)) {
        // The request clears the move and the ban of one node together.
        let is_beside = |it: &&Entry| (&it.resource, &it.node) == (&entry.resource, &entry.node);
        match records()
            .filter(is_beside)
            .find(|it| !is_chosen(it) && !it.is_expired)
        {
            None => clear_records(cluster, &entry.resource, entry.node.clone())?,
            Some(_) if entry.is_expired => {}
            Some(other) => {
                let reason = format!(
                    "cannot remove {} without {}; to remove both: quorate clear {}",
                    entry.id, other.id, entry.resource
                );
                return Err(Said::failed(FAILED, reason));
            }
        }
    }
    let chosen = entries
        .iter()
        .filter(|entry| entry.is_configured && is_chosen(entry));
    let ids: Vec<&str> = chosen.map(|entry| entry.id.as_str()).collect();
    if !ids.is_empty() {
        configure(cluster, &|_, document| {
            let left: Vec<&str> = ids
                .iter()
                .copied()
                .filter(|id| document.find(id).is_some())
                .collect();
            let edited = document.remove(&left);
            Ok(edited
                .map_err(|why| Said::failed(FAILED, why.to_string()))?
                .text)
        })?;
    }
    Ok(())
}

/// Succeeds if there is nothing to clear: scripts clear as a precaution.
fn clear_records(
    cluster: &mut dyn Cluster,
    resource: &str,
    node: Option<NodeName>,
) -> Result<(), Said> {
    let resource = resource.to_owned();
    match cluster.ask(&Request::Clear {
        resource,
        node,
        who: who(),
    }) {
        Err(error) if error.code != RefusalCode::NothingToClear.as_str() => Err(error.into()),
        _ => Ok(()),
    }
}

/// `--clear`.
pub fn clear(cluster: &mut dyn Cluster, scene: &Scene, given: &Given) -> Result<Report, Said> {
    let entries = entries(scene);
    let resource = match &scene.resource {
        None if given.has("expired") => None,
        // A move can outlive its resource.
        Some(id) if entries.iter().any(|entry| entry.resource == *id) => Some(id.as_str()),
        _ => Some(scene.lineage()?.item().id()),
    };
    let is_on_node = |entry: &Entry| {
        let is_named = |named: &NodeName| {
            entry
                .node
                .as_ref()
                .is_some_and(|it| it.0.eq_ignore_ascii_case(&named.0))
        };
        scene.node.as_ref().is_none_or(is_named)
    };
    let is_meant = |entry: &Entry| resource.is_none_or(|id| entry.resource == id);
    if let Some(resource) = resource.filter(|_| !given.has("expired")) {
        // Sent in any case: the leader may have a record that this node has not received yet.
        clear_records(cluster, resource, scene.node.clone())?;
        remove(cluster, &entries, &|entry| {
            is_meant(entry)
                && match is_on_node(entry) {
                    true => entry.is_configured,
                    false => given.has("force") && entry.id.starts_with(PREFER),
                }
        })?;
    } else {
        remove(cluster, &entries, &|entry| {
            entry.is_expired && is_meant(entry) && is_on_node(entry)
        })?;
    }
    Ok(Report::default())
}
