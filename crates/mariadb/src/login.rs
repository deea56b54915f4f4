//! A server on another host.

use std::fmt;

use mysql_async::{OptsBuilder, SslOpts};
use serde::{Deserialize, Serialize};

/// MySQL ignores the part in the comment.
const SESSION: &str = "SET autocommit = 1, sql_mode = '', wait_timeout = 86400 /*M! , max_statement_time = 0, wsrep_sync_wait = 1 */";

/// How to reach it. It has no `Debug`, so that it cannot be logged.
#[derive(Clone, Serialize, Deserialize)]
pub struct Login {
    /// Its name or address.
    pub host: String,
    /// Its port.
    pub port: u16,
    /// The account.
    pub user: String,
    /// The account's password.
    pub password: String,
    /// The CAs as PEM. Without them, TLS is used if the server offers it, and is not verified.
    pub trusted: Option<String>,
    /// TLS is not used, even if the server offers it.
    #[serde(default)]
    pub is_plain: bool,
}

impl fmt::Display for Login {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port, .. } = self;
        if host.contains(':') {
            write!(out, "[{host}]:{port}")
        } else {
            write!(out, "{host}:{port}")
        }
    }
}

impl Login {
    pub(crate) fn options(&self, has_tls: bool) -> OptsBuilder {
        let tls = match &self.trusted {
            Some(text) => SslOpts::default()
                .with_disable_built_in_roots(true)
                .with_root_certs(vec![text.clone().into_bytes().into()]),
            None => SslOpts::default()
                .with_danger_accept_invalid_certs(true)
                .with_danger_skip_domain_validation(true),
        };
        OptsBuilder::default()
            .ip_or_hostname(&self.host)
            .tcp_port(self.port)
            .prefer_socket(false)
            .tcp_keepalive(Some(std::time::Duration::from_secs(10)))
            .user(Some(&self.user))
            .pass(Some(&self.password))
            .ssl_opts(has_tls.then_some(tls))
            .init(vec![SESSION])
    }
}
