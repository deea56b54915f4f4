//! A site's hosts as other verbs reach them from the workstation: over the access with which `up` has built it.

use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::Duration;

use super::upgrade::client::Watch;
use super::{Change, Operator, Progress};
use crate::Result;
use crate::file::Site;
use crate::host::{Access, Connected, Remote};
use crate::plan::record::digest;
use crate::secrets::Secrets;
use crate::steps::Run;

/// A site, and connections to its hosts.
pub struct Operated {
    /// The site.
    pub site: Site,
    connected: Connected,
}

struct Silent;

impl Operator for Silent {
    fn show(&self, _: Progress, _: &Change) {}

    fn allows(&self, _: &str) -> bool {
        false
    }

    fn agrees(&self, _: &str) -> bool {
        false
    }
}

/// The user's own file with the access to the site of this file. It can name a command, so it is not beside the site file, which others may write.
fn access_file(site_file: &Path) -> Option<PathBuf> {
    let home = || Some(PathBuf::from(std::env::var_os("HOME")?).join(".local/state"));
    let state = std::env::var_os("XDG_STATE_HOME")
        .map(PathBuf::from)
        .or_else(home)?;
    Some(state.join(format!(
        "quorate/access-{}.json",
        digest(&site_file.canonicalize().ok()?.to_string_lossy())
    )))
}

impl Operated {
    /// Makes no connection yet.
    pub fn new(site: Site, access: Access) -> Result<Self> {
        let destinations = site
            .hosts
            .iter()
            .filter_map(|(name, host)| Some((name.clone(), host.ssh.clone()?)));
        let connected = Connected {
            remote: Remote::new(access)?,
            destinations: Mutex::new(destinations.collect()),
            scripts: site.distribution().scripts,
        };
        Ok(Self { site, connected })
    }

    /// Notes the access with which `up` has reached the site of this file.
    pub fn remember(site_file: &Path, access: &Access) -> std::io::Result<()> {
        let Some(path) = access_file(site_file).filter(|_| *access != Self::remembered(site_file))
        else {
            return Ok(());
        };
        let access = Access {
            ssh_config: access
                .ssh_config
                .as_deref()
                .map(std::path::absolute)
                .transpose()?,
            ..access.clone()
        };
        path.parent().map(std::fs::create_dir_all).transpose()?;
        std::fs::write(path, serde_json::json!(access).to_string())
    }

    /// That access, or else plain ssh.
    #[must_use]
    pub fn remembered(site_file: &Path) -> Access {
        let text = access_file(site_file).and_then(|path| std::fs::read_to_string(path).ok());
        text.and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default()
    }

    /// The hosts that are neither witnesses nor tiebreakers.
    #[must_use]
    pub fn servers(&self) -> Vec<&str> {
        self.site.names(|role| !role.is_witness())
    }

    /// The local command that runs `words` as root on a host.
    #[must_use]
    pub fn words(&self, host: &str, words: &[&str]) -> Vec<String> {
        self.connected
            .remote
            .words(host, &self.connected.destination(host), words)
    }

    /// Runs a shell script as root on a host, and returns its output.
    pub fn run(&self, host: &str, script: &str) -> Result<String> {
        self.connected
            .remote
            .run(host, &self.connected.destination(host), script)
    }

    /// Does `work` while a client on `host` uses the database and the APIs. Returns the client's longest wait.
    pub fn with_client(
        &self,
        secrets: &Secrets,
        host: &str,
        work: impl FnOnce() -> Result<()>,
    ) -> Result<Duration> {
        let run = Run::new(&self.site, secrets, &self.connected, &Silent);
        let client = Watch::start(&run, host)?;
        client.stop(work())
    }
}
