//! `cargo xtask agent-tools`: which agent calls which of the cluster's tools with which options, read from the agents
//! that are installed; writes docs/reference/agent-tools.md.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The packages whose agents are read.
const PACKAGES: [&str; 3] = [
    "resource-agents",
    "pacemaker-resource-agents",
    "rabbitmq-server",
];

/// The tools that an agent may call. `ocf_promotion_score` is the library's own word for one of two.
const TOOLS: [&str; 14] = [
    "attrd_updater",
    "cibadmin",
    "crm_attribute",
    "crm_failcount",
    "crm_master",
    "crm_mon",
    "crm_mon_no_validation",
    "crm_node",
    "crm_resource",
    "crm_simulate",
    "crm_standby",
    "crm_verify",
    "ocf_promotion_score",
    "pacemakerd",
];

/// The page.
pub const PAGE: &str = "docs/reference/agent-tools.md";

/// Tests of a tool's answers, in `crates/compat/src/`: tool, file, test.
const ANSWERS: [(&str, &str, &str); 17] = [
    ("attrd_updater", "tests.rs", "attrd_updater_reads_any_node"),
    (
        "cibadmin",
        "tests.rs",
        "cibadmin_shows_what_agents_look_for",
    ),
    (
        "crm_attribute",
        "tests.rs",
        "rabbitmq_reads_and_sets_its_attributes",
    ),
    ("crm_attribute", "tests.rs", "options_of_the_cluster"),
    (
        "crm_attribute",
        "tests.rs",
        "capacities_and_needs_decide_where_a_resource_runs",
    ),
    (
        "crm_master",
        "tests.rs",
        "crm_master_scores_the_resource_that_it_is_called_for",
    ),
    ("crm_mon", "crm_mon.rs", "what_cluster_mon_starts"),
    (
        "crm_mon",
        "tests/crm_mon.rs",
        "crm_mon_as_xml_keeps_to_the_schema",
    ),
    (
        "crm_mon_no_validation",
        "tests/crm_mon.rs",
        "copies_that_are_alike_go_by_one_name_in_xml",
    ),
    (
        "crm_mon_no_validation",
        "tests/crm_mon.rs",
        "galera_counts_the_members_of_a_pair",
    ),
    ("crm_node", "tests.rs", "crm_node_tells_who_is_there"),
    ("crm_resource", "tests.rs", "crm_resource_locates_and_reads"),
    (
        "crm_resource",
        "tests.rs",
        "crm_resource_sets_parameters_and_takes_them_out",
    ),
    (
        "crm_resource",
        "tests.rs",
        "capacities_and_needs_decide_where_a_resource_runs",
    ),
    (
        "crm_simulate",
        "simulate.rs",
        "the_options_that_scripts_use_are_understood",
    ),
    (
        "ocf_promotion_score",
        "tests.rs",
        "galera_reads_bare_values_and_sets_its_score",
    ),
    (
        "pacemakerd",
        "tests.rs",
        "pacemakerd_has_a_version_and_no_daemon",
    ),
];

/// Agents that a test runs against the real tools, in `crates/e2e/tests/`: agent, file, test.
const RUNS: [(&str, &str, &str); 4] = [
    ("heartbeat/galera", "galera.rs", "galera_survives_a_host"),
    (
        "heartbeat/rabbitmq-cluster",
        "rabbitmq.rs",
        "equal_brokers_survive_one",
    ),
    (
        "heartbeat/rabbitmq-server-ha",
        "rabbitmq.rs",
        "brokers_survive_a_host",
    ),
    (
        "pacemaker/ClusterMon",
        "rabbitmq.rs",
        "brokers_survive_a_host",
    ),
];

/// The tests that cover an agent's calls of a tool.
fn tests(agent: &str, tool: &str) -> Vec<&'static str> {
    let run = RUNS.iter().filter(|(name, _, _)| *name == agent);
    let answers = ANSWERS.iter().filter(|(name, _, _)| *name == tool);
    run.chain(answers).map(|(_, _, test)| *test).collect()
}

/// Tools and their options by agent.
type Calls = BTreeMap<String, BTreeMap<String, BTreeSet<String>>>;

