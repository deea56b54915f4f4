//! An operator's machine in the lab's network, with ssh access to the hosts.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_lab::run::{command, run};
use quorate_lab::{
    BMC_PASSWORD, BMC_USER, Distribution, Host, IoContext, LAB_ADDRESS, Lab, LabError, Link,
    VIRTUAL_ADDRESS,
};
use serde_json::Value;

/// A directory for site files, and commands that run in it.
#[derive(Debug)]
pub struct Workstation {
    directory: PathBuf,
    namespace: PathBuf,
    program: PathBuf,
    /// The option by which `up` reaches the hosts.
    access: [String; 2],
    /// What the hosts run, if not this machine's packages.
    distribution: Option<Distribution>,
}

/// Where clients connect: at the virtual address, or else at the load balancer in the lab's own network.
#[derive(Debug, Clone)]
pub struct WayIn {
    /// The address.
    pub address: String,
    /// It leads to the servers' entrances.
    pub is_balancer: bool,
    /// It is that of `quorate connect`, whose clients use no TLS.
    pub is_connector: bool,
}

impl WayIn {
    /// What an entrance adds to a service's port.
    pub const ENTRANCE_OFFSET: u16 = 20_000;

    /// While the directory has this file, the clients use a connector at the address in it.
    pub(crate) const CONNECTOR: &str = "connector";

    /// That of the site file in a directory.
    pub(crate) fn of(directory: &Path) -> Self {
        if let Ok(address) = fs::read_to_string(directory.join(Self::CONNECTOR)) {
            return Self {
                address,
                is_balancer: false,
                is_connector: true,
            };
        }
        let text = fs::read_to_string(directory.join("site.toml")).unwrap_or_default();
        let stated = text
            .lines()
            .find_map(|line| line.strip_prefix("address = ")?.split('"').nth(1));
        let is_balancer = stated.is_none() && text.contains("\n[entrances]");
        let address = stated
            .unwrap_or(if is_balancer {
                LAB_ADDRESS
            } else {
                VIRTUAL_ADDRESS
            })
            .to_owned();
        Self {
            address,
            is_balancer,
            is_connector: false,
        }
    }

    /// Where it has the service with this usual port.
    #[must_use]
    pub fn port(&self, usual: u16) -> u16 {
        usual
            + if self.is_balancer {
                Self::ENTRANCE_OFFSET
            } else {
                0
            }
    }
}

/// The clients are modules of the distribution's own Python.
pub(crate) const PYTHON: &str = "/usr/bin/python3";

/// Arguments: a root file system and a command. It runs there, in the present directory.
const IN_ROOT: &str = r#"set -e; root=$1; shift
    mount --rbind /dev "$root/dev"; mount -t proc proc "$root/proc"
    for directory in dev/shm tmp var/tmp; do mount -t tmpfs tmpfs "$root/$directory"; done
    mount --mkdir --bind "$PWD" "$root$PWD"
    exec unshare --root="$root" --wd="$PWD" "$@""#;

impl Workstation {
    /// The ssh configuration, in the directory.
    pub const SSH_CONFIG: &str = "ssh_config";
    /// The site's CAs, in the directory.
    pub const TRUSTED: &str = "ca.pem";

