//! Runs a verb on one of the site's hosts, with copies of the local files that it names.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_client::error::{Error, ErrorCode, Exit, Result};

use super::{MARKER, Relay, Workstation, command, skip_login};
use crate::ticker::Ticker;

/// The copies go with the verb, also if the connection is lost. The directory of the files that it writes stays until they are fetched.
const SCRIPT: &str = r#"trap 'rm -rf "$0/in"' EXIT; trap 'exit 130' HUP INT TERM; [ ! -d "$0/out" ] || cd "$0/out"; quorate "$@""#;

/// A verb that works on a host's own files.
#[derive(Debug)]
pub struct Forwarded {
    /// The command line after the program's name.
    pub words: Vec<String>,
    /// The local files and directories that it reads, as the command line has them.
    pub inputs: Vec<PathBuf>,
    /// It writes files into its working directory, which belong here.
    pub has_outputs: bool,
    /// The one new file that it writes, as the command line has it.
    pub output: Option<PathBuf>,
    /// It concerns one host, so the operator must name that.
    pub needs_host: bool,
}

/// The name of an input's copy. It keeps its own name, which messages show.
fn copy_of(number: usize, input: &Path) -> PathBuf {
    Path::new(&number.to_string()).join(input.file_name().unwrap_or("input".as_ref()))
}

fn with_copies(
    words: &[String],
    inputs: &[PathBuf],
    output: Option<&Path>,
    directory: &Path,
) -> Vec<String> {
    let copy = |value: &str| {
        if let Some(output) = output.filter(|output| output.as_os_str() == value) {
            return Some(output.file_name()?.to_string_lossy().into_owned());
        }
        let number = inputs.iter().position(|input| input.as_os_str() == value)?;
        Some(
            directory
                .join(copy_of(number, &inputs[number]))
                .to_string_lossy()
                .into_owned(),
        )
    };
    let option = |word: &str| {
        let (name, value) = word.split_once('=').filter(|_| word.starts_with("--"))?;
        Some(format!("{name}={}", copy(value)?))
    };
    words
        .iter()
        .map(|word| {
            copy(word)
                .or_else(|| option(word))
                .unwrap_or_else(|| word.clone())
        })
        .collect()
}

/// Returns the verb's exit code.
pub fn forward(site: &Workstation, verb: &Forwarded) -> Result<u8> {
    if verb.needs_host && site.on.is_none() {
        let help = "name it before the verb: --on HOST";
        return Err(
            Error::new(ErrorCode::Usage, "this verb concerns one host", help).exit(Exit::Usage),
        );
    }
    if let Some((input, error)) = verb
        .inputs
        .iter()
        .find_map(|input| Some((input, input.metadata().err()?)))
    {
        let help = "with --site, the files are on this machine; for one on a host, log in there";
        return Err(Error::new(
            ErrorCode::Io,
            format!("cannot read {}: {error}", input.display()),
            help,
        ));
    }
    if let Some(output) = verb.output.as_ref().filter(|output| output.exists()) {
        return Err(Error::new(
            ErrorCode::FileExists,
            format!("{} exists", output.display()),
            "name a new file",
        ));
    }
    let host = site.chosen_host()?;
    let failed = |what: &str, cause: String| {
        Error::new(
            ErrorCode::ProgramFailed,
            format!("cannot {what} {host}: {cause}"),
            "",
        )
    };
    let run = |script: &str| {
        site.hosts
            .run(&host, script)
            .map_err(|error| failed("run commands on", error.message))
    };
    let make = format!(
        "made=$(mktemp -d /var/tmp/quorate-site.XXXXXX); mkdir \"$made/in\" {}; echo \"$made\"",
        if verb.has_outputs {
            "\"$made/out\""
        } else {
            ""
        }
    );
    let directory = PathBuf::from(run(&make)?.trim());
    let words = with_copies(
        &verb.words,
        &verb.inputs,
        verb.output.as_deref(),
        &directory.join("in"),
    );
    let result = upload(site, &host, &directory, &verb.inputs)
        .map_err(|error| failed("copy the files to", error.to_string()))
        .and_then(|()| {
            execute(site, &host, &directory, &words)
                .map_err(|error| failed("run the verb on", error.to_string()))
        });
    if verb.has_outputs && result.is_ok() {
        // The directory stays, because the verb may not make these files again.
        download(
            site,
            &host,
            &directory,
            &Path::new(".").join(
                verb.output
                    .as_deref()
                    .and_then(Path::parent)
                    .unwrap_or("".as_ref()),
            ),
        )
        .map_err(|error| {
            failed(
                &format!("fetch the files in {}/out from", directory.display()),
                error.to_string(),
            )
        })?;
    }
    // The verb may have taken its host away.
    let _ = run(&quorate_shell::join([
        "rm",
        "-rf",
        &directory.to_string_lossy(),
    ]));
    result
}

