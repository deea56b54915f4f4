//! An exhaustive search of the promise rule, on the real [`Promised`]: one node and the log. Offers are lost, repeated and delayed. The
//! node lags, skips entries by a snapshot, and restarts from any earlier index.

use stateright::{Checker, Model, Property};

use super::*;

/// The length of the log.
const ENTRIES_MAX: usize = 5;
/// The offers in one run.
const OFFERS_MAX: usize = 2;

/// A part of the rule, which a search may leave out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    OutdatedOffersAreVoid,
    OffersBindAtOnce,
    LooserOnlyWhenCommitted,
    RememberedAcrossRestarts,
    FixedWhileLost,
}

/// The model, without at most one part of the rule.
struct Without(Option<Rule>);

/// The replicated state after one entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct Logged {
    /// An index into [`promises`].
    settings: usize,
    promised: Promised,
    /// What the leader recovers by, while the node is lost.
    relied_on: Option<Promise>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    log: Vec<Logged>,
    applied: usize,
    obeyed: Promised,
    offers: Vec<Promised>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Configure(usize),
    Commit {
        offer: usize,
    },
    Lose,
    Rejoin,
    Apply {
        up_to: usize,
    },
    Restart {
        from: usize,
    },
    /// `is_blocked`: the node's own plan leaves more running than the settings name.
    Offer {
        is_blocked: bool,
    },
}

/// What settings can allow. The second and the third are not comparable.
fn promises() -> [Promise; 4] {
    let stops = |detection_ms, keeps: &[&str]| Promise {
        stops: true,
        resets: false,
        detection_ms,
        keeps_all: false,
        keeps: keeps.iter().map(|id| (*id).to_owned()).collect(),
    };
    [
        stops(1, &[]),
        stops(1, &["db"]),
        stops(2, &[]),
        Promise::NOTHING,
    ]
}

/// Whether a node that does `done` keeps `promised`. This does not use the operations that the search checks.
fn is_kept(done: &Promise, promised: &Promise) -> bool {
    let keeps = |promise: &Promise| promise.keeps_all || promise.keeps.contains("db");
    !promised.stops
        || done.stops
            && done.detection_ms <= promised.detection_ms
            && (!keeps(done) || keeps(promised))
}

impl State {
    fn last(&self) -> &Logged {
        self.log.last().expect("the log is never empty")
    }
}

impl Without {
    fn has(&self, rule: Rule) -> bool {
        self.0 != Some(rule)
    }

    fn append(&self, state: &mut State, action: Action) {
        let index = LogIndex(state.log.len() as u64 + 1);
        let mut next = state.last().clone();
        match action {
            Action::Configure(settings) => next.settings = settings,
            Action::Lose => next.relied_on = Some(next.promised.promise.clone()),
            Action::Rejoin => next.relied_on = None,
            _ => {}
        }
        match action {
            _ if next.relied_on.is_some() && self.has(Rule::FixedWhileLost) => {}
            Action::Lose => {}
            Action::Commit { offer } => {
                let mut offer = state.offers[offer].clone();
                if !self.has(Rule::OutdatedOffersAreVoid) {
                    offer.index = next.promised.index;
                }
                next.promised.accept(index, offer);
            }
            _ => next.promised.loosen(index, &promises()[next.settings]),
        }
        state.log.push(next);
    }

    fn offer(&self, state: &mut State, is_blocked: bool) {
        let mut wanted = promises()[state.log[state.applied].settings].clone();
        if is_blocked {
            wanted = wanted.or(&promises()[1]);
        }
        let before = state.obeyed.clone();
        state.offers.push(state.obeyed.offer(wanted.clone()));
        if !self.has(Rule::OffersBindAtOnce) {
            state.obeyed = before;
        }
        if !self.has(Rule::LooserOnlyWhenCommitted) {
            state.obeyed.promise = wanted;
        }
    }
}

impl Model for Without {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let begin = |promise: Promise| {
            let index = LogIndex(1);
            let promised = Promised { index, promise };
            State {
                obeyed: promised.clone(),
                log: vec![Logged {
                    promised,
                    ..Logged::default()
                }],
                applied: 0,
                offers: Vec::new(),
            }
        };
        vec![begin(Promise::NOTHING), begin(promises()[0].clone())]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.log.len() < ENTRIES_MAX {
            let others = (0..promises().len()).filter(|it| *it != state.last().settings);
            actions.extend(others.map(Action::Configure));
            actions.extend((0..state.offers.len()).map(|offer| Action::Commit { offer }));
            actions.push(match state.last().relied_on {
                Some(_) => Action::Rejoin,
                None => Action::Lose,
            });
        }
        actions.extend((state.applied + 1..state.log.len()).map(|up_to| Action::Apply { up_to }));
        actions.extend((0..=state.applied).map(|from| Action::Restart { from }));
        let is_current = state.log[state.applied].promised.index == state.obeyed.index;
        if is_current && state.offers.len() < OFFERS_MAX {
            actions.extend([false, true].map(|is_blocked| Action::Offer { is_blocked }));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Apply { up_to } => state.applied = up_to,
            Action::Restart { from } => {
                state.applied = from;
                if !self.has(Rule::RememberedAcrossRestarts) {
                    state.obeyed = Promised::default();
                }
            }
            Action::Offer { is_blocked } => self.offer(&mut state, is_blocked),
            _ => self.append(&mut state, action),
        }
        state.obeyed.learn(&state.log[state.applied].promised);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(KEPT, |_, state: &State| {
                let last = state.last();
                let promised = last.relied_on.as_ref().unwrap_or(&last.promised.promise);
                is_kept(&state.obeyed.promise, promised)
            }),
            Property::always(ALLOWED, |_, state: &State| {
                let last = state.last();
                last.relied_on.is_some()
                    || is_kept(&promises()[last.settings], &last.promised.promise)
            }),
            Property::sometimes("a promise becomes stricter", |_, state: &State| {
                let promise = |logged: &Logged| logged.promised.promise.clone();
                !is_kept(&promise(&state.log[0]), &promise(state.last()))
            }),
        ]
    }
}

const KEPT: &str = "the node keeps the promise that the leader relies on";
const ALLOWED: &str = "the promise of an online node allows what the settings allow";

#[test]
fn the_node_keeps_the_last_committed_promise() {
    let checker = Without(None).checker().spawn_bfs().join();
    checker.assert_properties();
    let states = checker.unique_state_count();
    println!("{states} states");
    assert!(states > 5_000, "{states} states: the search is too small");
}

#[test]
fn each_part_of_the_rule_is_needed() {
    for rule in [
        Rule::OutdatedOffersAreVoid,
        Rule::OffersBindAtOnce,
        Rule::LooserOnlyWhenCommitted,
        Rule::RememberedAcrossRestarts,
        Rule::FixedWhileLost,
    ] {
        let checker = Without(Some(rule))
            .checker()
            .finish_when(stateright::HasDiscoveries::AnyOf([KEPT].into()))
            .spawn_bfs()
            .join();
        assert!(checker.discovery(KEPT).is_some(), "{rule:?}");
    }
}
