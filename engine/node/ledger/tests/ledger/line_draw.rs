//! The early list and the draw of a line, its settings, and its images.

use sluice_ledger::command::{CommandBatch, LineCommand, SaleCommand};
use sluice_protocol::event::EventKind;
use sluice_protocol::limits::LINE_ITEMS_MAX;
use sluice_protocol::line::order::{self, Bytes32, EARLY_END};
use sluice_protocol::line::{
    Beacon, BeaconSource, BeaconValueItem, JoinLineItem, LineAnnouncement, LineChange, LinePhase,
    WaitStage,
};
use sluice_protocol::sale::{SaleChange, SaleProductItem};
use sluice_protocol::tier::TierTerms;
use sluice_protocol::{Answer, ProductId, RefusedField, Status, UserId};

use crate::ledger_support::sale_with_line::{ORDERING_KEY, START_MS, SaleWithLine, sale_name};
use crate::ledger_support::{fix_checksum, load, sections};

const LIST_CLOSES_MS: u64 = 10_000;

fn announce(early_until_ms: u64, time_ms: u64) -> LineChange {
    let beacon = Some(Beacon { source: BeaconSource::new("dice").unwrap(), round: 9, time_ms });
    LineChange {
        announcement: Some(LineAnnouncement { early_until_ms, beacon }),
        ..Default::default()
    }
}

fn put_value(sale: &mut SaleWithLine, byte: u8) -> Answer {
    let item = BeaconValueItem { name: sale_name(), value: Bytes32([byte; 32]) };
    sale.apply(CommandBatch::Lines(vec![LineCommand::BeaconValue(item)]))
}

fn refused_field(answer: Answer) -> Option<RefusedField> {
    answer
        .refused_field()
        .map(|(field, ..)| field)
        .filter(|_| answer.status() == Some(Status::Invalid))
}

fn join_all(sale: &mut SaleWithLine, users: &[u64]) {
    for users in users.chunks(LINE_ITEMS_MAX) {
        let items = users.iter().map(|user| JoinLineItem::new(sale_name(), UserId(*user), 0));
        sale.expect_done(CommandBatch::JoinLine(items.collect()));
    }
}

#[test]
fn each_input_of_the_draw_is_fixed_before_the_next_one_is_public() {
    let mut sale = SaleWithLine::new(5, 1);
    assert!(sale.change_line(announce(LIST_CLOSES_MS, 12_000)).has_changed());
    let early = [7, 8, 7].map(|user| sale.join(user, 0));
    assert_eq!(put_value(&mut sale, 1).line_phase(), Some(LinePhase::Gathering));
    let line = sale.view();
    assert_eq!((line.root, line.ordering_key), (None, None));
    assert_eq!((line.early_joins, line.crowd), (3, 2));
    assert_eq!(line.commitment, order::commitment(&ORDERING_KEY.0));

    // The first entry after the end of the list is a join.
    sale.now_ms = LIST_CLOSES_MS;
    let late = sale.join(9, 0);
    assert_eq!((late.is_late, late.number), (true, 1));
    let joins = sale.observed.events.iter().map(|event| event.event().unwrap());
    let joins: Vec<_> = joins.filter(|event| event.kind == EventKind::Joined).collect();
    assert_eq!(joins.iter().map(|event| event.user.0).collect::<Vec<_>>(), [7, 8, 7]);
    let mut peaks = Vec::new();
    (0..).zip(&joins).for_each(|(len, event)| order::push_leaf(&mut peaks, len, event.user));
    let line = sale.view();
    assert_eq!((line.root, line.ordering_key), (Some(order::root_of(&peaks)), None));
    assert_eq!((line.first_sequence, line.last_sequence), (joins[0].sequence, joins[2].sequence));
    assert_eq!(
        sale.change_line(announce(15_000, 16_000)).line_phase(),
        Some(LinePhase::AwaitingDraw)
    );
    assert_eq!(sale.claim(&early[0], 1).wait_stage(), Some(WaitStage::BeforeDraw));

    assert!(put_value(&mut sale, 1).has_changed() && put_value(&mut sale, 2).has_changed());
    sale.observed.reload();
    sale.start();
    assert_eq!(put_value(&mut sale, 3).status(), Some(Status::WrongPhase));
    assert_eq!(put_value(&mut sale, 2).status(), Some(Status::Done));
    let drawn = sale.view();
    assert_eq!((drawn.root, drawn.beacon_value), (line.root, Some(Bytes32([2; 32]))));
    assert_eq!(drawn.ordering_key, Some(Bytes32(ORDERING_KEY.0)));
    let draw = drawn.draw().unwrap();
    assert_eq!(early[0].position(&draw), early[2].position(&draw));
    assert_eq!(late.position(&draw), EARLY_END);
}

#[test]
fn the_sale_opens_without_the_value_of_its_beacon() {
    let mut sale = SaleWithLine::new(1, 1);
    sale.change_line(announce(LIST_CLOSES_MS, 12_000));
    let places = sale.start_with_crowd(3);
    assert_eq!(sale.view().beacon_value, None);
    assert_eq!(sale.run_wave(&places), [0]);
}

