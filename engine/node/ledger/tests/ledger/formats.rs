//! Tests the formats of log entries and images. Their bytes must not change while the format number
//! stays the same. An image may load only if a sequence of commands can produce its state.

mod impossible_numbers;

use sluice_ledger::command::{
    AckCommand, CancelCommand, CommandBatch, ConsumerGroupCommand, EntryError, EntryPayload,
    FORMAT, GroupById, GroupByName, PutProductCommand, StockChangeCommand,
};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{ImageError, Ledger, image};
use sluice_protocol::event::{Event, EventKind, EventRecord, partition_of};
use sluice_protocol::group::GroupSettings;
use sluice_protocol::{ProductId, ReservationId, Status, UserId};

use crate::ledger_support::commands::{
    entry_at, join, nak, put_command, put_group, remove_group, reserve_command,
};
use crate::ledger_support::{
    ObservedLedger, RecordedEffects, TERM, apply_unobserved, fix_checksum, group_name, load,
    sections,
};

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100, retention_ms: 1000 };

/// Log entries in the present format.
const GOLDEN_ENTRIES: [&str; 3] = [
    "01000000b1b83bcd01000000000000000109000000000000000000000000000000000000000000000004000000f4\
     01000000010000000000000000000000000000000100000000000000030000000000000002000000000002000000\
     00000000000000000000000001000000000000000300000000000000010000000000030000000000000000000000\
     00000000010000000000000003000000000000000900000000000463ffffff010000000084ffffff030000000700\
     000000000000e80300000000000000000000daffffff02000000",
    "01000000d58d632d0100000000000000000000000000000002000000000000000000000000000000090000000400\
     00000000000000000000000000000500000000000000000000000000000001000000000000000600000006000000\
     0000000000000000000000000100000000000000010000000100000000000000018bffffff010000000292ffffff\
     01000000039dffffff0100000005a4ffffff0100000006b7ffffff0100000007caffffff01000000070000000000\
     0000e90300000000000000000000b6ffffff06000000",
    "0100000025312ed80700000000000000000000000000000001000000000000000300000000000000010000000000\
     00d9ffffff010000000700000000000000ea0300000000000000000000e3ffffff01000000",
];

/// The image of a ledger that applied these entries, and its digest.
const GOLDEN_IMAGE: [&str; 4] = [
    "01010000a5000000c400a46464000000e8030000000000000300000000000000ea03000000000000000000000000\
     000000000000000000000000000000000000000000000000000000000000000000000a0000000000000001000000\
     07000000ffffffff0000000001000000030000000200000002000000020000000100000000000000000000000100\
     0000ffffffffffffffff0000000000000000000000000000000000000000000000000000000000",
    "01020000dc000000e117a1cdf40100000600000006000000de0500000000000001000000000000000e0000000000\
     00000b00000000000000010000000000000002000000000000000900000000000000000000000000000000000000\
     0000000004000000f40100000001a2ffffff01000000000a00000000000000040000000500000002000000ffffff\
     ffffffffff0000000000000000000000000000000000000000000000000000000000000000000000000000000000\
     000000000000000000000000000000000000000054ffffff0000000003000000000000000000000040ffffff0100\
     0000",
    "01030000d40100000131b4e80100000000000000000000000000000003000000000000000500000000000000e903\
     0000000000000000000002000000ffffffffffffffff000000000200010002000000000000000000000000000000\
     03000000000000000600000000000000e903000000000000000000000100000003000000ffffffff090000000300\
     01000300000000000000000000000000000003000000000000000100000000000000e803000000000000ffffffff\
     09000000ffffffffffffffff00000000061201000400000000000000000000000000000000000000000000000000\
     000000000000e903000000000000ffffffff00000000ffffffff0100000000000000050000000500000000000000\
     000000000000000000000000000000000700000000000000e903000000000000000000000600000005000000ffff\
     ffff00000000070002000600000000000000000000000000000000000000000000000800000000000000e9030000\
     000000000000000001000000ffffffff040000000000000007000300070000000000000000000000000000000300\
     0000000000000a00000000000000de050000000000000000000001000000ffffffffffffffff0000000001000100\
     03000000000000000000000034feffff07000000",
    "010400001c0000000c64ac920300000000000000000000000000000000000000ecffffff00000000",
];
const GOLDEN_DIGEST: u64 = 0xa8c9_4b25_93b6_9922;

