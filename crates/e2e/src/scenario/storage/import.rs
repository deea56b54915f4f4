//! A lone server's database moves onto shared disks.

use quorate_lab::{LAB_ADDRESS, Lab, LabError};

use super::backups::active;
use super::site::Site;
use super::{StoragePlan, failure, wait_until};
use crate::driver::Plan;
use crate::moving::{Clients, OldServer, PASSWORD};

/// The site follows while a client writes, moves to its other server, and cuts over.
pub fn import_onto_shared_disks(name: &str) -> Result<(), LabError> {
    let plan = StoragePlan { has_witness: true };
    let program = &crate::program::build(plan.profile()).map_err(failure)?;
    let lab = Lab::up(&plan.lab(name, program))?;
    let site = Site::write(&lab, program)?;
    site.up(&[])?;
    site.workstation.render_clients()?;
    let old = OldServer::start(name, Some(&lab), None)?;
    // The emulated processors apply only some 25 transactions a second.
    let (clients, first) = (Clients::with_pause(&lab, LAB_ADDRESS, 1000), active(&lab)?);
    first.write("/root/password", PASSWORD)?;
    eprintln!(
        "{}",
        first.shell(&format!(
            "quorate database import --from {} --password-file /root/password --follow --yes",
            old.from
        ))?
    );
    first.shell(&format!(
        "quorate --yes standby {}; quorate tool crm_resource --wait --timeout 600s",
        first.name()
    ))?;
    let (second, last) = (active(&lab)?, old.sql("SELECT MAX(n) FROM shop.orders")?);
    let stored = || second.run(["mariadb", "-Ne", "SELECT n FROM shop.orders"]);
    wait_until("the other server follows", 3000, || {
        Ok(stored()?.lines().any(|it| it == last))
    })?;
    eprintln!("{}", second.shell("quorate database cutover --yes")?);
    wait_until("the site takes orders", 1000, || {
        Ok(!clients.acknowledged()[1].is_empty())
    })?;
    let (acknowledged, stored) = (clients.acknowledged().concat(), stored()?);
    let stored = std::collections::BTreeSet::from_iter(stored.lines());
    match acknowledged
        .iter()
        .find(|it| !stored.contains(&*it.0.to_string()))
    {
        None => Ok(()),
        Some((number, _)) => Err(failure(format!("the order {number} is lost"))),
    }
}
