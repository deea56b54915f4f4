//! What the operator does with `quorate blueprint` and `quorate up`.

use std::path::Path;
use std::process::Stdio;

use quorate_lab::run::{output, run};
use quorate_lab::vm::{DATA_DISK, SBD_DISK};
use quorate_lab::{BMC_PASSWORD, BMC_USER, IoContext, Lab, LabError, Link, VIRTUAL_ADDRESS};

use super::failure;
use super::plan::Stage;
use crate::client::Target;
use crate::workstation::Workstation;

/// A profile as an operator might have: it confines the server to the system's directories, so it denies /dbmnt.
const APPARMOR_PROFILE: &str = "/usr/sbin/mariadbd flags=(attach_disconnected) {
  capability, network, signal, unix,
  /{dev,etc,lib,lib64,proc,run,sys,tmp,usr,var}/{,**} rwmk,
  include if exists <local/usr.sbin.mariadbd>
}
";

/// The blueprint's text, and what suits emulated processors in its place.
const FOR_THE_LAB: [(&str, &str); 6] = [
    ("detection_ms = 1000", "detection_ms = 5000"),
    (
        "\"/dev/watchdog\"",
        "\"/dev/watchdog\"\nwatchdog_counts = true",
    ),
    (
        "lanplus = true",
        "lanplus = true, cipher = 3, pcmk_off_retries = 1, pcmk_off_timeout = \"30s\", pcmk_status_timeout = \"30s\"",
    ),
    ("size = \"80%\"", "size = \"50%\""),
    ("mysql_id = 306", "mysql_id = 306\nsbd_timeout_s = 10"),
    (
        "\n[mariadb]",
        "\n[mariadb]\ninnodb_buffer_pool_size = \"32M\"\ninnodb_log_file_size = \"8M\"",
    ),
];

/// The operator's site file, and the commands that use it.
pub struct Site<'a> {
    lab: &'a Lab,
    pub workstation: Workstation,
}

/// The site file for [`Stage::Bmc`], from which those of the other stages are made.
const FIRST_FILE: &str = "first.toml";

impl<'a> Site<'a> {
    /// A restored site, with `program` on its hosts. Otherwise it is built.
    pub fn open(lab: &'a Lab, program: &Path, say: &dyn Fn(&str)) -> Result<Self, LabError> {
        let workstation = Workstation::open(lab, program)?;
        if !workstation.path(FIRST_FILE).exists() {
            say("quorate blueprint shared-disk-mysql, and quorate up site.toml");
            let site = Self::write(lab, program)?;
            return site.build(say).map(|()| site);
        }
        let site = Self { lab, workstation };
        site.lengthen_host_names()?;
        let own = run(quorate_lab::run::command(["sha256sum"]).arg(program))?;
        let installed = lab.hosts()[0].run(["sha256sum", "/usr/sbin/quorate"])?;
        if own.split(' ').next() != installed.split(' ').next() {
            site.up(&[])?;
        }
        Ok(site)
    }

    /// SBD must watch the slot with the node's name, and not the host's.
    fn lengthen_host_names(&self) -> Result<(), LabError> {
        let mut servers = self.lab.hosts()[..2].iter();
        servers.try_for_each(|host| {
            host.run(["hostname", &format!("{}.example.org", host.name())])
                .map(drop)
        })
    }

    /// Writes the site file.
    pub fn write(lab: &'a Lab, program: &Path) -> Result<Self, LabError> {
        let workstation = Workstation::open(lab, program)?;
        let hosts = lab.hosts().iter();
        let hosts = Vec::from_iter(
            hosts.map(|host| format!("{}={}", host.name(), host.address(Link::Service))),
        );
        let networks = [Link::Link1, Link::Link2].map(|link| format!("{}.0/24", link.network()));
        workstation.write("bmc-password", BMC_PASSWORD)?;
        let mut blueprint =
            workstation.quorate(&["blueprint", "shared-disk-mysql", "--disks", DATA_DISK]);
        blueprint.args(["--servers", &hosts[..2].join(",")]);
        blueprint.args(hosts.get(2).map(|witness| format!("--witness={witness}")));
        blueprint.args(["--vip", VIRTUAL_ADDRESS, "--heartbeat", &networks.join(",")]);
        run(blueprint.args([
            "--bmc-user",
            BMC_USER,
            "--bmc-password-file",
            "bmc-password",
        ]))?;
        for (old, new) in FOR_THE_LAB {
            workstation.edit("site.toml", old, new)?;
        }
        workstation.admit_clients()?;
        let text = workstation
            .read("site.toml")?
            .replace("# watchdog =", "watchdog =");
        workstation.write(FIRST_FILE, &text)?;
        let site = Self { lab, workstation };
        site.describe(site.first_stage())?;
        Ok(site)
    }

