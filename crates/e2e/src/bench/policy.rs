//! `cargo xtask bench policy`: `quorate simulate` and Pacemaker's `crm_simulate` on the same inputs, whole process against whole process.
//!
//! Both get the same options: each reads the input, plans, prints the summary and writes the graph. Times are CPU times (user and system).
//! Quorate's reading and planning are also timed by themselves, in the scheduler's example `plan`. Nothing of Pacemaker's compares with those.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use super::median;
use crate::program::{self, Profile};

/// The peer; sizes beyond these seconds are left out unless `--full`.
const PEER: &str = "crm_simulate";
/// Longest that the peer may take for one input, seconds.
const PEER_SECONDS_MAX: u64 = 120;

/// How a result begins.
const RESULT: &str = "<lrm_rsc_op";
/// What marks one of the generator's monitors.
const RECURRING: &str = "0000\" last-rc-change=";
/// The digest that the generator gives to every result: that of no parameters.
const OF_NOTHING: &str = "f2317cad3d54cec5d7d7aa7d0bf35cf8";
/// That of a monitor with a timeout of 20 s.
const OF_THE_TIMEOUT: &str = "4811cef7f7f94e3a35a70be7916cb2fd";

/// A generated cluster.
struct Size {
    nodes: u32,
    primitives: u32,
    mode: &'static str,
    /// Startup probes off, no history: keeps the largest files small.
    bare: bool,
    /// The peer takes longer than [`PEER_SECONDS_MAX`].
    slow_peer: bool,
}

const fn size(nodes: u32, primitives: u32, mode: &'static str) -> Size {
    Size {
        nodes,
        primitives,
        mode,
        bare: false,
        slow_peer: false,
    }
}

/// In the order of the table.
const SIZES: [Size; 14] = [
    size(16, 100, "start"),
    size(16, 100, "probe"),
    size(16, 100, "fail"),
    size(16, 1_000, "start"),
    size(16, 1_000, "probe"),
    size(16, 1_000, "fail"),
    size(64, 100, "probe"),
    size(64, 1_000, "start"),
    Size {
        slow_peer: true,
        ..size(64, 1_000, "probe")
    },
    size(64, 1_000, "fail"),
    Size {
        bare: true,
        ..size(64, 5_000, "start")
    },
    Size {
        slow_peer: true,
        ..size(16, 5_000, "probe")
    },
    Size {
        bare: true,
        ..size(256, 5_000, "start")
    },
    Size {
        bare: true,
        slow_peer: true,
        ..size(256, 10_000, "start")
    },
];

/// `quorate simulate` against `crm_simulate`.
#[derive(Debug, clap::Args)]
pub struct Policy {
    /// Print JSON; progress goes to standard error.
    #[arg(long)]
    json: bool,
    /// Also the sizes for which the peer takes minutes.
    #[arg(long)]
    full: bool,
    /// Runs of each program on each input, in turns. The median counts.
    #[arg(long, value_name = "N", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    runs: u32,
    /// Measure this `quorate` instead of building a release. Leaves out the times of reading and planning.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// Seconds on a processor, and peak memory.
#[derive(Debug, Clone, Copy)]
struct Cost {
    seconds: f64,
    peak_mib: f64,
}

/// A cost, or why there is none.
type Measured = Result<Cost, &'static str>;

/// What Quorate spends inside one process.
#[derive(Debug, Clone, Copy)]
struct Parts {
    reading_s: f64,
    planning_s: f64,
    peak_mib: f64,
}

/// One line of the table.
struct Row {
    name: String,
    /// The whole of `quorate simulate`.
    whole: Measured,
    /// The whole of `crm_simulate`.
    peer: Measured,
    parts: Option<Parts>,
}

/// The programs that are measured.
struct Programs {
    quorate: PathBuf,
    /// The scheduler's example `plan`.
    example: Option<PathBuf>,
    has_peer: bool,
}

impl Policy {
    /// Measures and prints.
    ///
    /// # Errors
    /// What is missing or failed, for the user.
    pub fn measure(&self) -> Result<(), String> {
        let Some(data) = &quorate_testing::Data::Conformance.or_skip() else {
            return Ok(());
        };
        let programs = Programs {
            quorate: match &self.program {
                Some(program) => program.clone(),
                None => program::build(Profile::Release)?,
            },
            example: self.program.is_none().then(build).transpose()?,
            has_peer: Command::new(PEER).arg("--version").output().is_ok(),
        };
        let scratch = std::env::temp_dir().join(format!("quorate-bench-{}", std::process::id()));
        let made =
            std::fs::create_dir_all(&scratch).map_err(|e| format!("{}: {e}", scratch.display()));
        let rows = made.and_then(|()| self.rows(data, &programs, &scratch));
        let _ = std::fs::remove_dir_all(&scratch);
        let rows = rows?;
        match self.json {
            true => println!(
                "{}",
                json!(rows.iter().map(Row::json).collect::<Vec<Value>>())
            ),
            false => print(&rows),
        }
        Ok(())
    }

