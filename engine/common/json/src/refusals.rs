//! Completes the report of a refusal with what only a read can tell.

use sluice_client::{Client, ProductId, ProductKey};
use sluice_protocol::report::{NumberOrText, Report, ReportStatus};

/// If a draw of the product has caused the refusal of a reserve, names the drawn product.
pub async fn with_drawn_product(client: &Client, product: &ProductKey, report: Report) -> Report {
    let Some(position) = report.refusing_draw else { return report };
    let named = |key: &ProductKey| NumberOrText::new(key.id().0, key.text());
    match Box::pin(client.drawn_product(product, position)).await {
        Some(drawn) => report.with_drawn_product(&named(product), named(&drawn)),
        None => report,
    }
}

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

/// The product whose sale is paused, if that is the refusal. `single` is that of a reserve.
pub fn paused_product(report: &Report, single: Option<ProductKey>) -> Option<ProductKey> {
    report.paused?;
    let mut failed = report.failed_items.iter().flatten();
    match failed.find(|item| item.status == ReportStatus::NotOpen).map(|item| &item.product) {
        Some(NumberOrText::Number(number)) => Some(ProductId(*number).into()),
        Some(NumberOrText::Text(name)) => Some(name.as_str().into()),
        None => single,
    }
}

/// Adds the message of a pause, unless a read fails. The ports use their caches instead.
pub async fn with_pause_message(
    client: &Client,
    single: Option<ProductKey>,
    report: Report,
) -> Report {
    let read = async {
        let product = paused_product(&report, single)?;
        let sale = client.availability(&[product]).await.ok()?.pop()??.sale?;
        client.drop_state(sale.as_str()).await.ok()??.pause_message
    };
    let message = Box::pin(read).await;
    Report { message: message.or(report.message), ..report }
}
