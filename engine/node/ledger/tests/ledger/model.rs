//! Applies random entries to two ledgers and to a simple reference model. After each entry, all
//! three must have produced the same answers, events and other effects, and must contain the same
//! data. One of the ledgers is repeatedly saved and loaded with another hash key, and must stay
//! byte-identical to the other.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sluice_ledger::command::{
    CancelCommand, CommandBatch, FORMAT, PutProductCommand, RaiseLimitsCommand, ReserveCommand,
    SaleCommand, StockChangeCommand, TicketVerdict,
};
use sluice_ledger::effect::LedgerChange;
use sluice_ledger::formats::Formats;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::request::PUT_KEEP_TERMS;
use sluice_protocol::sale::{
    NOT_SCHEDULED, PutSaleItem, RateLimit, SaleChange, SaleKeyItem, SaleName, SaleProductItem,
};
use sluice_protocol::ticket::KeySecret;
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, ReservationId, Status, UserId};

use crate::ledger_support::commands::{put_command, reserve_command};
use crate::ledger_support::model_comparison::{
    IDS, ModelComparison, ModelStep, PRODUCTS, SETTINGS, START_MS, USERS, derived_reserve,
};
use crate::ledger_support::{ObservedLedger, RecordedEffects};

/// Bans have reasons from this number on, and cancel commands have lower ones.
const BAN_REASON: u32 = 100;

fn id() -> impl Strategy<Value = u128> {
    // These ids contain a time. As ledger time advances during a run, each is first too new, then
    // usable, and then too old.
    let timed = (0..16_u64).prop_map(|step| ReservationId::with_time(START_MS + 150 * step, 0).0);
    // These look like ids with a time, as one in 64 ids of random bits does.
    let random = (40..48_u32).prop_map(|bits| ReservationId::with_time(1 << bits, 0).0);
    prop_oneof![30 => 1..=IDS, 10 => timed, 4 => random, 1 => Just(0_u128)]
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
    let derived = id().prop_map(derived_reserve);
    let random = (id(), product(), 0..USERS, quantity())
        .prop_map(|(id, product, user, quantity)| reserve_command(id, product, user, quantity));
    (prop_oneof![3 => derived, 1 => random], verdict())
        .prop_map(|(command, ticket)| ReserveCommand { ticket, ..command })
}

/// The numbers 0 and 10 are not faults of a ticket. No product has terms for tier 3.
fn verdict() -> impl Strategy<Value = TicketVerdict> {
    prop_oneof![
        8 => Just(TicketVerdict::Absent),
        12 => (0..4_u8).prop_map(TicketVerdict::Valid),
        3 => (0..4_u8).prop_map(TicketVerdict::SingleUse),
        1 => (0..=10_u8).prop_map(TicketVerdict::Invalid),
    ]
}

/// A ledger time during a run. The time can also jump far beyond all of these.
fn time_ms() -> impl Strategy<Value = u64> {
    prop_oneof![6 => START_MS..START_MS + 6000, 1 => Just(START_MS + 300_000), 1 => Just(0)]
}

fn rate() -> impl Strategy<Value = RateLimit> {
    let number =
        || prop_oneof![12 => 1..5_u32, 1 => Just(0), 1 => Just(86_400_000), 1 => Just(u32::MAX)];
    let limit = (number(), number(), number());
    let limit =
        limit.prop_map(|(requests, period_ms, burst)| RateLimit { requests, period_ms, burst });
    prop_oneof![1 => Just(RateLimit::NONE), 3 => limit]
}

fn sale_change() -> impl Strategy<Value = SaleChange> {
    let opens_ms = option::of(prop_oneof![8 => time_ms(), 1 => Just(NOT_SCHEDULED)]);
    let rates = (option::weighted(0.2, rate()), option::weighted(0.2, rate()));
    (opens_ms, option::weighted(0.3, time_ms()), option::of(any::<bool>()), rates).prop_map(
        |(opens_ms, closes_ms, requires_ticket, (user_rate, sale_rate))| SaleChange {
            opens_ms,
            closes_ms,
            requires_ticket,
            user_rate,
            sale_rate,
        },
    )
}

