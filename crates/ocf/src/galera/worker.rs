//! A thread for calls that can block for ever, such as a query to a hung server or a write to a hung disk.

use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::{Duration, Instant};

/// Further jobs are dropped, and never finish.
const QUEUE_MAX: usize = 64;

type Job<S> = Box<dyn FnOnce(&mut S) + Send>;

/// Runs jobs one after another on a value that it owns. The thread ends after its last job.
pub struct Worker<S>(SyncSender<Job<S>>);

/// A job's result.
pub struct Pending<R> {
    result: Receiver<R>,
    began: Instant,
}

impl<S: Send + 'static> Worker<S> {
    pub fn new(mut state: S) -> Self {
        let (sender, jobs) = mpsc::sync_channel::<Job<S>>(QUEUE_MAX);
        std::thread::spawn(move || jobs.into_iter().for_each(|job| job(&mut state)));
        Self(sender)
    }

    pub fn submit<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut S) -> R + Send + 'static,
    ) -> Pending<R> {
        let (sender, result) = mpsc::channel();
        let _ = (self.0).try_send(Box::new(move |state| drop(sender.send(job(state)))));
        Pending {
            result,
            began: Instant::now(),
        }
    }
}

impl<R> Pending<R> {
    /// The result, if the job finishes in this time.
    pub fn wait(&self, limit: Duration) -> Option<R> {
        self.result.recv_timeout(limit).ok()
    }

    /// Milliseconds since the job was submitted.
    pub fn age_ms(&self) -> u64 {
        millis(self.began.elapsed())
    }
}

pub fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
