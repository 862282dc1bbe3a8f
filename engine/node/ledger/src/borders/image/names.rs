//! Lists the products, the users and the orders of an image, for the index of the console.

use sluice_protocol::payment::{PaymentText, RefundCause};
use sluice_protocol::text::TextFields;
use sluice_protocol::{DropRound, ProductId, ReservationId, ReservationState, UserId};

use super::Image;
use crate::state::records::{IdUse, OutcomeRecord};

/// A row of the ledger that has something to search for, or to draw in a chart.
#[derive(Clone, Copy, Debug)]
pub enum NamedRow<'a> {
    /// A product with its name, which can be empty.
    Product(ProductId, &'a [u8]),
    /// A reservation that has taken units, or a folded order.
    Reservation(ReservationId, UserId, TextFields<'a>),
    /// A payment that has got `refund`.
    Refund {
        /// Its reference and its id.
        payment: PaymentText<'a>,
        /// Why it has bought nothing.
        cause: RefundCause,
        /// Its ledger time.
        time_ms: u64,
        /// The user of its hold, with the names of that user and that order, if they were known.
        hold: Option<(UserId, TextFields<'a>)>,
    },
    /// A banned user with the name, which can be empty.
    Ban(UserId, &'a [u8]),
    /// A payment or a return, unless it belongs to no drop and its product has forgotten orders.
    Sold {
        /// The product.
        product: ProductId,
        /// Its round, if a drop has sold it.
        round: Option<DropRound>,
        /// Whether it is a component of a bundle.
        is_component: bool,
        /// The sequence of its event.
        sequence: u64,
        /// Its ledger time.
        time_ms: u64,
        /// Negative for a return.
        units: i64,
    },
}

impl Image {
    /// Visits each row. Like [`Image::sections`], it releases each chunk after it has read it.
    pub fn visit_names(mut self, mut visit: impl FnMut(NamedRow<'_>)) {
        let mut products = Vec::new();
        for chunk in self.products {
            for product in chunk.rows() {
                visit(NamedRow::Product(product.id.into(), product.name()));
                products.push((ProductId(product.id), !product.has_forgotten_orders()));
            }
        }
        for chunk in self.bans {
            for (slot, ban) in (chunk.first_row..).zip(chunk.rows()) {
                visit(NamedRow::Ban(ban.item.user(), self.ban_texts.get(slot).user));
            }
        }
        for chunk in self.records {
            for (slot, record) in (chunk.first_row..).zip(chunk.rows()) {
                let texts = self.record_texts.get(slot);
                if let Some(units) = change_of_sold(record)
                    && let (product, is_complete) = products[record.product as usize]
                    && (is_complete || !texts.round.is_empty())
                {
                    let OutcomeRecord { sequence, time_ms, .. } = *record;
                    let round = DropRound::from_text(texts.round);
                    let is_component = match record.is_folded() {
                        true => record.folded_portion().is_component,
                        false => texts.link().is_some_and(|(link, _)| link.is_drawn()),
                    };
                    visit(NamedRow::Sold {
                        product,
                        round,
                        is_component,
                        sequence,
                        time_ms,
                        units,
                    });
                }
                if record.is_refund()
                    && let Some((payment, cause)) = texts.payment_text().zip(record.refund_cause())
                {
                    let hold = (!texts.id.is_empty()).then_some((record.user.into(), texts));
                    visit(NamedRow::Refund { payment, cause, time_ms: record.time_ms, hold });
                } else if record.has_taken_units() {
                    visit(NamedRow::Reservation(record.id.into(), record.user.into(), texts));
                } else if record.is_folded() && record.folded_portion().is_first {
                    let texts = TextFields { order: &[], ..texts };
                    let order = record.folded_order_id().into();
                    visit(NamedRow::Reservation(order, record.user.into(), texts));
                }
            }
            self.record_texts.release(chunk.first_row);
        }
    }
}

fn change_of_sold(record: &OutcomeRecord) -> Option<i64> {
    let units = i64::from(record.quantity);
    if record.is_folded() || record.has_state(ReservationState::Confirmed) {
        return Some(units);
    }
    (record.kind() == IdUse::Return && record.has_state(ReservationState::Applied))
        .then_some(-units)
}
