//! Carries out `quorate database alter` while this host's server is the writer.

use std::io::{BufRead, BufReader};
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use quorate_mariadb::alter::{self, ACCOUNT, Job, Stage, Step};
use quorate_mariadb::{Database, Result, SqlError};
use quorate_probe::settings;
use quorate_status::events::Event;
use quorate_status::sections;
use rustix::process::{Pid, Signal, kill_process};

use crate::board::Board;
use crate::cluster;

const EVERY: Duration = Duration::from_secs(1);
const TICK: Duration = Duration::from_millis(250);
const ATTEMPTS_MAX: u32 = 5;
const LOGIN_FILE: &str = "/run/quorate-alter.cnf";
/// The copy pauses while a server has this many transactions to apply.
const QUEUE_MAX: u64 = 200;
const OPTIONS: [&str; 13] = [
    "--execute",
    "--no-version-check",
    "--recursion-method=none",
    "--no-swap-tables",
    "--no-drop-triggers",
    "--no-drop-new-table",
    "--alter-foreign-keys-method=none",
    "--force",
    "--charset=utf8mb4",
    "--progress=percentage,1",
    "--chunk-time=0.1",
    "--max-load=Threads_running=50",
    "--critical-load=Threads_running=100000",
];

struct Runner {
    board: &'static Board,
    own: &'static settings::Database,
    database: Database,
}

pub fn run(
    board: &'static Board,
    own: &'static settings::Database,
) -> std::result::Result<(), String> {
    let mut runner = Runner {
        board,
        own,
        database: Database::own(&own.socket).map_err(|error| error.to_string())?,
    };
    loop {
        match runner.step() {
            Ok(true) => {}
            Err(SqlError::Refused(refusal)) if runner.is_writer() => {
                return Err(format!("the change of a table cannot go on: {refusal}"));
            }
            // A server that does not answer is reported by its probe.
            _ => std::thread::sleep(EVERY),
        }
    }
}

/// The number in a line such as ``Copying `a`.`b`:  45% 00:12 remain``.
fn percent(line: &str) -> Option<u32> {
    line.strip_suffix(" remain")?
        .rsplit_once('%')?
        .0
        .rsplit(' ')
        .next()?
        .parse()
        .ok()
}

impl Runner {
    fn is_writer(&self) -> bool {
        self.board
            .view()
            .is_some_and(|view| view.is_writer(&self.own.resource))
    }

    /// Returns whether it has done something.
    fn step(&mut self) -> Result<bool> {
        if !self.is_writer() {
            return Ok(false);
        }
        // The record is created by the first change, and a site that is closed to writes has none of its own.
        let Some(mut job) = Job::read(&mut self.database)
            .unwrap_or_default()
            .filter(|job| !job.stage.is_over())
        else {
            return Ok(false);
        };
        if self
            .database
            .query("SELECT @@global.read_only + 0", EVERY)?
            .concat()
            != ["0"]
        {
            return Ok(false);
        }
        match alter::next(job.stage, &job.find(&mut self.database)?) {
            None => return Ok(false),
            Some(Step::Copy) if job.attempts >= ATTEMPTS_MAX => drop(job.undo(
                &mut self.database,
                &format!("its copy was interrupted {ATTEMPTS_MAX} times"),
            )?),
            Some(Step::Copy) => self.copy(&mut job)?,
            Some(step) => job.perform(&mut self.database, step)?,
        }
        if job.stage.is_over() {
            let name = job.change.name();
            cluster::announce(self.board, Event::TableAltered, |_| match job.stage {
                Stage::Done => format!("changed the table {name}"),
                _ => format!("left the table {name} as it was: {}", job.reason),
            });
        }
        Ok(true)
    }

    fn copy(&mut self, job: &mut Job) -> Result {
        if !job.replace(
            &mut self.database,
            Job {
                attempts: job.attempts + 1,
                percent: 0,
                ..job.clone()
            },
        )? {
            return Ok(());
        }
        let before = job.change.definition(&mut self.database)?;
        let membership = self.membership()?;
        let failure = match self.run_tool(job)? {
            // Galera aborts a large transaction when a server joins or leaves, so the copy begins again.
            Some(_) if self.membership()? != membership => return Ok(()),
            Some(failure) => Some(failure),
            None if job.change.definition(&mut self.database)? != before => {
                Some("another statement has changed its definition meanwhile".to_owned())
            }
            None => job.difference(&mut self.database)?,
        };
        // The record is not changed on a server that has lost its role, so the next writer begins again.
        match failure {
            Some(reason) => job.undo(&mut self.database, &reason).map(drop),
            None => job
                .replace(
                    &mut self.database,
                    Job {
                        stage: Stage::Swapping,
                        percent: 100,
                        ..job.clone()
                    },
                )
                .map(drop),
        }
    }

