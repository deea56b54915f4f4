//! When what was to be printed cannot be: a full disk, a reader that went away.

use std::io::Write;
use std::sync::Mutex;

use crate::error::Exit;

/// Like the standard macro, but drops the text when standard error cannot be written: the command's work and its exit code matter more.
#[cfg(not(test))]
#[macro_export]
macro_rules! eprint {
    ($($argument:tt)*) => {{
        let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!($($argument)*));
    }};
}

/// Like [`eprint!`], with a line break.
#[cfg(not(test))]
#[macro_export]
macro_rules! eprintln {
    () => { $crate::eprint!("\n") };
    ($($argument:tt)*) => { $crate::eprint!("{}\n", format_args!($($argument)*)) };
}

/// What a shell says of a program that SIGPIPE ended.
const PIPE_EXIT: i32 = 128 + 13;

/// The error number of a write to a closed pipe.
const EPIPE: i32 = 32;

/// What the panic of `println!` begins with.
const FAILED: &str = "failed printing to stdout: ";

/// The last change that was made: that it cannot be told does not undo it.
static DONE: Mutex<Option<String>> = Mutex::new(None);

/// Notes a change that was made, before it is printed.
pub(crate) fn done(what: &str) {
    if let Ok(mut done) = DONE.lock() {
        *done = Some(what.to_owned());
    }
}

/// From now on output that cannot be printed ends the program with a sentence instead of a backtrace.
pub fn watch() {
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let text = panic.to_string();
        match text.split_once(FAILED) {
            Some((_, why)) => end(why.trim()),
            None => usual(panic),
        }
    }));
}

/// Prints what is left; what a program ends with may stand in the buffer still.
pub fn flush() {
    if let Err(why) = std::io::stdout().flush() {
        end(&why.to_string());
    }
}

fn end(why: &str) -> ! {
    // A reader that goes away (`quorate history | head`) ends the program as it ends others, without a word.
    if why.contains(&std::io::Error::from_raw_os_error(EPIPE).to_string()) {
        std::process::exit(PIPE_EXIT);
    }
    let done = DONE.lock().ok().and_then(|mut done| done.take());
    let (sentence, exit) = match done {
        Some(what) => (
            format!("the command succeeded, but its output cannot be written ({why}): {what}"),
            Exit::Done,
        ),
        None => (
            format!("error: cannot write the output: {why}"),
            Exit::Failed,
        ),
    };
    // There is nobody left to tell when that fails, too.
    let _ = writeln!(std::io::stderr(), "{sentence}");
    std::process::exit(exit as i32)
}
