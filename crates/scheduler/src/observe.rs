//! Reads the status section into the current state of each unit and node.

mod observed;
mod pairs;

pub use observed::{
    Ban, BanCause, Lapse, NodeState, Observed, Pending, Presence, Record, Recovery, Recurring,
    Ticket, Unclean, UnitState,
};
