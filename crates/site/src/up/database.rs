//! Galera: data directories, the first bootstrap, databases and accounts.

use std::collections::{BTreeMap, BTreeSet};

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY as SHA1, digest};

use super::restart;
use super::step::{Change, Run, Step, mark, quietly, require, set_aside};
use crate::render::{CHECK_USER, DATA_DIRECTORY, ERROR_LOG, names};
use crate::secrets::DATABASE_ROOT;
use crate::{Result, quote};

/// The mark of a controller whose data directory belongs to this site.
const PREPARED: &str = "database";
/// The mark of the controller from which the database is being bootstrapped.
const BOOTSTRAPPING: &str = "database.bootstrap";

fn step<'a>(host: &'a str, name: &str) -> Step<'a> {
    Step::new(host, name)
        .log(format!("tail -n 15 {ERROR_LOG}"))
        .hint("check [mariadb] in the site file, and that TCP ports 4444, 4567 and 4568 are open between the hosts")
}

fn sql(run: &Run<'_>, host: &str, statements: &str) -> Result<String> {
    let socket = run.site.distribution().database_socket;
    let client =
        format!("mysql --no-defaults --socket={socket} --user=root --batch --skip-column-names");
    run.sh(
        host,
        &format!("printf %s {} | {client}", quote::shell(statements)),
    )
}

/// The databases in a data directory, apart from MariaDB's own.
fn own_databases(run: &Run<'_>, host: &str) -> Result<String> {
    let script = format!(
        "[ ! -d {DATA_DIRECTORY} ] || find {DATA_DIRECTORY}/ -mindepth 1 -maxdepth 1 -type d ! -name mysql ! -name sys \
         ! -name performance_schema ! -name lost+found ! -name '.*' -printf '%f '"
    );
    Ok(run.sh(host, &script)?.trim().to_owned())
}

/// Bootstraps from one controller, once. The others get a directory that a state transfer can replace.
pub fn prepare_data(run: &Run<'_>) -> Result<()> {
    let controllers = run.site.controllers();
    let mut source = run.marked(&controllers, PREPARED)?;
    if source.is_none() {
        let contents = run.each(&controllers, |host| own_databases(run, host))?;
        let with_data = contents.iter().position(|databases| !databases.is_empty());
        let host = run.marked(&controllers, BOOTSTRAPPING)?;
        let host = host.unwrap_or(controllers[with_data.unwrap_or(0)]);
        bootstrap(run, host)?;
        source = Some(host);
    }
    let others = Vec::from_iter(controllers.into_iter().filter(|host| Some(*host) != source));
    run.each(&others, |host| prepare_joiner(run, host))
        .map(drop)
}

/// Shell text that creates the system tables unless they are there. They are built elsewhere, so a partial set is never taken for a database.
fn install_system_tables() -> String {
    let install = "mysql_install_db --no-defaults --user=mysql --datadir=$new --skip-test-db";
    format!(
        r#"install -d -o mysql -g mysql {DATA_DIRECTORY} "$(dirname {ERROR_LOG})"
if [ ! -d {DATA_DIRECTORY}/mysql ]; then
    new={DATA_DIRECTORY}/.quorate-new; rm -rf $new; install -d -o mysql -g mysql $new
    {}
    find $new -mindepth 1 -maxdepth 1 ! -name mysql -exec cp -a -t {DATA_DIRECTORY} {{}} +
    sync -f $new; mv $new/mysql {DATA_DIRECTORY}/; rm -rf $new
fi"#,
        quietly(install)
    )
}

/// Starts the server alone and without a network, and stops it cleanly. That gives it a state UUID, so the agent bootstraps from it.
fn bootstrap(run: &Run<'_>, host: &str) -> Result<()> {
    let check = || {
        if run.is_marked(host, PREPARED)? {
            return Ok(None);
        }
        let databases = own_databases(run, host)?;
        let question = (!databases.is_empty() && !run.is_marked(host, BOOTSTRAPPING)?)
            .then(|| format!("the existing databases ({databases}) will become the cluster's data, and root's password will be set"));
        Ok(Some(Change::to("bootstrap Galera").asking(question)))
    };
    let script = format!(
        r#"if pidof mariadbd mysqld >/dev/null; then echo 'a database server is already running'; exit 1; fi
if [ ! -d {DATA_DIRECTORY}/mysql ] && [ -n "$(find {DATA_DIRECTORY}/ -name '*.ibd' ! -path '*/.quorate-new/*' 2>/dev/null)" ]; then
    echo '{DATA_DIRECTORY} contains tables, but no system database'; exit 1
fi
{begin}
{install}
install -d -o mysql -g mysql "$(dirname {socket})"
[ ! -e {DATA_DIRECTORY}/grastate.dat ] || sed -i 's/^safe_to_bootstrap: 0/safe_to_bootstrap: 1/' {DATA_DIRECTORY}/grastate.dat
mysqld --user=mysql --socket={socket} --log-error={ERROR_LOG} --wsrep-cluster-address=gcomm:// --skip-networking >/dev/null 2>&1 &
server=$!
until mysqladmin --no-defaults --socket={socket} ping >/dev/null 2>&1; do
    kill -0 $server 2>/dev/null || {{ echo 'the server exited'; exit 1; }}
    sleep 0.2
done
kill $server; wait $server
grep -q '^safe_to_bootstrap: 1' {DATA_DIRECTORY}/grastate.dat
sync -f {DATA_DIRECTORY}
{end}"#,
        begin = mark(BOOTSTRAPPING),
        install = install_system_tables(),
        socket = run.site.distribution().database_socket,
        end = mark(PREPARED),
    );
    run.ensure(&step(host, "database files"), check, || {
        run.execute(host, &script)
    })
}

