//! A connection to a server: its login, and the connector's own statements.

use std::io;
use std::time::Duration;

use mysql_common::constants::{CapabilityFlags, StatusFlags};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::protocol::command::code;
use crate::protocol::login::{self, Greeting, Login};
use crate::protocol::response::{self, End, Expected, Packet, Response};
use crate::protocol::{Malformed, Refusal};
use crate::settings::{Settings, Way};
use crate::wire::Wire;

/// The kernel repeats a lost request for a connection only after a second, which is longer than a planned move takes.
const CONNECT_AGAIN: Duration = Duration::from_millis(100);
const CONNECT_ATTEMPTS: u32 = 6;
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// HAProxy holds a connection for up to 4 s while the writer moves.
pub const LOGIN_MAX: Duration = Duration::from_secs(8);
const QUIT_MAX: Duration = Duration::from_millis(20);
/// No statement of the connector has a longer answer.
const ANSWER_BYTES_MAX: usize = 4 << 20;
/// A server's name, and whether it refuses writes.
const IDENTIFY: &str =
    "SELECT CAST(@@wsrep_node_name AS BINARY), CAST(@@global.read_only + 0 AS BINARY) LIMIT 1";

/// Why a server cannot be used.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Failure {
    /// It may be there a moment later.
    #[error("{0}")]
    Unreachable(String),
    #[error("{0}")]
    Refused(Refusal),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}

impl From<Malformed> for Failure {
    fn from(error: Malformed) -> Self {
        Self::Unreachable(error.to_string())
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        if refusal.is_passing() {
            Self::Unreachable(refusal.to_string())
        } else {
            Self::Refused(refusal)
        }
    }
}

/// A mistake in the settings, which waiting does not help.
fn unusable(reason: impl std::fmt::Display) -> Failure {
    Failure::Refused(Refusal::ended(reason))
}

pub async fn within<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    timeout(limit, work)
        .await
        .unwrap_or_else(|_| Err(Failure::Unreachable(format!("no answer within {limit:?}"))))
}

async fn connect(address: &str) -> io::Result<TcpStream> {
    let mut attempts = JoinSet::new();
    for number in 0..CONNECT_ATTEMPTS {
        let address = address.to_owned();
        attempts.spawn(async move {
            sleep(CONNECT_AGAIN * number).await;
            TcpStream::connect(address).await
        });
    }
    let stream = attempts.join_next().await.expect("there are attempts")??;
    stream.set_nodelay(true)?;
    socket2::SockRef::from(&stream).set_tcp_keepalive(
        &socket2::TcpKeepalive::new()
            .with_time(Duration::from_secs(60))
            .with_interval(Duration::from_secs(5)),
    )?;
    Ok(stream)
}

/// A server that waits for a login.
pub struct Greeted {
    wire: Wire,
    pub greeting: Greeting,
}

impl Greeted {
    pub async fn by(way: &Way) -> Result<Self, Failure> {
        let mut wire =
            Wire::new(within(CONNECT_MAX, async { Ok(connect(&way.address).await?) }).await?);
        match within(LOGIN_MAX, async { Ok(wire.read().await?) }).await? {
            payload if payload.first() == Some(&0xff) => Err(Refusal(payload).into()),
            payload => Ok(Self {
                greeting: Greeting::parse(&payload)?,
                wire,
            }),
        }
    }

