//! The OpenStack services that `up` runs: their tables, their units and Keystone's keys.

use super::step::{Change, Run, Step, mark, quietly, set_aside};
use super::{configuration, identity, restart};
use crate::catalog::{KEYSTONE, Recipe};
use crate::render::{Part, names, units_of};
use crate::{Result, quote};

/// The mark of a controller that has the site's token and credential keys.
const KEYS: &str = "keystone.keys";
const KEY_DIRECTORIES: [&str; 2] = ["/etc/keystone/fernet-keys", "/etc/keystone/credential-keys"];

/// Shell text that runs commands as a service's user.
pub fn as_user(user: &str, commands: &str) -> String {
    let command = format!(
        "setpriv --reuid {user} --regid {user} --init-groups sh -c {}",
        quote::shell(commands)
    );
    format!(
        "install -d -o {user} -g {user} -m 750 /var/log/{user}\n{}",
        quietly(&command)
    )
}

/// Shell text that fails unless a process of the unit is connected to a broker. A daemon that exits and restarts in a loop is "active" too.
fn reaches_a_broker(unit: &str) -> String {
    format!(
        r#"for pid in $(ss -Htnp state established 'dport = :5672' | grep -o 'pid=[0-9]*' | cut -c5-); do cat /proc/$pid/cgroup || true; done |
    grep -q '/{unit}.service$' || {{ echo '{unit} is not connected to a broker'; exit 1; }}
"#
    )
}

pub fn set_up(run: &Run<'_>, lead: &str, recipe: &Recipe, part: &Part) -> Result<()> {
    let (name, controllers) = (recipe.name, run.site.controllers());
    let schema = format!("{name}.tables");
    run.ensure(
        &Step::new(lead, format!("{name} tables")),
        || {
            Ok(Change::unless(
                run.marked(&controllers, &schema)?.is_some(),
                "create them",
            ))
        },
        || {
            run.execute(
                lead,
                &format!("{}\n{}", as_user(name, recipe.create_schema), mark(&schema)),
            )
        },
    )?;
    if name != KEYSTONE {
        // Its daemons exit if Keystone rejects their user.
        identity::service_user(run, lead, name)?;
        identity::catalog(run, lead, recipe)?;
    }
    configuration::apply(run, lead, part)?;
    let units = units_of(run.site, recipe);
    let wait_ready = |host: &str| {
        let step = Step::new(host, format!("{name} ready"))
            .journal(&units.join(" -u "))
            .patience_s(300);
        let url = format!("http://{}:{}/", run.site.address_of(host), recipe.port);
        let daemons: String = units[1..]
            .iter()
            .map(|unit| reaches_a_broker(unit))
            .collect();
        let script = format!("{daemons}curl -fsS --noproxy '*' -m 30 -o /dev/null {url}");
        run.wait(&step, || run.execute(host, &script))
    };
    for unit in &units {
        restart::in_turn(run, lead, unit, &wait_ready)?;
    }
    run.each(&controllers, wait_ready)?;
    let step = Step::new(lead, format!("{name} behind the address")).journal(names::PROXY);
    run.wait(&step, || {
        controllers
            .iter()
            .try_for_each(|host| restart::is_served(run, recipe.api_unit, host))
    })?;
    if name == KEYSTONE {
        identity::administrator(run, lead)?;
        identity::catalog(run, lead, recipe)?;
    }
    Ok(())
}

/// A token from one controller is valid on the others only if all have the same keys.
pub fn share_keys(run: &Run<'_>, lead: &str) -> Result<()> {
    if run.site.running_services().is_empty() {
        return Ok(());
    }
    let controllers = run.site.controllers();
    let source = run.marked(&controllers, KEYS)?.unwrap_or(lead);
    let set_up = "for keys in fernet credential; do keystone-manage --log-file /dev/null ${keys}_setup --keystone-user keystone --keystone-group keystone || exit; done";
    let create = format!("{}\n{}", as_user(KEYSTONE, set_up), mark(KEYS));
    let is_marked = format!("[ -e {}/{KEYS} ]", super::step::STATE);
    run.ensure_that(
        &Step::new(source, "keystone keys"),
        &is_marked,
        "create them",
        &create,
    )?;
    let copy = |host: &str| {
        let check = || {
            Ok(Change::unless(
                run.is_marked(host, KEYS)?,
                &format!("copy them from {source}"),
            ))
        };
        run.ensure(&Step::new(host, "keystone keys"), check, || {
            let directories = KEY_DIRECTORIES.map(|path| &path[1..]).join(" ");
            let archive = run.sh(source, &format!("tar -cz {directories} | base64 -w0"))?;
            let unpack = format!(
                "printf %s {} | base64 -d | tar -xpz",
                quote::shell(&archive)
            );
            run.execute(
                host,
                &[
                    KEY_DIRECTORIES.map(set_aside).join("\n"),
                    unpack,
                    mark(KEYS),
                ]
                .join("\n"),
            )
        })
    };
    let others = Vec::from_iter(controllers.into_iter().filter(|host| *host != source));
    run.each(&others, copy).map(drop)
}
