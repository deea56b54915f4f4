//! How MariaDB chooses among a user's accounts by their hosts.

use std::net::IpAddr;

/// Whether an account's host matches an address. It is an address, a network with its mask, or a pattern.
pub fn matches(host: &str, address: IpAddr) -> bool {
    fn like(pattern: &[u8], text: &[u8]) -> bool {
        match (pattern, text) {
            ([b'%', rest @ ..], _) => (0..=text.len()).any(|at| like(rest, &text[at..])),
            ([one, rest @ ..], [other, more @ ..]) => {
                (*one == b'_' || one == other) && like(rest, more)
            }
            _ => pattern.is_empty() && text.is_empty(),
        }
    }
    let number = |text: &str| text.parse::<std::net::Ipv4Addr>().ok().map(u32::from);
    match (host.split_once('/'), address) {
        (Some((base, mask)), IpAddr::V4(address)) => number(base)
            .zip(number(mask))
            .is_some_and(|(base, mask)| u32::from(address) & mask == base),
        _ => like(host.as_bytes(), address.to_string().as_bytes()),
    }
}

/// Of the hosts that match a client, the server takes the one with the highest value. It does not try another if that account is locked.
/// Addresses and networks come before patterns. Among themselves they are ordered as text, whatever their size.
pub fn precedence(host: &str) -> (bool, usize, &str) {
    let is_pattern = host.contains(['%', '_']);
    (!is_pattern, if is_pattern { host.len() } else { 0 }, host)
}

/// Whether the server chooses `host` for some of the clients that `source` is meant for. `source` is an address, a network or `%`.
pub fn shadows(host: &str, source: &str) -> bool {
    let first = |host: &str| host.split('/').next()?.parse::<IpAddr>().ok();
    let has_first = |outer, inner| first(inner).is_some_and(|address| matches(outer, address));
    let overlaps = has_first(host, source)
        || has_first(source, host)
        || source == "%" && host.contains(['%', '_']);
    overlaps && precedence(host) > precedence(source)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are the choices of MariaDB 10.11.
    #[test]
    fn a_host_shadows_a_source_if_the_server_prefers_it_for_a_common_client() {
        let wide = "10.0.64.0/255.255.192.0";
        assert!(shadows("10.0.70.5", wide) && !shadows(wide, "10.0.70.5"));
        assert!(shadows(wide, "10.0.100.5") && !shadows("10.0.100.5", wide));
        assert!(!shadows("10.0.70.%", wide) && !shadows("%", wide));
        assert!(!shadows("10.9.0.1", wide) && !shadows(wide, wide));
        assert!(shadows(wide, "%") && shadows("10.%", "%") && !shadows("localhost", "%"));
    }
}
