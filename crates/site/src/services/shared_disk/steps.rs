//! The steps that need the running database. A test follows each part of the set-up.

use std::cell::Cell;

use super::settings::Storage;
use super::{server, volume};
use crate::host::cmd;
use crate::services::mariadb;
use crate::services::mariadb::accounts::{self, Passwords};
use crate::steps::{Run, Step, configuration};
use crate::{Problem, Result};

pub fn start(run: &Run<'_>, storage: &Storage, lead: &str) -> Result<()> {
    let mut host = wait_for_database(run, lead)?;
    let question = "the database will restart, and clients are not served meanwhile";
    if server::database_unit().restart_once(run, lead, question)? {
        host = wait_for_database(run, lead)?;
    }
    volume::grow(run, storage, host)?;
    // The site runs no services that would need both passwords for a while.
    accounts::ensure(run, host, Passwords::OnlyCurrent)?;
    server::test_log_in(run, host)?;
    if run.site.fencing.is_none() {
        return Ok(());
    }
    let step =
        Step::new(lead, "test: BMCs answer").hint("check the BMCs' addresses, user and password");
    run.wait(&step, || {
        run.execute(lead, &cmd!["quorate", "fence", "check"])
    })
}

/// Waits until the cluster has started the database, and returns its server.
pub fn wait_for_database<'a>(run: &Run<'a>, lead: &'a str) -> Result<&'a str> {
    let socket = format!("--socket={}", mariadb::installation(run.site).socket);
    // A socket needs no TLS, and on a busy host its set-up can exceed the server's `connect_timeout`.
    let ping = cmd![
        "mariadb-admin",
        "--no-defaults",
        "--skip-ssl",
        socket,
        "ping"
    ];
    let find = || {
        let host = run.first_where(&run.servers(), &ping)?;
        host.ok_or_else(|| Problem::failed("no server runs the database", ""))
    };
    if run.is_plan {
        return Ok(find().unwrap_or(lead));
    }
    let step = Step::new(lead, "database ready")
        .log(cmd!["quorate", "status"])
        .log(mariadb::log())
        .hint("follow the advice of `quorate explain db`")
        .patience_s(0);
    let found = Cell::new(lead);
    run.wait(&step, || {
        run.execute(lead, &configuration::settle())?;
        find().map(|host| found.set(host))
    })?;
    Ok(found.get())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::shared_disk_example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::inputs;

    #[test]
    fn a_database_that_has_answered_may_miss_the_next_ping() {
        let ping = "s2: holds mariadb-admin";
        let hosts = Scripted::default().on(ping, "yes").after(ping).on(ping, "");
        let inputs = inputs(&shared_disk_example());
        assert_eq!(wait_for_database(&hosts.run(&inputs), "s1").unwrap(), "s2");
    }
}
