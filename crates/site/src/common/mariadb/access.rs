//! The accounts that a site file declares, and what each may do.

use std::collections::BTreeMap;

use crate::file::Site;

/// What an account may do in a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Access {
    ReadOnly,
    /// MariaDB shows triggers and events only to those who may change them.
    Dump,
    ReadWrite,
    Owner,
}

impl Access {
    pub fn privileges(self) -> &'static str {
        match self {
            Self::Owner => "ALL PRIVILEGES",
            Self::ReadWrite => {
                "SELECT, INSERT, UPDATE, DELETE, EXECUTE, SHOW VIEW, CREATE TEMPORARY TABLES"
            }
            Self::Dump => "SELECT, SHOW VIEW, TRIGGER, EVENT",
            Self::ReadOnly => "SELECT, SHOW VIEW",
        }
    }

    /// Its name, also in the inventory of accounts.
    pub fn name(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::ReadWrite => "read-write",
            Self::Dump => "dump",
            Self::ReadOnly => "read-only",
        }
    }
}

/// By user and database.
pub fn declared(site: &Site) -> BTreeMap<&str, BTreeMap<&str, Access>> {
    let mut all = BTreeMap::<_, BTreeMap<_, _>>::new();
    all.extend(
        site.accounts
            .monitoring
            .iter()
            .chain(&site.accounts.dump)
            .map(|user| (user.as_str(), BTreeMap::new())),
    );
    for (service, settings) in &site.services {
        for (users, access) in [
            (std::slice::from_ref(service), Access::Owner),
            (&settings.read_write, Access::ReadWrite),
            (&settings.read_only, Access::ReadOnly),
            (&site.accounts.dump, Access::Dump),
        ] {
            for user in users {
                all.entry(user.as_str()).or_default().extend(
                    site.databases_of(service)
                        .into_iter()
                        .map(|it| (it, access)),
                );
            }
        }
    }
    all
}
