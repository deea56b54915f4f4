//! The tasks that link the product. `cargo xtask` builds this program and passes their arguments on.

use std::process::ExitCode;

use clap::Parser;
use quorate_e2e::{Bench, Compare, Demo, Soak, Upgrade};

#[derive(Debug, Parser)]
#[command(bin_name = "cargo xtask")]
enum Task {
    Demo(Demo),
    Soak(Soak),
    Bench(Bench),
    Compare(Compare),
    Upgrade(Upgrade),
}

fn main() -> ExitCode {
    match Task::parse() {
        Task::Demo(demo) => demo.run(),
        Task::Soak(soak) => soak.run(),
        Task::Bench(bench) => bench.run(),
        Task::Compare(compare) => compare.run(),
        Task::Upgrade(upgrade) => upgrade.run(),
    }
}
