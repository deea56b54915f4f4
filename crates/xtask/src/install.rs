//! Installs what the lab, the agents and the tests need: Debian packages, without starting their daemons, and a client from PyPI.

use std::fs;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};

pub use quorate_e2e::packages::*;

/// The token cache client of the tests and what speaks to Memcached for it, from PyPI.
const TOKEN_CLIENT: [&str; 2] = ["dogpile.cache==1.5.0", "pymemcache==4.0.0"];

/// Packages for the tests of `contrib/`.
pub const CONTRIB_PACKAGES: [&str; 3] = ["ansible-core", "python3-venv", "sudo"];

/// Packages for the tests of the web page, the terminal view, the metrics and the packages.
pub const CONSOLE_PACKAGES: [&str; 9] = [
    "bash-completion",
    "chromium",
    "fish",
    "fonts-dejavu-core",
    "lintian",
    "prometheus",
    "rpm",
    "tmux",
    "zsh",
];

/// Salt is not in Debian 12.
const SALT: &str = "salt==3008.4";

/// Packages for the test of a watchdog in a virtual machine.
pub const GUEST_PACKAGES: [&str; 2] = ["qemu-system-x86", "xz-utils"];

/// Packages for the test of PostgreSQL. Its agent depends on Pacemaker.
pub const POSTGRESQL_PACKAGES: [&str; 2] = ["postgresql", "resource-agents-paf"];

/// Makes sure that the token cache client of the tests lies in `token-client` of the target directory. It is of no use to who may make no
/// hosts, and only one test needs it: without it that one is skipped.
pub fn ensure_token_client() {
    if is_root()
        && let Err(problem) = token_client()
    {
        eprintln!("WARNING: the test with a token cache client will be skipped: {problem}");
    }
}

fn token_client() -> Result<(), String> {
    let (directory, wanted) = (target().join("token-client"), TOKEN_CLIENT.join(" "));
    let note = directory.join("INSTALLED");
    if fs::read_to_string(&note).is_ok_and(|there| there == wanted) {
        return Ok(());
    }
    println!("installing {wanted}");
    // What is there of another version counts no more, whatever becomes of this one.
    let _ = fs::remove_file(&note);
    // The distribution's own Python: it is what the lab's hosts have.
    let status = Command::new("/usr/bin/python3")
        .args(["-m", "pip", "install", "--quiet", "--upgrade"])
        .args(["--retries", "1", "--target"])
        .arg(&directory)
        .args(TOKEN_CLIENT)
        .env("PIP_ROOT_USER_ACTION", "ignore")
        .stdin(Stdio::null())
        .status();
    if !status.is_ok_and(|status| status.success()) {
        return Err(format!(
            "`pip install --target {} {wanted}` failed",
            directory.display()
        ));
    }
    fs::write(&note, wanted).map_err(|error| format!("cannot write {}: {error}", note.display()))
}

/// Makes sure that the target directory has a Python environment with packages from PyPI, which provide `program`. Returns its `bin`.
pub fn python_environment(name: &str, packages: &[&str], program: &str) -> Result<PathBuf, String> {
    let directory = std::path::absolute(target().join(name)).map_err(|error| error.to_string())?;
    let script = r#"directory=$1; shift; /usr/bin/python3 -m venv "$directory" && "$directory/bin/pip" install --quiet "$@" >&2"#;
    let mut install = Command::new("sh");
    install
        .args(["-c", script, "sh"])
        .arg(&directory)
        .args(packages);
    let is_there = directory.join("bin").join(program).exists()
        || install.status().is_ok_and(|status| status.success());
    is_there
        .then(|| directory.join("bin"))
        .ok_or_else(|| format!("`pip install {}` failed", packages.join(" ")))
}

/// Installs Salt for a test that is skipped without it.
pub fn ensure_salt() {
    if let Err(problem) = python_environment("salt", &[SALT], "salt-call") {
        eprintln!("WARNING: the test of the Salt state will be skipped: {problem}");
    }
}

