//! A whole lab: made, found again, taken down.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::bmc::BmcMode;
use crate::cgroup;
use crate::disk;
use crate::distribution::Distribution;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::interrupt;
use crate::layout::{BMC_PASSWORD, HOSTS_MAX, Layout, Link, STATE_DEFAULT, check_name, port};
use crate::loop_devices;
use crate::net;
use crate::run::{check_programs, command, output};
use crate::vm;
use crate::zone::{Zone, Zones};

/// The file in a lab's directory by which the power program knows of [`Lab::slow_boots`].
const SLOW_BOOTS: &str = "slow-boots";

/// The file in a lab's directory with the name of its hosts' distribution.
const DISTRIBUTION: &str = "distribution";
/// The one with [`LabOptions::preinstalled`].
const PREINSTALLED: &str = "preinstalled";

/// The power supply's program; see there.
const POWER_PROGRAM: &str = include_str!("../assets/host-power.sh");

/// What a lab is made of.
#[derive(Debug, Clone)]
pub struct LabOptions {
    /// Directory of all labs' state.
    pub state: PathBuf,
    /// The lab's name.
    pub name: String,
    /// The hosts' names.
    pub hosts: Vec<String>,
    /// Size of the shared disk.
    pub shared_mib: u64,
    /// Files to put onto every host's disk: path in the host, path on the machine.
    pub install: Vec<(PathBuf, PathBuf)>,
    /// Take the lab down with the process that made it (when its [`Lab`] is dropped, or else when the next
    /// lab is made after the process died).
    pub ephemeral: bool,
    /// The hosts are virtual machines. They get nothing of `install`.
    pub is_vm: bool,
    /// The hosts boot this distribution, with no service installed, instead of this machine's root.
    pub distribution: Option<String>,
    /// By name, the hosts that boot another bare distribution. A saved lab does not keep this.
    pub other_distributions: BTreeMap<String, String>,
    /// Packages that those hosts already have. They are installed once, in the cache.
    pub preinstalled: Vec<String>,
    /// The routed subnets of its service network.
    pub zones: Zones,
}

impl LabOptions {
    /// A lab with the given hosts and defaults for the rest.
    #[must_use]
    pub fn new(name: &str, hosts: &[&str]) -> Self {
        Self {
            state: state_dir(),
            name: name.to_owned(),
            hosts: hosts.iter().map(ToString::to_string).collect(),
            shared_mib: 1024,
            install: Vec::new(),
            ephemeral: true,
            is_vm: false,
            other_distributions: BTreeMap::new(),
            preinstalled: Vec::new(),
            zones: Zones::default(),
            distribution: std::env::var("QUORATE_LAB_DISTRIBUTION").ok(),
        }
    }
}

/// Where labs are kept: `QUORATE_LAB_STATE` or the default.
#[must_use]
pub fn state_dir() -> PathBuf {
    std::env::var_os("QUORATE_LAB_STATE").map_or_else(|| STATE_DEFAULT.into(), PathBuf::from)
}

/// A running lab.
#[derive(Debug)]
pub struct Lab {
    layout: Layout,
    hosts: Vec<Host>,
    ephemeral: bool,
}

/// What `quorate lab status` shows of a host.
#[derive(Debug, Clone, serde::Serialize)]
pub struct HostStatus {
    /// Its name.
    pub host: String,
    /// Whether it has power.
    pub powered: bool,
    /// Whether it stands still.
    pub frozen: bool,
    /// Links whose cable is pulled.
    pub cut: Vec<&'static str>,
    /// Links whose cable delays or drops packets.
    pub degraded: Vec<&'static str>,
    /// Its zone, if the lab has zones.
    pub zone: Option<u8>,
    /// That zone is cut off from the others.
    pub is_zone_isolated: bool,
    /// Behaviour of its BMC.
    pub bmc: BmcMode,
    /// Address of its BMC.
    pub bmc_address: String,
    /// Address on the service network.
    pub address: String,
    /// Addresses on the two networks for heartbeats: what `quorate init --address` wants.
    pub links: [String; 2],
    /// Whether it has the shared disk mounted.
    pub shared_mounted: bool,
}

