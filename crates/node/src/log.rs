//! Where log sentences go: the journal (through stderr, with priorities), else the terminal, and syslog where
//! there is one and no journal.

mod lines;

use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::io::{self, IsTerminal};
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt};
use tracing_subscriber::util::SubscriberInitExt;

use self::lines::Lines;
use crate::clock;

/// For which the end of the daemon waits at most until stderr has taken what was logged.
const END_LIMIT: Duration = Duration::from_secs(1);
/// What stderr has not taken yet.
static STDERR: Lines = Lines::new();

/// Where the system's log daemon listens.
const SYSLOG: &str = "/dev/log";

/// Strangers are told of at most once in this time.
const STRANGER_MS: u64 = 10_000;

/// Says whether it is time for another sentence about strangers: they come as often as they like, and must not fill the log.
#[derive(Debug, Default)]
pub struct Seldom {
    /// When the last one was written; 0: never.
    told_ms: AtomicU64,
}

impl Seldom {
    /// Whether one may be written now; then the next one has to wait.
    pub fn is_due(&self) -> bool {
        self.is_due_at(clock::mono().0)
    }

    fn is_due_at(&self, now: u64) -> bool {
        let told = self.told_ms.load(Ordering::Relaxed);
        if told != 0 && now.saturating_sub(told) < STRANGER_MS {
            return false;
        }
        self.told_ms.store(now, Ordering::Relaxed);
        true
    }
}

/// Where to.
#[derive(Debug)]
enum Target {
    /// stderr is the journal: priorities as prefixes, no time.
    Journal,
    /// A terminal or a file.
    Plain,
    /// The system's log daemon. Not connected: a restarted one has made its socket anew.
    Syslog(UnixDatagram),
}

impl Target {
    /// As stderr gets it.
    fn line(&self, level: Level, text: &str) -> String {
        match self {
            Self::Journal => format!("<{}>{text}\n", priority(level)),
            _ => format!("{} {level:5} {text}\n", time_of_day(clock::wall_ms())),
        }
    }
}

/// What syslog and the journal call the level.
fn priority(level: Level) -> u8 {
    match level {
        Level::ERROR => 3,
        Level::WARN => 4,
        Level::INFO => 6,
        _ => 7,
    }
}

/// Begins to log. `RUST_LOG` chooses what, as usual.
///
/// # Errors
/// The system refuses the thread that writes.
pub fn begin() -> io::Result<()> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| EnvFilter::new("info"));
    let target = Arc::new(choose());
    let sink = Sink {
        target: target.clone(),
        lines: &STDERR,
    };
    // A second subscriber in one process (tests) is of no interest.
    let _ = tracing_subscriber::registry()
        .with(filter)
        .with(sink)
        .try_init();
    let missing = move |lost| {
        let text = format!("Dropped {lost} log messages: the log destination was too slow.");
        target.line(Level::WARN, &text)
    };
    std::thread::Builder::new()
        .name("log".to_owned())
        .spawn(|| STDERR.write_to(io::stderr(), missing))?;
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let name = thread.name().unwrap_or("<unnamed>");
        let trace = Backtrace::capture();
        match trace.status() {
            BacktraceStatus::Captured => last_words(&format!("thread '{name}' {panic}\n{trace}\n")),
            _ => last_words(&format!("thread '{name}' {panic}\n")),
        }
    }));
    Ok(())
}

/// Prints, behind what was logged, why the process ends. `eprintln!` would wait for a reader that hangs, and keep the process.
pub fn last_words(text: &str) {
    STDERR.push(text);
    finish();
}

/// Waits a moment until what was logged is written: for who is about to end the process.
pub fn finish() {
    STDERR.settle(END_LIMIT);
}

/// A sentence that is worth a look.
pub fn warn(text: &str) {
    tracing::warn!("{text}");
}

fn choose() -> Target {
    if std::env::var_os("JOURNAL_STREAM").is_some() {
        return Target::Journal;
    }
    if io::stderr().is_terminal() || std::env::var_os("QUORATE_LOG_STDERR").is_some() {
        return Target::Plain;
    }
    let syslog = UnixDatagram::unbound().and_then(|socket| {
        UnixDatagram::unbound()?.connect(SYSLOG)?;
        socket.set_nonblocking(true)?;
        Ok(socket)
    });
    syslog.map_or(Target::Plain, Target::Syslog)
}

struct Sink {
    target: Arc<Target>,
    lines: &'static Lines,
}

#[derive(Default)]
struct Sentence {
    text: String,
    fields: String,
}

impl Visit for Sentence {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        use std::fmt::Write as _;
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.text, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}

impl<S: Subscriber> Layer<S> for Sink {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
        let mut sentence = Sentence::default();
        event.record(&mut sentence);
        let text = format!("{}{}", sentence.text, sentence.fields).replace('\n', " | ");
        let level = *event.metadata().level();
        if let Target::Syslog(socket) = &*self.target {
            // Facility 3: daemons.
            let priority = 24 + priority(level);
            let line = format!("<{priority}>quorate[{}]: {text}", std::process::id());
            // A log that cannot be written is no reason to stop a service.
            let _ = socket.send_to(line.as_bytes(), SYSLOG);
        } else {
            self.lines.push(&self.target.line(level, &text));
        }
    }
}

/// `HH:MM:SS.mmm`, UTC.
fn time_of_day(wall_ms: i64) -> String {
    let ms = wall_ms.rem_euclid(86_400_000);
    let (hours, rest) = (ms / 3_600_000, ms % 3_600_000);
    let (minutes, rest) = (rest / 60_000, rest % 60_000);
    format!(
        "{hours:02}:{minutes:02}:{:02}.{:03}",
        rest / 1000,
        rest % 1000
    )
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;
    use std::process::{Command, Stdio};

    use super::*;

    /// The core logs, too: it must not wait for whoever reads.
    #[test]
    fn who_logs_leaves_the_writing_to_another_thread() {
        static LINES: Lines = Lines::new();
        let sink = Sink {
            target: Arc::new(Target::Journal),
            lines: &LINES,
        };
        let subscriber = tracing_subscriber::registry().with(sink);
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(node = 1, "It is\nlost.");
        });
        assert_eq!(LINES.take(), "<4>It is | lost. node=1\n");
    }

    /// Says that the test is the process that ends.
    const INSIDE: &str = "QUORATE_TEST_LAST_WORDS";

    #[test]
    fn a_panic_does_not_wait_for_a_reader_that_hangs() {
        if std::env::var_os(INSIDE).is_some() {
            begin().unwrap();
            assert!(std::thread::spawn(|| panic!("as planned")).join().is_err());
            std::process::exit(7);
        }
        let (mut out, _reader) = UnixStream::pair().unwrap();
        out.set_nonblocking(true).unwrap();
        while out.write(&[b' '; 4096]).is_ok() {}
        out.set_nonblocking(false).unwrap();
        let status = Command::new(std::env::current_exe().unwrap())
            .args(["a_panic_does_not_wait", "--nocapture"])
            .env(INSIDE, "1")
            .stdout(Stdio::null())
            .stderr(OwnedFd::from(out))
            .status();
        assert_eq!(status.unwrap().code(), Some(7));
    }

    #[test]
    fn strangers_do_not_fill_the_log() {
        let strangers = Seldom::default();
        let told = (1..=60).filter(|second| strangers.is_due_at(second * 1_000));
        assert_eq!(told.collect::<Vec<_>>(), [1, 11, 21, 31, 41, 51]);
    }

    #[test]
    fn the_time_of_day() {
        assert_eq!(time_of_day(1_700_000_000_123), "22:13:20.123");
    }
}
