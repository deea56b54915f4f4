//! The files of TLS, who may connect, and the renewal of certificates.

use super::mariadb;
use crate::file::tables::security::Settings;
use crate::file::{Role, Site};
use crate::host::cmd;
use crate::steps::{Run, Step, Steps, in_turn, on_each};

/// The CAs that services and clients trust.
pub const TRUSTED_FILE: &str = "/etc/ssl/quorate/ca.pem";
/// The signing CA, with its key.
pub const ISSUER_FILE: &str = "/etc/ssl/quorate/issuer.pem";
/// The operator's certificate of the public APIs, with its key.
pub const PUBLIC_FILE: &str = "/etc/ssl/quorate/public-api.pem";
/// Its name among the secrets. It is read from the files that the site file names.
pub const PUBLIC_SECRET: &str = "tls.public-api";
pub const RELOAD_FILE: &str = "/etc/quorate/reload-certificate";

/// The certificate that a service needs on a host.
pub struct Certificate {
    /// Its name in `status`, and that of its function in `reload.sh`.
    pub name: &'static str,
    /// Who may read it.
    pub group: &'static str,
    /// The arguments of that function.
    pub reload: Vec<String>,
}

/// The file with a certificate and its key.
pub fn certificate_file(name: &str) -> String {
    format!("/etc/ssl/quorate/{name}.pem")
}

/// For a template: the files of a service, or nothing without TLS.
pub fn tls_files(site: &Site, name: &str) -> Option<serde_json::Value> {
    site.tls().is_offered().then(|| {
        serde_json::json!({"own": certificate_file(name), "trusted": TRUSTED_FILE, "is_required": site.tls().is_required()})
    })
}

/// The file with the CAs, if the site has any. Clients get it before the servers need it.
pub fn trusted_path(site: &Site) -> Option<&'static str> {
    site.security.as_ref().map(|_| TRUSTED_FILE)
}

/// The site's settings, if they have exceptions from TLS.
pub fn exceptions(site: &Site) -> Option<&Settings> {
    site.security
        .as_ref()
        .filter(|settings| settings.has_exceptions())
}

/// The option file for those exceptions. The servers read it after the site's own.
pub fn exceptions_path(site: &Site) -> String {
    let own = mariadb::installation(site).own_option_file;
    let directory = own.rsplit_once('/').map_or("", |(directory, _)| directory);
    format!("{directory}/76-quorate-tls.cnf")
}

/// The hosts' addresses and the virtual one, if there is one, followed by the clients' networks. `None` if the site names no networks.
pub fn clients(site: &Site) -> Option<Vec<String>> {
    let networks = site.security.as_ref()?.client_networks.as_ref()?;
    let own = addresses(site, &site.all_hosts()).into_iter();
    let own = own.chain(site.address.map(|address| address.to_string()));
    Some(
        own.chain(networks.iter().map(|it| it.base().to_string()))
            .collect(),
    )
}

/// The addresses of the second site's servers.
pub fn other_sites_servers(site: &Site) -> Vec<String> {
    site.other()
        .map(|other| addresses(other, &other.controllers()))
        .unwrap_or_default()
}

pub fn addresses(site: &Site, hosts: &[&str]) -> Vec<String> {
    Vec::from_iter(hosts.iter().map(|host| site.address_of(host).to_string()))
}

pub fn renew_on<'a>(run: &'a Run<'a>, host: &'a str) -> Steps<'a> {
    run.ensure_that(
        &Step::new(host, "certificates and keys"),
        &cmd!["quorate", "renew", "--check"],
        "renew and load them",
        &cmd!["quorate", "renew"].quietly(),
    )
}

/// Gives every host current certificates and token keys, if the site has `[security]`.
pub fn renew<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let hosts = run.names(|role| role != Role::Witness && run.site.security.is_some());
    // Running services load them one after the other.
    match run.is_new_site() {
        true => on_each(hosts, |host| renew_on(run, host)),
        false => in_turn(hosts.into_iter().map(|host| renew_on(run, host))),
    }
}

const NAME_BYTES_MAX: usize = 253;

pub fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        (1..=63).contains(&label.len()) && label.chars().all(is_allowed)
    };
    name.len() <= NAME_BYTES_MAX
        && name.split('.').all(is_label)
        && name.contains(char::is_alphabetic)
}
