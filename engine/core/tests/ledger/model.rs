//! Applies random entries to two ledgers and to a simple reference model. After each entry, all
//! three must have produced the same answers, events and other effects, and must contain the same
//! data. One of the ledgers is repeatedly saved and loaded with another hash key, and must stay
//! byte-identical to the other.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sluice_core::ledger::command::{
    CancelCommand, CommandBatch, PutProductCommand, RaiseLimitsCommand, ReserveCommand,
    StockChangeCommand, TicketVerdict,
};
use sluice_protocol::request::PUT_KEEP_TERMS;
use sluice_protocol::{ReservationId, Status};

use crate::ledger_support::model_comparison::{
    IDS, ModelComparison, ModelStep, PRODUCTS, SETTINGS, START_MS, USERS,
};
use crate::ledger_support::{ObservedLedger, RecordedEffects};

fn id() -> impl Strategy<Value = u128> {
    // These ids contain a time. As ledger time advances during a run, each is first too new, then
    // usable, and then too old.
    let timed = (0..16_u64).prop_map(|step| ReservationId::with_time(START_MS + 150 * step, 0).0);
    prop_oneof![30 => 1..=IDS, 10 => timed, 1 => Just(0_u128)]
}

fn product() -> impl Strategy<Value = u64> {
    prop_oneof![40 => 1..=PRODUCTS, 1 => Just(0_u64)]
}

fn quantity() -> impl Strategy<Value = u32> {
    prop_oneof![40 => 1..6_u32, 1 => Just(0_u32), 1 => Just(u32::MAX)]
}

fn reserve() -> impl Strategy<Value = ReserveCommand> {
    // Three of four commands derive the product, the user and the quantity from the id. So
    // about half of the repeated ids are retries. The others conflict with the first command.
    let derived = id().prop_map(|id| ReserveCommand {
        id,
        product: 1 + (id % u128::from(PRODUCTS)) as u64,
        user: (id / 5 % u128::from(USERS)) as u64,
        quantity: 1 + (id % 3) as u32,
        ticket: TicketVerdict::Absent,
    });
    let random =
        (id(), product(), 0..USERS, quantity()).prop_map(|(id, product, user, quantity)| {
            ReserveCommand { id, product, user, quantity, ticket: TicketVerdict::Absent }
        });
    prop_oneof![3 => derived, 1 => random]
}

fn change() -> impl Strategy<Value = StockChangeCommand> {
    (id(), product(), quantity()).prop_map(|(id, product, quantity)| StockChangeCommand {
        id,
        product,
        quantity,
    })
}

/// The bits of the terms that a put leaves unchanged in an existing product.
fn kept_terms() -> impl Strategy<Value = u8> {
    prop_oneof![3 => Just(0), 1 => any::<u8>().prop_map(|bits| bits & PUT_KEEP_TERMS as u8)]
}

fn put() -> impl Strategy<Value = PutProductCommand> {
    let stock = prop_oneof![4 => Just(Some(8)), 1 => Just(Some(0)), 1 => Just(Some(u64::MAX)), 4 => Just(None)];
    let window = prop_oneof![4 => Just((0, 0)), 1 => (0..3000_u64, 0..6000_u64)
        .prop_map(|(opens, closes)| (START_MS + opens, START_MS + closes))];
    let hold_ms = prop_oneof![10 => Just(100), 3 => Just(250), 3 => Just(40), 1 => Just(0), 1 => Just(u32::MAX)];
    let unlimited = prop_oneof![9 => Just(None), 1 => any::<bool>().prop_map(Some)];
    (product(), stock, window, 0..5_u32, hold_ms, unlimited, kept_terms()).prop_map(
        |(product, stock, (opens_ms, closes_ms), per_user_limit, hold_ms, unlimited, kept)| {
            // Product 4 is unlimited. A few commands contradict this on purpose.
            let unlimited = unlimited.unwrap_or(product == PRODUCTS);
            let stock = if unlimited { stock.map(|stock| stock.saturating_sub(8)) } else { stock };
            PutProductCommand {
                product,
                stock,
                opens_ms,
                closes_ms,
                per_user_limit,
                hold_ms,
                flags: u8::from(unlimited) | kept,
            }
        },
    )
}

