//! The MariaDB server on this host, for the agents, the backups and `quorate watch`.

#![forbid(unsafe_code)]

pub mod account;
mod connection;
pub mod events;
pub mod inventory;
pub mod statement;

pub use connection::{Database, SqlError};

/// The result of a request to the server.
pub type Result<T = ()> = std::result::Result<T, SqlError>;
