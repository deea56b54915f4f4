mod cluster;
mod disks;
mod holes;
mod hung;
mod levels;
mod majority;
mod members;
pub(crate) mod model;
mod pair;
mod sbd_model;
mod snapshots;
mod survivor;

use cluster::Cluster;
