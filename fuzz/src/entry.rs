//! Applies arbitrary bytes as log entries to a ledger with records of every kind. An invalid entry
//! must not change the ledger. After a valid one, all invariants must hold.
//!
//! The input is a sequence of entries: one byte for the mode, two for the length, and then the
//! bytes. If bit 0 of the mode is set, the bytes get a valid prefix and checksum. So the fuzzer
//! reaches the parser of the rkyv archive, which contains the commands. If bit 1 is set, the entry
//! is applied in the term that it contains. Otherwise the terms usually differ, and the ledger
//! ignores the commands, because an old leader has proposed them.
//!
//! Deliberately not here: sequences of valid commands. The fuzz target `ledger` tests them.

use sluice_core::ledger::ApplyResult;
use sluice_core::ledger::command::{
    CancelCommand, CommandBatch, EntryPayload, FORMAT, PutProductCommand, ReserveCommand,
    StockChangeCommand, TicketVerdict,
};
use sluice_core::ledger::settings::LedgerSettings;

use crate::allocations;
use crate::observed_ledger::{OLDER_FORMAT, ObservedLedger};
use crate::script::{
    FIRST_NAMED_PRODUCT, ScriptCommand, ScriptLine, ScriptOrder, ScriptPurchase, ScriptRule,
};

/// The term in which the prepared ledger was created.
const TERM: u64 = 7;

/// Maximum number of entries in one input.
const ENTRIES_MAX: usize = 8;

/// The fuzz target: applies the entries of an input to a prepared ledger.
pub fn target(data: &[u8]) {
    let mut observed = named_ledger();
    let mut input = data;
    for _ in 0..ENTRIES_MAX {
        let Some((&[mode, len_low, len_high], rest)) = input.split_first_chunk() else { return };
        let len = usize::from(u16::from_le_bytes([len_low, len_high])).min(rest.len());
        let (entry, rest) = rest.split_at(len);
        input = rest;
        apply(&mut observed, mode, entry);
    }
}

/// Applies one entry, and checks the result.
fn apply(observed: &mut ObservedLedger, mode: u8, entry: &[u8]) {
    let bytes = if mode & 1 == 1 { with_prefix(entry) } else { entry.to_vec() };
    let (decoded_term, allocated) = allocations::allocated_by(|| {
        EntryPayload::decode(&bytes).map(|payload| payload.proposer_term.to_native())
    });
    assert_eq!(allocated, 0, "an entry is read without allocation");
    let proposer_term = decoded_term.unwrap_or(TERM);
    let entry_term = if mode & 2 == 2 { proposer_term } else { TERM };
    let result = observed.apply(observed.ledger.index() + 1, entry_term, &bytes);
    match decoded_term {
        Err(error) if !bytes.is_empty() => assert_eq!(result, Err(error)),
        // An empty entry is valid: each new leader proposes one.
        Err(_) => assert_eq!(result, Ok(ApplyResult::default())),
        Ok(_) => {
            assert_eq!(result.map(|applied| applied.voided), Ok(proposer_term != entry_term));
        }
    }
}

/// Adds a valid prefix to the bytes of an entry.
fn with_prefix(archive: &[u8]) -> Vec<u8> {
    let mut bytes = vec![FORMAT, 0, 0, 0];
    bytes.extend_from_slice(&crc32fast::hash(archive).to_le_bytes());
    bytes.extend_from_slice(archive);
    bytes
}

/// Returns the ledger with which each input starts: the prepared one, with texts and orders.
pub fn named_ledger() -> ObservedLedger {
    let mut observed = prepared_ledger();
    for batches in [names(), orders()] {
        let payload =
            EntryPayload { proposer_term: TERM, proposer_time_ms: 2300, grace_ms: 0, batches };
        observed.apply_batch(observed.ledger.index() + 1, TERM, &payload);
    }
    observed
}

/// Returns the named ledger with purchases, and their entries. One cart is sold and paid twice, and
/// the payment of the other is under way.
pub fn ledger_with_purchases() -> (ObservedLedger, Vec<Vec<u8>>) {
    let hold =
        |cart, items| ScriptPurchase::Hold { cart, buyer: 1, stamp: 0, hold_ms: None, items };
    let settle = |payment| ScriptPurchase::Settle { reference: 0, payment, is_anew: false };
    let commands = [
        hold(0, vec![(1, 1), (3, 2)]),
        settle(0),
        settle(1),
        hold(1, vec![(3, 1)]),
        ScriptPurchase::Notice { reference: 0, is_slow: true },
    ];
    let mut observed = named_ledger();
    let entries = commands.map(|command| {
        let batches = command.to_batches(&observed.purchases);
        let payload =
            EntryPayload { proposer_term: TERM, proposer_time_ms: 2300, grace_ms: 0, batches };
        observed.apply_batch(observed.ledger.index() + 1, TERM, &payload)
    });
    (observed, entries.into())
}

