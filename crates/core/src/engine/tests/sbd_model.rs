//! An exhaustive search of rule R9: a pair whose only fence device is SBD on a shared disk.
//!
//! The nodes may always lose each other, crash, or lose the disk. A message can land at any time after it was sent, also after its sender has died.

use stateright::{Checker, Model, Property};

/// A node resets within this many ticks of a message, or of losing the disk.
const RESET_TICKS: u8 = 2;
const BOOTS_MAX: u8 = 2;
const ENTRIES_MAX: u8 = 2;

const ONE_COPY: &str = "at most one active copy";
const NO_LOSS: &str = "no committed entry is lost";
const TAKES_OVER: &str = "a node can continue alone";

/// A part of the rule, which a search may leave out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Rule {
    WaitCoversTheReset,
    WaitBeginsAfterTheWrite,
    NodeWithoutDiskResets,
    MessageIsClearedOnlyAtBoot,
    RebootedNodeWaitsForItsPeer,
    OnlyVoterFencesAfterEachBoot,
}

/// The model, without at most one part of the rule.
struct Without(Option<Rule>);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
enum Step {
    #[default]
    Off,
    /// It has no quorum, and may not fence.
    Waiting,
    /// It may fence: it has met its peer in this boot, or is the only voter.
    Eligible,
    Writing,
    /// Ticks since its message was written.
    Written(u8),
    Alone,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
#[allow(clippy::struct_excessive_bools, reason = "independent facts")]
struct Node {
    step: Step,
    boots: u8,
    is_active: bool,
    has_disk: bool,
    /// Its slot has a message.
    has_message: bool,
    /// A message for it is on its way to the disk.
    is_written_to: bool,
    /// Ticks since it should have begun to reset.
    doomed: u8,
    /// These two survive a reset. Logs are prefixes of one history, so a length describes one.
    is_only_voter: bool,
    log: u8,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
struct World {
    nodes: [Node; 2],
    committed: u8,
    /// `quorate recover` has accepted the loss of entries.
    is_recovered: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Tick,
    Reset,
    Boot,
    LoseDisk,
    Clear,
    Send,
    Land,
    TakeOver,
    Meet,
    Commit,
    Recover,
}

impl Without {
    fn has(&self, rule: Rule) -> bool {
        self.0 != Some(rule)
    }

    fn must_reset(&self, node: &Node) -> bool {
        let is_blind = !node.has_disk && self.has(Rule::NodeWithoutDiskResets);
        node.step != Step::Off && (node.has_message && node.has_disk || is_blind)
    }

    fn wait_ticks(&self) -> u8 {
        RESET_TICKS - u8::from(!self.has(Rule::WaitCoversTheReset))
    }

    /// `None` while a watchdog is due: time cannot pass before it has reset its node.
    fn tick(&self, node: &mut Node) -> Option<()> {
        node.doomed = if self.must_reset(node) {
            node.doomed + 1
        } else {
            0
        };
        if let Step::Written(ticks) = &mut node.step {
            *ticks = self.wait_ticks().min(*ticks + 1);
        }
        (node.doomed < RESET_TICKS).then_some(())
    }

    fn boot(&self, node: &mut Node) {
        (node.has_disk, node.has_message) = (true, false);
        node.boots += 1;
        node.step = match node.is_only_voter {
            true if !self.has(Rule::OnlyVoterFencesAfterEachBoot) => Step::Alone,
            false if self.has(Rule::RebootedNodeWaitsForItsPeer) => Step::Waiting,
            _ => Step::Eligible,
        };
        node.is_active = node.step == Step::Alone;
    }
}

impl Model for Without {
    type State = World;
    type Action = (Action, usize);

    fn init_states(&self) -> Vec<World> {
        let node = |is_active| Node {
            step: Step::Eligible,
            has_disk: true,
            is_active,
            ..Node::default()
        };
        vec![World {
            nodes: [node(true), node(false)],
            ..World::default()
        }]
    }

    fn actions(&self, _: &World, actions: &mut Vec<Self::Action>) {
        use Action::{
            Boot, Clear, Commit, Land, LoseDisk, Meet, Recover, Reset, Send, TakeOver, Tick,
        };
        actions.push((Tick, 0));
        for action in [
            Reset, Boot, LoseDisk, Clear, Send, Land, TakeOver, Meet, Commit, Recover,
        ] {
            actions.extend([(action, 0), (action, 1)]);
        }
    }

