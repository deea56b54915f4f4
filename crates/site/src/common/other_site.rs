//! The site's role in a pair of sites, which its database has.

use quorate_mariadb::inventory::OF_USERS;
use quorate_mariadb::pair::{IS_OPEN, TABLE};

use super::galera::WRITER;
use super::mariadb::{log, sql};
use crate::Result;
use crate::host::cmd;
use crate::steps::{Change, Run, Step, Steps, refuse_unless};

/// With it the sites authenticate each other.
pub const SECRET: &str = "other_site.link";

/// Whether the site takes writes. `None` if its database has no role.
pub fn is_open(run: &Run<'_>, host: &str) -> Result<Option<bool>> {
    let exists = format!(
        "SELECT 1 FROM information_schema.tables WHERE table_schema = 'mysql' AND CONCAT('mysql.', table_name) = '{TABLE}'"
    );
    if sql(run, host, &exists)?.trim().is_empty() {
        return Ok(None);
    }
    Ok(sql(run, host, IS_OPEN)?
        .lines()
        .next()
        .map(|value| value == "1"))
}

/// Whether the site gets its accounts from the other site.
pub fn is_closed(run: &Run<'_>, host: &str) -> Result<bool> {
    Ok(run.site.other_site.is_some() && is_open(run, host)? == Some(false))
}

/// Whether the site is the standby, or will be once it is built.
pub fn is_standby(run: &Run<'_>) -> bool {
    run.site.other_site.as_ref().is_some_and(|settings| {
        let role = run
            .controllers()
            .into_iter()
            .find_map(|host| is_open(run, host).ok().flatten());
        role.map_or(settings.follow, |is_open| !is_open)
    })
}

/// Gives the database its first role, or removes that of a site that is alone again. It comes before any account exists on a new standby.
pub fn ensure_role<'a>(run: &'a Run<'a>, lead: &'a str) -> Steps<'a> {
    let step = Step::new(lead, "role of the site").log(log());
    let Some(settings) = &run.site.other_site else {
        let may_have_role =
            run.restores.is_some() || run.seen.changed().any(|key| key == "other_site");
        return remove_role(run, lead, step).only_if(may_have_role);
    };
    let summary = if settings.follow {
        "close it to writes, and copy the other site"
    } else {
        "make it the primary"
    };
    let check = move || {
        if is_open(run, lead)?.is_some() {
            return Ok(None);
        }
        let tables = format!(
            "SELECT table_schema FROM information_schema.tables WHERE table_schema {OF_USERS} AND table_schema <> 'quorate_probe' LIMIT 1"
        );
        let database = if settings.follow {
            sql(run, lead, &tables)?
        } else {
            String::new()
        };
        refuse_unless(
            database.is_empty(),
            format!(
                "this site has tables in the database {}, and following would replace them",
                database.trim()
            ),
            "set follow = true only in the file of a new or empty site",
        )?;
        Ok(Some(Change::to(summary)))
    };
    let creation = quorate_standby::store::creation(&run.site.name, settings.follow);
    step.usually(summary)
        .ensure(check, move || sql(run, lead, &creation).map(drop))
}

fn remove_role<'a>(run: &'a Run<'a>, lead: &'a str, step: Step<'a>) -> Steps<'a> {
    let question = "this standby will take writes on its own, and can never follow its primary again without being rebuilt";
    let check = move || {
        Ok(is_open(run, lead)?.map(|is_open| {
            Change::to("forget the second site").asking((!is_open).then(|| question.to_owned()))
        }))
    };
    step.ensure(check, move || {
        let was_closed = is_open(run, lead)? == Some(false);
        sql(run, lead, &format!("DELETE FROM {TABLE}"))?;
        match was_closed {
            true => run.execute(lead, &cmd!["quorate", "--yes", "restart", WRITER]),
            false => Ok(()),
        }
    })
}
