//! CIB XML as Pacemaker writes it.

mod duplicates;
mod element;
mod escape;
mod habits;
mod import;
pub(crate) mod pull;
pub mod read;
mod read_status;
mod tree;
pub mod write;
mod writer;

pub use duplicates::duplicate_ids;
pub use element::Element;
pub use escape::{escape, escape_attribute};
pub use import::import;
pub(crate) use import::places;
pub use writer::Writer;
