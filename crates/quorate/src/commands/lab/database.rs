//! `quorate lab database`: a database site on a new lab's hosts.

use std::process::Command;

use quorate_lab::run::{command, run};
use quorate_lab::{IoContext, Lab, LabError, SHARED_DIRECTORY};
use quorate_site::blueprint::packages;
use quorate_site::file::Site;

use super::site::{Commands, word};

pub const HOSTS: [&str; 3] = ["db1", "db2", "t1"];

/// Builds it with the commands that an operator would use, and returns what to try next.
pub fn build(lab: &Lab) -> Result<String, LabError> {
    let failure = |what| LabError::Client { what };
    let Commands {
        quorate,
        own_lab,
        blueprint,
        up,
    } = Commands::of(lab, "mariadb --servers", 1000).expect("it has three hosts");
    let (file, clients) = (
        lab.dir().join("site.toml"),
        lab.dir().join("shared-directory/client"),
    );
    run(&mut command(["sh", "-ec", &blueprint]))?;
    let site = Site::parse(
        "site.toml",
        &std::fs::read_to_string(&file).io("cannot read", &file)?,
    )
    .map_err(|it| failure(it.message))?;
    lab.distribution()?
        .map(|it| it.provide(&packages(&site)))
        .transpose()?;
    let rest = format!(
        "{up}\n{quorate} render {} {} --client >/dev/null 2>&1\n{own_lab} exec db1 -- quorate galera switchover db1 >/dev/null",
        word(&file),
        word(clients)
    );
    if !Command::new("sh")
        .args(["-ec", &rest])
        .stdout(std::io::stderr())
        .status()
        .io("cannot run", "sh")?
        .success()
    {
        return Err(failure(format!(
            "the site is not complete; to continue, run: {up}"
        )));
    }
    Ok(format!(
        "
The site runs in the lab, whose network this machine does not reach. db1 is the writer.
Connect:
  {own_lab} exec db2 -- env -C {SHARED_DIRECTORY}/client mariadb --defaults-file=app.cnf app
Open its page at http://127.0.0.1:5408:
  {own_lab} web
Pull the writer's cord, look, and plug it in again:
  {own_lab} power unplug db1
  {own_lab} exec t1 -- quorate status
  {own_lab} power plug db1
Apply a change of the site file:
  {up}
Remove it:
  {own_lab} down"
    ))
}
