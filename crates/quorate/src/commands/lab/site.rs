//! The commands that build a site on a new lab's hosts.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_lab::{BMC_PASSWORD, BMC_USER, Host, Lab, Link, VIRTUAL_ADDRESS};

/// Changes a blueprint for the lab: its BMCs need cipher suite 3, and its hosts share one machine's memory.
const FIT_TO_LAB: &str = r"-e 's/lanplus = true/&, cipher = 3/' -e '/^.sizes.$/a memory_gb = 1'";

/// A word for the shell, in quotes only if it needs them.
pub fn word(text: impl AsRef<Path>) -> String {
    quorate_shell::word(&text.as_ref().to_string_lossy())
}

/// The name of this program if `PATH` finds it, or else its path.
fn program() -> PathBuf {
    let own = std::env::current_exe().unwrap_or_else(|_| "quorate".into());
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).find_map(|it| it.join("quorate").canonicalize().ok());
    match found.as_ref() == Some(&own) {
        true => "quorate".into(),
        false => own,
    }
}

/// The hosts have this machine's packages, and no network to install others.
fn missing_packages() -> Vec<String> {
    let is_installed = |name: &str| {
        let mut query = Command::new("dpkg-query");
        let output = query
            .args(["-W", "-f", "${db:Status-Status}", name])
            .output();
        output.is_ok_and(|output| output.stdout == b"installed")
    };
    let mut packages =
        quorate_site::blueprint::openstack_packages(&quorate_lab::own_distribution());
    packages.retain(|name| !is_installed(name));
    packages
}

/// Lines for a shell.
pub struct Commands {
    pub quorate: String,
    pub own_lab: String,
    pub blueprint: String,
    pub up: String,
}

impl Commands {
    /// `kind` is the blueprint with its option for the servers. `None` without three hosts.
    pub fn of(lab: &Lab, kind: &str, detection_ms: u32) -> Option<Self> {
        let ([first, second, third], directory) = (
            lab.hosts()
                .first_chunk()?
                .each_ref()
                .map(|it| format!("{}={}", it.name(), it.address(Link::Service))),
            lab.dir(),
        );
        let own_lab = format!("{} {}", program().display(), super::words_for(lab));
        let (quorate, site) = (word(program()), word(directory.join("site.toml")));
        let [link1, link2] = [Link::Link1, Link::Link2].map(Link::network);
        let blueprint = format!(
            "echo {BMC_PASSWORD} | {quorate} blueprint {kind} {first},{second} --tiebreaker {third} --vip {VIRTUAL_ADDRESS} \
             --heartbeat {link1}.0/24,{link2}.0/24 --bmc-user {BMC_USER} --bmc-password-file - --output {site}\n  \
             sed -i {FIT_TO_LAB} -e '/^detection_ms/s/1000/{detection_ms}/' {site}"
        );
        let up = format!(
            "{quorate} up {site} --yes --via {}",
            quorate_shell::quote(&format!("{own_lab} exec {{node}} --"))
        );
        Some(Self {
            quorate,
            own_lab,
            blueprint,
            up,
        })
    }
}

/// The text for the operator. Its indented lines can be pasted into a shell.
pub fn instructions(lab: &Lab, has_mirror: bool) -> String {
    let Some(Commands {
        own_lab,
        blueprint,
        up,
        ..
    }) = Commands::of(lab, "openstack --controllers", 3000)
    else {
        return "An OpenStack site needs a lab of three hosts.".to_owned();
    };
    let instead = if has_mirror { "" } else { " instead" };
    let mut text =
        format!("To build an OpenStack control plane{instead}, which takes a few minutes:\n");
    let missing = missing_packages().join(" ");
    if !missing.is_empty() && !has_mirror {
        let hosts = Vec::from_iter(lab.hosts().iter().map(Host::name)).join(" ");
        text += &format!(
            "  # The hosts use this machine's packages. Their services need not run here.\n  \
             DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends {missing} </dev/null\n  \
             {own_lab} up {hosts} >/dev/null 2>&1\n"
        );
    }
    text + &format!(
        "  {blueprint}\n  {up}\n  {own_lab} exec {} -- quorate status",
        lab.hosts()[2].name()
    )
}
