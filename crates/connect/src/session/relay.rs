//! Passes one command to the server, and its response to the client.

use std::io;
use std::time::Duration;

use mysql_common::constants::{CapabilityFlags, StatusFlags};
use tokio::sync::watch;
use tokio::time::timeout_at;

use super::{Ending, Session};
use crate::protocol::command::{self, Kind, STATEMENT_ID, Types, Use};
use crate::protocol::response::{Change, Expected, Packet, Response};
use crate::protocol::state::{InsertId, Outcome, REPORT_COLLATION, State, TRACK};
use crate::protocol::statement::{Scanner, Traits};
use crate::protocol::{PAYLOAD_MAX, Refusal};
use crate::scout::{Place, Route};
use crate::server::{Failure, Server};
use crate::wire::{Header, Wire};

const IN_FLIGHT: &str =
    "the writer was lost during this statement; it may or may not have taken effect";
const STALE: &str =
    "this statement asks about an earlier one that ran on the former writer; it was not run";
const UNPREPARED: &str =
    "the new writer cannot run this prepared statement as the former one could; it was not run";

/// Why a command was not completed.
enum Break {
    Connection,
    Stale,
    Unprepared,
}

impl From<io::Error> for Break {
    fn from(_: io::Error) -> Self {
        Self::Connection
    }
}

impl From<Failure> for Break {
    fn from(_: Failure) -> Self {
        Self::Connection
    }
}

/// Returns when another server or way has taken over, or when none has been found for `wait`.
async fn is_lost(route: &mut watch::Receiver<Route>, place: &Place, wait: Duration) {
    loop {
        let deadline = match &*route.borrow_and_update() {
            Route::Serving(term) | Route::Leaving { term, .. } if *term.place != *place => return,
            Route::Searching { since, .. } => Some(*since + wait),
            _ => None,
        };
        match deadline {
            Some(deadline) if timeout_at(deadline, route.changed()).await.is_err() => return,
            Some(_) => {}
            None => drop(route.changed().await),
        }
    }
}

/// One command on its way.
struct Exchange<'a> {
    client: &'a mut Wire,
    server: &'a mut Server,
    state: &'a mut State,
    capabilities: CapabilityFlags,
    kind: Kind,
    traits: Traits,
    /// A command that prepares a statement, if it is short enough to keep.
    kept: Option<Vec<u8>>,
    /// The client has its whole response.
    is_answered: bool,
    /// The state has all that the command has changed.
    is_settled: bool,
}

impl Session {
    /// Reads the SQL in a command's head.
    pub(super) fn scan(&self, kind: Kind, header: Header) -> Scanner {
        let mut scanner = Scanner::new(self.state.status);
        if matches!(kind, Kind::Query | Kind::Prepare) {
            scanner.read(&self.client.head(header)[1..]);
        }
        if header.is_whole() {
            scanner.finish();
        }
        scanner
    }

    /// What the command does when it runs.
    pub(super) fn traits(&self, kind: Kind, scanner: &Scanner) -> Traits {
        match kind {
            Kind::Query => scanner.traits(),
            Kind::Statement(Use::Execute, id) => self
                .state
                .prepared
                .get(&self.state.resolve(id))
                .map_or(Traits::empty(), |statement| statement.traits),
            _ => Traits::empty(),
        }
    }

