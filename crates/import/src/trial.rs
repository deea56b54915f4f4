//! Creates the definitions on an empty server of the site's version. That finds what the site would refuse, whatever the cause.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use quorate_backup::tool::{self, Tool};
use quorate_mariadb::statement::literal;
use quorate_mariadb::{Database, SqlError};
use tempfile::TempDir;

use crate::accounts::{Identity, Plan};
use crate::dump::{Facts, Part, Statement};
use crate::finding::{Finding, Kind};
use crate::load::{Loader, Logins, Transactions};
use crate::target::Target;
use crate::{Error, Result, SHORT, check_interrupt, column, is_among, run_all, usable, value};

/// The database that gets the dump's tables of accounts.
pub const ACCOUNTS: &str = "quorate_accounts";
/// The site's settings that decide whether a definition is valid.
const SETTINGS: &str = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('character_set_server', 'innodb_default_row_format', 'innodb_force_primary_key', \
    'innodb_page_size', 'innodb_strict_mode', 'lower_case_table_names', 'max_allowed_packet', 'sql_mode')";
/// More failed statements than this are not listed.
const OBSTACLES_MAX: usize = 100;
/// The rows of a dump are tried too, if they have at most this size.
const ROWS_BYTES_MAX: usize = 4 << 20;

/// The statements to try.
#[derive(Default)]
pub struct Sample {
    statements: Vec<Statement>,
    rows_bytes: usize,
}

impl Sample {
    fn has_all_rows(&self) -> bool {
        self.rows_bytes <= ROWS_BYTES_MAX
    }

    pub fn add(&mut self, statement: Statement) {
        let is_needed = |statement: &Statement| {
            statement.part != Part::Rows || statement.subject.ends_with(crate::cloud::VERSIONS)
        };
        if statement.part == Part::Rows && self.has_all_rows() {
            self.rows_bytes += statement.text.len();
            if !self.has_all_rows() {
                self.statements.retain(is_needed);
            }
        }
        if self.has_all_rows() || is_needed(&statement) {
            self.statements.push(statement);
        }
    }
}

pub struct Trial {
    pub database: Database,
    socket: String,
    _server: Tool,
    _directory: TempDir,
}

/// Makes the names of the site's time zones valid. Their rules do not matter here.
fn declare_time_zones(scratch: &mut Database, site: &mut Database) -> Result {
    let names = column(site, "SELECT Name FROM mysql.time_zone_name")?;
    if names.is_empty() {
        return Ok(());
    }
    let rows = Vec::from_iter(names.iter().map(|name| format!("({}, 1)", literal(name))));
    run_all(
        scratch,
        &[
            "INSERT INTO mysql.time_zone VALUES (1, 'N')".to_owned(),
            "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 0, 0, 'UTC')".to_owned(),
            format!(
                "INSERT INTO mysql.time_zone_name VALUES {}",
                rows.join(", ")
            ),
        ],
    )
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
            format!("--secure-file-priv={path}"),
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
        declare_time_zones(&mut database, &mut target.database)?;
        Ok(Self {
            database,
            socket,
            _server: server,
            _directory: directory,
        })
    }

    pub fn create_logins(&mut self, facts: &Facts, owner: &Identity) -> Result<Logins> {
        let databases = facts.databases.values().cloned();
        Logins::create(
            &mut self.database,
            &Vec::from_iter(databases.chain([ACCOUNTS.to_owned()])),
            owner,
            &Vec::from_iter(facts.definers.clone()),
        )
    }

    pub fn run(
        &mut self,
        sample: &Sample,
        facts: &Facts,
        logins: &Logins,
        transactions: Transactions,
    ) -> Result<Vec<Finding>> {
        let mut loader = Loader::connect(&self.socket, logins, transactions)?;
        let mut of_accounts = logins.as_owner(&self.socket)?;
        of_accounts.query(&format!("USE {ACCOUNTS}; SET sql_mode = ''"), SHORT)?;
        let (mut all, mut failed) = (Vec::new(), BTreeSet::new());
        for statement in &sample.statements {
            check_interrupt()?;
            let result = match statement.part {
                // The server's message could quote a password's hash.
                Part::Accounts => of_accounts
                    .execute(&statement.text, SHORT)
                    .map(drop)
                    .map_err(|_| {
                        Error::failed(format!("cannot read {}", statement.subject))
                            .help("write the dump again, or leave the database `mysql` out")
                    }),
                _ => loader.run(statement),
            };
            let Err(error) = result else { continue };
            // It may have failed only for the lack of rows.
            if statement.part == Part::Action && !sample.has_all_rows() {
                continue;
            }
            let is_effect = failed
                .iter()
                .any(|subject| error.message.contains(&format!("'{subject}'")));
            if failed.insert(&statement.subject) && !is_effect && all.len() < OBSTACLES_MAX {
                all.push(Kind::Obstacle.of(error.message, error.help));
            }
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

    /// Gives the definers the privileges that they will have in the site. Returns the objects that fail then, each with the cause.
    pub fn unusable(
        &mut self,
        logins: &Logins,
        plan: &Plan,
        databases: &[String],
    ) -> Result<BTreeMap<String, String>> {
        let mut reader = logins.close(&mut self.database, &self.socket)?;
        let creations = plan.created.iter().map(|account| {
            let kind = if account.host.is_empty() {
                "ROLE"
            } else {
                "USER"
            };
            format!("CREATE OR REPLACE {kind} {}", account.sql())
        });
        for statement in creations.chain(plan.grants.iter().cloned()) {
            match self.database.query(&statement, SHORT) {
                // A grant outlasts its table or column.
                Ok(_) | Err(SqlError::Refused(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        usable::failures(&mut self.database, &mut reader, databases)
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
        let unconverted = tables("tables", "engine <> 'InnoDB'")?;
        let has_other_default = value(
            &mut target.database,
            "SELECT @@global.character_set_collations",
        )
        .is_ok_and(|it| it.contains("uca1400"));
        let all = [
            Kind::Obstacle.listing("these tables would get another engine than InnoDB", &unconverted, "write ENGINE = InnoDB in their definitions"),
            Kind::Note.listing("without a primary key, changes to these tables replicate slowly", &keyless, "add one: ALTER TABLE name ADD row_id SERIAL PRIMARY KEY INVISIBLE"),
            Kind::Note.listing("a dump has only six digits of the FLOAT values in", &tables("columns", "data_type = 'float'")?, "if more matter, change the columns to DOUBLE first"),
            (has_other_default && !tables("tables", "table_collation LIKE 'utf8%general_ci'")?.is_empty()).then(|| Kind::Note.of("new tables that name only a character set will get another collation than the imported ones", "to avoid that, set character_set_collations = \"utf8mb4=utf8mb4_general_ci\" in [mariadb]")),
        ];
        Ok(all.into_iter().flatten().collect())
    }
}
