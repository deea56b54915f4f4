//! The accounts that Quorate itself needs, and their repair.

use std::time::Duration;

use data_encoding::{HEXLOWER, HEXUPPER};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY as SHA1, SHA256, digest};

use crate::statement::{literal, quoted};
use crate::{Database, Result};

/// The administrator as which Quorate logs in, through the socket only.
pub const NAME: &str = "quorate_admin";
/// The option file with its password.
pub const FILE: &str = "/etc/quorate/database.cnf";
const LIMIT: Duration = Duration::from_secs(3600);

/// The content of [`FILE`]. The password is derived from the secret, so that it needs no quoting.
#[must_use]
pub fn option_file(secret: &str) -> String {
    let password = HEXLOWER.encode(digest(&SHA256, secret.as_bytes()).as_ref());
    format!("[client]\nuser = {NAME}\npassword = {password}\nloose-skip-ssl\n")
}

/// The password, on a host that `quorate up` has set up.
#[must_use]
pub fn password() -> Option<String> {
    let text = std::fs::read_to_string(FILE).ok()?;
    text.lines()
        .find_map(|it| it.strip_prefix("password = "))
        .map(str::to_owned)
}

/// The form in which MariaDB stores a password. Only this is sent to the server.
#[must_use]
pub fn hash(password: &str) -> String {
    let twice = digest(&SHA1, digest(&SHA1, password.as_bytes()).as_ref());
    format!("*{}", HEXUPPER.encode(twice.as_ref()))
}

/// An account at `localhost`.
#[derive(Clone, PartialEq, Eq)]
pub struct Account {
    /// Its name.
    pub user: String,
    /// Without one, the system user of the same name logs in.
    pub password: Option<String>,
    /// It has all privileges. Otherwise it needs none.
    pub is_administrator: bool,
}

impl Account {
    /// Whether it works now, and would after a restart.
    pub fn is_intact(&self, database: &mut Database) -> Result<bool> {
        let proof = self
            .password
            .as_deref()
            .map_or("unix_socket".to_owned(), hash);
        let mut ask = |statement: String| match database.query(&statement, LIMIT) {
            Err(error)
                if error.is_any(&[crate::Cause::NoSuchGrant, crate::Cause::UnknownAccount]) =>
            {
                Ok(String::new())
            }
            answer => answer.map(|it| it.concat().concat()),
        };
        let stored = ask(format!(
            "SELECT Priv FROM mysql.global_priv WHERE User = {} AND Host = 'localhost'",
            literal(&self.user)
        ))?;
        if !stored.contains(&proof) {
            return Ok(false);
        }
        let login = ask(format!("SHOW CREATE USER {}@localhost", quoted(&self.user)))?
            .replace("EXPIRE NEVER", "");
        let grants = ask(format!("SHOW GRANTS FOR {}@localhost", quoted(&self.user)))?;
        Ok(login.contains(&proof)
            && ![" LOCK", " REQUIRE ", " EXPIRE", " MAX_"]
                .iter()
                .any(|it| login.contains(it))
            && (!self.is_administrator
                || grants.contains("ALL PRIVILEGES ON *.*") && grants.contains("GRANT OPTION")))
    }

    /// Creates it again on this server alone: Galera expels a server on which a replicated statement has another result.
    pub fn repair(&self, database: &mut Database) -> Result {
        let name = format!("{}@localhost", quoted(&self.user));
        let method = self
            .password
            .as_deref()
            .map_or("unix_socket".to_owned(), |it| {
                format!("mysql_native_password USING '{}'", hash(it))
            });
        // It is locked until it has its privileges, because a session keeps those of its login.
        let mut statements = vec![
            format!("DROP USER IF EXISTS {name}"),
            format!(
                "CREATE USER {name} IDENTIFIED VIA {method} PASSWORD EXPIRE NEVER ACCOUNT LOCK"
            ),
        ];
        statements.extend(
            self.is_administrator
                .then(|| format!("GRANT ALL ON *.* TO {name} WITH GRANT OPTION")),
        );
        statements.push(format!("ALTER USER {name} ACCOUNT UNLOCK"));
        database.locally(&statements, LIMIT)
    }

    /// [`NAME`], if this host has its password.
    #[must_use]
    pub fn own() -> Option<Self> {
        Some(Self {
            user: NAME.to_owned(),
            password: Some(password()?),
            is_administrator: true,
        })
    }
}
