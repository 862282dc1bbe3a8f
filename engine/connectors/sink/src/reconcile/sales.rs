//! What a statement says about sales beside its entries: the purchase records of folded orders, and
//! which orders come from an exchange or a transfer.

use std::collections::HashMap;

use sluice_client::statement::{StatementDetails, StatementPurchase, StatementRefund};
use sluice_client::{ReplacementKind, ReservationId, ReservationKey, Texts};
use sluice_protocol::basket::{OrderLink, line_id};
use sluice_protocol::text::TextFields;

use crate::orders::{Order, OrderState};

#[derive(Debug, Default)]
pub(super) struct StatementSales {
    pub(super) refunds: Vec<StatementRefund>,
    /// The items of each order are together.
    pub(super) purchases: Vec<StatementPurchase>,
    /// The sequence and the id of each item's row, with its index, sorted. A sequence alone is not
    /// enough, because all orders from a list have the same ones.
    positions: Vec<((u64, ReservationId), usize)>,
    /// For the id of each new order, the kind and the time of the return that has its name.
    replacements: HashMap<ReservationId, Vec<(ReplacementKind, u64)>>,
    /// The returns up to this sequence may be gone, because their product is retired.
    returns_lost_through: u64,
}

impl StatementSales {
    /// Takes the purchase records and the refunds out of the details.
    pub(super) fn take_from(details: &mut StatementDetails) -> Self {
        let mut replacements: HashMap<_, Vec<_>> = HashMap::new();
        for item in &details.returns {
            let name = item.texts.id().unwrap_or_default();
            if let Some(kind) = ReplacementKind::of_return_id(name.as_bytes()) {
                let order = ReservationKey::from(&name[kind.name().len() + 1..]);
                replacements.entry(order.id()).or_default().push((kind, item.time_ms));
            }
        }
        let mut purchases = std::mem::take(&mut details.purchases);
        purchases.sort_unstable_by_key(|item| (item.order, item.sequence));
        let mut positions = Vec::with_capacity(purchases.len());
        for items in purchases.chunk_by(|_, next| !next.is_first) {
            for (item, line) in items.iter().zip(1..) {
                let id = line_id(items[0].order, items[0].version, line);
                positions.push(((item.sequence, id), positions.len()));
            }
        }
        positions.sort_unstable();
        Self {
            refunds: std::mem::take(&mut details.refunds),
            purchases,
            positions,
            replacements,
            returns_lost_through: details.retired.values().copied().max().unwrap_or(0),
        }
    }

    /// The reason that the row of a sale must have. If the statement cannot tell, that of `sale`.
    pub(super) fn reason_of(&self, sale: &Order, texts: &Texts) -> Option<u64> {
        let named = self.replacements.get(&sale.link(texts).order());
        if let Some((kind, _)) = named.into_iter().flatten().find(|it| it.1 == sale.updated_ms) {
            return Some(kind.reason().into());
        }
        // A takeover can have given the sale a later time than its return.
        let may_be_marked = named.is_some() || sale.sequence < self.returns_lost_through;
        sale.reason.filter(|reason| may_be_marked && is_mark(*reason))
    }

    /// All indexes of `purchases`.
    pub(super) fn by_sequence(&self) -> impl Iterator<Item = usize> {
        self.positions.iter().map(|(_, nth)| *nth)
    }

    /// The index in `purchases` of the folded sale with this sequence and this id.
    pub(super) fn position_of(&self, sequence: u64, id: ReservationId) -> Option<usize> {
        let at = self.positions.binary_search_by_key(&(sequence, id), |(key, _)| *key).ok()?;
        Some(self.positions[at].1)
    }

    /// The row of the folded sale with this index.
    pub(super) fn folded(&self, nth: usize) -> Option<(Order, Texts)> {
        let first = self.purchases[..=nth].iter().rposition(|item| item.is_first)?;
        let later = self.purchases[nth + 1..].iter().take_while(|item| !item.is_first).count();
        sale_of(&self.purchases[first..=nth + later], nth - first)
    }
}

/// Whether a reason says that a sale belongs to an exchange or a transfer.
pub(super) fn is_mark(reason: u64) -> bool {
    ReplacementKind::ALL.iter().any(|kind| reason == u64::from(kind.reason()))
}

/// The row of one item of a purchase record. Without its version, its id is unknown.
pub(super) fn sale_of(items: &[StatementPurchase], nth: usize) -> Option<(Order, Texts)> {
    let first = items.first().filter(|first| first.version > 0)?;
    let item = &items[nth];
    let line = nth as u16 + 1;
    let shared = first.texts.fields();
    let mut link = Vec::new();
    if (first.version, items.len()) != (1, 1) {
        OrderLink::new(first.order, first.version, line, items.len() as u16, item.is_drawn)
            .write(shared.id, &mut link);
    }
    let sale = Order {
        reservation: line_id(first.order, first.version, line),
        product: item.product,
        user: item.user,
        quantity: item.quantity.into(),
        state: OrderState::Sold,
        reason: None,
        deadline_ms: None,
        sequence: item.sequence,
        reserved_ms: None,
        updated_ms: item.time_ms,
    };
    let id = if sale.reservation == first.order { shared.id } else { &[] };
    let TextFields { product, round, .. } = item.texts.fields();
    Some((sale, TextFields { product, id, order: &link, round, ..shared }.into()))
}

/// The texts of an event or a row, with the person of its purchase record. An older release has
/// folded orders without their notes, so a note goes only together with a name or with keys.
pub(super) fn with_person_of_purchase(older: &Texts, purchase: &Texts) -> Texts {
    let older = older.fields();
    let TextFields { user, note, keys, .. } = purchase.fields();
    let is_forgotten =
        (user.is_empty() && !older.user.is_empty()) || (keys.is_empty() && !older.keys.is_empty());
    let note = if note.is_empty() && !is_forgotten { older.note } else { note };
    TextFields { user, note, keys, ..older }.into()
}
