//! Tables that `up` has not created: they were imported, loaded by hand, or were on a controller before.

use quorate_mariadb::imports::{OTHER_RELEASE, RELEASE_FIX, VERSION_TABLES};

use super::{OpenStack, keystone};
use crate::Result;
use crate::common::mariadb::{self, sql};
use crate::common::memcached;
use crate::host::cmd;
use crate::steps::{Run, refuse_unless};

const BACKUPS: &str = "/var/backups/quorate-migrations";

/// The mark of a service whose tables are set up.
pub fn done_mark(service: &str) -> String {
    format!("{service}.tables")
}

/// From this mark on, whatever tables it has are the site's.
pub fn begun_mark(service: &str) -> String {
    format!("{service}.tables.begun")
}

/// A service's tables, each as `DATABASE.NAME`.
pub struct Tables(Vec<String>);

impl Tables {
    pub fn has(&self, name: &str) -> bool {
        self.0.iter().any(|it| it == name)
    }
}

/// How the site takes a service's tables over.
pub struct Adoption {
    pub question: String,
    statements: String,
}

/// `None` if the service has no such tables. An error with advice means that the site cannot use them.
pub fn examine(run: &Run<'_>, lead: &str, service: &OpenStack<'_>) -> Result<Option<Adoption>> {
    let (name, databases) = (service.name, run.site.databases_of(service.name));
    let is_marked = |mark: String| run.marked(&run.controllers(), &mark).map(|it| it.is_some());
    if run.restores.is_some() || is_marked(done_mark(name))? || is_marked(begun_mark(name))? {
        return Ok(None);
    }
    let is_closed = mariadb::closed_databases(run, lead)?
        .iter()
        .any(|it| databases.contains(&it.as_str()));
    refuse_unless(
        !is_closed,
        format!("the import of {name}'s databases has not ended"),
        "run `quorate database cutover`, or `quorate database import --cancel`",
    )?;
    let found = sql(
        run,
        lead,
        &format!(
            "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE table_schema IN ('{}')",
            databases.join("', '")
        ),
    )?;
    let tables = Tables(found.lines().map(str::to_owned).collect());
    if tables.0.is_empty() {
        return Ok(None);
    }
    for database in databases.iter().filter(|_| service.settings.openstack) {
        if let Some((table, column)) = VERSION_TABLES
            .iter()
            .find(|it| tables.has(&format!("{database}.{}", it.0)))
        {
            let versions = sql(
                run,
                lead,
                &format!("SELECT {column} FROM `{database}`.{table}"),
            )?;
            let verdict = run.sh(
                lead,
                &cmd![
                    "sh",
                    "-c",
                    OTHER_RELEASE,
                    "sh",
                    name,
                    Vec::from_iter(versions.lines())
                ],
            )?;
            refuse_unless(
                verdict.is_empty(),
                format!("the schema of {database} {}", verdict.trim()),
                RELEASE_FIX,
            )?;
        }
    }
    let mut statements = service
        .component
        .map_or(Ok(String::new()), |it| it.adoption(run, lead, &tables))?;
    let mut question = format!(
        "{name} has tables that this site did not create; they are saved in {BACKUPS}, and then migrated"
    );
    if let Some(user) = service.keystone_user() {
        question += &format!(
            "; its endpoints move to this site, and the user `{user}` gets the password `{}` of the secrets file",
            keystone::secret_of(user)
        );
        statements.extend(
            is_marked(done_mark(keystone::NAME))?.then(|| keystone::endpoint_updates(run, name)),
        );
    }
    Ok(Some(Adoption {
        question,
        statements,
    }))
}

impl Adoption {
    /// Afterwards nothing in the tables leads to the former servers.
    pub fn apply(&self, run: &Run<'_>, lead: &str, service: &str) -> Result<()> {
        mariadb::dump(
            run,
            lead,
            &run.site.databases_of(service),
            &format!("{BACKUPS}/{service}"),
        )?;
        sql(run, lead, &self.statements)?;
        memcached::flush(run)
    }
}
