//! The accounts and their privileges. The standby gets their state, because the log is not enough: a statement about several accounts
//! that fails for one applies to the others, and is not logged.

use std::collections::{BTreeMap, BTreeSet};

use quorate_mariadb::inventory::OF_QUORATE;
use quorate_mariadb::statement::{qualified, quoted};
use quorate_mariadb::{Cause, Database, SqlError, account};
use serde::{Deserialize, Serialize};

use crate::{Error, Result, SHORT};

/// The role that every account has. It cannot be created or dropped.
const PUBLIC: &str = "PUBLIC";
/// A role that is created again loses its members, who get it back in the next pass.
const PASSES: usize = 3;

/// By their names as SQL.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accounts(BTreeMap<String, Account>);

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Account {
    /// The rows of `SHOW CREATE USER`. A role has none.
    creation: Vec<String>,
    /// Those of `SHOW GRANTS`.
    grants: BTreeSet<String>,
}

/// A grant with its columns sorted. Servers list them in different orders.
fn with_sorted_columns(grant: &str) -> String {
    let Some((before, (columns, rest))) = grant
        .split_once(" (`")
        .and_then(|(before, rest)| Some((before, rest.split_once("`)")?)))
    else {
        return grant.to_owned();
    };
    let columns = Vec::from_iter(BTreeSet::from_iter(columns.split("`, `"))).join("`, `");
    format!("{before} (`{columns}`){}", with_sorted_columns(rest))
}

/// The lines of `SHOW GRANTS` that are the account's own, and that another server can repeat. `absent` are dropped tables, whose grants stay.
fn repeatable(name: &str, lines: &[String], absent: &[String]) -> BTreeSet<String> {
    let is_repeatable = |line: &&String| match line
        .strip_prefix("SET DEFAULT ROLE ")
        .and_then(|rest| rest.split_once(" FOR "))
    {
        Some((role, _)) => lines
            .iter()
            .any(|other| other.starts_with(&format!("GRANT {role} TO "))),
        None => {
            line.contains(&format!(" TO {name}"))
                && !line.starts_with("GRANT PROXY ")
                && !absent
                    .iter()
                    .any(|table| line.contains(&format!(" ON {table} TO ")))
        }
    };
    lines
        .iter()
        .filter(is_repeatable)
        .map(|line| with_sorted_columns(line))
        .collect()
}

impl Accounts {
    /// All but those that each server keeps for itself.
    pub fn read(database: &mut Database) -> Result<Self> {
        let absent = database.rows(
            "SELECT DISTINCT Db, Table_name FROM mysql.tables_priv WHERE (BINARY Db, BINARY Table_name) \
             NOT IN (SELECT BINARY table_schema, BINARY table_name FROM information_schema.tables)",
            SHORT,
        )?;
        let absent = Vec::from_iter(
            absent
                .iter()
                .map(|[database, table]| qualified(database, table)),
        );
        let query = format!(
            "SELECT User, Host, JSON_VALUE(Priv, '$.is_role') IN ('1', 'true') FROM mysql.global_priv WHERE NOT ({OF_QUORATE})"
        );
        let mut all = BTreeMap::new();
        for [user, host, is_role] in database.rows(&query, SHORT)? {
            let is_role = is_role == "1";
            let name = match is_role {
                true if user == PUBLIC => user,
                true => quoted(&user),
                false => format!("{}@{}", quoted(&user), quoted(&host)),
            };
            let mut read = || -> std::result::Result<_, SqlError> {
                let creation = match is_role {
                    true => Vec::new(),
                    false => database
                        .query(&format!("SHOW CREATE USER {name}"), SHORT)?
                        .concat(),
                };
                let lines = database
                    .query(&format!("SHOW GRANTS FOR {name}"), SHORT)?
                    .concat();
                Ok(Account {
                    creation,
                    grants: repeatable(&name, &lines, &absent),
                })
            };
            match read() {
                // It was dropped meanwhile.
                Err(error) if error.is_any(&[Cause::NoSuchGrant, Cause::UnknownAccount]) => {}
                account => drop(all.insert(name, account?)),
            }
        }
        Ok(Self(all))
    }

    /// The names of those that differ.
    pub fn differences<'a>(&'a self, other: &'a Self) -> BTreeSet<&'a String> {
        self.0
            .keys()
            .chain(other.0.keys())
            .filter(|name| self.0.get(*name) != other.0.get(*name))
            .collect()
    }

