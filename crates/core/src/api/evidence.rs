//! How a fencing ended, and what confirms it.

use minicbor::{Decode, Encode};

/// What a fencing rests on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Evidence {
    /// The power state was read back as off.
    #[n(0)]
    PowerOff,
    /// The device said so; it cannot read the power state back.
    #[n(1)]
    Device,
    /// An operator vouches.
    #[n(2)]
    Operator,
    /// It ran out of lease and watchdog time.
    #[n(3)]
    Watchdog,
}

impl Evidence {
    /// The machine is off. One that was only cut off from its storage, or that ran out of its lease, may still speak.
    #[must_use]
    pub fn is_off(self) -> bool {
        matches!(self, Self::PowerOff | Self::Operator)
    }
}

/// How a fencing ended.
#[derive(Debug, Clone, PartialEq, Encode, Decode)]
pub enum FenceOutcome {
    /// Confirmed.
    #[n(0)]
    Confirmed(#[n(0)] Evidence),
    /// It failed, with the last device's words.
    #[n(1)]
    Failed(#[n(0)] String),
    /// A boot spoke after its certificate: it had not been dead.
    #[n(2)]
    Refuted,
}

impl FenceOutcome {
    /// A device, a watchdog or an operator has confirmed it.
    #[must_use]
    pub fn is_confirmed(&self) -> bool {
        matches!(self, Self::Confirmed(_))
    }

    /// No device has done it.
    #[must_use]
    pub fn is_failed(&self) -> bool {
        matches!(self, Self::Failed(_))
    }
}
