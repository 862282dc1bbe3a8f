//! A proxy in front of PostgreSQL that drops the connection after a commit. The commit is durable,
//! but the client never receives the reply.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinHandle;

/// The port number. PostgreSQL clients derive the name of the Unix socket from it.
const PORT: u16 = 5432;

/// The running proxy. Dropping it closes the proxy.
pub(crate) struct CommitReplyDropper {
    folder: TempDir,
    /// The number of commits whose replies were dropped.
    pub(crate) dropped_replies: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl CommitReplyDropper {
    /// Starts the proxy. It drops the reply of every second commit of events, `drops_max` times in
    /// all.
    pub(crate) fn open(target: PathBuf, drops_max: usize) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let listener = UnixListener::bind(folder.path().join(format!(".s.PGSQL.{PORT}"))).unwrap();
        let dropped_replies = Arc::new(AtomicUsize::new(0));
        let (drop_counter, commits) = (Arc::clone(&dropped_replies), Arc::new(AtomicUsize::new(0)));
        let task = tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let Ok(postgres) = UnixStream::connect(&target).await else { continue };
                tokio::spawn(forward(
                    client,
                    postgres,
                    Arc::clone(&commits),
                    Arc::clone(&drop_counter),
                    drops_max,
                ));
            }
        });
        Self { folder, dropped_replies, task }
    }

    pub(crate) fn url(&self) -> String {
        format!("postgres://postgres@/postgres?host={}&port={PORT}", self.folder.path().display())
    }
}

impl Drop for CommitReplyDropper {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn forward(
    mut client: UnixStream,
    mut postgres: UnixStream,
    commits: Arc<AtomicUsize>,
    dropped_replies: Arc<AtomicUsize>,
    drops_max: usize,
) {
    let (mut request, mut reply) = (vec![0; 1 << 16], vec![0; 1 << 16]);
    let (mut has_events, mut must_drop_reply) = (false, false);
    loop {
        tokio::select! {
            len = client.read(&mut request) => {
                let Ok(len @ 1..) = len else { return };
                let has = |text: &[u8]| request[..len].windows(text.len()).any(|word| word == text);
                has_events |= has(b"INSERT INTO applied_events");
                // The client waits for all earlier replies before it commits, so `COMMIT` arrives
                // in a separate message.
                if has(b"COMMIT\0") && std::mem::take(&mut has_events) {
                    let nth = commits.fetch_add(1, Ordering::Relaxed);
                    must_drop_reply =
                        nth % 2 == 1 && dropped_replies.load(Ordering::Relaxed) < drops_max;
                }
                if postgres.write_all(&request[..len]).await.is_err() {
                    return;
                }
            }
            len = postgres.read(&mut reply) => {
                let Ok(len @ 1..) = len else { return };
                if must_drop_reply {
                    // PostgreSQL has replied, so the transaction is committed. The proxy does not
                    // forward the reply.
                    dropped_replies.fetch_add(1, Ordering::Relaxed);
                    return;
                }
                if client.write_all(&reply[..len]).await.is_err() {
                    return;
                }
            }
        }
    }
}
