//! The labels of `cargo xtask e2e`: the Rust tests that need lab hosts or are too slow for `cargo xtask test`, and some tasks.

use crate::install::{self, GALERA, LAB, MYSQL, PEER, RABBITMQ, SITE, TESTS, UP, VM};
use crate::keys::Part;
use crate::runner::Test;

const BROWSER: &[&str] = &["chromium", "fonts-dejavu-core"];

/// A test belongs to the first label that matches it.
#[rustfmt::skip]
pub const ALL: &[Label] = &[
    tests("lab", "The lab itself, systemd units, drains and reboots",
        &[LAB, MYSQL, UP, &["iputils-ping"]], &["lab/", "agents/systemd::units_of_a_real", "e2e/client::", "e2e/clients::"]),
    tests("drills", "Drills, and the Debian package by its guide", &[LAB, MYSQL], &["quorate/drills::", "e2e/readme::"]),
    tests("first-site", "The README's site: an import, a lost host, a dropped table", &[LAB, SITE], &["e2e/first_site::"]),
    tests("database-operations", "A new account, a reboot, an update and a rebuild", &[LAB, SITE], &["e2e/database_site::a_"]),
    tests("database-accounts", "Changed accounts, scheduled events, and a failing switchover", &[LAB, SITE], &["e2e/served::database::accounts"]),
    tests("entrances-drivers", "Each language's driver with a list of hosts and with one DNS name, while a zone is cut off",
        &[LAB, SITE], &["e2e/served::connect::entrances::"]).preparing(install::ensure_npm),
    tests("database-connect", "Each language's driver, DNS names, and exceptions from TLS", &[LAB, SITE], &["e2e/served::connect::"]).preparing(install::ensure_npm),
    tests("client-addresses", "The shortcut, the PROXY header, and accounts from before them", &[LAB, SITE], &["e2e/served::connector::the_server_sees"]),
    tests("planned-moves", "Applications that connect for each request, through planned work", &[LAB, SITE], &["e2e/served::connector::without_a"]),
    tests("connect-moves", "Five applications behind `quorate connect`, through a hundred planned moves and four crashes", &[LAB, SITE], &["e2e/served::connector::five_"]).preparing(install::ensure_npm),
    tests("connect-crashes", "A ledger behind it, through a hundred crashes", &[LAB, SITE], &["e2e/served::connector::no_write"]),
    tests("connect-site", "Its systemd unit, and random sessions through switchovers", &[LAB, SITE, TESTS], &["e2e/served::connector::"]),
    tests("connect-drivers", "The test suites of MariaDB's C library and of PyMySQL, and a thousand random sessions", &[TESTS, &["mariadb-test", "python3-pip"]], &["e2e/connector::drivers::", "e2e/connector::a_thousand"]),
    tests("notify", "Mail and webhooks through planned work, a lost sender and a lost quorum", &[LAB, SITE], &["e2e/served::notify::"]),
    tests("alter", "A million rows are changed, cancelled, and changed through a failover", &[LAB, SITE], &["e2e/served::daily::a_change"]),
    tests("alter-large", "Ten million rows are changed", &[LAB, SITE], &["e2e/served::daily::a_table"]),
    tests("daily-work", "Activity, accounts for monitoring and dumps, copies, and a restored table", &[LAB, SITE], &["e2e/served::daily::"]),
    tests("database-repairs", "Servers whose accounts, schemas or rows differ", &[LAB, SITE], &["e2e/served::database::servers"]),
    tests("applications", "WordPress, MediaWiki, Django and two pools, through a switchover and a pulled cord",
        &[LAB, SITE, &["mariadb-server", "openssl"]], &["e2e/served::applications::", "e2e/applications::each_"]).preparing(install::ensure_npm),
    tests("application-sql", "Ids, time zones, triggers, other engines and tables without a key", &[LAB, SITE], &["e2e/served::ordinary_sql::"]),
    tests("server-suite", "MariaDB 11.8's own test suite, as an application", &[LAB, SITE], &["e2e/served::suite::on_debian_13"]),
    tests("server-suite-12", "The same with MariaDB 10.11", &[LAB, SITE], &["e2e/served::suite::on_debian_12"]),
    tests("import-follow", "An import that is interrupted, follows across failovers, and cuts over", &[LAB, SITE, MYSQL], &["e2e/served::import::following"]),
    tests("import-scripts", "Scripts and archives, an absent server, and missing definers", &[LAB, SITE], &["e2e/served::scripts::"]),
    tests("import-mysql", "Imports from MySQL 8.0", &[LAB, SITE], &["e2e/served::import::mysql"]).preparing(install::ensure_mysql),
    tests("import-sizes", "The copy and the pause at 0.1 and 1 GB", &[LAB, SITE, MYSQL], &["e2e/served::import::sizes"]),
    tests("import-accounts", "Declared accounts, and the port for reads", &[LAB, SITE, MYSQL], &["e2e/served::import::declared"]),
    tests("import-clusters", "From Galera, from a site on Debian 12, and in place", &[LAB, SITE, GALERA], &["e2e/served::import::"]),
    tests("import-adopted", "From a cluster that was adopted from Pacemaker", &[LAB, SITE, MYSQL, UP, PEER], &["e2e/served::origins::an_adopted"]),
    tests("import-kolla", "From a Keystone with Kolla's layout", &[LAB, SITE], &["e2e/served::origins::"]),
    tests("import-cloud", "A single controller becomes a site", &[LAB, SITE], &["e2e/served::cloud::"]),
    tests("standby-follows", "A standby through schema changes, failovers, a long break and a new copy", &[LAB, SITE], &["e2e/served::second_site::following::the_standby"]),
    tests("standby-delay", "A delay, and a promotion before a mistake", &[LAB, SITE], &["e2e/served::second_site::following::"]),
    tests("standby-switches", "Ten switches there and back under WordPress, with pulled cords", &[LAB, SITE], &["e2e/served::second_site::switches::ten_"]),
    tests("standby-cut-off", "A switch whose link is cut", &[LAB, SITE], &["e2e/served::second_site::switches::a_switch"]),
    tests("standby-disaster", "A lost site, a promotion, and the site's return", &[LAB, SITE], &["e2e/served::second_site::switches::"]),
    tests("standby-upgrade", "A Debian 12 site of 1.1 becomes a Debian 13 site under WordPress", &[LAB, SITE], &["e2e/served::second_site::next_debian::"]),
    tests("standby-keystone", "A cloud's tokens are valid on its promoted standby", &[LAB, SITE], &["e2e/served::second_site::keystone::"]),
    tests("emergency-daily", "A report from all hosts, an interrupted repair, and going back after a cutover", &[LAB, SITE, MYSQL], &["e2e/served::emergencies::daily_"]),
    tests("emergency-recover", "One server of a database site continues alone, and gets new peers", &[LAB, SITE], &["e2e/served::emergencies::one_server"]),
    tests("emergency-rebuild", "A lost site is rebuilt from an rclone remote", &[LAB, SITE, &["rclone"]], &["e2e/served::emergencies::a_lost_site"]),
    tests("emergency-keys", "Both CAs and the token keys are replaced after a theft", &[LAB, SITE], &["e2e/served::emergencies::stolen_"]),
    tests("emergency-uninstall", "A site is uninstalled", &[LAB, SITE], &["e2e/served::emergencies::"]),
    tests("backup-losses", "A foreign owner, purged logs, a long lock, lost files", &[LAB, SITE], &["e2e/served::backups::"]),
    tests("backup-in-place", "A restore that is killed at each step", &[LAB, SITE], &["e2e/served::restores::a_restore"]),
    tests("backup-latest", "A restore to the latest point while clients write", &[LAB, SITE], &["e2e/served::restores::latest"]),
    tests("backup-remote", "A site with a remote destination", &[LAB, SITE], &["e2e/served::restores::"]),
    tests("backup-galera", "A generated administrator, with switchovers", &[LAB, SITE], &["e2e/served::database::"]),
    tests("backup-seeds-12", "200 seeds of it on MariaDB 10.11", &[LAB, SITE], &["two_hundred_seeds_on_debian_12"]),
    tests("backup-seeds", "The same on MariaDB 11.8", &[LAB, SITE], &["two_hundred_seeds_on_debian_13"]),
    tests("backup-stores", "S3, and backups of version 1.0.0", &[TESTS, &["rclone"]], &["quorate/database::slow::"]).preparing(install::ensure_s3_server),
    tests("up-waits", "A state transfer of over 30 minutes, on a faster clock", &[LAB, SITE, &["libfaketime"]], &["e2e/served::waits::"]),
    tests("galera-days", "Locks, migrations and manual changes on that site", &[LAB, SITE], &["e2e/native_agents::slow::ordinary_days::"]),
    tests("galera-evictions", "A hundred evictions and rejoins", &[LAB, SITE], &["e2e/native_agents::slow::an_evicted_server"]),
    tests("galera-agents", "Bootstrap, routes and the OCF interface", &[LAB, SITE], &["e2e/native_agents::slow::"]),
    tests("served-services", "A slow API, and incidents that survive a power cut", &[LAB, SITE], &["e2e/served::services::"]),
    tests("served-hangs", "Each process of a controller hangs", &[LAB, SITE], &["e2e/served::hangs::"]),
    task("backup", "Backups through failovers, a restore, and a lost site", "demo --backup --saved"),
    tests("console-database", "A database site's page, healthy and during faults", &[LAB, SITE, BROWSER, &["fence-agents"]], &["quorate/cluster::console::slow::database::"]),
    tests("console-site", "That site, operated from the web page", &[LAB, SITE, BROWSER, &["fence-agents"]], &["quorate/cluster::console::slow::site::"]),
    tests("openstack-calls", "Standby and a reboot while servers are built", &[LAB, SITE], &["e2e/served::neighbours::planned"]),
    tests("openstack-tempest", "Tempest for identity, images, flavors and keypairs", &[LAB, SITE], &["e2e/served::neighbours::tempest"]),
    tests("openstack-cinder", "Cinder by the guide, and calls between services", &[LAB, SITE], &["e2e/served::neighbours::"]),
    tests("openstack-identity", "New passwords for Keystone's users", &[LAB, SITE], &["quorate/site::slow::identity::"]),
    tests("address-proof", "A virtual address that cannot move", &[LAB, SITE], &["e2e/served::providers::an_address"]),
    tests("address-recipes", "A hook, and the agents for AWS, Google and Azure, against a mock", &[LAB, SITE, &["openssl", "python3"]], &["e2e/served::providers::each_recipe"]),
    tests("entrances-database", "A running site changes between a virtual address and entrances", &[LAB, SITE], &["e2e/served::providers::a_database"]),
    tests("entrances-keystone", "The same with Keystone", &[LAB, SITE], &["e2e/served::providers::"]),
    tests("up-mistakes", "Bad inputs, older files, two runs, and a step taken back", &[LAB, SITE], &["e2e/served::plans::mistakes"]),
    tests("up-hosts", "Hosts that are locked, in standby, down or reinstalled", &[LAB, SITE], &["e2e/served::plans::"]),
    tests("up-life", "Hosts are added, replaced and retired; secrets rotate", &[LAB, SITE], &["e2e/served::life::a_site_on_debian_13"]),
    tests("up-life-12", "The same on Debian 12", &[LAB, SITE], &["e2e/served::life::a_site_on_debian_12"]),
    tests("served-applier", "A large transaction", &[LAB, SITE], &["e2e/served::load::a_large"]),
    tests("served-overload", "Keystone's caches, and overload of an API and the database", &[LAB, SITE], &["e2e/served::load::"]),
    tests("up-brokers", "The brokers' majority, and a member that is gone", &[LAB, SITE], &["e2e/served::life::"]),
    tests("lab-database", "`lab database`, and the commands that it prints", &[LAB, SITE], &["quorate/site::slow::printed::one_command"]),
    tests("up-printed", "The commands that `lab up` prints", &[LAB, SITE], &["quorate/site::slow::printed::"]),
    tests("up-interrupted", "A set-up that is interrupted at every step", &[LAB, SITE], &["quorate/site::slow::control_plane::a_set_up"]),
    tests("up-changes", "New settings and controllers on a running site", &[LAB, SITE], &["quorate/site::slow::control_plane::a_running_site"]),
    tests("up-mirrored", "Mirrored queues on Debian 12", &[LAB, SITE], &["quorate/site::slow::control_plane::mirrored"]),
    tests("up-ipv6", "IPv6, names with dots, and Redfish", &[LAB, SITE, &["openssl", "python3"]], &["quorate/site::slow::todays_systems::"]),
    tests("upgrade-cluster", "Running clusters of earlier releases", &[TESTS], &["quorate/cluster::upgrade::slow::"]),
    tests("upgrade-site", "A site of an earlier release, on Debian 12, and its move to TLS", &[LAB, SITE], &["quorate/site::slow::upgrade::"]),
    tests("upgrade-last", "A site of the last release, under the outside judge", &[LAB, SITE, &["python3"]], &["e2e/served::upgrade::a_site_of_the_last"]).in_gate(),
    tests("upgrade-packages", "A site is upgraded, downgraded and purged with apt", &[LAB, SITE], &["e2e/served::upgrade::packages_"]),
    tests("upgrade-served", "A site of version 1.0.0, under the outside judge", &[LAB, SITE], &["e2e/served::upgrade::"]),
    tests("adoption", "Taking over from a running Pacemaker",
        &[LAB, MYSQL, UP, PEER], &["quorate/site::slow::adoption::", "quorate/guides::slow::the_migration_guide"]),
    tests("contrib", "The Salt state and the Ansible role",
        &[LAB, MYSQL, UP, &["ansible-core", "python3-venv", "sudo"]], &["quorate/site::slow::contrib::"]).preparing(install::ensure_salt),
    tests("guides-database", "The guides' examples on a database site", &[LAB, SITE], &["quorate/site::slow::examples::the_examples_for_a_database"]),
    tests("guides-site", "The guides' examples on a site", &[LAB, SITE], &["quorate/site::slow::examples::the_examples_for_a_site"]),
    tests("guides", "The README's and the other guides' examples", &[LAB, MYSQL, TESTS], &["quorate/site::slow::examples::", "quorate/guides::"]),
    tests("console", "The web page, `top`, completions and Prometheus",
        &[TESTS, BROWSER, &["bash-completion", "fish", "prometheus", "tmux", "zsh"]], &["quorate/cluster::console::slow::"]),
    tests("stock-galera", "Galera with Debian's agents", &[LAB, MYSQL, GALERA], &["e2e/galera::"]),
    tests("stock-rabbitmq", "RabbitMQ and Memcached with Debian's agents",
        &[LAB, RABBITMQ, &["python3-pip"]], &["e2e/rabbitmq::", "e2e/memcached::"]).preparing(install::ensure_token_client),
    tests("promotable", "Promotable clones beside Pacemaker, and PostgreSQL",
        &[LAB, MYSQL, PEER, &["postgresql", "resource-agents-paf"]], &["e2e/promotable::"]),
    tests("vm-watchdog", "A real watchdog", &[VM], &["e2e/watchdog::"]),
    tests("vm-backups", "A restore and a rebuild on shared disks", &[VM], &["e2e/database_site::on_shared"]),
    tests("vm-import", "A database moves onto shared disks", &[VM, MYSQL], &["e2e/database_site::onto_shared"]),
    tests("models",
        "The longest model searches", &[], &["search::nor_has_it_two_when_one_of_them_dies",
        "search::from_three_voters_to_a_survivor_that_leads_alone_nothing_is_lost",
        "search::the_witness_may_leave_while_a_daemon_is_restarted",
        "search::what_one_of_three_runs_has_one_owner",
        "galera-model::search::long::",
        "search::without_the_librarys_rule_so_does_one_that_comes_back"]),
    tests("slow",
        "All other slow tests, and the comparisons with crmsh", &[LAB, TESTS, PEER], &["slow::",
        "a_daemon_that_dies_again_and_again_stops_what_it_runs_in_time",
        "crmsh_makes_the_same_of_every_construct",
        "the_authority_is_replaced_without_a_server_that_is_away",
        "who_cannot_sign_has_a_server_renew_its_certificate",
        "a_commit_takes_one_round_trip_and_remote_members_do_not_slow_it",
        "clusters_without_faults_start_everything_and_fence_nobody",
        "a_failover_much_slower_than_the_last_start_fails_the_drill",
        "shrink::tests::what_is_left_is_what_the_violation_needs",
        "a_machine_that_should_be_off_and_is_not_told_of",
        "the_installed_crm_simulate_says_the_same",
        "a_double_mount_is_noticed",
        "model/crmsh_cases::"]),
    task("seeds", "Fresh simulator seeds for two minutes", "sim --fresh 1000 --minutes 2 --grave"),
    task("soak", "Fifteen minutes of drawn faults and actions on the database site", "soak --minutes 15 --seed 1").in_gate(),
    task("soak-cloud", "An hour of them on the cloud", "soak --site openstack --minutes 60 --seed 1"),
];

