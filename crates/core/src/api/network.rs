//! What a host measures on the service network. Since protocol version 4.

use minicbor::{Decode, Encode};

/// One host's measurements.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct NetworkReport {
    /// The largest packet that its interface takes. The others send none that is larger.
    #[n(0)]
    pub mtu: u32,
    /// One for each other host.
    #[n(1)]
    pub paths: Vec<Path>,
}

/// The way to another host and back.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Path {
    /// That host.
    #[n(0)]
    pub peer: String,
    /// What follows from the last seconds.
    #[n(1)]
    pub state: PathState,
    /// The peer's own full-sized requests do not arrive here. This tells the direction of a fault.
    #[n(2)]
    pub is_peer_unheard: bool,
    /// The share of requests without an answer.
    #[n(3)]
    pub loss_percent: u8,
    /// The shortest round trip.
    #[n(4)]
    pub round_trip_us: u32,
}

/// How well a path works.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum PathState {
    /// It has never answered, as where ICMP is blocked, or it is neither clearly good nor bad.
    #[default]
    #[n(0)]
    Unknown,
    /// It loses next to nothing.
    #[n(1)]
    Good,
    /// Nothing is answered.
    #[n(2)]
    Silent,
    /// Only small packets are answered.
    #[n(3)]
    DropsLarge,
    /// It keeps losing many packets.
    #[n(4)]
    Lossy,
    /// Each answer takes far longer than it used to.
    #[n(5)]
    Slow,
}

impl PathState {
    /// Whether services suffer on it.
    #[must_use]
    pub fn is_bad(self) -> bool {
        !matches!(self, Self::Unknown | Self::Good)
    }
}

/// Why a host leaves the virtual address and the database's writer to others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Withdrawal {
    /// Its service network is bad. It also leaves Galera, and its services get no clients.
    #[n(0)]
    BadNetwork,
    /// Clients were not served for an unknown reason, so another host is tried.
    #[n(1)]
    Trial,
}
