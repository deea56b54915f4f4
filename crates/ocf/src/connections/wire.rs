//! The bytes that the tracker reads and sends.

use std::net::{IpAddr, SocketAddr};

use super::Connection;

/// The start of an announcement. The last byte is the format's version.
const MAGIC: [u8; 4] = *b"QCT\x01";
/// With this many bytes of connections, an announcement fits into one Ethernet frame.
const RECORD_BYTES_MAX: usize = 1280;

const TCP: u8 = 6;
const ACK: u8 = 0x10;

fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(it) => it.octets().into(),
        IpAddr::V6(it) => it.octets().into(),
    }
}

/// The length of one connection in an announcement. A client's address is as long as the one that it connects to.
fn record_length(address: IpAddr) -> usize {
    octets(address).len() + 4
}

/// Datagrams that announce connections to `address`: at least one, which also says that the sender holds it.
pub fn announcements(address: IpAddr, connections: &[Connection]) -> Vec<Vec<u8>> {
    let datagram = |part| announcement(address, part);
    match connections {
        [] => vec![datagram(&[])],
        _ => connections
            .chunks(RECORD_BYTES_MAX / record_length(address))
            .map(datagram)
            .collect(),
    }
}

/// [`MAGIC`] and the address, then for each connection the client's address, the client's port and the server's port.
pub fn announcement(address: IpAddr, connections: &[Connection]) -> Vec<u8> {
    let mut bytes = [&MAGIC[..], &octets(address)].concat();
    for Connection { client, port } in connections {
        bytes.extend(octets(client.ip()));
        bytes.extend(client.port().to_be_bytes());
        bytes.extend(port.to_be_bytes());
    }
    bytes
}

/// The connections of an announcement; `None` for anything else, and for one about another address.
pub fn announced(address: IpAddr, datagram: &[u8]) -> Option<Vec<Connection>> {
    let rest = datagram.strip_prefix(&MAGIC)?;
    let records = (rest.strip_prefix(&octets(address)[..])?).chunks_exact(record_length(address));
    let read = |record: &[u8]| {
        let (client, ports) = record.split_at(record.len() - 4);
        let client = (<[u8; 4]>::try_from(client).map(IpAddr::from))
            .or_else(|_| <[u8; 16]>::try_from(client).map(IpAddr::from));
        connection(client.ok()?, ports)
    };
    (records.remainder().is_empty()).then(|| records.filter_map(read).collect())
}

/// The connection to which a packet from a raw socket belongs, if it asks `address` for one. Only with IPv4 does it have its IP header.
pub fn requested(address: IpAddr, sender: IpAddr, packet: &[u8]) -> Option<Connection> {
    let header_length = match address {
        // Packets from before the filter was attached may be for another address.
        IpAddr::V4(it) if packet.get(16..20)? != it.octets() => return None,
        IpAddr::V4(_) => usize::from(packet.first()? & 0x0f) * 4,
        IpAddr::V6(_) => 0,
    };
    connection(sender, packet.get(header_length..)?)
}

/// `ports` begins with the client's port and the server's.
fn connection(client: IpAddr, ports: &[u8]) -> Option<Connection> {
    let port = |at: usize| Some(u16::from_be_bytes(*ports.get(at..)?.first_chunk()?));
    Some(Connection {
        client: SocketAddr::new(client, port(0)?),
        port: port(2)?,
    })
}

/// A TCP segment from the server's end that is outside the client's window.
///
/// The client answers it with an acknowledgement (RFC 9293, section 3.10.7.4). A host that has the connection ignores that answer, and one
/// that does not replies with a reset. So the segment cannot harm a working connection.
pub fn probe(address: IpAddr, Connection { client, port }: Connection) -> [u8; 20] {
    let mut segment = [0; 20];
    segment[..2].copy_from_slice(&port.to_be_bytes());
    segment[2..4].copy_from_slice(&client.port().to_be_bytes());
    // The header's length in words, the flags, and a window of 1024 bytes.
    segment[12..16].copy_from_slice(&[5 << 4, ACK, 4, 0]);
    // IPv6's pseudo-header has these words in another order, which gives the same sum.
    let pseudo_header = [octets(address), octets(client.ip()), vec![0, TCP, 0, 20]];
    let sum = checksum(&[&pseudo_header.concat()[..], &segment].concat());
    segment[16..18].copy_from_slice(&sum.to_be_bytes());
    segment
}

/// The Internet checksum of an even number of bytes.
fn checksum(bytes: &[u8]) -> u16 {
    let add = |sum: u16, word: &[u8; 2]| {
        let (sum, carry) = sum.overflowing_add(u16::from_be_bytes(*word));
        sum + u16::from(carry)
    };
    !bytes.as_chunks().0.iter().fold(0, add)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcements_carry_every_connection_and_nothing_else_is_taken_for_one() {
        for pair in [
            ["192.0.2.100", "192.0.2.7"],
            ["2001:db8::100", "2001:db8::7"],
        ] {
            let [address, client]: [IpAddr; 2] = pair.map(|it| it.parse().unwrap());
            let connection = |number| Connection {
                client: SocketAddr::new(client, number),
                port: 3306,
            };
            let all = Vec::from_iter((1..=400).map(connection));
            let datagrams = announcements(address, &all);
            assert!(datagrams.iter().all(|it| it.len() < 1400));
            let read = datagrams.iter().map(|it| announced(address, it).unwrap());
            assert_eq!(Vec::from_iter(read.flatten()), all);

            let first = &datagrams[0];
            assert_eq!(announced(client, first), None);
            for length in [0, 3, 7, 9, 15, 21] {
                assert_eq!(announced(address, &first[..length]), None);
            }
            let empty = &announcements(address, &[])[0];
            assert_eq!(announced(address, empty), Some(Vec::new()));
        }
    }

    /// The bytes are the example in RFC 1071, section 3.
    #[test]
    fn the_checksum_is_the_internets() {
        let bytes = [0x00, 0x01, 0xf2, 0x03, 0xf4, 0xf5, 0xf6, 0xf7];
        assert_eq!(checksum(&bytes), !0xddf2);
    }

    #[test]
    fn a_packets_ports_follow_its_options() {
        let mut packet = vec![0; 28];
        packet[0] = 0x46;
        packet[16..20].copy_from_slice(&[192, 0, 2, 100]);
        let connection_of = |it| requested([192, 0, 2, 100].into(), [192, 0, 2, 7].into(), it);
        packet[24..].copy_from_slice(&[0x80, 0, 0x0c, 0xea]);
        let found = connection_of(&packet).unwrap();
        assert_eq!(found.client.to_string(), "192.0.2.7:32768");
        assert_eq!(found.port, 3306);
        assert_eq!(connection_of(&packet[..27]), None);
    }
}
