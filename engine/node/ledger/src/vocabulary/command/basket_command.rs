//! The command for one item of a basket.

use rkyv::{Archive, Deserialize, Serialize};
use sluice_protocol::basket::line_id;
use sluice_protocol::text::TextFields;

use super::ReserveCommand;

/// One item of a basket. All its items follow each other in one batch.
#[derive(Archive, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub struct BasketCommand {
    /// The units, with the id of the basket and the verdict on the ticket for this product.
    pub reserve: ReserveCommand,
    /// 0 = the shortest hold time of the products.
    pub hold_ms: u32,
    /// 1 for a new basket, and higher for a change.
    pub version: u16,
    /// The number of items in the basket.
    pub item_count: u8,
    /// Whether a confirm follows at once.
    pub confirms: bool,
}

impl BasketCommand {
    /// What all items of a basket have in common.
    #[inline]
    pub fn shared(&self) -> (u8, impl PartialEq + use<>) {
        let ReserveCommand { id, user, .. } = self.reserve;
        (self.item_count, (id, user, self.hold_ms, self.version, self.confirms))
    }

    /// The id whose outcome a refusal becomes.
    #[inline]
    pub fn refusal_id(&self) -> u128 {
        line_id(self.reserve.id.into(), self.version, 1).0
    }
}

impl From<ReserveCommand> for BasketCommand {
    fn from(reserve: ReserveCommand) -> Self {
        Self { reserve, hold_ms: 0, version: 1, item_count: 1, confirms: false }
    }
}

impl From<&ArchivedBasketCommand> for BasketCommand {
    #[inline]
    fn from(command: &ArchivedBasketCommand) -> Self {
        Self {
            reserve: (&command.reserve).into(),
            hold_ms: command.hold_ms.to_native(),
            version: command.version.to_native(),
            item_count: command.item_count,
            confirms: command.confirms,
        }
    }
}

/// The texts of an item. The list is empty if no item has any.
#[inline]
pub(crate) fn texts_of<'a>(texts: &[TextFields<'a>], item: usize) -> TextFields<'a> {
    texts.get(item).copied().unwrap_or(TextFields::NONE)
}

/// The portions of an order or a return that its request has named. The components of its bundles
/// follow them. A return can begin with components: these are parts that it has named.
pub(crate) fn named_portions<T>(portions: &[T], is_component: impl Fn(&T) -> bool) -> &[T] {
    match portions.iter().rposition(|portion| !is_component(portion)) {
        Some(last) => &portions[..=last],
        None => portions,
    }
}

/// The number and the name of an item's product, and its quantity.
pub(crate) type NamedItem<'a> = (u64, &'a [u8], u32);

pub(crate) fn named_items<'a>(
    items: impl Iterator<Item = &'a BasketCommand> + Clone,
    texts: &'a [TextFields<'a>],
) -> impl Iterator<Item = NamedItem<'a>> + Clone {
    items.enumerate().map(|(nth, item)| {
        (item.reserve.product, texts_of(texts, nth).product, item.reserve.quantity)
    })
}
