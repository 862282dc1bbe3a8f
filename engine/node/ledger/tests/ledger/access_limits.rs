//! Sales, tiers and bans at their limits, and in images.

use sluice_ledger::command::log_entry::ENTRY_BYTES_MAX;
use sluice_ledger::command::{
    CartCommand, CartTerms, ClaimCommand, CommandBatch, PutProductCommand, ReserveCommand,
    SaleCommand, TicketVerdict,
};
use sluice_ledger::hash_key::HashKey;
use sluice_ledger::image::reader::LedgerImageReader;
use sluice_ledger::settings::{BAN_SWEEP_ROWS_PER_ENTRY, LedgerSettings};
use sluice_ledger::{Ledger, effect::DiscardEffects};
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::cart::CartStamp;
use sluice_protocol::limits::{PRODUCT_TIERS_MAX, SALE_PRODUCTS_MAX, SALES_MAX};
use sluice_protocol::line::JoinLineItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::sale::{PutSaleItem, SaleChange, SaleKeyItem, SaleName, SaleProductItem};
use sluice_protocol::ticket::{KeySecret, TicketKey};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{
    Answer, FrameType, ProductId, RefusedField, ReservationState, Status, UserId,
};

use crate::ledger_support::commands::{SALES_FORMAT, entry_at, put_command, reserve_command};
use crate::ledger_support::sale_with_line::wish_command;
use crate::ledger_support::{ObservedLedger, TERM, fix_checksum, load, sections};

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100_000, retention_ms: 1_000_000 };
const CANCELS: BanTerms = BanTerms { until_ms: 0, reason: 7, cancels_holds: true };
const SECRET: KeySecret = KeySecret([0x5a; 32]);

fn name(text: &str) -> SaleName {
    SaleName::new(text).unwrap()
}

fn put(product: u64) -> PutProductCommand {
    put_command(product, 100_000, 60_000)
}

fn put_sale(text: &str) -> SaleCommand {
    let change = SaleChange { opens_ms: Some(1), ..SaleChange::default() };
    SaleCommand::Put(PutSaleItem::new(name(text), change))
}

fn add_product(product: u64) -> SaleCommand {
    SaleCommand::AddProduct(SaleProductItem::new(name("a"), ProductId(product)))
}

fn reserve(id: u64, user: u64) -> ReserveCommand {
    ReserveCommand { ticket: TicketVerdict::Valid(2), ..reserve_command(id.into(), 1, user, 1) }
}

fn ban(user: u64) -> CommandBatch {
    CommandBatch::AddBan(vec![AddBanItem::new(UserId(user), CANCELS)])
}

/// Asserts that only the last command was refused, because of this field.
fn assert_last_is_too_many(answers: &[Answer], field: RefusedField, max: usize) {
    let (last, others) = answers.split_last().unwrap();
    assert!(others.iter().all(|answer| answer.status() == Some(Status::Done)));
    assert_eq!(last.refused_field(), Some((field, max as u64 + 1, 0, max as u64)));
}

#[test]
fn the_numbers_of_sales_products_and_tiers_are_limited() {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    let products = 1..=SALE_PRODUCTS_MAX as u64 + 1;
    let names = (0..SALES_MAX).map(|number| format!("s{number}"));
    let sales = std::iter::once(put_sale("a")).chain(names.map(|text| put_sale(&text)));
    let effects = observed.apply(1000, vec![CommandBatch::Sales(sales.collect())]);
    assert_last_is_too_many(&effects.answers, RefusedField::Sales, SALES_MAX);

    let puts = CommandBatch::PutProduct(products.clone().map(put).collect());
    let additions = CommandBatch::Sales(products.map(add_product).collect());
    let effects = observed.apply(1000, vec![puts, additions]);
    assert_last_is_too_many(&effects.answers, RefusedField::SaleProducts, SALE_PRODUCTS_MAX);

    let terms = TierTerms { early_ms: 1, ..TierTerms::default() };
    let tiers =
        (1..=PRODUCT_TIERS_MAX as u8 + 1).map(|tier| PutTierItem::new(ProductId(1), tier, terms));
    let effects = observed.apply(1000, vec![CommandBatch::PutTier(tiers.collect())]);
    assert_last_is_too_many(&effects.answers, RefusedField::ProductTiers, PRODUCT_TIERS_MAX);
    observed.reload();
}

