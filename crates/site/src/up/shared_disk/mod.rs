//! MariaDB on shared disks. A test follows each part of the set-up.

mod disks;
mod server;
mod volume;

pub use disks::inspect;

use super::step::{Change, Run, Step, require};
use super::{configuration, database, restart, self_fencing};
use crate::render::{ERROR_LOG, Part, names};
use crate::secrets::DATABASE_ROOT;
use crate::site::storage::{Storage, device, reservation_key};
use crate::{Problem, Result, quote};

/// Everything that must exist before the cluster may start the database. `format` has the WWIDs of the disks that may be erased.
pub fn prepare(run: &Run<'_>, storage: &Storage, format: &[String]) -> Result<()> {
    let servers = run.site.servers();
    run.each(&servers, |host| server::prepare(run, storage, host))?;
    disks::prepare(run, storage, format)?;
    volume::prepare(run, storage)?;
    run.each(&servers, |host| server::record_id(run, host))
        .map(drop)
}

/// Applies the configuration, and does what needs the running database.
pub fn start(run: &Run<'_>, storage: &Storage, lead: &str, part: &Part) -> Result<()> {
    self_fencing::set_up(run, lead)?;
    configuration::apply(run, lead, part)?;
    if !storage.reservations {
        clear_reservations(run, storage)?;
    }
    restart::retry_failed(run, lead)?;
    let host = wait_for_database(run, lead)?;
    if restart::once(run, lead, names::DATABASE)? {
        return finish(run, storage, lead, wait_for_database(run, lead)?);
    }
    finish(run, storage, lead, host)
}

fn finish(run: &Run<'_>, storage: &Storage, lead: &str, host: &str) -> Result<()> {
    volume::grow(run, storage, host)?;
    database::accounts(run, host, database::Passwords::OnlyCurrent)?;
    // As another user, because root would be let in without a password.
    let log_in = format!(
        "export MYSQL_PWD={}; setpriv --reuid 65534 --regid 65534 --clear-groups mysql --no-defaults --socket={} --user=root -e 'SHOW DATABASES'",
        quote::shell(run.secrets.get(DATABASE_ROOT)),
        run.site.distribution().database_socket
    );
    run.wait(&Step::new(host, "test: log in as root"), || {
        run.execute(host, &log_in)
    })?;
    if run.site.fencing.is_none() {
        return Ok(());
    }
    let step =
        Step::new(lead, "test: BMCs answer").hint("check the BMCs' addresses, user and password");
    run.wait(&step, || run.execute(lead, "quorate fence check"))
}

/// Waits until the cluster has started the database, and returns its server.
fn wait_for_database<'a>(run: &Run<'a>, lead: &'a str) -> Result<&'a str> {
    let servers = run.site.servers();
    let ping = format!(
        "mysqladmin --no-defaults --socket={} ping",
        run.site.distribution().database_socket
    );
    let find = || -> Result<&'a str> {
        let answers = run.each(&servers, |host| run.holds(host, &ping))?;
        let index = answers.iter().position(|answers| *answers);
        index
            .map(|index| servers[index])
            .ok_or_else(|| Problem::failed("no server runs the database", ""))
    };
    if run.is_plan {
        return Ok(find().unwrap_or(lead));
    }
    let step = Step::new(lead, "database ready")
        .log(format!("quorate status; tail -n 10 {ERROR_LOG}"))
        .hint("follow the advice of `quorate explain db`")
        .patience_s(0);
    run.wait(&step, || {
        run.execute(lead, configuration::SETTLE)?;
        find().map(drop)
    })?;
    find()
}

/// A reservation outlives its fence device, and would refuse the writes of a server that no longer registers its key.
fn clear_reservations(run: &Run<'_>, storage: &Storage) -> Result<()> {
    for host in run.site.servers() {
        let key = reservation_key(host);
        let reserved = format!(
            "for disk in {}; do if sg_persist -n -i -k -d $disk 2>/dev/null | grep -q 0x{key}; then echo $disk; fi; done",
            Vec::from_iter(storage.disks.iter().map(|wwid| device(wwid))).join(" ")
        );
        run.ensure(
            &Step::new(host, "reservations"),
            || Ok(Change::unless(run.sh(host, &reserved)?.is_empty(), "clear them")),
            || run.execute(host, &format!("for disk in $({reserved}); do sg_persist -n -o --clear -K {key} -d $disk; done")),
        )?;
    }
    Ok(())
}

/// Fails with `message` and `help` unless the condition holds.
fn insist(holds: bool, message: String, help: &str) -> Result<()> {
    require(holds, message).map_err(|problem| Problem::failed(problem.message, help))
}
