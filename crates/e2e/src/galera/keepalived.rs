//! Turns the database site into the common alternative: Debian's keepalived and HAProxy in front of the same Galera servers.

use quorate_lab::{Host, Lab, LabError, Link, VIRTUAL_ADDRESS};

use crate::Workstation;

const OPTION_FILE: &str = "/etc/mysql/mariadb.conf.d/75-quorate.cnf";

/// The timers of all three programs.
#[derive(Debug, Clone, Copy)]
pub enum Timers {
    /// As installed.
    Default,
    /// Each notices a loss within this many milliseconds.
    Tuned(u64),
}

impl Timers {
    fn vrrp(self) -> String {
        match self {
            Self::Default => String::new(),
            // A backup of priority 100 waits for 3.61 intervals. They are counted in hundredths of a second.
            Self::Tuned(ms) => format!("version 3\nadvert_int {}", seconds(ms * 10 / 361 * 10)),
        }
    }

    fn proxy(self) -> String {
        match self {
            Self::Default => "timeout connect 5s".to_owned(),
            Self::Tuned(ms) => format!(
                "timeout connect {0}\ndefault-server inter {0} fall 2",
                ms / 4
            ),
        }
    }

    fn galera(self) -> String {
        match self {
            Self::Default => String::new(),
            Self::Tuned(ms) => format!(
                "evs.keepalive_period=PT{0}S;evs.inactive_check_period=PT{0}S;evs.suspect_timeout=PT{1}S;evs.inactive_timeout=PT{2}S;evs.install_timeout=PT{2}S;",
                seconds(ms / 4),
                seconds(ms),
                seconds(3 * ms)
            ),
        }
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1000, ms % 1000)
}

/// Stops Quorate for good, and starts the services under systemd.
pub fn replace_quorate(
    lab: &Lab,
    workstation: &Workstation,
    timers: Timers,
) -> Result<(), LabError> {
    let [first, second, tiebreaker] = [0, 1, 2].map(|it| &lab.hosts()[it]);
    let retime = format!(
        "sed -E 's/evs[.][a-z_]+=[^;]*;//g; s/gmcast[.]listen/{}&/'",
        timers.galera()
    );
    let arbitrator = tiebreaker.shell(&format!(
        "tr '\\0' '\\n' </proc/$(pidof garbd)/cmdline | {retime}"
    ))?;
    // The server that stops last may bootstrap.
    for host in [second, tiebreaker, first] {
        host.shell("systemctl -q disable --now quorate-watch quorate && for family in inet arp; do nft \"table $family quorate_lease; delete table $family quorate_lease\"; done")?;
    }
    for (host, other, start) in [
        (first, second, "galera_new_cluster"),
        (second, first, "systemctl start mariadb"),
    ] {
        workstation.install(host, &["keepalived"])?;
        configure(host, other, timers)?;
        host.shell(&format!(
            "set -e; {retime} -i {OPTION_FILE}; {start}; systemctl -q enable --now mariadb galera-python-clustercheck haproxy keepalived; sync"
        ))?;
    }
    tiebreaker
        .run(
            [
                "systemd-run",
                "-p",
                "Restart=always",
                "--working-directory=/tmp",
            ]
            .into_iter()
            .chain(arbitrator.lines()),
        )
        .map(drop)
}

/// Each HAProxy prefers its own host's server, so that the holder of the address is also the writer.
fn configure(host: &Host, other: &Host, timers: Timers) -> Result<(), LabError> {
    let [own, other] = [host, other].map(|it| it.address(Link::Service));
    let interface = host.shell(&format!("ip -o address show to {own} | cut -d' ' -f2"))?;
    host.write("/etc/keepalived/keepalived.conf", &format!(
        "vrrp_instance database {{\nstate BACKUP\nnopreempt\ninterface {}\nvirtual_router_id 51\n{}\nvirtual_ipaddress {{\n{VIRTUAL_ADDRESS}/24\n}}\n}}\n",
        interface.trim(), timers.vrrp()
    ))?;
    host.write("/etc/haproxy/haproxy.cfg", &format!(
        "listen galera\nbind {VIRTUAL_ADDRESS}:3306 transparent\nmode tcp\noption httpchk\ntimeout client 90m\ntimeout server 90m\n{}\n\
         server own {own}:3306 check port 8000 on-marked-down shutdown-sessions\n\
         server other {other}:3306 check port 8000 backup on-marked-down shutdown-sessions\n",
        timers.proxy()
    ))
}
