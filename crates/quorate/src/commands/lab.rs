//! `quorate lab`: hosts on this machine to rehearse on.

mod database;
mod site;

use std::io::IsTerminal;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use clap::Subcommand;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_lab::vm::{DATA_DISK, SBD_DISK};
use quorate_lab::{
    BmcMode, IoContext, Lab, LabError, LabOptions, Link, Saved, Wear, Zones, example,
};
use quorate_site::blueprint::openstack_packages;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the lab; several labs can exist at once.
    #[arg(long, global = true, default_value = "lab", env = "QUORATE_LAB")]
    name: String,
    /// Directory for the labs' disks and logs.
    #[arg(long, global = true, env = "QUORATE_LAB_STATE", default_value = quorate_lab::STATE_DEFAULT, value_name = "DIR")]
    state: PathBuf,
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Create the lab and boot its hosts, replacing any earlier lab of that name.
    Up {
        /// Names of the hosts (one to six).
        #[arg(default_values_t = ["n1", "n2", "n3"].map(String::from))]
        hosts: Vec<String>,
        /// Size of the shared disk in MiB.
        #[arg(long, default_value_t = 1024)]
        shared_mib: u64,
        /// Use virtual machines, each with its own kernel and a watchdog. The first two share disks over two paths.
        #[arg(long)]
        vm: bool,
        /// Boot a bare distribution instead of this machine's root. `quorate up` then installs the packages, from a local mirror.
        #[arg(long, conflicts_with = "vm", value_parser = quorate_lab::DISTRIBUTIONS)]
        distribution: Option<String>,
        /// Put the hosts' service links into routed subnets: one number from 1 to 6 for each host, such as 1,2,3.
        #[arg(
            long,
            value_delimiter = ',',
            value_name = "ZONE,...",
            conflicts_with = "vm"
        )]
        zones: Vec<u8>,
        /// How many milliseconds a packet takes from one zone to another.
        #[arg(long, default_value_t = 0, value_name = "MS", requires = "zones")]
        zone_delay: u16,
    },
    /// Create the lab with a MariaDB site on three Debian 13 hosts, replacing any earlier lab of that name.
    Database,
    /// Serve the cluster's web page on this machine, until the lab's last host goes down.
    Web {
        /// The address and port to listen on.
        #[arg(long, default_value = "127.0.0.1:5408", value_name = "ADDRESS:PORT")]
        listen: String,
    },
    /// Remove the lab and all its data.
    Down,
    /// Shut the hosts down, save their disks and the files in the lab's directory, and boot them again.
    Save {
        /// The name to save under, replacing an earlier copy [default: the lab's name].
        saved: Option<String>,
    },
    /// Replace the lab with a saved one, and boot its hosts with this version of Quorate.
    Restore {
        /// The name that was given to `save` [default: the lab's name].
        saved: Option<String>,
    },
    /// Show the state of the hosts.
    Status,
    /// Run a command or a shell on a host.
    Exec {
        /// The host.
        host: String,
        /// The command [default: a shell in root's home directory].
        #[arg(last = true, default_values = ["sh", "-c", "cd && exec bash -l"], hide_default_value = true)]
        command: Vec<String>,
    },
    /// Run `quorate drill` on the lab's cluster, without needing ssh.
    Drill {
        /// The host whose daemon observes the drill, preferably the witness [default: the last
        /// host].
        #[arg(long)]
        from: Option<String>,
        /// The drill's name and options, as for `quorate drill`.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true, required = true)]
        arguments: Vec<String>,
    },
    /// Switch a host's power: `off` is a crash, not a shutdown; `unplug` is a power loss, which takes the BMC too.
    Power {
        /// The power action.
        switch: Switch,
        /// The host.
        host: String,
    },
    /// Freeze every process on a host.
    Freeze {
        /// The host.
        host: String,
    },
    /// Disconnect a host's network link.
    Cut {
        /// The host.
        host: String,
        /// The link to disconnect. `all` is the first four; `path1` and `path2` lead to a virtual machine's shared disks.
        #[arg(value_parser = ["link1", "link2", "service", "bmc", "all", "path1", "path2"])]
        link: String,
    },
    /// Delay or drop packets on a host's link, in both directions.
    #[command(group = clap::ArgGroup::new("fault").required(true).multiple(true))]
    Degrade {
        /// The host.
        host: String,
        /// The link.
        #[arg(value_parser = Link::ALL.map(Link::name))]
        link: String,
        /// Delay each packet by so many milliseconds.
        #[arg(long, group = "fault", value_name = "MS", value_parser = clap::value_parser!(u16).range(..=10_000))]
        delay: Option<u16>,
        /// Drop this share of the packets.
        #[arg(long, group = "fault", value_name = "PERCENT", value_parser = clap::value_parser!(u8).range(..=100))]
        loss: Option<u8>,
        /// Drop larger packets, without telling their sender.
        #[arg(long, group = "fault", value_name = "BYTES", value_parser = clap::value_parser!(u16).range(68..=1500))]
        mtu: Option<u16>,
    },
    /// Cut a zone's service network off from the other zones and from the clients.
    Isolate {
        /// The zone's number.
        zone: u8,
    },
    /// Repair all links and zones, unfreeze all hosts and restore normal BMC behavior. Hosts that are off stay off.
    Heal,
    /// Change how a host's BMC behaves.
    Bmc {
        /// The host.
        host: String,
        /// The new behavior.
        #[arg(value_parser = BmcMode::ALL.map(BmcMode::name))]
        mode: String,
    },
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Switch {
    On,
    Off,
    Reset,
    Unplug,
    Plug,
}