impl Lab {
    /// Makes a lab and boots its hosts. What an earlier lab of that name left behind is removed first.
    pub fn up(options: &LabOptions) -> Result<Self, LabError> {
        Self::up_with(options, |_| Ok(()))
    }

    /// The same, with a change to the lab before its first boot.
    pub(crate) fn up_with(
        options: &LabOptions,
        prepare: impl FnOnce(&Self) -> Result<(), LabError>,
    ) -> Result<Self, LabError> {
        interrupt::park_if_interrupted();
        check(options)?;
        let layout = Layout::new(&options.state, &options.name)?;
        sweep(&options.state);
        remove(&layout)?;
        let lab = Self {
            hosts: hosts(&layout, &options.hosts, &options.zones),
            layout,
            ephemeral: options.ephemeral,
        };
        // From here on the drop of `lab` cleans up if anything fails; a lasting lab is removed by hand.
        let made = lab
            .make(options)
            .and_then(|()| prepare(&lab))
            .and_then(|()| lab.boot());
        let made = match lab.ephemeral {
            true => made,
            false => made.and_then(|()| lab.release()),
        };
        if let Err(error) = made {
            if !lab.ephemeral {
                let _ = remove(&lab.layout);
            }
            return Err(error);
        }
        Ok(lab)
    }

    /// Finds a lab that is up.
    pub fn attach(state: &Path, name: &str) -> Result<Self, LabError> {
        let layout = Layout::new(state, name)?;
        let missing = || LabError::NoLab {
            name: name.to_owned(),
            state: state.to_owned(),
            known: match Self::list(state) {
                names if names.is_empty() => "no labs exist".to_owned(),
                names => format!("existing labs: {}", names.join(", ")),
            },
        };
        let names = fs::read_to_string(layout.dir().join("hosts")).map_err(|_| missing())?;
        let names: Vec<String> = names.lines().map(str::to_owned).collect();
        Ok(Self {
            hosts: hosts(&layout, &names, &Zones::read(&layout)?),
            layout,
            ephemeral: false,
        })
    }

    /// Lets the lab outlast this process: it is taken down by hand.
    pub fn keep(mut self) -> Result<(), LabError> {
        self.ephemeral = false;
        self.release()
    }

    /// Takes a lab down, whatever state it is in; nothing of it is left.
    pub fn down(state: &Path, name: &str) -> Result<(), LabError> {
        remove(&Layout::new(state, name)?)
    }

    /// Names of the labs that exist under `state`.
    #[must_use]
    pub fn list(state: &Path) -> Vec<String> {
        let entries = fs::read_dir(state).into_iter().flatten().flatten();
        let mut names: Vec<String> = entries
            .filter(|entry| entry.path().join("hosts").exists())
            .map(|entry| entry.file_name().to_string_lossy().into_owned())
            .collect();
        names.sort();
        names
    }

