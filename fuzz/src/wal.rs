//! Parses arbitrary bytes as parts of the log in sled: records, slots of the sync mark, and whole
//! logs. Accepted records and slots must encode to the same bytes. An accepted log must satisfy the
//! invariants of Raft.
//!
//! The first byte selects the input: a record, a slot of the sync mark, or a log. A record or a
//! slot is parsed either unchanged or with a corrected checksum. A log is written according to
//! docs/internals/storage.md and then damaged, but its checksums stay valid. Deliberately not here:
//! sled.

use std::collections::BTreeMap;

use arbitrary::{Arbitrary, Unstructured};
use bytes::Bytes;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry};
use sluice_storage::wal::record::{self, LogRecordKind, LogState};
use sluice_storage::wal::sync_mark::{self, SLOT_LEN, SyncMark};
use sluice_storage::wal::{self, ENTRY_DATA_MAX, RecoveredLog};

use crate::allocations;

/// Length of a record header.
const HEADER_LEN: usize = 80;

/// Position of the checksum in a record.
const CRC_AT: usize = 4;

/// Number of used bytes in a slot. The last four are its checksum.
const SLOT_USED: usize = 56;

/// Checks a record, a slot of the sync mark, or a whole log, depending on the first byte.
pub fn target(data: &[u8]) {
    let Some((mode, bytes)) = data.split_first() else { return };
    match mode % 5 {
        0 => check_record(bytes),
        1 => check_record(&with_checksum(bytes.to_vec())),
        mode @ (2 | 3) => check_slot(bytes, mode == 3),
        _ => {
            if let Ok(plan) = WalPlan::arbitrary(&mut Unstructured::new(bytes)) {
                check_log(&plan);
            }
        }
    }
}

/// Corrects the checksum of a record.
fn with_checksum(mut record: Vec<u8>) -> Vec<u8> {
    if record.len() >= HEADER_LEN {
        let checksum = crc32fast::hash(&[&record[..CRC_AT], &record[CRC_AT + 4..]].concat());
        record[CRC_AT..CRC_AT + 4].copy_from_slice(&checksum.to_le_bytes());
    }
    record
}

/// Decodes a record. If it is valid, encodes it again and compares the bytes.
fn check_record(bytes: &[u8]) {
    let (result, allocated) = allocations::allocated_by(|| record::decode(bytes));
    // The parser copies the data once, and a shared buffer needs some additional bytes.
    assert!(
        allocated <= bytes.len() as u64 + 64,
        "{allocated} bytes were allocated to parse a record of {} bytes",
        bytes.len()
    );
    let Ok(record) = result else { return };
    let encoded = match record.kind {
        LogRecordKind::State => record::encode_state(&record.state),
        LogRecordKind::Entry(kind) => {
            assert!(record.data.len() <= ENTRY_DATA_MAX && record.index > 0);
            let entry =
                LogEntry { index: record.index, term: record.term, kind, data: record.data };
            let (encoded, crc) = record::encode_entry(&entry, &record.state);
            assert_eq!(crc, record.crc);
            encoded
        }
    };
    assert_eq!(encoded, bytes, "an accepted record encodes to the same bytes");
}

/// Decodes a slot of the sync mark. If it is valid, encodes it again and compares the bytes.
fn check_slot(bytes: &[u8], corrects_checksum: bool) {
    let mut slot = [0; SLOT_LEN];
    let len = bytes.len().min(SLOT_LEN);
    slot[..len].copy_from_slice(&bytes[..len]);
    if corrects_checksum {
        let checksum = crc32fast::hash(&slot[..SLOT_USED - 4]);
        slot[SLOT_USED - 4..SLOT_USED].copy_from_slice(&checksum.to_le_bytes());
    }
    let (result, allocated) = allocations::allocated_by(|| sync_mark::decode(&slot));
    assert_eq!(allocated, 0);
    if let Ok(Some((counter, mark))) = result {
        assert_eq!(sync_mark::encode(counter, &mark)[..SLOT_USED], slot[..SLOT_USED]);
    }
}

/// The steps that write a log, and the damage that is then done to the log. Many fields are reduced
/// to small numbers before they are used.
#[derive(Debug, Arbitrary)]
struct WalPlan {
    steps: Vec<WalStep>,
    damages: Vec<WalDamage>,
    /// The step after which the sync mark was written.
    sync_mark_step: u8,
}

/// One atomic step of a store.
#[derive(Debug, Arbitrary)]
enum WalStep {
    /// Appends entries in the current term or in a new one. They may replace the last entries.
    Append { replaced_entries: u8, new_entries: u8, starts_term: bool, data_len: u8 },
    /// Increases the commit index.
    Commit(u8),
    /// Compacts the log up to a later committed entry, and removes some of the compacted entries.
    Compact { advance: u8, removed_entries: u8 },
    /// Compacts the whole log, because the newest snapshot is newer than the log. The number says
    /// how much newer it is.
    CompactAll(u8),
    /// Resets the log to a snapshot from the leader. `newer` is added to the last index of the log,
    /// and `older` is subtracted from it.
    Reset { older: u8, newer: u8 },
}

