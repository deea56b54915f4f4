//! Installs what the lab, the agents and the tests need: Debian packages, without starting their daemons, and a client from PyPI.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// Packages for the lab, and the agents with what they manage.
pub const PACKAGES: [&str; 28] = [
    "cluster-glue",
    "curl",
    "dbus",
    "drbd-utils",
    "e2fsprogs",
    "fence-agents",
    "iproute2",
    "iptables",
    "iputils-ping",
    "ipmitool",
    "kmod",
    "libfaketime",
    "libxml2-utils",
    "mariadb-client",
    "mariadb-server",
    "memcached",
    "openipmi",
    "pacemaker-cli-utils",
    "pacemaker-common",
    "pacemaker-resource-agents",
    "procps",
    "prometheus-hacluster-exporter",
    "python3-pika",
    "python3-pip",
    "rabbitmq-server",
    "resource-agents",
    "systemd",
    "systemd-container",
];

/// The token cache client of the tests and what speaks to Memcached for it, from PyPI.
const TOKEN_CLIENT: [&str; 2] = ["dogpile.cache==1.5.0", "pymemcache==4.0.0"];

/// Packages for Galera and the load balancer before it.
pub const GALERA_PACKAGES: [&str; 7] = [
    "galera-4",
    "galera-arbitrator-4",
    "haproxy",
    "libxml2-utils",
    "mariadb-backup",
    "rsync",
    "socat",
];

/// Packages for `quorate up` on lab hosts.
pub const SITE_PACKAGES: [&str; 3] = ["openssh-client", "openssh-server", "psmisc"];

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

/// Keystone, Nova and their clients.
pub const OPENSTACK_PACKAGES: [&str; 6] = [
    "keystone",
    "nova-api",
    "nova-conductor",
    "python3-memcache",
    "python3-novaclient",
    "python3-pymysql",
];

/// Packages for the test of a watchdog in a virtual machine.
pub const GUEST_PACKAGES: [&str; 2] = ["qemu-system-x86", "xz-utils"];

/// Packages for a lab of virtual machines.
pub const VM_PACKAGES: [&str; 11] = [
    "dbus",
    "e2fsprogs",
    "iproute2",
    "ipmitool",
    "kmod",
    "mmdebstrap",
    "openipmi",
    "openssh-client",
    "qemu-system-x86",
    "qemu-utils",
    "xz-utils",
];

/// Packages for the comparison with the peer.
pub const PEER_PACKAGES: [&str; 3] = ["pacemaker", "corosync", "crmsh"];

/// Packages for the test of PostgreSQL. Its agent depends on Pacemaker.
pub const POSTGRESQL_PACKAGES: [&str; 2] = ["postgresql", "resource-agents-paf"];

/// What the packages' daemons are told when they want to start while being installed.
const POLICY: &str = "#!/bin/sh\n# While a task of this project installs packages: no daemon starts by itself.\nexit 101\n";

/// Installs the packages that are named behind the policy. No daemon starts by it, nor at the next boot: nobody has asked for one. A shell
/// sees to that, since it cleans up also when this task is interrupted. A policy that is there already is its owner's, unless an earlier run
/// was killed over it. Where there was no systemd, nothing starts at boot. No package is removed to make room.
const INSTALL: &str = r#"
policy=/usr/sbin/policy-rc.d
text=$1
shift
units() { find /etc/systemd/system -path '*.wants/*' '(' -name '*.service' -o -name '*.socket' ')' -printf '%f\n' | sort -u; }
before=$(units)
has_systemd=$(command -v systemctl)
if [ ! -e $policy ] || [ "$(cat $policy)" = "$(printf %s "$text")" ]; then
    printf %s "$text" > $policy && chmod 755 $policy || exit 1
    ours=1
fi
end() {
    [ -z "$ours" ] || rm -f $policy
    [ -n "$has_systemd" ] || return 0
    for unit in $(units); do
        printf '%s\n' "$before" | grep -qxF -- "$unit" || systemctl --quiet disable "$unit" 2> /dev/null
    done
    return 0
}
trap end EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
apt-get update -q && apt-get install -q -y --no-remove --no-install-recommends "$@"
"#;

