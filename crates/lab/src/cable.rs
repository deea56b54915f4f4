//! Cables that are not pulled but bad or long: they lose, double and delay frames, each direction by its own rates.

use std::fs;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::{Duration, Instant};

use crate::cgroup;
use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::layout::{Layout, Link, port};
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
    /// Each is held back for this time.
    pub delay_ms: u16,
    /// Each is also held back for a time of its own, at most so long: they overtake each other.
    pub jitter_ms: u16,
    /// Larger packets are dropped, and their sender is not told.
    pub mtu: Option<u16>,
}

impl Wear {
    /// Nothing gets through.
    pub const DEAD: Self = Self {
        loss_percent: 100,
        double_percent: 0,
        delay_ms: 0,
        jitter_ms: 0,
        mtu: None,
    };

    fn argument(self) -> String {
        let Self {
            loss_percent,
            double_percent,
            delay_ms,
            jitter_ms,
            mtu,
        } = self;
        let mtu = mtu.unwrap_or(0);
        format!("{loss_percent},{double_percent},{delay_ms},{jitter_ms},{mtu}")
    }
}

/// The connection between a port in the lab's namespace and its bridge.
pub(crate) struct Cable<'l> {
    pub layout: &'l Layout,
    pub port: String,
    pub bridge: String,
    /// It gets the cable's files.
    pub directory: PathBuf,
}

impl Cable<'_> {
    /// Puts the carrier between the port and the bridge.
    pub fn wear(&self, sent: Wear, received: Wear) -> Result<(), LabError> {
        self.replace()?;
        let (port, near, far) = (&self.port, self.near_end(), format!("{}-f", self.port));
        let mark = self.worn_mark();
        fs::write(&mark, "").io("cannot write", &mark)?;
        // An end outside the bridge must not answer for the lab's own addresses, or their packets would bypass the carrier.
        let batch = format!(
            "link add {near} type veth peer name {far}\nlink set {near} arp off up\nlink set {far} master {} up\n",
            self.bridge
        );
        run_with_input(self.ip().args(["-batch", "-"]), &batch)?;
        let carrier = self.directory.join("bad-cable.pl");
        fs::write(&carrier, CARRIER).io("cannot write", &carrier)?;
        let cgroup = self.cgroup()?;
        fs::create_dir_all(&cgroup).io("cannot create", &cgroup)?;
        let log_path = self.directory.join(format!("carrier.{port}.log"));
        let log = fs::File::create(&log_path).io("cannot create", &log_path)?;
        let ready = self.ready_mark();
        command(["setsid", "--fork", "sh", "-c"])
            .arg("echo $$ >\"$1/cgroup.procs\"; ns=$2; shift 2; exec nsenter --net=\"$ns\" perl \"$@\"")
            .arg("cable")
            .arg(&cgroup)
            .arg(self.layout.namespace_file())
            .arg(&carrier)
            .arg(&ready)
            .args([port, &near])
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
        match run(self
            .ip()
            .args(["link", "set", port, "arp", "off", "nomaster"]))
        {
            Err(error) if self.exists() => Err(error),
            _ => Ok(()),
        }
    }

    /// Puts a good cable in the place of a bad one.
    pub fn replace(&self) -> Result<(), LabError> {
        if !self.is_worn() {
            return Ok(());
        }
        let _ = fs::remove_file(self.ready_mark());
        fs::remove_file(self.worn_mark()).io("cannot remove", self.worn_mark())?;
        let batch = format!(
            "link del {}\nlink set {} master {}\n",
            self.near_end(),
            self.port,
            self.bridge
        );
        // A host without power has no port; it is plugged in when it boots.
        let done = run_with_input(self.ip().args(["-force", "-batch", "-"]), &batch);
        let cgroup = self.cgroup()?;
        cgroup::kill(&cgroup)?;
        cgroup::remove(&cgroup);
        match done {
            // A host that is booting may have made its port since.
            Err(_) if self.exists() => {
                run(self
                    .ip()
                    .args(["link", "set", &self.port, "master", &self.bridge]))
                .map(drop)
            }
            _ => Ok(()),
        }
    }

    pub fn is_worn(&self) -> bool {
        self.worn_mark().exists()
    }

    /// A host without power has no port.
    pub fn exists(&self) -> bool {
        run(self.ip().args(["-br", "link", "show", &self.port])).is_ok()
    }

    fn ip(&self) -> std::process::Command {
        command(["ip", "-n", &self.layout.namespace()])
    }

    /// The carrier's end of the piece that leads to the bridge.
    fn near_end(&self) -> String {
        format!("{}-n", self.port)
    }

    /// A host that boots leaves the port to the carrier where this is.
    fn worn_mark(&self) -> PathBuf {
        self.directory.join(format!("worn.{}", self.port))
    }

    fn ready_mark(&self) -> PathBuf {
        self.directory.join(format!("carrier.{}", self.port))
    }

    fn cgroup(&self) -> Result<PathBuf, LabError> {
        // "+" cannot be in a host's name.
        Ok(self.layout.cgroup()?.join(format!("cable+{}", self.port)))
    }
}

impl Host {
    /// Makes its cable of one link a bad one, until [`Host::plug`]. It stays bad when the host boots again.
    pub fn wear(&self, link: Link, sent: Wear, received: Wear) -> Result<(), LabError> {
        self.cable_of(link).wear(sent, received)
    }

    pub(crate) fn cable_of(&self, link: Link) -> Cable<'_> {
        Cable {
            layout: self.layout(),
            port: port(self.index(), link),
            bridge: self.bridge(link),
            directory: self.dir(),
        }
    }
}
