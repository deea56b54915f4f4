//! Prepares the servers for clients' own addresses, which HAProxy passes on in a PROXY header.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use quorate_mariadb::statement::quoted;

use crate::Result;
use crate::common::mariadb::account_hosts::{matches, precedence};
use crate::common::mariadb::accounts::{self, Passwords};
use crate::common::mariadb::{self, sql};
use crate::common::security::addresses;
use crate::file::{Site, Source};
use crate::steps::{Change, Run, Step, Steps, in_turn, on_each};

pub const OPTION: &str = "proxy_protocol_networks";
/// A copy has this host until it is complete, so that no client logs in to half an account.
const UNFINISHED: &str = "quorate-copy.invalid";

/// The value of [`OPTION`].
pub fn proxies(site: &Site) -> Option<String> {
    site.shows_clients()
        .then(|| addresses(site, &site.controllers()).join(","))
}

pub fn validate(site: &Site, source: &Source<'_>) -> Result<()> {
    let stated = site
        .mariadb
        .keys()
        .find(|key| site.shows_clients() && mariadb::normalized(key) == OPTION);
    stated.map_or(Ok(()), |key| {
        source.require(
            false,
            &["mariadb", key],
            &format!("`{key}` cannot be changed: HAProxy depends on its value"),
            "remove the line",
        )
    })
}

/// What must be done on a running site before HAProxy reloads.
pub fn prepare<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let Some(wanted) = proxies(run.site).filter(|_| !run.is_new_site()) else {
        return Steps::default();
    };

    let trust = on_each(run.controllers(), |host| {
        let (wanted, statement) = (wanted.clone(), format!("SET GLOBAL {OPTION} = '{wanted}'"));
        // A server that does not answer yet has read the new file.
        let check = move || {
            let present = sql(run, host, &format!("SELECT @@{OPTION}")).ok();
            Ok(Change::unless(
                present.is_none_or(|present| present.trim() == wanted),
                "accept clients' addresses from HAProxy",
            ))
        };
        Step::new(host, "database proxies")
            .ensure(check, move || sql(run, host, &statement).map(drop))
    });
    let copy = Step::new(run.lead(), "accounts for clients' addresses").choose(move || {
        let Some(host) =
            run.first_where(&run.serving(run.controllers()), &mariadb::is_running())?
        else {
            return Ok(Steps::default());
        };
        Ok(in_turn([
            copy_accounts(run, host),
            accounts::ensure(run, host, Passwords::AlsoOld),
        ]))
    });
    in_turn([
        copy.only_if(run.seen.changed().any(|key| key == "defaults")),
        trust,
    ])
}

/// An account by which clients have logged in through HAProxy, and an address for which it does not exist yet.
#[derive(Debug, PartialEq, Eq)]
struct Missing {
    user: String,
    from: String,
    to: String,
}

/// `hosts` has the hosts of each user's accounts.
fn missing(
    hosts: &BTreeMap<String, BTreeSet<String>>,
    proxies: &[IpAddr],
    sources: &[String],
) -> Vec<Missing> {
    let mut all = Vec::new();
    for (user, hosts) in hosts {
        let used = hosts
            .iter()
            .filter(|host| proxies.iter().any(|proxy| matches(host, *proxy)))
            .max_by_key(|host| precedence(host));
        let Some(from) = used.filter(|host| *host != "%") else {
            continue;
        };
        all.extend(
            sources
                .iter()
                .filter(|to| !hosts.contains(*to))
                .map(|to| Missing {
                    user: user.clone(),
                    from: from.clone(),
                    to: to.clone(),
                }),
        );
    }
    all
}

