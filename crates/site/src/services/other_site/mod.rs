//! `[other_site]`: the link to a second site, the address that both may share, and the wait for a new standby's copy.

use std::net::SocketAddr;

use quorate_probe::settings::{self as probes, ADDRESS_TICKET};

use super::{Endpoint, Reach, Service};
use crate::Result;
use crate::common::other_site::SECRET;
use crate::common::{galera, keystone, watch};
use crate::file::tables::other_site::Settings;
use crate::file::{Kind, Role, Site, Source};
use crate::host::{cmd, sh};
use crate::plan::Phase;
use crate::secrets::Secrets;
use crate::steps::{Change, Run, Step, Steps, configuration, follow_up, require};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");
const TABLE: &str = "other_site";
const LINK: Endpoint = Endpoint::new(5413, "The link to the second site", Reach::OtherSite);
const CONSTRAINT: &str = "address-at-primary-site";

/// Whether both sites need the same value: it is in the data that the standby copies, or clients and the link depend on it.
pub fn is_shared_secret(name: &str) -> bool {
    [SECRET, watch::PASSWORD_SECRET].contains(&name)
        || ["mariadb.", "keystone.", "tls.ca."]
            .iter()
            .any(|prefix| name.starts_with(prefix))
}

/// Checks what concerns both files. The errors are in that of `site`.
pub fn validate_pair(site: &Site, other: &Site, source: &Source<'_>) -> Result<()> {
    let require =
        |holds, message: &str, help: &str| source.require(holds, &[TABLE, "file"], message, help);
    let file = &other.origin.0;
    require(
        other.name != site.name,
        &format!("{file} has this site's name, `{}`", site.name),
        "name the other site's file, and give the two sites different names",
    )?;
    require(
        other.other_site.is_some(),
        &format!("{file} has no [other_site]"),
        "add that table there too, with file = \"…\" for this file",
    )?;
    require(
        site.other_site
            .iter()
            .chain(&other.other_site)
            .any(|settings| settings.follow),
        "neither site follows the other",
        "add follow = true to [other_site] of the new site",
    )?;
    require(
        site.is_ipv6() == other.is_ipv6(),
        "one site uses IPv4, and the other IPv6",
        "use one of them for both",
    )?;
    let common = site
        .hosts
        .values()
        .filter_map(|host| host.address)
        .find(|address| {
            other
                .hosts
                .values()
                .any(|host| host.address == Some(*address))
        });
    require(
        common.is_none(),
        &format!(
            "both sites have a host with the address {}",
            String::from_iter(common.map(|address| address.to_string()))
        ),
        "the sites must reach each other at different addresses",
    )?;
    source.require(
        site.address.is_none() || site.address != other.address || site.entrances.is_some(),
        &["address"],
        "both sites have this address, so this site has no way in while the other holds it",
        "add an empty [entrances] table to both files, or give each site its own address",
    )
}

pub struct OtherSite<'a>(pub &'a Settings);

impl Service for OtherSite<'_> {
    fn name(&self) -> &str {
        TABLE
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let require = |holds, key, message: &str, help: &str| {
            source.require(holds, &[TABLE, key], message, help)
        };
        require(
            matches!(site.kind(), Kind::Galera),
            "",
            "only a site with Galera can have a second site",
            "remove the table",
        )?;
        require(
            site.backup.is_some(),
            "",
            "a second site is fed from the backups, and this site has none",
            "add a [backup] table",
        )?;
        require(
            self.0.delay_s().is_some(),
            "delay",
            "invalid delay",
            "give a period such as \"30m\" or \"6h\", or remove the line",
        )?;
        require(
            self.0.compare_every_s().is_some(),
            "compare",
            "invalid schedule",
            "give a period such as \"1d\" or \"12h\", or \"never\"",
        )
    }

    fn secrets(&self, _: &Site) -> Vec<String> {
        vec![SECRET.to_owned()]
    }

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        vec![LINK]
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        let link = |site: &Site, host: &str| SocketAddr::new(site.address_of(host), LINK.port);
        let has_keystone = site
            .services
            .get(keystone::NAME)
            .is_some_and(|service| service.run || service.awaits_import);
        all.other_site = site
            .other()
            .filter(|_| site.hosts[host].role == Role::Controller)
            .map(|other| probes::OtherSite {
                name: site.name.clone(),
                other: other.name.clone(),
                address: link(site, host),
                servers: other
                    .controllers()
                    .iter()
                    .map(|server| link(other, server))
                    .collect(),
                secret: String::new(),
                backups: all.log_guard.clone().unwrap_or_default(),
                delay_s: self.0.delay_s().unwrap_or_default(),
                compare_every_s: self.0.compare_every_s().unwrap_or_default(),
                key_directories: keystone::KEY_DIRECTORIES
                    .iter()
                    .filter(|_| has_keystone)
                    .map(Into::into)
                    .collect(),
            });
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        match site.shares_address() {
            true => {
                template!(Crm, "resources.crm", {"constraint": CONSTRAINT, "ticket": ADDRESS_TICKET})
            }
            false => String::new(),
        }
    }

    fn starts_with(&self, _: &str) -> bool {
        false
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        match phase {
            Phase::Joined if run.site.shares_address() && !run.site.is_standby() => {
                keep_address(run)
            }
            Phase::Complete if run.site.is_standby() => follow_up(|| wait_for_copy(run)),
            _ => Steps::default(),
        }
    }
}

