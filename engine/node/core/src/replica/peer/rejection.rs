//! Checks of received messages that depend on the message alone, and the reasons for a rejection.
//!
//! `wire` decodes any message with a valid checksum. Then these checks run, before any other code
//! uses the message. They reject fields that no replica sends, numbers that a disk could not store,
//! and entries that could not be applied. Raft panics on some of these, and others would be written
//! to the log and make it unreadable.
//!
//! Deliberately not here: checks that depend on the receiver's own log (`receive`). A value that
//! passes these checks can still be false, and no check here detects this.

use raft::prelude::{Entry, EntryType, Message, MessageType};
use thiserror::Error;

use super::wire::is_sent_to_peers;
use super::{Envelope, PeerMessage, SnapshotChunk, SnapshotFileId};
use crate::fault::mutant;
use crate::formats::Formats;
use crate::ledger::command::{EntryError, EntryPayload};
use crate::replica::disk::COUNT_MAX;
use crate::replica::membership::{self, CLUSTER_MEMBERS_MAX};
use crate::replica::{CHUNK_LEN, ENTRY_BYTES_MAX};

/// Maximum length of the context of a heartbeat, which identifies a ReadIndex, in bytes.
const CONTEXT_LEN_MAX: usize = 24;

/// The context of a vote request that follows a leadership transfer.
const TRANSFER_CONTEXT: &[u8] = b"CampaignTransfer";

/// Maximum size of a snapshot file, in bytes. No node has a larger disk.
const SNAPSHOT_LEN_MAX: u64 = 1 << 48;

/// Maximum value of a clock, in milliseconds. This is more than 8,000 years.
const TIME_MS_MAX: u64 = 1 << 48;

/// Why a message is rejected. A rejected message has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Rejection {
    /// A number is greater than any that a replica sends.
    #[error("{field} is {value}, and at most {max} is possible")]
    TooLarge {
        /// The name of the field.
        field: &'static str,
        /// Its value.
        value: u64,
        /// The greatest possible value.
        max: u64,
    },
    /// A required field is missing.
    #[error("{0} is missing")]
    Missing(&'static str),
    /// A field is set that messages of this type do not have.
    #[error("{0} is set, but messages of this type do not have it")]
    Unexpected(&'static str),
    /// Two fields contradict each other.
    #[error("{0}")]
    Contradiction(&'static str),
    /// The sender cannot read what this build writes.
    #[error(
        "the node runs a release before 0.1.3 (format {format}), which cannot run beside this one: stop all nodes, and upgrade them together. See \"Upgrade with a stop\" in the manual"
    )]
    OlderRelease {
        /// The newest format of entries that it reads.
        format: u8,
    },
    /// An entry cannot be applied.
    #[error("entry {index} cannot be applied: {error}")]
    Entry {
        /// The index of the entry.
        index: u64,
        /// What is wrong with its data.
        error: EntryError,
    },
    /// The term is too far ahead of the receiver's term. Terms rise only by one with each election,
    /// so a correct replica cannot have reached this term.
    #[error("term {term} is impossible: this node is in term {own}")]
    TermLeap {
        /// The term of the message.
        term: u64,
        /// The term of the receiver.
        own: u64,
    },
    /// According to the leader, this node has acknowledged entries that its log does not contain.
    #[error(
        "the leader reports entry {commit} as acknowledged by this node, but this node's log ends at {last}"
    )]
    BeyondLog {
        /// The commit index in the message.
        commit: u64,
        /// The last index of the receiver's log.
        last: u64,
    },
    /// Another node is the leader of this term. A term has only one.
    #[error("only the leader of term {term} sends this message, and that is node {leader}")]
    OtherLeader {
        /// The term.
        term: u64,
        /// The leader of this term.
        leader: u64,
    },
}

/// All numbers in a Raft message, with their names. Each type of message uses some of them, and the
/// others must be 0.
fn numeric_fields(message: &Message) -> [(&'static str, u64); 11] {
    let snapshot = message.get_snapshot().get_metadata();
    [
        ("index", message.index),
        ("log_term", message.log_term),
        ("commit", message.commit),
        ("commit_term", message.commit_term),
        ("reject", u64::from(message.reject)),
        ("reject_hint", message.reject_hint),
        ("request_snapshot", message.request_snapshot),
        ("snapshot index", snapshot.index),
        ("snapshot term", snapshot.term),
        ("context", message.context.len() as u64),
        ("entries", message.entries.len() as u64),
    ]
}

/// The numbers that a type of message uses, in addition to the term.
fn used_fields(kind: MessageType) -> &'static [&'static str] {
    match kind {
        MessageType::MsgAppend => &["index", "log_term", "commit", "entries"],
        MessageType::MsgAppendResponse => {
            &["index", "log_term", "commit", "reject", "reject_hint", "request_snapshot"]
        }
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
            &["index", "log_term", "commit", "commit_term", "context"]
        }
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            &["commit", "commit_term", "reject"]
        }
        MessageType::MsgSnapshot => &["snapshot index", "snapshot term"],
        MessageType::MsgHeartbeat => &["index", "commit", "context"],
        MessageType::MsgHeartbeatResponse => &["commit", "context"],
        _ => &[],
    }
}

