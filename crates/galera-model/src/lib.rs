//! A model of a Galera cluster whose members run the decisions of `quorate_galera`, and its searches. See
//! `docs/internals/simulation.md`.
//!
//! It has only tests. It is a crate of its own so that it can be optimized in every build.
#![cfg(test)]

mod decisions;
mod group;
mod properties;
mod search;
mod steps;
mod world;
