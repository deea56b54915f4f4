//! Assigns units and roles to nodes.