fn check_max(field: &'static str, value: u64, max: u64) -> Result<(), Rejection> {
    if value <= max { Ok(()) } else { Err(Rejection::TooLarge { field, value, max }) }
}

/// Checks a number that must be at least 1.
fn check_positive(field: &'static str, value: u64) -> Result<(), Rejection> {
    if value == 0 { Err(Rejection::Missing(field)) } else { check_max(field, value, COUNT_MAX) }
}

/// Rejects a message whose fields contradict each other.
fn ensure(is_consistent: bool, contradiction: &'static str) -> Result<(), Rejection> {
    if is_consistent { Ok(()) } else { Err(Rejection::Contradiction(contradiction)) }
}

impl Envelope {
    /// Checks a message before the replica handles it.
    ///
    /// # Errors
    ///
    /// [`Rejection`] if no replica sends such a message.
    pub fn check(&self) -> Result<(), Rejection> {
        mutant!(MessageUnchecked => return Ok(()));
        check_positive("the sender's node id", self.from.node)?;
        check_positive("the sender's count of starts", self.from.boot)?;
        match &self.body {
            PeerMessage::Hello(hello) => {
                let oldest = Formats::OLDEST_WRITTEN;
                if hello.formats.shared_with(oldest) != oldest {
                    return Err(Rejection::OlderRelease { format: hello.formats.entries });
                }
                check_max("term", hello.term, COUNT_MAX)?;
                check_max("last index", hello.last_index, COUNT_MAX)
            }
            PeerMessage::Welcome { .. } | PeerMessage::IdentityRequest { .. } => Ok(()),
            PeerMessage::Refused { quorum, .. } => {
                check_positive("quorum", *quorum)?;
                check_max("quorum", *quorum, CLUSTER_MEMBERS_MAX as u64)
            }
            PeerMessage::Raft(message) => {
                let has_same_nodes = message.from == self.from.node && message.to == self.to;
                ensure(
                    has_same_nodes,
                    "the Raft message is between other nodes than its envelope",
                )?;
                check_raft(message)
            }
            PeerMessage::SnapshotChunk(chunk) => check_chunk(chunk),
            PeerMessage::SnapshotChunkAck { file, received_len } => {
                check_file_id(file)?;
                check_max("received_len", *received_len, file.len)
            }
            PeerMessage::Digest { index, .. } => check_positive("index", *index),
            PeerMessage::ReadIndexRequest { request_id } => {
                check_positive("request_id", *request_id)
            }
            PeerMessage::ReadIndexResponse { request_id, index, .. } => {
                check_positive("request_id", *request_id)?;
                check_max("index", *index, COUNT_MAX)
            }
            PeerMessage::ClockRequest { asked_ms } => check_max("asked_ms", *asked_ms, TIME_MS_MAX),
            PeerMessage::ClockResponse { report, .. } => {
                check_max("asked_ms", report.asked_ms, TIME_MS_MAX)?;
                check_max("system_ms", report.system_ms, TIME_MS_MAX)?;
                check_max("anchor_ms", report.anchor_ms, TIME_MS_MAX)?;
                check_max("anchor_age_ms", report.anchor_age_ms, TIME_MS_MAX)
            }
        }
    }
}

