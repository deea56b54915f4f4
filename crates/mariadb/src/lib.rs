//! Access to MariaDB for the agents, backups, imports and `quorate watch`.

#![forbid(unsafe_code)]

pub mod account;
pub mod activity;
pub mod alter;
mod connection;
pub mod definers;
pub mod engines;
pub mod events;
pub mod imports;
pub mod inventory;
mod login;
pub mod pair;
pub mod routines;
pub mod sample;
pub mod statement;

pub use connection::{Cause, Database, Effect, Refusal, SqlError};
pub use login::Login;

/// The result of a request to the server.
pub type Result<T = ()> = std::result::Result<T, SqlError>;
