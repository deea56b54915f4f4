//! The crate's integration tests, in one executable.

mod crm_properties;
mod crmsh_cases;
mod crmsh_side_by_side;
mod diagnostics;
mod options;
mod seeds;
mod xml_round_trip;
mod xml_upgrade;
