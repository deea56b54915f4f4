//! `quorate drill site`: tries once what a site will need on a bad day, where it stands, and while a client runs.

use std::fmt;
use std::time::{Duration, Instant};

use quorate_client::configure::Current;
use quorate_client::connection::{Client, who};
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_core::api::admin::Request;
use quorate_site::secrets::Secrets;
use quorate_status::galera::roster::Roster;
use quorate_status::picture::Picture;
use quorate_status::sections::RECOPY;
use serde::Serialize;

use crate::database::daemon::Daemon;
use crate::readiness;
use crate::workstation::{Workstation, writer};

/// How long the site gets to be whole again. A full copy of a large database takes long.
const PATIENCE: Duration = Duration::from_secs(6 * 3600);
/// How long it gets after any other trial.
const SHORT_PATIENCE: Duration = Duration::from_secs(600);
/// What the kernel's security modules have refused since a time.
const DENIALS: &str = r#"{ journalctl -q --no-pager -o cat --since "@$1" _TRANSPORT=kernel + _TRANSPORT=audit
awk -F '[(.]' -v since="$1" '$2 >= since' /var/log/audit/audit.log; } 2>/dev/null |
grep -E 'apparmor="DENIED"|avc: +denied' | sed -E 's/^.*(apparmor=|avc:)/\1/; s/ (pid|fsuid|ouid|ino)=[0-9]+//g' | sort -u | head -n 20"#;
const DESCRIPTION: &str = r#". /etc/os-release; echo "$PRETTY_NAME"; uname -r; quorate --version
mariadbd --version 2>/dev/null | grep -o 'Ver [^ ]*' | sed 's/Ver/MariaDB/'; haproxy -v 2>/dev/null | head -n 1 | cut -d ' ' -f 1,3
echo "security modules: $(cat /sys/kernel/security/lsm 2>/dev/null || echo unknown)""#;

/// What is tried.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "trial", content = "host", rename_all = "kebab-case")]
pub enum Trial {
    /// Every server uses each service, at the virtual address and at each entrance.
    Clients,
    /// This server becomes the writer.
    Switchover(String),
    /// The virtual address moves to this server.
    Holder(String),
    /// This server gets a full copy of the database.
    Transfer(String),
    /// This server takes a backup, and restores it beside the live data.
    Restore(String),
    /// All hosts renew their certificates.
    Renewal,
    /// This server is drained and rebooted.
    Reboot(String),
}

impl fmt::Display for Trial {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Clients => write!(out, "each way in, from each server"),
            Self::Switchover(host) => write!(out, "switchover to {host}"),
            Self::Holder(host) => write!(out, "virtual address on {host}"),
            Self::Transfer(host) => write!(out, "full state transfer to {host}"),
            Self::Restore(host) => write!(out, "backup and restore on {host}"),
            Self::Renewal => write!(out, "renewal of all certificates"),
            Self::Reboot(host) => write!(out, "reboot of {host}"),
        }
    }
}

/// What the choice of trials depends on.
#[derive(Debug, Clone)]
struct Facts {
    /// At least two. The first is the writer.
    servers: Vec<String>,
    has_galera: bool,
    /// The server with the virtual address.
    holder: Option<String>,
    has_backups: bool,
    has_certificates: bool,
}

/// The first writer hands its role over, and then stands the trials that stop a server.
fn trials(facts: &Facts) -> Vec<Trial> {
    let (first, second) = (facts.servers[0].clone(), facts.servers[1].clone());
    let mut all = vec![Trial::Clients];
    all.extend(facts.has_galera.then(|| Trial::Switchover(second.clone())));
    if let Some(holder) = &facts.holder {
        let others = facts.servers.iter().filter(|host| *host != holder);
        all.extend(others.chain([holder]).cloned().map(Trial::Holder));
    }
    all.extend(facts.has_galera.then(|| Trial::Transfer(first.clone())));
    all.extend(facts.has_backups.then(|| Trial::Restore(first.clone())));
    all.extend(facts.has_certificates.then_some(Trial::Renewal));
    all.push(Trial::Reboot(first));
    all
}

/// The result of one trial.
#[derive(Debug, Serialize)]
pub struct Outcome {
    #[serde(flatten)]
    trial: Trial,
    seconds: f64,
    /// The client's longest wait for a login and an answer.
    longest_wait_s: Option<f64>,
    error: Option<String>,
}

/// It names the hosts. Only the text of an error or of a denial can have an address or a path.
#[derive(Debug, Serialize)]
pub struct Report {
    /// The distribution and the versions on the first server.
    system: Vec<String>,
    outcomes: Vec<Outcome>,
    /// The trials after one that has failed.
    not_run: Vec<Trial>,
    denials: Vec<String>,
}

