//! Saved labs: the disks of hosts that were shut down, and the operator's files.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::cache::Cache;
use crate::distribution::Distribution;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::lab::{Lab, LabOptions};
use crate::layout::check_name;
use crate::run::{command, run};
use crate::vm;
use crate::zone::{self, Zones};

const MANIFEST: &str = "saved.json";
/// The copy of the lab's directory.
const FILES: &str = "files";
const DISK: &str = "disk.img";
/// Files of a lab's directory that each lab writes for itself.
const NOT_SAVED: [&str; 10] = [
    "distribution",
    "host-power",
    "hosts",
    "lab.env",
    "owner",
    "preinstalled",
    "slow-boots",
    "ssh_config",
    "vm-boot",
    zone::FILE,
];
/// Longer than a node takes to stop its resources.
const SHUTDOWN_MAX: Duration = Duration::from_secs(300);

/// Arguments: a host's directory, a file, and its path in the host.
const INSTALL: &str = r#"set -e; mkdir -p "$1/disk"; mount -o loop "$1/disk.img" "$1/disk"
    install -D "$2" "$1/disk/upper/$3"; umount "$1/disk""#;

#[derive(Debug, Serialize, Deserialize)]
struct Manifest {
    hosts: Vec<String>,
    /// The name and fingerprint of the root file system. A disk holds only the changes to it.
    distribution: Option<(String, String)>,
    preinstalled: Vec<String>,
    #[serde(default)]
    zones: Zones,
    /// What the disks of virtual machines hold the changes to.
    #[serde(default)]
    vm_image: Option<PathBuf>,
    tag: String,
}

impl Manifest {
    /// The files of a host's directory that are saved. Each host has the first.
    fn disks(&self) -> &'static [&'static str] {
        match self.vm_image {
            Some(_) => &["root.qcow2", "boot.img", vm::LOCAL_IMAGE],
            None => &[DISK],
        }
    }
}

/// A saved lab in the cache.
#[derive(Debug)]
pub struct Saved {
    directory: PathBuf,
    manifest: Manifest,
}

fn refused(what: impl Into<String>) -> LabError {
    LabError::Saved { what: what.into() }
}

fn lock_cache() -> Result<(Cache, PathBuf), LabError> {
    if !rustix::process::geteuid().is_root() {
        return Err(LabError::NotRoot);
    }
    let cache = Cache::lock()?;
    let directory = cache.directory.join("saved");
    Ok((cache, directory))
}

/// An existing file is overwritten in place, so the hosts' links to the shared disk stay valid.
fn copy(from: &Path, to: &Path) -> Result<(), LabError> {
    run(command(["cp", "-aT", "--no-preserve=links", "--sparse=always"]).args([from, to])).map(drop)
}

/// The disks and the site's files have secrets.
fn create_private(directory: &Path) -> Result<(), LabError> {
    let created = fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory);
    created.io("cannot create", directory)
}

fn remove(directory: &Path) -> Result<(), LabError> {
    match directory.exists() {
        true => fs::remove_dir_all(directory).io("cannot remove", directory),
        false => Ok(()),
    }
}

impl Saved {
    /// Shuts the lab's hosts down and saves it, in place of an earlier one of that name. The hosts stay off.
    /// `tag` is any text by which the caller later tells whether it is current.
    pub fn create(lab: &Lab, name: &str, tag: &str) -> Result<Self, LabError> {
        check_name(name)?;
        let distribution = lab.distribution()?.map(|it| {
            it.fingerprint(&lab.preinstalled())
                .map(|print| (it.name, print))
        });
        let manifest = Manifest {
            hosts: lab.hosts().iter().map(|it| it.name().to_owned()).collect(),
            distribution: distribution.transpose()?,
            preinstalled: lab.preinstalled(),
            zones: Zones::read(lab.layout())?,
            vm_image: lab.array().map(|_| vm::image()).transpose()?,
            tag: tag.to_owned(),
        };
        shut_down(lab)?;
        let (_lock, all) = lock_cache()?;
        let (directory, partial) = (all.join(name), all.join(".partial"));
        remove(&partial)?;
        create_private(&partial.join(FILES))?;
        for entry in fs::read_dir(lab.dir()).io("cannot list", lab.dir())? {
            let entry = entry.io("cannot list", lab.dir())?;
            let (file, to) = (
                entry.file_name(),
                partial.join(FILES).join(entry.file_name()),
            );
            let disks: &[&str] = match manifest.hosts.iter().any(|host| file == **host) {
                true => manifest.disks(),
                false if file == vm::ARRAY => &vm::SHARED_IMAGES,
                false => &[],
            };
            if !disks.is_empty() {
                create_private(&to)?;
                // A witness has no disk for DRBD.
                for disk in disks.iter().filter(|disk| entry.path().join(disk).exists()) {
                    copy(&entry.path().join(disk), &to.join(disk))?;
                }
            } else if NOT_SAVED.iter().all(|own| file != *own)
                && !file.to_string_lossy().starts_with(zone::DIRECTORY_PREFIX)
            {
                copy(&entry.path(), &to)?;
            }
        }
        let text = serde_json::json!(manifest).to_string();
        fs::write(partial.join(MANIFEST), text).io("cannot write to", &partial)?;
        remove(&directory)?;
        fs::rename(&partial, &directory).io("cannot rename", &partial)?;
        Ok(Self {
            directory,
            manifest,
        })
    }

