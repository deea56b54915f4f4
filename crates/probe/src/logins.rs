//! Notices database logins without TLS in the packets that arrive at the virtual address.
//!
//! MariaDB does not tell them from other failures: version 11.8 logs one like a port scan, and 10.11 like a wrong password.
//! Behind HAProxy it does not know the client's address either. The kernel copies only the beginning of such logins.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};

use socket2::{Domain, Protocol, SockFilter, Socket, Type};

/// The headers of IP and TCP, and a login up to the end of a long name.
const PACKET_BYTES_MAX: u16 = 256;
/// One call of [`Listener::take`] reads no more. The kernel drops what does not fit into the socket's buffer.
const PACKETS_MAX: usize = 1000;

/// Offsets in a login, which begins with three bytes of length.
const SEQUENCE: u16 = 3;
const SECOND_CAPABILITIES: u16 = 5;
const ZEROS: std::ops::Range<u16> = 16..24;
const ACCOUNT: u16 = 36;
/// `CLIENT_SSL`, in the second byte of the capabilities.
const WANTS_TLS: u8 = 0x08;

/// A client's attempt to log in without TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    /// The client's address.
    pub source: IpAddr,
    /// The name that it has sent, which may be any text.
    pub account: String,
}

/// A raw socket for one address.
#[derive(Debug)]
pub struct Listener {
    /// The standard library has no type for a raw socket, and this one receives in the same way.
    socket: UdpSocket,
    ports: Vec<u16>,
}

impl Listener {
    /// Fails with `AddrNotAvailable` unless this host has the address. It keeps working when the address leaves and returns.
    pub fn open(address: IpAddr, ports: Vec<u16>) -> io::Result<Self> {
        let address = SocketAddr::new(address, 0);
        let socket = Socket::new(Domain::for_address(address), Type::RAW, Some(Protocol::TCP))?;
        socket.attach_filter(&filter(address.ip()))?;
        socket.bind(&address.into())?;
        socket.set_nonblocking(true)?;
        let socket = socket.into();
        Ok(Self { socket, ports })
    }

    /// The logins since the last call.
    #[must_use]
    pub fn take(&self) -> Vec<Login> {
        let mut buffer = [0; PACKET_BYTES_MAX as usize];
        let mut logins = Vec::new();
        for _ in 0..PACKETS_MAX {
            let Ok((length, source)) = self.socket.recv_from(&mut buffer) else {
                break;
            };
            logins.extend(login(&buffer[..length], source.ip(), &self.ports));
        }
        logins
    }
}

/// Reads a packet that has passed the filter. One of IPv4 begins with its IP header, and one of IPv6 with the TCP header.
fn login(packet: &[u8], source: IpAddr, ports: &[u16]) -> Option<Login> {
    let segment = match source {
        IpAddr::V4(_) => packet.get(usize::from(packet.first()? & 0xf) * 4..)?,
        IpAddr::V6(_) => packet,
    };
    let port = u16::from_be_bytes([*segment.get(2)?, *segment.get(3)?]);
    let payload = segment.get(usize::from(segment.get(12)? >> 4) * 4..)?;
    let (length, rest) = payload.split_first_chunk::<3>()?;
    // The data of an open session can look the same, but seldom begins with its own length too.
    let length = usize::from(u16::from_le_bytes([length[0], length[1]]));
    let is_whole = rest.len() == length + 1 || packet.len() == usize::from(PACKET_BYTES_MAX);
    let name = payload.get(usize::from(ACCOUNT)..)?;
    let name = &name[..name.iter().position(|byte| *byte == 0)?];
    (is_whole && ports.contains(&port)).then(|| Login {
        source,
        account: String::from_utf8_lossy(name).into_owned(),
    })
}

/// Classic BPF that passes a TCP segment if its data is a client's first packet, and does not ask for TLS.
fn filter(address: IpAddr) -> Vec<SockFilter> {
    const INDEX_FROM_IP_HEADER: u16 = 0xb1;
    const INDEX_FROM_VALUE: u16 = 0x01;
    const INDEX_FROM_RESULT: u16 = 0x07;
    const LOAD_BYTE: u16 = 0x50;
    const LOAD_WORD: u16 = 0x40;
    const ADD_INDEX: u16 = 0x0c;
    const AND: u16 = 0x54;
    const SHIFT_RIGHT: u16 = 0x74;
    const SKIP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    let step = |code, value: u16| SockFilter::new(code, 0, 0, value.into());
    let mut program = vec![
        match address {
            IpAddr::V4(_) => step(INDEX_FROM_IP_HEADER, 0),
            IpAddr::V6(_) => step(INDEX_FROM_VALUE, 0),
        },
        // The index moves past the TCP header.
        step(LOAD_BYTE, 12),
        step(AND, 0xf0),
        step(SHIFT_RIGHT, 2),
        step(ADD_INDEX, 0),
        step(INDEX_FROM_RESULT, 0),
    ];
    let mut require = |load, offset, mask: u32, value| {
        program.extend([
            step(load, offset),
            SockFilter::new(AND, 0, 0, mask),
            SockFilter::new(SKIP_IF_EQUAL, 1, 0, value),
            step(RETURN, 0),
        ]);
    };
    require(LOAD_BYTE, SEQUENCE, u32::MAX, 1);
    require(LOAD_BYTE, SEQUENCE - 1, u32::MAX, 0);
    require(LOAD_BYTE, SECOND_CAPABILITIES, WANTS_TLS.into(), 0);
    for offset in ZEROS.step_by(4) {
        require(LOAD_WORD, offset, u32::MAX, 0);
    }
    program.push(step(RETURN, PACKET_BYTES_MAX));
    program
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    fn packet(capabilities: u32, account: &str, attributes: usize) -> Vec<u8> {
        let mut payload = capabilities.to_le_bytes().to_vec();
        payload.extend([0, 0, 0, 1, 45]);
        payload.extend([0; 23]);
        payload.extend(account.bytes().chain([0]));
        payload.extend(vec![7; attributes]);
        let header = u32::try_from(payload.len()).unwrap() | 1 << 24;
        [&header.to_le_bytes()[..], &payload].concat()
    }

    #[test]
    fn only_a_login_without_tls_at_the_database_port_is_noticed() {
        for address in ["127.0.0.1", "::1"].map(|text| text.parse::<IpAddr>().unwrap()) {
            let open = || {
                let [database, other] = [(); 2].map(|()| TcpListener::bind((address, 0)));
                let (database, other) = (database?, other?);
                let listener = Listener::open(address, vec![database.local_addr()?.port()])?;
                io::Result::Ok((database, other, listener))
            };
            let Ok((database, other, listener)) = open() else {
                eprintln!("SKIPPED: a raw socket at {address} needs root, and that address");
                continue;
            };
            let send = |server: &TcpListener, bytes: &[u8]| {
                let mut client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
                client.write_all(bytes).unwrap();
                drop(client);
                let (mut connection, _) = server.accept().unwrap();
                connection.read_to_end(&mut Vec::new()).unwrap();
            };
            send(&database, &packet(0x8200, "short", 20));
            send(&database, &packet(0x8200, "long", 900));
            send(&database, &packet(0x8a00, "encrypted", 20));
            send(&database, &packet(0x8200, "cut", 0)[..37]);
            send(
                &database,
                b"GET / HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n",
            );
            send(&database, b"");
            send(&other, &packet(0x8200, "elsewhere", 20));
            let expected = ["short", "long"].map(|account| Login {
                source: address,
                account: account.to_owned(),
            });
            assert_eq!(listener.take(), expected);
        }
    }
}
