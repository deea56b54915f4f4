//! A destination with its key: everything is encrypted on the way in, and authenticated on the way out, by `age`.

use std::ffi::OsStr;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdout, Stdio};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::binlog::{Item, Reader, Sink, Transaction};
use crate::catalog::{self, Base, Catalog, End, FORMAT, Log, Name, Seal};
use crate::config::Destination;
use crate::store::{self, Listing, Store, Upload};
use crate::tool::{self, Tool};
use crate::{Error, ErrorKind, Result, cannot, now_ms, plan};

const BUFFER_BYTES: usize = 1 << 20;
const BEGINNING_BYTES: usize = 4096;
/// The limit of a file that is read into memory.
const SMALL_BYTES_MAX: u64 = 64 << 20;

/// Receives the number of bytes so far.
pub type Count<'a> = &'a (dyn Fn(u64) + Sync);

/// A destination with its key.
pub struct Archive {
    pub(crate) store: Box<dyn Store>,
    key_file: PathBuf,
    /// The public key of the first identity.
    recipient: String,
}

/// Copies until the end of the input or the first error.
fn pump(
    mut input: impl Read,
    count: Count<'_>,
    mut write: impl FnMut(&[u8]) -> Result,
) -> Result<Seal> {
    let (mut buffer, mut beginning, mut bytes) = (vec![0; BUFFER_BYTES], Vec::new(), 0);
    while let length @ 1.. = input.read(&mut buffer).map_err(Error::failed)? {
        beginning.extend_from_slice(&buffer[..length.min(BEGINNING_BYTES - beginning.len())]);
        write(&buffer[..length])?;
        bytes += length as u64;
        count(bytes);
    }
    let digest = ring::digest::digest(&ring::digest::SHA256, &beginning);
    Ok(Seal {
        bytes,
        beginning_sha256: data_encoding::HEXLOWER.encode(digest.as_ref()),
    })
}

