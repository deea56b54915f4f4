//! An API's health path, and Keystone's tokens.

use std::hash::{DefaultHasher, Hasher};
use std::time::{Duration, Instant};

use http_body_util::BodyExt;
use hyper::http::{request, response};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::json;

use crate::settings::Target;
use crate::{ACCOUNT, Failure, Result, stream};

const TOKENS: &str = "/v3/auth/tokens";
const SUBJECT: &str = "x-subject-token";
/// Checking a password takes Keystone a quarter of a second. In between, the probe logs in with the token that it got for it.
const PASSWORD_EVERY: Duration = Duration::from_secs(600);

pub struct Token {
    id: String,
    issued: Instant,
}

/// Between half of [`PASSWORD_EVERY`] and all of it, chosen by the token's random content.
///
/// All probes of a site get their first token when Keystone starts. With equal periods, their password checks would always come at once.
fn reuse_period(token: &str) -> Duration {
    let mut hasher = DefaultHasher::new();
    hasher.write(token.as_bytes());
    PASSWORD_EVERY - Duration::from_secs(hasher.finish() % (PASSWORD_EVERY.as_secs() / 2))
}

async fn send(target: &Target, request: request::Builder, body: String) -> Result<response::Parts> {
    let stream = TokioIo::new(stream::connect(target).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    tokio::spawn(connection);
    let request = request
        .header("host", target.address.to_string())
        .header("user-agent", ACCOUNT)
        .header("connection", "close");
    let (head, mut body) = sender.send_request(request.body(body)?).await?.into_parts();
    while let Some(Ok(_)) = body.frame().await {}
    Ok(head)
}

/// HAProxy's check accepts the same statuses.
fn accept(status: StatusCode) -> Result {
    match status.is_success() || status.is_redirection() {
        true => Ok(()),
        false => Err(Failure::Fails(format!("HTTP status {status}"))),
    }
}

pub async fn health(target: &Target, path: &str, any_status: bool) -> Result {
    let head = send(target, Request::get(path), String::new()).await?;
    if any_status {
        Ok(())
    } else {
        accept(head.status)
    }
}

/// `None` if Keystone does not accept the identity.
async fn log_in(target: &Target, identity: serde_json::Value) -> Result<Option<String>> {
    let request = Request::post(TOKENS).header("content-type", "application/json");
    let head = send(
        target,
        request,
        json!({"auth": {"identity": identity}}).to_string(),
    )
    .await?;
    if [StatusCode::UNAUTHORIZED, StatusCode::NOT_FOUND].contains(&head.status) {
        return Ok(None);
    }
    accept(head.status)?;
    let token = head
        .headers
        .get(SUBJECT)
        .ok_or_else(|| Failure::Fails("the answer has no token".to_owned()))?;
    Ok(Some(token.to_str()?.to_owned()))
}

pub async fn token(target: &Target, password: &str, kept: &mut Option<Token>) -> Result {
    let mut token = match kept
        .as_ref()
        .filter(|it| it.issued.elapsed() < reuse_period(&it.id))
    {
        Some(kept) => {
            log_in(
                target,
                json!({"methods": ["token"], "token": {"id": kept.id}}),
            )
            .await?
        }
        None => None,
    };
    if token.is_none() {
        let user = json!({"name": ACCOUNT, "domain": {"id": "default"}, "password": password});
        token = log_in(
            target,
            json!({"methods": ["password"], "password": {"user": user}}),
        )
        .await?;
        *kept = token.clone().map(|id| Token {
            id,
            issued: Instant::now(),
        });
    }
    let token =
        token.ok_or_else(|| Failure::Rejected(format!("the user {ACCOUNT} cannot log in")))?;
    let validation = Request::get(TOKENS)
        .header("x-auth-token", &token)
        .header(SUBJECT, &token);
    accept(send(target, validation, String::new()).await?.status)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn probes_that_start_together_check_the_password_at_different_times() {
        let periods =
            BTreeSet::from_iter((0..100).map(|it| reuse_period(&format!("gAAAAA{it}")).as_secs()));
        assert!(periods.len() > 50, "{periods:?}");
        assert!(periods.iter().all(|it| (300..=600).contains(it)));
    }
}