#[test]
fn the_largest_frames_fit_into_an_entry() {
    let most = |kind: Operation| kind.declaration().items_max;
    let claim =
        ClaimCommand { name: name("a"), line_id: 1, user: 1, position: 1, quantity: 1, tier: 0 };
    let items_max = |operation| FrameType::Request(operation).item_count_range().1;
    let cart = |ticket_id| {
        let mut terms = CartTerms::new(CartStamp::Revision(1), 1);
        terms.ticket_id = ticket_id;
        CartCommand { item: reserve(1, 1).into(), terms }
    };
    let empty = entry_at(1000, Vec::new()).encode().len();
    for batch in [
        CommandBatch::Cart(vec![cart(0); items_max(Operation::HoldPurchase)]),
        CommandBatch::Cart(vec![cart(1); items_max(Operation::HoldPurchaseWithTicket)]),
        CommandBatch::Sales(vec![add_product(1); most(Operation::RemoveSaleProduct)]),
        CommandBatch::AddBan(vec![AddBanItem::new(UserId(1), CANCELS); most(Operation::AddBan)]),
        CommandBatch::RemoveBan(vec![1; most(Operation::RemoveBan)]),
        CommandBatch::JoinLine(vec![
            JoinLineItem::new(name("a"), UserId(1), 0);
            most(Operation::JoinLine)
        ]),
        CommandBatch::Claim(vec![claim; most(Operation::ClaimTicket)]),
        CommandBatch::Wish(vec![wish_command(claim, &[]); most(Operation::ClaimTicket)]),
    ] {
        let predicted_len = empty + batch.encoded_len();
        assert_eq!(entry_at(1000, vec![batch]).encode().len(), predicted_len);
        assert!(predicted_len <= ENTRY_BYTES_MAX);
    }
}

#[test]
fn the_ban_sweep_continues_over_entries_and_restarts() {
    let rows = 3 * u64::from(BAN_SWEEP_ROWS_PER_ENTRY);
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    let holds = CommandBatch::Reserve((1..=rows).map(|id| reserve(id, id % 1000)).collect());
    observed.apply(1000, vec![CommandBatch::PutProduct(vec![put(1)]), holds]);
    let held =
        |observed: &ObservedLedger, user| observed.ledger.user_units(ProductId(1), UserId(user));

    observed.apply(1000, vec![ban(1)]);
    assert_eq!(held(&observed, 1), 8, "one entry must read only a third of the 13 holds");
    // The sweep has not reached this hold, and has already passed some holds of user 2.
    let effects = observed.apply(1000, vec![CommandBatch::Confirm(vec![12_001]), ban(2)]);
    assert_eq!(effects.answers[0].state(), ReservationState::Cancelled);
    observed.reload();
    for _ in 0..4 {
        assert!(observed.ledger.has_due_records(), "the leader must propose another entry");
        observed.apply(1000, Vec::new());
    }
    assert!(!observed.ledger.has_due_records());
    assert_eq!([1, 2, 3].map(|user| held(&observed, user)), [0, 0, 13]);

    observed.apply(1000, vec![ban(5000)]);
    assert!(!observed.ledger.has_due_records(), "a user without units needs no sweep");
}

#[test]
fn bans_are_found_after_others_are_removed() {
    let mut observed = ObservedLedger::new(SETTINGS, 1);
    let bans = (0..10_000).map(|user| AddBanItem::new(UserId(user), BanTerms::default()));
    observed.apply(1000, vec![CommandBatch::AddBan(bans.collect())]);
    let (image, digest) = (observed.ledger.freeze(), observed.ledger.digest());
    let removed = (0..10_000).filter(|user| user % 3 != 0);
    observed.apply(1000, vec![CommandBatch::RemoveBan(removed.collect())]);
    for _ in 0..2 {
        let users = observed.ledger.bans_from(UserId(0)).map(|ban| ban.user.0);
        assert!(users.eq((0..10_000).step_by(3)));
        assert_eq!(observed.ledger.totals().bans, 3334);
        observed.reload();
    }
    assert_eq!(image.digest(), digest, "a frozen image must not change");
}

#[test]
fn a_put_changes_a_stored_sale_but_creates_none_since_format_7() {
    let mut observed = ObservedLedger::in_format(SETTINGS, SALES_FORMAT);
    observed.expect(CommandBatch::Sales(vec![put_sale("a")]), Status::Done);
    let change = SaleChange { opens_ms: Some(5), ..SaleChange::default() };
    let puts = ["a", "b"].map(|text| SaleCommand::Put(PutSaleItem::new(name(text), change)));
    let entry = entry_at(1000, vec![CommandBatch::Sales(puts.into())]);
    let (_, effects) = observed.apply_bytes(&entry.encode_as(SALES_FORMAT + 1), &entry.batches);
    let statuses: Vec<_> = effects.answers.iter().map(|it| it.status().unwrap()).collect();
    assert_eq!(statuses, [Status::Done, Status::UnknownSale]);
    assert_eq!(observed.ledger.sale_named(name("a")).unwrap().settings().opens_ms, 5);
    assert!(observed.ledger.sale_named(name("b")).is_none());
}

