//! A hardware watchdog, fed by the thread of the core: a daemon that hangs takes its host down.
//!
//! Where no fence device can confirm that a node is off, the others may recover from it when its lease and its watchdog's
//! time have run out (design, section 5 of `docs/internals/safety.md`). That rests on a promise: *so many milliseconds after the
//! moment up to which the core allowed to feed it, this host has been reset.* It is given to the core only where
//!
//! - the driver was told a time and said the same or another one when asked for it (both by ioctl);
//! - it is hardware: the kernel's own timer (`softdog`) stops with the kernel, a virtual machine's with the machine.
//!   `watchdog_counts` in `node.toml` overrules this guess, in both directions;
//! - its driver does not say that it only raises an alarm, or that any close stops it: a daemon that dies for good would disarm it;
//! - a first feeding worked;
//! - the service manager keeps the open device beyond this process. The last close of an armed device feeds it once
//!   more: a daemon that dies again and again would feed it for ever.
//!
//! The promise is three times the device's time: one feeding may have been allowed, then delayed by a stall until just
//! before the device's end; one more may come from a close where the service manager did not keep the device after all.
//! A feeding that fails ends the daemon: its next session promises nothing.
//!
//! A device that was kept belongs to the promise of an earlier session, whatever this one promises: nothing feeds it but what the core
//! allows. To set its time would feed it, too (`watchdog-api.rst`), and would not fit what the log says of it: it keeps its time until the
//! daemon is stopped in good order.
//!
//! The runtime directory has the path of the device that is armed: whoever takes `watchdog` out of `node.toml` has not disarmed it.

use std::os::fd::RawFd;
use std::path::{Path, PathBuf};

use quorate_agents::watchdog::{HardwareWatchdog, WatchdogDevice};
use quorate_core::base::ids::Millis;
use quorate_core::base::lease::{WATCHDOG_WAITS, watchdog_promise_ms};

use crate::config::NodeConfig;
use crate::files::{self, Paths};

/// Between two feedings.
const FEED_MS: u64 = 1000;
/// The device's time where `node.toml` says nothing, seconds; more where elections take longer.
pub const TIMEOUT_S: u32 = 10;
/// Devices that bite sooner than this cannot be fed in time on a busy host, seconds.
const WATCHDOG_S_MIN: u32 = 3;
/// Name under which the service manager keeps the device.
const KEPT_AS: &str = "quorate-watchdog";
/// What the note in the runtime directory says after a feeding has failed.
const BROKEN: &str = "broken";

/// What surrounds the device.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Surroundings<'a> {
    /// Where the device is.
    path: &'a str,
    /// This host is a virtual machine.
    is_virtual: bool,
    /// An earlier session of this boot has promised.
    has_promised: bool,
    /// The device was kept for this session.
    is_kept: bool,
    /// The cluster's detection time.
    detection_ms: u64,
}

/// An armed watchdog, or none.
#[derive(Default)]
pub struct Watchdog {
    device: Option<Box<dyn WatchdogDevice>>,
    promise_ms: Option<u64>,
    timeout_ms: u64,
    /// It is fed only as far as the core allows: others count on it, or did so in an earlier session.
    is_bound: bool,
    until: Option<Millis>,
    fed: Option<Millis>,
    has_failed: bool,
    note: Option<PathBuf>,
}

impl Watchdog {
    /// Arms the device that `node.toml` names, or goes on with the one that an earlier session has armed. One that cannot be opened is
    /// told of, and the daemon goes on without: fencing does not need it. `detection_ms`: the cluster's detection time.
    #[must_use]
    pub fn arm(config: &NodeConfig, detection_ms: u64, paths: &Paths) -> Self {
        let note = paths.runtime.join("watchdog");
        // Agents must not inherit it, whatever becomes of it.
        let kept = kept_descriptor();
        let armed = std::fs::read_to_string(path_note(&note)).ok();
        let Some(path) = armed.as_ref().or(config.watchdog.as_ref()) else {
            return Self::default();
        };
        let earlier = std::fs::read_to_string(&note).unwrap_or_default();
        if earlier == BROKEN {
            tracing::error!(
                "Feeding watchdog {path} failed earlier. It is not used for fencing until this host is rebooted."
            );
            return Self::default();
        }
        let surroundings = Surroundings {
            path,
            is_virtual: crate::virtual_machine::is_virtual(Path::new("/")),
            has_promised: !earlier.is_empty(),
            is_kept: kept.is_some(),
            detection_ms,
        };
        if surroundings.has_promised && !surroundings.is_kept {
            // Opened again it would have to be closed again, and each close feeds it.
            tracing::error!(
                "Watchdog {path} was left armed by a previous daemon and was not kept open. It \
                 will reset this host soon. Run the daemon with its systemd unit \
                 (FileDescriptorStoreMax=1)."
            );
            return Self::default();
        }
        let device = match kept {
            Some(descriptor) => HardwareWatchdog::kept(descriptor),
            None => match HardwareWatchdog::open(path) {
                Ok(device) => device,
                Err(e) => {
                    tracing::error!(
                        "Cannot open watchdog {path} ({e}). This host will not be reset if the \
                         daemon hangs. Load the driver module, stop other users of the device, or \
                         remove `watchdog` from node.toml. Then run `systemctl restart quorate`."
                    );
                    // An earlier session may have armed it: the end in good order forgets that.
                    return Self {
                        note: Some(note),
                        ..Self::default()
                    };
                }
            },
        };
        if armed.is_none()
            && let Err(e) = files::write(&path_note(&note), path.as_bytes(), 0o644)
        {
            tracing::warn!(
                "{e}. Do not change `watchdog` in node.toml while the daemon is running."
            );
        }
        if armed.is_some() && armed != config.watchdog {
            tracing::warn!(
                "Watchdog {path} is armed but is no longer set in node.toml. The daemon keeps \
                 feeding it to prevent a reset. Run `systemctl restart quorate` to drain this \
                 node and disarm it."
            );
        }
        Self::with_device(Box::new(device), config, surroundings, note, &keep)
    }