    /// The lab's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.layout.name
    }

    /// File that names the lab's network namespace.
    #[must_use]
    pub fn namespace_file(&self) -> PathBuf {
        self.layout.namespace_file()
    }

    /// The lab's directory.
    #[must_use]
    pub fn dir(&self) -> PathBuf {
        self.layout.dir()
    }

    /// Its disk array, if the hosts are virtual machines.
    #[must_use]
    pub fn array(&self) -> Option<vm::Array> {
        let is_vm = self.layout.vm_program().exists();
        is_vm.then(|| vm::Array::of(&self.layout))
    }

    /// What its hosts boot, if not this machine's root.
    pub fn distribution(&self) -> Result<Option<Distribution>, LabError> {
        let name = fs::read_to_string(self.dir().join(DISTRIBUTION)).ok();
        name.map(|name| Distribution::ensure(&name)).transpose()
    }

    pub(crate) fn preinstalled(&self) -> Vec<String> {
        let text = fs::read_to_string(self.dir().join(PREINSTALLED)).unwrap_or_default();
        text.lines().map(str::to_owned).collect()
    }

    /// A second flat repository of the hosts of a [`Distribution`]. It begins empty.
    #[must_use]
    pub fn updates(&self) -> PathBuf {
        self.dir().join("updates")
    }

    /// Its hosts.
    #[must_use]
    pub fn hosts(&self) -> &[Host] {
        &self.hosts
    }

    /// Its zones, in the order of their numbers.
    #[must_use]
    pub fn zones(&self) -> Vec<&Zone> {
        let mut zones = Vec::from_iter(self.hosts.iter().filter_map(Host::zone));
        zones.sort_by_key(|zone| zone.number());
        zones.dedup_by_key(|zone| zone.number());
        zones
    }

    pub(crate) fn layout(&self) -> &Layout {
        &self.layout
    }

    /// The host of that name.
    pub fn host(&self, name: &str) -> Result<&Host, LabError> {
        self.hosts
            .iter()
            .find(|host| host.name() == name)
            .ok_or_else(|| LabError::NoHost {
                host: name.to_owned(),
                known: self
                    .hosts
                    .iter()
                    .map(Host::name)
                    .collect::<Vec<_>>()
                    .join(", "),
            })
    }

    /// Until [`Self::fast_boots`], a host that is fenced stays silent although its power is on, as a real server does while it boots.
    pub fn slow_boots(&self) -> Result<(), LabError> {
        let file = self.dir().join(SLOW_BOOTS);
        fs::write(&file, "").io("cannot write", file)
    }

    /// Lets the silent hosts boot.
    pub fn fast_boots(&self) {
        // The file need not exist.
        let _ = fs::remove_file(self.dir().join(SLOW_BOOTS));
    }

    /// Plugs in every cable, lets frozen hosts, slow boots and slow disks go on and makes every BMC honest. It switches no host on.
    pub fn heal(&self) -> Result<(), LabError> {
        self.fast_boots();
        self.zones().into_iter().try_for_each(Zone::reconnect)?;
        for host in &self.hosts {
            if host.bmc_mode() != BmcMode::Honest {
                host.set_bmc_mode(BmcMode::Honest)?;
            }
            host.fast_disk()?;
            for link in host.links() {
                host.plug(link)?;
            }
            if host.powered()? {
                host.thaw()?;
            }
        }
        Ok(())
    }

    /// Boots every host that has no power and waits until all are ready.
    pub fn boot(&self) -> Result<(), LabError> {
        for host in &self.hosts {
            host.power_on()?;
        }
        self.hosts.iter().try_for_each(Host::wait_ready)
    }

    /// What to show of each host.
    pub fn status(&self) -> Result<Vec<HostStatus>, LabError> {
        self.hosts
            .iter()
            .map(|host| {
                let powered = host.powered()?;
                Ok(HostStatus {
                    host: host.name().to_owned(),
                    powered,
                    frozen: powered && host.frozen()?,
                    cut: host
                        .links()
                        .into_iter()
                        .filter(|link| powered && !host.plugged(*link))
                        .map(Link::name)
                        .collect(),
                    degraded: (host.links().into_iter())
                        .filter(|link| host.cable_of(*link).is_worn())
                        .map(Link::name)
                        .collect(),
                    zone: host.zone().map(Zone::number),
                    is_zone_isolated: host.zone().is_some_and(Zone::is_isolated),
                    bmc: host.bmc_mode(),
                    bmc_address: host.bmc_address(),
                    links: [host.address(Link::Link1), host.address(Link::Link2)],
                    address: host.address(Link::Service),
                    shared_mounted: host.has_shared_mounted(),
                })
            })
            .collect()
    }

    fn make(&self, options: &LabOptions) -> Result<(), LabError> {
        let layout = &self.layout;
        let dir = layout.dir();
        fs::create_dir_all(&dir).io("cannot create", &dir)?;
        fs::set_permissions(&dir, fs::Permissions::from_mode(0o700))
            .io("cannot set the permissions of", &dir)?;
        // A lab that is not complete belongs to the process that makes it; a lasting one to nobody afterwards.
        let owned = dir.join("owner");
        fs::write(&owned, owner()).io("cannot write", &owned)?;
        let cgroup = layout.cgroup()?;
        fs::create_dir_all(&cgroup).io("cannot create", &cgroup)?;
        let mut environment = format!(
            "NETNS={}\nCGROUP={}\nCGROUP_V1={}\n",
            layout.namespace(),
            cgroup.display(),
            layout.cgroup_v1().unwrap_or_default().display(),
        );
        if let Some(name) = options.distribution.as_ref().filter(|_| !options.is_vm) {
            environment += &root_variables(name, &options.preinstalled)?;
            fs::create_dir(self.updates()).io("cannot create", self.updates())?;
            for (file, text) in [
                (DISTRIBUTION, name.as_str()),
                (PREINSTALLED, &options.preinstalled.join("\n")),
                ("updates/Packages", ""),
            ] {
                fs::write(dir.join(file), text).io("cannot write", dir.join(file))?;
            }
        }
        fs::write(dir.join("lab.env"), environment).io("cannot write", dir.join("lab.env"))?;
        let program = layout.power_program();
        fs::write(&program, POWER_PROGRAM).io("cannot write", &program)?;
        fs::set_permissions(&program, fs::Permissions::from_mode(0o700))
            .io("cannot make executable", &program)?;
        if options.is_vm {
            net::make(layout, self.hosts.len(), &Link::OF_VM)?;
            vm::make(layout, &self.hosts, options)?;
        } else {
            net::make(layout, self.hosts.len(), &Link::ALL)?;
            options.zones.make(layout)?;
            disk::make_image(&layout.shared_image(), options.shared_mib, None)?;
            for host in &self.hosts {
                self.make_host(host, options)?;
            }
        }
        fs::write(dir.join("hosts"), options.hosts.join("\n"))
            .io("cannot write", dir.join("hosts"))?;
        Ok(())
    }

    /// From now on it outlasts the process that made it.
    fn release(&self) -> Result<(), LabError> {
        let owned = self.layout.dir().join("owner");
        fs::remove_file(&owned).io("cannot remove", owned)
    }

    fn make_host(&self, host: &Host, options: &LabOptions) -> Result<(), LabError> {
        let dir = host.dir();
        fs::create_dir_all(&dir).io("cannot create", &dir)?;
        let index = host.index();
        disk::make(
            &self.layout,
            &disk::Contents {
                hosts: &self.hosts,
                index,
                install: &options.install,
                is_bare: options.distribution.is_some(),
            },
        )?;
        // A name of its own for the shared image tells its loop device from the other hosts'.
        let shared = dir.join("shared.img");
        fs::hard_link(self.layout.shared_image(), &shared).io("cannot link", &shared)?;
        let ports: Vec<String> = Link::ALL.iter().map(|link| port(index, *link)).collect();
        let mut environment = format!(
            "HOSTNAME={}\nMACHINE_ID={}\nDISK={}\nSHARED={}\nPORTS='{}'\n",
            host.name(),
            disk::machine_id(index),
            dir.join("disk.img").display(),
            shared.display(),
            ports.join(" "),
        );
        if let Some(name) = options.other_distributions.get(host.name()) {
            environment += &root_variables(name, &[])?;
        }
        fs::write(dir.join("host.env"), environment).io("cannot write", dir.join("host.env"))?;
        for (name, text) in [
            ("cables.host", disk::cables(host)),
            ("cables.lab", disk::plugs(host)),
        ] {
            fs::write(dir.join(name), text).io("cannot write", dir.join(name))?;
        }
        host.bmc().start(BMC_PASSWORD)
    }
}

