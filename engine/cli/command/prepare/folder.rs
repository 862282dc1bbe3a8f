//! The folder of `sluice prepare`. A run collects its files in memory, so an error changes nothing.
//!
//! Each file is replaced atomically, in the order in which the run has made them. So the next run
//! can continue an interrupted one. A record of checksums tells the operator's edits from the
//! output of earlier runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use ring::digest::{SHA256, digest};

use crate::command::input::file::usage_error;
use crate::command::output::{CommandError, Exit};

/// Has a line with the checksum and the path of each file that a run has written.
const RECORD: &str = "checksums";

/// The name of a file until it is whole.
const UNFINISHED: &str = ".unfinished";

/// By path. After an interrupted run, a file can have the old or the new checksum.
type FileChecksums = BTreeMap<String, BTreeSet<String>>;

/// Open it, read and add files by their relative paths, and then call [`Self::save`].
pub(super) struct ProductionFolder {
    root: PathBuf,
    /// `None` until the folder exists.
    lock: Option<File>,
    recorded: FileChecksums,
    /// The files that this run has made, including those that need no write.
    made: FileChecksums,
    pending: Vec<(String, Vec<u8>)>,
    warnings: Vec<String>,
}

/// What a run has done.
pub(super) struct FolderChanges {
    /// The written and the removed files.
    pub(super) changed: Vec<String>,
    pub(super) warnings: Vec<String>,
}

impl ProductionFolder {
    /// Waits until no other run uses the folder.
    pub(super) fn open(root: &Path) -> Result<Self, CommandError> {
        let failure = |error| usage_error(format!("cannot use {}: {error}", root.display()));
        let mut folder = Self {
            root: root.to_owned(),
            lock: root.exists().then(|| lock(root)).transpose().map_err(failure)?,
            recorded: FileChecksums::new(),
            made: FileChecksums::new(),
            pending: Vec::new(),
            warnings: Vec::new(),
        };
        let is_known = folder.has("shared/hosts.toml") || folder.has(RECORD);
        if !is_known && folder.list("")?.iter().any(|name| name != "shared") {
            return Err(folder.error("", "it has other files. Name a new or an empty folder"));
        }
        if folder.has(RECORD) {
            let record = folder.text(RECORD)?;
            for (checksum, path) in record.lines().filter_map(|line| line.split_once("  ")) {
                folder.recorded.entry(path.to_owned()).or_default().insert(checksum.to_owned());
            }
        }
        Ok(folder)
    }

    /// Whether no host can have files from this folder yet.
    pub(super) fn is_new(&self) -> bool {
        self.recorded.is_empty() && !self.path("hosts").exists()
    }

