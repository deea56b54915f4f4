//! HTTP: which path does what, and for whom.

use std::sync::Arc;
use std::time::Duration;

use http_body_util::channel::Channel;
use http_body_util::{BodyExt, Either, Full, Limited};
use hyper::body::{Bytes, Incoming};
use hyper::header::{HeaderValue, SET_COOKIE};
use hyper::{HeaderMap, Request, StatusCode};
use quorate_client::configure::Current;
use quorate_client::error::{Error, ErrorCode, Exit};
use quorate_client::readings;
use quorate_node::remote::role::{Operator, Role};
use quorate_status::metrics;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::api::Call;
use super::{PATIENCE, Server, access};

type Response = hyper::Response<Either<Full<Bytes>, Channel<Bytes>>>;
/// An error is an early response.
type Outcome<T = Response> = Result<T, Box<Response>>;

const LOGIN_BYTES_MAX: usize = 4 << 10;
/// The least time between two events to one page.
const EVENT_INTERVAL: Duration = Duration::from_millis(200);
const SCRIPT: &str = "text/javascript; charset=utf-8";

const ASSETS: [(&str, &str, &str); 15] = [
    (
        "/",
        "text/html; charset=utf-8",
        include_str!("assets/index.html"),
    ),
    (
        "/style.css",
        "text/css; charset=utf-8",
        include_str!("assets/style.css"),
    ),
    (
        "/icon.svg",
        "image/svg+xml",
        include_str!("assets/icon.svg"),
    ),
    ("/app.js", SCRIPT, include_str!("assets/app.js")),
    ("/base.js", SCRIPT, include_str!("assets/base.js")),
    ("/overview.js", SCRIPT, include_str!("assets/overview.js")),
    ("/history.js", SCRIPT, include_str!("assets/history.js")),
    ("/actions.js", SCRIPT, include_str!("assets/actions.js")),
    ("/panels.js", SCRIPT, include_str!("assets/panels.js")),
    ("/whatif.js", SCRIPT, include_str!("assets/whatif.js")),
    ("/database.js", SCRIPT, include_str!("assets/database.js")),
    ("/graphs.js", SCRIPT, include_str!("assets/graphs.js")),
    (
        "/uplot.js",
        SCRIPT,
        include_str!("assets/uplot/uPlot.iife.min.js"),
    ),
    (
        "/uplot.css",
        "text/css; charset=utf-8",
        include_str!("assets/uplot/uPlot.min.css"),
    ),
    ("/editor.js", SCRIPT, include_str!("assets/editor.js")),
];

