//! Which of the source's accounts a site gets, and the statements that create them. This file has no I/O.

mod read;

use std::collections::{BTreeMap, BTreeSet};

use quorate_mariadb::statement::quoted;
pub use read::{TABLES, access, read};
use serde::{Deserialize, Serialize};

use crate::finding::{Finding, Kind};

const NATIVE: &str = "mysql_native_password";

/// An account's name. A role of MariaDB has no host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Identity {
    pub user: String,
    pub host: String,
}

impl Identity {
    pub fn sql(&self) -> String {
        if self.host.is_empty() {
            quoted(&self.user)
        } else {
            format!("{}@{}", quoted(&self.user), quoted(&self.host))
        }
    }

    pub fn removal(&self) -> String {
        format!(
            "DROP {} IF EXISTS {}",
            if self.host.is_empty() { "ROLE" } else { "USER" },
            self.sql()
        )
    }

    fn at(&self, host: &str) -> Self {
        Self {
            user: self.user.clone(),
            host: host.to_owned(),
        }
    }

    fn is_local(&self) -> bool {
        ["localhost", "127.0.0.1", "::1"].contains(&&*self.host)
    }

    /// Whether an import may create it as a definer. With the name of one of the site's `users`, it could get that account's privileges.
    pub fn can_be_created(&self, users: &BTreeSet<String>) -> bool {
        let is_plain = |name: &str| {
            !name.is_empty() && name.trim() == name && !name.contains(char::is_control)
        };
        is_plain(&self.user)
            && is_plain(&self.host)
            && !self.host.contains('@')
            && !self.is_internal()
            && !users.contains(&self.user)
    }

    /// It belongs to the server or to its cluster.
    pub fn is_internal(&self) -> bool {
        [
            "",
            "root",
            "mysql",
            "PUBLIC",
            "debian-sys-maint",
            "clustercheck",
        ]
        .contains(&&*self.user)
            || ["mysql.", "mariadb.", "quorate_"]
                .iter()
                .any(|it| self.user.starts_with(it))
    }
}

pub struct Account {
    /// Each plugin with its form of the password.
    methods: Vec<(String, String)>,
    is_role: bool,
    is_locked: bool,
    needs_tls: bool,
    connections_max: i64,
    /// It has privileges on all databases.
    is_global: bool,
    /// Each is `PRIVILEGES ON OBJECT`.
    grants: BTreeSet<String>,
    roles: Vec<String>,
    default_roles: Vec<String>,
}

pub type Accounts = BTreeMap<Identity, Account>;

/// What the operator has decided about accounts.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct AccountOptions {
    /// Users that are not copied.
    pub skipped: Vec<String>,
    /// The hashes of new passwords, by user.
    pub hashes: BTreeMap<String, String>,
}

/// All that decides about the accounts, apart from the accounts themselves.
#[derive(Clone, Serialize, Deserialize)]
pub struct Rules {
    #[serde(rename = "wishes")]
    pub account_options: AccountOptions,
    pub databases: Vec<String>,
    pub definers: BTreeSet<Identity>,
    /// The site's users that have privileges on the databases.
    pub declared: BTreeSet<String>,
    /// The user as which the import logs in.
    pub importer: Option<String>,
    /// The server sees HAProxy's address, not the client's.
    pub is_proxied: bool,
    /// The site's authentication plugins.
    pub plugins: Vec<String>,
}

#[derive(Default)]
pub struct Plan {
    pub findings: Vec<Finding>,
    pub created: Vec<Identity>,
    /// They create the accounts locked.
    pub creations: Vec<String>,
    pub grants: Vec<String>,
    /// Those that clients will use in the site.
    pub logins: Vec<Identity>,
    /// Those that clients use at the source.
    pub clients: Vec<Identity>,
}

/// A database's name in a grant, where `_` and `%` are wildcards.
fn pattern(name: &str) -> String {
    quoted(
        &name
            .replace('\\', r"\\")
            .replace('_', r"\_")
            .replace('%', r"\%"),
    )
}

