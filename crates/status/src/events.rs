//! What `quorate watch` does by itself, as the history shows it.

/// An action of `quorate watch`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// The host asks the cluster to move the virtual address away.
    AddressGivenUp,
    /// The firewall's rules were loaded again.
    FirewallRestored,
    /// One of Quorate's database accounts was set up again.
    AccountRepaired,
    /// A table of another engine was converted to InnoDB.
    TableConverted,
    /// The host leaves its roles to others.
    HostWithdrawn,
    /// `quorate database alter` has ended.
    TableAltered,
    /// The site has become the primary or the standby, or has undone a switch.
    SiteRoleChanged,
}

impl Event {
    /// The stable code.
    pub fn code(self) -> &'static str {
        match self {
            Self::AddressGivenUp => "address-given-up",
            Self::FirewallRestored => "firewall-restored",
            Self::AccountRepaired => "account-repaired",
            Self::TableConverted => "table-converted",
            Self::HostWithdrawn => "host-withdrawn",
            Self::TableAltered => "table-altered",
            Self::SiteRoleChanged => "site-role-changed",
        }
    }
}

/// The code of a stored event. A later release may have written one that this release does not know.
pub(crate) fn known_code(code: &str) -> &'static str {
    let own = [
        Event::AddressGivenUp,
        Event::FirewallRestored,
        Event::AccountRepaired,
        Event::TableConverted,
        Event::HostWithdrawn,
        Event::TableAltered,
        Event::SiteRoleChanged,
    ]
    .map(Event::code);
    let of_galera = crate::galera::notice::Notice::ALL.map(crate::galera::notice::Notice::code);
    own.into_iter()
        .chain(of_galera)
        .chain([quorate_core::state::leases::ENDED])
        .find(|it| *it == code)
        .unwrap_or("other")
}
