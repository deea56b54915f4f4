//! The services' databases and accounts, and root's password.

use std::collections::{BTreeMap, BTreeSet};

use quorate_mariadb::account::hash;
use quorate_probe::ACCOUNT;

use super::access::{self, Access};
use super::account_hosts::shadows;
use super::{CHECK_USER, ROOT_SECRET, log, secret_of, sql};
use crate::Result;
use crate::common::{other_site, watch};
use crate::file::{Kind, Site};
use crate::steps::{Change, Run, Step, Steps};

/// What to do with the services' earlier passwords.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Passwords {
    /// Keep them, while services still use them.
    AlsoOld,
    /// Remove those that an earlier step has kept.
    RemoveOld,
    /// Replace them at once.
    OnlyCurrent,
}

/// Root's login is the operator's. It is set on a new site, and when its secret changes.
pub fn sets_root(run: &Run<'_>) -> bool {
    run.seen
        .difference
        .as_ref()
        .is_none_or(|it| it.contains_key(&format!("{}{ROOT_SECRET}", crate::plan::record::SECRET)))
}

pub fn create_check_account() -> String {
    format!("CREATE USER IF NOT EXISTS '{CHECK_USER}'@'localhost' IDENTIFIED VIA unix_socket")
}

const INVENTORY: &str = "SELECT 'database', schema_name, '' FROM information_schema.schemata;
SELECT 'account', CONCAT(QUOTE(User), '@', QUOTE(Host)), Priv FROM mysql.global_priv;
SELECT IF(Alter_priv = 'Y', 'owner', IF(Insert_priv = 'Y', 'read-write', IF(Event_priv = 'Y', 'dump', 'read-only'))), CONCAT(User, '@', Host), Db FROM mysql.db WHERE Select_priv = 'Y';
SELECT 'table', table_schema, table_name FROM information_schema.tables WHERE table_schema = 'quorate_probe';
SELECT 'monitoring', grantee, '' FROM information_schema.user_privileges WHERE privilege_type = 'PROCESS';
    SELECT 'routines', CONCAT(QUOTE(User), '@', QUOTE(Host)), '' FROM mysql.tables_priv WHERE Db = 'mysql' AND Table_name = 'proc';
    SELECT 'probe', CONCAT(QUOTE(User), '@', QUOTE(Host)), Db FROM mysql.tables_priv WHERE Table_name IN ('probe', 'quorate_pair');";

fn inventory(run: &Run<'_>, lead: &str) -> Result<String> {
    let mut text = sql(run, lead, INVENTORY)?;
    text.extend(
        super::closed_databases(run, lead)?
            .iter()
            .map(|it| format!("\nclosed\t{it}\t")),
    );
    Ok(text)
}