pub fn everything_on(database: &str) -> String {
    format!("ALL ON {}.*", pattern(database))
}

/// `state` is `LOCK` or `UNLOCK`.
pub fn locking(accounts: &[Identity], state: &str) -> Option<String> {
    (!accounts.is_empty()).then(|| {
        format!(
            "ALTER USER IF EXISTS {} ACCOUNT {state}",
            Vec::from_iter(accounts.iter().map(Identity::sql)).join(", ")
        )
    })
}

/// The roles that give access to the databases, directly or through others.
fn useful_roles<'a>(source: &'a Accounts, skipped: &[String]) -> BTreeSet<&'a String> {
    let mut found = BTreeSet::new();
    let roles = || {
        source
            .iter()
            .filter(|(id, it)| it.is_role && !id.is_internal() && !skipped.contains(&id.user))
    };
    while let Some((id, _)) = roles().find(|(id, it)| {
        !found.contains(&id.user)
            && (!it.grants.is_empty() || it.roles.iter().any(|it| found.contains(it)))
    }) {
        found.insert(&id.user);
    }
    found
}

impl Rules {
    /// The clauses of `CREATE USER` by which it logs in, if the site can offer that.
    fn login(&self, user: &str, account: &Account) -> Option<String> {
        let is_usable = |(plugin, proof): &&(String, String)| {
            [NATIVE, "ed25519"].contains(&&**plugin)
                && self.plugins.contains(plugin)
                && proof.len() > 40
                && proof
                    .chars()
                    .all(|it| it.is_ascii_alphanumeric() || "*+/".contains(it))
        };
        let methods = match self.account_options.hashes.get(user) {
            Some(hash) => vec![format!("{NATIVE} USING '{hash}'")],
            None => account
                .methods
                .iter()
                .filter(is_usable)
                .map(|(plugin, proof)| format!("{plugin} USING '{proof}'"))
                .collect(),
        };
        (!methods.is_empty()).then(|| {
            format!(
                "IDENTIFIED VIA {} REQUIRE {} WITH MAX_USER_CONNECTIONS {}",
                methods.join(" OR "),
                if account.needs_tls { "SSL" } else { "NONE" },
                account.connections_max
            )
        })
    }