/// The commands of `GOLDEN_ENTRIES`.
fn golden_payloads() -> Vec<EntryPayload> {
    let put = PutProductCommand { per_user_limit: 4, ..put_command(1, 9, 500) };
    let reserve = |id, quantity| reserve_command(id, 1, 3, quantity);
    let change = |id, quantity| StockChangeCommand { id, product: 1, quantity };
    let first = vec![
        CommandBatch::PutProduct(vec![put]),
        CommandBatch::Reserve(vec![reserve(1, 2), reserve(2, 1), reserve(3, 9)]),
    ];
    let second = vec![
        CommandBatch::Confirm(vec![1]),
        CommandBatch::Cancel(vec![CancelCommand { id: 2, reason: 9 }]),
        CommandBatch::Resolve(vec![4]),
        CommandBatch::Restock(vec![change(5, 6)]),
        CommandBatch::WriteOff(vec![change(6, 1)]),
        CommandBatch::Seal(vec![1]),
    ];
    let third = vec![CommandBatch::Reserve(vec![reserve(7, 1)])];
    let entries = [(1000, first), (1001, second), (1002, third)].into_iter();
    entries.map(|(time_ms, batches)| entry_at(time_ms, batches)).collect()
}

fn to_hex(parts: &[Vec<u8>]) -> Vec<String> {
    parts.iter().map(|part| part.iter().map(|byte| format!("{byte:02x}")).collect()).collect()
}

fn from_hex(text: &str) -> Vec<u8> {
    let digits: Vec<char> = text.chars().collect();
    digits
        .chunks(2)
        .map(|pair| u8::from_str_radix(&pair.iter().collect::<String>(), 16).unwrap())
        .collect()
}

#[test]
fn entries_and_images_have_the_golden_bytes() {
    let payloads = golden_payloads();
    let mut ledger = Ledger::new(SETTINGS, HashKey::new(1));
    let entries: Vec<Vec<u8>> = payloads.iter().map(|payload| payload.encode_as(1)).collect();
    for (index, entry) in (1..).zip(&entries) {
        ledger.apply(index, TERM, entry, &mut RecordedEffects::default()).unwrap();
    }
    let actual = (to_hex(&entries), to_hex(&sections(&mut ledger)), ledger.digest());
    assert!(
        actual.0 == GOLDEN_ENTRIES && actual.1 == GOLDEN_IMAGE,
        "the format is now {actual:x?}"
    );
    let golden: Vec<Vec<u8>> = GOLDEN_IMAGE.iter().map(|section| from_hex(section)).collect();

    let mut loaded = load(&golden, 2).unwrap();
    assert_eq!(sections(&mut loaded), golden);
    assert_eq!((loaded.digest(), ledger.digest()), (GOLDEN_DIGEST, GOLDEN_DIGEST));
    assert_eq!(loaded.groups().iter().count(), 0);
}

/// Replaces the format and the checksum in the prefix of an entry.
fn replace_prefix(entry: &mut [u8], format: u8) {
    let checksum = crc32fast::hash(&entry[8..]);
    entry[0] = format;
    entry[4..8].copy_from_slice(&checksum.to_le_bytes());
}

#[test]
fn entries_of_other_formats_are_rejected() {
    let mut entry =
        entry_at(1000, vec![CommandBatch::ConsumerGroups(vec![join("orders", 5)])]).encode();
    assert_eq!(entry[0], FORMAT);
    assert!(EntryPayload::decode(&entry).is_ok());
    replace_prefix(&mut entry, 0);
    assert!(matches!(EntryPayload::decode(&entry), Err(EntryError::Damaged(_))));
    replace_prefix(&mut entry, FORMAT + 1);
    assert_eq!(EntryPayload::decode(&entry).err(), Some(EntryError::Newer { got: FORMAT + 1 }));
}

