//! Carries SBD over: on a disk as `fence_sbd`, and without one as Quorate's own watchdog.

use quorate_model::cib::{CloneChild, Configuration, Primitive, Resource, SetKind};
use quorate_model::fence_agents::{SBD_AGENT, SBD_PLUGIN, names};
use quorate_model::{crm, lint};

use super::Omission;

/// Where a node has the settings of its `sbd` daemon.
pub const FILES: [&str; 2] = ["/etc/default/sbd", "/etc/sysconfig/sbd"];

/// What the site file needs.
#[derive(Debug, Default)]
pub struct Carried {
    pub has_disk: bool,
    pub watchdog: Option<String>,
    pub omissions: Vec<Omission>,
}

/// The last value of a variable in a file for the shell.
fn variable<'a>(settings: &'a str, name: &str) -> Option<&'a str> {
    let value = |line: &'a str| {
        let line = line.trim().trim_start_matches("export ");
        let value = line.strip_prefix(name)?.strip_prefix('=')?;
        Some(value.split(" #").next()?.trim().trim_matches(['"', '\'']))
    };
    settings
        .lines()
        .rev()
        .find_map(value)
        .filter(|it| !it.is_empty())
}

/// Turns the plugin into the fence agent, if its disks are known.
fn convert(device: &mut Primitive, settings: &str) -> Option<()> {
    let sets = device.sets.iter().filter(|it| it.kind == SetKind::Instance);
    let mut pairs = sets.flat_map(|it| &it.pairs);
    let own = pairs
        .find(|it| it.name == "sbd_device")
        .and_then(|it| it.value.as_deref());
    let disks = Vec::from_iter(names(own.or(variable(settings, "SBD_DEVICE"))?)).join(",");
    let statement = format!("primitive {} Dummy params devices=x", device.id);
    let parsed = crm::parse(&statement).0.into_configuration();
    let mut new = parsed.primitives().next()?.sets.first()?.clone();
    new.pairs[0].value = Some(disks);
    for set in device
        .sets
        .iter_mut()
        .filter(|it| it.kind == SetKind::Instance)
    {
        // The agent has none of the plugin's parameters.
        set.pairs.retain(|it| {
            !["sbd_device", "crashdump", "timeout_bypass"].contains(&it.name.as_str())
        });
    }
    let mut sets = device.sets.iter_mut();
    match sets.find(|it| it.kind == SetKind::Instance && it.rule.is_none() && it.id_ref.is_none()) {
        Some(set) => set.pairs.append(&mut new.pairs),
        None => device.sets.insert(0, new),
    }
    device.agent = Some(SBD_AGENT.to_owned());
    Some(())
}

/// `settings` is the text of one of [`FILES`], or empty.
pub fn carry_over(configuration: &mut Configuration, settings: &str, voters: usize) -> Carried {
    let mut carried = Carried::default();
    let mut note = |setting: &str, reason: &str| {
        let (settings, reason) = (vec![setting.to_owned()], reason.to_owned());
        carried.omissions.push(Omission { settings, reason });
    };
    let is_sbd = |it: &Primitive, agent| it.agent.as_deref() == Some(agent);
    for resource in &mut configuration.resources {
        let device = match resource {
            Resource::Primitive(device) => device,
            Resource::Clone(clone) => match &mut clone.child {
                CloneChild::Primitive(device) => device,
                CloneChild::Group(_) => continue,
            },
            _ => continue,
        };
        if is_sbd(device, SBD_PLUGIN) && convert(device, settings).is_some() {
            note(
                &device.id,
                "changed from external/sbd to fence_sbd, which every server needs from the package of the fence agents",
            );
        }
    }
    let has_disk = configuration.primitives().any(|it| is_sbd(it, SBD_AGENT));
    let is_diskless = !has_disk && voters > 2 && lint::watchdog_option(configuration).is_some();
    if has_disk {
        note(
            "SBD_PACEMAKER",
            "quorate-sbd.service takes over from sbd.service; a server that loses the SBD disks resets, even with quorum",
        );
        for name in ["SBD_OPTS", "SBD_DELAY_START"] {
            if variable(settings, name).is_some_and(|it| it != "no") {
                note(
                    name,
                    "quorate-sbd.service ignores it: it starts at once, and watches the slot with the node's name",
                );
            }
        }
    } else if is_diskless {
        note(
            "SBD without a disk",
            "Quorate's daemon feeds the watchdog; see docs/guides/watchdog.md",
        );
    }
    let device = variable(settings, "SBD_WATCHDOG_DEV").unwrap_or("/dev/watchdog");
    Carried {
        has_disk,
        watchdog: is_diskless.then(|| device.to_owned()),
        ..carried
    }
}
