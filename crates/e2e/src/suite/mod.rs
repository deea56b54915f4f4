//! MariaDB's own test suite as an application: sends the SQL of its files through the virtual address, ignores the statements'
//! errors, and checks what that has done to the site.

mod limits;
mod script;
mod server;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use mysql_async::prelude::Queryable;
use quorate_lab::run::{command, run};
use quorate_lab::{Host, IoContext, Lab, LabError, inside};

use crate::Workstation;
use crate::client::{self, Target};
use crate::wait::{failure, until};
pub use limits::{LIMITS, Limit};
use server::{Server, quoted};

const PACKAGE: &str = "mariadb-test-data";
const ACCOUNT: &str = "test";
/// The databases that the files use most.
const DATABASES: [&str; 7] = [
    "test",
    "mysqltest",
    "mysqltest1",
    "mysqltest2",
    "mysqltest_db1",
    "db1",
    "db2",
];
/// The tables that a file leaves are moved here, so that the restore test has something to compare.
const KEPT: &str = "kept";
/// Files have statements that wait for a second session, or that are meant to be killed.
const SESSION: &str =
    "SET max_statement_time = 2, lock_wait_timeout = 2, innodb_lock_wait_timeout = 2";
/// A file can lift those limits, and they do not apply to schema changes.
const STATEMENT_PATIENCE: Duration = Duration::from_secs(10);
/// How long the writer gets to convert the tables of other engines that a file has left.
const CONVERSION_PATIENCE: Duration = Duration::from_secs(6);

/// A server that hangs gets two minutes to stop.
const HEALING_PATIENCE: Duration = Duration::from_secs(300);

/// One file of the suite.
#[derive(Debug, Clone)]
pub struct File {
    /// Such as `main/alter_table.test`.
    pub name: String,
    path: PathBuf,
}

impl File {
    /// The known limit that it meets.
    #[must_use]
    pub fn limit(&self) -> Option<&'static Limit> {
        let name = self.name.strip_suffix(".test").unwrap_or(&self.name);
        LIMITS.iter().find(|limit| limit.files.contains(&name))
    }
}

/// What a file has done.
#[derive(Debug, Default)]
pub struct Outcome {
    /// How many statements were sent.
    pub sent: usize,
    /// How many of them succeeded.
    pub accepted: usize,
    /// How many objects were compared afterwards.
    pub compared: usize,
    /// If a server has left the cluster: the errors in the servers' logs.
    pub departure: Option<String>,
    /// The objects that differ between the servers, with both versions.
    pub differences: Vec<String>,
}

/// A site with an account for the suite.
pub struct Suite<'l> {
    lab: &'l Lab,
    target: Target,
    /// All files, from the package of the hosts' distribution.
    pub files: Vec<File>,
}

fn sql_list(names: &[&str]) -> String {
    format!("'{}'", names.join("', '"))
}

