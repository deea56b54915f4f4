//! Which value counts where several attribute sets have one, or refer to each other.
//!
//! Rules are the scheduler's to judge. All that is decided without it (fencing, leases, the watchdog) goes by the sets that have none, and
//! has to read these exactly as the scheduler does.

use crate::cib::{AttributeSet, CloneChild, Configuration, Pair, Primitive, Resource, SetKind};
use crate::options::{self, OptionKind};
use crate::times::milliseconds;
use crate::truth::parse_bool;

/// The set of cluster options that counts before all others.
pub const BOOTSTRAP: &str = "cib-bootstrap-options";

/// Cluster options that have two names: the newer one, which counts first, and the older one.
const ALIASES: [[&str; 2]; 8] = [
    ["fencing-enabled", "stonith-enabled"],
    ["fencing-action", "stonith-action"],
    ["fencing-timeout", "stonith-timeout"],
    ["fencing-max-attempts", "stonith-max-attempts"],
    ["fencing-watchdog-timeout", "stonith-watchdog-timeout"],
    ["fencing-reaction", "fence-reaction"],
    ["stop-removed-resources", "stop-orphan-resources"],
    ["cancel-removed-actions", "stop-orphan-actions"],
];

/// All names of a cluster option, the strongest first.
pub fn names_of(option: &str) -> impl Iterator<Item = &str> {
    match ALIASES.iter().find(|names| names.contains(&option)) {
        Some(names) => names.map(Some),
        None => [Some(option), None],
    }
    .into_iter()
    .flatten()
}

/// A name with its value, after references were followed.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Setting<'c> {
    /// The name.
    pub name: &'c str,
    /// The value.
    pub value: &'c str,
    /// Where it is written.
    pub pair: &'c Pair,
}

impl Setting<'_> {
    /// Whether the two values of a cluster option mean different things: `yes` is `true`, `1min` is `60s`.
    #[must_use]
    pub fn differs_from(self, other: Setting<'_>) -> bool {
        match options::find(options::CLUSTER, self.name).map(|it| it.kind) {
            Some(OptionKind::Boolean) => parse_bool(self.value) != parse_bool(other.value),
            Some(OptionKind::Time) => milliseconds(self.value) != milliseconds(other.value),
            _ => self.value != other.value,
        }
    }
}

/// Sorts the sets of one element, given as they are written, so that the first one that has a name decides on it.
pub fn strongest_first(sets: &mut [&AttributeSet]) {
    // Among equals the later one wins, so that what a primitive says beats its template.
    sets.reverse();
    sets.sort_by_key(|set| -score_of(set));
}

fn score_of(set: &AttributeSet) -> i32 {
    set.score.as_deref().map_or(0, crate::score::parse)
}

impl Configuration {
    /// Every attribute set that others may refer to.
    pub fn sets(&self) -> impl Iterator<Item = &AttributeSet> {
        let general = [
            &self.options,
            &self.resource_defaults,
            &self.operation_defaults,
        ];
        let of_nodes = self.nodes.iter().flat_map(|node| &node.sets);
        let of_resources = self.resources.iter().flat_map(sets_in);
        general
            .into_iter()
            .flatten()
            .chain(of_nodes)
            .chain(of_resources)
    }

    /// The sets of one element and kind, given as they are written, in the order in which they are asked; a reference is replaced by what it means.
    pub fn in_order<'c>(
        &'c self,
        sets: impl IntoIterator<Item = &'c AttributeSet>,
        kind: SetKind,
    ) -> Vec<&'c AttributeSet> {
        let sets = sets.into_iter().filter(|set| set.kind == kind);
        let mut sets: Vec<&AttributeSet> = sets.filter_map(|set| self.meant_by(set)).collect();
        strongest_first(&mut sets);
        sets
    }

    fn meant_by<'c>(&'c self, set: &'c AttributeSet) -> Option<&'c AttributeSet> {
        match &set.id_ref {
            Some(id) => self.sets().find(|it| it.id == *id && it.id_ref.is_none()),
            None => Some(set),
        }
    }

    /// What a set says.
    pub fn settings<'c>(&'c self, set: &'c AttributeSet) -> impl Iterator<Item = Setting<'c>> {
        set.pairs.iter().filter_map(|pair| {
            let is_meant = |other: &&Pair| other.id == pair.id_ref;
            let all = pair.id_ref.iter().flat_map(|_| self.sets());
            let meant = all
                .flat_map(|set| &set.pairs)
                .find(is_meant)
                .unwrap_or(pair);
            let name = if pair.name.is_empty() {
                &meant.name
            } else {
                &pair.name
            };
            let value = meant
                .value
                .as_deref()
                .filter(|value| *value != "#default")?;
            (!name.is_empty()).then_some(Setting { name, value, pair })
        })
    }

    /// A cluster option under any of its names, as it is while no rule holds.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<Setting<'_>> {
        names_of(name).find_map(|name| {
            let sets = self.options.iter().filter_map(|set| self.meant_by(set));
            let said = sets.filter(|set| set.rule.is_none()).filter_map(|set| {
                let setting = self.settings(set).find(|it| it.name == name)?;
                Some(((set.id == BOOTSTRAP, score_of(set)), setting))
            });
            // Of equals this is the last one.
            said.max_by_key(|(rank, _)| *rank).map(|(_, it)| it)
        })
    }
}

fn sets_in(resource: &Resource) -> impl Iterator<Item = &AttributeSet> {
    let (outer, inner, members): (&[AttributeSet], &[AttributeSet], &[Primitive]) = match resource {
        Resource::Primitive(one) | Resource::Template(one) => (&[], &[], std::slice::from_ref(one)),
        Resource::Group(group) => (&group.sets, &[], &group.members),
        Resource::Clone(clone) => match &clone.child {
            CloneChild::Primitive(_) => (&clone.sets, &[], resource.primitives()),
            CloneChild::Group(group) => (&clone.sets, &group.sets, &group.members),
        },
        Resource::Bundle(bundle) => (&bundle.sets, &[], resource.primitives()),
    };
    let own = members.iter().flat_map(|member| {
        let of_operations = member.operations.list.iter().flat_map(|it| &it.sets);
        member.sets.iter().chain(of_operations)
    });
    outer.iter().chain(inner).chain(own)
}
