//! The users of the login: a file with one `NAME ROLE HASH` line for each.

use std::num::NonZeroU32;
use std::path::Path;

use data_encoding::BASE64;
use quorate_client::configure::write_private;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_node::pki::random;
use quorate_node::remote::role::Role;
use ring::pbkdf2::{self, PBKDF2_HMAC_SHA256};

const ROUNDS: NonZeroU32 = NonZeroU32::new(600_000).unwrap();
const PASSWORD_CHARACTERS: std::ops::RangeInclusive<usize> = 10..=200;

/// A user of the web page.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Account {
    /// The name to log in with.
    pub name: String,
    /// What the user may do.
    pub role: Role,
    rounds: NonZeroU32,
    salt: Vec<u8>,
    hash: Vec<u8>,
}

impl Account {
    fn parse(line: &str) -> Option<Self> {
        let [name, role, secret] = Vec::from_iter(line.split_whitespace())[..] else {
            return None;
        };
        let ["pbkdf2-sha256", rounds, salt, hash] = Vec::from_iter(secret.split('$'))[..] else {
            return None;
        };
        Some(Self {
            name: name.to_owned(),
            role: Role::parse(role)?,
            rounds: rounds.parse().ok()?,
            salt: BASE64.decode(salt.as_bytes()).ok()?,
            hash: BASE64.decode(hash.as_bytes()).ok()?,
        })
    }

    fn line(&self) -> String {
        let (salt, hash) = (BASE64.encode(&self.salt), BASE64.encode(&self.hash));
        format!(
            "{} {} pbkdf2-sha256${}${salt}${hash}\n",
            self.name,
            self.role.as_str(),
            self.rounds
        )
    }
}

/// All accounts; none if the file does not exist.
pub(crate) fn read(path: &Path) -> Result<Vec<Account>> {
    let text = quorate_node::files::read(path)
        .map_err(|error| Error::new(ErrorCode::Io, error.to_string(), ""))?;
    let text = text.unwrap_or_default();
    let lines = (1..).zip(
        quorate_client::reader::unmarked(&text)
            .lines()
            .map(str::trim),
    );
    let account = |(number, line): (usize, &str)| {
        let help = "remove the line, and add the user again with `quorate web add-user`";
        Account::parse(line).ok_or_else(|| {
            Error::new(
                ErrorCode::InvalidFile,
                format!("{}:{number}: expected NAME ROLE HASH", path.display()),
                help,
            )
        })
    };
    lines
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
        .map(account)
        .collect()
}

fn write(path: &Path, accounts: &[Account]) -> Result<()> {
    let text: String = accounts.iter().map(Account::line).collect();
    write_private(path, &text).map_err(|error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot write {}: {error}", path.display()),
            "run the command as root",
        )
    })
}

/// Adds a user to the file, or replaces the one of that name.
pub fn add(path: &Path, name: &str, role: Role, password: &str) -> Result<()> {
    if !PASSWORD_CHARACTERS.contains(&password.chars().count()) {
        let (least, most) = PASSWORD_CHARACTERS.into_inner();
        return Err(Error::new(
            ErrorCode::Usage,
            format!("a password needs {least} to {most} characters"),
            "",
        )
        .exit(Exit::Usage));
    }
    let (salt, mut hash) = (random::<16>().to_vec(), vec![0; 32]);
    pbkdf2::derive(
        PBKDF2_HMAC_SHA256,
        ROUNDS,
        &salt,
        password.as_bytes(),
        &mut hash,
    );
    let mut accounts = read(path)?;
    accounts.retain(|account| account.name != name);
    accounts.push(Account {
        name: name.to_owned(),
        role,
        rounds: ROUNDS,
        salt,
        hash,
    });
    write(path, &accounts)
}

/// Removes a user from the file.
pub fn remove(path: &Path, name: &str) -> Result<()> {
    let (gone, kept): (Vec<_>, Vec<_>) = read(path)?
        .into_iter()
        .partition(|account| account.name == name);
    if gone.is_empty() {
        let names = Vec::from_iter(kept.iter().map(|account| account.name.as_str()));
        return Err(Error::new(
            ErrorCode::UnknownName,
            format!("unknown user `{name}`"),
            format!("the users are: {}", names.join(", ")),
        ));
    }
    write(path, &kept)
}

/// The account, if the password is its own. An unknown name takes as long as a wrong password.
pub(crate) fn verify(accounts: Vec<Account>, name: &str, password: &str) -> Option<Account> {
    let account = accounts.into_iter().find(|account| account.name == name);
    let (rounds, salt, hash) = account.as_ref().map_or((ROUNDS, &[0][..], &[0][..]), |it| {
        (it.rounds, &it.salt, &it.hash)
    });
    pbkdf2::verify(PBKDF2_HMAC_SHA256, rounds, salt, password.as_bytes(), hash)
        .ok()
        .and(account)
}
