//! Baskets and returns. Each is a run of items in one frame, and counts as one call.
//!
//! Deliberately not here: their effects ([`crate::model`]).

use std::hash::{DefaultHasher, Hash, Hasher};

use sluice_ledger::command::{BasketLine, ReserveCommand, TicketVerdict};
use sluice_protocol::basket::{BasketItem, DrawsItem, ReturnItem};
use sluice_protocol::request::ReserveItem;
use sluice_protocol::returns::ReturnTermsItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{ProductId, Texts};
use zerocopy::IntoBytes;

use crate::log_command::{CommandKind, LogCommand};

/// What differs between the items of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunItem {
    /// The product, unless it has a name.
    pub product: ProductId,
    /// The name of the product, or nothing.
    pub name: &'static str,
    /// The units.
    pub quantity: u32,
}

/// The items of a recorded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunItems([Option<RunItem>; 4]);

impl RunItems {
    /// Takes the first four items, so that a request can be copied.
    pub fn new(items: &[RunItem]) -> Self {
        Self(std::array::from_fn(|nth| items.get(nth).copied()))
    }

    /// The items in their order.
    pub fn iter(&self) -> impl Iterator<Item = RunItem> + use<> {
        self.0.into_iter().flatten()
    }

    /// The texts of each item. Only the first has those of the whole run.
    pub fn texts(&self, whole: &Texts) -> Vec<Texts> {
        let others = [whole.fields()].into_iter().chain(std::iter::repeat(TextFields::NONE));
        let pairs = self.iter().zip(others);
        pairs.map(|(item, it)| TextFields { product: item.name.as_bytes(), ..it }.into()).collect()
    }

    /// The items of a return that otherwise equal `shared`.
    pub fn to_return(self, shared: ReturnItem) -> Vec<ReturnItem> {
        let lines = self.iter().count() as u8;
        self.iter().map(|item| shared.with_line(item.product, item.quantity, lines)).collect()
    }
}

/// A basket, or a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BasketRequest {
    /// What all items share. Its product, its quantity and its number of lines mean nothing.
    pub shared: BasketItem,
    /// The products and quantities.
    pub items: RunItems,
    /// The ticket, if there is one.
    pub ticket: Option<Ticket>,
}

impl BasketRequest {
    /// The items of its frame, without the ticket.
    pub fn wire_items(&self) -> Vec<BasketItem> {
        let (buyer, lines) = (self.shared.reserve, self.items.iter().count() as u8);
        let wire_item = |item: RunItem| {
            let mut line = self.shared;
            line.reserve = ReserveItem::new(buyer.id(), item.product, buyer.user(), item.quantity);
            (line.reserve.attempt, line.lines) = (buyer.attempt, lines);
            line
        };
        self.items.iter().map(wire_item).collect()
    }
}

/// The command for an item of a basket, without a verdict on a ticket.
pub(crate) fn basket_line(item: &BasketItem) -> BasketLine {
    let reserve = ReserveCommand {
        id: item.reserve.id().0,
        product: item.reserve.product().0,
        user: item.reserve.user().0,
        quantity: item.reserve.quantity(),
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    };
    let (hold_ms, version, confirms) = (item.hold_ms(), item.version(), item.confirms());
    BasketLine { reserve, hold_ms, version, lines: item.lines, confirms }
}

pub(crate) fn basket_command(items: &[BasketLine], texts: &[Texts]) -> LogCommand {
    let BasketLine { reserve, hold_ms, version, confirms, .. } = items[0];
    let hash = hash_items(items.iter().map(|it| (it.reserve.product, it.reserve.quantity)), texts);
    let payload = [hash, reserve.user, version.into(), hold_ms.into(), confirms.into()];
    LogCommand::new(CommandKind::Basket, reserve.id, payload)
}

pub(crate) fn return_command(items: &[ReturnItem], texts: &[Texts]) -> LogCommand {
    let hash = hash_items(items.iter().map(|it| (it.product().0, it.quantity())), texts);
    let payload = [hash, hash_of(items[0].shared().1.as_bytes())];
    LogCommand::new(CommandKind::Return, items[0].id().0, payload)
}

pub(crate) fn draws_command(item: &DrawsItem) -> LogCommand {
    LogCommand::new(CommandKind::SetDraws, item.product().0.into(), [hash_of(item.as_bytes())])
}

pub(crate) fn return_terms_command(item: &ReturnTermsItem) -> LogCommand {
    let product = item.product().0.into();
    LogCommand::new(CommandKind::SetReturnTerms, product, [hash_of(item.as_bytes())])
}

/// The number of a named product does not count, because the server has chosen it.
fn hash_items(items: impl Iterator<Item = (u64, u32)>, texts: &[Texts]) -> u64 {
    let items = items.zip(texts).map(|((number, quantity), texts)| {
        let TextFields { product, user, id, note, order, .. } = texts.fields();
        (product.is_empty().then_some(number), quantity, [product, user, id, note, order])
    });
    hash_of(items.collect::<Vec<_>>())
}

fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
