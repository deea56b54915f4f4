//! The five stages, put together.

use std::borrow::Cow;

use quorate_model::cib::Cib;

use crate::Options;

use crate::observe::{Observed, observe};
use crate::place::{Desired, place, place_with_sheets};
use crate::resolve::Catalog;
use crate::sequence::Schedule;
use crate::settle::{Place, settle};

/// A cluster as it is: the result of the first two stages.
pub struct Situation<'a> {
    /// The input.
    pub cib: &'a Cib,
    /// The caller's options.
    pub options: &'a Options,
    /// The configuration, with the resources and nodes that only the status section has.
    pub catalog: Cow<'a, Catalog>,
    /// The state of nodes and units.
    pub observed: Observed,
}

/// What is to be done about a situation: the result of the last three stages.
pub struct Decision<'a> {
    /// The cluster as it is.
    pub situation: Situation<'a>,
    /// Where everything should run.
    pub desired: Desired,
    /// The steps that lead there.
    pub schedule: Schedule,
}

impl<'a> Situation<'a> {
    /// Reads the status section. `catalog` is the resolved configuration of `cib`.
    #[must_use]
    pub fn new(catalog: &'a Catalog, cib: &'a Cib, options: &'a Options) -> Self {
        let (catalog, observed) = observe(catalog, cib, options);
        Situation {
            cib,
            options,
            catalog,
            observed,
        }
    }

    /// Decides.
    #[must_use]
    pub fn decide(self) -> Decision<'a> {
        self.reach(place)
    }

    /// Makes the same decision, and keeps the score sheets.
    #[must_use]
    pub fn decide_with_sheets(self) -> Decision<'a> {
        self.reach(place_with_sheets)
    }

    fn reach(mut self, place: Place) -> Decision<'a> {
        let (desired, schedule) = settle(&self.catalog, &mut self.observed, self.options, place);
        Decision {
            situation: self,
            desired,
            schedule,
        }
    }
}
