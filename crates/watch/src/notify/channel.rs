//! Delivers a message with curl or sendmail.

use std::io::Write;
use std::process::{Command, Stdio};

use quorate_node::clock;
use quorate_probe::settings::Notify;

use super::message::Message;

const LIMIT_S: &str = "10";

#[derive(Clone, Copy)]
pub enum Channel<'a> {
    Mail(&'a Notify),
    Webhook(&'a str),
    Chat(&'a str),
}

/// Runs a program with this input, and returns its last error line.
fn run(words: &[&str], input: &str) -> Result<(), String> {
    let mut command = Command::new("timeout");
    command
        .args(["-k", "1", "12"])
        .args(words)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut child = command
        .spawn()
        .map_err(|error| format!("cannot run {}: {error}", words[0]))?;
    let _ = child
        .stdin
        .take()
        .map(|mut pipe| pipe.write_all(input.as_bytes()));
    let output = child
        .wait_with_output()
        .map_err(|error| error.to_string())?;
    let errors = String::from_utf8_lossy(&output.stderr);
    match output.status.success() {
        true => Ok(()),
        false => Err(errors.lines().next().map_or_else(
            || format!("{} failed ({})", words[0], output.status),
            str::to_owned,
        )),
    }
}

/// The options go through standard input, because a URL can be a secret. The body goes through a file in memory.
fn curl(options: &[(&str, &str)], body: Option<(&str, &str)>) -> Result<(), String> {
    let line = |(name, value): &(&str, &str)| match *value {
        "" => format!("{name}\n"),
        value => format!(
            "{name} = \"{}\"\n",
            value.replace('\\', r"\\").replace('"', "\\\"")
        ),
    };
    let mut settings = String::from_iter(options.iter().map(line));
    let mut file = rustix::fs::memfd_create("message", rustix::fs::MemfdFlags::CLOEXEC)
        .map(std::fs::File::from)
        .map_err(|error| error.to_string())?;
    if let Some((option, text)) = body {
        file.write_all(text.as_bytes())
            .map_err(|error| error.to_string())?;
        settings += &format!(
            "{option}/proc/{}/fd/{}\n",
            std::process::id(),
            std::os::fd::AsRawFd::as_raw_fd(&file)
        );
    }
    run(
        &[
            "curl",
            "--disable",
            "--silent",
            "--show-error",
            "--fail",
            "--globoff",
            "--max-time",
            LIMIT_S,
            "--config",
            "-",
        ],
        &settings,
    )
}

pub fn fetch(url: &str) -> Result<(), String> {
    curl(&[("url", url)], None)
}

fn post(url: &str, body: &serde_json::Value) -> Result<(), String> {
    // Without following them, curl would take a redirection for success.
    let options = [
        ("url", url),
        ("header", "Content-Type: application/json"),
        ("location", ""),
        ("max-redirs", "0"),
    ];
    curl(&options, Some(("data-binary = @", &body.to_string())))
}

fn mail(settings: &Notify, message: &Message) -> Result<(), String> {
    let from = settings
        .from
        .as_ref()
        .or(settings.mail.first())
        .map_or("", String::as_str);
    let date = quorate_status::when::formatted(
        clock::wall_ms(),
        &quorate_client::clock::zone(),
        "%a, %d %b %Y %H:%M:%S %z",
    );
    let text = message.mail(from, &settings.mail, &date);
    let Some(url) = &settings.smtp else {
        return run(
            &["/usr/sbin/sendmail", "-i", "-t", "-f", from],
            &text.replace("\r\n", "\n"),
        );
    };
    let mut options = vec![("url", url.as_str()), ("mail-from", from)];
    options.extend(
        settings
            .mail
            .iter()
            .map(|recipient| ("mail-rcpt", recipient.as_str())),
    );
    // A password is never sent in clear.
    options.extend(url.contains('@').then_some(("ssl-reqd", "")));
    curl(&options, Some(("upload-file = ", &text)))
}

impl<'a> Channel<'a> {
    pub fn all(settings: &'a Notify) -> Vec<Self> {
        let all = [
            (!settings.mail.is_empty()).then_some(Self::Mail(settings)),
            settings.webhook.as_deref().map(Self::Webhook),
            settings.chat.as_deref().map(Self::Chat),
        ];
        all.into_iter().flatten().collect()
    }

    pub fn name(self) -> &'static str {
        self.task().trim_start_matches("notify by ")
    }

    pub fn task(self) -> &'static str {
        match self {
            Self::Mail(_) => "notify by mail",
            Self::Webhook(_) => "notify by webhook",
            Self::Chat(_) => "notify by chat",
        }
    }

    /// Whether people read it.
    pub fn takes_digests(self) -> bool {
        !matches!(self, Self::Webhook(_))
    }

    pub fn send(self, message: &Message) -> Result<(), String> {
        match self {
            Self::Mail(settings) => mail(settings, message),
            Self::Webhook(url) => post(url, &message.json()),
            Self::Chat(url) => post(url, &message.chat()),
        }
    }
}
