//! Labs of virtual machines: each host has its own kernel and a watchdog, and the first two share disks over two iSCSI paths.
//!
//! The processor is emulated, so no hardware virtualization is needed, and everything runs about ten times slower.

mod array;
mod image;
mod machine;
mod ssh;

pub(crate) use array::{ARRAY, SHARED_IMAGES};
pub use array::{Array, DATA_DISK, SBD_DISK, Write};
pub(crate) use image::ensure as image;
pub(crate) use ssh::{command, forward_socket, is_connected};

use std::fs;

use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::lab::LabOptions;
use crate::layout::{BMC_PASSWORD, Layout};
use machine::Machine;

/// The programs that such a lab needs beyond those of any lab, each with its Debian package.
pub const PROGRAMS: [(&str, &str); 5] = [
    ("qemu-system-x86_64", "qemu-system-x86"),
    ("qemu-img", "qemu-utils"),
    ("mmdebstrap", "mmdebstrap"),
    ("ssh", "openssh-client"),
    ("xz", "xz-utils"),
];

/// Each server's own spare disk, for DRBD.
pub const LOCAL_DISK: &str = "/dev/disk/by-id/virtio-local";

/// That disk's image, in the host's directory.
pub const LOCAL_IMAGE: &str = "local.img";

/// So many of the first hosts are servers, with access to the shared disks.
const SERVERS: usize = 2;

/// Creates the machines, their BMCs and the array. Only the array is powered on.
pub(crate) fn make(layout: &Layout, hosts: &[Host], options: &LabOptions) -> Result<(), LabError> {
    let image = image::ensure()?;
    let script = layout.vm_program();
    fs::write(&script, include_str!("../../assets/vm/boot.sh")).io("cannot write", &script)?;
    ssh::prepare(layout, hosts)?;
    Array::of(layout).make(&image, options.shared_mib)?;
    for host in hosts {
        Machine::of_host(host, hosts, host.index() <= SERVERS).make(&image)?;
        host.bmc().start(BMC_PASSWORD)?;
    }
    Ok(())
}
