//! Parses arbitrary bytes as a snapshot file, and the sections in it as the image of a ledger. If
//! the file is accepted, it must encode to the same bytes. If the image is accepted, the invariants
//! of the ledger must hold, also after further entries.
//!
//! The first byte selects the input:
//!
//! - a file that is parsed unchanged
//! - a file that is built from its parts and then damaged
//! - a valid image with changed bytes and corrected checksums, and entries to apply after it. Bit 2
//!   selects an image with texts, and bit 3 adds purchases to it.
//! - a list of random sections
//!
//! This module contains a second implementation of the file format, written from
//! docs/internals/storage.md. Deliberately not here: directories, and the choice between several
//! files.

use arbitrary::{Arbitrary, Unstructured};
use sluice_core::ledger::command::{CommandBatch, EntryPayload};
use sluice_storage::snapshot::Snapshot;

use crate::observed_ledger::{ObservedLedger, Sections, load};
use crate::script::{ScriptCommand, ScriptPurchase, ScriptTime};
use crate::{allocations, entry};

/// The term of all entries.
const TERM: u64 = 7;

/// Length of the prefix of an image section, in bytes.
const PREFIX_LEN: usize = 12;

/// Number of bytes that loading may allocate in addition to a multiple of the image size. The
/// ledger stores products and records in chunks, and allocates a whole chunk for the first of each.
/// It also needs some small tables.
const ALLOCATED_MAX: u64 = 1 << 20;

/// Number of bytes that loading may allocate for each byte of an image. A product or record needs
/// at least as many bytes in memory as in the image, and is also listed in several tables.
const ALLOCATED_PER_BYTE: u64 = 64;

/// Checks a file or an image, depending on the first byte.
pub fn target(data: &[u8]) {
    let Some((mode, bytes)) = data.split_first() else { return };
    let mut input = Unstructured::new(bytes);
    match mode % 4 {
        0 => check_file(bytes.to_vec()),
        1 => {
            if let Ok(snapshot) = DamagedSnapshot::arbitrary(&mut input) {
                snapshot.check();
            }
        }
        2 => {
            if let Ok(image) = AlteredImage::arbitrary(&mut input) {
                image.check(match mode & 12 {
                    0 | 8 => entry::prepared_ledger(),
                    4 => entry::named_ledger(),
                    _ => entry::ledger_with_purchases().0,
                });
            }
        }
        _ => {
            if let Ok(sections) = Vec::<(u8, Vec<u8>)>::arbitrary(&mut input) {
                let sections =
                    sections.iter().map(|(kind, archive)| encode_section(1 + kind % 7, archive));
                check_image(&sections.collect::<Sections>(), &LaterEntries::default());
            }
        }
    }
}

/// The parts of a file.
#[derive(Clone, Debug, Default, PartialEq, Arbitrary)]
struct SnapshotParts {
    cluster: u128,
    index: u64,
    term: u64,
    voters: Vec<u64>,
    learners: Vec<u64>,
    outgoing: Vec<u64>,
    learners_next: Vec<u64>,
    removed: Vec<u64>,
    incarnations: Vec<(u64, u64)>,
    auto_leave: bool,
    sections: Sections,
}

