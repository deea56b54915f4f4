//! What the operator does: a command, a change of the site's files, or the generated administrator's work.

use std::fmt;
use std::process::{Command, Stdio};

use quorate_lab::{Host, Lab, LabError};
use serde::{Deserialize, Serialize};

use super::advice::status;
use crate::Workstation;
use crate::backup::Administrator;
use crate::dice::Dice;
use crate::wait::failure;

/// A command that takes longer hangs.
const LIMIT_MS: u64 = 600_000;
const UP: &str = "quorate up";

/// Each with the command that undoes it. Commands that declare a host off or lost, such as `fence confirm`, are left out.
#[rustfmt::skip]
const COMMANDS: &[(&str, &str)] = &[
    ("stop RESOURCE", "start RESOURCE"), ("restart RESOURCE", ""), ("restart RESOURCE --node HOST", ""),
    ("move RESOURCE HOST", "clear RESOURCE"), ("ban RESOURCE HOST", "clear RESOURCE"), ("cleanup", ""), ("reprobe", ""),
    ("standby HOST", "online HOST"), ("reboot HOST", "online HOST"), ("maintenance on", "maintenance off"), ("maintenance on HOST", "maintenance off HOST"),
    ("fence HOST", ""), ("fence HOST --off", "fence HOST --on"), ("fence check HOST --reset", ""), ("drill leader-killed -r address", ""),
    ("galera switchover", ""), ("database backup", ""), ("database verify --restore", ""), ("database repair", ""), ("database acknowledge", ""),
    ("database claim", ""), ("database restore --to latest", ""), ("database import /root/soak.sql --database soak=soakNUMBER", ""),
    ("configure primitive soak Dummy", "configure delete soak"), ("property batch-limit=9NUMBER", ""), ("apply /root/soak.crm", ""), ("backup", ""),
    ("restore", "up"), ("configure rsc_ticket soak-ticket soak: RESOURCE && quorate ticket grant soak", "ticket revoke soak; quorate configure delete soak-ticket"), ("token create", ""), ("client add soakNUMBER --out /root/soakNUMBER.pem", "client revoke soakNUMBER"),
    ("certificate rotate", ""), ("renew --force", ""), ("leave", "up"), ("remove HOST", "up"), ("standby HOST && quorate tool crm_resource --wait && quorate remove HOST", "up"), ("standby $(hostname) && quorate tool crm_resource --wait && quorate leave", "up"), ("up", ""), ("up --upgrade", ""),
];
/// A site without problems has no reason to refuse these.
const ALWAYS_POSSIBLE: &[&str] = &[
    "database backup",
    "database verify",
    "database restore",
    "galera switchover",
    "standby",
    "cleanup",
    "reprobe",
    "renew",
];
/// What two of the commands read.
const INPUTS: &str = "timeout 9 quorate show >/root/soak.crm
printf 'CREATE DATABASE soak;\\nUSE soak;\\nCREATE TABLE t (n INT PRIMARY KEY);\\nINSERT INTO t VALUES (1);\\n' >/root/soak.sql";

/// Tables of the site file, each with a line for it.
#[rustfmt::skip]
const SETTINGS: &[(&str, &str)] = &[
    ("", "boot_timeout_s = 5NUMBER"), ("", "detection_ms = 30NUMBER"), ("[mariadb]", "max_connections = 20NUMBER"), ("[mariadb]", "wsrep_provider_options = 'gcache.size=1NUMBERM'"),
    ("[sizes]", "memcached_mb = 1NUMBER"), ("[galera]", "read_port = 34NUMBER"), ("[galera]", "commit_timeout_s = 14"), ("[watch]", "restart_after_s = 25"),
    ("[backup]", "retention = 'NUMBERd'"), ("[backup]", "schedule = 'NUMBERm'"), ("[security]", "client_networks = ['10.78.0.0/24', '10.78.NUMBER.0/24']"),
    ("[security]", "firewall = false"), ("[security]", "firewall = true"), ("[security]", "token_key_rotation = 'NUMBERd'"),
    ("[services.soakNUMBER]", "read_only = ['readerNUMBER']"),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Work {
    Command {
        host: String,
        line: String,
        back: String,
    },
    Setting {
        file: String,
        table: String,
        line: String,
    },
    Administrator {
        seed: u64,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Action {
    #[serde(flatten)]
    pub work: Work,
    /// When the operator presses Ctrl-C.
    pub interrupt_ms: Option<u64>,
}

impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.work {
            Work::Command { host, line, .. } => write!(out, "{host}# quorate {line}"),
            Work::Setting { table, line, .. } => write!(out, "up with {table} {line}"),
            Work::Administrator { seed } => write!(out, "administrator {seed}"),
        }?;
        self.interrupt_ms
            .map_or(Ok(()), |it| write!(out, ", Ctrl-C after {it} ms"))
    }
}

/// The line replaces the one with its key.
fn with_setting(text: &str, table: &str, line: &str) -> String {
    let mut lines = Vec::from_iter(
        text.lines()
            .filter(|it| it.split(" =").next() != line.split(" =").next()),
    );
    match lines.iter().position(|it| *it == table) {
        _ if table.is_empty() => lines.insert(0, line),
        Some(at) => lines.insert(at + 1, line),
        None => lines.extend([table, line]),
    }
    lines.join("\n") + "\n"
}

/// Runs commands as the operator types them, and answers their questions with yes.
#[derive(Clone, Copy)]
pub struct Operator<'a> {
    pub lab: &'a Lab,
    pub workstation: &'a Workstation,
}

