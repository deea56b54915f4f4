//! `simulate --cib FILE [-t TIME] [--graph FILE] [OPTION]...`: the decision for a CIB, as `crm_simulate` prints it.
//!
//! It builds much faster than the whole program, which helps when recorded decisions are compared.
#![allow(
    clippy::disallowed_methods,
    reason = "an example reads files and the clock"
)]

use std::error::Error;
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_scheduler::pacemaker::{Format, Request, decision_time, simulate};

fn main() -> Result<(), Box<dyn Error>> {
    let (mut request, mut input, mut graph) = (Request::default(), None, None);
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--cib" | "-x" => input = arguments.next(),
            "--graph" | "-G" => graph = arguments.next(),
            "--time" | "-t" => request.time_text = arguments.next(),
            "--scores" | "-s" => request.scores = true,
            "--plan-only" | "-R" => request.plan_only = true,
            "--show-utilization" | "-U" => request.utilization = true,
            "--show-attrs" | "-A" => request.attributes = true,
            "--show-failcounts" | "-c" => request.failures = true,
            "--output-as=xml" => request.format = Format::Xml,

            other => return Err(format!("unknown option `{other}`").into()),
        }
    }
    let text = std::fs::read_to_string(input.ok_or("--cib FILE is required")?)?;
    let cib = quorate_model::xml::read::read(&text)?;
    let clock = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs())?;
    let now = decision_time(&cib, request.time_text.as_deref(), clock);
    request.options.now = now.ok_or("--time: not a time")?;
    request.graph = graph.is_some();
    let simulation = simulate(&cib, &request);
    print!("{}", simulation.text);
    if let Some(path) = graph {
        std::fs::write(path, simulation.graph)?;
    }
    Ok(())
}
