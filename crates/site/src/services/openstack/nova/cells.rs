//! The mappings of Nova's cells. `nova-manage db sync` migrates whichever server they name.

use crate::Result;
use crate::common::mariadb::sql;
use crate::file::{Site, in_url};
use crate::services::openstack::Tables;
use crate::steps::{Run, refuse_unless};

const MAPPINGS: &str = "nova_api.cell_mappings";
const IS_CELL0: &str = "uuid = '00000000-0000-0000-0000-000000000000'";
/// With `none:`, the cell uses the brokers from the settings.
pub const TRANSPORT: &str = "none:///cell1";

/// A template that Nova fills from its settings, so it follows a change of password.
pub fn url(site: &Site, database: &str) -> String {
    // Nova would fill an IPv6 address in without its brackets.
    let host = if site.own_way_in().is_ipv6() {
        in_url(site.own_way_in())
    } else {
        "{hostname}".to_owned()
    };
    format!("{{scheme}}://{{username}}:{{password}}@{host}/{database}?{{query}}")
}

/// The cells keep their UUIDs, and the compute hosts their records.
pub fn adoption(run: &Run<'_>, lead: &str, tables: &Tables) -> Result<String> {
    let needed = [MAPPINGS, "nova.services", "nova_cell0.services"];
    let missing = Vec::from_iter(needed.into_iter().filter(|it| !tables.has(it)));
    if missing == needed {
        return Ok(String::new());
    }
    refuse_unless(
        missing.is_empty(),
        format!("Nova's databases lack {}", missing.join(" and ")),
        "import all three as nova, nova_api and nova_cell0; --database NAME=NEW renames one",
    )?;
    let cells = sql(
        run,
        lead,
        &format!("SELECT uuid FROM {MAPPINGS} WHERE NOT {IS_CELL0}"),
    )?
    .lines()
    .count();
    refuse_unless(
        cells <= 1,
        format!("Nova has {cells} cells beside cell0, and a site runs one"),
        "delete the unused cells from nova_api.cell_mappings, or deploy Nova yourself without `run`",
    )?;
    let retire = |table| {
        format!(
            "UPDATE {table} SET deleted = id, deleted_at = UTC_TIMESTAMP() WHERE deleted = 0 AND `binary` <> 'nova-compute';"
        )
    };
    let [cell0, cell1] = ["nova_cell0", "nova"].map(|it| url(run.site, it));
    Ok(format!(
        "UPDATE {MAPPINGS} SET database_connection = IF({IS_CELL0}, '{cell0}', '{cell1}'), transport_url = IF({IS_CELL0}, 'none:///', '{TRANSPORT}');{}{}",
        retire(needed[1]),
        retire(needed[2])
    ))
}

/// A dump that was loaded over the site's tables has brought its mappings.
pub fn require_own(run: &Run<'_>, lead: &str) -> Result<()> {
    let present = sql(
        run,
        lead,
        &format!("SELECT database_connection FROM {MAPPINGS} WHERE {IS_CELL0}"),
    )?;
    let is_own = ["{hostname}".to_owned(), in_url(run.site.own_way_in())]
        .iter()
        .any(|it| present.contains(&format!("@{it}/")) || present.contains(&format!("@{it}:")));
    refuse_unless(
        is_own,
        "cell0 is not mapped to this site, so Nova could migrate another server",
        &format!(
            "set its URL to '{}' with `nova-manage cell_v2 update_cell`",
            url(run.site, "nova_cell0")
        ),
    )
}
