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
                    .at(setting.span, "an address belongs here")
                    .because("The server would listen on no address that clients use, or refuse to start.")
                    .help("write the host's own address, or 0.0.0.0"),
            ),
            "binlog_format" | "innodb_autoinc_lock_mode" | "default_storage_engine"
                if surroundings.is_plain => {}
            // 2 is the number of ROW.
            "binlog_format" if !setting.value.eq_ignore_ascii_case("row") && setting.value != "2" => {
                found.push(required(setting, "ROW", "Galera replicates rows; other formats are refused or diverge."));
            }
            "innodb_autoinc_lock_mode" if number(&setting.value) != Some(2) => {
                found.push(required(setting, "2", "Other modes deadlock between servers that insert at once."));
            }
            "default_storage_engine" if !setting.value.eq_ignore_ascii_case("innodb") => {
                found.push(required(setting, "InnoDB", "Only InnoDB tables are replicated."));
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
        "no option file names the servers (wsrep_cluster_address)",
    )
    .weighing(Severity::Warning)
    .at(provider.span, "a Galera server")
    .because(
        "After a crash the agent asks the server what it had last, without the address that it starts it with: where \
         states are transferred by rsync that ends with an error, and nobody knows who is ahead.",
    )
    .help("wsrep_cluster_address = \"gcomm://HOST,HOST\", as in the parameters of the agent")
}

/// What keeps the server from reading the file at all.
fn form(text: &str, found: &mut Vec<Diagnostic>) {
    let settings = settings(text);
    if let Some(first) = settings.first().filter(|first| first.group.is_none()) {
        found.push(
            Diagnostic::new(Code::OptionFile, "the first option stands before any group")
                .at(first.span, "whose option is this?")
                .because("The server ends with \"Found option without preceding group\".")
                .help("write [mysqld] above it"),
        );
    }
    found.extend(entries(text).iter().filter_map(group_header));
    for line in settings.iter().filter(|setting| is_continued(setting)) {
        found.push(
            Diagnostic::new(Code::OptionFile, "a value does not go on in the next line")
                .at(Span::new(line.span.end - 1, line.span.end), "is a part of the value")
                .because("Option files know no continuation: the next line is taken for an option of its own, which the \
                          server does not know, and it refuses to start.")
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
                .because("The server exits with \"Wrong group definition\".")
                .help("add the `]`"),
        ),
        Entry::Group(name, span) if name.starts_with([' ', '\t']) => Some(
            Diagnostic::new(Code::OptionGroup, "a group name starts with white space")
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
            "{} is '{}'; a Galera server needs {value}",
            setting.name, setting.value
        ),
    )
    .at(setting.span, "not for Galera")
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
                    .at(setting.span, "this one counts")
                    .also(first.span, "this one does not")
                    .help("remove one of the two"),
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
        .at(setting.span, "acknowledged before it is on disk")
        .because("When all servers lose power, or crash one soon after another, transactions that clients were told \
                  are committed are lost (shown for Galera by Jepsen in 2026).")
        .help("innodb_flush_log_at_trx_commit = 1"),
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
        "the password of the state transfer"
    } else {
        "a client's password"
    };
    found.push(
        Diagnostic::new(
            Code::PasswordInClear,
            format!("{whose} is in clear text in a file that everybody may read"),
        )
        .at(span, "every account of this host reads it")
        .because("Whoever gets into any service of the host gets into the database.")
        .help(
            "chmod 640 and the group of those who need it (mysql), or authenticate by unix_socket",
        ),
    );
}

