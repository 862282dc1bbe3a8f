//! Tests images of the ledger. Equal states must have equal bytes, and bytes that are not a
//! complete image must be rejected.

use sluice_ledger::command::{
    CancelCommand, CommandBatch, PutProductCommand, ReserveCommand, StockChangeCommand,
};
use sluice_ledger::image::IMAGE_FORMAT;
use sluice_ledger::settings::LedgerSettings;
use sluice_ledger::{Image, ImageError, Ledger};
use sluice_protocol::ProductId;
use sluice_protocol::tier::{PutTierItem, TierTerms};

use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::{ObservedLedger, fix_checksum, load, sections};

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100_000, retention_ms: 1000 };

fn put(product: u64) -> PutProductCommand {
    PutProductCommand { closes_ms: 9000, ..put_command(product, 100_000, 500) }
}

fn reserve(id: u128, product: u64) -> ReserveCommand {
    reserve_command(id, product, id as u64 % 5, 2)
}

/// Returns a ledger with a record in every state, and one unused row.
fn ledger_in_every_state() -> ObservedLedger {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    observed.apply(
        1000,
        vec![CommandBatch::PutProduct(vec![put(1), put(2)]), CommandBatch::Resolve(vec![90])],
    );
    observed.apply(
        1000,
        vec![CommandBatch::Reserve((1..7).map(|id| reserve(id, 1 + id as u64 % 2)).collect())],
    );
    observed.apply(
        1400,
        vec![
            CommandBatch::Confirm(vec![1]),
            CommandBatch::Cancel(vec![CancelCommand { id: 2, reason: 9 }]),
        ],
    );
    observed.apply(
        1600,
        vec![CommandBatch::Reserve(vec![reserve(8, 1), reserve(9, 2), reserve(10, 9)])],
    );
    let change = |id| StockChangeCommand { id, product: 1, quantity: 5 };
    observed.apply(
        1700,
        vec![CommandBatch::Restock(vec![change(20)]), CommandBatch::WriteOff(vec![change(21)])],
    );
    observed.apply(2000, vec![CommandBatch::Resolve(vec![91])]);
    observed
}

#[test]
fn an_image_does_not_depend_on_the_hash_key_or_on_a_reload() {
    let (mut one, mut two) = (ledger_in_every_state(), ledger_in_every_state());
    two.reload();
    assert_eq!(sections(&mut one.ledger), sections(&mut two.ledger));
    assert_eq!(one.ledger.digest(), two.ledger.digest());
    one.apply(2001, vec![]);
    assert_ne!(one.ledger.digest(), two.ledger.digest());
}

#[test]
fn images_do_not_change_while_the_ledger_continues() {
    let mut observed = ledger_in_every_state();
    let first = (observed.ledger.digest(), observed.ledger.freeze());
    observed.apply(
        2001,
        vec![CommandBatch::Resolve(vec![92]), CommandBatch::Reserve(vec![reserve(30, 1)])],
    );
    let second = (observed.ledger.digest(), observed.ledger.freeze());
    let same_state = observed.ledger.freeze();
    observed.apply(2002, vec![CommandBatch::Confirm(vec![30])]);
    assert_ne!(first.0, second.0);
    assert_eq!(same_state.digest(), second.0, "two images of the same state must be equal");
    observed.apply(
        2003,
        vec![CommandBatch::Restock(vec![StockChangeCommand { id: 31, product: 2, quantity: 1 }])],
    );
    assert_eq!((first.1.digest(), second.1.digest()), (first.0, second.0));
    let last = observed.ledger.digest();
    assert_eq!(observed.ledger.freeze().digest(), last);
}

#[test]
fn every_flipped_bit_is_refused() {
    let sections = sections(&mut ledger_in_every_state().ledger);
    assert_eq!(sections.len(), 5);
    for section in 0..sections.len() {
        for bit in 0..sections[section].len() * 8 {
            let mut damaged = sections.clone();
            damaged[section][bit / 8] ^= 1 << (bit % 8);
            assert!(load(&damaged, 1).is_err(), "section {section}, bit {bit}");
        }
    }
}

