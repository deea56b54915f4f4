//! First stage: configuration and status -> [`World`].

mod activity;
mod bundle;
mod clone;
mod config;
pub(crate) mod failcount;
mod history;
mod member;
mod migration;
mod nodes;
mod resources;
mod result;
mod status;

use crate::Options;
use crate::nvset;
use crate::options::ClusterOptions;
use crate::rule::Facts;
use crate::score::is_true;
use crate::world::World;
use quorate_model::cib::{AttributeSet, Cib, SetKind};
use std::collections::BTreeMap;

/// Reads everything that the decision rests on.
pub fn gather(cib: &Cib, now: i64) -> World<'_> {
    let options = Options {
        now,
        ..Options::default()
    };
    gather_for(cib, &options)
}

/// The same for a decision with these options: Quorate's own rules read some histories otherwise.
pub(crate) fn gather_for<'c>(cib: &'c Cib, options: &Options) -> World<'c> {
    gather_noting(cib, options, None)
}

/// The same with a ledger that notes who changes which score.
pub(crate) fn gather_noting<'c>(
    cib: &'c Cib,
    options: &Options,
    ledger: Option<Box<crate::ledger::Ledger>>,
) -> World<'c> {
    let (now, own_rules) = (options.now, options.own_rules);
    let index = nvset::index(cib);
    let recheck = std::cell::Cell::new(None);
    let facts = Facts::new(now, &recheck);
    let mut options = BTreeMap::new();
    let sets: Vec<&AttributeSet> = cib.configuration.options.iter().collect();
    nvset::collect(
        &sets,
        SetKind::Cluster,
        Some(quorate_model::sets::BOOTSTRAP),
        &facts,
        &index,
        &mut options,
    );
    let root = |name: &str| {
        cib.attributes
            .iter()
            .find(|(n, _)| n == name)
            .map(|(_, v)| v.as_str())
    };
    let quorate = is_true(root("have-quorum"));
    let panic = is_true(root("no-quorum-panic"));
    let opts = ClusterOptions::new(options, quorate, panic);
    let have_watchdog = opts.have_watchdog;
    let mut world = World {
        cib,
        now,
        opts,
        nodes: Vec::new(),
        node_by_name: BTreeMap::new(),
        node_by_id: BTreeMap::new(),
        rscs: Vec::new(),
        cfgs: Vec::new(),
        groups_cfg: Vec::new(),
        rsc_sets: Vec::new(),
        top: Vec::new(),
        rsc_by_id: BTreeMap::new(),
        anon_by_base: BTreeMap::new(),
        set_by_id: index,
        default_metas: BTreeMap::new(),
        op_kinds: BTreeMap::new(),
        templates: templates(cib),
        tickets: Vec::new(),
        actions: crate::action_index::Actions::default(),
        clone_flags: BTreeMap::new(),
        on_nodes: BTreeMap::new(),
        given: BTreeMap::new(),
        locations: Vec::new(),
        colocations: Vec::new(),
        ticket_cons: Vec::new(),
        orders: Vec::new(),
        twins: Vec::new(),
        history_override: BTreeMap::new(),
        stop_needed: Vec::new(),
        warnings: Vec::new(),
        recheck,
        have_remote: false,
        failed_ops: Vec::new(),
        probed_absent: std::cell::OnceCell::new(),
        numbers: None,
        ledger,
        have_unfencing: false,
        may_rest: false,
        resting: Vec::new(),
        telling: Vec::new(),
        // A watchdog on every node makes an end of each, with or without other devices.
        have_fence_device: have_watchdog,
        pseudo_by_key: BTreeMap::new(),
        have_colocations: false,
        bounds: crate::placement::Bounds::default(),
        notifies: Vec::new(),
        owed: Vec::new(),
        own_rules,
        given_up: Vec::new(),
        unpaired: BTreeMap::new(),
        leaned_on: Vec::new(),
        to_probe: BTreeMap::new(),
        graph: Vec::new(),
        graph_inputs: Vec::new(),
    };
    world.unpack_nodes();
    world.unpack_resources();
    world.unpack_status();
    world
}

/// By id; of two with one id the first counts.
fn templates(cib: &Cib) -> BTreeMap<&str, &quorate_model::cib::Primitive> {
    let mut out = BTreeMap::new();
    for resource in &cib.configuration.resources {
        if let quorate_model::cib::Resource::Template(template) = resource {
            out.entry(template.id.as_str()).or_insert(template);
        }
    }
    out
}

/// `rsc` of `rsc:3`.
pub(crate) fn failcount_base(id: &str) -> &str {
    resources::base_name(id)
}

pub(crate) use activity::active_span;
pub(crate) use migration::in_order;
