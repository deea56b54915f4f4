//! Renders a plan in the formats of `crm_simulate`.
