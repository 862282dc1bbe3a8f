//! Applies random commands with texts and counts, and reads pages of lookups between them. As in
//! `model.rs`, two ledgers and the reference model must agree after each step.
//!
//! A ledger trusts the numbers beside the texts. So some texts here share a number, as if their
//! hashes collided.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sluice_ledger::command::{
    CancelCommand, CommandBatch, ConsumerGroupCommand, GroupById, PutProductCommand,
    RaiseLimitsCommand, ReserveCommand, StockChangeCommand, TicketVerdict,
};
use sluice_ledger::effect::{LedgerChange, LedgerEvent};
use sluice_model::model::FIRST_NAMED_PRODUCT;
use sluice_protocol::ban::{AddBanItem, BanTerms};
use sluice_protocol::event::EventRecord;
use sluice_protocol::group::GroupSettings;
use sluice_protocol::stock::{CountItem, REASON_SHORTFALL};
use sluice_protocol::text::{TextFields, TraceParent};
use sluice_protocol::tier::{PutTierItem, TierTerms};
use sluice_protocol::{ProductId, ReservationId, ReservationState, Status, UserId};
use zerocopy::FromBytes;

use crate::ledger_support::RecordedEffects;
use crate::ledger_support::commands::{
    join, nak, put_command, put_group, remove_group, reserve_command, texts_batch,
};
use crate::ledger_support::model_comparison::{
    ModelComparison, ModelStep, PagedLookup, START_MS, USERS,
};

const IDS: u128 = 48;

/// The named product has the third number, and the next named product finds its number taken by a
/// shop.
const NUMBERS: [u64; 3] = [1, 2, FIRST_NAMED_PRODUCT + 2];
const TAKEN_NUMBER: u64 = FIRST_NAMED_PRODUCT + 4;

const NAMES: [&str; 4] = ["sku", "01", "02", "SKU"];

/// No text, and two texts that share their number.
const SPELLINGS: [&str; 3] = ["", "a", "b\u{1b}"];

/// A step whose commands depend on the state: time and products are relative to it.
#[derive(Clone, Debug)]
enum TextStep {
    Entry(i64, Vec<Vec<TextCommand>>),
    Other(ModelStep),
}

/// One command. Commands in a list share a batch if they can.
#[derive(Clone, Debug)]
struct TextCommand {
    action: TextAction,
    id: u128,
    /// The position in [`NAMES`], or beyond it in [`NUMBERS`].
    product: usize,
    /// The texts of the user and the id, and the note.
    texts: [&'static str; 3],
    amount: u32,
}

#[derive(Clone, Copy, Debug)]
enum TextAction {
    /// Whether the net thread has found an outdated number for the name.
    Reserve(bool),
    Confirm,
    Cancel,
    Resolve,
    Extend,
    Put,
    ReuseName,
    Retire,
    Seal,
    Restock,
    WriteOff,
    /// How many milliseconds before the last entry the units were counted. `None` = now.
    Count(Option<i64>),
    Tier,
    Ban,
    Unban,
    /// Whether the member sends texts back.
    Nak(bool),
    Redrive,
    RemoveGroup,
}

impl TextCommand {
    fn name(&self) -> &'static str {
        NAMES.get(self.product).unwrap_or(&"")
    }

