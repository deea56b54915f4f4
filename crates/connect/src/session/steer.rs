//! Decides when a session leaves its server. This has no I/O.

use std::time::Duration;

use mysql_common::constants::StatusFlags;
use tokio::time::Instant;

use crate::protocol::state::State;
use crate::protocol::statement::Traits;
use crate::scout::{Route, Term};

/// A client may ask about its last statement, which only the same server can answer. An idle one gets this long to do so.
const QUESTION: Duration = Duration::from_millis(100);
const EXPECTED_QUESTION: Duration = Duration::from_millis(700);
/// A drain waits 2 s. Shortly before, the server is asked whether a session that seems busy really is.
const LAST_CALL: Duration = Duration::from_millis(1700);
/// How often an idle session looks whether the others have finished.
const LOOK_AGAIN: Duration = Duration::from_millis(5);
/// A connection that may still work is held back no longer than this, because the scout alone may be unable to log in.
pub const HOLD_MAX: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Stay,
    /// Then decide again.
    StayUntil(Instant),
    /// The command waits until then, or until the scout knows more.
    Hold(Instant),
    /// Ask the server for the last time, and close the connection.
    Leave,
    /// Close it without asking.
    Abandon,
    /// The scout has lost its connection, but has found the same server again.
    Adopt,
}

/// Until when a new session may still log in on a writer that hands over since `since`. A transaction there may be waiting for it.
pub fn joins_until(since: Instant, is_any_busy: bool, now: Instant) -> Option<Instant> {
    Some(since + LAST_CALL).filter(|last_call| is_any_busy && now < *last_call)
}

