//! The judge's clients. They read the secrets for each request, so they follow a change of passwords.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use mysql_async::prelude::Queryable;
use quorate_lab::run::run;
use quorate_lab::{IoContext, LabError, VIRTUAL_ADDRESS, inside};

use super::{Judge, lock, note};
use crate::Workstation;
use crate::client::{self, Target};
use crate::wait::failure;

const PYTHON_CLIENTS: &str = include_str!("../../assets/judge.py");
const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS judge (n BIGINT UNSIGNED PRIMARY KEY) ENGINE = InnoDB";
const PAUSE: Duration = Duration::from_millis(250);

/// Runs a statement on a new connection, with the account of the lab's clients or else with Nova's.
fn query(workstation: &Workstation, statement: &str) -> Result<Vec<u64>, String> {
    let mut accounts = ["demo", "nova"]
        .into_iter()
        .filter_map(|it| Some((it, workstation.secret(&format!("mariadb.{it}")).ok()?)));
    let (user, password) = accounts
        .find(|it| !it.1.is_empty())
        .ok_or("the site has no account for the judge")?;
    let target = Target {
        trusted: Some(workstation.path(Workstation::TRUSTED)).filter(|it| it.exists()),
        address: VIRTUAL_ADDRESS.to_owned(),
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
        command.args(["-u", "-c", PYTHON_CLIENTS, VIRTUAL_ADDRESS, verb]);
        Ok(command)
    }

    fn sql(&self, statement: &'static str) -> Result<Vec<u64>, LabError> {
        let workstation = self.workstation.clone();
        // One attempt can be too slow on a busy machine.
        let ask = move || {
            (0..5).fold(query(&workstation, statement), |result, _| {
                result.or_else(|_| query(&workstation, statement))
            })
        };
        inside(&self.lab.namespace_file(), ask)?.map_err(failure)
    }

    pub(super) fn start_client(&mut self, client: &'static str) -> Result<(), LabError> {
        let shared = Arc::downgrade(&self.notes);
        if client == "rows" {
            self.sql(TABLE)?;
            let (workstation, namespace) = (self.workstation.clone(), self.lab.namespace_file());
            let insert = move |number| {
                let result = query(
                    &workstation,
                    &format!("INSERT INTO judge VALUES ({number})"),
                );
                note(&shared, client, result.map(|_| number)).map(|()| std::thread::sleep(PAUSE))
            };
            let first = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() * 1000;
            std::thread::spawn(move || inside(&namespace, move || (first..).try_for_each(insert)));
            return Ok(());
        }
        let mut child = self
            .python(client)?
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", "judge.py")?;
        let mut lines = BufReader::new(child.stdout.take().expect("it is piped"))
            .lines()
            .map_while(Result::ok);
        std::thread::spawn(move || {
            lines.try_for_each(|line| note(&shared, client, line.parse().map_err(|_| line)))
        });
        self.children.push(child);
        Ok(())
    }

    /// The numbers that the site still has.
    pub(super) fn stored(&self, client: &str) -> Result<BTreeSet<u64>, LabError> {
        if client == "rows" {
            return self.sql("SELECT n FROM judge").map(BTreeSet::from_iter);
        }
        let output = run(&mut self.python("drain")?)?;
        let consumed = &mut lock(&self.notes).consumed;
        consumed.extend(output.lines().filter_map(|it| it.parse::<u64>().ok()));
        Ok(consumed.clone())
    }
}