    pub(super) async fn relay(
        &mut self,
        header: Header,
        (kind, expected): (Kind, Expected),
        scanner: Scanner,
    ) -> Result<(), Ending> {
        let traits = self.traits(kind, &scanner);
        let kind = match kind {
            Kind::Statement(how, id) => Kind::Statement(how, self.state.resolve(id)),
            other => other,
        };
        let kill = header
            .is_whole()
            .then(|| {
                command::redirected_kill(self.client.head(header), |id| self.shared.ids.actual(id))
            })
            .flatten();
        let attached = self.attached.as_mut().ok_or(Ending::Closed)?;
        let mut exchange = Exchange {
            client: &mut self.client,
            server: &mut attached.server,
            state: &mut self.state,
            capabilities: self.login.capabilities,
            kind,
            traits,
            kept: None,
            is_answered: false,
            is_settled: false,
        };
        let (login, wait) = (&mut self.login, self.shared.settings().wait);
        let work = async {
            exchange.send(header, kill, scanner).await?;
            let outcome = exchange.receive(expected).await?;
            exchange.is_answered = true;
            match kind {
                Kind::AllowScripts(is_allowed) if !outcome.has_failed => login
                    .capabilities
                    .set(CapabilityFlags::CLIENT_MULTI_STATEMENTS, is_allowed),
                Kind::Reset if !outcome.has_failed => {
                    let status = exchange.state.status;
                    exchange
                        .state
                        .reset(exchange.state.settings.database.clone(), login.collation);
                    exchange.state.status = status;
                    exchange.server.query(TRACK).await?;
                }
                Kind::Query | Kind::Statement(Use::Execute, _) => {
                    exchange.follow_up(outcome).await?;
                }
                _ => {}
            }
            exchange.is_settled = true;
            Ok(exchange.client.flush().await?)
        };
        let result = tokio::select! {
            biased;
            result = work => result,
            () = is_lost(&mut self.route, &attached.term.place, wait) => Err(Break::Connection),
        };
        match result {
            Ok(()) => Ok(()),
            // Only a slow client was left.
            Err(Break::Connection) if exchange.is_settled => Ok(self.client.flush().await?),
            Err(Break::Connection) if exchange.is_answered => {
                self.state.doubt();
                self.attached = None;
                self.forget_server();
                Ok(self.client.flush().await?)
            }
            Err(Break::Connection) => Err(Ending::With(Refusal::ended(IN_FLIGHT))),
            Err(Break::Stale) => Err(Ending::With(Refusal::ended(STALE))),
            Err(Break::Unprepared) => Err(Ending::With(Refusal::ended(UNPREPARED))),
        }
    }
}

