//! The credentials of a site's services: their certificates, and Keystone's token keys.
//!
//! [`authority`], [`certificate`] and [`token_keys`] decide, and get the time as an argument. [`host`] renews the files of one host.
#![forbid(unsafe_code)]

pub mod authority;
pub mod certificate;
pub mod host;
pub mod tls;
pub mod token_keys;

/// A result with the reason for a failure, as a clause for the operator.
pub type Result<T> = std::result::Result<T, String>;

/// The seconds of a day.
pub const DAY_S: i64 = 86_400;