/// `command` is the client's next one; `None` while it is idle. `is_any_busy` is about all sessions of this writer.
pub fn step(
    route: &Route,
    own: &Term,
    state: &State,
    command: Option<Traits>,
    is_any_busy: bool,
    idle_since: Instant,
    now: Instant,
) -> Step {
    // Nothing is gained by sparing the connection of a session that cannot move.
    let is_tied = || state.tie().is_some();
    match route {
        Route::Serving(term) if term.number == own.number => Step::Stay,
        Route::Leaving { term, since } if term.number == own.number => {
            let last_call = *since + LAST_CALL;
            let quiet = idle_since
                + if state.expects_question() {
                    EXPECTED_QUESTION
                } else {
                    QUESTION
                };
            // A program may need its second connection before it finishes the transaction on its first, as MediaWiki does.
            let may_be_needed = joins_until(*since, is_any_busy, now).is_some()
                && !state.is_busy()
                && state.status.contains(StatusFlags::SERVER_STATUS_AUTOCOMMIT);
            match command {
                Some(traits) if may_be_needed && !traits.contains(Traits::BEGINS) => Step::Stay,
                None if may_be_needed => Step::StayUntil(now + LOOK_AGAIN),
                Some(traits) if state.is_busy() || traits.intersects(Traits::READS_DIAGNOSTICS) => {
                    Step::Stay
                }
                Some(_) => Step::Leave,
                None => match if state.is_busy() {
                    last_call.max(idle_since + QUESTION)
                } else {
                    quiet.min(last_call)
                } {
                    until if now < until => Step::StayUntil(until),
                    _ => Step::Leave,
                },
            }
        }
        Route::Serving(term) | Route::Leaving { term, .. }
            if term.place == own.place && is_tied() =>
        {
            Step::Adopt
        }
        Route::Serving(_) | Route::Leaving { .. } => Step::Abandon,
        Route::Searching { since, .. }
            if command.is_some() && now < *since + HOLD_MAX && !state.is_busy() =>
        {
            Step::Hold(*since + HOLD_MAX)
        }
        Route::Searching { .. } => Step::Stay,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Weak};

    use super::*;
    use crate::protocol::state::Outcome;
    use crate::scout::Place;
    use crate::settings::Way;

    fn term(number: u64, server: &str) -> Term {
        let way = Way {
            name: "address".into(),
            address: "db:3306".into(),
            host: "db".try_into().unwrap(),
        };
        Term {
            number,
            place: Arc::new(Place {
                server: server.into(),
                way,
            }),
            sessions: Weak::new(),
        }
    }

    fn after(traits: Traits) -> State {
        let mut state = State::new(None, 45);
        state.finish(traits, Outcome::default());
        state
    }

    #[test]
    fn in_a_planned_move_a_session_leaves_at_its_first_safe_moment() {
        let (since, own) = (Instant::now(), term(1, "a"));
        let route = Route::Leaving {
            term: own.clone(),
            since,
        };
        let at = |last, command, waited| {
            step(
                &route,
                &own,
                &after(last),
                command,
                false,
                since,
                since + waited,
            )
        };
        let (plain, now) = (Traits::empty(), Duration::ZERO);
        assert_eq!(at(plain, Some(plain), now), Step::Leave);
        assert_eq!(at(plain, Some(Traits::READS_ROW_COUNT), now), Step::Stay);
        assert_eq!(at(Traits::LOCKS_TABLES, Some(plain), now), Step::Stay);
        assert_eq!(at(plain, None, now), Step::StayUntil(since + QUESTION));
        assert_eq!(at(plain, None, QUESTION), Step::Leave);
        assert_eq!(
            at(Traits::COUNTS_ROWS, None, QUESTION),
            Step::StayUntil(since + EXPECTED_QUESTION)
        );
        assert_eq!(
            at(Traits::TAKES_LOCK, None, QUESTION),
            Step::StayUntil(since + LAST_CALL)
        );
        assert_eq!(at(Traits::TAKES_LOCK, None, LAST_CALL), Step::Leave);
    }

    #[test]
    fn a_session_goes_on_while_another_is_in_a_transaction_but_begins_none() {
        let (since, own) = (Instant::now(), term(1, "a"));
        let route = Route::Leaving {
            term: own.clone(),
            since,
        };
        let plain = Traits::empty();
        let at = |command, waited| {
            step(
                &route,
                &own,
                &after(plain),
                command,
                true,
                since,
                since + waited,
            )
        };
        assert_eq!(at(Some(plain), QUESTION), Step::Stay);
        assert_eq!(
            at(None, QUESTION),
            Step::StayUntil(since + QUESTION + LOOK_AGAIN)
        );
        assert_eq!(at(Some(Traits::BEGINS), QUESTION), Step::Leave);
        assert_eq!(
            [at(Some(plain), LAST_CALL), at(None, LAST_CALL)],
            [Step::Leave; 2]
        );
    }

    #[test]
    fn a_new_session_joins_a_leaving_writer_only_beside_a_transaction() {
        let since = Instant::now();
        let last_call = since + LAST_CALL;
        assert_eq!(joins_until(since, true, since), Some(last_call));
        assert_eq!(joins_until(since, false, since), None);
        assert_eq!(joins_until(since, true, last_call), None);
    }

    #[test]
    fn no_session_stays_with_a_former_writer() {
        let (now, own) = (Instant::now(), term(1, "a"));
        let at = |route: Route, last| {
            step(
                &route,
                &own,
                &after(last),
                Some(Traits::empty()),
                false,
                now,
                now,
            )
        };
        for last in [Traits::empty(), Traits::LOCKS_TABLES] {
            assert_eq!(at(Route::Serving(term(2, "b")), last), Step::Abandon);
        }
        assert_eq!(
            at(Route::Serving(term(2, "a")), Traits::LOCKS_TABLES),
            Step::Adopt
        );
        let searching = || Route::Searching {
            since: now,
            failure: None,
        };
        assert_eq!(at(searching(), Traits::empty()), Step::Hold(now + HOLD_MAX));
        assert_eq!(at(searching(), Traits::LOCKS_TABLES), Step::Stay);
    }
}