/// By site, the former labels whose names now run its cases.
#[rustfmt::skip]
pub const RETIRED: &[(&str, &[&str])] = &[
    ("shared-disk", &["mysql"]),
    ("shared-disk-pair", &["mysql-pair"]),
    ("database", &["site-database", "galera", "galera-more", "served-address", "hardware"]),
    ("database-unfenced", &["hardware-unfenced", "leases", "galera-survivor"]),
    ("keystone", &["site-keystone", "hardware-keystone", "served-load", "served-queues", "served-broker-data", "served-broker-faults"]),
    ("openstack", &["site-openstack", "openstack-power", "openstack-outages", "openstack-database", "openstack-brokers", "openstack-tls", "openstack-update", "openstack-planned"]),
    ("debian-rabbitmq", &["stock-rabbitmq-faults", "stock-rabbitmq-splits"]),
    ("vm", &["vm-storage", "vm-paths", "vm-fencing", "vm-cord", "vm-drbd"]),
];

/// The labels whose tests read pages of the manual.
const READ_THE_MANUAL: [&str; 9] = [
    "adoption",
    "backup-stores",
    "drills",
    "guides",
    "guides-database",
    "guides-site",
    "openstack-cinder",
    "server-suite",
    "server-suite-12",
];

/// What `verify` runs before the labels, and records like them.
pub const CHECKS: &[Label] = &[
    task(
        "ci",
        "The default tests, lints, seeds and model searches",
        "test --strict --checks",
    )
    .in_gate(),
    task(
        "release",
        "API documentation, fuzz targets and licences",
        "release-checks",
    ),
];

