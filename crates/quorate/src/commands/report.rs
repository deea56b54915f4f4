//! `quorate report`: logs, states and decisions of all nodes in one archive.

use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_client::clock;

use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_model::crm::{self, MASK};
use quorate_site::host::Remote;
use quorate_status::{duration, history, incidents};
use serde_json::json;

use crate::site_files::{AccessArgs, site_error};

/// The most lines that are taken from one journal; the newest are kept.
const JOURNAL_LINES_MAX: usize = 200_000;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// How long ago the period begins (`1h`, `2d`).
    #[arg(long, value_name = "TIME", value_parser = duration::parse, default_value = "1h")]
    since: u64,
    /// How long ago the period ends [default: now].
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    until: Option<u64>,
    /// The archive to create [default: quorate-report-TIME.tar.gz].
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    access: AccessArgs,
}

/// A path in the archive, and its text.
type Entry = (String, String);

/// Collects it. Exits with 6 if something is missing.
pub fn run(args: Args, context: &Context) -> Result {
    let usage = |reason, help| Err(Error::new(ErrorCode::Usage, reason, help).exit(Exit::Usage));
    let site = crate::cli::site::selected().ok();
    if context.remote.is_some() && site.is_none() {
        return usage(
            "a report cannot be made with --remote",
            "run it on a node, which knows the secrets to remove",
        );
    }
    if args.until.is_some_and(|until| until >= args.since) {
        return usage(
            "the period is empty",
            "--since must be longer ago than --until",
        );
    }
    let current = quorate_client::configure::Current::fetch_or_time_out(context)?;
    let ago = |ms: u64| current.local.wall_ms.saturating_sub_unsigned(ms).max(0);
    let (from_ms, to_ms) = (ago(args.since), ago(args.until.unwrap_or(0)));
    let name = format!(
        "quorate-report-{}",
        clock::date(current.local.wall_ms)
            .replace(' ', "-")
            .replace(':', "")
    );
    let path = args.out.unwrap_or_else(|| format!("{name}.tar.gz").into());
    if path.exists() {
        return Err(Error::new(
            ErrorCode::FileExists,
            format!("{} exists", path.display()),
            "choose another file with --out",
        ));
    }
    let remote = Remote::new(args.access.into()).map_err(site_error)?;
    let mut events = history::all(&current.state);
    events.retain(|event| (from_ms..=to_ms).contains(&event.at_ms));
    let mut incidents = incidents::all(&current.state);
    incidents.retain(|incident| (from_ms..=to_ms).contains(&incident.at_ms));
    let mut entries = vec![
        ("configuration.crm".to_owned(), crm::mask(&current.text)),
        (
            "history.txt".to_owned(),
            history::text(&events, &clock::zone()),
        ),
        (
            "incidents.txt".to_owned(),
            incidents::text(&incidents, &clock::zone()),
        ),
        (
            "history.json".to_owned(),
            format!("{:#}\n", json!({ "history": events })),
        ),
    ];
    let commands = commands(from_ms / 1000, to_ms / 1000 + 1);
    let run = |node: &str, script: &str| match &site {
        Some(site) => site
            .hosts
            .run(node, script)
            .map_err(|problem| problem.message),
        None if node == current.local.name => run_here(script),
        None => remote
            .run(node, node, script)
            .map_err(|problem| problem.message),
    };
    let mut missing = Vec::new();
    std::thread::scope(|scope| {
        let members = current.state.members.keys();
        let threads =
            Vec::from_iter(members.map(|node| scope.spawn(|| collect(&run, &node.0, &commands))));
        for (found, problem) in threads.into_iter().filter_map(|thread| thread.join().ok()) {
            entries.extend(found);
            missing.extend(problem);
        }
    });
    if !missing.is_empty() {
        entries.push(("MISSING.txt".to_owned(), missing.join("\n") + "\n"));
    }
    let secrets = crm::secret_values(&current.text);
    for (path, text) in &mut entries {
        *text = crm::mask_values(text, secrets.clone());
        // In JSON a mask must end with its string.
        let end = if path.ends_with(".json") { '"' } else { '\n' };
        *text = text.split_inclusive(end).map(without_secrets).collect();
    }
    write_archive(&path, &name, &entries, to_ms / 1000).map_err(|error| {
        Error::new(
            ErrorCode::Io,
            format!("cannot write {}: {error}", path.display()),
            "",
        )
    })?;
    if context.json {
        println!("{}", json!({"file": path, "missing": missing}));
    } else {
        missing
            .iter()
            .for_each(|problem| eprintln!("warning: {problem}"));
        println!(
            "Wrote {}. Known secrets are masked; read the logs before you share it.",
            path.display()
        );
    }
    Ok(if missing.is_empty() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

/// The files of one node, each with the shell command that prints it.
fn commands(from_s: i64, to_s: i64) -> [(&'static str, String); 8] {
    let journal = format!(
        "journalctl -q --no-pager -o short-iso-precise -n {JOURNAL_LINES_MAX} --since @{from_s} --until @{to_s}"
    );
    let quorate = |words: &str| format!("timeout 20 quorate {words} 2>&1 || true");
    [
        ("journal.log", journal.clone()),
        ("quorate.log", format!("{journal} -u quorate")),
        ("status.txt", quorate("status")),
        ("status.json", quorate("status --json")),
        ("operations.txt", quorate("history --operations -n 100000")),
        ("metrics.txt", quorate("metrics")),
        ("node.toml", "cat /etc/quorate/node.toml".to_owned()),
        (
            "host.txt",
            format!(
                "date; uname -a; uptime; ip -br address; {}",
                quorate("version")
            ),
        ),
    ]
}

fn run_here(script: &str) -> std::result::Result<String, String> {
    let output = Command::new("sh")
        .args(["-c", script])
        .output()
        .map_err(|error| error.to_string())?;
    let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
    output
        .status
        .success()
        .then(|| text(&output.stdout))
        .ok_or_else(|| text(&output.stderr))
}

/// A node's files, up to the first that cannot be read, and why it cannot.
fn collect(
    run: &impl Fn(&str, &str) -> std::result::Result<String, String>,
    node: &str,
    commands: &[(&str, String)],
) -> (Vec<Entry>, Option<String>) {
    let mut entries = Vec::new();
    for (file, script) in commands {
        match run(node, script) {
            Ok(text) => entries.push((format!("{node}/{file}"), text)),
            Err(why) => {
                return (
                    entries,
                    Some(format!(
                        "{node}: cannot collect {file} and the files after it: {}",
                        why.trim()
                    )),
                );
            }
        }
    }
    (entries, None)
}

/// Masks the value of `password=…` and the like, and the passwords in URLs and command lines.
fn without_secrets(text: &str) -> String {
    let mut clean = String::with_capacity(text.len());
    let text = crm::mask_inline(text);
    let mut rest = text.as_str();
    while let Some(at) = rest.find('=') {
        let (before, after) = rest.split_at(at + 1);
        clean += before;
        rest = after;
        let mut names = before[..at].rsplit(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
        if !names.next().is_some_and(crm::is_secret) {
            continue;
        }
        let secret = match after.chars().next().filter(|first| "\"'".contains(*first)) {
            Some(quote) => {
                let end = after[1..].find([quote, '\n']);
                1..end.map_or(after.len(), |end| end + 1)
            }
            None => {
                let word = after.split(char::is_whitespace).next().unwrap_or(after);
                0..word.trim_end_matches(['"', '\\']).len()
            }
        };
        if !secret.is_empty() {
            clean += &after[..secret.start];
            clean += MASK;
            rest = &after[secret.end..];
        }
    }
    clean + rest
}

fn write_archive(
    path: &Path,
    directory: &str,
    entries: &[Entry],
    time_s: i64,
) -> std::io::Result<()> {
    let file = std::fs::File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    let mut archive = tar::Builder::new(GzEncoder::new(file, Compression::default()));
    for (name, text) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o600);
        header.set_mtime(time_s.unsigned_abs());
        archive.append_data(&mut header, format!("{directory}/{name}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()?.flush()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_in_free_text() {
        for (text, masked) in [
            (
                "COMMAND=/bin/mysql -ps3 db\n",
                "COMMAND=/bin/mysql -p# db\n",
            ),
            ("mkdir -p logs", "mkdir -p logs"),
            ("mysql --password=s3 -e x=1", "mysql --password=# -e x=1"),
            ("passwd=\"two words\" user=ann", "passwd=\"#\" user=ann"),
            (
                "to rabbit://a:pw@h1,a:pw@h2/v at 10:00",
                "to rabbit://a:#@h1,a:#@h2/v at 10:00",
            ),
            ("http://host:80/é passwd=", "http://host:80/é passwd="),
        ] {
            assert_eq!(without_secrets(text), masked.replace('#', MASK));
        }
    }
}