/// Writes the page.
pub fn run() -> ExitCode {
    let (versions, files) = installed();
    if files.is_empty() {
        eprintln!("error: none of these is installed: {}", PACKAGES.join(", "));
        return ExitCode::FAILURE;
    }
    let page = page(&versions, &read(&files));
    match std::fs::write(PAGE, page) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: cannot write {PAGE}: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Versions of the installed packages, and the agents and libraries in them.
fn installed() -> (Vec<String>, Vec<PathBuf>) {
    let (mut versions, mut files) = (Vec::new(), Vec::new());
    for package in PACKAGES {
        let version = said(&["dpkg-query", "-W", "-f", "${Package} ${Version}", package]);
        let listed = said(&["dpkg-query", "-L", package]);
        if version.is_empty() {
            continue;
        }
        versions.push(version);
        let is_agent = |path: &&str| {
            path.starts_with("/usr/lib/ocf/resource.d/") || path.starts_with("/usr/lib/ocf/lib/")
        };
        files.extend(listed.lines().filter(is_agent).map(PathBuf::from));
    }
    // Old names of the libraries are links to them.
    files.retain(|path| path.is_file() && !path.is_symlink());
    files.sort();
    (versions, files)
}

fn said(words: &[&str]) -> String {
    let output = Command::new(words[0]).args(&words[1..]).output();
    output.map_or_else(
        |_| String::new(),
        |output| String::from_utf8_lossy(&output.stdout).into_owned(),
    )
}

fn read(files: &[PathBuf]) -> Calls {
    let text = |file: &PathBuf| {
        let bytes = std::fs::read(file).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    };
    // What an agent includes may have put a tool into a variable.
    let libraries = files
        .iter()
        .filter(|file| file.starts_with("/usr/lib/ocf/lib/"));
    let shared: Held = libraries.flat_map(|file| held(&text(file))).collect();
    let mut calls = Calls::new();
    for file in files {
        let found = calls_in(&text(file), &shared);
        if !found.is_empty() {
            calls.insert(name(file), found);
        }
    }
    calls
}

/// `heartbeat/galera`, `lib/heartbeat/mysql-common.sh`.
fn name(file: &Path) -> String {
    let text = file.to_string_lossy();
    let text = text.trim_start_matches("/usr/lib/ocf/");
    text.trim_start_matches("resource.d/").to_owned()
}

/// The calls in a script: what stands behind a tool's name, or behind a variable that holds one, up to where the
/// command ends.
fn calls_in(script: &str, shared: &Held) -> BTreeMap<String, BTreeSet<String>> {
    let mut found: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let variables: Held = shared.iter().cloned().chain(held(script)).collect();
    let kept = kept_options(script);
    let is_python = script
        .lines()
        .next()
        .is_some_and(|line| line.contains("python"));
    let joined = match is_python {
        true => with_arguments(script),
        false => script.replace("\\\n", " "),
    };
    let wrappers = wrappers(&joined);
    let mut is_description = false;
    for line in joined.lines() {
        let line = line.trim();
        is_description |= line.starts_with("<longdesc");
        let skip = is_description
            || line.starts_with('#')
            || line.starts_with("<shortdesc")
            || is_speech(line);
        is_description &= !line.contains("</longdesc>");
        if skip {
            continue;
        }
        for (at, tool) in names_in(line) {
            let options = found.entry(tool.to_owned()).or_default();
            options.extend(options_of(&line[at + tool.len()..], &kept));
        }
        for (function, tool) in &wrappers {
            if let Some(rest) = called(line, function) {
                let options = found.entry((*tool).to_owned()).or_default();
                options.extend(options_of(rest, &kept));
            }
        }
        for (name, tool, always) in &variables {
            for rest in uses(line, name) {
                let options = found.entry((*tool).to_owned()).or_default();
                options.extend(always.iter().cloned());
                options.extend(options_of(rest, &kept));
            }
        }
    }
    found
}

/// Functions that give a tool whatever they are given themselves.
fn wrappers(script: &str) -> Vec<(&str, &'static str)> {
    let mut function = None;
    let mut found = Vec::new();
    for line in script.lines().map(str::trim) {
        if let Some((name, _)) = line.split_once("()") {
            let name = name.trim_start_matches("function ").trim();
            let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
            function = Some(name).filter(|name| !name.is_empty() && name.chars().all(is_name));
        }
        for (at, tool) in names_in(line) {
            let rest = &line[at + tool.len()..];
            if let Some(function) = function.filter(|_| rest.contains("$@") || rest.contains("$*"))
            {
                found.push((function, tool));
            }
        }
    }
    found
}

/// What follows where the function is called.
fn called<'a>(line: &'a str, function: &str) -> Option<&'a str> {
    let (before, rest) = line.split_once(function)?;
    let begins = before.is_empty() || before.ends_with([' ', '(', '`', '\t']);
    (begins && rest.starts_with(' ')).then_some(rest)
}