fn upload(site: &Workstation, host: &str, directory: &Path, inputs: &[PathBuf]) -> io::Result<()> {
    if inputs.is_empty() {
        return Ok(());
    }
    let _ticker = Ticker::start(&format!("copying the files to {host}"));
    let words = site.words(
        host,
        &[
            "tar",
            "-x",
            "--no-same-owner",
            "-C",
            &directory.join("in").to_string_lossy(),
        ],
    );
    let mut child = command(&words)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()?;
    let mut archive = tar::Builder::new(child.stdin.take().expect("it is piped"));
    let written = inputs
        .iter()
        .enumerate()
        .try_for_each(|(number, input)| match input.is_dir() {
            true => archive.append_dir_all(copy_of(number, input), input),
            false => archive.append_path_with_name(input, copy_of(number, input)),
        });
    let written = written.and_then(|()| archive.into_inner().map(drop));
    let status = child.wait()?;
    written.and(
        status
            .success()
            .then_some(())
            .ok_or_else(|| io::Error::other(format!("tar failed ({status})"))),
    )
}

fn execute(
    site: &Workstation,
    host: &str,
    directory: &Path,
    arguments: &[String],
) -> io::Result<u8> {
    let has_terminal = io::stdin().is_terminal() && io::stdout().is_terminal();
    let script = if has_terminal {
        SCRIPT.to_owned()
    } else {
        format!("echo {}; {SCRIPT}", MARKER.trim())
    };
    let directory = directory.to_string_lossy();
    let remote = Vec::from_iter(
        ["sh", "-c", &script, &directory]
            .into_iter()
            .chain(arguments.iter().map(String::as_str)),
    );
    let mut words = site.words(host, &remote);
    // With a terminal on the host, the verb can ask, show its progress, and be interrupted.
    if let Some(flag) = words
        .iter_mut()
        .find(|word| *word == "-T")
        .filter(|_| has_terminal)
    {
        "-qt".clone_into(flag);
    }
    let mut child = command(&words)
        .stdout(if has_terminal {
            Stdio::inherit()
        } else {
            Stdio::piped()
        })
        .spawn()?;
    if let Some(mut output) = child.stdout.take() {
        // ssh reports its own failure, and a reader may leave early.
        let _ = skip_login(&mut output).and_then(|()| io::copy(&mut output, &mut io::stdout()));
    }
    Ok(
        match child
            .wait()?
            .code()
            .and_then(|code| u8::try_from(code).ok())
        {
            None | Some(u8::MAX) => Exit::NoDaemon as u8,
            Some(code) => code,
        },
    )
}

fn download(
    site: &Workstation,
    host: &str,
    directory: &Path,
    destination: &Path,
) -> io::Result<()> {
    let script = format!(
        "echo {}; cd \"$0/out\" && ls | tar -c --verbatim-files-from --files-from -",
        MARKER.trim()
    );
    let words = site.words(host, &["sh", "-c", &script, &directory.to_string_lossy()]);
    let mut child = command(&words)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut output = child.stdout.take().expect("it is piped");
    let unpacked = skip_login(&mut output).and_then(|()| {
        let mut archive = tar::Archive::new(output);
        archive.set_overwrite(false);
        archive.unpack(destination)
    });
    child.wait().and(unpacked)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_local_file_is_replaced_with_its_copy() {
        let words = [
            "database",
            "import",
            "old/shop.sql.gz",
            "new/shop.sql.gz",
            "--passwords=/p.toml",
            "--database",
            "shop=p.toml",
        ]
        .map(str::to_owned);
        let inputs = ["old/shop.sql.gz", "new/shop.sql.gz", "/p.toml"].map(PathBuf::from);
        assert_eq!(
            with_copies(&words, &inputs, None, Path::new("/in")).join(" "),
            "database import /in/0/shop.sql.gz /in/1/shop.sql.gz --passwords=/in/2/p.toml --database shop=p.toml"
        );
    }
}
