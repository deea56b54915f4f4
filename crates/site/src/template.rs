//! Templates of generated files.
//!
//! A template names its format, and the format escapes every value. `{{ value }}` is written as it is only if it is a plain word, and
//! in the format's quotes otherwise. `{{ value|quoted }}` always has the quotes.

use minijinja::syntax::SyntaxConfig;
use minijinja::value::Serde;
use minijinja::{AutoEscape, Environment, Error, ErrorKind, UndefinedBehavior, Value};

use crate::quote;

/// The language of a generated file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// The cluster configuration.
    Crm,
    /// The options of MariaDB or curl, or the settings of LVM.
    Options,
    /// oslo.config.
    Oslo,
    /// Shell variables.
    Shell,
    /// HAProxy's configuration.
    Haproxy,
    /// A systemd unit.
    Systemd,
    /// A site file or `node.toml`.
    Toml,
    /// Source code in Python, JavaScript or Go.
    Code,
    /// Source code in PHP or Ruby, which expand variables in double quotes.
    Script,
    /// Java's properties.
    Properties,
    /// A file without a way to quote. Its values must be names or addresses that the site file's validation has accepted.
    Words,
}

impl Format {
    fn is_plain(self, text: &str) -> bool {
        let extra = if self == Self::Toml { "-_" } else { "-_./:" };
        let is_plain = |c: char| c.is_ascii_alphanumeric() || extra.contains(c);
        !text.is_empty() && text.chars().all(is_plain)
    }

    fn quote(self, text: &str) -> Result<String, Error> {
        Ok(match self {
            Self::Crm | Self::Options => quote::double(text),
            Self::Oslo => quote::oslo(text),
            Self::Shell | Self::Haproxy => quorate_shell::quote(text),
            Self::Systemd => quote::double(&text.replace('%', "%%").replace('$', "$$")),
            Self::Toml => quote::toml(text),
            Self::Code => quote::code(text),
            Self::Script => quote::single(text),
            Self::Properties => quote::property(text),
            Self::Words => {
                let message = "the format cannot quote this value";
                return Err(Error::new(ErrorKind::InvalidOperation, message));
            }
        })
    }
}

/// Fills the template `templates/NAME.j2` beside the calling file. The values are written as for `serde_json::json!`.
macro_rules! template {
    ($format:ident, $name:literal, $values:tt) => {
        $crate::template::fill(
            $crate::template::Format::$format,
            $name,
            include_str!(concat!("templates/", $name, ".j2")),
            &serde_json::json!($values),
        )
    };
}
pub(crate) use template;

/// The function behind [`template`].
pub fn fill(format: Format, name: &str, source: &str, values: &serde_json::Value) -> String {
    try_fill(format, name, source, values).expect("each template is valid, and has a snapshot")
}

fn try_fill(
    format: Format,
    name: &str,
    source: &str,
    values: &serde_json::Value,
) -> Result<String, Error> {
    let mut environment = Environment::new();
    let mut syntax = SyntaxConfig::builder();
    syntax.trim_blocks(true).lstrip_blocks(true);
    environment.set_syntax(syntax.keep_trailing_newline(true).build()?);
    environment.set_undefined_behavior(UndefinedBehavior::Strict);
    environment.set_auto_escape_callback(|_| AutoEscape::None);
    environment.add_filter("quoted", move |text: &str| {
        format.quote(text).map(Value::from_safe_string)
    });
    environment.add_filter("list_of_strings", move |items: Vec<String>| {
        let items = items.iter().map(|item| format.quote(item));
        let items = items.collect::<Result<Vec<_>, _>>()?.join(", ");
        Ok::<_, Error>(Value::from_safe_string(format!("[{items}]")))
    });
    environment.add_filter("url", |text: &str| {
        Value::from_safe_string(quote::url(text))
    });
    environment.add_filter("device_unit", |path: &str| {
        Value::from_safe_string(quote::device_unit(path))
    });
    environment.set_formatter(move |output, _, value| {
        if value.is_undefined() || value.is_none() {
            return Err(ErrorKind::UndefinedError.into());
        }
        let text = value.to_string();
        match value.is_safe() || format.is_plain(&text) {
            true => Ok(output.write_str(&text)?),
            false => Ok(output.write_str(&format.quote(&text)?)?),
        }
    });
    environment.render_named_str(name, source, Serde(values))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use serde_json::json;

    use super::*;

    const AWKWARD: &str = r#"a'b"c\d $HOME `id` \$ %41 ;#é {{ 1 }}"#;

    fn filled(format: Format, source: &str) -> Result<String, Error> {
        try_fill(format, "test", source, &json!({"value": AWKWARD}))
    }

    #[test]
    fn a_shell_gets_the_text_back() {
        let script = filled(Format::Shell, "printf %s {{ value }}").unwrap();
        let output = Command::new("sh").args(["-c", &script]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), AWKWARD);
    }

    #[test]
    fn the_crm_parser_gets_the_text_back() {
        for value in ["{{ value }}", "{{ value|quoted }}"] {
            let text = filled(Format::Crm, &format!("primitive p Dummy params v={value}"));
            let (document, _) = quorate_model::crm::parse(&text.unwrap());
            let primitive = document.configuration().primitives().next().unwrap();
            assert_eq!(primitive.sets[0].pairs[0].value.as_deref(), Some(AWKWARD));
        }
    }

    #[test]
    fn the_toml_parser_gets_the_text_back() {
        let text = filled(Format::Toml, "{{ 'a.b' }} = {{ value }}").unwrap();
        let table: toml::Table = toml::from_str(&text).unwrap();
        assert_eq!(table["a.b"].as_str(), Some(AWKWARD));
    }

    #[test]
    fn a_missing_or_unquotable_value_is_an_error() {
        assert!(filled(Format::Crm, "{{ valeu }}").is_err());
        assert!(filled(Format::Words, "{{ value }}").is_err());
    }
}
