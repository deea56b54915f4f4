//! The steps that need the running database. A test follows each part of the set-up.

use std::cell::Cell;
use std::sync::{Arc, Mutex};

use super::settings::Storage;
use super::{server, volume};
use crate::common::mariadb;
use crate::common::mariadb::accounts::{self, Passwords};
use crate::host::{cmd, locked};
use crate::steps::{Run, Step, Steps, configuration, follow_up, in_turn};
use crate::{Error, Result};

pub fn start<'a>(run: &'a Run<'a>, storage: &'a Storage) -> Steps<'a> {
    let lead = run.lead();
    // The server that the last wait has found. A plan does not wait.
    let server = Arc::new(Mutex::new(None));
    let wait = |server: Arc<Mutex<_>>| {
        follow_up(move || wait_for_database(run, lead).map(|host| *locked(&server) = Some(host)))
    };
    let question = "the database will restart, and clients are not served meanwhile";
    let restart = in_turn([
        wait(server.clone()),
        server::database_unit().restart_once(run, question),
        wait(server.clone()),
    ]);
    let set_up = Step::new(lead, "databases and accounts").choose(move || {
        let host = locked(&server).unwrap_or_else(|| find_database(run).unwrap_or(lead));
        Ok(in_turn([
            volume::grow(run, storage, host).unlisted_if(run.is_new_site()),
            // The site runs no services that would need both passwords for a while.
            accounts::ensure(run, host, Passwords::OnlyCurrent),
            follow_up(move || server::test_log_in(run, host)),
        ]))
    });
    let test_bmcs = follow_up(move || {
        let step = Step::new(lead, "test: BMCs answer")
            .hint("check the BMCs' addresses, user and password");
        run.wait(&step, || {
            run.execute(lead, &cmd!["quorate", "fence", "check"])
        })
    });
    in_turn([
        restart,
        set_up,
        test_bmcs.only_if(run.site.fencing.is_some()),
    ])
}

fn find_database<'a>(run: &Run<'a>) -> Result<&'a str> {
    let socket = format!("--socket={}", mariadb::installation(run.site).socket);
    // A socket needs no TLS, and on a busy host its set-up can exceed the server's `connect_timeout`.
    let ping = cmd![
        "mariadb-admin",
        "--no-defaults",
        "--skip-ssl",
        socket,
        "ping"
    ];
    let host = run.first_where(&run.servers(), &ping)?;
    host.ok_or_else(|| Error::failed("no server runs the database"))
}

/// Waits until the cluster has started the database, and returns its server.
pub fn wait_for_database<'a>(run: &Run<'a>, lead: &'a str) -> Result<&'a str> {
    let step = Step::new(lead, "database ready")
        .log(cmd!["quorate", "status"])
        .log(mariadb::log())
        .hint("follow the advice of `quorate explain db`")
        .patience_s(0);
    let found = Cell::new(lead);
    run.wait(&step, || {
        run.execute(lead, &configuration::settle())?;
        find_database(run).map(|host| found.set(host))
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
