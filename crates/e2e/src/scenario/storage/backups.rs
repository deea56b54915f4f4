//! The backups of a database on shared disks.

use quorate_lab::{Host, Lab, LabError};

use super::site::Site;
use super::{DATABASE, StoragePlan, failure, wait_until};
use crate::driver::Plan;

const FILES: [&str; 2] = ["site.toml", "site.secrets.toml"];

pub(super) fn active(lab: &Lab) -> Result<&Host, LabError> {
    lab.hosts()
        .iter()
        .find(|it| it.process(DATABASE).is_some())
        .ok_or_else(|| failure("no server runs the database"))
}

fn require_rows(lab: &Lab, wanted: &str) -> Result<(), LabError> {
    match active(lab)?
        .run(["mariadb", "-Ne", "SELECT GROUP_CONCAT(n) FROM nova.t"])?
        .trim()
    {
        found if found == wanted => Ok(()),
        found => Err(failure(format!(
            "the table has the rows {found}, not {wanted}"
        ))),
    }
}

/// Restores a site in place. Then rebuilds it on new machines and empty disks, at the point that the first restore has discarded.
pub fn restore_shared_disks(name: &str) -> Result<(), LabError> {
    let plan = StoragePlan { has_witness: true };
    let program = &crate::program::build(plan.profile()).map_err(failure)?;
    let options = plan.lab(name, program);
    let (files, backups, last) = {
        let lab = Lab::up(&options)?;
        let site = Site::write(&lab, program)?;
        site.build(&|_| {})?;
        let server = active(&lab)?;
        let write = |statements: &str| {
            server
                .run([
                    "mariadb",
                    "-Ne",
                    &format!("{statements}; SELECT @@last_gtid"),
                ])
                .map(|it| it.trim().to_owned())
        };
        let first =
            write("CREATE TABLE nova.t (n INT PRIMARY KEY); INSERT INTO nova.t VALUES (1)")?;
        let last = write("INSERT INTO nova.t VALUES (2)")?;
        wait_until(
            "the point is archived, and a restore is proven",
            3000,
            || {
                let list = server.run(["quorate", "database", "list"])?;
                Ok(list.contains(&last) && list.contains("Last proven"))
            },
        )?;
        server.run(["quorate", "--yes", "database", "restore", "--to", &first])?;
        require_rows(&lab, "1")?;
        let backups = lab.hosts()[2].shell(
            "systemctl stop quorate-backup-store; tar -c -C /var/backups quorate | base64",
        )?;
        (FILES.map(|it| site.workstation.read(it)), backups, last)
    };
    let lab = Lab::up(&options)?;
    let site = Site::write(&lab, program)?;
    for (name, text) in FILES.into_iter().zip(files) {
        site.workstation.write(name, &text?)?;
    }
    lab.hosts()[2].write("/root/backups", &backups)?;
    lab.hosts()[2].shell("base64 -d /root/backups | tar -x -C /var/backups")?;
    site.up(&[&format!("--restore={last}")])?;
    require_rows(&lab, "1,2")
}
