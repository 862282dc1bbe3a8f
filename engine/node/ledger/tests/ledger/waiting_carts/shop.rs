//! A drop whose carts can wait. Its ledger goes through an image after each entry.

use sluice_ledger::command::{CartCommand, CartTerms, CommandBatch as Batch};
use sluice_ledger::effect::LedgerEvent;
use sluice_protocol::cart::{CartStamp, cart_order_id};
use sluice_protocol::drops::{
    DropChange, DropSubject, ListSummary, ListTerms, OfferTerms, Packed, ReadDropItem,
};
use sluice_protocol::event::EventRecord;
use sluice_protocol::outcome::{CartOutcome, Outcome, SettleOutcome};
use sluice_protocol::payment::SettleItem;
use sluice_protocol::text::{BuyerKey, TextFields};
use sluice_protocol::waiting::ListStep;
use sluice_protocol::{Answer, Texts};

use crate::ledger_support::commands::{reserve_command, texts_batch};
use crate::ledger_support::drop_with_draws::{HOUR, MINUTE, OPENS_MS, drop_offering};
use crate::ledger_support::sale_with_line::{SaleWithLine, sale_name};

pub(super) const ANSWER_MS: u64 = 10 * MINUTE;

pub(super) struct ListShop {
    pub(super) sale: SaleWithLine,
    pub(super) events: Vec<(LedgerEvent, Texts)>,
    /// The events that [`Self::steps`] has returned.
    seen: usize,
}

/// A request for the cart whose name is a number.
#[derive(Clone, Copy)]
pub(super) struct SentCart {
    pub(super) cart: u64,
    pub(super) user: u64,
    pub(super) product: u64,
    pub(super) units: u32,
    pub(super) waits: bool,
    pub(super) stamp: CartStamp,
    pub(super) key: Option<BuyerKey>,
}

pub(super) fn wait(user: u64, units: u32) -> SentCart {
    SentCart { cart: user, user, product: 1, units, waits: true, stamp: CartStamp::None, key: None }
}

pub(super) fn hold(user: u64, units: u32) -> SentCart {
    SentCart { waits: false, ..wait(user, units) }
}

pub(super) fn release(user: u64) -> SentCart {
    SentCart { product: 0, ..hold(user, 0) }
}

/// A drop without a room, whose raffle opens an hour before the start.
pub(super) fn raffle_of(quota: u64) -> DropChange {
    let mut change = drop_offering(OfferTerms::new(quota));
    change.terms.room = None;
    change.terms.added.list = ListTerms {
        size: 10_000,
        answer_ms: ANSWER_MS as u32,
        opens_lead_ms: HOUR,
        ..ListTerms::default()
    };
    change
}

pub(super) fn batches_of(carts: &[SentCart]) -> Vec<Batch> {
    let ids: Vec<_> = carts.iter().map(|it| cart_order_id(&it.cart.to_string(), 1)).collect();
    let texts = carts.iter().zip(&ids).map(|(cart, id)| TextFields {
        id: id.text().unwrap().as_bytes(),
        note: b"stored card",
        keys: cart.key.as_slice(),
        ..TextFields::NONE
    });
    let commands = carts.iter().zip(&ids).map(|(cart, id)| {
        let item = reserve_command(id.id().0, cart.product, cart.user, cart.units).into();
        let terms = CartTerms::new(cart.stamp, cart.user).as_purchase();
        CartCommand { item, terms: if cart.waits { terms.as_waiting() } else { terms } }
    });
    vec![texts_batch(texts), Batch::Cart(commands.collect())]
}

/// The status, or the cause of a refund.
fn name_of<T: Outcome>(answer: &Answer) -> &'static str {
    let Some(outcome) = T::from_answer(answer) else { return answer.status().unwrap().name() };
    outcome.report().cause.unwrap_or(outcome.report().status.name())
}

impl ListShop {
    /// An hour before the start.
    pub(super) fn new(change: &DropChange) -> Self {
        let mut sale = SaleWithLine::of_drop(change);
        sale.go_to(OPENS_MS - HOUR);
        Self { sale, events: Vec::new(), seen: 0 }
    }

    pub(super) fn started(change: &DropChange) -> Self {
        let mut shop = Self::new(change);
        shop.go_to(OPENS_MS);
        shop
    }

    pub(super) fn apply(&mut self, batches: Vec<Batch>) -> Vec<Answer> {
        let effects = self.sale.observed.apply(self.sale.now_ms, batches);
        self.events.extend(effects.events_with_texts());
        self.sale.observed.reload();
        effects.answers
    }

    pub(super) fn go_to(&mut self, time_ms: u64) {
        self.sale.now_ms = time_ms;
        self.apply(Vec::new());
    }

    /// Sends these requests in one entry.
    pub(super) fn send(&mut self, carts: &[SentCart]) -> Vec<&'static str> {
        self.apply(batches_of(carts)).iter().map(name_of::<CartOutcome>).collect()
    }

    /// Pays the last offer of a user, after these requests in the same entry.
    pub(super) fn pay_after(&mut self, carts: &[SentCart], user: u64) -> &'static str {
        let mut own = self.events.iter().filter(|(it, _)| it.user.0 == user && it.id.0 == 0).rev();
        let reference = own.find_map(|(_, texts)| texts.reference()).unwrap();
        let mut batches = batches_of(carts);
        batches.push(texts_batch([TextFields { note: b"payment", ..TextFields::NONE }]));
        batches.push(Batch::Settle(vec![SettleItem::new(reference, false)]));
        name_of::<SettleOutcome>(self.apply(batches).last().unwrap())
    }

    /// The carts that have stopped waiting since the last call.
    pub(super) fn steps(&mut self) -> Vec<(u64, ListStep)> {
        let new = &self.events[std::mem::replace(&mut self.seen, self.events.len())..];
        let steps =
            new.iter().filter_map(|(it, texts)| EventRecord::from(*it).event()?.of_list(texts));
        steps
            .filter(|it| it.step >= ListStep::Offered)
            .map(|it| (it.cart.parse().unwrap(), it.step))
            .collect()
    }

    pub(super) fn ahead(&self, cart: u64) -> Option<u64> {
        let key = cart_order_id(&cart.to_string(), 1).id();
        let answer = self.sale.observed.ledger.cart_replies(key, &[]).0[0].answer;
        assert!(answer.is_waiting_cart(), "{answer:?}");
        answer.carts_ahead()
    }

    pub(super) fn read<T: Packed>(&self, subject: DropSubject, from: u64) -> Vec<T> {
        let item = ReadDropItem::new(sale_name(), subject, from);
        Packed::from_packed(&self.sale.observed.ledger.read_drop(&item).unwrap().1).unwrap()
    }

    pub(super) fn summary(&self) -> ListSummary {
        self.read(DropSubject::Lists, 0).remove(0)
    }

    /// These users in the order that an auditor computes from the public state.
    pub(super) fn drawn(&self, users: std::ops::Range<u64>) -> Vec<u64> {
        let draw = self.sale.all_draws().last().unwrap().draw().unwrap();
        let mut users = Vec::from_iter(users);
        users.sort_by_cached_key(|user| draw.position((*user).into()));
        users
    }
}
