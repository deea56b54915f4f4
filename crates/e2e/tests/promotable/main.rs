//! Promotable clones on lab hosts: compared with Pacemaker, and with a real PostgreSQL.

#[path = "../common/mod.rs"]
mod common;
mod slow;
