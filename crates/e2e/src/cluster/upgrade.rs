//! Another version of the program on one host after the other, while the cluster runs.

use std::time::{Duration, Instant};

use quorate_lab::LabError;

use crate::cluster::{Cluster, Quorate, wait_settled};

/// Where a host finds the version after this one, in a lab that was given one.
pub const NEXT_VERSION: &str = "/usr/lib/quorate-next";
/// Where a host keeps the version that it began with.
const FIRST_VERSION: &str = "/usr/lib/quorate-first";

/// A host's program is replaced, as its package does it. Ends when another daemon runs there.
const INSTALL: &str = "\
    [ -e \"$2\" ] || cp /usr/sbin/quorate \"$2\" || exit
    cp \"$1\" /usr/sbin/quorate.new && mv /usr/sbin/quorate.new /usr/sbin/quorate && sync || exit
    pid() { systemctl show --property MainPID --value quorate; }
    old=$(pid)
    systemctl reload quorate || exit
    while [ \"$(pid)\" = \"$old\" ] || ! systemctl --quiet is-active quorate; do sleep 0.1; done";
/// Seconds for that.
const INSTALL_MAX_S: &str = "30";
/// Until a host takes part again.
const SETTLED_MAX: Duration = Duration::from_secs(30);
/// Until the cluster runs at the level that all its members speak.
const RISEN_MAX: Duration = Duration::from_secs(30);

impl Quorate<'_> {
    /// One host after the other gets the next version; the next time the one before, and the cluster is taken back to its level ahead
    /// of that, as the manual says.
    pub(crate) fn change_version(&self) -> Result<(), LabError> {
        let said_by_all = |script: String| {
            let mut hosts = self.hosts().iter();
            hosts.all(|host| host.shell(&script).is_ok())
        };
        if !said_by_all(format!("test -e {NEXT_VERSION}")) {
            return Err(LabError::Client {
                what:
                    "the next version is not installed on the hosts; this fault requires a build that includes it"
                        .to_owned(),
            });
        }
        let level = self.level()?;
        if said_by_all(format!("cmp -s {NEXT_VERSION} /usr/sbin/quorate")) {
            self.tell(&["quorate", "version", "--hold", &(level - 1).to_string()])?;
            self.install_everywhere(FIRST_VERSION)?;
            return self.tell(&["quorate", "version", "--release"]);
        }
        self.install_everywhere(NEXT_VERSION)?;
        let deadline = Instant::now() + RISEN_MAX;
        while self.level()? <= level {
            if Instant::now() > deadline {
                return Err(LabError::Client {
                    what: format!(
                        "the cluster is still at protocol version {level} although all hosts are upgraded"
                    ),
                });
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Ok(())
    }

    fn install_everywhere(&self, program: &str) -> Result<(), LabError> {
        self.hosts().iter().try_for_each(|host| {
            let install = ["sh", "-c", INSTALL, "install", program, FIRST_VERSION];
            host.run([&["timeout", INSTALL_MAX_S], &install[..]].concat())?;
            wait_settled(self, SETTLED_MAX)
        })
    }

    /// The level at which the cluster runs.
    fn level(&self) -> Result<u64, LabError> {
        let told = self.ask(&["quorate", "--json", "version"])?;
        told["level"].as_u64().ok_or_else(|| LabError::Client {
            what: format!("no protocol version in {told}"),
        })
    }
}
