//! What an operator can do from a live display.

use quorate_core::api::admin::{FenceAction, Lifetime, Request, Response, Switch};
use quorate_core::base::ids::NodeName;
use quorate_core::manager::requests::preview;
use quorate_core::state::facts::member_named;
use serde::{Deserialize, Serialize};

use crate::configure::{Current, Impact, backups};
use crate::connection::{Client, accepted, unexpected};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Result};
use crate::fence::{self, HANDOVER, hand_over_lead};

/// An action, in the form in which the web page sends it.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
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
}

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
    /// The request that carries it out in the name of `who`.
    pub fn request(&self, who: &str) -> Request {
        let who = who.to_owned();
        let switch = |is_on| if is_on { Switch::On } else { Switch::Off };
        match self.clone() {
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
        }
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
        }
    }

    /// Asks the scheduler what would follow. An action that the cluster would refuse is an error.
    pub fn preview(&self, current: &Current) -> Result<Preview> {
        if !current.local.has_quorum {
            return Err(Error::new(
                ErrorCode::NoQuorum,
                "the cluster has no quorum",
                "`quorate status` shows how to restore it",
            ));
        }
        let state = &current.state;
        let after = match self {
            Self::Fence { node } => {
                let node = member_named(state, node).ok_or_else(|| {
                    Error::new(ErrorCode::UnknownNode, format!("unknown node `{node}`"), "")
                })?;
                return Ok(self.described(&fence::effect(current, node), true));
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
            _ => preview(state, &current.local, self.request(""))
                .or_else(|response| accepted(*response).map(|_| state.clone()))?,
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
            Self::Maintenance { node: None, .. } if context.remote.is_none() => {
                if let Err(reason) = backups::keep(&Current::fetch_or_time_out(context)?) {
                    warning = format!(" (cannot back up the configuration: {reason})");
                }
            }
            _ => {}
        }
        match Client::connect(context)?.ask(&self.request(who))? {
            Response::Done { text, .. } => Ok(text + &warning),
            other => Err(unexpected(&other)),
        }
    }
}
