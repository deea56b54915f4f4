//! The limit on open connections. A connection never waits for a place.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use tokio::task::AbortHandle;

const CONNECTIONS_MAX: usize = 256;
/// A connection that has sent no request for this long loses its place to a new one.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// Set when a connection's first request arrives.
pub type HasSpoken = Arc<AtomicBool>;

/// The open connections, oldest first.
#[derive(Default)]
pub struct Connections(VecDeque<(AbortHandle, Instant, HasSpoken)>);

impl Connections {
    /// Whether another one may be served. Closes a silent one if that makes room.
    pub fn make_room(&mut self) -> bool {
        self.0.retain(|(task, ..)| !task.is_finished());
        if self.0.len() < CONNECTIONS_MAX {
            return true;
        }
        let mut open = self.0.iter();
        let silent = open.position(|(_, since, has_spoken)| {
            since.elapsed() >= SILENCE_MAX && !has_spoken.load(Ordering::Relaxed)
        });
        let silent = silent.and_then(|index| self.0.remove(index));
        silent.map(|(task, ..)| task.abort()).is_some()
    }

    pub fn add(&mut self, task: AbortHandle, has_spoken: HasSpoken) {
        self.0.push_back((task, Instant::now(), has_spoken));
    }
}
