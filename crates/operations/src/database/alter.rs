//! `quorate database alter`: finds out what a statement will cost, and runs it in the way that holds clients up least.

use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_backup::tool::{self, Tool};
use quorate_backup::{Error, Progress, Result, cannot, disk, random_word, size};
use quorate_mariadb::alter::{Change, Job, Stage};
use quorate_mariadb::statement::{literal, quoted, words};
use quorate_mariadb::{Cause, Database};

const LIMIT: Duration = Duration::from_secs(3600);
/// A table up to this size is rebuilt in well under a second.
const SMALL_ROWS: u64 = 20_000;
const SMALL_BYTES: u64 = 16 << 20;
const START_MAX: Duration = Duration::from_secs(60);

/// How a change is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    /// Only the definition changes.
    Instant,
    /// The server does it, and all writes wait for that.
    Direct,
    /// The rows are copied into a new table while clients write.
    Online,
}

/// What a change will cost.
#[derive(Debug)]
pub struct Assessment {
    /// The best way.
    pub method: Method,
    /// An estimate.
    pub rows: u64,
    /// Of the rows and the indexes.
    pub bytes: u64,
    /// The tables whose foreign keys refer to it.
    pub referring: Vec<String>,
}

/// Tries the statement on an empty table in a server of its own. Returns whether it is instant.
fn is_instant(change: &Change, definition: &str) -> Result<bool> {
    let directory = std::env::temp_dir().join(format!("quorate-alter-{}", random_word()));
    tool::output(tool::command(&["install", "-d", "-m", "700", "-o", "mysql"]).arg(&directory))?;
    let trial = || {
        let mut command = tool::command(&[
            "setpriv",
            "--reuid=mysql",
            "--regid=mysql",
            "--init-groups",
            "--pdeathsig=KILL",
            "/usr/sbin/mariadbd",
            "--no-defaults",
        ]);
        command.args([
            "--skip-networking",
            "--skip-grant-tables",
            "--innodb-log-file-size=8M",
            "--innodb-buffer-pool-size=16M",
        ]);
        command.args(
            [
                ("datadir", ""),
                ("tmpdir", ""),
                ("socket", "socket"),
                ("pid-file", "pid"),
            ]
            .map(|(option, name)| format!("--{option}={}", directory.join(name).display())),
        );
        let (_server, began) = (Tool::spawn(command.stdout(Stdio::null()))?, Instant::now());
        let mut database =
            Database::new(&directory.join("socket").to_string_lossy(), "root", None)?;
        while let Err(error) = database.query("SET foreign_key_checks = 0", START_MAX) {
            if began.elapsed() > START_MAX {
                return Err(Error::failed(format!(
                    "cannot try the statement in a scratch server: {error}"
                )));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        for statement in [
            &format!("CREATE DATABASE {}", quoted(&change.database)),
            &format!("USE {}", quoted(&change.database)),
            definition,
        ] {
            database.query(statement, LIMIT)?;
        }
        // Without its checks, a new foreign key would look instant.
        let checks_rows = words(&change.clauses).any(|word| word == "REFERENCES");
        let alter = |database: &mut Database, method| {
            database.query(
                &format!("ALTER TABLE {} {method}{}", change.name(), change.clauses),
                LIMIT,
            )
        };
        if !checks_rows && alter(&mut database, "ALGORITHM = INSTANT, ").is_ok() {
            return Ok(true);
        }
        alter(&mut database, "").map(|_| false).map_err(|error| {
            Error::failed(format!("the statement fails: {}", error.cause()))
                .help("correct it; nothing was changed")
        })
    };
    let result = trial();
    disk::remove_directory(&directory).and(result)
}

/// Changes nothing.
pub fn assess(database: &mut Database, change: &Change) -> Result<Assessment> {
    let definition =
        change
            .definition(database)
            .map_err(|error| match error.is_any(&[Cause::NoSuchTable]) {
                true => Error::failed(format!("there is no table {}", change.name()))
                    .help("names are case-sensitive"),
                false => error.into(),
            })?;
    let mut number = |query: String| {
        Ok::<u64, Error>(
            database
                .query(&query, LIMIT)?
                .concat()
                .concat()
                .parse()
                .unwrap_or(0),
        )
    };
    let of_table = |column: &str| {
        format!(
            "SELECT {column} FROM information_schema.tables WHERE table_schema = {} AND table_name = {}",
            literal(&change.database),
            literal(&change.table)
        )
    };
    let counted = number(format!(
        "SELECT COUNT(*) FROM (SELECT 1 FROM {} LIMIT {}) AS some_rows",
        change.name(),
        SMALL_ROWS + 1
    ))?;
    let (estimated, bytes) = (
        number(of_table("table_rows"))?,
        number(of_table("data_length + index_length"))?,
    );
    let method = match is_instant(change, &definition)? {
        true => Method::Instant,
        false if counted <= SMALL_ROWS && bytes <= SMALL_BYTES || change.only_drops_indexes() => {
            Method::Direct
        }
        false => Method::Online,
    };
    let referring = change
        .references(database, &change.table)?
        .into_iter()
        .map(|[schema, table, ..]| format!("{schema}.{table}"));
    Ok(Assessment {
        method,
        rows: if counted <= SMALL_ROWS {
            counted
        } else {
            estimated.max(counted)
        },
        bytes,
        referring: referring.collect(),
    })
}

impl Assessment {
    /// What will happen, for people.
    pub fn text(&self, change: &Change) -> String {
        let table = format!(
            "{} has about {} rows in {}.",
            change.name(),
            self.rows,
            size(self.bytes)
        );
        match self.method {
            Method::Instant => format!("{table} The change is instant."),
            Method::Direct => format!(
                "{table} The server makes the change itself, and all writes wait meanwhile."
            ),
            Method::Online => {
                let referring = (!self.referring.is_empty()).then(|| format!("\nFor a moment after the swap, the foreign keys of {} still refer to the former table.", self.referring.join(", ")));
                format!(
                    "{table} The change needs a copy, which is made while clients write. Each server and its binary log need that space again.{}",
                    referring.unwrap_or_default()
                )
            }
        }
    }

    /// Fails if the rows cannot be copied while clients write.
    pub fn check_online(&self, database: &mut Database, change: &Change) -> Result {
        let refuse = |reason: &str| {
            Err(Error::failed(format!(
                "{} cannot be changed while clients write: {reason}",
                change.name()
            ))
            .help("at a quiet time, pass --blocking"))
        };
        let mentions = |wanted: &str| words(&change.clauses).any(|word| word == wanted);
        if change.key(database)?.is_empty() {
            return refuse("it has no primary key");
        }
        if !change.triggers(database, false)?.is_empty() {
            return refuse("it has triggers");
        }
        if mentions("UNIQUE") || mentions("PRIMARY") {
            return refuse("a client's write of a duplicate would replace another row in the copy");
        }
        if mentions("RENAME") || mentions("CHANGE") || mentions("PARTITION") && !mentions("BY") {
            return refuse(
                "the statement renames something, or works on single partitions; use MODIFY for a column's type, and rename in a statement of its own",
            );
        }
        if tool::output(&mut tool::command(&[
            "pt-online-schema-change",
            "--version",
        ]))
        .is_err()
        {
            return Err(Error::failed("pt-online-schema-change is not installed")
                .help("install percona-toolkit on each server"));
        }
        let directory = database.query("SELECT @@datadir", LIMIT)?.concat().concat();
        std::fs::metadata(&directory).map_err(cannot("read", directory.as_ref()))?;
        disk::require_room(directory.as_ref(), 2 * self.bytes)
    }
}

/// Lets the server make the change. The session has the modes that a client would have.
pub fn run_directly(database: &mut Database, change: &Change, method: Method) -> Result {
    let algorithm = if method == Method::Instant {
        "ALGORITHM = INSTANT, "
    } else {
        ""
    };
    database.query("SET sql_mode = @@global.sql_mode", LIMIT)?;
    database.query(&format!("USE {}", quoted(&change.database)), LIMIT)?;
    let statement = format!(
        "ALTER TABLE {} {algorithm}{}",
        change.name(),
        change.clauses
    );
    Ok(database.change_schema(&statement, Duration::from_secs(7 * 86_400))?)
}

/// Shows the progress of the running change until it is over. It is cancelled when `is_interrupted` says so.
pub fn follow(
    database: &mut Database,
    progress: Progress<'_>,
    is_interrupted: impl Fn() -> bool,
) -> Result<Job> {
    loop {
        match Job::read(database) {
            Ok(None) => return Err(Error::failed("no table is being changed")),
            Ok(Some(job)) if job.stage.is_over() => return Ok(job),
            Ok(Some(mut job)) => {
                if is_interrupted()
                    && job.stage == Stage::Copying
                    && !job.undo(database, "it was cancelled")?
                {
                    progress("it can be cancelled only on the writer");
                }
                let again = if job.attempts > 1 {
                    ", begun again after an interruption"
                } else {
                    ""
                };
                progress(&match job.stage {
                    Stage::Copying if job.percent >= 99 => {
                        "finishing and comparing the copy".to_owned()
                    }
                    Stage::Copying => format!("copying: {} %{again}", job.percent),
                    Stage::Swapping => "swapping the tables".to_owned(),
                    _ => "removing the copy".to_owned(),
                });
            }
            Err(_) if is_interrupted() => {
                return Err(Error::failed(
                    "this host's server does not answer; the change goes on",
                )
                .help("run `quorate database alter --cancel` on the writer"));
            }
            Err(_) => progress("waiting for this host's server; the change goes on"),
        }
        std::thread::sleep(Duration::from_millis(300));
    }
}