/// Runs the verb.
pub fn run(args: Args, context: &Context) -> Result {
    let Args { name, state, verb } = args;
    match verb {
        Verb::Up {
            hosts,
            shared_mib,
            vm,
            distribution,
            zones,
            zone_delay,
        } => {
            let options = LabOptions {
                state,
                name,
                hosts,
                shared_mib,
                install: own_program(),
                ephemeral: false,
                is_vm: vm,
                other_distributions: Default::default(),
                preinstalled: Vec::new(),
                zones: Zones {
                    of_hosts: zones,
                    delay_ms: zone_delay,
                },
                distribution,
            };
            if vm {
                context.note("Booting virtual machines with emulated processors. This takes a minute or two.");
            }
            let lab = Lab::up(&options).map_err(failed)?;
            if vm {
                let exit = status(&lab, context)?;
                context.note(&format!(
                    "The first two hosts share the empty disks {DATA_DISK} and, for SBD, {SBD_DISK}.\n\
                     Next: `quorate blueprint shared-disk-mysql`, then `quorate up site.toml --via 'quorate lab --name {} exec {{node}} --'`.",
                    lab.name()
                ));
                return Ok(exit);
            }
            let distribution = lab.distribution().map_err(failed)?;
            let servers = match &distribution {
                Some(it) => it.provide(&openstack_packages(&it.name)).map(|()| None),
                None if lab.zones().is_empty() => example::install(&lab),
                None => Ok(None),
            };
            let servers = servers.map_err(failed)?;
            let exit = status(&lab, context)?;
            if let Some([first, second]) = servers {
                context.note(&format!(
                    "Every host has {}: MariaDB on /dev/shared, served by {} or {}.",
                    example::FILE,
                    first.name(),
                    second.name()
                ));
            }
            // Those commands use the virtual address of the undivided network.
            if lab.zones().is_empty() {
                context.note(&site::instructions(&lab, distribution.is_some()));
            }
            Ok(exit)
        }
        Verb::Database => {
            let options = LabOptions {
                state,
                install: own_program(),
                ephemeral: false,
                distribution: Some(quorate_lab::DISTRIBUTIONS[0].to_owned()),
                ..LabOptions::new(&name, &database::HOSTS)
            };
            context.say(
                &Lab::up(&options)
                    .and_then(|it| database::build(&it))
                    .map_err(failed)?,
            );
            Ok(Exit::Done)
        }
        Verb::Restore { saved } => {
            let saved = Saved::open(saved.as_ref().unwrap_or(&name)).map_err(failed)?;
            let options = LabOptions {
                state,
                install: own_program(),
                ephemeral: false,
                ..LabOptions::new(&name, &[])
            };
            let exit = status(&saved.restore(&options).map_err(failed)?, context)?;
            context.note("The hosts have booted. Their services may still be starting.");
            Ok(exit)
        }
        Verb::Down => {
            Lab::down(&state, &name).map_err(failed)?;
            context.say(&format!("Removed lab {name}."));
            Ok(Exit::Done)
        }
        verb => {
            let lab = Lab::attach(&state, &name).map_err(failed)?;
            on_lab(&lab, verb, context)
        }
    }
}

