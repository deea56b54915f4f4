//! Every option that an installed agent gives a tool is known to it: `docs/reference/agent-tools.md` has them all.

use super::options::Opt;
use super::{attrd_updater, attribute, cibadmin, crm_failcount, crm_mon, crm_node, crm_resource};

/// What a tool says to an option that it does not know; nothing if it knows it.
fn refusal(tool: &str, option: &str) -> Option<String> {
    let known: &'static [Opt] = match tool {
        "attrd_updater" => attrd_updater::OPTIONS,
        // Both add what an agent's environment says, and hand the rest on.
        "crm_attribute" | "crm_master" | "crm_standby" | "ocf_promotion_score" => {
            attribute::OPTIONS
        }
        "cibadmin" => cibadmin::OPTIONS,
        "crm_failcount" => crm_failcount::OPTIONS,
        "crm_node" => crm_node::OPTIONS,
        "crm_resource" => crm_resource::OPTIONS,
        "crm_mon" | "crm_mon_no_validation" => crm_mon::OPTIONS,
        "crm_simulate" => return crate::simulate::refusal(option),
        other => return Some(format!("there is no {other}")),
    };
    let is_named = |known: &Opt| match option.strip_prefix("--") {
        Some(long) => known.long.contains(&long.split('=').next().unwrap_or(long)),
        None => option.chars().nth(1) == Some(known.short),
    };
    (!known.iter().any(is_named)).then(|| format!("{tool} has no option {option}"))
}

#[test]
fn every_option_of_an_installed_agent_is_known() {
    let page = include_str!("../../../docs/reference/agent-tools.md");
    let mut count = 0;
    for row in page.lines().filter(|line| line.starts_with("| ")).skip(1) {
        let cells: Vec<&str> = row.split('|').map(str::trim).collect();
        let (agent, tool, options) = (cells[1], cells[2], cells[3]);
        let answering: &[&str] = match tool {
            // Words of the agents' library.
            "ocf_promotion_score" => &["crm_attribute", "crm_master"],
            "crm_mon_no_validation" => &["cibadmin", "crm_mon"],
            _ => &[tool],
        };
        for name in answering {
            assert!(super::by_name(name).is_some(), "{agent} calls {name}");
        }
        for option in options
            .split_whitespace()
            .map(|word| word.trim_matches('`'))
        {
            count += 1;
            if let Some(said) = refusal(tool, option) {
                panic!("{agent} calls {tool} {option}: {said}");
            }
        }
    }
    assert!(count > 100, "the page has options: {count}");
}

#[test]
fn an_option_that_is_not_known_fails() {
    for tool in [
        "attrd_updater",
        "crm_attribute",
        "cibadmin",
        "crm_failcount",
        "crm_node",
        "crm_resource",
        "crm_mon",
        "crm_simulate",
    ] {
        for option in ["--no-such-option", "-\u{e9}"] {
            assert!(refusal(tool, option).is_some(), "{tool} {option}");
        }
    }
}
