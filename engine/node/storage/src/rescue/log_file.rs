//! The bytes of the log that follows a backup, in its file and on its way from a node.
//! docs/internals/storage.md specifies them.
//!
//! Each record has its own checksums, so a writer can copy it into another file. The head has one
//! too, so a damaged length is not mistaken for the end of the file.

use std::io::{self, BufRead, Read};

use sluice_protocol::ids::ClusterId;
use thiserror::Error;
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

use super::backup_file::{BackupMembers, encode_members, parse_members};

const MAGIC: [u8; 8] = *b"SLUICELG";

/// The newest format. In format 1, each entry is sealed.
pub const FORMAT: u32 = 2;

/// The id of the key in a source whose entries are not sealed.
pub const NO_KEY: [u8; 8] = [0; 8];

const SOURCE: u32 = 1;
const ENTRY: u32 = 2;

/// Much more than an entry, or the addresses of all members.
const BODY_LEN_MAX: usize = 1 << 20;

const CRC_LEN: usize = size_of::<u32>();

/// Why a log cannot be read further.
#[derive(Debug, Error)]
pub enum LogFileError {
    /// The first bytes are wrong.
    #[error("its header is damaged, or it is no log of `sluice backup`")]
    NotALog,
    /// A newer version has written it.
    #[error("it has format {0}; this build reads formats up to {FORMAT}: run the newer version")]
    NewerFormat(u32),
    /// A write was interrupted in the record that starts at this offset.
    #[error("it ends within the record at byte {0}")]
    Torn(u64),
    /// The record that starts at this offset is wrong.
    #[error("the record at byte {0} is damaged")]
    Damaged(u64),
    /// The record at this offset does not have the next entry.
    #[error("the record at byte {0} does not have the next entry")]
    OutOfOrder(u64),
    /// The input has failed.
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// What a log says about itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogHeader {
    /// The cluster.
    pub cluster: ClusterId,
    /// The index before its first entry.
    pub after: u64,
}

/// What a ledger has reached with an entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// The index of the entry.
    pub index: u64,
    /// The last event.
    pub sequence: u64,
    /// Ledger time, in milliseconds since 1970.
    pub time_ms: u64,
}

/// What the node that sends the entries knows besides them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogSource {
    /// Stands for the key with which it seals them, and reveals nothing of it. Or [`NO_KEY`].
    pub key_id: [u8; 8],
    /// The nodes of the cluster.
    pub members: BackupMembers,
}

/// A record after the header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogRecord {
    /// It applies to the entries that follow.
    Source(LogSource),
    /// The next entry: sealed, or without its secrets.
    Entry(LogPosition, Vec<u8>),
}

/// Reads and checks a log: call `start`, and `read` until it returns `None`.
#[derive(Debug)]
pub struct LogReader<R> {
    input: R,
    offset: u64,
    last_index: u64,
}

#[derive(FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct StoredHeader {
    magic: [u8; 8],
    format: U32,
    cluster: U128,
    after: U64,
}

#[derive(FromBytes, IntoBytes, Immutable, KnownLayout)]
#[repr(C)]
struct RecordHead {
    kind: U32,
    len: U32,
    position: [U64; 3],
}

impl LogHeader {
    /// Appends the first bytes of a log.
    pub fn encode(self, output: &mut Vec<u8>) {
        self.encode_as(FORMAT, output);
    }

    /// The same in the oldest format that can have entries with this key. During an upgrade, a
    /// backup of the last release may read it.
    pub fn encode_for_key(self, key_id: [u8; 8], output: &mut Vec<u8>) {
        self.encode_as(if key_id == NO_KEY { FORMAT } else { 1 }, output);
    }

    fn encode_as(self, format: u32, output: &mut Vec<u8>) {
        let header = StoredHeader {
            magic: MAGIC,
            format: format.into(),
            cluster: self.cluster.0.into(),
            after: self.after.into(),
        };
        append_checked(header.as_bytes(), output);
    }
}

impl LogPosition {
    /// What the seal of its entry covers besides the entry, so that it fits nowhere else.
    pub fn sealed_context(self, cluster: ClusterId) -> Vec<u8> {
        [&cluster.0.to_le_bytes(), self.to_stored().as_bytes()].concat()
    }

    fn to_stored(self) -> [U64; 3] {
        [self.index, self.sequence, self.time_ms].map(U64::new)
    }
}

impl LogRecord {
    /// Appends the bytes of this record.
    pub fn encode(&self, output: &mut Vec<u8>) {
        let source_body;
        let (kind, position, body) = match self {
            Self::Source(source) => {
                source_body = [&source.key_id[..], &encode_members(&source.members)].concat();
                (SOURCE, LogPosition::default(), &source_body)
            }
            Self::Entry(position, sealed) => (ENTRY, *position, sealed),
        };
        let len = (body.len() as u32).into();
        let head = RecordHead { kind: kind.into(), len, position: position.to_stored() };
        append_checked(head.as_bytes(), output);
        append_checked(body, output);
    }
}

impl<R: BufRead> LogReader<R> {
    /// Reads the header.
    pub fn start(input: R) -> Result<(Self, LogHeader), LogFileError> {
        let mut reader = Self { input, offset: 0, last_index: 0 };
        let bytes =
            reader.read_checked(size_of::<StoredHeader>()).map_err(|error| match error {
                LogFileError::Io(_) => error,
                _ => LogFileError::NotALog,
            })?;
        let stored = StoredHeader::read_from_bytes(&bytes).expect("it has this length");
        if stored.magic != MAGIC {
            return Err(LogFileError::NotALog);
        }
        if stored.format.get() > FORMAT {
            return Err(LogFileError::NewerFormat(stored.format.get()));
        }
        let header =
            LogHeader { cluster: ClusterId(stored.cluster.get()), after: stored.after.get() };
        reader.offset = (bytes.len() + CRC_LEN) as u64;
        reader.last_index = header.after;
        Ok((reader, header))
    }

