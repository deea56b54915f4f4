//! A virtual machine with a kernel of its own, a watchdog card, this machine's systemd and the program under test. It has no disk: all its
//! files are in the archive that the kernel unpacks into memory.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

#[path = "../common/mod.rs"]
mod common;

/// Emulates machines.
const EMULATOR: &str = "qemu-system-x86_64";
/// Programs of this machine that the guest has, too.
const PROGRAMS: [&str; 8] = [
    "/bin/cat",
    "/bin/kmod",
    "/bin/mkdir",
    "/bin/sh",
    "/bin/sleep",
    "/bin/systemctl",
    "/lib/systemd/systemd",
    "/usr/bin/perl",
];
/// Whoever waits longer for a machine waits in vain, seconds.
const LIMIT_S: &str = "280";

/// What machines are made of.
pub struct Parts {
    kernel: PathBuf,
    archive: PathBuf,
}

impl Parts {
    /// Puts them together. The error says what is not there.
    pub fn find() -> Result<Self, String> {
        let install = "(cargo xtask install)";
        if Command::new(EMULATOR).arg("--version").output().is_err() {
            return Err(format!("{EMULATOR} is not installed {install}"));
        }
        let kernel = common::built("guest-kernel/INSTALLED")
            .and_then(|note| note.parent().map(Path::to_owned))
            .ok_or(format!("there is no kernel for a guest {install}"))?;
        let program =
            common::program().ok_or("build the program first (cargo build -p quorate)")?;
        if let Some(missing) = PROGRAMS.iter().find(|program| !Path::new(program).exists()) {
            return Err(format!("{missing} is not there"));
        }
        let archive = Path::new(env!("CARGO_TARGET_TMPDIR")).join("watchdog-guest.cpio");
        fs::write(&archive, files(&kernel, &program)).expect("the target directory has room");
        Ok(Self {
            kernel: kernel.join("vmlinux"),
            archive,
        })
    }
}

/// All files of the guest.
fn files(kernel: &Path, program: &Path) -> Vec<u8> {
    let mut archive = Archive::default();
    let stripped = Path::new(env!("CARGO_TARGET_TMPDIR")).join("watchdog-guest-quorate");
    let strip = Command::new("strip")
        .arg("-o")
        .args([&stripped, program])
        .status();
    assert!(strip.is_ok_and(|status| status.success()), "strip fails");
    archive.copy("/usr/sbin/quorate", &stripped);
    for program in PROGRAMS {
        archive.copy(program, Path::new(program));
    }
    let libraries = Command::new("ldd").args(PROGRAMS).arg(program).output();
    let libraries = libraries.expect("ldd comes with the C library").stdout;
    let libraries = String::from_utf8(libraries).expect("paths");
    // `NAME => PATH (ADDRESS)`, or `PATH (ADDRESS)`; a line with a colon names the program.
    let libraries: BTreeSet<&str> = libraries
        .split_whitespace()
        .filter(|word| word.starts_with('/') && !word.ends_with(':'))
        .collect();
    for library in libraries {
        archive.copy(library, Path::new(library));
    }
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    for unit in ["quorate.service", "quorate-sessions.target"] {
        let from = here.join("../../packaging/systemd").join(unit);
        archive.copy(&format!("/lib/systemd/system/{unit}"), &from);
    }
    for unit in ["sysinit.target", "basic.target", "shutdown.target"] {
        let path = format!("/lib/systemd/system/{unit}");
        archive.copy(&path, Path::new(&path));
    }
    for module in ["watchdog.ko", "i6300esb.ko"] {
        archive.copy(&format!("/guest/{module}"), &kernel.join(module));
    }
    let console = "StandardOutput=file:/dev/console\nStandardError=file:/dev/console\n";
    archive.text(
        "/etc/systemd/system/quorate.service.d/console.conf",
        &format!("[Service]\n{console}"),
    );
    archive.copy("/guest/common.sh", &here.join("tests/watchdog/common.sh"));
    for script in ["facts", "life"] {
        let path = format!("/guest/{script}.sh");
        archive.copy(&path, &here.join(format!("tests/watchdog/{script}.sh")));
        archive.text(
            &format!("/lib/systemd/system/{script}.service"),
            &format!("[Unit]\nAllowIsolate=yes\n[Service]\nExecStart=/bin/sh {path}\n{console}"),
        );
    }
    archive.text("/etc/passwd", "root:x:0:0:root:/root:/bin/sh\n");
    archive.text("/etc/group", "root:x:0:\n");
    archive.text("/etc/machine-id", "0123456789abcdef0123456789abcdef\n");
    for (link, target) in [
        ("/init", "/lib/systemd/systemd"),
        ("/sbin/insmod", "/bin/kmod"),
    ] {
        archive.entry(link, 0o120_777, target.as_bytes());
    }
    for directory in ["/dev", "/proc", "/run", "/sys", "/tmp", "/var/lib"] {
        archive.directory(directory);
    }
    archive.end()
}