impl Drop for Lab {
    fn drop(&mut self) {
        if self.ephemeral && std::thread::panicking() {
            report!("{}", crate::diagnosis::of(self));
            self.ephemeral = std::env::var_os("QUORATE_LAB_KEEP").is_none();
        }
        if self.ephemeral
            && let Err(error) = remove(&self.layout)
        {
            report!("cannot remove lab {}: {error}", self.layout.name);
        }
    }
}

fn hosts(layout: &Layout, names: &[String], zones: &Zones) -> Vec<Host> {
    let all = zones.all(layout);
    let zone_of = |place: usize| {
        let number = *zones.of_hosts.get(place)?;
        all.iter().find(|zone| zone.number() == number).cloned()
    };
    names
        .iter()
        .enumerate()
        .map(|(n, name)| Host::new(layout, name, n + 1, zone_of(n)))
        .collect()
}

/// The lines that tell the power program what a host boots.
fn root_variables(distribution: &str, preinstalled: &[String]) -> Result<String, LabError> {
    let distribution = Distribution::ensure(distribution)?;
    let (root, mirror) = (
        distribution.with_packages(preinstalled)?,
        distribution.mirror(),
    );
    Ok(format!(
        "ROOT={}\nMIRROR={}\n",
        root.display(),
        mirror.display()
    ))
}