    /// `present` are the site's own accounts.
    pub fn plan(&self, source: &Accounts, present: &[Identity]) -> Plan {
        let (mut plan, roles) = (
            Plan::default(),
            useful_roles(source, &self.account_options.skipped),
        );
        let has_access =
            |it: &Account| !it.grants.is_empty() || it.roles.iter().any(|it| roles.contains(it));
        let mut users = Vec::from_iter(source.iter().filter(|(id, it)| {
            has_access(it) && !id.is_internal() && self.importer.as_ref() != Some(&id.user)
        }));
        plan.clients = users
            .iter()
            .filter(|it| !it.1.is_role && !it.1.is_locked)
            .map(|it| it.0.clone())
            .collect();
        users.retain(|it| !self.account_options.skipped.contains(&it.0.user));
        users.sort_by_key(|(id, it)| (&id.user, it.is_locked, id.is_local(), id.host != "%"));
        let mut declared = Vec::new();
        for group in users.chunk_by(|a, b| a.0.user == b.0.user) {
            let (first, account) = group[0];
            let user = &first.user;
            if self.declared.contains(user) {
                declared.push(user.clone());
            } else if present.iter().any(|it| it.user == *user) {
                plan.findings.push(Kind::Obstacle.of(
                    format!("the site has another account named {user}"),
                    format!("rename one of them, or pass --skip-account {user}"),
                ));
            } else if account.is_role {
                plan.creations.push(format!("CREATE ROLE {}", quoted(user)));
                plan.add(first.at(""), account, &roles);
            } else if !account.is_locked && (self.is_proxied || first.is_local()) {
                let hosts = Vec::from_iter(group.iter().map(|it| it.0.host.as_str())).join(", ");
                plan.findings.extend((hosts != "%").then(|| Kind::Change.of(format!("{user} at {hosts} becomes one account for all client networks, with the password and privileges of {user}@{}", first.host), "")));
                plan.add_user(self, first.at("%"), account, &roles);
            } else {
                group
                    .iter()
                    .for_each(|(id, it)| plan.add_user(self, (*id).clone(), it, &roles));
            }
        }
        plan.findings.extend(Kind::Note.listing(
            "an account that the site declares keeps the site's password",
            &declared,
            "to keep the old one, set `mariadb.NAME` in the secrets file",
        ));
        for definer in self.definers.iter().filter(|it| !present.contains(it)) {
            if plan.created.contains(definer) {
                continue;
            }
            plan.creations
                .push(format!("CREATE USER {} ACCOUNT LOCK", definer.sql()));
            if let Some(account) = source.get(definer) {
                plan.add(definer.clone(), account, &roles);
            } else {
                plan.findings.push(Kind::Change.of(format!("the missing definer {} is created locked, with all privileges on the imported databases", definer.sql()), ""));
                plan.grants.extend(
                    self.databases
                        .iter()
                        .map(|it| format!("GRANT {} TO {}", everything_on(it), definer.sql())),
                );
                plan.created.push(definer.clone());
            }
        }
        let unknown = self
            .account_options
            .skipped
            .iter()
            .chain(self.account_options.hashes.keys())
            .filter(|user| source.keys().all(|it| it.user != **user));
        plan.findings.extend(Kind::Note.listing(
            "the source has no such accounts",
            &Vec::from_iter(unknown.cloned()),
            "check --skip-account and --passwords",
        ));
        if plan.logins.is_empty() && self.declared.is_empty() {
            plan.findings.push(Kind::Note.of(
                "no client will have an account for these databases",
                "declare them under [services] in the site file",
            ));
        }
        plan
    }
}

impl Plan {
    fn add_user(
        &mut self,
        rules: &Rules,
        id: Identity,
        account: &Account,
        roles: &BTreeSet<&String>,
    ) {
        let (user, login) = (&id.user, rules.login(&id.user, account));
        if login.is_none() && !account.is_locked {
            let method = Some(&*account.methods[0].0)
                .filter(|it| *it != NATIVE)
                .unwrap_or("an empty or outdated password");
            self.findings.push(Kind::Obstacle.of(format!("{user} logs in with {method}, which cannot be copied"), format!("put {user:?} = \"PASSWORD\" in a file for --passwords, or pass --skip-account {user}")));
        }
        self.creations.push(format!(
            "CREATE USER {} {} ACCOUNT LOCK",
            id.sql(),
            login.unwrap_or_default()
        ));
        self.logins.extend((!account.is_locked).then(|| id.clone()));
        self.add(id, account, roles);
    }

    fn add(&mut self, id: Identity, account: &Account, roles: &BTreeSet<&String>) {
        let (user, name) = (&id.user, id.sql());
        let useful = |all: &[String]| {
            Vec::from_iter(
                all.iter()
                    .filter(|it| roles.contains(it))
                    .map(|it| quoted(it)),
            )
        };
        let defaults = useful(&account.default_roles);
        self.grants.extend(
            account
                .grants
                .iter()
                .chain(&useful(&account.roles))
                .map(|it| format!("GRANT {it} TO {name}")),
        );
        self.grants.extend(
            defaults
                .first()
                .map(|it| format!("SET DEFAULT ROLE {it} FOR {name}")),
        );
        self.findings.extend((defaults.len() > 1).then(|| {
            Kind::Change.of(
                format!("{user} keeps only {} as its default role", defaults[0]),
                "",
            )
        }));
        self.findings.extend(account.is_global.then(|| {
            Kind::Change.of(
                format!(
                    "the global privileges of {user} will apply only to the imported databases"
                ),
                "",
            )
        }));
        self.created.push(id);
    }
}
