//! Quorate's own resource agents on lab hosts.

/// Which database agents a cluster uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Agents {
    /// Those of the resource-agents package.
    Stock,
    /// Quorate's own.
    Native,
}