fn check(options: &LabOptions) -> Result<(), LabError> {
    if !rustix::process::geteuid().is_root() {
        return Err(LabError::NotRoot);
    }
    check_programs(options.is_vm)?;
    check_machine()?;
    if options.hosts.is_empty() || options.hosts.len() > HOSTS_MAX {
        return Err(LabError::BadHostCount {
            count: options.hosts.len(),
            max: HOSTS_MAX,
        });
    }
    for (n, name) in options.hosts.iter().enumerate() {
        check_name(name)?;
        if options.hosts[..n].contains(name) {
            return Err(LabError::SameName { name: name.clone() });
        }
    }
    options.zones.check(options.hosts.len(), options.is_vm)
}

/// Containers often have a root that may make neither namespaces nor loop devices.
fn check_machine() -> Result<(), LabError> {
    let checked = output(&mut command([
        "sh",
        "-c",
        include_str!("../assets/check-machine.sh"),
    ]))?;
    match checked.status.success() {
        true => Ok(()),
        false => Err(LabError::NotPossible {
            what: String::from_utf8_lossy(&checked.stdout).trim().to_owned(),
        }),
    }
}

/// Removes everything that carries the lab's name, in an order that works from any state it may be in.
fn remove(layout: &Layout) -> Result<(), LabError> {
    let cgroup = layout.cgroup()?;
    cgroup::kill(&cgroup)?;
    cgroup::remove(&cgroup);
    if let Some(cgroup) = layout.cgroup_v1() {
        cgroup::remove(&cgroup);
    }
    for hierarchy in [layout.cgroup().ok(), layout.cgroup_v1()]
        .into_iter()
        .flatten()
    {
        // Only the last lab's removal succeeds.
        let _ = hierarchy.parent().map(fs::remove_dir);
    }
    net::remove(layout)?;
    let dir = layout.dir();
    loop_devices::detach(&dir)?;
    match fs::remove_dir_all(&dir) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(error).io("cannot remove", dir)
        }
        _ => {
            let _ = fs::remove_dir(&layout.state);
            Ok(())
        }
    }
}

/// This process, told from a later one of the same number by its start time.
fn owner() -> String {
    let pid = std::process::id();
    format!("{pid} {}\n", start_time(pid).unwrap_or_default())
}

fn start_time(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let (_, rest) = stat.rsplit_once(')')?;
    rest.split_whitespace().nth(19).map(str::to_owned)
}

/// Removes the labs whose owner was killed before it could.
fn sweep(state: &Path) {
    for entry in fs::read_dir(state).into_iter().flatten().flatten() {
        let Ok(text) = fs::read_to_string(entry.path().join("owner")) else {
            continue;
        };
        let mut words = text.split_whitespace();
        let pid = words.next().and_then(|word| word.parse().ok());
        let alive = pid.is_some_and(|pid| start_time(pid).as_deref() == words.next());
        if !alive
            && let Ok(layout) = Layout::new(state, &entry.file_name().to_string_lossy())
            && let Err(error) = remove(&layout)
        {
            report!("cannot remove abandoned lab {}: {error}", layout.name);
        }
    }
}
