//! Turns a bundle into replicas: an address, a container, a connection into it, and the primitive that runs inside.

use std::fmt::Write;
use std::net::Ipv4Addr;
use std::sync::Arc;

use quorate_model::cib::{Bundle, Extra};
use quorate_model::text::Text;

use super::lower::{Heritage, Lowering, add_scope, add_unit, instances};
use super::spec::count;
use super::{Agent, Attributes, Copies, NodeKind, Part, ScopeId, ScopeKind, Spec, UnitId};
use crate::score::parse_bool;

const CONTROL_PORT: &str = "3121";
const KEY: &str = "/etc/pacemaker/authkey";
const LOGS: &str = "/var/log/pacemaker/bundles";
const DAEMON: &str = "/usr/sbin/pacemaker-remoted";

fn get<'e>(attributes: &'e Extra, name: &str) -> Option<&'e str> {
    let found = attributes.iter().find(|it| it.0 == name);
    found.map(|it| it.1.as_str())
}

fn pairs<const N: usize>(pairs: [(&str, Option<&str>); N]) -> Attributes {
    let present = pairs.into_iter();
    let present = present.filter_map(|(name, value)| Some((name.into(), value?.into())));
    present.collect()
}

pub(super) fn lower(lowering: &mut Lowering<'_>, bundle: &Bundle) {
    let heritage = lowering.inherit(&bundle.sets, &Heritage::default());
    let description = bundle.description.as_ref();
    let mut scope = lowering.scope(&bundle.id, ScopeKind::Replica, &heritage, description);
    let copies = copies(bundle, &scope.meta);
    let layout = Layout {
        bundle,
        replicas: instances(&copies, lowering.catalog.nodes.len()),
    };
    let mut inner = heritage.clone();
    lowering.make_sticky(&mut inner);
    let primitive = bundle.primitive.as_ref();
    let primitive = primitive.map(|it| lowering.spec(it, &inner));
    // Placement charges it to either the container or the primitive.
    let utilization = primitive.as_ref().map(|it| it.utilization.clone());
    let primitive = primitive.map(Arc::new);
    let image = layout.container("image").unwrap_or_default().into();
    scope.kind = ScopeKind::Bundle { copies, image };
    let root = add_scope(lowering.catalog, scope, None);
    for number in 0..layout.replicas {
        let name = layout.name(number);
        let scope = lowering.scope(&name, ScopeKind::Replica, &heritage, None);
        let replica = (add_scope(lowering.catalog, scope, Some(root)), number);
        let implied = |lowering: &Lowering<'_>, id: &str, agent: &str, parameters: Attributes| {
            let (agent, meta) = (Agent::ocf("heartbeat", agent), heritage.meta.clone());
            Spec {
                parameters: parameters.into(),
                ..lowering.implied(id, agent, meta, &[("monitor", "60s", None)])
            }
        };
        let address = layout.address(number);
        if let Some(address) = &address {
            let id = format!("{}-ip-{address}", bundle.id);
            let spec = implied(lowering, &id, "IPaddr2", layout.address_parameters(address));
            add_part(lowering, replica, Part::Address, Arc::new(spec));
        }
        let technology = &bundle.container.0;
        let id = format!("{}-{technology}-{number}", bundle.id);
        let mut spec = implied(lowering, &id, technology, layout.parameters(number));
        spec.utilization = utilization.clone().unwrap_or_default();
        let container = add_part(lowering, replica, Part::Container, Arc::new(spec));
        let Some(primitive) = &primitive else {
            continue;
        };
        let mut meta = heritage.meta.clone();
        meta.insert("container".into(), id.into());
        meta.insert("allow-migrate".into(), "false".into());
        let agent = Agent::ocf("pacemaker", "remote");
        let mut spec = lowering.implied(&name, agent, meta, &[("monitor", "30s", Some("30s"))]);
        let addr = address.as_deref().or(Some("#uname"));
        spec.parameters = pairs([("addr", addr), ("port", Some(layout.control_port()))]).into();
        let connection = add_part(lowering, replica, Part::Connection, Arc::new(spec));
        (lowering.catalog).add_node(&name, NodeKind::Bundle, Some(connection), Some(container));
        add_part(lowering, replica, Part::Primitive, primitive.clone());
    }
}

fn copies(bundle: &Bundle, meta: &Attributes) -> Copies {
    let number = |name| get(&bundle.container.1, name).map(count);
    let promoted_max = number("promoted-max").or(number("masters")).unwrap_or(0);
    let node_max = number("replicas-per-host").unwrap_or(1).max(1);
    let written = Copies::read(meta, 1);
    Copies {
        max: number("replicas").unwrap_or(promoted_max).max(1),
        node_max,
        unique: node_max > 1,
        ordered: true,
        promotable: promoted_max > 0 || written.promotable,
        promoted_max: match promoted_max {
            0 => written.promoted_max,
            _ => promoted_max,
        },
        ..written
    }
}

