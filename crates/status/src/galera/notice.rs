//! What a member has done that `quorate history` must show.
//!
//! It is an event in the log. Below protocol version 3 there are no events: a member sets the permanent attribute `ID-SUFFIX` to the
//! reason and deletes it again, and the history records both changes.

/// What a member has done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Notice {
    /// A full state transfer replaces a server's data.
    DataReplaced,
    /// A server has given up being the writer.
    WriterMoved,
    /// Clients' sessions were closed.
    SessionsClosed,
    /// A server that is not healthy is restarted.
    TakenOut,
    /// A server was made read-only.
    MadeReadOnly,
    /// A transaction has had another result on a server than on the writer.
    Diverged,
}

/// A change in the history that is a notice.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Announced<'a> {
    pub notice: Notice,
    pub node: &'a str,
    /// `None` for the deletion that follows each notice.
    pub reason: Option<&'a str>,
}

impl Notice {
    pub(crate) const ALL: [Self; 6] = [
        Self::DataReplaced,
        Self::WriterMoved,
        Self::SessionsClosed,
        Self::TakenOut,
        Self::MadeReadOnly,
        Self::Diverged,
    ];

    /// The stable code. Without `galera` it is the suffix of the attribute.
    pub fn code(self) -> &'static str {
        match self {
            Self::DataReplaced => "galera-data-replaced",
            Self::WriterMoved => "galera-writer-given-up",
            Self::SessionsClosed => "galera-sessions-closed",
            Self::TakenOut => "galera-taken-out",
            Self::MadeReadOnly => "galera-made-read-only",
            Self::Diverged => "galera-diverged",
        }
    }

    fn suffix(self) -> &'static str {
        self.code().trim_start_matches("galera")
    }

    /// The attribute that announces it for a resource.
    pub fn attribute(self, resource: &str) -> String {
        format!("{resource}{}", self.suffix())
    }

    /// The sentence in the history and the log.
    pub fn text(self, node: &str, reason: &str) -> String {
        let action = match self {
            Self::DataReplaced => format!("replacing the data of the Galera server on {node}"),
            Self::WriterMoved => format!("moving the Galera writer away from {node}"),
            Self::SessionsClosed => format!("closed sessions of the Galera server on {node}"),
            Self::TakenOut => format!("restarting the Galera server on {node}"),
            Self::MadeReadOnly => format!("made the Galera server on {node} read-only"),
            Self::Diverged => format!("the Galera server on {node} differs from the others"),
        };
        format!("{action}: {reason}")
    }

    /// Reads a change as the history stores it: `NAME=VALUE on NODE`, made by `agent@NODE`.
    pub(crate) fn read<'a>(what: &'a str, who: &'a str) -> Option<Announced<'a>> {
        let node = who.strip_prefix("agent@")?;
        let change = what.strip_suffix(node)?.strip_suffix(" on ")?;
        let (name, value) = change.split_once('=')?;
        let notice = Self::ALL
            .into_iter()
            .find(|it| name.ends_with(it.suffix()))?;
        Some(Announced {
            notice,
            node,
            reason: Some(value).filter(|it| *it != "-"),
        })
    }
}

#[cfg(test)]
mod tests {
    use quorate_core::api::reason::ChangeEvent;

    use super::*;

    #[test]
    fn a_notice_is_read_back_from_the_stored_change() {
        let stored = |name: &str, value: &str| {
            let (name, value, node) = (name.to_owned(), value.to_owned(), "c2".into());
            ChangeEvent::Attribute { name, value, node }.stored()
        };
        let reason = "a=b on c1 is full";
        for notice in Notice::ALL {
            let name = notice.attribute("db");
            for (value, reason) in [(reason, Some(reason)), ("-", None)] {
                let node = "c2";
                assert_eq!(
                    Notice::read(&stored(&name, value), "agent@c2"),
                    Some(Announced {
                        notice,
                        node,
                        reason
                    })
                );
            }
            assert_eq!(Notice::read(&stored(&name, reason), "root@c2"), None);
        }
        assert_eq!(
            Notice::read(&stored("db-accept-loss", "1"), "agent@c2"),
            None
        );
    }
}
