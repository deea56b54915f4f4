//! What changes how the cluster treats a resource or a node: maintenance, standby, target roles, bans, tickets.
//!
//! The values come from the scheduler's own reading of the state, so inheritance, defaults and rules apply as they do in decisions.

use std::collections::BTreeSet;

use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::ClusterState;
use quorate_core::state::devices;
use quorate_core::state::document::is_true;
use quorate_scheduler::standing::{Resource, Standing};
use serde::Serialize;

use super::activity::Role;
use super::picture::{Active, MoveLine, NodeLine, NodeState, Picture, ResourceLine};
use super::resources::{Kind, Line};
use crate::when;

/// Whether the cluster acts on a resource or an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Management {
    /// The cluster may start and stop it.
    pub is_managed: bool,
    /// It is in maintenance: by its own attribute, its parent's, its node's or the cluster's.
    pub is_maintenance: bool,
    /// A failure stops the cluster from acting on it.
    pub is_blocked: bool,
    /// Its only failures have `on-fail=ignore`.
    pub is_failure_ignored: bool,
}

impl Default for Management {
    fn default() -> Self {
        Self::of(&[])
    }
}

impl Management {
    /// Of all instances together. A clone is managed while any instance is.
    fn of(instances: &[Resource]) -> Self {
        let all = |is: fn(&Resource) -> bool| !instances.is_empty() && instances.iter().all(is);
        Self {
            is_managed: !all(|one| !one.is_managed),
            is_maintenance: all(|one| one.is_maintenance),
            is_blocked: all(|one| one.is_blocked),
            is_failure_ignored: all(|one| one.is_failure_ignored),
        }
    }

    /// The words that Pacemaker's tools print for it.
    pub fn words(self) -> Vec<&'static str> {
        let words = [
            (self.is_blocked, "blocked"),
            (!self.is_managed && !self.is_blocked, "unmanaged"),
            (self.is_failure_ignored, "failure ignored"),
        ];
        let words = words.into_iter().filter(|(applies, _)| *applies);
        words.map(|(_, word)| word).collect()
    }
}

/// What restricts where and how a resource runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Restrictions {
    /// Its `target-role`, inherited or its own.
    pub target_role: Option<Role>,
    /// The node that `shutdown-lock` ties it to.
    pub locked_to: Option<String>,
    /// Tickets that it depends on and that are not granted.
    pub missing_tickets: BTreeSet<String>,
    /// Nodes that it may not run on because it reached its `migration-threshold` there.
    pub failed_out_of: BTreeSet<String>,
    /// Nodes that may still be running it, although the cluster cannot check.
    pub may_run_on: BTreeSet<String>,
}

impl Restrictions {
    fn of(instances: &[Resource]) -> Self {
        let counts = instances.iter().flat_map(|one| &one.fail_counts);
        let at_threshold = counts.filter(|(_, count)| count.is_at_threshold);
        let tickets = instances.iter().flat_map(|one| &one.missing_tickets);
        Self {
            target_role: instances
                .first()
                .and_then(|one| one.target_role)
                .map(Role::named),
            locked_to: instances.iter().find_map(|one| one.locked_to.clone()),
            missing_tickets: tickets.cloned().collect(),
            failed_out_of: at_threshold.map(|(node, _)| node.clone()).collect(),
            may_run_on: BTreeSet::new(),
        }
    }

    fn remarks(&self) -> Vec<String> {
        let locked = self
            .locked_to
            .iter()
            .map(|node| format!("locked to {node}"));
        let tickets = self.missing_tickets.iter();
        let tickets = tickets.map(|ticket| format!("ticket {ticket} is not granted"));
        let failed = self.failed_out_of.iter();
        let failed = failed.map(|node| format!("reached migration-threshold on {node}"));
        let left = self.may_run_on.iter();
        let left = left.map(|node| format!("may still be running on {node}"));
        locked.chain(tickets).chain(failed).chain(left).collect()
    }
}

named! {
    /// The health of a node. It is green unless there is a `node-health-strategy`.
    #[derive(Default)]
    pub enum Health {
        /// Nothing is reported.
        #[default]
        Green = "green",
        /// The worst health attribute is yellow.
        Yellow = "yellow",
        /// A health attribute is red.
        Red = "red",
    }
}

/// The modes of a node. They are independent of each other and of whether it is online.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Modes {
    /// It is in standby, for any reason.
    pub is_standby: bool,
    /// An operation with `on-fail=standby` failed there.
    pub is_standby_on_fail: bool,
    /// It is in maintenance.
    pub is_maintenance: bool,
    /// It is giving up its resources before it stops or leaves.
    pub is_shutting_down: bool,
    /// What its health attributes say.
    pub health: Health,
}

