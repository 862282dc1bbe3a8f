//! The life of a cart: its holds, its revisions, and its row.

use sluice_ledger::command::{
    BasketCommand, CartCommand, CartTerms, CommandBatch as Batch, FORMAT, PutProductCommand,
    TicketVerdict,
};
use sluice_ledger::settings::LedgerSettings;
use sluice_protocol::ReservationId;
use sluice_protocol::Status::{self, Already, BadTicket, Cancelled, IdConflict, Reserved};
use sluice_protocol::basket::line_id;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::returns::RETURN_PERIOD_MS_DEFAULT;
use sluice_protocol::text::TextFields;

use crate::ledger_support::ObservedLedger;
use crate::ledger_support::commands::{put_command, reserve_command, texts_batch};
use crate::ledger_support::sale_with_line::SaleWithLine;

const SETTINGS: LedgerSettings = LedgerSettings { records_max: 100, retention_ms: 1000 };
const HOLD_MS: u32 = 100;
const GUEST: u64 = 6;
const ADA: u64 = 7;
/// The product of an empty cart.
const NOTHING: u64 = 0;

/// The status, and the number and the version of the cart's order.
type Seen = (Status, u16, u16);

/// The product 2 has a limit of one unit.
fn shop() -> ObservedLedger {
    let mut shop = ObservedLedger::with_model(SETTINGS);
    let limited = PutProductCommand { per_user_limit: 1, ..put_command(2, 9, HOLD_MS) };
    let products = Batch::PutProduct(vec![put_command(1, 9, HOLD_MS), limited]);
    shop.expect_after(1_700_000_000_000, products, Status::Done);
    shop
}

fn id(number: u16) -> u128 {
    cart_order_id("cart", number).id().0
}

fn send(shop: &mut ObservedLedger, number: u16, batch: Batch) -> Seen {
    let text = format!("cart#{number}");
    let texts = texts_batch([TextFields { id: text.as_bytes(), ..TextFields::NONE }]);
    let answer = shop.apply(0, vec![texts, batch]).answers[0];
    shop.reload();
    let (number, version) = answer.cart().map_or((0, 0), |it| (it.number, it.version));
    (answer.status().unwrap(), number, version)
}

fn hold(shop: &mut ObservedLedger, revision: u64, user: u64, product: u64) -> Seen {
    hold_at(shop, CartStamp::Revision(revision), user, product)
}

/// Ada wants the product 1, and names the present time.
fn hold_now(shop: &mut ObservedLedger) -> Seen {
    hold_at(shop, CartStamp::SentUs(shop.ledger.now_ms() * 1000), ADA, 1)
}

fn hold_at(shop: &mut ObservedLedger, stamp: CartStamp, user: u64, product: u64) -> Seen {
    let item = reserve_command(id(1), product, user, (product != NOTHING).into()).into();
    let terms = CartTerms::new(stamp, user);
    send(shop, 1, Batch::Cart(vec![CartCommand { item, terms }]))
}

fn pay(shop: &mut ObservedLedger, product: u64) -> Seen {
    let item = BasketCommand { confirms: true, ..reserve_command(id(1), product, ADA, 1).into() };
    let terms = CartTerms::new(CartStamp::None, ADA);
    send(shop, 1, Batch::Cart(vec![CartCommand { item, terms }]))
}

#[test]
fn a_single_use_ticket_serves_one_order_even_after_this_is_forgotten() {
    let shop = &mut shop();
    let new_ticket = |shop: &ObservedLedger| ReservationId::with_time(shop.ledger.now_ms(), 1).0;
    let buy = |shop: &mut ObservedLedger, ticket_id, units| {
        let mut reserve = reserve_command(id(1), 1, ADA, units);
        reserve.ticket = TicketVerdict::SingleUse(0);
        let mut terms = CartTerms::new(CartStamp::None, ADA);
        terms.ticket_id = ticket_id;
        send(shop, 1, Batch::Cart(vec![CartCommand { item: reserve.into(), terms }])).0
    };
    let ticket = new_ticket(shop);
    let statuses = [10, 1, 1, 2].map(|units| buy(shop, ticket, units));
    assert_eq!(statuses, [Status::Insufficient, Reserved, Already, Reserved]);
    for _ in 0..8 {
        shop.wait(SETTINGS.retention_ms / 2);
        assert_eq!(buy(shop, ticket, 1), BadTicket);
    }
    let ticket = new_ticket(shop);
    assert_eq!(buy(shop, ticket, 1), Reserved);
}

#[test]
fn a_late_copy_undoes_no_newer_cart() {
    let shop = &mut shop();
    assert_eq!(hold(shop, 2, ADA, NOTHING), (Already, 1, 0));
    assert_eq!(hold(shop, 1, ADA, 1), (IdConflict, 1, 0));
    assert_eq!(hold(shop, 3, ADA, 1), (Reserved, 1, 1));
    assert_eq!(hold(shop, 5, ADA, 1), (Already, 1, 1));
    assert_eq!(hold(shop, 4, ADA, 2), (IdConflict, 1, 1));
    assert_eq!(hold(shop, 5, ADA, 2), (IdConflict, 1, 1));
    assert_eq!(hold(shop, 6, ADA, NOTHING), (Cancelled, 2, 0));
    assert_eq!(hold(shop, 5, ADA, 1), (IdConflict, 1, 1));
    assert_eq!(hold(shop, 7, ADA, 1), (Reserved, 2, 1));
}

