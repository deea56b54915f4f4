//! Digests of parameters, in the form that operation histories store.

use std::collections::BTreeMap;

use md5::{Digest, Md5};

/// The digest of no parameters, the most frequent one.
pub const OF_NOTHING: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";

/// The MD5 sum of ` <parameters NAME="VALUE" .../>` and a newline, with the names sorted.
///
/// Stored histories contain these digests: any change here restarts every resource.
#[must_use]
pub fn of(parameters: &BTreeMap<String, String>) -> String {
    let pairs = parameters.iter();
    of_sorted(pairs.map(|(name, value)| (name.as_str(), value.as_str())))
}

/// The same for pairs that are already sorted by name.
#[must_use]
pub fn of_sorted<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let mut pairs = pairs.into_iter().peekable();
    if pairs.peek().is_none() {
        return OF_NOTHING.to_owned();
    }
    let mut text = String::from(" <parameters");
    for (name, value) in pairs {
        text.push(' ');
        text.push_str(name);
        text.push_str("=\"");
        escape_into(value, &mut text);
        text.push('"');
    }
    text.push_str("/>\n");
    format!("{:032x}", u128::from_be_bytes(Md5::digest(text).into()))
}

/// Escapes a value for the digest. Control characters get a backslash, so this is not XML escaping.
fn escape_into(value: &str, out: &mut String) {
    for c in value.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            '\n' => out.push_str("\\n"),
            '\t' => out.push_str("\\t"),
            '\r' => out.push_str("\\r"),
            c => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the output of `md5sum` for the documented text.
    #[test]
    fn digests_match_the_stored_form() {
        let nothing = u128::from_be_bytes(Md5::digest(" <parameters/>\n").into());
        assert_eq!(format!("{nothing:032x}"), OF_NOTHING);
        assert_eq!(of(&BTreeMap::new()), OF_NOTHING);
        let pairs = [("a", "\"<1>\"&\n"), ("b", "2")];
        assert_eq!(of_sorted(pairs), "65335e9f9dbc48ff73cc090a857ed1b0");
    }
}
