//! Bugs on request, to prove that the simulator and the tests bite: each drops one rule. They exist only in this crate's own
//! tests and with the feature `seeded-bugs`, which no shipped program has; one is chosen at run time, so that the same binary runs all.

/// A rule to be dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Bug {
    /// R1: messages leave before what they rest on is on disk.
    SendsBeforeDurable = 1,
    /// R2: every node of a pair is eligible, whatever it knows of its peer's life.
    AlwaysEligible,
    /// R3: a node of a pair that has just lost some answers takes its peer for lost.
    FencesTooEarly,
    /// R4: what the device says counts, the power is not read back.
    NoReadBack,
    /// R4: that a boot was powered off once counts for the next ones, too.
    EndedOnceIsGone,
    /// R5: the survivor goes on in the same term.
    SameTermAfterSeizure,
    /// R6: who leads alone after a start believes what its log says of the other one's end.
    OffForGood,
    /// R7: a node of a pair does not wait for its peer after a start.
    StartsAlone,
    /// R8: who may hold a resource does not matter, and a lost node counts as gone.
    LostIsGone,
    /// An executor obeys an older term.
    OlderTermObeyed,
    /// An executor obeys an order for another boot.
    OtherBootObeyed,
    /// A repeated order is carried out again.
    RunsTwice,
    /// An executor begins without a lease.
    LeaseIgnored,
    /// A start does not wait for the stop before it.
    StartBeforeStop,
    /// A commit does not wait for the disk.
    NoSync,
    /// A second candidate of the same term gets the vote, too.
    VotesTwice,
    /// A fencing that failed counts as one that worked.
    FailedFencingCounts,
    /// A fencing goes on against the next boot.
    NextBootFenced,
    /// A lost quorum stops what the log says, not what was begun.
    LocalStopForgets,
    /// A restarted daemon forgets what an earlier session of it left running.
    InventoryForgotten,
    /// A lost quorum stops what the log says, not what was begun here since.
    UnrecordedForgotten,
    /// The watchdog is fed although the lease has ended and something runs.
    WatchdogAlwaysFed,
    /// A node without a fence device is recovered from as soon as it is lost, whatever its lease and watchdog say.
    WatchdogNotAwaited,
    /// What a repeated stop of an earlier session is for does not wait for the run that still hangs.
    AdoptedNotAwaited,
    /// A log entry is acknowledged as soon as its leader has it.
    AcknowledgedEarly,
    /// A result is forgotten once it was sent.
    ResultForgotten,
    /// A start does not wait for the fencing before it.
    FencingNotAwaited,
    /// A stop that failed counts as one that worked.
    FailedStopReleases,
    /// A start that failed leaves nothing behind.
    FailedStartReleases,
    /// A restarted daemon forgets what an earlier session of it monitored.
    MonitorsForgotten,
    /// Recurring monitors report what they find first, and nothing after that.
    MonitorSilent,
    /// What a node without quorum stops is stopped in no order.
    LocalStopUnordered,
    /// The number of a daemon's start is not written down.
    StartNumberReused,
    /// A rebooted node is believed to run what it ran before.
    RebootKeepsHistory,
    /// The first of two outlets is not read again when the second one is off, too.
    OutletsNotReread,
    /// Who was lost to an earlier leader is fenced by the next one, although it answers.
    AnsweringFenced,
    /// What a leader had fenced and did not live to power on again is left off by the next one.
    LeftOff,
    /// What a node had begun to switch off when it died it does not power on again.
    BegunForgotten,
    /// What a device may have switched off that never answered stays off.
    UnansweredLeftOff,
    /// Of a pair: a slow device ends the next boot, and whoever had asked for it does not know that one (too rare in the simulator: a test has it).
    NextBootLeftOff,
    /// Of a pair, also who cannot write has the other one powered off.
    DiskNotAwaited,
    /// Of two that both lead alone each has the other one powered off.
    RivalFenced,
    /// Who is shut down keeps its vote, whether or not the others have a majority without it.
    VotesKept,
    /// Who has lost its leader stops what it runs at once, and does not wait for the next one.
    ElectionNotAwaited,
    /// A write that does not end is waited for without end.
    HungDiskAwaited,
    /// Each start of a daemon waits anew for a lease before it stops what its node runs.
    WaitsAnew,
    /// Without fencing, what a lost node does not stop is started elsewhere when its time has run out.
    StayingReleased,
    /// Who has had a machine fenced, and does not lead any more, tells nobody.
    FencingUntold,
    /// Who has switched off a leader at its own wish tells nobody.
    OwnFencingUntold,
    /// A live migration's target that has stopped the resource by itself is believed, though that may have arrived since.
    ArrivalForgotten,
    /// A live migration's target is looked at while its source, which was lost for a moment, is still sending.
    SenderNotAwaited,
    /// What arrives by a live migration is taken to have the parameters that are configured then.
    BroughtForgotten,
    /// A plan that replaces a running transition promotes although operations of that clone are still running.
    PromotesWhileBusy,
    /// A void transition leaves its notifications to the next one, where what is ordered after the clone does not wait for them.
    OwedNotAwaited,
    /// After a reboot, the survivor of `quorate recover` assumes that the machines it gave up are still off.
    FormerMemberTrusted,
    /// A node that is cut off leaves running what its latest settings allow, although it has promised to stop that.
    PromiseBroken,
    /// A departure stays in the history of a node on which a look has found nothing since (too rare in the simulator: a test has it).
    DepartureKept,
    /// An answer counts from its arrival, however old it is (the engine's tests have it: in the simulator another rule covers it).
    LateAnswerCounts,
}