    /// Continues in a log whose input stands at a record. `last_index` is the entry before it.
    pub fn resume(input: R, offset: u64, last_index: u64) -> Self {
        Self { input, offset, last_index }
    }

    /// Reads the next record.
    pub fn read(&mut self) -> Result<Option<LogRecord>, LogFileError> {
        if self.input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let head = self.read_checked(size_of::<RecordHead>())?;
        let head = RecordHead::read_from_bytes(&head).expect("it has this length");
        let len = head.len.get() as usize;
        if len > BODY_LEN_MAX {
            return Err(LogFileError::Damaged(self.offset));
        }
        let body = self.read_checked(len)?;
        let [index, sequence, time_ms] = head.position.map(U64::get);
        let record = match head.kind.get() {
            SOURCE => {
                LogRecord::Source(parse_source(&body).ok_or(LogFileError::Damaged(self.offset))?)
            }
            ENTRY if self.last_index.checked_add(1) == Some(index) => {
                self.last_index = index;
                LogRecord::Entry(LogPosition { index, sequence, time_ms }, body)
            }
            ENTRY => return Err(LogFileError::OutOfOrder(self.offset)),
            _ => return Err(LogFileError::Damaged(self.offset)),
        };
        self.offset += (size_of::<RecordHead>() + len + 2 * CRC_LEN) as u64;
        Ok(Some(record))
    }

    /// The end of the last whole record.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The input, which may have further bytes in its buffer.
    pub fn input(&self) -> &R {
        &self.input
    }

    /// After a power loss, a file can end with zeros in place of its last bytes.
    fn read_checked(&mut self, len: usize) -> Result<Vec<u8>, LogFileError> {
        let mut bytes = Vec::with_capacity(len + CRC_LEN);
        (&mut self.input).take((len + CRC_LEN) as u64).read_to_end(&mut bytes)?;
        if bytes.len() < len + CRC_LEN {
            return Err(LogFileError::Torn(self.offset));
        }
        let crc = bytes.split_off(len);
        let expected = crc32fast::hash(&bytes).to_le_bytes();
        if crc == expected {
            return Ok(bytes);
        }
        let written = crc.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        if expected.starts_with(&crc[..written]) && self.has_only_zeros()? {
            return Err(LogFileError::Torn(self.offset));
        }
        Err(LogFileError::Damaged(self.offset))
    }

    fn has_only_zeros(&mut self) -> io::Result<bool> {
        loop {
            let bytes = self.input.fill_buf()?;
            if bytes.is_empty() || bytes.iter().any(|byte| *byte != 0) {
                return Ok(bytes.is_empty());
            }
            let len = bytes.len();
            self.input.consume(len);
        }
    }
}

fn append_checked(bytes: &[u8], output: &mut Vec<u8>) {
    output.extend_from_slice(bytes);
    output.extend_from_slice(&crc32fast::hash(bytes).to_le_bytes());
}

fn parse_source(bytes: &[u8]) -> Option<LogSource> {
    let (key_id, rest) = bytes.split_first_chunk()?;
    let (members, _) = parse_members(rest)?;
    Some(LogSource { key_id: *key_id, members })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A log with three entries, and the end of its header and of each record.
    fn sample() -> (Vec<u8>, Vec<usize>) {
        let mut bytes = Vec::new();
        LogHeader { cluster: ClusterId(7), after: 10 }.encode(&mut bytes);
        let mut ends = vec![bytes.len()];
        for index in 11..=13 {
            let position = LogPosition { index, sequence: 5, time_ms: 9 };
            LogRecord::Entry(position, vec![index as u8; 20]).encode(&mut bytes);
            ends.push(bytes.len());
        }
        (bytes, ends)
    }

    fn count(bytes: &[u8]) -> Result<usize, LogFileError> {
        let (mut reader, _) = LogReader::start(bytes)?;
        let mut records = 0;
        while reader.read()?.is_some() {
            records += 1;
        }
        Ok(records)
    }

    #[test]
    fn each_interrupted_write_is_a_torn_end() {
        let (bytes, ends) = sample();
        for len in ends[0]..bytes.len() {
            let whole = *ends.iter().rfind(|end| **end <= len).unwrap();
            let mut zeroed = bytes[..len].to_vec();
            zeroed.resize(bytes.len() + 100, 0);
            assert!(matches!(count(&zeroed), Err(LogFileError::Torn(at)) if at == whole as u64));
            match count(&bytes[..len]) {
                Ok(records) => assert_eq!(ends[records], len),
                Err(error) => {
                    assert!(matches!(error, LogFileError::Torn(at) if at == whole as u64));
                }
            }
        }
    }

    #[test]
    fn each_flipped_bit_is_damage() {
        let (bytes, ends) = sample();
        for (at, bit) in (0..bytes.len()).flat_map(|at| (0..8).map(move |bit| (at, bit))) {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << bit;
            match (count(&damaged), ends.iter().rfind(|end| **end <= at)) {
                (Err(LogFileError::NotALog), None) => {}
                (Err(LogFileError::Damaged(offset)), Some(start)) => {
                    assert_eq!(offset, *start as u64);
                }
                other => panic!("byte {at}: {other:?}"),
            }
        }
    }

    #[test]
    fn a_missing_record_is_noticed() {
        let (bytes, ends) = sample();
        let cut = [&bytes[..ends[1]], &bytes[ends[2]..]].concat();
        assert!(matches!(count(&cut), Err(LogFileError::OutOfOrder(at)) if at == ends[1] as u64));
    }
}
