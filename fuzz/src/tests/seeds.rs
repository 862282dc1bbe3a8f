//! Creates the first inputs of all targets except `segments` and `canary` from valid data. So the
//! fuzzer does not have to find the valid formats by chance.
//!
//! With `SLUICE_RECORD=1`, the test also adds the new ones to
//! `corpus/`. It replaces none, because no build can write the older formats again. Deliberately
//! not here: inputs that the fuzzer has found.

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
use sluice_protocol::cart::cart_order_id;
use sluice_protocol::ids::ClusterId;
use sluice_protocol::payment::Reference;
use sluice_storage::wal::record::{self, LogState};
use sluice_storage::wal::sync_mark::{self, SyncMark};

use super::{requests, variant};
use crate::observed_ledger::Sections;
use crate::{entry, snapshot};

#[test]
fn the_targets_accept_their_first_inputs() {
    let specification = include_str!("../../../protocol/tests/wire_format/example_session.md");
    for frame in specified_frames(specification) {
        try_input("frame", &[&[0], frame.as_slice()].concat());
    }
    for entry in entry::prepared_entries() {
        try_entries(&[entry]);
    }
    let image: Sections = entry::named_ledger().ledger.freeze().sections().collect();
    let empty_image: Sections =
        Ledger::new(LedgerSettings::default(), HashKey::new(0)).freeze().sections().collect();
    for sections in [image, empty_image] {
        try_input("snapshot", &[&[0], snapshot::file(sections).as_slice()].concat());
    }
    for mode in [1, 2, 3, 6, 14_u8] {
        try_input("snapshot", &[mode; 200]);
    }
    let hard = HardState { term: 5, vote: 2, commit: 9 };
    let state = LogState { step: 7, end_index: 12, compact_to: 3, hard, reset_index: 0 };
    let data = b"data".as_slice().into();
    let entry = LogEntry { index: 11, term: 4, kind: EntryKind::Normal, data };
    try_input("wal", &[&[0], record::encode_entry(&entry, &state).0.as_slice()].concat());
    try_input("wal", &[&[1], record::encode_state(&state).as_slice()].concat());
    let mark = SyncMark { step: 7, index: 12, term: 4, last_crc: 5, compact_to: 3 };
    try_input("wal", &[&[2], &sync_mark::encode(9, &mark)[..56]].concat());
    try_input("wal", &[&[3], &sync_mark::encode(8, &mark)[..56]].concat());
    try_input("wal", &[4; 100]);
    for message in messages() {
        let bytes = message.encode();
        try_input("peer", &[&[0, bytes[1]], &bytes[8..]].concat());
        try_input("peer", &[&[1], &bytes[..]].concat());
    }
    // These targets convert any bytes to a script, so their first input can be arbitrary.
    for name in ["ledger", "session"] {
        let bytes: Vec<u8> = (0..600_u32).map(|byte| (byte * byte * 7 / 16) as u8).collect();
        try_input(name, &bytes);
    }
}

#[test]
fn the_targets_accept_their_first_inputs_with_purchases() {
    let (mut observed, entries) = entry::ledger_with_purchases();
    try_entries(&entries);
    let image = snapshot::file(observed.ledger.freeze().sections().collect());
    try_input("snapshot", &[&[0], image.as_slice()].concat());

    let script = purchase_script();
    let purchases = crate::ledger::run(&script).unwrap().purchases;
    assert_eq!((purchases.references().len(), purchases.sold().len()), (3, 2));
    try_input("ledger", &script);

    let frames = requests::purchase_frames();
    for frame in &frames[1..] {
        try_input("frame", &[&[1], frame.as_slice()].concat());
    }
    try_input("session", &requests::plan_with_bytes(&frames.concat()));
}

#[test]
fn the_target_accepts_its_first_frames_of_a_shop() {
    let hold = b"\x01\x01c\x03ada\x01\x00\x03AIR\x011\x00".as_slice();
    let with_options =
        b"\x01\x01d\x03kim\x02\x00\x012\x01\x017\x011\x02\x04note\x02hi\x05deals\x017";
    let reference = Reference::new(cart_order_id("c", 1).id(), 1, 1, 1).to_string();
    let reference = [&[reference.len() as u8], reference.as_bytes()].concat();
    let paying = [b"\x02", &reference[..], b"\x01\x04slow\x04true"].concat();
    let settle = [b"\x03", &reference[..], b"\x02pi\x00"].concat();
    try_input("shop_frame", hold);
    try_input("shop_frame", &[hold, with_options, &paying, &settle].concat());
}

/// One cart is held, announced, sold and returned. The other changes, and is paid late and twice.
fn purchase_script() -> Vec<u8> {
    // Each element of a list follows an odd byte, and an even one ends the list.
    let list = |elements: &[Vec<u8>]| {
        [elements.iter().flat_map(|it| [&[1], &it[..]].concat()).collect(), vec![0]].concat()
    };
    let command = |number, fields: &[u8]| [&variant(number, 5), fields].concat();
    let hold = |cart, units| command(0, &[&[cart, 1, 0, 0], &list(&[vec![1, units]])[..]].concat());
    let settle = |reference, payment| command(2, &[reference, payment, 0]);
    // The product 1 has 9 units, and holds of 80 ms.
    let put = [&variant(4, 16)[..], &list(&[vec![1, 1, 9, 0, 0, 0, 10, 0]])].concat();
    let entry = |later_ms, command| {
        [&variant(0, 5)[..], &variant(1, 6), &[later_ms], &list(&[command])].concat()
    };
    let steps = [
        entry(0, command(4, &put)),
        entry(1, hold(0, 2)),
        entry(1, command(1, &[0, 0])),
        entry(1, settle(0, 0)),
        entry(1, command(3, &[9, 0, 0])),
        entry(1, hold(1, 1)),
        entry(1, hold(1, 2)),
        entry(200, settle(1, 1)),
        entry(1, settle(0, 2)),
    ];
    // The settings, no older steps, and the steps.
    [&[100, 200], &list(&[])[..], &list(&steps)].concat()
}

/// Tries one input with these entries as they are, and one from which the target builds them.
fn try_entries(entries: &[Vec<u8>]) {
    for (mode, prefix_len) in [(2, 0), (3, 8)] {
        let framed = entries.iter().flat_map(|entry| {
            let bytes = &entry[prefix_len..];
            [&[mode], &(bytes.len() as u16).to_le_bytes()[..], bytes].concat()
        });
        try_input("entry", &Vec::from_iter(framed));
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

/// Runs a target with an input, and records the input if that is wanted.
fn try_input(target: &str, bytes: &[u8]) {
    let (_, run) = crate::TARGETS.iter().find(|(name, _)| *name == target).unwrap();
    run(bytes);
    if std::env::var_os("SLUICE_RECORD").is_none() {
        return;
    }
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    fs::create_dir_all(&folder).unwrap();
    let mut stored =
        fs::read_dir(&folder).unwrap().map(|file| fs::read(file.unwrap().path()).unwrap());
    if !stored.any(|input| input == bytes) {
        fs::write(folder.join(format!("seed-{:08x}", crc32fast::hash(bytes))), bytes).unwrap();
    }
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
