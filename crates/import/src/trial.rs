//! Creates the definitions on an empty server of the site's version. That finds what the site would refuse, whatever the cause.

use std::time::{Duration, Instant};

use quorate_backup::tool::{self, Tool};
use quorate_mariadb::Database;
use tempfile::TempDir;

use crate::dump::{Facts, Part, Statement};
use crate::finding::{Finding, Kind};
use crate::load::{self, Loader};
use crate::target::Target;
use crate::{Error, Result, SHORT, check_interrupt, column, is_among, value};

/// The database that gets the dump's tables of accounts.
pub const ACCOUNTS: &str = "quorate_accounts";
/// The site's settings that decide whether a definition is valid.
const SETTINGS: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('character_set_server', 'innodb_default_row_format', 'innodb_force_primary_key', \
    'innodb_page_size', 'innodb_strict_mode', 'lower_case_table_names', 'max_allowed_packet')";

pub struct Trial {
    pub database: Database,
    socket: String,
    _server: Tool,
    _directory: TempDir,
}

impl Trial {
    pub fn start(target: &mut Target) -> Result<Self> {
        let directory = tempfile::Builder::new()
            .prefix("quorate-import-")
            .permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700))
            .tempdir_in("/var/tmp")
            .map_err(Error::failed)?;
        let path = directory.path().display();
        let socket = format!("{path}/socket");
        let mut options = Vec::from_iter("--no-defaults --skip-networking --debug-no-sync --innodb-flush-log-at-trx-commit=0 --innodb-log-file-size=16M --innodb-stats-persistent=0".split(' ').map(str::to_owned));
        options.extend([
            format!("--datadir={path}"),
            format!("--tmpdir={path}"),
            format!("--socket={socket}"),
        ]);
        options.extend(
            target
                .database
                .pairs(SETTINGS, SHORT)?
                .iter()
                .map(|(name, it)| format!("--{name}={it}")),
        );
        tool::output(tool::command(&["mariadb-install-db"]).args(&options).args([
            "--user=mysql",
            "--skip-test-db",
            "--skip-name-resolve",
        ]))?;
        let server = Tool::spawn(
            tool::command(&[
                "setpriv",
                "--reuid=mysql",
                "--regid=mysql",
                "--clear-groups",
                "--pdeathsig=KILL",
                "/usr/sbin/mariadbd",
            ])
            .args(&options),
        )?;
        let (mut database, began) = (Database::new(&socket, "root", None)?, Instant::now());
        while let Err(error) = database.query("DO 1", SHORT) {
            check_interrupt()?;
            if began.elapsed() > SHORT {
                return Err(Error::failed(format!(
                    "cannot start a scratch server in /var/tmp: {error}"
                )));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(Self {
            database,
            socket,
            _server: server,
            _directory: directory,
        })
    }

    pub fn run(&mut self, statements: &[Statement], facts: &Facts) -> Result<Vec<Finding>> {
        let databases = Vec::from_iter(
            facts
                .databases
                .values()
                .cloned()
                .chain([ACCOUNTS.to_owned()]),
        );
        let password = load::prepare(
            &mut self.database,
            &databases,
            &Vec::from_iter(facts.definers.clone()),
        )?;
        let (mut loader, mut all) = (Loader::connect(&self.socket, &password)?, Vec::new());
        let mut of_accounts = Database::new(&self.socket, load::ACCOUNT, Some(password))?;
        of_accounts.query(&format!("USE {ACCOUNTS}"), SHORT)?;
        let mut failed = Vec::new();
        for statement in statements {
            check_interrupt()?;
            let result = match statement.part {
                // The server's message could quote a password's hash.
                Part::Accounts => of_accounts
                    .execute(&statement.text, SHORT)
                    .map(drop)
                    .map_err(|_| Error::failed(format!("cannot read {}", statement.subject))),
                _ => loader.run(statement),
            };
            let Err(error) = result else { continue };
            let is_effect = failed
                .iter()
                .any(|it| error.message.contains(&format!("'{it}'")));
            failed.push(&statement.subject);
            all.extend((!is_effect).then_some(error).map(|it| Kind::Obstacle.of(it.message, "change or drop it at the source, or also import the databases that it refers to")));
        }
        loader.commit()?;
        // Without --routines, a dump of all databases has them only as rows.
        let rows = self.database.rows(&format!("SELECT db, name FROM {ACCOUNTS}.proc WHERE BINARY name NOT IN (SELECT BINARY name FROM mysql.proc)"), SHORT).unwrap_or_default();
        let missing = Vec::from_iter(
            rows.iter()
                .filter(|[database, _]| facts.databases.contains_key(database))
                .map(|it| it.join(".")),
        );
        all.extend(Kind::Obstacle.listing(
            "these routines would be missing",
            &missing,
            "write the dump with --routines --events",
        ));
        Ok(all)
    }

    pub fn advice(&mut self, target: &mut Target, databases: &[String]) -> Result<Vec<Finding>> {
        let chosen = is_among("table_schema", databases);
        let mut tables = |view: &str, condition: &str| {
            column(
                &mut self.database,
                &format!(
                    "SELECT DISTINCT CONCAT(table_schema, '.', table_name) FROM information_schema.{view} WHERE {chosen} AND {condition} ORDER BY 1"
                ),
            )
        };
        let (mut keyless, with_key) = (
            tables("tables", "table_type = 'BASE TABLE'")?,
            tables("statistics", "index_name = 'PRIMARY'")?,
        );
        keyless.retain(|it| !with_key.contains(it));
        let has_other_default = value(
            &mut target.database,
            "SELECT @@global.character_set_collations",
        )
        .is_ok_and(|it| it.contains("uca1400"));
        let all = [
            Kind::Note.listing("without a primary key, changes to these tables replicate slowly", &keyless, "add one: ALTER TABLE name ADD row_id SERIAL PRIMARY KEY INVISIBLE"),
            Kind::Note.listing("a dump has only six digits of the FLOAT values in", &tables("columns", "data_type = 'float'")?, "if more matter, change the columns to DOUBLE first"),
            (has_other_default && !tables("tables", "table_collation LIKE 'utf8%general_ci'")?.is_empty()).then(|| Kind::Note.of("new tables that name only a character set will get another collation than the imported ones", "to avoid that, set character_set_collations = \"utf8mb4=utf8mb4_general_ci\" in [mariadb]")),
        ];
        Ok(all.into_iter().flatten().collect())
    }
}
