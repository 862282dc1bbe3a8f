//! Creates the first inputs of all targets except `segments` and `canary` from valid data. So the
//! fuzzer does not have to find the valid formats by chance.
//!
//! With `SLUICE_RECORD=1`, the test also writes them to `corpus/`. Deliberately not here: inputs
//! that the fuzzer has found.

use std::fs;
use std::path::Path;

use raft::prelude::{Entry, Message, MessageType};
use sluice_core::formats::Formats;
use sluice_core::hash_key::HashKey;
use sluice_core::ledger::Ledger;
use sluice_core::ledger::settings::LedgerSettings;
use sluice_core::replica::disk::{EntryKind, HardState, LogEntry, Membership, SnapshotMeta};
use sluice_core::replica::peer::{
    ClockReport, Envelope, PeerHello, PeerIdentity, PeerMessage, PeerRefusal, SnapshotChunk,
    SnapshotFileId,
};
use sluice_protocol::ids::ClusterId;
use sluice_storage::wal::record::{self, LogState};
use sluice_storage::wal::sync_mark::{self, SyncMark};

use crate::observed_ledger::Sections;
use crate::{entry, snapshot};

#[test]
fn the_targets_accept_their_first_inputs() {
    let specification = include_str!("../../../protocol/tests/wire_format/example_session.md");
    for (number, frame) in specified_frames(specification).into_iter().enumerate() {
        try_input("frame", number, &[&[0], frame.as_slice()].concat());
    }
    for (number, entry) in entry::prepared_entries().into_iter().enumerate() {
        let len = (entry.len() as u16).to_le_bytes();
        try_input("entry", number, &[&[2], len.as_slice(), &entry].concat());
        let archive = &entry[8..];
        let len = (archive.len() as u16).to_le_bytes();
        try_input("entry", 100 + number, &[&[3], len.as_slice(), archive].concat());
    }
    let image: Sections = entry::named_ledger().ledger.freeze().sections().collect();
    let empty_image: Sections =
        Ledger::new(LedgerSettings::default(), HashKey::new(0)).freeze().sections().collect();
    for (number, sections) in [image, empty_image].into_iter().enumerate() {
        try_input("snapshot", number, &[&[0], snapshot::file(sections).as_slice()].concat());
    }
    for mode in [1, 2, 3, 6_u8] {
        try_input("snapshot", 10 + usize::from(mode), &[mode; 200]);
    }
    let hard = HardState { term: 5, vote: 2, commit: 9 };
    let state = LogState { step: 7, end_index: 12, compact_to: 3, hard, reset_index: 0 };
    let data = b"data".as_slice().into();
    let entry = LogEntry { index: 11, term: 4, kind: EntryKind::Normal, data };
    try_input("wal", 0, &[&[0], record::encode_entry(&entry, &state).0.as_slice()].concat());
    try_input("wal", 1, &[&[1], record::encode_state(&state).as_slice()].concat());
    let mark = SyncMark { step: 7, index: 12, term: 4, last_crc: 5, compact_to: 3 };
    try_input("wal", 2, &[&[2], &sync_mark::encode(9, &mark)[..56]].concat());
    try_input("wal", 3, &[&[3], &sync_mark::encode(8, &mark)[..56]].concat());
    try_input("wal", 4, &[4; 100]);
    for (number, message) in messages().into_iter().enumerate() {
        let bytes = message.encode();
        try_input("peer", number, &[&[0, bytes[1]], &bytes[8..]].concat());
        try_input("peer", 100 + number, &[&[1], &bytes[..]].concat());
    }
    // These targets convert any bytes to a script, so their first input can be arbitrary.
    for (number, name) in ["ledger", "session"].into_iter().enumerate() {
        let bytes: Vec<u8> = (0..600_u32).map(|byte| (byte * byte * 7 / 16) as u8).collect();
        try_input(name, number, &bytes);
    }
}

