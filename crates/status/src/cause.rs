//! Why `status` lists something as blocked: each cause with its stable code, its message and the next step.

use quorate_core::api::reason::WaitCode;

use super::picture::Blocked;

/// Why something needs an operator.
#[derive(Debug)]
pub enum Cause<'a> {
    /// A committed log entry cannot be applied.
    LogNotApplied { error: &'a str },
    /// Too few voters respond.
    NoQuorum {
        voters: usize,
        silent_voters: Vec<&'a str>,
        /// The nodes that `quorate recover` would have to name; `None` where it cannot run on this node.
        lost: Option<Vec<&'a str>>,
    },
    /// The local daemon reports that it is waiting.
    NodeWaiting {
        code: Option<WaitCode>,
        why: &'a str,
        next_step: &'a str,
    },
    /// The latest plan could not place or recover something.
    PlanBlocked { why: &'a str, next_step: &'a str },
    /// No node may run a service.
    NoEligibleNode { why: &'a str, next_step: &'a str },
    /// No device can fence a node.
    NoFenceDevice {
        code: &'static str,
        why: &'a str,
        next_step: &'a str,
    },
    /// A fence device has failed and runs nowhere.
    FenceDeviceFailed {
        device: &'a str,
        nodes: Vec<&'a str>,
        error: &'a str,
    },
    /// A lost node that held resources has not been fenced yet.
    FencingSlow {
        node: &'a str,
        lost_ms: i64,
        held: Vec<&'a str>,
    },
    /// No device can fence a lost node, and the time until its watchdog resets it is running.
    WatchdogAwaited {
        lost_ms: u64,
        wait_ms: u64,
        held: Vec<&'a str>,
    },
    /// A lost node could not be fenced.
    FencingFailed {
        node: &'a str,
        attempts: Attempts<'a>,
        held: Vec<&'a str>,
    },
    /// A node answered after its device had reported it as off. It is not admitted before it has booted.
    FencingRefuted {
        node: &'a str,
        devices: &'a [String],
        held: Vec<&'a str>,
    },
    /// A lost node's lease has ended, and it holds nothing else.
    Released {
        node: &'a str,
        attempts: Attempts<'a>,
    },
    /// A node's kernel cannot enforce its lease.
    LeaseUnguarded { error: &'a str },
    /// An online node could not be unfenced.
    UnfencingFailed { attempts: Attempts<'a> },
}

/// Failed attempts to fence or unfence a node.
#[derive(Debug)]
pub struct Attempts<'a> {
    /// How many failed.
    pub count: u32,
    /// The error of the latest.
    pub last_error: Option<&'a str>,
    /// When the next one is made, if the quick retries are used up.
    pub next: Option<String>,
}

impl std::fmt::Display for Attempts<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.count {
            1 => write!(f, "once")?,
            count => write!(f, "{count} times")?,
        }
        if let Some(error) = self.last_error {
            write!(f, " (last error: {error})")?;
        }
        match &self.next {
            Some(next) => write!(f, "; {next}"),
            None => Ok(()),
        }
    }
}