    /// Finds a saved lab, and checks that it can be restored.
    pub fn open(name: &str) -> Result<Self, LabError> {
        check_name(name)?;
        let all = lock_cache()?.1;
        let directory = all.join(name);
        let Ok(text) = fs::read_to_string(directory.join(MANIFEST)) else {
            let entries = fs::read_dir(&all).into_iter().flatten().flatten();
            let names = entries.map(|it| it.file_name().to_string_lossy().into_owned());
            let mut names = Vec::from_iter(names.filter(|it| check_name(it).is_ok()));
            names.sort();
            return Err(refused(match names.is_empty() {
                true => "no lab has been saved; run `quorate lab save` first".to_owned(),
                false => format!(
                    "no saved lab is named {name:?}; use one of: {}",
                    names.join(", ")
                ),
            }));
        };
        let unusable = |why: &str| {
            refused(format!(
                "cannot restore {}: {why}; build the lab and save it again",
                directory.display()
            ))
        };
        let manifest: Manifest = serde_json::from_str(&text)
            .map_err(|error| unusable(&format!("{MANIFEST} is damaged ({error})")))?;
        let lacks_disk = |host: &&String| {
            !directory
                .join(FILES)
                .join(host)
                .join(manifest.disks()[0])
                .exists()
        };
        if let Some(host) = manifest.hosts.iter().find(lacks_disk) {
            return Err(unusable(&format!("the disk of {host} is missing")));
        }
        if let Some(image) = &manifest.vm_image
            && vm::image()? != *image
        {
            return Err(unusable("the image of the virtual machines has changed"));
        }
        if let Some((name, fingerprint)) = &manifest.distribution
            && Distribution::ensure(name)?.fingerprint(&manifest.preinstalled)? != *fingerprint
        {
            return Err(unusable(&format!(
                "the cached {name} now has other packages"
            )));
        }
        Ok(Self {
            directory,
            manifest,
        })
    }

    /// Where it is stored.
    #[must_use]
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The tag that it was saved with.
    #[must_use]
    pub fn tag(&self) -> &str {
        &self.manifest.tag
    }

    /// Makes a lab from it and boots that. The hosts and their distribution are the saved ones; the programs in `options.install` replace
    /// theirs, except in virtual machines.
    pub fn restore(&self, options: &LabOptions) -> Result<Lab, LabError> {
        let empty = LabOptions {
            hosts: self.manifest.hosts.clone(),
            distribution: self.manifest.distribution.clone().map(|(name, _)| name),
            install: Vec::new(),
            preinstalled: self.manifest.preinstalled.clone(),
            zones: self.manifest.zones.clone(),
            is_vm: self.manifest.vm_image.is_some(),
            ..options.clone()
        };
        Lab::up_with(&empty, |lab| {
            let _lock = lock_cache()?;
            copy(&self.directory.join(FILES), &lab.dir())?;
            for host in lab.hosts().iter().filter(|host| !host.is_vm()) {
                for (inside, from) in &options.install {
                    let mut install = command(["unshare", "--mount", "sh", "-c", INSTALL, "sh"]);
                    run(install.args([&host.dir(), from, inside]))?;
                }
            }
            Ok(())
        })
    }
}

/// Shuts all hosts down at once, so that no service moves and no host is left to fence another.
fn shut_down(lab: &Lab) -> Result<(), LabError> {
    lab.heal()?;
    let deadline = Instant::now() + SHUTDOWN_MAX;
    let mut signalled = Vec::new();
    for host in lab.hosts().iter().filter(|host| host.is_vm()) {
        // The connection may end before the command does. A machine that stays on is reported below.
        let _ = (host.powered()?).then(|| {
            host.wait_init()
                .and_then(|()| host.output(["systemctl", "poweroff", "--no-block"]))
        });
    }
    loop {
        let running = Vec::from_iter(lab.hosts().iter().filter(|it| it.powered().unwrap_or(true)));
        let Some(first) = running.first() else {
            return Ok(());
        };
        if Instant::now() > deadline {
            return Err(refused(format!(
                "{0} did not shut down within {1} s, so nothing was saved; run `quorate lab power off {0}` and save again",
                first.name(),
                SHUTDOWN_MAX.as_secs()
            )));
        }
        // A host that is booting gets the signal when its systemd can take it.
        let is_ready = |host: &&Host| {
            !host.is_vm()
                && host
                    .path("/run/systemd/private")
                    .is_ok_and(|it| it.exists())
        };
        for host in running.into_iter().filter(is_ready) {
            if !signalled.contains(&host.init()) && host.shut_down().is_ok() {
                signalled.push(host.init());
            }
        }
        std::thread::sleep(Duration::from_millis(100));
    }
}
