//! The state of an import, in a replicated table. Each change names the value that it replaces, so only one of two hosts succeeds.

use data_encoding::HEXLOWER;
use quorate_mariadb::imports::{CLOSED, TABLE};
use quorate_mariadb::{Cause, Database, Login, account};
use quorate_status::import::Phase;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey};
use serde::{Deserialize, Serialize};

use crate::accounts::{self, Accounts, Identity, Rules};
use crate::finding::Kind;
use crate::target::end_sessions;
use crate::{Error, Names, Result, SHORT, is_among, load, run_all};

const RECORD: &str = "record";
pub const POSITION: &str = "position";

/// It is JSON: add fields only with a default, and rename nothing.
#[derive(Serialize, Deserialize)]
pub struct Record {
    /// A random word for each import.
    pub id: String,
    pub source: String,
    pub phase: Phase,
    /// The server that is followed, with its password encrypted, and its identity.
    pub followed: Option<(Login, String)>,
    pub rules: Rules,
    /// The account that runs the dump's statements. It is absent in a record of version 1.1.
    #[serde(default)]
    pub owner: Option<Identity>,
    pub created: Vec<Identity>,
    pub logins: Vec<Identity>,
    /// Statements that remove the copy. All statements here are safe to repeat.
    pub removal: Vec<String>,
    /// Statements that give the site's own accounts their privileges back.
    pub regrants: Vec<String>,
    /// Statements that enable the scheduled events.
    pub events: Vec<String>,
    /// How each server of the source becomes writable again.
    pub thaw: Vec<Thaw>,
    /// The text in the table.
    #[serde(skip)]
    pub stored: String,
}

/// The statements that make a server writable again. Its JSON is an array of the fields.
#[derive(Clone, Serialize, Deserialize)]
#[serde(into = "(String, u16, Vec<String>)")]
pub struct Thaw {
    pub host: String,
    pub port: u16,
    pub statements: Vec<String>,
}

impl From<Thaw> for (String, u16, Vec<String>) {
    fn from(thaw: Thaw) -> Self {
        (thaw.host, thaw.port, thaw.statements)
    }
}

fn bytes(text: &str) -> String {
    format!("x'{}'", HEXLOWER.encode(text.as_bytes()))
}

pub fn get(database: &mut Database, name: &str) -> Result<Option<String>> {
    match database.query(
        &format!("SELECT value FROM {TABLE} WHERE name = '{name}'"),
        SHORT,
    ) {
        Err(error) if error.is_any(&[Cause::NoSuchTable]) => Ok(None),
        rows => Ok(rows?.concat().pop()),
    }
}

/// Returns the new text.
pub fn replace(
    database: &mut Database,
    name: &str,
    old: &str,
    new: &impl Serialize,
) -> Result<String> {
    let new = serde_json::to_string(new).map_err(Error::failed)?;
    let update = format!(
        "UPDATE {TABLE} SET value = {}, revision = revision + 1 WHERE name = '{name}' AND value = {}",
        bytes(&new),
        bytes(old)
    );
    match database.execute(update.as_bytes(), SHORT)?.rows {
        1 => Ok(new),
        _ => Err(Error::failed("another server has taken the import over")
            .help("`quorate status` shows its state")),
    }
}

/// The site's accounts.
pub fn present(database: &mut Database) -> Result<Vec<Identity>> {
    Ok(database
        .rows("SELECT User, Host FROM mysql.global_priv", SHORT)?
        .into_iter()
        .map(|[user, host]| Identity { user, host })
        .collect())
}

impl Record {
    pub fn read(database: &mut Database) -> Result<Option<Self>> {
        let parse = |stored: String| {
            serde_json::from_str(&stored)
                .map(|it| Self { stored, ..it })
                .map_err(Error::failed)
        };
        get(database, RECORD)?.map(parse).transpose()
    }

    /// The same with all that other servers have committed. It fails on a server that is cut off.
    pub fn latest(database: &mut Database) -> Result<Option<Self>> {
        database.query("SET wsrep_sync_wait = 1", SHORT)?;
        let record = Self::read(database);
        database.query("SET wsrep_sync_wait = 0", SHORT)?;
        record
    }

    /// Fails if there is another one.
    pub fn create(&mut self, database: &mut Database) -> Result {
        self.stored = serde_json::to_string(self).map_err(Error::failed)?;
        run_all(
            database,
            &[
                format!(
                    "CREATE TABLE IF NOT EXISTS {TABLE} (name VARBINARY(20) PRIMARY KEY, value LONGBLOB NOT NULL, revision BIGINT NOT NULL DEFAULT 0) ENGINE = InnoDB"
                ),
                format!(
                    "INSERT INTO {TABLE} (name, value) VALUES ('{RECORD}', {}), ('{POSITION}', ''), ('{CLOSED}', {})",
                    bytes(&self.stored),
                    bytes(&self.rules.databases.join("/"))
                ),
            ],
        )
    }

    pub fn save(&mut self, database: &mut Database, phase: Phase) -> Result {
        self.phase = phase;
        self.stored = replace(database, RECORD, &self.stored, self)?;
        Ok(())
    }

