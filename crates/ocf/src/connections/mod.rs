//! The TCP connections of clients, when an address moves or a service stops.
//!
//! [`tracker`] ends the connections that a former holder of an address has left behind. [`drain`] lets connections finish before planned work.

pub mod drain;
pub(crate) mod drain_agent;
pub(crate) mod entrance;
mod sessions;
pub(crate) mod shortcut;
mod table;
pub mod tracker;
mod wire;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::process::{Command, Stdio};

/// A client's connection to a port of a known address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Connection {
    client: SocketAddr,
    port: u16,
}

/// Runs a program, and returns its output.
pub(crate) fn output(command: &mut Command) -> io::Result<String> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = (command.stdin(Stdio::null()).output())
        .map_err(|error| io::Error::other(format!("cannot run {program}: {error}")))?;
    if !output.status.success() {
        let text = String::from_utf8_lossy(&output.stderr);
        let reason = text.lines().next().unwrap_or_default();
        return Err(io::Error::other(format!("{program} failed: {reason}")));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// `ss` for the open connections of this host. A filter may follow.
fn ss_open() -> Command {
    let mut command = Command::new("ss");
    command.args(["-Htn", "state", "established", "state", "close-wait"]);
    command
}

/// `ss` for the open connections at an address of this host: at these ports, or at all if there is none.
fn ss(address: IpAddr, ports: &[u16]) -> Command {
    let mut command = ss_open();
    let source = |port: &u16| format!("src {}", SocketAddr::new(address, *port));
    command.arg(match (ports, address) {
        ([], IpAddr::V4(_)) => format!("src {address}"),
        ([], IpAddr::V6(_)) => format!("src [{address}]"),
        _ => Vec::from_iter(ports.iter().map(source)).join(" or "),
    });
    command
}

fn list(address: IpAddr, ports: &[u16]) -> io::Result<Vec<Connection>> {
    let text = output(&mut ss(address, ports))?;
    Ok(text.lines().filter_map(listed).collect())
}

/// The clients of these ports, at any address of this host: the [`shortcut`] translates the virtual address to the host's own.
fn clients_of(ports: &[u16]) -> io::Result<Vec<SocketAddr>> {
    let filter = Vec::from_iter(ports.iter().map(|port| format!("sport = :{port}")));
    let text = output(ss_open().arg(filter.join(" or ")))?;
    let connections = text.lines().filter_map(listed);
    Ok(connections.map(|connection| connection.client).collect())
}

/// Resets connections at this end.
fn reset(address: IpAddr, ports: &[u16]) -> io::Result<()> {
    output(ss(address, ports).arg("--kill")).map(drop)
}

/// A line of `ss` ends with the local and the remote address. A socket that also takes IPv6 has them as `[::ffff:ADDRESS]:PORT`.
fn listed(line: &str) -> Option<Connection> {
    let mut addresses = line.split_whitespace().rev().map(|word| {
        let address = word.parse::<SocketAddr>().ok()?;
        Some(SocketAddr::new(address.ip().to_canonical(), address.port()))
    });
    let (client, own) = (addresses.next()??, addresses.next()??);
    let port = own.port();
    Some(Connection { client, port })
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_connection_is_listed_by_its_port_until_it_ends() {
        for (any, own) in [
            ("127.0.0.1:0", "127.0.0.1"),
            ("[::]:0", "127.0.0.1"),
            ("[::1]:0", "::1"),
        ] {
            let Ok(listener) = TcpListener::bind(any) else {
                continue;
            };
            let (own, port) = (own.parse().unwrap(), listener.local_addr().unwrap().port());
            let mut client = TcpStream::connect(SocketAddr::new(own, port)).unwrap();
            let found = list(own, &[1, port]).unwrap();
            assert_eq!(found.len(), 1, "{any}");
            assert_eq!(client.local_addr().unwrap(), found[0].client);
            assert_eq!(found[0].port, port);
            assert!(clients_of(&[1, port]).unwrap().contains(&found[0].client));
            drop(listener.accept().unwrap());
            assert_eq!(client.read(&mut [0]).unwrap(), 0);
            assert_eq!(list(own, &[port]).unwrap(), []);
        }
    }
}
