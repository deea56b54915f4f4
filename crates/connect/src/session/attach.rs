//! A session's logins: its client's, its first on a server, and those that carry it to another.

use std::sync::Arc;
use std::time::Duration;

use mysql_common::constants::CapabilityFlags;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::steer::{self, Step};
use super::{Attachment, Ending, FAREWELL_MAX, Session, lost_with};
use crate::Shared;
use crate::ids::Ids;
use crate::protocol::Refusal;
use crate::protocol::command::{Kind, code};
use crate::protocol::login::{self, Attempt, Nonce};
use crate::protocol::response::{End, Expected};
use crate::protocol::state::{InsertId, LAST_CHECK, LEFT_BEHIND, Settings, State, TRACK};
use crate::protocol::statement::Traits;
use crate::scout::{Route, Term};
use crate::server::{Failure, Greeted, LOGIN_MAX, Server, within};
use crate::wire::Wire;

const AGAIN: Duration = Duration::from_millis(25);
const LAST_CHECK_MAX: Duration = Duration::from_secs(1);
/// As MariaDB's `connect_timeout`.
const CLIENT_LOGIN_MAX: Duration = Duration::from_secs(10);

/// The compiler cannot prove that an async closure's future is `Send`.
type Pending<'a, T> = std::pin::Pin<Box<dyn Future<Output = Result<T, Failure>> + Send + 'a>>;

/// Why a session needs a server.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Need {
    /// Its client logs in.
    Login,
    /// It has left a writer, or lost it.
    Move,
}

/// Repeats `attempt` on the present writer until it succeeds, a server refuses it, or the client has waited long enough.
async fn on_writer<T, C>(
    shared: &Shared,
    route: &mut watch::Receiver<Route>,
    need: Need,
    mut context: C,
    attempt: impl Fn(&mut C, Term) -> Pending<'_, T>,
) -> Result<T, Refusal> {
    let wait = shared.settings().wait;
    let mut last = "no server has answered".to_owned();
    let repeat = async {
        loop {
            let known = route.borrow_and_update().clone();
            let last_call = match &known {
                Route::Leaving { since, .. } if need == Need::Login => {
                    steer::joins_until(*since, shared.is_any_busy(), Instant::now())
                }
                _ => None,
            };
            let term = match known {
                Route::Serving(term) => term,
                Route::Leaving { term, .. } if last_call.is_some() => term,
                Route::Searching {
                    failure: Some(Failure::Refused(refusal)),
                    ..
                } => return Err(refusal),
                Route::Leaving { .. } | Route::Searching { .. } => {
                    let _ = route.changed().await;
                    continue;
                }
            };
            let number = term.number;
            let has_ended = async {
                match last_call {
                    Some(until) => drop(timeout_at(until, route.changed()).await),
                    None => drop(
                        route
                            .wait_for(|route| match route {
                                Route::Serving(next) => next.number != number,
                                Route::Leaving { .. } => true,
                                Route::Searching { .. } => false,
                            })
                            .await,
                    ),
                }
            };
            let result = tokio::select! {
                result = attempt(&mut context, term) => result,
                () = has_ended => continue,
            };
            match result {
                Ok(value) => return Ok(value),
                Err(Failure::Refused(refusal)) => return Err(refusal),
                Err(failure) => last = failure.to_string(),
            }
            sleep(AGAIN).await;
        }
    };
    timeout(wait, repeat).await.unwrap_or_else(|_| {
        if let Route::Searching {
            failure: Some(failure),
            ..
        } = &*shared.route.borrow()
        {
            last = failure.to_string();
        }
        Err(Refusal::ended(format!(
            "no writer within {wait:?} ({last}); this statement was not run"
        )))
    })
}

/// Printable, as clients expect it.
fn new_nonce() -> Nonce {
    let random: Nonce = ring::rand::generate(&ring::rand::SystemRandom::new())
        .expect("the kernel has random numbers")
        .expose();
    random.map(|byte| b'0' + byte % 64)
}

/// Checks a client's password against the connector's file.
async fn authenticate(
    shared: &Shared,
    client: &mut Wire,
    nonce: &Nonce,
    attempt: &mut Attempt,
) -> Result<Result<(), Refusal>, Ending> {
    let proof = match attempt.proof.take() {
        Some(proof) => proof,
        None => {
            client.send(&login::request_for_proof(nonce)).await?;
            timeout(CLIENT_LOGIN_MAX, client.read())
                .await
                .map_err(|_| Ending::Closed)??
        }
    };
    let user = &attempt.login.user;
    if shared
        .settings()
        .password(user)
        .is_some_and(|password| login::is_proven(&proof, nonce, password))
    {
        return Ok(Ok(()));
    }
    let (user, has_password) = (
        String::from_utf8_lossy(&user[..user.len().min(128)]),
        if proof.is_empty() { "NO" } else { "YES" },
    );
    Ok(Err(Refusal::new(
        1045,
        *b"28000",
        &format!(
            "Access denied for user '{user}' by quorate connect (using password: {has_password})"
        ),
    )))
}

