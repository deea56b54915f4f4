//! Which actions apply to a node or a resource now. The page and `top` show these and no others.

use quorate_client::action::Action;
use serde::Serialize;

use crate::overview::{Node, Overview, Resource};

/// An action with its label. Offers with the same verb form a menu.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Offer {
    pub verb: &'static str,
    /// What follows the verb, such as `to n2`. It may be empty.
    pub target: String,
    pub action: Action,
    /// The least role that may use it.
    pub role: &'static str,
}

impl Offer {
    pub fn new(verb: &'static str, action: Action) -> Self {
        Self {
            verb,
            target: String::new(),
            role: action.role().as_str(),
            action,
        }
    }

    #[must_use]
    pub fn at(self, target: impl Into<String>) -> Self {
        Self {
            target: target.into(),
            ..self
        }
    }

    pub fn label(&self) -> String {
        format!("{} {}", self.verb, self.target)
            .trim_end()
            .to_owned()
    }

    /// Without quorum the cluster accepts nothing but the confirmation that can restore it.
    pub fn is_possible(&self, has_quorum: bool) -> bool {
        has_quorum || matches!(self.action, Action::Confirm { .. })
    }
}

fn possible(overview: &Overview, mut offers: Vec<Offer>) -> Vec<Offer> {
    offers.retain(|offer| offer.is_possible(overview.has_quorum));
    offers
}

pub fn maintenance(node: Option<&str>, is_on: bool) -> Offer {
    let verb = match (is_on, node) {
        (true, _) => "End maintenance",
        (false, Some(_)) => "Maintenance",
        (false, None) => "Cluster maintenance",
    };
    let node = node.map(str::to_owned);
    Offer::new(
        verb,
        Action::Maintenance {
            node,
            is_on: !is_on,
        },
    )
}

pub fn standby(node: &Node) -> Offer {
    let verb = if node.is_standby {
        "End standby"
    } else {
        "Standby"
    };
    Offer::new(
        verb,
        Action::Standby {
            node: node.name.clone(),
            is_on: !node.is_standby,
        },
    )
}

/// What can be done about a node's power.
pub fn power(node: &Node) -> Vec<Offer> {
    let (name, boot) = (|| node.name.clone(), node.boot.to_string());
    let may_run = node.is_online || node.is_unclean;
    let offers = [
        (
            may_run && node.has_fence_device,
            Offer::new("Fence", Action::Fence { node: name() }).at(name()),
        ),
        (
            node.is_unclean,
            Offer::new("Confirm", Action::Confirm { node: name(), boot })
                .at(format!("that {} is off", node.name)),
        ),
        (
            !may_run && node.has_power_switch,
            Offer::new("Power on", Action::PowerOn { node: name() }).at(name()),
        ),
    ];
    Vec::from_iter(
        offers
            .into_iter()
            .filter_map(|(applies, offer)| applies.then_some(offer)),
    )
}

pub fn for_node(overview: &Overview, node: &Node) -> Vec<Offer> {
    let mut modes = vec![
        standby(node),
        maintenance(Some(&node.name), node.is_maintenance),
    ];
    let reboot = Offer::new(
        "Reboot",
        Action::Reboot {
            node: node.name.clone(),
        },
    );
    modes.extend((overview.runs_jobs && node.is_online).then_some(reboot));
    possible(overview, [modes, power(node)].concat())
}

pub fn cleanup(resource: &str) -> Offer {
    Offer::new(
        "Clean up",
        Action::Cleanup {
            resource: resource.to_owned(),
        },
    )
}

pub fn clear(resource: &str) -> Offer {
    Offer::new(
        "Clear moves and bans",
        Action::Clear {
            resource: resource.to_owned(),
        },
    )
}

pub fn for_resource(overview: &Overview, row: &Resource) -> Vec<Offer> {
    let id = || row.id.clone();
    let active = Vec::from_iter(row.cells.iter().map(|cell| &cell.node));
    let servers = || {
        overview
            .nodes
            .iter()
            .filter(|it| !it.is_witness || active.contains(&&it.name))
    };
    let mut offers = Vec::new();
    if row.has_disabled_part {
        offers.push(Offer::new("Start", Action::Start { resource: id() }));
    }
    if !row.is_disabled {
        offers.push(Offer::new("Stop", Action::Stop { resource: id() }));
    }
    let restart = |node| {
        Offer::new(
            "Restart",
            Action::Restart {
                resource: id(),
                node,
            },
        )
    };
    if active.len() > 1 {
        offers.push(restart(None).at("everywhere"));
        offers.extend(
            active
                .iter()
                .map(|node| restart(Some((*node).clone())).at(format!("on {node}"))),
        );
    } else if !active.is_empty() {
        offers.push(restart(None));
    }
    if !row.is_cloned {
        let to = |node| {
            Offer::new(
                "Move",
                Action::Move {
                    resource: id(),
                    node,
                },
            )
        };
        offers.push(to(None).at("to any other node"));
        offers.extend(servers().map(|it| to(Some(it.name.clone())).at(format!("to {}", it.name))));
    }
    let ban = |node: &Node| {
        Offer::new(
            "Ban",
            Action::Ban {
                resource: id(),
                node: node.name.clone(),
            },
        )
    };
    offers.extend(servers().map(|node| ban(node).at(format!("from {}", node.name))));
    offers.extend(row.is_moved.then(|| clear(&row.id)));
    offers.push(cleanup(&row.id));
    possible(overview, offers)
}
