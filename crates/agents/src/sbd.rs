//! Verifies what `fence_sbd` reports (rule R9). `sbd` ignores a failed write, and the agent fails if one of three disks is missing.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_core::api::event::AgentCall;
use quorate_model::fence_agents::names;

use crate::execute::{Ended, Invocation, Reaping, execute};
use crate::stonith::FencePlan;

const PROGRAM: &str = "/usr/sbin/sbd";
/// `sbd` gives up a read after 3 s.
const READ_MS: u64 = 10_000;
const POLL: Duration = Duration::from_millis(200);
/// The messages after which a node stops.
const FATAL: [&str; 3] = ["reset", "off", "crashdump"];

/// The readable disks of a device.
pub(crate) struct Disks {
    program: String,
    readable: Vec<String>,
    /// A majority of all configured disks.
    needed: usize,
    msgwait: Duration,
}

fn read(program: &str, disk: &str, command: &str) -> Option<String> {
    let job = Invocation {
        program: program.to_owned(),
        arguments: ["-d", disk, command].map(str::to_owned).into(),
        timeout_ms: READ_MS,
        output_bytes_max: 1 << 16,
        is_urgent: true,
        ..Invocation::default()
    };
    let finished = execute(&job, Reaping::Group, None);
    (finished.ended == Ended::Exited(0)).then_some(finished.stdout)
}

/// The output of a command for each disk on which it succeeds. The disks are read side by side.
async fn read_all(program: &str, disks: &[String], command: &'static str) -> Vec<(String, String)> {
    let begin = |disk: &String| {
        let (program, disk) = (program.to_owned(), disk.clone());
        tokio::task::spawn_blocking(move || read(&program, &disk, command).map(|text| (disk, text)))
    };
    let mut all = Vec::new();
    for task in Vec::from_iter(disks.iter().map(begin)) {
        all.extend(task.await.ok().flatten());
    }
    all
}

fn msgwait_s(header: &str) -> Option<u64> {
    let line = header.lines().find(|it| it.contains("(msgwait)"))?;
    line.rsplit(':').next()?.trim().parse().ok()
}

fn has_message(slots: &str, slot: &str) -> bool {
    let is_it = |line: &str| matches!(Vec::from_iter(line.split('\t'))[..], [_, name, message, ..] if name.eq_ignore_ascii_case(slot) && FATAL.contains(&message));
    slots.lines().any(is_it)
}

impl Disks {
    /// Reads the disks' headers. It fails unless most are readable.
    pub async fn open(call: &AgentCall) -> Result<Self, String> {
        let parameter = |name: &str| {
            call.parameters
                .iter()
                .find(|it| it.0 == name)
                .map(|it| it.1.as_str())
        };
        let program = parameter("sbd_path").unwrap_or(PROGRAM).to_owned();
        let all =
            Vec::from_iter(names(parameter("devices").unwrap_or_default()).map(str::to_owned));
        let headers = read_all(&program, &all, "dump").await.into_iter();
        let (readable, waits): (Vec<_>, Vec<_>) = headers
            .filter_map(|(disk, header)| Some((disk, msgwait_s(&header)?)))
            .unzip();
        let needed = all.len() / 2 + 1;
        let missing =
            Vec::from_iter(all.into_iter().filter(|it| !readable.contains(it))).join(", ");
        if readable.len() < needed {
            return Err(format!(
                "{} needs {needed} of the disks in `devices`, and {program} cannot read: {missing}",
                call.resource
            ));
        }
        if !missing.is_empty() {
            tracing::warn!(
                "{} cannot read {missing}, and uses its other disks.",
                call.resource
            );
        }
        let msgwait = Duration::from_secs(waits.into_iter().max().unwrap_or_default());
        Ok(Self {
            program,
            readable,
            needed,
            msgwait,
        })
    }

    /// The plan with only the readable disks. The agent takes the last value of a parameter.
    pub fn restrict(&self, plan: &FencePlan) -> FencePlan {
        let mut plan = plan.clone();
        for step in &mut plan.steps {
            step.job.input += &format!("devices={}\n", self.readable.join(","));
        }
        plan
    }

    /// Waits until most disks have shown a message in the slot, and returns when its node must have stopped. A node that has rebooted
    /// clears its slot, so this must run while the agent does.
    pub async fn await_message(&self, slot: &str) -> Instant {
        let mut seen = BTreeSet::new();
        loop {
            let lists = read_all(&self.program, &self.readable, "list")
                .await
                .into_iter();
            seen.extend(lists.filter(|it| has_message(&it.1, slot)).map(|it| it.0));
            if seen.len() >= self.needed {
                return Instant::now() + self.msgwait;
            }
            tokio::time::sleep(POLL).await;
        }
    }
}

/// The slot to which the plan sends a message, if it sends one.
pub(crate) fn slot(plan: &FencePlan) -> Option<&str> {
    let input = &plan
        .steps
        .iter()
        .find(|it| it.job.input.starts_with("action=reboot"))?
        .job
        .input;
    let value = |name| input.lines().rev().find_map(|line| line.strip_prefix(name));
    ["plug=", "port=", "nodename="].into_iter().find_map(value)
}
