//! What an operation would be called with now, to compare with what it was called with.

use quorate_model::cib::Cib;

use crate::{digest, facts};

/// An operation of a resource instance on a node.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    pub resource: &'a str,
    pub node: &'a str,
    pub operation: &'a str,
    pub interval_ms: u64,
}

/// The agent of a call, and the digest of its parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Configured {
    pub class: String,
    pub provider: Option<String>,
    pub agent: String,
    pub digest: String,
}

/// For each call what the configuration says at this time (Unix seconds); `None` if it has no such resource or node.
pub fn as_configured<'a>(
    cib: &Cib,
    now: i64,
    calls: impl Iterator<Item = Call<'a>>,
) -> Vec<Option<Configured>> {
    let world = facts::gather(cib, now);
    let configured = |call: Call<'_>| {
        let n = world.find_node(call.node)?;
        let r = world.instance_meant(call.resource, Some(n))?;
        let interval_ms = i64::try_from(call.interval_ms).ok()?;
        let definition = world.cfg(r);
        Some(Configured {
            class: definition.class.to_owned(),
            provider: definition.provider.map(str::to_owned),
            agent: definition.agent.to_owned(),
            digest: digest::of(&world.digest_params(r, call.operation, interval_ms, n)),
        })
    };
    calls.map(configured).collect()
}
