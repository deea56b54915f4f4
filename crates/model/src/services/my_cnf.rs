//! Option files of a Galera server. Vocabulary: MariaDB's system variables and Galera's provider options.

use std::collections::BTreeMap;

use super::lines::lines;
use super::option_file::{Entry, Setting, entries, is_server_group, number, settings};
use super::{File, Readers, Surroundings};
use crate::diag::{Code, Diagnostic, Severity, Span};

/// Options that add to a list each time they are given.
const CUMULATIVE: [&str; 14] = [
    "plugin_load_add",
    "binlog_do_db",
    "binlog_ignore_db",
    "replicate_do_db",
    "replicate_do_table",
    "replicate_ignore_db",
    "replicate_ignore_table",
    "replicate_rewrite_db",
    "replicate_wild_do_table",
    "replicate_wild_ignore_table",
    "ignore_db_dirs",
    "ignore_table",
    "optimizer_switch",
    "performance_schema_instrument",
];

/// Whether a text is an option file, judged by its groups and includes.
pub(super) fn is_option_file(text: &str) -> bool {
    entries(text).iter().any(|entry| match entry {
        Entry::Group(name, _) => {
            let name = name.to_ascii_lowercase();
            let starts = ["mysql", "mariadb", "galera", "client-", "sst"];
            ["client", "server"].contains(&name.as_str())
                || starts.iter().any(|start| name.starts_with(start))
        }
        Entry::Include(_) | Entry::IncludeDirectory(_) => true,
        Entry::Setting(setting) => setting.name.starts_with("wsrep_"),
        Entry::UnclosedGroup(_) => false,
    })
}

/// Whether the server reads something in this file, and not only its clients.
pub(super) fn is_of_server(text: &str) -> bool {
    entries(text).iter().any(|entry| match entry {
        Entry::Group(name, _) => is_server_group(&name.to_ascii_lowercase()),
        _ => false,
    })
}

fn is_secret(setting: &Setting<'_>) -> bool {
    ["password", "wsrep_sst_auth"].contains(&setting.name.as_str())
}

pub(super) fn check(file: File<'_>, surroundings: &Surroundings) -> Vec<Diagnostic> {
    let text = file.text;
    let mut found = Vec::new();
    form(text, &mut found);
    let mut settings = settings(text);
    repeated(&settings, &mut found);
    if file.readers == Readers::Everybody {
        for setting in settings.iter().filter(|setting| is_secret(setting)) {
            password(&setting.name, &setting.value, setting.span, &mut found);
        }
    }
    // Only the last value that the server reads counts.
    settings.retain(Setting::is_for_server);
    let last: BTreeMap<String, Span> = settings.iter().map(|s| (s.name.clone(), s.span)).collect();
    settings.retain(|setting| {
        let place = (file.name.to_owned(), setting.span.start);
        last[&setting.name] == setting.span && !surroundings.overridden.contains(&place)
    });
    for setting in &settings {
        match setting.name.as_str() {
            "innodb_flush_log_at_trx_commit" => flush(setting, &mut found),
            "wsrep_provider" => provider(setting, &mut found),
            "wsrep_cluster_address" => cluster_address(setting, surroundings, &mut found),
            "wsrep_cluster_name" => group(setting, surroundings, &mut found),
            "wsrep_provider_options" => provider_options(text, setting, surroundings, &mut found),
            "bind_address" if setting.value.is_empty() => found.push(
                Diagnostic::new(Code::MaskedValue, "bind-address is empty")
                    .at(setting.span, "expected an address")
                    .because("the server would be unreachable for clients, or fail to start")
                    .help("set the address of this host, or 0.0.0.0"),
            ),
            "binlog_format" | "innodb_autoinc_lock_mode" | "default_storage_engine"
                if surroundings.is_plain => {}
            // 2 is the number of ROW.
            "binlog_format"
                if !setting.value.eq_ignore_ascii_case("row") && setting.value != "2" =>
            {
                found.push(required(setting, "ROW", "Galera replicates rows; other formats are rejected or cause the servers to diverge"));
            }
            "innodb_autoinc_lock_mode" if number(&setting.value) != Some(2) => {
                found.push(required(
                    setting,
                    "2",
                    "other modes cause deadlocks when several servers insert at the same time",
                ));
            }
            "default_storage_engine" if !setting.value.eq_ignore_ascii_case("innodb") => {
                found.push(required(
                    setting,
                    "InnoDB",
                    "only InnoDB tables are replicated",
                ));
            }
            _ => {}
        }
    }
    let is_provider = |setting: &&Setting<'_>| {
        setting.name == "wsrep_provider" && !setting.value.eq_ignore_ascii_case("none")
    };
    if let Some(provider) = settings.iter().find(is_provider) {
        let is_said = |name: &str| {
            surroundings.options.contains_key(name) || settings.iter().any(|s| s.name == name)
        };
        if !is_said("wsrep_provider_options") {
            timers("", provider.span, surroundings, &mut found);
            found.push(own_suspect_timeout(provider.span));
        }
        if !is_said("wsrep_cluster_address") && surroundings.transfers_by_rsync() {
            found.push(address_unsaid(provider));
        }
    }
    found
}

