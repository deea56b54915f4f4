//! Installs the Debian packages that labs and their services need, without starting their daemons.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

/// What boots lab hosts.
pub const LAB: &[&str] = &[
    "dbus",
    "e2fsprogs",
    "ipmitool",
    "iproute2",
    "kmod",
    "openipmi",
    "procps",
    "systemd",
    "systemd-container",
];

/// What builds bare hosts, and the clients of a site. Its services are installed on the hosts only.
pub const SITE: &[&str] = &[
    "apt-utils",
    "curl",
    "debian-archive-keyring",
    "mariadb-client",
    "mmdebstrap",
    "openssh-client",
    "python3-aiosmtpd",
    "socat",
];

/// MariaDB with Debian's agents, for hosts that boot this machine's root.
pub const MYSQL: &[&str] = &[
    "cluster-glue",
    "curl",
    "fence-agents",
    "mariadb-server",
    "psmisc",
    "resource-agents",
];

/// The same for Galera, beside [`MYSQL`].
pub const GALERA: &[&str] = &[
    "galera-4",
    "galera-arbitrator-4",
    "haproxy",
    "iptables",
    "libxml2-utils",
    "mariadb-backup",
    "pacemaker-resource-agents",
    "rsync",
    "socat",
];

/// The same for RabbitMQ and Memcached.
pub const RABBITMQ: &[&str] = &[
    "fence-agents",
    "iptables",
    "memcached",
    "pacemaker-resource-agents",
    "python3-pika",
    "rabbitmq-server",
    "resource-agents",
];

/// What `quorate up` needs on such hosts, beside the services.
pub const UP: &[&str] = &[
    "age",
    "logrotate",
    "nftables",
    "openssh-client",
    "openssh-server",
    "openssl",
    "zstd",
];

/// The OpenStack services on such hosts.
pub const OPENSTACK: &[&str] = &[
    "glance-api",
    "keystone",
    "neutron-api",
    "nova-api",
    "nova-conductor",
    "nova-scheduler",
    "placement-api",
    "python3-memcache",
    "python3-pymysql",
];

/// What boots virtual machines.
pub const VM: &[&str] = &[
    "dbus",
    "e2fsprogs",
    "ipmitool",
    "iproute2",
    "kmod",
    "mmdebstrap",
    "openipmi",
    "openssh-client",
    "qemu-system-x86",
    "qemu-utils",
    "xz-utils",
];

/// Pacemaker, for comparisons and migrations.
pub const PEER: &[&str] = &["corosync", "crmsh", "pacemaker", "pacemaker-cli-utils"];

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
log=$({ apt-get update -q && apt-get install -q -y --no-remove --no-install-recommends "$@"; } 2>&1) ||
    { printf '%s\n' "$log" | tail -n 30; exit 1; }
"#;

/// Fails with the reason if this machine cannot run lab hosts.
pub fn check_machine() -> Result<(), String> {
    let script = include_str!("../../lab/assets/check-machine.sh");
    match Command::new("sh").args(["-c", script]).output() {
        Ok(output) if output.status.success() => Ok(()),
        Ok(output) => Err(String::from_utf8_lossy(&output.stdout).trim().to_owned()),
        Err(error) => Err(format!("cannot run a shell: {error}")),
    }
}

/// How to get packages; their daemons would only be in the way.
fn command(packages: &[&str]) -> String {
    format!(
        "`apt-get install {}` (none of their daemons is needed: disable them)",
        packages.join(" ")
    )
}

/// Those of the packages that are not installed.
pub fn missing<'a>(packages: &[&'a str]) -> Vec<&'a str> {
    // Debian's QEMU conflicts with its backports, so one from elsewhere is accepted.
    let has_emulator = || Path::new("/usr/bin/qemu-system-x86_64").exists();
    let is_there = |it: &str| installed(it) || it == "qemu-system-x86" && has_emulator();
    let unique = std::collections::BTreeSet::from_iter(packages.iter().copied());
    unique.into_iter().filter(|p| !is_there(p)).collect()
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
    let what = missing.join(" ");
    // Standard output is for a task's result, which may be JSON.
    eprintln!("Installing these Debian packages, with their services disabled: {what}");
    let status = Command::new("sh")
        .args(["-c", INSTALL, "sh", POLICY])
        .args(&missing)
        .env("DEBIAN_FRONTEND", "noninteractive")
        .stdin(Stdio::null())
        .stdout(std::io::stderr())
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
