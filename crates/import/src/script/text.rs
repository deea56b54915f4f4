//! Decompresses a file, and converts UTF-16 to UTF-8.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use quorate_backup::{cannot, tool};

use super::conversion;
use crate::pipe::Pipe;
use crate::{Error, Result};

const SILENCE_MAX: Duration = Duration::from_secs(120);
const DECOMPRESSORS: [(&[u8], &str); 4] = [
    (b"\x1f\x8b", "gzip"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"\xfd7zXZ", "xz"),
    (b"BZh", "bzip2"),
];
/// Formats that are not read, each with its first bytes and the command that unpacks it.
const OTHER_FORMATS: [(&[u8], &str); 4] = [
    (b"7z\xbc\xaf", "7z x"),
    (b"Rar!\x1a", "unrar x"),
    (b"\x04\x22\x4d\x18", "lz4 -d"),
    (b"PK\x03\x04", "unzip"),
];
/// The size of a header of tar.
const HEAD_BYTES: u64 = 512;
const BUFFER_BYTES: usize = 1 << 18;

pub type Input = Box<dyn BufRead + Send>;

/// A file's content after decompression.
pub struct Content {
    /// Its first bytes, which `input` has too.
    pub head: Vec<u8>,
    pub input: Input,
}

impl Content {
    pub fn open(path: &Path, name: &str) -> Result<Self> {
        let (file, mut magic) = (File::open(path).map_err(cannot("read", path))?, [0; 8]);
        file.read_at(&mut magic, 0).map_err(cannot("read", path))?;
        let decompressor = DECOMPRESSORS
            .iter()
            .find(|(start, _)| magic.starts_with(start));
        let mut input: Input = match decompressor {
            Some((_, program)) => Box::new(Pipe::open(
                tool::command(&[*program, "-dc"]).stdin(file),
                SILENCE_MAX,
            )?),
            None => Box::new(BufReader::with_capacity(BUFFER_BYTES, file)),
        };
        let mut head = Vec::new();
        (&mut input)
            .take(HEAD_BYTES)
            .read_to_end(&mut head)
            .map_err(|error| Error::failed(format!("cannot read {name}: {error}")))?;
        Ok(Self {
            input: Box::new(Cursor::new(head.clone()).chain(input)),
            head,
        })
    }

    pub fn is_tar(&self) -> bool {
        self.head.get(257..262) == Some(b"ustar") && self.head.contains(&0)
    }
}

/// SQL in a character set that includes ASCII.
pub struct Text {
    pub input: Input,
    /// It is UTF-8 now, whatever its statements declare.
    pub was_utf16: bool,
}

impl Text {
    pub(super) fn open(path: &Path, name: &str) -> Result<Self> {
        let content = Content::open(path, name)?;
        let unpacker = OTHER_FORMATS
            .iter()
            .find(|(start, _)| content.head.starts_with(start))
            .map(|(_, command)| *command)
            .or(content.is_tar().then_some("tar -xf"));
        if let Some(command) = unpacker {
            return Err(
                Error::failed(format!("{name} is packed in a way that is not read")).help(format!(
                    "unpack it, and import its files: {command} {}",
                    quorate_shell::word(name)
                )),
            );
        }
        let utf32 = |encoding| {
            Error::failed(format!("{name} is UTF-32"))
                .help(conversion(&format!("iconv -f {encoding} -t UTF-8"), name))
        };
        let unit_of: fn([u8; 2]) -> u16 = match content.head[..] {
            [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(utf32("UTF-32")),
            [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => u16::from_le_bytes,
            [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => u16::from_be_bytes,
            _ => {
                return Ok(Self {
                    input: content.input,
                    was_utf16: false,
                });
            }
        };
        Ok(Self {
            input: Box::new(BufReader::new(Utf16 {
                input: content.input,
                unit_of,
                decoded: Cursor::default(),
            })),
            was_utf16: true,
        })
    }
}

/// Reads UTF-16 as UTF-8.
struct Utf16 {
    input: Input,
    unit_of: fn([u8; 2]) -> u16,
    decoded: Cursor<Vec<u8>>,
}

impl Utf16 {
    fn units(&mut self, count: usize) -> io::Result<Vec<u16>> {
        let mut bytes = Vec::new();
        (&mut self.input)
            .take(2 * count as u64)
            .read_to_end(&mut bytes)?;
        match bytes.as_chunks() {
            (pairs, []) => Ok(pairs.iter().copied().map(self.unit_of).collect()),
            _ => Err(io::Error::other(
                "it is truncated within a character of UTF-16",
            )),
        }
    }
}

impl Read for Utf16 {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.decoded.fill_buf()?.is_empty() {
            let mut units = self.units(BUFFER_BYTES)?;
            // This is the first half of a surrogate pair.
            if matches!(units.last(), Some(0xd800..0xdc00)) {
                units.extend(self.units(1)?);
            }
            let text = String::from_utf16(&units)
                .map_err(|_| io::Error::other("it has an invalid character of UTF-16"))?;
            self.decoded = Cursor::new(text.into_bytes());
        }
        self.decoded.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Result<String> {
        let (file, mut text) = (tempfile::NamedTempFile::new().unwrap(), String::new());
        std::fs::write(&file, bytes).unwrap();
        Text::open(file.path(), "a.sql")?
            .input
            .read_to_string(&mut text)
            .map_err(Error::failed)?;
        Ok(text)
    }

    #[test]
    fn utf16_is_read_in_both_orders_and_across_buffers() {
        for start in ["\u{feff}", "\u{feff}-", "--"] {
            let text = format!("{start}{}", "😀".repeat(BUFFER_BYTES / 2));
            for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
                let bytes = Vec::from_iter(text.encode_utf16().flat_map(bytes_of));
                assert!(read(&bytes).unwrap() == text);
                assert!(read(&bytes[..bytes.len() - 1]).is_err());
                assert!(read(&bytes[..bytes.len() - 2]).is_err());
            }
        }
    }

    #[test]
    fn another_format_gets_its_command() {
        let help = |bytes| read(bytes).unwrap_err().help;
        assert!(help(b"7z\xbc\xaf\x27\x1c").ends_with("7z x a.sql"));
        assert!(help(b"\xff\xfe\0\0-\0\0\0").contains("iconv -f UTF-32 -t UTF-8 <a.sql"));
    }
}
