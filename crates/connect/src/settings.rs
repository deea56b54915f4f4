//! The connector's file.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use serde::Deserialize;

/// Where the systemd unit expects it.
pub const FILE: &str = "/etc/quorate/connect.toml";
const SERVERS_MAX: usize = 32;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    listen: Vec<String>,
    #[serde(default)]
    allow_remote: bool,
    clients_max: Option<std::num::NonZeroU16>,
    wait_s: Option<std::num::NonZeroU16>,
    ca: Option<String>,
    servers: BTreeMap<String, String>,
    /// Any type is read, because the parser's error would quote a password.
    logins: BTreeMap<String, toml::Value>,
}

/// Where clients connect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Listen {
    /// An address with a port.
    Tcp(SocketAddr),
    /// A Unix socket.
    Socket(PathBuf),
}

/// A way to the writer: an entrance, or a virtual address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Way {
    /// If a server has this name, it is that server's own entrance.
    pub name: String,
    /// As `HOST:PORT`.
    pub address: String,
    /// What the certificate must have.
    pub(crate) host: ServerName<'static>,
}

/// What the file says.
pub struct Settings {
    pub(crate) listen: Vec<Listen>,
    pub(crate) clients_max: usize,
    /// How long a client waits for a writer.
    pub(crate) wait: Duration,
    pub(crate) tls: Option<tokio_rustls::TlsConnector>,
    pub(crate) ways: Vec<Way>,
    /// The passwords, by account.
    pub(crate) logins: BTreeMap<String, String>,
}

/// What is wrong with the file.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub struct Invalid {
    /// It names the line or the key.
    pub reason: String,
    /// What to do.
    pub help: &'static str,
}

fn invalid(reason: impl Into<String>, help: &'static str) -> Invalid {
    Invalid {
        reason: reason.into(),
        help,
    }
}

impl Settings {
    /// Reads the file's text.
    pub fn parse(text: &str) -> Result<Self, Invalid> {
        let file: File = toml::from_str(text).map_err(|error| {
            let line = text
                .bytes()
                .take(error.span().map_or(0, |span| span.start))
                .filter(|byte| *byte == b'\n')
                .count()
                + 1;
            // A password at the wrong place would be quoted.
            let message = error
                .message()
                .split('"')
                .next()
                .unwrap_or_default()
                .trim_end();
            invalid(
                format!("line {line}: {message}"),
                "correct it, or take the file that `quorate render --client` writes",
            )
        })?;
        for (key, is_empty) in [
            ("listen", file.listen.is_empty()),
            ("servers", file.servers.is_empty()),
            ("logins", file.logins.is_empty()),
        ] {
            if is_empty {
                return Err(invalid(
                    format!("`{key}` is empty"),
                    "give at least one entry",
                ));
            }
        }
        if file.servers.len() > SERVERS_MAX {
            return Err(invalid(
                format!("`servers` has more than {SERVERS_MAX} entries"),
                "give each entrance once",
            ));
        }
        let password = |(user, value): (String, toml::Value)| match value {
            toml::Value::String(password) => Ok((user, password)),
            _ => Err(invalid(
                format!("the password of {user:?} is not a string"),
                "put it, and a name with dots, in quotation marks",
            )),
        };
        Ok(Self {
            listen: file
                .listen
                .iter()
                .map(|text| listen(text, file.allow_remote))
                .collect::<Result<_, _>>()?,
            clients_max: file.clients_max.map_or(4096, |count| count.get().into()),
            wait: Duration::from_secs(file.wait_s.map_or(30, |seconds| seconds.get().into())),
            tls: file.ca.as_deref().map(tls).transpose()?,
            ways: file
                .servers
                .into_iter()
                .map(way)
                .collect::<Result<_, _>>()?,
            logins: file
                .logins
                .into_iter()
                .map(password)
                .collect::<Result<_, _>>()?,
        })
    }

    pub(crate) fn password(&self, user: &[u8]) -> Option<&str> {
        self.logins
            .get(str::from_utf8(user).ok()?)
            .map(String::as_str)
    }
}

fn listen(text: &str, allows_remote: bool) -> Result<Listen, Invalid> {
    match text.parse::<SocketAddr>() {
        Ok(address) if address.ip().is_loopback() || allows_remote => Ok(Listen::Tcp(address)),
        Ok(_) => Err(invalid(
            format!(
                "`listen` has {text}, which other hosts can reach, and clients of the connector need not use TLS"
            ),
            "use 127.0.0.1 or a socket; for containers on this host, add allow_remote = true",
        )),
        Err(_) if text.starts_with('/') => Ok(Listen::Socket(text.into())),
        Err(_) => Err(invalid(
            format!("`listen` has {text:?}"),
            "give an address with a port, such as \"127.0.0.1:3306\", or the absolute path of a socket",
        )),
    }
}

fn way((name, address): (String, String)) -> Result<Way, Invalid> {
    let host = address.rsplit_once(':').filter(|(host, port)| {
        port.parse::<std::num::NonZeroU16>().is_ok() && host.contains(':') == host.starts_with('[')
    });
    match host
        .and_then(|(host, _)| ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok())
    {
        Some(host) => Ok(Way {
            name,
            address,
            host,
        }),
        None => Err(invalid(
            format!("the server {name:?} has the address {address:?}"),
            "write it as \"10.0.0.11:23306\", \"[fd00::11]:23306\" or \"db.example.org:3306\"",
        )),
    }
}

fn tls(pem: &str) -> Result<tokio_rustls::TlsConnector, Invalid> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
    if roots.is_empty() {
        return Err(invalid(
            "`ca` has no certificate",
            "give the content of the site's ca.pem, and not its path",
        ));
    }
    Ok(Arc::new(
        quorate_credentials::tls::client()
            .with_root_certificates(roots)
            .with_no_client_auth(),
    )
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const VALID: &str = "listen = ['127.0.0.1:3306', '/run/db.sock']\n[servers]\na = '[fd00::1]:23306'\nb = 'db.example.org:3306'\n[logins]\napp = 'secret'\n";

    #[test]
    fn a_mistake_is_named_and_no_password_is_shown() {
        assert_eq!(
            Settings::parse(VALID).unwrap().password(b"app"),
            Some("secret")
        );
        for (old, new, expected) in [
            ("127.0.0.1", "0.0.0.0", "other hosts can reach"),
            ("127.0.0.1:3306", "localhost", "`listen` has \"localhost\""),
            ("[fd00::1]:23306", "fd00::1", "the server \"a\""),
            ("'secret'", "secret", "line 6"),
            ("'secret'", "73591", "not a string"),
            ("listen", "ca = 'ca.pem'\nlisten", "no certificate"),
            ("listen", "wait_s = 'secret'\nlisten", "line 1"),
            ("app = 'secret'", "", "`logins` is empty"),
        ] {
            let reason = Settings::parse(&VALID.replace(old, new))
                .err()
                .unwrap()
                .reason;
            assert!(
                reason.contains(expected)
                    && !reason.contains("secret")
                    && !reason.contains("73591"),
                "{reason}"
            );
        }
    }
}