fn on_lab(lab: &Lab, verb: Verb, context: &Context) -> Result {
    let done = match verb {
        Verb::Up { .. } | Verb::Restore { .. } | Verb::Database | Verb::Down => {
            unreachable!("handled before the lab is looked up")
        }
        Verb::Web { listen } => serve_page(lab, &listen),
        Verb::Status => return status(lab, context),
        Verb::Save { saved } => save(lab, saved.as_deref().unwrap_or(lab.name())),
        Verb::Exec { host, command } => {
            let mut command = lab
                .host(&host)
                .and_then(|host| host.wait_init().map(|()| host))
                .and_then(|host| match std::io::stdin().is_terminal() {
                    true => host.command(&command),
                    false => host.session(&command),
                })
                .map_err(failed)?;
            let status = command.status().map_err(|error| {
                Error::new(
                    ErrorCode::System,
                    format!("cannot run nsenter: {error}"),
                    "",
                )
            })?;
            // The command's own exit code is the answer.
            std::process::exit(status.code().unwrap_or(1));
        }
        Verb::Drill { from, arguments } => {
            let status = drill_command(lab, from.as_deref(), &arguments, context)?
                .status()
                .map_err(|error| {
                    Error::new(
                        ErrorCode::System,
                        format!("cannot run nsenter: {error}"),
                        "",
                    )
                })?;
            std::process::exit(status.code().unwrap_or(1));
        }
        Verb::Power { switch, host: name } => {
            let host = lab.host(&name).map_err(failed)?;
            let (switched, done) = match switch {
                Switch::On => (host.power_on(), "is on"),
                Switch::Off => (host.power_off(), "is off"),
                Switch::Unplug => (host.pull_cord(), "and its BMC have no power"),
                Switch::Plug => (host.plug_cord(), "and its BMC are on"),
                Switch::Reset => (host.power_reset(), "was reset"),
            };
            switched.map(|()| format!("{name} {done}"))
        }
        Verb::Freeze { host: name } => lab
            .host(&name)
            .and_then(quorate_lab::Host::freeze)
            .map(|()| format!("{name} is frozen")),
        Verb::Cut { host: name, link } => {
            let links = Link::parse(&link).map_or(Link::ALL.to_vec(), |link| vec![link]);
            if lab.array().is_none() && links.iter().any(|link| Link::PATHS.contains(link)) {
                let message = format!("only virtual machines have `{link}`");
                let help = "create the lab with `quorate lab up --vm`";
                return Err(Error::new(ErrorCode::Lab, message, help));
            }
            lab.host(&name)
                .and_then(|host| links.into_iter().try_for_each(|link| host.cut(link)))
                .map(|()| format!("disconnected on {name}: {link}"))
        }
        Verb::Degrade {
            host: name,
            link,
            delay,
            loss,
            mtu,
        } => {
            let wear = Wear {
                delay_ms: delay.unwrap_or(0),
                loss_percent: loss.unwrap_or(0),
                mtu,
                ..Wear::default()
            };
            let cable = Link::parse(&link).expect("clap accepts only the links' names");
            let host = lab.host(&name).map_err(failed)?;
            if !host.powered().map_err(failed)? {
                return Err(failed(LabError::PoweredOff { host: name }));
            }
            (host.wear(cable, wear, wear)).map(|()| format!("degraded on {name}: {link}"))
        }
        Verb::Isolate { zone: number } => {
            let Some(zone) = lab.zones().into_iter().find(|it| it.number() == number) else {
                let help = "`quorate lab status` shows each host's zone; `quorate lab up --zones` creates zones";
                let message = format!("the lab has no zone {number}");
                return Err(Error::new(ErrorCode::Lab, message, help));
            };
            zone.isolate().map(|()| format!("zone {number} is isolated"))
        }
        Verb::Heal => heal(lab),
        Verb::Bmc { host: name, mode } => {
            let mode = BmcMode::parse(&mode).expect("clap accepts only the modes' names");
            lab.host(&name)
                .and_then(|host| host.set_bmc_mode(mode))
                .map(|()| format!("BMC mode of {name}: {}", mode.name()))
        }
    }
    .map_err(failed)?;
    context.say(&done);
    Ok(Exit::Done)
}

fn heal(lab: &Lab) -> std::result::Result<String, LabError> {
    lab.heal()?;
    let mut text =
        "All links are connected, no host is frozen, and all BMCs behave normally.".to_owned();
    for status in lab.status()?.iter().filter(|status| !status.powered) {
        let (host, own_lab) = (&status.host, words_for(lab));
        text +=
            &format!("\n{host} is still off. To boot it, run `quorate {own_lab} power on {host}`.");
    }
    Ok(text)
}

/// It returns only if it fails.
fn serve_page(lab: &Lab, listen: &str) -> std::result::Result<String, LabError> {
    let host = lab
        .hosts()
        .iter()
        .rfind(|it| it.is_alive())
        .unwrap_or(&lab.hosts()[0]);
    let error = std::process::Command::new("/proc/self/exe")
        .arg0("quorate")
        .args(["web", "--listen", listen, "--socket"])
        .arg(host.socket("/run/quorate/socket")?)
        .exec();
    Err(error).io("cannot run", "quorate web")
}