fn sale_commands() -> impl Strategy<Value = Vec<SaleCommand>> {
    let name = prop_oneof![20 => Just("a"), 10 => Just("b"), 1 => Just("")];
    let name = name.prop_map(|name| SaleName::new(name).unwrap_or(SaleName::NONE));
    (name, 0..16_u8, sale_change(), product(), 0..3_u32, 0..4_u8).prop_map(
        |(name, kind, change, product, key_id, secret)| {
            let product = SaleProductItem::new(name, ProductId(product));
            let add_key =
                |id| SaleCommand::AddKey(SaleKeyItem::new(name, id, KeySecret([secret; 32])));
            vec![match kind {
                0..3 => SaleCommand::Put(PutSaleItem::new(name, change)),
                3..6 => SaleCommand::Open(name),
                6 => SaleCommand::Close(name),
                7 => SaleCommand::Remove(name),
                8..11 => SaleCommand::AddProduct(product),
                11..13 => SaleCommand::RemoveProduct(product),
                13 => add_key(key_id),
                14 => SaleCommand::RemoveKey(SaleKeyItem::without_secret(name, key_id)),
                // These are more keys than a sale can have.
                _ => return (0..9).rev().map(add_key).collect(),
            }]
        },
    )
}

fn tiers() -> impl Strategy<Value = Vec<PutTierItem>> {
    let set_aside = prop_oneof![10 => Just(0), 30 => 1..7_u64, 1 => Just(u64::MAX)];
    let terms = (0..2000_u64, 0..6_u32, set_aside, time_ms()).prop_map(
        |(early_ms, per_user_limit, set_aside, set_aside_until_ms)| TierTerms {
            early_ms,
            per_user_limit,
            set_aside,
            set_aside_until_ms,
        },
    );
    let terms = prop_oneof![5 => terms, 1 => Just(TierTerms::default())];
    // The last range has more tiers than a product can have.
    let numbers =
        prop_oneof![20 => Just(1..2), 20 => Just(2..3), 1 => Just(0..1), 1 => Just(4..21)];
    (product(), numbers, terms).prop_map(|(product, numbers, terms)| {
        numbers.map(|tier| PutTierItem::new(ProductId(product), tier, terms)).collect()
    })
}

fn bans() -> impl Strategy<Value = Vec<AddBanItem>> {
    // The second range has more bans than the ledger can store.
    let users = prop_oneof![20 => (0..USERS).prop_map(|user| user..user + 1), 1 => Just(10..30)];
    (users, time_ms(), BAN_REASON..BAN_REASON + 2, any::<bool>()).prop_map(
        |(users, until_ms, reason, cancels_holds)| {
            let terms = BanTerms { until_ms, reason, cancels_holds };
            users.map(|user| AddBanItem::new(UserId(user), terms)).collect()
        },
    )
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
    // The two highest bits forbid and allow late confirms.
    let mask = PUT_KEEP_TERMS as u8 | 0xc0;
    prop_oneof![3 => Just(0), 1 => any::<u8>().prop_map(move |bits| bits & mask)]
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
        8 => prop_oneof![
            3 => sale_commands().prop_map(CommandBatch::Sales),
            3 => tiers().prop_map(CommandBatch::PutTier),
            1 => bans().prop_map(CommandBatch::AddBan),
            1 => vec(0..USERS, 1..4).prop_map(CommandBatch::RemoveBan),
        ],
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
        1 => (Formats::OLDEST_WRITTEN.entries..=FORMAT).prop_map(ModelStep::Format),
        2 => (1..400_u32).prop_map(ModelStep::Outage),
        3 => Just(ModelStep::Reload),
        3 => (1..6_usize).prop_map(ModelStep::FreezeFor),
    ]
}

