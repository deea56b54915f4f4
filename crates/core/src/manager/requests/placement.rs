//! Where a resource would run after a move or a ban, by the scheduler that will decide it.

use quorate_model::cib::{AttributeSet, Cib, CloneChild, Resource};
use quorate_scheduler::Options;
use quorate_scheduler::explain::{NodeVerdict, Standing, explain};
use quorate_scheduler::plan::Plan;
use quorate_scheduler::source::Source;

use super::effects;
use crate::api::admin::Response;
use crate::api::reason::Refusal;
use crate::base::ids::{NodeName, base};
use crate::manager::world::World;
use crate::state::MoveRecord;
use crate::state::facts::{self, Quorum};
use crate::state::view;

/// With more primitives an explanation would keep the daemon from its peers for too long.
const EXPLAINED_MAX: usize = 2_000;

type Changes = [(String, Option<MoveRecord>)];

/// Refuses a move to a node where the resource cannot run. Returns why it will run elsewhere although it could run there, if so.
pub(super) fn check_move(
    world: &World<'_>,
    resource: &str,
    node: &NodeName,
    changes: &Changes,
) -> Result<Option<String>, Box<Response>> {
    let state = world.state;
    let refused = |why: &str, advice: &str| {
        Box::from(Refusal::MoveForbidden {
            resource: resource.to_owned(),
            node: node.clone(),
            why: why.to_owned(),
            advice: advice.to_owned(),
        })
    };
    let is_witness = state.is_witness(node);
    let on_witness = || {
        Box::from(Refusal::MoveToWitness {
            resource: resource.to_owned(),
            node: node.clone(),
        })
    };
    if !facts::takes_part(state, node) {
        return Err(on_witness());
    }
    if !state.is_online(node) {
        return Err(Refusal::MoveToOffline {
            resource: resource.to_owned(),
            node: node.clone(),
        }
        .into());
    }
    if world.plans_are_long {
        return Ok(None);
    }
    let cib = as_if_managed(world, resource, node, changes);
    let plan = quorate_scheduler::schedule(&cib, &options(world));
    let mut missing = view::leaves(&state.configuration, resource);
    let all = missing.len();
    missing.retain(|leaf| !places(&plan, leaf).any(|place| place == node.0));
    if !missing.is_empty() && missing.len() < all {
        // A member that runs nowhere in any case does not keep its group from moving.
        let before = as_if_managed(world, resource, node, &[]);
        let before = quorate_scheduler::schedule(&before, &options(world));
        missing.retain(|leaf| places(&before, leaf).next().is_some());
    }
    if missing.is_empty() {
        return Ok(None);
    }
    let see = format!("run `quorate explain {resource}` for details");
    if state.configuration.primitives().count() > EXPLAINED_MAX {
        return Err(refused("the scheduler would not place it there", &see));
    }
    let explanation = explain(&cib, &options(world));
    let there = |leaf: &str| -> Vec<&NodeVerdict> {
        let instances = explanation
            .resources
            .iter()
            .filter(|it| it.primitive == leaf);
        let verdicts = instances.flat_map(|verdict| &verdict.nodes);
        verdicts.filter(|verdict| verdict.node == node.0).collect()
    };
    let barred = |leaf: &str| {
        let mut verdicts = there(leaf).into_iter();
        verdicts.find(|it| matches!(it.standing, Standing::Forbidden | Standing::Unavailable))
    };
    let Some(own) = missing.iter().find_map(|leaf| barred(leaf)) else {
        return Ok(there(&missing[0]).first().map(|it| it.reason.text.clone()));
    };
    if is_witness && own.standing == Standing::Forbidden {
        return Err(on_witness());
    }
    // Most members of a group are barred only by the group. The reason is with the one that a constraint or a failure bars.
    let has_cause = |verdict: &NodeVerdict| {
        let mut sources = verdict.reason.because_of.iter();
        sources.any(|source| !matches!(source, Source::Object(_)))
    };
    let members = effects::members_with(state, &missing).into_iter();
    let mut causes = members.filter_map(|member| Some((member, barred(member)?)));
    let (prefix, verdict) = match causes.find(|(_, it)| !has_cause(own) && has_cause(it)) {
        Some((member, verdict)) => (format!("{member} cannot run there: "), verdict),
        None => (String::new(), own),
    };
    let why = format!("{prefix}{}", verdict.reason.text);
    Err(refused(
        &why,
        verdict.way_out.as_ref().map_or(&see, |fix| &fix.text),
    ))
}

