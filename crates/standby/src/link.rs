//! The messages between the sites. They are JSON: add fields only with a default, and rename nothing.
//!
//! A site can only ask for the other's record and data. Each connection has one question, and then the replies.

use std::io::{self, BufWriter, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::sync::Arc;

use quorate_backup::channel::{self, Incoming, Outgoing};
use serde::{Deserialize, Serialize};

use crate::accounts::Accounts;
use crate::compare::Sums;
use crate::keys::Keys;
use crate::record::{Position, Record, Trouble};
use crate::{Error, Result};

/// The name in the certificate. It has the protocol's version.
pub const NAME: &str = "v1.quorate-standby";
/// The first byte of a frame that is not JSON.
const DATA: u8 = 0;
const DATA_BYTES: usize = 256 << 10;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Question {
    /// A [`Reply::Report`] for each change, and several times a second.
    Watch,
    /// The transactions and accounts after a position, for ever.
    Follow {
        database: Option<String>,
        after: Position,
        period_ms: u64,
    },
    /// A [`Reply::Copy`], a dump as data, and [`Reply::End`].
    Copy,
    /// [`Reply::Began`], and then [`Reply::Sums`].
    Compare,
    /// [`Reply::Keys`].
    Keys,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reply {
    /// `None` from a server that is not the writer.
    Report(Option<Box<Report>>),
    /// The data before this is a binary log that ends with this transaction.
    Transactions {
        number: u64,
        fingerprint: u32,
        time_ms: i64,
    },
    Accounts(Accounts),
    /// All transactions from before this time were sent, and with `has_accounts` all changes of the accounts too.
    Complete {
        at_ms: i64,
        has_accounts: bool,
    },
    Copy {
        record: Box<Record>,
        position: Position,
        at_ms: i64,
        series: [u32; 2],
        accounts: Accounts,
    },
    End,
    /// The sums will be those after the transaction with this number.
    Began(u64),
    Sums(Sums),
    Keys(Keys),
    Failed(Trouble),
    /// It is not JSON. See [`Data`].
    #[serde(skip)]
    Data(Vec<u8>),
}

/// What a site's writer tells the other site.
#[derive(Clone, Serialize, Deserialize)]
pub struct Report {
    pub site: String,
    pub record: Record,
    /// The series of its MariaDB.
    pub series: [u32; 2],
    pub now_ms: i64,
    pub progress: Option<Progress>,
    pub trouble: Option<Trouble>,
}

/// How far a standby is, on the primary's clock. It has all transactions from before each time.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Progress {
    pub applied_ms: i64,
    pub received_ms: i64,
    pub delay_s: u32,
}

pub fn reply(stream: &mut Incoming, reply: &Reply) -> Result {
    channel::send_json(stream, reply).map_err(Error::failed)
}

/// Sends what is written to it as frames of data.
pub struct Data<'s>(&'s mut Incoming);

impl<'s> Data<'s> {
    /// Sends all that `write` writes.
    pub fn send<T>(
        stream: &'s mut Incoming,
        write: impl FnOnce(&mut dyn Write) -> Result<T>,
    ) -> Result<T> {
        let mut out = BufWriter::with_capacity(DATA_BYTES, Self(stream));
        let value = write(&mut out)?;
        out.flush().map_err(Error::failed)?;
        Ok(value)
    }
}

impl Write for Data<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let part = &bytes[..bytes.len().min(DATA_BYTES)];
        channel::send(self.0, &[&[DATA], part].concat())?;
        Ok(part.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A question that has been asked.
pub struct Call {
    address: SocketAddr,
    stream: Outgoing,
    hook: Hook,
}

/// Lets another thread end a [`Call`].
pub type Hook = Arc<TcpStream>;

pub fn hang_up(hook: &Hook) {
    // It may have ended already.
    let _ = hook.shutdown(Shutdown::Both);
}

pub fn broken(address: SocketAddr, error: &io::Error) -> Error {
    Error::failed(format!(
        "the link to {address} has failed: {}",
        channel::cause(error)
    ))
}

pub fn unexpected() -> Error {
    Error::failed("the other site has sent an unexpected message")
        .help("install the same version of Quorate on both sites")
}

impl Call {
    pub fn new(address: SocketAddr, stream: Outgoing) -> Result<Self> {
        let hook = Arc::new(stream.sock.try_clone().map_err(Error::failed)?);
        Ok(Self {
            address,
            stream,
            hook,
        })
    }

    pub fn hook(&self) -> &Hook {
        &self.hook
    }

    pub fn ask(&mut self, question: &Question) -> Result {
        channel::send_json(&mut self.stream, question).map_err(|error| broken(self.address, &error))
    }

    /// The next reply. [`Reply::Failed`] is an error.
    pub fn reply(&mut self) -> Result<Reply> {
        let mut frame = Vec::new();
        channel::receive(&mut self.stream, &mut frame)
            .map_err(|error| broken(self.address, &error))?;
        if frame.first() == Some(&DATA) {
            frame.remove(0);
            return Ok(Reply::Data(frame));
        }
        match serde_json::from_slice(&frame).map_err(|_| unexpected())? {
            Reply::Failed(trouble) => Err(trouble.into()),
            reply => Ok(reply),
        }
    }
}
