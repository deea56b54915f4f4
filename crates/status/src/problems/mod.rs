//! The problems of the cluster itself, and which problem causes which. Galera, the backups and the probes find their own.

mod causes;
mod cluster;
pub(crate) mod procedures;
mod resources;

pub(crate) use causes::link;
pub(crate) use cluster::{holds_up_nothing, of_nodes};
pub(crate) use resources::add_resources;