fn provider(setting: &Setting<'_>, found: &mut Vec<Diagnostic>) {
    if setting.value.eq_ignore_ascii_case("none") || setting.value.ends_with(".so") {
        return;
    }
    found.push(
        Diagnostic::new(
            Code::GaleraSetting,
            "wsrep_provider does not name a library",
        )
        .at(setting.span, "a file that ends with .so belongs here")
        .because("The server refuses to start with a provider that it cannot load.")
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
            "It names the servers to join.",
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
            Diagnostic::new(Code::GaleraBootstrapLeft, "wsrep_cluster_address is empty: each start begins a new cluster")
                .weighing(Severity::Error)
                .at(setting.span, "a bootstrap address left behind")
                .because("Two servers that are each started so accept writes on their own; one history is lost later.")
                .help("name all servers; leave the bootstrap to the agent"),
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
                    format!("'{host}' is no node of the cluster"),
                )
                .at(
                    setting.span,
                    "names a server that the cluster does not have",
                )
                .because("Its place among the servers is counted on and never filled.")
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
                "the arbitrator joins the group '{}', this server is of '{}'",
                other.group, setting.value
            ),
        )
        .at(setting.span, "not the name that garbd is told")
        .because(
            "It is turned away: its vote is missing when a server dies, and the other one stops.",
        )
        .help("wsrep_cluster_name alike on every server and in the parameters of garbd"),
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
                "evs.keepalive_period is {keepalive_ms} ms; with an evs.suspect_timeout of {suspect_ms} ms at most {} ms is allowed",
                suspect_ms / 3
            ),
        )
        .because("Galera refuses to start; its log speaks of a value out of range, or of thread parameters.")
        .help(format!("evs.keepalive_period = PT{}S", (suspect_ms / 4) as f64 / 1_000.0))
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
            Diagnostic::new(Code::SuspectTimeout, format!("{name} is {here} here and {there} on the arbitrator"))
                .weighing(Severity::Warning)
                .at(at, "these options differ from those of garbd")
                .because("Who is more patient than the others is left behind when one dies: the survivor may end \
                          without a majority and refuse queries.")
                .help(format!("in the parameters of garbd: options=\"'{name}={here}'\"")),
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
                format!("gcs.fc_factor = {value} is no part of the limit"),
            )
            .because("Galera refuses to start with a value below 0 or above 1.")
            .help("leave it at the default, 1"),
        );
    }
    (factor < 1.0).then(|| {
        Diagnostic::new(
            Code::FlowControl,
            format!("gcs.fc_factor = {value} is below Galera's own 1"),
        )
        .because(format!(
            "All writers that flow control has stopped wait until the slowest server's queue is down to {:.0} % of its \
             limit, and not only back at it: each pause is longer.",
            factor * 100.0
        ))
        .help("leave it at the default")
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
                    .at(at, "an address belongs behind tcp://")
                    .help("gmcast.listen_addr = tcp://ADDRESS:4567"),
            ),
            "gcs.fc_limit" if value.parse::<u32>().is_ok_and(|limit| limit < 16) => found.push(
                Diagnostic::new(Code::FlowControl, format!("gcs.fc_limit = {value} is below Galera's own 16"))
                    .at(at, format!("a slave that is {value} write sets behind stops all"))
                    .because("The slowest server halts the writers of all others as soon as it is that far behind; a \
                              backup on one server is then felt by every client.")
                    .help("leave it at the default unless every write goes to all servers at once"),
            ),
            "gcs.fc_factor" => found.extend(resumption(value).map(|found| found.at(at, "when writers go on"))),
            _ => {}
        }
    }
    found.extend(
        refused_timers(body).map(|refused| refused.at(setting.span, "no server starts with these")),
    );
    timers(body, setting.span, surroundings, found);
    if !suspect {
        found.push(own_suspect_timeout(setting.span));
    }
}

fn own_suspect_timeout(at: Span) -> Diagnostic {
    Diagnostic::new(Code::SuspectTimeout, "evs.suspect_timeout is not set: writes stop for 5 s when a server dies")
        .at(at, "Galera's own detection decides")
        .because("Whatever stands before the servers, a commit waits until Galera has excluded the dead member.")
        .help("evs.suspect_timeout = PT2S; evs.keepalive_period = PT0.5S; evs.inactive_timeout = PT4S, alike on every server and on garbd")
}
