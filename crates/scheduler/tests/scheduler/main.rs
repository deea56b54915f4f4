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
mod mandatory;
mod needs;
mod observing;

mod placement;
mod plans;
mod played;
mod reasons;
mod remote;
mod rules;
mod safety;
mod sequence;
mod settling;
mod times;
mod upgrade;
