//! Empties this host's Memcached whenever Keystone's tables change, so that a change through another controller applies here too.

use std::time::Duration;

use quorate_mariadb::Database;
use quorate_probe::memcached;
use quorate_probe::settings::Revocation;

/// The times have whole seconds, so the answer keeps changing for a moment. That also removes what a slow request has stored late.
/// The last column fails on a server that is cut off from the others.
const VERSION: &str = "SELECT SUM(UNIX_TIMESTAMP(update_time)), IF(MAX(update_time) > NOW() - INTERVAL 2 SECOND, UUID(), ''), \
    (SELECT 1 FROM keystone.project LIMIT 1) FROM information_schema.tables WHERE table_schema = 'keystone'";
const EVERY: Duration = Duration::from_millis(200);
/// Without the local server, the cache is emptied this often.
const BLIND_EVERY: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(5);

/// Runs for ever. A cache or a server that does not answer is reported by its own probe.
pub fn run(own: &Revocation) -> Result<(), String> {
    let mut database = Database::own(&own.socket).map_err(|error| error.to_string())?;
    let statement =
        format!("SET STATEMENT lock_wait_timeout = 1, max_statement_time = 2 FOR {VERSION}");
    let (mut flushed, mut logged) = (None, None);
    loop {
        let version = database.query(&statement, LIMIT);
        let mut error = version
            .as_ref()
            .err()
            .map(|it| format!("Emptying the cache every second, because {it}."));
        let version = version.ok();
        if version.is_none() || version != flushed {
            match memcached::flush(own.cache) {
                Ok(()) => flushed = version,
                Err(failure) => {
                    error = Some(format!("Cannot empty the cache: {}.", failure.text()));
                }
            }
        }
        if let Some(text) = error.as_ref().filter(|_| logged.is_none()) {
            eprintln!("{text}");
        }
        logged = error;
        std::thread::sleep(if logged.is_some() { BLIND_EVERY } else { EVERY });
    }
}