/// Adds rustfmt and clippy to a toolchain that rustup installed without them. If that fails, the steps that need them fail.
pub fn ensure_lint_tools() {
    let succeeds =
        |command: &mut Command| command.output().is_ok_and(|output| output.status.success());
    for (subcommand, component) in [("fmt", "rustfmt"), ("clippy", "clippy")] {
        if !succeeds(&mut crate::verify::cargo(&[subcommand, "--version"]))
            && !succeeds(Command::new("rustup").args(["component", "add", component]))
        {
            eprintln!(
                "error: {component} is missing, and `rustup component add {component}` failed"
            );
        }
    }
}

/// Unpacks Debian's kernel into a directory, without installing it: a machine that boots another one by that has not been asked.
const KERNEL: &str = r#"
set -e
cd "$1"
package=$(apt-cache depends linux-image-amd64 | sed -n 's/^ *Depends: //p' | head -n 1)
apt-get download -q "$package"
dpkg-deb -x "$package"_*.deb .
cp boot/vmlinuz-* vmlinuz
cp lib/modules/*/kernel/drivers/watchdog/watchdog.ko lib/modules/*/kernel/drivers/watchdog/i6300esb.ko .
rm -r ./*.deb boot lib usr
"#;

/// Makes sure that `guest-kernel` of the target directory has a kernel for the test of a watchdog, which is skipped without.
pub fn ensure_guest_kernel() {
    if let Err(problem) = ensure(&GUEST_PACKAGES).and_then(|()| guest_kernel()) {
        eprintln!("WARNING: the test with a real watchdog will be skipped: {problem}");
    }
}

fn guest_kernel() -> Result<(), String> {
    let directory = target().join("guest-kernel");
    let note = directory.join("INSTALLED");
    if note.exists() {
        return Ok(());
    }
    println!("unpacking a kernel for virtual machines");
    let _ = fs::remove_dir_all(&directory);
    let failed = |error| {
        format!(
            "cannot unpack a kernel into {}: {error}",
            directory.display()
        )
    };
    fs::create_dir_all(&directory).map_err(failed)?;
    let status = Command::new("sh")
        .args(["-c", KERNEL, "sh"])
        .arg(&directory)
        .stdin(Stdio::null())
        .status()
        .map_err(failed)?;
    if !status.success() {
        return Err(
            "Debian's linux-image-amd64 cannot be downloaded; `apt-get update` may help".to_owned(),
        );
    }
    let image = fs::read(directory.join("vmlinuz")).map_err(failed)?;
    let kernel = decompressed(&image).ok_or("the kernel's image is in a form that is not known")?;
    fs::write(directory.join("vmlinux"), kernel).map_err(failed)?;
    fs::write(&note, "").map_err(failed)
}

/// The kernel itself: an emulated processor would take half a minute for this (`Documentation/x86/boot.rst`).
fn decompressed(image: &[u8]) -> Option<Vec<u8>> {
    let number = |at: usize| {
        let bytes = image.get(at..at + 4)?.try_into().ok()?;
        usize::try_from(u32::from_le_bytes(bytes)).ok()
    };
    let setup_sectors = usize::from(*image.get(0x1f1)?);
    let from = (setup_sectors + 1) * 512 + number(0x248)?;
    let packed = image.get(from..from + number(0x24c)?)?;
    let mut xz = Command::new("xz")
        .args(["--decompress", "--stdout", "--single-stream"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .ok()?;
    let mut input = xz.stdin.take()?;
    let output = std::thread::scope(|scope| {
        // What follows the stream, its size, is not read.
        scope.spawn(move || input.write_all(packed));
        xz.wait_with_output()
    });
    output
        .ok()
        .map(|output| output.stdout)
        .filter(|kernel| kernel.starts_with(b"\x7fELF"))
}

/// Where cargo builds.
fn target() -> PathBuf {
    std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| "target".into(), PathBuf::from)
}