impl Report {
    /// Whether every trial has passed, and nothing was denied.
    #[must_use]
    pub fn has_passed(&self) -> bool {
        self.denials.is_empty() && self.outcomes.iter().all(|outcome| outcome.error.is_none())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(out, "{}\n", self.system.join("; "))?;
        for Outcome {
            trial,
            seconds,
            longest_wait_s,
            error,
        } in &self.outcomes
        {
            let name = trial.to_string();
            match error {
                None => writeln!(
                    out,
                    "  ok       {name:34} {seconds:4.0} s, longest wait {:.1} s",
                    longest_wait_s.unwrap_or_default()
                )?,
                Some(error) => writeln!(
                    out,
                    "  FAILED   {name}: {}",
                    error.replace('\n', "\n           ")
                )?,
            }
        }
        self.not_run
            .iter()
            .try_for_each(|trial| writeln!(out, "  not run  {trial}"))?;
        match &self.denials[..] {
            [] => writeln!(out, "  ok       no denial by AppArmor or SELinux")?,
            all => all
                .iter()
                .try_for_each(|denial| writeln!(out, "  DENIED   {denial}"))?,
        }
        out.write_str(if self.has_passed() {
            "\nPassed."
        } else {
            "\nFailed."
        })
    }
}

struct Drill<'a> {
    site: &'a Workstation,
    context: &'a Context,
    facts: Facts,
}

type Done = std::result::Result<(), String>;

/// `None` if the trials were only shown.
pub fn run(
    site: &Workstation,
    secrets: &Secrets,
    context: &Context,
    only_shows: bool,
) -> Result<Option<Report>> {
    let current = Current::fetch(context)?;
    let picture = Picture::new(&current.state, &current.local);
    let refuse = |reason: String, help: String| {
        Error::new(ErrorCode::NotSettled, reason, help).exit(Exit::Attention)
    };
    readiness::has_all_services(&current, &picture).map_err(|obstacle| {
        refuse(
            format!("the site is not ready for a drill: {obstacle}"),
            obstacle.help(),
        )
    })?;
    let mut servers = Vec::from_iter(site.hosts.servers().into_iter().map(str::to_owned));
    let Some(first) = writer(&current.state).filter(|_| servers.len() >= 2) else {
        return Err(refuse(
            "this drill needs a site whose database runs".to_owned(),
            "see `quorate drill --help` for the others".to_owned(),
        ));
    };
    servers.sort_by_key(|host| *host != first);
    let holders = ["address", "db-address"]
        .into_iter()
        .flat_map(|id| current.state.holders_of(id));
    let facts = Facts {
        servers,
        has_galera: !Roster::all(&current.state).is_empty(),
        holder: holders.map(|(host, _)| host.0.clone()).next(),
        has_backups: picture.backups.is_some(),
        has_certificates: site.hosts.site.security.is_some(),
    };
    let mut left = std::collections::VecDeque::from(trials(&facts));
    let list = format!(
        "The drill tries these in turn, and stops at a failure:{}",
        String::from_iter(left.iter().map(|trial| format!("\n  - {trial}")))
    );
    if only_shows {
        context.say(&list);
        return Ok(None);
    }
    context.confirm(&format!("{list}\nEach move ends the clients' open connections. For part of the time, the site cannot lose another host."))?;

    let drill = Drill {
        site,
        context,
        facts,
    };
    let (began_s, mut outcomes) = (current.local.wall_ms / 1000, Vec::new());
    while let Some(trial) = left.pop_front() {
        eprintln!("{trial} ...");
        let began = Instant::now();
        let attempt = || drill.attempt(&trial).map_err(quorate_site::Error::failed);
        let result = site
            .hosts
            .with_client(secrets, &drill.facts.servers[1], attempt);
        let (longest_wait_s, error) = (
            result.as_ref().ok().map(Duration::as_secs_f64),
            result.err().map(|error| error.message),
        );
        let has_failed = error.is_some();
        outcomes.push(Outcome {
            trial,
            seconds: began.elapsed().as_secs_f64(),
            longest_wait_s,
            error,
        });
        if has_failed {
            break;
        }
    }
    let lines = |host: &str, script: &str| {
        let output = site
            .hosts
            .run(host, script)
            .unwrap_or_else(|error| format!("cannot be read: {}", error.message));
        Vec::from_iter(output.lines().map(str::to_owned))
    };
    let denied = |host: &String| {
        Vec::from_iter(
            lines(host, &format!("set -- {began_s}; {DENIALS}"))
                .into_iter()
                .map(|line| format!("{host}: {line}")),
        )
    };
    Ok(Some(Report {
        system: lines(&drill.facts.servers[1], DESCRIPTION),
        outcomes,
        not_run: left.into(),
        denials: site.hosts.site.hosts.keys().flat_map(denied).collect(),
    }))
}

