//! The one interface to hosts: ssh in `up`, and a script of answers in tests.

mod remote;
mod script;
#[cfg(test)]
pub(crate) mod scripted;

pub use remote::{Access, Remote};
pub(crate) use script::{STATE, Script, Words, cmd, defines, sh};

use crate::Result;
use crate::file::Site;

/// The hosts of a site.
pub(crate) trait Hosts: Sync {
    /// Runs a script that stops at its first failing command, and returns its output.
    fn run(&self, host: &str, script: &Script) -> Result<String>;
    /// Writes a file of any size and content.
    fn upload(&self, host: &str, path: &str, bytes: &[u8]) -> Result<()>;
}

/// The real hosts.
pub(crate) struct Connected<'a> {
    pub site: &'a Site,
    pub remote: Remote,
}

impl Connected<'_> {
    fn destination<'a>(&'a self, host: &'a str) -> &'a str {
        self.site.hosts[host].ssh.as_deref().unwrap_or(host)
    }
}

impl Hosts for Connected<'_> {
    fn run(&self, host: &str, script: &Script) -> Result<String> {
        let text = script.text(self.site.distribution().scripts);
        self.remote.run(host, self.destination(host), &text)
    }

    fn upload(&self, host: &str, path: &str, bytes: &[u8]) -> Result<()> {
        (self.remote).upload(host, self.destination(host), path, bytes)
    }
}
