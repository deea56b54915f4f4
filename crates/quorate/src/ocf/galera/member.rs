//! Carries out the decisions of `quorate_galera` for the server on this host.

use std::convert::Infallible;
use std::process::Command;
use std::time::{Duration, Instant};

use quorate_core::api::admin::Lifetime;
use quorate_galera::{Cluster, History, Launch, Observation, Phase, Position, Step};

use super::observer::{Observer, QUERY_LIMIT};
use super::supervisor::Supervisor;
use super::{RunFiles, access, arbitrator, files};
use crate::ocf::call::{Call, Failure, Outcome, write_file};
use crate::ocf::{daemon, server};

/// A change of members often needs one retransmission, and writes pause meanwhile. The default is 1 s. Failure detection is not affected.
pub const RETRANSMIT: &str = "evs.join_retrans_period=PT0.1S";
/// How often a changing seqno is reported.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// How long a server outside the primary component gets to apply what it has received.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(120);
/// A failure that comes sooner after the start is reported after this time, so that restarts do not spin.
const SHORTEST_LIFE: Duration = Duration::from_secs(2);

/// The supervisor process. It returns only when the resource has failed.
pub fn supervise(call: &Call) -> Outcome {
    let began = Instant::now();
    let mut supervisor = Supervisor::connect(call);
    let is_arbitrator = supervisor.own.roster.arbitrator.as_ref() == Some(&supervisor.own.name);
    let Err(failure) = if is_arbitrator {
        arbitrator::run(&mut supervisor)
    } else {
        run(&mut supervisor)
    };
    supervisor.terminate(Duration::ZERO)?;
    // The others evict the member when they read this.
    supervisor.own.record.phase = Phase::Stopped;
    let _ = supervisor.own.publish();
    supervisor.note(&failure.reason);
    std::thread::sleep(SHORTEST_LIFE.saturating_sub(began.elapsed()));
    write_file(&RunFiles::of(&call.resource).reason, &failure.reason)?;
    Err(failure)
}

fn run(supervisor: &mut Supervisor<'_>) -> Outcome<Infallible> {
    let call = supervisor.call;
    server::prepare(call)?;
    loop {
        supervisor.own.record.phase = Phase::Stopped;
        let _ = supervisor.own.publish();
        let position = files::position(call)?;
        let database = access(call).open()?;
        supervisor.note(&format!("Waiting at position {position}."));
        let (launch, cluster) = wait_for_turn(supervisor, &position)?;
        start(supervisor, &launch, &position)?;
        let observer = Observer::new(database, supervisor.own.record.phase, call.path("datadir"));
        let new_history = (launch == Launch::Bootstrap)
            .then(|| cluster.history_after_bootstrap(&supervisor.own.name, position.seqno));
        Running {
            supervisor,
            observer,
            new_history,
            has_served: false,
            evicted_at: None,
            reported: None,
        }
        .attend()?;
        supervisor.note("The server is outside the primary component; restarting it.");
        supervisor.terminate(SHUTDOWN_LIMIT)?;
    }
}

/// Returns when this server may start and the log says so, with the cluster as it was decided on.
fn wait_for_turn(
    supervisor: &mut Supervisor<'_>,
    position: &Position,
) -> Outcome<(Launch, Cluster)> {
    loop {
        let own = &mut supervisor.own;
        (own.record.phase, own.record.position, own.record.problem) =
            (Phase::Waiting, Some(position.clone()), None);
        if let Some(launch) = own
            .publish()
            .ok()
            .and_then(|()| own.cluster().launch(&own.name))
        {
            let waiting = own.record.clone();
            own.record.phase = if launch == Launch::Bootstrap {
                Phase::Bootstrapping
            } else {
                Phase::Joining
            };
            own.record.position = None;
            if own.publish().is_ok() {
                let mut cluster = own.cluster();
                if let Some(server) = cluster.servers.iter_mut().find(|it| it.name == own.name) {
                    server.record = waiting;
                }
                if cluster.launch(&own.name).as_ref() == Some(&launch) {
                    return Ok((launch, cluster));
                }
            }
        }
        supervisor.wait()?;
    }
}

/// The configured provider options with [`RETRANSMIT`], unless they set that period or cannot be read.
fn provider_options(call: &Call) -> Option<String> {
    let file = format!("--defaults-file={}", call.get("config"));
    let output = Command::new("my_print_defaults")
        .args([&file, "--mysqld"])
        .output()
        .ok();
    let from_files = String::from_utf8(output.filter(|it| it.status.success())?.stdout).ok()?;
    let additional = call.get("additional_parameters");
    let mut given = from_files
        .lines()
        .chain(additional.split_whitespace())
        .filter_map(|it| it.split_once('='));
    let last = given.rfind(|(name, _)| name.replace('_', "-").ends_with("-wsrep-provider-options"));
    let options = last.map_or("", |(_, value)| value);
    (!options.contains(RETRANSMIT.split('=').next()?)).then(|| format!("{RETRANSMIT};{options}"))
}

