//! Progress of a long computation on standard error, as plain lines that suit a terminal and a log alike.

use std::io::Write;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};

/// A computation that ends sooner prints nothing.
const FIRST_AFTER: Duration = Duration::from_secs(2);
const THEN_EVERY: Duration = Duration::from_secs(5);

/// Prints the current stage at intervals, until it is dropped.
pub struct Ticker(Sender<String>);

impl Ticker {
    /// Begins with this stage.
    pub fn start(stage: &str) -> Self {
        let (stages, received) = mpsc::channel();
        let (begun, mut stage) = (Instant::now(), stage.to_owned());
        // Without a thread the computation runs silently.
        let _ = std::thread::Builder::new().spawn(move || {
            let mut due = begun + FIRST_AFTER;
            loop {
                match received.recv_timeout(due.saturating_duration_since(Instant::now())) {
                    Ok(next) => stage = next,
                    Err(RecvTimeoutError::Disconnected) => return,
                    Err(RecvTimeoutError::Timeout) => {
                        let _ = writeln!(
                            std::io::stderr(),
                            "[{:>3} s] {stage}",
                            begun.elapsed().as_secs()
                        );
                        due = Instant::now() + THEN_EVERY;
                    }
                }
            }
        });
        Self(stages)
    }

    /// Changes what is printed from now on.
    pub fn stage(&self, stage: impl Into<String>) {
        let _ = self.0.send(stage.into());
    }
}