pub fn ensure<'a>(run: &'a Run<'a>, host: &'a str, passwords: Passwords) -> Steps<'a> {
    let needed = move |inventory: &str| {
        let mut missing = statements(run, inventory, passwords);
        // The first pass lists its own statements.
        if passwords == Passwords::RemoveOld {
            let earlier = statements(run, inventory, Passwords::AlsoOld);
            missing.retain(|statement| !earlier.contains(statement));
        }
        let mut seen = BTreeSet::new();
        let names = missing.iter().map(|(what, _)| what.as_str());
        let summary = Vec::from_iter(names.filter(|name| seen.insert(*name))).join(", ");
        Change::unless(missing.is_empty(), &summary)
    };
    let name = match passwords {
        Passwords::RemoveOld => "old database passwords",
        _ => "databases and accounts",
    };
    let step = Step::new(host, name)
        .log(log())
        .foreseen(needed("").filter(|_| run.is_new_site() && !run.site.is_standby()));
    step.ensure(
        move || match other_site::is_closed(run, host)? {
            true => Ok(None),
            false => Ok(needed(&inventory(run, host)?)),
        },
        move || {
            let missing = statements(run, &inventory(run, host)?, passwords).into_iter();
            sql(
                run,
                host,
                &String::from_iter(missing.map(|(_, sql)| sql + ";\n")),
            )
            .map(drop)
        },
    )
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
    let is_locked = |account: &str| {
        accounts
            .get(account)
            .is_some_and(|json| json.contains(r#""account_locked":true"#))
    };
    let native = |hash: &String| format!("mysql_native_password USING '{hash}'");
    let mut missing = Vec::new();
    let root = hash(run.secrets.get(ROOT_SECRET));
    if sets_root(run)
        && accounts.contains_key("'root'@'localhost'")
        && hashes("'root'@'localhost'") != BTreeSet::from([root.clone()])
    {
        let statement = format!(
            "ALTER USER 'root'@'localhost' IDENTIFIED VIA unix_socket OR {}",
            native(&root)
        );
        missing.push(("set root's password".to_owned(), statement));
    }
    // A locked account of root may be a definer.
    let is_unsafe = |a: &&&str| {
        a.starts_with("''@")
            || a.starts_with("'root'@") && **a != "'root'@'localhost'" && !is_locked(a)
    };
    for account in accounts.keys().filter(is_unsafe) {
        missing.push((format!("drop {account}"), format!("DROP USER {account}")));
    }
    let check = format!("'{CHECK_USER}'@'localhost'");
    if matches!(run.site.kind(), Kind::Galera) && !accounts.contains_key(check.as_str()) {
        missing.push((format!("add {CHECK_USER}"), create_check_account()));
    }
    let declared = access::declared(run.site);
    let databases = Vec::from_iter(
        run.site
            .services
            .keys()
            .flat_map(|it| run.site.databases_of(it)),
    );
    let (services, sources) = (declared.keys(), sources(run.site));
    // An account for a former source stays in use as long as the server chooses it for a permitted client.
    let sources_of = |user: &str| {
        let prefix = format!("'{user}'@'");
        let present = accounts
            .keys()
            .filter_map(|account| account.strip_prefix(&prefix)?.strip_suffix('\''));
        let chosen = present.filter(|host| {
            sources.iter().all(|source| source != host)
                && sources.iter().any(|source| shadows(host, source))
        });
        Vec::from_iter(sources.iter().map(String::as_str).chain(chosen))
    };
    for (service, source) in services
        .clone()
        .flat_map(|it| sources_of(it).into_iter().map(move |from| (it, from)))
    {
        let account = format!("'{service}'@'{source}'");
        let (present, mut wanted) = (
            hashes(&account),
            BTreeSet::from([hash(run.secrets.get(&secret_of(service)))]),
        );
        let exists = accounts.contains_key(account.as_str());
        if passwords == Passwords::AlsoOld {
            // A new account for one address takes over from that for all.
            let former = if exists {
                &account
            } else {
                &format!("'{service}'@'%'")
            };
            wanted.extend(hashes(former));
        }
        if present != wanted {
            // After a dump has replaced the tables, the server still has the account in its memory.
            let verb = if exists {
                "ALTER".to_owned()
            } else {
                format!("DROP USER IF EXISTS {account}; CREATE")
            };
            let methods = Vec::from_iter(wanted.iter().map(native)).join(" OR ");
            missing.push((
                format!("set {service}'s password"),
                format!("{verb} USER {account} IDENTIFIED VIA {methods}"),
            ));
        }
        if run.site.security.is_some() && is_locked(&account) {
            missing.push((
                format!("unlock {account}"),
                format!("ALTER USER {account} ACCOUNT UNLOCK"),
            ));
        }
        for (users, row, grants) in [
            (
                &run.site.accounts.monitoring,
                "monitoring",
                &[
                    "SELECT ON performance_schema.*",
                    "PROCESS, BINLOG MONITOR, SLAVE MONITOR ON *.*",
                ][..],
            ),
            (
                &run.site.accounts.dump,
                "routines",
                &["SELECT ON mysql.proc"],
            ),
        ] {
            if users.iter().any(|user| user == service) && !(exists && has([row, &account, ""])) {
                let statements = Vec::from_iter(
                    grants
                        .iter()
                        .map(|grant| format!("GRANT {grant} TO {account}")),
                );
                missing.push((
                    format!("give {service} access for {row}"),
                    statements.join("; "),
                ));
            }
        }
        for database in databases.iter().filter(|it| !has(["closed", it, ""])) {
            // In a grant, `_` is a wildcard. The client's batch output doubles the backslash.
            let pattern = database.replace('_', r"\_");
            let place = [format!("{service}@{source}"), pattern.replace('\\', r"\\")];
            let held = [
                Access::ReadOnly,
                Access::Dump,
                Access::ReadWrite,
                Access::Owner,
            ]
            .into_iter()
            .find(|it| exists && has([it.name(), &place[0], &place[1]]));
            let wanted = declared[service].get(database).copied();
            // What an administrator has granted to a service's own account stays.
            if (held > wanted || held == Some(Access::Dump) && held != wanted)
                && !run.site.services.contains_key(*service)
            {
                missing.push((
                    format!("reduce {service}'s access to {database}"),
                    format!("REVOKE ALL PRIVILEGES ON `{pattern}`.* FROM {account}"),
                ));
            }
            if let Some(access) =
                wanted.filter(|_| held != wanted || !has(["database", database, ""]))
            {
                let what = if access == Access::Owner {
                    format!("add database {database}")
                } else {
                    format!("give {service} {} access to {database}", access.name())
                };
                missing.push((what, format!("CREATE DATABASE IF NOT EXISTS `{database}` CHARACTER SET {}; GRANT {} ON `{pattern}`.* TO {account}", super::character_set(run.site), access.privileges())));
            }
        }
    }
    let mut for_probes = Vec::from_iter((!has(["table", ACCOUNT, "probe"])).then(|| {
        format!("CREATE DATABASE IF NOT EXISTS {ACCOUNT}; CREATE TABLE {ACCOUNT}.probe (id BIGINT UNSIGNED PRIMARY KEY) ENGINE = InnoDB")
    }));
    let password = hash(run.secrets.get(watch::PASSWORD_SECRET));
    for source in sources_of(ACCOUNT) {
        let account = format!("'{ACCOUNT}'@'{source}'");
        // With it, a probe knows when the site is meant to refuse its write.
        let reading_role = run.site.other_site.as_ref().map(|_| {
            format!(
                "GRANT SELECT ON {} TO {account}",
                quorate_mariadb::pair::TABLE
            )
        });
        if !hashes(&account).contains(&password)
            || is_locked(&account)
            || !has(["probe", &account, ACCOUNT])
        {
            let method = native(&password);
            for_probes.push(format!("DROP USER IF EXISTS {account}; CREATE USER {account} IDENTIFIED VIA {method} WITH MAX_USER_CONNECTIONS 20; GRANT SELECT, INSERT ON {ACCOUNT}.probe TO {account}"));
            for_probes.extend(reading_role);
        } else if !has(["probe", &account, "mysql"]) {
            for_probes.extend(reading_role);
        }
    }
    missing.extend(
        for_probes
            .into_iter()
            .map(|sql| (format!("add {ACCOUNT}"), sql)),
    );
    // They are not dropped, because triggers and views run as the account that has created them.
    let limits = run.site.security.is_some() && passwords != Passwords::AlsoOld;
    for service in services.filter(|_| limits) {
        let sources = sources_of(service);
        let is_other = |account: &&&str| {
            let source = account.strip_prefix(&format!("'{service}'@"));
            source.is_some_and(|it| sources.iter().all(|own| it != format!("'{own}'")))
        };
        for account in accounts.keys().filter(is_other).filter(|it| !is_locked(it)) {
            missing.push((
                format!("lock {account}"),
                format!("ALTER USER {account} ACCOUNT LOCK"),
            ));
        }
    }
    missing
}

/// The hosts of each service's accounts. Without a PROXY header, every client has a controller's address, and HAProxy checks the real one.
pub fn sources(site: &Site) -> Vec<String> {
    // Both sites have the same accounts.
    let mut all = own_sources(site);
    let others = site.other().map(own_sources).unwrap_or_default();
    all.extend(Vec::from_iter(
        others.into_iter().filter(|source| !all.contains(source)),
    ));
    all
}

fn own_sources(site: &Site) -> Vec<String> {
    let addresses =
        |hosts: Vec<&str>| Vec::from_iter(hosts.iter().map(|it| site.address_of(it).to_string()));
    match (
        site.security.as_ref().map(|it| &it.client_networks),
        site.kind(),
    ) {
        (Some(_), Kind::Galera) if !site.shows_clients() => addresses(site.controllers()),
        // The more exact accounts stay, because they are the definers of triggers and views.
        (Some(None), Kind::Galera) => {
            [addresses(site.controllers()), vec!["%".to_owned()]].concat()
        }
        (Some(Some(networks)), _) => {
            let mut all = addresses(site.all_hosts());
            all.extend(site.address.map(|address| address.to_string()));
            // A service that connects to its own host's HAProxy.
            all.extend(
                (site.entrances.is_some() && site.is_control_plane())
                    .then(|| "127.0.0.1".to_owned()),
            );
            all.extend(BTreeSet::from_iter(
                networks.iter().map(|it| it.with_mask()),
            ));
            all
        }
        _ => vec!["%".to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::host::scripted::Scripted;
    use crate::services::tests::{PASSWORD, inputs, without};

    #[test]
    fn an_old_password_stays_valid_until_the_services_have_the_new_one() {
        let (inputs, hosts) = (
            inputs(&without("[security]", &example())),
            Scripted::default(),
        );
        let (old, new) = (hash("old"), hash(PASSWORD));
        let inventory = format!("account\t'nova'@'%'\t{{\"authentication_string\":\"{old}\"}}\n");
        let accepted = |passwords| {
            let all = statements(&hosts.run(&inputs), &inventory, passwords);
            let (_, sql) = all.iter().find(|it| it.0 == "set nova's password").unwrap();
            assert!(sql.starts_with("ALTER USER") && !sql.contains(PASSWORD));
            [&old, &new].map(|hash| sql.contains(hash))
        };
        assert_eq!(accepted(Passwords::AlsoOld), [true, true]);
        assert_eq!(accepted(Passwords::RemoveOld), [false, true]);
    }

    #[test]
    fn the_account_for_all_addresses_is_locked_once_the_controllers_have_their_own() {
        let text = example().replace("defaults = \"1.2\"", "defaults = \"1.1\"");
        let (inputs, hosts) = (inputs(&text), Scripted::default());
        let old = hash("old");
        let inventory = format!("account\t'nova'@'%'\t{{\"authentication_string\":\"{old}\"}}\n");
        let sql = |passwords| {
            let all = statements(&hosts.run(&inputs), &inventory, passwords);
            Vec::from_iter(
                all.into_iter()
                    .map(|it| it.1)
                    .filter(|it| it.contains("USER 'nova'")),
            )
        };
        let [first, second] = &sql(Passwords::AlsoOld)[..] else {
            panic!("{:?}", sql(Passwords::AlsoOld))
        };
        assert!(first.contains("CREATE USER 'nova'@'10.0.0.1'") && second.contains(&old));
        let last = sql(Passwords::RemoveOld).pop().unwrap();
        assert_eq!(last, "ALTER USER 'nova'@'%' ACCOUNT LOCK");
    }

    #[test]
    fn an_account_within_a_permitted_network_is_not_locked() {
        let (inputs, hosts) = (inputs(&example()), Scripted::default());
        let inventory = "account\t'nova'@'10.0.5.7'\t{}\naccount\t'nova'@'10.0.6.7'\t{}\n";
        let all = statements(&hosts.run(&inputs), inventory, Passwords::RemoveOld);
        let locks = all.iter().filter(|(what, _)| what.starts_with("lock"));
        assert_eq!(
            Vec::from_iter(locks.map(|(what, _)| what)),
            ["lock 'nova'@'10.0.6.7'"]
        );
        let sets_password = "ALTER USER 'nova'@'10.0.5.7' IDENTIFIED";
        assert!(all.iter().any(|(_, sql)| sql.starts_with(sets_password)));
    }

    /// The expected value is the example of `PASSWORD()` in MariaDB's manual.
    #[test]
    fn a_password_is_hashed_as_mariadb_does() {
        assert_eq!(hash("mariadb"), "*54958E764CE10E50764C2EECBB71D01F08549980");
    }
}