/// A checksum detects accidental changes. An image may also be damaged before its checksum is
/// computed. It must be rejected, or load as a ledger whose totals are consistent.
#[test]
fn flipped_bits_with_a_correct_checksum_never_load_as_an_inconsistent_ledger() {
    let sections = sections(&mut ledger_in_every_state().ledger);
    let mut refused = 0;
    let mut total = 0;
    for section in 0..sections.len() {
        // Skip the first 12 bytes of the section: its header, which ends with the checksum.
        for bit in 12 * 8..sections[section].len() * 8 {
            let mut damaged = sections.clone();
            damaged[section][bit / 8] ^= 1 << (bit % 8);
            fix_checksum(&mut damaged[section]);
            total += 1;
            let Ok(ledger) = load(&damaged, 1) else {
                refused += 1;
                continue;
            };
            let mut sums = std::collections::BTreeMap::new();
            ledger
                .buyers()
                .for_each(|(product, _, units)| *sums.entry(product).or_insert(0) += units);
            for view in ledger.products_from(ProductId(0)) {
                assert_eq!(view.stock, view.free + view.held + view.sold);
                assert_eq!(sums.get(&view.product).copied().unwrap_or(0), view.held + view.sold);
            }
        }
    }
    // Most bytes of a record are its id, its user and times. Nothing else in the image repeats
    // them, so a change cannot be detected.
    assert!(refused > 0 && refused < total, "{refused} of {total} images were rejected");
}

/// Writes impossible hold times and deadlines into an image. A ledger that loaded them would not
/// work correctly. For example, a hold would never expire, or no further hold could be added after
/// it.
#[test]
fn numbers_that_no_entry_writes_are_refused() {
    let sections = sections(&mut ledger_in_every_state().ledger);
    // The test replaces two numbers: the hold time, which is in the terms and in the list of hold
    // times, and the deadline of the holds.
    let (hold_ms, deadline_ms) = (500_u32.to_le_bytes(), 2100_u64.to_le_bytes());
    let cases: &[(&[u8], &[u8])] = &[
        (&hold_ms, &0_u32.to_le_bytes()),
        (&hold_ms, &u32::MAX.to_le_bytes()),
        (&deadline_ms, &(1_u64 << 60).to_le_bytes()),
        (&deadline_ms, &1_u64.to_le_bytes()),
    ];
    for (from, to) in cases {
        let mut damaged = sections.clone();
        let changed: usize =
            damaged[1..].iter_mut().map(|section| replace(section, from, to)).sum();
        assert!(changed > 0, "{from:?} is not in the image");
        assert!(matches!(load(&damaged, 1), Err(ImageError::Damaged(_))), "{from:?} became {to:?}");
    }
}

/// Replaces all occurrences of `from` and updates the checksum. Returns the number of occurrences.
fn replace(section: &mut [u8], from: &[u8], to: &[u8]) -> usize {
    let offsets: Vec<usize> =
        (12..=section.len() - from.len()).filter(|at| section[*at..].starts_with(from)).collect();
    for at in &offsets {
        section[*at..*at + to.len()].copy_from_slice(to);
    }
    fix_checksum(section);
    offsets.len()
}

#[test]
fn a_missing_repeated_or_moved_section_is_refused() {
    let sections = sections(&mut ledger_of_many_chunks().ledger);
    assert!(sections.len() > 4, "expected a header, products, and several chunks of records");
    let assert_refused =
        |sections: &[Vec<u8>]| assert!(matches!(load(sections, 1), Err(ImageError::Damaged(_))));
    assert_refused(&[]);
    for at in 0..sections.len() {
        let mut missing = sections.clone();
        missing.remove(at);
        assert_refused(&missing);
        let mut repeated = sections.clone();
        repeated.insert(at, sections[at].clone());
        assert_refused(&repeated);
        let mut truncated = sections.clone();
        truncated[at].pop();
        assert_refused(&truncated);
    }
    let mut reordered = sections.clone();
    reordered.swap(2, 3);
    assert_refused(&reordered);
}

#[test]
fn sections_of_two_images_are_refused() {
    let mut observed = ledger_of_many_chunks();
    let before = sections(&mut observed.ledger);
    observed.apply(1001, vec![]);
    let after = sections(&mut observed.ledger);
    for at in 0..before.len() {
        let mut mixed = after.clone();
        mixed[at] = before[at].clone();
        assert!(load(&mixed, 1).is_err(), "section {at}");
    }
}

#[test]
fn a_newer_format_is_refused_with_its_number() {
    let mut sections = sections(&mut ledger_in_every_state().ledger);
    sections[0][0] = IMAGE_FORMAT + 1;
    assert_eq!(load(&sections, 1).err(), Some(ImageError::Newer { got: IMAGE_FORMAT + 1 }));
}

