//! The host itself: its service link, disks, firewall and processes.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use quorate_core::api::service::{Condition, ConditionKind};
use quorate_probe::settings::Firewall;
use quorate_status::events::Event;
use serde_json::Value;

use crate::board::{Board, Found, condition};
use crate::cluster;

const ROUTE_VALID: Duration = Duration::from_secs(60);

/// Runs a program for at most a minute, and returns its output.
pub fn output<S: AsRef<std::ffi::OsStr>>(
    words: impl IntoIterator<Item = S>,
) -> Result<String, String> {
    let mut command = Command::new("timeout");
    command
        .args(["-k", "5", "60"])
        .args(words)
        .env_remove("NOTIFY_SOCKET")
        .stdin(Stdio::null());
    let output = command
        .output()
        .map_err(|error| format!("cannot run timeout: {error}"))?;
    let text = |bytes| String::from_utf8_lossy(bytes).trim().to_owned();
    match output.status.success() {
        true => Ok(text(&output.stdout)),
        false => Err(format!("{}: {}", output.status, text(&output.stderr))),
    }
}

/// The interface that leads to the virtual address.
pub struct Link {
    address: IpAddr,
    interface: Option<String>,
    found: Option<Instant>,
}

fn is_down(interface: &str) -> bool {
    fs::read_to_string(format!("/sys/class/net/{interface}/operstate"))
        .is_ok_and(|it| it.trim().ends_with("down"))
}

impl Link {
    pub fn new(address: IpAddr) -> Self {
        Self {
            address,
            interface: None,
            found: None,
        }
    }

    /// An interface that is down may have lost its routes, so they are read only while it is up.
    pub fn check(&mut self) -> Found {
        if let Some(interface) = self.interface.as_deref().filter(|it| is_down(it)) {
            return Ok(vec![condition(ConditionKind::LinkDown, interface, "")]);
        }
        if self.found.is_none_or(|it| it.elapsed() > ROUTE_VALID) {
            let family = if self.address.is_ipv6() { "-6" } else { "-4" };
            let routes = output([
                "ip",
                "-j",
                family,
                "route",
                "show",
                "match",
                &self.address.to_string(),
            ])?;
            let routes: Vec<Value> = serde_json::from_str(&routes)
                .map_err(|error| format!("cannot read the routes: {error}"))?;
            let prefix =
                |route: &&Value| route["dst"].as_str()?.split_once('/')?.1.parse::<u8>().ok();
            self.interface = routes
                .iter()
                .rev()
                .max_by_key(prefix)
                .and_then(|it| it["dev"].as_str())
                .map(str::to_owned);
            self.found = Some(Instant::now());
        }
        Ok(Vec::new())
    }
}

/// Loads the rules again unless the table is known to be right. It is, once a load has left it unchanged.
pub fn firewall(board: &Board, own: &Firewall, loaded: &mut Option<String>) -> Vec<Condition> {
    let list = || output(["nft", "-s", "list", "table", "inet", &own.table]);
    let found = list().ok();
    if found.is_some() && found == *loaded {
        return Vec::new();
    }
    let restored = output(["systemctl", "is-enabled", &own.unit])
        .map_err(|_| format!("the unit {} is disabled", own.unit))
        .and_then(|_| output(["systemctl", "reload-or-restart", &own.unit]))
        .and_then(|_| list());
    *loaded = restored
        .clone()
        .ok()
        .filter(|it| Some(it) == found.as_ref());
    if restored.is_ok() && loaded.is_none() {
        cluster::announce(board, Event::FirewallRestored, |host| {
            format!("restored the firewall of {host}: its rules were missing or changed")
        });
    }
    Vec::from_iter(
        restored
            .err()
            .map(|error| condition(ConditionKind::FirewallOpen, &own.table, &error)),
    )
}

/// A unit that waits for its start, as during a boot or a restart, has a job and is not reported.
pub fn stopped_units(units: &[String]) -> Vec<Condition> {
    let is_stopped = |unit: &&String| {
        output(["systemctl", "show", "--property=ActiveState,Job", unit]).is_ok_and(|shown| {
            let has = |wanted| shown.lines().any(|line| line == wanted);
            has("Job=") && (has("ActiveState=inactive") || has("ActiveState=failed"))
        })
    };
    let stopped = units.iter().filter(is_stopped);
    Vec::from_iter(stopped.map(|unit| condition(ConditionKind::UnitStopped, unit, "")))
}

pub fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let all = fs::read_dir(directory).into_iter().flatten().flatten();
    all.map(|entry| entry.path())
}

/// Their directories in `/proc`.
/// Replaces a file of `watch` in one step. It is not flushed.
pub fn replace_file(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    path.parent().map(std::fs::create_dir_all).transpose()?;
    let partial = path.with_file_name(format!(
        ".{}",
        path.file_name().unwrap_or_default().display()
    ));
    std::fs::write(&partial, bytes)?;
    std::fs::rename(partial, path)
}

pub fn processes() -> impl Iterator<Item = PathBuf> {
    entries("/proc".as_ref())
}

pub fn is_in_unit(process: &Path, unit: &str) -> bool {
    let groups = fs::read_to_string(process.join("cgroup")).unwrap_or_default();
    groups.contains(&format!("/{unit}.service"))
}

/// Whether a thread of a unit runs, or waits for a processor or a disk.
pub fn is_busy(unit: &str) -> bool {
    let own = processes().filter(|process| is_in_unit(process, unit));
    let mut states = own
        .flat_map(|it| entries(&it.join("task")))
        .filter_map(|it| fs::read_to_string(it.join("stat")).ok());
    states.any(|it| {
        it.rsplit_once(") ")
            .is_some_and(|it| it.1.starts_with(['R', 'D']))
    })
}

/// Whether an upgrade has replaced this program.
pub fn is_program_replaced() -> bool {
    fs::read_link("/proc/self/exe").is_ok_and(|it| it.to_string_lossy().ends_with(" (deleted)"))
}
