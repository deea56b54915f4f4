//! ICMP echo requests. The peer's kernel answers them, so they need no open port, and a busy or absent process there delays none.

use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr, SocketAddrV6, UdpSocket};
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, Type};

/// It follows the ICMP header, and tells these packets from other pings. The sender's own number follows it.
const MARK: &[u8; 8] = b"quorate1";
const HEADER_BYTES: usize = 8;
const NUMBER_AT: usize = HEADER_BYTES + MARK.len();

/// A packet of this probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Echo {
    /// Its sender.
    pub source: IpAddr,
    /// Otherwise it is a peer's own request, which the kernel has answered.
    pub is_reply: bool,
    /// The number that its request was sent with.
    pub number: u64,
}

/// A raw socket at this host's address.
#[derive(Debug)]
pub struct Pinger {
    /// The standard library has no type for a raw socket, and this one works in the same way.
    socket: UdpSocket,
    is_ipv6: bool,
}

impl Pinger {
    /// This needs root.
    pub fn open(own: IpAddr) -> io::Result<Self> {
        let (address, is_ipv6) = (SocketAddr::new(own, 0), own.is_ipv6());
        let protocol = if is_ipv6 {
            Protocol::ICMPV6
        } else {
            Protocol::ICMPV4
        };
        let socket = Socket::new(Domain::for_address(address), Type::RAW, Some(protocol))?;
        socket.bind(&address.into())?;
        Ok(Self {
            socket: socket.into(),
            is_ipv6,
        })
    }

    /// Sends a request whose IP packet has this size, or the smallest possible one. A failure counts as a lost packet.
    pub fn send(&self, peer: IpAddr, number: u64, packet_bytes: u32) {
        // While the peer's link address is unknown, packets queue up and can fill the socket's buffer.
        let flags = rustix::net::SendFlags::DONTWAIT;
        let packet = request(self.is_ipv6, number, packet_bytes);
        let _ = rustix::net::sendto(&self.socket, &packet, flags, &SocketAddr::new(peer, 0));
    }

    /// Waits for one packet. `None` if there was none in time, or it was another program's.
    #[must_use]
    pub fn receive(&self, limit: Duration) -> Option<Echo> {
        let mut buffer = [0; 128];
        let limit = limit.max(Duration::from_micros(100));
        self.socket.set_read_timeout(Some(limit)).ok()?;
        let (length, source) = self.socket.recv_from(&mut buffer).ok()?;
        parse(source.ip(), &buffer[..length])
    }
}

/// The types of a request and a reply.
fn types(is_ipv6: bool) -> [u8; 2] {
    if is_ipv6 { [128, 129] } else { [8, 0] }
}

fn request(is_ipv6: bool, number: u64, packet_bytes: u32) -> Vec<u8> {
    let mut packet = vec![0; HEADER_BYTES];
    packet[0] = types(is_ipv6)[0];
    packet.extend(MARK.iter().chain(&number.to_be_bytes()));
    // With IPv6 the kernel replaces the checksum. The padding is zeros, and adds nothing to it.
    let words = packet
        .chunks(2)
        .map(|word| u32::from(word[0]) << 8 | u32::from(word[1]));
    let checksum = u16::try_from(0xffff - words.sum::<u32>() % 0xffff).unwrap_or(0);
    packet[2..4].copy_from_slice(&checksum.to_be_bytes());
    let room = (packet_bytes.min(0xffff) as usize).saturating_sub(if is_ipv6 { 40 } else { 20 });
    packet.resize(room.max(packet.len()), 0);
    packet
}

fn parse(source: IpAddr, packet: &[u8]) -> Option<Echo> {
    // Only with IPv4 does the kernel pass the IP header on.
    let header_bytes = match source {
        IpAddr::V4(_) => usize::from(packet.first()? & 0x0f) * 4,
        IpAddr::V6(_) => 0,
    };
    let (icmp, [request, reply]) = (packet.get(header_bytes..)?, types(source.is_ipv6()));
    let number = u64::from_be_bytes(*icmp.get(NUMBER_AT..)?.first_chunk()?);
    let is_own = [request, reply].contains(&icmp[0]) && icmp[HEADER_BYTES..].starts_with(MARK);
    is_own.then_some(Echo {
        source,
        is_reply: icmp[0] == reply,
        number,
    })
}

/// Tells the neighbors on an interface that an IPv6 address is at this hardware address (RFC 4861, 7.2.6).
pub fn advertise(address: Ipv6Addr, interface_index: u32, hardware: [u8; 6]) -> io::Result<()> {
    const ADVERTISEMENT: u8 = 136;
    const OVERRIDE: u8 = 0x20;
    const TARGET_OPTION: [u8; 2] = [2, 1];
    let socket = Socket::new(Domain::IPV6, Type::RAW, Some(Protocol::ICMPV6))?;
    socket.bind(&SocketAddr::from((address, 0)).into())?;
    socket.set_multicast_hops_v6(255)?;
    socket.set_multicast_loop_v6(false)?;
    let packet = [
        &[ADVERTISEMENT, 0, 0, 0, OVERRIDE, 0, 0, 0][..],
        &address.octets(),
        &TARGET_OPTION,
        &hardware,
    ]
    .concat();
    let all_nodes = SocketAddrV6::new(
        Ipv6Addr::new(0xff02, 0, 0, 0, 0, 0, 0, 1),
        0,
        0,
        interface_index,
    );
    socket.send_to(&packet, &all_nodes.into()).map(drop)
}

/// The largest packet that the route to a peer takes, as far as the kernel knows.
#[must_use]
pub fn mtu_towards(own: IpAddr, peer: IpAddr) -> Option<u32> {
    let socket = UdpSocket::bind((own, 0)).ok()?;
    socket.connect((peer, 9)).ok()?;
    match peer {
        IpAddr::V4(_) => rustix::net::sockopt::ip_mtu(&socket).ok(),
        IpAddr::V6(_) => rustix::net::sockopt::ipv6_mtu(&socket).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_read_back_and_a_cut_or_foreign_packet_is_not() {
        let source = "2001:db8::1".parse().unwrap();
        let mut packet = request(true, 7, 1500);
        assert_eq!(packet.len(), 1460);
        assert_eq!(
            parse(source, &packet),
            Some(Echo {
                source,
                is_reply: false,
                number: 7
            })
        );
        assert!((0..NUMBER_AT + 8).all(|length| parse(source, &packet[..length]).is_none()));
        packet[HEADER_BYTES] = 0;
        assert_eq!(parse(source, &packet), None);
    }
}
