//! A turn lets one cart grow until a deadline, from the units that are promised to nobody.

use sluice_ledger::command::{
    BasketCommand, CartCommand, CartTerms, CommandBatch, ReserveCommand, TicketVerdict,
};
use sluice_protocol::Status::{
    AlreadyConfirmed, BadTicket, Cancelled, Confirmed, Done, Insufficient, LimitReached, Reserved,
};
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{DropChange, NEVER, OfferTerms, SteerAction};
use sluice_protocol::line::{TurnItem, TurnStage};
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, Status, UserId};

use crate::ledger_support::commands::{put_command, reserve_command, texts_batch};
use crate::ledger_support::drop_with_draws::{MINUTE, OPENS_MS, plain_drop, presale_for};
use crate::ledger_support::sale_with_line::{SaleWithLine, WAVE_MS, sale_name};

const TURN_MS: u64 = 30_000;
const SHIRT: u64 = 1;
const CAP: u64 = 2;

#[derive(Clone, Copy)]
struct Buyer {
    cart: &'static str,
    user: u64,
    /// The user whom the ticket names.
    holder: u64,
    ticket: TicketVerdict,
}

const ADA: Buyer = Buyer { cart: "a", user: 7, holder: 7, ticket: TicketVerdict::Valid(0) };
const BOB: Buyer = Buyer { cart: "b", user: 8, holder: 8, ..ADA };
const STALE: TicketVerdict = TicketVerdict::Invalid(TicketFault::Expired as u8);

impl Buyer {
    /// Without items, the cart is emptied.
    fn ask(self, sale: &mut SaleWithLine, items: &[(u64, u32)]) -> Answer {
        let items = if items.is_empty() { &[(0, 0)] } else { items };
        let key = cart_order_id(self.cart, 1).id().0;
        let command = |&(product, units): &(u64, u32)| {
            let reserve = ReserveCommand {
                ticket: self.ticket,
                ..reserve_command(key, product, self.user, units)
            };
            let item = BasketCommand { item_count: items.len() as u8, ..reserve.into() };
            CartCommand { item, terms: CartTerms::new(CartStamp::None, self.holder).as_purchase() }
        };
        let id = format!("{}#1", self.cart);
        let texts = items.iter().map(|_| TextFields { id: id.as_bytes(), ..TextFields::NONE });
        let cart = CommandBatch::Cart(items.iter().map(command).collect());
        let answer = sale.apply_entry(vec![texts_batch(texts), cart])[0];
        sale.observed.reload();
        answer
    }

    fn hold(self, sale: &mut SaleWithLine, items: &[(u64, u32)]) -> Status {
        self.ask(sale, items).status().unwrap()
    }

    fn enter(self, sale: &mut SaleWithLine) {
        let place = sale.join(self.holder, self.ticket.tier());
        assert_eq!(sale.run_wave(&[place]), [0]);
    }

    fn stage(self, sale: &SaleWithLine) -> TurnStage {
        let item = TurnItem::new(sale_name(), UserId(self.holder));
        sale.observed.ledger.turn_of(&item).turn_stage().unwrap().0
    }
}

fn with_turns(mut change: DropChange) -> DropChange {
    change.terms.room.as_mut().unwrap().added.turn_ms = TURN_MS as u32;
    change
}

/// It sells 5 shirts and 1 cap, and Ada has a ticket for one unit.
fn running_drop(limit: u32) -> SaleWithLine {
    let mut change = with_turns(plain_drop());
    change.terms.limit = limit;
    change.terms.unpaid_holds = 1;
    let mut sale = SaleWithLine::of_drop(&change);
    let mut cap = put_command(CAP, 1, 60_000);
    cap.opens_ms = NEVER;
    sale.expect_done(CommandBatch::PutProduct(vec![cap]));
    change.offers.push((CAP.into(), Some(OfferTerms::new(1))));
    sale.change_drop(&change);
    sale.go_to(OPENS_MS);
    ADA.enter(&mut sale);
    sale
}

#[test]
fn a_cart_grows_and_is_filled_again_until_one_deadline() {
    let sale = &mut running_drop(3);
    assert_eq!(ADA.hold(sale, &[(SHIRT, 4)]), LimitReached);
    assert_eq!(ADA.stage(sale), TurnStage::Ticket);
    let ends_ms = ADA.ask(sale, &[(SHIRT, 2)]).turn_ends_ms();
    assert_eq!(ends_ms, Some(sale.now_ms + TURN_MS));
    sale.wait(TURN_MS - 1000);

    let logged_in = Buyer { user: 70, ticket: STALE, ..ADA };
    for (items, status) in
        [(&[(SHIRT, 2), (CAP, 1)][..], Reserved), (&[], Cancelled), (&[(SHIRT, 2)], Reserved)]
    {
        let answer = logged_in.ask(sale, items);
        assert_eq!((answer.status(), answer.turn_ends_ms()), (Some(status), ends_ms));
        assert_eq!(ADA.stage(sale), TurnStage::Shopping);
    }
    sale.wait(2000);
    assert_eq!(ADA.stage(sale), TurnStage::Holding);
    assert_eq!(logged_in.hold(sale, &[(SHIRT, 3)]), BadTicket);
    assert_eq!(logged_in.hold(sale, &[(SHIRT, 1)]), Reserved);
    assert_eq!(logged_in.ask(sale, &[]).turn_ends_ms(), None);
    assert_eq!(ADA.stage(sale), TurnStage::Over);
    assert_eq!(logged_in.hold(sale, &[(SHIRT, 1)]), BadTicket);
}