/// Returns a ledger that has products with different terms, ids in every state, and a line with an
/// applicant.
pub fn prepared_ledger() -> ObservedLedger {
    let mut observed = ObservedLedger::new(LedgerSettings { records_max: 40, retention_ms: 1000 });
    for (index, (proposer_time_ms, batches)) in (1..).zip(entries()) {
        observed.apply_batch_as(
            OLDER_FORMAT,
            index,
            TERM,
            &EntryPayload { proposer_term: TERM, proposer_time_ms, grace_ms: 0, batches },
        );
    }
    observed
}

/// Returns the encoded entries of the named ledger.
#[cfg(test)]
pub(crate) fn prepared_entries() -> Vec<Vec<u8>> {
    let payload = |(proposer_time_ms, batches)| EntryPayload {
        proposer_term: TERM,
        proposer_time_ms,
        grace_ms: 0,
        batches,
    };
    let prepared = entries().into_iter().map(|entry| payload(entry).encode_as(OLDER_FORMAT));
    let named = [names(), orders()].map(|batches| payload((2300, batches)).encode());
    prepared.chain(named).collect()
}

/// Returns the entries that create the prepared ledger: the time and the commands of each.
fn entries() -> Vec<(u64, Vec<CommandBatch>)> {
    let put = |product, limit, unlimited| PutProductCommand {
        product,
        stock: Some(if unlimited { 0 } else { 9 }),
        opens_ms: 0,
        closes_ms: 90_000,
        per_user_limit: limit,
        hold_ms: 500,
        flags: u8::from(unlimited),
    };

    let stock_change = |id, quantity| StockChangeCommand { id, product: 1, quantity };
    vec![
        (
            1000,
            vec![CommandBatch::PutProduct(vec![
                put(1, 0, false),
                put(2, 4, false),
                put(3, 0, true),
                put(4, 0, false),
            ])],
        ),
        (
            1000,
            vec![CommandBatch::Reserve((1..9).map(|id| reserve(id, 1 + id as u64 % 3)).collect())],
        ),
        (
            1200,
            vec![
                CommandBatch::Confirm(vec![1, 3]),
                CommandBatch::Cancel(vec![CancelCommand { id: 2, reason: 9 }]),
            ],
        ),
        (
            1300,
            vec![CommandBatch::PutProduct(vec![PutProductCommand {
                stock: None,
                hold_ms: 900,
                ..put(1, 0, false)
            }])],
        ),
        (
            1600,
            vec![CommandBatch::Reserve(vec![
                reserve(11, 1),
                reserve(12, 2),
                reserve(13, 3),
                reserve(14, 77),
            ])],
        ),
        (
            1700,
            vec![
                CommandBatch::Restock(vec![stock_change(20, 5)]),
                CommandBatch::WriteOff(vec![stock_change(21, 1), stock_change(22, 99)]),
            ],
        ),
        (
            1800,
            vec![
                CommandBatch::Resolve(vec![30, 31]),
                CommandBatch::Cancel(vec![CancelCommand { id: 5, reason: 1 }]),
            ],
        ),
        (2300, vec![CommandBatch::Seal(vec![4]), CommandBatch::Reserve(vec![reserve(15, 1)])]),
        (2300, rules()),
        (2300, [vec![CommandBatch::PutProduct(vec![put(u64::MAX, 0, false)])], line()].concat()),
    ]
}

fn reserve(id: u128, product: u64) -> ReserveCommand {
    ReserveCommand {
        id,
        product,
        user: id as u64 % 3,
        quantity: 2,
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    }
}

/// Creates a sale with a key and a product, a tier with a hold, and a ban.
fn rules() -> Vec<CommandBatch> {
    let rules = [
        ScriptRule::PutSale {
            sale: 0,
            opens: Some(0),
            closes: None,
            tickets: Some(true),
            rate: Some([5, 1000, 5]),
        },
        ScriptRule::AddKey { sale: 0, id: 1, secret: 1 },
        ScriptRule::AddProduct { sale: 0, product: 4 },
        ScriptRule::PutTier { product: 4, tier: 1, early: 1, limit: 3, set_aside: 4, until: 9 },
        ScriptRule::AddBan { user: 3, until: 9, cancels_holds: true },
    ];
    let ticket = TicketVerdict::Valid(1);
    let hold = ReserveCommand { id: 16, product: 4, user: 1, quantity: 2, ticket, hold_ms: None };
    rules.into_iter().map(ScriptRule::to_batch).chain([CommandBatch::Reserve(vec![hold])]).collect()
}