    fn next_state(&self, before: &World, (action, index): Self::Action) -> Option<World> {
        let mut world = before.clone();
        let [own, peer] = world.nodes.get_disjoint_mut([index, 1 - index]).ok()?;
        match (action, own.step) {
            (Action::Tick, _) => self.tick(own).and(self.tick(peer))?,
            (Action::Reset, _) => (own.step, own.is_active, own.doomed) = (Step::Off, false, 0),
            (Action::Boot, Step::Off) if own.boots < BOOTS_MAX => self.boot(own),
            (Action::LoseDisk, _) => own.has_disk = false,
            (Action::Clear, _) if !self.has(Rule::MessageIsClearedOnlyAtBoot) => {
                own.has_message = false;
            }
            // A write that is still on its way may be from an earlier boot. Each write is awaited, so that one does not count.
            (Action::Send, Step::Eligible) if own.has_disk => {
                peer.is_written_to = true;
                own.step = if self.has(Rule::WaitBeginsAfterTheWrite) {
                    Step::Writing
                } else {
                    Step::Written(0)
                };
            }
            (Action::Land, _) if peer.is_written_to => {
                (peer.is_written_to, peer.has_message) = (false, true);
                if own.step == Step::Writing {
                    own.step = Step::Written(0);
                }
            }
            (Action::TakeOver, Step::Written(ticks)) if ticks == self.wait_ticks() => {
                (own.step, own.is_only_voter, own.is_active) = (Step::Alone, true, true);
            }
            // Contact ends every fencing, but takes no message back. The peer of an only voter gets its log and then its vote.
            (Action::Meet, _)
                if own.step != Step::Off && peer.step != Step::Off && !peer.is_only_voter =>
            {
                let is_undead = own.step == Step::Alone && peer.step != Step::Waiting;
                (!is_undead && !world.is_recovered).then_some(())?;
                (own.step, peer.step, own.is_only_voter) = (Step::Eligible, Step::Eligible, false);
                peer.log = own.log;
                own.is_active = !peer.is_active;
            }
            (Action::Commit, Step::Alone) if world.committed < ENTRIES_MAX => {
                own.log += 1;
                world.committed += 1;
            }
            (Action::Recover, Step::Waiting) if peer.step == Step::Off && !world.is_recovered => {
                (own.step, own.is_only_voter, own.is_active) = (Step::Alone, true, true);
                world.is_recovered = true;
            }
            _ => return None,
        }
        Some(world)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always(ONE_COPY, |_, world: &World| {
                !world.nodes.iter().all(|it| it.is_active)
            }),
            Property::always(NO_LOSS, |_, world: &World| {
                let is_behind = |it: &Node| it.is_active && it.log < world.committed;
                world.is_recovered || !world.nodes.iter().any(is_behind)
            }),
            Property::sometimes(TAKES_OVER, |_, world: &World| {
                !world.is_recovered && world.nodes[1].step == Step::Alone
            }),
        ]
    }
}

#[test]
fn a_pair_with_sbd_has_one_active_copy_and_loses_no_entry() {
    let checker = Without(None).checker().spawn_bfs().join();
    checker.assert_properties();
    let states = checker.unique_state_count();
    println!("{states} states");
    assert!(states > 5_000, "{states} states: the search is too small");
}

#[test]
fn each_part_of_the_rule_is_needed() {
    for rule in [
        Rule::WaitCoversTheReset,
        Rule::WaitBeginsAfterTheWrite,
        Rule::NodeWithoutDiskResets,
        Rule::MessageIsClearedOnlyAtBoot,
        Rule::RebootedNodeWaitsForItsPeer,
        Rule::OnlyVoterFencesAfterEachBoot,
    ] {
        let checker = Without(Some(rule))
            .checker()
            .finish_when(stateright::HasDiscoveries::AnyOf(
                [ONE_COPY, NO_LOSS].into(),
            ))
            .spawn_bfs()
            .join();
        let found = checker.discovery(ONE_COPY).or(checker.discovery(NO_LOSS));
        assert!(found.is_some(), "{rule:?}");
    }
}
