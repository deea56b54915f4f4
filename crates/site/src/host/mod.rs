//! The one interface to hosts: ssh in `up`, and a script of answers in tests.

mod lock;
mod remote;
mod script;
#[cfg(test)]
pub(crate) mod scripted;
mod session;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

pub(crate) use lock::Lock;
pub use remote::{Access, Remote};
pub(crate) use script::{STATE, Script, Words, cmd, defines, sh};

use crate::Result;

/// For a host on which commands do not run as root.
pub(crate) const ROOT_HELP: &str = "log in as root, or as a user who may run sudo without a password: set ssh = \"USER@HOST\" in the site file; with --via, pass --sudo";

/// The hosts of a site.
pub(crate) trait Hosts: Sync {
    /// Runs a script that stops at its first failing command, and returns its output.
    fn run(&self, host: &str, script: &Script) -> Result<String>;

    /// Writes a file of any size and content.
    fn upload(&self, host: &str, path: &str, bytes: &[u8]) -> Result<()>;
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The real hosts.
pub(crate) struct Connected {
    pub remote: Remote,
    /// Where ssh connects, if not to a host's name.
    pub destinations: Mutex<BTreeMap<String, String>>,
    /// The script file of their distribution.
    pub scripts: &'static str,
}

impl Connected {
    pub fn destination(&self, host: &str) -> String {
        locked(&self.destinations)
            .get(host)
            .map_or(host, String::as_str)
            .to_owned()
    }

    /// Gives the output of a script on one host to a program on another.
    pub fn pipe(&self, from: &str, script: &Script, to: &str, words: &[&str]) -> Result<()> {
        self.remote.pipe(
            (from, &self.destination(from)),
            &script.text(self.scripts),
            (to, &self.destination(to)),
            words,
        )
    }
}

impl Hosts for Connected {
    fn run(&self, host: &str, script: &Script) -> Result<String> {
        self.remote
            .run(host, &self.destination(host), &script.text(self.scripts))
    }

    fn upload(&self, host: &str, path: &str, bytes: &[u8]) -> Result<()> {
        (self.remote).upload(host, &self.destination(host), path, bytes)
    }
}

type Answer = Arc<OnceLock<Result<String>>>;

/// Hosts that are only observed, so each is asked each question once.
pub(crate) struct Remembered<'a> {
    hosts: &'a dyn Hosts,
    answers: Mutex<BTreeMap<(String, Script), Answer>>,
}

impl<'a> Remembered<'a> {
    pub fn new(hosts: &'a dyn Hosts) -> Self {
        Self {
            hosts,
            answers: Mutex::default(),
        }
    }
}

impl Hosts for Remembered<'_> {
    fn run(&self, host: &str, script: &Script) -> Result<String> {
        let answer = locked(&self.answers)
            .entry((host.to_owned(), script.clone()))
            .or_default()
            .clone();
        answer.get_or_init(|| self.hosts.run(host, script)).clone()
    }

    fn upload(&self, host: &str, path: &str, bytes: &[u8]) -> Result<()> {
        self.hosts.upload(host, path, bytes)
    }
}
