//! Reasons that operators read, as data: each has fields, a stable code, and its wording in one table.
//!
//! Programs compare codes and never text. A released code keeps its meaning; wording may change.

#[macro_use]
mod table;

mod exit;
mod halt;
mod history;
mod log_line;
mod refusal;
#[cfg(test)]
mod tests;
mod trigger;
mod wait;

pub use exit::ExitReason;
pub use halt::{Halt, HaltCode};
pub use history::{
    ChangeEvent, DeviceRefusal, FenceCause, IncidentEvent, LossDetail, NodeEvent, TransitionEnd,
};
pub use log_line::LogLine;
pub use refusal::{Refusal, RefusalCode};
pub use trigger::Trigger;
pub use wait::{Wait, WaitCode};

/// `CRM_alert_code` of the alert about a node that responds after its power-off was confirmed.
pub const ALERT_FENCING_REFUTED: &str = "fencing-refuted";