/// Reads a client's login, after the handshake if it asks for TLS.
async fn read_login(shared: &Shared, mut client: Wire) -> std::io::Result<(Wire, Vec<u8>)> {
    let mut payload = client.read().await?;
    if login::asks_for_tls(&payload) {
        client = crate::local_tls::accept(&shared.local_tls, client).await?;
        payload = client.read().await?;
    }
    Ok((client, payload))
}

/// Greets a client in the name of the writer, and logs it in there.
pub(super) async fn admit(shared: Arc<Shared>, number: u64, mut client: Wire) -> Option<Session> {
    let mut route = shared.route.subscribe();
    let greeted = on_writer(&shared, &mut route, Need::Login, (), |(), term| {
        Box::pin(async { Ok((Greeted::by(&term.place.way).await?, term)) })
    });
    let (greeted, term) = match greeted.await {
        Ok(first) => first,
        Err(refusal) => {
            let _ = timeout(FAREWELL_MAX, client.send(&refusal.as_greeting())).await;
            return None;
        }
    };
    let (nonce, known_to_client) = (new_nonce(), greeted.greeting.id());
    client
        .send(&greeted.greeting.for_client(&nonce))
        .await
        .ok()?;
    let (mut client, payload) = timeout(CLIENT_LOGIN_MAX, read_login(&shared, client))
        .await
        .ok()?
        .ok()?;
    let checked = match Attempt::parse(&payload) {
        Ok(mut attempt) => authenticate(&shared, &mut client, &nonce, &mut attempt)
            .await
            .ok()?
            .map(|()| attempt),
        Err(_) => Err(Refusal::new(1043, *b"08S01", "Bad handshake")),
    };
    let attempt = match checked {
        Ok(attempt) => attempt,
        Err(refusal) => {
            let _ = timeout(FAREWELL_MAX, client.send(&refusal.0)).await;
            return None;
        }
    };
    shared.ids.insert(
        number,
        Ids {
            known_to_client,
            on_server: None,
        },
    );
    let state = State::new(attempt.database, attempt.login.collation);
    let mut session = Session {
        shared,
        number,
        client,
        nonce,
        login: attempt.login,
        state,
        route,
        attached: None,
    };
    session
        .confirm_login(Some((greeted, term)))
        .await
        .ok()?
        .then_some(session)
}

impl Session {
    /// Attaches a new session, and gives the client the server's answer. Returns whether that has accepted the login.
    async fn confirm_login(&mut self, greeted: Option<(Greeted, Term)>) -> Result<bool, Ending> {
        let result = self.attach(Need::Login, greeted).await;
        let tracks = self
            .login
            .capabilities
            .contains(CapabilityFlags::CLIENT_SESSION_TRACK);
        let payload = match &result {
            Ok(ok) => {
                let end = End::parse(ok).ok_or(Ending::Closed)?;
                self.state.status = end.status;
                end.keeping(|_| tracks)
            }
            Err(refusal) => refusal.0.clone(),
        };
        self.client.send(&payload).await?;
        Ok(result.is_ok())
    }

    /// The session begins again on a new connection. After a failure it has its former account, as it would on the server.
    pub(super) async fn change_user(&mut self) -> Result<(), Ending> {
        let mut attempt = Attempt::parse_change(&self.client.read().await?, &self.login)
            .map_err(|_| Ending::Closed)?;
        // The nonce stays, because MariaDB's C library goes on with that of the login, whichever it is sent.
        let checked =
            authenticate(&self.shared, &mut self.client, &self.nonce, &mut attempt).await?;
        self.detach().await;
        let (former, database) = (self.login.clone(), self.state.settings.database.clone());
        let is_changed = match checked {
            Ok(()) => {
                self.state.reset(attempt.database, attempt.login.collation);
                self.login = attempt.login;
                self.confirm_login(None).await?
            }
            // A connection is not a way to try passwords quickly.
            Err(refusal) => {
                sleep(Duration::from_secs(1)).await;
                self.client.send(&refusal.0).await.map(|()| false)?
            }
        };
        if !is_changed {
            self.state.reset(database, former.collation);
            self.login = former;
        }
        Ok(())
    }

    /// Returns when the session has a server for its next command.
    pub(super) async fn find_server(&mut self, kind: Kind, traits: Traits) -> Result<(), Ending> {
        loop {
            match self.step(Some(traits), Instant::now()) {
                Step::Stay | Step::StayUntil(_) if self.attached.is_some() => return Ok(()),
                Step::Stay | Step::StayUntil(_) => break,
                step => self.take(step).await,
            }
            // A connection can have been closed while the command was held.
            if let Some(attached) = &mut self.attached
                && timeout(Duration::ZERO, attached.server.wire.fill())
                    .await
                    .is_ok()
            {
                self.explain_closing().await?;
            }
        }
        if kind == Kind::Reset {
            self.state
                .reset(self.state.settings.database.clone(), self.login.collation);
        }
        if let Some(tie) = self.state.tie() {
            return Err(lost_with(tie));
        }
        self.attach(Need::Move, None).await.map(drop).map_err(|refusal| {
            Ending::With(if refusal.is_passing() { refusal } else { Refusal::ended(format!("the new writer refused the connection or its settings: {refusal}; this statement was not run")) })
        })
    }

