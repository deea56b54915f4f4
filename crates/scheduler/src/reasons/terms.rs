//! The terms of a score sheet.

use quorate_problem::fix;

use super::{Advice, Code, Reasons, because, constraint, plain};
use crate::observe::BanCause;
use crate::place::Cause;
use crate::plan::Reason;
use crate::resolve::{NodeId, Role, ScopeId, UnitId};
use crate::score;
use crate::source::Source;

impl Reasons<'_> {
    /// What a cause means for a unit on a node.
    pub fn term(&self, unit: UnitId, node: Option<NodeId>, cause: Cause) -> Advice {
        let (catalog, id) = (self.catalog, self.primitive(unit));
        let option = |code, text: &str, name| because(code, text, self.lines().option(name));
        let reason = match cause {
            Cause::Location(at) => {
                let id = &catalog.locations[at].id;
                because(
                    Code::Location,
                    format!("location constraint {id} applies"),
                    constraint(id),
                )
            }
            Cause::NotEnabled => option(
                Code::NodeNotEnabled,
                "no location constraint enables the node (symmetric-cluster=false)",
                "symmetric-cluster",
            ),
            Cause::Exclusive => plain(
                Code::ExclusiveDiscovery,
                "resource-discovery=exclusive limits it to other nodes",
            ),
            Cause::Stickiness(sticky) => because(
                Code::Stickiness,
                format!(
                    "{} already runs there (resource-stickiness)",
                    self.unit(sticky)
                ),
                self.meta_line(sticky, "resource-stickiness"),
            ),
            Cause::Failure(failed) => return self.ban(failed, node),
            Cause::Health => option(
                Code::NodeHealth,
                "the node's health attributes apply",
                "node-health-strategy",
            ),
            Cause::Unavailable => match node {
                Some(node) => return self.unavailable(node, "the node"),
                None => plain(Code::NoNodeAvailable, "no node is available"),
            },
            Cause::NodeKind => plain(
                Code::NodeKind,
                "this kind of resource cannot run on this kind of node",
            ),
            Cause::Primary { colocation, scope } => self.primary(colocation, scope),
            Cause::Dependent { colocation, scope } => {
                let text = format!(
                    "the preferences of its dependent {} count",
                    self.scope(scope)
                );
                self.colocated(Code::DependentPreference, text, colocation, scope)
            }
            Cause::Order(at) => {
                let id = &catalog.orders[at].id;
                let text = format!("the instance that it needs does not run there (order {id})");
                because(Code::InstanceMissing, text, constraint(id))
            }
            Cause::Capacity(at) => {
                let name = &catalog.capacities[at];
                plain(
                    Code::Capacity,
                    format!("the node does not have enough {name} left"),
                )
            }
            Cause::NodeLimit => plain(
                Code::NodeInstanceLimit,
                "the node already has its maximum number of instances",
            ),
            Cause::Limit => plain(
                Code::InstanceLimit,
                "the maximum number of instances is reached",
            ),
            Cause::TargetRole => return self.target_role(unit),
            Cause::StopAll => {
                return option(
                    Code::StopAllResources,
                    "stop-all-resources is set",
                    "stop-all-resources",
                )
                .with_command("quorate property stop-all-resources=false");
            }
            Cause::Ticket(at) => {
                let (id, ticket) = (&catalog.tickets[at].id, &catalog.tickets[at].ticket);
                return because(
                    Code::TicketNotGranted,
                    format!("ticket {ticket} is not granted"),
                    constraint(id),
                )
                .with_command(format!("crm_ticket --ticket {ticket} --grant"));
            }
            Cause::Lock => {
                let lock = self.observed.unit(unit).lock;
                let home = lock.map_or("its node", |it| self.node(it.0));
                let text = format!("it is locked to {home}, which was shut down (shutdown-lock)");
                option(Code::ShutdownLock, &text, "shutdown-lock")
            }
            Cause::Orphan => plain(Code::NotConfigured, format!("{id} is no longer configured")),
            Cause::Unmanaged => return self.unmanaged(unit),
            Cause::Quorum => self.no_quorum(),
            Cause::PromotionScore => {
                plain(Code::PromotionScore, "promotion score set by the agent")
            }
            Cause::Balance => plain(
                Code::Balance,
                "another node with the same score has less load",
            ),
        };
        reason.into()
    }

    fn primary(&self, colocation: Option<usize>, scope: ScopeId) -> Reason {
        /// More nodes than this are counted instead of named.
        const NAMED_MAX: usize = 4;
        let written = colocation.map(|at| &self.catalog.colocations[at]);
        let is_promoted = written.is_some_and(|it| it.primary_role == Some(Role::Promoted));
        let units = self.catalog.scope(scope).units.iter();
        let targets = units.map(|unit| self.decision.desired.unit(*unit));
        let targets = targets.filter(|it| !is_promoted || it.role == Role::Promoted);
        let mut nodes: Vec<&str> = targets.filter_map(|it| Some(self.node(it.node?))).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let place = match nodes.len() {
            0 => "nowhere".to_owned(),
            1..=NAMED_MAX => format!("on {}", nodes.join(", ")),
            count => format!("on {count} nodes"),
        };
        let relation = match written.is_some_and(|it| it.score < 0) {
            true => "kept apart from",
            false => "colocated with",
        };
        let verb = if is_promoted { "is promoted" } else { "runs" };
        let text = format!(
            "it is {relation} {}, which {verb} {place}",
            self.scope(scope)
        );
        self.colocated(Code::Colocation, text, colocation, scope)
    }

    /// Adds the constraint to a text, unless a group or bundle implies the colocation.
    fn colocated(
        &self,
        code: Code,
        text: String,
        colocation: Option<usize>,
        other: ScopeId,
    ) -> Reason {
        match colocation.map(|at| &self.catalog.colocations[at].id) {
            Some(id) => because(code, format!("{text} (colocation {id})"), constraint(id)),
            None => because(code, text, [Source::Object(self.scope(other).to_owned())]),
        }
    }

    fn target_role(&self, unit: UnitId) -> Advice {
        let role = self.catalog.unit(unit).spec.target_role.unwrap_or_default();
        let line = self.meta_line(unit, "target-role");
        let owner = owner_of(line.as_ref()).unwrap_or(self.primitive(unit));
        let verb = if role == Role::Stopped {
            "start"
        } else {
            "promote"
        };
        let fix = format!("quorate {verb} {owner}");
        because(
            Code::TargetRole,
            format!("its target-role is {}", role.name()),
            line,
        )
        .with_command(fix)
    }

    pub(super) fn no_quorum(&self) -> Reason {
        let policy = self
            .catalog
            .cluster
            .get("no-quorum-policy")
            .unwrap_or("stop");
        let text = format!("the cluster has no quorum (no-quorum-policy={policy})");
        because(
            Code::NoQuorum,
            text,
            self.lines().option("no-quorum-policy"),
        )
    }

    /// Why the cluster does not change the state of a unit.
    pub(super) fn unmanaged(&self, unit: UnitId) -> Advice {
        let (spec, state) = (&self.catalog.unit(unit).spec, self.observed.unit(unit));
        let (name, id, cluster) = (self.unit(unit), &spec.id, &self.catalog.cluster);
        let mut nodes = state.active.iter().map(|it| it.0);
        if state.blocked && state.is_multiple {
            let text = format!("{name} is active on several nodes (multiple-active=block)");
            because(
                Code::MultiplyActiveBlocked,
                text,
                self.meta_line(unit, "multiple-active"),
            )
            .with_fix(
                fix!("stop it on all nodes but one, then run {}", Repair "quorate cleanup {id}"),
            )
        } else if state.blocked {
            (self.failure(unit, None))
                .joined(
                    ", ",
                    plain(Code::FailureBlocks, "and the cluster may not recover it"),
                )
                .with_fix(fix!("fix the cause, then run {}", Repair "quorate cleanup {id}"))
        } else if cluster.maintenance {
            let line = self.lines().option("maintenance-mode");
            because(
                Code::ClusterMaintenance,
                "the cluster is in maintenance",
                line,
            )
            .with_command("quorate maintenance off")
        } else if spec.maintenance {
            let line = self.meta_line(unit, "maintenance");
            let owner = owner_of(line.as_ref()).unwrap_or(id);
            let fix = format!("crm resource maintenance {owner} off");
            because(
                Code::ResourceMaintenance,
                format!("{name} is in maintenance"),
                line,
            )
            .with_command(fix)
        } else if !spec.managed {
            let line = self.meta_line(unit, "is-managed");
            let fix = format!(
                "crm resource manage {}",
                owner_of(line.as_ref()).unwrap_or(id)
            );
            because(Code::Unmanaged, format!("{name} is unmanaged"), line).with_command(fix)
        } else if let Some(node) = nodes.find(|it| self.observed.node(*it).maintenance) {
            let node = self.node(node);
            let text = format!("{name} runs on {node}, which is in maintenance");
            because(
                Code::NodeMaintenance,
                text,
                self.lines().node(node, "maintenance"),
            )
            .with_command(format!("quorate maintenance off {node}"))
        } else if cluster.fencing && !cluster.has_fence_device {
            self.no_fence_device()
        } else {
            plain(Code::Unmanaged, format!("{name} is unmanaged")).into()
        }
    }

    /// Why a failure keeps a unit from a node.
    fn ban(&self, unit: UnitId, node: Option<NodeId>) -> Advice {
        let (name, bans) = (self.unit(unit), &self.observed.unit(unit).bans);
        let here = bans.iter().find(|ban| Some(ban.node) == node);
        let ban = here.or_else(|| bans.iter().find(|ban| ban.everywhere));
        let fix = format!("quorate cleanup {}", self.primitive(unit));
        let Some(ban) = ban else {
            return self.failure(unit, node).with_command(fix);
        };
        let on = self.node(ban.node);
        let reason = match ban.cause {
            BanCause::Threshold(failed, _) => {
                let threshold = score::text(self.catalog.unit(failed).spec.migration_threshold);
                let name = self.unit(failed);
                because(
                    Code::MigrationThreshold,
                    format!(
                        "the fail count of {name} on {on} has reached migration-threshold={threshold}"
                    ),
                    self.meta_line(failed, "migration-threshold"),
                )
            }
            BanCause::Error(code) => plain(
                Code::PermanentError,
                format!("{name} failed on {on} with exit code {code}, which a retry does not fix"),
            ),
            BanCause::StopFailed => {
                plain(Code::StopFailed, format!("{name} failed to stop on {on}"))
            }
            BanCause::OnFailStop => plain(
                Code::OnFailStop,
                format!("{name} failed on {on} (on-fail=stop)"),
            ),
            BanCause::MultiplyActive => because(
                Code::MultiplyActiveStopped,
                format!("{name} was active on several nodes (multiple-active=stop_only)"),
                self.meta_line(unit, "multiple-active"),
            ),
            BanCause::Reconnect => plain(
                Code::ReconnectInterval,
                format!("{name} waits for its reconnect_interval"),
            ),
            BanCause::Shutdown => plain(
                Code::NodeShuttingDown,
                format!("the node behind {name} is shutting down"),
            ),
        };
        let mut advice = reason.with_command(fix);
        let fact = Source::Fact(format!("a failure of {name} on {on}"));
        advice.reason.because_of.push(fact);
        advice
    }

    /// The latest failure of a unit, on a node if one is given and it failed there.
    pub(super) fn failure(&self, unit: UnitId, node: Option<NodeId>) -> Reason {
        let state = self.observed.unit(unit);
        let nodes = node.into_iter().chain(state.active.iter().map(|it| it.0));
        let likely = nodes.filter_map(|node| self.observed.record(unit, node));
        let mut records = likely.chain(self.observed.records(unit));
        let name = self.unit(unit);
        plain(
            Code::ResourceFailed,
            match records.find_map(|it| Some((it.node, it.failures.last()?))) {
                Some((node, it)) => {
                    format!("{} of {name} failed on {}", it.operation, self.node(node))
                }
                None => format!("{name} has failed"),
            },
        )
    }
}

/// The resource on which an attribute is written.
fn owner_of(line: Option<&Source>) -> Option<&str> {
    match line? {
        Source::Attribute(crate::source::Owner::Resource(id), _) => Some(id),
        _ => None,
    }
}
