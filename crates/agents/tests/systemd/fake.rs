//! A bus of its own, and a systemd on it with one unit that runs. It leaves the first `StopUnit` without an answer, as when it executes
//! itself anew, and tells nobody that this job has ended. It tells the end of a reload at the last moment: when it is asked for the job.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use zbus::ObjectPath;
use zbus::fdo;

const NAME: &str = "org.freedesktop.systemd1";
const MANAGER: &str = "/org/freedesktop/systemd1";
const UNIT: &str = "/org/freedesktop/systemd1/unit/db";
const JOB: &str = "/org/freedesktop/systemd1/job/1";

/// A bus on which nobody is.
pub struct Bus {
    daemon: Child,
    directory: tempfile::TempDir,
}

impl Drop for Bus {
    fn drop(&mut self) {
        let _ = self.daemon.kill();
        let _ = self.daemon.wait();
    }
}

impl Bus {
    /// It starts this program when somebody asks for systemd. `None`: there is no program for a bus on this machine.
    pub fn start(systemd: Option<&str>) -> Option<Self> {
        let directory = tempfile::tempdir().unwrap();
        let here = directory.path().display();
        let settings = directory.path().join("bus.conf");
        let text = format!(
            "<busconfig><listen>unix:path={here}/bus</listen><servicedir>{here}</servicedir><policy context=\"default\">\
             <allow own=\"*\"/><allow send_destination=\"*\" eavesdrop=\"true\"/><allow eavesdrop=\"true\"/></policy></busconfig>"
        );
        fs::write(&settings, text).unwrap();
        if let Some(program) = systemd {
            let text = format!("[D-BUS Service]\nName={NAME}\nExec={program}\n");
            fs::write(directory.path().join("systemd.service"), text).unwrap();
        }
        let mut daemon = Command::new("dbus-daemon")
            .args(["--nofork", "--print-address", "--config-file"])
            .arg(settings)
            .stdout(Stdio::piped())
            .spawn()
            .ok()?;
        // It listens when it says where.
        let mut said = BufReader::new(daemon.stdout.take().unwrap());
        said.read_line(&mut String::new()).unwrap();
        Some(Self { daemon, directory })
    }

    pub fn address(&self) -> String {
        format!("unix:path={}/bus", self.directory.path().display())
    }
}

#[derive(Default)]
struct Jobs {
    stops: AtomicUsize,
    reloads: AtomicBool,
}

pub struct Systemd {
    bus: Bus,
    jobs: Arc<Jobs>,
    _connection: zbus::Connection,
}

impl Systemd {
    /// `None`: there is no program for a bus on this machine.
    pub async fn start() -> Option<Self> {
        let bus = Bus::start(None)?;
        let jobs = Arc::<Jobs>::default();
        let connection = zbus::connection::Builder::address(bus.address().as_str())
            .serve_at(UNIT, Unit(jobs.clone()))
            .serve_at(MANAGER, Manager(jobs.clone()))
            .name(NAME)
            .build();
        Some(Self {
            bus,
            jobs,
            _connection: connection.await.unwrap(),
        })
    }

    pub fn address(&self) -> String {
        self.bus.address()
    }

    /// How often it was told to stop the unit.
    pub fn stops(&self) -> usize {
        self.jobs.stops.load(Ordering::Relaxed)
    }
}

struct Manager(Arc<Jobs>);

#[zbus::interface(name = "org.freedesktop.systemd1.Manager")]
impl Manager {
    fn subscribe(&self) {}

    fn load_unit(&self, _name: &str) -> ObjectPath<'static> {
        ObjectPath::from_static_str_unchecked(UNIT)
    }

    fn stop_unit(&self, _name: &str, _mode: &str) -> fdo::Result<ObjectPath<'static>> {
        match self.0.stops.fetch_add(1, Ordering::Relaxed) {
            0 => Err(fdo::Error::NoReply(
                "Message recipient disconnected from message bus without replying".to_owned(),
            )),
            _ => Ok(ObjectPath::from_static_str_unchecked(JOB)),
        }
    }

    fn reload_unit(&self, _name: &str, _mode: &str) -> ObjectPath<'static> {
        self.0.reloads.store(true, Ordering::Relaxed);
        ObjectPath::from_static_str_unchecked(JOB)
    }
}

struct Unit(Arc<Jobs>);

#[zbus::interface(name = "org.freedesktop.systemd1.Unit")]
impl Unit {
    #[zbus(property)]
    fn active_state(&self) -> &'static str {
        match self.0.stops.load(Ordering::Relaxed) {
            0 | 1 => "active",
            _ => "inactive",
        }
    }

    #[zbus(property)]
    fn sub_state(&self) -> &'static str {
        "running"
    }

    #[zbus(property)]
    fn load_state(&self) -> &'static str {
        "loaded"
    }

    #[zbus(property)]
    fn need_daemon_reload(&self) -> bool {
        false
    }

    #[zbus(property)]
    async fn job(
        &self,
        #[zbus(connection)] connection: &zbus::Connection,
    ) -> (u32, ObjectPath<'static>) {
        if self.0.reloads.swap(false, Ordering::Relaxed) {
            let job = ObjectPath::from_static_str_unchecked(JOB);
            let interface = format!("{NAME}.Manager");
            let end = (1_u32, job, "db.service", "failed");
            let told = connection.emit_signal(None::<&str>, MANAGER, interface, "JobRemoved", &end);
            told.await.unwrap();
        }
        (0, ObjectPath::from_static_str_unchecked("/"))
    }
}