#[test]
fn a_refused_login_changes_nothing() {
    let shop = &mut shop();
    shop.expect(Batch::Reserve(vec![reserve_command(1, 2, ADA, 1)]), Reserved);
    hold(shop, 1, GUEST, 1);
    let before = (shop.ledger.sequence(), shop.ledger.totals().records);
    assert_eq!(hold(shop, 2, ADA, 2).0, Status::LimitReached);
    assert_eq!((shop.ledger.sequence(), shop.ledger.totals().records), before);
    assert_eq!(hold(shop, 2, ADA, 1), (Reserved, 1, 2));
}

#[test]
fn an_expired_cart_is_sold_once_and_its_name_is_free_after_the_folding() {
    let shop = &mut shop();
    hold(shop, 1, ADA, 1);
    shop.wait(HOLD_MS.into());
    assert_eq!(hold(shop, 1, ADA, 1), (Reserved, 2, 1));
    shop.expect(Batch::Confirm(vec![id(1)]), Status::Expired);
    assert_eq!(pay(shop, 2), (IdConflict, 2, 1));
    assert_eq!(pay(shop, 1), (Status::Confirmed, 2, 1));
    assert_eq!(hold(shop, 2, ADA, 2), (Status::AlreadyConfirmed, 2, 1));
    shop.wait(SETTINGS.retention_ms);
    assert_eq!([pay(shop, 1), hold(shop, 1, ADA, 1)], [(Already, 2, 1); 2]);
    for stamp in [CartStamp::Revision(9), CartStamp::None, CartStamp::SentUs(1)] {
        assert_eq!(hold_at(shop, stamp, ADA, 1), (Already, 2, 1));
    }
    assert_eq!(hold_now(shop), (Reserved, 3, 1));
    shop.wait(RETURN_PERIOD_MS_DEFAULT);
    assert_eq!((shop.ledger.totals().records, shop.ledger.totals().folded_portions), (0, 0));
}

#[test]
fn a_cart_that_a_client_has_made_goes_on_after_its_first_id_is_forgotten() {
    let shop = &mut shop();
    send(shop, 1, Batch::Resolve(vec![id(1)]));
    shop.wait(SETTINGS.retention_ms - 1);
    send(shop, 2, Batch::Reserve(vec![reserve_command(id(2), 1, ADA, 1)]));
    shop.wait(1);
    assert_eq!(shop.ledger.reservation(id(1).into()), None);
    assert_eq!(hold(shop, 1, ADA, 2), (Reserved, 2, 2));
}

#[test]
fn an_old_sale_does_not_pass_for_the_payment_of_a_forgotten_hold() {
    let shop = &mut shop();
    hold(shop, 1, ADA, 1);
    pay(shop, 1);
    for _ in 0..2 {
        shop.wait(SETTINGS.retention_ms);
        assert_eq!(hold_now(shop), (Reserved, 2, 1));
        shop.wait(2 * SETTINGS.retention_ms);
        assert_eq!(pay(shop, 1).0, Status::UnknownReservation);
    }
}

#[test]
fn an_old_sale_with_a_higher_number_does_not_hide_an_expired_hold() {
    let shop = &mut shop();
    for number in 1..=3 {
        assert_eq!(hold_now(shop), (Reserved, number, 1));
        if number == 2 {
            pay(shop, 1);
        }
        shop.wait(SETTINGS.retention_ms);
    }
    shop.wait(SETTINGS.retention_ms);
    assert_eq!(hold_now(shop), (Reserved, 1, 1));
    shop.wait(HOLD_MS.into());
    assert_eq!(pay(shop, 1), (Status::Confirmed, 1, 1));
}

#[test]
fn a_cart_leaves_an_order_alone_whose_portion_has_the_number_in_its_request() {
    let shop = &mut shop();
    let portion =
        |product| BasketCommand { item_count: 2, ..reserve_command(5, product, ADA, 1).into() };
    shop.expect(Batch::Basket(vec![portion(1), portion(2)]), Reserved);
    let item = reserve_command(line_id(5_u128.into(), 1, 2).0, 1, ADA, 1).into();
    let terms = CartTerms::new(CartStamp::None, ADA);
    assert_eq!(send(shop, 1, Batch::Cart(vec![CartCommand { item, terms }])), (Reserved, 2, 1));
    shop.expect(Batch::Confirm(vec![5]), Status::Confirmed);
}

#[test]
fn the_ticket_of_a_visitor_serves_one_cart_and_survives_a_refusal() {
    let mut sale = SaleWithLine::watched(5, 0, FORMAT);
    sale.apply(Batch::RecordCatalogue(vec![0]));
    let places = sale.start_with_crowd(1);
    assert_eq!(sale.run_wave(&places), [0]);
    let statuses = [2, 1, 2].map(|units| {
        let mut item = BasketCommand::from(reserve_command(id(1), 1, ADA, units));
        item.reserve.ticket = TicketVerdict::Valid(0);
        let terms = CartTerms::new(CartStamp::None, places[0].user.0);
        send(&mut sale.observed, 1, Batch::Cart(vec![CartCommand { item, terms }])).0
    });
    assert_eq!(statuses, [BadTicket, Reserved, BadTicket]);
    assert_eq!((sale.view().used, sale.view().tickets), (1, 0));
}
