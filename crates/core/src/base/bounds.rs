//! Limits that more than one layer must agree on.

use std::collections::VecDeque;

/// The greatest `detection-time`, in milliseconds; whatever is above it counts as this.
pub(crate) const DETECTION_MS_MAX: u64 = 600_000;

/// The detection time in force for a setting, both in milliseconds.
pub(crate) fn detection_ms(setting_ms: u64) -> u64 {
    setting_ms.clamp(50, DETECTION_MS_MAX)
}

/// The longest configuration, in bytes.
pub const TEXT_BYTES_MAX: usize = 2 << 20;

/// Entries before a snapshot is wanted, those included that are kept behind the last one, where nothing else is said.
pub const LOG_ENTRIES_MAX: usize = 2_000;

/// What a snapshot may take where the host has more. The state of a cluster that fits the greatest length fits this, too.
pub const DECODED_BYTES_MAX: usize = 3 << 30;

/// From this many members on, a leader plans on another thread and sends remote members fewer messages.
pub const MANY_MEMBERS: usize = 100;

/// Appends an item to a history of at most `most`, and drops the oldest if it is full.
pub(crate) fn push_bounded<T>(history: &mut VecDeque<T>, most: usize, item: T) {
    if history.len() >= most {
        history.pop_front();
    }
    history.push_back(item);
}