fn save(lab: &Lab, name: &str) -> std::result::Result<String, LabError> {
    let running = Vec::from_iter(lab.hosts().iter().filter(|it| it.is_alive()));
    let saved = Saved::create(lab, name, "");
    // Also after a failed copy.
    running.iter().try_for_each(|host| host.power_on())?;
    let saved = saved?;
    running.iter().try_for_each(|host| host.wait_ready())?;
    Ok(format!(
        "Saved the lab in {}. To return to it, run `quorate lab --name {} restore {name}`.",
        saved.directory().display(),
        lab.name()
    ))
}

/// `quorate drill` in the lab's network, with one host's daemon behind it; commands reach the other hosts as
/// `quorate lab exec` does.
fn drill_command(
    lab: &Lab,
    from: Option<&str>,
    arguments: &[String],
    context: &Context,
) -> Result<std::process::Command> {
    let own = std::env::current_exe().map_err(|e| {
        Error::new(
            ErrorCode::System,
            format!("cannot find the path of this executable: {e}"),
            "",
        )
    })?;
    let host = match from {
        Some(name) => lab.host(name).map_err(failed)?,
        None => lab
            .hosts()
            .last()
            .ok_or_else(|| Error::new(ErrorCode::Lab, "the lab has no hosts", ""))?,
    };
    let socket = host.socket("/run/quorate/socket").map_err(failed)?;
    let via = format!("{} {} exec {{node}} --", own.display(), words_for(lab));
    let mut command = std::process::Command::new("nsenter");
    command
        .env_remove("QUORATE_LAB")
        .env_remove("QUORATE_LAB_STATE")
        .arg(format!("--net={}", lab.namespace_file().display()))
        .arg(&own)
        .arg("--socket")
        .arg(socket);
    if context.yes {
        command.arg("--yes");
    }
    if context.json {
        command.arg("--json");
    }
    command.arg("drill").args(arguments).args(["--via", &via]);
    Ok(command)
}

/// This very program goes onto the hosts' disks, so that a cluster can be made in the lab.
fn own_program() -> Vec<(PathBuf, PathBuf)> {
    std::env::current_exe()
        .map(|program| vec![(PathBuf::from("/usr/sbin/quorate"), program)])
        .unwrap_or_default()
}

fn status(lab: &Lab, context: &Context) -> Result {
    let hosts = lab.status().map_err(failed)?;
    if context.json {
        println!(
            "{}",
            serde_json::json!({ "lab": lab.name(), "directory": lab.dir(), "hosts": hosts })
        );
        return Ok(Exit::Done);
    }
    println!("lab {} in {}", lab.name(), lab.dir().display());
    for host in hosts {
        let power = match (host.powered, host.frozen) {
            (false, _) => "off",
            (true, true) => "frozen",
            (true, false) => "on",
        };
        let mut notes = Vec::new();
        match host.zone {
            Some(zone) if host.is_zone_isolated => notes.push(format!("zone {zone}, isolated")),
            Some(zone) => notes.push(format!("zone {zone}")),
            None => {}
        }
        if !host.degraded.is_empty() {
            notes.push(format!("degraded: {}", host.degraded.join(", ")));
        }
        if !host.cut.is_empty() {
            notes.push(format!("disconnected: {}", host.cut.join(", ")));
        }
        if host.bmc != BmcMode::Honest {
            notes.push(format!("BMC mode: {}", host.bmc.name()));
        }
        if host.shared_mounted {
            notes.push("shared disk mounted".to_owned());
        }
        println!(
            "  {:<12} {power:<7} {:<12} heartbeats {:<26} BMC {:<13} {}",
            host.host,
            host.address,
            host.links.join(" "),
            host.bmc_address,
            notes.join("; ")
        );
    }
    Ok(Exit::Done)
}

/// `lab` with the options that select this one.
fn words_for(lab: &Lab) -> String {
    let mut words = "lab".to_owned();
    if lab.name() != "lab" {
        words += &format!(" --name {}", lab.name());
    }
    if let Some(state) = lab
        .dir()
        .parent()
        .filter(|it| it.as_os_str() != quorate_lab::STATE_DEFAULT)
    {
        words += &format!(" --state {}", state.display());
    }
    words
}

fn failed(error: LabError) -> Error {
    let help = match &error {
        LabError::NotRoot => "run the command as root, on a machine that is safe to experiment on",
        LabError::NoHost { .. } => "`quorate lab status` lists the hosts",
        _ => "",
    };
    Error::new(ErrorCode::Lab, chain(&error), help)
}

/// An error with everything that caused it.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text += &format!(": {cause}");
        source = cause.source();
    }
    text
}
