//! Reads a site file together with the files that it names.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use quorate_client::configure::{read_file, replace, write_new_private};
use quorate_client::error::{Error, ErrorCode, Exit, Result};
use quorate_client::reader::Source;
use quorate_model::crm;
use quorate_model::diag::{Code, Severity};
use quorate_site::ErrorKind;
use quorate_site::file::Site;
use quorate_site::host::Access;
use quorate_site::secrets::{Entry, Secrets};

/// A site's error as a verb's.
#[allow(clippy::needless_pass_by_value, reason = "it is given to `map_err`")]
pub fn site_error(error: quorate_site::Error) -> Error {
    let (code, exit) = match error.kind {
        ErrorKind::Input => (ErrorCode::InvalidFile, Exit::Configuration),
        ErrorKind::Failed | ErrorKind::Diagnosed => (ErrorCode::SetUpFailed, Exit::Failed),
        ErrorKind::NotConfirmed => (ErrorCode::NotConfirmed, Exit::NotConfirmed),
    };
    Error::new(code, &error.message, error.advice()).exit(exit)
}

/// How to reach other hosts.
#[derive(Debug, Clone, clap::Args)]
pub struct AccessArgs {
    /// Command prefix for running commands on a host, in place of ssh; `{node}` is replaced with its name.
    #[arg(long, value_name = "COMMAND")]
    via: Option<String>,
    /// Configuration file for ssh.
    #[arg(long, value_name = "FILE", conflicts_with = "via")]
    ssh_config: Option<PathBuf>,
    /// Run commands on the hosts with `sudo -n`. Over ssh, a user other than root does so by default.
    #[arg(long)]
    sudo: bool,
}

impl From<AccessArgs> for Access {
    fn from(args: AccessArgs) -> Self {
        Self {
            via: args.via,
            ssh_config: args.ssh_config,
            uses_sudo: args.sudo,
        }
    }
}

/// Whether secrets that had to be generated are saved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewSecrets {
    /// They are appended to the secrets file.
    Save,
    /// They last for this command only.
    Discard,
}

/// A site with everything that it refers to.
pub struct SiteFiles {
    /// The site file.
    pub site: Site,
    /// Its secrets.
    pub secrets: Secrets,
    /// The text of its `configuration` file.
    pub configuration: Option<String>,
    /// The path of that file.
    pub configuration_path: Option<PathBuf>,
}

impl SiteFiles {
    /// Reads and validates all files.
    pub fn read(path: &Path, new_secrets: NewSecrets) -> Result<Self> {
        let source = Source::read(path)?;
        let mut site = Site::parse(&source.name, source.exact_text()?).map_err(site_error)?;
        let others_secrets = add_other_site(&mut site, path)?;
        for warning in site.warning().into_iter().chain(site.address_warning()) {
            eprintln!("warning: {warning}");
        }
        let configuration_path = site.configuration.as_ref().map(|name| beside(path, name));
        let configuration = configuration_path.as_deref().map(own_configuration);
        let configuration = configuration.transpose()?;
        let mut secrets = match &site.secrets {
            Some(name) => secrets(
                &site,
                &beside(path, name),
                others_secrets.as_deref(),
                new_secrets,
            )?,
            None => {
                let mut none = Secrets::default();
                let is_needed = !none.generate_missing(&site).is_empty();
                if is_needed || none.require_given(&site, "").is_err() {
                    let help = "add secrets = \"FILE\" above the first table";
                    let message = format!("{} names no secrets file", source.name);
                    return Err(
                        Error::new(ErrorCode::InvalidFile, message, help).exit(Exit::Configuration)
                    );
                }
                none
            }
        };
        add_api_certificate(&site, path, &mut secrets)?;
        Ok(Self {
            site,
            secrets,
            configuration,
            configuration_path,
        })
    }

    /// The file with Pacemaker's configuration as `import` read it, if there is one.
    pub fn imported_path(&self) -> Option<PathBuf> {
        let path = self.configuration_path.as_deref().map(imported_path);
        path.filter(|path| path.exists())
    }
}

/// Where `import` keeps an unedited copy beside a configuration file, for `up --adopt` to compare with Pacemaker's.
pub fn imported_path(configuration: &Path) -> PathBuf {
    configuration.with_extension("imported")
}

/// A path that is relative to the directory of `file`.
pub fn beside(file: &Path, name: &str) -> PathBuf {
    file.parent().unwrap_or(Path::new("")).join(name)
}

/// Creates files with mode 0600, unless one of them exists.
pub fn create_all(files: &[(&Path, &str)]) -> Result<()> {
    if let Some((path, _)) = files
        .iter()
        .find(|(path, _)| path.symlink_metadata().is_ok())
    {
        let help = "move it away, or choose another name with --output";
        return Err(Error::new(
            ErrorCode::FileExists,
            format!("{} already exists", path.display()),
            help,
        ));
    }
    let create = |(path, text): &(&Path, &str)| {
        write_new_private(path, text).map_err(|e| unwritable(path, &e))
    };
    files.iter().try_for_each(create)
}

/// The error for a file that cannot be written.
pub fn unwritable(path: &Path, error: &std::io::Error) -> Error {
    let help = "check that its directory exists and is writable";
    Error::new(
        ErrorCode::Io,
        format!("cannot write {}: {error}", path.display()),
        help,
    )
}

