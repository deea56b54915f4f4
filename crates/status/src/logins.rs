//! Logins that the database has refused for lack of TLS.
//!
//! They are a note and never a problem. Anyone who reaches the port can cause one without a password, and must not be able to
//! raise an alarm or to block a reboot that way.

use std::fmt::Write as _;
use std::net::IpAddr;

use quorate_core::api::database::LoginWithoutTls;
use quorate_core::state::ClusterState;
use serde::{Deserialize, Serialize};

use crate::when;

/// For how long a refusal is shown.
const SHOWN_MS: i64 = 180_000;
const CLIENTS_MAX: usize = 5;
const ACCOUNT_CHARS_MAX: usize = 64;

/// The latest refusal of one client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusedLogin {
    /// The name that it has sent. A `?` stands for each unusual character.
    pub account: String,
    /// Its address.
    pub address: IpAddr,
    /// Unix milliseconds.
    pub at_ms: i64,
}

impl RefusedLogin {
    /// `account` may be any text.
    pub fn new(account: &str, address: IpAddr, at_ms: i64) -> Self {
        let shown = |c: char| match c.is_ascii_alphanumeric() || "_.-".contains(c) {
            true => c,
            false => '?',
        };
        Self {
            account: account.chars().take(ACCOUNT_CHARS_MAX).map(shown).collect(),
            address,
            at_ms,
        }
    }

    /// The form in which the cluster stores it.
    #[must_use]
    pub fn stored(&self) -> LoginWithoutTls {
        LoginWithoutTls {
            account: self.account.clone(),
            address: self.address,
            at_ms: self.at_ms,
        }
    }
}

/// The last few clients that were refused recently, each once, and the latest first.
pub fn recent(mut all: Vec<RefusedLogin>, now_ms: i64) -> Vec<RefusedLogin> {
    all.retain(|login| login.at_ms.abs_diff(now_ms) < SHOWN_MS.unsigned_abs());
    all.sort_by_key(|login| std::cmp::Reverse(login.at_ms));
    let mut kept = Vec::<RefusedLogin>::new();
    for login in all {
        let is_same =
            |other: &RefusedLogin| other.account == login.account && other.address == login.address;
        if kept.len() < CLIENTS_MAX && !kept.iter().any(is_same) {
            kept.push(login);
        }
    }
    kept
}

/// Those of all hosts, because the virtual address may have moved.
pub(crate) fn all(state: &ClusterState, now_ms: i64) -> Vec<RefusedLogin> {
    let stored = (state.nodes.values())
        .filter_map(|node| node.logins_without_tls.as_deref())
        .flatten();
    let logins = stored.map(|login| RefusedLogin::new(&login.account, login.address, login.at_ms));
    recent(logins.collect(), now_ms)
}

/// The lines of `status`. Only a site with Galera can make exceptions.
pub(crate) fn summary(logins: &[RefusedLogin], now_ms: i64, has_galera: bool) -> String {
    let mut text = "Note: the database has refused logins without TLS\n".to_owned();
    for login in logins {
        let (account, address) = (&login.account, login.address);
        let ago = when::ago(now_ms, login.at_ms);
        let _ = writeln!(text, "  account `{account}` from {address}, {ago} ago");
    }
    let exception = match has_galera {
        true => "list it in `accounts_without_tls` or `networks_without_tls`",
        false => "set tls = \"optional\"",
    };
    let _ = writeln!(
        text,
        "    -> give the application its settings from: quorate render site.toml DIRECTORY --client\n       \
         if it cannot use TLS, {exception} in [security], and run `quorate up`\n"
    );
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn login(account: &str, at_ms: i64) -> RefusedLogin {
        RefusedLogin::new(account, [10, 0, 5, 7].into(), at_ms)
    }

    #[test]
    fn a_client_is_named_once_until_it_has_stopped_for_a_while() {
        let all = vec![login("web", 1000), login("cron", 2000), login("web", 9000)];
        let both = [login("web", 9000), login("cron", 2000)];
        assert_eq!(recent(all.clone(), 9000), both);
        assert_eq!(recent(all.clone(), 2000 + SHOWN_MS), both[..1]);
        assert_eq!(recent(all, 9000 + SHOWN_MS), []);
    }

    #[test]
    fn a_stranger_cannot_fill_the_report_or_write_to_the_terminal() {
        let names = (0..100).map(|number| format!("\x1b[2J`{number}{}", "x".repeat(500)));
        let logins = recent(names.map(|name| login(&name, 0)).collect(), 0);
        let text = summary(&logins, 0, true);
        assert!(text.len() < 1000 && text.contains("`??2J?0x"), "{text}");
    }
}
