//! Returns, replacements and the baskets of stored logs. Each is a run of items with one command.
//!
//! Deliberately not here: their effects ([`crate::model`]).

use sluice_ledger::command::BasketCommand;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::limits::BASKET_LINES_MAX;
use sluice_protocol::payment::{PurchaseReturnItem, Reference};
use sluice_protocol::replacement::ReplaceItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, Texts};
use zerocopy::IntoBytes;

use crate::log_command::{CommandKind, LogCommand, hash_of};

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

    /// Like [`Self::to_return`], for the purchase with this reference.
    pub fn to_purchase_return(
        self,
        shared: ReturnItem,
        paid: Reference,
    ) -> Vec<PurchaseReturnItem> {
        self.to_return(shared).into_iter().map(|line| PurchaseReturnItem::new(line, paid)).collect()
    }

    /// The items of a return that otherwise equal `shared`.
    pub fn to_return(self, shared: ReturnItem) -> Vec<ReturnItem> {
        let lines = self.iter().count() as u8;
        self.iter().map(|item| shared.with_line(item.product, item.quantity, lines)).collect()
    }
}

/// The items of one cart, basket or return in the log.
#[derive(Clone, Debug)]
pub struct ItemRun<T> {
    pub(crate) items: Vec<T>,
    pub(crate) texts: Vec<Texts>,
    /// The length that the first item names, if the run lacks it. All later items of the batch then
    /// belong to this run.
    pub(crate) wrong_len: Option<u8>,
}

/// An exchange or a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplaceRequest {
    /// What all items share.
    pub shared: ReplaceItem,
    /// The items that come back, and then the new ones.
    pub items: RunItems,
    /// The number of items that come back.
    pub old_items: u8,
}

impl ReplaceRequest {
    /// The items of its frame.
    pub fn wire_items(&self) -> Vec<ReplaceItem> {
        let wire_item = |(nth, line)| {
            let mut item = self.shared;
            item.line = line;
            if nth < self.old_items { item } else { item.for_new_order() }
        };
        (0..).zip(self.items.to_return(self.shared.line)).map(wire_item).collect()
    }
}

pub(crate) fn basket_runs(items: &[BasketCommand], texts: &[Texts]) -> Vec<ItemRun<BasketCommand>> {
    split_runs(items, texts, |it| {
        (it.item_count, (it.reserve.id, it.reserve.user, it.hold_ms, it.version, it.confirms))
    })
}

pub(crate) fn return_runs(items: &[ReturnItem], texts: &[Texts]) -> Vec<ItemRun<ReturnItem>> {
    split_runs(items, texts, ReturnItem::shared)
}

pub(crate) fn replace_runs(items: &[ReplaceItem], texts: &[Texts]) -> Vec<ItemRun<ReplaceItem>> {
    split_runs(items, texts, ReplaceItem::shared)
}

pub(crate) fn replace_command(ItemRun { items, texts, .. }: &ItemRun<ReplaceItem>) -> LogCommand {
    let hash = hash_items(items.iter().map(|it| (it.line.product().0, it.line.quantity())), texts);
    let new_items = items.iter().filter(|item| item.is_new_line()).count() as u64;
    let payload = [hash, hash_of(items[0].shared().1.as_bytes()), new_items];
    LogCommand::new(CommandKind::ReplaceOrder, items[0].line.id().0, payload)
}

pub(crate) fn basket_command(ItemRun { items, texts, .. }: &ItemRun<BasketCommand>) -> LogCommand {
    let BasketCommand { reserve, hold_ms, version, confirms, .. } = items[0];
    let hash = hash_items(items.iter().map(|it| (it.reserve.product, it.reserve.quantity)), texts);
    let payload = [hash, reserve.user, version.into(), hold_ms.into(), confirms.into()];
    LogCommand::new(CommandKind::Basket, reserve.id, payload)
}

pub(crate) fn return_command(ItemRun { items, texts, .. }: &ItemRun<ReturnItem>) -> LogCommand {
    let hash = hash_items(items.iter().map(|it| (it.product().0, it.quantity())), texts);
    let payload = [hash, hash_of(items[0].shared().1.as_bytes())];
    LogCommand::new(CommandKind::Return, items[0].id().0, payload)
}

pub(crate) fn purchase_return_command(run: &ItemRun<PurchaseReturnItem>) -> LogCommand {
    let items = run.items.iter().map(|item| item.line).collect();
    let mut command = return_command(&ItemRun { items, texts: run.texts.clone(), wrong_len: None });
    command.payload[2] = hash_of(run.items[0].reference);
    LogCommand { kind: CommandKind::ReturnPurchase, ..command }
}

/// `shared` returns the length that an item names for its run, and all else that the items of a run
/// must share.
pub(crate) fn split_runs<T: Copy, Shared: PartialEq>(
    mut items: &[T],
    mut texts: &[Texts],
    shared: impl Fn(&T) -> (u8, Shared),
) -> Vec<ItemRun<T>> {
    let mut runs = Vec::new();
    while let Some(first) = items.first() {
        let named_len = shared(first).0;
        let alike =
            items.iter().take(BASKET_LINES_MAX).take_while(|it| shared(it) == shared(first));
        let is_whole = (1..=alike.count()).contains(&named_len.into());
        let len = if is_whole { named_len.into() } else { items.len() };
        runs.push(ItemRun {
            items: items[..len].to_vec(),
            texts: texts[..len].to_vec(),
            wrong_len: (!is_whole).then_some(named_len),
        });
        items = &items[len..];
        texts = &texts[len..];
    }
    runs
}

/// The number of a named product does not count, because the server has chosen it.
fn hash_items(items: impl Iterator<Item = (u64, u32)>, texts: &[Texts]) -> u64 {
    let items = items.zip(texts).map(|((number, quantity), texts)| {
        let TextFields { product, user, id, note, order, .. } = texts.fields();
        (product.is_empty().then_some(number), quantity, [product, user, id, note, order])
    });
    hash_of(items.collect::<Vec<_>>())
}
