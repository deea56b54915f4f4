//! The service that keeps binary logs from filling a server's disk. It runs on every database server, and needs no destination.

use std::time::Duration;

use quorate_mariadb::statement::literal;

use crate::config::Config;
use crate::server::Server;
use crate::{Result, disk, log, plan};

const CHECK_EVERY: Duration = Duration::from_secs(2);

/// Runs for ever.
pub fn run(config: &Config) -> Result {
    let mut known = String::new();
    loop {
        // A host without a running server has nothing to guard.
        if let Ok(mut server) = Server::connect(&config.database.socket)
            && let Err(error) = watch(&mut server)
            && error.message != known
        {
            log(format!("Cannot check the binary logs: {error}."));
            known = error.message;
        }
        std::thread::sleep(CHECK_EVERY);
    }
}

fn watch(server: &mut Server) -> Result {
    let directory = server.logging()?.directory;
    loop {
        let files = server.log_files()?;
        let sizes = Vec::from_iter(files.iter().map(|(_, size)| *size));
        if let first @ 1.. = plan::first_log_to_keep(&sizes, disk::space(&directory)?.1) {
            let name = &files[first].0;
            // The statement takes only a quoted name.
            server.query(&format!(
                "SET @purge = CONCAT('PURGE BINARY LOGS TO ', QUOTE({}))",
                literal(name)
            ))?;
            server.query("EXECUTE IMMEDIATE @purge")?;
            log(format!(
                "Removed the binary logs before {name}, to keep space free in {}.",
                directory.display()
            ));
        }
        std::thread::sleep(CHECK_EVERY);
    }
}