/// A step in which tiers and bans meet many holds. The steps of [`step`] rarely do this, because
/// most of their ids are in use, and their time soon jumps beyond the ends of all tiers and bans.
fn access_step() -> impl Strategy<Value = ModelStep> {
    let id = || 1..=2 * IDS;
    let reserve = (id(), verdict()).prop_map(|(id, ticket)| {
        let (product, user) = (2 + (id % 2) as u64, (id / 2) as u64 % USERS);
        ReserveCommand { ticket, ..reserve_command(id, product, user, 1 + (id / 6 % 3) as u32) }
    });
    let batch = prop_oneof![
        12 => vec(reserve, 1..4).prop_map(CommandBatch::Reserve),
        2 => vec(id(), 1..4).prop_map(CommandBatch::Confirm),
        2 => id().prop_map(|id| CommandBatch::Cancel(vec![CancelCommand { id, reason: 1 }])),
        2 => vec(change(), 1..3).prop_map(CommandBatch::Restock),
        5 => tiers().prop_map(CommandBatch::PutTier),
        2 => bans().prop_map(CommandBatch::AddBan),
        3 => vec(0..USERS, 1..4).prop_map(CommandBatch::RemoveBan),
        2 => sale_commands().prop_map(CommandBatch::Sales),
        3 => batch(),
    ];
    prop_oneof![
        30 => (0..70_i64, vec(batch, 1..4))
            .prop_map(|(change_ms, batches)| ModelStep::Entry(change_ms, batches)),
        1 => (1..400_u32).prop_map(ModelStep::Outage),
        2 => Just(ModelStep::Reload),
    ]
}

/// A step in which holds of several hold times get their own deadlines. Time and deadlines are
/// multiples of 20 ms, so that many deadlines are equal.
fn extension_step() -> impl Strategy<Value = ModelStep> {
    let timed = (vec(reserve(), 1..3), 0..16_u32).prop_map(|(commands, steps)| {
        commands.into_iter().map(|it| ReserveCommand { hold_ms: Some(20 * steps), ..it }).collect()
    });
    let age_ms = prop_oneof![2 => Just(0), 8 => 90..900_u32, 1 => Just(u32::MAX)];
    let deadline_ms = (0..40_u64).prop_map(|steps| START_MS + 20 * steps);
    let batch = prop_oneof![
        4 => vec(reserve(), 1..4).prop_map(CommandBatch::Reserve),
        3 => timed.prop_map(CommandBatch::Reserve),
        12 => vec((id(), deadline_ms), 1..8).prop_map(CommandBatch::Extend),
        3 => vec(put(), 1..3).prop_map(CommandBatch::PutProduct),
        2 => vec((put(), age_ms), 1..3).prop_map(CommandBatch::PutProductWithHoldAge),
        3 => batch().boxed(),
    ];
    prop_oneof![
        20 => (0..2_i64, vec(batch, 1..5)).prop_map(|(steps, batches)| ModelStep::Entry(20 * steps, batches)),
        1 => (1..200_u32).prop_map(ModelStep::Outage),
        3 => Just(ModelStep::Reload),
        1 => (1..6_usize).prop_map(ModelStep::FreezeFor),
    ]
}

/// The first entry. It creates the products and the sales, so that most later commands have an
/// effect. Product 1 is missing, so that some commands are for an unknown product.
fn initial_commands() -> Vec<CommandBatch> {
    let put = |product| PutProductCommand {
        flags: u8::from(product == PRODUCTS),
        ..put_command(product, if product == PRODUCTS { 0 } else { 8 }, 100)
    };
    let open_sale = |name| {
        let change = SaleChange { opens_ms: Some(0), ..SaleChange::default() };
        SaleCommand::Put(PutSaleItem::new(SaleName::new(name).unwrap(), change))
    };
    vec![
        CommandBatch::PutProduct((2..=PRODUCTS).map(put).collect()),
        CommandBatch::Sales(vec![open_sale("a"), open_sale("b")]),
    ]
}

/// Counts what a run of the model has covered.
#[derive(Debug, Default)]
struct AnswerCoverage {
    statuses: BTreeSet<Status>,
    late_confirmations: u32,
    /// The number of ids whose outcome was deleted.
    forgotten: u32,
    cancelled_by_bans: u32,
    extensions: u32,
    /// The number of entries after which a tier had given set-aside units.
    with_taken_units: u32,
}

