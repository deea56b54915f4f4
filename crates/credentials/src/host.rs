//! Renews the credentials of this host, and has its services load them.

use std::collections::BTreeMap;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::{Deserialize, Serialize};

use crate::authority::Authority;
use crate::certificate::{self, Facts};
use crate::token_keys::{Edit, Goal, Schedule, Stored};
use crate::{DAY_S, Result};

/// A certificate with less time left should have been replaced.
const OVERDUE_WITHIN_S: i64 = 20 * DAY_S;
/// The renewal has had several chances by then.
const KEYS_OVERDUE_AFTER_S: i64 = 3600;
const RELOAD_LIMIT_S: &str = "180";

/// The settings, which `quorate up` writes.
#[derive(Serialize, Deserialize)]
pub struct Config {
    /// Where it notes what each service has loaded. A reboot may empty it.
    pub state_directory: PathBuf,
    /// Absent without TLS.
    pub tls: Option<Tls>,
    /// Absent without Keystone.
    pub token_keys: Option<TokenKeys>,
}

/// The certificates of a host.
#[derive(Serialize, Deserialize)]
pub struct Tls {
    /// The signing CA, with its key.
    pub issuer: PathBuf,
    /// The CAs that the services trust.
    pub trusted: PathBuf,
    /// The names and addresses of this host.
    pub names: Vec<String>,
    /// The operator's certificate of the public APIs, which is only watched.
    pub public: Option<PathBuf>,
    /// By the name in `status`.
    pub services: BTreeMap<String, Service>,
}

/// A service with a certificate of its own.
#[derive(Serialize, Deserialize)]
pub struct Service {
    /// The certificate and its key.
    pub file: PathBuf,
    /// The group that may read it.
    pub group: String,
    /// A command that makes the service read its files again. It succeeds if the service does not run.
    pub reload: Vec<String>,
}

/// Keystone's keys.
#[derive(Serialize, Deserialize)]
pub struct TokenKeys {
    /// Keystone's key repository. New files get its owner.
    pub directory: PathBuf,
    /// Which key applies when.
    pub schedule: Schedule,
}

/// What to do.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// Change nothing.
    pub is_check: bool,
    /// Replace certificates that are not due yet.
    pub is_forced: bool,
    /// Only make Keystone accept the keys of the schedule.
    pub only_accepts: bool,
}

/// When a credential stops working, in Unix time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiry {
    /// From then on it is a problem that it has not been replaced.
    pub overdue_s: i64,
    /// Its end.
    pub ends_s: i64,
}

/// What came of one run. A failure of one credential does not stop the others.
#[derive(Debug, Default)]
pub struct Outcome {
    /// What was done, or would be.
    pub changes: Vec<String>,
    /// By the credential's name.
    pub expiries: BTreeMap<String, Expiry>,
    /// What has failed.
    pub errors: Vec<String>,
}

struct Renewal<'a> {
    config: &'a Config,
    options: Options,
    now_s: i64,
    outcome: Outcome,
}

/// Renews what is due. It waits for another run to end.
pub fn renew(config: &Config, options: Options, now_s: i64) -> Outcome {
    let mut renewal = Renewal {
        config,
        options,
        now_s,
        outcome: Outcome::default(),
    };
    // Keys come first, and also without the lock: they need no other service.
    let lock = lock(&config.state_directory);
    if let Some(keys) = config
        .token_keys
        .as_ref()
        .filter(|it| it.directory.exists())
    {
        renewal.attempt("token-keys", |it| it.token_keys(keys));
    }
    if let Some(tls) = config.tls.as_ref().filter(|_| !options.only_accepts) {
        renewal.attempt("ca", |_| read_authority(tls)?.facts().map(expiry));
        for (name, service) in &tls.services {
            renewal.attempt(name, |it| it.certificate(tls, name, service));
        }
        if let Some(file) = &tls.public {
            renewal.attempt("public-api", |_| {
                match certificate::with_key(&read(file)?)? {
                    facts if facts.begins_s > now_s => {
                        Err(format!("{} is not valid yet", file.display()))
                    }
                    facts => Ok(expiry(facts)),
                }
            });
        }
    }
    renewal.outcome.errors.extend(lock.err());
    renewal.outcome
}