/// Returns a ledger with several chunks of records.
fn ledger_of_many_chunks() -> ObservedLedger {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    observed.apply(1000, vec![CommandBatch::PutProduct(vec![put(1), put(2)])]);
    for first in (1..10_000).step_by(1000) {
        observed.apply(
            1000,
            vec![CommandBatch::Reserve((first..first + 1000).map(|id| reserve(id, 1)).collect())],
        );
    }
    observed
}

#[test]
fn an_image_has_the_state_of_its_index_when_it_is_written_later() {
    let mut observed = ledger_of_many_chunks();
    let digest = observed.ledger.digest();
    let image: Image = observed.ledger.freeze();
    let index = image.index();
    observed.apply(
        1100,
        vec![CommandBatch::Confirm(vec![1, 5000, 9999]), CommandBatch::PutProduct(vec![put(3)])],
    );
    observed.apply(1500, vec![]);
    let sections = sections_of_sendable(image);
    let loaded = load(&sections, 2).unwrap();
    assert_eq!((loaded.index(), loaded.digest()), (index, digest));
    assert_eq!(loaded.product(ProductId(3)), None);
    observed.reload();
}

#[test]
fn two_images_may_exist_at_once() {
    let mut observed = ledger_of_many_chunks();
    let digest_before = observed.ledger.digest();
    let before = observed.ledger.freeze();
    observed.apply(1100, vec![CommandBatch::Confirm(vec![1])]);
    let digest_after = observed.ledger.digest();
    let after = observed.ledger.freeze();
    observed.apply(1100, vec![CommandBatch::Confirm(vec![2])]);
    let before: Vec<Vec<u8>> = before.sections().collect();
    let after: Vec<Vec<u8>> = after.sections().collect();
    assert_eq!(load(&before, 1).unwrap().digest(), digest_before);
    assert_eq!(load(&after, 1).unwrap().digest(), digest_after);
}

#[test]
fn the_tier_of_a_retired_product_needs_no_time_entry_after_a_load() {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    let terms = TierTerms { set_aside_until_ms: 5000, ..TierTerms::default() };
    let tier = CommandBatch::PutTier(vec![PutTierItem::new(ProductId(1), 1, terms)]);
    observed.apply(100, vec![CommandBatch::PutProduct(vec![put(1)]), tier]);
    assert_eq!(observed.ledger.next_time_entry_ms(), Some(5000));
    observed.apply(100, vec![CommandBatch::Retire(vec![1])]);
    observed.reload();
    assert_eq!(observed.ledger.next_time_entry_ms(), None);
}

#[test]
fn a_loaded_ledger_reports_all_products_as_changed() {
    let sections = sections(&mut ledger_in_every_state().ledger);
    let mut ledger: Ledger = load(&sections, 1).unwrap();
    let products = ledger.changed_slots().iter().map(|slot| ledger.product_in(*slot).0);
    assert_eq!(Vec::from_iter(products), [1, 2]);
    ledger.forget_changes();
    assert!(ledger.changed_slots().is_empty());
}

/// A retired product forgets its buyers, although a tier has a limit for each user.
#[test]
fn a_retired_product_with_a_tier_limit_loads_after_its_buyers_are_forgotten() {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    let terms = TierTerms { per_user_limit: 2, ..TierTerms::default() };
    let batches = vec![
        CommandBatch::PutProduct(vec![put(1)]),
        CommandBatch::PutTier(vec![PutTierItem::new(ProductId(1), 1, terms)]),
        CommandBatch::Reserve(vec![reserve(1, 1)]),
        CommandBatch::Confirm(vec![1]),
        CommandBatch::Retire(vec![1]),
    ];
    observed.apply(100, batches);
    assert!(observed.ledger.product(ProductId(1)).unwrap().retired);
    observed.apply(100 + SETTINGS.retention_ms, Vec::new());
    assert_eq!(observed.ledger.totals().records, 0, "the reservation must be folded");
    observed.reload();
}

/// The ledger is loaded on one thread and moves to the replica thread.
#[test]
fn a_ledger_can_move_to_another_thread() {
    fn is_send<T: Send + 'static>() {}
    is_send::<Ledger>();
}

/// Returns the sections of an image. It compiles only if the image and its iterator can be sent to
/// another thread, as the server does. It does not start a thread.
fn sections_of_sendable(image: Image) -> Vec<Vec<u8>> {
    fn sendable<T: Send + 'static>(value: T) -> T {
        value
    }
    sendable(sendable(image).sections()).collect()
}