/// Variables with the tool that each holds, and the options that stand behind its name there.
type Held = BTreeSet<(String, &'static str, Vec<String>)>;

/// Tools that a script puts into variables: some do that below the functions that call them.
fn held(script: &str) -> Held {
    let kept = kept_options(script);
    let lines = script.lines().map(str::trim);
    let assignments = lines.flat_map(|line| {
        let names = names_in(line).into_iter();
        names.filter_map(move |(at, tool)| {
            Some((assigned(&line[..at])?, tool, &line[at + tool.len()..]))
        })
    });
    assignments
        .map(|(name, tool, rest)| {
            let options = options_of(rest, &kept).into_iter().collect();
            (name.to_owned(), tool, options)
        })
        .collect()
}

/// Python's calls, each with all its arguments in one line.
fn with_arguments(script: &str) -> String {
    let mut joined = String::new();
    let mut depth = 0_i32;
    for line in script.lines() {
        let code = line.split(" #").next().unwrap_or(line).trim();
        if code.starts_with('#') {
            continue;
        }
        joined += code;
        let count = |c: char| i32::try_from(code.matches(c).count()).unwrap_or(0);
        depth = (depth + count('(') - count(')')).max(0);
        // Parentheses in texts do not always close.
        joined.push(if depth > 0 && joined.len() < script.len() {
            ' '
        } else {
            '\n'
        });
        if code.is_empty() || code.starts_with("def ") {
            depth = 0;
            joined.push('\n');
        }
    }
    joined
}

/// Options that a script keeps in variables (`XMLOPT="--output-as=xml"`), all that each may hold.
fn kept_options(script: &str) -> BTreeMap<&str, Vec<&str>> {
    let mut kept: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for line in script.lines() {
        let Some((name, value)) = line.split_once('=') else {
            continue;
        };
        let name = name.rsplit([' ', '\t']).next().unwrap_or(name);
        let value = value.trim_matches(['"', '\'', ' ']);
        // Of other commands, too: only where a tool is given the variable it counts.
        if !name.is_empty() && value.starts_with('-') {
            kept.entry(name).or_default().push(value);
        }
    }
    kept
}

/// The variable that the tool's name is put into (and not what it answers).
fn assigned(before: &str) -> Option<&str> {
    let (name, value) = before.split_once('=')?;
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let is_path = !value.contains(['(', '`', ' ']);
    (is_name && is_path).then_some(name)
}

/// What follows where a variable is used as a command.
fn uses<'a>(line: &'a str, name: &str) -> Vec<&'a str> {
    let mut found = Vec::new();
    for form in [format!("${name}"), format!("${{{name}}}")] {
        for (at, _) in line.match_indices(&form) {
            let rest = &line[at + form.len()..];
            if rest.starts_with([' ', '"']) {
                found.push(rest);
            }
        }
    }
    found
}

/// What is said to people names tools without calling them.
fn is_speech(line: &str) -> bool {
    [
        "ocf_log ",
        "ocf_exit_reason ",
        "echo \"",
        "ha_log ",
        "ocf_is_probe",
        // The shell's no-operation, a comment with words.
        ": ",
    ]
    .iter()
    .any(|word| line.starts_with(word) && !line.contains("$("))
}

/// Where a tool's name stands as a command.
fn names_in(line: &str) -> Vec<(usize, &'static str)> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.' | '=');
    let mut found = Vec::new();
    for tool in TOOLS {
        for (at, _) in line.match_indices(tool) {
            let before = line[..at].chars().next_back();
            let after = line[at + tool.len()..].chars().next();
            let begins = before.is_none_or(|c| !is_word(c));
            let ends = after.is_none_or(|c| c.is_whitespace() || matches!(c, '"' | ')' | '`'));
            // `have_binary crm_mon`, `"crm_master")`: looked for, not called.
            let is_sought = ["have_binary", "check_binary", "which ", "command -v"]
                .iter()
                .any(|word| {
                    line[..at]
                        .trim_end_matches(['"', ' '])
                        .ends_with(word.trim_end())
                });
            if begins && ends && !is_sought {
                found.push((at, tool));
            }
        }
    }
    found
}

