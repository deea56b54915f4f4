//! `--site`: which verbs run here, and which on a host.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};

use clap::ArgMatches;
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_operations::workstation::{Forwarded, Workstation};
use quorate_site::file::Site;
use quorate_site::host::Access;
use quorate_site::up::Operated;

use crate::site_files::{AccessArgs, site_error};

/// They work on the files of the database's writer, or of any server.
const ON_A_SERVER: [&str; 8] = [
    "database",
    "notify",
    "agent",
    "watch",
    "certificate",
    "token",
    "client",
    "tool",
];
/// They work on the files of the host that the operator names.
const ON_ONE_HOST: [&str; 8] = [
    "renew",
    "init",
    "join",
    "leave",
    "recover",
    "run",
    "clustercheck",
    "connections",
];
/// They ask no daemon, or read the site file themselves.
const WITHOUT_DAEMON: [&str; 8] = [
    "up",
    "render",
    "connect",
    "blueprint",
    "import",
    "lab",
    "completions",
    "man-pages",
];
/// The arguments of those verbs that name a file to read.
const INPUTS: [&str; 6] = [
    "dump",
    "password_file",
    "ca",
    "passwords",
    "keystone",
    "key_file",
];

/// The site that this process operates. The context owns it, so that the directory of ssh's sockets is removed at the end.
static SELECTED: OnceLock<Weak<Workstation>> = OnceLock::new();

/// The options before the verb that go with `--site`.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "With --site, before the verb")]
pub struct SiteArgs {
    /// Use this host, in the place of the database's writer or of any server.
    #[arg(long, value_name = "HOST")]
    on: Option<String>,
    #[command(flatten)]
    access: AccessArgs,
}

/// The site of `--site`, for a verb that needs more than its daemons.
pub fn selected() -> Result<Arc<Workstation>> {
    SELECTED.get().and_then(Weak::upgrade).ok_or_else(|| {
        Error::new(
            ErrorCode::Usage,
            "this needs the site file",
            "run it where you run `quorate up`, with --site FILE",
        )
        .exit(Exit::Usage)
    })
}

impl SiteArgs {
    /// `None` if the verb runs as it does without `--site`.
    pub fn select(self, file: Option<&Path>, verb: &str) -> Result<Option<Arc<Workstation>>> {
        let access = Access::from(self.access);
        let Some(file) = file.filter(|_| !WITHOUT_DAEMON.contains(&verb)) else {
            let help = "write these options after the verb, or add --site FILE";
            return match self.on.is_none() && access == Access::default() {
                true => Ok(None),
                false => Err(Error::new(
                    ErrorCode::Usage,
                    "--on and the options of the remote shell have no site to apply to",
                    help,
                )
                .exit(Exit::Usage)),
            };
        };
        let source = Source::read(file)?;
        let site = Site::parse(&source.name, source.exact_text()?).map_err(site_error)?;
        let access = Some(access)
            .filter(|given| *given != Access::default())
            .unwrap_or_else(|| Operated::remembered(file));
        let site = Arc::new(Workstation::new(
            Operated::new(site, access).map_err(site_error)?,
            file,
            self.on,
        )?);
        SELECTED.get_or_init(|| Arc::downgrade(&site));
        Ok(Some(site))
    }
}

/// The verb for a host, if it is one of those. `arguments` is the command line after the program's name.
pub fn forwarded(arguments: &[String], matches: &ArgMatches) -> Option<Forwarded> {
    let (verb, mut innermost) = matches.subcommand()?;
    if !ON_A_SERVER.contains(&verb) && !ON_ONE_HOST.contains(&verb) {
        return None;
    }
    while let Some((_, inner)) = innermost.subcommand() {
        innermost = inner;
    }
    let values = INPUTS
        .iter()
        .filter_map(|id| innermost.try_get_raw(id).ok()?)
        .flatten();
    let output = innermost
        .try_get_raw("output")
        .ok()
        .flatten()
        .and_then(|mut values| values.next())
        .map(PathBuf::from)
        .filter(|path| verb == "database" && path != Path::new("-"));
    Some(Forwarded {
        words: without_site_options(arguments),
        // Standard input reaches the host as it is.
        inputs: values
            .map(PathBuf::from)
            .filter(|path| path != Path::new("-") && path != Path::new("/dev/stdin"))
            .collect(),
        has_outputs: verb == "client" || output.is_some(),
        output,
        needs_host: ON_ONE_HOST.contains(&verb),
    })
}

fn without_site_options(arguments: &[String]) -> Vec<String> {
    const WITH_VALUE: [&str; 4] = ["--site", "--on", "--via", "--ssh-config"];
    let (mut words, mut rest) = (Vec::new(), arguments.iter());
    while let Some(word) = rest.next() {
        match word.split_once('=') {
            _ if word == "--" => words.extend([word].into_iter().chain(&mut rest).cloned()),
            None if WITH_VALUE.contains(&word.as_str()) => drop(rest.next()),
            Some((name, _)) if WITH_VALUE.contains(&name) => {}
            _ if word == "--sudo" => {}
            _ => words.push(word.clone()),
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn of(line: &str) -> Option<Forwarded> {
        let words = Vec::from_iter(line.split(' ').map(str::to_owned));
        forwarded(&words[1..], &crate::Cli::command().get_matches_from(&words))
    }

    #[test]
    fn a_verb_for_a_host_keeps_its_own_words_and_names_its_files() {
        let import = of(
            "quorate --sudo --on db2 --yes database import --site=s.toml a.sql --passwords p.toml",
        )
        .unwrap();
        assert_eq!(
            import.words.join(" "),
            "--yes database import a.sql --passwords p.toml"
        );
        assert_eq!(import.inputs, ["a.sql", "p.toml"].map(PathBuf::from));
        assert!(
            of("quorate --site s.toml status").is_none()
                && of("quorate --site s.toml renew").unwrap().needs_host
        );
    }

    #[test]
    fn the_listed_verbs_exist() {
        let command = crate::Cli::command();
        for verb in [&ON_A_SERVER[..], &ON_ONE_HOST, &WITHOUT_DAEMON].concat() {
            assert!(command.find_subcommand(verb).is_some(), "{verb}");
        }
    }
}
