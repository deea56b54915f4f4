//! The judge's clients. They keep a password until it fails, and then read the secrets file again.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use mysql_async::prelude::Queryable;
use quorate_lab::run::run;
use quorate_lab::{IoContext, LabError, inside};

use super::{Judge, lock, note};
use crate::Workstation;
use crate::applications::{Account, Deployment};
use crate::client::{self, Target};
use crate::wait::failure;

const PYTHON_CLIENTS: &str = include_str!("../../assets/judge.py");
const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS judge (n BIGINT UNSIGNED PRIMARY KEY) ENGINE = InnoDB";

/// A source of requests.
#[derive(Debug, Clone)]
pub(super) enum Client {
    Rows,
    Messages,
    Tokens,
    Nova,
    Application(Account),
}

impl Client {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Rows => "rows",
            Self::Messages => "messages",
            Self::Tokens => "tokens",
            Self::Nova => "nova",
            Self::Application(account) => account.application.name(),
        }
    }

    /// The time between an answer and the next request.
    pub fn pause(&self) -> Duration {
        match self {
            Self::Rows => Duration::from_millis(250),
            Self::Messages => Duration::from_secs(1),
            Self::Tokens | Self::Nova => Duration::from_secs(2),
            Self::Application(account) => account.application.pause(),
        }
    }
}

/// Higher than the numbers of an earlier judge of the same site.
fn first_number() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() * 1000
}

/// The account of the lab's clients, or else a service's. Nova's housekeeping fails on a foreign table, so Nova is last.
fn account(workstation: &Workstation) -> Result<(&'static str, String), String> {
    // The secrets file can outlast a service.
    let site = workstation.read("site.toml").unwrap_or_default();
    let mut accounts = ["demo", "keystone", "nova"]
        .into_iter()
        .filter(|it| site.contains(&format!("\n[services.{it}]")))
        .filter_map(|it| Some((it, workstation.secret(&format!("mariadb.{it}")).ok()?)));
    accounts
        .find(|it| !it.1.is_empty())
        .ok_or_else(|| "the site has no account for the judge".to_owned())
}

/// Runs a statement on a new connection.
fn query(
    workstation: &Workstation,
    (user, password): (&str, String),
    statement: &str,
) -> Result<Vec<u64>, String> {
    let target = Target {
        trusted: Some(workstation.path(Workstation::TRUSTED)).filter(|it| it.exists()),
        address: workstation.virtual_address(),
        port: 3306,
        user: user.to_owned(),
        password,
        database: user.to_owned(),
    };
    client::runtime().block_on(async {
        let mut connection = client::connect(&target, Duration::from_secs(2)).await?;
        let ask = async {
            let rows = connection.query(statement).await?;
            let _ = connection.disconnect().await;
            Ok::<_, mysql_async::Error>(rows)
        };
        let answer = tokio::time::timeout(Duration::from_secs(5), ask)
            .await
            .map_err(|_| "no answer in time")?;
        answer.map_err(|error| error.to_string())
    })
}

impl Judge<'_> {
    fn python(&self, verb: &str) -> Result<Command, LabError> {
        let mut command = self.workstation.python("judge")?;
        command.args([
            "-u",
            "-c",
            PYTHON_CLIENTS,
            &self.workstation.virtual_address(),
            verb,
        ]);
        Ok(command)
    }

    /// Runs a statement as an application's account, or else as the judge's own.
    fn sql(&self, owner: Option<Account>, statement: &'static str) -> Result<Vec<u64>, LabError> {
        let workstation = self.workstation.clone();
        let attempt = move || {
            let login = match &owner {
                Some(owner) => (owner.application.name(), owner.password.clone()),
                None => account(&workstation)?,
            };
            query(&workstation, login, statement)
        };
        // One attempt can be too slow on a busy machine.
        let ask = move || (0..5).fold(attempt(), |result, _| result.or_else(|_| attempt()));
        inside(&self.lab.namespace_file(), ask)?.map_err(failure)
    }

    pub(super) fn start_visitor(&self, deployment: &Deployment) {
        let (shared, visitor) = (Arc::downgrade(&self.notes), deployment.visitor().clone());
        let application = deployment.account().application;
        let write = move |number| {
            let result = visitor.write(number).map(|()| number);
            note(&shared, application.name(), result)
                .map(|()| std::thread::sleep(application.pause()))
        };
        std::thread::spawn(move || (first_number()..).try_for_each(write));
    }

    pub(super) fn start_client(&mut self, client: &Client) -> Result<(), LabError> {
        let (shared, name, pause) = (Arc::downgrade(&self.notes), client.name(), client.pause());
        if matches!(client, Client::Rows) {
            self.sql(None, TABLE)?;
            let (workstation, namespace) = (self.workstation.clone(), self.lab.namespace_file());
            let mut known = account(&workstation).map_err(failure)?;
            let insert = move |number| {
                let statement = format!("INSERT INTO judge VALUES ({number})");
                let result = query(&workstation, known.clone(), &statement).or_else(|error| {
                    let newest = account(&workstation)
                        .ok()
                        .filter(|it| *it != known)
                        .ok_or(error)?;
                    query(&workstation, newest.clone(), &statement).inspect(|_| known = newest)
                });
                note(&shared, name, result.map(|_| number)).map(|()| std::thread::sleep(pause))
            };
            let first = first_number();
            std::thread::spawn(move || inside(&namespace, move || (first..).try_for_each(insert)));
            return Ok(());
        }
        let mut child = self
            .python(name)?
            .arg(pause.as_secs_f64().to_string())
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", "judge.py")?;
        let mut lines = BufReader::new(child.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        std::thread::spawn(move || {
            lines.try_for_each(|line| note(&shared, name, line.parse().map_err(|_| line)))
        });
        self.children.push(child);
        Ok(())
    }

    /// The numbers that the site still has, read at its virtual address. `None` for a client that stores nothing.
    pub(super) fn stored(&self, client: &Client) -> Option<Result<BTreeSet<u64>, LabError>> {
        let rows = match client {
            Client::Rows => self.sql(None, "SELECT n FROM judge"),
            Client::Application(account) => {
                self.sql(Some(account.clone()), account.application.stored_numbers())
            }
            Client::Messages => return Some(self.consume_messages()),
            Client::Tokens | Client::Nova => return None,
        };
        Some(rows.map(BTreeSet::from_iter))
    }

    /// Empties the queue, and returns the numbers of all messages that were ever taken from it.
    fn consume_messages(&self) -> Result<BTreeSet<u64>, LabError> {
        let output = run(&mut self.python("drain")?)?;
        let consumed = &mut lock(&self.notes).consumed;
        consumed.extend(output.lines().filter_map(|it| it.parse::<u64>().ok()));
        Ok(consumed.clone())
    }
}