/// What the simulator must find, with its name.
pub const ALL: [(&str, Bug); 55] = [
    ("R1-sends-before-durable", Bug::SendsBeforeDurable),
    ("R2-always-eligible", Bug::AlwaysEligible),
    ("R3-fences-too-early", Bug::FencesTooEarly),
    ("R4-no-read-back", Bug::NoReadBack),
    ("R4-ended-once-is-gone", Bug::EndedOnceIsGone),
    ("R5-same-term", Bug::SameTermAfterSeizure),
    ("R6-off-for-good", Bug::OffForGood),
    ("R7-starts-alone", Bug::StartsAlone),
    ("R8-lost-is-gone", Bug::LostIsGone),
    ("older-term-obeyed", Bug::OlderTermObeyed),
    ("other-boot-obeyed", Bug::OtherBootObeyed),
    ("runs-twice", Bug::RunsTwice),
    ("lease-ignored", Bug::LeaseIgnored),
    ("start-before-stop", Bug::StartBeforeStop),
    ("no-sync", Bug::NoSync),
    ("votes-twice", Bug::VotesTwice),
    ("failed-fencing-counts", Bug::FailedFencingCounts),
    ("next-boot-fenced", Bug::NextBootFenced),
    ("local-stop-forgets", Bug::LocalStopForgets),
    ("inventory-forgotten", Bug::InventoryForgotten),
    ("unrecorded-forgotten", Bug::UnrecordedForgotten),
    ("watchdog-always-fed", Bug::WatchdogAlwaysFed),
    ("watchdog-not-awaited", Bug::WatchdogNotAwaited),
    ("adopted-not-awaited", Bug::AdoptedNotAwaited),
    ("acknowledged-early", Bug::AcknowledgedEarly),
    ("result-forgotten", Bug::ResultForgotten),
    ("fencing-not-awaited", Bug::FencingNotAwaited),
    ("failed-stop-releases", Bug::FailedStopReleases),
    ("failed-start-releases", Bug::FailedStartReleases),
    ("monitors-forgotten", Bug::MonitorsForgotten),
    ("monitor-silent", Bug::MonitorSilent),
    ("local-stop-unordered", Bug::LocalStopUnordered),
    ("start-number-reused", Bug::StartNumberReused),
    ("reboot-keeps-history", Bug::RebootKeepsHistory),
    ("outlets-not-reread", Bug::OutletsNotReread),
    ("answering-fenced", Bug::AnsweringFenced),
    ("left-off", Bug::LeftOff),
    ("begun-forgotten", Bug::BegunForgotten),
    ("unanswered-left-off", Bug::UnansweredLeftOff),
    ("disk-not-awaited", Bug::DiskNotAwaited),
    ("rival-fenced", Bug::RivalFenced),
    ("votes-kept", Bug::VotesKept),
    ("election-not-awaited", Bug::ElectionNotAwaited),
    ("hung-disk-awaited", Bug::HungDiskAwaited),
    ("waits-anew", Bug::WaitsAnew),
    ("staying-released", Bug::StayingReleased),
    ("fencing-untold", Bug::FencingUntold),
    ("own-fencing-untold", Bug::OwnFencingUntold),
    ("arrival-forgotten", Bug::ArrivalForgotten),
    ("sender-not-awaited", Bug::SenderNotAwaited),
    ("brought-forgotten", Bug::BroughtForgotten),
    ("promotes-while-busy", Bug::PromotesWhileBusy),
    ("owed-not-awaited", Bug::OwedNotAwaited),
    ("former-member-trusted", Bug::FormerMemberTrusted),
    ("promise-broken", Bug::PromiseBroken),
];

#[cfg(any(test, feature = "seeded-bugs"))]
thread_local! {
    static CHOSEN: std::cell::Cell<u8> = const { std::cell::Cell::new(0) };
    static ASKED: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Chooses the bug of this thread, `None`: none, and forgets what was asked.
#[cfg(any(test, feature = "seeded-bugs"))]
pub fn choose(bug: Option<Bug>) {
    CHOSEN.set(bug.map_or(0, |bug| bug as u8));
    ASKED.set(0);
}

/// This thread has a bug as long as this lives.
#[cfg(test)]
#[must_use]
pub(crate) struct Careless(());

#[cfg(test)]
impl Careless {
    pub(crate) fn with(bug: Bug) -> Self {
        choose(Some(bug));
        Self(())
    }
}

#[cfg(test)]
impl Drop for Careless {
    fn drop(&mut self) {
        choose(None);
    }
}

/// Whether this thread came to a place since the last choice where that bug would have made a difference. If not, the
/// same events lead to the same run with it.
#[cfg(any(test, feature = "seeded-bugs"))]
#[must_use]
pub fn was_asked(bug: Bug) -> bool {
    ASKED.get() & (1 << bug as u8) != 0
}

/// Whether this rule is to be dropped: never in a program without the feature. Ask last, where the answer matters.
#[cfg(any(test, feature = "seeded-bugs"))]
#[must_use]
pub fn has(bug: Bug) -> bool {
    ASKED.set(ASKED.get() | 1 << bug as u8);
    CHOSEN.get() == bug as u8
}

/// Whether this rule is to be dropped: never in a program without the feature.
#[cfg(not(any(test, feature = "seeded-bugs")))]
#[must_use]
#[inline(always)]
pub const fn has(_bug: Bug) -> bool {
    false
}
