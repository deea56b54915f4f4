//! The catalog of a cloud that moves into the site.

use quorate_mariadb::statement::literal;

use super::identity::url_for;
use super::region;
use crate::Result;
use crate::common::mariadb::sql;
use crate::steps::{Run, refuse_unless};

const CATALOG: &str = "keystone.endpoint e JOIN keystone.service s ON s.id = e.service_id";

/// The statements that give a service's endpoints in the site's region the site's URLs.
pub fn endpoint_updates(run: &Run<'_>, service: &str) -> String {
    let listed = run.site.services[service]
        .apis
        .iter()
        .filter_map(|api| Some((api, api.catalog_type.as_deref()?)));
    listed.map(|(api, kind)| {
        let [public, other] = ["public", "internal"].map(|it| literal(&url_for(run, api, it)));
        format!("UPDATE {CATALOG} SET url = IF(interface = 'public', {public}, {other}) WHERE s.type = {} AND region_id = {};", literal(kind), literal(region(run.site)))
    }).collect()
}

/// All endpoints move before Keystone starts, so that no service of the site calls the former cloud.
pub fn adoption(run: &Run<'_>, lead: &str) -> Result<String> {
    let (regions, own) = (
        sql(
            run,
            lead,
            &format!(
                "SELECT DISTINCT region_id FROM {CATALOG} WHERE s.type = 'identity' AND region_id IS NOT NULL"
            ),
        )?,
        region(run.site),
    );
    if let Some(first) = regions.lines().next() {
        refuse_unless(
            regions.lines().any(|it| it == own),
            format!("the cloud's region is {first}, and the site's is {own}"),
            &format!("add region = {first:?} at the top of the site file"),
        )?;
    }
    Ok(run
        .site
        .services
        .keys()
        .filter(|it| run.site.runs(it))
        .map(|it| endpoint_updates(run, it))
        .collect())
}