/// The primary needs the ticket before the constraint exists, or it would lose its address for a moment. Later the writer looks after it.
fn keep_address<'a>(run: &'a Run<'a>) -> Steps<'a> {
    let (lead, summary) = (run.lead(), "keep it on this site while that is the primary");
    let check = move || {
        let tickets = run.json(lead, &cmd!["quorate", "--json", "status"].allowing(6))?;
        let is_granted = crate::steps::items(&tickets["tickets"])
            .iter()
            .any(|ticket| ticket["id"] == ADDRESS_TICKET && ticket["is_granted"] == true);
        Ok(Change::unless(
            is_granted || run.sh(lead, &configuration::show())?.contains(CONSTRAINT),
            summary,
        ))
    };
    Step::new(lead, "shared address")
        .usually(summary)
        .ensure(check, move || {
            run.execute(
                lead,
                &cmd![
                    "quorate",
                    "--yes",
                    "ticket",
                    "grant",
                    "--force",
                    ADDRESS_TICKET
                ],
            )
        })
}

fn wait_for_copy(run: &Run<'_>) -> Result<()> {
    let step = Step::new(run.lead(), "copy of the other site")
        .log(cmd!["quorate", "status"])
        .hint(format!("run `quorate up` for the other site first, and check that TCP port {} is open between the sites' servers", LINK.port))
        .patience_s(40)
        .longer_while(sh!(copy_progress, galera::DATA_DIRECTORY));
    run.wait(&step, || {
        let status = run.json(run.lead(), &cmd!["quorate", "--json", "status"].allowing(6))?;
        require(
            status["second_site"]["role"]
                .as_str()
                .is_some_and(|role| role != "seeding"),
            "it is not complete",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::database_example;
    use crate::common::mariadb::accounts::sources;
    use crate::secrets::Entry;

    fn files() -> [String; 2] {
        let west = database_example().replace("10.0.0.", "10.1.0.").replacen(
            "name = \"",
            "name = \"west-",
            1,
        );
        [
            database_example() + "\n[other_site]\nfile = \"west.toml\"\n",
            west + "\n[other_site]\nfile = \"east.toml\"\nfollow = true\n",
        ]
    }

    fn paired(east: &str, west: &str) -> Result<Site> {
        let mut site = Site::parse("east.toml", east)?;
        site.pair_with(Site::parse("west.toml", west)?)
            .map(|()| site)
    }

    #[test]
    fn files_that_do_not_fit_together_are_refused_with_the_reason() {
        let [east, west] = files();
        for (west, reason) in [
            (east.clone(), "has this site's name"),
            (west.replace("follow = true", ""), "neither site follows"),
            (
                west.replace("follow = true", "delay = \"soon\""),
                "invalid delay",
            ),
            (west.replace("10.1.0.100", "10.0.0.100"), "no way in"),
            (west.replace("10.1.0.", "10.0.0."), "both sites have a host"),
            (
                west.split("[other_site]").take(1).collect(),
                "has no [other_site]",
            ),
        ] {
            let message = paired(&east, &west).unwrap_err().message;
            assert!(message.contains(reason), "{message}");
        }
    }

    #[test]
    fn only_the_other_sites_servers_reach_the_link_and_their_probes_get_accounts() {
        let [east, west] = files();
        let site = paired(&east, &west).unwrap();
        let link = crate::firewall::ports(&site)
            .into_iter()
            .find(|port| port.port == LINK.port)
            .unwrap();
        assert_eq!(link.sources.unwrap(), ["10.1.0.1", "10.1.0.2"]);
        assert!(
            ["10.0.0.1", "10.1.0.1"]
                .iter()
                .all(|host| sources(&site).contains(&host.to_string()))
        );
    }

    #[test]
    fn shared_secrets_are_copied_and_must_not_differ_and_no_others_are_read() {
        let resolve = |entry| match entry {
            Entry::Value(value) => Ok(value),
            Entry::File { file } => Ok(file),
            _ => Err("it was resolved".to_owned()),
        };
        let share = |own: &str, theirs: &str| {
            Secrets::parse("own", own, resolve)
                .unwrap()
                .share("theirs", theirs, resolve)
                .map_err(|error| error.message)
        };
        let theirs = "'mariadb.app' = 'a'\n'backup.transport' = 'b'\nfencing = { env = 'X' }\n";
        assert_eq!(share("", theirs).unwrap(), "\"mariadb.app\" = \"a\"\n");
        assert_eq!(share("'mariadb.app' = 'a'", theirs).unwrap(), "");
        assert!(
            share("'mariadb.app' = 'other'", theirs)
                .unwrap_err()
                .contains("mariadb.app")
        );
        assert!(share("", "'mariadb.app' = { file = 'a' }").is_err());
    }
}