/// The rows of a query. The client escapes tabs, line ends and backslashes.
fn rows(run: &Run<'_>, host: &str, query: &str) -> Result<Vec<Vec<String>>> {
    let value = |text: &str| {
        Vec::from_iter(
            text.split(r"\\")
                .map(|part| part.replace(r"\t", "\t").replace(r"\n", "\n")),
        )
        .join(r"\")
    };
    Ok(sql(run, host, query)?
        .lines()
        .map(|line| line.split('\t').map(value).collect())
        .collect())
}

/// The statements that make a copy. `definition` has the lines of `SHOW CREATE USER` and `SHOW GRANTS`.
fn copying(Missing { user, from, to }: &Missing, definition: &[String]) -> String {
    let [original, unfinished, copy] =
        [from.as_str(), UNFINISHED, to].map(|host| format!("{}@{}", quoted(user), quoted(host)));
    let own = definition
        .iter()
        .filter(|line| line.contains(&original))
        .map(|line| line.replace(&original, &unfinished) + ";\n");
    format!(
        "DROP USER IF EXISTS {unfinished};\n{}RENAME USER {unfinished} TO {copy};\n",
        String::from_iter(own)
    )
}

/// So far, the server has chosen every client's account by HAProxy's address. That includes accounts that an administrator has made.
fn copy_accounts<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    let find = move || {
        let mut hosts = BTreeMap::<_, BTreeSet<_>>::new();
        for row in rows(
            run,
            host,
            "SELECT User, Host FROM mysql.global_priv WHERE User NOT IN ('', 'root') AND Host <> ''",
        )? {
            if let Ok([user, host]) = <[String; 2]>::try_from(row) {
                hosts.entry(user).or_default().insert(host);
            }
        }
        let proxies = Vec::from_iter(
            run.controllers()
                .iter()
                .map(|host| run.site.address_of(host)),
        );
        Ok(missing(&hosts, &proxies, &accounts::sources(run.site)))
    };
    let check = move || {
        let users: BTreeSet<String> = find()
            .map(|all: Vec<Missing>| all.into_iter().map(|missing| missing.user).collect())?;
        Ok(Change::unless(
            users.is_empty(),
            &format!(
                "copy {} for the clients' networks",
                Vec::from_iter(users).join(", ")
            ),
        ))
    };
    Step::new(host, "accounts for clients' addresses")
        .log(mariadb::log())
        .ensure(check, move || {
            find()?.iter().try_for_each(|missing| {
                let account = format!("{}@{}", quoted(&missing.user), quoted(&missing.from));
                let definition = rows(
                    run,
                    host,
                    &format!(
                        "SET sql_mode = ''; SHOW CREATE USER {account}; SHOW GRANTS FOR {account}"
                    ),
                )?
                .concat();
                sql(
                    run,
                    host,
                    &format!("SET sql_mode = '';\n{}", copying(missing, &definition)),
                )
                .map(drop)
            })
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_account_that_a_proxy_has_matched_is_copied_for_each_other_source() {
        let hosts = [
            ("exact", "10.0.0.1 10.0.%"),
            ("masked", "10.0.0.0/255.255.255.0 client"),
            ("anyone", "%"),
            ("elsewhere", "10.9.% localhost"),
            ("pattern", "% 10.0._.%"),
        ];
        let hosts = hosts
            .map(|(user, hosts)| {
                (
                    user.to_owned(),
                    hosts.split(' ').map(str::to_owned).collect(),
                )
            })
            .into();
        let found = missing(
            &hosts,
            &["10.0.0.1".parse().unwrap()],
            &["client".to_owned()],
        );
        assert_eq!(
            Vec::from_iter(found.iter().map(|missing| (&*missing.user, &*missing.from))),
            [("exact", "10.0.0.1"), ("pattern", "10.0._.%")]
        );
    }

    #[test]
    fn a_copy_gets_its_name_last() {
        let missing = Missing {
            user: "a`b".into(),
            from: "10.0.0.1".into(),
            to: "%".into(),
        };
        let definition = [
            "CREATE USER `a``b`@`10.0.0.1` ACCOUNT LOCK",
            "GRANT SELECT ON `x`.* TO `a``b`@`10.0.0.1`",
            "GRANT SELECT ON `y`.* TO PUBLIC",
        ]
        .map(String::from);
        let text = copying(&missing, &definition);
        assert!(
            !text.contains("10.0.0.1") && !text.contains("PUBLIC") && text.lines().count() == 4,
            "{text}"
        );
        assert!(text.ends_with("TO `a``b`@`%`;\n"));
    }
}
