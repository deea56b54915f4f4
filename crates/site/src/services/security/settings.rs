//! The `[security]` table.

use crate::Result;
use crate::common::security::is_dns_name;
pub use crate::file::tables::security::{Settings, Tls};
use crate::file::{Kind, Site, Source, period_s};

const KEY_PERIODS_S: std::ops::RangeInclusive<u32> = 6 * 3600..=365 * 86_400;

const DATABASE_NAMES_MAX: usize = 50;

impl Settings {
    pub(super) fn key_period_s(&self) -> Option<u32> {
        period_s(&self.token_key_rotation).filter(|it| KEY_PERIODS_S.contains(it))
    }

    pub(super) fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let require = |holds, key, message: &str, help: &str| {
            source.require(holds, &["security", key], message, help)
        };
        require(
            site.kind().has_services(),
            "",
            "the site has no services to protect",
            "remove the [security] table; Quorate's own links always use TLS",
        )?;
        for (name, host) in &site.hosts {
            source.require(
                host.address.is_some(),
                &["hosts", name],
                &format!("host `{name}` has no address, so [security] cannot admit it"),
                "add address = \"…\" with the host's own IP address",
            )?;
        }
        let mut networks = self.client_networks.iter().flatten();
        require(
            networks.all(|it| it.address.is_ipv6() == site.is_ipv6()),
            "client_networks",
            "a network is of another IP version than the site's addresses, so it could not reach them",
            "list the networks from which the clients connect",
        )?;
        require(
            self.key_period_s().is_some(),
            "token_key_rotation",
            "invalid period",
            "give a period from \"6h\" to \"365d\"",
        )?;
        source.require(
            !self.tls.is_offered() || !site.rabbitmq.is_mirrored(),
            &["rabbitmq", "queues"],
            "the agent for mirrored queues is not supported with TLS",
            "use quorum queues, or set tls = false in [security]",
        )?;
        self.validate_database_names(source)?;
        super::exceptions::validate(self, site, source)?;
        if let Some(name) = &self.api_name {
            require(
                is_dns_name(name),
                "api_name",
                &format!("{name:?} is not a DNS name"),
                "give a name that resolves to the virtual address, such as \"cloud.example.org\"",
            )?;
            require(
                self.tls.is_offered() && matches!(site.kind(), Kind::Galera),
                "api_name",
                "`api_name` needs a site with controllers and TLS",
                "remove the line, or set tls = true",
            )?;
        }
        require(
            self.api_certificate.is_none() || self.api_name.is_some(),
            "api_certificate",
            "`api_certificate` needs `api_name`",
            "add api_name = \"…\" with the DNS name for which it was issued",
        )?;
        require(
            self.api_key.is_none() || self.api_certificate.is_some(),
            "api_key",
            "`api_key` needs `api_certificate`",
            "add api_certificate = \"FILE\"",
        )
    }

    fn validate_database_names(&self, source: &Source<'_>) -> Result<()> {
        let require = |holds, message: &str, help: &str| {
            source.require(holds, &["security", "database_names"], message, help)
        };
        require(
            self.database_names.len() <= DATABASE_NAMES_MAX,
            &format!("there are more than {DATABASE_NAMES_MAX} names"),
            "let the applications share a name",
        )?;
        for name in &self.database_names {
            require(
                is_dns_name(name),
                &format!("{name:?} is not a DNS name"),
                "give a name such as \"db.example.org\", without a port, a wildcard or a final dot; the certificate always has the virtual address",
            )?;
            // HAProxy would prefer the site's own certificate for that name.
            let public = self.api_certificate.as_ref().and(self.api_name.as_ref());
            require(
                public.is_none_or(|public| !public.eq_ignore_ascii_case(name)),
                &format!("{name:?} is the name of `api_certificate`"),
                "give the database another name",
            )?;
        }
        Ok(())
    }
}
