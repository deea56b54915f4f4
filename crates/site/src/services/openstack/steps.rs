//! Starts a component: its tables, its resources, and its restarts behind HAProxy.

use super::{Component, Recipe};
use crate::Result;
use crate::host::{Script, cmd, sh};
use crate::services::{haproxy, rabbitmq};
use crate::steps::configuration::{self, Part};
use crate::steps::restart::Unit;
use crate::steps::{Change, Run, Step, mark};

const SCRIPTS: &str = include_str!("scripts.sh");

/// `text` has the component's statements.
pub fn start(run: &Run<'_>, lead: &str, component: &dyn Component, text: String) -> Result<()> {
    let (recipe, controllers) = (component.recipe(), run.site.controllers());
    let name = recipe.name;
    let tables = format!("{name}.tables");
    let has_tables = || Ok(run.marked(&controllers, &tables)?.is_some());
    run.ensure(
        &Step::new(lead, format!("{name} tables")),
        || Ok(Change::unless(has_tables()?, "create them")),
        || run.execute(lead, &component.create_tables().then(mark(&tables))),
    )?;
    component.before_start(run, lead)?;
    configuration::apply(run, lead, &Part { name, text })?;
    for (index, unit) in recipe.units(run.site).iter().enumerate() {
        let unit = Unit::systemd(unit);
        unit.in_turn(run, "restart", |host| {
            let restart = || {
                unit.restart_on(run, lead, host)?;
                wait_ready(run, recipe, host)
            };
            match index {
                0 => haproxy::drained(run, recipe.api_unit, host, restart),
                _ => restart(),
            }
        })?;
    }
    run.each(&controllers, |host| wait_ready(run, recipe, host))?;
    let step = Step::new(lead, format!("{name} behind the address")).journal(&[haproxy::UNIT]);
    run.wait(&step, || {
        (controllers.iter()).try_for_each(|host| haproxy::is_served(run, recipe.api_unit, host))
    })?;
    component.after_start(run, lead)
}

fn wait_ready(run: &Run<'_>, recipe: &Recipe, host: &str) -> Result<()> {
    let units = recipe.units(run.site);
    let step = Step::new(host, format!("{} ready", recipe.name))
        .journal(&units)
        .patience_s(300);
    let url = format!("http://{}:{}/", run.site.address_of(host), recipe.port);
    let daemons = units[1..].iter();
    let daemons = daemons.map(|unit| sh!(reaches_a_broker, unit, rabbitmq::AMQP.port));
    let request = cmd![
        "curl",
        "-fsS",
        "--noproxy",
        "*",
        "-m",
        "30",
        "-o",
        "/dev/null",
        url
    ];
    let script = Script::from_iter(daemons).then(request);
    run.wait(&step, || run.execute(host, &script))
}
