//! The settings with which clients log in to one database account: an option file, and a directory for an application.

use serde_json::json;

use crate::common::mariadb;
use crate::file::{Destination, Site, Way};
use crate::secrets::Secrets;
use crate::services::security;
use crate::steps::files::File;
use crate::template::{Format, fill, template};

/// The files of an application's directory, each with its format and its template.
const LANGUAGES: [(&str, Format, &str); 6] = [
    (
        "database.php",
        Format::Script,
        include_str!("templates/database.php.j2"),
    ),
    (
        "database.py",
        Format::Code,
        include_str!("templates/database.py.j2"),
    ),
    (
        "database.properties",
        Format::Properties,
        include_str!("templates/database.properties.j2"),
    ),
    (
        "database.cjs",
        Format::Code,
        include_str!("templates/database.cjs.j2"),
    ),
    (
        "database.rb",
        Format::Script,
        include_str!("templates/database.rb.j2"),
    ),
    (
        "database.go",
        Format::Code,
        include_str!("templates/database.go.j2"),
    ),
];

/// For the drivers of Python and Ruby that use a C library. MariaDB's reads the first option, and MySQL's the second.
const VERIFY: &str = "[client]\nssl-verify-server-cert = 1\nssl-mode = VERIFY_IDENTITY\n";

/// Where clients connect, for the service with this port.
pub fn servers(site: &Site, port: u16) -> Vec<Destination> {
    let all = site.destinations(site.way, port);
    // The names are those of the virtual address if there is one.
    let is_named =
        site.way == Way::Address || site.address.is_none() && site.entrance_name().is_none();
    match database_name(site).filter(|_| is_named) {
        Some(name) => vec![Destination::new(name, all[0].port)],
        None => all,
    }
}

/// How long a driver waits for one address before it tries the next. `None` leaves the driver's default.
///
/// A name may be that of a load balancer, where there is no next address, so its time covers the wait during a switchover.
fn connect_timeout_s(site: &Site, servers: &[Destination]) -> Option<u32> {
    match servers {
        [_, _, ..] => Some(2),
        [one] if site.way == Way::Entrances && is_name(one) => Some(5),
        _ => None,
    }
}

fn is_name(server: &Destination) -> bool {
    server.host.parse::<std::net::IpAddr>().is_err()
}

/// The DNS name by which clients should connect.
fn database_name(site: &Site) -> Option<&String> {
    site.security.as_ref()?.database_names.first()
}

/// The first database of the account's own service, or else the first to which it has access.
fn first_database<'s>(site: &'s Site, user: &'s str) -> &'s str {
    let databases = match site.services.contains_key(user) {
        true => site.databases_of(user),
        false => Vec::from_iter(mariadb::access::declared(site)[user].keys().copied()),
    };
    databases.first().copied().unwrap_or_default()
}

/// The connector's ways to a site, with their names. It prefers the entrances, whichever way the other settings use.
fn ways_in(site: &Site) -> Vec<(String, String)> {
    let entrances = site.entrances_to(mariadb::PORT).into_iter();
    let mut ways =
        Vec::from_iter(entrances.map(|(host, address)| (host.to_owned(), address.to_string())));
    if ways.is_empty() {
        let address = site.by(Way::Address).destination(mariadb::PORT);
        ways.push(("virtual address".to_owned(), address.to_string()));
    }
    ways
}

/// The settings of `quorate connect`.
fn connector(site: &Site, secrets: &Secrets, user: &str) -> String {
    let mut ways = ways_in(site);
    // The connector uses whichever site takes writes.
    if let Some(other) = site.other() {
        for (name, address) in ways_in(other) {
            let is_taken = ways.iter().any(|(taken, _)| *taken == name);
            ways.push((
                if is_taken {
                    format!("{name} of {}", other.name)
                } else {
                    name
                },
                address,
            ));
        }
    }
    template!(Toml, "connect.toml", {
        "trusted": site.tls().is_offered().then(|| security::authorities::trusted(secrets).concat()),
        "ways": ways,
        "user": user,
        "password": secrets.get(&mariadb::secret_of(user)),
    })
}

pub fn files(site: &Site, secrets: &Secrets, user: &str) -> Vec<File> {
    let servers = servers(site, mariadb::PORT);
    let trusted = security::authorities::trusted(secrets).concat();
    let has_tls = site.tls().is_offered();
    let values = json!({
        "has_name": is_name(&servers[0]),
        "host": servers[0].host,
        "host_in_url": servers[0].host_in_url,
        "port": servers[0].port,
        // With several, a client tries one after the other.
        "hosts": (servers.len() > 1).then(|| Vec::from_iter(servers.iter().map(|server| &server.host))),
        "hosts_in_url": Vec::from_iter(servers.iter().map(|server| &server.host_in_url)),
        "timeout_s": connect_timeout_s(site, &servers),
        "database": first_database(site, user),
        "user": user,
        "password": secrets.get(&mariadb::secret_of(user)),
        "has_tls": has_tls,
        "trusted": trusted,
    });
    let private = |path: String, format, template| {
        let text = fill(format, &path, template, &values);
        File::verbatim(path, &text).with_mode(0o600)
    };
    let options = include_str!("templates/account.cnf.j2");
    let mut files = vec![private(format!("{user}.cnf"), Format::Options, options)];
    files.extend(
        LANGUAGES
            .map(|(name, format, template)| private(format!("{user}/{name}"), format, template)),
    );
    files.push(
        File::verbatim(
            format!("{user}/connect.toml"),
            &connector(site, secrets, user),
        )
        .with_mode(0o600),
    );
    files.push(File::verbatim(
        format!("{user}/quorate-connect.service"),
        include_str!("templates/quorate-connect.service"),
    ));
    if has_tls {
        files.push(File::verbatim(format!("{user}/ca.pem"), &trusted));
        files.push(File::verbatim(format!("{user}/verify.cnf"), VERIFY));
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::{database_example, without_address};
    use crate::services::tests::{inputs, with_exceptions, without};

    /// The lab test connects with these files.
    #[test]
    fn each_language_gets_the_name_or_the_address() {
        let plain = without("[security]", &database_example()).replace("\"10.0.0.", "\"fd00::");
        let mut text = String::new();
        for example in [with_exceptions(), plain] {
            let (site, secrets) = inputs(&example.replace("services.app", "services.nova"));
            for file in files(&site, &secrets, "nova") {
                let shown = file.text.split("-----BEGIN").next().unwrap_or_default();
                text += &format!("==== {} {:o}\n{shown}\n", file.path, file.mode);
            }
        }
        insta::assert_snapshot!(text);
    }

    #[test]
    fn a_name_with_several_addresses_needs_a_timeout() {
        let example = without_address(false).replace("# name = ", "name = ");
        let (site, secrets) = inputs(&example);
        let files = files(&site.by(Way::Entrances), &secrets, "app");
        for (path, line) in [
            ("app.cnf", "connect-timeout = 5"),
            ("app/database.py", "\"connect_timeout\": 5,"),
            ("app/database.rb", "connect_timeout: 5,"),
            ("app/database.go", "config.Timeout = 5 * time.Second"),
        ] {
            let file = files.iter().find(|file| file.path == path).unwrap();
            assert!(file.text.contains(line), "{}", file.text);
        }
    }
}
