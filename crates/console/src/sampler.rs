//! Keeps the readings of this host's services fresh, without letting a hung service hold up the display.

use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use quorate_client::readings;
use quorate_status::site::{Readings, Sources};

const READ_EVERY: Duration = Duration::from_secs(2);
/// How long a display waits for new readings before it shows the previous ones.
const WAIT_MAX: Duration = Duration::from_millis(200);

#[derive(Default)]
pub struct Sampler {
    latest: Readings,
    /// What was read last, and when that began.
    begun: Option<(Sources, Instant)>,
    pending: Option<Receiver<Readings>>,
}

impl Sampler {
    pub fn readings(&mut self, sources: Sources) -> &Readings {
        // Asking a broker takes a second of processor time.
        let period = READ_EVERY
            * if sources.has_broker && sources.alarms.is_none() {
                8
            } else {
                1
            };
        let is_due = |(known, at): &(Sources, Instant)| *known != sources || at.elapsed() >= period;
        self.collect(Duration::ZERO);
        if self.pending.is_none() && self.begun.as_ref().is_none_or(is_due) {
            let (sender, receiver) = channel();
            (self.begun, self.pending) = (Some((sources.clone(), Instant::now())), Some(receiver));
            std::thread::spawn(move || sender.send(readings::of(&sources)));
            self.collect(WAIT_MAX);
        }
        &self.latest
    }

    fn collect(&mut self, limit: Duration) {
        match self.pending.as_ref().map(|it| it.recv_timeout(limit)) {
            None | Some(Err(RecvTimeoutError::Timeout)) => {}
            Some(answer) => (self.latest, self.pending) = (answer.unwrap_or_default(), None),
        }
    }
}
