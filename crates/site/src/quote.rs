//! The escaping rules of the templates' formats.

use std::fmt::Write as _;

/// A part of a URL.
pub fn url(text: &str) -> String {
    let mut encoded = String::new();
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

/// A value for oslo.config, which removes one pair of quotes and expands `$name`.
pub fn oslo(text: &str) -> String {
    format!("\"{}\"", text.replace('$', r"\$"))
}

/// A value in double quotes with backslash escapes, as MariaDB's option files, curl's configuration and crm text have it.
pub fn double(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

/// A string in Python, JavaScript or Go. Go refuses a byte order mark, and older JavaScript ends a line at the two separators.
pub fn code(text: &str) -> String {
    double(text)
        .replace('\u{feff}', r"\ufeff")
        .replace('\u{2028}', r"\u2028")
        .replace('\u{2029}', r"\u2029")
}

/// A string in PHP or Ruby in which nothing is expanded.
pub fn single(text: &str) -> String {
    format!("'{}'", text.replace('\\', r"\\").replace('\'', r"\'"))
}

/// The value of a Java property. It is ASCII, because readers disagree about the file's encoding.
pub fn property(text: &str) -> String {
    let mut escaped = String::new();
    for (index, unit) in text.encode_utf16().enumerate() {
        match u8::try_from(unit) {
            Ok(b'\\') => escaped.push_str(r"\\"),
            Ok(b'\n') => escaped.push_str(r"\n"),
            Ok(byte) if byte.is_ascii_graphic() || byte == b' ' && index > 0 => {
                escaped.push(char::from(byte));
            }
            _ => {
                let _ = write!(escaped, "\\u{unit:04x}");
            }
        }
    }
    escaped
}

/// A TOML string.
pub fn toml(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// The name of systemd's unit for a device. The path has only letters, digits and the characters `-_./`.
pub fn device_unit(path: &str) -> String {
    let name = path.trim_start_matches('/').replace('-', r"\x2d");
    name.replace('/', "-") + ".device"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_no_reserved_characters() {
        assert_eq!(url("a/b@c:d,e$é"), "a%2Fb%40c%3Ad%2Ce%24%C3%A9");
    }
}
