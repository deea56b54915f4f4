//! What differs between distributions, apart from the packages and paths of each service, which that service selects by [`Family`].

/// A distribution that a site file can name.
#[derive(Debug, PartialEq, Eq)]
pub struct Distribution {
    /// Its name in a site file.
    pub name: &'static str,
    /// The starts of `ID-VERSION_ID` in `/etc/os-release`.
    releases: &'static [&'static str],
    /// Whether the project's tests run on it.
    pub is_tested: bool,
    pub family: Family,
    /// The script file for its package manager and initramfs.
    pub scripts: &'static str,
    /// Packages for every host on which `up` sets up a service.
    pub base_packages: &'static [&'static str],
    /// The series of its packages, as far as they are known.
    pub versions: &'static [(&'static str, &'static str)],
    /// Where packages put systemd units.
    pub unit_directory: &'static str,
    pub fence_agents: FenceAgents,
    /// Its RabbitMQ is older than 4, which has removed mirroring.
    pub can_mirror_queues: bool,
    /// Its oslo.messaging, 14.7 or later, can make reply and fanout queues quorum queues.
    pub can_replicate_replies: bool,
    /// Its OpenStack, 2025.1 or later, has a module for each API. Later releases have no WSGI scripts.
    pub has_wsgi_modules: bool,
    /// Its MariaDB, 11.6 or later, fails an update of a row that has changed since the transaction's snapshot.
    pub has_snapshot_isolation: bool,
}

/// Distributions that share the names of packages and the paths of services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    Debian,
    Suse,
}

/// How a distribution packages the fence agents.
#[derive(Debug, PartialEq, Eq)]
pub enum FenceAgents {
    Together(&'static [&'static str]),
    /// Each is in `fence-agents-NAME`.
    Apart,
}

/// The value of `distribution` that leaves the choice to `up`.
pub const AUTO: &str = "auto";

/// The oldest series that the generated settings work with.
pub const OLDEST: [(&str, &str); 3] = [
    ("mariadb-server", "10.11"),
    ("haproxy", "2.6"),
    ("rabbitmq-server", "3.10"),
];

const DEBIAN_13: Distribution = Distribution {
    name: "debian-13",
    releases: &["debian-13"],
    is_tested: true,
    family: Family::Debian,
    scripts: include_str!("debian.sh"),
    base_packages: &["resource-agents", "iproute2", "kmod", "dbus", "psmisc"],
    versions: &[
        ("mariadb-server", "11.8"),
        ("galera-4", "26.4"),
        ("haproxy", "3.0"),
        ("rabbitmq-server", "4.0"),
        ("python3-keystone", "27"),
    ],
    unit_directory: "/lib/systemd/system",
    fence_agents: FenceAgents::Apart,
    can_mirror_queues: false,
    can_replicate_replies: true,
    has_wsgi_modules: true,
    has_snapshot_isolation: true,
};

const DEBIAN_12: Distribution = Distribution {
    name: "debian-12",
    releases: &["debian-12"],
    fence_agents: FenceAgents::Together(&["fence-agents"]),
    versions: &[
        ("mariadb-server", "10.11"),
        ("galera-4", "26.4"),
        ("haproxy", "2.6"),
        ("rabbitmq-server", "3.10"),
        ("python3-keystone", "22"),
    ],
    can_mirror_queues: true,
    can_replicate_replies: false,
    has_wsgi_modules: false,
    has_snapshot_isolation: false,
    ..DEBIAN_13
};

const UBUNTU_24: Distribution = Distribution {
    name: "ubuntu-24.04",
    releases: &["ubuntu-24.04"],
    is_tested: false,
    base_packages: &[
        "resource-agents-base",
        "resource-agents-extra",
        "iproute2",
        "kmod",
        "dbus",
        "psmisc",
    ],
    fence_agents: FenceAgents::Together(&["fence-agents-base", "fence-agents-extra"]),
    versions: &[
        ("mariadb-server", "10.11"),
        ("galera-4", "26.4"),
        ("haproxy", "2.8"),
        ("rabbitmq-server", "3.12"),
        ("python3-keystone", "25"),
    ],
    can_replicate_replies: true,
    ..DEBIAN_12
};

/// Every supported distribution; the first is the default for new sites.
pub static ALL: [Distribution; 5] = [
    DEBIAN_13,
    DEBIAN_12,
    UBUNTU_24,
    Distribution {
        name: "ubuntu-26.04",
        releases: &["ubuntu-26.04"],
        versions: &[
            ("mariadb-server", "11.8"),
            ("galera-4", "26.4"),
            ("haproxy", "3.2"),
            ("python3-keystone", "29"),
        ],
        can_mirror_queues: false,
        has_wsgi_modules: true,
        has_snapshot_isolation: true,
        ..UBUNTU_24
    },
    Distribution {
        name: "opensuse",
        releases: &["opensuse", "sles"],
        is_tested: false,
        family: Family::Suse,
        scripts: include_str!("suse.sh"),
        base_packages: &["resource-agents", "iproute2", "kmod", "dbus-1", "psmisc"],
        versions: &[],
        unit_directory: "/usr/lib/systemd/system",
        fence_agents: FenceAgents::Together(&["fence-agents"]),
        ..DEBIAN_13
    },
];

/// What a site file without `distribution` means until a host has been asked.
pub static UNSTATED: &Distribution = &ALL[1];

impl Distribution {
    pub fn is_ubuntu(&self) -> bool {
        self.name.starts_with("ubuntu")
    }

    /// Whether a host with this `ID-VERSION_ID` runs it.
    pub fn is_release(&self, release: &str) -> bool {
        self.releases.iter().any(|it| release.starts_with(it))
    }
}

/// The names of all, for a message.
pub fn names() -> String {
    ALL.each_ref().map(|it| it.name).join(", ")
}
