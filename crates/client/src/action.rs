//! What an operator can do from a live display.

use std::time::Duration;

use quorate_core::api::admin::{FenceAction, Lifetime, Request, Response, Switch};
use quorate_core::base::ids::{Boot, NodeName};
use quorate_core::manager::requests::preview;
use quorate_core::state::facts::member_named;
use quorate_core::state::running::switched;
use quorate_node::remote::role::Role;
use quorate_status::galera::roster::Roster;
use serde::{Deserialize, Serialize};

use crate::configure::{Current, Impact, backups, restart_impact};
use crate::connection::{Client, accepted, must_be_member, unexpected};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::fence::{self, HANDOVER, hand_over_lead};
use crate::host::job;
use crate::{power, switchover};

/// An action, in the form in which the web page sends it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(tag = "action", rename_all = "lowercase", deny_unknown_fields)]
pub enum Action {
    /// Puts a node in standby, or takes it out.
    Standby {
        /// The node.
        node: String,
        /// Whether the mode begins.
        is_on: bool,
    },
    /// Begins or ends maintenance.
    Maintenance {
        /// None for the whole cluster.
        node: Option<String>,
        /// Whether the mode begins.
        is_on: bool,
    },
    /// Moves a resource.
    Move {
        /// The resource.
        resource: String,
        /// None for any other node.
        node: Option<String>,
    },
    /// Removes the moves and bans of a resource.
    Clear {
        /// The resource.
        resource: String,
    },
    /// Clears the failures of a resource.
    Cleanup {
        /// The resource.
        resource: String,
    },
    /// Resets a node.
    Fence {
        /// The node.
        node: String,
    },
    /// Switches a node's power on.
    #[serde(rename = "power-on")]
    PowerOn {
        /// The node.
        node: String,
    },
    /// Declares that a lost node is off.
    Confirm {
        /// The node.
        node: String,
        /// The boot that the operator saw as lost. It is text, because JavaScript would round the number.
        boot: String,
    },
    /// Lets a resource run.
    Start {
        /// The resource.
        resource: String,
    },
    /// Stops a resource until it is started.
    Stop {
        /// The resource.
        resource: String,
    },
    /// Stops a resource and starts it again.
    Restart {
        /// The resource.
        resource: String,
        /// None for all its instances.
        node: Option<String>,
    },
    /// Forbids a resource on a node.
    Ban {
        /// The resource.
        resource: String,
        /// The node.
        node: String,
    },
    /// Drains a node, reboots it, and waits for its services.
    Reboot {
        /// The node.
        node: String,
    },
    /// Takes a base backup of the database server on this host.
    Backup {},
    /// Makes another Galera server the writer.
    Switchover {
        /// The `galera` resource.
        resource: String,
        /// The new writer.
        node: String,
    },
}

/// How long a switchover waits for a lock or a long write. The operator sees no progress meanwhile.
const SWITCHOVER_WAIT: Duration = Duration::from_secs(10);

/// What an action would do.
#[derive(Debug, Clone, Serialize)]
pub struct Preview {
    /// What the operator is asked.
    pub question: String,
    /// What would happen, as lines of text.
    pub effect: String,
    /// A running service would be stopped, moved or demoted.
    pub interrupts: bool,
}

impl Action {
    /// The least role that may preview and perform it.
    pub fn role(&self) -> Role {
        self.request("")
            .map_or(Role::Operate, |it| Role::needed(&it))
    }

    /// The request that carries it out in the name of `who`, or the main one of several. A backup needs none.
    fn request(&self, who: &str) -> Option<Request> {
        let who = who.to_owned();
        let switch = |is_on| if is_on { Switch::On } else { Switch::Off };
        Some(match self.clone() {
            Self::Backup {} => return None,
            Self::Reboot { node } => return Self::Standby { node, is_on: true }.request(&who),
            Self::Standby { node, is_on } => Request::Standby {
                node: NodeName(node),
                switch: switch(is_on),
                lifetime: Lifetime::Forever,
                who,
            },
            Self::Maintenance { node, is_on } => Request::Maintenance {
                node: node.map(NodeName),
                switch: switch(is_on),
                who,
            },
            Self::Move { resource, node } => Request::Move {
                resource,
                node: node.map(NodeName),
                expires_ms: None,
                who,
            },
            Self::Clear { resource } => Request::Clear {
                resource,
                node: None,
                who,
            },
            Self::Cleanup { resource } => Request::Cleanup {
                resource: Some(resource),
                node: None,
                who,
            },
            Self::Fence { node } => Request::fence(NodeName(node), FenceAction::Reboot, who),
            Self::PowerOn { node } => Request::fence(NodeName(node), FenceAction::On, who),
            Self::Confirm { node, boot } => Request::ConfirmFenced {
                node: NodeName(node),
                who,
                // What is not a number names no boot, and is refused.
                boot: Some(Boot(boot.parse().unwrap_or(u64::MAX))),
            },
            Self::Start { resource } => Request::Run {
                resource,
                switch: Switch::On,
                who,
            },
            Self::Stop { resource } => Request::Run {
                resource,
                switch: Switch::Off,
                who,
            },
            Self::Restart { resource, node } => Request::Restart {
                resource,
                node: node.map(NodeName),
                who,
            },
            Self::Ban { resource, node } => Request::Ban {
                resource,
                node: Some(NodeName(node)),
                expires_ms: None,
                who,
            },
            Self::Switchover { resource, node } => switchover::request(&resource, &node, &who),
        })
    }

