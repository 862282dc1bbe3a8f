//! The bytes of a backup. docs/internals/storage.md specifies them.
//!
//! Each record ends with a checksum of the file so far. So a reader can trust each record at once,
//! and notices a lost, repeated or foreign one. Only the last record says that the file is whole.

use std::io::{self, Read, Write};

use crc32fast::Hasher;
use sluice_core::stream::EventBlock;
use sluice_protocol::event::EventRecord;
use sluice_protocol::ids::ClusterId;
use sluice_protocol::text::TextList;
use thiserror::Error;
use zerocopy::little_endian::{U32, U64, U128};
use zerocopy::{FromBytes, IntoBytes};

use crate::snapshot::SECTION_LEN_MAX;

/// The first bytes of each backup.
pub const MAGIC: [u8; 8] = *b"SLUICEBK";

/// The format that this build writes. It also reads the older ones: the header of format 4 lacks
/// the index, and that of format 1 also the members.
pub const FORMAT: u32 = 5;

const INDEX_FROM: u32 = 5;

const HEADER: u32 = 1;
const SECTION: u32 = 2;
const EVENTS: u32 = 3;
const END: u32 = 4;

/// Why a backup cannot be read.
#[derive(Debug, Error)]
pub enum BackupFileError {
    /// The first bytes are wrong.
    #[error("this is not a file of `sluice backup`. If it is compressed or encrypted, unpack it")]
    NotABackup,
    /// A newer version has written it.
    #[error(
        "the backup has format {0}; this build reads formats up to {FORMAT}: run the newer version"
    )]
    NewerFormat(u32),
    /// It ends after this many bytes.
    #[error("the backup is incomplete: it ends after {0} bytes")]
    Truncated(u64),
    /// The record that ends at this offset is wrong.
    #[error("the backup is damaged before byte {0}: {1}")]
    Damaged(u64, &'static str),
    /// The input has failed.
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// What a backup says about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupHeader {
    /// The cluster.
    pub cluster: ClusterId,
    /// The node that has written it.
    pub node: u64,
    /// The system clock of this node, in milliseconds since 1970.
    pub taken_ms: u64,
    /// The last event of the ledger.
    pub sequence: u64,
    /// Its last log entry. 0 in a format that lacks it.
    pub index: u64,
    /// The events up to this sequence are left out.
    pub events_after: u64,
    /// The number of secrets that the image lacks.
    pub secrets: u64,
    /// These secrets, encrypted. Empty if they are left out.
    pub sealed_secrets: Vec<u8>,
    /// Where the nodes of the cluster were. `None` in format 1.
    pub members: Option<BackupMembers>,
}

/// The nodes of the cluster at the time of a backup. No text has white space.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupMembers {
    /// The name of the host that has written the backup.
    pub host: String,
    /// The id that its kernel has drawn at its start. Empty if it is not known.
    pub boot: String,
    /// The addresses of each member.
    pub nodes: Vec<MemberAddresses>,
}

/// The addresses that a node advertises.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAddresses {
    /// Its peer port. Empty if it has none.
    pub peer: String,
    /// Its client port.
    pub client: String,
}

/// A record after the header. All sections precede the events.
#[derive(Debug, PartialEq, Eq)]
pub enum BackupRecord {
    /// A section of the ledger's image.
    Section(Vec<u8>),
    /// Events after those of the previous record.
    Events(EventBlock),
}

/// Writes a backup: call `start`, `write` for each record, and `finish`. Each returns the errors of
/// the output.
pub struct BackupWriter<W> {
    output: W,
    crc: Hasher,
}

impl<W: Write> BackupWriter<W> {
    /// Writes the header.
    ///
    /// # Panics
    ///
    /// If it has no members.
    pub fn start(mut output: W, header: &BackupHeader) -> io::Result<Self> {
        let start = [&MAGIC[..], &FORMAT.to_le_bytes()].concat();
        let mut crc = Hasher::new();
        crc.update(&start);
        output.write_all(&start)?;
        let mut writer = Self { output, crc };
        let BackupHeader { node, taken_ms, sequence, events_after, secrets, index, .. } = *header;
        let numbers = [node, taken_ms, sequence, events_after, secrets, index].map(U64::new);
        let cluster = header.cluster.0.to_le_bytes();
        let members = encode_members(header.members.as_ref().expect("a node knows its members"));
        writer.write_record(
            HEADER,
            &[&cluster, numbers.as_bytes(), &members, &header.sealed_secrets],
        )?;
        Ok(writer)
    }

