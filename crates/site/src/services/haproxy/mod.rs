//! HAProxy and the virtual address. Its sections follow from the other services' endpoints.

use quorate_probe::settings as probes;

use serde_json::json;

use super::{At, Balancing, Reach, Service, stop_after_handover, unit_resource};
use crate::common::haproxy::{ADMIN_SOCKET, SETTINGS_FILE, UNIT};
use crate::common::security::{self, Certificate, PUBLIC_FILE, PUBLIC_SECRET};
use crate::common::{address, galera, mariadb, watch};
use crate::distribution::Family;
use crate::file::{LOOPBACK, Role, Site};
use crate::host::sh;
use crate::plan::Phase;
use crate::secrets::Secrets;
use crate::steps::files::File;
use crate::steps::restart::Unit;
use crate::steps::{Run, Steps, follow_up, in_turn};
use crate::template::template;

const SCRIPTS: &str = include_str!("scripts.sh");

/// Keeps the route to the writer across a reload.
const STATE_FILE: &str = "/run/haproxy-galera.state";

const CERTIFICATE: &str = "proxy";

const HOLD_FILE: &str = "/etc/haproxy/haproxy-hold.lua";
const HOLD: &str = include_str!("templates/haproxy-hold.lua");

/// The filter that requires TLS of the database's clients if the site has exceptions.
const TLS_FILE: &str = "/etc/haproxy/haproxy-tls.lua";
const TLS: &str = include_str!("templates/haproxy-tls.lua");

const SHORTCUT_FILE: &str = "/etc/quorate/shortcut.nft";

pub struct Haproxy;

impl Service for Haproxy {
    fn name(&self) -> &str {
        "haproxy"
    }

    fn packages(&self, _: &Site, _: Role) -> Vec<&'static str> {
        vec!["haproxy", "socat"]
    }

    fn units(&self, _: &Site, _: Role) -> Vec<String> {
        vec![UNIT.to_owned()]
    }

    fn certificate(&self, _: &Site, _: &str) -> Option<Certificate> {
        Some(Certificate {
            name: CERTIFICATE,
            group: "root",
            reload: vec![ADMIN_SOCKET.to_owned()],
        })
    }

    fn files(&self, site: &Site, secrets: &Secrets, host: &str) -> Vec<File> {
        let has_public = site.security.iter().any(|it| it.api_certificate.is_some());
        let endpoints = super::endpoints(site).into_iter();
        let sections = endpoints.filter_map(|endpoint| match endpoint.reach {
            Reach::Balanced(name, balancing) => {
                Some(json!({"name": name, "port": endpoint.port, "binds": binds(site, endpoint.port), "balancing": balancing}))
            }
            _ => None,
        });
        let addresses = |hosts: Vec<&str>| {
            Vec::from_iter(
                hosts
                    .iter()
                    .map(|host| json!([host, site.address_of(host)])),
            )
        };
        let exceptions = security::exceptions(site).map(|settings| {
            let networks = settings.networks_without_tls.iter();
            json!({
                "file": TLS_FILE,
                "variable": quorate_probe::haproxy::TLS_REFUSAL,
                "accounts": settings.accounts_without_tls,
                "networks": Vec::from_iter(networks.map(|network| network.base().to_string())),
            })
        });
        let settings = template!(Haproxy, "haproxy.cfg", {
            "socket": ADMIN_SOCKET,
            "agent": {"address": watch::AGENT.ip(), "port": watch::AGENT.port()},
            "hold_file": HOLD_FILE,
            "state_file": STATE_FILE,
            "health": site.entrances.as_ref().map(|entrances| json!({"address": any_address(site), "port": entrances.health_port, "section": galera::RESOURCE})),
            "sections": Vec::from_iter(sections),
            "servers": addresses(site.controllers()),
            "brokers": addresses(site.brokers()),
            "host": host,
            "keeps_idle_sessions": site.is_like_one_server(), "shows_clients": site.shows_clients(), "has_shortcut": site.has_shortcut(),
            "own": site.address_of(host),
            "tls": security::tls_files(site, CERTIFICATE),
            "public": has_public.then_some(PUBLIC_FILE),
            "clients": security::clients(site).map(|outside| Vec::from_iter(outside.into_iter().chain(has_loopback(site).then(|| "127.0.0.0/8".to_owned())))),
            "exceptions": exceptions,
        });
        let mut files = vec![
            File::verbatim(HOLD_FILE, HOLD),
            File::new(SETTINGS_FILE, &settings).verified_by(sh!(verify_haproxy, HOLD)),
        ];
        if exceptions.is_some() {
            // It must exist before the settings name it.
            files.insert(0, File::verbatim(TLS_FILE, TLS));
        }
        files.extend(has_public.then(|| {
            File::secret(PUBLIC_FILE, secrets.get(PUBLIC_SECRET))
                .verified_by(sh!(verify_public_certificate))
        }));
        if site.distribution().family == Family::Suse {
            let text = template!(Words, "apparmor", {"socket": ADMIN_SOCKET, "state_file": STATE_FILE, "trusted": security::TRUSTED_FILE});
            files.push(File::new("/etc/apparmor.d/local/haproxy", &text));
        }
        Vec::from_iter(
            files
                .into_iter()
                .map(|it| it.restarting(Unit::systemd(UNIT)))
                .chain([File::drop_in(
                    Unit::systemd(UNIT),
                    &template!(Systemd, "stop.service", {}),
                )])
                .chain(shortcut(site, host)),
        )
    }

    fn watch(&self, site: &Site, host: &str, all: &mut probes::Settings) {
        let is_candidate = self.is_on(site.hosts[host].role);
        all.address = site.address.map(|ip| probes::Address {
            ip,
            resource: "address".to_owned(),
            is_candidate,
            is_shared: site.shares_address(),
        });
        let mut others = site
            .controllers()
            .into_iter()
            .filter(|other| *other != host && site.address.is_none());
        all.peer = others.next().map(|other| site.address_of(other));
        if is_candidate {
            all.proxy = Some(probes::Proxy {
                socket: ADMIN_SOCKET.into(),
                writer_section: galera::RESOURCE.to_owned(),
                agent: watch::AGENT,
            });
            all.services
                .push(watch::unit_service(probes::PROXY, UNIT, None));
        }
    }

    fn resources(&self, site: &Site, _: &Secrets) -> String {
        let listeners = listeners(site);
        let meta = site
            .entrances
            .as_ref()
            .map(|_| ("lease-listeners", listeners.as_str()));
        unit_resource(site, UNIT, Some(site.controllers().len()), meta)
            + &stop_after_handover(site, UNIT, true)
            + &template!(Crm, "resources.crm", {
                "galera": galera::RESOURCE,
                "writer": galera::WRITER,
                "socket": ADMIN_SOCKET,
                "state_file": STATE_FILE,
                "copies": site.controllers().len(),
                "lease": address::lease(site),
                "unfit": quorate_model::UNFIT_ATTRIBUTE,
                "address": site.address.map(|_| address::primitive(site, "address", [20, 5])),
                "provider": address::provider_primitive(site, "address-provider"),
                "probe_port": site.address_resource.probe_port,
                "shortcut": site.may_have_shortcut().then_some(SHORTCUT_FILE),
                // A provider takes too long to move an address with each switchover.
                "follows_writer": site.may_have_shortcut() && site.address_resource.follows_arp(),
            })
    }

    fn steps<'a>(&'a self, run: &'a Run<'a>, phase: Phase) -> Steps<'a> {
        let reload = Unit::systemd(UNIT).in_turn(run, "reload", |host| {
            run.execute(host, &sh!(reload_haproxy))
        });
        match phase {
            Phase::Prepare => in_turn([
                follow_up(|| run.execute_on(&run.controllers(), &sh!(load_haproxy_profile)))
                    .only_if(run.site.distribution().family == Family::Suse),
                // HAProxy takes a new server for up. Before its host joins, that refuses clients at once; while it starts, it would keep them waiting.
                reload
                    .unlisted_if(true)
                    .only_if(run.seen.changed().any(|key| key.starts_with("hosts."))),
            ]),
            Phase::Refresh => reload,
            _ => Steps::default(),
        }
    }
}