fn check_raft(message: &Message) -> Result<(), Rejection> {
    let kind = message.get_msg_type();
    ensure(is_sent_to_peers(kind), "a message of this type never leaves its node")?;
    // Raft would treat a message without a term as one of this node itself.
    check_positive("term", message.term)?;
    for (name, value) in numeric_fields(message) {
        if value != 0 && !used_fields(kind).contains(&name) {
            return Err(Rejection::Unexpected(name));
        }
        check_max(name, value, COUNT_MAX)?;
    }
    let sets_both_or_neither = (message.index == 0) == (message.log_term == 0);
    match kind {
        MessageType::MsgAppend => {
            ensure(sets_both_or_neither, "index and log_term must be set together or not at all")?;
            check_entries(message)
        }
        MessageType::MsgAppendResponse => check_append_response(message),
        MessageType::MsgRequestVote | MessageType::MsgRequestPreVote => {
            ensure(sets_both_or_neither, "index and log_term must be set together or not at all")?;
            ensure(
                message.log_term < message.term,
                "the candidate already has an entry of the term in which it requests votes",
            )?;
            ensure(
                message.commit <= message.index,
                "more is committed than the candidate's log contains",
            )?;
            ensure(
                message.commit_term <= message.log_term,
                "commit_term is beyond the term of the candidate's last entry",
            )?;
            ensure(
                message.context.is_empty() || message.context == TRANSFER_CONTEXT,
                "a vote request has an unknown context",
            )
        }
        MessageType::MsgRequestVoteResponse | MessageType::MsgRequestPreVoteResponse => {
            ensure(message.commit_term <= message.term, "commit_term is beyond the term")
        }
        MessageType::MsgSnapshot => {
            let snapshot = message.get_snapshot().get_metadata();
            check_positive("snapshot index", snapshot.index)?;
            check_positive("snapshot term", snapshot.term)?;
            ensure(snapshot.term <= message.term, "the snapshot's term is beyond the leader's")
        }
        _ => {
            ensure(message.index <= message.commit, "the replicated index is not committed")?;
            check_max("context", message.context.len() as u64, CONTEXT_LEN_MAX as u64)
        }
    }
}

/// Checks that the entries directly follow `message.index`, that their terms do not decrease, and
/// that each entry can be applied.
fn check_entries(message: &Message) -> Result<(), Rejection> {
    let mut index = message.index;
    let mut term = message.log_term;
    for entry in &message.entries {
        index += 1;
        ensure(entry.index == index, "its entries do not follow each other")?;
        ensure(
            (term.max(1)..=message.term).contains(&entry.term),
            "the terms of its entries are not in order",
        )?;
        check_max("the length of an entry", entry.data.len() as u64, ENTRY_BYTES_MAX as u64)?;
        check_entry(entry)?;
        term = entry.term;
    }
    ensure(term <= message.term, "log_term is beyond the term")
}

fn check_entry(entry: &Entry) -> Result<(), Rejection> {
    let checked = match entry.get_entry_type() {
        EntryType::EntryNormal if entry.data.is_empty() => Ok(()),
        EntryType::EntryNormal => match EntryPayload::decode(&entry.data) {
            Ok(payload) => {
                let time_ms = payload.proposer_time_ms.to_native();
                return check_max("the time of an entry", time_ms, TIME_MS_MAX);
            }
            Err(error) => Err(error),
        },
        _ if membership::read_change(&entry.data).is_some() => Ok(()),
        _ => Err(EntryError::Damaged("not a change of membership")),
    };
    checked.map_err(|error| Rejection::Entry { index: entry.index, error })
}

fn check_append_response(message: &Message) -> Result<(), Rejection> {
    let hints = [message.reject_hint, message.log_term, message.request_snapshot];
    ensure(
        message.reject || hints == [0; 3],
        "it accepts the entries, but contains a reason for a rejection",
    )?;
    ensure(message.reject_hint <= message.index, "reject_hint is beyond the rejected index")?;
    ensure(message.log_term <= message.term, "log_term is beyond the term")?;
    // The value is the lowest index that the snapshot must have. Only a new node requests a
    // snapshot. It accepts any snapshot, so it always sends 1.
    check_max("request_snapshot", message.request_snapshot, 1)
}

fn check_file_id(file: &SnapshotFileId) -> Result<(), Rejection> {
    check_positive("snapshot index", file.index)?;
    check_positive("snapshot term", file.term)?;
    check_max("the length of the snapshot", file.len, SNAPSHOT_LEN_MAX)
}

fn check_chunk(chunk: &SnapshotChunk) -> Result<(), Rejection> {
    let SnapshotChunk { file, meta, offset, bytes } = chunk;
    check_file_id(file)?;
    ensure(
        (file.index, file.term) == (meta.index, meta.term),
        "the file is of another index or term",
    )?;
    ensure(meta.membership.is_consistent(), "its members contradict each other")?;
    ensure(!bytes.is_empty(), "a chunk of a snapshot is empty")?;
    check_max("the length of a chunk", bytes.len() as u64, CHUNK_LEN as u64)?;
    check_max("offset", *offset, file.len)?;
    check_max("the end of a chunk", offset + bytes.len() as u64, file.len)
}
