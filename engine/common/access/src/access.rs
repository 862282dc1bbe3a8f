//! The accounts, the certificates and the host names of one node, and the reload of their files.
//!
//! A thread compares the contents of the files once a second. So it notices every way to replace a
//! file, including the symbolic links that Kubernetes uses for secrets. If the new files are
//! invalid, the node keeps the previous ones.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::discriminant;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex};
use std::thread::Builder;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use ring::digest::{SHA256, digest};
use thiserror::Error;

use crate::accounts::Accounts;
use crate::accounts_file::{AccountsFile, AccountsFileError};
use crate::revocations::RevocationFile;
use crate::tls::{NodeTls, TlsFileError, TlsFiles};
use crate::web_guard::WebGuard;

/// The target of the log messages that record the changes of operators.
pub const AUDIT_TARGET: &str = "sluice::audit";

/// How often a request that waits checks whether its account still has the permission.
pub const RECHECK_INTERVAL: Duration = Duration::from_secs(1);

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
    /// The hosts that the certificate must name. Empty if the node has no peer port.
    pub advertised_hosts: Vec<String>,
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
    loaded: Mutex<LoadedFiles>,
}

/// The version of the files that the node uses.
#[derive(Debug)]
struct LoadedFiles {
    accounts: AccountsFile,
    revocations: Option<RevocationFile>,
    /// `None` after an error, so that the next reload tries again.
    tls: Option<TlsDigests>,
}