/// A ticket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Ticket {
    /// Its id.
    pub id: String,
    /// It is granted.
    pub is_granted: bool,
    /// It is in standby: what depends on it stops, without the loss policy.
    pub is_standby: bool,
    /// Unix milliseconds of the last grant.
    pub last_granted_ms: Option<i64>,
}

impl Ticket {
    /// `granted` or `revoked`.
    pub fn status(&self) -> &'static str {
        if self.is_granted {
            "granted"
        } else {
            "revoked"
        }
    }
}

/// A negative location score on one node, from a constraint or from `quorate ban`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Ban {
    /// The constraint.
    pub id: String,
    /// The resource.
    pub resource: String,
    /// The node.
    pub node: String,
    /// -1000000 forbids the node; a higher score avoids it.
    pub score: i32,
    /// It applies to the promoted role only.
    pub is_promoted_only: bool,
}

impl Ban {
    /// As `status` lists it.
    pub fn line(&self) -> String {
        let verb = if self.is_promoted_only {
            "be promoted"
        } else {
            "run"
        };
        format!(
            "{} may not {verb} on {} (constraint {})",
            self.resource, self.node, self.id
        )
    }
}

impl MoveLine {
    /// As `status` lists it.
    pub fn line(&self, now_ms: i64) -> String {
        let what = if self.is_ban {
            "is banned from"
        } else {
            "prefers"
        };
        let end = self.expires_ms.map_or_else(
            || "until cleared".to_owned(),
            |end| format!("expires in {}", when::ago(end, now_ms)),
        );
        format!(
            "{} {what} {} ({}; {end})",
            self.resource, self.node, self.who
        )
    }
}

impl Picture {
    /// Bans that a tool has written into the configuration, where they are easily forgotten: those of Pacemaker's
    /// `crm_resource` and of DRBD's fence handler.
    pub fn bans_by_tools(&self) -> impl Iterator<Item = &Ban> {
        self.controls.bans.iter().filter(|ban| {
            let is_move = |one: &MoveLine| one.id == ban.id;
            (ban.id.starts_with("cli-") || ban.id.starts_with("drbd-fence-"))
                && !self.moves.iter().any(is_move)
        })
    }
}

impl Active {
    /// The word for its pending action, or else for its role.
    pub fn doing(&self) -> String {
        self.pending
            .map_or_else(|| self.role.to_string(), |pending| pending.to_string())
    }

    /// It has a failure that the cluster does not ignore.
    pub fn shows_as_failed(&self) -> bool {
        self.is_failed && !self.management.is_failure_ignored
    }
}

/// What applies to the whole cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Controls {
    /// `stop-all-resources` is set.
    pub is_stopping_all: bool,
    /// Tickets that have a state or that a constraint names.
    pub tickets: Vec<Ticket>,
    /// Negative location scores.
    pub bans: Vec<Ban>,
}

impl Controls {
    pub(super) fn of(state: &ClusterState, standing: &Standing) -> Self {
        let tickets = standing.tickets.iter().map(|(id, &is_standby)| {
            let record = state.tickets.get(id);
            let last_granted = record.and_then(|record| record.last_granted);
            Ticket {
                id: id.clone(),
                is_granted: record.is_some_and(|record| record.granted),
                is_standby,
                last_granted_ms: last_granted.map(|at| at.saturating_mul(1000)),
            }
        });
        let bans = standing.bans.iter().map(|ban| Ban {
            id: ban.id.clone(),
            resource: ban.resource.clone(),
            node: ban.node.clone(),
            score: ban.score,
            is_promoted_only: ban.is_promoted_only,
        });
        Self {
            is_stopping_all: standing.settings.stops_all,
            tickets: tickets.collect(),
            bans: bans.collect(),
        }
    }
}

impl Modes {
    pub(super) fn of(state: &ClusterState, standing: &Standing, name: &NodeName) -> Self {
        let scheduled = standing.nodes.get(&name.0).cloned().unwrap_or_default();
        // The scheduler does not see a witness, and sees a node that shuts down as in standby.
        let is_set = |attribute| devices::attribute_of(state, name, attribute).is_some_and(is_true);
        let is_shutting_down = state.node(name).is_some_and(|node| {
            let shutdown = node.transient.get("shutdown");
            node.retired_at.is_some() || shutdown.is_some_and(|value| value != "0")
        });
        Self {
            is_standby: is_set("standby") || scheduled.is_standby && !is_shutting_down,
            is_standby_on_fail: scheduled.is_standby_on_fail,
            is_maintenance: is_set("maintenance") || scheduled.is_maintenance,
            is_shutting_down,
            health: match scheduled.bad_health {
                Some("RED") => Health::Red,
                Some(_) => Health::Yellow,
                None => Health::Green,
            },
        }
    }
}

