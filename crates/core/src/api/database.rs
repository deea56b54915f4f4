//! What a host records about its database server. Since protocol version 4.

use std::collections::BTreeMap;
use std::net::IpAddr;

use minicbor::{Decode, Encode};

/// What a host has found in its server, beyond the section [`Topic::GaleraContents`](crate::api::section::Topic::GaleraContents).
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct DatabaseFindings {
    /// The primitive that runs the server.
    #[n(0)]
    pub resource: String,
    /// The server's term. An earlier one may describe other data.
    #[n(1)]
    pub term: u64,
    /// A checksum of the first rows of each table whose definition has changed lately.
    #[n(2)]
    pub samples: BTreeMap<String, u64>,
    /// The first few definers that do not exist, each with an object that fails without it. It is only shown.
    #[n(3)]
    pub missing_definers: Option<String>,
}

/// The refusals that one host has seen lately.
pub type LoginsWithoutTls = Vec<LoginWithoutTls>;

/// The latest login of one client that was refused for lack of TLS.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LoginWithoutTls {
    /// The name that the client has sent.
    #[n(0)]
    pub account: String,
    /// Its address.
    #[n(1)]
    pub address: IpAddr,
    /// Unix milliseconds, on the host's clock.
    #[n(2)]
    pub at_ms: i64,
}

/// What a host has measured of its server. It is only shown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct DatabaseReport {
    /// How clients connect.
    #[n(0)]
    pub access: ClientAccess,
    /// `None` while the server does not answer.
    #[n(1)]
    pub load: Option<ServerLoad>,
    /// The sessions that have run or held locks for the longest time.
    #[n(2)]
    pub sessions: Vec<BusySession>,
    /// The statements that have taken most time lately.
    #[n(3)]
    pub statements: Vec<CostlyStatement>,
    /// For how long those were sampled.
    #[n(4)]
    pub sampled_s: u32,
}

/// How clients connect.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClientAccess {
    /// Each as `HOST:PORT`.
    #[n(0)]
    pub addresses: Vec<String>,
    /// The same for reads.
    #[n(1)]
    pub read_addresses: Vec<String>,
    /// Whether the servers offer it.
    #[n(2)]
    pub has_tls: bool,
}

/// A server's figures over a few seconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct ServerLoad {
    /// Quorate's own are included.
    #[n(0)]
    pub queries_per_s: u64,
    /// The open ones.
    #[n(1)]
    pub connections: u64,
    /// The time of one small commit. Only the writer measures it, and only while clients commit.
    #[n(2)]
    pub commit_us: Option<u64>,
    /// Transactions that it has received and not yet applied.
    #[n(3)]
    pub queue: u64,
    /// Of the file system with its data.
    #[n(4)]
    pub disk_used_bytes: u64,
    /// The used and the available bytes together.
    #[n(5)]
    pub disk_bytes: u64,
}

/// A session that runs a statement, or that others wait for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct BusySession {
    /// Its number, for `KILL`.
    #[n(0)]
    pub id: u64,
    /// Its account.
    #[n(1)]
    pub user: String,
    /// Its client's address.
    #[n(2)]
    pub client: String,
    /// Its default database.
    #[n(3)]
    pub database: String,
    /// For how long it has run its statement, or has been idle.
    #[n(4)]
    pub seconds: u64,
    /// What the server does for it.
    #[n(5)]
    pub state: String,
    /// Without its values. It is empty if the session is idle.
    #[n(6)]
    pub statement: String,
    /// The sessions that hold a lock which it needs.
    #[n(7)]
    pub waits_for: Vec<u64>,
}

/// All statements of one form.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct CostlyStatement {
    /// The form, without values.
    #[n(0)]
    pub statement: String,
    /// Their sessions' default database.
    #[n(1)]
    pub database: String,
    /// Their time together, as sampling estimates it.
    #[n(2)]
    pub total_ms: u64,
    /// The longest that one was seen to run.
    #[n(3)]
    pub longest_s: u64,
}

/// What the backups can restore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct Restorable {
    /// Oldest first.
    #[n(0)]
    pub spans: Vec<RestorableSpan>,
    /// When each base backup finished.
    #[n(1)]
    pub bases_ms: Vec<i64>,
}

/// Times to which a restore is possible, in Unix milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct RestorableSpan {
    /// The first.
    #[n(0)]
    pub from_ms: i64,
    /// The last; `None` if the archive still extends it.
    #[n(1)]
    pub to_ms: Option<i64>,
}