/// Returns a message of each kind.
fn messages() -> Vec<Envelope> {
    let identity =
        PeerIdentity { cluster: ClusterId(5), node: 2, incarnation: 3, boot: 4, nonce: 6 };
    let snapshot_id = SnapshotFileId { index: 7, term: 2, len: 9, digest: 1 };
    let membership = Membership {
        voters: vec![1, 2],
        learners: vec![4],
        outgoing: vec![1, 3],
        learners_next: vec![3],
        auto_leave: true,
        incarnations: vec![(1, 8), (2, 9)],
        removed: vec![5],
    };
    let meta = SnapshotMeta { index: 7, term: 2, membership };
    let mut append = Message { from: 2, to: 1, term: 3, index: 8, commit: 7, ..Message::default() };
    append.set_entries(
        vec![Entry { index: 9, term: 3, data: vec![1; 20].into(), ..Entry::default() }].into(),
    );
    let mut snapshot = Message { from: 2, to: 1, term: 3, ..Message::default() };
    snapshot.set_msg_type(MessageType::MsgSnapshot);
    (snapshot.mut_snapshot().mut_metadata().index, snapshot.mut_snapshot().mut_metadata().term) =
        (7, 2);
    append.set_msg_type(MessageType::MsgAppend);
    let bodies = [
        PeerMessage::Hello(PeerHello { formats: Formats::NEWEST, term: 3, last_index: 9 }),
        PeerMessage::Welcome { nonce: 6 },
        PeerMessage::IdentityRequest { nonce: 6 },
        PeerMessage::Refused { nonce: 6, refusal: PeerRefusal::LostState, quorum: 2 },
        PeerMessage::Raft(Box::new(append)),
        PeerMessage::Raft(Box::new(snapshot)),
        PeerMessage::SnapshotChunk(SnapshotChunk {
            file: snapshot_id,
            meta,
            offset: 0,
            bytes: vec![7; 9].into(),
        }),
        PeerMessage::SnapshotChunkAck { file: snapshot_id, received_len: 9 },
        PeerMessage::Digest { index: 7, digest: 11, format: 1 },
        PeerMessage::ReadIndexRequest { request_id: 3 },
        PeerMessage::ClockRequest { asked_ms: 5 },
        PeerMessage::ClockResponse {
            nonce: 6,
            report: ClockReport {
                asked_ms: 5,
                system_ms: 9,
                anchor_ms: 8,
                anchor_age_ms: 1,
                can_sell: true,
            },
        },
        PeerMessage::ReadIndexResponse { nonce: 6, request_id: 3, index: 9 },
    ];
    bodies.into_iter().map(|body| Envelope { format: 1, from: identity, to: 1, body }).collect()
}

#[test]
fn a_decoded_message_of_each_kind_equals_the_encoded_one() {
    for message in messages() {
        assert_eq!(Envelope::decode(message.encode()), Ok(message));
    }
}

/// Writes an input of a target to `corpus/`.
fn try_input(target: &str, number: usize, bytes: &[u8]) {
    let (_, run) = crate::TARGETS.iter().find(|(name, _)| *name == target).unwrap();
    run(bytes);
    if std::env::var_os("SLUICE_RECORD").is_none() {
        return;
    }
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join(format!("seed-{number:03}")), bytes).unwrap();
}

/// Returns the frames in the hex blocks of the specification.
fn specified_frames(specification: &str) -> Vec<Vec<u8>> {
    let blocks =
        specification.split("```hex ").skip(1).map(|rest| rest.split("\n```").next().unwrap());
    blocks
        .map(|block| {
            // The first line contains the name of the frame. A comment starts with `#`.
            let lines = block.lines().skip(1).map(|line| line.split('#').next().unwrap());
            let bytes = lines.flat_map(str::split_whitespace);
            bytes.map(|byte| u8::from_str_radix(byte, 16).unwrap()).collect()
        })
        .collect()
}