/// One damage of the log.
#[derive(Debug, Arbitrary)]
enum WalDamage {
    /// Some bits of a record are flipped, and its checksum is corrected.
    FlippedBits { record: u8, at: u8, mask: u8 },
    /// A number in a record is changed, and its checksum is corrected.
    ChangedNumber { record: u8, field: u8, number: u64 },
    /// A record is missing.
    MissingRecord(u8),
    /// A record is stored under another key.
    WrongKey { record: u8, index: u64 },
}

/// A simple implementation of the log store that uses sled. A map takes the place of sled.
#[derive(Default)]
struct ReferenceWal {
    /// The stored records by key.
    records: BTreeMap<[u8; 8], Vec<u8>>,
    /// The entries by index.
    entries: BTreeMap<u64, LogEntry>,
    state: LogState,
}

impl ReferenceWal {
    fn apply_step(&mut self, step: &WalStep) {
        match *step {
            WalStep::Append { replaced_entries, new_entries, starts_term, data_len } => {
                self.append(replaced_entries % 4, new_entries % 8, starts_term, data_len);
            }
            WalStep::Commit(advance) => {
                let commit = self.state.hard.commit + u64::from(advance % 8);
                self.state.hard.commit = commit.min(self.state.end_index);
                self.write(&[]);
            }
            WalStep::Compact { advance, removed_entries } => {
                let compact_to = (self.state.compact_to + u64::from(advance % 8))
                    .min(self.state.hard.commit)
                    .max(self.state.compact_to);
                self.state.compact_to = compact_to;
                let compacted: Vec<u64> =
                    self.entries.range(..=compact_to).map(|(index, _)| *index).collect();
                for index in compacted.into_iter().take(usize::from(removed_entries % 8)) {
                    self.remove(index);
                }
                self.write(&[]);
            }
            WalStep::CompactAll(advance) => {
                self.state.compact_to = self.state.end_index + 1 + u64::from(advance % 8);
                self.state.end_index = self.state.compact_to;
                self.state.hard.commit = self.state.end_index;
                self.write(&[]);
            }
            WalStep::Reset { older, newer } => {
                self.reset(u64::from(older % 8), u64::from(newer % 8));
            }
        }
    }

    fn reset(&mut self, older: u64, newer: u64) {
        let reset_index = (self.state.end_index + newer)
            .saturating_sub(older)
            .max(self.state.hard.commit)
            .max(self.state.compact_to)
            .max(1);
        self.remove_after(reset_index);
        // The records of the earlier entries are still stored, but these entries are no longer part
        // of the log.
        self.entries.clear();
        self.state.reset_index = reset_index;
        self.state.compact_to = reset_index;
        self.state.end_index = reset_index;
        self.state.hard.commit = reset_index;
        self.write(&[]);
    }

    fn append(&mut self, replaced_entries: u8, new_entries: u8, starts_term: bool, data_len: u8) {
        // Committed entries are never replaced.
        let last_kept = self
            .state
            .end_index
            .saturating_sub(u64::from(replaced_entries))
            .max(self.state.hard.commit)
            .max(self.state.compact_to);
        self.remove_after(last_kept);
        self.state.hard.term += u64::from(starts_term || self.state.hard.term == 0);
        let term = self.state.hard.term;
        let data = Bytes::from(vec![7; usize::from(data_len)]);
        self.state.end_index = last_kept + u64::from(new_entries);
        let entries: Vec<LogEntry> = (last_kept + 1..=self.state.end_index)
            .map(|index| LogEntry { index, term, kind: EntryKind::Normal, data: data.clone() })
            .collect();
        self.write(&entries);
    }

    /// Removes all entries after an index.
    fn remove_after(&mut self, index: u64) {
        let removed: Vec<u64> = self.entries.range(index + 1..).map(|(index, _)| *index).collect();
        removed.into_iter().for_each(|index| self.remove(index));
    }

    fn remove(&mut self, index: u64) {
        self.entries.remove(&index);
        self.records.remove(&record::key(index));
    }

    /// Writes the entries of a step. A step without entries writes a record that contains only the
    /// state.
    fn write(&mut self, entries: &[LogEntry]) {
        self.state.step += 1;
        for entry in entries {
            self.entries.insert(entry.index, entry.clone());
            self.records
                .insert(record::key(entry.index), record::encode_entry(entry, &self.state).0);
        }
        if entries.is_empty() {
            self.records.insert(record::STATE_KEY, record::encode_state(&self.state));
        }
    }

    fn stored_records(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        self.records.iter().map(|(key, value)| (key.to_vec(), value.clone())).collect()
    }
}

