//! RabbitMQ's files and the commands that set a broker up. Facts: RabbitMQ's release notes 4.0 and 4.3.

use super::lines::{Line, lines};
use crate::diag::{Code, Diagnostic, Span};

pub(super) fn check(text: &str) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for line in lines(text, &['#']) {
        if let Some(at) = line.text.find("ha-mode") {
            let start = line.span.start + at;
            found.push(mirrored(Span::new(start, start + "ha-mode".len())));
        }
        let words = line.words();
        let plain: Vec<&str> = words.iter().map(|(word, _)| *word).collect();
        if let Some(position) = plain
            .iter()
            .position(|word| *word == "add_user" || *word == "change_password")
            && let Some((password, span)) = words.get(position + 2)
            && !password.starts_with(['$', '<', '-'])
        {
            found.push(
                Diagnostic::new(Code::PasswordInClear, "cleartext password")
                    .at(
                        *span,
                        "visible here, and in the process list while the command runs",
                    )
                    .because("it gives access to the messages of every service that connects as this user")
                    .help("pass it on standard input: rabbitmqctl add_user NAME < FILE"),
            );
        }
        found.extend(default_password(line));
        // As rabbitmq.conf and as rabbitmq.config (Erlang's terms) have it.
        let is_ignored = plain.first() == Some(&"cluster_partition_handling")
            && plain.last() == Some(&"ignore")
            || plain
                .concat()
                .contains("{cluster_partition_handling,ignore}");
        if is_ignored {
            found.push(
                Diagnostic::new(Code::PartitionsIgnored, "network partitions are ignored")
                    .at(line.span, "both sides keep running")
                    .because(
                        "the queues diverge, and the messages of one side are lost when it \
                              is restarted",
                    )
                    .help(
                        "set cluster_partition_handling = pause_minority (requires three brokers)",
                    ),
            );
        }
    }
    found
}

/// `default_pass` of `rabbitmq.conf`, unless the value is encrypted or comes from the environment.
fn default_password(line: Line<'_>) -> Option<Diagnostic> {
    let (name, value) = line.text.split_once('=')?;
    let value = value.trim();
    let is_clear = !value.is_empty() && !value.starts_with('$') && !value.starts_with("encrypted:");
    (name.trim() == "default_pass" && is_clear).then(|| {
        let end = line.span.end;
        Diagnostic::new(
            Code::PasswordInClear,
            "the password of the default user is in cleartext",
        )
        .at(
            Span::new(end - value.len(), end),
            "visible in every copy of this file",
        )
        .because(
            "RabbitMQ reads it only when it creates its database, but the user remains \
                      and has full permissions",
        )
        .help("remove it and change the password: rabbitmqctl change_password NAME < FILE")
    })
}

/// A policy for mirrored queues stands there.
pub(crate) fn mirrored(span: impl Into<Option<Span>>) -> Diagnostic {
    Diagnostic::new(Code::MirroredQueues, "mirrored queues (ha-mode) were removed in RabbitMQ 4.0")
        .at(span, "ignored since 4.0")
        .because("after an upgrade the policy has no effect, and each queue exists on only one \
                  broker; quorum queues need three brokers to tolerate a failure")
        .help("declare quorum queues (x-queue-type = quorum; for OpenStack: rabbit_quorum_queue = true) on three brokers")
}