fn response(
    status: StatusCode,
    kind: &'static str,
    body: Either<Full<Bytes>, Channel<Bytes>>,
) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    for (name, value) in [
        ("content-type", kind),
        ("cache-control", "no-store"),
        (
            "content-security-policy",
            "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        ),
        ("x-content-type-options", "nosniff"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}

fn page(kind: &'static str, text: impl Into<Bytes>) -> Response {
    response(StatusCode::OK, kind, Either::Left(Full::new(text.into())))
}

fn data(value: &Value) -> Response {
    page("application/json", value.to_string())
}

fn refusal(status: StatusCode, reason: &str, help: &str) -> Box<Response> {
    failure(status, &Error::new(ErrorCode::Web, reason, help))
}

fn failure(status: StatusCode, error: &Error) -> Box<Response> {
    let mut response =
        data(&json!({"error": {"reason": error.reason, "help": error.help, "code": error.code}}));
    *response.status_mut() = status;
    Box::new(response)
}

pub fn internal_error() -> Response {
    *refusal(
        StatusCode::INTERNAL_SERVER_ERROR,
        "internal error",
        "see `journalctl -u quorate-web`",
    )
}

/// `local` is the user of a loopback connection.
pub async fn respond(
    server: Arc<Server>,
    local: Option<Operator>,
    request: Request<Incoming>,
) -> Response {
    route(server, local, request)
        .await
        .unwrap_or_else(|early| *early)
}

async fn route(
    server: Arc<Server>,
    local: Option<Operator>,
    request: Request<Incoming>,
) -> Outcome {
    let (head, body) = request.into_parts();
    let (headers, target) = (head.headers, (head.method.as_str(), head.uri.path()));
    if server.logins.is_none() && !access::names_loopback(&headers) {
        return Err(refusal(
            StatusCode::FORBIDDEN,
            "unexpected host name",
            "open the page as localhost or 127.0.0.1",
        ));
    }
    if target.0 == "POST" && !access::is_same_site(&headers) {
        return Err(refusal(
            StatusCode::FORBIDDEN,
            "cross-site request",
            "send JSON, from this server's own page",
        ));
    }
    if let Some((_, kind, text)) = ASSETS.into_iter().find(|asset| target == ("GET", asset.0)) {
        return Ok(page(kind, text));
    }
    match (target, &server.logins) {
        (("GET", "/metrics"), None) => return metrics(server).await,
        (("POST", "/login"), Some(logins)) => {
            return log_in(logins, read(body, LOGIN_BYTES_MAX).await?).await;
        }
        (("POST", "/logout"), Some(logins)) => {
            logins.log_out(&headers);
            return Ok(data(&json!({})));
        }
        _ => {}
    }
    let operator = identify(&server, local.as_ref(), &headers).await?;
    match target {
        ("GET", "/metrics") => metrics(server).await,
        ("GET", "/session") => Ok(data(
            &json!({"name": operator.name, "role": operator.role.as_str(), "has_login": server.logins.is_some()}),
        )),
        ("GET", "/events") => Ok(events(server, local, headers)),
        ("POST", "/api") => {
            call(
                server,
                read(body, operator.role.request_bytes_max()).await?,
                operator,
            )
            .await
        }
        _ => Err(refusal(StatusCode::NOT_FOUND, "no such page", "")),
    }
}

async fn identify(
    server: &Server,
    local: Option<&Operator>,
    headers: &HeaderMap,
) -> Outcome<Operator> {
    match &server.logins {
        Some(logins) => logins
            .operator(headers)
            .await
            .ok_or_else(|| refusal(StatusCode::UNAUTHORIZED, "not logged in", "")),
        None => local.cloned().ok_or_else(|| {
            refusal(
                StatusCode::FORBIDDEN,
                "permission denied",
                "connect as root or as a member of the group `quorate`",
            )
        }),
    }
}

async fn read<T: DeserializeOwned>(body: Incoming, bytes_max: usize) -> Outcome<T> {
    let Ok(Ok(whole)) = timeout(PATIENCE, Limited::new(body, bytes_max).collect()).await else {
        let reason = format!("the request is incomplete, or larger than {bytes_max} bytes");
        return Err(refusal(StatusCode::PAYLOAD_TOO_LARGE, &reason, ""));
    };
    serde_json::from_slice(&whole.to_bytes()).map_err(|error| {
        refusal(
            StatusCode::BAD_REQUEST,
            &format!("invalid request: {error}"),
            "",
        )
    })
}

#[derive(Deserialize)]
struct Login {
    name: String,
    password: String,
}

async fn log_in(logins: &access::Logins, login: Login) -> Outcome {
    let cookie = logins.log_in(login.name, login.password).await;
    let cookie = cookie.and_then(|cookie| HeaderValue::try_from(cookie).ok());
    let mut response = data(&json!({}));
    let cookie =
        cookie.ok_or_else(|| refusal(StatusCode::UNAUTHORIZED, "wrong name or password", ""))?;
    response.headers_mut().insert(SET_COOKIE, cookie);
    Ok(response)
}

async fn metrics(server: Arc<Server>) -> Outcome {
    let text = spawn_blocking(move || {
        let current = Current::fetch_or_time_out(&server.context).ok();
        let readings = current
            .as_ref()
            .map(|it| readings::take(&server.context, it));
        let current = current.as_ref().map(|it| (&it.state, &it.local));
        metrics::text(current, &readings.unwrap_or_default())
    });
    Ok(page(
        "text/plain; version=0.0.4; charset=utf-8",
        text.await.map_err(|_| internal_error())?,
    ))
}

async fn call(server: Arc<Server>, call: Call, operator: Operator) -> Outcome {
    let needed: Role = call.needed_role();
    if operator.role < needed {
        let reason = format!(
            "permission denied: this requires the role `{}`",
            needed.as_str()
        );
        return Err(refusal(StatusCode::FORBIDDEN, &reason, ""));
    }
    let answer =
        spawn_blocking(move || call.answer(&server.context, &format!("{} (web)", operator.name)));
    match answer.await.map_err(|_| internal_error())? {
        Ok(value) => Ok(data(&value)),
        Err(error) if error.exit == Exit::NoDaemon => {
            Err(failure(StatusCode::SERVICE_UNAVAILABLE, &error))
        }
        Err(error) => Err(failure(StatusCode::CONFLICT, &error)),
    }
}

/// Sends the overview after each change, for as long as the user may see it.
fn events(server: Arc<Server>, local: Option<Operator>, headers: HeaderMap) -> Response {
    let (mut sender, body) = Channel::new(1);
    let mut updates = server.events.subscribe();
    updates.mark_changed();
    tokio::spawn(async move {
        while updates.changed().await.is_ok()
            && identify(&server, local.as_ref(), &headers).await.is_ok()
        {
            let event = updates.borrow_and_update().clone();
            if let Some(event) = event
                && !matches!(timeout(PATIENCE, sender.send_data(event)).await, Ok(Ok(())))
            {
                break;
            }
            tokio::time::sleep(EVENT_INTERVAL).await;
        }
    });
    response(StatusCode::OK, "text/event-stream", Either::Right(body))
}
