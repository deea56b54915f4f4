//! One client with its server connection. No command is ever sent twice.

mod attach;
mod relay;
mod steer;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

use crate::Shared;
use crate::protocol::Refusal;
use crate::protocol::command::{self, Kind, Use};
use crate::protocol::login::{Login, Nonce};
use crate::protocol::state::{State, Tie};
use crate::protocol::statement::Traits;
use crate::scout::{Route, Term};
use crate::server::Server;
use crate::wire::{Header, Wire};
use steer::Step;

/// How long a client gets to take its last error.
const FAREWELL_MAX: Duration = Duration::from_secs(1);

/// Why a session ends.
#[derive(Debug)]
enum Ending {
    /// The client has left, or its server has closed it.
    Closed,
    /// The client gets this error.
    With(Refusal),
}

impl From<io::Error> for Ending {
    fn from(_: io::Error) -> Self {
        Self::Closed
    }
}

fn lost_with(tie: Tie) -> Ending {
    Ending::With(Refusal::ended(format!(
        "the connection could not move to the new writer, because it had {tie}; this statement was not run"
    )))
}

/// A session's connection to the writer.
struct Attachment {
    server: Server,
    term: Term,
    /// The scout waits for it before it lets the writer go.
    _counted: Option<Arc<()>>,
    /// A reference to [`Shared::busy`] while the session is in the middle of something.
    busy: Option<Arc<()>>,
}

struct Session {
    shared: Arc<Shared>,
    /// Its key in the directory of ids.
    number: u64,
    client: Wire,
    nonce: Nonce,
    login: Login,
    state: State,
    route: watch::Receiver<Route>,
    attached: Option<Attachment>,
}

impl Drop for Session {
    fn drop(&mut self) {
        self.shared.ids.remove(self.number);
    }
}

/// Serves a client until it leaves.
pub async fn serve(shared: Arc<Shared>, number: u64, client: Wire) {
    // What only happens now and then is boxed, so that an idle session stays small.
    let Some(mut session) = Box::pin(attach::admit(shared, number, client)).await else {
        return;
    };
    let Err(ending) = session.run().await;
    if let Ending::With(refusal) = ending
        && !session.client.is_within_packet
    {
        eprintln!(
            "Ended a connection of {}: {refusal}",
            String::from_utf8_lossy(&session.login.user)
        );
        let _ = timeout(FAREWELL_MAX, session.client.send(&refusal.0)).await;
    }
}

impl Session {
    async fn run(&mut self) -> Result<std::convert::Infallible, Ending> {
        loop {
            let header = self.next_command().await?;
            self.client.sequence = header.sequence.wrapping_add(1);
            match command::classify(self.client.head(header)) {
                (Kind::Quit, _) => {
                    self.detach().await;
                    return Err(Ending::Closed);
                }
                (Kind::ChangeUser, _) => Box::pin(self.change_user()).await?,
                (Kind::Replication, _) => {
                    return Err(Ending::With(Refusal::new(
                        1235,
                        *b"42000",
                        "quorate connect: a replica must connect to the site itself",
                    )));
                }
                // The client expects no answer, so it must not wait for a writer.
                (Kind::Statement(Use::Close, id), _)
                    if self.attached.is_none() && header.is_whole() =>
                {
                    self.client.skip_head(header);
                    self.state.close_prepared(self.state.resolve(id));
                }
                (kind, expected) => {
                    let scanner = self.scan(kind, header);
                    let traits = self.traits(kind, &scanner);
                    if self.attached.is_none()
                        || self.step(Some(traits), Instant::now()) != Step::Stay
                    {
                        Box::pin(self.find_server(kind, traits)).await?;
                    }
                    Box::pin(self.relay(header, (kind, expected), scanner)).await?;
                }
            }
        }
    }

    /// What to do with the server connection, before a command with these traits or while the client is idle.
    fn step(&mut self, command: Option<Traits>, idle_since: Instant) -> Step {
        let route = self.route.borrow_and_update();
        self.attached.as_mut().map_or(Step::Stay, |attached| {
            attached.busy = self.state.is_busy().then(|| Arc::clone(&self.shared.busy));
            steer::step(
                &route,
                &attached.term,
                &self.state,
                command,
                self.shared.is_any_busy(),
                idle_since,
                Instant::now(),
            )
        })
    }

    /// Waits for a command. Meanwhile the session leaves a writer that hands over or is lost.
    async fn next_command(&mut self) -> Result<Header, Ending> {
        let idle_since = Instant::now();
        self.client.shrink();
        loop {
            let until = match self.step(None, idle_since) {
                Step::Stay => None,
                Step::StayUntil(until) => Some(until),
                step => {
                    Box::pin(self.take(step)).await;
                    continue;
                }
            };
            let from_server = async {
                match &mut self.attached {
                    Some(attached) if attached.server.wire.buffered().is_empty() => {
                        attached.server.wire.shrink();
                        drop(attached.server.wire.fill().await);
                    }
                    Some(_) => {}
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                // A command must not be sent into a connection that is known to be closed.
                biased;
                () = from_server => Box::pin(self.explain_closing()).await?,
                header = self.client.next() => return Ok(header?),
                _ = self.route.changed() => {}
                () = async { sleep_until(until.unwrap_or(idle_since)).await }, if until.is_some() => {}
            }
        }
    }

    /// The server has closed an idle connection. If it still serves the scout, that was meant for this client, as `KILL` and `wait_timeout` are.
    async fn explain_closing(&mut self) -> Result<(), Ending> {
        let Some(mut attached) = self.attached.take() else {
            return Ok(());
        };
        attached._counted = None;
        self.forget_server();
        let mut beats = self.shared.beats.subscribe();
        let before = *beats.borrow();
        let has_ended = |route: &Route| match route {
            Route::Serving(term) => term.number != attached.term.number,
            Route::Leaving { .. } => true,
            Route::Searching { .. } => false,
        };
        tokio::select! {
            biased;
            _ = self.route.wait_for(has_ended) => return Ok(()),
            // Two heartbeats were already on their way.
            _ = beats.wait_for(|count| *count > before + 2) => {}
            () = tokio::time::sleep(steer::HOLD_MAX) => return Ok(()),
        }
        if let Some(header) = attached.server.wire.peek() {
            self.client.sequence = header.sequence;
            let _ = timeout(
                FAREWELL_MAX,
                self.client.send(attached.server.wire.head(header)),
            )
            .await;
        }
        Err(Ending::Closed)
    }

    fn forget_server(&mut self) {
        self.state.detach();
        self.shared.ids.set_on_server(self.number, None);
    }

    async fn detach(&mut self) {
        if let Some(attached) = self.attached.take() {
            self.forget_server();
            attached.server.quit().await;
        }
    }
}
