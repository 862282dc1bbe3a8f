//! Runs a program of this repository, such as a sink or a relay, in a task of the test. The test
//! requests a shutdown, aborts the task, or waits until it fails.

use std::fmt::Debug;

use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::TIMEOUT;

/// A running task whose result is `Ok(T)` after a shutdown, and `Err(E)` if it fails.
///
/// Dropping the handle requests a shutdown, but does not wait for it.
#[derive(Debug)]
pub struct BackgroundTask<T, E> {
    shutdown: oneshot::Sender<()>,
    task: JoinHandle<Result<T, E>>,
}

/// Tells a task when to shut down.
#[derive(Debug)]
pub struct Shutdown(oneshot::Receiver<()>);

impl Shutdown {
    /// Waits until the test requests the shutdown or drops the handle.
    pub async fn requested(self) {
        // An error means that the handle was dropped, which also requests a shutdown.
        let _ = self.0.await;
    }
}

impl<T, E> BackgroundTask<T, E>
where
    T: Debug + Send + 'static,
    E: Debug + Send + 'static,
{
    /// Starts the future that `run` returns. It must end when the shutdown is requested.
    pub fn start<F>(run: impl FnOnce(Shutdown) -> F) -> Self
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let (shutdown, requested) = oneshot::channel();
        Self { shutdown, task: tokio::spawn(run(Shutdown(requested))) }
    }

    /// Requests a shutdown, and returns the result.
    ///
    /// # Panics
    /// If the task fails, or does not end in time.
    pub async fn stop(self) -> T {
        // If the task has already ended, its result says why.
        let _ = self.shutdown.send(());
        finish(self.task).await.expect("the task ends without an error")
    }

    /// Ends the task at its next await, without a shutdown, as a crash would.
    pub async fn abort(self) {
        self.task.abort();
        // The task may have ended before.
        let _ = self.task.await;
    }

    /// Waits until the task fails, and returns the error.
    ///
    /// # Panics
    /// If the task ends without an error, or does not end in time.
    pub async fn failure(self) -> E {
        // Dropping the sender would request a shutdown.
        let _shutdown = self.shutdown;
        finish(self.task).await.expect_err("the task fails")
    }
}

async fn finish<R>(task: JoinHandle<R>) -> R {
    let ended = tokio::time::timeout(TIMEOUT, task).await.expect("the task ends in time");
    ended.expect("the task does not panic")
}
