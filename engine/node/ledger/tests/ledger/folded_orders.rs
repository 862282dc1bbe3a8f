//! A folded order answers as on its first day, and its id can still serve another purchase.

use sluice_ledger::command::{
    BasketCommand, CancelCommand, CommandBatch as Batch, FORMAT, PutProductCommand,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::basket::line_id;
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;
use sluice_protocol::stock::CountItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{Answer, ReservationId, ReservationState, Status};

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command, texts_batch};

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100, retention_ms: 1000 };
const ADA: u64 = 7;

fn shop(format: u8) -> ObservedLedger {
    let mut shop = ObservedLedger::in_format(SETTINGS, format);
    let products = (1..=3).map(|product| put_command(product, 9, 100)).collect();
    shop.expect_after(1_700_000_000_000, Batch::PutProduct(products), Status::Done);
    shop
}

fn basket(user: u64, version: u16, products: &[u64]) -> Batch {
    let item_count = products.len() as u8;
    let item =
        |it: &u64| BasketCommand { version, item_count, ..reserve_command(1, *it, user, 1).into() };
    Batch::Basket(products.iter().map(item).collect())
}

fn confirm() -> Batch {
    Batch::Confirm(vec![1])
}

/// Ada has bought the product 1 with the order 1, and an entry of this format has folded it.
fn with_folded_order(format: u8) -> ObservedLedger {
    let mut shop = shop(format);
    shop.expect(basket(ADA, 1, &[1]), Status::Reserved);
    shop.expect(confirm(), Status::Confirmed);
    shop.wait(SETTINGS.retention_ms);
    assert_eq!(shop.ledger.totals().folded_portions, 1);
    shop
}

fn without_position(answer: Answer) -> (Option<Status>, ReservationState, [u64; 3]) {
    (answer.status(), answer.state(), answer.numbers())
}

#[test]
fn a_changed_basket_answers_alike_before_and_after_its_folding() {
    let mut shop = shop(FORMAT);
    let texts = TextFields { id: b"A-1", user: b"ada", note: b"gift", ..TextFields::NONE };
    let requests = [
        basket(ADA, 1, &[1]),
        basket(ADA, 300, &[2, 3]),
        Batch::ConfirmVersion(vec![(1, 300)]),
        Batch::ConfirmVersion(vec![(1, 1)]),
        basket(ADA, 301, &[1]),
        Batch::Cancel(vec![CancelCommand { id: 1, reason: 0 }]),
        Batch::Extend(vec![(1, u64::MAX)]),
        Batch::Resolve(vec![1]),
    ];
    let observe = |shop: &mut ObservedLedger| {
        let answers = requests.clone().map(|batch| {
            let all = [texts, TextFields::NONE].into_iter().take(batch.len());
            without_position(shop.apply(0, vec![texts_batch(all), batch]).answers[0])
        });
        let id = ReservationId(1);
        let reads = [id, line_id(id, 300, 1), line_id(id, 300, 2)].map(|id| {
            let (reply, texts) = shop.ledger.named_reservation_reply(id, &[]);
            assert_eq!(reply.answer.state(), ReservationState::Confirmed);
            (reply.record, texts)
        });
        (answers, reads, shop.ledger.sequence())
    };
    observe(&mut shop);
    let first_day = observe(&mut shop);
    shop.wait(SETTINGS.retention_ms);
    assert_eq!((shop.ledger.totals().records, shop.ledger.totals().folded_portions), (0, 2));
    assert_eq!(observe(&mut shop), first_day);
    shop.reload();
    assert_eq!(observe(&mut shop), first_day);
}

#[test]
fn an_order_that_format_3_has_folded_answers_from_format_4_on() {
    let mut shop = with_folded_order(3);
    shop.expect(confirm(), Status::UnknownReservation);
    shop.format = 4;
    shop.expect(confirm(), Status::Already);
    shop.expect(Batch::Reserve(vec![reserve_command(1, 1, ADA, 1)]), Status::Already);
    assert!(shop.ledger.keys().reader().may_contain_id(1), "no net thread may refuse a repeat");
}

#[test]
fn the_old_sale_never_passes_for_the_payment_of_another_purchase() {
    for other in [basket(8, 1, &[1]), basket(ADA, 1, &[2]), basket(ADA, 1, &[1, 1])] {
        let mut shop = with_folded_order(FORMAT);
        shop.expect(other, Status::Reserved);
        shop.wait(2 * SETTINGS.retention_ms);
        shop.reload();
        let answer = shop.expect(confirm(), Status::UnknownReservation).answers[0];
        assert_ne!(answer.remembers_from_ms(), 0);
    }
}

#[test]
fn only_a_forgotten_sale_is_in_doubt() {
    let mut shop = with_folded_order(FORMAT);
    shop.expect(Batch::Reserve(vec![reserve_command(2, 1, 8, 1)]), Status::Reserved);
    shop.wait(RETURN_PERIOD_MS_DEFAULT);
    shop.reload();
    let answers = shop.expect(Batch::Confirm(vec![1, 2, 3]), Status::UnknownReservation).answers;
    let doubts: Vec<_> = answers.iter().map(|it| it.remembers_from_ms() > 0).collect();
    assert_eq!(doubts, [true, false, false]);
    assert!(!answers[0].is_forgotten_early());
    let too_many = Batch::Reserve(vec![reserve_command(1, 1, 8, 99)]);
    shop.expect(too_many.clone(), Status::Insufficient);
    assert_eq!(shop.expect(too_many, Status::Already).answers[0].remembers_from_ms(), 0);
}

#[test]
fn the_answers_say_that_an_order_has_given_way() {
    let mut shop = with_folded_order(FORMAT);
    shop.expect(Batch::ForgetPurchases(vec![1]), Status::Done);
    assert!(shop.send(confirm()).is_forgotten_early());
    assert!(shop.send(basket(ADA, 1, &[1])).is_forgotten_early());
    assert!(!shop.send(Batch::Confirm(vec![2])).is_forgotten_early());
}

#[test]
fn a_later_limit_counts_the_folded_orders() {
    let mut shop = with_folded_order(FORMAT);
    let limited = PutProductCommand { per_user_limit: 1, ..put_command(1, 9, 100) };
    shop.expect(Batch::PutProduct(vec![limited]), Status::Done);
    shop.reload();
    shop.expect(Batch::Reserve(vec![reserve_command(2, 1, ADA, 1)]), Status::LimitReached);
}

/// The bug: such a product refused each moment but the present one, until it sold again.
#[test]
fn a_count_can_name_a_moment_after_the_upgrade_although_format_1_has_folded_all_sales() {
    let mut shop = shop(1);
    shop.expect(Batch::Reserve(vec![reserve_command(1, 1, ADA, 1)]), Status::Reserved);
    shop.expect(confirm(), Status::Confirmed);
    shop.wait(SETTINGS.retention_ms + 100);
    let folded_ms = shop.ledger.now_ms();
    shop.format = FORMAT;
    shop.wait(500);
    let count = |id: u128, taken_ms| {
        Batch::SetCount(vec![CountItem::new(id.into(), 1.into(), 3, taken_ms)])
    };
    shop.expect(count(2, folded_ms), Status::WrongPhase);
    shop.expect(count(3, folded_ms + 1), Status::Done);
}