fn join<T>(thread: std::thread::ScopedJoinHandle<'_, T>) -> T {
    (thread.join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

impl Archive {
    /// Checks the key. The destination is not contacted yet.
    pub fn open(destination: &Destination, key_file: &Path) -> Result<Self> {
        let keys = std::fs::read_to_string(key_file).map_err(cannot("read", key_file))?;
        // age-keygen's message could quote the line.
        let invalid = || {
            let message = format!("{} does not contain a valid age key", key_file.display());
            Error::new(ErrorKind::WrongKey, message)
                .help("it needs the value of `backup.key` from the secrets file, which begins with AGE-SECRET-KEY-1")
        };
        let mut tool = Tool::filter(&["age-keygen", "-y"], Stdio::piped())?;
        let _ = tool.stdin().write_all(keys.as_bytes());
        let recipients = io::read_to_string(tool.stdout()).map_err(Error::failed)?;
        tool.finish().map_err(|_| invalid())?;
        Ok(Self {
            store: store::of(destination)?,
            key_file: key_file.to_owned(),
            recipient: recipients.lines().next().ok_or_else(invalid)?.to_owned(),
        })
    }

    /// All files.
    pub fn list(&self) -> Result<Listing> {
        self.store.list()
    }

    fn encryptor(&self, input: impl Into<Stdio>) -> Result<Tool> {
        Tool::filter(&["age", "--encrypt", "--recipient", &self.recipient], input)
    }

    fn upload(
        &self,
        name: &Name,
        mut age: Tool,
        count: Count<'_>,
    ) -> Result<(Box<dyn Upload>, Seal)> {
        let mut upload = self.store.create(&name.to_string())?;
        let seal = pump(age.stdout(), count, |bytes| upload.write(bytes))?;
        age.finish()?;
        Ok((upload, seal))
    }

    /// Uploads a tool's output. The caller commits the file if the tool has succeeded.
    pub(crate) fn put_output(
        &self,
        name: &Name,
        output: ChildStdout,
        count: Count<'_>,
    ) -> Result<(Box<dyn Upload>, Seal)> {
        self.upload(name, self.encryptor(output)?, count)
    }

    /// Stores what `write` produces, unless it fails.
    pub(crate) fn put(
        &self,
        name: &Name,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send,
    ) -> Result {
        let mut age = self.encryptor(Stdio::piped())?;
        let mut input = age.stdin();
        std::thread::scope(|scope| {
            let writer = scope.spawn(move || write(&mut input));
            let (upload, _) = self.upload(name, age, &|_| {})?;
            join(writer).map_err(|error| Error::failed(format!("cannot write {name}: {error}")))?;
            upload.commit()
        })
    }

    pub(crate) fn put_json(&self, name: &Name, value: &impl Serialize) -> Result {
        let text = serde_json::to_string_pretty(value).map_err(Error::failed)? + "\n";
        self.put(name, |out| out.write_all(text.as_bytes()))
    }

    /// Gives the decrypted content to `consume`, which must read all of it. The result counts only if the whole file is authentic.
    pub(crate) fn get<T>(
        &self,
        name: &Name,
        count: Count<'_>,
        consume: impl FnOnce(ChildStdout) -> Result<T>,
    ) -> Result<(T, Seal)> {
        let file = self.store.open(&name.to_string())?;
        let words = ["age", "--decrypt", "--identity"].map(OsStr::new);
        let words = [&words[..], &[self.key_file.as_os_str()]].concat();
        let mut age = Tool::filter(&words, Stdio::piped())?;
        let (mut input, output) = (age.stdin(), age.stdout());
        let (consumed, (fed, is_refused)) = std::thread::scope(|scope| {
            let feeder = scope.spawn(move || {
                let mut is_refused = false;
                let fed = pump(file, count, |bytes| {
                    let written = input.write_all(bytes);
                    is_refused = written.is_err();
                    written.map_err(Error::failed)
                });
                (fed, is_refused)
            });
            (consume(output), join(feeder))
        });
        let (status, log) = age.wait()?;
        // The first cause: the transfer, then the file, then the consumer. If that stops reading, age ends by a signal.
        match fed {
            Err(error) if !is_refused => Err(Error::failed(format!("cannot read {name}: {error}"))),
            _ if log.contains("no identity matched") => {
                let message = format!(
                    "the key in {} does not decrypt {name}",
                    self.key_file.display()
                );
                Err(Error::new(ErrorKind::WrongKey, message).help(
                    "use the secrets file of the site that wrote these backups; after a rotation, `backup.key` must list the earlier key too",
                ))
            }
            _ if status.code().is_some_and(|code| code != 0) && !log.contains("broken pipe") => {
                let cause = tool::cause(&log).replace("age: error: ", "");
                Err(Error::damaged(format!(
                    "{name} is truncated or altered ({cause})"
                )))
            }
            fed => match (consumed?, fed) {
                (value, Ok(seal)) if status.success() => Ok((value, seal)),
                _ => Err(Error::failed(format!(
                    "age stopped within {name} ({status})"
                ))),
            },
        }
    }

    pub(crate) fn get_small(&self, name: &Name) -> Result<Vec<u8>> {
        let read = |output: ChildStdout| {
            let mut bytes = Vec::new();
            let read = output.take(SMALL_BYTES_MAX).read_to_end(&mut bytes);
            read.map(|_| bytes).map_err(Error::failed)
        };
        Ok(self.get(name, &|_| {}, read)?.0)
    }

    pub(crate) fn get_json<T: DeserializeOwned>(&self, name: &Name) -> Result<T> {
        serde_json::from_slice(&self.get_small(name)?)
            .map_err(|error| Error::damaged(format!("{name} is invalid: {error}")))
    }

    /// Gives the data of a base backup to `consume`, and checks that it is this backup's.
    pub(crate) fn get_data(
        &self,
        base: &Base,
        count: Count<'_>,
        consume: impl FnOnce(ChildStdout) -> Result,
    ) -> Result {
        match self.get(&base.data(), count, consume)? {
            ((), seal) if seal == base.file => Ok(()),
            _ => Err(Error::damaged(format!(
                "{} has the content of another file",
                base.data()
            ))),
        }
    }

    /// Fails if the destination has another version of the format.
    pub(crate) fn check_format(&self, files: &Listing) -> Result {
        if !files.contains_key(FORMAT.0) {
            return Ok(());
        }
        let found =
            io::read_to_string(self.store.open(FORMAT.0)?.take(80)).map_err(Error::failed)?;
        if found == FORMAT.1 {
            return Ok(());
        }
        let (found, known) = (found.trim(), FORMAT.1.trim());
        let message =
            format!("the destination has the format {found:?}; this version reads {known:?}");
        Err(Error::failed(message).help("use the version of Quorate that wrote it"))
    }

    /// Reads all descriptions. Those that are damaged are left out and named. It fails if the key decrypts none.
    pub fn catalog(&self) -> Result<Catalog> {
        let (earlier, mut catalog) = (self.list()?, Catalog::default());
        self.check_format(&earlier)?;
        let (mut errors, mut is_key_right) = (Vec::new(), false);
        for name in catalog::names(&earlier) {
            let timeline = name.timeline();
            let timeline = timeline.map(|it| catalog.timelines.entry(it).or_default());
            let read = match (&name, timeline) {
                (Name::Head(_), Some(it)) => self.get_json(&name).map(|head| it.head = Some(head)),
                (Name::End(_), Some(it)) => self.get_json(&name).map(|end| it.end = Some(end)),
                (Name::Base(..), Some(it)) => {
                    self.base(&name, &earlier).map(|base| it.bases.push(base))
                }
                (Name::Jobs, _) => self.get_json(&name).map(|jobs| catalog.jobs = jobs),
                _ => continue,
            };
            match read {
                Ok(()) => is_key_right = true,
                Err(error) if error.kind == ErrorKind::Failed => return Err(error),
                Err(error) => errors.push(error),
            }
        }
        if let Some(error) = errors
            .iter()
            .find(|it| it.kind == ErrorKind::WrongKey && !is_key_right)
        {
            return Err(error.clone());
        }
        catalog.damage = Vec::from_iter(errors.into_iter().map(|it| it.message));
        // After the heads, so that it has every log that they count.
        catalog.files = self.list()?;
        for (number, timeline) in &mut catalog.timelines {
            timeline.logs = catalog::logs(&catalog.files, *number);
            if !earlier.contains_key(&Name::Head(*number).to_string()) {
                (catalog.damage).push(format!("{} is missing", Name::Head(*number)));
            }
        }
        Ok(catalog)
    }

    fn base(&self, name: &Name, files: &Listing) -> Result<Base> {
        let base: Base = self.get_json(name)?;
        let (data, wanted) = (base.data(), base.file.bytes);
        Err(Error::damaged(match files.get(&data.to_string()) {
            _ if *name != Name::Base(base.timeline, base.began_ms) => {
                format!("{name} has the content of another file")
            }
            None => format!("{data} is missing"),
            Some(found) if *found == wanted => return Ok(base),
            Some(found) => {
                format!("{data} is truncated or altered: it has {found} bytes, not {wanted}")
            }
        }))
    }

    /// Ends a timeline, unless it has ended. The archiver then begins the next one.
    pub fn end_timeline(&self, timeline: u32, reason: &str) -> Result {
        self.end(timeline, reason, false)
    }

    pub(crate) fn end(&self, timeline: u32, reason: &str, is_loss: bool) -> Result {
        if self.list()?.contains_key(&Name::End(timeline).to_string()) {
            return Ok(());
        }
        let (at_ms, reason) = (now_ms(), reason.to_owned());
        self.put_json(
            &Name::End(timeline),
            &End {
                at_ms,
                reason,
                is_loss,
            },
        )
    }

    /// Reads one log, and checks that it has the transactions that its name says.
    pub(crate) fn read_log(
        &self,
        timeline: u32,
        log: Log,
        sink: Sink<'_>,
        visit: &mut dyn FnMut(Transaction),
    ) -> Result {
        let name = Name::Log(timeline, log);
        let mut read = |output| {
            let (mut reader, mut last) = (Reader::new(BufReader::new(output)), log.after);
            while let Some(item) = reader.read_into(sink)? {
                if let Item::Transaction(transaction) = item {
                    if !(last + 1..=log.last).contains(&transaction.gtid.number) {
                        return Err(Error::damaged("its transactions do not match its name"));
                    }
                    last = transaction.gtid.number;
                    visit(transaction);
                }
            }
            match last == log.last {
                true => Ok(()),
                false => Err(Error::damaged("its last transactions are missing")),
            }
        };
        let named = |error: Error| match error.kind {
            ErrorKind::Damaged if error.transaction.is_none() => {
                Error::damaged(format!("{name} is invalid: {error}"))
            }
            _ => error,
        };
        self.get(&name, &|_| {}, |output| read(output).map_err(named))
            .map(drop)
    }

    /// Reads a timeline's transactions after `range.after`, each once, until `visit` returns `false` or a log has `range.last`.
    /// `sink` gets the events of those up to `range.last`.
    pub(crate) fn read_transactions(
        &self,
        timeline: u32,
        range: Log,
        sink: Sink<'_>,
        visit: &mut dyn FnMut(Transaction) -> bool,
    ) -> Result {
        let mut logs = catalog::logs(&self.list()?, timeline);
        let (mut after, mut is_wanted) = (range.after, true);
        while is_wanted && after < range.last {
            let log = plan::next_log(&logs, after)
                .ok_or_else(|| plan::missing(timeline, &logs, after))?;
            let mut has_begun = false;
            let mut events = |transaction: &Transaction, format: &[u8], event: &[u8]| {
                has_begun = true;
                match (after + 1..=range.last).contains(&transaction.gtid.number) {
                    true => sink(transaction, format, event),
                    false => Ok(()),
                }
            };
            let read = self.read_log(timeline, log, &mut events, &mut |transaction| {
                is_wanted = is_wanted && (transaction.gtid.number <= after || visit(transaction));
            });
            match read {
                Ok(()) => after = log.last,
                // A merged log may have replaced it since the listing.
                Err(error) => {
                    logs = catalog::logs(&self.list()?, timeline);
                    if has_begun || logs.contains(&log) {
                        return Err(error);
                    }
                }
            }
        }
        Ok(())
    }

    /// Reads a timeline's transactions after `range.after`, until `visit` returns `false` or a log has `range.last`.
    pub fn scan(
        &self,
        timeline: u32,
        range: Log,
        mut visit: impl FnMut(Transaction) -> bool,
    ) -> Result {
        self.read_transactions(timeline, range, &mut |_, _, _| Ok(()), &mut visit)
    }
}