    /// The question, and a consequence that the scheduler's plan does not show.
    fn wording(&self) -> (String, &'static str) {
        let or = |name: &Option<String>, other: &str| name.as_deref().unwrap_or(other).to_owned();
        match self {
            Self::Standby { node, is_on: true } => (format!("Put {node} in standby?"), ""),
            Self::Standby { node, is_on: false } => (format!("Take {node} out of standby?"), ""),
            Self::Maintenance { node, is_on: true } => (
                format!("Put {} in maintenance?", or(node, "the cluster")),
                "Resources keep running there, but failures are not recovered.\n",
            ),
            Self::Maintenance { node, is_on: false } => (
                format!("End the maintenance of {}?", or(node, "the cluster")),
                "",
            ),
            Self::Move { resource, node } => (
                format!("Move {resource} to {}?", or(node, "another node")),
                "The move stays in force until it is cleared.\n",
            ),
            Self::Clear { resource } => (format!("Clear the moves and bans of {resource}?"), ""),
            Self::Cleanup { resource } => (
                format!("Clear the failures of {resource} and probe it again?"),
                "",
            ),
            Self::Fence { node } => (
                format!("Fence {node}?"),
                "The node is powered off without warning, then powered on.\n",
            ),
            Self::PowerOn { node } => (
                format!("Power {node} on?"),
                "Its fence devices switch it on. Resources can move to it once it has joined.\n",
            ),
            Self::Confirm { node, .. } => (
                format!("Is {node} powered off?"),
                "Confirm only if it is unplugged, or its management console shows it as off. Being unreachable is not enough.\n\
                 If it is still running, its services will be active on two nodes, and data on shared disks will be destroyed.\n\
                 This is refused if a fence device reports the power as on.\n",
            ),
            Self::Reboot { node } => (
                format!("Reboot {node}?"),
                "It is drained, rebooted, and takes resources again when it is back. This is refused unless the cluster is healthy and can spare it.\n",
            ),
            Self::Backup {} => (
                "Back up the database now?".to_owned(),
                "A base backup is taken from the server on this node, which loads its disk. No service is stopped or moved.\n",
            ),
            Self::Start { resource } => (format!("Start {resource}?"), ""),
            Self::Stop { resource } => (
                format!("Stop {resource}?"),
                "It stays stopped until it is started again.\n",
            ),
            Self::Restart { resource, node } => (
                format!(
                    "Restart {resource} on {}?",
                    or(node, "every node that runs it")
                ),
                "",
            ),
            Self::Ban { resource, node } => (
                format!("Ban {resource} from {node}?"),
                "The ban stays in force until it is cleared.\n",
            ),
            Self::Switchover { node, .. } => (
                format!("Make {node} the writer?"),
                "Open sessions get a moment to end and are then closed. New connections wait until the new writer is ready.\n",
            ),
        }
    }

