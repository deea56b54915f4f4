//! Watching a change take effect, until the cluster has settled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_core::state::ClusterState;
use quorate_core::state::facts::{Quorum, cib};
use quorate_model::crm::MASK;
use quorate_scheduler::converge::is_empty;
use quorate_scheduler::plan::Plan;
use quorate_status::picture::{Picture, ResourceLine};
use quorate_status::resources::Kind;

use crate::context::Context;
use crate::error::{Exit, Result};

/// How often is looked.
const EVERY: Duration = Duration::from_millis(250);
/// How long is watched at most; the cluster goes on by itself.
const AT_MOST: Duration = Duration::from_secs(15 * 60);
/// So many looks in a row must find nothing to do.
const QUIET_LOOKS: u32 = 2;
/// So many must find that what was asked for is done and nothing changes any more, where something else is to be done: a fencing
/// that fails may be tried for hours.
const CALM_LOOKS: u32 = 40;

/// Shows what happens to the resources until the log has applied `index` and nothing is left to do.
pub fn until_settled(context: &Context, index: u64) -> Result {
    // With masks in the place of passwords all that has one looks as if it had to be started anew.
    until(context, index, &|state, _, _| {
        context.remote.is_some() && state.document.text.contains(MASK)
    })
}

/// The same for a change of which can be told when it is over.
pub fn until(
    context: &Context,
    index: u64,
    is_over: &dyn Fn(&ClusterState, &Picture, &Plan) -> bool,
) -> Result {
    // No cluster acts on a CIB file, so there is nothing to wait for.
    if crate::cib_file::is_selected() {
        return Ok(Exit::Done);
    }
    let begun = Instant::now();
    let mut shown: BTreeMap<String, String> = BTreeMap::new();
    let (mut quiet, mut calm) = (0, 0);
    let mut is_first = true;
    loop {
        // The daemon may be electing; that is no end.
        if let Ok((state, local)) = crate::connection::fetch(context)
            && state.applied.0 >= index
        {
            let picture = Picture::new(&state, &local);
            let has_changed = tell(context, &picture, &mut shown, begun, is_first);
            is_first = false;
            let quorum = if local.has_quorum {
                Quorum::Has
            } else {
                Quorum::Lost
            };
            let options = quorate_status::inputs::options(local.wall_ms / 1000);
            let plan = quorate_scheduler::schedule(&cib(&state, quorum, local.wall_ms), &options);
            let is_quiet = picture.running.is_empty() && is_empty(&plan);
            quiet = if is_quiet { quiet + 1 } else { 0 };
            let is_calm = !has_changed && is_over(&state, &picture, &plan);
            calm = if is_calm { calm + 1 } else { 0 };
            if quiet >= QUIET_LOOKS || calm >= CALM_LOOKS {
                return Ok(end(context, &picture, begun));
            }
        }
        if begun.elapsed() > AT_MOST {
            context
                .note("The cluster has not settled yet. Follow it with `quorate status --watch`.");
            return Ok(Exit::Attention);
        }
        std::thread::sleep(EVERY);
    }
}

/// One line for every resource that is otherwise than before; whether there was one.
fn tell(
    context: &Context,
    picture: &Picture,
    shown: &mut BTreeMap<String, String>,
    begun: Instant,
    is_first: bool,
) -> bool {
    let mut has_changed = false;
    for resource in picture
        .resources
        .iter()
        .filter(|r| r.kind == Kind::Primitive)
    {
        let now = words(resource);
        let before = shown.insert(resource.id.clone(), now.clone());
        has_changed |= before.as_ref() != Some(&now);
        if !is_first && before.as_ref() != Some(&now) {
            context.note(&format!(
                "{:>6.1} s  {}: {now}",
                begun.elapsed().as_secs_f64(),
                resource.id
            ));
        }
    }
    has_changed
}

fn words(resource: &ResourceLine) -> String {
    if resource.active.is_empty() {
        return "stopped".to_owned();
    }
    let one = |a: &quorate_status::picture::Active| {
        let failed = if a.is_failed { ", failed" } else { "" };
        match &a.pending {
            Some(pending) => format!("{pending} on {}{failed}", a.node),
            None => format!("{} on {}{failed}", a.role, a.node),
        }
    };
    resource
        .active
        .iter()
        .map(one)
        .collect::<Vec<_>>()
        .join("; ")
}

fn end(context: &Context, picture: &Picture, begun: Instant) -> Exit {
    context.note(&format!(
        "Settled after {:.1} s.",
        begun.elapsed().as_secs_f64()
    ));
    for problem in quorate_problem::fold(&picture.blocked) {
        context.note(&format!("BLOCKED {problem}"));
    }
    if picture.has_outage() {
        Exit::Attention
    } else {
        Exit::Done
    }
}