/// A cpio archive in the form that kernels unpack (`newc`).
#[derive(Default)]
struct Archive {
    bytes: Vec<u8>,
    directories: BTreeSet<String>,
}

impl Archive {
    /// What is at `from` on this machine.
    fn copy(&mut self, path: &str, from: &Path) {
        let read = || Ok::<_, std::io::Error>((fs::metadata(from)?, fs::read(from)?));
        let (about, content) = read().unwrap_or_else(|e| panic!("{}: {e}", from.display()));
        self.entry(path, about.permissions().mode(), &content);
    }

    fn text(&mut self, path: &str, content: &str) {
        self.entry(path, 0o100_644, content.as_bytes());
    }

    fn entry(&mut self, path: &str, mode: u32, content: &[u8]) {
        if let Some((parent, _)) = path.rsplit_once('/') {
            self.directory(parent);
        }
        self.write(path, mode, content);
    }

    fn directory(&mut self, path: &str) {
        if path.is_empty() || !self.directories.insert(path.to_owned()) {
            return;
        }
        if let Some((parent, _)) = path.rsplit_once('/') {
            self.directory(parent);
        }
        self.write(path, 0o040_755, &[]);
    }

    fn write(&mut self, path: &str, mode: u32, content: &[u8]) {
        let name = path.trim_start_matches('/');
        // Magic, then 13 numbers: inode, mode, owner, group, links, time, size, two devices, the name's size, checksum.
        let number = self.bytes.len();
        let numbers = [
            number,
            mode as usize,
            0,
            0,
            1,
            0,
            content.len(),
            0,
            0,
            0,
            0,
            name.len() + 1,
            0,
        ];
        self.bytes.extend(b"070701");
        for number in numbers {
            write!(self.bytes, "{number:08x}").expect("memory takes it");
        }
        self.bytes.extend(name.as_bytes());
        self.bytes.push(0);
        self.pad();
        self.bytes.extend(content);
        self.pad();
    }

    fn pad(&mut self) {
        self.bytes.resize(self.bytes.len().next_multiple_of(4), 0);
    }

    fn end(mut self) -> Vec<u8> {
        self.write("TRAILER!!!", 0, &[]);
        self.bytes
    }
}

/// A machine that runs.
pub struct Machine {
    emulator: Child,
    console: PathBuf,
}

/// What became of one.
pub struct Ended {
    /// What its script told, line by line.
    pub told: Vec<String>,
    /// Its watchdog has reset it.
    pub was_reset_by_watchdog: bool,
    /// All that it printed.
    pub console: String,
}

impl Machine {
    /// Boots one that runs this script, and ends when it is reset.
    pub fn start(parts: &Parts, script: &str) -> Self {
        let console = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("watchdog-{script}.log"));
        // Also when this test is killed.
        let mut emulator = Command::new("timeout")
            .args([LIMIT_S, EMULATOR, "-nodefaults", "-no-reboot"])
            .args(["-display", "none", "-m", "512", "-device", "i6300esb"])
            // The same on every machine that tests. With the emulator's defaults some guests hang while they boot.
            .args(["-accel", "tcg,thread=single", "-cpu", "qemu64,-tsc"])
            .args(["-qmp", "stdio", "-serial"])
            .arg(format!("file:{}", console.display()))
            .arg("-kernel")
            .arg(&parts.kernel)
            .arg("-initrd")
            .arg(&parts.archive)
            .arg("-append")
            .arg(format!(
                "console=ttyS0 quiet systemd.unit={script}.service systemd.show_status=no systemd.log_target=console"
            ))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("coreutils have timeout");
        // It tells no events before.
        let commands = emulator.stdin.as_mut().expect("it is piped");
        writeln!(commands, r#"{{"execute": "qmp_capabilities"}}"#).expect("it reads");
        Self { emulator, console }
    }

    /// Waits until it has ended.
    pub fn ended(mut self) -> Ended {
        let events = BufReader::new(self.emulator.stdout.take().expect("it is piped"));
        let was_reset_by_watchdog = events
            .lines()
            .map_while(Result::ok)
            .filter(|event| event.contains(r#""event": "WATCHDOG""#))
            .count()
            == 1;
        self.emulator.wait().expect("it is this process's child");
        let console = fs::read(&self.console).expect("the emulator has written it");
        let console = String::from_utf8_lossy(&console).into_owned();
        let told = console
            .lines()
            .filter_map(|line| line.trim_end().strip_prefix("TOLD ").map(str::to_owned));
        Ended {
            told: told.collect(),
            was_reset_by_watchdog,
            console,
        }
    }
}
