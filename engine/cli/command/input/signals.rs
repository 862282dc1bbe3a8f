//! The signals that end a command which otherwise runs forever, and one that must not.
//!
//! Deliberately not here: the stop of `sluice serve`, which logs the name of the signal.

use std::io;

use tokio::runtime::Runtime;
use tokio::signal::unix::{SignalKind, signal};

/// Installs the handlers for SIGTERM and SIGINT at once. The returned future ends when one of them
/// arrives.
pub(crate) fn stop_signal() -> io::Result<impl Future<Output = ()>> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// Keeps SIGHUP from ending the process from now on. Log rotation and closed terminals send it.
pub(crate) fn survive_hangups(runtime: Runtime) -> io::Result<Runtime> {
    let mut hangup = runtime.block_on(async { signal(SignalKind::hangup()) })?;
    runtime.spawn(async move {
        while hangup.recv().await.is_some() {
            tracing::info!(
                "ignoring SIGHUP: changed accounts and certificates are reloaded without it, and \
                 other settings need a restart"
            );
        }
    });
    Ok(runtime)
}
