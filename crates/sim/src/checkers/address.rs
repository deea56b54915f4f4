//! Rule R10: two machines never answer for a leased address.

use super::Checker;
use crate::truth::{Fact, LEASED, Truth};

/// Counts who answers whenever an agent or a guard can add one.
#[derive(Debug, Default)]
pub struct OneAddress;

impl Checker for OneAddress {
    fn name(&self) -> &'static str {
        "address"
    }

    fn observe(&mut self, truth: &Truth, fact: &Fact) -> Result<(), String> {
        // The rule excepts a machine whose clock has stood still, for the rest of its lease.
        if !matches!(fact, Fact::RunBegins { .. } | Fact::Guarded) || truth.now < truth.astray_until
        {
            return Ok(());
        }
        let mut hosts = truth
            .answering()
            .into_iter()
            .filter(|it| !truth.machines[it.0].belied);
        match (hosts.next(), hosts.next()) {
            (Some(one), Some(other)) => Err(format!("{one} and {other} both answer for {LEASED}")),
            _ => Ok(()),
        }
    }
}
