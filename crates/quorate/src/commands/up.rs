//! `quorate up SITE`: makes the hosts match a site file.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use quorate_client::configure::read_backup;
use quorate_client::context::Context;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_site::up::{Change, Mode, Operated, Operator, Options, Progress, plan_text, up};
use quorate_site::{Port, firewall};
use serde_json::json;

use crate::site_check;
use crate::site_files::{AccessArgs, NewSecrets, SiteFiles, site_error};

const PROGRESS_WIDTH: usize = 60;

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The site file, as written by `quorate blueprint` or `quorate import`.
    site: PathBuf,
    /// Show a summary, the steps and the differences in existing files, and change nothing.
    #[arg(long)]
    plan: bool,
    /// With --plan, also show the content of new files.
    #[arg(long, requires = "plan")]
    files: bool,
    /// Take over from a running Pacemaker cluster without restarting its resources. If that fails, Pacemaker is put back.
    #[arg(long)]
    adopt: bool,
    /// Erase this shared disk although it is not empty. A disk that `up` has already prepared is left as it is.
    #[arg(long, value_name = "WWID")]
    format: Vec<String>,
    /// Rebuild a lost site on new hosts from the backups at its destination: up to the last archived transaction, or with
    /// `--restore=POINT` up to a time or a GTID.
    #[arg(long, value_name = "POINT", num_args = 0..=1, require_equals = true, default_missing_value = "latest", value_parser = super::database::portable_target)]
    restore: Option<String>,
    /// Read the backups from here, and change nothing in them: a directory on the first database server, or NAME:PATH of rclone.
    #[arg(long, value_name = "SOURCE", requires = "restore")]
    restore_from: Option<String>,
    /// Leave these transactions out of the restore.
    #[arg(long, value_name = "GTID", requires = "restore", value_delimiter = ',', value_parser = super::database::parse_gtid)]
    skip: Vec<quorate_backup::binlog::Gtid>,
    /// Also update the hosts' packages within their release: after a backup, one drained host at a time, and while a client is watched.
    #[arg(long, conflicts_with_all = ["adopt", "restore"])]
    upgrade: bool,
    /// Install the services, but neither create their tables nor start them, so that `quorate database import` can fill their databases.
    #[arg(long, conflicts_with_all = ["adopt", "restore", "upgrade"])]
    before_import: bool,
    /// Apply the files although they undo a later change, or a new setting fails its verification.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    access: AccessArgs,
}

/// Runs the steps.
pub fn run(args: Args, context: &Context) -> Result {
    let new_secrets = if args.plan {
        NewSecrets::Discard
    } else {
        NewSecrets::Save
    };
    let files = SiteFiles::read(&args.site, new_secrets)?;
    site_check::before_up(&files, args.adopt, context)?;
    let imported = files.imported_path().filter(|_| args.adopt);
    let imported = imported.map(|path| read_backup(&path)).transpose()?;
    let program = std::env::current_exe().map_err(|error| {
        Error::new(
            ErrorCode::System,
            format!("cannot find this executable: {error}"),
            "",
        )
    })?;
    let options = Options {
        access: args.access.into(),
        mode: if args.plan { Mode::Plan } else { Mode::Apply },
        adopts: args.adopt,
        imported,
        format: args.format,
        restore: args.restore.map(|to| quorate_site::Restore {
            to,
            from: args.restore_from,
            skipped: args.skip.iter().map(ToString::to_string).collect(),
        }),
        upgrades: args.upgrade,
        is_forced: args.force,
        awaits_import: args.before_import,
        by: format!(
            "{}:{}",
            quorate_client::connection::who(),
            args.site
                .canonicalize()
                .unwrap_or(args.site.clone())
                .display()
        ),
        program,
    };
    let terminal = Terminal {
        context,
        begun: Instant::now(),
        shows_new_files: args.files,
        host_width: files.site.hosts.keys().map(String::len).max().unwrap_or(0),
        turn: Mutex::new(false),
    };
    let changes = up(
        &files.site,
        &files.secrets,
        files.configuration.as_deref(),
        &options,
        &terminal,
    );
    drop(terminal.begin_line());
    let changes = changes.map_err(site_error)?;
    if !args.plan
        && let Err(error) = Operated::remember(&args.site, &options.access)
    {
        eprintln!(
            "warning: cannot remember the options of the remote shell, so repeat them with --site: {error}"
        );
    }
    let seconds = terminal.begun.elapsed().as_secs_f64();
    let ports = firewall::ports(&files.site);
    if context.json {
        println!(
            "{}",
            json!({"changes": changes, "ports": ports, "is_plan": args.plan, "seconds": seconds})
        );
        return Ok(Exit::Done);
    }
    if args.plan && !ports.is_empty() {
        println!("{}", port_table(&ports, files.site.has_firewall()));
    }
    let count = match changes.len() {
        0 => "No changes".to_owned(),
        1 => "1 change".to_owned(),
        count => format!("{count} changes"),
    };
    match args.plan {
        true => println!("{count} to make. Nothing was changed."),
        false => println!("{count} in {seconds:.0} s. The site is up."),
    }
    let next = match args.before_import {
true => Some("Run `quorate database import` on the database's writer, and then `quorate up` without --before-import.".to_owned()),
false => quorate_site::client::instructions(&files.site, &args.site.to_string_lossy()),
};
    if let Some(text) = next.filter(|_| !args.plan) {
        println!("{text}");
    }
    Ok(Exit::Done)
}