fn address_unsaid(provider: &Setting<'_>) -> Diagnostic {
    Diagnostic::new(
        Code::GaleraSetting,
        "wsrep_cluster_address is not set in any option file",
    )
    .weighing(Severity::Warning)
    .at(provider.span, "Galera is enabled here")
    .because(
        "after a crash, the agent recovers the last commit without passing the address; with \
         rsync state transfers that fails, so the most advanced server cannot be determined",
    )
    .help("set wsrep_cluster_address = \"gcomm://HOST,HOST\", with the same value as the agent parameter")
}

/// What keeps the server from reading the file at all.
fn form(text: &str, found: &mut Vec<Diagnostic>) {
    let settings = settings(text);
    if let Some(first) = settings.first().filter(|first| first.group.is_none()) {
        found.push(
            Diagnostic::new(Code::OptionFile, "option before the first group header")
                .at(first.span, "not in any group")
                .because("the server exits with \"Found option without preceding group\"")
                .help("add [mysqld] above it"),
        );
    }
    found.extend(entries(text).iter().filter_map(group_header));
    for line in settings.iter().filter(|setting| is_continued(setting)) {
        found.push(
            Diagnostic::new(
                Code::OptionFile,
                "option files do not support line continuation",
            )
            .at(
                Span::new(line.span.end - 1, line.span.end),
                "read as part of the value",
            )
            .because(
                "the next line is read as a separate, unknown option, and the server \
                          fails to start",
            )
            .help("write the whole value on one line"),
        );
    }
}

/// The value ends in a backslash that is meant to continue it. A password may end in one.
fn is_continued(setting: &Setting<'_>) -> bool {
    let written = setting.written.unwrap_or("");
    let backslashes = written.len() - written.trim_end_matches('\\').len();
    backslashes % 2 == 1 && !is_secret(setting)
}

fn group_header(entry: &Entry<'_>) -> Option<Diagnostic> {
    match *entry {
        Entry::UnclosedGroup(span) => Some(
            Diagnostic::new(Code::OptionGroup, "a group header has no closing bracket")
                .at(span, "expected `]`")
                .because("the server exits with \"Wrong group definition\"")
                .help("add the `]`"),
        ),
        Entry::Group(name, span) if name.starts_with([' ', '\t']) => Some(
            Diagnostic::new(Code::OptionGroup, "a group name starts with whitespace")
                .weighing(Severity::Warning)
                .at(span, "MariaDB ignores the options in this group")
                .help(format!("write [{}]", name.trim())),
        ),
        _ => None,
    }
}

fn required(setting: &Setting<'_>, value: &str, cause: &str) -> Diagnostic {
    Diagnostic::new(
        Code::GaleraSetting,
        format!(
            "{} is '{}', but Galera requires {value}",
            setting.name, setting.value
        ),
    )
    .at(setting.span, "not supported by Galera")
    .because(cause)
    .help(format!("{} = {value}", setting.name))
}