    /// Also returns the server's OK packet.
    pub async fn log_in(
        self,
        settings: &Settings,
        way: &Way,
        login: &Login,
        database: Option<&[u8]>,
    ) -> Result<(Server, Vec<u8>), Failure> {
        let Self { mut wire, greeting } = self;
        let password = settings
            .password(&login.user)
            .ok_or_else(|| unusable("its file no longer has this account"))?;
        let (request, payload) =
            login.packets(&greeting, password, database, settings.tls.is_some());
        if let Some(tls) = &settings.tls {
            if !greeting.offers_tls() {
                return Err(unusable(format!("{} offers no TLS", way.address)));
            }
            wire.send(&request).await?;
            let sequence = wire.sequence;
            wire = Wire::new(
                tls.connect(way.host.clone(), wire.into_stream()?)
                    .await
                    .map_err(|error| match error.kind() {
                        io::ErrorKind::InvalidData => {
                            unusable(format!("TLS with {} failed: {error}", way.address))
                        }
                        _ => error.into(),
                    })?,
            );
            wire.sequence = sequence;
        }
        wire.send(&payload).await?;
        let mut answer = wire.read().await?;
        if let Some(nonce) = login::requested_nonce(&answer) {
            wire.send(&login::proof(nonce, password)).await?;
            answer = wire.read().await?;
        }
        match answer.first() {
            Some(0) => Ok((
                Server {
                    wire,
                    id: greeting.id(),
                    capabilities: login.capabilities,
                },
                answer,
            )),
            Some(0xff) => Err(Refusal(answer).into()),
            _ => Err(unusable("the account does not use mysql_native_password")),
        }
    }
}

/// The response to one of the connector's commands.
#[derive(Debug, Default)]
pub struct Answer {
    pub rows: Vec<Vec<Vec<u8>>>,
    /// The payload of the last OK or EOF packet.
    end: Vec<u8>,
    pub statement_id: Option<u32>,
}

impl Answer {
    pub fn end(&self) -> Option<End<'_>> {
        End::parse(&self.end)
    }

    pub fn status(&self) -> StatusFlags {
        self.end().map_or(StatusFlags::empty(), |end| end.status)
    }

    pub fn first_row(&self) -> &[Vec<u8>] {
        self.rows.first().map_or(&[], Vec::as_slice)
    }
}

/// A server that has accepted a login.
pub struct Server {
    pub wire: Wire,
    /// The connection's number.
    pub id: u32,
    capabilities: CapabilityFlags,
}

impl Server {
    /// Queues a command. Several can wait for their answers.
    pub fn put(&mut self, code: u8, argument: &[u8]) {
        self.wire.sequence = 0;
        self.wire.put(&[&[code], argument].concat());
    }

    /// Receives the next answer.
    pub async fn answer(&mut self, expected: Expected) -> Result<Answer, Failure> {
        self.wire.flush().await?;
        let (mut response, mut answer, mut bytes) = (
            Response::new(expected, self.capabilities),
            Answer::default(),
            0,
        );
        while !response.is_done() {
            let payload = self.wire.read().await?;
            match response.take(&payload, payload.len())? {
                Packet::Row if bytes > ANSWER_BYTES_MAX => return Err(Malformed.into()),
                Packet::Row => {
                    bytes += payload.len();
                    answer.rows.push(response::values(&payload)?);
                }
                Packet::End(_) => answer.end = payload,
                Packet::Prepared { id, .. } => answer.statement_id = Some(id),
                Packet::Error => return Err(Refusal(payload).into()),
                Packet::Upload => return Err(Malformed.into()),
                Packet::Other => {}
            }
        }
        Ok(answer)
    }

    pub async fn query(&mut self, statement: &str) -> Result<Answer, Failure> {
        self.put(code::QUERY, statement.as_bytes());
        self.answer(Expected::Results).await
    }

    /// Runs a statement that sets the session up, and returns the server's name if it is a writer.
    pub async fn identify(&mut self, set_up: &str) -> Result<String, Failure> {
        self.put(code::QUERY, IDENTIFY.as_bytes());
        self.put(code::QUERY, set_up.as_bytes());
        let identity = self.answer(Expected::Results).await?;
        self.answer(Expected::Results).await?;
        match identity.first_row() {
            [name, is_read_only] if is_read_only == b"0" => {
                Ok(String::from_utf8_lossy(name).into_owned())
            }
            _ => Err(Failure::Unreachable("the server is read-only".to_owned())),
        }
    }

    /// Leaves so that the server logs no aborted connection.
    pub async fn quit(mut self) {
        self.put(code::QUIT, &[]);
        let _ = timeout(QUIT_MAX, self.wire.flush()).await;
    }
}
