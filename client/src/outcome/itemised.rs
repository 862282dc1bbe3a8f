//! The outcome of a request with several items, with the items that have caused a refusal.

use sluice_protocol::deal::Binding;
use sluice_protocol::outcome::{Outcome, OutcomeDetails};
use sluice_protocol::report::{ItemReport, NumberOrText, Report, ReportStatus};
use sluice_protocol::{Answer, ProductKey, ReservationId};

/// The outcome of a request with several items.
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use = "the request may have been refused"]
#[non_exhaustive]
pub struct Itemised<O> {
    /// The outcome of the whole request.
    pub outcome: O,
    /// Each item that has caused a refusal. Empty if the cause is no item, such as a ban, and if
    /// the servers only remember that an earlier attempt was refused.
    pub failed_items: Vec<FailedItem<O>>,
    /// Whether a return was unverified.
    pub details: OutcomeDetails,
}

/// An item for which its request was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct FailedItem<O> {
    /// Its number in the request, from 1.
    pub item: u16,
    /// Its product.
    pub product: ProductKey,
    /// Its own reason.
    pub outcome: O,
    /// The most units that it could have. `None` if the product is unlimited or unknown, and in a
    /// return.
    pub free: Option<u64>,
    /// The product that lacks the units or has the limit, if this item draws on it.
    pub drawn_product: Option<ProductKey>,
    /// What has too few units, if the request is a hold.
    pub binds: Option<Binding>,
    pub(crate) asks_deal: bool,
    pub(crate) refusing_draw: Option<usize>,
    quantity: u32,
}

impl<O: Outcome> Itemised<O> {
    /// `answers` has one answer for each item, and `outcome` is that of the first.
    pub(crate) fn new<'a>(
        outcome: O,
        id: ReservationId,
        items: impl Iterator<Item = (&'a ProductKey, u32)>,
        answers: &[Answer],
    ) -> Self {
        let numbered = answers.iter().zip(items).zip(1u16..);
        let failed = numbered.filter(|((answer, _), _)| answer.is_failed_line());
        let failed = failed.filter_map(|((answer, (product, quantity)), item)| {
            Some(FailedItem {
                item,
                product: product.clone(),
                outcome: O::from_answer_about(id, answer)?,
                free: answer.free_units_of_line(),
                drawn_product: None,
                binds: answer.binding(),
                asks_deal: false,
                refusing_draw: answer.refusing_draw(),
                quantity,
            })
        });
        let details = answers.first().map(OutcomeDetails::from_answer).unwrap_or_default();
        Self { outcome, failed_items: failed.collect(), details }
    }

    #[doc(hidden)]
    pub fn report(&self) -> Report {
        add_failed_items(self.details.add_to(self.outcome.report()), &self.failed_items)
    }
}

pub(super) fn add_failed_items<O: Outcome>(mut report: Report, items: &[FailedItem<O>]) -> Report {
    report.refusing_draw = None;
    let Some(first) = items.first() else { return report };
    report.failed_items = Some(items.iter().map(FailedItem::report).collect());
    first.explain(report)
}

impl<O: Outcome> FailedItem<O> {
    /// The only item of a cart that was refused as a whole.
    pub(crate) fn only((product, quantity): (ProductKey, u32), outcome: O) -> Self {
        Self {
            item: 1,
            product,
            outcome,
            free: None,
            drawn_product: None,
            binds: None,
            asks_deal: false,
            refusing_draw: None,
            quantity,
        }
    }

    fn report(&self) -> ItemReport {
        let Report { status, limit, returnable, .. } = self.outcome.report();
        let item = self.item;
        let product = as_named(&self.product);
        let free = self.free;
        let drawn_product = self.drawn_product.as_ref().map(as_named);
        ItemReport {
            item,
            product,
            status,
            free,
            limit,
            returnable,
            drawn_product,
            binds: self.binds.map(Binding::name),
            asks_deal: self.asks_deal,
        }
    }

    /// Adds to the report of the whole request what its status and its numbers do not show.
    fn explain(&self, report: Report) -> Report {
        let own = self.outcome.report();
        let product = as_named(&self.product);
        if let Some(drawn) = &self.drawn_product {
            return report.with_drawn_product(&product, as_named(drawn));
        }
        if let (Some("hold_ms"), Some(asked_ms), Some(most_ms)) =
            (own.field.as_deref(), own.value, own.max)
        {
            return report.detail(format!(
                "The hold time of {asked_ms} ms exceeds the maximum age of a hold of {product}, \
                {most_ms} ms. Lower the one, or raise the other."
            ));
        }
        if let Some(cause) = self.binds.and_then(shortage_cause) {
            return report.detail(format!("{product} has too few units: {cause}"));
        }
        let would_fit_alone = self.free >= Some(self.quantity.into());
        if own.status == ReportStatus::Insufficient
            && would_fit_alone
            && self.refusing_draw.is_none()
        {
            return report.detail(format!(
                "{product} has too few units for all items that name it or draw on it together."
            ));
        }
        report
    }
}

/// `None` for the stock, which the status explains.
fn shortage_cause(binds: Binding) -> Option<&'static str> {
    Some(match binds {
        Binding::Quota => {
            "its quota in the drop binds. A higher quota helps, and a restock does not."
        }
        Binding::SharedQuota => "the quota of the whole drop binds. A higher one helps.",
        Binding::Presale => "the presale binds. The rest of the quota sells from the public start.",
        Binding::Capacity => "a capacity binds. A higher one helps.",
        Binding::Kept => "a drop keeps the others. A restock helps, or a lower quota of that drop.",
        Binding::SetAside => "the others are for another tier, or are promised to admitted buyers.",
        _ => return None,
    })
}

pub(super) fn as_named(product: &ProductKey) -> NumberOrText {
    NumberOrText::new(product.id().0, product.text())
}

impl<O> std::ops::Deref for Itemised<O> {
    type Target = O;

    fn deref(&self) -> &O {
        &self.outcome
    }
}