    /// A followed database keeps its name.
    pub fn names(&self) -> Names {
        self.rules
            .databases
            .iter()
            .map(|it| (it.clone(), it.clone()))
            .collect()
    }

    /// The table's rows reach the binary log. Each import has its own key, which encrypts once.
    fn key(&self) -> Result<(LessSafeKey, Nonce)> {
        let secret = ring::hmac::Key::new(
            ring::hmac::HMAC_SHA256,
            account::password().unwrap_or_default().as_bytes(),
        );
        let key = UnboundKey::new(
            &CHACHA20_POLY1305,
            ring::hmac::sign(&secret, self.id.as_bytes()).as_ref(),
        )
        .map_err(Error::failed)?;
        Ok((LessSafeKey::new(key), Nonce::assume_unique_for_key([0; 12])))
    }

    pub fn follow(&mut self, login: &Login, identity: String) -> Result {
        let ((key, nonce), mut text) = (self.key()?, login.password.clone().into_bytes());
        key.seal_in_place_append_tag(nonce, Aad::empty(), &mut text)
            .map_err(Error::failed)?;
        self.followed = Some((
            Login {
                password: HEXLOWER.encode(&text),
                ..login.clone()
            },
            identity,
        ));
        Ok(())
    }

    pub fn login(&self) -> Result<Login> {
        let ((key, nonce), (login, _)) = (
            self.key()?,
            self.followed
                .as_ref()
                .ok_or_else(|| Error::failed("the import follows no server"))?,
        );
        let mut text = HEXLOWER
            .decode(login.password.as_bytes())
            .map_err(Error::failed)?;
        let password = key.open_in_place(nonce, Aad::empty(), &mut text).map_err(|_| Error::failed("cannot decrypt the source's password, because the secret `database.admin` has changed"))?;
        Ok(Login {
            password: String::from_utf8_lossy(password).into_owned(),
            ..login.clone()
        })
    }

    /// Replaces the accounts that this import has created. They stay locked. Returns the clients' accounts at the source.
    pub fn create_accounts(
        &mut self,
        database: &mut Database,
        source: &Accounts,
    ) -> Result<Vec<Identity>> {
        self.save(database, self.phase)?;
        run_all(
            database,
            &Vec::from_iter(self.created.iter().map(Identity::removal)),
        )?;
        let plan = self.rules.plan(source, &present(database)?);
        if let Some(obstacle) = plan.findings.iter().find(|it| it.kind == Kind::Obstacle) {
            return Err(
                Error::failed(&obstacle.what).help("change or drop the account at the source")
            );
        }
        (self.created, self.logins) = (plan.created, plan.logins);
        self.save(database, self.phase)?;
        run_all(database, &plan.creations)?;
        for grant in plan.grants {
            match database.query(&grant, SHORT) {
                // A grant outlasts its table or column.
                Err(error)
                    if error.is_any(&[
                        Cause::NoSuchTable,
                        Cause::NoSuchRoutine,
                        Cause::UnknownColumn,
                    ]) => {}
                result => drop(result?),
            }
        }
        Ok(plan.clients)
    }

    /// Decides that the site has the databases, and admits their clients.
    pub fn open(&mut self, database: &mut Database) -> Result {
        self.save(database, Phase::Opening)?;
        self.admit_clients(database)
    }

    /// Unlocks the accounts, enables the events, and removes the record.
    pub fn admit_clients(&self, database: &mut Database) -> Result {
        self.end(
            database,
            &[
                Vec::from_iter(accounts::locking(&self.logins, "UNLOCK")),
                self.regrants.clone(),
                self.events.clone(),
            ]
            .concat(),
        )
    }

    /// Removes all that the import has created.
    pub fn cancel(&mut self, database: &mut Database) -> Result {
        self.save(database, Phase::Cancelling)?;
        let mut users = vec![self.temporary_account().to_owned()];
        users.extend(self.owner.as_ref().map(|owner| owner.user.clone()));
        end_sessions(database, &is_among("user", &users), SHORT)?;
        self.end(
            database,
            &[
                self.removal.clone(),
                self.created
                    .iter()
                    .chain(&self.owner)
                    .map(Identity::removal)
                    .collect(),
                self.regrants.clone(),
            ]
            .concat(),
        )
    }

    fn temporary_account(&self) -> &'static str {
        match self.owner {
            Some(_) => load::ACCOUNT,
            None => load::FORMER_ACCOUNT,
        }
    }

    fn end(&self, database: &mut Database, statements: &[String]) -> Result {
        run_all(database, statements)?;
        run_all(
            database,
            &[
                format!("DROP USER IF EXISTS {}", self.temporary_account()),
                format!("DELETE FROM {TABLE}"),
            ],
        )
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_thaw_keeps_the_json_of_version_1_1() {
        let stored = r#"["db1",3306,["SET GLOBAL read_only = OFF"]]"#;
        let thaw: super::Thaw = serde_json::from_str(stored).unwrap();
        assert_eq!((&*thaw.host, thaw.port), ("db1", 3306));
        assert_eq!(serde_json::to_string(&thaw).unwrap(), stored);
    }
}
