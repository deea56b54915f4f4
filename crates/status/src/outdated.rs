//! Servers that run an older program than the one installed. Their agents report that.

use quorate_core::state::ClusterState;
use serde::Serialize;

use crate::picture::ResourceLine;

/// A server that needs a restart. That is no problem of the cluster, so it does not change an exit code.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Outdated {
    /// The resource.
    pub resource: String,
    /// The node.
    pub node: String,
    /// The path of the program.
    pub program: String,
}

pub(crate) fn all(state: &ClusterState, resources: &[ResourceLine]) -> Vec<Outdated> {
    let instances = resources
        .iter()
        .flat_map(|line| line.active.iter().map(move |it| (line, it)));
    Vec::from_iter(instances.filter_map(|(line, instance)| {
        let node = state.node(&instance.node.as_str().into())?;
        let program = crate::sections::OUTDATED
            .of(&line.id)
            .on(node)
            .filter(|it| !it.is_empty())?;
        Some(Outdated {
            resource: line.id.clone(),
            node: instance.node.clone(),
            program,
        })
    }))
}

/// The section of `status`.
pub(crate) fn summary(all: &[Outdated]) -> String {
    let line = |Outdated {
                    resource,
                    node,
                    program,
                }: &Outdated| {
        format!(
            "  {resource} on {node} runs an older {program} than is installed: quorate restart {resource} --node {node}\n"
        )
    };
    format!(
        "Updates that are not in effect\n{}",
        String::from_iter(all.iter().map(line))
    )
}