    /// Two servers without a witness have only SBD.
    pub fn first_stage(&self) -> Stage {
        match self.lab.hosts().len() {
            2 => Stage::Sbd,
            _ => Stage::Bmc,
        }
    }

    /// Builds everything from empty disks, after it has seen `up` refuse a disk that is not empty.
    pub fn build(&self, say: &dyn Fn(&str)) -> Result<(), LabError> {
        let servers = &self.lab.hosts()[..2];
        let disk = format!("/dev/disk/by-id/scsi-{DATA_DISK}");
        servers[0].run(["mkswap", &disk])?;
        let refused = output(&mut self.workstation.up(&["--yes"]))?;
        if refused.status.success()
            || servers[0]
                .run(["blkid", "-p", "-o", "value", "-s", "TYPE", &disk])?
                .trim()
                != "swap"
        {
            return Err(failure("`quorate up` used a disk that had a signature"));
        }
        say(&format!(
            "with a signature on the disk: {}",
            String::from_utf8_lossy(&refused.stderr).trim()
        ));
        servers[0].run(["wipefs", "--all", &disk])?;
        for host in servers {
            host.write("/etc/apparmor.d/usr.sbin.mariadbd", APPARMOR_PROFILE)?;
            host.run(["apparmor_parser", "-r", "/etc/apparmor.d/usr.sbin.mariadbd"])?;
        }
        self.lengthen_host_names()?;
        self.up(&["--plan"])?;
        self.up(&[])?;
        if self.first_stage() == Stage::Sbd {
            // On an emulated processor that also runs the database, `fence_sbd` needs over 20 s to write its message.
            servers[0].run(["quorate", "--yes", "property", "fence-delay=50s"])?;
        }
        Ok(())
    }

    pub fn up(&self, options: &[&str]) -> Result<(), LabError> {
        let mut up = self.workstation.up(&["--yes"]);
        let status = up
            .args(options)
            .stdin(Stdio::null())
            .stdout(std::io::stderr())
            .status();
        match status.io("cannot run", "quorate")?.success() {
            true => Ok(()),
            false => Err(failure("`quorate up` failed")),
        }
    }

    /// Writes the site file with the fencing of a stage.
    fn describe(&self, to: Stage) -> Result<(), LabError> {
        let mut text = self.workstation.read(FIRST_FILE)?;
        if !to.has_bmc() {
            let table = text.find("[fencing]").zip(text.find("[security]"));
            let (start, end) = table.ok_or_else(|| failure("the site file has no [fencing]"))?;
            text.replace_range(start..end, "");
        }
        if to.has_reservations() {
            text = text.replace("reservations = false", "reservations = true");
        }
        if to.has_sbd() {
            text = text.replace("# sbd = \"WWID\"", &format!("sbd = \"{SBD_DISK}\""));
        }
        self.workstation.write("site.toml", &text)
    }

    /// Changes the fencing.
    pub fn change(&self, from: Stage, to: Stage) -> Result<(), LabError> {
        self.describe(to)?;
        if !to.has_sbd() || from.has_sbd() {
            return self.up(&[]);
        }
        // This disk is erased on request.
        self.lab.hosts()[0].run(["mkswap", &format!("/dev/disk/by-id/scsi-{SBD_DISK}")])?;
        self.up(&["--format", SBD_DISK])
    }

    /// Replaces the site file with one that is imported from the running Pacemaker, and adopts that cluster.
    pub fn adopt(&self) -> Result<(), LabError> {
        let file = self.workstation.path("site.toml");
        std::fs::remove_file(&file).io("cannot remove", file)?;
        run(&mut self.workstation.import(self.lab.hosts()[0].name()))?;
        let accepted = "watchdog_counts = true";
        self.workstation
            .edit("site.toml", &format!("# {accepted}"), accepted)?;
        self.up(&["--adopt"])
    }

    /// How a client reaches the database that the blueprint defines.
    pub fn target(&self) -> Result<Target, LabError> {
        self.workstation.render_clients()?;
        Ok(Target {
            trusted: Some(self.workstation.path(Workstation::TRUSTED)),
            address: VIRTUAL_ADDRESS.to_owned(),
            port: 3306,
            user: "nova".to_owned(),
            password: self.workstation.secret("mariadb.nova")?,
            database: "nova".to_owned(),
        })
    }
}
