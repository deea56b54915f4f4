//! The bytes that the tracker reads and sends.

use std::net::{Ipv4Addr, SocketAddrV4};

use super::Connection;

/// The start of an announcement. The last byte is the format's version.
const MAGIC: [u8; 4] = *b"QCT\x01";
/// With this many, an announcement fits into one Ethernet frame.
const CONNECTIONS_MAX: usize = 160;

const TCP: u8 = 6;
const ACK: u8 = 0x10;

/// Datagrams that announce connections to `address`: at least one, which also says that the sender holds it.
pub fn announcements(address: Ipv4Addr, connections: &[Connection]) -> Vec<Vec<u8>> {
    let datagram = |part| announcement(address, part);
    match connections {
        [] => vec![datagram(&[])],
        _ => connections.chunks(CONNECTIONS_MAX).map(datagram).collect(),
    }
}

/// [`MAGIC`] and the address, then for each connection the client's address, the client's port and the server's port.
pub fn announcement(address: Ipv4Addr, connections: &[Connection]) -> Vec<u8> {
    let mut bytes = [MAGIC, address.octets()].concat();
    for Connection { client, port } in connections {
        bytes.extend(client.ip().octets());
        bytes.extend(client.port().to_be_bytes());
        bytes.extend(port.to_be_bytes());
    }
    bytes
}

/// The connections of an announcement; `None` for anything else, and for one about another address.
pub fn announced(address: Ipv4Addr, datagram: &[u8]) -> Option<Vec<Connection>> {
    let rest = datagram.strip_prefix(&MAGIC)?;
    let (records, surplus) = rest.strip_prefix(&address.octets())?.as_chunks::<8>();
    let connection = |record: &[u8; 8]| connection(&record[..4], &record[4..]);
    (surplus.is_empty()).then(|| records.iter().filter_map(connection).collect())
}

/// The connection to which an IPv4 packet with TCP belongs.
pub fn connection_of(packet: &[u8]) -> Option<Connection> {
    let header_length = usize::from(packet.first()? & 0x0f) * 4;
    connection(packet.get(12..)?, packet.get(header_length..)?)
}

/// `ports` begins with the client's port and the server's.
fn connection(client: &[u8], ports: &[u8]) -> Option<Connection> {
    let port = |at: usize| Some(u16::from_be_bytes(*ports.get(at..)?.first_chunk()?));
    Some(Connection {
        client: SocketAddrV4::new((*client.first_chunk::<4>()?).into(), port(0)?),
        port: port(2)?,
    })
}

/// A TCP segment from the server's end that is outside the client's window.
///
/// The client answers it with an acknowledgement (RFC 9293, section 3.10.7.4). A host that has the connection ignores that answer, and one
/// that does not replies with a reset. So the segment cannot harm a working connection.
pub fn probe(address: Ipv4Addr, Connection { client, port }: Connection) -> [u8; 20] {
    let mut segment = [0; 20];
    segment[..2].copy_from_slice(&port.to_be_bytes());
    segment[2..4].copy_from_slice(&client.port().to_be_bytes());
    // The header's length in words, the flags, and a window of 1024 bytes.
    segment[12..16].copy_from_slice(&[5 << 4, ACK, 4, 0]);
    let pseudo_header = [address.octets(), client.ip().octets(), [0, TCP, 0, 20]];
    let sum = checksum(&[pseudo_header.as_flattened(), &segment].concat());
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

    const ADDRESS: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 100);

    #[test]
    fn announcements_carry_every_connection_and_nothing_else_is_taken_for_one() {
        let connection = |number| Connection {
            client: SocketAddrV4::new(Ipv4Addr::new(192, 0, 2, 7), number),
            port: 3306,
        };
        let all = Vec::from_iter((1..=400).map(connection));
        let datagrams = announcements(ADDRESS, &all);
        assert!(datagrams.iter().all(|it| it.len() < 1400));
        let read = datagrams.iter().map(|it| announced(ADDRESS, it).unwrap());
        assert_eq!(Vec::from_iter(read.flatten()), all);

        let first = &datagrams[0];
        assert_eq!(announced(Ipv4Addr::LOCALHOST, first), None);
        for length in [0, 3, 7, 9, 15] {
            assert_eq!(announced(ADDRESS, &first[..length]), None);
        }
        let empty = &announcements(ADDRESS, &[])[0];
        assert_eq!(announced(ADDRESS, empty), Some(Vec::new()));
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
        packet[12..16].copy_from_slice(&[192, 0, 2, 7]);
        packet[24..].copy_from_slice(&[0x80, 0, 0x0c, 0xea]);
        let found = connection_of(&packet).unwrap();
        assert_eq!(found.client.to_string(), "192.0.2.7:32768");
        assert_eq!(found.port, 3306);
        assert_eq!(connection_of(&packet[..27]), None);
    }
}
