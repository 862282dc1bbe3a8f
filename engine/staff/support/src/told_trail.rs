//! Tells the returns, exchanges and transfers of one order, so that nobody refunds the wrong one.

use schemars::JsonSchema;
use serde::Serialize;
use sluice_client::{Client, Error, NamedReservation, ReplacementKind, ReservationKey, WholeOrder};

use crate::trail::{ItemReturn, ItemTrail, OrderOrigin, find_order};
use crate::words::{SupportWords, listed_items};

/// The search for the first order of a chain ends after this many.
const CHAIN_MAX: usize = 16;

/// The sentences about the trails of all items of one order.
#[derive(Clone, Debug, Default)]
pub struct ToldTrail {
    /// The exchange, the transfer or the decision of staff that has created the order.
    pub origin: Option<String>,
    /// Each return, exchange and transfer of its units, the oldest first.
    pub returns: Vec<String>,
    pub(crate) links: Vec<RelatedOrder>,
}

/// Another order that belongs to a story.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct RelatedOrder {
    /// The words before its number.
    pub(crate) words: String,
    pub(crate) order: String,
}

impl ToldTrail {
    /// Reads the other orders that the trails name.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read(
        client: &Client,
        trails: &[ItemTrail],
        words: &SupportWords<'_>,
    ) -> Result<Self, Error> {
        let mut told = Self::default();
        if let Some(origin) = trails.iter().find_map(|trail| trail.origin.as_ref()) {
            let items = ordered_items(trails.iter().map(|trail| &trail.item));
            told.add_origin(client, origin, &items, words).await?;
        }
        if let Some(reason) = trails.iter().find_map(ItemTrail::staff_reason) {
            let origin = told.origin.take().unwrap_or_else(|| {
                let items = ordered_items(trails.iter().map(|trail| &trail.item));
                let time = words.time(trails[0].item.ended_ms);
                format!("Got {items} at {time}. Sluice knows no payment for it.")
            });
            told.origin =
                Some(format!("{origin} Staff made this exception, with the reason: {reason}"));
        }
        let all = trails.iter().flat_map(|trail| &trail.returns);
        let mut named: Vec<_> = all.filter(|back| back.is_named).collect();
        named.sort_by_key(|back| (back.row.ended_ms, back.row.sequence));
        for items in named.chunk_by(|back, next| back.id == next.id) {
            told.add_return(client, items, words).await?;
        }
        let unexplained = listed_items(trails.iter().map(|it| (&it.item, it.unexplained_units())));
        if !unexplained.is_empty() {
            told.returns.push(format!(
                "Gave {unexplained} back. Sluice cannot tell whether as a return, an exchange or \
                 a transfer, so look into the order system before you refund."
            ));
        }
        Ok(told)
    }

    async fn add_origin(
        &mut self,
        client: &Client,
        origin: &OrderOrigin,
        items: &str,
        words: &SupportWords<'_>,
    ) -> Result<(), Error> {
        let OrderOrigin { kind, order, owner, time_ms } = origin;
        let (how, link) = match kind {
            ReplacementKind::Transfer => {
                (format!("by a transfer from {owner}"), "Transferred from")
            }
            _ => ("in an exchange".to_owned(), "Exchanged from"),
        };
        self.link(link, order);
        let payment = match first_of_chain(client, origin).await? {
            Some(first) if first.order != *order => {
                self.link("First paid in", &first.order);
                format!("{} paid in the order {}", first.owner, first.order)
            }
            Some(_) => format!("{owner} paid in the order {order}"),
            None => format!("it continues the order {order}"),
        };
        let time = words.time(*time_ms);
        self.origin =
            Some(format!("Got {items} {how} at {time}. This is no new purchase: {payment}."));
        Ok(())
    }

    async fn add_return(
        &mut self,
        client: &Client,
        items: &[&ItemReturn],
        words: &SupportWords<'_>,
    ) -> Result<(), Error> {
        let ItemReturn { row, replacement, .. } = items[0];
        let has_failed = items[0].is_failed_payment();
        let items = listed_items(items.iter().map(|back| (&back.row, back.row.quantity)));
        let time = words.time(row.ended_ms);
        let Some((kind, id)) = replacement else {
            self.returns.push(match has_failed {
                true => format!("The payment has failed, so {items} came back at {time}."),
                false => format!("Returned {items} at {time}."),
            });
            return Ok(());
        };
        let new = new_order(client, id, row.ended_ms).await?;
        let (verb, gain) = match kind {
            ReplacementKind::Transfer => {
                ("Transferred", new.as_ref().map(|new| format!(" to {}", new.user)))
            }
            _ => {
                ("Exchanged", new.as_ref().map(|new| format!(" for {}", ordered_items(&new.items))))
            }
        };
        if let Some(new) = &new {
            self.link(&format!("{verb} into"), &new.id);
        }
        self.returns.push(format!(
            "{verb} {items}{} at {time}, as the order {}. This is no return, so do not refund it.",
            gain.unwrap_or_default(),
            new.as_ref().map_or(id, |new| &new.id)
        ));
        Ok(())
    }

    fn link(&mut self, words: &str, order: &ReservationKey) {
        let words = format!("{words} the order");
        self.links.push(RelatedOrder { words, order: order.to_string() });
    }
}

/// Lists the items of an order, without the parts of its bundles.
pub(crate) fn ordered_items<'a>(items: impl IntoIterator<Item = &'a NamedReservation>) -> String {
    listed_items(items.into_iter().filter(|it| !it.is_drawn()).map(|it| (it, it.quantity)))
}

/// The first exchange or transfer that has led to this one. `None` if the chain is too long.
async fn first_of_chain(client: &Client, last: &OrderOrigin) -> Result<Option<OrderOrigin>, Error> {
    let mut first = last.clone();
    for _ in 0..CHAIN_MAX {
        match OrderOrigin::read(client, &first.order).await? {
            Some(earlier) if earlier.time_ms <= first.time_ms => first = earlier,
            _ => return Ok(Some(first)),
        }
    }
    Ok(None)
}

/// `None` if it is forgotten, or a later purchase has its id.
async fn new_order(
    client: &Client,
    id: &ReservationKey,
    time_ms: u64,
) -> Result<Option<WholeOrder>, Error> {
    match find_order(client, id).await? {
        Some(first) if first.ended_ms == time_ms => client.order_of(first).await,
        _ => Ok(None),
    }
}
