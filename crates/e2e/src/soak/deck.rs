//! What the soak does next: drawn from one seed, so that it can be done again.

use std::time::Duration;

use crate::demo::{Meanwhile, Mishap, Second};
use crate::dice::Dice;

/// What a step is drawn for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A fault alone.
    Alone(Mishap),
    /// Something that happens while a fault heals that takes a while.
    Meanwhile(Meanwhile),
}

impl Kind {
    /// All of them.
    pub fn all() -> Vec<Self> {
        let second = Meanwhile::ALL.into_iter().map(Self::Meanwhile);
        Mishap::all().map(Self::Alone).chain(second).collect()
    }

    /// Its name on the command line and in the report.
    pub fn name(self) -> &'static str {
        match self {
            Self::Alone(fault) => fault.name(),
            Self::Meanwhile(what) => what.name(),
        }
    }

    /// Two servers alone cannot have it.
    pub fn needs_witness(self) -> bool {
        match self {
            Self::Alone(fault) => fault.needs_witness(),
            Self::Meanwhile(what) => what.needs_witness(),
        }
    }
}

/// One fault, perhaps with a second one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// What goes wrong first.
    pub fault: Mishap,
    /// What happens while it heals.
    pub second: Option<Second>,
}

impl Step {
    /// Both names.
    pub fn name(self) -> String {
        let second = self.second.map(|second| format!("+{}", second.what.name()));
        format!("{}{}", self.fault.name(), second.unwrap_or_default())
    }
}

/// Each kind comes once, in any order, before one comes again.
pub fn deal(mut dice: Dice, kinds: Vec<Kind>, has_witness: bool) -> impl Iterator<Item = Step> {
    let mut deck: Vec<Kind> = Vec::new();
    std::iter::from_fn(move || {
        if deck.is_empty() {
            deck.clone_from(&kinds);
        }
        let kind = deck.swap_remove(dice.below(deck.len()));
        Some(match kind {
            Kind::Alone(fault) => Step {
                fault,
                second: None,
            },
            Kind::Meanwhile(what) => Step {
                fault: (*dice.pick(&what.firsts(has_witness))).into(),
                second: Some(Second {
                    what,
                    after: Duration::from_millis(
                        dice.below(what.latest().as_millis() as usize) as u64
                    ),
                }),
            },
        })
    })
}

/// Any of them, again and again.
pub fn any<F: Copy>(mut dice: Dice, all: Vec<F>) -> impl Iterator<Item = F> {
    std::iter::from_fn(move || Some(*dice.pick(&all)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_draws_the_same_steps_and_each_kind_comes_before_one_comes_again() {
        let kinds = Kind::all();
        let steps = |seed| {
            deal(Dice::new(seed), Kind::all(), true)
                .take(2 * kinds.len())
                .collect::<Vec<_>>()
        };
        assert_eq!(steps(7), steps(7));
        assert_ne!(steps(7), steps(8));
        let is_of = |step: &Step, kind: &Kind| match kind {
            Kind::Alone(fault) => step.second.is_none() && step.fault == *fault,
            Kind::Meanwhile(what) => step.second.is_some_and(|second| second.what == *what),
        };
        for half in steps(7).chunks(kinds.len()) {
            for kind in &kinds {
                let times = half.iter().filter(|step| is_of(step, kind)).count();
                assert_eq!(times, 1, "{}", kind.name());
            }
        }
    }
}
