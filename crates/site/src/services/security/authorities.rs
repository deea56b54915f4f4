//! The site's CAs in the secrets file: `tls.ca.1`, `tls.ca.2` and so on. The lowest number signs, and all are trusted.
//!
//! There is always a second one, whose key is on no host. Clients already trust it when it takes over.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_credentials::authority::Authority;

use crate::secrets::Secrets;

const PREFIX: &str = "tls.ca.";

/// Whether a secret's name is meant for a CA.
pub fn is_one(name: &str) -> bool {
    name.starts_with(PREFIX)
}

pub fn is_valid(name: &str, value: &str) -> bool {
    name[PREFIX.len()..].parse::<u16>().is_ok() && Authority::decode(value).is_some()
}

fn numbered(secrets: &Secrets) -> Vec<(u32, &str)> {
    let all = secrets.below(PREFIX);
    let mut all = Vec::from_iter(all.filter_map(|(number, it)| Some((number.parse().ok()?, it))));
    all.sort_unstable();
    all
}

/// The names of the CAs that must be generated.
pub fn missing(secrets: &Secrets) -> Vec<String> {
    let all = numbered(secrets);
    let next = all.last().map_or(1, |(number, _)| number + 1);
    let numbers = (next..).take(2_usize.saturating_sub(all.len()));
    Vec::from_iter(numbers.map(|number| format!("{PREFIX}{number}")))
}

pub fn generate() -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let authority = Authority::generate(now.unwrap_or_default().as_secs().cast_signed());
    let authority = authority.expect("the kernel provides random numbers");
    authority.encode()
}

fn all(secrets: &Secrets) -> impl Iterator<Item = Authority> {
    let values = numbered(secrets).into_iter();
    values.filter_map(|(_, value)| Authority::decode(value))
}

/// The certificates of all, the signing one first.
pub fn trusted(secrets: &Secrets) -> Vec<String> {
    Vec::from_iter(all(secrets).map(|it| it.certificate_pem()))
}

/// The signing CA, with its key.
pub fn issuer(secrets: &Secrets) -> String {
    all(secrets).next().map(|it| it.pem()).unwrap_or_default()
}
