//! The text and the JSON of a message. This has no I/O.

use quorate_status::duration;
use serde_json::{Value, json};

use crate::decide::notices::{Event, Item};

/// More causes at once share one message for people.
const SEPARATE_MAX: usize = 3;

/// Without items it is a test.
pub struct Message {
    pub site: String,
    /// The sender.
    pub host: String,
    pub items: Vec<Item>,
}

fn headline(Item { event, cause, .. }: &Item) -> String {
    let word = match event {
        Event::Ended => "resolved",
        _ if cause.is_critical => "CRITICAL",
        _ => "warning",
    };
    format!("{word}: {} ({})", cause.what, cause.code)
}

fn paragraph(
    Item {
        event,
        cause,
        lasted_ms,
        ..
    }: &Item,
) -> String {
    let lasted = duration::brief(lasted_ms.unsigned_abs() / 1000 * 1000);
    if *event == Event::Ended {
        return format!(
            "The problem of {} has ended. It lasted {lasted}.\n",
            cause.what
        );
    }
    let mut text = format!("{}: {}\n\n{}\n", cause.what, cause.why, cause.effect);
    text.extend(
        cause
            .consequences
            .iter()
            .map(|line| format!("As a result, {line}\n")),
    );
    text.extend((!cause.fix.text.is_empty()).then(|| format!("\nFix: {}\n", cause.fix.text)));
    text + &format!("\nIt has lasted {lasted}.\n")
}

impl Message {
    pub fn of(site: &str, host: &str, items: Vec<Item>, takes_digests: bool) -> Vec<Self> {
        let message = |items| Self {
            site: site.to_owned(),
            host: host.to_owned(),
            items,
        };
        match takes_digests && items.len() > SEPARATE_MAX {
            true => vec![message(items)],
            false => items.into_iter().map(|item| message(vec![item])).collect(),
        }
    }

    /// One line.
    pub fn subject(&self) -> String {
        let rest = match &self.items[..] {
            [] => "test".to_owned(),
            [item] => headline(item),
            [first, others @ ..] => format!("{}, and {} more", headline(first), others.len()),
        };
        format!("[{}] {rest}", self.site).replace(char::is_control, " ")
    }

    pub fn text(&self) -> String {
        let parts = Vec::from_iter(self.items.iter().map(paragraph)).join("\n----\n\n");
        let parts = if parts.is_empty() {
            "This is a test. The site's problems will arrive in the same way.\n"
        } else {
            &parts
        };
        format!(
            "{parts}\nSent by {}. `quorate status` shows the present state.\n",
            self.host
        )
    }

    /// For a program. It has one item at most.
    pub fn json(&self) -> Value {
        let Some(Item {
            event,
            cause,
            notice,
            lasted_ms,
        }) = self.items.first()
        else {
            return json!({"event": "test", "site": self.site, "sent_by": self.host, "subject": self.subject()});
        };
        json!({
            "event": match event { Event::Began => "began", Event::Worsened => "worsened", Event::Ended => "ended" },
            "id": format!("{} {}", cause.key.trim_end(), notice.began_ms),
            "site": self.site,
            "sent_by": self.host,
            "subject": self.subject(),
            "severity": if cause.is_critical { "critical" } else { "warning" },
            "code": cause.code,
            "what": cause.what,
            "why": cause.why,
            "effect": cause.effect,
            "consequences": cause.consequences,
            "fix": cause.fix.text,
            "commands": cause.fix.commands,
            "began_ms": notice.began_ms,
            "lasted_ms": lasted_ms,
        })
    }

    /// For Slack and Mattermost. A name from a user must not become a link or a mention.
    pub fn chat(&self) -> Value {
        let text = format!("*{}*\n{}", self.subject(), self.text());
        json!({"text": text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('@', "@\u{200b}")})
    }

    /// With its headers. `date` is in the form of RFC 2822.
    pub fn mail(&self, from: &str, recipients: &[String], date: &str) -> String {
        let subject = self.subject().replace(|c: char| !c.is_ascii(), "?");
        let is_short = |line: &str| line.is_ascii() && line.len() < 900;
        let (encoding, body) = match self.text() {
            text if text.lines().all(is_short) => ("7bit", text.replace('\n', "\r\n")),
            text => ("base64", data_encoding::BASE64_MIME.encode(text.as_bytes())),
        };
        format!(
            "From: {from}\r\nTo: {}\r\nDate: {date}\r\nSubject: {subject:.200}\r\nAuto-Submitted: auto-generated\r\nMIME-Version: 1.0\r\n\
             Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n{body}",
            recipients.join(", ")
        )
    }
}

#[cfg(test)]
mod tests {
    use quorate_status::causes::Cause;

    use super::*;

    #[test]
    fn a_users_text_stays_text() {
        let cause = Cause {
            what: "table\r\nBcc: x@y <!channel>".to_owned(),
            ..Cause::default()
        };
        let item = Item {
            event: Event::Began,
            cause,
            notice: Default::default(),
            lasted_ms: 0,
        };
        let [message] = &Message::of("shop", "db1", vec![item; 4], true)[..] else {
            panic!("four causes share a message")
        };
        let mail = message.mail("a@b", &["c@d".to_owned()], "today");
        assert!(
            mail.split("\r\n\r\n")
                .next()
                .unwrap()
                .lines()
                .all(|header| !header.starts_with("Bcc"))
        );
        assert!(!message.chat().to_string().contains("<!"));
    }
}