    /// Writes the next record.
    pub fn write(&mut self, record: &BackupRecord) -> io::Result<()> {
        match record {
            BackupRecord::Section(bytes) => self.write_record(SECTION, &[bytes]),
            BackupRecord::Events(block) => {
                let events = block.events();
                let mut texts = Vec::new();
                if !block.texts().is_empty() {
                    block.texts().encode(events.len(), &mut texts);
                }
                let count = (events.len() as u32).to_le_bytes();
                self.write_record(EVENTS, &[&count, events.as_bytes(), &texts])
            }
        }
    }

    /// Writes the record that makes the backup valid.
    pub fn finish(mut self) -> io::Result<()> {
        self.write_record(END, &[])?;
        self.output.flush()
    }

    fn write_record(&mut self, kind: u32, parts: &[&[u8]]) -> io::Result<()> {
        let len: usize = parts.iter().map(|part| part.len()).sum();
        assert!(len <= SECTION_LEN_MAX, "a record is not larger than a section of a snapshot");
        let head = [kind, len as u32].map(U32::new);
        for part in [head.as_bytes()].iter().chain(parts) {
            self.crc.update(part);
            self.output.write_all(part)?;
        }
        self.output.write_all(&self.crc.clone().finalize().to_le_bytes())
    }
}

/// Reads and checks a backup: call `start`, and `read` until it returns `None`. Only then is the
/// backup known to be whole.
pub struct BackupReader<R> {
    input: R,
    crc: Hasher,
    offset: u64,
    last_kind: u32,
    /// The next events lie after the first of these sequences, and end with the second or earlier.
    sequences: (u64, u64),
}

impl<R: Read> BackupReader<R> {
    /// Reads the header.
    pub fn start(input: R) -> Result<(Self, BackupHeader), BackupFileError> {
        let mut reader =
            Self { input, crc: Hasher::new(), offset: 0, last_kind: 0, sequences: (0, 0) };
        if reader.read_bytes(MAGIC.len())? != MAGIC {
            return Err(BackupFileError::NotABackup);
        }
        let format = reader.read_u32()?;
        // Each format starts with a record, so damage is not mistaken for a newer format.
        let (kind, bytes) = reader.read_record()?;
        if format > FORMAT {
            return Err(BackupFileError::NewerFormat(format));
        }
        let header = parse_header(&bytes, format).filter(|_| kind == HEADER);
        let header = header.ok_or(reader.damaged("the header is invalid"))?;
        reader.sequences = (header.events_after, header.sequence);
        Ok((reader, header))
    }

    /// Reads the next record.
    pub fn read(&mut self) -> Result<Option<BackupRecord>, BackupFileError> {
        let (kind, bytes) = self.read_record()?;
        match kind {
            SECTION => Ok(Some(BackupRecord::Section(bytes))),
            EVENTS => {
                let block = parse_events(&bytes, self.sequences);
                let block = block.ok_or(self.damaged("its events are invalid"))?;
                self.sequences.0 = block.last();
                Ok(Some(BackupRecord::Events(block)))
            }
            END => match self.read_bytes(1) {
                Err(BackupFileError::Truncated(_)) => Ok(None),
                Err(error) => Err(error),
                Ok(_) => Err(self.damaged("other bytes follow its end")),
            },
            _ => Err(self.damaged("a record has a wrong kind")),
        }
    }