impl Exchange<'_> {
    async fn send(
        &mut self,
        header: Header,
        kill: Option<Vec<u8>>,
        mut scanner: Scanner,
    ) -> Result<(), Break> {
        if self.state.is_stale(self.traits) {
            return Err(Break::Stale);
        }
        if self.state.insert_id == InsertId::Lost && self.traits.contains(Traits::READS_INSERT_ID) {
            // The question would change what such a statement reads.
            if self.traits.intersects(Traits::READS_DIAGNOSTICS)
                || self
                    .server
                    .query("SELECT CAST(LAST_INSERT_ID() AS BINARY) LIMIT 1")
                    .await?
                    .first_row()
                    == [b"0"]
            {
                return Err(Break::Stale);
            }
            self.state.insert_id = InsertId::OnServer;
        }
        let head = match self.kind {
            Kind::Statement(how, id) => Some(self.for_server(how, id, header)?),
            _ => kill,
        };
        if self.kind == Kind::Prepare {
            self.state.last_prepared = None;
            self.kept = header.is_whole().then(|| self.client.head(header).to_vec());
        }
        let (kind, state) = (self.kind, &*self.state);
        let inspect = |part: &[u8]| {
            if matches!(kind, Kind::Query | Kind::Prepare) {
                scanner.read(part);
            }
            let reads_lost_id = state.insert_id == InsertId::Lost
                && scanner.traits().contains(Traits::READS_INSERT_ID);
            match kind == Kind::Query && (state.is_stale(scanner.traits()) || reads_lost_id) {
                true => Err(Break::Stale),
                false => Ok(()),
            }
        };
        let passed = self
            .client
            .pass(&mut self.server.wire, header, head.as_deref(), inspect)
            .await;
        scanner.finish();
        self.traits |= scanner.traits();
        passed?;
        Ok(self.server.wire.flush().await?)
    }

    /// The head of a command for a prepared statement, as the present server needs it.
    fn for_server(&mut self, how: Use, id: u32, header: Header) -> Result<Vec<u8>, Break> {
        let mut head = self.client.head(header).to_vec();
        // The server has no statement 0, and answers as it does for any unknown one.
        let mut server_id = 0;
        if let Some(statement) = self.state.prepared.get_mut(&id) {
            server_id = statement
                .server_id
                .or((how == Use::Close).then_some(0))
                .ok_or(Break::Unprepared)?;
            statement.is_in_use =
                matches!(how, Use::LongData) || how == Use::Fetch && statement.is_in_use;
            if let Some(place) =
                Types::of(&head, statement.parameters).filter(|_| how == Use::Execute)
            {
                match (place.sent(&head), &statement.types) {
                    (Some(sent), known) if known.as_deref() != Some(sent) => {
                        statement.types = Some(sent.to_vec());
                    }
                    (None, Some(known))
                        if !statement.server_has_types && !place.are_sent(&head) =>
                    {
                        if header.length + known.len() >= PAYLOAD_MAX {
                            return Err(Break::Unprepared);
                        }
                        place.insert(&mut head, known);
                    }
                    _ => {}
                }
                statement.server_has_types = true;
            }
        }
        if how == Use::Close {
            self.state.close_prepared(id);
        }
        head[STATEMENT_ID].copy_from_slice(&server_id.to_le_bytes());
        Ok(head)
    }

    /// The last packets stay in the client's buffer.
    async fn receive(&mut self, expected: Expected) -> io::Result<Outcome> {
        let (mut response, mut outcome) = (
            Response::new(expected, self.capabilities),
            Outcome::default(),
        );
        let tracks = self
            .capabilities
            .contains(CapabilityFlags::CLIENT_SESSION_TRACK);
        while !response.is_done() {
            let header = match self.server.wire.peek() {
                Some(header) => header,
                None => {
                    self.client.flush().await?;
                    self.server.wire.next().await?
                }
            };
            let (head, mut is_upload) = (self.server.wire.head(header), false);
            let replaced = match response.take(head, header.length)? {
                Packet::Other | Packet::Row => None,
                Packet::End(end) => {
                    self.state.observe(&end);
                    outcome.has_warnings |= end.warnings > 0;
                    let is_own = |change: Change<'_>| {
                        matches!(
                            change,
                            Change::Anything
                                | Change::Variable {
                                    name: b"last_gtid",
                                    ..
                                }
                        )
                    };
                    end.has_changes().then(|| {
                        end.keeping(|change| {
                            tracks && (self.state.client_tracks || !is_own(change))
                        })
                    })
                }
                Packet::Error => {
                    outcome.has_failed = true;
                    None
                }
                Packet::Upload => {
                    is_upload = true;
                    None
                }
                Packet::Prepared { id, parameters } => {
                    let mut head = head.to_vec();
                    head[STATEMENT_ID].copy_from_slice(
                        &self
                            .state
                            .add_prepared(self.kept.take(), self.traits, id, parameters)
                            .to_le_bytes(),
                    );
                    Some(head)
                }
            };
            self.server
                .wire
                .pass(self.client, header, replaced.as_deref(), |_| {
                    io::Result::Ok(())
                })
                .await?;
            if is_upload {
                self.upload().await?;
            }
        }
        if let Kind::Statement(Use::Execute | Use::Fetch, id) = self.kind
            && let Some(statement) = self
                .state
                .prepared
                .get_mut(&id)
                .filter(|_| !outcome.has_failed && expected != Expected::Results)
        {
            let status = self.state.status;
            statement.is_in_use = status.contains(StatusFlags::SERVER_STATUS_CURSOR_EXISTS)
                && !status.contains(StatusFlags::SERVER_STATUS_LAST_ROW_SENT);
        }
        Ok(outcome)
    }

    /// The file of `LOAD DATA LOCAL`. An empty packet ends it.
    async fn upload(&mut self) -> io::Result<()> {
        self.client.flush().await?;
        loop {
            let header = self.client.next().await?;
            self.client
                .pass(&mut self.server.wire, header, None, |_| io::Result::Ok(()))
                .await?;
            self.server.wire.flush().await?;
            if header.length == 0 {
                return Ok(());
            }
        }
    }

    /// Learns what the server has not reported about the statements.
    async fn follow_up(&mut self, outcome: Outcome) -> Result<(), Failure> {
        self.state.finish(self.traits, outcome);
        if self.traits.contains(Traits::SETS_TRACKING) {
            self.state.client_tracks = true;
            let rows = self.server.query(&self.state.variables_query()).await?.rows;
            self.state.take_variables(&rows);
            self.server.query(TRACK).await?;
        } else if self.traits.contains(Traits::SETS_COLLATION) && !outcome.has_failed {
            let undo = self
                .state
                .take_collation(self.server.query(REPORT_COLLATION).await?.end().as_ref());
            self.server.query(&undo).await?;
        }
        Ok(())
    }
}
