//! The accounts, the certificates and the host names of one node, and the reload of their files.
//!
//! A thread compares the contents of the files once a second. So it notices every way to replace a
//! file, including the symbolic links that Kubernetes uses for secrets. If the new files are
//! invalid, the node keeps the previous ones.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::Builder;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use thiserror::Error;

use crate::accounts::Accounts;
use crate::accounts_file::{AccountsFile, AccountsFileError};
use crate::tls::{NodeTls, TlsFileError, TlsFiles};
use crate::web_guard::WebGuard;

/// The target of the log messages that record the changes of operators.
pub const AUDIT_TARGET: &str = "sluice::audit";

/// The interval at which the files are compared.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// The settings from which [`Access`] is loaded.
#[derive(Clone, Debug, Default)]
pub struct AccessSettings {
    /// The accounts file. Without one, every client may do everything.
    pub accounts: Option<PathBuf>,
    /// The certificates. Without them, no port uses TLS.
    pub tls: Option<TlsFiles>,
    /// The names under which the HTTP ports may be reached.
    pub host_names: Vec<String>,
}

/// Why a file for accounts or TLS cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum AccessError {
    /// The accounts file is invalid.
    #[error(transparent)]
    Accounts(#[from] AccountsFileError),
    /// A certificate or a key is invalid.
    #[error(transparent)]
    Tls(#[from] TlsFileError),
}

/// What all ports of one node share to decide who may use them. Create it with [`Access::load`],
/// and then call [`Access::watch_files`].
#[derive(Debug)]
pub struct Access {
    /// The accounts.
    pub accounts: Accounts,
    /// The checks against web pages.
    pub web_guard: WebGuard,
    tls: ArcSwapOption<NodeTls>,
    settings: AccessSettings,
}

/// The thread that reloads changed files. It ends when this value is dropped.
#[derive(Debug)]
pub struct FileWatcher {
    _stop: mpsc::Sender<()>,
}

impl Access {
    /// Reads the files.
    ///
    /// # Errors
    /// [`AccessError`], which names the file.
    pub fn load(settings: AccessSettings) -> Result<Self, AccessError> {
        let accounts = settings.accounts.as_deref().map(AccountsFile::read).transpose()?;
        let tls = settings.tls.as_ref().map(NodeTls::load).transpose()?;
        Ok(Self {
            accounts: Accounts::new(accounts.as_ref()),
            web_guard: WebGuard::new(settings.host_names.clone()),
            tls: ArcSwapOption::from_pointee(tls),
            settings,
        })
    }

    /// The current settings for TLS. Call this for each new connection. `None` if the node does not
    /// use TLS, which does not change while it runs.
    pub fn tls(&self) -> Option<Arc<NodeTls>> {
        self.tls.load_full()
    }

    /// Starts the thread that reloads changed files, if there are files. After each reload, the
    /// thread calls `report` with the number of errors in the current files.
    ///
    /// # Errors
    /// The I/O error if the thread cannot be started.
    pub fn watch_files(
        self: &Arc<Self>,
        report: impl Fn(usize) + Send + 'static,
    ) -> io::Result<Option<FileWatcher>> {
        if self.settings.accounts.is_none() && self.settings.tls.is_none() {
            return Ok(None);
        }
        let (access, (stop, stopped)) = (Arc::clone(self), mpsc::channel());
        let watch = move || {
            // The files may have changed since they were loaded, so the first check reloads them.
            let mut loaded = None;
            while stopped.recv_timeout(RELOAD_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let contents = Some(access.file_contents());
                if contents != loaded {
                    report(access.reload(loaded.is_some()));
                    loaded = contents;
                }
            }
        };
        Builder::new().name("reload".to_owned()).spawn(watch)?;
        Ok(Some(FileWatcher { _stop: stop }))
    }

    fn file_contents(&self) -> Vec<Option<Vec<u8>>> {
        let tls = self.settings.tls.iter();
        let tls = tls.flat_map(|tls| [&tls.certificate, &tls.key].into_iter().chain(&tls.ca));
        self.settings.accounts.iter().chain(tls).map(|path| std::fs::read(path).ok()).collect()
    }

    /// Loads the accounts and the certificates independently. Returns the number of errors.
    fn reload(&self, is_change: bool) -> usize {
        let accounts = self.settings.accounts.as_deref().map(|path| -> Result<(), AccessError> {
            self.accounts.replace(&AccountsFile::read(path)?);
            Ok(())
        });
        let tls = self.settings.tls.as_ref().map(|files| -> Result<(), AccessError> {
            self.tls.store(Some(Arc::new(NodeTls::load(files)?)));
            Ok(())
        });
        let errors: Vec<_> = accounts.into_iter().chain(tls).filter_map(Result::err).collect();
        for error in &errors {
            tracing::error!("{error}; the node keeps the previous version until you correct it");
        }
        if errors.is_empty() && is_change {
            tracing::info!(target: AUDIT_TARGET, "reloaded the accounts and the certificates");
        }
        errors.len()
    }
}
