//! Whether this host is a virtual machine. Each processor architecture shows that in a different place.

use std::path::Path;

/// Parts of the firmware's vendor or product name that hypervisors use. ARM guests that boot with ACPI have no other sign.
const FIRMWARE_NAMES: [&str; 12] = [
    "QEMU",
    "KVM",
    "VMware",
    "VirtualBox",
    "Xen",
    "Bochs",
    "BHYVE",
    "Parallels",
    "OpenStack",
    "KubeVirt",
    "Google Compute Engine",
    "Virtual",
];

/// Inspects `/proc` and `/sys` below `root`.
pub fn is_virtual(root: &Path) -> bool {
    let read = |path: &str| {
        let bytes = std::fs::read(root.join(path)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    let exists = |path: &str| root.join(path).exists();
    let cpu = read("proc/cpuinfo");
    if let Some(flags) = cpu.lines().find(|line| line.starts_with("flags")) {
        // x86: the processor reports it.
        return flags.split_whitespace().any(|flag| flag == "hypervisor");
    }
    let is_platform = |line: &str| line.starts_with("platform") && line.contains("pSeries");
    // POWER: pSeries is a guest of PowerVM or KVM. Bare metal is PowerNV.
    let is_power_guest = cpu.lines().any(is_platform);
    // s390: a guest of z/VM or KVM has `VM00` lines. A plain LPAR has none.
    let is_s390_guest = read("proc/sysinfo")
        .lines()
        .any(|it| it.starts_with("VM00"));
    // ARM with a device tree.
    let board = read("proc/device-tree/compatible");
    let has_virtual_board = exists("proc/device-tree/hypervisor")
        || ["dummy-virt", "qemu", "xen,", "virtio"]
            .iter()
            .any(|name| board.contains(name));
    let product = read("sys/class/dmi/id/product_name");
    let vendor = read("sys/class/dmi/id/sys_vendor");
    let is_named = |name: &&str| product.contains(name) || vendor.contains(name);
    let is_cloud_guest = vendor.contains("Amazon EC2") && !product.contains(".metal");
    let has_hypervisor = !read("sys/hypervisor/type").trim().is_empty();
    is_power_guest
        || is_s390_guest
        || has_virtual_board
        || is_cloud_guest
        || has_hypervisor
        || FIRMWARE_NAMES.iter().any(is_named)
        || smbios_says_virtual(root)
}

/// SMBIOS type 0 (BIOS information), second extension byte of the characteristics, bit 4.
fn smbios_says_virtual(root: &Path) -> bool {
    const OFFSET: u8 = 0x13;
    let table = std::fs::read(root.join("sys/firmware/dmi/entries/0-0/raw")).unwrap_or_default();
    let has_byte = table.get(1).is_some_and(|length| *length > OFFSET);
    let byte = table.get(usize::from(OFFSET));
    has_byte && byte.is_some_and(|byte| byte & 0x10 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CPU: &str = "proc/cpuinfo";
    const VENDOR: &str = "sys/class/dmi/id/sys_vendor";
    const PRODUCT: &str = "sys/class/dmi/id/product_name";
    const BOARD: &str = "proc/device-tree/compatible";
    const SMBIOS: &str = "sys/firmware/dmi/entries/0-0/raw";

    fn host(files: &[(&str, &str)]) -> bool {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        is_virtual(root.path())
    }

    #[test]
    fn guests_and_real_machines_of_each_architecture() {
        let smbios = |last: &str| format!("\0\x18{}{last}", "\0".repeat(17));
        let lpar = "LPAR Name: LP1\n";
        let guest = format!("{lpar}VM00 Name: A\nVM00 Control Program: z/VM 7.2.0\n");
        for (path, virtual_machine, real) in [
            (CPU, "flags\t: fpu hypervisor\n", "flags\t: fpu vmx\n"),
            (CPU, "platform\t: pSeries\n", "platform\t: PowerNV\n"),
            ("proc/sysinfo", &guest, lpar),
            (BOARD, "linux,dummy-virt\0", "brcm,bcm2711\0"),
            (VENDOR, "QEMU\n", "Ampere(R)\n"),
            (PRODUCT, "Virtual Machine\n", "ProLiant RL300 Gen11\n"),
            ("sys/hypervisor/type", "xen\n", ""),
            (SMBIOS, &smbios("\x1c"), &smbios("\x0c")),
        ] {
            assert!(host(&[(path, virtual_machine)]), "{virtual_machine}");
            assert!(!host(&[(path, real)]), "{real}");
        }
        assert!(host(&[(VENDOR, "Amazon EC2\n"), (PRODUCT, "m7g.large\n")]));
        assert!(!host(&[(VENDOR, "Amazon EC2\n"), (PRODUCT, "m7g.metal\n")]));
    }
}
