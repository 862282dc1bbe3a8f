//! Completes the report of a refusal or a change with what only a read can tell.

use sluice_client::{Client, ProductAvailability, ProductId, ProductKey, SaleName};
use sluice_protocol::report::{NumberOrText, Report, ReportStatus};

/// If draws are refused because one of the drawn products is unknown or retired, names this one.
pub async fn with_refused_draw(
    client: &Client,
    product: &ProductKey,
    draws: &[(ProductKey, u32)],
    report: Report,
) -> Report {
    if !matches!(report.status, ReportStatus::UnknownProduct | ReportStatus::Retired) {
        return report;
    }
    for key in std::iter::once(product).chain(draws.iter().map(|(drawn, _)| drawn)) {
        let cause = match (client.product(key).await, report.status) {
            (Ok(None), ReportStatus::UnknownProduct) => "does not exist",
            (Ok(Some(found)), ReportStatus::Retired) if found.retired => "is retired",
            _ => continue,
        };
        if key == product {
            return report.detail(format!("The product {key} {cause}."));
        }
        let detail = format!("{product} cannot draw on {key}, which {cause}.");
        return report.detail(detail).drawn_product(NumberOrText::new(key.id().0, key.text()));
    }
    report
}

/// The product whose sale is paused, if that is the refusal.
pub fn paused_product(report: &Report) -> Option<ProductKey> {
    report.paused?;
    let mut failed = report.failed_items.iter().flatten();
    Some(match &failed.find(|item| item.status == ReportStatus::NotOpen)?.product {
        NumberOrText::Number(number) => ProductId(*number).into(),
        NumberOrText::Text(name) => name.as_str().into(),
    })
}

/// The sale or the drop of this product whose pause has caused the refusal.
pub fn paused_sale(report: &Report, product: &ProductAvailability) -> Option<SaleName> {
    let item = report.failed_items.iter().flatten().find(|it| it.status == ReportStatus::NotOpen);
    let deal = product.deal.filter(|_| item.is_some_and(|item| item.asks_deal));
    deal.map(|deal| deal.round.drop).or(product.sale)
}

/// Adds the message of a pause, unless a read fails. The ports use their caches instead.
pub async fn with_pause_message(client: &Client, report: Report) -> Report {
    let read = async {
        let product = paused_product(&report)?;
        let sale = paused_sale(&report, &client.availability(&[product]).await.ok()?.pop()??)?;
        client.drop_state(sale.as_str()).await.ok()??.pause_message
    };
    let message = Box::pin(read).await;
    Report { message: message.or(report.message), ..report }
}

/// After a change of a product's own terms, says which orders meet those of a drop instead. The
/// change is certain even if this read fails.
pub async fn with_drop_terms(client: &Client, product: &ProductKey, report: Report) -> Report {
    if !report.is_success {
        return report;
    }
    let found = Box::pin(client.availability(std::slice::from_ref(product))).await;
    let Some(found) = found.unwrap_or_default().pop().flatten() else { return report };
    let is_replaced = found.is_drop && !found.schedule().has_closed(found.at.time_ms);
    let (drop, orders) = match (found.sale.filter(|_| is_replaced), found.deal) {
        (Some(drop), _) => (drop, "all orders of this product"),
        (None, Some(deal)) if deal.has_usual_orders => {
            (deal.round.drop, "items that ask for its deal")
        }
        _ => return report,
    };
    let detail = format!(
        "The terms of the drop {drop} apply to {orders}, so this does not change them. For that, \
         change the drop, or pause it."
    );
    let detail = report.detail.iter().fold(detail, |own, earlier| format!("{earlier} {own}"));
    Report { drop_name: Some(drop.to_string()), ..report.detail(detail) }
}
