//! Packets on a stream. Its buffers are bounded, and small while it is idle.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::protocol::{Malformed, PAYLOAD_MAX};

/// How much of a packet is in memory at once. It has room for the types of the most parameters that a statement can have.
pub const HEAD_BYTES_MAX: usize = 256 << 10;
const HEADER_BYTES: usize = 4;
const IDLE_BYTES: usize = 1024;
/// A buffer grows to this size while reads fill it.
const READ_BYTES_MAX: usize = 64 << 10;

pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send + Sync {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send + Sync> Stream for T {}

#[derive(Debug, Clone, Copy)]
pub struct Header {
    pub length: usize,
    pub sequence: u8,
}

impl Header {
    fn head_bytes(self) -> usize {
        self.length.min(HEAD_BYTES_MAX)
    }

    pub fn is_whole(self) -> bool {
        self.length <= HEAD_BYTES_MAX
    }
}

pub struct Wire {
    stream: Box<dyn Stream>,
    input: Vec<u8>,
    /// How much of `input` has been taken.
    taken: usize,
    output: Vec<u8>,
    /// How much of `output` has been written.
    written: usize,
    /// The number of the next packet in either direction.
    pub sequence: u8,
    /// A packet has been written only in part.
    pub is_within_packet: bool,
}

impl Wire {
    pub fn new(stream: impl Stream + 'static) -> Self {
        Self {
            stream: Box::new(stream),
            input: Vec::new(),
            taken: 0,
            output: Vec::new(),
            written: 0,
            sequence: 0,
            is_within_packet: false,
        }
    }

    /// For TLS. What was received before it must not be taken for encrypted.
    pub fn into_stream(self) -> io::Result<Box<dyn Stream>> {
        if self.buffered().is_empty() {
            Ok(self.stream)
        } else {
            Err(Malformed.into())
        }
    }

    /// The stream, and what has been received from it but not taken.
    pub fn into_parts(mut self) -> (Box<dyn Stream>, Vec<u8>) {
        (self.stream, self.input.split_off(self.taken))
    }

    pub fn buffered(&self) -> &[u8] {
        &self.input[self.taken..]
    }

    /// Receives more. The end of the stream is an error. It can be cancelled.
    pub async fn fill(&mut self) -> io::Result<()> {
        let was_full = self.input.len() == self.input.capacity();
        self.input.drain(..std::mem::take(&mut self.taken));
        if was_full {
            self.input
                .reserve_exact((2 * self.input.capacity()).clamp(IDLE_BYTES, READ_BYTES_MAX));
        }
        match self.stream.read_buf(&mut self.input).await? {
            0 => Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the connection was closed",
            )),
            _ => Ok(()),
        }
    }

    /// Frees what a large command has needed.
    pub fn shrink(&mut self) {
        if self.buffered().is_empty() && self.input.capacity() > IDLE_BYTES {
            (self.input, self.taken) = (Vec::new(), 0);
        }
        self.output.shrink_to(IDLE_BYTES);
    }

    /// The next packet, if its head has arrived.
    pub fn peek(&self) -> Option<Header> {
        let ([low, middle, high, sequence], rest) =
            self.buffered().split_first_chunk::<HEADER_BYTES>()?;
        let header = Header {
            length: usize::from(*low) | usize::from(*middle) << 8 | usize::from(*high) << 16,
            sequence: *sequence,
        };
        (rest.len() >= header.head_bytes()).then_some(header)
    }

    /// Waits for that. It can be cancelled.
    pub async fn next(&mut self) -> io::Result<Header> {
        loop {
            if let Some(header) = self.peek() {
                return Ok(header);
            }
            self.fill().await?;
        }
    }

    /// The beginning of the next packet's payload.
    pub fn head(&self, header: Header) -> &[u8] {
        &self.buffered()[HEADER_BYTES..][..header.head_bytes()]
    }

    /// Moves past the head.
    pub fn skip_head(&mut self, header: Header) {
        self.taken += HEADER_BYTES + header.head_bytes();
        self.sequence = header.sequence.wrapping_add(1);
    }

    /// Receives a packet that cannot be long.
    pub async fn read(&mut self) -> io::Result<Vec<u8>> {
        let header = Some(self.next().await?)
            .filter(|header| header.is_whole())
            .ok_or(Malformed)?;
        let payload = self.head(header).to_vec();
        self.skip_head(header);
        Ok(payload)
    }

    fn put_header(&mut self, header: Header) {
        self.output.extend(&header.length.to_le_bytes()[..3]);
        self.output.push(header.sequence);
        self.sequence = header.sequence.wrapping_add(1);
    }

    /// Queues the next packet of a conversation.
    pub fn put(&mut self, payload: &[u8]) {
        self.put_header(Header {
            length: payload.len(),
            sequence: self.sequence,
        });
        self.output.extend(payload);
    }

    pub async fn send(&mut self, payload: &[u8]) -> io::Result<()> {
        self.put(payload);
        self.flush().await
    }

    /// It can be cancelled.
    pub async fn flush(&mut self) -> io::Result<()> {
        while self.written < self.output.len() {
            match self.stream.write(&self.output[self.written..]).await? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                count => self.written += count,
            }
        }
        self.output.clear();
        self.written = 0;
        self.stream.flush().await
    }

    /// Passes the next packet on, with those that continue it. What ends up in `to` may still need a flush.
    ///
    /// `head` replaces its head, and must keep the packet below [`PAYLOAD_MAX`] if it is longer. `inspect` sees what follows the head
    /// before that is sent.
    pub async fn pass<E: From<io::Error>>(
        &mut self,
        to: &mut Self,
        mut header: Header,
        mut head: Option<&[u8]>,
        mut inspect: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        loop {
            let mut left = header.length - header.head_bytes();
            let own = head.take().unwrap_or_else(|| self.head(header));
            to.put_header(Header {
                length: own.len() + left,
                ..header
            });
            to.output.extend(own);
            self.skip_head(header);
            to.is_within_packet = true;
            while left > 0 {
                if self.buffered().is_empty() {
                    to.flush().await?;
                    self.fill().await?;
                }
                let part = &self.buffered()[..left.min(self.buffered().len())];
                inspect(part)?;
                to.output.extend(part);
                left -= part.len();
                self.taken += part.len();
            }
            if header.length < PAYLOAD_MAX {
                to.is_within_packet = false;
                return Ok(());
            }
            header = self.next().await?;
            inspect(self.head(header))?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn packets_of_any_length_pass_through_small_buffers() {
        for length in [0, 1, HEAD_BYTES_MAX + 1, PAYLOAD_MAX, PAYLOAD_MAX + 3] {
            let payload = Vec::from_iter((0..length).map(|at| at as u8));
            let mut framed = Wire::new(tokio::io::empty());
            payload
                .chunks(PAYLOAD_MAX)
                .chain((length % PAYLOAD_MAX == 0).then_some(&[][..]))
                .for_each(|part| framed.put(part));
            let (near, mut far) = tokio::io::duplex(4096);
            let (mut from, mut to) = (
                Wire::new(io::Cursor::new(framed.output.clone())),
                Wire::new(near),
            );
            let pass = async {
                let header = from.next().await.unwrap();
                let mut seen = from.head(header).to_vec();
                from.pass(&mut to, header, None, |part| {
                    seen.extend(part);
                    io::Result::Ok(())
                })
                .await
                .unwrap();
                to.flush().await.unwrap();
                assert!(
                    seen == payload
                        && from.input.capacity() + to.output.capacity() <= 8 * HEAD_BYTES_MAX
                );
            };
            let mut arrived = vec![0; framed.output.len()];
            tokio::join!(pass, far.read_exact(&mut arrived)).1.unwrap();
            assert!(arrived == framed.output);
        }
    }
}
