//! Galera with Debian's agents, which Pacemaker can run too: the files of `examples/galera` with the lab's addresses, and the first bring-up.

use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, LabError, Link, VIRTUAL_ADDRESS};

use super::{CLIENT_SCHEMA, CONTROLLERS, PASSWORD, USER};

const CONFIGURATION: &str = include_str!("../../../../examples/galera/galera.crm");
const TUNING: &str = include_str!("../../../../examples/galera/74-galera-tuning.cnf");
const CUSTOM: &str = include_str!("../../../../examples/galera/75-galera-custom.cnf");
const HAPROXY: &str = include_str!("../../../../examples/galera/haproxy.cfg");
const CHECK: &str = include_str!("../../../../examples/galera/clustercheck.cnf");
const CHECK_OPTIONS: &str = include_str!("../../../../examples/galera/clustercheck.conf");
const CHECK_ACCOUNT: &str = include_str!("../../../../examples/galera/clustercheck.default");
const BRING_UP: &str = include_str!("../../../../examples/galera/bring-up");

/// Where the bring-up finds the lab's passwords on a host.
const SECRETS: &str = "/root/galera";
/// Where the bring-up's script is on a host.
pub const BRING_UP_FILE: &str = "/usr/local/sbin/bring-up";

/// Addresses that the examples carry: the clients', the first controller's, the second's.
const EXAMPLE_ADDRESSES: [&str; 3] = ["192.0.2.10", "192.0.2.11", "192.0.2.12"];

/// How a joining server gets all data when the missing transactions are not to be had.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sst {
    /// `rsync`: the donor stands still meanwhile.
    Rsync,
    /// `mariabackup`: the donor goes on.
    Mariabackup,
}

/// What clients of the virtual address reach.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Entry {
    /// HAProxy, as the document has it.
    Proxy,
    /// The database on the host that has the address, without a load balancer.
    Direct,
}

/// Galera's own timers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Timers {
    /// As installed: a member counts as lost after 5 s.
    Default,
    /// As in the examples: after 2 s.
    Example,
    /// A member counts as lost after 1 s, alike on the servers and the arbitrator.
    Short,
}

/// The examples' timers.
const EXAMPLE_TIMERS: &str =
    "evs.keepalive_period = PT0.5S; evs.suspect_timeout = PT2S; evs.inactive_timeout = PT4S";

impl Timers {
    /// As provider options, divided by semicolons; empty for Galera's own.
    #[must_use]
    pub fn options(self) -> &'static str {
        match self {
            Self::Default => "",
            Self::Example => EXAMPLE_TIMERS,
            Self::Short => {
                "evs.keepalive_period = PT0.25S; evs.inactive_check_period = PT0.25S; \
                 evs.suspect_timeout = PT1S; evs.inactive_timeout = PT3S; evs.install_timeout = PT3S"
            }
        }
    }
}

/// What to set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    /// How all data are transferred.
    pub sst: Sst,
    /// What is behind the address.
    pub entry: Entry,
    /// Galera's timers.
    pub timers: Timers,
}

impl Options {
    /// The 2021 document's set-up.
    pub const DEFAULT: Self = Self {
        sst: Sst::Rsync,
        entry: Entry::Proxy,
        timers: Timers::Default,
    };
}

impl Default for Options {
    fn default() -> Self {
        Self::DEFAULT
    }
}

/// Puts the files onto the hosts and goes through the bring-up with the script of the examples: the first database up and
/// down again, an empty one on the other controller. All hosts must be up.
pub fn prepare(hosts: &[Host], setup: Options) -> Result<(), LabError> {
    for host in hosts {
        // The arbitrator's agent switches to this user with a login shell.
        host.run([
            "install",
            "-d",
            "-o",
            "mysql",
            "-g",
            "mysql",
            "/var/log/mysql",
        ])?;
    }
    let controllers = || {
        hosts
            .iter()
            .filter(|host| CONTROLLERS.contains(&host.name()))
    };
    for host in controllers() {
        install(host, setup)?;
    }
    let Some(first) = controllers().next() else {
        return Err(LabError::Client {
            what: "this scenario requires a host named controller01".to_owned(),
        });
    };
    bring_up(first)?;
    controllers().skip(1).try_for_each(|host| {
        host.run([BRING_UP_FILE, "joiner"])?;
        host.run(["install", "-d", "-m", "0700", SECRETS])?;
        host.write(&format!("{SECRETS}/monitoring"), "monitoring\n")?;
        step(host, "checks")
    })
}

/// A step of the bring-up with the lab's passwords.
fn step(host: &Host, name: &str) -> Result<(), LabError> {
    let (secrets, databases) = (
        format!("BRING_UP_SECRETS={SECRETS}"),
        format!("BRING_UP_DATABASES={USER}"),
    );
    host.run(["env", &secrets, &databases, BRING_UP_FILE, name])
        .map(drop)
}