impl Operator<'_> {
    /// Whether it succeeds. A crash or a hang is an error.
    pub fn run(self, host: &Host, line: &str, interrupt_ms: Option<u64>) -> Result<bool, LabError> {
        let limit = format!("{}e-3", interrupt_ms.unwrap_or(LIMIT_MS));
        let timeout = ["timeout", "-s", "INT", "-k", "120", &limit];
        let mut command: Command = if let Some(rest) = line.strip_prefix(UP) {
            let up = self.workstation.up(&Vec::from_iter(
                rest.split(' ')
                    .filter(|it| it.starts_with("--"))
                    .chain(["--yes"]),
            ));
            let mut command = self.workstation.command(timeout);
            command.arg(up.get_program()).args(up.get_args());
            command
        } else {
            let Ok(command) = host.command(timeout.into_iter().chain([
                "sh",
                "-c",
                &format!(
                        "cd /root; {}",
                        line.replace("quorate ", "quorate --yes ")
                            .replace("--yes tool", "tool")
                    ),
            ])) else {
                return Ok(false);
            };
            command
        };
        let output = quorate_lab::run::output(command.stdin(Stdio::null()))?;
        let errors = String::from_utf8_lossy(&output.stderr);
        eprintln!("       {}# {line}: {}", host.name(), output.status);
        errors
            .lines()
            .skip_while(|it| !it.starts_with("error"))
            .take(12)
            .for_each(|it| eprintln!("         {it}"));
        match output.status.code() {
            Some(101) => Err(failure(format!("`{line}` has crashed: {errors}"))),
            Some(124) if interrupt_ms.is_none() => Err(failure(format!(
                "`{line}` hangs after this output:\n{}{errors}",
                String::from_utf8_lossy(&output.stdout)
            ))),
            code => Ok(code == Some(0)),
        }
    }

    pub fn writer(&self) -> Result<&Host, LabError> {
        let name = self
            .lab
            .hosts()
            .iter()
            .find_map(|it| Some(status(it)["galera"][0]["writer"].as_str()?.to_owned()));
        self.lab
            .host(&name.ok_or_else(|| failure("the database has no writer"))?)
    }
}