    /// Starts sshd on every host that is not a virtual machine. `program` is the `quorate` that the operator has.
    pub fn open(lab: &Lab, program: &Path) -> Result<Self, LabError> {
        let directory = Self::directory(lab);
        fs::create_dir_all(&directory).io("cannot create", &directory)?;
        let mut workstation = Self {
            access: ["--ssh-config", Self::SSH_CONFIG].map(String::from),
            namespace: lab.namespace_file(),
            program: program.canonicalize().io("cannot find", program)?,
            distribution: lab.distribution()?,
            directory,
        };
        if lab.array().is_some() {
            let (program, dir) = (workstation.program.display(), lab.dir());
            let state = dir.parent().unwrap_or(&dir).display();
            let via = format!(
                "{program} lab --name {} --state {state} exec {{node}} --",
                lab.name()
            );
            workstation.access = ["--via".to_owned(), via];
            return Ok(workstation);
        }
        if !workstation.path("known_hosts").exists() {
            for key in ["key", "host_key"] {
                let generate = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key];
                run(&mut workstation.command(generate))?;
            }
            lab.hosts()
                .iter()
                .try_for_each(|host| workstation.admit(host))?;
        }
        // A restored lab has the keys, but in another directory.
        if workstation
            .read(Self::SSH_CONFIG)
            .is_ok_and(|it| it.contains(&*workstation.path("key").to_string_lossy()))
        {
            return Ok(workstation);
        }
        let mut config = String::new();
        for host in lab.hosts() {
            config += &format!(
                "Host {}\n  HostName {}\n",
                host.name(),
                host.address(Link::Service)
            );
        }
        let here = workstation.directory.display();
        config += &format!(
            "Host *\n  User root\n  IdentityFile {here}/key\n  UserKnownHostsFile {here}/known_hosts\n"
        );
        workstation.write(Self::SSH_CONFIG, &config)?;
        workstation.write(
            "known_hosts",
            &format!("* {}", workstation.read("host_key.pub")?),
        )?;
        Ok(workstation)
    }

    pub(crate) fn directory(lab: &Lab) -> PathBuf {
        lab.dir().join("workstation")
    }

    /// Downloads the packages of `site.toml` into the hosts' mirror. An invalid file is left for `up` to report.
    pub fn provide_packages(&self) -> Result<(), LabError> {
        let site = quorate_site::file::Site::parse("site.toml", &self.read("site.toml")?);
        match (&self.distribution, site) {
            (Some(distribution), Ok(site)) => {
                distribution.provide(&quorate_site::blueprint::packages(&site))
            }
            _ => Ok(()),
        }
    }

    /// Installs a test's own tools on a bare host.
    pub fn install(&self, host: &Host, packages: &[&str]) -> Result<(), LabError> {
        let Some(distribution) = &self.distribution else {
            return Ok(());
        };
        distribution.provide(packages)?;
        let script = r#"apt-get update && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "$@" && sync -f /root"#;
        host.run([&["sh", "-c", script, "sh"], packages].concat())
            .map(drop)
    }

    fn admit(&self, host: &Host) -> Result<(), LabError> {
        host.shell("install -d -m 700 /root/.ssh; install -m 600 /dev/null /etc/ssh/lab_key")?;
        host.write("/root/.ssh/authorized_keys", &self.read("key.pub")?)?;
        host.write("/etc/ssh/lab_key", &self.read("host_key")?)?;
        host.write(
            "/etc/ssh/sshd_config",
            "HostKey /etc/ssh/lab_key\nUsePAM yes\nSubsystem sftp internal-sftp\n",
        )?;
        host.shell("systemctl -q enable --now ssh && sync -f /root")
            .map(drop)
    }

    /// Lets a host log in to the others, as the workstation does.
    pub fn share_access(&self, host: &Host) -> Result<(), LabError> {
        host.shell("install -m 600 /dev/null /root/.ssh/id_ed25519")?;
        host.write("/root/.ssh/id_ed25519", &self.read("key")?)?;
        host.write("/root/.ssh/known_hosts", &self.read("known_hosts")?)
    }

    /// A file of the directory.
    #[must_use]
    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Reads a file of the directory.
    pub fn read(&self, name: &str) -> Result<String, LabError> {
        fs::read_to_string(self.path(name)).io("cannot read", self.path(name))
    }

    /// Writes a file of the directory.
    pub fn write(&self, name: &str, text: &str) -> Result<(), LabError> {
        fs::write(self.path(name), text).io("cannot write", self.path(name))
    }

    /// Replaces text in a file of the directory; the text must be there.
    pub fn edit(&self, name: &str, old: &str, new: &str) -> Result<(), LabError> {
        let text = self.read(name)?;
        if !text.contains(old) {
            let what = format!("{name} does not contain `{old}`");
            return Err(LabError::Client { what });
        }
        self.write(name, &text.replace(old, new))
    }

    /// A command that runs in the directory and in the lab's network.
    pub fn command<S: AsRef<std::ffi::OsStr>>(
        &self,
        words: impl IntoIterator<Item = S>,
    ) -> Command {
        let mut command = command(["nsenter"]);
        command.arg(format!("--net={}", self.namespace.display()));
        command.args(words).current_dir(&self.directory);
        command.env("XDG_STATE_HOME", self.directory.join("state"));
        command
    }

    /// Python with the OpenStack libraries of the hosts' release. `name` tells its queues from those of other clients.
    pub fn python(&self, name: &str) -> Result<Command, LabError> {
        let mut command = match &self.distribution {
            None => self.command([PYTHON]),
            Some(distribution) => {
                let mut command = self.command(["unshare", "--mount", "sh", "-c", IN_ROOT, "sh"]);
                command.arg(
                    distribution
                        .with_packages(&crate::saved::openstack_packages(&distribution.name))?,
                );
                command.arg(PYTHON);
                command
            }
        };
        command
            .env("no_proxy", "*")
            .env("OSLO_LOCK_PATH", &self.directory)
            .env("OS_OSLO_MESSAGING_RABBIT__PROCESSNAME", name);
        Ok(command)
    }

    /// The operator's `quorate`.
    #[must_use]
    pub fn quorate(&self, arguments: &[&str]) -> Command {
        let mut command = self.command([&self.program]);
        command.args(arguments);
        command
    }

    /// `quorate up site.toml`.
    #[must_use]
    pub fn up(&self, options: &[&str]) -> Command {
        if let Err(error) = self.provide_packages() {
            eprintln!("warning: the hosts' mirror may lack packages: {error}");
        }
        let mut command = self.quorate(&["up", "site.toml"]);
        command.args(&self.access).args(options);
        command
    }

    /// Runs `quorate up --yes`, with its progress on standard error.
    pub fn build(&self) -> Result<(), LabError> {
        let status = self.up(&["--yes"]).stdout(std::io::stderr()).status();
        match status.io("cannot run", &self.program)?.success() {
            true => Ok(()),
            false => Err(crate::wait::failure("`quorate up` failed")),
        }
    }

    /// `quorate import --from HOST`.
    #[must_use]
    pub fn import(&self, host: &str) -> Command {
        let mut command = self.quorate(&["import", "--from", host]);
        command.args(&self.access);
        command
    }

    /// The changes that `quorate up` reports.
    pub fn changes(&self, options: &[&str]) -> Result<Vec<Value>, LabError> {
        let output = quorate_lab::run::output(self.up(options).arg("--json"))?;
        let text = String::from_utf8_lossy(&output.stdout);
        let mut report: Value = serde_json::from_str(&text).unwrap_or_default();
        match report["changes"].take() {
            Value::Array(changes) => Ok(changes),
            _ => Err(LabError::Client {
                what: format!("`quorate up` failed: {}", text.replace("\\n", "\n")),
            }),
        }
    }

    /// Writes `site.toml` with `quorate blueprint`, and adapts it to the lab's BMCs.
    pub fn blueprint(
        &self,
        kind: &str,
        controllers: &[&Host],
        tiebreaker: Option<&Host>,
    ) -> Result<(), LabError> {
        let named = |host: &&Host| format!("{}={}", host.name(), host.address(Link::Service));
        let networks = [Link::Link1, Link::Link2].map(|link| format!("{}.0/24", link.network()));
        self.write("bmc-password", BMC_PASSWORD)?;
        let mut command = self.quorate(&["blueprint", kind, "--vip", VIRTUAL_ADDRESS]);
        command.args([
            if kind == "mariadb" {
                "--servers"
            } else {
                "--controllers"
            },
            &Vec::from_iter(controllers.iter().map(named)).join(","),
        ]);
        command.args(
            tiebreaker
                .iter()
                .map(|host| format!("--tiebreaker={}", named(host))),
        );
        command.args(["--heartbeat", &networks.join(",")]);
        run(command.args([
            "--bmc-user",
            BMC_USER,
            "--bmc-password-file",
            "bmc-password",
        ]))?;
        self.fit_to_lab()?;
        self.edit("site.toml", "lanplus = true", "lanplus = true, cipher = 3")
    }

    /// Adapts a blueprint's clients, sizes and distribution.
    pub(crate) fn fit_to_lab(&self) -> Result<(), LabError> {
        self.admit_clients()?;
        // The hosts share one machine. An earlier release's blueprint has no [sizes].
        self.write(
            "site.toml",
            &self
                .read("site.toml")?
                .replace("[sizes]", "[sizes]\ncores = 2\nmemory_gb = 1\ndisk_gb = 4")
                .replace("# max_connections", "max_connections"),
        )?;
        // `render` asks no host, and assumes the newest release.
        let name = self.distribution.as_ref().map(|it| it.name.clone());
        let name = name.unwrap_or_else(quorate_lab::own_distribution);
        if name != quorate_lab::DISTRIBUTIONS[0] {
            let text = self.read("site.toml")?;
            self.write("site.toml", &text.replace("\"auto\"", &format!("{name:?}")))?;
        }
        Ok(())
    }

    /// Lets the workstation reach the database and the brokers. An earlier release's blueprint has no such setting.
    pub fn admit_clients(&self) -> Result<(), LabError> {
        let own = format!("client_networks = [{LAB_ADDRESS:?}]");
        self.write(
            "site.toml",
            &self
                .read("site.toml")?
                .replace("client_networks = []", &own),
        )
    }

    /// Writes the files of `quorate render --client` to `client`, and its CAs to [`Self::TRUSTED`].
    pub fn render_clients(&self) -> Result<(), LabError> {
        let _ = fs::remove_dir_all(self.path("client"));
        run(&mut self.quorate(&["render", "site.toml", "client", "--client"]))?;
        let new = self.path("client/ca.pem");
        match new.exists() {
            true => fs::rename(&new, self.path(Self::TRUSTED)).io("cannot move", &new),
            false => Ok(()),
        }
    }

    /// A host's settings for a client on the workstation, which must not write to this machine's /etc.
    #[must_use]
    pub fn with_own_ca(&self, settings: &str) -> String {
        settings.replace(
            "/etc/ssl/quorate/ca.pem",
            &self.path(Self::TRUSTED).to_string_lossy(),
        )
    }

    /// Sets the detection time in `site.toml`.
    pub fn set_detection(&self, detection_ms: u64) -> Result<(), LabError> {
        self.edit(
            "site.toml",
            "detection_ms = 1000",
            &format!("detection_ms = {detection_ms}"),
        )
    }

    /// Removes a table of the blueprint from `site.toml`.
    pub fn remove_table(&self, head: &str) -> Result<(), LabError> {
        let text = self.read("site.toml")?;
        let tables = text.split("\n\n").filter(|it| !it.starts_with(head));
        self.write("site.toml", &Vec::from_iter(tables).join("\n\n"))
    }

    /// The virtual address in `site.toml`.
    #[must_use]
    pub fn virtual_address(&self) -> String {
        self.way_in().address
    }

    /// Where the clients of `site.toml` connect.
    #[must_use]
    pub fn way_in(&self) -> WayIn {
        WayIn::of(&self.directory)
    }

    /// Runs bash here, with the operator's program as `quorate`. `$access` is the option with which `up` reaches the hosts. Returns its output.
    pub fn shell(
        &self,
        line: &str,
        variables: &std::collections::BTreeMap<String, String>,
    ) -> Result<String, LabError> {
        let script = format!(
            "quorate() {{ \"$program\" \"$@\"; }}\n{}\n{line}",
            include_str!("../assets/host.sh")
        );
        let mut command = self.command(["timeout", "1800", "bash", "-c", &script]);
        run(command
            .envs(variables)
            .env("program", &self.program)
            .env("access", self.access.join("="))
            .env("address", self.way_in().address))
    }

    /// A value from the site's secrets file, as `quorate` generated it.
    pub fn secret(&self, name: &str) -> Result<String, LabError> {
        let text = self.read("site.secrets.toml")?;
        let start = format!("\"{name}\" = ");
        let value = text.lines().find_map(|line| line.strip_prefix(&start));
        Ok(value.unwrap_or_default().trim_matches('"').to_owned())
    }
}
