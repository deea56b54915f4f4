//! Placement, which Nova's scheduler and compute hosts need.

use super::Component;

pub struct Placement;

impl Component for Placement {
    fn name(&self) -> &'static str {
        "placement"
    }

    fn databases(&self) -> &'static [&'static str] {
        &["placement"]
    }

    fn database_section(&self) -> &'static str {
        "placement_database"
    }

    fn declaration(&self) -> &'static str {
        include_str!("templates/service.toml.j2")
    }
}
