//! Stopping, starting and restarting a resource: what would happen, a question, the request, and its end.

use std::collections::BTreeSet;

use quorate_core::api::admin::{Request, Response, Switch};
use quorate_core::base::ids::{NodeName, base};
use quorate_core::state::ClusterState;
use quorate_core::state::facts::{left_running, member_named};
use quorate_core::state::running::{ask_for_restart, switched, to_restart};
use quorate_scheduler::plan::Plan;
use quorate_status::picture::{Picture, ResourceLine};

use super::{Current, Impact, backups, confirm_shown};
use crate::connection::{Client, unexpected, who};
use crate::context::Context;
use crate::error::{Error, ErrorCode, Exit, Result};
use crate::progress;

/// Whether to stay until it has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// Until the cluster has settled.
    Yes,
    /// The cluster does it anyway.
    No,
}

impl Wait {
    /// From the option `--no-wait`.
    pub fn unless(no_wait: bool) -> Self {
        if no_wait { Self::No } else { Self::Yes }
    }
}

/// Lets a resource run, or stops it until it is let run again.
pub fn switch(context: &Context, resource: &str, switch: Switch, wait: Wait) -> Result {
    let current = Current::fetch(context)?;
    let told = switched(&current.text, resource, switch)?;
    told.notes.iter().for_each(|note| context.note(note));
    let goal = match switch {
        Switch::On => Goal::Runs,
        Switch::Off => Goal::Stopped,
    };
    if let Some(text) = &told.text {
        ask(context, resource, &Impact::of(&current, text), |now| {
            let text = switched(&now.text, resource, switch)?.text;
            Ok(Impact::of(now, text.as_ref().unwrap_or(&now.text)))
        })?;
        // Who is elsewhere has no place for it, and masks where the passwords are.
        if context.remote.is_none()
            && let Err(reason) = backups::keep(&current)
        {
            context.note(&format!(
                "warning: cannot back up the configuration: {reason}"
            ));
        }
    }
    // What is seen here may be old: whether it is so already the leader says.
    let request = Request::Run {
        resource: resource.to_owned(),
        switch,
        who: who(),
    };
    let (said, index) = send(context, &request)?;
    let index = index.max(current.state.applied.0);
    end(context, resource, &goal, index, &said, wait)
}

/// Stops what runs of a resource and starts it again.
pub fn restart(context: &Context, resource: &str, node: Option<&str>, wait: Wait) -> Result {
    let current = Current::fetch(context)?;
    let node = node.map(|node| {
        let member = member_named(&current.state, node);
        member.cloned().unwrap_or_else(|| NodeName::from(node))
    });
    let impact_in = |current: &Current| restart_impact(current, resource, node.as_ref());
    ask(context, resource, &impact_in(&current)?, impact_in)?;
    // It may have moved while the question was open.
    let state = crate::connection::fetch(context)?.0;
    let goal = Goal::Anew(calls(&state, &to_restart(&state, resource, node.as_ref())?));
    let request = Request::Restart {
        resource: resource.to_owned(),
        node,
        who: who(),
    };
    let (said, index) = send(context, &request)?;
    end(context, resource, &goal, index, &said, wait)
}

/// What a restart would do. It is an error if the cluster would not restart all of the resource.
pub fn restart_impact(
    current: &Current,
    resource: &str,
    node: Option<&NodeName>,
) -> Result<Impact> {
    let what = to_restart(&current.state, resource, node)?;
    let mut state = current.state.clone();
    ask_for_restart(&mut state, &what, &who());
    let impact = Impact::after(current, state);
    if !what.iter().all(|(node, id)| impact.stops(node, id)) {
        return Err(Error::new(
            ErrorCode::Unmanaged,
            format!(
                "cannot restart all of {resource}: part of it is unmanaged, or something that it depends on is unavailable"
            ),
            format!(
                "check `quorate explain {resource}` and `quorate status` for maintenance, is-managed=false or loss of quorum"
            ),
        ));
    }
    Ok(impact)
}

/// Says what happens to the services; where one that runs is interrupted, the operator has to agree.
fn ask(
    context: &Context,
    resource: &str,
    impact: &Impact,
    impact_in: impl Fn(&Current) -> Result<Impact>,
) -> Result<()> {
    let shown = impact.text();
    if !context.json {
        print!("{shown}");
    }
    if !impact.interrupts() {
        return Ok(());
    }
    let question = format!("This change to {resource} interrupts the services shown above.");
    confirm_shown(context, shown, &question, |now| Ok(impact_in(now)?.text()))
}

fn send(context: &Context, request: &Request) -> Result<(String, u64)> {
    match Client::connect(context)?.ask(request)? {
        Response::Done { text, index } => Ok((text, index.0)),
        other => Err(unexpected(&other)),
    }
}

/// The last result of each instance: another one after a restart.
type Calls = BTreeSet<(NodeName, String, i64)>;

fn calls(state: &ClusterState, what: &[(NodeName, String)]) -> Calls {
    let last = |(node, id): &(NodeName, String)| {
        let record = state.nodes.get(node)?.resources.get(id)?;
        let last = record.operations.get(&format!("{id}_last_0"))?;
        Some((node.clone(), id.clone(), last.call_id))
    };
    what.iter().filter_map(last).collect()
}

