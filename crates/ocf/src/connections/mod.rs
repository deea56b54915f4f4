//! The TCP connections of clients, when an address moves or a service stops.
//!
//! [`tracker`] ends the connections that a former holder of an address has left behind. [`drain`] lets connections finish before planned work.

pub mod drain;
pub(crate) mod drain_agent;
mod table;
pub mod tracker;
mod wire;

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::process::{Command, Stdio};

/// A client's connection to a port of a known address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Connection {
    client: SocketAddrV4,
    port: u16,
}

/// Runs a program, and returns its output.
fn output(command: &mut Command) -> io::Result<String> {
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

/// `ss` for the open connections at an address of this host: at these ports, or at all if there is none.
fn ss(address: Ipv4Addr, ports: &[u16]) -> Command {
    let mut command = Command::new("ss");
    command.args(["-Htn", "state", "established", "state", "close-wait"]);
    let sources = Vec::from_iter(ports.iter().map(|port| format!("src {address}:{port}")));
    command.arg(match ports {
        [] => format!("src {address}"),
        _ => sources.join(" or "),
    });
    command
}

fn list(address: Ipv4Addr, ports: &[u16]) -> io::Result<Vec<Connection>> {
    let text = output(&mut ss(address, ports))?;
    Ok(text.lines().filter_map(listed).collect())
}

/// Resets connections at this end.
fn reset(address: Ipv4Addr, ports: &[u16]) -> io::Result<()> {
    output(ss(address, ports).arg("--kill")).map(drop)
}

/// A line of `ss` ends with the local and the remote address. A socket that also takes IPv6 has them as `[::ffff:ADDRESS]:PORT`.
fn listed(line: &str) -> Option<Connection> {
    let mut addresses = line.split_whitespace().rev().map(|word| {
        let word = word.trim_start_matches("[::ffff:").replace(']', "");
        word.parse::<SocketAddrV4>().ok()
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
        for any in ["127.0.0.1:0", "[::]:0"] {
            let Ok(listener) = TcpListener::bind(any) else {
                continue;
            };
            let (own, port) = (Ipv4Addr::LOCALHOST, listener.local_addr().unwrap().port());
            let mut client = TcpStream::connect((own, port)).unwrap();
            let found = list(own, &[1, port]).unwrap();
            assert_eq!(found.len(), 1, "{any}");
            assert_eq!(client.local_addr().unwrap(), found[0].client.into());
            assert_eq!(found[0].port, port);
            drop(listener.accept().unwrap());
            assert_eq!(client.read(&mut [0]).unwrap(), 0);
            assert_eq!(list(own, &[port]).unwrap(), []);
        }
    }
}