fn prepare_joiner(run: &Run<'_>, host: &str) -> Result<()> {
    let has_history = format!("[ -e {DATA_DIRECTORY}/grastate.dat ]");
    let has_data = || Ok(!own_databases(run, host)?.is_empty() || run.holds(host, &has_history)?);
    let check = || {
        if run.is_marked(host, PREPARED)? {
            return Ok(None);
        }
        let question = has_data()?.then(|| {
            format!("{DATA_DIRECTORY} contains data that is not the cluster's; it will be moved to {DATA_DIRECTORY}.before-quorate.*")
        });
        Ok(Some(
            Change::to("prepare for a state transfer").asking(question),
        ))
    };
    run.ensure(&step(host, "database files"), check, || {
        let aside = if has_data()? {
            set_aside(DATA_DIRECTORY)
        } else {
            String::new()
        };
        run.execute(
            host,
            &[aside, install_system_tables(), mark(PREPARED)].join("\n"),
        )
    })
}

/// The value of one of a server's status variables.
fn variable(run: &Run<'_>, host: &str, name: &str) -> Result<String> {
    let line = sql(run, host, &format!("SHOW STATUS LIKE '{name}'"))?;
    Ok(line
        .split_once('\t')
        .map_or("", |(_, value)| value.trim())
        .to_owned())
}

/// Waits until every server is synced, and the arbitrator is a member.
pub fn wait_for_all(run: &Run<'_>) -> Result<()> {
    let controllers = run.site.controllers();
    let size = (controllers.len() + run.site.tiebreakers().len()).to_string();
    run.each(&controllers, |host| {
        let step = step(host, "database ready").patience_s(180);
        run.wait(&step.longer_while("pidof mariadbd mysqld"), || {
            let state = variable(run, host, "wsrep_local_state_comment")?;
            require(state == "Synced", format!("the server's state is {state}"))
        })
    })?;
    let is_complete = || {
        let found = variable(run, controllers[0], "wsrep_cluster_size")?;
        require(
            found == size,
            format!("Galera has {found} members, not {size}"),
        )
    };
    run.wait(
        &step(controllers[0], "database members").patience_s(60),
        is_complete,
    )
}

/// Waits until every HAProxy sends clients to a server.
pub fn wait_for_writer(run: &Run<'_>, lead: &str) -> Result<()> {
    let step = Step::new(lead, "database writer")
        .log(format!("quorate explain {}", names::WRITER))
        .hint("`quorate galera report` shows each server's state");
    run.wait(&step.patience_s(60), || {
        restart::is_served(run, names::GALERA, "BACKEND")
    })
}

/// Which passwords an account accepts.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Passwords {
    /// The earlier ones too, while services still use them.
    AlsoOld,
    /// Only the one in the secrets file.
    OnlyCurrent,
}

/// The form in which MariaDB stores a password. Only this is sent to the server.
fn hash(password: &str) -> String {
    let twice = digest(&SHA1, digest(&SHA1, password.as_bytes()).as_ref());
    format!("*{}", data_encoding::HEXUPPER.encode(twice.as_ref()))
}

const INVENTORY: &str = "SELECT 'database', schema_name, '' FROM information_schema.schemata;
SELECT 'account', CONCAT(QUOTE(User), '@', QUOTE(Host)), Priv FROM mysql.global_priv;
SELECT 'grant', CONCAT(User, '@', Host), Db FROM mysql.db WHERE Select_priv = 'Y' AND Alter_priv = 'Y';";