/// The SHA-256 of each file for TLS. `None` for a file that cannot be read.
type TlsDigests = Vec<Option<Vec<u8>>>;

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
        let digests = settings.tls.as_ref().map(tls_digests);
        let tls = settings.tls.as_ref().map(NodeTls::load).transpose()?;
        if let Some(tls) = &tls {
            warn_about_certificate(tls, &settings.advertised_hosts);
        }
        Ok(Self {
            accounts: Accounts::new(accounts.as_ref()),
            web_guard: WebGuard::new(settings.host_names.clone()),
            tls: ArcSwapOption::from_pointee(tls),
            settings,
            loaded: Mutex::new(LoadedFiles {
                accounts: accounts.unwrap_or_default(),
                revocations: None,
                tls: digests,
            }),
        })
    }

    /// The current settings for TLS. Call this for each new connection. `None` if the node does not
    /// use TLS, which does not change while it runs.
    pub fn tls(&self) -> Option<Arc<NodeTls>> {
        self.tls.load_full()
    }

    /// A digest of each account that is in force, by its name. It shows whether nodes agree.
    pub fn account_digests(&self) -> BTreeMap<String, String> {
        let loaded = self.loaded.lock().expect("a reload does not panic");
        loaded.accounts.entries.iter().map(|(name, entry)| (name.clone(), entry.digest())).collect()
    }

    /// Reads the revoked tokens from this file. Each later reload adds the new ones to it.
    ///
    /// # Errors
    /// [`AccessError`] if the file exists, and cannot be read.
    pub fn keep_revocations_in(&self, path: &Path) -> Result<(), AccessError> {
        let opened = RevocationFile::open(path);
        let (file, hashes) = opened.map_err(|error| revocation_error(path, &error))?;
        self.accounts.revoke(&hashes);
        self.loaded.lock().expect("a reload does not panic").revocations = Some(file);
        Ok(())
    }

    /// Refuses the tokens in this file at once, without writing it. It ignores errors, because
    /// [`Self::keep_revocations_in`] reports them when the data directory has been checked.
    pub fn read_revocations(&self, path: &Path) {
        if let Ok((_, hashes)) = RevocationFile::open(path) {
            self.accounts.revoke(&hashes);
        }
    }

    /// Starts the thread that reloads changed files, if there are files. If the errors in the
    /// files change, the thread logs them, and calls `report` with their number.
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
        let access = Arc::clone(self);
        let (stop, stopped) = mpsc::channel();
        let watch = move || {
            let mut reported = Vec::new();
            while stopped.recv_timeout(RELOAD_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let errors = access.reload();
                for error in errors.iter().filter(|error| !reported.contains(*error)) {
                    tracing::error!("{error}; the node keeps the previous version");
                }
                if errors != reported {
                    log_corrected_files(&reported, &errors);
                    report(errors.len());
                    reported = errors;
                }
            }
        };
        Builder::new().name("reload".to_owned()).spawn(watch)?;
        Ok(Some(FileWatcher { _stop: stop }))
    }

    /// Loads the files that have changed, and returns their errors. An error in the accounts does
    /// not prevent the reload of the certificates, and the reverse.
    pub fn reload(&self) -> Vec<AccessError> {
        let mut loaded = self.loaded.lock().expect("a reload does not panic");
        let AccessSettings { accounts, tls, .. } = &self.settings;
        let accounts = accounts.as_ref().map(|path| self.reload_accounts(path, &mut loaded));
        let tls = tls.as_ref().map(|files| self.reload_tls(files, &mut loaded));
        let stored = loaded.revocations.as_mut().map(|file| self.store_revocations(file));
        accounts.into_iter().chain(tls).chain(stored).filter_map(Result::err).collect()
    }

    /// Compares the parsed accounts. So the node cannot keep a part of a file that it has read
    /// while another program was writing it.
    fn reload_accounts(&self, path: &Path, loaded: &mut LoadedFiles) -> Result<(), AccessError> {
        let file = AccountsFile::read(path)?;
        self.accounts.revoke(&file.revoked);
        let old = &loaded.accounts.entries;
        let new = &file.entries;
        let names = old.keys().chain(new.keys());
        let changed: BTreeSet<_> = names.filter(|name| old.get(*name) != new.get(*name)).collect();
        if !changed.is_empty() {
            self.accounts.replace(&file);
            tracing::info!(target: AUDIT_TARGET, ?changed, "reloaded the accounts");
            loaded.accounts = file;
        }
        Ok(())
    }

    fn store_revocations(&self, file: &mut RevocationFile) -> Result<(), AccessError> {
        let stored = file.update(&self.accounts.last_revoked(usize::MAX));
        stored.map_err(|error| revocation_error(file.path(), &error))
    }

    fn reload_tls(&self, files: &TlsFiles, loaded: &mut LoadedFiles) -> Result<(), AccessError> {
        let digests = tls_digests(files);
        if loaded.tls.take().as_ref() != Some(&digests) {
            let tls = NodeTls::load(files)?;
            warn_about_certificate(&tls, &self.settings.advertised_hosts);
            self.tls.store(Some(Arc::new(tls)));
            tracing::info!(target: AUDIT_TARGET, "reloaded the certificates");
        }
        loaded.tls = Some(digests);
        Ok(())
    }
}

fn revocation_error(path: &Path, error: &io::Error) -> AccessError {
    AccountsFileError { path: path.to_owned(), why: error.to_string() }.into()
}

/// Logs the end of an error. If a file has its old content again, no reload shows this.
fn log_corrected_files(before: &[AccessError], now: &[AccessError]) {
    let has_ended =
        |old: &&AccessError| now.iter().all(|new| discriminant(new) != discriminant(*old));
    for error in before.iter().filter(has_ended) {
        match error {
            AccessError::Accounts(_) => tracing::info!("the accounts file is valid again"),
            AccessError::Tls(_) => tracing::info!("the files for TLS are valid again"),
        }
    }
}

/// Only warns, because the problem may be temporary. For example, the clock may be wrong, or the
/// operator may be changing the authority.
fn warn_about_certificate(tls: &NodeTls, advertised_hosts: &[String]) {
    for problem in tls.check_own_certificate(advertised_hosts) {
        tracing::warn!("other nodes or clients may reject the certificate of this node: {problem}");
    }
}

fn tls_digests(files: &TlsFiles) -> TlsDigests {
    let paths = [&files.certificate, &files.key].into_iter().chain(&files.ca);
    let contents = paths.map(|path| std::fs::read(path).ok());
    contents.map(|bytes| Some(digest(&SHA256, &bytes?).as_ref().to_vec())).collect()
}
