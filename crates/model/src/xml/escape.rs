//! Makes text safe for XML and HTML.

use std::borrow::Cow;

/// Text for the content of an element.
#[must_use]
pub fn escape(text: &str) -> Cow<'_, str> {
    replace(text, &['&', '<', '>', '"'])
}

/// A value for an attribute in double quotes, where a reader would turn other white space into blanks.
#[must_use]
pub fn escape_attribute(value: &str) -> Cow<'_, str> {
    replace(value, &['&', '<', '>', '"', '\n', '\r', '\t'])
}

fn replace<'t>(text: &'t str, special: &[char]) -> Cow<'t, str> {
    // Most values are names and numbers. Without an early exit, this loop checks many bytes at once.
    let may_be_special = |byte: u8| (byte <= b'&') | (byte == b'<') | (byte == b'>');
    let is_suspect = (text.bytes()).fold(false, |found, byte| found | may_be_special(byte));
    if !is_suspect || !text.contains(special) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::new();
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            _ if special.contains(&c) => escaped.push_str(&format!("&#{};", u32::from(c))),
            _ => escaped.push(c),
        }
    }
    Cow::Owned(escaped)
}
