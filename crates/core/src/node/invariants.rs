//! Checks the invariants of a node and of its parts: after every step in the simulator and the tests, and now and then in the daemon.

use crate::api::event::LogLevel;
use crate::base::ids::{LogIndex, Millis};
use crate::base::invariants::{Broken, Checked, require};
use crate::manager::outbox::Outbox;

use super::Node;

/// Between two checks in the daemon.
const EVERY_MS: u64 = 10_000;

/// What was checked so far.
#[derive(Debug, Default)]
pub(super) struct Checks {
    /// The state at this index is sound.
    state: LogIndex,
    next: Millis,
    reported: Option<Broken>,
}

impl Node {
    /// Checks all parts. The replicated state is checked once for each index.
    ///
    /// # Errors
    /// The first invariant that does not hold.
    pub fn check_invariants(&mut self) -> Checked {
        let Some(engine) = &self.engine else {
            return Ok(());
        };
        engine.check_invariants()?;
        self.executor.check_invariants()?;
        self.fencing.check_invariants()?;
        if let Some(controller) = &self.controller {
            controller.check_invariants()?;
            require(
                self.leader.as_ref() == Some(&self.name) && controller.term() == self.term,
                "only the leader of the current term has a controller",
            )?;
        }
        require(
            self.executor.term() >= self.term,
            "the executor knows the current term",
        )?;
        require(
            self.inbox.is_empty(),
            "a step handles all outputs of the engine",
        )?;
        if self.checks_done.state != self.state.applied {
            self.state.check_invariants()?;
            self.checks_done.state = self.state.applied;
        }
        Ok(())
    }

    /// Logs a broken invariant once. The daemon keeps running: a fault in the replicated state would end every node at the same entry.
    pub(super) fn report_broken_invariant(&mut self, out: &mut Outbox) {
        if self.now.mono < self.checks_done.next {
            return;
        }
        self.checks_done.next = self.now.mono.plus(EVERY_MS);
        let broken = self.check_invariants().err();
        if std::mem::replace(&mut self.checks_done.reported, broken) != broken
            && let Some(Broken(what)) = broken
        {
            let text = format!(
                "An internal invariant does not hold: {what}. Please report this as a bug, with the output of `quorate report`."
            );
            out.log(LogLevel::Error, text);
        }
    }
}
