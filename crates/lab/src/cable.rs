//! Cables that are not pulled but bad: they lose, double and delay frames, each direction by its own rates.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use crate::cgroup;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::layout::{Link, port};
use crate::run::{command, run, run_with_input};

/// Carries the frames; see there.
const CARRIER: &str = include_str!("../assets/bad-cable.pl");
/// How long it may take to begin.
const BEGIN_MAX: Duration = Duration::from_secs(10);

/// What one direction of a cable does to the frames that it carries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Wear {
    /// So many of 100 are lost.
    pub loss_percent: u8,
    /// So many of 100 arrive twice.
    pub double_percent: u8,
    /// Each is held back for a time of its own, at most so long: they overtake each other.
    pub delay_ms_max: u16,
}

impl Wear {
    /// Nothing gets through.
    pub const DEAD: Self = Self {
        loss_percent: 100,
        double_percent: 0,
        delay_ms_max: 0,
    };

    fn argument(self) -> String {
        format!(
            "{},{},{}",
            self.loss_percent, self.double_percent, self.delay_ms_max
        )
    }
}

impl Host {
    /// Makes its cable of one link a bad one, until [`Host::plug`]. It stays bad when the host boots again.
    pub fn wear(&self, link: Link, sent: Wear, received: Wear) -> Result<(), LabError> {
        self.replace_cable(link)?;
        let (port, namespace) = (port(self.index(), link), self.layout().namespace());
        let (near, far) = ends(&port);
        let mark = self.worn_mark(link);
        fs::write(&mark, "").io("cannot write", &mark)?;
        let batch = format!(
            "link add {near} type veth peer name {far}\nlink set {near} up\nlink set {far} master {} up\n",
            link.name()
        );
        run_with_input(
            &mut command(["ip", "-n", &namespace, "-batch", "-"]),
            &batch,
        )?;
        let carrier = self.dir().join("bad-cable.pl");
        fs::write(&carrier, CARRIER).io("cannot write", &carrier)?;
        let cgroup = self.carrier_cgroup(link)?;
        fs::create_dir_all(&cgroup).io("cannot create", &cgroup)?;
        let log_path = self.dir().join(format!("carrier.{port}.log"));
        let log = fs::File::create(&log_path).io("cannot create", &log_path)?;
        let ready = self.dir().join(format!("carrier.{port}"));
        command(["setsid", "--fork", "sh", "-c"])
            .arg("echo $$ >\"$1/cgroup.procs\"; ns=$2; shift 2; exec nsenter --net=\"$ns\" perl \"$@\"")
            .arg("cable")
            .arg(&cgroup)
            .arg(self.layout().namespace_file())
            .arg(&carrier)
            .arg(&ready)
            .args([&port, &near])
            .args([sent.argument(), received.argument()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .status()
            .io("cannot run", "setsid")?;
        let deadline = Instant::now() + BEGIN_MAX;
        while !ready.exists() {
            if Instant::now() > deadline {
                return Err(LabError::Command {
                    command: carrier.display().to_string(),
                    status: "not forwarding packets".to_owned(),
                    output: fs::read_to_string(&log_path).unwrap_or_default(),
                });
            }
            std::thread::sleep(Duration::from_millis(5));
        }
        // Only now: a cable that carries nothing for a moment would be another fault.
        let unplug = ["ip", "-n", &namespace, "link", "set", &port, "nomaster"];
        match run(&mut command(unplug)) {
            Err(error) if self.has_cable(link) => Err(error),
            _ => Ok(()),
        }
    }

    /// Puts a good cable in the place of a bad one.
    pub(crate) fn replace_cable(&self, link: Link) -> Result<(), LabError> {
        let mark = self.worn_mark(link);
        if !mark.exists() {
            return Ok(());
        }
        let (port, namespace) = (port(self.index(), link), self.layout().namespace());
        let _ = fs::remove_file(self.dir().join(format!("carrier.{port}")));
        fs::remove_file(&mark).io("cannot remove", &mark)?;
        let (near, _) = ends(&port);
        let batch = format!("link del {near}\nlink set {port} master {}\n", link.name());
        // A host without power has no port; it is plugged in when it boots.
        let done = run_with_input(
            &mut command(["ip", "-n", &namespace, "-force", "-batch", "-"]),
            &batch,
        );
        let cgroup = self.carrier_cgroup(link)?;
        cgroup::kill(&cgroup)?;
        cgroup::remove(&cgroup);
        match done {
            Err(error) if self.has_cable(link) => Err(error),
            _ => Ok(()),
        }
    }

    /// A host that boots leaves the port to the carrier where this is.
    fn worn_mark(&self, link: Link) -> PathBuf {
        self.dir()
            .join(format!("worn.{}", port(self.index(), link)))
    }

    fn carrier_cgroup(&self, link: Link) -> Result<PathBuf, LabError> {
        // "+" cannot be in a host's name.
        let name = format!("cable+{}", port(self.index(), link));
        Ok(self.layout().cgroup()?.join(name))
    }
}

/// The piece between the carrier and the bridge.
fn ends(port: &str) -> (String, String) {
    (format!("{port}-n"), format!("{port}-f"))
}