    /// A value that changes whenever Galera's members do.
    fn membership(&mut self) -> Result<Vec<Vec<String>>> {
        self.database
            .query("SHOW GLOBAL STATUS LIKE 'wsrep_cluster_conf_id'", EVERY)
    }

    fn is_behind(&self) -> bool {
        let Some(view) = self.board.view() else {
            return false;
        };
        let mut loads = view
            .state
            .nodes
            .values()
            .filter_map(|node| sections::LOAD.of(&self.own.resource).on(node));
        loads.any(|load| load.queue > QUEUE_MAX)
    }

    /// Returns why the tool has failed. An error means that it was interrupted.
    fn run_tool(&mut self, job: &mut Job) -> Result<Option<String>> {
        let (password, change) = (quorate_backup::random_word(), job.change.clone());
        Job::admit_tool(&mut self.database, &password)?;
        let login = format!(
            "[client]\nuser = {ACCOUNT}\npassword = {password}\nsocket = {}\n",
            self.own.socket
        );
        let file = std::fs::File::options()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(LOGIN_FILE);
        let is_galera = self
            .board
            .view()
            .is_some_and(|view| view.galera(&self.own.resource).is_some());
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL", "pt-online-schema-change"])
            .args(OPTIONS)
            .args(is_galera.then_some("--max-flow-ctl=1"));
        command.args([
            format!("--new-table-name={}", job.new_table()),
            format!("--alter={}", change.clauses),
        ]);
        command.arg(format!(
            "F={LOGIN_FILE},h=localhost,S={},D={},t={}",
            self.own.socket,
            change.database.replace(',', r"\,"),
            change.table.replace(',', r"\,")
        ));
        let spawned = file
            .and_then(|mut file| std::io::Write::write_all(&mut file, login.as_bytes()))
            .and_then(|()| {
                command
                    .stdin(Stdio::null())
                    .stdout(Stdio::null())
                    .stderr(Stdio::piped())
                    .spawn()
            });
        let mut child = match spawned {
            Ok(child) => child,
            Err(error) => return Ok(Some(format!("cannot run pt-online-schema-change: {error}"))),
        };
        let ((sender, lines), errors) =
            (mpsc::channel(), child.stderr.take().expect("it is piped"));
        std::thread::spawn(move || {
            BufReader::new(errors)
                .lines()
                .map_while(std::io::Result::ok)
                .try_for_each(|line| sender.send(line))
        });
        let (mut said, mut is_paused) = (Vec::new(), false);
        let followed = loop {
            let progress = match lines.recv_timeout(TICK) {
                Err(RecvTimeoutError::Disconnected) => break Ok(()),
                Err(RecvTimeoutError::Timeout) => None,
                Ok(line) => percent(&line).or_else(|| {
                    said.extend(
                        (said.len() < 4 && !line.trim().is_empty() && !line.starts_with("Pausing"))
                            .then_some(line),
                    );
                    None
                }),
            };
            let is_wanted = match progress.filter(|percent| *percent != job.percent) {
                Some(percent) => job.replace(
                    &mut self.database,
                    Job {
                        percent,
                        ..job.clone()
                    },
                ),
                None => Job::read(&mut self.database).map(|stored| stored.as_ref() == Some(job)),
            };
            match is_wanted {
                Ok(true) if self.is_writer() => {}
                Ok(_) => {
                    break Err(SqlError::Closed(
                        "the change was cancelled, or the writer has moved".to_owned(),
                    ));
                }
                Err(error) => break Err(error),
            }
            // Each chunk is a statement of its own, so a stopped tool holds no lock.
            if is_paused != self.is_behind() {
                is_paused = !is_paused;
                let _ = kill_process(
                    Pid::from_child(&child),
                    if is_paused {
                        Signal::STOP
                    } else {
                        Signal::CONT
                    },
                );
            }
        };
        if followed.is_err() {
            let _ = child.kill();
        }
        let has_succeeded = child.wait().is_ok_and(|status| status.success());
        let _ = std::fs::remove_file(LOGIN_FILE);
        followed?;
        // The tool can notice a failover before this process does.
        std::thread::sleep(if has_succeeded {
            Duration::ZERO
        } else {
            3 * EVERY
        });
        Ok((!has_succeeded).then(|| {
            format!(
                "pt-online-schema-change has failed: {}",
                quorate_mariadb::statement::redacted(&said.join(" "))
            )
        }))
    }
}
