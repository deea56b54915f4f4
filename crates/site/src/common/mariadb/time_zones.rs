//! MariaDB's time zone tables, which `CONVERT_TZ` and `SET time_zone` need for a zone's name.

use quorate_mariadb::account;

use super::{SCRIPTS, installation, log, sql};
use crate::host::sh;
use crate::steps::{Change, Run, Step, Steps};

/// The comment of this table is the version of `tzdata` that was loaded. It is set last, so an interrupted load is repeated.
const TABLE: &str = "mysql.quorate_time_zones";

/// Loads the zones through `lead`, and again when its `tzdata` is newer. Galera and the backups carry them to the other servers.
pub fn ensure<'a>(run: &'a Run<'a>, lead: &'a str) -> Steps<'a> {
    let installed =
        move || crate::Result::Ok(run.sh(lead, &sh!(time_zones_version))?.trim().to_owned());
    let check = move || {
        let loaded = sql(
            run,
            lead,
            "SELECT table_comment FROM information_schema.tables WHERE table_schema = 'mysql' AND table_name = 'quorate_time_zones' \
             AND EXISTS (SELECT 1 FROM mysql.time_zone_name)",
        )?;
        let installed = installed()?;
        // Versions such as 2025b sort as text.
        let is_current = loaded.trim() >= installed.as_str();
        Ok(Change::unless(is_current, &format!("load {installed}")))
    };
    Step::new(lead, "time zones")
        .log(log())
        .usually("load them")
        .ensure(check, move || {
            let socket = format!("--socket={}", installation(run.site).socket);
            sql(run, lead, &format!("DROP TABLE IF EXISTS {TABLE}"))?;
            run.execute(lead, &sh!(load_time_zones, account::FILE, socket))?;
            let version = installed()?;
            let record = format!("CREATE TABLE {TABLE} (id INT PRIMARY KEY) COMMENT '{version}'");
            sql(run, lead, &record).map(drop)
        })
}