    /// The command as a batch, and those of its texts that its kind can have.
    fn to_batch(&self, comparison: &ModelComparison) -> (CommandBatch, TextFields<'static>) {
        use CommandBatch as Batch;
        static TRACES: [TraceParent; 2] =
            [TraceParent::from_wire([1; 25]), TraceParent::from_wire([2; 25])];
        let Self { id, amount, .. } = *self;
        let (state, name) = (comparison.model().state(), self.name().as_bytes());
        let number = self.product.checked_sub(NAMES.len()).map(|position| NUMBERS[position]);
        let product = number.or(state.find_name(name)).unwrap_or(0);
        let (user, now_ms) = (id as u64 % USERS, state.now_ms());
        let [user_text, id_text, note] = self.texts.map(str::as_bytes);
        let trace = TRACES.get(amount as usize % 3);
        let (none, by_id) = (TextFields::NONE, TextFields { id: id_text, ..TextFields::NONE });
        let all = TextFields { product: name, user: user_text, note, trace, ..by_id };
        let traced = TextFields { trace, ..by_id };
        let by_name = TextFields { product: name, ..none };
        let change = vec![StockChangeCommand { id, product, quantity: amount }];
        let put = PutProductCommand {
            per_user_limit: 6 * (amount % 2),
            ..put_command(number.unwrap_or(0), 9, 300)
        };
        match self.action {
            TextAction::Reserve(is_outdated) => {
                let product =
                    if is_outdated { NUMBERS[2] * u64::from(amount % 2) } else { product };
                let ticket = TicketVerdict::Valid((id / 3 % 3) as u8);
                let command = reserve_command(id, product, user, 1 + (id % 4 / 3) as u32);
                (Batch::Reserve(vec![ReserveCommand { ticket, ..command }]), all)
            }
            TextAction::Confirm => (Batch::Confirm(vec![id]), traced),
            TextAction::Cancel => (Batch::Cancel(vec![CancelCommand { id, reason: 1 }]), traced),
            TextAction::Resolve => (Batch::Resolve(vec![id]), by_id),
            TextAction::Extend => (Batch::Extend(vec![(id, now_ms + 350)]), traced),
            TextAction::Put => (Batch::PutProduct(vec![put]), by_name),
            TextAction::ReuseName => (Batch::ReuseName(vec![(put, 0)]), by_name),
            TextAction::Retire => (Batch::Retire(vec![product]), none),
            TextAction::Seal => (Batch::Seal(vec![product]), none),
            TextAction::Restock => (Batch::Restock(change), by_id),
            TextAction::WriteOff => (Batch::WriteOff(change), by_id),
            TextAction::Count(age_ms) => {
                let taken_ms = age_ms.map_or(0, |age_ms| now_ms.saturating_add_signed(-age_ms));
                let item = CountItem::new(id.into(), ProductId(product), amount, taken_ms);
                (Batch::SetCount(vec![item]), by_id)
            }
            TextAction::Tier => {
                let (set_aside, set_aside_until_ms) = (amount.min(3).into(), now_ms + 600);
                let terms = TierTerms { set_aside, set_aside_until_ms, ..TierTerms::default() };
                let item = PutTierItem::new(ProductId(product), 1 + id as u8 % 2, terms);
                (Batch::PutTier(vec![item]), none)
            }
            TextAction::Ban => {
                let terms =
                    BanTerms { until_ms: now_ms + 90, reason: 2, cancels_holds: amount < 2 };
                let item = AddBanItem::new(UserId(user), terms);
                (Batch::AddBan(vec![item]), TextFields { user: user_text, ..none })
            }
            TextAction::Unban => (Batch::RemoveBan(vec![user]), none),
            TextAction::Nak(has_texts) => {
                (self.group_batch(state.sequence()), if has_texts { all } else { none })
            }
            TextAction::Redrive | TextAction::RemoveGroup => {
                (self.group_batch(state.sequence()), none)
            }
        }
    }

    /// The command about one of the last events. [`ModelComparison`] fills a nak in.
    fn group_batch(&self, last_event: u64) -> CommandBatch {
        let sequence = last_event.saturating_sub(self.amount.into());
        let mut event = [0; size_of::<EventRecord>()];
        event[..8].copy_from_slice(&sequence.to_le_bytes());
        CommandBatch::ConsumerGroups(vec![match self.action {
            TextAction::Nak(_) => nak(&EventRecord::read_from_bytes(&event).unwrap(), true),
            TextAction::Redrive => {
                ConsumerGroupCommand::Redrive(GroupById { group_id: 1, argument: sequence })
            }
            _ => remove_group("orders"),
        }])
    }
}

fn action() -> impl Strategy<Value = TextAction> {
    use TextAction::*;
    // Time advances in steps of 10 ms, so that many moments are those of a sale.
    let age_ms = prop_oneof![
        4 => Just(None),
        8 => (-1..20_i64).prop_map(|steps| Some(10 * steps)),
        2 => (0..1500_i64).prop_map(Some),
        1 => (-2050..-1990_i64).prop_map(Some),
    ];
    prop_oneof![
        36 => proptest::bool::weighted(0.05).prop_map(Reserve),
        20 => Just(Confirm),
        14 => age_ms.prop_map(Count),
        18 => select(&[Cancel, Cancel, Restock, Restock, WriteOff, Tier, Tier, Extend, Resolve][..]),
        7 => select(&[Put, ReuseName, Retire][..]),
        7 => select(&[Ban, Ban, Unban, Nak(true), Nak(false), Redrive][..]),
        2 => select(&[Seal, RemoveGroup][..]),
    ]
}