/// Hosts on this machine can be made by root only; who is not is told at once what else is missing.
pub fn ensure_root(packages: &[&str]) -> Result<(), String> {
    if is_root() {
        return Ok(());
    }
    let rest = match missing(packages).as_slice() {
        [] => "the Debian packages that it needs are installed, so run it as root".to_owned(),
        missing => format!(
            "run it as root, then it also installs the Debian packages that are missing here; or do that yourself: {}",
            command(missing)
        ),
    };
    Err(format!(
        "it makes hosts on this machine, which root may do only; {rest}"
    ))
}

/// How to get packages; their daemons would only be in the way.
fn command(packages: &[&str]) -> String {
    format!(
        "`apt-get install {}` (none of their daemons is needed: disable them)",
        packages.join(" ")
    )
}

fn missing<'a>(packages: &[&'a str]) -> Vec<&'a str> {
    packages.iter().copied().filter(|p| !installed(p)).collect()
}

/// Makes sure that the packages are there. The error says what is missing and how to get it.
pub fn ensure(packages: &[&str]) -> Result<(), String> {
    let missing = missing(packages);
    if missing.is_empty() {
        return Ok(());
    }
    if !Path::new("/usr/bin/apt-get").exists() {
        return Err(format!(
            "this is no Debian; what these packages contain is needed: {}",
            missing.join(" ")
        ));
    }
    if !is_root() {
        return Err(format!(
            "Debian packages are missing; as root: {}",
            command(&missing)
        ));
    }
    println!("installing {}", missing.join(" "));
    let what = missing.join(" ");
    let status = Command::new("sh")
        .args(["-c", INSTALL, "sh", POLICY])
        .args(&missing)
        .env("DEBIAN_FRONTEND", "noninteractive")
        .stdin(Stdio::null())
        .status();
    match status {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(conflict(&what, &simulate_install(&missing))
            .unwrap_or_else(|| format!("`apt-get install {what}` failed: {status}"))),
        Err(error) => Err(format!("a shell cannot be run: {error}")),
    }
}

/// What apt would do if it were allowed to remove packages.
fn simulate_install(packages: &[&str]) -> String {
    let output = Command::new("apt-get")
        .args(["install", "--simulate", "--no-install-recommends"])
        .args(packages)
        .stdin(Stdio::null())
        .output();
    let stdout = output.map(|output| output.stdout).unwrap_or_default();
    String::from_utf8_lossy(&stdout).into_owned()
}

/// The error for an installation that would remove packages, if apt's `simulation` of it shows that.
fn conflict(wanted: &str, simulation: &str) -> Option<String> {
    let removed: Vec<&str> = simulation
        .lines()
        .filter_map(|line| line.strip_prefix("Remv ").or(line.strip_prefix("Purg ")))
        .filter_map(|rest| rest.split_whitespace().next())
        .collect();
    (!removed.is_empty()).then(|| {
        format!(
            "installing {wanted} would remove {}, so nothing was installed. Resolve the conflict with `apt-get install \
             --no-install-recommends {wanted}`, then run this task again. If the installed package is a backport, add \
             `PACKAGE/bookworm` to downgrade it instead",
            removed.join(" ")
        )
    })
}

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

/// Whether this process may install packages and make labs.
pub fn is_root() -> bool {
    fs::read_to_string("/proc/self/status").is_ok_and(|status| {
        status
            .lines()
            .any(|line| line.starts_with("Uid:") && line.split_whitespace().nth(2) == Some("0"))
    })
}

fn installed(package: &str) -> bool {
    let output = Command::new("dpkg-query")
        .args(["-W", "-f", "${Status}", package])
        .stderr(Stdio::null())
        .output();
    output.is_ok_and(|output| output.stdout == b"install ok installed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_conflict_names_the_packages_that_apt_would_remove() {
        let installs = "Inst seabios (1.16.2-1 Debian:12.15/oldstable [all])\n";
        assert_eq!(conflict("qemu-system-x86", installs), None);
        let removes = "Remv qemu-utils [1:10.0.2+ds-2+deb13u1~bpo12+1]\nPurg ovmf [2022.11-6]\n";
        let error = conflict("qemu-system-x86", &format!("{removes}{installs}"));
        let error = error.expect("a conflict");
        assert!(error.contains("would remove qemu-utils ovmf,"), "{error}");
    }
}
