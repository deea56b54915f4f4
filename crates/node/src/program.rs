//! Programs that the daemon runs beside its agents.

use std::io;
use std::process::ExitStatus;

use tokio::process::Command;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

/// Runs it to its end; it is killed when this is dropped. It is begun on a thread of its own, which has `held` until that is done: from a
/// dead disk the system never comes back with the program, and the one thread of the agents and the fence devices must not wait for that.
pub(crate) async fn status(
    mut command: Command,
    held: impl Send + 'static,
) -> io::Result<ExitStatus> {
    command.kill_on_drop(true);
    let (tell, told) = oneshot::channel();
    let runtime = Handle::current();
    std::thread::Builder::new().spawn(move || {
        let _inside = runtime.enter();
        // Where nobody waits any more, it is killed.
        let _ = tell.send((command.spawn(), held));
    })?;
    let (child, _held) = told.await.map_err(io::Error::other)?;
    child?.wait().await
}
