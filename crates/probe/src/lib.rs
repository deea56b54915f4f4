//! One request to a service, made as a new client would make it. This crate knows no cluster.
#![forbid(unsafe_code)]

mod amqp;
pub mod echo;
pub mod haproxy;
mod http;
pub mod logins;
pub mod memcached;
pub mod rabbitmq;
pub mod settings;
mod sql;
mod stream;

use std::time::Duration;

use settings::{Request, Target};

/// The probes' user in the database, the brokers and Keystone. Their database, exchange and queues begin with it too.
pub const ACCOUNT: &str = "quorate_probe";

/// Why a request did not succeed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// An error, or no answer in time.
    Fails(String),
    /// The service holds all requests back.
    Blocked(String),
    /// The probe's account or its settings do not fit the service.
    Rejected(String),
}

impl Failure {
    /// The reason.
    #[must_use]
    pub fn text(&self) -> &str {
        let (Self::Fails(text) | Self::Blocked(text) | Self::Rejected(text)) = self;
        text
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        let mut cause: &dyn std::error::Error = &error;
        while let Some(source) = cause.source() {
            cause = source;
        }
        Self::Fails(cause.to_string())
    }
}

type Result<T = ()> = std::result::Result<T, Failure>;

/// Makes the same request again and again.
pub struct Probe<'a> {
    target: &'a Target,
    password: &'a str,
    token: Option<http::Token>,
}

impl<'a> Probe<'a> {
    /// `password` is that of [`ACCOUNT`].
    #[must_use]
    pub fn new(target: &'a Target, password: &'a str) -> Self {
        Self {
            target,
            password,
            token: None,
        }
    }

    /// Makes the request on a new connection. Nothing of it outlives the deadline.
    pub fn run(&mut self) -> Result {
        let (target, password) = (self.target, self.password);
        let request = async {
            match &target.request {
                Request::SqlRead | Request::SqlWrite => sql::request(target, password).await,
                Request::Message(queue) => amqp::round_trip(target, password, queue).await,
                Request::Cache => memcached::round_trip(target).await,
                Request::Token => http::token(target, password, &mut self.token).await,
                Request::Http { path, any_status } => http::health(target, path, *any_status).await,
            }
        };
        within(target.request.deadline(), request)
    }
}

fn within(limit: Duration, request: impl Future<Output = Result>) -> Result {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    let late = |_| Failure::Fails(format!("no answer within {} s", limit.as_secs()));
    runtime
        .block_on(async { tokio::time::timeout(limit, request).await })
        .map_err(late)?
}

/// A value that no earlier request has used.
fn nonce() -> String {
    std::time::UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .as_nanos()
        .to_string()
}