impl SnapshotParts {
    /// Encodes the file according to the tables in docs/internals/storage.md.
    fn encode(&self) -> Vec<u8> {
        let mut out = b"SLUICESN".to_vec();
        out.extend_from_slice(&[1, 0, 0, 0, 0, 0, 0, 0]);
        out.extend_from_slice(&self.cluster.to_le_bytes());
        out.extend_from_slice(&self.index.to_le_bytes());
        out.extend_from_slice(&self.term.to_le_bytes());
        out.extend_from_slice(&(self.voters.len() as u32).to_le_bytes());
        out.extend_from_slice(&(self.learners.len() as u32).to_le_bytes());
        let Self { outgoing, learners_next, removed, incarnations, .. } = self;
        let mut numbers = [self.voters.as_slice(), &self.learners].concat();
        for count in [outgoing.len(), learners_next.len(), removed.len(), incarnations.len()] {
            out.extend_from_slice(&(count as u32).to_le_bytes());
        }
        out.extend_from_slice(&[u8::from(self.auto_leave), 0, 0, 0, 0, 0, 0, 0]);
        numbers.extend([outgoing.as_slice(), learners_next, removed].concat());
        numbers.extend(incarnations.iter().flat_map(|(node, incarnation)| [*node, *incarnation]));
        for number in numbers {
            out.extend_from_slice(&number.to_le_bytes());
        }
        out.extend_from_slice(&crc32fast::hash(&out).to_le_bytes());
        for (number, section) in (0_u32..).zip(&self.sections) {
            let len = (section.len() as u32).to_le_bytes();
            let crc = crc32fast::hash(&[&number.to_le_bytes(), &len, section.as_slice()].concat());
            out.extend_from_slice(&len);
            out.extend_from_slice(&crc.to_le_bytes());
            out.extend_from_slice(section);
        }
        out.extend_from_slice(&[0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
        out.extend_from_slice(&(self.sections.len() as u64).to_le_bytes());
        out.extend_from_slice(&(out.len() as u64 + 12).to_le_bytes());
        out.extend_from_slice(&crc32fast::hash(&out).to_le_bytes());
        out
    }
}

/// Encodes a file with these sections.
#[cfg(test)]
pub(crate) fn file(sections: Sections) -> Vec<u8> {
    SnapshotParts { index: 8, term: TERM, voters: vec![1], sections, ..SnapshotParts::default() }
        .encode()
}

/// The parts from which a file is built, and the damage that is then done to the file.
#[derive(Debug, Arbitrary)]
struct DamagedSnapshot {
    file: SnapshotParts,
    /// The position of the damaged byte, and a mask of the bits that are flipped in it.
    damage: Option<(u16, u8)>,
    /// Whether the checksum of the whole file is corrected after the damage.
    corrects_checksum: bool,
}

impl DamagedSnapshot {
    fn check(&self) {
        let mut bytes = self.file.encode();
        let Some((at, mask)) = self.damage.filter(|(_, mask)| *mask != 0) else {
            let (_, snapshot) =
                Snapshot::read(bytes).expect("a file in the documented format is accepted");
            assert!(snapshot.sections().eq(self.file.sections.iter().map(Vec::as_slice)));
            return;
        };
        let at = usize::from(at) % bytes.len();
        bytes[at] ^= mask;
        if self.corrects_checksum {
            let end = bytes.len() - 4;
            let checksum = crc32fast::hash(&bytes[..end]);
            bytes[end..].copy_from_slice(&checksum.to_le_bytes());
        } else {
            assert!(Snapshot::read(bytes.clone()).is_none(), "a changed byte was not detected");
        }
        check_file(bytes);
    }
}

/// Parses a file. If it is accepted, encoding its content must give the same bytes.
fn check_file(bytes: Vec<u8>) {
    let original = bytes.clone();
    let (result, allocated) = allocations::allocated_by(|| Snapshot::read(bytes));
    assert!(
        allocated <= ALLOCATED_MAX + 8 * original.len() as u64,
        "{allocated} bytes were allocated to parse a file of {} bytes",
        original.len()
    );
    let Some((cluster, snapshot)) = result else { return };
    let membership = &snapshot.meta.membership;
    let file = SnapshotParts {
        cluster: cluster.0,
        index: snapshot.meta.index,
        term: snapshot.meta.term,
        voters: membership.voters.clone(),
        learners: membership.learners.clone(),
        outgoing: membership.outgoing.clone(),
        learners_next: membership.learners_next.clone(),
        removed: membership.removed.clone(),
        incarnations: membership.incarnations.clone(),
        auto_leave: membership.auto_leave,
        sections: snapshot.sections().map(<[u8]>::to_vec).collect(),
    };
    assert!(file.encode() == original, "an accepted file encodes to the same bytes");
    check_image(&file.sections, &LaterEntries::default());
}

/// A valid image with changed bytes, and the entries that are applied after loading it.
#[derive(Debug, Arbitrary)]
struct AlteredImage {
    alterations: Vec<ImageAlteration>,
    entries: LaterEntries,
}

/// The entries after an image. Those with purchases are the last.
#[derive(Debug, Default, Arbitrary)]
struct LaterEntries {
    older: Vec<(ScriptTime, Vec<ScriptCommand>)>,
    purchases: Vec<(ScriptTime, Vec<ScriptPurchase>)>,
}

/// A change of an image. Positions are counted from the end of a section. The rkyv archive in it
/// ends with its root object, so small positions change the fields of this object.
#[derive(Debug, Arbitrary)]
enum ImageAlteration {
    /// One byte is changed.
    U8 { section: u8, at: u16, value: u8 },
    /// A 32-bit number is changed.
    U32 { section: u8, at: u16, value: u32 },
    /// A 64-bit number is changed.
    U64 { section: u8, at: u16, value: u64 },
    /// Eight bytes are set to zero.
    Zeros { section: u8, at: u16 },
    /// Two sections are swapped.
    Swap(u8, u8),
    /// A section is missing.
    Missing(u8),
}

impl AlteredImage {
    fn check(&self, mut original: ObservedLedger) {
        let mut sections: Sections = original.ledger.freeze().sections().collect();
        for alteration in self.alterations.iter().take(8) {
            alteration.apply(&mut sections);
        }
        sections.iter_mut().for_each(|section| correct_prefix(section));
        check_image(&sections, &self.entries);
    }
}

impl ImageAlteration {
    fn apply(&self, sections: &mut Sections) {
        let count = sections.len().max(1);
        let mut write = |section: u8, at: u16, bytes: &[u8]| {
            let Some(section) = sections.get_mut(usize::from(section) % count) else { return };
            let archive_len = section.len() - PREFIX_LEN;
            if bytes.len() <= archive_len {
                let distance = usize::from(at) % (archive_len - bytes.len() + 1);
                let at = section.len() - bytes.len() - distance;
                section[at..at + bytes.len()].copy_from_slice(bytes);
            }
        };
        match *self {
            Self::U8 { section, at, value } => write(section, at, &[value]),
            Self::U32 { section, at, value } => write(section, at, &value.to_le_bytes()),
            Self::U64 { section, at, value } => write(section, at, &value.to_le_bytes()),
            Self::Zeros { section, at } => write(section, at, &[0; 8]),
            Self::Swap(first, second) => {
                if !sections.is_empty() {
                    sections.swap(usize::from(first) % count, usize::from(second) % count);
                }
            }
            Self::Missing(section) => {
                if !sections.is_empty() {
                    sections.remove(usize::from(section) % count);
                }
            }
        }
    }
}

/// Encodes a section with a valid prefix.
fn encode_section(kind: u8, archive: &[u8]) -> Vec<u8> {
    let mut section = vec![1, kind, 0, 0];
    section.extend_from_slice(&[0; 8]);
    section.extend_from_slice(archive);
    correct_prefix(&mut section);
    section
}

/// Writes the length and the checksum into the prefix of a section.
fn correct_prefix(section: &mut [u8]) {
    let len = (section.len() - PREFIX_LEN) as u32;
    section[4..8].copy_from_slice(&len.to_le_bytes());
    let checksum = crc32fast::hash(&[&section[..8], &section[PREFIX_LEN..]].concat());
    section[8..PREFIX_LEN].copy_from_slice(&checksum.to_le_bytes());
}

/// Loads an image. If it is accepted, the invariants of the ledger must hold, also after these
/// entries.
fn check_image(sections: &[Vec<u8>], entries: &LaterEntries) {
    let len: usize = sections.iter().map(Vec::len).sum();
    let hash_key = 9;
    let (is_valid, allocated) = allocations::allocated_by(|| load(sections, hash_key).is_ok());
    let allocated_max = ALLOCATED_MAX + ALLOCATED_PER_BYTE * len as u64;
    assert!(
        allocated <= allocated_max,
        "{allocated} bytes were allocated to load an image of {len} bytes"
    );
    if !is_valid {
        return;
    }
    let mut observed =
        ObservedLedger::from_sections(sections).expect("the same image was loaded before");
    let mut proposer_time_ms = observed.ledger.now_ms();
    let mut apply =
        |observed: &mut ObservedLedger, time: ScriptTime, batches: Vec<CommandBatch>| {
            proposer_time_ms = time.after(proposer_time_ms);
            let index = observed.ledger.index().checked_add(1);
            let index = index.expect("the index of a valid image is far below the maximum");
            let grace_ms = time.grace_ms();
            let payload = EntryPayload { proposer_term: TERM, proposer_time_ms, grace_ms, batches };
            observed.apply_batch(index, TERM, &payload);
        };
    for (time, commands) in entries.older.iter().take(16) {
        apply(&mut observed, *time, commands.iter().map(ScriptCommand::to_batch).collect());
    }
    for (time, commands) in entries.purchases.iter().take(16) {
        let batches = commands.iter().flat_map(|it| it.to_batches(&observed.purchases)).collect();
        apply(&mut observed, *time, batches);
    }
    observed.reload();
}