pub fn accounts(run: &Run<'_>, lead: &str, passwords: Passwords) -> Result<()> {
    let missing = || Ok(statements(run, &sql(run, lead, INVENTORY)?, passwords));
    // A site with shared disks runs no services that would need both passwords for a while.
    let is_second_pass = passwords == Passwords::OnlyCurrent && run.site.storage.is_none();
    let name = match is_second_pass {
        false => "databases and accounts",
        true => "old database passwords",
    };
    let check = || {
        let mut missing: Vec<(String, String)> = missing()?;
        if run.is_plan && is_second_pass {
            let earlier = statements(run, &sql(run, lead, INVENTORY)?, Passwords::AlsoOld);
            missing.retain(|statement| !earlier.contains(statement));
        }
        let summary = Vec::from_iter(missing.iter().map(|(what, _)| what.as_str())).join(", ");
        Ok(Change::unless(missing.is_empty(), &summary))
    };
    run.ensure(&step(lead, name), check, || {
        let text: String = missing()?.into_iter().map(|(_, sql)| sql + ";\n").collect();
        sql(run, lead, &text).map(drop)
    })
}

/// What the inventory lacks: a description and the SQL for each. Names in the site file contain only letters, digits and `_`.
fn statements(run: &Run<'_>, inventory: &str, passwords: Passwords) -> Vec<(String, String)> {
    let rows: Vec<Vec<&str>> = inventory
        .lines()
        .map(|line| line.splitn(3, '\t').collect())
        .collect();
    let rows = || rows.iter().filter(|row| row.len() == 3);
    let has = |wanted: [&str; 3]| rows().any(|row| row[..] == wanted);
    let accounts = BTreeMap::from_iter(rows().filter(|r| r[0] == "account").map(|r| (r[1], r[2])));
    let hashes = |account: &str| -> BTreeSet<String> {
        let words = accounts
            .get(account)
            .into_iter()
            .flat_map(|json| json.split('"'));
        let is_hash = |w: &&str| {
            w.len() == 41
                && w.strip_prefix('*')
                    .is_some_and(|hex| hex.bytes().all(|b| b.is_ascii_hexdigit()))
        };
        words.filter(is_hash).map(str::to_owned).collect()
    };
    let native = |hash: &String| format!("mysql_native_password USING '{hash}'");
    let mut missing = Vec::new();
    let root = hash(run.secrets.get(DATABASE_ROOT));
    if hashes("'root'@'localhost'") != BTreeSet::from([root.clone()]) {
        let statement = format!(
            "ALTER USER 'root'@'localhost' IDENTIFIED VIA unix_socket OR {}",
            native(&root)
        );
        missing.push(("set root's password".to_owned(), statement));
    }
    let is_unsafe =
        |a: &&&str| a.starts_with("''@") || a.starts_with("'root'@") && **a != "'root'@'localhost'";
    for account in accounts.keys().filter(is_unsafe) {
        missing.push((format!("drop {account}"), format!("DROP USER {account}")));
    }
    let check = format!("'{CHECK_USER}'@'localhost'");
    if run.site.storage.is_none() && !accounts.contains_key(check.as_str()) {
        missing.push((
            format!("add {CHECK_USER}"),
            format!("CREATE USER {check} IDENTIFIED VIA unix_socket"),
        ));
    }
    for service in run.site.services.keys() {
        let account = format!("'{service}'@'%'");
        let (present, mut wanted) = (
            hashes(&account),
            BTreeSet::from([hash(run.secrets.database(service))]),
        );
        if passwords == Passwords::AlsoOld {
            wanted.extend(present.iter().cloned());
        }
        if present != wanted {
            let verb = if accounts.contains_key(account.as_str()) {
                "ALTER"
            } else {
                "CREATE"
            };
            let methods = Vec::from_iter(wanted.iter().map(native)).join(" OR ");
            missing.push((
                format!("set {service}'s password"),
                format!("{verb} USER {account} IDENTIFIED VIA {methods}"),
            ));
        }
        for database in run.site.databases_of(service) {
            // In a grant, `_` is a wildcard. The client's batch output doubles the backslash.
            let pattern = database.replace('_', r"\_");
            if !has(["database", database, ""])
                || !has([
                    "grant",
                    &format!("{service}@%"),
                    &pattern.replace('\\', r"\\"),
                ])
            {
                let statement = format!(
                    "CREATE DATABASE IF NOT EXISTS `{database}` CHARACTER SET utf8; GRANT ALL PRIVILEGES ON `{pattern}`.* TO {account}"
                );
                missing.push((format!("add database {database}"), statement));
            }
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    /// The expected value is the example of `PASSWORD()` in MariaDB's manual.
    #[test]
    fn a_password_is_hashed_as_mariadb_does() {
        assert_eq!(
            super::hash("mariadb"),
            "*54958E764CE10E50764C2EECBB71D01F08549980"
        );
    }
}
