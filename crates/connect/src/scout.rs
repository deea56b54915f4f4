//! Finds the writer, and keeps one connection to it that tells whether it is alive and whether it is about to move.
//!
//! That connection always runs [`HEARTBEAT`]. Before planned work, the writer's host interrupts the statement, and then waits until the
//! connection is closed. So the connector needs no credential of the cluster.

use std::convert::Infallible;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::Shared;
use crate::protocol::Refusal;
use crate::protocol::command::code;
use crate::protocol::login::Login;
use crate::protocol::response::Expected;
use crate::server::{Failure, Greeted, LOGIN_MAX, Server, within};
use crate::settings::{Settings, Way};

/// The drain knows a connector by the comment.
const HEARTBEAT: &str = "SELECT /* quorate connect */ SLEEP(0.1), @@global.read_only + 0 LIMIT 1";
const SET_UP: &str =
    "SET SESSION slow_query_log = OFF, max_statement_time = 0, character_set_results = NULL";
const INTERRUPTED: u16 = 1317;
/// After this time without a heartbeat, new commands wait, so that they are not sent to a dead host.
const SILENCE: Duration = Duration::from_millis(250);
/// A busy server's late heartbeat gets this much longer if a search finds only the same server.
const LATE_MAX: Duration = Duration::from_millis(500);
/// The entrances do not all leave a writer at the same moment.
const AVOID: Duration = Duration::from_secs(2);
const OWN_ENTRANCE_MAX: Duration = Duration::from_secs(1);
const SEARCH_AGAIN: Duration = Duration::from_millis(40);
const REFUSED_AGAIN: Duration = Duration::from_secs(1);
/// A failure is logged only if it lasts.
const QUIET: Duration = Duration::from_secs(3);
const COUNT_EVERY: Duration = Duration::from_millis(3);

/// A server, and how it is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Place {
    /// The server's name.
    pub server: String,
    /// What leads to it.
    pub way: Way,
}

/// The writer, for as long as one connection of the scout has lasted.
#[derive(Debug, Clone)]
pub struct Term {
    pub number: u64,
    pub place: Arc<Place>,
    /// Each session on this writer holds a reference.
    pub sessions: Weak<()>,
}

/// What the scout knows.
#[derive(Debug, Clone)]
pub enum Route {
    Serving(Term),
    /// The writer waits for the sessions to leave.
    Leaving {
        term: Term,
        since: Instant,
    },
    Searching {
        since: Instant,
        failure: Option<Failure>,
    },
}

impl Route {
    pub fn searching() -> Self {
        Self::Searching {
            since: Instant::now(),
            failure: None,
        }
    }
}

pub struct Found {
    pub server: Server,
    pub place: Place,
}

pub async fn visit_as(settings: &Settings, way: &Way, user: &str) -> Result<Found, Failure> {
    let greeted = Greeted::by(way).await?;
    within(LOGIN_MAX, async {
        let (mut server, _) = greeted
            .log_in(settings, way, &Login::of_connector(user), None)
            .await?;
        let place = Place {
            server: server.identify(SET_UP).await?,
            way: way.clone(),
        };
        Ok(Found { server, place })
    })
    .await
}

/// Logs in with the first account that works.
async fn visit(settings: &Settings, way: &Way) -> Result<Found, Failure> {
    let mut refusal = Refusal::ended("it has no login");
    for user in settings.logins.keys() {
        match visit_as(settings, way, user).await {
            Err(Failure::Refused(last)) => refusal = last,
            result => return result,
        }
    }
    Err(Failure::Refused(refusal))
}

/// Tries one way until it leads to a writer. `left` is a server that has just asked its sessions to leave.
async fn try_way(shared: Arc<Shared>, index: usize, left: Option<String>) -> Found {
    let (began, mut logged) = (Instant::now(), String::new());
    loop {
        let settings = shared.settings();
        let way = &settings.ways[index % settings.ways.len()];
        let failure = match visit(&settings, way).await {
            Ok(found) if left.as_ref() == Some(&found.place.server) && began.elapsed() < AVOID => {
                found.server.quit().await;
                sleep(SEARCH_AGAIN).await;
                continue;
            }
            Ok(found) => return found,
            Err(failure) => failure,
        };
        let is_refused = matches!(failure, Failure::Refused(_));
        let text = format!("{} at {}: {failure}", way.name, way.address);
        if text != logged && (is_refused || began.elapsed() > QUIET) {
            eprintln!("No writer through {text}");
            logged.clone_from(&text);
        }
        shared.route.send_if_modified(|route| match route {
            Route::Searching { failure: known, .. }
                if is_refused || !matches!(known, Some(Failure::Refused(_))) =>
            {
                *known = Some(if is_refused {
                    failure
                } else {
                    Failure::Unreachable(text)
                });
                is_refused
            }
            _ => false,
        });
        sleep(if is_refused {
            REFUSED_AGAIN
        } else if began.elapsed() > QUIET {
            5 * SEARCH_AGAIN
        } else {
            SEARCH_AGAIN
        })
        .await;
    }
}