/// Creates a named product, a hold with all texts whose units a count misses, and a named ban.
fn names() -> Vec<CommandBatch> {
    let texts = |choice| ScriptCommand::Texts(vec![choice]).to_batch();
    let put = PutProductCommand {
        product: 0,
        stock: Some(9),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 500,
        flags: 0,
    };
    vec![
        texts(0b00_00_00_01),
        CommandBatch::PutProduct(vec![put]),
        texts(0b10_01_01_01),
        CommandBatch::Reserve(vec![reserve(17, FIRST_NAMED_PRODUCT + 5)]),
        texts(0b00_10_00_00),
        // The byte 229 selects the named product.
        ScriptCommand::Count(vec![(23, 229, 1, 0)]).to_batch(),
        texts(0b00_00_01_00),
        ScriptRule::AddBan { user: 3, until: 10, cancels_holds: true }.to_batch(),
    ]
}

/// Creates a limit of a sale, a bundle, and a changed order of which one bundle has come back.
fn orders() -> Vec<CommandBatch> {
    // This byte selects the second named product.
    const BUNDLE: u8 = 230;
    let put = PutProductCommand {
        product: FIRST_NAMED_PRODUCT + 6,
        stock: Some(9),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 500,
        flags: 0,
    };
    let basket = |version, items| ScriptOrder::Basket {
        order: 41,
        buyer: 1,
        version,
        hold_ms: None,
        confirms: false,
        lines: None,
        items,
    };
    let orders = [
        ScriptOrder::SetLimit { sale: 0, limit: 5 },
        ScriptOrder::SetDraws { drawing: BUNDLE, items: vec![(3, 2)] },
        basket(1, vec![(3, 1)]),
        basket(2, vec![(BUNDLE, 2)]),
        ScriptOrder::ConfirmVersion { order: 41, version: 2 },
        ScriptOrder::Return {
            own_id: 42,
            order: 41,
            buyer: None,
            terms: [false, true],
            lines: None,
            items: vec![(BUNDLE, 1)],
        },
    ];
    [CommandBatch::PutProduct(vec![put])]
        .into_iter()
        .chain(orders.iter().map(ScriptOrder::to_batch))
        .collect()
}

/// Creates a second sale with a line. Three users join early, and one of them becomes an applicant.
fn line() -> Vec<CommandBatch> {
    let put_sale =
        |opens| ScriptRule::PutSale { sale: 1, opens, closes: None, tickets: None, rate: None };
    let put_line = ScriptLine::Put {
        sale: 1,
        rate: None,
        wave: Some(0),
        ticket: Some(100),
        announcement: None,
        ordering_key: 1,
    };
    vec![
        put_sale(None).to_batch(),
        ScriptRule::AddProduct { sale: 1, product: 255 }.to_batch(),
        put_line.to_batch(),
        ScriptLine::Join { sale: 1, users: vec![(0, 0), (1, 1), (2, 0)] }.to_batch(),
        put_sale(Some(0)).to_batch(),
        // A put advances the line at once, so the draw happens in this entry.
        put_line.to_batch(),
        // The two sales have the ids 1 and 2, so the line has the id 3.
        ScriptLine::Claim { sale: 1, line: 3, places: vec![(0, 0, 5, 1)] }.to_batch(),
    ]
}

#[test]
fn the_applicant_of_the_prepared_line_buys_after_a_reload() {
    let mut observed = prepared_ledger();
    observed.reload();
    let ticket = TicketVerdict::Valid(0);
    let hold =
        ReserveCommand { id: 40, product: u64::MAX, user: 0, quantity: 1, ticket, hold_ms: None };
    let batches = vec![CommandBatch::Reserve(vec![hold])];
    let payload =
        EntryPayload { proposer_term: TERM, proposer_time_ms: 2800, grace_ms: 0, batches };
    observed.apply_batch(observed.ledger.index() + 1, TERM, &payload);
    let line = observed.ledger.line(crate::script::sale_names()[1]).expect("the line exists");
    assert_eq!((line.early_joins, line.issued, line.used), (3, 1, 1));
}

#[test]
fn the_named_ledger_has_texts_a_shortfall_and_a_return() {
    let mut observed = named_ledger();
    observed.reload();
    let ledger = &observed.ledger;
    assert_eq!(ledger.reservation_texts(17_u128.into()).product, b"a");
    assert_eq!(ledger.banned_name(3_u64.into()), b"a");
    assert_eq!(ledger.totals().shortfall, 1);
    assert_eq!(ledger.reservation_reply(41_u128.into()).answer.numbers()[0], 1);
}

#[test]
fn the_ledger_with_purchases_has_two_holds_and_one_sale() {
    let (mut observed, _) = ledger_with_purchases();
    observed.reload();
    assert_eq!((observed.purchases.references().len(), observed.purchases.sold().len()), (2, 1));
}