    fn with_device(
        mut device: Box<dyn WatchdogDevice>,
        config: &NodeConfig,
        surroundings: Surroundings<'_>,
        note: PathBuf,
        keep: &dyn Fn(&dyn WatchdogDevice) -> Result<(), String>,
    ) -> Self {
        // A device that others count on is fed only as far as the core allows.
        let fed = match surroundings.is_kept {
            true => Ok(()),
            false => device.feed().map_err(|e| format!("feeding it failed: {e}")),
        };
        let usual = || usual_timeout_s(surroundings.detection_ms);
        let seconds = config.watchdog_s.unwrap_or_else(usual);
        let mut timeout_ms = 0;
        let timeout_s = fed.and_then(|()| match surroundings.is_kept {
            true => real_time(&*device),
            false => programmed(&*device, seconds),
        });
        if let (Ok(real), true) = (&timeout_s, config.watchdog_s.is_some())
            && surroundings.is_kept
            && *real != seconds
        {
            tracing::info!(
                "The watchdog timeout stays at {real} s. To apply the {seconds} s from node.toml, run `systemctl restart quorate`, which drains this node first."
            );
        }
        if let (Err(why), false) = (&timeout_s, surroundings.is_kept)
            && device.timeout().is_ok_and(|real| real < WATCHDOG_S_MIN)
        {
            if device.release().is_ok() {
                let _ = files::remove(&path_note(&note));
            }
            tracing::error!(
                "The watchdog is not armed: {why}. Increase `watchdog_s` in node.toml."
            );
            return Self::default();
        }
        let promise = timeout_s
            .and_then(|timeout_s| may_count(&*device, config, surroundings).map(|()| timeout_s))
            .and_then(|timeout_s| match surroundings.is_kept {
                // The service manager has it still, and complains of a second one.
                true => Ok(timeout_s),
                false => keep(&*device).map(|()| timeout_s),
            })
            .map(|timeout_s| {
                timeout_ms = u64::from(timeout_s) * 1000;
                watchdog_promise_ms(timeout_ms)
            })
            .and_then(|promise| {
                let noted = files::write(&note, promise.to_string().as_bytes(), 0o644);
                noted.map(|()| promise).map_err(|e| e.to_string())
            });
        match &promise {
            Ok(ms) => tracing::info!(
                "The watchdog is armed. Without a fence device, other nodes may recover this host's resources {} s after its lease expires.",
                ms.div_ceil(1000)
            ),
            Err(why) => tracing::info!(
                "The watchdog is armed in case the daemon hangs. It is not used for fencing: {why}."
            ),
        }
        Self {
            device: Some(device),
            is_bound: promise.is_ok() || surroundings.has_promised && surroundings.is_kept,
            promise_ms: promise.ok(),
            timeout_ms,
            note: Some(note),
            ..Self::default()
        }
    }

    /// How long after what the core allowed this host has surely been reset.
    #[must_use]
    pub fn promise_ms(&self) -> Option<u64> {
        self.promise_ms
    }

    /// How long the device waits for a feeding, where anything is promised.
    #[must_use]
    pub fn timeout_ms(&self) -> u64 {
        self.timeout_ms
    }

    /// Whether it is fed only as far as the core allows.
    #[must_use]
    pub fn is_bound(&self) -> bool {
        self.is_bound
    }

    /// The core allows to feed it until then, or not beyond it any more.
    pub fn allow_until(&mut self, until: Millis) {
        self.until = Some(until);
    }