    fn read_record(&mut self) -> Result<(u32, Vec<u8>), BackupFileError> {
        let kind = self.read_u32()?;
        let len = self.read_u32()? as usize;
        if len > SECTION_LEN_MAX || kind < std::mem::replace(&mut self.last_kind, kind) {
            return Err(self.damaged("a record has a wrong kind or length"));
        }
        let bytes = self.read_bytes(len)?;
        // A CRC that continued over its own value would forget all earlier bytes.
        let crc = self.crc.clone();
        if self.read_u32()? != crc.clone().finalize() {
            return Err(self.damaged("a checksum does not match"));
        }
        self.crc = crc;
        Ok((kind, bytes))
    }

    fn read_u32(&mut self) -> Result<u32, BackupFileError> {
        Ok(u32::from_le_bytes(self.read_bytes(4)?.try_into().expect("four bytes were read")))
    }

    fn read_bytes(&mut self, len: usize) -> Result<Vec<u8>, BackupFileError> {
        let mut bytes = Vec::new();
        self.offset += (&mut self.input).take(len as u64).read_to_end(&mut bytes)? as u64;
        self.crc.update(&bytes);
        bytes.shrink_to_fit();
        if bytes.len() == len { Ok(bytes) } else { Err(BackupFileError::Truncated(self.offset)) }
    }

    fn damaged(&self, what: &'static str) -> BackupFileError {
        BackupFileError::Damaged(self.offset, what)
    }
}

pub(super) fn encode_members(members: &BackupMembers) -> Vec<u8> {
    let lines = members.nodes.iter().map(|node| format!("{} {}\n", node.peer, node.client));
    let text = format!("{} {}\n{}", members.host, members.boot, lines.collect::<String>());
    [&(text.len() as u32).to_le_bytes(), text.as_bytes()].concat()
}

/// Also returns the bytes after the members.
pub(super) fn parse_members(bytes: &[u8]) -> Option<(BackupMembers, &[u8])> {
    let (len, rest) = U32::read_from_prefix(bytes).ok()?;
    let (text, rest) = rest.split_at_checked(len.get() as usize)?;
    let mut lines = std::str::from_utf8(text).ok()?.lines();
    let (host, boot) = lines.next()?.split_once(' ')?;
    let mut nodes = Vec::new();
    for line in lines {
        let (peer, client) = line.split_once(' ')?;
        nodes.push(MemberAddresses { peer: peer.to_owned(), client: client.to_owned() });
    }
    Some((BackupMembers { host: host.to_owned(), boot: boot.to_owned(), nodes }, rest))
}

fn parse_header(bytes: &[u8], format: u32) -> Option<BackupHeader> {
    let (cluster, rest) = U128::read_from_prefix(bytes).ok()?;
    let (numbers, rest) = <[U64; 5]>::read_from_prefix(rest).ok()?;
    let [node, taken_ms, sequence, events_after, secrets] = numbers.map(U64::get);
    let (index, rest) = match format {
        ..INDEX_FROM => (U64::ZERO, rest),
        _ => U64::read_from_prefix(rest).ok()?,
    };
    let (members, rest) = match format {
        ..=1 => (None, rest),
        _ => parse_members(rest).map(|(members, rest)| (Some(members), rest))?,
    };
    let cluster = ClusterId(cluster.get());
    let sealed_secrets = rest.to_vec();
    let header = BackupHeader {
        cluster,
        node,
        taken_ms,
        sequence,
        index: index.get(),
        events_after,
        secrets,
        sealed_secrets,
        members,
    };
    (events_after <= sequence && sequence <= u64::MAX / 2).then_some(header)
}

fn parse_events(bytes: &[u8], (after, last): (u64, u64)) -> Option<EventBlock> {
    let (count, rest) = U32::read_from_prefix(bytes).ok()?;
    let (events, rest) =
        <[EventRecord]>::ref_from_prefix_with_elems(rest, count.get() as usize).ok()?;
    let texts = if rest.is_empty() {
        TextList::new()
    } else {
        TextList::decode(rest, events.len()).ok()?
    };
    let first = events.first()?.sequence();
    let is_valid = first > after
        && events.iter().all(EventRecord::is_intact)
        && events.iter().map(EventRecord::sequence).eq((first..=last).take(events.len()));
    is_valid.then(|| EventBlock::with_texts(events.to_vec(), texts))
}
