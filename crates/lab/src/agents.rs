//! Quorate's own resource agents on lab hosts.

use crate::error::LabError;
use crate::host::Host;

const DIRECTORY: &str = "/usr/lib/ocf/resource.d/quorate";

/// Which database agents a cluster uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Agents {
    /// Those of the `resource-agents` package.
    Stock,
    /// Quorate's own.
    Native,
}

/// Installs them as the package does.
pub fn install(host: &Host) -> Result<(), LabError> {
    host.run(["mkdir", "-p", DIRECTORY])?;
    for name in quorate_model::NATIVE_AGENTS {
        host.write(
            &format!("{DIRECTORY}/{name}"),
            include_str!("../../../packaging/ocf/native"),
        )?;
    }
    host.shell(&format!("chmod 755 {DIRECTORY}/*")).map(drop)
}