fn batch() -> impl Strategy<Value = CommandBatch> {
    prop_oneof![
        12 => vec(reserve(), 1..5).prop_map(CommandBatch::Reserve),
        6 => vec(id(), 1..4).prop_map(CommandBatch::Confirm),
        4 => vec((id(), 0..9_u32).prop_map(|(id, reason)| CancelCommand { id, reason }), 1..3).prop_map(CommandBatch::Cancel),
        2 => vec(id(), 1..3).prop_map(CommandBatch::Resolve),
        4 => vec(put(), 1..3).prop_map(CommandBatch::PutProduct),
        2 => vec(change(), 1..3).prop_map(CommandBatch::Restock),
        2 => vec(change(), 1..3).prop_map(CommandBatch::WriteOff),
        1 => vec(product(), 1..2).prop_map(CommandBatch::Seal),
        1 => prop_oneof![
            (0..=2_u64).prop_map(|product| CommandBatch::Retire(vec![product])),
            (14..20_u64, 690..750_u64).prop_map(|(records_max, retention_ms)| {
                CommandBatch::RaiseLimits(vec![RaiseLimitsCommand { records_max, retention_ms }])
            }),
        ],
    ]
}

fn step() -> impl Strategy<Value = ModelStep> {
    let clock_change_ms =
        prop_oneof![20 => 0..60_i64, 8 => 60..300_i64, 1 => -500..0_i64, 1 => Just(200_000_i64)];
    prop_oneof![
        40 => (clock_change_ms, vec(batch(), 0..4)).prop_map(|(change_ms, batches)| ModelStep::Entry(change_ms, batches)),
        1 => vec(batch(), 0..3).prop_map(ModelStep::Voided),
        1 => Just(ModelStep::NoOp),
        2 => (1..400_u32).prop_map(ModelStep::Outage),
        3 => Just(ModelStep::Reload),
        3 => (1..6_usize).prop_map(ModelStep::FreezeFor),
    ]
}

/// The first entry. It creates the products, so that most later commands have an effect. Product 1
/// is missing, so that some commands are for an unknown product.
fn initial_commands() -> Vec<CommandBatch> {
    let put = |product| PutProductCommand {
        product,
        stock: Some(if product == PRODUCTS { 0 } else { 8 }),
        opens_ms: 0,
        closes_ms: 0,
        per_user_limit: 0,
        hold_ms: 100,
        flags: u8::from(product == PRODUCTS),
    };
    vec![CommandBatch::PutProduct((2..=PRODUCTS).map(put).collect())]
}

/// Counts what a run of the model has covered.
#[derive(Default)]
struct AnswerCoverage {
    statuses: BTreeSet<Status>,
    late_confirmations: u32,
    /// The number of ids whose outcome was deleted.
    forgotten: u32,
}

impl AnswerCoverage {
    fn record(&mut self, effects: &RecordedEffects) {
        self.statuses.extend(effects.answers.iter().filter_map(|answer| answer.status()));
        // Only a late confirm is reported as a negative change of the available units.
        self.late_confirmations +=
            effects.credits.iter().filter(|(_, units)| *units < 0).count() as u32;
        self.forgotten += effects.known_ids.iter().filter(|(_, is_known)| !is_known).count() as u32;
    }
}

#[test]
fn the_random_entries_produce_every_status() {
    let mut runner = TestRunner::deterministic();
    let mut coverage = AnswerCoverage::default();
    for _ in 0..100 {
        let mut observed = ObservedLedger::new(SETTINGS, 1);
        coverage.record(&observed.apply(START_MS, initial_commands()));
        for step in vec(step(), 100).new_tree(&mut runner).unwrap().current() {
            if let ModelStep::Entry(change_ms, batches) = step {
                let time_ms = observed.ledger.now_ms().saturating_add_signed(change_ms);
                coverage.record(&observed.apply(time_ms, batches));
            }
        }
    }
    let server_statuses = [Status::Busy, Status::NotLeader, Status::OutcomeUnknown];
    let group_statuses = [
        Status::Parked,
        Status::UnknownGroup,
        Status::NotMember,
        Status::Gap,
        Status::UnknownDeadLetter,
        Status::Queueing,
    ];
    let all = Status::ALL.iter().copied();
    let all = all
        .filter(|status| !server_statuses.contains(status) && !group_statuses.contains(status))
        .collect();
    assert_eq!(coverage.statuses, all);
    assert!(coverage.late_confirmations > 10 && coverage.forgotten > 1000);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 3 / 2, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_ledger_agrees_with_the_model(steps in vec(step(), 1..120)) {
        let mut comparison = ModelComparison::new();
        comparison.apply_step(&ModelStep::Entry(0, initial_commands()));
        for step in &steps {
            comparison.apply_step(step);
        }
    }
}