impl Drill<'_> {
    fn quorate(&self, host: &str, words: &[&str]) -> Done {
        let command = quorate_shell::join([&["quorate", "--yes"], words].concat());
        self.site
            .hosts
            .run(host, &command)
            .map(drop)
            .map_err(|error| format!("`quorate {}` on {host}: {}", words.join(" "), error.message))
    }

    fn wait(&self, patience: Duration, is_done: impl Fn(&Current) -> Done) -> Done {
        let began = Instant::now();
        loop {
            match Current::fetch(self.context)
                .map_err(|error| error.reason)
                .and_then(|current| is_done(&current))
            {
                Err(why) if began.elapsed() > patience => {
                    return Err(format!("after {} s: {why}", patience.as_secs()));
                }
                Err(_) => std::thread::sleep(Duration::from_millis(500)),
                done => return done,
            }
        }
    }

    fn is_whole(current: &Current) -> Done {
        readiness::has_all_services(current, &Picture::new(&current.state, &current.local))
            .map_err(|obstacle| obstacle.to_string())
    }

    fn clients(&self) -> Done {
        let served = |_: &Current| {
            self.facts
                .servers
                .iter()
                .try_for_each(|host| self.quorate(host, &["watch", "--once"]))
        };
        self.wait(Duration::from_secs(60), served)
    }

    fn attempt(&self, trial: &Trial) -> Done {
        match trial {
            Trial::Clients => Ok(()),
            Trial::Switchover(host) => self.quorate(host, &["galera", "switchover", host]),
            Trial::Holder(host) => self.hold(host),
            Trial::Transfer(host) => self.transfer(host),
            Trial::Restore(host) => self
                .quorate(host, &["database", "backup"])
                .and_then(|()| self.quorate(host, &["database", "verify", "--restore"])),
            Trial::Renewal => self
                .facts
                .servers
                .iter()
                .try_for_each(|host| self.quorate(host, &["renew", "--force"])),
            Trial::Reboot(host) => {
                // It reports on the standard output, which belongs to this drill's report.
                let program = std::env::current_exe().map_err(|error| error.to_string())?;
                let options = quorate_client::context::Relay::options(self.site);
                let output = std::process::Command::new(program)
                    .args(options)
                    .args(["--yes", "reboot", host])
                    .output()
                    .map_err(|error| error.to_string())?;
                output
                    .status
                    .success()
                    .then_some(())
                    .ok_or_else(|| String::from_utf8_lossy(&output.stderr).trim().to_owned())
            }
        }?;
        self.wait(SHORT_PATIENCE, Self::is_whole)?;
        self.clients()
    }

    /// The preference expires, so an interrupted drill leaves none behind.
    fn hold(&self, host: &str) -> Done {
        let (resource, address) = if self.facts.has_galera {
            ("address", "address")
        } else {
            ("db", "db-address")
        };
        self.quorate(host, &["move", resource, host, "--for", "15m"])?;
        let has_arrived =
            |current: &Current| match Vec::from_iter(current.state.holders_of(address))[..] {
                [(holder, _)] if holder.0 == host => Self::is_whole(current),
                _ => Err("the address has not arrived".to_owned()),
            };
        let served = self
            .wait(SHORT_PATIENCE, has_arrived)
            .and_then(|()| self.clients());
        if served.is_err()
            && let Some(first) = &self.facts.holder
        {
            let _ = self.quorate(first, &["move", resource, first, "--for", "15m"]);
            return served;
        }
        served.and(self.quorate(host, &["clear", resource]))
    }

    fn transfer(&self, host: &str) -> Done {
        let term = |current: &Current| {
            let roster = Roster::all(&current.state).swap_remove(0);
            let member = roster.member(&current.state, host);
            (roster.id, member.record.term)
        };
        let request = || -> Result<u64> {
            let current = Current::fetch(self.context)?;
            readiness::may_stop(&current, &host.into())
                .map_err(|obstacle| Error::new(ErrorCode::Refused, obstacle.to_string(), ""))?;
            let (resource, before) = term(&current);
            Daemon::new(self.context).publish(host, &RECOPY.of(&resource).set(Some(&before)))?;
            Client::connect(self.context)?.ask(&Request::Restart {
                resource,
                node: Some(host.into()),
                who: who(),
            })?;
            Ok(before)
        };
        let before = request().map_err(|error| error.reason)?;
        self.wait(PATIENCE, |current| {
            let picture = Picture::new(&current.state, &current.local);
            match term(current).1 > before
                || picture.failures.iter().any(|failure| failure.node == host)
            {
                true => Ok(()),
                false => Err(format!("{host} has not rejoined")),
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_server_holds_the_address_and_only_a_former_writer_is_stopped() {
        let all = Facts {
            servers: ["b", "a", "c"].map(str::to_owned).into(),
            has_galera: true,
            holder: Some("a".to_owned()),
            has_backups: true,
            has_certificates: true,
        };
        let shown = |facts: &Facts| {
            Vec::from_iter(trials(facts).iter().skip(1).map(Trial::to_string)).join("; ")
        };
        assert_eq!(
            shown(&all),
            "switchover to a; virtual address on b; virtual address on c; virtual address on a; full state transfer to b; \
             backup and restore on b; renewal of all certificates; reboot of b"
        );
        let least = Facts {
            holder: None,
            has_backups: false,
            has_certificates: false,
            ..all
        };
        assert_eq!(
            shown(&least),
            "switchover to a; full state transfer to b; reboot of b"
        );
    }
}
