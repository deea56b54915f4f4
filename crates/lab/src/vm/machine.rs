//! One virtual machine: its disks, its settings and its emulator's arguments.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::path::Path;

use super::LOCAL_IMAGE;
use super::array::{INITIATOR_PREFIX, TARGET, portals};
use crate::disk::machine_id;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::layout::{Link, port};
use crate::run::{command, run};

const LOCAL_DISK_MIB: u64 = 96;

/// What differs between machines.
pub(super) struct Machine<'a> {
    pub host: &'a Host,
    pub links: &'a [Link],
    pub memory_mib: u32,
    /// What it runs at each boot.
    pub script: &'static str,
    /// Variables for that script.
    pub settings: Vec<(&'static str, String)>,
    /// Disks after the root and boot disks: serial number and size in MiB. The image is `SERIAL.img`.
    pub disks: Vec<(&'static str, u64)>,
    pub kernel_arguments: &'static str,
    /// More devices, as arguments for the emulator.
    pub devices: &'static str,
}

impl<'a> Machine<'a> {
    pub fn of_host(host: &'a Host, all: &[Host], is_server: bool) -> Self {
        let mut names = String::from("127.0.0.1 localhost");
        for other in all {
            let (name, address) = (other.name(), other.address(Link::Service));
            let _ = write!(
                names,
                "\n{address} {name}\n{} {name}-bmc",
                other.bmc_address()
            );
        }
        let local = LOCAL_IMAGE.trim_end_matches(".img");
        Self {
            host,
            links: &Link::OF_VM,
            memory_mib: if is_server { 1024 } else { 512 },
            script: include_str!("../../assets/vm/guest.sh"),
            settings: vec![
                ("HOSTS", names),
                ("INITIATOR", format!("{INITIATOR_PREFIX}h{}", host.index())),
                ("TARGET", TARGET.to_owned()),
                ("PORTALS", if is_server { portals() } else { String::new() }),
            ],
            disks: Vec::from_iter(is_server.then_some((local, LOCAL_DISK_MIB))),
            kernel_arguments: if is_server {
                ""
            } else {
                "systemd.mask=mariadb.service systemd.mask=multipathd.service systemd.mask=multipathd.socket systemd.mask=lvm2-monitor.service"
            },
            devices: "-device i6300esb -watchdog-action reset",
        }
    }

    /// Writes everything that the power program needs to boot it.
    pub fn make(&self, image: &Path) -> Result<(), LabError> {
        let dir = self.host.dir();
        fs::create_dir_all(&dir).io("cannot create", &dir)?;
        run(
            command(["qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b"])
                .args([image.join("root.img"), dir.join("root.qcow2")]),
        )?;
        let initrd = self.make_boot_disk(image)?;
        for (serial, mib) in &self.disks {
            let path = dir.join(format!("{serial}.img"));
            let created = File::create(&path).and_then(|file| file.set_len(mib << 20));
            created.io("cannot create", path)?;
        }
        let ports = self.links.iter().map(|link| port(self.host.index(), *link));
        let environment = format!(
            "DISK={}\nSHARED=none\nINITRD={initrd}\nPORTS='{}'\n",
            dir.join("root.qcow2").display(),
            Vec::from_iter(ports).join(" ")
        );
        for (name, text) in [
            ("host.env", environment),
            ("qemu.arguments", self.arguments(image).join("\n") + "\n"),
        ] {
            fs::write(dir.join(name), text).io("cannot write", dir.join(name))?;
        }
        Ok(())
    }

    /// Returns the name of the initramfs. The disk has no journal, so that the power program can read it after a power cut.
    fn make_boot_disk(&self, image: &Path) -> Result<String, LabError> {
        let (dir, lab) = (self.host.dir(), self.host.layout().dir());
        let files = dir.join("boot");
        run(command(["cp", "-a"]).args([&image.join("boot"), &files]))?;
        let own = files.join("lab");
        fs::create_dir(&own).io("cannot create", &own)?;
        for name in ["key.pub", "host_key"] {
            fs::copy(lab.join(name), own.join(name)).io("cannot copy", lab.join(name))?;
        }
        let mut settings = format!("NETWORK='{}'\n", self.network());
        for (name, value) in &self.settings {
            let _ = writeln!(settings, "{name}='{value}'");
        }
        for (name, text) in [("start", self.script), ("settings", &settings)] {
            fs::write(own.join(name), text).io("cannot write", own.join(name))?;
        }
        let names = fs::read_dir(&files).io("cannot list", &files)?.flatten();
        let mut names = names.map(|entry| entry.file_name().to_string_lossy().into_owned());
        let initrd = names.find(|name| name.starts_with("initrd.img-"));
        run(command(["mke2fs", "-q", "-t", "ext2", "-b", "4096", "-d"])
            .args([&files, &dir.join("boot.img")])
            .arg("128M"))?;
        fs::remove_dir_all(&files).io("cannot remove", &files)?;
        Ok(initrd.unwrap_or_default())
    }

    /// Commands for `ip -batch`.
    fn network(&self) -> String {
        let mut batch = String::from("link set lo up");
        for (number, link) in self.links.iter().enumerate() {
            let (name, address) = (link.name(), self.host.address(*link));
            let _ = write!(
                batch,
                "\nlink set eth{number} name {name}\naddress add {address}/24 broadcast + dev {name}\nlink set {name} up"
            );
        }
        batch
    }

    /// Paths are relative to the host's directory.
    fn arguments(&self, image: &Path) -> Vec<String> {
        let index = self.host.index();
        let mut words = format!(
            "-machine pc,i8042=off -cpu qemu64,-svm -accel tcg,tb-size=512 -m {} -nodefaults -display none -no-reboot -qmp stdio -initrd initrd \
             -chardev file,id=console,path=console.log,append=on -serial chardev:console -device virtio-rng-pci {}",
            self.memory_mib, self.devices
        );
        let more = self.disks.iter().map(|(serial, _)| (*serial, "img", "raw"));
        let own = [("root", "qcow2", "qcow2"), ("boot", "img", "raw")];
        // What a machine has written is in this machine's page cache, and survives the end of its emulator.
        for (serial, suffix, format) in own.into_iter().chain(more) {
            let _ = write!(
                words,
                " -drive if=none,id={serial},file={serial}.{suffix},format={format},cache=unsafe -device virtio-blk-pci,drive={serial},serial={serial}"
            );
        }
        for link in self.links {
            let (name, port, number) = (link.name(), port(index, *link), *link as u8);
            let _ = write!(
                words,
                " -netdev tap,id={name},ifname={port},script=no,downscript=no \
                 -device virtio-net-pci,netdev={name},romfile=,mac=02:71:75:00:{number:02x}:{index:02x}"
            );
        }
        let kernel = format!(
            "console=ttyS0 quiet root=/dev/vda rootfstype=ext4 rw fsck.mode=skip net.ifnames=0 ipv6.disable=1 mitigations=off nokaslr norandmaps \
             tsc=reliable cryptomgr.notests panic=1 systemd.hostname={} systemd.machine_id={} {}",
            self.host.name(),
            machine_id(index),
            self.kernel_arguments
        );
        let mut arguments: Vec<String> = words.split_whitespace().map(str::to_owned).collect();
        let vmlinux = image.join("vmlinux").display().to_string();
        arguments.extend(["-kernel".into(), vmlinux, "-append".into(), kernel]);
        arguments
    }
}
