//! The root element of the compatibility tools' XML output.

pub use quorate_model::xml::{Element, escape, escape_attribute};

/// A whole document. Characters that XML cannot hold, such as an agent's colour codes, become U+FFFD.
pub fn root(name: &str, attributes: &[(&str, &str)], body: &str) -> String {
    let attributes: String = attributes
        .iter()
        .map(|(name, value)| format!(" {name}=\"{}\"", escape_attribute(value)))
        .collect();
    let is_forbidden = |c: char| {
        c < ' ' && !matches!(c, '\t' | '\n' | '\r') || matches!(c, '\u{fffe}' | '\u{ffff}')
    };
    format!("<{name}{attributes}>\n{body}</{name}>\n").replace(is_forbidden, "\u{fffd}")
}
