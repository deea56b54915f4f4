//! Keystone's name, API and keys.

use crate::file::tables::service::Api;
use crate::file::{Site, setting_text};

pub const NAME: &str = "keystone";
/// The mark of a controller that has the site's token and credential keys.
pub const KEYS: &str = "keystone.keys";
pub const TOKEN_KEYS: &str = "/etc/keystone/fernet-keys";
pub const KEY_DIRECTORIES: [&str; 2] = [TOKEN_KEYS, "/etc/keystone/credential-keys"];

/// Its API, which its declaration lists first.
pub fn api(site: &Site) -> &Api {
    &site.services[NAME].apis[0]
}

/// The name of its unit and of its resource.
pub fn unit(site: &Site) -> &str {
    &api(site).unit
}

/// How long a token key is needed after it has signed: a token's life, the time for which services accept it afterwards, and a margin.
pub fn key_retention_s(site: &Site) -> u32 {
    let seconds = |option: &str, default: u32| {
        let value = site.services[NAME].settings.get("token")?.get(option)?;
        Some(setting_text(value)?.parse().unwrap_or(default))
    };
    let parts = [("expiration", 3600), ("allow_expired_window", 172_800)];
    let parts = parts.map(|(option, default)| seconds(option, default).unwrap_or(default));
    parts.into_iter().fold(86_400, u32::saturating_add)
}
