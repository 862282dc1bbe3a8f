//! Finds out where the units of a paid order have come from, and where they have gone.
//!
//! The ledger stores an exchange or a transfer as a return and a new order. The id of this return
//! follows from that of the new order, and its items name the old one. A return stays until its
//! product is retired, so both directions outlast the folding of the orders.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use sluice_client::{
    Client, Error, Lookup, NamedReservation, PaymentState, Reference, ReplacementKind,
    ReservationId, ReservationKey, ReservationState, UserId, UserKey,
};
use sluice_protocol::basket::line_id;
use sluice_protocol::payment::FAILED_PAYMENT_PREFIX;

/// The most reads that are under way at once.
const READS_MAX: usize = 32;

/// Of a customer with more items of returns, some units stay unexplained.
const RETURNS_MAX: u32 = 1000;

/// What has happened to one item of an order.
#[derive(Clone, Debug)]
pub struct ItemTrail {
    pub(crate) item: NamedReservation,
    pub(crate) origin: Option<OrderOrigin>,
    /// The oldest comes first.
    pub(crate) returns: Vec<ItemReturn>,
    /// When the shop has reported its payment as failed.
    pub(crate) failed_ms: Option<u64>,
}

/// The exchange or the transfer that has created an order.
#[derive(Clone, Debug)]
pub(crate) struct OrderOrigin {
    pub(crate) kind: ReplacementKind,
    pub(crate) order: ReservationKey,
    pub(crate) owner: UserKey,
    pub(crate) time_ms: u64,
}

/// The units of one item in a return, an exchange or a transfer.
#[derive(Clone, Debug)]
pub(crate) struct ItemReturn {
    /// The id of the whole return.
    pub(crate) id: ReservationId,
    pub(crate) row: NamedReservation,
    /// The kind and the new order. `None` for a real return.
    pub(crate) replacement: Option<(ReplacementKind, ReservationKey)>,
    /// Whether the request has named these units, and not a bundle that contains them.
    pub(crate) is_named: bool,
    /// The reference, if the cause is that its payment has failed.
    failed_payment: Option<Reference>,
}

impl ItemTrail {
    /// Reads the trail of each item. This costs two reads for each paid one, and a lookup for each
    /// customer who has given units back.
    ///
    /// # Errors
    /// The cluster does not answer.
    pub async fn read_all(client: &Client, items: &[NamedReservation]) -> Result<Vec<Self>, Error> {
        let givers: BTreeSet<_> =
            items.iter().filter(|item| item.returned > 0).map(|item| item.user).collect();
        let mut returns = Vec::new();
        for user in givers {
            returns.extend(read_returns(client, user).await?);
        }
        let mut trails = Vec::new();
        for some in items.chunks(READS_MAX) {
            let reads = some.iter().map(|item| Self::read(client, item, &returns));
            trails.extend(try_join_all(reads).await?);
        }
        Ok(trails)
    }

    /// Whether the item was bought, and each unit that has left it was really returned.
    pub fn is_plain(&self) -> bool {
        self.origin.is_none()
            && self.staff_reason().is_none()
            && self.unexplained_units() == 0
            && self.returns.iter().all(|back| back.replacement.is_none())
    }

    /// What has created the order, unless it was bought.
    pub fn came_by(&self) -> Option<ReplacementKind> {
        self.origin.as_ref().map(|origin| origin.kind)
    }

    /// Whether its payment has failed after the sale, so that its customer is no buyer.
    pub fn has_failed(&self) -> bool {
        self.item.payment_state == Some(PaymentState::Failed)
    }

    /// A few words for each thing that has happened, such as "1 exchanged".
    pub fn remarks(&self) -> Vec<String> {
        let mut units = BTreeMap::new();
        for back in &self.returns {
            *units.entry(back.verb()).or_insert(0) += back.row.quantity;
        }
        units.insert("taken back", self.unexplained_units());
        units.retain(|_, units| *units > 0);
        let origin = self.origin.iter().map(|origin| format!("by {}", origin.kind.name()));
        let staff = self.staff_reason().map(|_| "by staff".to_owned());
        origin
            .chain(staff)
            .chain(units.iter().map(|(verb, units)| format!("{units} {verb}")))
            .collect()
    }

    pub(crate) fn staff_reason(&self) -> Option<&str> {
        self.item.texts.staff_reason()
    }

    /// The units that have left the order, and whose return is not known any more.
    pub(crate) fn unexplained_units(&self) -> u32 {
        self.item.returned - self.returns.iter().map(|back| back.row.quantity).sum::<u32>()
    }