impl NodeLine {
    /// The modes that its `state` does not show.
    pub fn mode_remarks(&self) -> Vec<String> {
        let modes = &self.modes;
        let health = format!("health is {}", modes.health.to_string().to_uppercase());
        let remarks = [
            (
                modes.is_standby && self.state != NodeState::Standby,
                "standby",
            ),
            (modes.is_standby_on_fail, "on-fail"),
            (
                modes.is_maintenance && self.state != NodeState::Maintenance,
                "maintenance",
            ),
            (modes.is_shutting_down && self.is_online, "shutting down"),
            (modes.health != Health::Green, &health),
        ];
        let remarks = remarks.into_iter().filter(|(applies, _)| *applies);
        remarks.map(|(_, remark)| remark.to_owned()).collect()
    }
}

impl ResourceLine {
    /// Takes over how the scheduler treats this resource and its active instances. `left` is what may be running unchecked.
    pub(super) fn treated(mut self, standing: &Standing, left: &[(&NodeName, &str)]) -> Self {
        let instances = standing.resources.get(&self.id);
        let instances = instances.map_or(&[][..], Vec::as_slice);
        self.management = Management::of(instances);
        self.restrictions = Restrictions::of(instances);
        for (node, id) in left {
            if base(id) == self.id && !self.active.iter().any(|it| it.node == node.0) {
                self.restrictions.may_run_on.insert(node.0.clone());
            }
        }
        self.is_disabled = self.restrictions.target_role == Some(Role::Stopped);
        for active in &mut self.active {
            let own = instances.iter().find(|one| {
                one.nodes.contains(&active.node) && (!self.is_unique || one.instance == active.id)
            });
            active.management = own.map_or(self.management, |one| {
                Management::of(std::slice::from_ref(one))
            });
        }
        self
    }

    /// The words that Pacemaker's tools print for this resource, or for an instance that is managed as given.
    pub fn flags(&self, management: Management) -> Vec<&'static str> {
        let role = match self.restrictions.target_role {
            Some(Role::Stopped) => Some("disabled"),
            Some(Role::Unpromoted) if self.is_promotable => Some("target-role:Unpromoted"),
            _ => None,
        };
        role.into_iter().chain(management.words()).collect()
    }

    /// What those words leave out.
    pub fn remarks(&self, management: Management) -> Vec<String> {
        let maintenance = management.is_maintenance.then(|| "maintenance".to_owned());
        let restrictions = match self.kind {
            Kind::Primitive => self.restrictions.remarks(),
            _ => Vec::new(),
        };
        maintenance.into_iter().chain(restrictions).collect()
    }
}

/// Resources that are active but no longer configured.
pub(super) fn orphans(state: &ClusterState, standing: &Standing) -> Vec<Line> {
    let is_configured = |id: &str| {
        let instances = standing.resources.get(base(id));
        instances.is_some_and(|instances| instances.iter().any(|one| !one.is_orphan))
    };
    let orphans = standing.resources.iter().filter_map(|(id, instances)| {
        let node = instances.iter().find_map(|one| one.nodes.first())?;
        if is_configured(id) {
            return None;
        }
        let mut records = state.node(&NodeName(node.clone()))?.resources.iter();
        let (_, record) = records.find(|(known, _)| base(known) == base(id))?;
        let agent = [
            Some(&record.class),
            record.provider.as_ref(),
            Some(&record.agent),
        ];
        let agent: Vec<&str> = agent.into_iter().flatten().map(String::as_str).collect();
        Some(Line {
            id: id.clone(),
            kind: Kind::Primitive,
            depth: 0,
            spec: agent.join(":"),
            is_fence_device: record.class == "stonith",
            is_promotable: false,
            is_cloned: false,
            is_unique: false,
        })
    });
    orphans.collect()
}

/// ` (a, b)`, or nothing for no words.
pub fn in_parentheses<S: std::borrow::Borrow<str>>(words: &[S]) -> String {
    match words {
        [] => String::new(),
        words => format!(" ({})", words.join(", ")),
    }
}
