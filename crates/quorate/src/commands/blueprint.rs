//! `quorate blueprint`: writes a site file to start from.

use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_site::blueprint::{self, Blueprint, CLOUDS, Host, PRESETS, distributions};
use quorate_site::file::Site;
use quorate_site::secrets;

use crate::site_files::{beside, create_all, site_error};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// What the site runs.
    kind: Kind,
    /// For `openstack`: the controllers, each as NAME or NAME=ADDRESS.
    #[arg(
        long,
        required_if_eq("kind", "openstack"),
        value_delimiter = ',',
        value_name = "HOSTS"
    )]
    controllers: Vec<String>,
    /// For `mariadb` and `openstack`: a third host for two servers or controllers, as NAME or NAME=ADDRESS.
    #[arg(long, value_name = "HOST", conflicts_with_all = ["witness", "disks"])]
    tiebreaker: Option<String>,
    /// For `mariadb` and `shared-disk-mysql`: the servers, each as NAME or NAME=ADDRESS.
    #[arg(long, required_if_eq_any([("kind", "mariadb"), ("kind", "shared-disk-mysql")]), value_delimiter = ',', value_name = "HOSTS", conflicts_with = "controllers")]
    servers: Vec<String>,
    /// For `shared-disk-mysql`: a third host that only votes, as NAME or NAME=ADDRESS.
    #[arg(long, value_name = "HOST", conflicts_with = "controllers")]
    witness: Option<String>,
    /// For `shared-disk-mysql`: the WWIDs of the shared disks, as `/lib/udev/scsi_id -g /dev/sdX` prints them.
    #[arg(
        long,
        required_if_eq("kind", "shared-disk-mysql"),
        value_delimiter = ',',
        value_name = "WWIDS",
        conflicts_with = "controllers"
    )]
    disks: Vec<String>,
    /// The virtual address of the database and the APIs. Without one, each server takes clients at its own address.
    #[arg(
        long,
        value_name = "ADDRESS",
        required_if_eq("kind", "shared-disk-mysql")
    )]
    vip: Option<IpAddr>,
    /// The name or address of a load balancer in front of the servers, or a DNS name with all their addresses. `openstack` needs this or --vip.
    #[arg(long, value_name = "NAME", conflicts_with = "disks")]
    entrance_name: Option<String>,
    /// The cloud that the hosts are in, for its way to move --vip and its pauses [default: that of --fence].
    #[arg(long, value_parser = CLOUDS)]
    cloud: Option<String>,
    /// Log in to the hosts as this user. A user other than root must be allowed to run sudo without a password.
    #[arg(long, value_name = "USER")]
    ssh_user: Option<String>,
    /// What the hosts run. With `auto`, `quorate up` finds that out.
    #[arg(long, default_value = "auto", value_parser = distributions())]
    distribution: String,
    /// How the hosts are fenced.
    #[arg(long, default_value = PRESETS[0].name, value_name = "KIND", value_parser = PRESETS.each_ref().map(|it| it.name))]
    fence: String,
    /// One or two heartbeat networks, such as 10.0.1.0/24 [default: the hosts' own addresses].
    #[arg(long, value_delimiter = ',', value_name = "NETWORKS")]
    heartbeat: Vec<String>,
    /// The networks that may reach the database and the brokers, such as that of the compute hosts [default: only the site's hosts].
    #[arg(long, value_delimiter = ',', value_name = "NETWORKS")]
    clients: Vec<String>,
    /// The address of each host's BMC; `{node}` is replaced with the host's name.
    #[arg(long, default_value = "{node}-bmc", value_name = "PATTERN")]
    bmc: String,
    /// The user of the BMCs or the hypervisor [default for BMCs: admin].
    #[arg(long, visible_alias = "fence-user", value_name = "NAME")]
    bmc_user: Option<String>,
    /// A file whose first line is that user's password (`-` for standard input).
    #[arg(long, visible_alias = "fence-password-file", value_name = "FILE")]
    bmc_password_file: Option<PathBuf>,
    /// Make it the standby of the site with this file, which must be in the same directory. The new site gets the name of its own file.
    #[arg(long, value_name = "FILE")]
    follow: Option<PathBuf>,
    /// The site file to create. The secrets file is created beside it.
    #[arg(long, short, default_value = "site.toml", value_name = "FILE")]
    output: PathBuf,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Kind {
    /// MariaDB with Galera, behind HAProxy.
    Mariadb,
    /// Galera, HAProxy, RabbitMQ, Memcached, Keystone and Nova.
    Openstack,
    /// MariaDB on LVM and multipath, on disks that the servers share.
    SharedDiskMysql,
}

