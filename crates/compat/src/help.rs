//! `--help` and `--version` of every compatibility tool, generated from its table of options.

use super::cluster::{Said, USAGE};
use super::options::{self, Opt, Takes, flag};
use super::{Run, Tool};

/// Options of every tool. A tool may list them itself to give them other letters.
const COMMON: [Opt; 2] = [
    flag('?', &["help"]).help("Print this help"),
    flag('$', &["version"]).help("Print the version"),
];

/// Column at which descriptions start.
const COLUMN: usize = 34;

/// The tool's options, followed by the common ones that it does not list.
fn all_options(tool: &Tool) -> Vec<Opt> {
    let is_listed = |common: &Opt| tool.options.iter().any(|own| own.long == common.long);
    let common = COMMON.into_iter().filter(|common| !is_listed(common));
    tool.options.iter().copied().chain(common).collect()
}

/// The help or version text, if the arguments ask for one.
pub(super) fn answer(tool: &Tool, arguments: &[String]) -> Option<String> {
    // In a valid command line `--help` may be the value of an option. In an invalid one it always asks for help.
    let given = options::parse(arguments, &all_options(tool));
    let asks = |option: &Opt| match &given {
        Ok(given) => given.has(option.long[0]),
        Err(_) => arguments.iter().any(|word| {
            word.strip_prefix("--") == Some(option.long[0]) || *word == format!("-{}", option.short)
        }),
    };
    let [help, version] = &COMMON;
    if asks(help) {
        return (!matches!(tool.run, Run::MainWithHelp(_) | Run::Shell(_))).then(|| text(tool));
    }
    asks(version).then(|| super::output::version(tool.name, arguments))
}

/// Adds the next step to a usage error.
pub(super) fn with_hint(tool: &Tool, mut said: Said) -> Said {
    if said.code == USAGE && !said.err.is_empty() {
        said.err = format!(
            "{}\nsee `{} --help`, or the native `{}`",
            said.err.trim_end(),
            tool.name,
            tool.native
        );
    }
    said
}

/// The help text of a tool that adds to it.
pub(super) fn of(name: &str) -> String {
    let tool = super::TOOLS.iter().find(|tool| tool.name == name);
    tool.map(text).unwrap_or_default()
}

fn text(tool: &Tool) -> String {
    let mut text = format!("{}: {}\n\nUsage:\n", tool.name, tool.summary);
    for line in tool.usage {
        text += &format!("  {} {line}\n", tool.name);
    }
    let mut supported = String::new();
    let mut refused = String::new();
    for option in all_options(tool) {
        match option.unsupported {
            None => supported += &row(&option, option.help),
            Some(why) => refused += &row(&option, &format!("{}; use `{}`", why.reason, why.native)),
        }
    }
    text += &format!("\nOptions:\n{supported}");
    if !refused.is_empty() {
        text += &format!("\nNot supported:\n{refused}");
    }
    text + &format!(
        "\nThis is Quorate's {}. Native command: {}\n",
        tool.name, tool.native
    )
}

/// `  -n, --name, --attr-name=NAME    Description`.
fn row(option: &Opt, description: &str) -> String {
    let short = match option.short {
        ' ' => "    ".to_owned(),
        letter => format!("-{letter}, "),
    };
    let value = match option.takes {
        Takes::Nothing => String::new(),
        Takes::Value => format!("={}", option.value_name),
        Takes::Maybe => format!("[={}]", option.value_name),
    };
    let names = format!("  {short}--{}{value}", option.long.join(", --"));
    let indent = format!("\n{:COLUMN$}", "");
    let description = description.replace('\n', &indent);
    let row = if names.len() + 2 > COLUMN {
        format!("{names}{indent}{description}")
    } else {
        format!("{names:COLUMN$}{description}")
    };
    format!("{}\n", row.trim_end())
}

#[cfg(test)]
mod tests {
    use super::super::TOOLS;
    use super::*;

    fn ask(tool: &Tool, line: &str) -> Option<String> {
        let arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
        answer(tool, &arguments)
    }

    fn tool(name: &str) -> &'static Tool {
        TOOLS.iter().find(|tool| tool.name == name).unwrap()
    }

    #[test]
    fn every_tool_answers_help_and_version() {
        for tool in TOOLS {
            let version = ask(tool, "--version").unwrap();
            assert!(version.contains("Quorate"), "{}: {version}", tool.name);
            if matches!(tool.run, Run::MainWithHelp(_) | Run::Shell(_)) {
                continue;
            }
            let help = ask(tool, "--help").unwrap();
            assert!(help.contains(tool.native), "{help}");
            let (supported, refused) = help.split_once("Not supported:").unwrap_or((&help, ""));
            for option in tool.options {
                let section = option.unsupported.map_or(supported, |_| refused);
                let name = format!("--{}", option.long[0]);
                assert!(section.contains(&name), "{} {name}", tool.name);
            }
        }
    }

    #[test]
    fn no_tool_has_two_options_of_one_name() {
        for tool in TOOLS {
            let mut seen = std::collections::BTreeSet::new();
            for option in tool.options {
                let short = (option.short != ' ').then(|| format!("-{}", option.short));
                let long = option.long.iter().map(|name| format!("--{name}"));
                for name in long.chain(short) {
                    assert!(seen.insert(name.clone()), "{} {name}", tool.name);
                }
            }
        }
    }

    #[test]
    fn a_value_is_not_a_request_for_help() {
        let tool = tool("crm_attribute");
        assert_eq!(ask(tool, "-n flags -v --help"), None);
        assert_eq!(ask(tool, "-n flags -v --version"), None);
        assert!(ask(tool, "--no-such-option --help").is_some());
    }

    #[test]
    fn a_usage_error_names_the_native_command() {
        let said = with_hint(tool("crm_node"), crate::cluster::usage("unknown option -x"));
        assert_eq!(
            said.err,
            "unknown option -x\nsee `crm_node --help`, or the native `quorate status`"
        );
    }
}
