//! Quoting, so that an operator's text stays text in every language that it is written into.

use std::fmt::Write as _;

/// One word for a POSIX shell.
pub fn shell(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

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

/// A TOML string.
pub fn toml(text: &str) -> String {
    toml::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const AWKWARD: &str = r#"a'b"c\d $HOME `id` \$ %41 ;#é"#;

    #[test]
    fn a_shell_gets_the_text_back() {
        let script = format!("printf %s {}", shell(AWKWARD));
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), AWKWARD);
    }

    #[test]
    fn the_crm_parser_gets_the_text_back() {
        let text = format!("primitive p Dummy params v={}", double(AWKWARD));
        let (document, _) = quorate_model::crm::parse(&text);
        let primitive = document.configuration().primitives().next().unwrap();
        assert_eq!(primitive.sets[0].pairs[0].value.as_deref(), Some(AWKWARD));
    }

    #[test]
    fn a_url_has_no_reserved_characters() {
        assert_eq!(url("a/b@c:d,e$é"), "a%2Fb%40c%3Ad%2Ce%24%C3%A9");
    }
}