/// Reads the file that `[other_site]` names. Returns the path of that site's secrets.
fn add_other_site(site: &mut Site, path: &Path) -> Result<Option<PathBuf>> {
    let Some(settings) = &site.other_site else {
        return Ok(None);
    };
    let path = beside(path, &settings.file);
    let source = Source::read(&path).map_err(|error| {
        let help =
            "correct `file` in [other_site]; `quorate blueprint` writes the file of a new site";
        Error::new(ErrorCode::InvalidFile, error.reason, help).exit(Exit::Configuration)
    })?;
    let other = Site::parse(&source.name, source.exact_text()?).map_err(site_error)?;
    let secrets = other.secrets.as_ref().map(|name| beside(&path, name));
    site.pair_with(other).map_err(site_error)?;
    Ok(secrets)
}

fn add_api_certificate(site: &Site, path: &Path, secrets: &mut Secrets) -> Result<()> {
    let settings = site.security.iter();
    let names = settings.flat_map(|it| it.api_certificate.iter().chain(&it.api_key));
    let sources = names.map(|name| Source::read(&beside(path, name)));
    let sources = sources.collect::<Result<Vec<_>>>()?;
    if sources.is_empty() {
        return Ok(());
    }
    let files = Vec::from_iter(sources.iter().map(|it| it.name.as_str())).join(" and ");
    let text = Vec::from_iter(sources.iter().map(|it| it.text.as_str())).join("\n");
    secrets
        .add_api_certificate(site, &files, &text)
        .map_err(site_error)
}

/// The merge works on statements, so a statement that cannot be parsed would be dropped silently.
fn own_configuration(path: &Path) -> Result<String> {
    let text = read_file(path, "", false)?;
    let (_, findings) = crm::parse(&text);
    // A constraint may refer to a generated resource. `site_check` has those too.
    let is_syntax = |code| code != Code::UndefinedReference;
    match findings
        .iter()
        .find(|f| f.severity == Severity::Error && is_syntax(f.code))
    {
        None => Ok(text),
        Some(finding) => {
            let line = 1 + text[..finding.span.map_or(0, |span| span.start)]
                .matches('\n')
                .count();
            let message = format!("{}:{line}: {}", path.display(), finding.message);
            let help = format!("`quorate check {}` shows all errors", path.display());
            Err(Error::new(ErrorCode::InvalidFile, message, help).exit(Exit::Configuration))
        }
    }
}

/// Runs a command of the secrets file. It keeps the terminal, so that it can ask for a passphrase.
fn first_line_of(line: &str, file: &Path) -> std::result::Result<String, String> {
    use std::os::unix::fs::MetadataExt;
    let is_own = file
        .metadata()
        .is_ok_and(|file| [0, rustix::process::geteuid().as_raw()].contains(&file.uid()));
    if !is_own {
        return Err("its command is not run, because the file belongs to another user".to_owned());
    }
    let mut command = std::process::Command::new("sh");
    command
        .args(["-c", line])
        .current_dir(beside(file, "."))
        .stdin(std::process::Stdio::inherit())
        .stderr(std::process::Stdio::inherit());
    let output = command
        .output()
        .map_err(|error| format!("cannot run sh: {error}"))?;
    match String::from_utf8(output.stdout) {
        _ if !output.status.success() => Err(format!("its command has failed ({})", output.status)),
        Ok(text) => Ok(text.lines().next().unwrap_or_default().to_owned()),
        Err(_) => Err("its command's output is not UTF-8".to_owned()),
    }
}

fn secrets_file(path: &Path) -> Result<Source> {
    // Generating a lost file again would replace every password of a running site.
    let source = Source::read(path).map_err(|error| {
        let help = "restore it from your copy; for a new site, create it empty with mode 0600";
        Error::new(ErrorCode::InvalidFile, error.reason, help).exit(Exit::Configuration)
    })?;
    if path
        .metadata()
        .is_ok_and(|file| file.permissions().mode() & 0o077 != 0)
    {
        let message = format!("other users can read {}", source.name);
        return Err(Error::new(
            ErrorCode::InvalidFile,
            message,
            format!("run `chmod 600 {}`", source.name),
        )
        .exit(Exit::Configuration));
    }
    Ok(source)
}

/// The value of an entry in the secrets file at `path`.
fn resolve(entry: Entry, path: &Path) -> std::result::Result<String, String> {
    match entry {
        Entry::Value(value) => Ok(value),
        Entry::File { file } => {
            let source = Source::read(&beside(path, &file)).map_err(|error| error.reason)?;
            let text = source.exact_text().map_err(|error| error.reason)?;
            Ok(text.lines().next().unwrap_or_default().to_owned())
        }
        Entry::Command { command } => first_line_of(&command, path),
        Entry::Environment { env } => {
            std::env::var(&env).map_err(|_| format!("the environment variable {env} is not set"))
        }
    }
}

/// `others` is the secrets file of the second site.
fn secrets(
    site: &Site,
    path: &Path,
    others: Option<&Path>,
    new_secrets: NewSecrets,
) -> Result<Secrets> {
    let source = secrets_file(path)?;
    let text = source.exact_text()?;
    let mut secrets =
        Secrets::parse(&source.name, text, |entry| resolve(entry, path)).map_err(site_error)?;
    secrets
        .require_given(site, &source.name)
        .map_err(site_error)?;
    let mut added = String::new();
    if let Some(others) = others {
        let source = secrets_file(others)?;
        added = secrets
            .share(&source.name, source.exact_text()?, |entry| {
                resolve(entry, others)
            })
            .map_err(site_error)?;
    }
    added += &secrets.generate_missing(site);
    if !added.is_empty() && new_secrets == NewSecrets::Save {
        replace(path, &format!("{}\n{added}", text.trim_end()))
            .map_err(|e| unwritable(path, &e))?;
    }
    Ok(secrets)
}