fn unpack(lab: &Lab, into: &Path) -> Result<Vec<File>, LabError> {
    const UNPACK: &str = r#"dpkg-deb --fsys-tarfile "$1"/"$2"_*.deb | tar -x -C "$3" --wildcards --strip-components=5 '*-test/main/*' '*-test/suite/innodb/*'"#;
    let distribution = lab.distribution()?;
    let distribution = distribution.ok_or_else(|| failure("the hosts have no package mirror"))?;
    distribution.provide(&[PACKAGE])?;
    std::fs::create_dir_all(into).io("cannot create", into)?;
    let mut unpack = command(["sh", "-c", UNPACK, "sh"]);
    run(unpack.arg(distribution.mirror()).arg(PACKAGE).arg(into))?;
    let mut files = Vec::new();
    for (suite, directory) in [("main", "main"), ("innodb", "suite/innodb/t")] {
        let directory = into.join(directory);
        for entry in std::fs::read_dir(&directory)
            .io("cannot read", &directory)?
            .flatten()
        {
            let name = format!("{suite}/{}", entry.file_name().to_string_lossy());
            if name.ends_with(".test") || name.ends_with(".inc") {
                let path = entry.path();
                files.push(File { name, path });
            }
        }
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(files)
}

impl<'l> Suite<'l> {
    /// Adds the account to the site file, and runs `quorate up`.
    pub fn prepare(lab: &'l Lab, workstation: &Workstation) -> Result<Self, LabError> {
        let site = workstation.read("site.toml")?;
        let databases = [&DATABASES[..], &[KEPT]].concat();
        let service = format!("\n[services.{ACCOUNT}]\ndatabases = {databases:?}\n");
        workstation.write("site.toml", &(site + &service))?;
        run(&mut workstation.up(&["--yes"]))?;
        Ok(Self {
            lab,
            files: unpack(lab, &workstation.path("suite"))?,
            target: Target {
                address: workstation.virtual_address(),
                port: 3306,
                user: ACCOUNT.to_owned(),
                password: workstation.secret(&format!("mariadb.{ACCOUNT}"))?,
                database: DATABASES[0].to_owned(),
                trusted: Some(workstation.path(Workstation::TRUSTED)),
            },
        })
    }

    fn servers(&self) -> &[Host] {
        &self.lab.hosts()[..2]
    }

    /// Plays a file, compares the servers, and empties the databases. If a server has left, it waits until the site has healed.
    pub fn play(&self, file: &File) -> Result<Outcome, LabError> {
        let text = std::fs::read(&file.path).io("cannot read", &file.path)?;
        let statements = script::without_clean_up(script::statements(&text));
        if statements.is_empty() {
            return Ok(Outcome::default());
        }
        let text = String::from_utf8_lossy(&statements.join(&b' ')).to_lowercase();
        let is_named = |database: &&str| *database == DATABASES[0] || text.contains(database);
        let used = Vec::from_iter(DATABASES.into_iter().filter(is_named));
        let runtime = client::runtime();
        let membership = runtime.block_on(self.membership())?;
        let logged = Vec::from_iter(self.servers().iter().map(|host| server::log_of(host).len()));
        let (sent, target) = (statements.len(), self.target.clone());
        let send = move || client::runtime().block_on(send(&target, &statements));
        let mut outcome = Outcome {
            sent,
            accepted: inside(&self.lab.namespace_file(), send)?,
            ..Outcome::default()
        };
        let checked = runtime.block_on(async {
            // A conversion can abort the session that reads its table.
            if self.compare(&mut outcome).await.is_err() {
                self.compare(&mut outcome).await?;
            }
            self.clean_up(file, &used, outcome.differences.is_empty())
                .await?;
            self.membership().await
        });
        if checked.as_ref().ok() != Some(&membership) {
            let healed = self.wait_until_healed();
            let errors = self
                .servers()
                .iter()
                .zip(logged)
                .map(|(host, start)| errors_since(host, start));
            let errors = format!("{checked:?}\n{}", String::from_iter(errors));
            healed.map_err(|error| failure(format!("{}: {errors}\n{error}", file.name)))?;
            outcome.departure = Some(errors);
            runtime.block_on(self.clean_up(file, &DATABASES, false))?;
        }
        Ok(outcome)
    }

    /// Drops the tables that the files have left for the restore test.
    pub fn drop_kept_tables(&self) -> Result<(), LabError> {
        let reset = format!("DROP DATABASE {KEPT}; CREATE DATABASE {KEPT}");
        client::runtime().block_on(async { self.writer().await?.change_schema(&reset).await })
    }

    /// Waits until the site is healthy. The points that cannot be restored after a statement's fault are acknowledged, as `status` advises.
    pub fn wait_until_healed(&self) -> Result<(), LabError> {
        let tiebreaker = &self.lab.hosts()[2];
        let is_healed = || {
            let status = tiebreaker.shell("quorate --json status; true")?;
            let status: serde_json::Value = serde_json::from_str(&status).unwrap_or_default();
            if crate::saved::is_healthy(&status) {
                return Ok(true);
            }
            let mut problems = status["blocked"].as_array().into_iter().flatten();
            if problems.any(|problem| problem["code"] == "backup-lost") {
                eprintln!("{}", tiebreaker.shell("quorate database acknowledge")?);
            }
            Ok(false)
        };
        until("the site has healed", HEALING_PATIENCE, 500, is_healed).map_err(|error| {
            failure(format!(
                "{error}: {:?}",
                tiebreaker.shell("quorate status; true")
            ))
        })
    }

    /// It changes when a member leaves or joins.
    async fn membership(&self) -> Result<Vec<String>, LabError> {
        let mut all = Vec::new();
        for host in self.servers() {
            let mut server = Server::connect(host).await?;
            server.catch_up().await?;
            all.push(server.status("wsrep_cluster_conf_id").await?);
            all.push(server.status("wsrep_gcomm_uuid").await?);
        }
        Ok(all)
    }

    async fn compare(&self, outcome: &mut Outcome) -> Result<(), LabError> {
        let (began, databases) = (Instant::now(), sql_list(&DATABASES));
        loop {
            let mut both = Vec::new();
            for host in self.servers() {
                let mut server = Server::connect(host).await?;
                server.catch_up().await?;
                both.push(server.contents(&databases).await?);
            }
            let objects = std::collections::BTreeSet::from_iter(
                both.iter().flat_map(|contents| contents.keys()),
            );
            let differing = objects
                .iter()
                .filter(|object| both[0].get(**object) != both[1].get(**object));
            let shown = |object: &&String| {
                format!(
                    "{object}: {:?} and {:?}",
                    both[0].get(*object),
                    both[1].get(*object)
                )
            };
            (outcome.compared, outcome.differences) =
                (objects.len(), differing.map(shown).collect());
            let is_converted =
                (both.iter().flat_map(|contents| contents.values())).all(|definition| {
                    !definition.contains("\n) ENGINE=") || definition.contains("\n) ENGINE=InnoDB")
                });
            let is_settled = is_converted && began.elapsed() >= Duration::from_millis(400);
            if outcome.differences.is_empty()
                || is_settled
                || began.elapsed() >= CONVERSION_PATIENCE
            {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }

    async fn writer(&self) -> Result<Server, LabError> {
        for host in self.servers() {
            let mut server = Server::connect(host).await?;
            if ["0", "OFF"].contains(&&*server.query("SELECT @@read_only").await?.concat().concat())
            {
                return Ok(server);
            }
        }
        Err(failure("no server is writable"))
    }

    /// Also ends the account's sessions and resets its password, which a file can change.
    async fn clean_up(
        &self,
        file: &File,
        used: &[&str],
        keeps_tables: bool,
    ) -> Result<(), LabError> {
        let (mut writer, databases) = (self.writer().await?, sql_list(&DATABASES));
        let sessions =
            format!("SELECT id FROM information_schema.processlist WHERE user = '{ACCOUNT}'");
        for id in writer.query(&sessions).await?.concat() {
            let _ = writer.try_query(&format!("KILL {id}")).await?;
        }
        let password = format!("PASSWORD('{}')", self.target.password);
        let changed = format!(
            "SELECT QUOTE(Host) FROM mysql.user WHERE User = '{ACCOUNT}' AND authentication_string <> {password}"
        );
        for host in writer.query(&changed).await?.concat() {
            writer
                .query(&format!("SET PASSWORD FOR {ACCOUNT}@{host} = {password}"))
                .await?;
        }
        let small = format!(
            "SELECT table_schema, table_name FROM information_schema.tables WHERE table_schema IN ({databases}) \
             AND table_type = 'BASE TABLE' AND engine = 'InnoDB' AND data_length < 1000000 \
             AND table_name NOT IN (SELECT table_name FROM information_schema.referential_constraints WHERE constraint_schema IN ({databases}) \
             UNION SELECT referenced_table_name FROM information_schema.referential_constraints WHERE constraint_schema IN ({databases})) LIMIT 2"
        );
        // A damaged view or table makes that query fail.
        let small = writer.try_query(&small).await?.unwrap_or_default();
        for (index, table) in small.iter().enumerate().filter(|_| keeps_tables) {
            let name = format!("{index}{:.60}", file.name.replace(['/', '.'], "_"));
            let rename = format!(
                "RENAME TABLE {}.{} TO {KEPT}.{}",
                quoted(&table[0]),
                quoted(&table[1]),
                quoted(&name)
            );
            // It is refused for a table with triggers.
            let _ = writer.try_query(&rename).await?;
        }
        let mut reset = String::from("SET foreign_key_checks = 0;");
        for database in used {
            reset += &format!("DROP DATABASE IF EXISTS {database}; CREATE DATABASE {database};");
        }
        writer.change_schema(&reset).await
    }
}

/// Returns how many statements the server has accepted.
async fn send(target: &Target, statements: &[Vec<u8>]) -> usize {
    let (mut session, mut accepted) = (None, 0);
    for statement in statements {
        if session.is_none() {
            session = open(target).await;
        }
        // The file has dropped the database, or has changed the password.
        let Some(connection) = &mut session else {
            break;
        };
        match tokio::time::timeout(STATEMENT_PATIENCE, connection.query_drop(&statement[..])).await
        {
            Ok(Ok(())) => accepted += 1,
            Ok(Err(mysql_async::Error::Server(_))) => {}
            _ => session = None,
        }
    }
    if let Some(connection) = session {
        let _ = tokio::time::timeout(STATEMENT_PATIENCE, connection.disconnect()).await;
    }
    accepted
}

async fn open(target: &Target) -> Option<mysql_async::Conn> {
    let mut connection = client::connect(target, STATEMENT_PATIENCE).await.ok()?;
    connection.query_drop(SESSION).await.ok()?;
    Some(connection)
}

/// What a server and its agent have logged about failures, from an offset of the log.
fn errors_since(host: &Host, start: usize) -> String {
    let log = server::log_of(host);
    let signs = ["[ERROR]", "[Quorate]", "Query (0x", "Assertion", "BF-BF"];
    let lines = log.get(start..).unwrap_or(&log).lines();
    let lines = lines.filter(|line| signs.iter().any(|sign| line.contains(sign)));
    // An applier logs each schema change that fails, also if it has failed for the client too.
    let all = Vec::from_iter(lines.filter(|line| !line.contains("' on query. Default database")));
    let last = all[all.len().saturating_sub(12)..].iter();
    String::from_iter(last.map(|line| format!("    {}: {line:.400}\n", host.name())))
}
