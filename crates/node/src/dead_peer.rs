//! Connections to a host that is confirmed dead: they end now, not after a timeout.
//!
//! TCP keeps a connection to a host without power for many minutes, and so do services that rely on it (a message
//! broker waits for its peers' acknowledgements). After a confirmed fencing nobody will ever answer: the kernel is
//! told to end them (`ss -K`), as the dead host's own kernel would have done.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs, UdpSocket};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

/// A name service that does not answer must not keep the task for ever.
const LIMIT: Duration = Duration::from_secs(5);

/// For how long after a fencing new attempts to connect are ended, and how often.
const ATTEMPTS_FOR: Duration = Duration::from_secs(8);
const ATTEMPTS_EVERY: Duration = Duration::from_millis(200);

/// Ends them. Must be called inside a tokio runtime.
pub(crate) fn hang_up(node: String, links: Vec<String>) {
    tokio::spawn(async move {
        let named = node.clone();
        let looked_up = tokio::task::spawn_blocking(move || addresses(&named, &links));
        let Ok(Ok(found)) = tokio::time::timeout(LIMIT, looked_up).await else {
            return;
        };
        for &address in &found {
            let mut command = Command::new("ss");
            command
                .args(["-H", "-K", "-t", "-n", "dst", &as_filter(address)])
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            match tokio::time::timeout(LIMIT, crate::program::status(command, ())).await {
                Ok(Ok(status)) if status.success() => {
                    tracing::info!(
                        "Closed the connections to {address}: {node} is fenced, or its lease has ended."
                    );
                }
                Ok(Ok(status)) => {
                    tracing::debug!(
                        "Cannot close the connections to {address}: ss failed with {status}."
                    );
                }
                Ok(Err(e)) => tracing::debug!(
                    "Cannot close the connections to {address}: cannot run ss: {e}."
                ),
                Err(_) => {
                    tracing::debug!("Cannot close the connections to {address}: ss timed out.");
                }
            }
        }
        end_attempts(&found).await;
    });
}

/// A service that has lost a connection tries again at once, and would wait for its connect timeout: a broker for 7 s.
///
/// Only attempts that have no answer yet are ended, so a host that is back is hardly ever affected.
async fn end_attempts(addresses: &BTreeSet<IpAddr>) {
    let filters = addresses.iter().map(|it| format!("dst {}", as_filter(*it)));
    let filter = Vec::from_iter(filters).join(" or ");
    let began = tokio::time::Instant::now();
    while !filter.is_empty() && began.elapsed() < ATTEMPTS_FOR {
        tokio::time::sleep(ATTEMPTS_EVERY).await;
        let mut command = Command::new("ss");
        command.args(["-H", "-K", "-t", "-n", "state", "syn-sent", &filter]);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        let ended = tokio::time::timeout(LIMIT, crate::program::status(command, ())).await;
        if !matches!(ended, Ok(Ok(status)) if status.success()) {
            return;
        }
    }
}

/// Every address of the node that is known: what its name stands for, and those of the cluster's links.
fn addresses(node: &str, links: &[String]) -> BTreeSet<IpAddr> {
    let named = (node, 0_u16).to_socket_addrs().into_iter().flatten();
    let linked = links
        .iter()
        .filter_map(|link| link.to_socket_addrs().ok())
        .flatten();
    named
        .chain(linked)
        .map(|address| address.ip())
        // A name that stands for the machine itself is no other host's address.
        .filter(|ip| !ip.is_loopback() && !ip.is_unspecified() && !is_own(*ip))
        .collect()
}

/// As `ss` reads it: without brackets it takes the last part of an IPv6 address for a port.
fn as_filter(ip: IpAddr) -> String {
    match ip {
        IpAddr::V4(ip) => ip.to_string(),
        IpAddr::V6(ip) => format!("[{ip}]"),
    }
}

/// Whether an address is this machine's: what is sent there would come from that very address. (That it can be bound says
/// nothing: load balancers may bind any, `ip_nonlocal_bind`.)
fn is_own(ip: IpAddr) -> bool {
    let any = match ip {
        IpAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        IpAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let from = UdpSocket::bind((any, 0)).and_then(|socket| {
        // No packet leaves for that.
        socket.connect((ip, 9))?;
        socket.local_addr()
    });
    from.is_ok_and(|from| from.ip() == ip)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_own_where_packets_to_it_come_from_it() {
        assert!(is_own(IpAddr::from([127, 0, 0, 1])));
        assert!(!is_own(IpAddr::from([192, 0, 2, 7])));
        assert_eq!(
            as_filter("fd00::2".parse().expect("an address")),
            "[fd00::2]"
        );
    }

    #[test]
    fn addresses_of_others_only() {
        let links = [
            "192.0.2.7:5407".to_owned(),
            "127.0.0.1:1".to_owned(),
            "nonsense".to_owned(),
        ];
        let found = addresses("localhost", &links);
        assert_eq!(found, BTreeSet::from([IpAddr::from([192, 0, 2, 7])]));
    }
}
