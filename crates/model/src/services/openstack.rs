//! How an OpenStack service reaches its database and its brokers.

use super::Surroundings;
use super::lines::{Line, lines};
use crate::diag::{Code, Diagnostic};

/// Checks `transport_url` and the database's `connection`.
pub(super) fn check(text: &str, surroundings: &Surroundings) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for line in lines(text, &['#', ';']) {
        let Some((name, value)) = line.text.split_once('=') else {
            continue;
        };
        let Some((scheme, rest)) = value.trim().trim_matches(['"', '\'']).split_once("://") else {
            continue;
        };
        let rest = rest.split('?').next().unwrap_or_default();
        let (servers, path) = rest.split_once('/').unwrap_or((rest, ""));
        let hosts: Vec<&str> = servers.split(',').map(host).collect();
        match name.trim() {
            "transport_url" if scheme == "rabbit" => {
                // At the virtual address, a load balancer chooses the broker.
                if !(surroundings.virtual_addresses.iter()).any(|address| address == hosts[0]) {
                    found.extend(single_broker(line, &hosts));
                }
                found.extend(wrong_vhost(line, path, surroundings));
            }
            "connection" if scheme.starts_with("mysql") => {
                found.extend(fixed_database_host(line, hosts[0], surroundings));
            }
            _ => {}
        }
    }
    found
}

/// The host of `user:password@host:port`.
fn host(server: &str) -> &str {
    let address = server.rsplit('@').next().unwrap_or(server);
    match address.strip_prefix('[') {
        Some(bracketed) => bracketed.split(']').next().unwrap_or(bracketed),
        None => address.split(':').next().unwrap_or(address),
    }
}

fn single_broker(line: Line<'_>, hosts: &[&str]) -> Option<Diagnostic> {
    hosts.iter().all(|host| *host == hosts[0]).then(|| {
        Diagnostic::new(
            Code::SingleBroker,
            format!("`transport_url` names only one broker ({})", hosts[0]),
        )
        .at(line.span, "no other broker to connect to")
        .help(
            "list every broker: rabbit://USER:PASSWORD@HOST1:5672,USER:PASSWORD@HOST2:5672,…/VHOST",
        )
    })
}

fn wrong_vhost(line: Line<'_>, path: &str, surroundings: &Surroundings) -> Option<Diagnostic> {
    let expected = surroundings.vhost.as_ref()?;
    let vhost = if path.is_empty() {
        "/".to_owned()
    } else {
        percent_decoded(path)
    };
    (vhost != *expected).then(|| {
        Diagnostic::new(
            Code::WrongVhost,
            format!("`transport_url` uses the vhost `{vhost}`, but the cluster's is `{expected}`"),
        )
        .at(line.span, "the vhost is the URL's path")
        .help(format!("end the URL with /{expected}"))
    })
}

fn percent_decoded(text: &str) -> String {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        match piece
            .get(..2)
            .and_then(|hex| u8::from_str_radix(hex, 16).ok())
        {
            Some(byte) => bytes.extend([byte].into_iter().chain(piece[2..].bytes())),
            None => bytes.extend("%".bytes().chain(piece.bytes())),
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// A name that is not a node's may be that of the virtual address, so it is not judged.
fn fixed_database_host(
    line: Line<'_>,
    host: &str,
    surroundings: &Surroundings,
) -> Option<Diagnostic> {
    let addresses = &surroundings.virtual_addresses;
    let first = addresses.first()?;
    let lower = host.to_lowercase();
    let short = lower.split('.').next().unwrap_or_default();
    let is_node = surroundings
        .nodes
        .iter()
        .any(|node| *node == lower || node == short);
    let is_other_address =
        host.parse::<std::net::IpAddr>().is_ok() && !addresses.iter().any(|a| a == host);
    (is_node || is_other_address || lower == "localhost").then(|| {
        Diagnostic::new(
            Code::DatabaseNotAtAddress,
            format!("`connection` uses {host}, which is not the cluster's virtual address"),
        )
        .at(line.span, "this does not follow a failover")
        .help(format!("connect to {first}"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn codes(text: &str) -> Vec<Code> {
        let surroundings = Surroundings {
            nodes: vec!["c1".into()],
            virtual_addresses: vec!["10.0.0.100".into()],
            vhost: Some("open/stack".into()),
            ..Surroundings::default()
        };
        check(text, &surroundings)
            .iter()
            .map(|finding| finding.code)
            .collect()
    }

    #[test]
    fn each_mistake_is_found_and_correct_urls_pass() {
        let brokers = "transport_url = rabbit://u:p@a:5672,u:p@b:5672";
        assert_eq!(codes(&format!("{brokers}/open%2Fstack?x=1")), []);
        assert_eq!(codes(&format!("{brokers}/")), [Code::WrongVhost]);
        assert_eq!(
            codes("transport_url=rabbit://u:p@a/open%2fstack"),
            [Code::SingleBroker]
        );
        let balanced = "transport_url = rabbit://u:p@10.0.0.100:5672/open%2Fstack";
        assert_eq!(codes(balanced), []);
        for host in ["10.0.0.100:3306", "controller"] {
            assert_eq!(
                codes(&format!("connection = mysql+pymysql://n:p@{host}/nova")),
                []
            );
        }
        for host in ["10.0.0.1", "C1.example.org:3306", "localhost"] {
            let text = format!("connection = mysql+pymysql://n:p@{host}/nova");
            assert_eq!(codes(&text), [Code::DatabaseNotAtAddress]);
        }
    }
}
