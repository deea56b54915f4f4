//! What a node receives and emits: events, effects, requests, messages and reasons. This layer uses only `base`.

pub mod admin;
pub mod batch;
pub mod database;
pub mod event;
pub mod evidence;
pub mod guard;
pub mod members;
pub mod message;
pub mod network;
pub mod notice;
pub mod pair;
pub mod plan;
pub mod promise;
pub mod reason;
pub mod report;
pub mod section;
pub mod service;
pub mod start;