    /// Asks the scheduler what would follow. An action that the cluster would refuse is an error.
    pub fn preview(&self, current: &Current) -> Result<Preview> {
        // In a pair, the confirmation is what restores quorum.
        if !current.local.has_quorum && !matches!(self, Self::Confirm { .. }) {
            return Err(Error::new(
                ErrorCode::NoQuorum,
                "the cluster has no quorum",
                "`quorate status` shows how to restore it",
            ));
        }
        let state = &current.state;
        let member = |node: &str| {
            let unknown =
                || Error::new(ErrorCode::UnknownNode, format!("unknown node `{node}`"), "");
            member_named(state, node).ok_or_else(unknown)
        };
        let logged = |request| {
            preview(state, &current.local, request)
                .or_else(|response| accepted(*response).map(|_| state.clone()))
        };
        let after = match self {
            Self::Fence { node } => {
                return Ok(self.described(&fence::effect(current, member(node)?), true));
            }
            Self::PowerOn { node } => return member(node).map(|_| self.described("", false)),
            Self::Confirm { node, .. } => {
                return Ok(self.described(&Impact::of_fencing(current, member(node)?).text(), true));
            }
            Self::Restart { resource, node } => {
                let node = node.as_deref().map(member).transpose()?;
                return Ok(self.described(&restart_impact(current, resource, node)?.text(), true));
            }
            Self::Start { resource } | Self::Stop { resource } => {
                let switch = if matches!(self, Self::Start { .. }) {
                    Switch::On
                } else {
                    Switch::Off
                };
                let told = switched(&current.text, resource, switch)?;
                let impact = Impact::of(current, told.text.as_ref().unwrap_or(&current.text));
                let text = (told.notes.iter()).fold(impact.text(), |text, note| text + note + "\n");
                return Ok(self.described(&text, impact.interrupts()));
            }
            Self::Switchover { resource, node } => {
                let roster = roster(current, resource)?;
                let cluster = switchover::cluster_of(&roster, state, &current.local);
                let (writer, node) = switchover::choose(&roster, state, &cluster, Some(node))?;
                if !switchover::server(&cluster, node)?.is_serving() {
                    return Err(switchover::refused(format!("{node} is not synced")));
                }
                logged(switchover::request(writer, node, ""))?
            }
            // Forgetting a failure also forgets that the resource runs, until the probe.
            Self::Cleanup { resource } => {
                let mut after = state.clone();
                for leaf in quorate_core::state::view::leaves(&state.configuration, resource) {
                    for node in state.nodes.keys() {
                        quorate_core::state::apply::without_failures(&mut after, node, &leaf);
                    }
                }
                after
            }
            _ => match self.request("") {
                Some(request) => logged(request)?,
                None => return Ok(self.described("", false)),
            },
        };
        let impact = Impact::after(current, after);
        Ok(self.described(&impact.text(), impact.interrupts()))
    }

    fn described(&self, effect: &str, interrupts: bool) -> Preview {
        let (question, consequence) = self.wording();
        Preview {
            question,
            effect: format!("{consequence}{effect}"),
            interrupts,
        }
    }

    /// Carries it out in the name of `who`, and returns the cluster's answer.
    pub fn perform(&self, context: &Context, who: &str) -> Result<String> {
        let mut warning = String::new();
        match self {
            Self::Fence { node } => {
                hand_over_lead(
                    context,
                    node,
                    &Current::fetch_or_time_out(context)?.local.name,
                    HANDOVER,
                )?;
            }
            Self::Switchover { resource, node } => {
                let roster = roster(&Current::fetch_or_time_out(context)?, resource)?;
                return switchover::run(
                    context,
                    &roster,
                    Some(node),
                    SWITCHOVER_WAIT,
                    (who, &|_| {}),
                );
            }
            Self::Reboot { node } => {
                let node = must_be_member(context, node)?;
                return job::run(context, "quorate-reboot-node", &["reboot", &node.0], who);
            }
            Self::Confirm { node, .. } => {
                let state = Current::fetch_or_time_out(context)?.state;
                let node = member_named(&state, node)
                    .cloned()
                    .unwrap_or_else(|| node.as_str().into());
                let way_out = |_: &str| {
                    format!(
                        "fence it; if the device is wrong, run `quorate fence confirm {node} --force`"
                    )
                };
                power::heard(&state, &node, power::read(context, &state, &node), &way_out)?;
            }
            Self::Maintenance { node: None, .. } | Self::Start { .. } | Self::Stop { .. }
                if context.remote.is_none() =>
            {
                if let Err(reason) = backups::keep(&Current::fetch_or_time_out(context)?) {
                    warning = format!(" (cannot back up the configuration: {reason})");
                }
            }
            _ => {}
        }
        let Some(request) = self.request(who) else {
            return job::run(
                context,
                "quorate-database-backup",
                &["database", "backup"],
                who,
            );
        };
        match Client::connect(context)?.ask(&request)? {
            Response::Done { text, .. } => Ok(text + &warning),
            other => Err(unexpected(&other)),
        }
    }
}

fn roster(current: &Current, resource: &str) -> Result<Roster> {
    Roster::named(&current.state, resource).ok_or_else(|| {
        let reason = format!("`{resource}` is not a resource of the agent ocf:quorate:galera");
        Error::new(ErrorCode::UnknownResource, reason, "")
    })
}
