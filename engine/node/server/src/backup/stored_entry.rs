//! The bytes of an entry in the log of a backup. docs/internals/storage.md specifies them.
//!
//! With a key, the entry is sealed as it is. Without one, it has stand-ins for its secrets, and
//! the values that have come from the real ones.

use bytes::Bytes;
use sluice_core::ledger::command::without_secrets;
use sluice_core::published::AppliedEntry;
use sluice_core::replica::disk::{EntryKind, LogEntry};

use crate::backup_key::BackupKey;

/// `context` ties a sealed entry to its position.
pub(super) fn encode(applied: &AppliedEntry, key: Option<&BackupKey>, context: &[u8]) -> Vec<u8> {
    let LogEntry { term, kind, data, .. } = &applied.entry;
    let head = [&term.to_le_bytes()[..], &[*kind as u8]].concat();
    if let Some(key) = key {
        return key.seal([&head[..], data].concat(), context);
    }
    let data = match kind {
        EntryKind::Normal if !data.is_empty() => {
            without_secrets(data).expect("the ledger has applied this entry")
        }
        _ => data[..].into(),
    };
    let len = (applied.disclosed.len() as u32).to_le_bytes();
    [&len[..], &applied.disclosed, &head, &data].concat()
}

/// `None` if another key has sealed the entry, or for another position.
pub(super) fn open(index: u64, sealed: &[u8], key: &BackupKey, context: &[u8]) -> Option<LogEntry> {
    decode(index, &key.open(sealed, context)?.into())
}

/// An entry that was stored without a key, and its disclosed values.
pub(super) fn read_plain(index: u64, bytes: &[u8]) -> Option<(LogEntry, Vec<u8>)> {
    let (len, rest) = bytes.split_first_chunk()?;
    let (disclosed, entry) = rest.split_at_checked(u32::from_le_bytes(*len) as usize)?;
    Some((decode(index, &Bytes::copy_from_slice(entry))?, disclosed.to_vec()))
}

fn decode(index: u64, bytes: &Bytes) -> Option<LogEntry> {
    let (term, [kind, data @ ..]) = bytes.split_first_chunk()? else { return None };
    let kind =
        [EntryKind::Normal, EntryKind::Membership].into_iter().find(|it| *it as u8 == *kind)?;
    Some(LogEntry { index, term: u64::from_le_bytes(*term), kind, data: bytes.slice_ref(data) })
}