/// The examples' files with this host's address.
fn install(host: &Host, setup: Options) -> Result<(), LabError> {
    let etc_mysql = "/etc/mysql/mariadb.conf.d";
    host.run([
        "mkdir",
        "-p",
        etc_mysql,
        "/etc/galera-python-clustercheck",
        "/etc/haproxy",
    ])?;
    let mut custom = CUSTOM.replace(EXAMPLE_ADDRESSES[1], &host.address(Link::Service));
    // The document's own limit, and the timers that were asked for.
    custom = custom
        .replace("gcs.fc_limit = 16", "gcs.fc_limit = 5")
        .replace(EXAMPLE_TIMERS, setup.timers.options());
    if setup.entry == Entry::Direct {
        custom = custom.replace(
            &format!("bind-address = {}", host.address(Link::Service)),
            "bind-address = 0.0.0.0",
        );
    }
    if setup.sst == Sst::Mariabackup {
        custom = custom.replace(
            "wsrep_sst_method = rsync",
            "wsrep_sst_method = mariabackup\nwsrep_sst_auth = sst:sst",
        );
    }
    for (path, text) in [
        (
            format!("{etc_mysql}/74-galera-tuning.cnf"),
            TUNING.to_owned(),
        ),
        (format!("{etc_mysql}/75-galera-custom.cnf"), custom),
        ("/etc/haproxy/haproxy.cfg".to_owned(), addressed(HAPROXY)),
        (
            "/etc/galera-python-clustercheck/my.cnf".to_owned(),
            CHECK.to_owned(),
        ),
        (
            "/etc/galera-python-clustercheck/galera-python-clustercheck.conf".to_owned(),
            CHECK_OPTIONS.to_owned(),
        ),
        (
            "/etc/default/clustercheck".to_owned(),
            CHECK_ACCOUNT.to_owned(),
        ),
        (BRING_UP_FILE.to_owned(), BRING_UP.to_owned()),
    ] {
        host.write(&path, &text)?;
    }
    host.run(["chmod", "0755", BRING_UP_FILE]).map(drop)
}

/// The documented order, on the first controller only.
fn bring_up(first: &Host) -> Result<(), LabError> {
    first.run(["install", "-d", "-m", "0700", SECRETS])?;
    for (name, word) in [
        ("root", "root"),
        ("monitoring", "monitoring"),
        ("sst", "sst"),
        (USER, PASSWORD),
    ] {
        first.write(&format!("{SECRETS}/{name}"), &format!("{word}\n"))?;
    }
    for name in ["files", "start", "secure", "grants", "checks"] {
        step(first, name)?;
    }
    first.run([
        "mariadb",
        "--user=root",
        "--password=root",
        "-e",
        CLIENT_SCHEMA,
    ])?;
    first.run([
        "mariadb",
        "--user=root",
        "--password=root",
        "-e",
        crate::scenario::galera::BANK_SCHEMA,
    ])?;
    step(first, "stop")
}

fn addressed(text: &str) -> String {
    let lab = [
        VIRTUAL_ADDRESS.to_owned(),
        quorate_lab::address(1, Link::Service),
        quorate_lab::address(2, Link::Service),
    ];
    // Longest first is not needed: all have the same length.
    EXAMPLE_ADDRESSES
        .iter()
        .zip(lab)
        .fold(text.to_owned(), |text, (example, address)| {
            text.replace(example, &address)
        })
}

fn services(setup: Options) -> String {
    let (services, _) = CONFIGURATION
        .split_once("primitive fence-controller01")
        .expect("the example names its boards last");
    let mut text = addressed(services);
    let bare = |options: &str| options.replace(' ', "");
    let example = format!(" options=\"'{}'\"", bare(EXAMPLE_TIMERS));
    assert!(
        text.contains(&example),
        "the example sets the arbitrator's timers"
    );
    let wanted = match setup.timers {
        Timers::Default => String::new(),
        Timers::Example | Timers::Short => {
            format!(" options=\"'{}'\"", bare(setup.timers.options()))
        }
    };
    text = text.replace(&example, &wanted);
    if setup.entry == Entry::Direct {
        text = text.replace(
            "group galera-entry galera-ip haproxy",
            "group galera-entry galera-ip",
        );
        let (before, from) = text
            .split_once("primitive haproxy")
            .expect("the example has HAProxy");
        let (_, after) = from
            .split_once("group galera-entry")
            .expect("the example has the group");
        text = format!(
            "{before}group galera-entry{after}colocation entry-with-database inf: galera-entry ms-galera:Master\n"
        );
    }
    text
}

/// The examples' configuration with the lab's addresses and boards.
#[must_use]
pub fn configuration(hosts: &[Host], setup: Options) -> String {
    let mut text = services(setup);
    for host in hosts {
        let (name, address) = (host.name(), host.bmc_address());
        text += &format!(
            "primitive fence-{name} stonith:fence_ipmilan \\\n        params pcmk_host_list=\"{name}\" ip=\"{address}\" \
             username=\"{BMC_USER}\" password=\"{BMC_PASSWORD}\" lanplus=\"true\" cipher=\"3\" \\\n        \
             op start interval=\"0\" timeout=\"60\" op stop interval=\"0\" timeout=\"60\" op monitor interval=\"60\" timeout=\"60\"\n\
             location fence-{name}-elsewhere fence-{name} -inf: {name}\n"
        );
    }
    text += "property stonith-enabled=\"true\"\nrsc_defaults resource-stickiness=\"100\"\n";
    text
}
