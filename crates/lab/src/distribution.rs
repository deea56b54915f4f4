//! Hosts that boot a bare distribution instead of this machine's root, and the package mirror from which they install.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use crate::cache::{self, Cache};
use crate::error::{IoContext, LabError};
use crate::run::require_programs;

const RECIPE: &str = include_str!("../assets/distribution.sh");

/// The names that [`crate::LabOptions::distribution`] takes.
pub const DISTRIBUTIONS: [&str; 2] = ["debian-13", "debian-12"];
const SUITES: [&str; 2] = ["trixie", "bookworm"];

/// A distribution in the cache.
#[derive(Debug, Clone)]
pub struct Distribution {
    /// One of [`DISTRIBUTIONS`].
    pub name: String,
    directory: PathBuf,
}

impl Distribution {
    /// Builds its root file system, unless the cache has it.
    pub fn ensure(name: &str) -> Result<Self, LabError> {
        let index = DISTRIBUTIONS.iter().position(|it| *it == name);
        let suite = SUITES[index.ok_or_else(|| LabError::NotPossible {
            what: format!("`{name}` is not one of {}", DISTRIBUTIONS.join(", ")),
        })?];
        require_programs(&[
            ("mmdebstrap", "mmdebstrap"),
            ("apt-ftparchive", "apt-utils"),
        ])?;
        let entry = format!("{name}-{}", cache::version(RECIPE));
        let directory = Cache::lock()?.entry(&entry, &format!("a bare {name}"), |new| {
            follow("bare", &[&new.join("root")], &[suite])?;
            follow(
                "mirror",
                &[&new.join("root"), &new.join("mirror")],
                &["apt"],
            )
        })?;
        let name = name.to_owned();
        Ok(Self { name, directory })
    }

    /// The root file system, which no host changes.
    fn root(&self) -> PathBuf {
        self.directory.join("root")
    }

    /// Changes if the root file system is built again with other packages.
    pub(crate) fn fingerprint(&self, packages: &[String]) -> Result<String, LabError> {
        let status = self.with_packages(packages)?.join("var/lib/dpkg/status");
        Ok(cache::version(
            &fs::read_to_string(&status).io("cannot read", &status)?,
        ))
    }

    /// The packages. Hosts have them at `/srv/mirror`.
    #[must_use]
    pub fn mirror(&self) -> PathBuf {
        self.directory.join("mirror")
    }

    /// Downloads those of these packages that the mirror lacks, with their dependencies.
    pub fn provide(&self, packages: &[impl AsRef<str>]) -> Result<(), LabError> {
        let _lock = Cache::lock()?;
        let contents = fs::read_to_string(self.mirror().join("contents")).unwrap_or_default();
        let names = packages.iter().map(AsRef::as_ref);
        let missing = Vec::from_iter(names.filter(|name| contents.lines().all(|it| it != *name)));
        match missing.is_empty() {
            true => Ok(()),
            false => follow("mirror", &[&self.root(), &self.mirror()], &missing),
        }
    }

    /// A root file system that has these packages installed.
    pub fn with_packages(&self, packages: &[String]) -> Result<PathBuf, LabError> {
        if packages.is_empty() {
            return Ok(self.root());
        }
        let packages = &Vec::from_iter(packages.iter().map(String::as_str));
        self.provide(packages)?;
        let version = cache::version(&format!("{RECIPE}{packages:?}"));
        let (name, what) = (
            format!("{}-with-{version}", self.name),
            "a root file system with packages",
        );
        let entry = Cache::lock()?.entry(&name, what, |new| {
            let paths = [&*new.join("root"), &self.root(), &self.mirror()];
            follow("installed", &paths, packages)
        })?;
        Ok(entry.join("root"))
    }
}

fn follow(function: &str, paths: &[&Path], words: &[&str]) -> Result<(), LabError> {
    let mut arguments = vec![OsString::from(function)];
    arguments.extend(paths.iter().map(OsString::from));
    arguments.extend(words.iter().map(OsString::from));
    cache::follow(RECIPE, arguments)
}

/// The name of this machine's Debian release, which hosts without a [`Distribution`] run.
#[must_use]
pub fn own_distribution() -> String {
    let version = fs::read_to_string("/etc/debian_version").unwrap_or_default();
    format!("debian-{}", version.split('.').next().unwrap_or_default())
}
