//! Reads the grant tables of MariaDB or MySQL, on a server or from a dump.

use std::collections::BTreeMap;

use quorate_mariadb::Database;
use quorate_mariadb::statement::{literal, qualified, quoted};
use serde_json::Value;

use super::{Account, Accounts, Identity, pattern};
use crate::{Names, Result, SHORT, column};

/// The tables of `mysql` that an import reads.
pub const TABLES: [&str; 10] = [
    "global_priv",
    "user",
    "db",
    "tables_priv",
    "columns_priv",
    "procs_priv",
    "roles_mapping",
    "role_edges",
    "default_roles",
    "proc",
];

/// The privileges on a database, each with its bit in `global_priv`.
const PRIVILEGES: [(&str, u8); 19] = [
    ("select", 0),
    ("insert", 1),
    ("update", 2),
    ("delete", 3),
    ("create", 4),
    ("drop", 5),
    ("references", 11),
    ("index", 12),
    ("alter", 13),
    ("create_tmp_table", 16),
    ("lock_tables", 17),
    ("execute", 18),
    ("create_view", 21),
    ("show_view", 22),
    ("create_routine", 23),
    ("alter_routine", 24),
    ("event", 26),
    ("trigger", 27),
    ("delete_history", 29),
];

/// A row, with the names of its columns in lower case.
struct Row(BTreeMap<String, String>);

impl Row {
    fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    fn identity(&self, prefix: &str) -> Identity {
        Identity {
            user: self.get(&format!("{prefix}user")).to_owned(),
            host: self.get(&format!("{prefix}host")).to_owned(),
        }
    }

    /// From one column for each, from bits, or from a set.
    fn privileges(&self, set: &str) -> Vec<String> {
        let (bits, set) = (
            self.get("access").parse().unwrap_or(0u64),
            self.get(set)
                .to_lowercase()
                .replace("versioning rows", "history")
                .replace(' ', "_"),
        );
        let held = PRIVILEGES.iter().filter(|(name, bit)| {
            self.get(&format!("{name}_priv")) == "Y"
                || bits >> bit & 1 == 1
                || set.split(',').any(|it| it == *name)
        });
        held.map(|it| {
            it.0.replace("tmp_table", "temporary_tables")
                .replace('_', " ")
                .to_uppercase()
        })
        .collect()
    }

    fn account(mut self, names: &Names) -> (Identity, Account) {
        let stored: BTreeMap<String, Value> =
            serde_json::from_str(self.get("priv")).unwrap_or_default();
        self.0.extend(stored.iter().map(|(key, it)| {
            (
                key.clone(),
                it.as_str().map_or_else(|| it.to_string(), str::to_owned),
            )
        }));
        let is_set = |name| ["Y", "true"].contains(&self.get(name));
        let plugin = Some(self.get("plugin"))
            .filter(|it| !it.is_empty())
            .unwrap_or("mysql_native_password");
        let proof = Some(self.get("authentication_string"))
            .filter(|it| !it.is_empty())
            .unwrap_or(self.get("password"));
        let mut methods = vec![(plugin.to_owned(), proof.to_owned())];
        let others = stored
            .get("auth_or")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        methods.extend(others.filter_map(|it| {
            Some((
                it["plugin"].as_str()?.to_owned(),
                it["authentication_string"].as_str()?.to_owned(),
            ))
        }));
        if ["2", "3", "X509", "SPECIFIED"].contains(&self.get("ssl_type")) {
            methods = vec![("a client certificate".to_owned(), String::new())];
        }
        let global = self.privileges("").join(", ");
        let is_global = ["SELECT", "INSERT", "UPDATE", "DELETE", "EXECUTE"]
            .iter()
            .any(|it| global.contains(it));
        let account = Account {
            methods,
            is_role: is_set("is_role"),
            is_locked: is_set("account_locked"),
            needs_tls: !["", "0"].contains(&self.get("ssl_type")),
            connections_max: self.get("max_user_connections").parse().unwrap_or(0),
            is_global,
            grants: names
                .values()
                .filter(|_| is_global)
                .map(|it| format!("{global} ON {}.*", pattern(it)))
                .collect(),
            roles: Vec::new(),
            default_roles: Vec::from_iter(
                Some(self.get("default_role").to_owned()).filter(|it| !it.is_empty()),
            ),
        };
        (self.identity(""), account)
    }
}