/// The rules that the route's agent loads on the writer's host. They and HAProxy each admit half of the server's connections.
fn shortcut(site: &Site, host: &str) -> Option<File> {
    let connections_max =
        super::endpoints(site)
            .into_iter()
            .find_map(|endpoint| match endpoint.reach {
                Reach::Balanced(
                    _,
                    Balancing::Writer {
                        connections_max, ..
                    },
                ) => Some(connections_max),
                _ => None,
            });
    // When the virtual address leaves, all direct connections are ended as its own. An entrance beside it therefore uses HAProxy.
    let is_entrance_direct = site.entrances.is_some() && site.address.is_none();
    let text = template!(Words, "shortcut.nft", {
        "ip": if site.is_ipv6() { "ip6" } else { "ip" },
        "address": site.address,
        "own": site.address_of(host),
        "port": mariadb::PORT,
        "entrance_port": is_entrance_direct.then(|| site.entrance_port(mariadb::PORT)),
        "clients": security::clients(site),
        "is_on": site.has_shortcut(),
    "connections_max": connections_max.filter(|_| site.may_have_shortcut())? / 2,
    });
    Some(File::new(SHORTCUT_FILE, &text))
}

fn any_address(site: &Site) -> &'static str {
    if site.is_ipv6() { "::" } else { "0.0.0.0" }
}

/// Only a control plane has services of its own.
fn has_loopback(site: &Site) -> bool {
    site.entrances.is_some() && site.is_control_plane()
}

/// The sockets at which clients reach the service with this port.
fn binds(site: &Site, port: u16) -> Vec<serde_json::Value> {
    let bind = |address: String, port: u16, is_transparent: bool| json!({"address": address, "port": port, "is_transparent": is_transparent});
    let all = [
        site.address
            .map(|address| bind(address.to_string(), port, true)),
        // A provider may deliver its load balancer's packets at another address than the server's own.
        site.entrances.as_ref().map(|_| {
            bind(
                any_address(site).to_owned(),
                site.entrance_port(port),
                false,
            )
        }),
        has_loopback(site).then(|| bind(LOOPBACK.to_string(), port, false)),
    ];
    all.into_iter().flatten().collect()
}

/// What the kernel closes when this host's lease ends, because HAProxy may then lead to a former writer.
fn listeners(site: &Site) -> String {
    let places = super::endpoints(site)
        .into_iter()
        .flat_map(|endpoint| endpoint.places(site));
    let ports = places
        .filter(|place| place.at == At::Entrance)
        .map(|place| place.port);
    let ports = ports.chain(site.entrances.iter().map(|entrances| entrances.health_port));
    Vec::from_iter(
        ports
            .map(|port| port.to_string())
            .chain(has_loopback(site).then(|| LOOPBACK.to_string())),
    )
    .join(" ")
}