impl Renewal<'_> {
    fn attempt(&mut self, name: &str, work: impl FnOnce(&mut Self) -> Result<Expiry>) {
        match work(self) {
            Ok(expiry) => drop(self.outcome.expiries.insert(name.to_owned(), expiry)),
            Err(error) => self.outcome.errors.push(format!("{name}: {error}")),
        }
    }

    fn change(&mut self, what: String, work: impl FnOnce() -> Result<()>) -> Result<()> {
        if !self.options.is_check {
            work()?;
        }
        self.outcome.changes.push(what);
        Ok(())
    }

    fn certificate(&mut self, tls: &Tls, name: &str, service: &Service) -> Result<Expiry> {
        let (authority, group) = (read_authority(tls)?, group_id(&service.group)?);
        let issuer = authority.facts()?;
        let mut text = read(&service.file).unwrap_or_default();
        let is_current = certificate::with_key(&text)
            .is_ok_and(|facts| facts.is_current(&issuer, &tls.names, self.now_s));
        let is_readable = service.file.metadata().is_ok_and(|it| it.gid() == group);
        if !is_current || !is_readable || self.options.is_forced {
            text = authority.issue(&tls.names, self.now_s)?;
            self.change(format!("{name}: renew the certificate"), || {
                replace(&service.file, &text, (None, group), 0o640)
            })?;
        }
        let record = self.config.state_directory.join(name);
        let version = certificate::split(&text).concat() + &read(&tls.trusted)?;
        if read(&record).ok().as_ref() != Some(&version) {
            self.change(format!("{name}: load the certificates"), || {
                run(&service.reload)?;
                fs::write(&record, version).map_err(cannot("write", &record))
            })?;
        }
        certificate::with_key(&text).map(expiry)
    }

    fn token_keys(&mut self, keys: &TokenKeys) -> Result<Expiry> {
        let TokenKeys {
            directory,
            schedule,
        } = keys;
        let goal = match self.options.only_accepts {
            true => Goal::Accept,
            false => Goal::Follow,
        };
        let stored = stored_keys(directory).map_err(cannot("read", directory))?;
        let owner = directory.metadata().map_err(cannot("read", directory))?;
        let path = |number: &u64| directory.join(number.to_string());
        let apply = |edit: &Edit| match edit {
            Edit::Write(number, key) => {
                replace(&path(number), key, (Some(owner.uid()), owner.gid()), 0o600)
            }
            Edit::Remove(number) => {
                fs::remove_file(path(number)).map_err(cannot("remove", &path(number)))
            }
        };
        let edits = schedule.edits(&stored, self.now_s, goal);
        if !edits.is_empty() {
            let what = "token-keys: rotate the keys".to_owned();
            self.change(what, || edits.iter().try_for_each(apply))?;
        }
        Ok(Expiry {
            overdue_s: schedule.next_s(self.now_s) + KEYS_OVERDUE_AFTER_S,
            ends_s: schedule.ends_s(self.now_s),
        })
    }
}

#[allow(clippy::needless_pass_by_value, reason = "it is passed to `map`")]
fn expiry(facts: Facts) -> Expiry {
    Expiry {
        overdue_s: facts.ends_s - OVERDUE_WITHIN_S,
        ends_s: facts.ends_s,
    }
}

fn cannot(verb: &'static str, path: &Path) -> impl Fn(io::Error) -> String + use<> {
    let path = path.to_owned();
    move |error| format!("cannot {verb} {}: {error}", path.display())
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(cannot("read", path))
}

fn read_authority(tls: &Tls) -> Result<Authority> {
    let damaged = || format!("{} is damaged", tls.issuer.display());
    Authority::from_pem(&read(&tls.issuer)?).ok_or_else(damaged)
}

fn lock(directory: &Path) -> Result<File> {
    let lock = || {
        fs::create_dir_all(directory)?;
        let file = File::open(directory)?;
        file.lock().map(|()| file)
    };
    lock().map_err(cannot("lock", directory))
}

