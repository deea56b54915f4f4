//! `[other_site]`.

use serde::Deserialize;

use crate::file::{Site, period_s};

/// The `[other_site]` table.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Settings {
    /// The other site's file, relative to this one.
    pub file: String,
    /// A new site begins as the standby.
    #[serde(default)]
    pub(crate) follow: bool,
    pub(crate) delay: Option<String>,
    pub(crate) compare: Option<String>,
    /// What that file says, once it has been read.
    #[serde(skip)]
    pub(crate) site: Option<Box<Site>>,
    /// This site is the standby now.
    #[serde(skip)]
    pub(crate) is_standby: bool,
}

impl Settings {
    /// `None` if it is invalid.
    pub(crate) fn delay_s(&self) -> Option<u32> {
        self.delay.as_deref().map_or(Some(0), period_s)
    }

    /// The period of comparisons, or 0 for none. `None` if it is invalid.
    pub(crate) fn compare_every_s(&self) -> Option<u32> {
        match self.compare.as_deref().unwrap_or("1d") {
            "never" => Some(0),
            period => period_s(period),
        }
    }
}

impl Site {
    /// The second site, if its file has been read.
    pub(crate) fn other(&self) -> Option<&Self> {
        self.other_site.as_ref()?.site.as_deref()
    }

    pub(crate) fn is_standby(&self) -> bool {
        self.other_site
            .as_ref()
            .is_some_and(|settings| settings.is_standby)
    }

    /// Whether both sites have one virtual address, which the primary holds.
    pub(crate) fn shares_address(&self) -> bool {
        self.address.is_some()
            && self
                .other()
                .is_some_and(|other| other.address == self.address)
    }
}
