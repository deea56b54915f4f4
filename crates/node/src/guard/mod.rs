//! Has the kernel enforce the core's [`Guard`], on a thread of its own.

mod netlink;
mod tables;

use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use quorate_core::api::event::Event;
use quorate_core::api::guard::Guard;

use crate::priority;
pub use tables::Tables;

/// An unchanged guard is written again after this time, because someone may have flushed the rules.
const REPEAT: Duration = Duration::from_secs(1);
/// How long the daemon's exit waits for the last guard.
const LAST_WRITE: Duration = Duration::from_secs(2);

/// The thread. Dropping it lets it finish.
pub(crate) struct Enforcer {
    guards: Option<Sender<Guard>>,
    finished: Receiver<()>,
}

impl Enforcer {
    pub(crate) fn start(events: Sender<Event>) -> io::Result<Self> {
        let ((guards, inbox), (running, finished)) = (channel(), channel());
        std::thread::Builder::new()
            .name("guard".to_owned())
            .spawn(move || {
                priority::raise();
                enforce(&inbox, &events);
                drop(running);
            })?;
        Ok(Self {
            guards: Some(guards),
            finished,
        })
    }

    pub(crate) fn set(&self, guard: Guard) {
        if let Some(guards) = &self.guards {
            let _ = guards.send(guard);
        }
    }
}

impl Drop for Enforcer {
    fn drop(&mut self) {
        self.guards = None;
        let _ = self.finished.recv_timeout(LAST_WRITE);
    }
}

fn enforce(guards: &Receiver<Guard>, events: &Sender<Event>) {
    let Ok(mut guard) = guards.recv() else { return };
    let (mut tables, mut reported) = (Tables::default(), None);
    loop {
        guard = guards.try_iter().last().unwrap_or(guard);
        let (terms, error) = (
            guard.terms,
            tables.write(&guard).err().map(|it| it.to_string()),
        );
        let answer = Some((terms, error.clone()));
        if std::mem::replace(&mut reported, answer) != reported {
            if let Some(error) = &error {
                tracing::error!(
                    "Cannot guard the leased addresses: {error}. The loss of this node will wait for fencing."
                );
            }
            let _ = events.send(Event::Guarded { terms, error });
        }
        match guards.recv_timeout(REPEAT) {
            Ok(next) => guard = next,
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
