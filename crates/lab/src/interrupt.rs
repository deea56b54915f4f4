//! Ctrl-C and a polite kill take a lab down before they end the process.

use std::path::PathBuf;
use std::process::exit;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::signal::unix::{SignalKind, signal};

use crate::lab::Lab;

/// A signal came: this process is about to end.
static ENDS: AtomicBool = AtomicBool::new(false);

/// From now on SIGINT, SIGTERM and SIGHUP remove the lab of that name and end this process.
pub fn down_on_interrupt(state: PathBuf, name: String) {
    down_after(state, name, || ());
}

/// The same; before it, `last_words` says what would be lost otherwise.
pub fn down_after(state: PathBuf, name: String, last_words: impl FnOnce() + Send + 'static) {
    std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .expect("a runtime needs only an epoll descriptor");
        let code = runtime.block_on(interrupted());
        ENDS.store(true, Ordering::Relaxed);
        last_words();
        report!("interrupted: removing lab {name}");
        if let Err(error) = Lab::down(&state, &name) {
            report!(
                "cannot remove the lab ({error}); it will be removed when the next lab is created"
            );
        }
        exit(code);
    });
}

/// Stands still if a signal came: whoever finds the lab gone under his feet makes no new one, and says nothing more.
pub fn park_if_interrupted() {
    while ENDS.load(Ordering::Relaxed) {
        std::thread::park();
    }
}

/// The exit code that the signal asks for.
async fn interrupted() -> i32 {
    let listen = |kind| signal(kind).expect("these signals can be handled");
    let (mut int, mut term, mut hup) = (
        listen(SignalKind::interrupt()),
        listen(SignalKind::terminate()),
        listen(SignalKind::hangup()),
    );
    tokio::select! {
        _ = int.recv() => 130,
        _ = term.recv() => 143,
        _ = hup.recv() => 129,
    }
}
