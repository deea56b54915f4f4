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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_connection_that_has_stayed_silent_gives_way() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        let mut connections = Connections::default();
        for _ in 0..CONNECTIONS_MAX {
            assert!(connections.make_room());
            let task = runtime.spawn(std::future::pending::<()>());
            connections.add(task.abort_handle(), Arc::new(true.into()));
        }
        for (_, since, _) in &mut connections.0 {
            *since -= SILENCE_MAX;
        }
        assert!(!connections.make_room());
        connections.0[7].2.store(false, Ordering::Relaxed);
        assert!(connections.make_room());
        assert_eq!(connections.0.len(), CONNECTIONS_MAX - 1);
    }
}
