//! The changes of one product: its stock, and what only an operator may change.
//!
//! A change of the stock takes two calls. The first changes nothing, and returns the change with an
//! id and a moment. The page stores it, and sends it until it has seen an outcome. So a repeat
//! takes effect once, and a late count does not bring back what was sold meanwhile.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::{
    Client, Count, Error, ProductId, ReservationKey, StockChange, StockChangeOutcome, TermsChange,
    new_reservation_id,
};
use sluice_drop::{CountClaim, Doubt, DoubtAnswers, StockReview, outside_drops};

use super::listing::existing;
use super::recount::doubt_about_deliveries;
use crate::desk::{StaffDesk, parsed};
use crate::error::{ConsoleError, ConsoleResult};
use crate::wording::shown_doubts;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum StockEditKind {
    Restock,
    WriteOff,
    Count,
}

/// The numbers are texts, as the person has typed them.
#[derive(Deserialize)]
pub(crate) struct TypedStockEdit {
    kind: StockEditKind,
    #[serde(deserialize_with = "parsed")]
    number: ProductId,
    units: String,
    unshipped: Option<String>,
    /// When the units were counted, if that was earlier.
    taken_at: Option<String>,
    /// The id of a delivery, such as the number of its note.
    delivery: Option<String>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct StockEdit {
    kind: StockEditKind,
    number: String,
    units: u32,
    unshipped: u32,
    id: String,
    taken_ms: Option<u64>,
    delivery: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct PreparedStockEdit {
    edit: StockEdit,
    doubts: Vec<Doubt>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct StockEditResult {
    /// The free units before and after a count, unless it is a repeat.
    free: Option<(u64, u64)>,
    /// Whether the product has got this delivery before.
    was_delivered: bool,
}

#[derive(Debug, Deserialize)]
pub(crate) struct ProductLimitEdit {
    #[serde(deserialize_with = "parsed")]
    number: ProductId,
    limit: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct NewProductLimit {
    limit: u32,
}

#[derive(Debug, Deserialize)]
pub(crate) struct OutsideDropsEdit {
    #[serde(deserialize_with = "parsed")]
    number: ProductId,
    sells: bool,
}

pub(crate) async fn prepare(
    desk: &StaffDesk<'_>,
    typed: TypedStockEdit,
) -> ConsoleResult<PreparedStockEdit> {
    let taken_ms = desk.count_moment(typed.taken_at.as_deref()).await?;
    let edit = StockEdit {
        kind: typed.kind,
        number: typed.number.0.to_string(),
        units: read_units(&typed.units)?,
        unshipped: typed.unshipped.as_deref().map_or(Ok(0), read_units)?,
        id: new_reservation_id().to_string(),
        taken_ms: Some(taken_ms),
        delivery: typed.delivery.filter(|_| typed.kind == StockEditKind::Restock),
    };
    let product = existing(desk, &typed.number.into()).await?;
    if edit.kind != StockEditKind::Count {
        return Ok(PreparedStockEdit { edit, doubts: Vec::new() });
    }
    let preview = desk.client.preview_count(edit.to_count(product.id)).await?;
    ConsoleError::check(&preview)?;
    let named_ms = typed.taken_at.map(|_| taken_ms);
    let claim = CountClaim { is_net: typed.unshipped.is_some(), ..CountClaim::net(named_ms) };
    let review = preview.effect.map(|effect| StockReview::of_count(&product, effect, claim));
    let mut doubts = review.unwrap_or_default().doubts(DoubtAnswers::default());
    let moments = named_ms.map(|ms| (product.key(), ms)).into_iter().collect();
    doubts.extend(doubt_about_deliveries(desk, moments, &[]).await?);
    Ok(PreparedStockEdit { edit, doubts: shown_doubts(doubts) })
}

pub(crate) async fn change(
    desk: &StaffDesk<'_>,
    edit: StockEdit,
) -> ConsoleResult<StockEditResult> {
    desk.audited(&edit, edit.send(desk.client)).await
}

pub(crate) async fn set_limit(
    desk: &StaffDesk<'_>,
    edit: ProductLimitEdit,
) -> ConsoleResult<NewProductLimit> {
    let limit = read_units(&edit.limit)?;
    let terms = TermsChange { per_user_limit: Some(limit), ..TermsChange::default() };
    let make = async { ConsoleError::check(&desk.client.change_terms(edit.number, terms).await?) };
    desk.audited(&edit, make).await?;
    Ok(NewProductLimit { limit })
}

pub(crate) async fn set_outside_drops(
    desk: &StaffDesk<'_>,
    edit: OutsideDropsEdit,
) -> ConsoleResult<()> {
    let terms = outside_drops(edit.sells);
    let make = async { ConsoleError::check(&desk.client.change_terms(edit.number, terms).await?) };
    desk.audited(&edit, make).await
}

impl StockEdit {
    fn to_count(&self, product: ProductId) -> Count {
        Count::new(product, self.units).unshipped(self.unshipped).taken_at(self.taken_ms)
    }

    async fn send(&self, client: &Client) -> ConsoleResult<StockEditResult> {
        let product: ProductId = self.number.parse().map_err(ConsoleError::invalid)?;
        if let Some(delivery) = &self.delivery {
            let delivery = delivery.parse().map_err(ConsoleError::invalid)?;
            return match client.deliver_product(&delivery, &product.into(), self.units).await? {
                StockChangeOutcome::IdConflict { .. } => Err(ConsoleError::refused(
                    "The product has got this delivery already, with other units. To correct the \
                    stock, enter a count.",
                )),
                outcome => ConsoleError::check(&outcome).map(|()| {
                    let was_delivered =
                        matches!(outcome, StockChangeOutcome::Done { repeated: true, .. });
                    StockEditResult { free: None, was_delivered }
                }),
            };
        }
        let id: ReservationKey = self.id.parse().map_err(ConsoleError::invalid)?;
        let change = StockChange::new(product, self.units).with_key(&id);
        let result = match self.kind {
            StockEditKind::Restock => client.restock_with(change).await.map(|it| (it, None)),
            StockEditKind::WriteOff => client.write_off_with(change).await.map(|it| (it, None)),
            StockEditKind::Count => {
                let count = self.to_count(product).with_id(&id);
                client.set_count_with_report(count).await.map(|it| (it.outcome, it.effect))
            }
        };
        if let Err(Error::TooOld { .. } | Error::MaybeForgotten { .. }) = result {
            return Err(ConsoleError::forgotten(
                "Sluice no longer knows whether it has made this change. Check the stock.",
            ));
        }
        let (outcome, effect) = result?;
        ConsoleError::check(&outcome)?;
        let free = effect.map(|effect| (effect.free_before, effect.free));
        Ok(StockEditResult { free, was_delivered: false })
    }
}

fn read_units(text: &str) -> ConsoleResult<u32> {
    let rule = format!("enter a whole number of units instead of {}", sluice_input::quote(text));
    let units = sluice_input::read_count(text);
    let units = units.map_err(|error| ConsoleError::invalid(error.explain(&rule)))?;
    u32::try_from(units).map_err(|_| ConsoleError::invalid(format!("{units} units are too many")))
}
