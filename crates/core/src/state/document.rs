//! The operator's document: crm text (or CIB XML) and the configuration derived from it.

use quorate_model::cib::{AttributeSet, Configuration};
pub use quorate_model::times::milliseconds;
pub use quorate_model::truth::is_true;

/// Derives the configuration. What is in error is left out: `apply` refused it or the operator forced it,
/// and each node must derive the same.
#[must_use]
pub fn derive(text: &str) -> Configuration {
    if text.trim_start().starts_with('<') {
        return quorate_model::xml::read::read(text)
            .map(|cib| cib.configuration)
            .unwrap_or_default();
    }
    quorate_model::crm::parse(text).0.into_configuration()
}

/// A document as crm text, whatever form it has.
#[must_use]
pub fn as_crm(text: &str) -> String {
    if text.trim_start().starts_with('<') {
        return quorate_model::crm::print(&derive(text));
    }
    text.to_owned()
}

/// A cluster option under any of its names, as it is while no rule holds.
#[must_use]
pub fn option<'a>(configuration: &'a Configuration, name: &str) -> Option<&'a str> {
    configuration.option(name).map(|said| said.value)
}

/// The value of a name in one set.
#[must_use]
pub fn value<'a>(set: &'a AttributeSet, name: &str) -> Option<&'a str> {
    set.pairs
        .iter()
        .find(|pair| pair.name == name)
        .and_then(|pair| pair.value.as_deref())
}

#[cfg(test)]
mod tests;