#[derive(Debug)]
pub struct Label {
    pub name: &'static str,
    pub about: &'static str,
    /// Whether `cargo xtask verify` runs it.
    pub is_in_gate: bool,
    pub packages: &'static [&'static [&'static str]],
    /// Installs what Debian does not have.
    pub prepare: fn(),
    /// Its tests' names contain one of these.
    pub patterns: &'static [&'static str],
    /// The arguments of a `cargo xtask` command, which installs its own packages.
    pub task: Option<&'static str>,
}

const fn tests(
    name: &'static str,
    about: &'static str,
    packages: &'static [&'static [&'static str]],
    patterns: &'static [&'static str],
) -> Label {
    Label {
        name,
        about,
        is_in_gate: false,
        packages,
        prepare: || (),
        patterns,
        task: None,
    }
}

const fn task(name: &'static str, about: &'static str, line: &'static str) -> Label {
    Label {
        task: Some(line),
        ..tests(name, about, &[], &[])
    }
}

impl Label {
    const fn preparing(self, prepare: fn()) -> Self {
        Self { prepare, ..self }
    }

    const fn in_gate(self) -> Self {
        Self {
            is_in_gate: true,
            ..self
        }
    }

    /// Whether the optimized build can replace the program that it runs on lab hosts.
    pub fn takes_any_program(&self) -> bool {
        match self.task {
            Some(line) => line.starts_with("demo") || line.starts_with("soak"),
            None => self.patterns.iter().all(|it| it.starts_with("e2e/")),
        }
    }

    /// Whether its result depends on that, beside the program and the harness.
    pub fn reads(&self, part: Part<'_>) -> bool {
        let may_match =
            |pattern: &str, own: &str| pattern.split_once('/').is_none_or(|(name, _)| name == own);
        CHECKS.iter().any(|check| check.name == self.name)
            || match part {
                Part::Tests(own) => self.patterns.iter().any(|pattern| may_match(pattern, own)),
                Part::Manual => READ_THE_MANUAL.contains(&self.name),
                _ => false,
            }
    }
}

/// The label of a test; `None` for a default test.
pub fn of(test: &str) -> Option<&'static Label> {
    ALL.iter()
        .find(|label| label.patterns.iter().any(|it| test.contains(it)))
}

/// Fails if a pattern matches no test, as it does after a test is renamed.
pub fn check_patterns(all: &[Test]) -> Result<(), String> {
    let mut patterns = ALL.iter().flat_map(|label| label.patterns);
    match patterns.find(|it| !all.iter().any(|test| test.name.contains(*it))) {
        Some(pattern) => Err(format!("`{pattern}` in {} matches no test", file!())),
        None => Ok(()),
    }
}
