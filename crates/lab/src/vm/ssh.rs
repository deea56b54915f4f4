//! Commands reach a virtual machine by ssh, on a network of its own that no fault touches.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use quorate_shell::Transport;

use crate::error::{IoContext, LabError};
use crate::host::Host;
use crate::layout::{Layout, Link};
use crate::run::{self, run};

/// Writes the keys and the client's configuration.
pub(super) fn prepare(layout: &Layout, hosts: &[Host]) -> Result<(), LabError> {
    let dir = layout.dir();
    for key in ["key", "host_key"] {
        let generate = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f"];
        run(run::command(generate).arg(dir.join(key)))?;
    }
    let public = dir.join("host_key.pub");
    let public = fs::read_to_string(&public).io("cannot read", &public)?;
    let mut config = String::new();
    for host in hosts {
        let address = host.address(Link::Admin);
        let _ = writeln!(config, "Host {}\n  HostName {address}", host.name());
    }
    let _ = write!(
        config,
        "Host *\n  User root\n  BatchMode yes\n  LogLevel ERROR\n  IdentityFile {0}/key\n  UserKnownHostsFile {0}/known_hosts\n  \
         KexAlgorithms curve25519-sha256\n  ConnectTimeout 20\n  ServerAliveInterval 10\n  StreamLocalBindUnlink yes\n  \
         ControlMaster auto\n  ControlPath {0}/%n/ssh\n  ControlPersist yes\n",
        dir.display()
    );
    for (name, text) in [
        ("ssh_config", config),
        ("known_hosts", format!("* {public}")),
    ] {
        fs::write(dir.join(name), text).io("cannot write", dir.join(name))?;
    }
    Ok(())
}

/// A prefix that runs ssh in the lab's network. The connection that it leaves open ends with the boot or with the lab.
fn client(host: &Host) -> Result<Command, LabError> {
    if !host.powered()? {
        return Err(LabError::PoweredOff {
            host: host.name().to_owned(),
        });
    }
    let layout = host.layout();
    let mut command = run::command(["sh", "-c"]);
    command
        .arg("mkdir -p \"$1\" && echo $$ >\"$1/cgroup.procs\" || exit 125; shift; exec nsenter \"$@\"")
        .arg("exec")
        .arg(layout.cgroup()?.join(format!("ssh+{}", host.name())))
        .arg(format!("--net={}", layout.namespace_file().display()));
    Ok(command)
}

fn config(host: &Host) -> PathBuf {
    host.layout().dir().join("ssh_config")
}

/// Whether a connection to this boot of the machine is open.
pub(crate) fn is_connected(host: &Host) -> bool {
    host.dir().join("ssh").exists()
}

/// A command that runs in the machine.
pub(crate) fn command<S: AsRef<OsStr>>(
    host: &Host,
    words: impl IntoIterator<Item = S>,
) -> Result<Command, LabError> {
    let texts = words.into_iter();
    let texts = Vec::from_iter(texts.map(|word| word.as_ref().to_string_lossy().into_owned()));
    let words = Vec::from_iter(["exec"].into_iter().chain(texts.iter().map(String::as_str)));
    let ssh = Transport::Ssh {
        config: Some(config(host)),
        options: Vec::new(),
    };
    let mut command = client(host)?;
    command.args(ssh.words(host.name(), host.name(), &words));
    Ok(command)
}

/// A socket on this machine that leads to one in the virtual machine, until that reboots.
pub(crate) fn forward_socket(host: &Host, inside: &str) -> Result<PathBuf, LabError> {
    host.run(["true"])?;
    let socket = host.dir().join("forwarded");
    let both = format!("{}:{inside}", socket.display());
    let mut command = client(host)?;
    command.args(["ssh", "-F"]).arg(config(host));
    run(command.args(["-O", "forward", "-L", &both, host.name()]))?;
    Ok(socket)
}