/// Within one group: another one is for another program.
fn repeated(settings: &[Setting<'_>], found: &mut Vec<Diagnostic>) {
    let mut seen = BTreeMap::new();
    let is_single = |setting: &&Setting<'_>| !CUMULATIVE.contains(&setting.name.as_str());
    for setting in settings.iter().filter(is_single) {
        if let Some(first) = seen.insert((&setting.group, &setting.name), setting) {
            let same = first.value == setting.value;
            found.push(
                Diagnostic::new(Code::SettingTwice, format!("{} is set twice", setting.name))
                    .weighing(if same {
                        Severity::Note
                    } else {
                        Severity::Warning
                    })
                    .at(setting.span, "this value is used")
                    .also(first.span, "overridden")
                    .help("remove one of the two settings"),
            );
        }
    }
}

fn flush(setting: &Setting<'_>, found: &mut Vec<Diagnostic>) {
    // 3 flushes at prepare and at commit, and the server reduces larger values to 3. Without a value it is 1.
    let level = number(&setting.value);
    if setting.written.is_none() || level.is_some_and(|level| level == 1 || level >= 3) {
        return;
    }
    found.push(
        Diagnostic::new(
            Code::DurabilityOff,
            format!("innodb_flush_log_at_trx_commit is {}", setting.value),
        )
        .at(
            setting.span,
            "commits are acknowledged before they are on disk",
        )
        .because(
            "if all servers lose power or crash in quick succession, committed transactions \
                  are lost (shown for Galera by Jepsen in 2026)",
        )
        .help("set innodb_flush_log_at_trx_commit = 1"),
    );
}

/// Programs read it here: it may stand in clear text where only they come.
/// The file that the galera agent takes its account from.
pub(super) fn check_account(text: &str, readers: Readers) -> Vec<Diagnostic> {
    let mut found = Vec::new();
    for line in lines(text, &['#']).filter(|_| readers == Readers::Everybody) {
        if let Some((name, value)) = line.text.split_once('=')
            && name.trim() == "MYSQL_PASSWORD"
        {
            let value = value.trim().trim_matches(['"', '\'']);
            password(name, value, line.span, &mut found);
        }
    }
    found
}

fn password(name: &str, value: &str, span: Span, found: &mut Vec<Diagnostic>) {
    let is_transfer = name == "wsrep_sst_auth";
    let secret = match value.split_once(':') {
        Some((_, secret)) if is_transfer => secret,
        _ if is_transfer => "",
        _ => value,
    };
    if secret.is_empty() {
        return;
    }
    let whose = if is_transfer {
        "the state transfer password"
    } else {
        "a client password"
    };
    found.push(
        Diagnostic::new(
            Code::PasswordInClear,
            format!("{whose} is stored in cleartext in a world-readable file"),
        )
        .at(span, "readable by every user on this host")
        .because("a compromise of any service on this host gives access to the database")
        .help("set the mode to 640 and the group to mysql, or use unix_socket authentication"),
    );
}

fn provider(setting: &Setting<'_>, found: &mut Vec<Diagnostic>) {
    if setting.value.eq_ignore_ascii_case("none") || setting.value.ends_with(".so") {
        return;
    }
    found.push(
        Diagnostic::new(
            Code::GaleraSetting,
            "wsrep_provider is not a shared library",
        )
        .at(setting.span, "expected a path that ends in .so")
        .because("the server does not start if it cannot load the provider")
        .help("on Debian: wsrep_provider = /usr/lib/galera/libgalera_smm.so"),
    );
}

fn cluster_address(
    setting: &Setting<'_>,
    surroundings: &Surroundings,
    found: &mut Vec<Diagnostic>,
) {
    let Some(hosts) = setting.value.strip_prefix("gcomm://") else {
        found.push(required(
            setting,
            "gcomm://HOST,HOST",
            "it lists the servers to join",
        ));
        return;
    };
    let hosts: Vec<&str> = hosts
        .split('?')
        .next()
        .unwrap_or("")
        .split(',')
        .map(str::trim)
        .filter(|host| !host.is_empty())
        .collect();
    if hosts.is_empty() {
        found.push(
            Diagnostic::new(Code::GaleraBootstrapLeft, "wsrep_cluster_address is empty, so every start bootstraps a new cluster")
                .weighing(Severity::Error)
                .at(setting.span, "leftover bootstrap address")
                .because("two servers started this way accept writes independently (split brain), and the writes of one are later lost")
                .help("list all servers, and let the agent perform the bootstrap"),
        );
    }
    for host in hosts {
        let name = host.split(':').next().unwrap_or(host).to_lowercase();
        let short = name.split('.').next().unwrap_or(&name).to_owned();
        let is_address = name.parse::<std::net::Ipv4Addr>().is_ok() || host.starts_with('[');
        let known = surroundings
            .nodes
            .iter()
            .any(|node| *node == name || node.split('.').next() == Some(short.as_str()));
        if !is_address && !surroundings.nodes.is_empty() && !known {
            found.push(
                Diagnostic::new(
                    Code::GaleraMembers,
                    format!("'{host}' is not a cluster node"),
                )
                .at(setting.span, "lists an unknown server")
                .because("this server is expected to join but never will")
                .help(format!("the nodes are: {}", surroundings.nodes.join(", "))),
            );
        }
    }
}

/// Who has another name for the group is no member of it.
fn group(setting: &Setting<'_>, surroundings: &Surroundings, found: &mut Vec<Diagnostic>) {
    let arbitrator = surroundings.arbitrator.as_ref();
    let Some(other) = arbitrator.filter(|a| !a.group.is_empty() && a.group != setting.value) else {
        return;
    };
    found.push(
        Diagnostic::new(
            Code::GaleraMembers,
            format!(
                "the arbitrator joins the group '{}', but this server uses '{}'",
                other.group, setting.value
            ),
        )
        .at(
            setting.span,
            "differs from the name in the garbd parameters",
        )
        .because("the arbitrator is rejected, so when one server fails the other loses quorum")
        .help("use the same wsrep_cluster_name on every server and in the garbd parameters"),
    );
}

/// Galera's timers that must be alike everywhere, with its own values.
const TIMERS: [(&str, &str); 2] = [
    ("evs.suspect_timeout", "PT5S"),
    ("evs.inactive_timeout", "PT15S"),
];

/// Timers with which neither a server nor the arbitrator starts.
pub(crate) fn refused_timers(options: &str) -> Option<Diagnostic> {
    let said = |name| provider_option(options, name).and_then(duration_ms);
    let suspect_ms = said("evs.suspect_timeout")?;
    let keepalive_ms = said("evs.keepalive_period").unwrap_or(1_000);
    (keepalive_ms * 3 > suspect_ms).then(|| {
        Diagnostic::new(
            Code::GaleraSetting,
            format!(
                "evs.keepalive_period is {keepalive_ms} ms, but with an evs.suspect_timeout of {suspect_ms} ms the maximum is {} ms",
                suspect_ms / 3
            ),
        )
        .because("Galera fails to start, and logs an error about a value out of range or about thread parameters")
        .help(format!("set evs.keepalive_period = PT{}S", (suspect_ms / 4) as f64 / 1_000.0))
    })
}

/// A time as Galera writes it: `PT0.5S`.
fn duration_ms(text: &str) -> Option<u64> {
    let seconds: f64 = text.strip_prefix("PT")?.strip_suffix('S')?.parse().ok()?;
    (0.0..1e6)
        .contains(&seconds)
        .then(|| (seconds * 1_000.0).round() as u64)
}

/// `evs.suspect_timeout` among the provider's options.
pub(super) fn suspect_ms(options: &str) -> Option<u64> {
    provider_option(options, "evs.suspect_timeout").and_then(duration_ms)
}

/// One of the provider's options, of `NAME = VALUE; NAME = VALUE`.
fn provider_option<'a>(options: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = options
        .split(';')
        .filter_map(|option| option.split_once('='));
    let (_, value) = pairs.find(|(key, _)| key.trim() == name)?;
    Some(value.trim())
}

