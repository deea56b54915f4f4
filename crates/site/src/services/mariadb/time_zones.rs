//! MariaDB's time zone tables, which `CONVERT_TZ` and `SET time_zone` need for a zone's name.

use quorate_mariadb::account;

use super::{SCRIPTS, installation, log, sql};
use crate::Result;
use crate::host::sh;
use crate::steps::{Change, Run, Step};

/// The comment of this table is the version of `tzdata` that was loaded. It is set last, so an interrupted load is repeated.
const TABLE: &str = "mysql.quorate_time_zones";

/// Loads the zones through `lead`, and again when its `tzdata` is newer. Galera and the backups carry them to the other servers.
pub fn ensure(run: &Run<'_>, lead: &str) -> Result<()> {
    let installed = || Ok(run.sh(lead, &sh!(time_zones_version))?.trim().to_owned());
    let check = || {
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
    run.ensure(&Step::new(lead, "time zones").log(log()), check, || {
        let socket = format!("--socket={}", installation(run.site).socket);
        sql(run, lead, &format!("DROP TABLE IF EXISTS {TABLE}"))?;
        run.execute(lead, &sh!(load_time_zones, account::FILE, socket))?;
        let version = installed()?;
        let record = format!("CREATE TABLE {TABLE} (id INT PRIMARY KEY) COMMENT '{version}'");
        sql(run, lead, &record).map(drop)
    })
}