    async fn read(
        client: &Client,
        item: &NamedReservation,
        returns: &[ItemReturn],
    ) -> Result<Self, Error> {
        let failure = returns.iter().find(|back| back.fails_payment_of(item));
        let failed_ms = failure.map(|back| back.row.ended_ms);
        let mut trail = Self { item: item.clone(), origin: None, returns: Vec::new(), failed_ms };
        if item.state != ReservationState::Confirmed {
            return Ok(trail);
        }
        // The id of a folded order can be used again, so the times and the units must fit too.
        let origin = OrderOrigin::read(client, &item.order_key()).await?;
        trail.origin = origin.filter(|origin| origin.time_ms == item.ended_ms);
        for back in returns.iter().filter(|back| back.may_belong_to(item)) {
            if back.row.quantity <= trail.unexplained_units() {
                trail.returns.push(back.clone());
            }
        }
        Ok(trail)
    }
}

impl OrderOrigin {
    pub(crate) async fn read(client: &Client, new: &ReservationKey) -> Result<Option<Self>, Error> {
        for &kind in ReplacementKind::ALL {
            if let Some(row) = find_order(client, &kind.return_id(new)).await?
                && row.state == ReservationState::Applied
                && let Some(old) = row.texts.order()
            {
                let owner = row.user_key();
                return Ok(Some(Self { kind, order: old.id, owner, time_ms: row.ended_ms }));
            }
        }
        Ok(None)
    }
}

impl ItemReturn {
    pub(crate) fn verb(&self) -> &'static str {
        match self.replacement {
            None if self.is_failed_payment() => "not paid",
            None => "returned",
            Some((ReplacementKind::Transfer, _)) => "transferred",
            Some(_) => "exchanged",
        }
    }

    pub(crate) fn is_failed_payment(&self) -> bool {
        self.failed_payment.is_some()
    }

    fn fails_payment_of(&self, item: &NamedReservation) -> bool {
        item.state == ReservationState::Confirmed
            && self.failed_payment.is_some()
            && self.failed_payment == item.texts.reference()
    }

    fn may_belong_to(&self, item: &NamedReservation) -> bool {
        let row = &self.row;
        (row.user, row.product) == (item.user, item.product)
            && row.ended_ms >= item.ended_ms
            && row.is_drawn() == item.is_drawn()
            && row.order_key().id() == item.order_key().id()
    }
}

/// Like [`Client::order`], but an id that may be forgotten is `None` too.
///
/// # Errors
/// The cluster does not answer.
pub async fn find_order(
    client: &Client,
    id: &ReservationKey,
) -> Result<Option<NamedReservation>, Error> {
    match client.order(id).await {
        Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) => Ok(None),
        found => found,
    }
}

/// The oldest comes first.
async fn read_returns(client: &Client, user: UserId) -> Result<Vec<ItemReturn>, Error> {
    let lookup = Lookup::of_user(user).state(ReservationState::Applied).limit(RETURNS_MAX);
    let rows = client.look_up(&lookup).await?.unwrap_or_default().reservations;
    let by_id: BTreeMap<_, _> = rows.iter().map(|row| (row.id, row)).collect();
    let mut returns = Vec::new();
    for first in &rows {
        let Some(part) = first.texts.order().filter(|part| part.line == 1) else { continue };
        let replacement = replacement_of(&first.id_key());
        // The named parts of bundles come before the ordered items, and all other parts after them.
        let mut follows_ordered = false;
        for &row in (1..=part.lines).filter_map(|line| by_id.get(&line_id(first.id, 1, line))) {
            returns.push(ItemReturn {
                id: first.id,
                row: row.clone(),
                replacement: replacement.clone(),
                failed_payment: failed_payment_of(&first.id_key()),
                is_named: !(row.is_drawn() && follows_ordered),
            });
            follows_ordered |= !row.is_drawn();
        }
    }
    returns.sort_by_key(|back| (back.row.ended_ms, back.row.sequence));
    Ok(returns)
}

fn failed_payment_of(return_id: &ReservationKey) -> Option<Reference> {
    return_id.text()?.strip_prefix(FAILED_PAYMENT_PREFIX)?.split([':', '/']).next()?.parse().ok()
}

fn replacement_of(return_id: &ReservationKey) -> Option<(ReplacementKind, ReservationKey)> {
    let text = return_id.text()?;
    let kind = ReplacementKind::of_return_id(text.as_bytes())?;
    Some((kind, text.split_once(':')?.1.parse().ok()?))
}