fn timers(own: &str, at: Span, surroundings: &Surroundings, found: &mut Vec<Diagnostic>) {
    let Some(arbitrator) = &surroundings.arbitrator else {
        return;
    };
    for (name, default) in TIMERS {
        let here = provider_option(own, name).unwrap_or(default);
        let there = provider_option(&arbitrator.options, name).unwrap_or(default);
        if here == there {
            continue;
        }
        found.push(
            Diagnostic::new(
                Code::SuspectTimeout,
                format!("{name} is {here} here, but {there} on the arbitrator"),
            )
            .weighing(Severity::Warning)
            .at(at, "differs from the garbd options")
            .because(
                "when a server fails, members with different timeouts disagree on the \
                          membership; the survivor may lose quorum and reject queries",
            )
            .help(format!(
                "set this in the garbd parameters: options=\"'{name}={here}'\""
            )),
        );
    }
}

/// `gcs.fc_factor`: the part of the limit at which writers that flow control has stopped go on.
fn resumption(value: &str) -> Option<Diagnostic> {
    let factor: f64 = value.parse().ok()?;
    if !(0.0..=1.0).contains(&factor) {
        return Some(
            Diagnostic::new(
                Code::GaleraSetting,
                format!("`gcs.fc_factor` must be between 0 and 1, found {value}"),
            )
            .because("Galera does not start with a value outside this range")
            .help("use the default, 1"),
        );
    }
    (factor < 1.0).then(|| {
        Diagnostic::new(
            Code::FlowControl,
            format!("gcs.fc_factor = {value} is below the default of 1"),
        )
        .because(format!(
            "flow control pauses last longer: writers resume only when the queue of the slowest \
             server is down to {:.0}% of its limit",
            factor * 100.0
        ))
        .help("use the default")
    })
}