impl AnswerCoverage {
    fn record(&mut self, effects: &RecordedEffects) {
        self.statuses.extend(effects.answers.iter().filter_map(|answer| answer.status()));
        // Only a late confirm is reported as a negative change of the available units.
        self.late_confirmations +=
            effects.credits.iter().filter(|(_, units)| *units < 0).count() as u32;
        self.forgotten += effects.known_ids.iter().filter(|(_, is_known)| !is_known).count() as u32;
        let changes = effects.events.iter().map(|event| event.change);
        let is_by_ban =
            |change: &_| matches!(change, LedgerChange::Cancelled { reason: BAN_REASON.. });
        let is_extension = |change: &_| matches!(change, LedgerChange::Extended { .. });
        self.extensions += changes.clone().filter(is_extension).count() as u32;
        self.cancelled_by_bans += changes.filter(is_by_ban).count() as u32;
    }
}

/// Applies random runs with these steps to a ledger.
fn coverage_of(step: impl Strategy<Value = ModelStep>, runs: usize) -> AnswerCoverage {
    let (mut runner, steps) = (TestRunner::deterministic(), vec(step, 100));
    let mut coverage = AnswerCoverage::default();
    for _ in 0..runs {
        let mut observed = ObservedLedger::new(SETTINGS, 1);
        coverage.record(&observed.apply(START_MS, initial_commands()));
        for step in steps.new_tree(&mut runner).unwrap().current() {
            if let ModelStep::Entry(change_ms, batches) = step {
                let time_ms = observed.ledger.now_ms().saturating_add_signed(change_ms);
                coverage.record(&observed.apply(time_ms, batches));
                let tiers = (1..=PRODUCTS).filter_map(|id| observed.ledger.tiers(ProductId(id)));
                let mut tiers = tiers.flat_map(|tiers| tiers.views());
                coverage.with_taken_units += u32::from(tiers.any(|tier| tier.taken > 0));
            }
        }
    }
    coverage
}

fn compare_with_model(steps: &[ModelStep]) {
    let mut comparison = ModelComparison::new();
    comparison.apply_step(&ModelStep::Entry(0, initial_commands()));
    for step in steps {
        comparison.apply_step(step);
    }
}

#[test]
fn the_random_entries_cancel_holds_by_bans_and_take_set_aside_units() {
    let coverage = coverage_of(access_step(), 40);
    assert!(coverage.cancelled_by_bans > 20 && coverage.with_taken_units > 200, "{coverage:?}");
}

#[test]
fn the_random_entries_extend_holds() {
    let coverage = coverage_of(extension_step(), 40);
    assert!(coverage.extensions > 100, "{coverage:?}");
}

#[test]
fn the_random_entries_produce_every_status() {
    let coverage = coverage_of(step(), 100);
    let server_statuses = [
        Status::Busy,
        Status::NotLeader,
        Status::OutcomeUnknown,
        Status::Limited,
        Status::Forbidden,
    ];
    let group_statuses = [
        Status::Parked,
        Status::UnknownGroup,
        Status::NotMember,
        Status::Gap,
        Status::UnknownDeadLetter,
        Status::Queueing,
    ];
    let line_statuses = [Status::UnknownLine, Status::PlacePassed, Status::WrongPhase];
    let others = [&server_statuses[..], &group_statuses, &line_statuses].concat();
    let all = Status::ALL.iter().copied().filter(|status| !others.contains(status)).collect();
    assert_eq!(coverage.statuses, all);
    assert!(coverage.late_confirmations > 10 && coverage.forgotten > 1000);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 3 / 2, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_ledger_agrees_with_the_model(steps in vec(step(), 1..120)) {
        compare_with_model(&steps);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn extensions_agree_with_the_model(steps in vec(extension_step(), 1..60)) {
        compare_with_model(&steps);
    }

    #[test]
    fn tiers_and_bans_agree_with_the_model(steps in vec(access_step(), 1..120)) {
        compare_with_model(&steps);
    }
}
