//! Carries out the decisions of `quorate_galera` for the server on this host, up to its start.

use std::convert::Infallible;

use std::time::{Duration, Instant};

use quorate_galera::{Cluster, Data, Launch, Outcome as Election, Phase, Position, RecordKeeper};

use super::files::{self, DataDirectory};
use super::running::Running;
use super::supervisor::Supervisor;
use super::worker::Worker;
use super::{RunFiles, arbitrator};
use crate::call::{Call, Outcome, write_file};
use crate::{server, sessions};

/// A change of members often needs one retransmission, and writes pause meanwhile. The default is 1 s. Failure detection is not affected.
pub const RETRANSMIT: &str = "evs.join_retrans_period=PT0.1S";
/// With this plugin, which later servers load by default, no provider option can be set at run time. Earlier servers only warn.
const WITHOUT_OPTIONS_PLUGIN: &str = "--loose-plugin-wsrep-provider=OFF";
/// A failure that comes sooner after the start is reported after this time, so that restarts do not spin.
const SHORTEST_LIFE: Duration = Duration::from_secs(2);

/// The supervisor process. It returns only when the resource has failed.
pub fn supervise(call: &Call) -> Outcome {
    let began = Instant::now();
    let mut supervisor = Supervisor::connect(call);
    let is_arbitrator = supervisor.own.roster.arbitrator.as_ref() == Some(&supervisor.own.name);
    let run = if is_arbitrator { arbitrator::run } else { run };
    let Err(failure) = (supervisor.pause_after_failures()).and_then(|()| run(&mut supervisor));
    supervisor.fail(&failure.reason)?;
    std::thread::sleep(SHORTEST_LIFE.saturating_sub(began.elapsed()));
    write_file(&RunFiles::of(&call.resource).reason, &failure.reason)?;
    Err(failure)
}

fn run(supervisor: &mut Supervisor<'_>) -> Outcome<Infallible> {
    let call = supervisor.call;
    server::prepare(call)?;
    loop {
        supervisor.own.record.phase = Phase::Stopped;
        // Reading the position changes the files, on which an operator may be working.
        let is_managed = |it: &Supervisor<'_>| it.own.cluster().is_managed(&it.own.name);
        supervisor.idle_until(|it| is_managed(it).then_some(()))?;
        if supervisor.fails_to_start() && on_files(supervisor, DataDirectory::is_unusable)? {
            set_aside(supervisor, "the server cannot start from its files")?;
        }
        let position = on_files(supervisor, DataDirectory::position)??;
        supervisor.note(&format!("Waiting at position {position}."));
        let Some((launch, cluster)) = wait_for_turn(supervisor, &position)? else {
            continue;
        };
        start(supervisor, &launch, &position, &cluster)?;
        let keeper = RecordKeeper::new(&cluster, &supervisor.own.name, &launch, &position);
        let restart = Running::new(supervisor, keeper)?.attend()?;
        supervisor.note(&format!("{}; restarting it.", restart.reason));
        if restart.patience.is_zero() {
            supervisor.kill();
        } else {
            supervisor.own.record.phase = Phase::NonPrimary;
            let _ = supervisor.publish_idle();
            super::clear_for_shutdown(call, restart.patience);
        }
        supervisor.terminate(restart.patience)?;
        if restart.is_damaged {
            supervisor.own.record.phase = Phase::Stopped;
            set_aside(supervisor, "its files are damaged")?;
        }
    }
}

/// Empties the data directory, so that the server gets a full copy. The last copy is never touched.
fn set_aside(supervisor: &mut Supervisor<'_>, reason: &str) -> Outcome {
    let (cluster, name) = (supervisor.own.cluster(), &supervisor.own.name);
    let has_sound_disk = supervisor.own.health.is_readable();
    let has_room = files::can_keep(&supervisor.call.path("datadir"));
    if cluster.has_sound_copy_besides(name)
        && cluster.is_managed(name)
        && has_sound_disk
        && has_room
    {
        let aside = on_files(supervisor, DataDirectory::set_aside)??;
        supervisor.announce_transfer(&format!("{reason}; they are kept in {}", aside.display()));
    }
    Ok(())
}