/// It prefers the writer's own entrance, so that no other host's work concerns the sessions.
async fn search(shared: &Arc<Shared>, left: Option<&str>) -> Found {
    let ways = 0..shared.settings().ways.len();
    let mut attempts = JoinSet::from_iter(
        ways.map(|index| try_way(Arc::clone(shared), index, left.map(str::to_owned))),
    );
    let first = attempts
        .join_next()
        .await
        .expect("there is a way")
        .expect("an attempt is not cancelled");
    let is_own = |place: &Place| place.way.name == place.server;
    if is_own(&first.place)
        || shared
            .settings()
            .ways
            .iter()
            .all(|way| way.name != first.place.server)
    {
        return first;
    }
    let own = async {
        while let Some(Ok(other)) = attempts.join_next().await {
            if is_own(&other.place) {
                return Some(other);
            }
            other.server.quit().await;
        }
        None
    };
    match timeout(OWN_ENTRANCE_MAX, own).await {
        Ok(Some(own)) => {
            first.server.quit().await;
            own
        }
        _ => first,
    }
}

enum Beat {
    Regular,
    Notice,
}

/// One heartbeat is always queued behind the running one, so that the process list never shows the connection as idle.
async fn beat(server: &mut Server) -> Result<Beat, Failure> {
    server.put(code::QUERY, HEARTBEAT.as_bytes());
    match server.answer(Expected::Results).await {
        Ok(answer) if answer.first_row() == [b"0", b"0"] => Ok(Beat::Regular),
        Ok(_) => Ok(Beat::Notice),
        Err(Failure::Refused(refusal)) if refusal.code() == INTERRUPTED => Ok(Beat::Notice),
        Err(failure) => Err(failure),
    }
}

/// Follows one writer, and returns the next.
async fn follow(shared: &Arc<Shared>, Found { mut server, place }: Found, number: u64) -> Found {
    let sessions = Arc::new(());
    let term = Term {
        number,
        place: Arc::new(place),
        sessions: Arc::downgrade(&sessions),
    };
    let name = &term.place.server;
    eprintln!("The writer is {name}, through {}.", term.place.way.address);
    shared.route.send_replace(Route::Serving(term.clone()));
    server.put(code::QUERY, HEARTBEAT.as_bytes());
    let ending = loop {
        let mut next = pin!(beat(&mut server));
        let mut result = timeout(SILENCE, &mut next).await.ok();
        if result.is_none() {
            shared.route.send_replace(Route::searching());
            let other = async {
                sleep(SILENCE).await;
                let other = search(shared, None).await;
                if other.place == *term.place {
                    sleep(LATE_MAX).await;
                }
                other
            };
            tokio::select! {
                late = &mut next => result = Some(late),
                other = other => return other,
            }
            if matches!(result, Some(Ok(Beat::Regular))) {
                shared.route.send_replace(Route::Serving(term.clone()));
            }
        }
        match result {
            Some(Ok(Beat::Regular)) => shared.beats.send_modify(|count| *count += 1),
            Some(Err(failure)) => break Some(failure),
            _ => break None,
        }
    };
    if let Some(failure) = ending {
        eprintln!("Lost {name}: {failure}.");
        shared.route.send_replace(Route::searching());
        return search(shared, None).await;
    }
    eprintln!(
        "{name} hands its role over. Sessions to move: {}.",
        Arc::strong_count(&sessions) - 1
    );
    shared.route.send_replace(Route::Leaving {
        term: term.clone(),
        since: Instant::now(),
    });
    tokio::select! {
        () = async { while Arc::strong_count(&sessions) > 1 { sleep(COUNT_EVERY).await } } => {}
        () = async { while within(LATE_MAX + SILENCE, beat(&mut server)).await.is_ok() {} } => {}
        () = sleep(LOGIN_MAX) => {}
    }
    server.quit().await;
    shared.route.send_replace(Route::searching());
    search(shared, Some(name)).await
}

pub async fn run(shared: Arc<Shared>) -> Infallible {
    let (mut found, mut number) = (search(&shared, None).await, 0);
    loop {
        number += 1;
        found = follow(&shared, found, number).await;
    }
}