    fn rows(&self, data: &Path, programs: &Programs, scratch: &Path) -> Result<Vec<Row>, String> {
        if !programs.has_peer {
            eprintln!(
                "SKIPPED: Pacemaker is not installed ({PEER}); only Quorate's figures follow"
            );
        }
        let mut rows = vec![self.small_cases(data, programs, scratch)?];
        let graph = text(&scratch.join("graph.xml"));
        for size in &SIZES {
            let file = generate(data, size, scratch)?;
            let input = text(&file);
            let name = size.name();
            eprintln!("{name}");
            let skipped = (size.slow_peer && !self.full).then_some("minutes: --full");
            let options = ["-R", "-G", &graph, "-x", &input];
            rows.push(Row {
                parts: parts(programs, &name, std::slice::from_ref(&input), &[])?,
                ..self.compare(name, programs, &options, skipped)?
            });
            let _ = std::fs::remove_file(&file);
        }
        if programs.example.is_some() {
            rows.extend(running(data, programs, scratch)?);
        }
        Ok(rows)
    }

    /// Runs both programs in turns with these options. `skipped` is a reason to leave Pacemaker out.
    fn compare(
        &self,
        name: String,
        programs: &Programs,
        options: &[&str],
        skipped: Option<&'static str>,
    ) -> Result<Row, String> {
        let quorate = text(&programs.quorate);
        let ours = [&[&quorate, "simulate"], options].concat();
        let theirs = [&[PEER], options].concat();
        let mut missing = if programs.has_peer {
            skipped
        } else {
            Some("not installed")
        };
        let (mut whole, mut peer) = (Vec::new(), Vec::new());
        for _ in 0..self.runs {
            let cost = measure(&ours, PEER_SECONDS_MAX);
            whole.push(cost.map_err(|why| format!("{name}: `{}`: {why}", ours.join(" ")))?);
            match missing.map_or_else(|| measure(&theirs, PEER_SECONDS_MAX), Err) {
                Ok(cost) => peer.push(cost),
                Err(why) => missing = Some(why),
            }
        }
        Ok(Row {
            name,
            whole: typical(&whole),
            peer: missing.map_or_else(|| typical(&peer), Err),
            parts: None,
        })
    }

    /// All public cases in one process, which writes no graph.
    fn small_cases(&self, data: &Path, programs: &Programs, scratch: &Path) -> Result<Row, String> {
        let from = data.join("cases/xml");
        let files = std::fs::read_dir(&from).map_err(|e| format!("{}: {e}", from.display()))?;
        let cases = scratch.join("cases");
        std::fs::create_dir_all(&cases).map_err(|e| format!("{}: {e}", cases.display()))?;
        let mut names = Vec::new();
        for file in files.flatten() {
            let to = cases.join(file.file_name());
            respell(&file.path(), &to)?;
            names.push(text(&to));
        }
        names.sort();
        let name = format!("{} small cases, --profile", names.len());
        Ok(Row {
            parts: parts(programs, &name, &names, &[])?,
            ..self.compare(name, programs, &["--profile", &text(&cases)], None)?
        })
    }
}

/// The medians of several runs.
fn typical(costs: &[Cost]) -> Measured {
    let of = |part: fn(&Cost) -> f64| median(costs.iter().map(part).collect()).ok_or("no runs");
    Ok(Cost {
        seconds: of(|cost| cost.seconds)?,
        peak_mib: of(|cost| cost.peak_mib)?,
    })
}

impl Size {
    fn name(&self) -> String {
        let what = match self.mode {
            "start" => "all stopped",
            "probe" => "all to be probed",
            _ => "one node lost",
        };
        let bare = if self.bare { ", nothing to probe" } else { "" };
        format!("{} x {} {what}{bare}", self.nodes, self.primitives)
    }
}

impl Row {
    /// How many times as long Pacemaker's process takes as Quorate's.
    fn ratio(&self) -> Option<f64> {
        let ratio = self.peer.ok()?.seconds / self.whole.ok()?.seconds;
        ratio.is_finite().then_some(ratio)
    }

