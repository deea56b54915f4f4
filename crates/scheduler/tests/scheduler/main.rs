//! The scheduler's behaviour, through its public interface.

mod agents;
mod bundles;
mod capacity;
mod choices;
mod cluster;
mod common;
mod decisions;
mod failures;
mod health;
mod histories;
mod incremental;
mod injections;
mod interrupted;
mod locks;
mod needs;
mod observing;
mod own_rules;
mod placement;
mod plans;
mod played;
mod reasons;
mod remote;
mod rules;
mod sequence;
mod settling;
mod times;
