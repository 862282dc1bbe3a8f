//! Reads event files as docs/internals/storage.md specifies them, independently of the code that
//! writes them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_protocol::event::EVENT_LEN;
use sluice_storage::snapshot::Snapshot;

/// Events by sequence.
pub type Events = BTreeMap<u64, [u8; EVENT_LEN]>;

/// The folder of the event files in a data directory.
pub fn events_dir(data: &Path) -> PathBuf {
    data.join("events")
}

/// The segments in a data directory, with the sequence of their first event.
pub fn segments(data: &Path) -> Vec<(u64, PathBuf)> {
    let Ok(items) = fs::read_dir(events_dir(data)) else { return Vec::new() };
    let paths = items.map(|item| item.unwrap().path());
    let first = |path: &PathBuf| {
        let name = path.file_name()?.to_str()?;
        u64::from_str_radix(name.strip_suffix(".events")?, 16).ok()
    };
    let mut found: Vec<_> = paths.filter_map(|path| Some((first(&path)?, path))).collect();
    found.sort();
    found
}

fn read_u64(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes.try_into().unwrap())
}

fn crc(bytes: &[u8]) -> [u8; 4] {
    crc32fast::hash(bytes).to_le_bytes()
}

/// Whether the last 16 bytes of a row point to the texts of its event.
fn has_intact_texts(sequence: &[u8], place: &[u8], texts: Option<&[u8]>) -> bool {
    let len = u32::from_le_bytes(place[8..12].try_into().unwrap()) as usize;
    let entry = texts.and_then(|texts| texts.get(read_u64(&place[..8]) as usize..)?.get(..len));
    entry.is_some_and(|entry| place[12..] == crc(&[sequence, entry].concat()))
}

/// Returns all events in the files, and checks each of them. Only the last file may end inside an
/// event or inside its header.
///
/// # Errors
///
/// A description of the first error.
pub fn read_events(data: &Path) -> Result<Events, String> {
    let mut found = Events::new();
    let segments = segments(data);
    for (at, (first, path)) in segments.iter().enumerate() {
        let bytes = fs::read(path).unwrap();
        let is_last = at + 1 == segments.len();
        let error = |what: &str| Err(format!("{}: {what}", path.display()));
        let Some((header, rest)) = bytes.split_at_checked(EVENT_LEN) else {
            return if is_last { Ok(found) } else { error("it has no header") };
        };
        let (row_len, texts) = match header[6..8] {
            [1, 0] => (EVENT_LEN, None),
            [2, 0] => (EVENT_LEN + 16, fs::read(path.with_extension("texts")).ok()),
            _ => return error("its header is damaged"),
        };
        let has_expected_start = (&header[..6], read_u64(&header[24..32])) == (b"SLEVNT", *first);
        if !has_expected_start || header[32..76] != [0; 44] || header[76..] != crc(&header[..76]) {
            return error("its header is damaged");
        }
        let complete = rest.chunks_exact(row_len);
        if !complete.remainder().is_empty() && !is_last {
            return error("it ends inside an event");
        }
        for (sequence, row) in (*first..).zip(complete) {
            let (event, place) = row.split_first_chunk::<EVENT_LEN>().unwrap();
            if read_u64(&event[..8]) != sequence
                || event[73..76] != [0; 3]
                || event[76..] != crc(&event[..73])
                || !(place.is_empty() || has_intact_texts(&event[..8], place, texts.as_deref()))
            {
                return error(&format!("event {sequence} is damaged"));
            }
            if found.insert(sequence, *event).is_some() {
                return error(&format!("event {sequence} is also in another file"));
            }
        }
    }
    Ok(found)
}

/// Same as [`read_events`], and also checks that there are no gaps.
///
/// # Errors
///
/// A description of the first error.
pub fn read_without_gaps(data: &Path) -> Result<Events, String> {
    let found = read_events(data)?;
    match (found.keys().next(), found.keys().next_back()) {
        (Some(first), Some(last)) if last - first + 1 != found.len() as u64 => {
            Err(format!("events are missing between {first} and {last}"))
        }
        _ => Ok(found),
    }
}

/// Returns the last sequence that retention has dropped, from the file in which the node stores it.
pub fn last_dropped_event(data: &Path) -> u64 {
    let text = fs::read_to_string(events_dir(data).join("DROPPED")).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("dropped="));
    line.map_or(0, |dropped| dropped.parse().unwrap())
}

/// Returns the sequence of the last event that the ledger had created at the time of the newest
/// snapshot, or 0 if there is no snapshot. Returns an error if the snapshot is incomplete, which
/// can happen if a test lets the disk ignore syncs.
fn last_event_before_snapshot(data: &Path) -> Result<u64, String> {
    let names = fs::read_dir(data.join("snapshots")).unwrap().map(|item| item.unwrap().path());
    let newest =
        names.filter(|path| path.extension().is_some_and(|extension| extension == "sluice")).max();
    let Some(newest) = newest else { return Ok(0) };
    let (_, snapshot) = Snapshot::read(fs::read(&newest).unwrap())
        .ok_or_else(|| format!("{} is damaged", newest.display()))?;
    Ok(Ledger::from_sections(snapshot.sections(), 1000, HashKey::new(1)).unwrap().sequence())
}

/// Same as [`read_without_gaps`], and also checks both ends. All events that were not dropped must
/// exist, at least up to the last one that was created before the newest snapshot.
///
/// # Errors
///
/// A description of the first error.
pub fn read_complete(data: &Path) -> Result<Events, String> {
    let found = read_without_gaps(data)?;
    let (dropped, contained) = (last_dropped_event(data), last_event_before_snapshot(data)?);
    let first = found.keys().next().copied().unwrap_or(dropped + 1);
    let last = found.keys().next_back().copied().unwrap_or(dropped);
    if first > dropped + 1 || last < contained {
        return Err(format!(
            "events {first} to {last} exist, events up to {dropped} were dropped, and the snapshot \
            contains events up to {contained}"
        ));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incomplete_snapshot_is_reported() {
        let data = tempfile::tempdir().unwrap();
        fs::create_dir(data.path().join("snapshots")).unwrap();
        fs::write(data.path().join("snapshots/1.sluice"), b"").unwrap();
        assert!(read_complete(data.path()).unwrap_err().contains("1.sluice"));
    }
}
