//! The tasks that link the product. `cargo xtask` builds this program and passes their arguments on.

use std::process::ExitCode;

use clap::Parser;
use quorate_e2e::{Bench, Cases, Compare, Demo, Soak, Upgrade};

#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    Cases(Cases),
    Demo(Demo),
    Soak(Soak),
    Bench(Bench),
    Compare(Compare),
    Upgrade(Upgrade),
}

fn main() -> ExitCode {
    let has_passed = match Task::parse() {
        Task::Cases(cases) => cases.run(),
        Task::Demo(demo) => demo.run(),
        Task::Soak(soak) => soak.run(),
        Task::Bench(bench) => bench.run().map(|()| true),
        Task::Compare(compare) => return compare.run(),
        Task::Upgrade(upgrade) => return upgrade.run(),
    };
    ExitCode::from(u8::from(
        has_passed.inspect_err(|error| eprintln!("error: {error}")) != Ok(true),
    ))
}