#[test]
fn a_turn_serves_one_cart_and_pays_once() {
    let sale = &mut running_drop(0);
    assert_eq!(ADA.hold(sale, &[(SHIRT, 1)]), Reserved);
    let second = Buyer { cart: "second", ..ADA };
    for buyer in [second, Buyer { user: 70, ticket: STALE, ..second }] {
        let fault = buyer.ask(sale, &[(SHIRT, 1)]).ticket_fault();
        assert_eq!(fault, Some(TicketFault::WrongReservation));
    }
    assert_eq!(sale.confirm(cart_order_id(ADA.cart, 1).id().0), Some(Confirmed));
    assert_eq!(ADA.stage(sale), TurnStage::Paid);
    assert_eq!(ADA.hold(sale, &[(SHIRT, 2)]), AlreadyConfirmed);
    assert_eq!(second.ask(sale, &[(SHIRT, 1)]).ticket_fault(), Some(TicketFault::NotAdmitted));
}

#[test]
fn a_cart_leaves_a_unit_for_each_other_ticket() {
    for has_begun in [false, true] {
        let sale = &mut running_drop(0);
        if has_begun {
            assert_eq!(ADA.hold(sale, &[(SHIRT, 1)]), Reserved);
        }
        BOB.enter(sale);
        assert_ne!(ADA.hold(sale, &[(SHIRT, 5), (CAP, 1)]), Reserved);
        assert_eq!(ADA.hold(sale, &[(SHIRT, 4), (CAP, 1)]), Reserved);
        assert_eq!(BOB.hold(sale, &[(SHIRT, 1)]), Reserved);
    }
}

#[test]
fn a_cart_leaves_the_product_that_another_ticket_names() {
    let sale = &mut running_drop(0);
    let place = sale.join(BOB.holder, 0);
    sale.wait(250);
    sale.wish(&place, &[(CAP, 1)], 1);
    sale.wait(WAVE_MS);
    assert_eq!(sale.wish(&place, &[(CAP, 1)], 1).status(), Some(Done));
    for _ in 0..2 {
        assert_eq!(ADA.hold(sale, &[(CAP, 1)]), Insufficient);
        assert!(ADA.ask(sale, &[(SHIRT, 5)]).turn_ends_ms().is_some());
    }
    assert_eq!(BOB.hold(sale, &[(CAP, 1)]), Reserved);
}

#[test]
fn the_winners_of_a_presale_keep_ticket_and_turn_in_a_pause_past_the_public_start() {
    let mut change = with_turns(presale_for(&[1]));
    change.offers[0].1.as_mut().unwrap().quota = 3;
    let sale = &mut SaleWithLine::of_drop(&change);
    let [ada, bob] = [ADA, BOB].map(|it| Buyer { ticket: TicketVerdict::Valid(1), ..it });
    let public = sale.join_each(100..115, 0);
    sale.go_to(OPENS_MS - MINUTE);
    ada.enter(sale);
    bob.enter(sale);
    assert_eq!(ada.hold(sale, &[(SHIRT, 1)]), Reserved);
    sale.steer(&SteerAction::Pause { message: String::new() });
    sale.wait(3 * MINUTE);
    sale.steer(&SteerAction::Resume);
    assert_eq!([ada.stage(sale), bob.stage(sale)], [TurnStage::Shopping, TurnStage::Ticket]);
    assert_eq!(ada.hold(sale, &[(SHIRT, 2)]), Reserved);
    assert!(sale.run_wave(&public).is_empty());
    assert_eq!(bob.hold(sale, &[(SHIRT, 1)]), Reserved);
}

#[test]
fn the_cart_of_a_member_passes_to_no_other_account() {
    let sale = &mut SaleWithLine::of_drop(&with_turns(presale_for(&[1])));
    let ada = Buyer { ticket: TicketVerdict::Valid(1), ..ADA };
    let friend = Buyer { user: 9, ..ada };
    sale.go_to(OPENS_MS - MINUTE);
    ada.enter(sale);
    assert_eq!(ada.hold(sale, &[(SHIRT, 1)]), Reserved);
    assert_eq!(friend.ask(sale, &[(SHIRT, 1)]).ticket_fault(), Some(TicketFault::WrongUser));
    ada.hold(sale, &[]);
    assert_eq!(friend.ask(sale, &[(SHIRT, 1)]).ticket_fault(), Some(TicketFault::WrongUser));
    assert_eq!(ada.hold(sale, &[(SHIRT, 1)]), Reserved);
}

#[test]
fn the_line_and_the_turns_stay_within_a_shared_quota() {
    for names_product in [false, true] {
        let mut change = with_turns(plain_drop());
        change.terms.added.shared_quota = 2;
        let sale = &mut SaleWithLine::of_drop(&change);
        sale.go_to(OPENS_MS);
        ADA.enter(sale);
        let places = sale.join_each(8..12, 0);
        for _ in 0..2 {
            sale.wait(250);
            for place in &places {
                _ = if names_product {
                    sale.wish(place, &[(SHIRT, 1)], 1)
                } else {
                    sale.claim(place, 1)
                };
            }
            sale.wait(WAVE_MS / 2);
        }
        assert_eq!(sale.view().tickets, 2);
        assert_eq!(ADA.hold(sale, &[(SHIRT, 2)]), Insufficient);
        assert_eq!([ADA, BOB].map(|it| it.hold(sale, &[(SHIRT, 1)])), [Reserved; 2]);
    }
}
