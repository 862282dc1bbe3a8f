//! Replays stored logs of the released formats. Each step must have the effects that it had when it
//! was recorded, or replicas of two versions would disagree.
//!
//! - `steps`: the layout of the logs, and what is compared

mod steps;

use std::ops::RangeInclusive;

use rkyv::rancor::Failure;
use sluice_ledger::command::EntryPayload;

use self::steps::{RecordedStep, START, parse_steps};

/// Describes the first step of a log whose effects have changed.
fn first_difference(log: &[RecordedStep<'_>]) -> Option<String> {
    let mut ledger = log[0].new_ledger();
    let (step, effects) = log[1..]
        .iter()
        .map(|step| (step, step.apply(&mut ledger)))
        .find(|(step, effects)| effects.checksum() != step.checksum)?;
    let (index, format) = (ledger.index(), ledger.format_min());
    let Ok(entry) = EntryPayload::decode(step.data()) else {
        return Some(format!("the state after entry {index}, in format {format}"));
    };
    let entry = rkyv::deserialize::<EntryPayload, Failure>(entry).unwrap();
    let (answers, events) = (effects.answers, effects.events);
    Some(format!("entry {index}, in format {format}: {entry:?}\nnow gives {answers:?}\n{events:?}"))
}

/// Replays a file of logs, which must have many entries of each of these formats.
fn assert_unchanged(packed: &[u8], formats: RangeInclusive<u8>) {
    crate::mutants::enable_from_env();
    let bytes = miniz_oxide::inflate::decompress_to_vec_zlib(packed).unwrap();
    let steps = parse_steps(&bytes);
    for format in formats {
        let entries = steps.iter().filter(|step| step.data().first() == Some(&format)).count();
        assert!(entries > 1000, "only {entries} entries have format {format}");
    }
    for (nth, log) in steps.chunk_by(|_, next| next.kind != START).enumerate() {
        if let Some(difference) = first_difference(log) {
            panic!("log {nth} differs in {difference}");
        }
    }
}

#[test]
fn logs_of_the_released_formats_keep_their_effects_digests_and_images() {
    assert_unchanged(include_bytes!("formats_1_to_4.zlib"), 1..=4);
}

#[test]
fn logs_with_purchases_and_waiting_carts_keep_their_effects_digests_and_images() {
    assert_unchanged(include_bytes!("format_5.zlib"), 5..=5);
}

#[test]
fn long_lives_with_payments_deals_and_lists_keep_their_effects_digests_and_images() {
    assert_unchanged(include_bytes!("format_5_long.zlib"), 5..=5);
}

#[test]
fn logs_with_failed_and_listed_payments_keep_their_effects_digests_and_images() {
    assert_unchanged(include_bytes!("format_6.zlib"), 6..=6);
}
