//! The resources as a tree with one entry for each instance of a clone, active or not.

use std::collections::BTreeMap;

use super::activity::Role;
use super::picture::{Active, Picture, ResourceLine};
use super::resources::Kind;
use super::treatment::Management;

/// A resource, or one instance of it.
#[derive(Debug, Clone)]
pub struct Item<'a> {
    /// What is configured.
    pub line: &'a ResourceLine,
    /// Its id. Primitives of an anonymous clone have no number: agents look for `id="galera"`, not `galera:0`.
    pub id: String,
    /// Where a primitive is active. Several entries mean that it runs where it should not.
    pub active: Vec<&'a Active>,
    /// The members of a group, or the instances of a clone.
    pub children: Vec<Item<'a>>,
    /// It is no longer configured.
    pub is_orphan: bool,
}

impl<'a> Item<'a> {
    fn new(line: &'a ResourceLine, active: Vec<&'a Active>, children: Vec<Self>) -> Self {
        Self {
            line,
            id: line.id.clone(),
            active,
            children,
            is_orphan: false,
        }
    }

    /// The primitives in it, or itself.
    pub fn primitives(&self) -> Vec<&Self> {
        match self.line.kind {
            Kind::Primitive => vec![self],
            _ => self.children.iter().flat_map(Self::primitives).collect(),
        }
    }

    /// Whether the cluster acts on it.
    pub fn management(&self) -> Management {
        let active = self.active.first();
        active.map_or(self.line.management, |active| active.management)
    }

    /// Whether it, or anything in it, has a failure that counts.
    pub fn is_failed(&self) -> bool {
        self.active.iter().any(|active| active.shows_as_failed())
            || self.children.iter().any(Self::is_failed)
    }

    /// Whether its target role keeps it stopped or unpromoted.
    pub fn is_held_back(&self) -> bool {
        let line = self.line;
        line.is_disabled
            || line.is_promotable && line.restrictions.target_role == Some(Role::Unpromoted)
    }
}

/// The configured resources, then the orphans.
pub fn all(picture: &Picture) -> Vec<Item<'_>> {
    let orphans = picture.orphans.iter().map(|line| Item {
        is_orphan: true,
        ..whole(line)
    });
    configured(picture).into_iter().chain(orphans).collect()
}

/// The configured resources.
fn configured(picture: &Picture) -> Vec<Item<'_>> {
    let families = picture.resources.chunk_by(|_, next| next.depth > 0);
    let items = families
        .filter_map(<[_]>::split_first)
        .map(|(top, inside)| match top.kind {
            Kind::Primitive => whole(top),
            Kind::Clone => {
                let scheduled = picture.standing.resources.get(&top.id);
                let wanted = scheduled
                    .and_then(|all| all.first())
                    .map_or(0, |clone| clone.copies);
                Item::new(top, Vec::new(), copies(inside, wanted))
            }
            _ => Item::new(top, Vec::new(), inside.iter().map(whole).collect()),
        });
    items.collect()
}

fn whole(line: &ResourceLine) -> Item<'_> {
    Item::new(line, line.active.iter().collect(), Vec::new())
}

/// The instances of a clone, given the lines inside it: at least `wanted`, and all that are active.
fn copies(inside: &[ResourceLine], wanted: usize) -> Vec<Item<'_>> {
    let (group, members) = match inside {
        [group, members @ ..] if group.kind == Kind::Group => (Some(group), members),
        members => (None, members),
    };
    let copies = by_copy(members, wanted)
        .into_iter()
        .flat_map(|(number, places)| {
            let numbered = |line: &ResourceLine| format!("{}:{number}", line.id);
            let primitives = members.iter().zip(places).map(|(line, active)| {
                let mut item = Item::new(line, active, Vec::new());
                if line.is_unique {
                    item.id = numbered(line);
                }
                item
            });
            match group {
                Some(group) => vec![Item {
                    id: numbered(group),
                    ..Item::new(group, Vec::new(), primitives.collect())
                }],
                None => primitives.collect(),
            }
        });
    copies.collect()
}

/// For each copy, where each member is active. A unique copy has its number; anonymous copies are numbered by node.
fn by_copy(members: &[ResourceLine], wanted: usize) -> BTreeMap<usize, Vec<Vec<&Active>>> {
    let stopped = || vec![Vec::new(); members.len()];
    let mut copies: BTreeMap<usize, _> = (0..wanted).map(|number| (number, stopped())).collect();
    let mut numbers: BTreeMap<(&str, usize), usize> = BTreeMap::new();
    for (position, line) in members.iter().enumerate() {
        for on_node in line.active.chunk_by(|a, b| a.node == b.node) {
            for (nth, active) in on_node.iter().enumerate() {
                let own = active
                    .id
                    .rsplit_once(':')
                    .and_then(|(_, number)| number.parse().ok());
                let next = numbers.len();
                let number = own
                    .filter(|_| line.is_unique)
                    .unwrap_or_else(|| *numbers.entry((&active.node, nth)).or_insert(next));
                copies.entry(number).or_insert_with(stopped)[position].push(active);
            }
        }
    }
    copies
}