/// The options among a command's words, those in variables included.
fn options_of(rest: &str, kept: &BTreeMap<&str, Vec<&str>>) -> BTreeSet<String> {
    let end = rest
        .find(['|', ';', ')', '`', '>', '&'])
        .unwrap_or(rest.len());
    // Blanks in a shell, commas in a list of Python's.
    let words = rest[..end].split(|c: char| c.is_whitespace() || c == ',');
    let words = words.flat_map(|word| {
        let name = word.trim_matches(['"', '$', '{', '}']);
        match kept.get(name).filter(|_| word.contains('$')) {
            Some(values) => values.iter().flat_map(|value| value.split(' ')).collect(),
            None => vec![word],
        }
    });
    let is_option = |word: &&str| {
        let body = word.trim_start_matches('-');
        // `crm_mon -1X` is one, `--update -1000000` holds a number.
        let is_once = body.starts_with('1') && !body[1..].contains(|c: char| c.is_ascii_digit());
        let is_named = body.starts_with(|c: char| c.is_ascii_alphabetic()) && body != "INFINITY";
        word.starts_with('-') && (is_once || is_named)
    };
    words
        .map(|word| word.trim_matches(['"', '\'']))
        .filter(is_option)
        .map(|word| match word.strip_prefix("--") {
            // The value of an option with `=` is the call's own, but the output's form matters.
            Some(long) if !long.starts_with("output-as") => {
                format!("--{}", long.split('=').next().unwrap_or(long))
            }
            _ => word.to_owned(),
        })
        .filter(|word| !word.contains('$'))
        .collect()
}

