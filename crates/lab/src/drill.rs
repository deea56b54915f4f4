//! The ten faults of `quorate drill`, and what must come of each.

/// What goes wrong.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The active server loses its power.
    PowerLoss,
    /// The database process is killed.
    ProcessDeath,
    /// An operator empties the active server.
    Standby,
    /// The active server is rebooted in order.
    Reboot,
    /// The active server loses one heartbeat link.
    OneLinkLost,
    /// The active server loses both heartbeat links.
    AllLinksLost,
    /// The passive server loses its power.
    StandbyLoss,
    /// Both servers are reset at once.
    BothReset,
    /// The leader's daemon is killed.
    LeaderKilled,
    /// The active server stands still.
    FrozenHost,
}

/// Where the database must be afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expectation {
    /// On the other server.
    Moves,
    /// On the same server, without having been restarted.
    Stays,
    /// On any one server.
    Returns,
}

impl Fault {
    /// All of them, in the demo's order.
    pub const ALL: [Self; 10] = [
        Self::PowerLoss,
        Self::ProcessDeath,
        Self::Standby,
        Self::Reboot,
        Self::OneLinkLost,
        Self::AllLinksLost,
        Self::StandbyLoss,
        Self::BothReset,
        Self::LeaderKilled,
        Self::FrozenHost,
    ];

    /// Its name on the command line and in JSON.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::PowerLoss => "power-loss",
            Self::ProcessDeath => "process-death",
            Self::Standby => "standby",
            Self::Reboot => "reboot",
            Self::OneLinkLost => "one-link-lost",
            Self::AllLinksLost => "all-links-lost",
            Self::StandbyLoss => "standby-loss",
            Self::BothReset => "both-reset",
            Self::LeaderKilled => "leader-killed",
            Self::FrozenHost => "frozen-host",
        }
    }

    /// The fault of that name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|fault| fault.name() == name)
    }

    /// What must come of it.
    #[must_use]
    pub fn expectation(self) -> Expectation {
        match self {
            Self::PowerLoss | Self::Standby | Self::Reboot | Self::FrozenHost => Expectation::Moves,
            Self::OneLinkLost | Self::StandbyLoss | Self::LeaderKilled => Expectation::Stays,
            // Which of two equal servers goes on is the cluster's choice.
            Self::ProcessDeath | Self::AllLinksLost | Self::BothReset => Expectation::Returns,
        }
    }

    /// One host must be fenced.
    #[must_use]
    pub fn is_fenced(self) -> bool {
        matches!(
            self,
            Self::PowerLoss | Self::FrozenHost | Self::AllLinksLost | Self::StandbyLoss
        )
    }
}
