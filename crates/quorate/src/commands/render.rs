//! `quorate render SITE DIRECTORY`: the files that `up` would write, for other deployment tools.

use std::fs::{self, DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use quorate_client::configure::write_new_private;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_site::{client, firewall, render};

use crate::site_files::{NewSecrets, SiteFiles, site_error, unwritable};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The site file.
    site: PathBuf,
    /// A new or empty directory. It gets a tree for each host, `cluster.crm`, `firewall.nft`, and `owners.txt` with each file's owner and mode.
    directory: PathBuf,
    /// Write the settings with which applications, compute hosts and other deployment tools use the site's database and brokers.
    #[arg(long)]
    client: bool,
}

/// Writes the files.
pub fn run(args: Args, context: &Context) -> Result {
    let root = &args.directory;
    if fs::read_dir(root).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(Error::new(
            ErrorCode::FileExists,
            format!("{} is not empty", root.display()),
            "give a new or empty directory",
        ));
    }
    let SiteFiles {
        site,
        secrets,
        configuration,
        ..
    } = SiteFiles::read(&args.site, NewSecrets::Save)?;
    if let Some(name) = site.assumed_distribution() {
        context.note(&format!(
            "The files are for {name}. If the hosts run something else, set `distribution` in the site file."
        ));
    }
    let mut files = Vec::new();
    if args.client {
        files = client::files(&site, &secrets).map_err(site_error)?;
        if site.admits_no_clients() {
            eprintln!(
                "warning: the site refuses these clients until `client_networks` in [security] names their network"
            );
        }
    }
    for host in site.hosts.keys().filter(|_| !args.client) {
        for mut file in render::all_files(&site, &secrets, host) {
            file.path.insert_str(0, host);
            files.push(file);
        }
    }
    let created = DirBuilder::new().recursive(true).mode(0o700).create(root);
    created.map_err(|error| unwritable(root, &error))?;
    let mut owners = String::new();
    for file in &files {
        write(&root.join(&file.path), &file.text, file.mode)?;
        owners += &format!(
            "{:04o} {}:{} {}\n",
            file.mode, file.user, file.group, file.path
        );
    }
    if !args.client {
        let parts = render::parts(&site, &secrets, configuration.as_deref());
        let nodes = site.hosts.keys().map(|host| format!("node {host}\n"));
        let is_listed =
            |line: &String| parts.iter().any(|part| part.text.contains(line.trim_end()));
        let mut text: String = nodes.filter(|line| !is_listed(line)).collect();
        text.extend(parts.iter().map(|part| part.text.as_str()));
        write(&root.join("cluster.crm"), &text, 0o600)?;
    }
    let has_ports = !args.client && !firewall::ports(&site).is_empty();
    if has_ports {
        write(&root.join("firewall.nft"), &firewall::rules(&site), 0o644)?;
    }
    write(&root.join("owners.txt"), &owners, 0o644)?;
    context.say(&format!(
        "Wrote {} files to {}. Some contain secrets.",
        files.len() + 1 + usize::from(!args.client) + usize::from(has_ports),
        root.display()
    ));
    Ok(Exit::Done)
}

fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    path.parent()
        .map_or(Ok(()), fs::create_dir_all)
        .and_then(|()| write_new_private(path, text))
        .and_then(|()| fs::set_permissions(path, Permissions::from_mode(mode)))
        .map_err(|error| unwritable(path, &error))
}