fn stored_keys(directory: &Path) -> io::Result<Vec<Stored>> {
    let mut all = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        // Keystone's user can write here, so a link must not make this read another file.
        let metadata = entry.metadata()?;
        if let Ok(number) = entry.file_name().to_string_lossy().parse::<u32>()
            && metadata.is_file()
        {
            all.push(Stored {
                number: number.into(),
                key: fs::read_to_string(entry.path())?.trim().to_owned(),
                written_s: metadata.mtime(),
            });
        }
    }
    Ok(all)
}

/// A reader sees the former content or the new one, also after a power cut or with a full disk.
fn replace(path: &Path, text: &str, (user, group): (Option<u32>, u32), mode: u32) -> Result<()> {
    let directory = path.parent().unwrap_or(Path::new("/"));
    let replace = || {
        let mut new = tempfile::NamedTempFile::new_in(directory)?;
        fchown(new.as_file(), user, Some(group))?;
        new.as_file()
            .set_permissions(Permissions::from_mode(mode))?;
        new.write_all(text.as_bytes())?;
        new.as_file().sync_all()?;
        new.persist(path)?;
        File::open(directory)?.sync_all()
    };
    replace().map_err(cannot("write", path))
}

fn group_id(name: &str) -> Result<u32> {
    let line = run(&["getent", "group", name]).unwrap_or_default();
    let id = line.split(':').nth(2).and_then(|id| id.parse().ok());
    id.ok_or_else(|| format!("the group `{name}` does not exist"))
}

fn run(words: &[impl AsRef<std::ffi::OsStr>]) -> Result<String> {
    let mut command = Command::new("timeout");
    command
        .args(["--kill-after=10", RELOAD_LIMIT_S])
        .args(words);
    let output = command.stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("cannot run a command: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let text = String::from_utf8_lossy(&output.stderr);
    let reason = text.lines().find(|line| !line.trim().is_empty());
    let reason = String::from_iter(reason.unwrap_or("no answer").chars().take(200));
    Err(format!("the service has not loaded its files: {reason}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 20_000 * DAY_S;

    /// Its service counts its reloads in `reloads`, and fails while `broken` exists.
    fn host(directory: &Path) -> Config {
        let authority = Authority::generate(NOW).unwrap();
        let path = |name: &str| directory.join(name);
        fs::write(path("issuer"), authority.pem()).unwrap();
        fs::write(path("trusted"), authority.certificate_pem()).unwrap();
        let script =
            "cd \"$0\"; if [ -e broken ]; then echo refused >&2; exit 1; fi; echo >>reloads";
        let service = Service {
            file: path("own"),
            group: run(&["id", "-g"]).unwrap().trim().to_owned(),
            reload: ["sh", "-c", script, directory.to_str().unwrap()]
                .map(String::from)
                .into(),
        };
        Config {
            state_directory: path("state"),
            tls: Some(Tls {
                issuer: path("issuer"),
                trusted: path("trusted"),
                names: vec!["c1".into()],
                public: None,
                services: [("database".to_owned(), service)].into(),
            }),
            token_keys: None,
        }
    }

    #[test]
    fn a_service_reloads_once_for_each_change_and_again_after_a_failure() {
        let directory = tempfile::tempdir().unwrap();
        let (config, path) = (host(directory.path()), |name| directory.path().join(name));
        let on = |day: i64| renew(&config, Options::default(), NOW + day * DAY_S);
        let reloads = || read(&path("reloads")).unwrap().len();
        let check = Options {
            is_check: true,
            ..Options::default()
        };
        assert_eq!(renew(&config, check, NOW).changes.len(), 2);
        assert!(!path("own").exists());

        assert_eq!(on(0).expiries["database"].ends_s, NOW + 90 * DAY_S);
        assert_eq!((on(29).changes.len(), reloads()), (0, 1));

        fs::write(path("broken"), "").unwrap();
        let failed = on(30);
        assert!(failed.errors[0].ends_with("refused") && !failed.expiries.contains_key("database"));
        fs::remove_file(path("broken")).unwrap();
        assert_eq!(on(31).expiries["database"].ends_s, NOW + 120 * DAY_S);
        assert_eq!(reloads(), 2);

        fs::write(path("trusted"), "more").unwrap();
        assert_eq!((on(31).changes.len(), reloads()), (1, 3));
    }
}