fn commands() -> impl Strategy<Value = Vec<TextCommand>> {
    let product =
        prop_oneof![4 => Just(0), 2 => Just(NAMES.len()), 3 => 0..NAMES.len() + NUMBERS.len()];
    let amount = prop_oneof![40 => 0..9_u32, 1 => Just(u32::MAX)];
    // One in eight commands spells the user or the id in another way than its id usually does.
    let fields = (1..=IDS, product, 0..16_usize, select(&SPELLINGS[..]), amount);
    (action(), vec(fields, 1..4)).prop_map(|(action, all)| {
        let command = |(id, product, twist, note, amount): (u128, usize, usize, _, u32)| {
            let spell =
                |usual: u128, is_other| SPELLINGS[(usual as usize + usize::from(is_other)) % 3];
            let texts = [spell(id / 3, twist == 0), spell(id / 2, twist == 1), note];
            // This id has a time, which is before its reservation.
            let id =
                if id % 8 == 0 { ReservationId::with_time(START_MS + id as u64, id).0 } else { id };
            TextCommand { action, id, product, texts, amount }
        };
        all.into_iter().map(command).collect()
    })
}

fn lookup() -> impl Strategy<Value = PagedLookup> {
    use ReservationState::{Cancelled, Confirmed, Expired, Held, Refused};
    let user = proptest::option::of((0..USERS, select(&SPELLINGS[..])));
    let product = prop_oneof![2 => Just(0), 6 => select(&NUMBERS[..]), 1 => Just(9)];
    let states = &[Held, Confirmed, Cancelled, Expired, Refused][..];
    let state = prop_oneof![Just(ReservationState::None), select(states)];
    let limit = prop_oneof![12 => 1..3_u32, 2 => Just(100), 1 => Just(0), 1 => Just(u32::MAX)];
    (user, product, state, limit).prop_map(|(user, product, state, limit)| PagedLookup {
        user,
        product,
        state,
        limit,
        cursor: 0,
    })
}

fn step() -> impl Strategy<Value = TextStep> {
    let steps = prop_oneof![12 => 0..3_i64, 4 => 3..12_i64, 1 => 30..80_i64];
    let other = prop_oneof![
        8 => lookup().prop_map(ModelStep::LookUp),
        3 => Just(ModelStep::Reload),
        1 => (1..6_usize).prop_map(ModelStep::FreezeFor),
        1 => (1..200_u32).prop_map(ModelStep::Outage),
    ];
    prop_oneof![
        5 => (steps, vec(commands(), 1..4)).prop_map(|(steps, lists)| TextStep::Entry(10 * steps, lists)),
        2 => other.prop_map(TextStep::Other),
    ]
}

/// A ledger that has folded a sale, and has the products and a group.
fn prepared_ledger() -> ModelComparison {
    let put = |product| CommandBatch::PutProduct(vec![put_command(product, 9, 300)]);
    let reserve = CommandBatch::Reserve(vec![reserve_command(1, 1, 1, 1)]);
    let limits = RaiseLimitsCommand { records_max: 32, retention_ms: 0 };
    let name = texts_batch([TextFields { product: b"sku", ..TextFields::NONE }]);
    let group = vec![put_group("orders", &GroupSettings::default()), join("orders", 5)];
    let mut comparison = ModelComparison::new();
    for step in [
        ModelStep::Entry(0, vec![put(1), reserve, CommandBatch::Confirm(vec![1])]),
        ModelStep::Entry(800, vec![CommandBatch::RaiseLimits(vec![limits])]),
        ModelStep::Entry(10, vec![put(2), name, put(0), put(TAKEN_NUMBER)]),
        ModelStep::Entry(0, vec![CommandBatch::ConsumerGroups(group)]),
    ] {
        comparison.apply_step(&step);
    }
    comparison
}

fn apply_step(comparison: &mut ModelComparison, step: &TextStep) -> RecordedEffects {
    let (change_ms, lists) = match step {
        TextStep::Entry(change_ms, lists) => (*change_ms, lists),
        TextStep::Other(step) => return comparison.apply_step(step),
    };
    let mut batches = Vec::new();
    for list in lists {
        let (commands, texts): (Vec<_>, Vec<_>) =
            list.iter().map(|command| command.to_batch(comparison)).unzip();
        batches.extend(texts.iter().any(|it| !it.is_empty()).then(|| texts_batch(texts)));
        batches.extend(commands.into_iter().reduce(|mut all, next| {
            assert!(all.try_append(&next));
            all
        }));
    }
    let effects = comparison.apply_step(&ModelStep::Entry(change_ms, batches));
    let (ledger, model) = (comparison.ledger(), comparison.model());
    for name in NAMES.map(str::as_bytes) {
        assert_eq!(ledger.find_name(name).map(|id| id.0), model.find_name(name, ledger.index()));
    }
    for command in lists.iter().flatten() {
        let (id, text) = (command.id, command.texts[1].as_bytes());
        let expected = model.reservation_reply(id, text, ledger.position());
        assert_eq!(ledger.named_reservation_reply(id.into(), text).0, expected);
    }
    effects
}

