//! How much of what peers sent waits for the core.

use std::sync::atomic::{AtomicUsize, Ordering};

use quorate_core::api::event::Event;

/// Bytes that may wait; frames beyond are dropped, which the core takes for loss.
const BYTES_MAX: usize = 64 << 20;
/// What a frame takes besides its own bytes, the sender's name among it: a peer may send empty ones without end.
const FRAME_BYTES: usize = size_of::<Event>() + 64;

/// Counts frames between the links and the core.
#[derive(Debug, Default)]
pub(crate) struct WaitingFrames(AtomicUsize);

impl WaitingFrames {
    /// Counts a frame of this length in, if there is room for it.
    pub(crate) fn has_room(&self, length: usize) -> bool {
        let before = self.0.fetch_add(length + FRAME_BYTES, Ordering::Relaxed);
        let has_room = before <= BYTES_MAX;
        if !has_room {
            self.fetched(length);
        }
        has_room
    }

    /// The core has taken it, or it was dropped.
    pub(crate) fn fetched(&self, length: usize) {
        self.0.fetch_sub(length + FRAME_BYTES, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_frames_take_room_too() {
        let waiting = WaitingFrames::default();
        let count = (0..10_000_000).take_while(|_| waiting.has_room(0)).count();
        assert!(count * size_of::<Event>() <= BYTES_MAX, "{count} frames");
        waiting.fetched(0);
        assert!(waiting.has_room(9));
        assert!(!waiting.has_room(0));
    }
}