/// Runs a job on the data directory, and keeps reporting meanwhile: with a full disk, InnoDB's recovery can wait for ever.
fn on_files<R: Send + 'static>(
    supervisor: &mut Supervisor<'_>,
    job: fn(&mut DataDirectory) -> R,
) -> Outcome<R> {
    let pending = Worker::new(DataDirectory::of(supervisor.call)).submit(job);
    supervisor.idle_until(|_| pending.wait(Duration::from_millis(250)))
}

/// Returns when this server may start and the log says so, with the cluster as it was decided on. Returns `None` when maintenance
/// begins, because the position may be another one afterwards.
fn wait_for_turn(
    supervisor: &mut Supervisor<'_>,
    position: &Position,
) -> Outcome<Option<(Launch, Cluster)>> {
    let mut is_recovery_due = position.is_zero();
    loop {
        let own = &mut supervisor.own;
        if !own.cluster().is_managed(&own.name) {
            (own.record.position, own.health.recovered) = (None, None);
            return Ok(None);
        }
        (own.record.phase, own.record.position, own.record.problem) =
            (Phase::Waiting, Some(position.clone()), None);
        let is_published = supervisor.publish_idle().is_ok();
        // An operator may have to choose a server, and must see what these files still hold.
        let is_blocked = matches!(
            supervisor.own.cluster().election().outcome,
            Election::Blocked(_)
        );
        if is_blocked && std::mem::take(&mut is_recovery_due) {
            supervisor.own.health.recovered = on_files(supervisor, DataDirectory::salvage)?;
            continue;
        }
        let own = &mut supervisor.own;
        if let Some(launch) = own.cluster().launch(&own.name).filter(|_| is_published) {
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
                    own.health.recovered = None;
                    return Ok(Some((launch, cluster)));
                }
            }
        }
        supervisor.wait()?;
    }
}

/// The configured provider options with [`RETRANSMIT`], unless they set that period or cannot be read.
fn provider_options(call: &Call) -> Option<String> {
    let from_files = files::configured_options(call)?;
    let additional = call.get("additional_parameters");
    let mut given = from_files
        .lines()
        .chain(additional.split_whitespace())
        .filter_map(|it| it.split_once('='));
    let last = given.rfind(|(name, _)| name.replace('_', "-").ends_with("-wsrep-provider-options"));
    let options = last.map_or("", |(_, value)| value);
    (!options.contains(RETRANSMIT.split('=').next()?)).then(|| format!("{RETRANSMIT};{options}"))
}

/// Why a joining server gets a full copy of the data, if that is known in advance.
fn reason_for_transfer(cluster: &Cluster, name: &str) -> Option<&'static str> {
    let index = cluster.servers.iter().position(|it| it.name == name)?;
    match cluster.election().data[index] {
        Data::At(_) | Data::Unknown => None,
        Data::Zero => Some("its files are new, or Galera has marked them as inconsistent"),
        Data::Foreign => Some("its files have another state UUID than the cluster"),
        Data::Diverged => Some("the cluster has continued without its last transactions"),
    }
}

fn start(
    supervisor: &mut Supervisor<'_>,
    launch: &Launch,
    position: &Position,
    cluster: &Cluster,
) -> Outcome {
    let call = supervisor.call;
    let mut command = server::command(call, &[WITHOUT_OPTIONS_PLUGIN]);
    command.args([
        "--read-only",
        &format!("--plugin-load-add={}", sessions::LOCKS_PLUGIN),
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
            let repair = supervisor
                .own
                .needs_copy()
                .then_some("it may differ from the other servers, or is far behind them");
            if let Some(reason) = repair.or(reason_for_transfer(cluster, &supervisor.own.name)) {
                supervisor.announce_transfer(reason);
            }
            if *discards_files || repair.is_some() {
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