impl Cause<'_> {
    /// The code of what a plan blocks.
    pub const PLAN_BLOCKED: &'static str = "plan-blocked";

    /// The item that `status` lists for `what`.
    pub fn blocks(self, what: impl Into<String>) -> Blocked {
        Blocked {
            what: what.into(),
            code: self.code(),
            why: self.message(),
            way_out: self.next_step(),
        }
    }

    fn code(&self) -> &'static str {
        match self {
            Self::LogNotApplied { .. } => "log-not-applied",
            Self::NoQuorum { .. } => "no-quorum",
            Self::NodeWaiting { code, .. } => code.map_or("node-waiting", WaitCode::as_str),
            Self::PlanBlocked { .. } => Self::PLAN_BLOCKED,
            Self::NoEligibleNode { .. } => "no-eligible-node",
            Self::NoFenceDevice { code, .. } => code,
            Self::FenceDeviceFailed { .. } => "fence-device-failed",
            Self::FencingSlow { .. } => "fencing-slow",
            Self::WatchdogAwaited { .. } => super::watchdog::CODE,
            Self::FencingFailed { .. } | Self::FencingRefuted { .. } => "fencing-failed",
            Self::Released { attempts, .. } if attempts.count > 0 => "fencing-failed",
            Self::Released { .. } => "lease-ended",
            Self::LeaseUnguarded { .. } => "lease-unguarded",
            Self::UnfencingFailed { .. } => "unfencing-failed",
        }
    }

    fn message(&self) -> String {
        let still_held = |held: &[&str]| match held {
            [] => String::new(),
            held => format!(
                "; {} may still be running there and cannot be recovered",
                held.join(", ")
            ),
        };
        match self {
            Self::LogNotApplied { error } => {
                format!("scheduling has stopped because a log entry cannot be applied: {error}")
            }
            Self::NoQuorum {
                voters,
                silent_voters,
                ..
            } => format!(
                "no quorum: {} of {voters} voting nodes reachable (unreachable: {}); no resource can be started or moved",
                voters - silent_voters.len(),
                silent_voters.join(", ")
            ),
            Self::NodeWaiting { why, .. }
            | Self::PlanBlocked { why, .. }
            | Self::NoFenceDevice { why, .. } => (*why).to_owned(),
            Self::NoEligibleNode { why, .. } => format!("not running: {why}"),
            Self::FenceDeviceFailed { nodes, error, .. } => format!(
                "failed on {} ({error}) and is not running on any node; fencing with this device may fail",
                nodes.join(", ")
            ),
            Self::FencingSlow { lost_ms, held, .. } => format!(
                "lost {} s ago, and fencing is not confirmed yet{}",
                lost_ms / 1_000,
                still_held(held)
            ),
            Self::WatchdogAwaited {
                lost_ms,
                wait_ms,
                held,
            } => {
                let left = match wait_ms.saturating_sub(*lost_ms).div_ceil(1_000) {
                    0 => "a new leader starts this wait again".to_owned(),
                    left_s => format!("about {left_s} s left"),
                };
                let then = match held.as_slice() {
                    [] => String::new(),
                    held => format!("; recovery of {} follows", held.join(", ")),
                };
                format!(
                    "lost {} s ago; waiting {} s for its watchdog to reset it ({left}){then}",
                    lost_ms / 1_000,
                    wait_ms.div_ceil(1_000)
                )
            }
            Self::FencingFailed { attempts, held, .. } => {
                format!("lost, and fencing failed {attempts}{}", still_held(held))
            }
            Self::FencingRefuted { devices, held, .. } => format!(
                "it kept running although {} reported it as off, so it cannot rejoin before a reset{}",
                devices.join(", "),
                still_held(held)
            ),
            Self::Released { attempts, .. } => {
                let fencing = match attempts.count {
                    0 => "not fenced".to_owned(),
                    _ => format!("fencing failed {attempts}"),
                };
                format!(
                    "lost, and {fencing}; its lease has ended, so leased resources run without it"
                )
            }
            Self::LeaseUnguarded { error } => {
                format!("it cannot enforce its lease ({error}), so its loss would wait for fencing")
            }
            Self::UnfencingFailed { attempts } => format!(
                "unfencing failed {attempts}; resources that require unfencing cannot start on this node"
            ),
        }
    }

    fn next_step(&self) -> String {
        match self {
            Self::LogNotApplied { .. } => {
                "upgrade the nodes that run an older version; resources keep running in the meantime".to_owned()
            }
            Self::NoQuorum { lost, .. } => {
                let recovery = match lost {
                    Some(lost) => format!("`quorate recover --lost {}`", lost.join(" --lost ")),
                    None => "`quorate recover` on a server (if no server is left: `quorate backup` here, then \
                             `quorate init` and `quorate restore` on a new one)"
                        .to_owned(),
                };
                format!(
                    "start the unreachable nodes or their daemons; only if they are permanently gone, run {recovery}"
                )
            }
            Self::NodeWaiting { next_step, .. }
            | Self::PlanBlocked { next_step, .. }
            | Self::NoEligibleNode { next_step, .. }
            | Self::NoFenceDevice { next_step, .. } => (*next_step).to_owned(),
            Self::FenceDeviceFailed { device, .. } => format!(
                "test the device with `quorate fence check`, fix it, then run `quorate cleanup {device}`"
            ),
            Self::FencingSlow { node, .. } => format!(
                "`quorate history {node}` shows each fencing attempt; if you have verified that the node is off, run \
                 `quorate fence confirm {node}`"
            ),
            Self::WatchdogAwaited { .. } => {
                "no action is needed: the cluster continues when the wait ends".to_owned()
            }
            Self::FencingFailed { node, .. } => format!(
                "fix the fence device and run `quorate fence {node}`; or power the node off manually, verify that it \
                 is off, and run `quorate fence confirm {node}`"
            ),
            Self::FencingRefuted { node, .. } => format!("run `systemctl reboot -ff` on {node}, or power it off and run `quorate fence confirm {node}`; then check which machine the device switches"),
            Self::Released { node, .. } => format!(
                "restore its power or network, and it rejoins by itself; if it stays off, run `quorate fence confirm {node}`"
            ),
            Self::LeaseUnguarded { .. } => "check that `nft list ruleset` works on that node as root; install nftables if it is missing".to_owned(),
            Self::UnfencingFailed { .. } => {
                "fix the fence device, then run `quorate cleanup`".to_owned()
            }
        }
    }
}
