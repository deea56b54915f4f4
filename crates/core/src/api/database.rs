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
