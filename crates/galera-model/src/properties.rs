//! What must hold in every state, and the situations that a search must reach to be worth anything.

use quorate_galera::{Phase, Step};
use stateright::Property;

use crate::steps::Site;
use crate::world::{Nodes, Supervisor, World};

pub const PRIMARY_HAS_ALL: &str = "a server in the primary component has every acknowledged row";
pub const SURVIVOR_HAS_ALL: &str = "a survivor has every acknowledged row";
pub const ON_A_DISK: &str = "every acknowledged row is on a disk";
pub const SAFETY: [&str; 3] = [PRIMARY_HAS_ALL, SURVIVOR_HAS_ALL, ON_A_DISK];

pub const SURVIVES_CRASH: &str = "a survivor continues after the writer has lost power";
pub const SURVIVES_LEASE: &str = "a survivor continues while the former writer still runs";
pub const SURVIVES_THIRD: &str = "a survivor continues after a third member has run and stopped";
pub const SURVIVOR_DECLARES: &str = "a survivor sets pc.bootstrap after the writer has lost power";
pub const STALE_PAIR: &str = "a server that lacks a row last saw only itself and a fenced peer";
pub const ONLY_COPY_IS_OFF: &str = "a server waits while a row is only on a host that is off";
pub const BOUND_IS_USED: &str = "a server bootstraps although another has reported no position";

pub fn all() -> Vec<Property<Site>> {
    vec![
        // A server whose lease has ended can be in a component that the others have given up. It gets no clients there.
        Property::always(PRIMARY_HAS_ALL, |_, world: &World| {
            let counts = |node| world.view_of(node).is_some() && !world.log.entry(node).is_fenced;
            servers(world).all(|node| !counts(node) || world.has_all_rows(node))
        }),
        Property::always(SURVIVOR_HAS_ALL, |_, world: &World| {
            !world.has_stale_survivor
        }),
        Property::always(ON_A_DISK, |_, world: &World| {
            let mut disks = world.nodes.iter().filter_map(|node| node.files);
            disks.any(|data| data.has_rows(world.acknowledged))
        }),
        Property::sometimes(SURVIVES_CRASH, |_, world: &World| {
            has_survivor(world) && writer_is(world, Fate::Off)
        }),
        Property::sometimes(SURVIVES_LEASE, |_, world: &World| {
            has_survivor(world) && writer_is(world, Fate::RunsWithoutLease)
        }),
        Property::sometimes(SURVIVES_THIRD, |_, world: &World| {
            let has_stopped = |node| {
                let entry = world.log.entry(node);
                !entry.is_fenced && entry.downtime.is_some_and(|it| it.last_call > 0)
            };
            has_survivor(world)
                && writer_is(world, Fate::Off)
                && world.log.members().iter().any(has_stopped)
        }),
        Property::sometimes(SURVIVOR_DECLARES, |site: &Site, world: &World| {
            let declares = |node| {
                let decision = site.decide(world, node, false);
                decision.is_some_and(|it| it.step == Step::BecomePrimary)
            };
            writer_is(world, Fate::Off) && servers(world).any(declares)
        }),
        Property::sometimes(STALE_PAIR, |_, world: &World| {
            servers(world).any(|node| {
                let Supervisor::Running(memory) = &world.nodes[node].supervisor else {
                    return false;
                };
                let peers = memory.view.without(Nodes::of([node]));
                peers.count() == 1
                    && peers.iter().all(|peer| world.log.entry(peer).is_fenced)
                    && !world.has_all_rows(node)
            })
        }),
        Property::sometimes(ONLY_COPY_IS_OFF, |_, world: &World| {
            writer_is(world, Fate::Off)
                && servers(world).all(|node| world.nodes[node].process.is_none())
                && world.nodes.iter().any(|node| {
                    let lacks_row = node.files.is_some_and(|data| !data.has_rows(1));
                    node.supervisor == Supervisor::Waiting && lacks_row
                })
        }),
        Property::sometimes(BOUND_IS_USED, |_, world: &World| {
            let record = |node| &world.log.entry(node).record;
            world.acknowledged > 0
                && servers(world).any(|node| record(node).phase == Phase::Bootstrapping)
                && servers(world).any(|node| record(node).phase.is_serving())
        }),
    ]
}

fn servers(world: &World) -> impl Iterator<Item = usize> {
    world.log.members().servers()
}

fn has_survivor(world: &World) -> bool {
    let mut processes = world.nodes.iter().filter_map(|node| node.process);
    processes.any(|process| process.is_survivor && process.view().is_some())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fate {
    Off,
    RunsWithoutLease,
}

fn writer_is(world: &World, fate: Fate) -> bool {
    world.log.last_writer.is_some_and(|writer| {
        let actual = match world.nodes[writer].supervisor {
            Supervisor::Stopped => Fate::Off,
            _ => Fate::RunsWithoutLease,
        };
        world.log.entry(writer).is_fenced && actual == fate
    })
}