#[test]
fn the_largest_frames_of_each_kind_fit_into_an_entry() {
    let leave = |_| ConsumerGroupCommand::LeaveGroup(GroupById { group_id: 1, argument: 2 });
    let ack = AckCommand { group_id: 1, member_id: 2, epoch: 3, partitions: 4, upto: 5 };
    let event = EventRecord::from(forged_event(1, 1));
    let kinds: [Vec<ConsumerGroupCommand>; 5] = [
        (0..1024).map(leave).collect(),
        (0..1024).map(|_| ConsumerGroupCommand::Ack(Box::new(ack))).collect(),
        (0..1024).map(|_| join("orders", 5)).collect(),
        (0..512).map(|_| nak(&event, false)).collect(),
        // As many as fit into a frame of 64 KiB, at 168 bytes for each item.
        (0..65_536 / 168).map(|_| put_group("orders", &GroupSettings::default())).collect(),
    ];
    let empty = entry_at(1000, Vec::new()).encode().len();
    for items in kinds {
        let batch = CommandBatch::ConsumerGroups(items);
        let predicted_len = batch.encoded_len();
        let entry = entry_at(1000, vec![batch]).encode();
        assert_eq!(
            entry.len(),
            empty + predicted_len,
            "the predicted length of the entry is wrong"
        );
        assert!(
            entry.len() + CommandBatch::PauseLines.encoded_len() <= 64 * 1024,
            "{}",
            entry.len()
        );
    }
}

/// An event that no ledger has produced.
fn forged_event(sequence: u64, product: u64) -> Event {
    Event {
        sequence,
        index: 1,
        time_ms: 1,
        kind: EventKind::Reserved,
        product: ProductId(product),
        user: UserId(0),
        quantity: 1,
        id: ReservationId(0),
        detail: 0,
    }
}

/// Returns a ledger with two groups. The first has members, a failed delivery, and dead letters.
/// One dead letter is redriven, and one is dropped. In the image, this group is section 3.
fn ledger_with_groups() -> ObservedLedger {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    for payload in golden_payloads() {
        observed.apply(payload.proposer_time_ms, payload.batches);
    }
    let settings = GroupSettings {
        dead_letter_cancel_reason: Some(9),
        admission_lag_max: 90,
        ..GroupSettings::default()
    };
    let first = vec![
        put_group("orders", &settings),
        join("orders", 5),
        join("orders", 6),
        put_group("mails", &settings),
    ];
    observed.apply(1003, vec![CommandBatch::ConsumerGroups(first)]);
    // All events belong to product 1, whose partition is assigned to the second member. This member
    // leaves, so that the first member gets the partition.
    observed.apply(
        1003,
        vec![CommandBatch::ConsumerGroups(vec![ConsumerGroupCommand::LeaveGroup(GroupById {
            group_id: 1,
            argument: 6,
        })])],
    );
    let events = observed.events.clone();
    let dead_letter = |number| GroupById { group_id: 1, argument: number };
    let ack = AckCommand {
        group_id: 1,
        member_id: 5,
        epoch: 9,
        partitions: 1 << partition_of(ProductId(1)),
        upto: 1,
    };
    let effects = observed.apply(
        1004,
        vec![CommandBatch::ConsumerGroups(vec![
            ConsumerGroupCommand::Ack(Box::new(ack)),
            nak(&events[2], true),
            nak(&events[3], true),
            nak(&events[4], true),
            nak(&events[6], false),
            ConsumerGroupCommand::Redrive(dead_letter(4)),
            ConsumerGroupCommand::DropDeadLetter(dead_letter(5)),
            join("orders", 7),
        ])],
    );
    let refused = effects
        .answers
        .iter()
        .filter(|answer| !matches!(answer.status(), Some(Status::Done | Status::Parked)));
    assert_eq!(refused.count(), 0);
    observed
}

#[test]
fn images_with_groups_round_trip() {
    let mut observed = ledger_with_groups();
    let original = sections(&mut observed.ledger);
    assert_eq!(
        original.len(),
        6,
        "expected a header, products, records, the filter and two groups"
    );
    assert!(original.iter().all(|section| section[0] == image::IMAGE_FORMAT));
    assert_eq!(sections(&mut load(&original, 3).unwrap()), original);
    let mut newer = original.clone();
    newer[4][0] = image::IMAGE_FORMAT + 1;
    assert_eq!(load(&newer, 1).err(), Some(ImageError::Newer { got: image::IMAGE_FORMAT + 1 }));
    for at in 0..original.len() {
        let assert_refused = |sections: &[Vec<u8>]| {
            assert!(matches!(load(sections, 1), Err(ImageError::Damaged(_))), "section {at}");
        };
        let mut changed = original.clone();
        changed.remove(at);
        assert_refused(&changed);
        changed = original.clone();
        changed.insert(at, original[at].clone());
        assert_refused(&changed);
        changed = original.clone();
        changed.swap(at, (at + 1) % original.len());
        assert_refused(&changed);
        // A format that never existed.
        changed = original.clone();
        changed[at][0] = 0;
        fix_checksum(&mut changed[at]);
        assert_refused(&changed);
    }
}