    pub(super) async fn take(&mut self, step: Step) {
        match step {
            Step::Stay | Step::StayUntil(_) => {}
            Step::Hold(until) => drop(timeout_at(until, self.route.changed()).await),
            Step::Adopt => {
                if let (Route::Serving(term) | Route::Leaving { term, .. }, Some(attached)) =
                    (&*self.route.borrow(), &mut self.attached)
                    && term.place == attached.term.place
                {
                    (attached._counted, attached.term) = (term.sessions.upgrade(), term.clone());
                }
            }
            Step::Abandon => self.detach().await,
            Step::Leave => {
                if let Some(attached) = &mut self.attached {
                    // Without an answer, the session is treated as after a crash.
                    let _ = within(
                        LAST_CHECK_MAX,
                        last_check(&mut attached.server, &mut self.state),
                    )
                    .await;
                }
                self.detach().await;
            }
        }
    }

    /// Logs in on the writer, and gives the connection the session's state. Returns the login's OK packet.
    async fn attach(
        &mut self,
        need: Need,
        greeted: Option<(Greeted, Term)>,
    ) -> Result<Vec<u8>, Refusal> {
        let context = (&self.shared, &self.login, &mut self.state, greeted);
        let attached = on_writer(
            &self.shared,
            &mut self.route,
            need,
            context,
            |(shared, login, state, greeted), term| {
                Box::pin(async move {
                    let counted = term.sessions.upgrade();
                    let greeted = match greeted
                        .take()
                        .filter(|(_, first)| first.number == term.number)
                    {
                        Some((greeted, _)) => greeted,
                        None => Greeted::by(&term.place.way).await?,
                    };
                    // Statements are prepared under the settings that they had, the oldest first.
                    let first = state
                        .prepared
                        .values()
                        .next()
                        .map_or(&state.settings, |statement| &statement.settings);
                    let mut applied = Arc::new(Settings::with_database(first.database.clone()));
                    let (mut server, ok) = within(
                        LOGIN_MAX,
                        greeted.log_in(
                            &shared.settings(),
                            &term.place.way,
                            login,
                            applied.database.as_deref(),
                        ),
                    )
                    .await?;
                    if server.identify(TRACK).await? != term.place.server {
                        return Err(Failure::Unreachable("the writer has changed".to_owned()));
                    }
                    for statement in state.prepared.values_mut() {
                        apply(&mut server, &mut applied, &statement.settings).await?;
                        server.put(
                            code::PREPARE,
                            statement
                                .command
                                .as_deref()
                                .and_then(|command| command.get(1..))
                                .unwrap_or_default(),
                        );
                        statement.server_has_types = false;
                        statement.server_id = match server.answer(Expected::Prepared).await {
                            Err(Failure::Refused(_)) => None,
                            answer => answer?.statement_id,
                        };
                    }
                    apply(&mut server, &mut applied, &state.settings).await?;
                    if let InsertId::Known(id @ 1..) = state.insert_id {
                        server.query(&format!("DO LAST_INSERT_ID({id})")).await?;
                    }
                    Ok((
                        Attachment {
                            server,
                            term,
                            _counted: counted,
                            busy: None,
                        },
                        ok,
                    ))
                })
            },
        );
        let (attached, ok) = attached.await?;
        self.shared
            .ids
            .set_on_server(self.number, Some(attached.server.id));
        self.attached = Some(attached);
        Ok(ok)
    }
}

/// Brings a connection from the settings `applied` to later ones.
async fn apply(
    server: &mut Server,
    applied: &mut Arc<Settings>,
    wanted: &Arc<Settings>,
) -> Result<(), Failure> {
    if let Some(statement) = wanted
        .assignments()
        .filter(|statement| applied.assignments().as_ref() != Some(statement))
    {
        server.query(&statement).await?;
    }
    if wanted.database != applied.database {
        server.put(code::USE, wanted.database.as_deref().unwrap_or_default());
        server.answer(Expected::Single).await?;
    }
    *applied = Arc::clone(wanted);
    Ok(())
}

/// The state changes only when all answers are there.
async fn last_check(server: &mut Server, state: &mut State) -> Result<(), Failure> {
    let unknown = match state.is_unknown() {
        true => Some((
            server.query(LEFT_BEHIND).await?,
            server.query(&state.variables_query()).await?,
        )),
        false => None,
    };
    let last = server.query(LAST_CHECK).await?;
    if let Some((left_behind, variables)) = unknown {
        state.take_unknown(&left_behind.rows, &variables.rows);
    }
    state.take_last_check(last.first_row(), last.status());
    Ok(())
}
