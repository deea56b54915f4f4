//! What the soak does next: drawn from one seed, so that it can be done again.

use std::time::Duration;

use crate::dice::Dice;
use crate::driver::Step;
use crate::fault::Fault;
use crate::scenario::mysql::{firsts, latest};

/// Each kind comes once, in any order, before one comes again.
pub fn deal(mut dice: Dice, kinds: Vec<Fault>, has_witness: bool) -> impl Iterator<Item = Step> {
    let mut deck: Vec<Fault> = Vec::new();
    std::iter::from_fn(move || {
        if deck.is_empty() {
            deck.clone_from(&kinds);
        }
        let kind = deck.swap_remove(dice.below(deck.len()));
        if !kind.is_second() {
            return Some(kind.into());
        }
        let fault = *dice.pick(&firsts(kind, has_witness));
        let after_ms = dice.below(latest(kind).as_millis() as usize);
        let second = Some((kind, Duration::from_millis(after_ms as u64)));
        Some(Step { fault, second })
    })
}

/// Any of them, again and again.
pub fn any(mut dice: Dice, all: Vec<Fault>) -> impl Iterator<Item = Step> {
    std::iter::repeat_with(move || Step::from(*dice.pick(&all)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::driver::Plan;
    use crate::scenario::mysql::{MysqlPlan, SECONDS};

    #[test]
    fn a_seed_draws_the_same_steps_and_each_kind_comes_before_one_comes_again() {
        let kinds = [MysqlPlan::default().faults(), SECONDS.to_vec()].concat();
        let steps = |seed| {
            deal(Dice::new(seed), kinds.clone(), true)
                .take(2 * kinds.len())
                .collect::<Vec<_>>()
        };
        assert_eq!(steps(7), steps(7));
        assert_ne!(steps(7), steps(8));
        let is_of = |step: &Step, kind: &Fault| step.second.map_or(step.fault, |it| it.0) == *kind;
        for half in steps(7).chunks(kinds.len()) {
            for kind in &kinds {
                let times = half.iter().filter(|step| is_of(step, kind)).count();
                assert_eq!(times, 1, "{}", kind.name());
            }
        }
    }
}