fn rows(database: &mut Database, query: &str) -> Result<Vec<Row>> {
    Ok(database
        .records(query, SHORT)?
        .into_iter()
        .map(|row| {
            Row(row
                .into_iter()
                .map(|(name, it)| (name.to_lowercase(), it))
                .collect())
        })
        .collect())
}

/// The grants that cover a database, the most specific one first.
fn covering(name: &str) -> String {
    format!(
        r"WHERE {} LIKE Db ORDER BY REPLACE(Db, '\\%', '') LIKE '%\%%', LENGTH(Db) DESC",
        literal(name)
    )
}

/// All accounts, with their privileges on these databases under the new names.
pub fn read(database: &mut Database, schema: &str, names: &Names) -> Result<Accounts> {
    let present = column(database, &format!("SHOW TABLES FROM {schema}"))?;
    let has = |table: &str| present.iter().any(|it| it == table);
    let mut table = |name: &str, rest: &str| {
        if has(name) {
            rows(database, &format!("SELECT * FROM {schema}.{name} {rest}"))
        } else {
            Ok(Vec::new())
        }
    };
    let mut all = Accounts::from_iter(
        table(
            if has("global_priv") {
                "global_priv"
            } else {
                "user"
            },
            "",
        )?
        .into_iter()
        .map(|it| it.account(names)),
    );
    for (old, new) in names {
        let mut grant = |row: &Row, set: &str, columns: &str, object: String| {
            let list =
                Vec::from_iter(row.privileges(set).into_iter().map(|it| it + columns)).join(", ");
            all.entry(row.identity("")).and_modify(|it| {
                it.grants
                    .extend((!list.is_empty()).then(|| format!("{list} ON {object}")));
            });
        };
        let (mut seen, exactly) = (
            std::collections::BTreeSet::new(),
            format!("WHERE Db = {}", literal(old)),
        );
        for row in table("db", &covering(old))?
            .iter()
            .filter(|it| seen.insert(it.identity("")))
        {
            grant(row, "", "", format!("{}.*", pattern(new)));
        }
        for row in table("tables_priv", &exactly)? {
            grant(
                &row,
                "table_priv",
                "",
                qualified(new, row.get("table_name")),
            );
        }
        for row in table("columns_priv", &exactly)? {
            grant(
                &row,
                "column_priv",
                &format!(" ({})", quoted(row.get("column_name"))),
                qualified(new, row.get("table_name")),
            );
        }
        for row in table("procs_priv", &exactly)? {
            let kind = ["FUNCTION", "PACKAGE", "PACKAGE BODY"]
                .into_iter()
                .find(|it| *it == row.get("routine_type"))
                .unwrap_or("PROCEDURE");
            grant(
                &row,
                "proc_priv",
                "",
                format!("{kind} {}", qualified(new, row.get("routine_name"))),
            );
        }
    }
    for row in table("roles_mapping", "")? {
        all.entry(row.identity(""))
            .and_modify(|it| it.roles.push(row.get("role").to_owned()));
    }
    for row in table("role_edges", "")? {
        all.entry(row.identity("from_"))
            .and_modify(|it| it.is_role = true);
        all.entry(row.identity("to_"))
            .and_modify(|it| it.roles.push(row.get("from_user").to_owned()));
    }
    for row in table("default_roles", "")? {
        all.entry(row.identity("")).and_modify(|it| {
            it.default_roles
                .push(row.get("default_role_user").to_owned());
        });
    }
    Ok(all)
}

/// A grant in the site on a database that is to be imported.
pub struct Access {
    pub holder: Identity,
    /// `PRIVILEGES ON OBJECT`.
    pub grant: String,
    /// It also covers other databases.
    pub is_pattern: bool,
}

pub fn access(database: &mut Database, names: &[String]) -> Result<Vec<Access>> {
    let mut all = Vec::new();
    for name in names {
        for row in rows(
            database,
            &format!("SELECT * FROM mysql.db {}", covering(name)),
        )? {
            let (list, on) = (row.privileges("").join(", "), row.get("db"));
            all.extend((!list.is_empty()).then(|| Access {
                holder: row.identity(""),
                grant: format!("{list} ON {}.*", quoted(on)),
                is_pattern: on.replace('\\', "") != *name,
            }));
        }
    }
    Ok(all)
}
