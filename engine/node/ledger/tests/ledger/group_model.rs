//! Applies random commands of consumer groups, together with reservations. As in `model.rs`,
//! two ledgers and a simple reference model must agree after each entry. Images are taken and
//! loaded during the run.

use std::collections::BTreeSet;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use sluice_ledger::command::{
    AckCommand, CancelCommand, CommandBatch, ConsumerGroupCommand, GroupById, GroupByName,
    NakCommand, PutGroupCommand, ReserveCommand, StoredGroupSettings,
};
use sluice_ledger::effect::{LedgerChange, LedgerEvent};
use sluice_protocol::event::{EVENT_LEN, Event, EventKind, EventRecord, partition_of};
use sluice_protocol::group::GroupSettings;
use sluice_protocol::{ProductId, ReservationId, Status, UserId};
use zerocopy::IntoBytes;

use crate::ledger_support::commands::{join, put_command, put_group};
use crate::ledger_support::model_comparison::{
    IDS, ModelComparison, ModelStep, PRODUCTS, USERS, derived_reserve,
};

/// The reason of cancellations that dead letters cause. The clients in this test never use it.
const DEAD_LETTER_REASON: u32 = 3;

const NAMES: [&str; 4] = ["orders", "mails", "points", "No name"];

fn group_name() -> impl Strategy<Value = [u8; 32]> {
    prop_oneof![12 => Just(0_usize), 4 => Just(1), 1 => Just(2), 1 => Just(3)].prop_map(|at| {
        let mut name = [0; 32];
        name[..NAMES[at].len()].copy_from_slice(NAMES[at].as_bytes());
        name
    })
}

/// Group ids. Most of them belong to the first two groups.
fn group_id() -> impl Strategy<Value = u32> {
    prop_oneof![10 => Just(1_u32), 4 => Just(2), 2 => 3..6_u32, 1 => Just(0)]
}

fn member() -> impl Strategy<Value = u64> {
    prop_oneof![24 => Just(1_u64), 4 => 2..5_u64, 1 => 5..80_u64, 1 => Just(0)]
}

fn epoch() -> impl Strategy<Value = u64> {
    prop_oneof![8 => Just(u64::MAX), 3 => 0..12_u64]
}

fn sequence() -> impl Strategy<Value = u64> {
    prop_oneof![24 => 5..12_u64, 12 => 0..24_u64, 4 => 24..60_u64, 1 => Just(u64::MAX)]
}

fn group_settings() -> impl Strategy<Value = StoredGroupSettings> {
    let kinds = prop_oneof![9 => Just(0_u32), 2 => Just(2), 1 => any::<u32>()];
    let products = prop_oneof![3 => Just([0, 0]), 2 => [0..PRODUCTS + 1, 0..PRODUCTS + 1]];
    let retries = prop_oneof![9 => Just((40_u32, 300_u32)), 1 => (0..9_u32, 0..9_u32), 1 => Just((1, u32::MAX))];
    let session_ms = prop_oneof![20 => Just(500_u32), 1 => any::<u32>()];
    let cancel_reason = prop_oneof![1 => Just(None), 2 => Just(Some(DEAD_LETTER_REASON))];
    let lag_max = prop_oneof![6 => Just(0_u64), 1 => 1..40_u64];
    (
        kinds,
        products,
        prop_oneof![1 => 0..3_u32, 2 => 3..6_u32],
        retries,
        session_ms,
        cancel_reason,
        lag_max,
    )
        .prop_map(
            |(
                kinds,
                selected,
                attempts_max,
                (retry_ms, retry_ms_max),
                session_ms,
                dead_letter_cancel_reason,
                admission_lag_max,
            )| {
                let mut products = [ProductId(0); 8];
                (products[2], products[5]) = (ProductId(selected[0]), ProductId(selected[1]));
                StoredGroupSettings::from(&GroupSettings {
                    kinds,
                    products,
                    attempts_max,
                    retry_delay_ms: retry_ms,
                    retry_delay_ms_max: retry_ms_max,
                    session_timeout_ms: session_ms,
                    dead_letter_cancel_reason,
                    backlog_max: 0,
                    admission_lag_max,
                })
            },
        )
}

fn ack() -> impl Strategy<Value = ConsumerGroupCommand> {
    let partitions = prop_oneof![
        2 => Just(u64::MAX),
        2 => any::<u64>(),
        4 => Just(0),
        2 => (1..=PRODUCTS).prop_map(|product| 1 << partition_of(ProductId(product))),
    ];
    (group_id(), member(), epoch(), partitions, sequence()).prop_map(
        |(group, member, epoch, partitions, upto)| {
            ConsumerGroupCommand::Ack(Box::new(AckCommand {
                group_id: group,
                member_id: member,
                epoch,
                partitions,
                upto,
            }))
        },
    )
}

/// An event that no ledger has produced. If the ledger has a real event with this sequence,
/// `ModelComparison` usually uses that one instead.
fn event() -> impl Strategy<Value = [u8; EVENT_LEN]> {
    (sequence(), 0..8_usize, 1..=PRODUCTS, 0..USERS, 1..4_u64, 1..=IDS).prop_map(
        |(sequence, kind, product, user, quantity, id)| {
            let view = Event {
                sequence,
                index: 1,
                time_ms: 1,
                kind: EventKind::ALL[kind],
                product: ProductId(product),
                user: UserId(user),
                quantity,
                id: ReservationId(id),
                detail: 0,
            };
            let mut bytes = [0; EVENT_LEN];
            bytes.copy_from_slice(EventRecord::from(view).as_bytes());
            bytes
        },
    )
}