    pub(super) fn path(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    pub(super) fn has(&self, path: &str) -> bool {
        self.pending_bytes(path).is_some() || self.path(path).symlink_metadata().is_ok()
    }

    /// Whether an earlier run has made the file, even if it is gone now.
    pub(super) fn is_recorded(&self, path: &str) -> bool {
        self.recorded.contains_key(path)
    }

    pub(super) fn bytes(&self, path: &str) -> Result<Vec<u8>, CommandError> {
        if let Some(bytes) = self.pending_bytes(path) {
            return Ok(bytes.to_vec());
        }
        fs::read(self.path(path)).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => self.error(path, "it is missing. Put it back from a copy"),
            _ => self.error(path, error),
        })
    }

    /// The text in UTF-8 and with line feeds, however an editor has saved it.
    pub(super) fn text(&self, path: &str) -> Result<String, CommandError> {
        sluice_input::decode(self.bytes(path)?.as_slice()).map_err(|error| self.error(path, error))
    }

    pub(super) fn table(&self, path: &str) -> Result<toml::Table, CommandError> {
        let text = self.text(path)?;
        toml::from_str(&text).map_err(|error| {
            let before = &text.as_bytes()[..error.span().map_or(0, |span| span.start)];
            let line = before.split(|byte| *byte == b'\n').count();
            self.error(path, format!("line {line}: {}", error.message()))
        })
    }

    /// The names in a directory, without hidden files and the copies that editors leave.
    pub(super) fn list(&self, directory: &str) -> Result<BTreeSet<String>, CommandError> {
        let prefix = format!("{directory}/");
        let pending = self.pending.iter().filter_map(|(path, _)| path.strip_prefix(&prefix));
        let mut names: BTreeSet<String> = pending.map(str::to_owned).collect();
        if self.path(directory).exists() {
            let failure = |error| self.error(directory, error);
            for entry in fs::read_dir(self.path(directory)).map_err(failure)? {
                names.insert(entry.map_err(failure)?.file_name().to_string_lossy().into_owned());
            }
        }
        names.retain(|name| !name.starts_with(['.', '#']) && !name.ends_with('~'));
        Ok(names)
    }

    /// Writes a file, whatever it has now.
    pub(super) fn put(&mut self, path: &str, content: impl Into<Vec<u8>>) {
        let content = content.into();
        self.made.insert(path.to_owned(), [checksum(&content)].into());
        self.pending.push((path.to_owned(), content));
    }

    /// Writes a file only in the first run. Later, hosts may depend on what it had.
    pub(super) fn put_once(&mut self, path: &str, content: impl Into<Vec<u8>>) {
        if self.is_new() && !self.has(path) {
            self.put(path, content);
        }
    }

    /// Writes a file unless the operator has edited it. It is an error if both have changed it.
    pub(super) fn derive(
        &mut self,
        path: &str,
        content: impl Into<Vec<u8>>,
    ) -> Result<(), CommandError> {
        let content = content.into();
        self.made.insert(path.to_owned(), [checksum(&content)].into());
        let present = self.has(path).then(|| self.bytes(path)).transpose()?;
        if present.as_ref() == Some(&content) {
            return Ok(());
        }
        if present.is_none_or(|present| self.has_written(path, &present)) {
            self.put(path, content);
            return Ok(());
        }
        if self.has_written(path, &content) {
            self.warn(format!("{path} was edited, and stays as it is"));
            return Ok(());
        }
        let advice = if path.starts_with("shared/") {
            "Make the change in the file, and leave out its flags"
        } else {
            "Make your edit in the folder shared instead, and delete this file"
        };
        let message = format!(
            "{} was edited, and this run would overwrite it. Nothing was changed. {advice}",
            self.path(path).display()
        );
        Err(CommandError::new(Exit::Refused, "edited", message))
    }

    /// The files that this run has made below a prefix, without it.
    pub(super) fn made_below(&self, prefix: &str) -> Vec<&str> {
        self.made.keys().filter_map(|path| path.strip_prefix(prefix)).collect()
    }

    /// The files that earlier runs have made below a prefix, without it.
    pub(super) fn recorded_below(&self, prefix: &str) -> Vec<&str> {
        self.recorded.keys().filter_map(|path| path.strip_prefix(prefix)).collect()
    }

    pub(super) fn warn(&mut self, warning: impl Into<String>) {
        self.warnings.push(warning.into());
    }

    pub(super) fn error(&self, path: &str, why: impl Display) -> CommandError {
        usage_error(format!("cannot use {}: {why}", self.path(path).display()))
    }

    /// Writes the files, and removes those that a host no longer needs.
    pub(super) fn save(mut self) -> Result<FolderChanges, CommandError> {
        let changed = self.write_all().map_err(|error| {
            let root = self.root.display();
            usage_error(format!("cannot write to {root}: {error}. Repeat the command to continue"))
        })?;
        Ok(FolderChanges { changed, warnings: self.warnings })
    }

    fn write_all(&mut self) -> io::Result<Vec<String>> {
        if self.lock.is_none() {
            fs::create_dir_all(self.root.parent().unwrap_or(&self.root))?;
            // This fails if another run was faster, so that its secrets stay.
            fs::create_dir(&self.root)?;
            self.lock = Some(lock(&self.root)?);
        }
        if fs::metadata(&self.root)?.permissions().mode() & 0o077 != 0 {
            fs::set_permissions(&self.root, Permissions::from_mode(0o700))?;
        }
        let (derived, sources): (Vec<_>, Vec<_>) =
            self.pending.iter().partition(|(path, _)| is_derived(path));
        sources.iter().try_for_each(|(path, content)| self.write(path, content))?;
        let mut record = self.recorded.clone();
        for (path, checksums) in &self.made {
            record.entry(path.clone()).or_default().extend(checksums.iter().cloned());
        }
        self.write_record(&record)?;
        derived.iter().try_for_each(|(path, content)| self.write(path, content))?;

        let mut changed: Vec<String> = self.pending.iter().map(|(path, _)| path.clone()).collect();
        record.retain(|path, _| !is_derived(path));
        record.extend(self.made.clone());
        for path in self.recorded.keys().filter(|path| !record.contains_key(*path)) {
            let file = self.path(path);
            if fs::read(&file).is_ok_and(|content| self.has_written(path, &content)) {
                fs::remove_file(&file)?;
                // This ends at the first directory that is not empty.
                _ = file.ancestors().skip(1).try_for_each(fs::remove_dir);
                changed.push(path.clone());
            }
        }
        self.write_record(&record)?;
        Ok(changed)
    }

    fn write_record(&self, record: &FileChecksums) -> io::Result<()> {
        let mut text = String::new();
        for (path, checksums) in record {
            text.extend(checksums.iter().map(|checksum| format!("{checksum}  {path}\n")));
        }
        if fs::read_to_string(self.path(RECORD)).is_ok_and(|present| present == text) {
            return Ok(());
        }
        self.write(RECORD, text.as_bytes())
    }

    fn write(&self, path: &str, content: &[u8]) -> io::Result<()> {
        let target = self.path(path);
        let directory = target.parent().expect("a file is in the folder");
        DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
        let unfinished = self.path(UNFINISHED);
        let mut options = OpenOptions::new();
        let mut file =
            options.write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
        let mode = if content.starts_with(b"#!") { 0o700 } else { 0o600 };
        file.set_permissions(Permissions::from_mode(mode))?;
        file.write_all(content)?;
        file.sync_all()?;
        fs::rename(unfinished, &target)?;
        // A run can make a derived file again, but not a secret.
        if is_derived(path) { Ok(()) } else { File::open(directory)?.sync_all() }
    }

    pub(super) fn has_written(&self, path: &str, content: &[u8]) -> bool {
        self.recorded.get(path).is_some_and(|checksums| checksums.contains(&checksum(content)))
    }

    fn pending_bytes(&self, path: &str) -> Option<&[u8]> {
        self.pending.iter().rfind(|(name, _)| name == path).map(|(_, content)| content.as_slice())
    }
}

/// The SHA-256 in 64 hexadecimal digits.
pub(super) fn checksum(content: &[u8]) -> String {
    digest(&SHA256, content).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

fn is_derived(path: &str) -> bool {
    path.starts_with("hosts/") || path.starts_with("operator/") || path == "deploy"
}

fn lock(directory: &Path) -> io::Result<File> {
    let directory = File::open(directory)?;
    directory.lock()?;
    Ok(directory)
}
