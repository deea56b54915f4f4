//! HTTP with cookies, to a port on the loopback of a network namespace. Each request has a new connection, and is sent once.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::PathBuf;
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::header::{CONNECTION, CONTENT_TYPE, COOKIE, HOST, SET_COOKIE};
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use quorate_lab::inside;

use crate::wait::{causes, describe};

/// How long a visitor waits for a page.
const PATIENCE: Duration = Duration::from_secs(15);
/// How much of a page an error quotes.
const EXCERPT_CHARACTERS_MAX: usize = 200;

#[derive(Debug, Clone)]
pub(super) struct Browser {
    namespace: PathBuf,
    port: u16,
    cookies: BTreeMap<String, String>,
    pub patience: Duration,
}

/// A server's answer.
#[derive(Debug)]
pub(super) struct Page {
    pub status: StatusCode,
    pub body: String,
    pub cookies: BTreeMap<String, String>,
}

impl Browser {
    pub fn new(namespace: PathBuf, port: u16) -> Self {
        Self {
            namespace,
            port,
            cookies: BTreeMap::new(),
            patience: PATIENCE,
        }
    }

    /// Sends a page's cookies with all later requests.
    pub fn keep_cookies(&mut self, page: Page) {
        self.cookies.extend(page.cookies);
    }

    pub fn get(&self, path: &str) -> Result<Page, String> {
        self.send(Method::GET, path, String::new())
    }

    pub fn post(&self, path: &str, form: &[(&str, &str)]) -> Result<Page, String> {
        let fields = form.iter().map(|(name, value)| {
            format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))
        });
        self.send(Method::POST, path, Vec::from_iter(fields).join("&"))
    }

    fn send(&self, method: Method, path: &str, body: String) -> Result<Page, String> {
        let (address, patience) = (format!("127.0.0.1:{}", self.port), self.patience);
        let cookies = self
            .cookies
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, &address)
            .header(CONNECTION, "close")
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .header(COOKIE, Vec::from_iter(cookies).join("; "))
            .body(body)
            .map_err(|error| error.to_string())?;
        let ask = move || {
            crate::client::runtime().block_on(async {
                tokio::time::timeout(patience, exchange(&address, request))
                    .await
                    .map_err(|_| format!("no answer within {patience:?}"))?
                    .map_err(|error| causes(&*error))
            })
        };
        inside(&self.namespace, ask).map_err(describe)?
    }
}

async fn exchange(address: &str, request: Request<String>) -> Result<Page, Box<dyn Error>> {
    let stream = TokioIo::new(tokio::net::TcpStream::connect(address).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    tokio::spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    let cookies = head
        .headers
        .get_all(SET_COOKIE)
        .iter()
        .filter_map(|header| {
            let (name, value) = header.to_str().ok()?.split(';').next()?.split_once('=')?;
            Some((name.to_owned(), value.to_owned()))
        });
    Ok(Page {
        status: head.status,
        cookies: cookies.collect(),
        body: String::from_utf8_lossy(&body.collect().await?.to_bytes()).into_owned(),
    })
}

impl Page {
    /// The page, or an error that quotes it if it has another status.
    pub fn with_status(self, expected: StatusCode) -> Result<Self, String> {
        match self.status == expected {
            true => Ok(self),
            false => Err(self.summary()),
        }
    }

    /// The status and the first words, without HTML.
    pub fn summary(&self) -> String {
        let text = match self.body.split_once("<body") {
            Some((_, body)) => body
                .split('<')
                .filter_map(|element| Some(element.split_once('>')?.1))
                .collect(),
            None => self.body.clone(),
        };
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        let status = self.status.as_u16();
        format!("HTTP {status}: {words:.EXCERPT_CHARACTERS_MAX$}")
    }
}