fn nak() -> impl Strategy<Value = ConsumerGroupCommand> {
    let delay_ms = prop_oneof![8 => Just(0_u32), 2 => 1..100_u32, 1 => Just(u32::MAX)];
    (group_id(), member(), epoch(), delay_ms, 0..64_u32, prop::bool::weighted(0.1), event())
        .prop_map(|(group, member, epoch, delay_ms, cause, is_permanent, event)| {
            ConsumerGroupCommand::Nak(Box::new(NakCommand {
                group_id: group,
                member_id: member,
                epoch,
                delay_ms,
                cause,
                is_permanent,
                event,
            }))
        })
}

fn group_command() -> impl Strategy<Value = ConsumerGroupCommand> {
    let by_name = |argument| {
        (group_name(), argument)
            .prop_map(|(name, argument)| Box::new(GroupByName { name, argument }))
    };
    let by_id = |argument| {
        (group_id(), argument).prop_map(|(group, argument)| GroupById { group_id: group, argument })
    };
    prop_oneof![
        4 => (group_name(), sequence(), group_settings(), prop_oneof![3 => Just(0), 1 => 0..1_u16 << 10]).prop_map(
            |(name, after, settings, keep)| ConsumerGroupCommand::PutGroup(Box::new(PutGroupCommand { name, start_after: after, settings, keep }))
        ),
        1 => by_name(Just(0_u64).boxed()).prop_map(ConsumerGroupCommand::RemoveGroup),
        2 => by_name(prop_oneof![3 => 0..6_u64, 1 => sequence()].boxed()).prop_map(ConsumerGroupCommand::SeekGroup),
        6 => by_name(member().boxed()).prop_map(ConsumerGroupCommand::JoinGroup),
        1 => by_id(member().boxed()).prop_map(ConsumerGroupCommand::LeaveGroup),
        10 => ack(),
        50 => nak(),
        6 => by_id(sequence().boxed()).prop_map(ConsumerGroupCommand::Redrive),
        3 => by_id(sequence().boxed()).prop_map(ConsumerGroupCommand::DropDeadLetter),
    ]
}

fn reserve() -> impl Strategy<Value = ReserveCommand> {
    (1..=IDS).prop_map(derived_reserve)
}

fn batch() -> impl Strategy<Value = CommandBatch> {
    prop_oneof![
        6 => vec(reserve(), 1..4).prop_map(CommandBatch::Reserve),
        1 => vec(1..=IDS, 1..3).prop_map(CommandBatch::Confirm),
        1 => vec((1..=IDS).prop_map(|id| CancelCommand { id, reason: 1 }), 1..3).prop_map(CommandBatch::Cancel),
        1 => Just(CommandBatch::Retire(vec![1])),
        16 => vec(group_command(), 1..10).prop_map(CommandBatch::ConsumerGroups),
    ]
}

fn step() -> impl Strategy<Value = ModelStep> {
    let clock_change_ms = prop_oneof![20 => 0..12_i64, 1 => 60..300_i64];
    prop_oneof![
        40 => (clock_change_ms, vec(batch(), 0..4)).prop_map(|(change_ms, batches)| ModelStep::Entry(change_ms, batches)),
        1 => vec(batch(), 0..3).prop_map(ModelStep::Voided),
        3 => Just(ModelStep::Reload),
        3 => (1..6_usize).prop_map(ModelStep::FreezeFor),
    ]
}

/// The first entry: it puts products on sale, and creates a group with one member.
fn initial_commands() -> Vec<CommandBatch> {
    let put = |product| put_command(product, 8, 100);
    let dead_letter_cancel_reason = Some(DEAD_LETTER_REASON);
    let settings = GroupSettings { dead_letter_cancel_reason, ..GroupSettings::default() };
    vec![
        CommandBatch::PutProduct((1..=PRODUCTS).map(put).collect()),
        CommandBatch::ConsumerGroups(vec![put_group("orders", &settings), join("orders", 1)]),
    ]
}

#[test]
fn the_random_entries_cover_all_reactions_of_groups() {
    let mut runner = TestRunner::deterministic();
    let (mut statuses, mut cancelled, mut retried, mut dropped) = (BTreeSet::new(), 0, 0, 0);
    for _ in 0..100 {
        let mut comparison = ModelComparison::new();
        comparison.apply_step(&ModelStep::Entry(0, initial_commands()));
        for step in vec(step(), 60).new_tree(&mut runner).unwrap().current() {
            let effects = comparison.apply_step(&step);
            statuses.extend(effects.answers.iter().filter_map(|answer| answer.status()));
            let is_by_dead_letter = |event: &&LedgerEvent| {
                event.change == LedgerChange::Cancelled { reason: DEAD_LETTER_REASON }
            };
            cancelled += effects.events.iter().filter(is_by_dead_letter).count();
            for group in comparison.groups().iter() {
                retried += (0..64)
                    .filter(|partition| group.failing(*partition).is_some_and(|it| it.attempts > 2))
                    .count();
                dropped += (0..60)
                    .filter(|at| {
                        group.skips_as_dead_letter(*at) && group.dead_letter(*at).is_none()
                    })
                    .count();
            }
        }
    }
    let expected = [
        Status::Done,
        Status::Parked,
        Status::UnknownGroup,
        Status::NotMember,
        Status::UnknownDeadLetter,
        Status::Queueing,
        Status::Invalid,
    ];
    assert!(expected.iter().all(|status| statuses.contains(status)), "{statuses:?}");
    assert!(cancelled > 10 && retried > 50 && dropped > 50, "{cancelled} {retried} {dropped}");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: ProptestConfig::default().cases * 5 / 4, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn groups_agree_with_the_model(steps in vec(step(), 1..80)) {
        let mut comparison = ModelComparison::new();
        comparison.apply_step(&ModelStep::Entry(0, initial_commands()));
        for step in &steps {
            comparison.apply_step(step);
        }
    }
}
