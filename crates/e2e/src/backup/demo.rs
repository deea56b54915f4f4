//! `cargo xtask demo --backup`: failovers, a state transfer, a dropped table and a lost site.
//!
//! The last fault replaces the hosts, so this does not use the driver, whose scenarios keep theirs.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_lab::run::{command, run};
use quorate_lab::{Host, Lab, LabError, VIRTUAL_ADDRESS};
use serde_json::{Value, json};

use super::risk::{self, Watch};
use crate::Fault;
use crate::client::Client;
use crate::driver::{FaultResult, Hosts, Mark, Played, Request, figures};
use crate::galera::{self, CONTROLLERS, Services, Site, TIEBREAKER};
use crate::wait::{failure, until};

pub const TITLE: &str = "backups of Galera and Keystone";

const DESTINATION: &str = "/var/backups/quorate";
const PATIENCE: Duration = Duration::from_secs(600);
/// How long the client writes between faults.
const BETWEEN: Duration = Duration::from_secs(3);
/// A virtual host that only the backup knows.
const VHOST: &str = "made-by-hand";

/// What a run is given.
pub struct Demo<'a> {
    pub(crate) request: &'a Request,
    pub say: &'a dyn Fn(&str),
}

/// What is left of a lost site.
struct Remains {
    files: [(&'static str, String); 2],
    token: String,
    rows: String,
}

fn report(host: &Host, words: &[&str]) -> Result<Value, LabError> {
    let output = host.output([&["quorate", "--json", "--yes"], words].concat())?;
    let value: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    match value["error"].is_null() && !value.is_null() {
        true => Ok(value),
        false => Err(failure(format!(
            "`quorate {}` failed: {value}",
            words.join(" ")
        ))),
    }
}

/// Waits until both servers are synced and nothing is blocked. Returns the writer and the other server.
fn wait_healthy(lab: &Lab) -> Result<[&Host; 2], LabError> {
    let (tiebreaker, mut status) = (lab.host(TIEBREAKER)?, Value::Null);
    until("the site is healthy", PATIENCE, 1000, || {
        status = report(tiebreaker, &["status"])?;
        let members = status["galera"][0]["members"]
            .as_array()
            .into_iter()
            .flatten();
        Ok(members.filter(|it| it["state"] == "synced").count() == 2
            && status["blocked"] == json!([]))
    })
    .map_err(|error| failure(format!("{error}: {}", status["blocked"])))?;
    let first = usize::from(status["galera"][0]["writer"] != CONTROLLERS[0]);
    Ok([
        lab.host(CONTROLLERS[first])?,
        lab.host(CONTROLLERS[1 - first])?,
    ])
}

fn rows(site: &Site<'_>) -> Result<String, LabError> {
    let mut rows = Err(failure(""));
    until("the rows can be read", PATIENCE, 500, || {
        rows = site.sql("SELECT n FROM rows_written ORDER BY n");
        Ok(rows
            .as_ref()
            .err()
            .is_none_or(|it| it.to_string().contains("doesn't exist")))
    })?;
    rows
}

/// Counts the rows that are lost, and reports those that should not be there.
fn compare(result: &mut FaultResult, expected: &str, found: &str) {
    let [expected, found] = [expected, found].map(|it| BTreeSet::from_iter(it.lines()));
    result.lost_rows = expected.difference(&found).count();
    if expected != found {
        let extra = found.difference(&expected).count();
        result.problems.push(format!(
            "{} rows were lost, and {extra} are too many",
            result.lost_rows
        ));
    }
}

/// Calls Keystone's `/v3/auth/tokens`, and returns the headers of a successful response.
fn keystone(site: &Site<'_>, arguments: &[&str]) -> Result<String, LabError> {
    site.workstation.render_clients()?;
    let mut curl = site.workstation.command([
        "curl",
        "--cacert",
        crate::Workstation::TRUSTED,
        "-fsS",
        "--noproxy",
        "*",
        "-o",
        "/dev/null",
        "-D",
        "-",
    ]);
    run(curl
        .args(arguments)
        .arg(format!("https://{VIRTUAL_ADDRESS}:5000/v3/auth/tokens")))
}

fn issue_token(site: &Site<'_>) -> Result<String, LabError> {
    let (name, domain, password) = (
        "admin",
        json!({"id": "default"}),
        site.workstation.secret("keystone.admin")?,
    );
    let request = json!({"auth": {
        "identity": {"methods": ["password"], "password": {"user": {"name": name, "domain": domain, "password": password}}},
        "scope": {"project": {"name": name, "domain": domain}},
    }});
    let headers = keystone(
        site,
        &[
            "-H",
            "Content-Type: application/json",
            "-d",
            &request.to_string(),
        ],
    )?;
    let mut headers = headers.lines().filter_map(|line| line.split_once(": "));
    let token = headers.find(|(name, _)| name.eq_ignore_ascii_case("x-subject-token"));
    token
        .map(|(_, it)| it.to_owned())
        .ok_or_else(|| failure("Keystone issued no token"))
}

impl Demo<'_> {
    /// Runs it as far as it comes.
    pub fn play(&self) -> Played {
        let mut played = Played::default();
        let copy = std::env::temp_dir().join(format!("quorate-{}-destination", self.request.name));
        let mut hosts = Site::hosts(&self.request.name);
        hosts.distribution = self.request.distribution.clone().or(hosts.distribution);
        let hosts = crate::saved::with_openstack(&hosts);
        let first = match self.request.hosts == Hosts::Saved {
            true => Site::restore(
                &hosts,
                &self.request.program,
                Services::Keystone,
                self.request.detection_ms,
            ),
            false => Lab::up(&hosts),
        };
        let remains =
            first.and_then(|lab| self.on(lab, |lab| self.first_site(lab, &copy, &mut played)));
        let rebuilt = remains.and_then(|it| {
            self.on(Lab::up(&hosts)?, |lab| {
                self.rebuild(lab, &copy, &it, &mut played)
            })
        });
        let _ = std::fs::remove_dir_all(&copy);
        played.stuck = rebuilt.err();
        played
    }

    fn on<T>(
        &self,
        lab: Lab,
        work: impl FnOnce(&Lab) -> Result<T, LabError>,
    ) -> Result<T, LabError> {
        let result = work(&lab);
        // A lab that is kept is replaced by the next one of its name.
        if self.request.keeps_lab {
            lab.keep()?;
        }
        result
    }

    fn begin(&self, played: &Played, name: &str, title: &str, writer: &Host) -> FaultResult {
        (self.say)(&format!("\n[{}] {title}", played.results.len() + 1));
        FaultResult {
            name: name.to_owned(),
            title: title.to_owned(),
            active_before: writer.name().to_owned(),
            ..FaultResult::default()
        }
    }

    fn end(&self, played: &mut Played, mut result: FaultResult, lab: &Lab) -> Result<(), LabError> {
        wait_healthy(lab)?[0]
            .name()
            .clone_into(&mut result.active_after);
        (self.say)(&format!(
            "    outage {:.2} s, {} rows lost",
            result.outage_s, result.lost_rows
        ));
        result
            .problems
            .iter()
            .for_each(|it| (self.say)(&format!("    PROBLEM: {it}")));
        played.results.push(result);
        Ok(())
    }

    fn first_site(&self, lab: &Lab, copy: &Path, played: &mut Played) -> Result<Remains, LabError> {
        let site = Site::open(lab, &self.request.program)?;
        if self.request.hosts != Hosts::Saved {
            (self.say)("quorate up site.toml");
            site.write(Services::Keystone, self.request.detection_ms)?;
            site.up()?;
        }
        until("Keystone answers", PATIENCE, 1000, || {
            Ok(issue_token(&site).is_ok())
        })?;
        let token = issue_token(&site)?;
        let [writer, _] = wait_healthy(lab)?;
        writer.run(["rabbitmqctl", "-q", "add_vhost", VHOST])?;
        let judge = crate::Judge::start(lab, &self.request.program)?;
        let acknowledged = self.under_load(lab, &site, played)?;
        if let Some(breach) = judge.breaches().pop() {
            return Err(failure(breach));
        }
        // The restore undoes acknowledged writes on purpose.
        drop(judge);
        self.drop_table(lab, &site, &acknowledged, played)?;

        let mut client = Client::start(&lab.namespace_file(), galera::target(lab));
        until("the client writes again", PATIENCE, 200, || {
            Ok(client.acknowledged() >= 50)
        })?;
        client.stop();
        played.acknowledged += client.acknowledged();
        let (rows, [writer, _]) = (rows(&site)?, wait_healthy(lab)?);
        let last = writer.run(["mariadb", "-NBe", "SELECT @@gtid_binlog_pos"])?;
        until("the new timeline can be restored", PATIENCE, 1000, || {
            let list = report(writer, &["database", "list"])?;
            let gtid = list["spans"]
                .as_array()
                .and_then(|it| it.last()?["to_gtid"].as_str());
            Ok(gtid.is_some_and(|gtid| last.contains(gtid)))
        })?;
        // It also saves the brokers' definitions now.
        report(writer, &["database", "backup"])?;
        let test = report(writer, &["database", "verify", "--restore"])?;
        if test["problems"] != json!([]) {
            return Err(failure(format!("the backups are damaged: {test}")));
        }
        let _ = std::fs::remove_dir_all(copy);
        CONTROLLERS
            .iter()
            .try_for_each(|name| Fault::PowerOff.inject(lab.host(name)?))?;
        run(command(["cp", "-r"])
            .arg(lab.host(TIEBREAKER)?.path(DESTINATION)?)
            .arg(copy))?;
        let file = |name| site.workstation.read(name).map(|text| (name, text));
        Ok(Remains {
            files: [file("site.toml")?, file("site.secrets.toml")?],
            token,
            rows,
        })
    }

    /// The faults under a writing client. The second failover leaves only the server that has just had a state transfer.
    fn under_load(
        &self,
        lab: &Lab,
        site: &Site<'_>,
        played: &mut Played,
    ) -> Result<String, LabError> {
        let watch = Watch::start(
            lab.host(TIEBREAKER)?.path(DESTINATION)?,
            &site.workstation.path("logs"),
        )?;
        let mut client = Client::start(&lab.namespace_file(), galera::target(lab));
        (self.say)("the client writes a row every 20 ms through the virtual address");
        let mut starts = Vec::new();
        for (name, title) in [
            ("switchover", "the writer hands its role over"),
            ("first-failover", "the writer's host loses power"),
            ("state-transfer", "the other server loses its files"),
            ("second-failover", "the writer's host loses power again"),
        ] {
            std::thread::sleep(BETWEEN);
            let ([writer, other], began) = (wait_healthy(lab)?, Instant::now());
            let mut result = self.begin(played, name, title, writer);
            let mark = Mark::now();
            starts.push(began);
            match name {
                "switchover" => writer.run(["quorate", "galera", "switchover"]).map(drop)?,
                "state-transfer" => {
                    writer.run(["quorate", "--yes", "ban", "cl-galera", other.name()])?;
                    until("the server has stopped", PATIENCE, 500, || {
                        Ok(!other.runs("mariadbd"))
                    })?;
                    other.shell("find /var/lib/mysql -mindepth 1 -maxdepth 1 ! -name mysql -exec rm -r {} +")?;
                    writer.run(["quorate", "--yes", "clear", "cl-galera"])?;
                    result.joined.push(format!("{} by SST", other.name()));
                }
                _ => Fault::PowerOff.inject(writer)?,
            }
            until("the client is served", PATIENCE, 0, || {
                Ok(client.wait_success(Instant::now(), BETWEEN))
            })?;
            until("the fenced host is back", PATIENCE, 500, || {
                writer.powered()
            })?;
            wait_healthy(lab)?;
            result.outage_s = client.longest_outage(began).length().as_secs_f64();
            (result.lost_rows, result.fenced) = (client.lost_rows()?.len(), mark.fenced(lab));
            result
                .problems
                .extend((result.lost_rows > 0).then(|| "acknowledged rows were lost".to_owned()));
            self.end(played, result, lab)?;
        }
        until("the client is steady", PATIENCE, 0, || {
            Ok(client.wait_steady(BETWEEN, BETWEEN, BETWEEN * 2))
        })?;
        client.stop();
        std::thread::sleep(BETWEEN * 2);
        let acknowledged = client.acknowledgements();
        let rows = watch.finish(&site.workstation.secret("backup.key")?, &acknowledged)?;
        starts.push(Instant::now());
        let index = |at: Instant| rows.partition_point(|row| row.archived < at);
        for (result, times) in played.results.iter_mut().zip(starts.windows(2)) {
            let (at_risk_s, delay_s) = risk::worst(&rows[index(times[0])..index(times[1])]);
            result.figures = figures([
                ("at_risk_s", json!(at_risk_s)),
                ("archive_delay_s", json!(delay_s)),
            ]);
        }
        let (at_risk_s, _) = risk::worst(&rows);
        (self.say)(&format!(
            "\nthe archive has each row once, and lacked at most {at_risk_s:.2} s of commits"
        ));
        played
            .figures
            .insert("at_risk_s".to_owned(), json!(at_risk_s));
        played.acknowledged = acknowledged.len();
        Ok(String::from_iter(
            acknowledged.iter().map(|(row, _)| format!("{row}\n")),
        ))
    }

    fn drop_table(
        &self,
        lab: &Lab,
        site: &Site<'_>,
        acknowledged: &str,
        played: &mut Played,
    ) -> Result<(), LabError> {
        let [writer, other] = wait_healthy(lab)?;
        let mut result = self.begin(
            played,
            "table-dropped",
            "the table is dropped, and restored",
            writer,
        );
        // An insert whose reply a fault has cut off may be committed. The restore must bring it back too.
        let dropped = rows(site)?;
        let committed = BTreeSet::from_iter(dropped.lines());
        if !acknowledged.lines().all(|row| committed.contains(row)) {
            let problem = "acknowledged rows were missing before the table was dropped";
            result.problems.push(problem.to_owned());
        }
        let unacknowledged = committed.len().saturating_sub(played.acknowledged);
        (self.say)(&format!(
            "    it has {} rows; the replies for {unacknowledged} were lost",
            committed.len()
        ));
        site.sql("DROP TABLE rows_written")?;
        let mut before = None;
        until("the archive has the statement", PATIENCE, 1000, || {
            let list = report(other, &["database", "list", "--schema-changes", "1h"])?;
            let mut changes = list["schema_changes"].as_array().into_iter().flatten();
            let is_drop = |it: &&Value| {
                it["transaction"]["statement"]
                    .to_string()
                    .contains("DROP TABLE `rows_written`")
            };
            before = changes
                .rfind(is_drop)
                .and_then(|it| it["before"].as_str().map(str::to_owned));
            Ok(before.is_some())
        })?;
        // One timeline and its first base backup: the restore replays the logs of all the faults.
        let list = report(other, &["database", "list"])?;
        if list["bases"][0]["timeline"] != 1 || list["ended"] != json!([]) {
            result
                .problems
                .push(format!("the archive has a gap: {}", list["ended"]));
        }
        let (began, before) = (Instant::now(), before.unwrap_or_default());
        (self.say)(&format!("    quorate database restore --to {before}"));
        let restored = report(other, &["database", "restore", "--to", &before])?;
        let found = rows(site)?;
        result.outage_s = began.elapsed().as_secs_f64();
        compare(&mut result, &dropped, &found);
        wait_healthy(lab)?;
        let query = "SET wsrep_sync_wait = 1; SELECT n FROM demo.rows_written ORDER BY n";
        if writer.run(["mariadb", "-NBe", query])? != found {
            result.problems.push(format!(
                "{} has other rows than the restored server",
                writer.name()
            ));
        }
        result.figures = figures([
            ("restore_s", json!(result.outage_s)),
            ("replayed", restored["replayed"].clone()),
        ]);
        played
            .figures
            .insert("restore_s".to_owned(), json!(result.outage_s));
        self.end(played, result, lab)
    }

    fn rebuild(
        &self,
        lab: &Lab,
        copy: &Path,
        remains: &Remains,
        played: &mut Played,
    ) -> Result<(), LabError> {
        let (first, tiebreaker) = (lab.host(CONTROLLERS[0])?, lab.host(TIEBREAKER)?);
        let mut result = self.begin(
            played,
            "site-lost",
            "all hosts are wiped, and the site is rebuilt",
            first,
        );
        let site = Site::open(lab, &self.request.program)?;
        site.write(Services::Keystone, self.request.detection_ms)?;
        (remains.files.iter()).try_for_each(|(name, text)| site.workstation.write(name, text))?;
        site.workstation.render_clients()?;
        run(command(["cp", "-rT"])
            .arg(copy)
            .arg(tiebreaker.path(DESTINATION)?))?;
        if !site
            .workstation
            .changes(&[])
            .is_err_and(|it| it.to_string().contains("--restore"))
        {
            return Err(failure(
                "`up` did not refuse to build an empty site on top of the backups",
            ));
        }
        (self.say)("    quorate up site.toml --restore");
        let began = Instant::now();
        site.workstation.changes(&["--restore"])?;
        compare(&mut result, &remains.rows, &rows(&site)?);
        result.outage_s = began.elapsed().as_secs_f64();
        let [own, subject] =
            ["X-Auth-Token", "X-Subject-Token"].map(|name| format!("{name}: {}", remains.token));
        match keystone(&site, &["-H", &own, "-H", &subject]) {
            Ok(_) => (self.say)("    the token of the lost site is valid"),
            Err(error) => result
                .problems
                .push(format!("the token of the lost site is refused: {error}")),
        }
        if !first
            .run(["rabbitmqctl", "-q", "list_vhosts"])?
            .contains(VHOST)
        {
            result
                .problems
                .push("the brokers' definitions were not restored".to_owned());
        }
        result.figures = figures([("restore_s", json!(result.outage_s))]);
        self.end(played, result, lab)
    }
}
