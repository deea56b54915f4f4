//! Expands the configuration into units and relations.
