//! The `--agents` option.

use crate::agents::Agents;

/// Whose database agents Quorate runs. Pacemaker always runs the stock agents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum AgentsChoice {
    /// Those of the resource-agents package.
    Stock,
    /// Quorate's own.
    Native,
}

impl From<AgentsChoice> for Agents {
    fn from(choice: AgentsChoice) -> Self {
        match choice {
            AgentsChoice::Stock => Self::Stock,
            AgentsChoice::Native => Self::Native,
        }
    }
}
