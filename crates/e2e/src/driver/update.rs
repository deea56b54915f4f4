//! A rolling update to packages that are rebuilt with a later version.

use quorate_lab::run::{command, run};
use quorate_lab::{Lab, LabError};

use crate::Workstation;
use crate::wait::failure;

/// One for each kind of server.
const PACKAGES: [&str; 5] = [
    "galera-arbitrator-4",
    "haproxy",
    "mariadb-server-core",
    "memcached",
    "rabbitmq-server",
];

/// Arguments: the mirror, the repository of updates, what is added to each version, and the packages.
const REBUILD: &str = r#"set -eu; mirror=$1 suffix=$3; cd "$2"; shift 3
    for package; do
        dpkg-deb --raw-extract "$(ls -v "$mirror/${package}"_*.deb | tail -n 1)" unpacked
        sed -i "s/^Version: .*/&$suffix/" unpacked/DEBIAN/control
        dpkg-deb -Znone --build unpacked "$package.deb" >/dev/null
        rm -r unpacked
    done
    apt-ftparchive packages . >Packages"#;

/// Arguments: the end of the new versions, and the packages. It prints what is still old, on disk or in memory.
const LEFT_BEHIND: &str = r#"suffix=$1; shift
    dpkg-query -W -f '${db:Status-Status} ${Package} ${Version}\n' "$@" 2>/dev/null | grep ^installed | grep -vF -e "$suffix"
    ls -l /proc/[0-9]*/exe 2>/dev/null | grep deleted
    true"#;

/// Rebuilds the servers' packages, and runs `quorate up --upgrade`.
pub fn update_packages(lab: &Lab, workstation: &Workstation) -> Result<(), LabError> {
    let distribution = lab
        .distribution()?
        .ok_or_else(|| failure("the hosts have no package mirror"))?;
    // The mirror has only the packages of the sites that this machine has built.
    distribution.provide(&PACKAGES)?;
    let now = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    let suffix = format!("+lab{}", now.as_secs());
    run(command(["sh", "-c", REBUILD, "sh"])
        .args([distribution.mirror(), lab.updates()])
        .arg(&suffix)
        .args(PACKAGES))?;
    let mut up = workstation.up(&["--yes", "--upgrade"]);
    if !(up.stdout(std::io::stderr()).status()).is_ok_and(|it| it.success()) {
        return Err(failure("`quorate up --upgrade` failed"));
    }
    lab.hosts().iter().try_for_each(|host| {
        let words = ["sh", "-c", LEFT_BEHIND, "sh", &suffix];
        match host.run(words.into_iter().chain(PACKAGES))?.trim() {
            "" => Ok(()),
            left => Err(failure(format!("{} still has {left}", host.name()))),
        }
    })
}
