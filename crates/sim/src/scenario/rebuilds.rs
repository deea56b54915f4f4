//! Operators build anew what runs: the same things of the world stand in other groups and clones for a while, or in none.

use super::draw::draw_trigger;
use super::{Fault, Operation, Shape, Step, Variant};
use crate::rng::{Rate, Rng};
use crate::time::{MS, Time};

/// Seeds in which something is built anew.
pub(super) const SOME: Rate = Rate::percent(10);

/// How the configuration differs from the usual one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rebuild {
    /// The first worker is the only member of a group.
    Grouped,
    /// It is the last member of the database's group.
    Joined,
    /// It is the only instance of a clone.
    Cloned,
    /// It has another agent, which does the same.
    OtherAgent,
    /// The disk is no member of the database's group: constraints say what that did.
    Split,
    /// The process that ran on several machines is no clone.
    Uncloned,
    /// The store's clone knows no roles.
    Roleless,
    /// Only the first of the shards is left.
    FewerShards,
    /// This clone is deleted.
    Deleted(&'static str),
}

impl Rebuild {
    /// Those that this cluster has what it takes for. What would give a constraint another meaning is left out.
    fn possible(shape: &Shape) -> Vec<Self> {
        let is_free = |name: &str| {
            let mut constraints = shape.constraints.iter();
            constraints.all(|one| one.first.resource != name && one.then.resource != name)
        };
        let has_worker = shape.workers > 0;
        let is_plain = has_worker && is_free("worker1") && !shape.ticket;
        let all = [
            (Self::Grouped, has_worker),
            (Self::Joined, is_plain && is_free("service")),
            (Self::Cloned, is_plain),
            (Self::OtherAgent, has_worker),
            (Self::Split, is_free("service")),
            (Self::Uncloned, shape.clone && is_free("web")),
            (Self::Roleless, shape.promotable && is_free("store")),
            (Self::FewerShards, shape.shards),
            (Self::Deleted("web"), shape.clone),
            (Self::Deleted("store"), shape.promotable),
            (Self::Deleted("galera"), shape.writers > 0),
            (Self::Deleted("shard"), shape.shards),
        ];
        let possible = all.into_iter().filter(|(_, is_possible)| *is_possible);
        possible.map(|(rebuild, _)| rebuild).collect()
    }

    /// The configuration. A smaller scenario may lack what is to be built anew: then it is the usual one.
    pub(super) fn configuration(self, shape: &Shape) -> String {
        let text = shape.configuration(1);
        if !Self::possible(shape).contains(&self) {
            return text;
        }
        let without = |word: &str| -> String {
            let lines = text.split_inclusive('\n');
            lines.filter(|line| !line.contains(word)).collect()
        };
        match self {
            Self::Grouped => text + "group around worker1\n",
            Self::Joined => text.replace("disk address db\n", "disk address db worker1\n"),
            Self::Cloned => text + "clone worker-clone worker1 meta clone-max=1\n",
            Self::OtherAgent => text.replace("worker1 ocf:sim:Process", "worker1 ocf:sim:Daemon"),
            Self::Split => {
                text.replace("group service disk ", "group service ")
                    + "order on-disk Mandatory: disk service\ncolocation with-disk inf: service disk\n"
            }
            Self::Uncloned => without("web-clone"),
            Self::Roleless => without("store-clone") + "clone store-clone store\n",
            Self::FewerShards => text.replace(
                &format!("true clone-max={}", Shape::SHARDS),
                "true clone-max=1",
            ),
            Self::Deleted(name) => {
                let smaller = Shape {
                    clone: shape.clone && name != "web",
                    promotable: shape.promotable && name != "store",
                    writers: if name == "galera" { 0 } else { shape.writers },
                    shards: shape.shards && name != "shard",
                    ..shape.clone()
                };
                smaller.configuration(1)
            }
        }
    }
}

/// One to three times, for moments or for long.
pub(super) fn draw(origin: &Rng, shape: &Shape, until: Time, steps: &mut Vec<Step>) {
    let mut rng = origin.fork("rebuilds");
    let possible = Rebuild::possible(shape);
    if !rng.chance(SOME) || possible.is_empty() {
        return;
    }
    for _ in 0..rng.between(1, 3) {
        let rebuild = *rng.pick(&possible);
        let trigger = rng
            .chance(Rate::percent(50))
            .then(|| draw_trigger(&mut rng));
        let longest_ms = *rng.pick(&[1_500, 20_000]);
        steps.push(Step {
            at: rng.between(3_000, until / MS) * MS,
            trigger,
            during: rng.between(100, longest_ms) * MS,
            fault: Fault::Operate(Operation::Change(Variant::Rebuilt(rebuild))),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Scenario, Shapes};
    use super::*;

    /// One that changed nothing, or was not understood, would be searched for nothing.
    #[test]
    fn each_is_another_configuration_that_is_understood() {
        let shape = Shape {
            workers: 1,
            clone: true,
            promotable: true,
            writers: 2,
            shards: true,
            ticket: false,
            constraints: Vec::new(),
            ..Scenario::draw(1, Shapes::Machines(3)).shape
        };
        let mut texts = vec![shape.configuration(1)];
        for rebuild in Rebuild::possible(&shape) {
            let text = rebuild.configuration(&shape);
            let (_, problems) = quorate_model::crm::parse(&text);
            assert!(problems.is_empty(), "{rebuild:?}: {problems:?}");
            assert!(!texts.contains(&text), "{rebuild:?}");
            texts.push(text);
        }
        assert_eq!(texts.len(), 13);
    }
}
