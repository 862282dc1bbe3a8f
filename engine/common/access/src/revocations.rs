//! The tokens that were revoked. The members of a cluster pass them on to each other, so that one
//! with an old accounts file refuses them too.
//!
//! The list only grows. So the members need not know whose file is the newest, and need no
//! majority. A token that is merely absent from a file is not revoked: otherwise a wrong file on
//! one node would lock clients out of all nodes.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use crate::token::TokenHash;

/// It is a comment in TOML, because earlier releases refuse a file with unknown keys.
const LINE_PREFIX: &str = "# revoked ";

/// The hashes, in the order in which the node has learnt them.
#[derive(Clone, Debug, Default)]
pub(crate) struct RevokedTokens {
    list: Vec<TokenHash>,
    set: HashSet<TokenHash>,
}

/// The copy in a data directory, from which a node knows them before it reaches another one.
#[derive(Debug)]
pub(crate) struct RevocationFile {
    path: PathBuf,
    stored: usize,
}

impl RevokedTokens {
    pub(crate) fn contains(&self, hash: &TokenHash) -> bool {
        self.set.contains(hash)
    }

    pub(crate) fn list(&self) -> &[TokenHash] {
        &self.list
    }

    pub(crate) fn with(&self, hashes: &[TokenHash]) -> Self {
        let mut all = self.clone();
        all.list.extend(hashes.iter().filter(|hash| all.set.insert(**hash)));
        all
    }
}

impl RevocationFile {
    /// A missing file has no hashes.
    pub(crate) fn open(path: &Path) -> io::Result<(Self, Vec<TokenHash>)> {
        let hashes = match fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            bytes => from_text(&String::from_utf8_lossy(&bytes?)),
        };
        Ok((Self { path: path.to_owned(), stored: hashes.len() }, hashes))
    }

    /// Replaces the file durably, if the list has grown.
    pub(crate) fn update(&mut self, hashes: &[TokenHash]) -> io::Result<()> {
        if hashes.len() == self.stored {
            return Ok(());
        }
        let temporary = self.path.with_extension("tmp");
        let mut file = File::create(&temporary)?;
        file.write_all(to_text(hashes).as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, &self.path)?;
        File::open(self.path.parent().expect("it is in a data directory"))?.sync_all()?;
        self.stored = hashes.len();
        Ok(())
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

/// Skips all other lines.
pub(crate) fn from_text(text: &str) -> Vec<TokenHash> {
    text.lines().filter_map(|line| line.trim().strip_prefix(LINE_PREFIX)?.parse().ok()).collect()
}

pub(crate) fn to_text(hashes: &[TokenHash]) -> String {
    let lines: Vec<_> = hashes.iter().map(|hash| format!("{LINE_PREFIX}{hash}\n")).collect();
    lines.concat()
}
