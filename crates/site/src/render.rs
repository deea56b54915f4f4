//! The files and the cluster configuration of a site. Equal input gives equal output.

use quorate_model::cib::Primitive;
use quorate_model::crm;

use crate::file::Site;
use crate::secrets::Secrets;
use crate::services;
pub use crate::steps::configuration::Part;
pub use crate::steps::files::File;

/// All files of one host.
pub fn files(site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
    let mut services = services::on(site, host);
    // The order of the lines in `owners.txt`, which other tools read. Unlisted services come by name.
    let place = |name: &str| match name {
        "fencing" => 0,
        "galera" => 1,
        "haproxy" => 2,
        "memcached" => 3,
        "rabbitmq" => 5,
        _ => 4,
    };
    services.sort_by_key(|service| (place(service.name()), service.name().to_owned()));
    Vec::from_iter(services.iter().flat_map(|it| it.files(site, secrets, host)))
}

/// The same for another deployment tool, with the files that `up` writes only once the others are in use.
pub fn all_files(site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
    let mut all = files(site, secrets, host);
    all.extend(services::security::exceptions::option_file(site, host));
    all
}

/// The whole configuration, in the order in which it is applied. `own` is the text of the site's `configuration` file.
pub fn parts(site: &Site, secrets: &Secrets, own: Option<&str>) -> Vec<Part> {
    let is_device = |primitive: &Primitive| {
        primitive.class.as_deref() == Some("stonith") || primitive.template.is_some()
    };
    let has_devices = |own: &str| {
        crm::parse(own)
            .0
            .configuration()
            .primitives()
            .any(is_device)
    };
    let site = &Site {
        lacks_own_fence_devices: own.is_some_and(|own| !has_devices(own)),
        ..site.clone()
    };
    let mut parts = vec![Part::new("cluster", String::new())];
    for service in services::of(site) {
        let text = service.resources(site, secrets);
        match service.own_part() {
            Some(name) => parts.push(Part::new(name, text)),
            None => parts[0].text += &text,
        }
    }
    parts[0].text += own.unwrap_or_default();
    parts
}

#[cfg(test)]
mod tests {
    use quorate_model::diag::Severity;
    use quorate_model::lint::{self, Facts};
    use quorate_model::services::{self, Kind, Readers, Surroundings};

    use super::*;
    use crate::blueprint::tests::example;
    use crate::services::tests::{every_fencing_level, inputs};

    /// The codes of what `quorate check` finds in the configuration and in a controller's files.
    fn findings(text: &str) -> Vec<&'static str> {
        let (site, secrets) = inputs(text);
        let parts = parts(&site, &secrets, None);
        let nodes = site.hosts.keys().map(|name| format!("node {name}\n"));
        let whole: String = nodes
            .chain(parts.into_iter().map(|part| part.text))
            .collect();
        let (document, mut found) = lint::check(&whole, &Facts::default());
        let rendered = files(&site, &secrets, "c1");
        let is_checked = |file: &&File| !file.is_secret && !file.path.contains("/systemd/");
        let known = rendered.iter().filter(is_checked).filter_map(|file| {
            Some(services::File {
                name: &file.path,
                text: &file.text,
                kind: Kind::of(&file.path)?,
                readers: Readers::Owner,
            })
        });
        let known: Vec<_> = known.collect();
        assert!(known.len() >= 6);
        let surroundings = Surroundings::gather(document.configuration(), &known);
        found.extend(
            known
                .iter()
                .flat_map(|f| services::check(*f, &surroundings)),
        );
        found.retain(|finding| finding.severity != Severity::Note);
        found.iter().for_each(|finding| eprintln!("{finding:?}"));
        found.iter().map(|finding| finding.code.as_str()).collect()
    }

    #[test]
    fn the_blueprint_passes_check_with_two_or_three_controllers() {
        let none: [&str; 0] = [];
        assert_eq!(findings(&example()), none);
        let three = example().replace("\"tiebreaker\"", "\"controller\"");
        assert_eq!(findings(&three), none);
    }

    #[test]
    fn a_site_with_shared_disks_passes_check_with_every_fencing_level() {
        let plain = crate::blueprint::tests::shared_disk_example();
        for (text, levels) in [(plain, 0), (every_fencing_level(), 6)] {
            let (site, secrets) = inputs(&text);
            let whole = format!("node s1\nnode s2\n{}", parts(&site, &secrets, None)[0].text);
            let member = |name: &str| lint::Member {
                name: name.into(),
                is_witness: name == "w",
            };
            let facts = Facts {
                members: ["s1", "s2", "w"].map(member).into(),
                ..Facts::default()
            };
            let (document, mut found) = lint::check(&whole, &facts);
            found.retain(|finding| finding.severity != Severity::Note);
            assert!(found.is_empty(), "{found:#?}");
            assert_eq!(document.configuration().fencing_levels.len(), levels);
        }
    }

    #[test]
    fn only_private_files_contain_secrets() {
        let (site, secrets) = inputs(&example());
        for host in site.all_hosts() {
            for file in files(&site, &secrets, host) {
                let has_secret = secrets.mask(&file.text) != file.text;
                assert!(!has_secret || file.mode & 0o007 == 0, "{}", file.path);
            }
        }
        for part in parts(&site, &secrets, None) {
            assert_eq!(secrets.mask(&part.text), part.text);
        }
    }

    #[test]
    fn the_other_distribution_uses_its_own_paths() {
        let (site, secrets) = inputs(&example().replace("debian-12", "opensuse"));
        assert!(site.warning().is_some());
        for file in files(&site, &secrets, "c1") {
            let whole = format!("{} {}", file.path, file.text);
            assert!(!whole.contains("/etc/mysql") && !whole.contains("/run/mysqld/"));
        }
    }
}
