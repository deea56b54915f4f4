//! The service manager gives a start half a minute (`TimeoutStartSec`). Reading the store takes longer on a slow disk after a power
//! cut, and would begin from its start each time: the manager is asked for more as long as it goes on.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

/// Between two words to the service manager.
const EVERY: Duration = Duration::from_secs(10);
/// What each asks for.
const MORE: Duration = Duration::from_secs(30);

/// Does this, however long it takes.
pub fn however_long<T>(work: impl FnOnce() -> T) -> T {
    let more = u32::try_from(MORE.as_micros()).unwrap_or(u32::MAX);
    let ask = || {
        tracing::info!("Still reading and verifying the Raft log: the disk is slow.");
        let _ = sd_notify::notify(&[sd_notify::NotifyState::ExtendTimeoutUsec(more)]);
    };
    while_asking(EVERY, ask, work)
}

fn while_asking<T>(every: Duration, ask: impl Fn() + Send, work: impl FnOnce() -> T) -> T {
    let (at_work, end) = channel::<()>();
    std::thread::scope(move |scope| {
        let asking = move || {
            while end.recv_timeout(every) == Err(RecvTimeoutError::Timeout) {
                ask();
            }
        };
        // Without the thread there is the usual time.
        let _ = std::thread::Builder::new()
            .name("patience".to_owned())
            .spawn_scoped(scope, asking);
        let done = work();
        drop(at_work);
        done
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn more_time_is_asked_for_until_the_work_is_done() {
        let (asked, word) = channel();
        let ask = move || asked.send(()).unwrap();
        let done = while_asking(Duration::from_millis(1), ask, || {
            word.iter().take(3).count()
        });
        assert_eq!(done, 3);
    }
}
