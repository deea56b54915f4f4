//! Checks from outside that a site is closed: what a stranger reaches, and what crosses the lab's networks in clear text.

use std::collections::BTreeSet;
use std::fs::File;
use std::process::Stdio;
use std::time::Duration;

use quorate_lab::run::{output, run};
use quorate_lab::{
    Host, IoContext, LAB_ADDRESS, Lab, LabError, Link, STRANGER_ADDRESS, VIRTUAL_ADDRESS,
};

use super::load::Process;
use crate::Workstation;
use crate::wait::{failure, until};

/// What the clients write into rows and messages, and how every Fernet token begins.
const MARKERS: [&str; 4] = ["ssh-ed25519 AAAA", "DO SLEEP(", "oslo.message", "gAAAAA"];
/// It is sent in clear text between two hosts, to show that the capture works.
const CONTROL: &str = "the capture sees this";
/// ssh and Quorate itself, which admit nobody without a key.
const OWN_LOGIN: [&str; 2] = ["22", "5407"];

/// Searches all packets of the lab's networks for secrets and markers.
pub struct Capture {
    _processes: Vec<Process>,
}

fn found_in(link: Link) -> String {
    format!("capture-{}.found", link.name())
}

impl Capture {
    pub fn start(workstation: &Workstation) -> Result<Self, LabError> {
        let secrets = workstation.read("site.secrets.toml")?;
        let values = secrets.lines().filter_map(|line| line.split_once("\" = "));
        let values = values.map(|(_, value)| value.trim_matches('"'));
        let words = Vec::from_iter(values.chain(MARKERS).chain([CONTROL]));
        workstation.write("capture.words", &(words.join("\n") + "\n"))?;
        let mut processes = Vec::new();
        for link in Link::ALL {
            let mut dump =
                workstation.command(["tcpdump", "-Z", "root", "-B", "65536", "-U", "-w", "-"]);
            dump.args(["-i", link.name()])
                .stdout(Stdio::piped())
                .stderr(Stdio::null());
            let mut dump = dump.spawn().io("cannot run", "tcpdump")?;
            let path = workstation.path(&found_in(link));
            let mut search =
                workstation.command(["grep", "--line-buffered", "-aoFf", "capture.words"]);
            search
                .env("LC_ALL", "C")
                .stdout(File::create(&path).io("cannot create", &path)?);
            search.stdin(dump.stdout.take().map_or_else(Stdio::null, Stdio::from));
            processes.extend([
                Process(dump),
                Process(search.spawn().io("cannot run", "grep")?),
            ]);
        }
        Ok(Self {
            _processes: processes,
        })
    }

    /// Fails if anything was found, or if a capture does not work.
    pub fn check(&self, lab: &Lab, workstation: &Workstation) -> Result<(), LabError> {
        let (from, to) = (&lab.hosts()[0], &lab.hosts()[1]);
        for link in Link::ALL {
            let send = format!("echo '{CONTROL}' | socat -u - UDP:{}:9", to.address(link));
            until(
                "the capture sees a packet",
                Duration::from_secs(30),
                500,
                || {
                    from.shell(&send)?;
                    Ok(workstation.read(&found_in(link))?.contains(CONTROL))
                },
            )?;
            let text = workstation.read(&found_in(link))?;
            let found = BTreeSet::from_iter(text.lines().filter(|it| *it != CONTROL));
            if !found.is_empty() {
                return Err(failure(format!(
                    "in clear text on the network `{}`: {found:?}",
                    link.name()
                )));
            }
        }
        Ok(())
    }
}

/// The TCP ports at which a host listens.
fn listening(host: &Host) -> Result<BTreeSet<String>, LabError> {
    let sockets = host.run(["ss", "-Hltn"])?;
    let port = |line: &str| {
        Some(
            line.split_whitespace()
                .nth(3)?
                .rsplit_once(':')?
                .1
                .to_owned(),
        )
    };
    Ok(sockets.lines().filter_map(port).collect())
}

/// Tries every port of every host from an address that the site does not name. Returns how many refused it.
pub fn expect_stranger_refused(
    lab: &Lab,
    workstation: &Workstation,
    apis: &[&str],
) -> Result<usize, LabError> {
    let connects = |from: &str, address: &str, port: &str| {
        let target = format!("TCP:{address}:{port},bind={from},connect-timeout=5");
        output(&mut workstation.command(["socat", "-u", "/dev/null", &target]))
            .map(|it| it.status.success())
    };
    if !connects(LAB_ADDRESS, VIRTUAL_ADDRESS, "3306")? {
        return Err(failure("a client cannot reach the database"));
    }
    let mut refused = 0;
    for host in lab.hosts() {
        let mut addresses = Vec::from([host.address(Link::Service)]);
        addresses.extend(
            host.has_address(VIRTUAL_ADDRESS)
                .then(|| VIRTUAL_ADDRESS.to_owned()),
        );
        for port in listening(host)?
            .iter()
            .filter(|it| !OWN_LOGIN.contains(&it.as_str()))
        {
            for address in &addresses {
                let is_public = address == VIRTUAL_ADDRESS && apis.contains(&port.as_str());
                if connects(STRANGER_ADDRESS, address, port)? != is_public {
                    let wrong = if is_public { "cannot reach" } else { "reaches" };
                    return Err(failure(format!("a stranger {wrong} {address}:{port}")));
                }
                refused += usize::from(!is_public);
            }
        }
    }
    Ok(refused)
}

/// Behind the firewall, from a member's own address: no link takes a peer without a certificate, or a login without TLS.
pub fn expect_credentials_needed(lab: &Lab, workstation: &Workstation) -> Result<(), LabError> {
    let [first, second, tiebreaker] = [0, 1, 2].map(|index| &lab.hosts()[index]);
    for (host, port) in [
        (second, 4567),
        (tiebreaker, 4567),
        (second, 25672),
        (second, 15000),
    ] {
        let target = format!("{}:{port}", host.address(Link::Service));
        let answer = first.shell(&format!(
            "timeout 10 openssl s_client -quiet -connect {target} </dev/null 2>&1; true"
        ))?;
        if !["certificate required", "handshake failure"]
            .iter()
            .any(|alert| answer.contains(alert))
        {
            return Err(failure(format!(
                "{target} did not ask for a certificate: {answer}"
            )));
        }
    }
    let mut client = workstation.command(["mariadb", "--no-defaults", "--skip-ssl"]);
    client.args(["-h", VIRTUAL_ADDRESS, "-u", "nova", "-e", "DO 1"]);
    match run(client.env("MYSQL_PWD", workstation.secret("mariadb.nova")?)) {
        Ok(_) => Err(failure("the database takes a login without TLS")),
        Err(_) => Ok(()),
    }
}

const REVOKE: &str = include_str!("../../../assets/revoke.py");

/// A role that is removed through one controller is gone on the other.
pub fn expect_revocation(lab: &Lab) -> Result<(), LabError> {
    let script = ". /etc/quorate/admin-openrc; no_proxy='*' exec /usr/bin/python3 -c \"$@\"";
    let (first, second) = (&lab.hosts()[0], &lab.hosts()[1]);
    let step = |host: &Host, words: &[&str]| {
        let own = host.address(Link::Service);
        host.run([&["sh", "-c", script, "sh", REVOKE, &own], words].concat())
    };
    let granted = step(first, &["grant"])?;
    let (path, token) = granted.trim().split_once(' ').unwrap_or_default();
    step(second, &["accepts", token])?;
    step(first, &["remove", path])?;
    step(second, &["refuses", token]).map(drop)
}
