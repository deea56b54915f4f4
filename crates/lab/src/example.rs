//! The shipped example configuration, filled in for a lab's hosts.

use crate::error::LabError;
use crate::host::Host;
use crate::lab::Lab;
use crate::layout::{BMC_PASSWORD, BMC_USER, VIRTUAL_ADDRESS};

/// Where each host has the configuration.
pub const FILE: &str = "/root/db.crm";

const EXAMPLE: &str = include_str!("../../../examples/wiki.crm");

/// Puts the configuration and the BMC password on every host, with the first two as the database's servers. Returns these
/// two; a lab of one host gets nothing.
pub fn install(lab: &Lab) -> Result<Option<[&Host; 2]>, LabError> {
    let [first, second, ..] = lab.hosts() else {
        return Ok(None);
    };
    let text = configuration([first, second].map(|host| (host.name(), host.bmc_address())));
    for host in lab.hosts() {
        host.write(FILE, &text)?;
        // A power cut may follow at any time.
        host.shell(&format!(
            "set -e; mkdir -p /dbmnt /etc/quorate; umask 077; printf %s {BMC_PASSWORD} >/etc/quorate/ipmi-password; sync -f /root"
        ))?;
    }
    Ok(Some([first, second]))
}

/// For two servers, each with the address of its BMC.
fn configuration([(first, first_bmc), (second, second_bmc)]: [(&str, String); 2]) -> String {
    // The example begins with instructions for filling it in.
    let statements = EXAMPLE.find("\nnode ").map_or(EXAMPLE, |at| &EXAMPLE[at..]);
    let filled = statements
        .replace("192.0.2.10", VIRTUAL_ADDRESS)
        .replace("198.51.100.1", &first_bmc)
        .replace("198.51.100.2", &second_bmc)
        .replace("/dev/disk/by-label/db", "/dev/shared")
        .replace("userid=\"admin\"", &format!("userid=\"{BMC_USER}\""))
        .replace("\"lanplus\"", "\"lan\"");
    // In one pass, because a host may itself be called `server2`.
    let parts: Vec<String> = filled
        .split("server1")
        .map(|part| part.replace("server2", second))
        .collect();
    format!(
        "# MariaDB on the lab's shared disk, served by {first} or {second}.\n{}",
        parts.join(first)
    )
}