fn port_table(ports: &[Port], has_firewall: bool) -> String {
    let width = ports.iter().map(|it| it.purpose.len()).max().unwrap_or(0);
    let line = |it: &Port| {
        let Port { purpose, from, .. } = it;
        let port = format!("{}/{}", it.port, it.protocol);
        let address = it
            .address
            .map_or("each host".to_owned(), |it| it.to_string());
        format!("  {port:>9}  {address:15}  {purpose:width$}  {from}\n")
    };
    let head = match has_firewall {
        true => "Ports, and who may reach them:",
        false => {
            "Ports, and who needs to reach them. The site has no firewall; `quorate render` writes the rules for one:"
        }
    };
    format!("\n{head}\n{}", String::from_iter(ports.iter().map(line)))
}

struct Terminal<'a> {
    context: &'a Context,
    begun: Instant,
    shows_new_files: bool,
    host_width: usize,
    /// Hosts are worked on in parallel, and a question must not be interrupted by progress.
    /// It is true while the last line is one that the next replaces.
    turn: Mutex<bool>,
}

impl Terminal<'_> {
    fn begin_line(&self) -> MutexGuard<'_, bool> {
        let mut is_temporary = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::take(&mut *is_temporary) {
            eprint!("\r{:PROGRESS_WIDTH$}\r", "");
        }
        is_temporary
    }
}

impl Operator for Terminal<'_> {
    fn show(&self, progress: Progress, change: &Change) {
        let mut is_temporary = self.begin_line();
        let Change {
            host,
            step,
            summary,
            seconds,
            ..
        } = change;
        if self.context.json {
            eprintln!(
                "{}",
                json!({"host": host, "step": step, "state": progress, "summary": summary, "seconds": seconds})
            );
            return;
        }
        let state = match progress {
            Progress::Ok if !summary.is_empty() => format!("ok: {summary}"),
            Progress::Ok if step.starts_with("test:") || *seconds >= 10.0 => {
                format!("ok ({seconds:.1} s)")
            }
            Progress::Ok => {
                *is_temporary = std::io::stderr().is_terminal();
                if *is_temporary {
                    eprint!("{:.PROGRESS_WIDTH$}", format!("checked {host}: {step}"));
                }
                return;
            }
            Progress::Changing | Progress::Planned => format!("{summary} ..."),
            Progress::Changed => format!("changed ({seconds:.1} s)"),
            Progress::Waiting => format!("waiting: {summary:.100}"),
        };
        let (elapsed, width) = (self.begun.elapsed().as_secs(), self.host_width);
        println!(
            "{:2}:{:02}  {host:width$}  {step:28} {state}",
            elapsed / 60,
            elapsed % 60
        );
    }

    fn show_plan(&self, changes: &[Change]) {
        if self.context.json {
            changes
                .iter()
                .for_each(|change| self.show(Progress::Planned, change));
        } else {
            let _turn = self.begin_line();
            print!("{}", plan_text(changes, self.shows_new_files));
        }
    }

    fn inform(&self, text: &str) {
        let _turn = self.begin_line();
        self.context.note(&format!("\n{text}"));
    }

    fn warn(&self, text: &str) {
        let _turn = self.begin_line();
        match self.context.json {
            true => eprintln!("{}", json!({ "warning": text })),
            false => eprintln!("warning: {text}"),
        }
    }

    fn allows(&self, consequence: &str) -> bool {
        self.context.yes && self.agrees(consequence)
    }

    fn agrees(&self, question: &str) -> bool {
        let _turn = self.begin_line();
        if self.context.yes {
            eprintln!("{question}");
        }
        (self.context.yes || std::io::stdin().is_terminal())
            && self.context.confirm(question).is_ok()
    }
}
