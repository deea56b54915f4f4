//! `quorate drill NAME`.

use std::net::SocketAddr;
use std::time::Duration;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_client::context::Context;
use quorate_client::error::{Exit, Result};
use quorate_operations::drill::{self, Drill, Options};

use crate::site_files::{NewSecrets, SiteFiles};

/// Arguments.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The fault to inject, or `site`.
    #[arg(value_parser = parser())]
    name: Name,
    /// The resource to observe; of a group, its last member [default: the first group, or else the
    /// first primitive].
    #[arg(long, short)]
    resource: Option<String>,
    /// Connect to this address continuously to measure the outage [default: the virtual IP address
    /// of the resource's group and the standard port of its agent, if both are known].
    #[arg(long, value_name = "ADDRESS:PORT")]
    probe: Option<SocketAddr>,
    /// Command prefix for running commands on another host; `{node}` is replaced with its name
    /// [default: ssh -o BatchMode=yes {node}].
    #[arg(long, value_name = "COMMAND")]
    via: Option<String>,
    /// Maximum failover time that passes [default: the sum of this fault's phases as last measured,
    /// plus 50%].
    #[arg(long, value_name = "SECONDS", value_parser = parse_seconds)]
    budget: Option<Duration>,
    /// Print the steps without running them.
    #[arg(long)]
    show: bool,
    /// Do not wait for all nodes to return afterwards.
    #[arg(long)]
    no_wait: bool,
    /// Seconds to wait for all nodes to return.
    #[arg(long, default_value_t = 600, value_name = "SECONDS")]
    back_within: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Name {
    Fault(Drill),
    Site,
}

fn parse_seconds(text: &str) -> std::result::Result<Duration, &'static str> {
    let seconds = text
        .parse()
        .ok()
        .and_then(|it| Duration::try_from_secs_f64(it).ok());
    seconds.ok_or("expected a number of seconds, such as 10 or 2.5")
}

/// Reads a drill's name.
fn parser() -> impl TypedValueParser<Value = Name> {
    let value = |drill: Drill| {
        let value = PossibleValue::new(drill.name()).help(help(drill));
        if drill == Drill::LeaderKilled {
            value.alias("daemon-death")
        } else {
            value
        }
    };
    let site = PossibleValue::new("site").help("With --site: a switchover, each way in, a state transfer, a restore, a renewal and a reboot");
    PossibleValuesParser::new(Drill::ALL.map(value).into_iter().chain([site])).map(
        |name| match name.as_str() {
            "site" => Name::Site,
            name => Name::Fault(Drill::parse(name).unwrap_or(Drill::LeaderKilled)),
        },
    )
}

fn whole_site(only_shows: bool, context: &Context) -> Result {
    let site = crate::cli::site::selected()?;
    let secrets = SiteFiles::read(&site.file, NewSecrets::Discard)?.secrets;
    let Some(report) = drill::site::run(&site, &secrets, context, only_shows)? else {
        return Ok(Exit::Done);
    };
    if context.json {
        let mut json = serde_json::json!(report);
        json["good"] = report.has_passed().into();
        println!("{json}");
    } else {
        println!("{report}");
    }
    Ok(if report.has_passed() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

fn help(drill: Drill) -> &'static str {
    match drill {
        Drill::PowerLoss => "Power off the server that runs the resource",
        Drill::ProcessDeath => "Kill the resource's process with SIGKILL",
        Drill::Standby => "Put the server that runs the resource in standby",
        Drill::Reboot => "Cleanly reboot the server that runs the resource",
        Drill::OneLinkLost => "Cut one heartbeat link of the server that runs the resource",
        Drill::AllLinksLost => "Cut all heartbeat links of the server that runs the resource",
        Drill::StandbyLoss => "Power off a server that does not run the resource",
        Drill::BothReset => "Reset all servers at the same time",
        Drill::LeaderKilled => "Kill the leader's daemon with SIGKILL",
        Drill::FrozenHost => "Freeze every process on the server that runs the resource",
    }
}

/// Runs one.
pub fn run(args: Args, context: &Context) -> Result {
    let Name::Fault(drill) = args.name else {
        return whole_site(args.show, context);
    };
    let options = Options {
        drill,
        resource: args.resource,
        probe: args.probe,
        via: args.via,
        budget: args.budget,
        only_shows: args.show,
        back_within: (!args.no_wait).then_some(Duration::from_secs(args.back_within)),
    };
    let Some(report) = drill::run(&options, context)? else {
        return Ok(Exit::Done);
    };
    match context.json {
        true => println!("{}", report.json()),
        false => println!("{report}"),
    }
    Ok(if report.has_passed() {
        Exit::Done
    } else {
        Exit::Attention
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_drill_is_read_by_its_name() {
        let command =
            clap::Command::new("drill").arg(clap::Arg::new("name").value_parser(parser()));
        let read = |name| {
            command
                .clone()
                .try_get_matches_from(["drill", name])
                .ok()?
                .remove_one::<Name>("name")
        };
        for drill in Drill::ALL {
            assert_eq!(read(drill.name()), Some(Name::Fault(drill)));
        }
        assert_eq!(read("daemon-death"), Some(Name::Fault(Drill::LeaderKilled)));
        assert_eq!(read("nothing"), None);
    }
}