fn add_part(
    lowering: &mut Lowering<'_>,
    (replica, number): (ScopeId, u32),
    part: Part,
    spec: Arc<Spec>,
) -> UnitId {
    let name: Text = match part {
        Part::Primitive => format!("{}:{number}", spec.id).into(),
        _ => spec.id.clone(),
    };
    let id = add_unit(lowering.catalog, spec, name, Some(replica));
    let unit = &mut lowering.catalog.units[id.index()];
    (unit.instance, unit.part) = (Some(number), Some(part));
    id
}

/// The parameters of the implied resources. Their exact spelling matters: running containers have recorded its digest.
struct Layout<'b> {
    bundle: &'b Bundle,
    replicas: u32,
}

impl Layout<'_> {
    fn container(&self, name: &str) -> Option<&str> {
        get(&self.bundle.container.1, name)
    }

    fn network(&self, name: &str) -> Option<&str> {
        get(self.bundle.network.as_ref()?, name)
    }

    fn control_port(&self) -> &str {
        self.network("control-port").unwrap_or(CONTROL_PORT)
    }

    fn name(&self, number: u32) -> String {
        format!("{}-{number}", self.bundle.id)
    }

    fn address(&self, number: u32) -> Option<String> {
        let first: Ipv4Addr = self.network("ip-range-start")?.parse().ok()?;
        Some(Ipv4Addr::from(u32::from(first).checked_add(number)?).to_string())
    }

    fn address_parameters(&self, address: &str) -> Attributes {
        pairs([
            ("ip", Some(address)),
            ("nic", self.network("host-interface")),
            ("cidr_netmask", self.network("host-netmask").or(Some("32"))),
        ])
    }

    fn parameters(&self, number: u32) -> Attributes {
        let has_primitive = self.bundle.primitive.is_some();
        let (volumes, directories) = self.volumes(number);
        let mut options = String::new();
        if self.bundle.container.0 == "docker" {
            options += " --restart=no";
        }
        if self.address(number).is_some() {
            let _ = write!(options, " -h {}", self.name(number));
        }
        options += " -e PCMK_stderr=1";
        if let Some(network) = self.container("network") {
            let _ = write!(options, " --net={network}");
        }
        let _ = write!(options, " -e PCMK_remote_port={}", self.control_port());
        options += &volumes;
        options += &self.ports(number);
        if let Some(extra) = self.container("options") {
            let _ = write!(options, " {extra}");
        }
        options.push(' ');
        let adds_hosts = self.network("add-host").and_then(parse_bool) != Some(false);
        for other in (0..self.replicas).filter(|_| adds_hosts) {
            if let Some(address) = self.address(other) {
                let _ = write!(options, " --add-host={}:{address}", self.name(other));
            }
        }
        let command = self.container("run-command");
        pairs([
            ("image", self.container("image")),
            ("allow_pull", Some("true")),
            ("force_kill", Some("false")),
            ("reuse", Some("false")),
            ("run_opts", Some(&options)),
            ("mount_points", Some(&directories.join(","))),
            ("run_cmd", command.or(has_primitive.then_some(DAEMON))),
            ("monitor_cmd", Some("/bin/true")),
        ])
    }

    /// The `-v` options, and the directories of this replica that the agent creates.
    fn volumes(&self, number: u32) -> (String, Vec<String>) {
        let mut mounts = self.bundle.mounts.clone();
        if self.bundle.primitive.is_some() {
            let mount = |kind: &str, source: &str, target: &str| {
                let pairs = [(kind, source), ("target-dir", target)];
                Vec::from(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())))
            };
            let has_logs = |it: &Extra| get(it, "target-dir") == Some("/var/log");
            let has_logs = mounts.iter().any(has_logs);
            mounts.push(mount("source-dir", KEY, KEY));
            mounts.extend((!has_logs).then(|| mount("source-dir-root", LOGS, "/var/log")));
        }
        let (mut options, mut directories) = (String::new(), Vec::new());
        for mount in &mounts {
            let source = match (get(mount, "source-dir"), get(mount, "source-dir-root")) {
                (Some(shared), _) => shared.to_owned(),
                (None, Some(root)) => {
                    let own = format!("{root}/{}", self.name(number));
                    directories.push(own.clone());
                    own
                }
                (None, None) => continue,
            };
            let target = get(mount, "target-dir").unwrap_or_default();
            let _ = write!(options, " -v {source}:{target}");
            if let Some(mode) = get(mount, "options") {
                let _ = write!(options, ":{mode}");
            }
        }
        (options, directories)
    }

    /// The `-p` options. A container on the host's network needs none.
    fn ports(&self, number: u32) -> String {
        let configured = self.bundle.ports.iter().filter_map(|mapping| {
            let outer = get(mapping, "port").or(get(mapping, "range"))?;
            Some((outer, get(mapping, "internal-port").unwrap_or(outer)))
        });
        let control = self.bundle.primitive.as_ref().map(|_| self.control_port());
        let address = self.address(number);
        let mut options = String::new();
        for (outer, inner) in configured.chain(control.map(|port| (port, port))) {
            let _ = match &address {
                Some(address) => write!(options, " -p {address}:{outer}:{inner}"),
                None if self.container("network") == Some("host") => Ok(()),
                None => write!(options, " -p {outer}:{inner}"),
            };
        }
        options
    }
}