/// The page of a table.
fn page(versions: &[String], calls: &Calls) -> String {
    let mut page = format!(
        "# What agents call\n\n\
         Made by `cargo xtask agent-tools` from the agents of {}; not edited by hand. Each row is an agent (or a library \
         that agents share) with the options that it gives a tool. `ocf_promotion_score` becomes `crm_attribute -p` or \
         `crm_master -l reboot`, `crm_mon_no_validation` becomes `cibadmin -Q` and `crm_mon`, each with the options given.\n\n\
         Quorate answers all of these names. An option that a tool does not know ends the call with a usage error: an \
         agent must not get an answer to another question. `agent_options` in `crates/compat` tests that every tool \
         and option below is known. The last column names the tests of the tool's answers (`crates/compat/src/`) and, where \
         there is one, the test that runs the agent itself under load (`crates/e2e/tests/`).\n\n\
         | agent | tool | options | tests |\n|---|---|---|---|\n",
        versions.join(", ")
    );
    for (agent, tools) in calls {
        for (tool, options) in tools {
            let quoted = |word: &str| format!("`{word}`");
            let options: Vec<String> = options.iter().map(|option| quoted(option)).collect();
            let tests: Vec<String> = tests(agent, tool).into_iter().map(quoted).collect();
            page += &format!(
                "| {agent} | {tool} | {} | {} |\n",
                options.join(" "),
                tests.join(" ")
            );
        }
    }
    page
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_found_in_a_script() {
        let script = "# crm_mon -x\n<longdesc lang=\"en\">\ncrm_node -z\n</longdesc>\n\
                      ${HA_SBIN_DIR}/crm_attribute -N $node -l reboot --name \"a-b\" \\\n  -v \"true\" | grep -q\n\
                      x=$(crm_mon_no_validation -1X)\nif have_binary crm_master; then\n";
        let found = calls_in(script, &Held::new());
        let options = |tool: &str| found[tool].iter().map(String::as_str).collect::<Vec<_>>();
        assert_eq!(options("crm_attribute"), ["--name", "-N", "-l", "-v"]);
        assert_eq!(options("crm_mon_no_validation"), ["-1X"]);
        assert_eq!(found.len(), 2, "{found:?}");
    }

    #[test]
    fn calls_through_variables_and_over_lines_are_found() {
        let shell = "#!/bin/sh\nATTR=\"${HA_SBIN_DIR}/crm_attribute --node=$n\"\nx=$(crm_node -n)\n$ATTR --query -q\necho $x -z\n";
        let found = calls_in(shell, &Held::new());
        let options = |tool: &str| found[tool].iter().map(String::as_str).collect::<Vec<_>>();
        assert_eq!(options("crm_attribute"), ["--node", "--query", "-q"]);
        assert_eq!(options("crm_node"), ["-n"]);
        let python = "#!/usr/bin/python3\nval = run(\"crm_attribute\",\n  \"--name\", name, # why\n  \"--query\")\nother(\"-x\")\n";
        let found = calls_in(python, &Held::new());
        let options: Vec<&str> = found["crm_attribute"].iter().map(String::as_str).collect();
        assert_eq!(options, ["--name", "--query"]);
    }

    /// `redis` and `db2` have such functions.
    #[test]
    fn options_that_a_function_passes_on_are_found() {
        let script = "score_of() {\n\t\"${HA_SBIN_DIR}/crm_master\" -l reboot \"$@\"\n}\nlook() {\n\t: Nobody calls crm_mon here\n\
                      \tscore=\"$(score_of -G --quiet 2>/dev/null)\"\n\tscore_of -D\n}\n";
        let found = calls_in(script, &Held::new());
        let options: Vec<&str> = found["crm_master"].iter().map(String::as_str).collect();
        assert_eq!(options, ["--quiet", "-D", "-G", "-l"]);
        assert_eq!(found.len(), 1, "{found:?}");
    }

    /// `pgsql` assigns at its end, `mysql` has it from a library.
    #[test]
    fn a_variable_may_be_set_below_its_use_or_elsewhere() {
        let shared = held("CRM_ATTR=\"$HA_SBIN_DIR/crm_attribute -N $node\"\n");
        let script = "look() {\n  $CRM_ATTR -l reboot -G\n  x=`$RES -Q -r a`\n}\nRES=\"${HA_SBIN_DIR}/crm_resource\"\n";
        let found = calls_in(script, &shared);
        let options = |tool: &str| found[tool].iter().map(String::as_str).collect::<Vec<_>>();
        assert_eq!(options("crm_attribute"), ["-G", "-N", "-l"]);
        assert_eq!(options("crm_resource"), ["-Q", "-r"]);
    }

    #[test]
    fn options_that_a_variable_holds_are_found() {
        let script = "#!/bin/sh\n  XMLOPT=\"--output-as=xml\"\nif old; then\n\tlocal XMLOPT=\"--as-xml\"\nfi\nN=\"-z -INFINITY\"\n\
                      crm_mon_no_validation -1 $XMLOPT | grep x\ncrm_node \"${N}\" $UNKNOWN N\n";
        let found = calls_in(script, &Held::new());
        let options = |tool: &str| found[tool].iter().map(String::as_str).collect::<Vec<_>>();
        let of_mon = ["--as-xml", "--output-as=xml", "-1"];
        assert_eq!(options("crm_mon_no_validation"), of_mon);
        assert_eq!(options("crm_node"), ["-z"]);
    }

    /// Each row of the page names a test, and each of these is there.
    #[test]
    fn every_call_has_a_test() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let in_folder = |folder: &'static str| move |(_, file, test)| (folder, file, test);
        let answers = ANSWERS.into_iter().map(in_folder("crates/compat/src"));
        let runs = RUNS.into_iter().map(in_folder("crates/e2e/tests"));
        for (folder, file, test) in answers.chain(runs) {
            let source = std::fs::read_to_string(root.join(folder).join(file));
            let is_there = source.is_ok_and(|text| text.contains(&format!("fn {test}(")));
            assert!(is_there, "{folder}/{file}: {test}");
        }
        let page = std::fs::read_to_string(root.join(PAGE)).expect("the page is there");
        let rows: Vec<&str> = page.lines().filter(|line| line.starts_with("| ")).collect();
        assert!(rows.len() > 50, "{} rows", rows.len());
        for row in &rows[1..] {
            let cells: Vec<&str> = row.split(" | ").collect();
            assert!(cells[3].starts_with('`'), "no test covers {row}");
        }
    }

    /// Where the packages of the page are installed, it must be what would be made of them now.
    #[test]
    fn the_page_is_of_the_installed_agents() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let kept = std::fs::read_to_string(root.join(PAGE)).expect("the page is there");
        let (versions, files) = installed();
        if !kept.contains(&versions.join(", ")) || versions.len() < PACKAGES.len() {
            eprintln!(
                "SKIPPED: the_page_is_of_the_installed_agents: other packages than the page's: {versions:?}"
            );
            return;
        }
        assert!(
            kept == page(&versions, &read(&files)),
            "run `cargo xtask agent-tools`"
        );
    }
}
