//! `[[fencing.levels]]`: further devices, such as switched PDUs, that are tried in order when a host's first device has failed.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::Result;
pub use crate::file::tables::fencing::Level;
use crate::file::{Site, Source, setting_text};

/// Where a host has the levels' passwords.
const PASSWORDS: &str = "/etc/quorate/fencing-levels";

/// A site's further levels.
pub fn all(site: &Site) -> impl Iterator<Item = &Level> {
    site.fencing.iter().flat_map(|it| &it.levels)
}

impl Level {
    /// The name of its password in the secrets file, if it needs one.
    pub fn secret(&self) -> Option<String> {
        self.user
            .as_ref()
            .map(|_| format!("fencing-level.{}", self.name))
    }

    pub fn password_file(&self) -> String {
        format!("{PASSWORDS}/{}", self.name)
    }

    /// The ID and the parameters of each of a host's devices.
    pub(crate) fn devices_of(&self, host: &str) -> Vec<(String, BTreeMap<&str, String>)> {
        let mut devices = Vec::new();
        for (number, outlet) in (1..).zip(self.outlets.get(host).into_iter().flatten()) {
            let mut all = BTreeMap::new();
            if let Some(user) = &self.user {
                all.extend([
                    ("username", user.clone()),
                    (
                        "password_script",
                        format!("/bin/cat {}", self.password_file()),
                    ),
                ]);
            }
            all.extend(
                self.parameters
                    .iter()
                    .chain(outlet)
                    .map(|(name, it)| (name.as_str(), setting_text(it).unwrap_or_default())),
            );
            devices.push((format!("fence-{host}-{}-{number}", self.name), all));
        }
        devices
    }

    /// A host's level as `fencing_topology` writes it.
    pub fn of(&self, host: &str) -> Option<String> {
        let ids = Vec::from_iter(self.devices_of(host).into_iter().map(|it| it.0));
        (!ids.is_empty()).then(|| ids.join(","))
    }

    /// Its devices, for the template.
    pub fn devices(&self) -> impl Iterator<Item = Value> {
        self.outlets.keys().flat_map(move |host| {
            let describe = move |(id, all)| json!({"name": host, "device": id, "agent": self.agent, "parameters": Vec::from_iter(all)});
            self.devices_of(host).into_iter().map(describe)
        })
    }
}

pub fn validate(site: &Site, source: &Source<'_>) -> Result<()> {
    let (at, mut names, mut owners) = (["fencing", "levels"], BTreeSet::new(), BTreeMap::new());
    for level in all(site) {
        let name = &level.name;
        source.check_name(&at, name, "-_")?;
        source.require(
            names.insert(name),
            &at,
            &format!("two fencing levels are named `{name}`"),
            "give each its own `name`",
        )?;
        source.check_name(&at, &level.agent, "-_/")?;
        source.check_text(&at, level.user.as_deref().unwrap_or("-"))?;
        for parameters in level.outlets.values().flatten().chain([&level.parameters]) {
            source.check_settings(&at, parameters)?;
        }
        for host in level.outlets.keys() {
            source.require(
                site.hosts.contains_key(host),
                &at,
                &format!("unknown host `{host}` in the fencing level `{name}`"),
                "use the names in [hosts]",
            )?;
            for (_, parameters) in level.devices_of(host) {
                let other = owners.insert((&level.agent, parameters), host);
                let message = format!(
                    "the fencing level `{name}` gives `{host}` an outlet that `{}` already has",
                    other.unwrap_or(host)
                );
                source.require(
                    other.is_none(),
                    &at,
                    &message,
                    "give each its own, as in [{ ip = \"pdu-a\", plug = \"3\" }]",
                )?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::{example, shared_disk_example};
    use crate::secrets::Secrets;

    const PDU: &str = r#"
[[fencing.levels]]
name = "pdu"
agent = "fence_apc"
user = "apc"
outlets.c1 = [{ ip = "a", plug = 1 }, { ip = "b", plug = 1 }]
outlets.c2 = [{ ip = "a", plug = 2 }]
"#;

    #[test]
    fn all_outlets_of_a_host_form_its_second_level() {
        let shared = shared_disk_example()
            .replace("\ns1 ", "\nc1 ")
            .replace("\ns2 ", "\nc2 ");
        for text in [example(), shared] {
            let site = Site::parse("site.toml", &(text + PDU)).unwrap();
            let text = crate::render::parts(&site, &Secrets::default(), None)
                .remove(0)
                .text;
            assert_eq!(
                text.matches("c1: fence-c1 fence-c1-pdu-1,fence-c1-pdu-2 ")
                    .count(),
                1,
                "{text}"
            );
            assert!(
                text.contains("primitive fence-c2-pdu-1 stonith:fence_apc"),
                "{text}"
            );
            assert_eq!(quorate_model::crm::parse(&text).1, []);
        }
    }

    #[test]
    fn a_shared_outlet_or_an_unknown_host_is_refused() {
        for (right, wrong, message) in [
            ("plug = 2", "plug = 1", "`c1` already has"),
            ("outlets.c2", "outlets.c9", "unknown host `c9`"),
        ] {
            let error =
                Site::parse("site.toml", &(example() + &PDU.replace(right, wrong))).unwrap_err();
            assert!(error.message.contains(message), "{error:?}");
        }
    }
}
