//! What a unit needs if it runs in a container or on a remote node, which only simulations have.

use super::{Links, atom, inverse};
use crate::resolve::UnitId;
use crate::sequence::{Claim, Inputs, Phase, Relation};

impl Links<'_> {
    /// A unit depends on the container that it runs in, and on the connection to its node.
    pub(super) fn host(&mut self, unit: UnitId) {
        let Inputs { catalog, steps, .. } = self.inputs;
        let (entry, course) = (catalog.unit(unit), steps.course(unit));
        let start = |unit| (catalog.unit(unit).scope, Phase::Start);
        if let Some(container) = entry.container {
            self.depend(start(container), start(unit), Relation::Host);
            let cold = atom(start(unit), Claim::Cold);
            (self.rules).add(
                atom(start(container), Claim::Interrupted),
                cold,
                Relation::Host,
            );
        }
        if let Some(node) = course.target().map(|it| catalog.node(it)) {
            if let Some(container) = node.container {
                self.sustain(start(container), start(unit), Relation::Host);
            }
            if let Some(connection) = node.connection {
                let gone = atom(start(connection), Claim::Unmet);
                for claim in [Claim::Blocked, Claim::Due] {
                    self.rules
                        .add(gone, atom(start(unit), claim), Relation::Host);
                }
            }
        }
        for (node, _) in course.from.iter().copied() {
            let Some(connection) = catalog.node(node).connection else {
                continue;
            };
            let (stop, own) = (inverse(start(unit)), steps.node(node));
            match (own.fence, catalog.node(node).container) {
                (Some(_), Some(container)) => {
                    self.require(inverse(start(container)), stop, Relation::Host);
                }
                (Some(_), None) => {}
                (None, _) if own.reachable => {
                    self.pin(start(connection), start(unit), Relation::Host);
                }
                (None, _) => {
                    self.require(start(connection), stop, Relation::Host);
                    self.require(
                        start(connection),
                        (entry.scope, Phase::Demote),
                        Relation::Host,
                    );
                }
            }
        }
    }
}