/// Writes a log and checks the recovery after each step. Then damages the log and recovers it
/// again.
fn check_log(plan: &WalPlan) {
    let mut reference = ReferenceWal::default();
    let mut sync_mark = SyncMark::default();
    for (number, step) in plan.steps.iter().take(24).enumerate() {
        // Before the store replaces or removes entries, it moves the sync mark back.
        if matches!(step, WalStep::Append { .. } | WalStep::Reset { .. }) {
            sync_mark = SyncMark { step: sync_mark.step, ..SyncMark::default() };
        }
        reference.apply_step(step);
        let (recovered, mark) = wal::check(&reference.stored_records(), &sync_mark)
            .expect("a log without damage is accepted");
        assert_eq!(recovered.hard_state, reference.state.hard);
        assert_eq!(
            (recovered.compact_to, recovered.reset_index),
            (reference.state.compact_to, reference.state.reset_index)
        );
        let expected_entries: Vec<_> = reference
            .entries
            .range(recovered.first_index..)
            .map(|(_, entry)| entry.clone())
            .collect();
        assert_eq!(recovered.entries, expected_entries);
        if number == usize::from(plan.sync_mark_step % 24) {
            sync_mark = mark;
        }
        check_recovered(&reference.stored_records(), &sync_mark, &recovered);
    }
    let mut records = reference.stored_records();
    for damage in plan.damages.iter().take(8) {
        apply_damage(&mut records, damage);
    }
    // As in the store, the records are ordered by their keys, and each key occurs once.
    records.sort_unstable();
    records.dedup_by(|record, previous| record.0 == previous.0);
    if let Ok((recovered, mark)) = wal::check(&records, &sync_mark) {
        check_recovered(&records, &mark, &recovered);
    }
}

/// Checks that an accepted log satisfies the invariants of Raft, and matches its sync mark.
fn check_recovered(records: &[(Vec<u8>, Vec<u8>)], sync_mark: &SyncMark, recovered: &RecoveredLog) {
    let RecoveredLog { hard_state, entries, first_index, compact_to, reset_index } = recovered;
    let HardState { term, commit, .. } = hard_state;
    let last_index = first_index + entries.len() as u64 - 1;
    assert!(
        (*first_index..).zip(entries).all(|(index, entry)| entry.index == index),
        "the indexes have no gaps"
    );
    assert!(entries.is_sorted_by_key(|entry| entry.term), "terms do not decrease");
    assert!(entries.iter().all(|entry| entry.term <= *term && entry.data.len() <= ENTRY_DATA_MAX));
    assert!(*commit <= last_index && *compact_to < *first_index + entries.len() as u64);
    assert!(*first_index <= compact_to + 1, "a snapshot replaces all missing entries");
    assert!(
        reset_index < first_index && reset_index <= compact_to,
        "entries before the reset are not part of the log"
    );
    let (recovered_again, mark) =
        wal::check(records, sync_mark).expect("the same log was accepted before");
    assert_eq!(&recovered_again, recovered);
    let (_, same_mark) = wal::check(records, &mark).expect("the sync mark belongs to this log");
    assert_eq!(same_mark, mark);
    if last_index > *compact_to {
        let last_key = record::key(last_index);
        let without_last: Vec<_> =
            records.iter().filter(|(key, _)| *key != last_key).cloned().collect();
        assert!(
            wal::check(&without_last, &mark).is_err(),
            "the last entry was acknowledged and is missing"
        );
    }
}

/// Damages the stored records, which are pairs of key and value.
fn apply_damage(records: &mut Vec<(Vec<u8>, Vec<u8>)>, damage: &WalDamage) {
    if records.is_empty() {
        return;
    }
    let position = |record: u8| usize::from(record) % records.len();
    match *damage {
        WalDamage::FlippedBits { record, at, mask } => {
            let position = position(record);
            let value = &mut records[position].1;
            let at = usize::from(at) % value.len();
            value[at] ^= mask;
            *value = with_checksum(std::mem::take(value));
        }
        WalDamage::ChangedNumber { record, field, number } => {
            let position = position(record);
            let value = &mut records[position].1;
            let at = 8 + usize::from(field % 8) * 8;
            value[at..at + 8].copy_from_slice(&number.to_le_bytes());
            *value = with_checksum(std::mem::take(value));
        }
        WalDamage::MissingRecord(record) => {
            let position = position(record);
            records.remove(position);
        }
        WalDamage::WrongKey { record, index } => {
            let position = position(record);
            let (key, value) = &mut records[position];
            *key = index.to_be_bytes().to_vec();
            // The record also contains its index, and it is rejected if this differs from the key.
            if index != 0 {
                value[8..16].copy_from_slice(&index.to_le_bytes());
                *value = with_checksum(std::mem::take(value));
            }
        }
    }
}
