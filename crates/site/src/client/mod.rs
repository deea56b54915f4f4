//! What applications, hosts and deployment tools outside the site need in order to use its database and brokers.

mod account;
mod balancer;

use crate::common::security::TRUSTED_FILE;
use crate::common::{mariadb, rabbitmq};
use crate::file::{Site, Way};
use crate::secrets::Secrets;
use crate::services::openstack::files::{databases, settings_file, tls_workaround, unit_defaults};
use crate::services::openstack::{keystone, nova};
use crate::services::security;
use crate::steps::files::File;
use crate::template::template;
use crate::{Error, Result};

/// Where Kolla's Debian and Ubuntu containers have the CAs that they were given.
const KOLLA_TRUSTED: &str = "/etc/ssl/certs/ca-certificates.crt";

/// The files, with paths relative to one directory.
pub fn files(site: &Site, secrets: &Secrets) -> Result<Vec<File>> {
    if !site.kind().has_services() {
        let help = "leave out --client";
        return Err(Error::input("the site has no database", help));
    }
    let mut all = Vec::new();
    for way in site.ways() {
        // A site with both ways has the settings of the second in a directory.
        let directory = if way == site.ways()[0] {
            ""
        } else {
            "entrances/"
        };
        let is_usable =
            way == Way::Address || site.entrance_name().is_some() || !site.is_control_plane();
        let own = is_usable
            .then(|| of_way(&site.by(way), secrets))
            .into_iter()
            .flatten();
        let own = own.chain(
            balancer::files(site)
                .into_iter()
                .filter(|_| way == Way::Entrances),
        );
        all.extend(own.map(|file| File {
            path: format!("{directory}{}", file.path),
            ..file
        }));
    }
    Ok(all)
}

fn of_way(site: &Site, secrets: &Secrets) -> Vec<File> {
    let private = |path: &str, text: &str| File::verbatim(path, text).with_mode(0o600);
    let trusted = security::trusted_file(&security::authorities::trusted(secrets));
    let trusted = site.security.as_ref().map(|_| trusted);
    let mut files = Vec::from_iter(trusted.iter().map(|it| File::verbatim("ca.pem", &it.text)));
    let users = mariadb::access::declared(site)
        .into_keys()
        .filter(|it| !site.is_control_plane() || !site.services.contains_key(*it));
    files.extend(users.flat_map(|name| account::files(site, secrets, name)));
    if !site.is_control_plane() {
        return files;
    }
    let messaging = rabbitmq::client_settings(site, secrets);
    files.insert(0, private("messaging.conf", &messaging));
    let names = site.services.iter().filter(|(_, it)| it.openstack);
    let names = Vec::from_iter(names.map(|(name, _)| name.as_str()));
    for name in &names {
        let text = messaging.clone() + &databases(site, secrets, name);
        files.push(private(&format!("services/{name}.conf"), &text));
    }
    // A compute host gets no access to a database.
    if site.runs(nova::NAME) {
        let text = messaging.clone()
            + &keystone::logins(site, secrets, nova::NAME)
            + &nova::calls(site)
            + &template!(Oslo, "compute.conf", {"replicates_replies": rabbitmq::replicates_replies(site)});
        let defaults = unit_defaults(nova::NAME, "nova-compute", &[]);
        for file in [settings_file(nova::NAME, &text), defaults, tls_workaround()]
            .into_iter()
            .chain(trusted)
        {
            let path = format!("compute{}", file.path);
            files.push(File { path, ..file });
        }
    }
    let account = |name: &&str| {
        let password = secrets.get(&mariadb::secret_of(name));
        let api = format!("{name}_api");
        let has_api = site.databases_of(name).contains(&api.as_str());
        serde_json::json!({"name": name, "password": password, "has_api": has_api})
    };
    let deployed = names.iter().filter(|name| !site.runs(name));
    let kolla = template!(Options, "kolla.yml", {
        "server": site.destination(mariadb::PORT),
        "url": rabbitmq::url(site, secrets),
        "trusted": site.tls().is_offered().then_some(KOLLA_TRUSTED),
        "accounts": Vec::from_iter(deployed.map(account)),
    });
    files.push(private("kolla/quorate.yml", &kolla));
    let in_containers = messaging.replace(TRUSTED_FILE, KOLLA_TRUSTED);
    files.push(private("kolla/config/global.conf", &in_containers));
    files
}

/// How to connect, without any password. `path` is the site file's.
pub fn instructions(site: &Site, path: &str) -> Option<String> {
    if !site.kind().has_services() {
        return None;
    }
    let line = |way| {
        let site = site.by(way);
        let servers = Vec::from_iter(
            account::servers(&site, mariadb::PORT)
                .iter()
                .map(ToString::to_string),
        )
        .join(" or ");
        let reads = site
            .galera
            .read_port
            .map(|port| format!(", or port {} for reads", site.destination(port.get()).port));
        format!(
            "Database: {servers}{}{}",
            String::from_iter(reads),
            if site.tls().is_offered() {
                ", with TLS"
            } else {
                ""
            }
        )
    };
    let mut lines = Vec::from_iter(site.ways().into_iter().map(line));
    lines.extend(site.entrances.as_ref().map(|entrances| {
        format!(
            "A load balancer checks each server with HTTP at port {}",
            entrances.health_port
        )
    }));
    let (render, users) = (
        format!(
            "quorate render {} client --client",
            quorate_shell::word(path)
        ),
        mariadb::access::declared(site),
    );
    if site.is_control_plane() {
        lines.extend(site.runs(keystone::NAME).then(|| {
            format!(
                "Identity: {}; on a controller, run `. /etc/quorate/admin-openrc`",
                keystone::api(site).public_url(site)
            )
        }));
        lines.push(format!("Settings for other hosts: {render}"));
    } else if let Some(first) = site.services.keys().next() {
        lines.push(format!(
            "Accounts: {}",
            Vec::from_iter(users.into_keys()).join(", ")
        ));
        lines.push(format!(
            "To connect: {render} && cd client && mariadb --defaults-file={first}.cnf"
        ));
        lines.push(format!(
            "Settings for PHP, Python, Java, Node.js, Ruby and Go are then in client/{first}/"
        ));
    }
    lines.push(format!(
        "To operate it from here: quorate --site {} status",
        quorate_shell::word(path)
    ));
    Some(lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::example;
    use crate::services::tests::{inputs, without_pem};

    #[test]
    fn a_compute_host_gets_the_brokers_and_no_database() {
        let (site, secrets) = inputs(&(example() + "[services.cinder]\n"));
        let files = files(&site, &secrets).unwrap();
        for file in &files {
            let has_secret = secrets.mask(&file.text) != file.text;
            assert!(!has_secret || file.mode & 0o007 == 0, "{}", file.path);
            assert!(!file.path.starts_with("compute") || !file.text.contains("mysql"));
        }
        let shown = files
            .iter()
            .filter(|file| !file.path.starts_with("services/"));
        let text = shown.map(|file| format!("==== {}\n{}", file.path, without_pem(&file.text)));
        insta::assert_snapshot!(String::from_iter(text));
    }
}
