//! The judge's clients. They keep a password until it fails, and then read the secrets file again.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate_lab::run::run;
use quorate_lab::{IoContext, LabError};

use super::Judge;
use crate::Workstation;
use crate::applications::{Account, Deployment};
use crate::client::{self, Client, Target, Workload, first_number};
use crate::history::History;
use crate::publisher::Publisher;
use crate::wait::failure;

const PYTHON_CLIENTS: &str = include_str!("../../assets/judge.py");
const LISTED_TOKENS: &str = "listed-tokens";
const TABLE: &str =
    "CREATE TABLE IF NOT EXISTS judge (n BIGINT UNSIGNED PRIMARY KEY) ENGINE = InnoDB";

/// What sends a client's requests. It stops when this is dropped.
pub(super) enum Source {
    Sql(Client),
    /// A verb of `judge.py`.
    Python(Child),
    Application(Account),
    /// A publisher for brokers that `quorate up` has not set up.
    Queue(Publisher),
}

impl Drop for Source {
    fn drop(&mut self) {
        if let Self::Python(child) = self {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// The account of the lab's clients, or else a service's. Nova's housekeeping fails on a foreign table, so Nova is last.
fn own_target(workstation: &Workstation) -> Option<Target> {
    // The secrets file can outlast a service.
    let site = workstation.read("site.toml").ok()?;
    ["demo", "keystone", "nova"]
        .into_iter()
        .filter(|user| site.contains(&format!("\n[services.{user}]")))
        .filter_map(|user| Some((user, workstation.secret(&format!("mariadb.{user}")).ok()?)))
        .find(|(_, password)| !password.is_empty())
        .map(|(user, password)| target(workstation, user, password))
}

fn target(workstation: &Workstation, user: &str, password: String) -> Target {
    Target {
        trusted: Some(workstation.path(Workstation::TRUSTED))
            .filter(|file| file.exists() && !workstation.way_in().is_connector),
        address: workstation.virtual_address(),
        port: workstation.way_in().port(3306),
        user: user.to_owned(),
        password,
        database: user.to_owned(),
    }
}

impl Judge<'_> {
    fn site(&self) -> Result<&Arc<Workstation>, LabError> {
        (self.workstation.as_ref()).ok_or_else(|| failure("this client needs a site file"))
    }

    fn python(&self, verb: &str) -> Result<Command, LabError> {
        let workstation = self.site()?;
        let mut command = workstation.python("judge")?;
        let way = workstation.way_in();
        let addresses = if verb == LISTED_TOKENS {
            self.entrances()?.join(",")
        } else {
            way.address.clone()
        };
        command.env("PORT_OFFSET", way.port(0).to_string());
        command.args(["-u", "-c", PYTHON_CLIENTS, &addresses, verb]);
        Ok(command)
    }

    pub(super) fn start_rows(&self) -> Result<(), LabError> {
        let (workstation, namespace) = (self.site()?.clone(), self.lab.namespace_file());
        let first = own_target(&workstation)
            .ok_or_else(|| failure("the site has no account for the judge"))?;
        client::query(&namespace, first.clone(), TABLE)?;
        let settings = Arc::new(move || own_target(&workstation).unwrap_or_else(|| first.clone()));
        let client = Client::with(&namespace, settings, Workload::ROWS, first_number());
        let history = History::clone(&client);
        self.add("rows", Source::Sql(client), history, Workload::ROWS.pause);
        Ok(())
    }

    /// The servers' addresses, as `quorate render --client` has listed them.
    fn entrances(&self) -> Result<Vec<String>, LabError> {
        let records = self.site()?.read("client/dns.zone")?;
        Ok(records
            .lines()
            .filter_map(|line| Some(line.split_once(" IN A ")?.1.to_owned()))
            .collect())
    }

    /// Starts the clients that go to the next entrance after each failure.
    pub(super) fn start_listed(&self, has_keystone: bool) -> Result<(), LabError> {
        const WORKLOAD: Workload = Workload {
            table: "judge_listed",
            pause: Duration::from_millis(100),
            keeps_connection: true,
            write_max: Duration::from_secs(2),
            ..Workload::ROWS
        };
        let first = own_target(self.site()?)
            .ok_or_else(|| failure("the site has no account for the judge"))?;
        client::query(
            &self.lab.namespace_file(),
            first.clone(),
            &TABLE.replace("judge", WORKLOAD.table),
        )?;
        let (addresses, turn) = (self.entrances()?, AtomicUsize::new(0));
        let next = move || Target {
            address: addresses[turn.fetch_add(1, Ordering::Relaxed) % addresses.len()].clone(),
            ..first.clone()
        };
        let client = Client::with(
            &self.lab.namespace_file(),
            Arc::new(next),
            WORKLOAD,
            first_number(),
        );
        let history = History::clone(&client);
        self.add(super::LISTED, Source::Sql(client), history, WORKLOAD.pause);
        if has_keystone {
            self.start_python(LISTED_TOKENS, 2)
        } else {
            Ok(())
        }
    }

    pub(super) fn start_python(&self, verb: &'static str, pause_s: u64) -> Result<(), LabError> {
        let mut child = (self.python(verb)?)
            .arg(pause_s.to_string())
            .stdout(Stdio::piped())
            .spawn()
            .io("cannot run", "judge.py")?;
        let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
        let history = History::default();
        let own = history.clone();
        std::thread::spawn(move || {
            (lines.map_while(Result::ok)).all(|line| own.note(line.parse().map_err(|_| line)))
        });
        let pause = Duration::from_secs(pause_s);
        self.add(verb, Source::Python(child), history, pause);
        Ok(())
    }

    pub(super) fn start_visitor(&self, deployment: &Deployment) {
        let (account, history) = (deployment.account().clone(), History::default());
        let (visitor, own) = (deployment.visitor().clone(), history.clone());
        let (name, pause) = (account.application.name(), account.application.pause());
        std::thread::spawn(move || {
            for number in first_number().. {
                if !own.note(visitor.write(number).map(|()| number)) {
                    return;
                }
                std::thread::sleep(pause);
            }
        });
        self.add(name, Source::Application(account), history, pause);
    }

    /// What the service has of a client's writes, read as that client would. `None` if it stores nothing. Reading empties a queue.
    pub(super) fn read_back(
        &self,
        name: &str,
        source: &Source,
        last: u64,
    ) -> Result<Option<BTreeSet<u64>>, LabError> {
        Ok(Some(match source {
            Source::Sql(client) => client.stored()?,
            Source::Application(account) => {
                let target = target(self.site()?, name, account.password.clone());
                let statement = account.application.stored_numbers();
                client::query(&self.lab.namespace_file(), target, statement)?
            }
            Source::Python(_) if name == "messages" => {
                let output = run(&mut self.python("drain")?)?;
                output.lines().filter_map(|it| it.parse().ok()).collect()
            }
            Source::Python(_) => return Ok(None),
            Source::Queue(publisher) => publisher.drain(last)?,
        }))
    }
}
