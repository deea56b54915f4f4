//! Bytes to text with LF line ends.

/// How the characters of a file were stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8.
    Utf8,
    /// UTF-8 after a byte-order mark.
    Utf8WithMark,
    /// UTF-16 in either byte order.
    Utf16,
    /// Not valid UTF-8. Each invalid byte was read as ISO 8859-1.
    Latin1 {
        /// The first line, from 1, where that guess affects more than a comment.
        guessed_line: Option<usize>,
    },
}

/// How the lines of a file ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LineEnds {
    /// Unix.
    Lf,
    /// Windows.
    CrLf,
    /// Classic Mac OS.
    Cr,
}

/// A file's text. Lines have the numbers that they have in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// The text, without a byte-order mark and with LF line ends.
    pub text: String,
    /// The original encoding.
    pub encoding: Encoding,
    /// The original line ends.
    pub line_ends: LineEnds,
}

/// The bytes are not text in a supported encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BinaryFile {
    /// UTF-16 that is cut off or has an unpaired surrogate.
    #[error("is not valid UTF-16")]
    DamagedUtf16,
    /// A NUL character.
    #[error("is not UTF-8 or UTF-16 text: line {0} contains a NUL byte")]
    Nul(usize),
}

/// Decodes a file.
///
/// # Errors
/// When the bytes are not text.
pub fn decode(bytes: Vec<u8>) -> Result<Decoded, BinaryFile> {
    let (mut text, mut encoding) = match bytes.as_slice() {
        // Without a mark, the ASCII characters at the start show the byte order.
        [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => utf16(&bytes, u16::from_le_bytes)?,
        [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => utf16(&bytes, u16::from_be_bytes)?,
        _ => match String::from_utf8(bytes) {
            Ok(text) => (text, Encoding::Utf8),
            Err(error) => latin1(error.as_bytes()),
        },
    };
    if let Some(at) = text.find('\0') {
        return Err(BinaryFile::Nul(1 + text[..at].matches('\n').count()));
    }
    let mark = text.len() - text.trim_start_matches('\u{feff}').len();
    text.drain(..mark);
    if mark > 0 && encoding == Encoding::Utf8 {
        encoding = Encoding::Utf8WithMark;
    }
    let line_ends = if !text.contains('\r') {
        LineEnds::Lf
    } else if text.contains('\n') {
        text = text.replace("\r\n", "\n");
        LineEnds::CrLf
    } else {
        text = text.replace('\r', "\n");
        LineEnds::Cr
    };
    Ok(Decoded {
        text,
        encoding,
        line_ends,
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<(String, Encoding), BinaryFile> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let text: Result<String, _> = char::decode_utf16(pairs.iter().copied().map(unit)).collect();
    match text {
        Ok(text) if rest.is_empty() => Ok((text, Encoding::Utf16)),
        _ => Err(BinaryFile::DamagedUtf16),
    }
}

fn latin1(bytes: &[u8]) -> (String, Encoding) {
    let mut text = String::with_capacity(bytes.len());
    let mut guessed_line = None;
    for (index, line) in bytes.split_inclusive(|byte| *byte == b'\n').enumerate() {
        let is_comment = matches!(line.trim_ascii_start(), [b'#' | b';', ..]);
        for chunk in line.utf8_chunks() {
            text.push_str(chunk.valid());
            text.extend(chunk.invalid().iter().copied().map(char::from));
            if !chunk.invalid().is_empty() && !is_comment {
                guessed_line.get_or_insert(index + 1);
            }
        }
    }
    let declaration = text.strip_prefix("<?xml").and_then(|s| s.split_once("?>"));
    if declaration.is_some_and(|(inside, _)| inside.to_lowercase().contains("iso-8859-1")) {
        guessed_line = None;
    }
    (text, Encoding::Latin1 { guessed_line })
}