/// What is waited for.
enum Goal {
    Stopped,
    Runs,
    /// It runs, and none of these results is the last one any more.
    Anew(Calls),
}

impl Goal {
    fn is_reached(&self, state: &ClusterState, resource: &str, picture: &Picture) -> bool {
        let leaves = quorate_core::state::view::leaves(&state.configuration, resource);
        let lines = picture.resources.iter();
        let mut lines = lines.filter(|line| leaves.contains(&line.id));
        let runs = |line: &ResourceLine| {
            let mut active = line.active.iter();
            line.is_disabled || active.any(|active| active.pending.is_none())
        };
        match self {
            // Where a daemon was stopped in a maintenance, it may be running still.
            Self::Stopped => {
                let mut left = left_running(state).into_iter();
                lines.all(|line| line.active.is_empty())
                    && !left.any(|(_, id)| leaves.iter().any(|leaf| base(id) == leaf))
            }
            Self::Runs => lines.all(runs),
            Self::Anew(before) => {
                let what = before.iter();
                let what: Vec<_> = what
                    .map(|(node, id, _)| (node.clone(), id.clone()))
                    .collect();
                lines.all(runs) && calls(state, &what).is_disjoint(before)
            }
        }
    }
}

/// Waits for the end and tells it.
fn end(
    context: &Context,
    resource: &str,
    goal: &Goal,
    index: u64,
    said: &str,
    wait: Wait,
) -> Result {
    if wait == Wait::No || crate::cib_file::is_selected() {
        context.say(said);
        return Ok(Exit::Done);
    }
    context.note(said);
    let is_over = |state: &ClusterState, picture: &Picture, plan: &Plan| {
        let leaves = quorate_core::state::view::leaves(&state.configuration, resource);
        let is_its = |id: &str| leaves.iter().any(|leaf| leaf == base(id));
        // A start may take minutes, and looks like nothing until it has ended.
        let mut due = plan
            .actions
            .iter()
            .filter_map(|action| action.resource.as_ref());
        let is_due = due.any(|own| is_its(&own.id));
        let is_blocked = picture
            .blocked
            .iter()
            .any(|problem| leaves.iter().any(|id| problem.resource() == Some(id)));
        !is_due && (is_blocked || goal.is_reached(state, resource, picture))
    };
    // What else is blocked in the cluster was told, and is not this verb's result.
    progress::until(context, index, &is_over)?;
    let (state, local) = crate::connection::fetch(context)?;
    let picture = Picture::new(&state, &local);
    let places = places(&state, resource);
    if goal.is_reached(&state, resource, &picture) {
        context.say(&match goal {
            Goal::Stopped => {
                format!("{resource} is stopped (to start it: quorate start {resource})")
            }
            Goal::Runs if places.is_empty() => {
                format!("{resource} is not running: each of its members is disabled individually")
            }
            Goal::Runs => format!("{resource} is running on {places}"),
            Goal::Anew(_) => format!("{resource} was restarted and is running on {places}"),
        });
        return Ok(Exit::Done);
    }
    let reason = match goal {
        Goal::Stopped if places.is_empty() => {
            format!("{resource} may still be running on a node that is not confirmed off")
        }
        Goal::Stopped => format!("{resource} is still running on {places}"),
        _ if places.is_empty() => format!("{resource} is not running"),
        Goal::Runs => format!("{resource} is only partly running, on {places}"),
        Goal::Anew(_) => {
            format!("{resource} is running on {places}, but only part of it was restarted")
        }
    };
    Err(Error::new(ErrorCode::NotSettled,
        reason,
        format!(
            "the request stays in effect; `quorate explain {resource}` and `quorate status` show the reason"
        ),
    )
    .exit(Exit::Attention))
}

/// The nodes on which something of it runs.
fn places(state: &ClusterState, resource: &str) -> String {
    let running = to_restart(state, resource, None).unwrap_or_default();
    let nodes: BTreeSet<String> = running.into_iter().map(|(node, _)| node.0).collect();
    Vec::from_iter(nodes).join(", ")
}

#[cfg(test)]
mod tests {
    use quorate_core::api::admin::LocalView;
    use quorate_core::base::ids::{Boot, LogIndex, Term};
    use quorate_core::state::{Holder, Presence};

    use super::*;

    /// Its host's daemon was stopped in a maintenance, and the database left running: whoever mounts its disk now destroys it.
    #[test]
    fn what_may_be_running_still_is_not_stopped() {
        let mut state = ClusterState {
            configuration: quorate_core::state::document::derive(
                "primitive db ocf:heartbeat:mysql\n",
            ),
            ..ClusterState::default()
        };
        let node = NodeName::from("n1");
        state.nodes.entry(node.clone()).or_default().presence = Presence::Left;
        let is_stopped = |state: &ClusterState| {
            let picture = Picture::new(state, &LocalView::default());
            Goal::Stopped.is_reached(state, "db", &picture)
        };
        assert!(is_stopped(&state));
        let holder = Holder {
            boot: Boot(1),
            action: String::new(),
            term: Term(1),
            index: LogIndex(1),
            is_open: false,
            source: None,
            brought: None,
            is_source_done: false,
            may_be_promoted: false,
        };
        let holders = state.holders.entry("db".to_owned()).or_default();
        holders.insert(node, holder);
        assert!(!is_stopped(&state));
    }
}
