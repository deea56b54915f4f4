//! Typed configuration and status, the crm grammar, CIB XML, diagnostics with spans.
//!
//! Architecture invariant: this crate knows no cluster, no file and no clock. Text and facts come in as
//! values, values and diagnostics go out.
#![forbid(unsafe_code)]

pub mod cib;
pub mod crm;
pub mod diag;
pub mod drbd;
pub mod fence_agents;
pub mod input;
pub mod lease;
pub mod lint;
pub mod metadata;
pub mod options;
pub mod pattern;
pub mod remote;
pub mod score;
pub mod services;
pub mod sets;
pub mod status;
pub mod stored_secrets;
pub mod text;
pub mod times;
pub mod truth;
pub mod xml;

mod native_agents;
pub use native_agents::NATIVE_AGENTS;

/// The node attribute that `quorate watch` sets while another host could serve the virtual address better.
pub const UNFIT_ATTRIBUTE: &str = "address-unfit";

/// The primitive of a site that runs on each server whose entrance is open.
pub const ENTRANCE_RESOURCE: &str = "entrance";
