//! Times decisions in one process: `plan [MODE] [--repeat N] FILE...`.
//!
//! Prints a line for each file: seconds of reading, seconds of planning, the size of the result, and the name. The last line has
//! the sums and the peak memory in KiB. Times are CPU times, so a busy machine hardly changes them.
//!
//! | mode | what is timed |
//! |---|---|
//! | none | the transition summary, as `crm_simulate -R` prints it |
//! | `--full` | the executable plan after one failed monitor |
//! | `--replan` | the same, with the memory of the plan before |
//! | `--explain` | the explanation of the first primitive |
//! | `--faults` | all single faults |
//! | `--actions` | nothing; prints what a running cluster would do |

#![allow(clippy::disallowed_methods, reason = "a program, not the pure crate")]

use quorate_model::cib::Cib;
use quorate_scheduler::faults::{Depth, Surroundings, matrix};
use quorate_scheduler::pacemaker::{Request, decision_time, simulate};
use quorate_scheduler::plan::ActionKind;
use quorate_scheduler::{Memory, Options, explain, schedule};

/// The CPU time of this thread, in seconds.
fn cpu_seconds() -> f64 {
    let spent = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    std::time::Duration::try_from(spent).map_or(0.0, |spent| spent.as_secs_f64())
}

fn peak_kib() -> u64 {
    let text = std::fs::read_to_string("/proc/self/status").expect("Linux");
    text.lines()
        .find_map(|line| line.strip_prefix("VmHWM:"))
        .and_then(|rest| rest.split_whitespace().next())
        .and_then(|word| word.parse().ok())
        .unwrap_or(0)
}

/// One event in a running cluster: a monitor finds its service gone.
fn fail_one(cib: &mut Cib) {
    let histories = cib.status.nodes.iter_mut().flat_map(|it| &mut it.resources);
    let mut running =
        histories.filter(|it| it.class != "stonith" && !it.operations.found_nothing());
    let monitor = running.find_map(|it| it.operations.iter_mut().find(|op| op.interval_ms > 0));
    monitor.expect("a running monitor").rc = 7;
}

/// Does the work of a mode once, and returns the size of its result.
fn work(mode: &str, file: &str, cib: &Cib, options: &Options, memory: &Memory) -> usize {
    match mode {
        "--full" => schedule(cib, options).actions.len(),
        "--replan" => memory.schedule(cib, options).actions.len(),
        "--explain" => {
            let first = cib.configuration.primitives().take(1);
            let first: Vec<String> = first.map(|it| it.id.clone()).collect();
            explain::explain_only(cib, options, &first).resources.len()
        }
        "--faults" => matrix(cib, options, &Surroundings::default(), Depth::Single)
            .single
            .len(),
        "--actions" => {
            let actions = schedule(cib, options).actions;
            for it in actions.iter().filter(|it| it.kind != ActionKind::Pseudo) {
                let node = it.node.as_deref().unwrap_or_default();
                println!(
                    "{file}: {:?} {} on {node}: {}",
                    it.kind, it.key, it.reason.text
                );
            }
            actions.len()
        }
        "" => {
            let request = Request {
                options: options.clone(),
                plan_only: true,
                ..Request::default()
            };
            simulate(cib, &request).text.len()
        }
        _ => panic!("unknown option {mode}"),
    }
}

fn main() {
    let (mut files, mut mode, mut repeat) = (Vec::new(), String::new(), 1_u32);
    let mut args = std::env::args().skip(1);
    while let Some(arg) = args.next() {
        match arg.as_str() {
            "--repeat" => {
                repeat = args
                    .next()
                    .and_then(|n| n.parse().ok())
                    .expect("--repeat N");
            }
            _ if arg.starts_with("--") => mode = arg,
            _ => files.push(arg),
        }
    }
    let (mut reading, mut planning) = (0.0, 0.0);
    for file in &files {
        let begun = cpu_seconds();
        let text = std::fs::read_to_string(file).expect("a readable file");
        let mut cib = quorate_model::xml::read::read(&text).expect("a CIB");
        drop(text);
        let read_s = cpu_seconds() - begun;
        let options = Options {
            now: decision_time(&cib, None, 1_700_000_000).expect("a time"),

            ..Options::default()
        };
        let memory = Memory::default();
        if mode == "--full" || mode == "--replan" {
            drop(memory.schedule(&cib, &options));
            fail_one(&mut cib);
        }
        let started = cpu_seconds();
        let sizes = (0..repeat).map(|_| work(&mode, file, &cib, &options, &memory));
        let size = sizes.max().unwrap_or(0);
        let plan_s = (cpu_seconds() - started) / f64::from(repeat);
        if mode != "--actions" {
            println!("{read_s:.6} {plan_s:.6} {size} {file}");
        }
        reading += read_s;
        planning += plan_s;
    }
    println!("{reading:.6} {planning:.6} {} total", peak_kib());
}
