//! What differs between distributions, apart from the packages and paths of each service, which that service selects by [`Family`].

/// A distribution that a site file can name.
#[derive(Debug, PartialEq, Eq)]
pub struct Distribution {
    /// Its name in a site file.
    pub name: &'static str,
    /// The start of `ID-VERSION_ID` in `/etc/os-release`.
    pub release: &'static str,
    /// Whether the project's tests run on it.
    pub is_tested: bool,
    pub family: Family,
    /// The script file for its package manager and initramfs.
    pub scripts: &'static str,
    /// Packages for every host on which `up` sets up a service.
    pub base_packages: &'static [&'static str],
    /// Where packages put systemd units.
    pub unit_directory: &'static str,
}

/// Distributions that share the names of packages and the paths of services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    Debian,
    Suse,
}

/// Every supported distribution; the first is the default.
pub static ALL: [Distribution; 2] = [
    Distribution {
        name: "debian-12",
        release: "debian-12",
        is_tested: true,
        family: Family::Debian,
        scripts: include_str!("debian.sh"),
        base_packages: &["resource-agents", "iproute2", "kmod", "dbus", "psmisc"],
        unit_directory: "/lib/systemd/system",
    },
    Distribution {
        name: "opensuse",
        release: "opensuse",
        is_tested: false,
        family: Family::Suse,
        scripts: include_str!("suse.sh"),
        base_packages: &["resource-agents", "iproute2", "kmod", "dbus-1", "psmisc"],
        unit_directory: "/usr/lib/systemd/system",
    },
];
