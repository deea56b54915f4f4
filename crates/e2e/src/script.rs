//! Runs bash on a lab host, with the functions of `host.sh`, `faults.sh` and `soak.sh`.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_lab::{Host, LabError, Link, VIRTUAL_ADDRESS};

use crate::wait::failure;

/// What a command can do, beside the programs of its host.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Library {
    Checks,
    Faults,
    Soak,
}

/// Runs `line`, and returns its output. It gets `variables`, `$address`, and its host's service address as `$own`.
pub(crate) fn run(
    host: &Host,
    library: Library,
    line: &str,
    variables: &BTreeMap<String, String>,
    limit: Duration,
) -> Result<String, LabError> {
    let functions = match library {
        Library::Checks => "",
        Library::Faults => include_str!("../assets/faults.sh"),
        Library::Soak => include_str!("../assets/soak.sh"),
    };
    let script = [include_str!("../assets/host.sh"), functions, line].join("\n");
    let mut words = vec![
        "env".to_owned(),
        format!("address={VIRTUAL_ADDRESS}"),
        format!("own={}", host.address(Link::Service)),
    ];
    words.extend(
        variables
            .iter()
            .map(|(name, value)| format!("{name}={value}")),
    );
    // In the environment, `pgrep -f` does not find the script's own text.
    words.push(format!("script={script}"));
    let limit = limit.as_secs().to_string();
    let shell = ["bash", "-c", r#"export -n script; eval "$script""#];
    words.extend(
        ["timeout", &limit]
            .iter()
            .chain(&shell)
            .map(|word| (*word).to_owned()),
    );
    let output = host.output(words)?;
    let [printed, errors] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    match output.status.success() {
        true => Ok(printed.into_owned()),
        false => Err(failure(format!(
            "`{line}` failed on {} ({}): {}{}",
            host.name(),
            output.status,
            printed.trim(),
            errors.trim()
        ))),
    }
}

/// Runs a function of `soak.sh`.
pub fn soak_script(host: &Host, function: &str) -> Result<String, LabError> {
    let limit = Duration::from_secs(300);
    run(host, Library::Soak, function, &BTreeMap::new(), limit)
}