/// A ledger with a sale, a key, a tier with a hold, and a ban. Its image has one section of each
/// kind: header, sales, products, records, bans and groups.
fn ledger_with_rules(secret: KeySecret) -> Ledger {
    let terms =
        TierTerms { early_ms: 5, per_user_limit: 2, set_aside: 3, set_aside_until_ms: 9000 };
    let key = SaleCommand::AddKey(SaleKeyItem::new(name("a"), 7, secret));
    let entry = entry_at(
        1000,
        vec![
            CommandBatch::PutProduct(vec![put(1)]),
            CommandBatch::Sales(vec![put_sale("a"), add_product(1), key]),
            CommandBatch::PutTier(vec![PutTierItem::new(ProductId(1), 2, terms)]),
            CommandBatch::Reserve(vec![reserve(1, 1)]),
            ban(2),
            CommandBatch::RemoveBan(vec![3]),
        ],
    );
    assert!(!format!("{entry:?}").contains("90, 90"), "Debug must not print the secret");
    let mut ledger = Ledger::new(SETTINGS, HashKey::new(1));
    ledger.apply(1, TERM, &entry.encode_as(1), &mut DiscardEffects).unwrap();
    ledger
}

#[test]
fn the_digest_depends_on_the_fingerprint_of_a_key() {
    let mut ledger = ledger_with_rules(SECRET);
    assert_eq!(ledger.freeze().digest(), ledger.digest());
    assert_ne!(ledger_with_rules(KeySecret([1; 32])).digest(), ledger.digest());
    let loaded = load(&sections(&mut ledger), 2).unwrap();
    let key = loaded.sales_from(SaleName::NONE).next().unwrap().keys[0];
    assert_eq!(key.fingerprint, TicketKey::new(7, &SECRET).fingerprint());
    // This value pins the format of sales, tiers and bans in images.
    assert_eq!(loaded.digest(), 0x2872_0b24_8f05_9dd5, "the digest is now {:#x}", loaded.digest());
}

#[test]
fn an_image_without_its_sales_or_bans_is_refused() {
    let original = sections(&mut ledger_with_rules(SECRET));
    assert_eq!(original.len(), 6);
    let read = |sections: &[Vec<u8>]| {
        let mut reader = LedgerImageReader::begin(&sections[0])?;
        sections[1..].iter().try_for_each(|section| reader.read_section(section, |_, _| ()))?;
        reader.finish()
    };
    assert_eq!(read(&original), Ok(()));
    for at in [1, 4] {
        let (mut missing, mut doubled) = (original.clone(), original.clone());
        missing.remove(at);
        doubled.insert(at, original[at].clone());
        for changed in [missing, doubled] {
            assert!(load(&changed, 1).is_err() && read(&changed).is_err(), "section {at}");
        }
    }
}

/// An image may be damaged before its checksum is computed. It must be rejected, or load as a
/// ledger that can apply entries and can be saved and loaded again.
#[test]
fn flipped_bits_with_a_correct_checksum_never_load_as_impossible_rules() {
    let original = sections(&mut ledger_with_rules(SECRET));
    let entry = entry_at(
        1000,
        vec![
            CommandBatch::Reserve(vec![reserve(2, 3), reserve(3, 2)]),
            ban(1),
            CommandBatch::RemoveBan(vec![2]),
            CommandBatch::Sales(vec![SaleCommand::Close(name("a")), put_sale("b")]),
        ],
    );
    let (entry, mut refused) = (entry.encode(), 0);
    for section in 1..5 {
        // The lowest and the highest bit of each byte.
        for bit in (0..original[section].len() * 8).filter(|bit| matches!(bit % 8, 0 | 7)) {
            let mut damaged = original.clone();
            damaged[section][bit / 8] ^= 1 << (bit % 8);
            fix_checksum(&mut damaged[section]);
            let Ok(mut ledger) = load(&damaged, 1) else {
                refused += 1;
                continue;
            };
            ledger.apply(2, TERM, &entry, &mut DiscardEffects).unwrap();
            let reloaded = load(&sections(&mut ledger), 2).map(|ledger| ledger.digest());
            assert_eq!(reloaded, Ok(ledger.digest()), "section {section}, bit {bit}");
        }
    }
    assert!(refused > 500, "only {refused} images were rejected");
}
