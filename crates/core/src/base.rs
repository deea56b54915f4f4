//! Identifiers, protocol levels, time and limits. This layer uses no other.

pub mod bounds;
pub(crate) mod cbor;
pub mod ids;
pub mod invariants;
pub mod lease;
pub mod level;
pub mod retries;
pub mod rng;
pub mod seeded;
pub mod shared;
pub mod timing;