    /// The statements that make `present` like these. `administered` are the roles that the session may grant.
    ///
    /// Any other role is created again first. Its grant would fail here and succeed on the other servers, and Galera would expel one.
    fn statements(&self, present: &Self, administered: &BTreeSet<String>) -> Vec<String> {
        let clear_public = || format!("REVOKE ALL PRIVILEGES, GRANT OPTION FROM {PUBLIC}");
        let removed = present
            .0
            .iter()
            .filter(|(name, _)| !self.0.contains_key(*name));
        let mut first =
            Vec::from_iter(
                removed.map(|(name, account)| match account.creation.is_empty() {
                    true if name == PUBLIC => clear_public(),
                    true => format!("DROP ROLE {name}"),
                    false => format!("DROP USER {name}"),
                }),
            );
        let mut then = Vec::new();
        for (name, wanted) in &self.0 {
            let may_grant =
                !wanted.creation.is_empty() || name == PUBLIC || administered.contains(name);
            let kept = present.0.get(name).filter(|own| {
                may_grant && own.creation == wanted.creation && own.grants.is_subset(&wanted.grants)
            });
            if let Some(own) = kept {
                then.extend(wanted.grants.difference(&own.grants).cloned());
                continue;
            }
            first.push(match wanted.creation.first() {
                Some(creation) => creation.replacen("CREATE", "CREATE OR REPLACE", 1),
                None if name == PUBLIC => clear_public(),
                None => format!("CREATE OR REPLACE ROLE {name}"),
            });
            then.extend(wanted.grants.iter().cloned());
            // A grant repeats the password, and so ends its expiry.
            let expires = wanted
                .creation
                .iter()
                .filter(|line| line.contains(" PASSWORD EXPIRE"));
            then.extend(expires.map(|line| line.replacen("CREATE USER", "ALTER USER", 1)));
        }
        [first, then].concat()
    }

    /// Gives the site these accounts. One that the server refuses stays different, which the next comparison reports.
    pub fn install(&self, socket: &str) -> Result {
        let mut database = Database::own(socket)?;
        // Otherwise a grant would create an account without its password, if its creation has failed.
        database.query("SET sql_mode = 'NO_AUTO_CREATE_USER'", SHORT)?;
        if database.query("SELECT CURRENT_USER()", SHORT)?.concat()
            != [format!("{}@localhost", account::NAME)]
        {
            return Err(Error::failed(format!(
                "the account {} does not work yet",
                account::NAME
            )));
        }
        let roles = "SELECT Role FROM mysql.roles_mapping WHERE CONCAT(User, '@', Host) = CURRENT_USER() AND Admin_option = 'Y'";
        let mut previous = Vec::new();
        for _ in 0..PASSES {
            let administered = database
                .query(roles, SHORT)?
                .concat()
                .iter()
                .map(|role| quoted(role))
                .collect();
            let statements = self.statements(&Self::read(&mut database)?, &administered);
            if statements == previous {
                break;
            }
            for statement in &statements {
                match database.change_schema(statement, SHORT) {
                    Err(error @ SqlError::Refused(_))
                        if !error.is_any(&[
                            Cause::GaleraNotReady,
                            Cause::Deadlock,
                            Cause::LockWaitTimeout,
                        ]) => {}
                    result => result?,
                }
            }
            previous = statements;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn accounts(all: &[(&str, &[&str])]) -> Accounts {
        let account = |(name, lines): &(&str, &[&str])| {
            let (creation, grants): (Vec<_>, Vec<_>) = lines
                .iter()
                .map(ToString::to_string)
                .partition(|line| line.starts_with("CREATE"));
            (
                name.to_string(),
                Account {
                    creation,
                    grants: grants.into_iter().collect(),
                },
            )
        };
        Accounts(all.iter().map(account).collect())
    }

    #[test]
    fn an_account_is_created_again_only_if_it_has_too_much() {
        let present = accounts(&[
            ("more", &["CREATE USER more", "GRANT A"]),
            ("less", &["CREATE USER less", "GRANT A", "GRANT B"]),
            ("gone", &["CREATE USER gone"]),
        ]);
        let wanted = accounts(&[
            ("more", &["CREATE USER more", "GRANT A", "GRANT C"]),
            ("less", &["CREATE USER less", "GRANT A"]),
        ]);
        assert_eq!(
            wanted.statements(&present, &BTreeSet::new()),
            [
                "DROP USER gone",
                "CREATE OR REPLACE USER less",
                "GRANT A",
                "GRANT C"
            ]
        );
        assert_eq!(wanted.statements(&wanted, &BTreeSet::new()), [""; 0]);
    }

    #[test]
    fn a_role_is_granted_only_by_its_administrator() {
        let present = accounts(&[("r", &[]), ("a", &["CREATE USER a"])]);
        let wanted = accounts(&[("r", &[]), ("a", &["CREATE USER a", "GRANT r TO a"])]);
        assert_eq!(
            wanted.statements(&present, &BTreeSet::new()),
            ["CREATE OR REPLACE ROLE r", "GRANT r TO a"]
        );
        assert_eq!(
            wanted.statements(&present, &["r".to_owned()].into()),
            ["GRANT r TO a"]
        );
    }

    #[test]
    fn grants_that_cannot_be_repeated_are_left_out() {
        let lines = [
            "GRANT SELECT (`b`, `a`), UPDATE (`d`, `c`) ON `x`.`t` TO `u`@`%`",
            "GRANT SELECT ON `x`.`dropped` TO `u`@`%`",
            "GRANT SELECT ON `x`.* TO `role`",
            "SET DEFAULT ROLE `gone` FOR `u`@`%`",
        ];
        let kept = repeatable(
            "`u`@`%`",
            &lines.map(str::to_owned),
            &["`x`.`dropped`".to_owned()],
        );
        assert_eq!(
            Vec::from_iter(kept),
            ["GRANT SELECT (`a`, `b`), UPDATE (`c`, `d`) ON `x`.`t` TO `u`@`%`"]
        );
    }
}
