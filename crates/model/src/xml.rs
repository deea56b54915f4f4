//! CIB XML as Pacemaker writes it.

mod duplicates;
mod element;
mod habits;
mod import;
pub(crate) mod pull;
pub mod read;
mod read_status;
mod tree;
pub mod write;

pub use duplicates::duplicate_ids;
pub use element::Element;
pub use import::import;
pub(crate) use import::places;