    /// Feeds it when it is time. An error: others count on what does not work.
    pub fn feed(&mut self, now: Millis) -> Result<(), String> {
        let is_due = self.fed.is_none_or(|fed| now.since(fed) >= FEED_MS);
        let is_allowed = !self.is_bound || self.until.is_some_and(|until| now < until);
        let Some(device) = self.device.as_mut().filter(|_| is_due && is_allowed) else {
            return Ok(());
        };
        self.fed = Some(now);
        let Err(e) = device.feed() else {
            self.has_failed = false;
            return Ok(());
        };
        if !self.has_failed {
            self.has_failed = true;
            tracing::error!("Cannot feed the watchdog ({e}). It may reset this host.");
        }
        match (self.promise_ms, &self.note) {
            (Some(_), Some(note)) => {
                // Without the note the next session finds out by itself.
                let _ = files::write(note, BROKEN.as_bytes(), 0o644);
                Err(format!(
                    "cannot feed the watchdog that other nodes rely on: {e}"
                ))
            }
            _ => Ok(()),
        }
    }

    /// Disarms it: this node has left in good order.
    pub fn disarm(mut self) {
        if let Some(device) = &mut self.device
            && let Err(e) = device.release()
        {
            tracing::error!("Cannot disarm the watchdog ({e}). It may reset this host.");
            return;
        }
        if self.is_bound {
            let name = sd_notify::NotifyState::FdName(KEPT_AS);
            let _ = sd_notify::notify(&[sd_notify::NotifyState::FdStoreRemove, name]);
        }
        if let Some(note) = &self.note {
            let _ = files::remove(note);
            let _ = files::remove(&path_note(note));
        }
    }
}

/// Where the path of the armed device stands, beside the note of what is promised.
fn path_note(note: &Path) -> PathBuf {
    note.with_extension("path")
}

/// Long enough that nobody is reset between two leaders, when no such device is fed.
fn usual_timeout_s(detection_ms: u64) -> u32 {
    let waits_s = detection_ms.saturating_mul(WATCHDOG_WAITS).div_ceil(1000);
    u32::try_from(waits_s).unwrap_or(u32::MAX).max(TIMEOUT_S)
}

/// Programs the device; the time that it says it uses.
fn programmed(device: &dyn WatchdogDevice, seconds: u32) -> Result<u32, String> {
    device
        .set_timeout(seconds)
        .map_err(|e| format!("cannot set its timeout: {e}"))?;
    match real_time(device)? {
        real if real > seconds.saturating_mul(4) => Err(format!(
            "requested a timeout of {seconds} s, but the device uses {real} s"
        )),
        real => Ok(real),
    }
}

/// The time that the device says it uses.
fn real_time(device: &dyn WatchdogDevice) -> Result<u32, String> {
    let real = device
        .timeout()
        .map_err(|e| format!("cannot read its timeout: {e}"))?;
    match real {
        0..WATCHDOG_S_MIN => Err(format!(
            "its timeout of {real} s is too short to feed it reliably"
        )),
        real => Ok(real),
    }
}

/// Whether others may count on it.
fn may_count(
    device: &dyn WatchdogDevice,
    config: &NodeConfig,
    around: Surroundings<'_>,
) -> Result<(), String> {
    // What `watchdog_counts` said of it may have gone with its name.
    if config.watchdog.as_deref() != Some(around.path) && !around.has_promised {
        return Err("it is not set in node.toml".to_owned());
    }
    if config.watchdog_counts == Some(false) {
        return Err("node.toml sets `watchdog_counts = false`".to_owned());
    }
    let driver = device.driver();
    if let Ok(driver) = &driver {
        // Nobody can vouch for these.
        if !driver.resets {
            return Err(format!(
                "its driver ({}) only raises an alarm and does not reset the host",
                driver.name
            ));
        }
        if !driver.outlives_close {
            return Err(format!(
                "its driver ({}) disarms it when the device is closed",
                driver.name
            ));
        }
    }
    if config.watchdog_counts == Some(true) {
        return Ok(());
    }
    let name = driver
        .map_err(|e| format!("cannot identify its driver: {e}"))?
        .name;
    if name.eq_ignore_ascii_case("Software Watchdog") {
        return Err("it is a software watchdog, which stops if the kernel hangs".to_owned());
    }
    if around.is_virtual {
        return Err(
            "this host is a virtual machine, and pausing it also pauses the watchdog".to_owned(),
        );
    }
    Ok(())
}

/// The device that the service manager kept for this session.
fn kept_descriptor() -> Option<RawFd> {
    let mut passed = sd_notify::listen_fds_with_names().ok()?;
    passed
        .find(|(_, name)| name == KEPT_AS)
        .map(|(descriptor, _)| descriptor)
}

/// Has the service manager keep the open device.
fn keep(device: &dyn WatchdogDevice) -> Result<(), String> {
    if std::env::var_os("NOTIFY_SOCKET").is_none() {
        return Err("no service manager keeps the device open if the daemon exits".to_owned());
    }
    let descriptor = device.descriptor().ok_or("it has no file descriptor")?;
    let state = [
        sd_notify::NotifyState::FdStore,
        sd_notify::NotifyState::FdName(KEPT_AS),
    ];
    sd_notify::notify_with_fds(&state, &[descriptor])
        .map_err(|e| format!("cannot pass the device to the service manager: {e}"))
}

#[cfg(test)]
mod tests;