/// Whether a ban leaves a running resource without a node.
pub(super) fn is_left_without_node(
    world: &World<'_>,
    resource: &str,
    node: &NodeName,
    changes: &Changes,
) -> bool {
    if world.plans_are_long {
        return false;
    }
    let cib = as_if_managed(world, resource, node, changes);
    let plan = quorate_scheduler::schedule(&cib, &options(world));
    let leaves = view::leaves(&world.state.configuration, resource);
    leaves.iter().all(|it| places(&plan, it).next().is_none())
}

pub(super) fn options(world: &World<'_>) -> Options {
    Options {
        now: world.now.wall_ms / 1_000,
        ..Options::default()
    }
}

/// The nodes that a plan chooses for the instances of a primitive.
fn places<'p>(plan: &'p Plan, leaf: &'p str) -> impl Iterator<Item = &'p str> {
    let placements = plan.placements.iter();
    let own = placements.filter(move |placement| base(&placement.resource) == leaf);
    own.filter_map(|placement| placement.next.as_deref())
}

/// The cluster with these changes, once the resource is managed and allowed to run: a move may be prepared before that.
fn as_if_managed(world: &World<'_>, resource: &str, target: &NodeName, changes: &Changes) -> Cib {
    let mut state = world.state.clone();
    for (id, record) in changes {
        match record {
            Some(record) => state.moves.insert(id.clone(), record.clone()),
            None => state.moves.remove(id),
        };
    }
    // What it needs may have been stopped with it.
    let names: &[&str] = match effects::active_on(world.state, resource).is_empty() {
        true => &["is-managed", "maintenance", "target-role"],
        false => &["is-managed", "maintenance"],
    };
    let configuration = &mut state.configuration;
    let resources = configuration.resources.iter_mut().flat_map(sets_of);
    for set in resources.chain(&mut configuration.resource_defaults) {
        set.pairs
            .retain(|pair| !names.contains(&pair.name.as_str()));
    }
    for option in ["maintenance-mode", "stop-all-resources"] {
        facts::set_option(configuration, option, "false");
    }
    for (_, status) in state.nodes.iter_mut().filter(|(name, _)| *name != target) {
        let off = ("maintenance".to_owned(), "false".to_owned());
        status.permanent.extend([off]);
    }
    facts::cib(&state, Quorum::Has, world.now.wall_ms)
}

/// The attribute sets of a resource and of all that it contains.
fn sets_of(resource: &mut Resource) -> Vec<&mut AttributeSet> {
    let (own, middle, members) = match resource {
        Resource::Primitive(it) | Resource::Template(it) => (&mut it.sets, None, &mut [][..]),
        Resource::Group(group) => (&mut group.sets, None, &mut group.members[..]),
        Resource::Bundle(bundle) => (&mut bundle.sets, None, bundle.primitive.as_mut_slice()),
        Resource::Clone(clone) => match &mut clone.child {
            CloneChild::Primitive(it) => (&mut clone.sets, Some(&mut it.sets), &mut [][..]),
            CloneChild::Group(it) => (&mut clone.sets, Some(&mut it.sets), &mut it.members[..]),
        },
    };
    let inner = members.iter_mut().map(|member| &mut member.sets);
    inner.chain(middle).chain([own]).flatten().collect()
}