#[test]
fn the_draw_follows_the_schedule_and_the_earliest_tier() {
    let mut sale = SaleWithLine::new(5, 1);
    sale.change_sale(SaleChange { opens_ms: Some(2 * START_MS), ..SaleChange::default() });
    sale.put_tier(1, TierTerms { early_ms: 100, ..TierTerms::default() });
    sale.start();
    assert_eq!(
        (sale.view().phase, sale.view().start_ms),
        (LinePhase::Gathering, 2 * START_MS - 100)
    );
    assert_eq!(sale.observed.ledger.next_time_entry_ms(), Some(2 * START_MS - 100));
    sale.expect_done(CommandBatch::Sales(vec![SaleCommand::Open(sale_name())]));
    sale.wait(250);
    assert!(sale.view().draw().is_some());
}

/// The bug: the line kept the old start until its next step, which can be a second later.
#[test]
fn the_entry_that_moves_the_start_of_the_sale_moves_that_of_the_line() {
    let mut sale = SaleWithLine::new(5, 1);
    sale.change_sale(SaleChange { opens_ms: Some(50_000), ..SaleChange::default() });
    assert_eq!(sale.view().start_ms, 50_000);
    sale.put_tier(1, TierTerms { early_ms: 100, ..TierTerms::default() });
    assert_eq!(sale.view().start_ms, 49_900);
    let product = SaleProductItem::new(sale_name(), ProductId(1));
    sale.expect_done(CommandBatch::Sales(vec![SaleCommand::RemoveProduct(product)]));
    assert_eq!(sale.view().start_ms, 50_000);
    sale.expect_done(CommandBatch::Sales(vec![SaleCommand::AddProduct(product)]));
    assert_eq!(sale.view().start_ms, 49_900);

    sale.expect_done(CommandBatch::Sales(vec![SaleCommand::Open(sale_name())]));
    sale.observed.reload();
    sale.now_ms += 1;
    assert_eq!(sale.observed.ledger.next_time_entry_ms(), Some(sale.now_ms));
    assert!(sale.join(7, 0).is_late);
    sale.change_sale(SaleChange { opens_ms: Some(50_000), ..SaleChange::default() });
    assert_eq!(sale.view().start_ms, sale.now_ms, "the time of a draw is final");
}

#[test]
fn invalid_settings_are_refused() {
    let mut sale = SaleWithLine::new(5, 1);
    let no_change = LineChange::default();
    for (change, field) in [
        (LineChange { rate_per_minute: Some(0), ..no_change }, RefusedField::LineRate),
        (LineChange { wave_ms: Some(499), ..no_change }, RefusedField::WaveMs),
        (LineChange { ticket_ms: Some(u32::MAX), ..no_change }, RefusedField::TicketMs),
        (announce(0, 5000), RefusedField::EarlyUntilMs),
        (announce(1000, 5000), RefusedField::EarlyUntilMs),
        (announce(5000, 5999), RefusedField::BeaconMs),
    ] {
        assert_eq!(refused_field(sale.change_line(change)), Some(field));
    }
    assert!(!sale.change_line(no_change).has_changed());
    assert_eq!(refused_field(put_value(&mut sale, 1)), Some(RefusedField::BeaconSource));
    let optional = SaleChange { requires_ticket: Some(false), ..SaleChange::default() };
    assert_eq!(refused_field(sale.change_sale(optional)), Some(RefusedField::RequiresTicket));

    sale.expect_done(CommandBatch::Lines(vec![LineCommand::Remove(sale_name())]));
    assert_eq!(sale.try_join(1, 0).status(), Some(Status::UnknownLine));
    assert!(sale.change_sale(optional).has_changed());
    sale.observed.reload();
}

#[test]
fn a_large_crowd_needs_no_more_memory_and_repeated_joins_do_not_inflate_it() {
    let mut sale = SaleWithLine::new(5, 1);
    let users: Vec<u64> = (1..=50_000).collect();
    join_all(&mut sale, &users);
    let crowd = sale.view().crowd;
    assert!((45_000..=50_000).contains(&crowd), "{crowd}");
    join_all(&mut sale, &vec![1; 50_000]);
    assert!((45_000..55_000).contains(&sale.view().crowd));
    let bytes: usize = sections(&mut sale.observed.ledger).iter().map(Vec::len).sum();
    assert!(bytes < 11 * 1024, "{bytes}");
}

#[test]
fn a_damaged_line_in_an_image_is_rejected_or_keeps_working() {
    let mut sale = SaleWithLine::new(3, 1);
    let places = sale.start_with_crowd(6);
    sale.run_wave(&places[..1]);
    let late = sale.join(9, 1);
    sale.wait(250);
    sale.claim(&late, 1);
    let image = sections(&mut sale.observed.ledger);
    let at = image.iter().position(|section| section[1] == 7).unwrap();
    assert!(load(&[&image[..at], &image[at + 1..]].concat(), 1).is_err());
    let mut rejected = 0;
    for (byte, value) in (12..image[at].len()).flat_map(|byte| [(byte, 0), (byte, 0xff)]) {
        let mut damaged = image.clone();
        damaged[at][byte] = value;
        fix_checksum(&mut damaged[at]);
        let Ok(ledger) = load(&damaged, 1) else {
            rejected += 1;
            continue;
        };
        sale.observed.ledger = ledger;
        sale.wait(2500);
        sale.claim(&late, 1);
    }
    assert!(rejected > 100, "{rejected}");
}
