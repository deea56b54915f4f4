//! Changes the elements of nftables sets in one transaction. Running `nft` for each renewal would cost more than the rest of the daemon.
//!
//! The numbers are those of the kernel's `linux/netfilter/nf_tables.h` and `nfnetlink.h`.

use std::io;
use std::os::fd::OwnedFd;

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

const TABLE: &[u8] = b"quorate_lease\0";

const SUBSYSTEM: u16 = 10;
const ERROR: u16 = 2;
const DONE: u16 = 3;
const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;
const DELETE_TABLE: u16 = SUBSYSTEM << 8 | 2;
const GET_RULES: u16 = SUBSYSTEM << 8 | 7;
const NEW_ELEMENTS: u16 = SUBSYSTEM << 8 | 12;
const DELETE_ELEMENTS: u16 = SUBSYSTEM << 8 | 14;

const REQUEST: u16 = 1;
const DUMP: u16 = 0x300;
const NESTED: u16 = 0x8000;

const TABLE_NAME: u16 = 1;
const SET_NAME: u16 = 2;
const ELEMENTS: u16 = 3 | NESTED;
const ELEMENT: u16 = 1 | NESTED;
const KEY: u16 = 1 | NESTED;
const VALUE: u16 = 1;
const TIMEOUT: u16 = 4;

/// A table's address family.
#[derive(Clone, Copy)]
pub(super) enum Family {
    Inet = 1,
    Arp = 3,
}

/// Changes that take effect together, or not at all.
#[derive(Default)]
pub(super) struct Batch(Vec<u8>);

impl Batch {
    pub fn add(&mut self, family: Family, set: &str, keys: &[Vec<u8>], timeout_ms: Option<u64>) {
        if !keys.is_empty() {
            self.change(NEW_ELEMENTS, family, set, &elements(keys, timeout_ms));
        }
    }

    /// The batch fails if an element is missing or has expired.
    pub fn delete(&mut self, family: Family, set: &str, keys: &[Vec<u8>]) {
        self.change(DELETE_ELEMENTS, family, set, &elements(keys, None));
    }

    pub fn flush(&mut self, family: Family, set: &str) {
        self.change(DELETE_ELEMENTS, family, set, &[]);
    }

    pub fn delete_table(&mut self, family: Family) {
        self.0.extend(message(
            DELETE_TABLE,
            family as u8,
            &attribute(TABLE_NAME, TABLE),
        ));
    }

    fn change(&mut self, kind: u16, family: Family, set: &str, elements: &[u8]) {
        let set = attribute(SET_NAME, format!("{set}\0").as_bytes());
        let body = [&attribute(TABLE_NAME, TABLE), &set, elements].concat();
        self.0.extend(message(kind, family as u8, &body));
    }
}

fn elements(keys: &[Vec<u8>], timeout_ms: Option<u64>) -> Vec<u8> {
    let timeout = timeout_ms
        .map(|it| attribute(TIMEOUT, &it.to_be_bytes()))
        .unwrap_or_default();
    let element = |key: &Vec<u8>| {
        attribute(
            ELEMENT,
            &[attribute(KEY, &attribute(VALUE, key)), timeout.clone()].concat(),
        )
    };
    attribute(ELEMENTS, &Vec::from_iter(keys.iter().flat_map(element)))
}

/// The kernel refuses one that is too long for its length field.
fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(4 + value.len()).unwrap_or(0);
    let mut bytes = [&length.to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

fn message(kind: u16, family: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(20 + body.len()).unwrap_or(0);
    let (sequence_and_port, version) = ([0; 8], 0);
    [
        &length.to_ne_bytes()[..],
        &kind.to_ne_bytes(),
        &REQUEST.to_ne_bytes(),
        &sequence_and_port,
        &[family, version],
        &SUBSYSTEM.to_be_bytes(),
        body,
    ]
    .concat()
}

pub(super) struct Socket(OwnedFd);

impl Socket {
    pub fn open() -> io::Result<Self> {
        let protocol = Some(netlink::NETFILTER);
        Ok(Self(rustix::net::socket_with(
            AddressFamily::NETLINK,
            SocketType::RAW,
            SocketFlags::CLOEXEC,
            protocol,
        )?))
    }

    /// The rules of the guard's tables, in all families.
    pub fn count_rules(self) -> io::Result<usize> {
        let mut request = message(GET_RULES, 0, &attribute(TABLE_NAME, TABLE));
        request[6..8].copy_from_slice(&(REQUEST | DUMP).to_ne_bytes());
        rustix::net::send(&self.0, &request, SendFlags::empty())?;
        let (mut count, mut buffer) = (0, vec![0_u8; 32 << 10]);
        loop {
            // The kernel has queued each part of the answer by the time that the call before has returned.
            let (length, _) = rustix::net::recv(&self.0, &mut buffer[..], RecvFlags::DONTWAIT)?;
            let mut rest = &buffer[..length];
            while let Some(&[a, b, c, d, low, high]) = rest.first_chunk() {
                if [DONE, ERROR].contains(&u16::from_ne_bytes([low, high])) {
                    return Ok(count);
                }
                count += 1;
                let bytes = (u32::from_ne_bytes([a, b, c, d]) as usize)
                    .max(1)
                    .next_multiple_of(4);
                rest = rest.get(bytes..).unwrap_or_default();
            }
        }
    }

    /// The kernel processes a batch within the call that sends it, and answers only with errors.
    pub fn commit(&self, batch: Batch) -> io::Result<()> {
        let bytes = [
            message(BATCH_BEGIN, 0, &[]),
            batch.0,
            message(BATCH_END, 0, &[]),
        ]
        .concat();
        rustix::net::send(&self.0, &bytes, SendFlags::empty())?;
        let (mut result, mut answer) = (Ok(()), [0_u8; 20]);
        loop {
            match rustix::net::recv(&self.0, &mut answer, RecvFlags::DONTWAIT) {
                Err(Errno::AGAIN) => return result,
                Err(error) => return Err(error.into()),
                Ok(_) => {
                    let [.., a, b, c, d] = answer;
                    let code = i32::from_ne_bytes([a, b, c, d]);
                    if answer[4..6] == ERROR.to_ne_bytes() && code != 0 {
                        result =
                            result.and(Err(io::Error::from_raw_os_error(code.saturating_neg())));
                    }
                }
            }
        }
    }
}