#[test]
fn group_ids_are_never_reused() {
    let mut observed = ledger_with_groups();
    observed.apply(
        1005,
        vec![CommandBatch::ConsumerGroups(vec![remove_group("orders"), remove_group("mails")])],
    );
    let original = sections(&mut observed.ledger);
    assert_eq!(original.len(), 5, "the table of groups must stay in the image");
    observed.reload();
    let effects = observed.apply(
        1006,
        vec![CommandBatch::ConsumerGroups(vec![put_group("orders", &GroupSettings::default())])],
    );
    assert_eq!(effects.answers[0].numbers()[0], 3);
    let mut incomplete = original.clone();
    incomplete.pop();
    assert!(load(&incomplete, 1).is_err());
}

#[test]
fn every_flipped_bit_of_a_group_is_refused() {
    let original = sections(&mut ledger_with_groups().ledger);
    for bit in 0..original[4].len() * 8 {
        let mut damaged = original.clone();
        damaged[4][bit / 8] ^= 1 << (bit % 8);
        assert!(load(&damaged, 1).is_err(), "bit {bit}");
    }
}

/// An image may be damaged before its checksum is computed, for example by a memory error. It must
/// be rejected, or load as another ledger that can be saved and can apply entries.
#[test]
fn flipped_bits_with_a_correct_checksum_never_load_as_an_impossible_group() {
    let original = sections(&mut ledger_with_groups().ledger);
    let events = ledger_with_groups().events;
    let (mut refused, mut total) = (0, 0);
    for section in [0, 3] {
        for bit in 0..original[section].len() * 8 {
            let mut damaged = original.clone();
            damaged[section][bit / 8] ^= 1 << (bit % 8);
            fix_checksum(&mut damaged[section]);
            total += 1;
            let Ok(mut ledger) = load(&damaged, 1) else {
                refused += 1;
                continue;
            };
            let written = sections(&mut ledger);
            let reloaded = load(&written, 2).map(|mut ledger| sections(&mut ledger));
            assert!(
                reloaded == Ok(written),
                "section {section}, bit {bit}: a loaded ledger cannot be saved and loaded again"
            );
            let mut items = vec![
                join("orders", 8),
                ConsumerGroupCommand::LeaveGroup(GroupById { group_id: 1, argument: 5 }),
            ];
            items.extend(events.iter().map(|event| nak(event, true)));
            items.push(ConsumerGroupCommand::SeekGroup(Box::new(GroupByName {
                name: group_name("orders"),
                argument: 2,
            })));
            if ledger.index() < u64::MAX / 4 {
                apply_unobserved(&mut ledger, 1005, vec![CommandBatch::ConsumerGroups(items)]);
                let after = sections(&mut ledger);
                assert!(
                    load(&after, 2).is_ok(),
                    "section {section}, bit {bit}: the ledger cannot be loaded after another entry"
                );
            }
        }
    }
    // Most bytes of a group are times, counters and terms. Nothing else in the image repeats them,
    // so a change cannot be detected.
    assert!(refused > total / 4 && refused < total, "{refused} of {total} images were rejected");
}

/// Clients send events back to the server, and may forge them. The group must remain loadable.
#[test]
fn forged_events_leave_a_group_that_loads() {
    let mut observed = ledger_with_groups();
    let leave = ConsumerGroupCommand::LeaveGroup(GroupById { group_id: 1, argument: 7 });
    // The delivery of sequence 7 failed in the partition of product 1. The forged events claim that
    // sequence 7 belongs to other products.
    let forged = [2, 3].map(|product| EventRecord::from(forged_event(7, product)));
    let items = vec![leave, nak(&forged[0], false), nak(&forged[1], true)];
    let effects = observed.apply(1005, vec![CommandBatch::ConsumerGroups(items)]);
    assert_eq!(effects.answers[2].status(), Some(Status::Parked));
    observed.reload();
    let group = observed.ledger.groups().get(1).unwrap();
    assert!(
        (0..64).all(|partition| group.failing(partition).is_none()),
        "a parked event must not have a failed delivery in any partition"
    );
}
