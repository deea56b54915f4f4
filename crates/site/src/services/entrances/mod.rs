//! Each server takes clients at its own address. HAProxy listens for them, and the resource `entrance` opens and closes the ports.

use quorate_model::{ENTRANCE_RESOURCE, UNFIT_ATTRIBUTE};

use super::{Balancing, Endpoint, Reach, Service};
use crate::Result;
use crate::common::security::{addresses, is_dns_name};
use crate::common::{galera, haproxy};
use crate::file::tables::entrances::Settings;
use crate::file::{Site, Source};
use crate::plan::record;
use crate::secrets::Secrets;
use crate::template::template;

pub struct Entrances<'a>(pub &'a Settings);

impl Service for Entrances<'_> {
    fn name(&self) -> &str {
        "entrances"
    }

    fn validate(&self, site: &Site, source: &Source<'_>) -> Result<()> {
        let (at, name) = (|key| ["entrances", key], self.0.name.as_deref());
        source.require(
            name.is_none_or(|name| is_dns_name(name) || name.parse::<std::net::IpAddr>().is_ok()),
            &at("name"),
            &format!(
                "{:?} is neither a DNS name nor an address",
                name.unwrap_or_default()
            ),
            "give a name such as \"db.example.org\", without a port",
        )?;
        source.require(
            name.is_some() || site.address.is_some() || !site.is_control_plane(),
            &at("name"),
            "a control plane without a virtual address needs one name for its catalog",
            "add [entrances] with name = \"…\": your load balancer's name or address, or a DNS name with the addresses of all controllers",
        )?;
        let public = site.security.as_ref().and_then(|security| {
            security
                .api_certificate
                .as_ref()
                .and(security.api_name.as_deref())
        });
        source.require(
            name.zip(public).is_none_or(|(name, public)| !name.eq_ignore_ascii_case(public)),
            &at("name"),
            "this is the name of `api_certificate`, and HAProxy would prefer the site's own certificate for it",
            "give the entrances a second name, or their load balancer's address",
        )?;
        source.require(
            self.0.health_port > 0,
            &at("health_port"),
            "`health_port` cannot be 0",
            "remove the line",
        )?;
        source.require(
            self.0.notice_s <= 120,
            &at("notice_s"),
            "`notice_s` must be at most 120",
            "give the load balancer's interval of checks, times the number of failures after which it leaves a server",
        )
    }

    fn endpoints(&self, _: &Site) -> Vec<Endpoint> {
        vec![Endpoint::new(
            self.0.health_port,
            "The entrance's health check",
            Reach::Anyone,
        )]
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let ports = |is_wanted: fn(&Balancing) -> bool| {
            let endpoints = super::endpoints(site).into_iter();
            Vec::from_iter(endpoints.filter(|endpoint| matches!(&endpoint.reach, Reach::Balanced(_, balancing) if is_wanted(balancing))).map(|endpoint| endpoint.port))
        };
        let at_entrances = |ports: Vec<u16>| {
            Vec::from_iter(ports.into_iter().map(|port| site.entrance_port(port)))
        };
        let database = ports(|balancing| {
            matches!(
                balancing,
                Balancing::Writer { .. } | Balancing::Readers { .. }
            )
        });
        template!(Crm, "resources.crm", {
            "entrance": ENTRANCE_RESOURCE,
            "proxy": haproxy::UNIT,
            "galera": galera::RESOURCE,
            "unfit": UNFIT_ATTRIBUTE,
            "health_port": self.0.health_port,
            "ports": at_entrances(ports(|_| true)),
            "request_ports": at_entrances(ports(|balancing| matches!(balancing, Balancing::Http { .. }))),
            "aliases": Vec::from_iter(database.iter().map(|port| format!("{port}:{}", site.entrance_port(*port)))),
            "servers": addresses(site, &site.controllers()),
            "notice_s": self.0.notice_s,
            "stop_s": 2 * self.0.notice_s + 30,
        })
    }
}

/// A control plane leaves its entrances in two rounds. Returns the site of the first, in which its services move to the virtual address.
pub fn first_round(site: &Site, recorded: &record::Settings) -> Option<Site> {
    let had_entrances = recorded.contains_key("entrances")
        || !recorded.is_empty() && !recorded.contains_key("address");
    (had_entrances && site.entrances.is_none() && site.is_control_plane()).then(|| {
        let (mut first, usual) = (site.clone(), Settings::default());
        let health_port = recorded
            .get("entrances.health_port")
            .and_then(|port| port.parse().ok());
        first.is_leaving_entrances = true;
        first.entrances = Some(Settings {
            name: recorded.get("entrances.name").cloned(),
            health_port: health_port.unwrap_or(usual.health_port),
            ..usual
        });
        first
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::blueprint::tests::{example, without_address};
    use crate::file::{LOOPBACK, Way};
    use crate::services::tests::inputs;

    #[test]
    fn a_control_plane_keeps_its_entrances_until_its_services_use_the_address() {
        let (site, _) = inputs(&example());
        let recorded = |keys: &[&str]| {
            keys.iter()
                .map(|key| ((*key).to_owned(), "lb.example.org".to_owned()))
                .collect()
        };
        assert!(
            first_round(&site, &recorded(&[])).is_none()
                && first_round(&site, &recorded(&["address"])).is_none()
        );
        let first = first_round(&site, &recorded(&["entrances", "entrances.name"])).unwrap();
        assert_eq!(first.entrance_name(), Some("lb.example.org"));
        assert_eq!(
            (first.own_way_in(), first.main_way()),
            (site.virtual_address(), Way::Address)
        );
        let (before, _) = inputs(&without_address(true));
        assert_eq!(
            (before.own_way_in(), before.main_way()),
            (LOOPBACK, Way::Entrances)
        );
    }

    #[test]
    fn a_control_plane_without_an_address_needs_a_name() {
        let text = without_address(true).replace("name = \"cloud.example.org\"", "");
        let error = Site::parse("site.toml", &text).unwrap_err();
        assert!(
            error.message.contains("needs one name for its catalog"),
            "{}",
            error.message
        );
    }
}