/// Writes the two files.
pub fn run(args: Args, context: &Context) -> Result {
    if matches!(args.kind, Kind::Mariadb) && (args.witness.is_some() || !args.disks.is_empty()) {
        let message = "--witness and --disks are options of `blueprint shared-disk-mysql`";
        let help = "name the third host of a Galera site with --tiebreaker";
        return Err(Error::new(ErrorCode::Usage, message, help).exit(Exit::Usage));
    }
    if matches!(args.kind, Kind::Openstack) && args.vip.is_none() && args.entrance_name.is_none() {
        let help = "give --vip, or --entrance-name with your load balancer's name or address";
        return Err(Error::new(
            ErrorCode::Usage,
            "a control plane needs one address or name for its catalog",
            help,
        )
        .exit(Exit::Usage));
    }
    let stated = args
        .controllers
        .iter()
        .chain(&args.servers)
        .find_map(|host| host.split_once('=')?.1.parse().ok());
    let like = args
        .vip
        .or(stated)
        .unwrap_or(std::net::Ipv4Addr::UNSPECIFIED.into());
    let servers = args.controllers.iter().chain(&args.servers);
    let third = args.tiebreaker.iter().chain(&args.witness);
    let all = servers
        .map(|host| (host, false))
        .chain(third.map(|host| (host, true)));
    let mut unresolved = Vec::new();
    let mut hosts = Vec::new();
    for (number, (text, is_tiebreaker)) in (11..=u8::MAX).zip(all) {
        let (name, address) = match text.split_once('=') {
            Some((name, address)) => (name, Some(parse_address(address)?)),
            None => (text.as_str(), resolve(text, like)),
        };
        unresolved.extend(address.is_none().then_some(name));
        // ssh knows a host's key and settings by what the operator calls it.
        let reached_as = text.split_once('=').map_or(name, |(_, address)| address);
        hosts.push(Host {
            name: name.to_owned(),
            is_tiebreaker,
            address: address.unwrap_or_else(|| match like {
                IpAddr::V4(_) => IpAddr::from([192, 0, 2, number]),
                IpAddr::V6(_) => IpAddr::from([0x2001, 0xdb8, 0, 0, 0, 0, 0, number.into()]),
            }),
            bmc: args.bmc.replace("{node}", name),
            ssh: (args.ssh_user.as_ref()).map(|user| format!("{user}@{reached_as}")),
        });
    }
    let secrets_path = args.output.with_extension("secrets.toml");
    let fence = PRESETS.iter().find(|it| it.name == args.fence);
    let fence = fence.unwrap_or(&PRESETS[0]);
    let blueprint = Blueprint {
        hosts,
        address: args.vip,
        entrance_name: args.entrance_name,
        cloud: args.cloud,
        networks: args.heartbeat,
        clients: args.clients,
        distribution: args.distribution,
        fence,
        bmc_user: args.bmc_user.unwrap_or_else(|| fence.user.to_owned()),
        secrets: secrets_path
            .file_name()
            .unwrap_or_default()
            .display()
            .to_string(),
    };
    let name = args.output.display().to_string();
    let mut text = match args.kind {
        Kind::Mariadb => blueprint.mariadb(),
        Kind::Openstack => blueprint.openstack(),
        Kind::SharedDiskMysql => blueprint.shared_disk_mysql(&args.disks),
    };
    let file_name = |path: &Path| path.file_name().unwrap_or_default().display().to_string();
    if let Some(primary) = &args.follow {
        let source = Source::read(&beside(&args.output, &file_name(primary)))?;
        Site::parse(&source.name, source.exact_text()?).map_err(site_error)?;
        text = blueprint::following(
            &text,
            &file_name(&args.output.with_extension("")),
            &file_name(primary),
        );
    }
    let site =
        Site::parse(&name, &text).map_err(|problem| site_error(problem).exit(Exit::Usage))?;
    let mut steps = Vec::new();
    if unresolved.is_empty() {
        if let Some(warning) = site.address_warning() {
            eprintln!("warning: {warning}");
        }
    } else {
        steps.push(format!(
            "replace the example addresses of {} in {name}",
            unresolved.join(", ")
        ));
    }
    let mut secrets = secrets::HEADER.to_owned();
    if let Some(file) = &args.bmc_password_file {
        let source = Source::read(file)?;
        secrets += &secrets::line(
            secrets::FENCING,
            source.exact_text()?.lines().next().unwrap_or_default(),
        );
    } else if let Some(password) = fence.password {
        secrets += &format!("# \"{}\" = '{password}'\n", secrets::FENCING);
        steps.push(format!("enter {password} in {}", secrets_path.display()));
    }
    if text.contains("\"<") {
        steps.push(format!("replace the values in angle brackets in {name}"));
    } else if text.contains("\nsbd = ") {
        steps.push(format!("enter the WWID of the disk for SBD in {name}"));
    }
    secrets += &blueprint::new_secrets(&site);
    if let Some(primary) = &args.follow {
        let (primary, own) = (primary.display(), file_name(&args.output));
        steps.push(format!(
            "give {name} the [services], [accounts] and [mariadb] of {primary}"
        ));
        steps.push(format!(
            "add [other_site] with file = \"{own}\" to {primary}, and run `quorate up {primary}`"
        ));
    }
    create_all(&[(&args.output, &text), (&secrets_path, &secrets)])?;
    context.say(&format!("Wrote {name} and {}.", secrets_path.display()));
    steps.push(format!(
        "review {name}, then run `quorate up --plan {name}`"
    ));
    context.note(&format!("Next:\n  {}", steps.join("\n  ")));
    Ok(Exit::Done)
}

fn parse_address(text: &str) -> Result<IpAddr> {
    let invalid = || {
        Error::new(
            ErrorCode::Usage,
            format!("`{text}` is not an IP address"),
            "write a host as NAME=10.0.0.1",
        )
    };
    text.parse().map_err(|_| invalid().exit(Exit::Usage))
}

/// An address of the same IP version as `like`.
fn resolve(name: &str, like: IpAddr) -> Option<IpAddr> {
    let mut all = (name, 0).to_socket_addrs().ok()?.map(|it| it.ip());
    all.find(|it| it.is_ipv4() == like.is_ipv4() && !it.is_loopback())
}