    fn json(&self) -> Value {
        json!({
            "input": self.name,
            "whole_s": self.whole.ok().map(|it| it.seconds),
            "whole_peak_mib": self.whole.ok().map(|it| it.peak_mib),
            "peer_s": self.peer.ok().map(|it| it.seconds),
            "peer_peak_mib": self.peer.ok().map(|it| it.peak_mib),
            "peer_missing": self.peer.err(),
            "ratio": self.ratio(),
            "reading_s": self.parts.map(|it| it.reading_s),
            "planning_s": self.parts.map(|it| it.planning_s),
            "peak_mib": self.parts.map(|it| it.peak_mib),
        })
    }
}

fn print(rows: &[Row]) {
    println!("CPU seconds of whole processes, then of two parts of Quorate's work");
    println!(
        "{:<42} {:>8} {:>6}   {:>15} {:>6}   {:>8} {:>9}",
        "input", "quorate", "MiB", "Pacemaker   MiB", "ratio", "reading", "planning"
    );
    for row in rows {
        let [whole, peer] = [row.whole, row.peer].map(|cost| match cost {
            Ok(cost) => format!("{:>8.3} {:>6.0}", cost.seconds, cost.peak_mib),
            Err(why) => format!("{why:>15}"),
        });
        let ratio = row.ratio().map_or("-".to_owned(), |it| format!("{it:.0}x"));
        let parts = row
            .parts
            .map(|it| format!("{:>8.3} {:>9.4}", it.reading_s, it.planning_s));
        let parts = parts.unwrap_or_default();
        println!("{:<42} {whole}   {peer} {ratio:>6}   {parts}", row.name);
    }
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn build() -> Result<PathBuf, String> {
    eprintln!("building the engine with optimisation");
    let built = Command::new(env!("CARGO"))
        .args([
            "build",
            "-q",
            "--release",
            "-p",
            "quorate-scheduler",
            "--example",
            "plan",
        ])
        .status();
    if !built.is_ok_and(|status| status.success()) {
        return Err("the example `plan` does not build".to_owned());
    }
    let target = std::env::var("CARGO_TARGET_DIR").unwrap_or_else(|_| "target".to_owned());
    Ok(Path::new(&target).join("release/examples/plan"))
}

/// Runs the example over files; its last line has the sums.
fn parts(
    programs: &Programs,
    name: &str,
    files: &[String],
    options: &[&str],
) -> Result<Option<Parts>, String> {
    let Some(program) = &programs.example else {
        return Ok(None);
    };
    let output = Command::new(program)
        .args(options)
        .args(files)
        .output()
        .map_err(|e| format!("{}: {e}", program.display()))?;
    let said = String::from_utf8_lossy(&output.stdout);
    let numbers: Vec<f64> = said
        .lines()
        .last()
        .unwrap_or_default()
        .split_whitespace()
        .map_while(|word| word.parse().ok())
        .collect();
    let [reading_s, planning_s, peak_kib] = numbers[..] else {
        let why = String::from_utf8_lossy(&output.stderr);
        return Err(format!("{name}: the engine failed: {why}"));
    };
    Ok(Some(Parts {
        reading_s,
        planning_s,
        peak_mib: peak_kib / 1024.0,
    }))
}

/// Cost of a command; its children's resource usage as the system counts it.
fn measure(command: &[&str], seconds_max: u64) -> Measured {
    let script = "import resource, subprocess, sys\n\
        null = subprocess.DEVNULL\n\
        try: p = subprocess.run(sys.argv[2:], stdin=null, stdout=null, stderr=null, timeout=int(sys.argv[1]))\n\
        except subprocess.TimeoutExpired: sys.exit(3)\n\
        u = resource.getrusage(resource.RUSAGE_CHILDREN)\n\
        print(u.ru_utime + u.ru_stime, u.ru_maxrss); sys.exit(0 if p.returncode == 0 else 4)";
    let output = Command::new("python3")
        .args(["-c", script, &seconds_max.to_string()])
        .args(command)
        .output()
        .map_err(|_| "no python3")?;
    match output.status.code() {
        Some(0) => {}
        Some(3) => return Err("too slow"),
        _ => return Err("failed"),
    }
    let said = String::from_utf8_lossy(&output.stdout);
    let mut words = said
        .split_whitespace()
        .map_while(|word| word.parse::<f64>().ok());
    match (words.next(), words.next()) {
        (Some(seconds), Some(kib)) => Ok(Cost {
            seconds,
            peak_mib: kib / 1024.0,
        }),
        _ => Err("no answer"),
    }
}

/// Writes a CIB with the older names of options, which every installed Pacemaker knows. Both programs read that.
fn respell(from: &Path, to: &Path) -> Result<(), String> {
    let text = std::fs::read_to_string(from).map_err(|e| format!("{}: {e}", from.display()))?;
    let text = text.replace("name=\"fencing-", "name=\"stonith-");
    std::fs::write(to, text).map_err(|e| format!("{}: {e}", to.display()))
}

fn generate(data: &Path, size: &Size, scratch: &Path) -> Result<PathBuf, String> {
    let file = scratch.join("cluster.xml");
    let mut command = Command::new("python3");
    command
        .arg(data.join("gen_big.py"))
        .args([size.nodes.to_string(), size.primitives.to_string()])
        .arg(size.mode)
        .arg("-o")
        .arg(&file);
    if size.bare {
        command.arg("--no-probes");
    }
    match command.status() {
        Ok(status) if status.success() => respell(&file, &file).map(|()| file),
        _ => Err(format!("{}: gen_big.py failed", size.name())),
    }
}

/// What is asked of running clusters. Only the decision counts, because a leader already has the state in memory.
fn running(data: &Path, programs: &Programs, scratch: &Path) -> Result<Vec<Row>, String> {
    let large = Size {
        bare: true,
        ..size(1_000, 10_000, "fail")
    };
    let event = [
        ("one event, from scratch", "--full"),
        ("one event, as a leader", "--replan"),
        ("explain", "--explain"),
    ];
    let faults = [("check --faults", "--faults")];
    let mut rows = Vec::new();
    for (size, modes) in [(large, &event[..]), (size(16, 1_000, "fail"), &faults[..])] {
        let file = generate(data, &size, scratch)?;
        make_healthy(&file).map_err(|e| format!("{}: {e}", file.display()))?;
        for (what, mode) in modes {
            let name = format!("{} x {} {what}", size.nodes, size.primitives);
            rows.push(Row {
                parts: parts(programs, &name, &[text(&file)], &[mode])?,
                name,
                whole: Err("-"),
                peer: Err("not comparable"),
            });
        }
    }
    Ok(rows)
}

/// Brings the lost node back and gives the monitors the digest of their configuration, so that nothing is left to do.
fn make_healthy(file: &Path) -> std::io::Result<()> {
    let healthy = std::fs::read_to_string(file)?
        .replace(
            "in_ccm=\"false\" crmd=\"offline\" join=\"down\"",
            "in_ccm=\"true\" crmd=\"online\" join=\"member\"",
        )
        .split(RESULT)
        .map(|result| match result.contains(RECURRING) {
            true => result.replace(OF_NOTHING, OF_THE_TIMEOUT),
            false => result.to_owned(),
        })
        .collect::<Vec<_>>()
        .join(RESULT);
    std::fs::write(file, healthy)
}