/// The rare situations that the effects of a step show, and the state after it.
fn situations(
    effects: &RecordedEffects,
    comparison: &ModelComparison,
) -> Vec<(bool, &'static str)> {
    let state = comparison.model().state();
    let has_status = |status| effects.answers.iter().any(|answer| answer.status() == Some(status));
    let mut all = vec![
        (has_status(Status::WrongPhase), "a bad moment"),
        (has_status(Status::Sealed), "a sealed product"),
        (has_status(Status::Busy), "an outdated number"),
        (has_status(Status::Parked), "a dead letter"),
        (state.find_name(b"sku") != Some(NUMBERS[2]), "a reused name"),
        (state.find_name(b"01").is_some(), "digits as a name"),
        (state.products().keys().any(|id| *id > TAKEN_NUMBER + 100), "a taken number"),
        (state.products()[&NUMBERS[2]].knows_sales_from_ms > 0, "a folded sale"),
        (comparison.later_pages > 0, "a later page"),
    ];
    for pair in effects.events.windows(2) {
        let is_cancel = pair[0].change == LedgerChange::Cancelled { reason: REASON_SHORTFALL };
        let is_paid =
            |event: &LedgerEvent| event.change == LedgerChange::WrittenOff && event.id.0 == 0;
        all.extend([
            (is_cancel, "a confirm beyond a count"),
            (pair[0].change == LedgerChange::Expired && is_paid(&pair[1]), "an expiry pays"),
            (pair[0].change == LedgerChange::Restocked && is_paid(&pair[1]), "a restock pays"),
            (is_paid(&pair[0]) && pair[1].change == LedgerChange::TermsChanged, "a tier pays"),
        ]);
    }
    all
}

/// The same runs each time, so that the bug bank can rely on them.
#[test]
fn chosen_runs_agree_with_the_model_and_reach_each_rare_situation() {
    let (mut runner, steps) = (TestRunner::deterministic(), vec(step(), 60));
    let (mut known, mut reached) = (BTreeSet::new(), BTreeSet::new());
    for _ in 0..30 {
        let mut comparison = prepared_ledger();
        for step in steps.new_tree(&mut runner).unwrap().current() {
            let effects = apply_step(&mut comparison, &step);
            for (is_reached, situation) in situations(&effects, &comparison) {
                known.insert(situation);
                reached.extend(is_reached.then_some(situation));
            }
        }
    }
    assert_eq!(reached, known);
}

#[test]
fn a_preview_gets_the_answer_of_its_count_and_changes_nothing() {
    let mut comparison = prepared_ledger();
    let cases = [(0, 3, 0), (77, 3, 0), (1, 3, 1), (1, 30, START_MS + 801), (1, 0, 0)];
    for ((product, units, taken_ms), id) in cases.into_iter().zip(2_u128..) {
        let mut send = |item| {
            let step = ModelStep::Entry(500, vec![CommandBatch::SetCount(vec![item])]);
            let answer = comparison.apply_step(&step).answers[0];
            (answer.status(), answer.count_effect())
        };
        let preview = send(CountItem::preview(ProductId(product), units, taken_ms));
        assert_eq!(preview, send(CountItem::new(id.into(), ProductId(product), units, taken_ms)));
        assert_eq!(preview.1.is_some_and(|effect| effect.change() != 0), id >= 5);
    }
}

/// The bug: a page claimed to remember all reservations since the time in the forgotten id.
#[test]
fn a_page_does_not_claim_to_remember_a_forgotten_reservation_whose_id_is_older() {
    let (mut comparison, id) = (prepared_ledger(), ReservationId::with_time(START_MS, 1).0);
    let reserve = CommandBatch::Reserve(vec![reserve_command(id, 1, 1, 1)]);
    let cancel = CommandBatch::Cancel(vec![CancelCommand { id, reason: 1 }]);
    comparison.apply_step(&ModelStep::Entry(0, vec![reserve, cancel]));
    comparison.apply_step(&ModelStep::Entry(700, Vec::new()));
    assert_eq!(comparison.ledger().reservation(id.into()), None);
    let state = ReservationState::None;
    let lookup = PagedLookup { user: None, product: 1, state, limit: 1, cursor: 0 };
    comparison.apply_step(&ModelStep::LookUp(lookup));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases / 2, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn texts_counts_and_lookups_agree_with_the_model(steps in vec(step(), 1..100)) {
        let mut comparison = prepared_ledger();
        for step in &steps {
            apply_step(&mut comparison, step);
        }
    }
}
