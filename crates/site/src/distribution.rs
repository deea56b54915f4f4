//! Package names, paths and commands, one table for each distribution.

/// What differs between distributions.
#[derive(Debug, PartialEq, Eq)]
pub struct Distribution {
    /// Its name in a site file.
    pub name: &'static str,
    /// The start of `ID-VERSION_ID` in `/etc/os-release`.
    pub release: &'static str,
    /// Whether the project's tests run on it.
    pub is_tested: bool,
    /// Succeeds if the package `$1` is installed.
    pub is_installed: &'static str,
    /// Installs the packages `$@` without starting their services.
    pub install: &'static str,
    /// Succeeds if the file `$1` is as its package installed it.
    pub is_pristine: &'static str,
    /// Packages for every host.
    pub base_packages: &'static [&'static str],
    /// Packages for the database, load balancer and cache of a controller.
    pub controller_packages: &'static [&'static str],
    /// Galera's arbitrator.
    pub arbitrator_packages: &'static [&'static str],
    /// Packages for a server with shared disks.
    pub storage_packages: &'static [&'static str],
    /// The initramfs of the running kernel, and the command that rebuilds it.
    pub initramfs: (&'static str, &'static str),
    /// SBD's settings.
    pub sbd_file: &'static str,
    /// RabbitMQ.
    pub broker_packages: &'static [&'static str],
    /// Packages of the OpenStack services that `up` can run.
    pub service_packages: &'static [(&'static str, &'static [&'static str])],
    /// Prefix of the systemd units of OpenStack services.
    pub service_unit_prefix: &'static str,
    /// Where packages put systemd units.
    pub unit_directory: &'static str,
    /// MariaDB's main option file.
    pub option_file: &'static str,
    /// The directory of option files that it includes.
    pub option_directory: &'static str,
    /// The Galera library.
    pub galera_provider: &'static str,
    /// MariaDB's socket.
    pub database_socket: &'static str,
    /// The arbitrator's executable.
    pub garbd: &'static str,
    /// The unit that comes with the arbitrator's package.
    pub garbd_unit: &'static str,
    /// Memcached's settings.
    pub memcached_file: &'static str,
    /// Whether that file is a list of shell variables, not of options.
    pub memcached_uses_variables: bool,
    /// The uWSGI executable.
    pub uwsgi: &'static str,
}

/// Every supported distribution; the first is the default.
pub static ALL: [Distribution; 2] = [
    Distribution {
        name: "debian-12",
        release: "debian-12",
        is_tested: true,
        is_installed: r#"[ "$(dpkg-query -W -f '${Status}' "$1" 2>/dev/null)" = 'install ok installed' ]"#,
        install: r#"policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ] || grep -q 'quorate up' $policy; then
    printf '#!/bin/sh\n# Temporary: written by quorate up.\nexit 101\n' >$policy; chmod 755 $policy
    trap 'rm -f $policy' EXIT
fi
export DEBIAN_FRONTEND=noninteractive
dpkg --configure -a && apt-get update -q && apt-get install -q -y --no-install-recommends "$@""#,
        is_pristine: r#"dpkg-query -W -f '${Conffiles}\n' | grep -qF " $1 $(md5sum <"$1" | cut -c-32)" ||
    cmp -s "$1" /usr/share/memcached/memcached.conf.default || cmp -s "$1" /usr/share/rabbitmq/rabbitmq-env.conf"#,
        base_packages: &["resource-agents", "iproute2", "kmod", "dbus", "psmisc"],
        controller_packages: &[
            "mariadb-server",
            "mariadb-backup",
            "galera-4",
            "socat",
            "curl",
            "haproxy",
            "memcached",
        ],
        arbitrator_packages: &["galera-arbitrator-4"],
        storage_packages: &[
            "mariadb-server",
            "lvm2",
            "multipath-tools",
            "kpartx",
            "parted",
            "sg3-utils",
            "e2fsprogs",
            "procps",
        ],
        initramfs: (
            "/boot/initrd.img-$(uname -r)",
            "update-initramfs -u -k $(uname -r)",
        ),
        sbd_file: "/etc/default/sbd",
        broker_packages: &["rabbitmq-server"],
        service_packages: &[
            (
                "keystone",
                &["keystone", "python3-pymysql", "python3-memcache"],
            ),
            ("nova", &["nova-api", "nova-conductor"]),
        ],
        service_unit_prefix: "",
        unit_directory: "/lib/systemd/system",
        option_file: "/etc/mysql/my.cnf",
        option_directory: "/etc/mysql/mariadb.conf.d",
        galera_provider: "/usr/lib/galera/libgalera_smm.so",
        database_socket: "/run/mysqld/mysqld.sock",
        garbd: "/usr/bin/garbd",
        garbd_unit: "garb",
        memcached_file: "/etc/memcached.conf",
        memcached_uses_variables: false,
        uwsgi: "/usr/bin/uwsgi",
    },
    Distribution {
        name: "opensuse",
        release: "opensuse",
        is_tested: false,
        is_installed: r#"rpm -q --whatprovides "$1" >/dev/null"#,
        install: r#"zypper --non-interactive install "$@""#,
        is_pristine: r#"rpm -qf "$1" >/dev/null && ! rpm -Vf "$1" | grep -qF " $1""#,
        base_packages: &["resource-agents", "iproute2", "kmod", "dbus-1", "psmisc"],
        controller_packages: &[
            "mariadb",
            "mariadb-client",
            "mariadb-galera",
            "galera-3-wsrep-provider",
            "socat",
            "curl",
            "haproxy",
            "memcached",
        ],
        arbitrator_packages: &["galera-3"],
        storage_packages: &[
            "mariadb",
            "mariadb-client",
            "lvm2",
            "multipath-tools",
            "kpartx",
            "parted",
            "sg3_utils",
            "e2fsprogs",
            "procps",
        ],
        initramfs: ("/boot/initrd-$(uname -r)", "dracut --force"),
        sbd_file: "/etc/sysconfig/sbd",
        broker_packages: &["rabbitmq-server"],
        service_packages: &[
            (
                "keystone",
                &["openstack-keystone", "python3-PyMySQL", "uwsgi-python3"],
            ),
            ("nova", &["openstack-nova-api", "openstack-nova-conductor"]),
        ],
        service_unit_prefix: "openstack-",
        unit_directory: "/usr/lib/systemd/system",
        option_file: "/etc/my.cnf",
        option_directory: "/etc/my.cnf.d",
        galera_provider: "/usr/lib64/galera-3/libgalera_smm.so",
        database_socket: "/var/run/mysql/mysql.sock",
        garbd: "/usr/sbin/garbd",
        garbd_unit: "garb",
        memcached_file: "/etc/sysconfig/memcached",
        memcached_uses_variables: true,
        uwsgi: "/usr/sbin/uwsgi",
    },
];