impl Action {
    pub fn draw(dice: &mut Dice, operator: Operator<'_>) -> Result<Self, LabError> {
        let (hosts, number) = (operator.lab.hosts(), (10 + dice.below(90)).to_string());
        let setting = |file: &str, table: &str, line: &str| Work::Setting {
            file: file.to_owned(),
            table: table.replace("NUMBER", &number),
            line: line.replace("NUMBER", &number),
        };
        let work = match dice.below(10) {
            0 => Work::Administrator {
                seed: dice.below(1_000_000) as u64,
            },
            1 => {
                let secrets = operator.workstation.read("site.secrets.toml")?;
                let names = secrets
                    .lines()
                    .filter_map(|it| it.split('"').nth(1))
                    .filter(|it| {
                        ["mariadb.", "rabbitmq.", "watch."]
                            .iter()
                            .any(|kind| it.starts_with(kind))
                    });
                setting(
                    "site.secrets.toml",
                    "",
                    &format!(
                        "{:?} = \"anotherSecretOfTheSoakNUMBER\"",
                        dice.pick(&Vec::from_iter(names))
                    ),
                )
            }
            2 | 3 => {
                let (table, line) = dice.pick(SETTINGS);
                setting("site.toml", table, line)
            }
            _ => {
                let ((line, back), all) = (dice.pick(COMMANDS), status(&hosts[0]));
                let (target, resource) = (
                    dice.pick(hosts),
                    dice.pick(
                        all["resources"]
                            .as_array()
                            .ok_or_else(|| failure("status has no resources"))?,
                    ),
                );
                let fill = |text: &str| {
                    text.replace("HOST", target.name())
                        .replace("NUMBER", &number)
                        .replace("RESOURCE", resource["id"].as_str().unwrap_or_default())
                };
                let host = if line.starts_with("database") {
                    operator.writer()?
                } else {
                    *dice.pick(&Vec::from_iter(
                        hosts.iter().filter(|it| it.name() != target.name()),
                    ))
                };
                Work::Command {
                    host: host.name().to_owned(),
                    line: fill(line),
                    back: fill(back),
                }
            }
        };
        // Most commands take under a second, and `up` takes many.
        let longest_ms = if matches!(work, Work::Setting { .. }) {
            25_000
        } else {
            *dice.pick(&[200, 2000, 10_000])
        };
        Ok(Self {
            work,
            interrupt_ms: dice.chance(30).then(|| 20 + dice.below(longest_ms) as u64),
        })
    }

    /// Whether it succeeds. A refusal is no error.
    pub fn perform(&self, operator: Operator<'_>) -> Result<bool, LabError> {
        let Operator { lab, workstation } = operator;
        match &self.work {
            Work::Command { host, line, .. } => {
                let _ = lab.host(host)?.shell(INPUTS);
                operator.run(
                    lab.host(host)?,
                    &format!("quorate {line}"),
                    self.interrupt_ms,
                )
            }
            Work::Setting { file, table, line } => {
                let before = workstation.read(file)?;
                workstation.write(file, &with_setting(&before, table, line))?;
                // Not each setting suits each site.
                if quorate_lab::run::run(&mut workstation.quorate(&[
                    "check",
                    "site.toml",
                    "--no-host",
                ]))
                .is_err()
                {
                    eprintln!("       `check` refuses it");
                    workstation.write(file, &before)?;
                }
                operator.run(&lab.hosts()[0], UP, self.interrupt_ms)
            }
            Work::Administrator { seed } => {
                let limit = format!("{}e-3", self.interrupt_ms.unwrap_or(LIMIT_MS));
                let shell = |script: &str| {
                    operator.writer()?.run(["timeout", "-s", "INT", "-k", "5", &limit, "bash", "-c", &format!("mkdir -p /var/tmp/work; cd /var/tmp/work; socket=/run/mysqld/mysqld.sock\n{script}")])
                };
                Ok(Administrator {
                    shell: &shell,
                    switchover: Some(&|| ()),
                }
                .change_things(*seed)
                .is_ok())
            }
        }
    }

    /// Whether only a fault could excuse its failure.
    pub fn must_succeed(&self) -> bool {
        self.interrupt_ms.is_none()
            && matches!(&self.work, Work::Command { line, .. } if ALWAYS_POSSIBLE.iter().any(|it| line.starts_with(it)))
    }

    /// What the operator knows to be left: taking a command back, or repeating an `up` that has not finished.
    pub fn sequel(&self, has_succeeded: bool) -> Option<String> {
        match &self.work {
            Work::Command { back, .. } if !back.is_empty() => Some(format!("quorate {back}")),
            Work::Command { line, .. } if line.starts_with("up") && !has_succeeded => {
                Some(format!("quorate {line}"))
            }
            Work::Setting { .. } if !has_succeeded => Some(UP.to_owned()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_setting_replaces_its_key_and_gets_its_table() {
        let with = |table, line| super::with_setting("a = 1\n\n[t]\nb = 1\n", table, line);
        assert_eq!(with("", "a = 2"), "a = 2\n\n[t]\nb = 1\n");
        assert_eq!(with("[t]", "b = 2"), "a = 1\n\n[t]\nb = 2\n");
        assert_eq!(with("[u]", "c = 2"), "a = 1\n\n[t]\nb = 1\n[u]\nc = 2\n");
    }
}
