//! What each way to the writer costs: the shortcut, HAProxy and `quorate connect`, beside a direct connection.

use std::collections::BTreeMap;
use std::path::Path;

use mysql_async::Conn;
use quorate_lab::run::run;
use quorate_lab::{LabError, Link, VIRTUAL_ADDRESS};
use serde_json::json;

use super::{load, median, sysbench};
use crate::connector::{Connector, login};
use crate::galera::{PASSWORD, Services, Site, USER};
use crate::wait::failure;

const WORKLOADS: [(&str, u16); 3] = [
    ("oltp_point_select", 1),
    ("oltp_point_select", 8),
    ("oltp_read_write", 8),
];
const IDLE_CONNECTIONS: u64 = 200;
/// The machine's speed drifts by more than the ways differ, so they take many short turns.
const TURNS_IN_RUN: usize = 5;
const TURN: &str = "--time=2";

/// All clients use the other server's network, because the firewall admits no one else directly.
pub fn measure(program: &Path, runs: u8) -> Result<(), LabError> {
    let lab = Site::restore(
        &Site::hosts("bench-paths"),
        program,
        Services::Database,
        1000,
    )?;
    let site = Site::open(&lab, program)?;
    sysbench::provide_certificates(&site)?;
    let [writer, other] = load::gather(&lab)?;
    let (own, network) = (
        writer.address(Link::Service),
        other.init().unwrap_or_default().to_string(),
    );
    let on_other = || site.workstation.command(["nsenter", "-n", "-t", &network]);
    let mut quorate = on_other();
    quorate.arg(std::path::absolute(program).map_err(|error| failure(error.to_string()))?);
    let connector = Connector::of_site(&site.workstation, quorate, &[USER])?;
    println!("{}", json!({"idle_connection_kib": idle_kib(&connector)?}));
    // The agent would restore the shortcut.
    writer.run(["quorate", "maintenance", "on"])?;
    let (open, close) = (
        "nft -f /etc/quorate/shortcut.nft",
        "nft flush chain inet quorate_shortcut direct",
    );
    let ways = [
        ("direct", own.as_str(), open),
        ("shortcut", VIRTUAL_ADDRESS, open),
        ("haproxy", VIRTUAL_ADDRESS, close),
        ("connector", "localhost", open),
    ];
    let client = |(workload, threads), host: &str, verb: &str| {
        let mut words = sysbench::words((host, 3306), host != "localhost", threads);
        words[1] = String::from(workload);
        // With a socket, sysbench ignores the host.
        words.extend(
            (host == "localhost")
                .then(|| format!("--mysql-socket={}", connector.socket().display())),
        );
        run(on_other().args(words).args([TURN, verb]))
    };
    client(WORKLOADS[2], &own, "prepare")?;
    for workload in WORKLOADS {
        let mut rates = BTreeMap::<_, Vec<f64>>::new();
        for (name, host, rules) in ways
            .into_iter()
            .cycle()
            .take(ways.len() * TURNS_IN_RUN * usize::from(runs))
        {
            writer.shell(rules)?;
            rates
                .entry(name)
                .or_default()
                .push(sysbench::rate(&client(workload, host, "run")?)?);
        }
        let of = |name: &str| median(rates[name].clone()).unwrap_or_default();
        let shares = BTreeMap::from(ways.map(|(name, ..)| (name, of(name) / of("direct"))));
        println!(
            "{}",
            json!({"workload": workload.0, "threads": workload.1, "of_direct": shares, "runs": rates})
        );
    }
    Ok(())
}

#[allow(clippy::cast_precision_loss, reason = "the numbers are small")]
fn idle_kib(connector: &Connector) -> Result<f64, LabError> {
    crate::client::runtime().block_on(async {
        let (mut connections, mut before) = (Vec::new(), 0);
        // The first ones also pay for what all share.
        for number in 0..IDLE_CONNECTIONS + 20 {
            if number == 20 {
                before = connector.memory_kib()?;
            }
            connections.push(
                Conn::new(login(&connector.socket(), USER, PASSWORD))
                    .await
                    .map_err(|error| failure(error.to_string()))?,
            );
        }
        Ok(connector.memory_kib()?.saturating_sub(before) as f64 / IDLE_CONNECTIONS as f64)
    })
}
