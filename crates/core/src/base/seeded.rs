//! Bugs on request, to prove that the simulator and the tests bite: each drops one rule. They exist only in this crate's own
//! tests and with the feature `seeded-bugs`, which no shipped program has; one is chosen at run time, so that the same binary runs all.

/// A row is `Variant = "name",`. One without a name is for unit tests only.
macro_rules! bugs {
    ($($(#[$doc:meta])* $bug:ident $(= $name:literal)?,)*) => {
        /// A rule to be dropped.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Bug {
            $($(#[$doc])* $bug,)*
        }

        /// What the simulator must find, with its name.
        pub const ALL: &[(&str, Bug)] = &[$($(($name, Bug::$bug),)?)*];
    };
}

bugs! {
    /// R1: messages leave before what they rest on is on disk.
    SendsBeforeDurable = "R1-sends-before-durable",
    /// R2: every node of a pair is eligible, whatever it knows of its peer's life.
    AlwaysEligible = "R2-always-eligible",
    /// R3: a node of a pair that has just lost some answers takes its peer for lost.
    FencesTooEarly = "R3-fences-too-early",
    /// R4: what the device says counts, the power is not read back.
    NoReadBack = "R4-no-read-back",
    /// R4: that a boot was powered off once counts for the next ones, too.
    EndedOnceIsGone = "R4-ended-once-is-gone",
    /// R5: the survivor goes on in the same term.
    SameTermAfterSeizure = "R5-same-term",
    /// R6: who leads alone after a start believes what its log says of the other one's end.
    OffForGood = "R6-off-for-good",
    /// R7: a node of a pair does not wait for its peer after a start.
    StartsAlone = "R7-starts-alone",
    /// R8: who may hold a resource does not matter, and a lost node counts as gone.
    LostIsGone = "R8-lost-is-gone",
    /// An executor obeys an older term.
    OlderTermObeyed = "older-term-obeyed",
    /// An executor obeys an order for another boot.
    OtherBootObeyed = "other-boot-obeyed",
    /// A repeated order is carried out again.
    RunsTwice = "runs-twice",
    /// An executor begins without a lease.
    LeaseIgnored = "lease-ignored",
    /// A start does not wait for the stop before it.
    StartBeforeStop = "start-before-stop",
    /// A commit does not wait for the disk.
    NoSync = "no-sync",
    /// A second candidate of the same term gets the vote, too.
    VotesTwice = "votes-twice",
    /// A fencing that failed counts as one that worked.
    FailedFencingCounts = "failed-fencing-counts",
    /// A fencing goes on against the next boot.
    NextBootFenced = "next-boot-fenced",
    /// A lost quorum stops what the log says, not what was begun.
    LocalStopForgets = "local-stop-forgets",
    /// A restarted daemon forgets what an earlier session of it left running.
    InventoryForgotten = "inventory-forgotten",
    /// A lost quorum stops what the log says, not what was begun here since.
    UnrecordedForgotten = "unrecorded-forgotten",
    /// The watchdog is fed although the lease has ended and something runs.
    WatchdogAlwaysFed = "watchdog-always-fed",
    /// A node without a fence device is recovered from as soon as it is lost, whatever its lease and watchdog say.
    WatchdogNotAwaited = "watchdog-not-awaited",
    /// What a repeated stop of an earlier session is for does not wait for the run that still hangs.
    AdoptedNotAwaited = "adopted-not-awaited",
    /// A log entry is acknowledged as soon as its leader has it.
    AcknowledgedEarly = "acknowledged-early",
    /// A result is forgotten once it was sent.
    ResultForgotten = "result-forgotten",
    /// A start does not wait for the fencing before it.
    FencingNotAwaited = "fencing-not-awaited",
    /// A stop that failed counts as one that worked.
    FailedStopReleases = "failed-stop-releases",
    /// A start that failed leaves nothing behind.
    FailedStartReleases = "failed-start-releases",
    /// A restarted daemon forgets what an earlier session of it monitored.
    MonitorsForgotten = "monitors-forgotten",
    /// Recurring monitors report what they find first, and nothing after that.
    MonitorSilent = "monitor-silent",
    /// What a node without quorum stops is stopped in no order.
    LocalStopUnordered = "local-stop-unordered",
    /// The number of a daemon's start is not written down.
    StartNumberReused = "start-number-reused",
    /// A rebooted node is believed to run what it ran before.
    RebootKeepsHistory = "reboot-keeps-history",
    /// The first of two outlets is not read again when the second one is off, too.
    OutletsNotReread = "outlets-not-reread",
    /// Who was lost to an earlier leader is fenced by the next one, although it answers.
    AnsweringFenced = "answering-fenced",
    /// What a leader had fenced and did not live to power on again is left off by the next one.
    LeftOff = "left-off",
    /// What a node had begun to switch off when it died it does not power on again.
    BegunForgotten = "begun-forgotten",
    /// What a device may have switched off that never answered stays off.
    UnansweredLeftOff = "unanswered-left-off",
    /// Of a pair: a slow device ends the next boot, and whoever had asked for it does not know that one (too rare in the simulator: a test has it).
    NextBootLeftOff,
    /// Of a pair, also who cannot write has the other one powered off.
    DiskNotAwaited = "disk-not-awaited",
    /// Of two that both lead alone each has the other one powered off.
    RivalFenced = "rival-fenced",
    /// Who is shut down keeps its vote, whether or not the others have a majority without it.
    VotesKept = "votes-kept",
    /// Who has lost its leader stops what it runs at once, and does not wait for the next one.
    ElectionNotAwaited = "election-not-awaited",
    /// A write that does not end is waited for without end.
    HungDiskAwaited = "hung-disk-awaited",
    /// Each start of a daemon waits anew for a lease before it stops what its node runs.
    WaitsAnew = "waits-anew",
    /// Without fencing, what a lost node does not stop is started elsewhere when its time has run out.
    StayingReleased = "staying-released",
    /// Who has had a machine fenced, and does not lead any more, tells nobody.
    FencingUntold = "fencing-untold",
    /// Who has switched off a leader at its own wish tells nobody.
    OwnFencingUntold = "own-fencing-untold",
    /// A live migration's target that has stopped the resource by itself is believed, though that may have arrived since.
    ArrivalForgotten = "arrival-forgotten",
    /// A live migration's target is looked at while its source, which was lost for a moment, is still sending.
    SenderNotAwaited = "sender-not-awaited",
    /// What arrives by a live migration is taken to have the parameters that are configured then.
    BroughtForgotten = "brought-forgotten",
    /// A plan that replaces a running transition promotes although operations of that clone are still running.
    PromotesWhileBusy = "promotes-while-busy",
    /// A void transition leaves its notifications to the next one, where what is ordered after the clone does not wait for them.
    OwedNotAwaited = "owed-not-awaited",
    /// After a reboot, the survivor of `quorate recover` assumes that the machines it gave up are still off.
    FormerMemberTrusted = "former-member-trusted",
    /// A node that is cut off leaves running what its latest settings allow, although it has promised to stop that.
    PromiseBroken = "promise-broken",
    /// A voter grants a service lease to a node that is lost, or that has not applied the end of its last one.
    LostNodeGranted = "lost-node-granted",
    /// A departure stays in the history of a node on which a look has found nothing since (too rare in the simulator: a test has it).
    DepartureKept,
    /// An answer counts from its arrival, however old it is (the engine's tests have it: in the simulator another rule covers it).
    LateAnswerCounts,
}

#[cfg(any(test, feature = "seeded-bugs"))]
thread_local! {
    static CHOSEN: std::cell::Cell<Option<Bug>> = const { std::cell::Cell::new(None) };
    static ASKED: std::cell::Cell<u64> = const { std::cell::Cell::new(0) };
}

/// Chooses the bug of this thread, `None`: none, and forgets what was asked.
#[cfg(any(test, feature = "seeded-bugs"))]
pub fn choose(bug: Option<Bug>) {
    CHOSEN.set(bug);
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
    CHOSEN.get() == Some(bug)
}

/// Whether this rule is to be dropped: never in a program without the feature.
#[cfg(not(any(test, feature = "seeded-bugs")))]
#[must_use]
#[inline(always)]
pub const fn has(_bug: Bug) -> bool {
    false
}