fn start(supervisor: &mut Supervisor<'_>, launch: &Launch, position: &Position) -> Outcome {
    let call = supervisor.call;
    let mut command = server::command(call);
    command.args([
        "--read-only",
        &format!("--wsrep-node-name={}", supervisor.own.name),
    ]);
    command.arg(format!(
        "--wsrep-cluster-address={}",
        supervisor.cluster_address()
    ));
    command
        .args(provider_options(call).map(|options| format!("--wsrep-provider-options={options}")));
    let mut keeps_files = !position.is_zero();
    match launch {
        Launch::Bootstrap => {
            supervisor.note("Bootstrapping the cluster.");
            files::permit_bootstrap(call)?;
            command.arg("--wsrep-new-cluster");
        }
        Launch::Join {
            discards_files,
            donors,
        } => {
            if *discards_files {
                supervisor.note("The cluster has continued without this server's last transactions; replacing its data.");
                files::discard(call)?;
                keeps_files = false;
            }
            // The trailing comma permits any other donor.
            command.args(
                (!donors.is_empty()).then(|| format!("--wsrep-sst-donor={},", donors.join(","))),
            );
        }
    }
    command.args(keeps_files.then(|| format!("--wsrep-start-position={position}")));
    files::forget_membership(call)?;
    supervisor.spawn(command)
}

/// One run of the server.
struct Running<'s, 'c> {
    supervisor: &'s mut Supervisor<'c>,
    observer: Observer,
    /// What a bootstrapping server records when it first serves.
    new_history: Option<History>,
    has_served: bool,
    /// When the eviction list last had an entry.
    evicted_at: Option<Instant>,
    reported: Option<(i64, Instant)>,
}

impl Running<'_, '_> {
    /// Returns when the server must be restarted.
    fn attend(&mut self) -> Outcome {
        let transfer_timeout = self.supervisor.call.duration("transfer_timeout")?;
        let transfer_timeout_ms = u64::try_from(transfer_timeout.as_millis()).unwrap_or(u64::MAX);
        loop {
            self.supervisor.wait()?;
            let (seen, cluster) = (self.observer.observe(), self.supervisor.own.cluster());
            match cluster.step(&self.supervisor.own.name, &seen, transfer_timeout_ms) {
                Step::Continue => {}
                Step::Evict(uuids) => uuids.iter().for_each(|uuid| self.evict(uuid)),
                Step::ForgetEvictions => self.set_option("evs.evict="),
                Step::BecomePrimary => self.set_option("pc.bootstrap=YES"),
                Step::Restart => return Ok(()),
                Step::Fail(trouble) => return Err(Failure::error(trouble)),
            }
            self.record(&seen, &cluster)?;
            if cluster.has_quorum && self.supervisor.own.publish().is_ok() {
                self.report_seqno();
            }
        }
    }

    fn evict(&mut self, uuid: &str) {
        if uuid.chars().all(|it| it.is_ascii_hexdigit() || it == '-') {
            self.set_option(&format!("evs.evict={uuid}"));
        }
    }

    /// After a failure, the next step decides again.
    fn set_option(&mut self, option: &str) {
        let done = self.observer.database.query(
            &format!("SET GLOBAL wsrep_provider_options = '{option}'"),
            QUERY_LIMIT,
        );
        self.supervisor.note(&match &done {
            Ok(_) => format!("Set {option}."),
            Err(error) => format!("Cannot set {option}: {error}."),
        });
    }

    fn record(&mut self, seen: &Observation, cluster: &Cluster) -> Outcome {
        let record = &mut self.supervisor.own.record;
        record.phase = seen.phase;
        record.problem.clone_from(&self.observer.refusal);
        let Some((uuid, seqno)) = self
            .observer
            .position
            .as_ref()
            .filter(|_| seen.phase.is_serving())
        else {
            return Ok(());
        };
        if !std::mem::replace(&mut self.has_served, true) {
            files::flush(self.supervisor.call)?;
            record.term += 1;
        }
        let view = Vec::from_iter(seen.view.iter().map(|(name, _)| name.clone()));
        if !seen.evicted.is_empty() {
            self.evicted_at = Some(Instant::now());
        }
        // An evicted member joins again when it is no longer in the recorded view.
        if self
            .evicted_at
            .is_none_or(|at| at.elapsed() >= arbitrator::FORGETS_WITHIN)
        {
            record.view.clone_from(&view);
        }
        if let Some(history) = self.new_history.take() {
            record.history = History {
                uuid: uuid.clone(),
                ..history
            };
        }
        // Until its own new epoch is in the log, the log's history is out of date.
        let history = cluster.history_in_view(&view, *seqno);
        if history.epoch >= record.history.epoch {
            record.history = history;
        }
        Ok(())
    }

    fn report_seqno(&mut self) {
        let Some((_, seqno)) = self.observer.position else {
            return;
        };
        if self
            .reported
            .is_none_or(|(known, at)| known != seqno && at.elapsed() >= REPORT_EVERY)
        {
            let own = &self.supervisor.own;
            let _ = daemon::set(
                &own.name,
                &own.roster.seqno_attribute(),
                &seqno.to_string(),
                Lifetime::Private,
            );
            self.reported = Some((seqno, Instant::now()));
        }
    }
}