fn provider_options(
    text: &str,
    setting: &Setting<'_>,
    surroundings: &Surroundings,
    found: &mut Vec<Diagnostic>,
) {
    // A value that is wrongly continued over several lines is reported, and then checked as it was meant.
    let written = setting.written.unwrap_or("");
    let from = setting.span.end - written.len();
    let rest = &text[from..];
    let meant = written.chars().next().filter(|c| matches!(c, '"' | '\''));
    let meant = meant.filter(|_| is_continued(setting));
    let body = meant
        .and_then(|quote| rest.split(quote).nth(1))
        .unwrap_or(&setting.value);
    let mut suspect = false;
    for option in body.split(';') {
        let Some((name, value)) = option.split_once('=') else {
            continue;
        };
        let (name, value) = (name.trim().trim_start_matches('\\').trim(), value.trim());
        let at = body
            .find(name)
            .and_then(|at| rest.find(body).map(|start| from + start + at))
            .map_or(setting.span, |start| Span::new(start, start + name.len()));
        suspect |= name == "evs.suspect_timeout";
        match name {
            "gmcast.listen_addr" if matches!(value, "tcp://" | "tcp" | "") => found.push(
                Diagnostic::new(Code::MaskedValue, "gmcast.listen_addr has no address")
                    .at(at, "expected an address after tcp://")
                    .help("set gmcast.listen_addr = tcp://ADDRESS:4567"),
            ),
            "gcs.fc_limit" if value.parse::<u32>().is_ok_and(|limit| limit < 16) => found.push(
                Diagnostic::new(
                    Code::FlowControl,
                    format!("gcs.fc_limit = {value} is below the default of 16"),
                )
                .at(
                    at,
                    format!("a server that is {value} write sets behind pauses all writes"),
                )
                .because(
                    "the slowest server pauses writes on all others, so a backup on one \
                              server affects every client",
                )
                .help("use the default unless clients write to all servers at the same time"),
            ),
            "gcs.fc_factor" => found
                .extend(resumption(value).map(|found| found.at(at, "controls when writes resume"))),
            _ => {}
        }
    }
    found.extend(
        refused_timers(body).map(|refused| {
            refused.at(setting.span, "the server does not start with these options")
        }),
    );
    timers(body, setting.span, surroundings, found);
    if !suspect {
        found.push(own_suspect_timeout(setting.span));
    }
}

fn own_suspect_timeout(at: Span) -> Diagnostic {
    Diagnostic::new(Code::SuspectTimeout, "evs.suspect_timeout is not set, so writes stop for 5 s when a server fails")
        .at(at, "the Galera default applies")
        .because("commits wait until Galera has evicted the failed member, regardless of the load balancer")
        .help("set evs.suspect_timeout = PT2S; evs.keepalive_period = PT0.5S; evs.inactive_timeout = PT4S on every server and on garbd")
}
