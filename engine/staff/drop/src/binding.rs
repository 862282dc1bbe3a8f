//! Finds out by reads what limits a product. Only the answer to a purchase says this itself.

use sluice_client::drop_calls::DropCalls;
use sluice_client::{Client, Error, ProductId, ProductKey};
use sluice_protocol::deal::Binding;

use crate::presale::PresalePart;

/// What must grow before an item that does not ask for the deal can have more units. Empty if the
/// product is unknown, or only its parts limit it.
///
/// # Errors
/// The cluster does not answer.
pub async fn read_bindings(client: &Client, key: &ProductKey) -> Result<Vec<Binding>, Error> {
    let offer = client.availability(std::slice::from_ref(key)).await?.pop().flatten();
    let Some((product, offer)) = client.product(key).await?.zip(offer) else {
        return Ok(Vec::new());
    };
    let mut bounds =
        Vec::from_iter((!product.terms.unlimited).then_some((Binding::Stock, product.free)));
    if let Some(name) = offer.sale.filter(|_| offer.is_drop) {
        bounds.extend(read_quotas(DropCalls { client, name }, product.id).await?);
    }
    if product.is_capacity {
        return Ok(vec![Binding::Capacity]);
    }
    let is_public = offer.schedule().is_open(offer.at.time_ms) && !offer.is_paused;
    if is_public && offer.for_public < offer.available {
        return Ok(vec![Binding::SetAside]);
    }
    bounds.retain(|(_, units)| *units <= offer.available);
    if bounds.is_empty() && !product.terms.unlimited && product.draws == 0 {
        return Ok(vec![Binding::Kept]);
    }
    Ok(bounds.into_iter().map(|(binding, _)| binding).collect())
}

/// The units that each quota of the present round still allows.
async fn read_quotas(calls: DropCalls<'_>, id: ProductId) -> Result<Vec<(Binding, u64)>, Error> {
    let Some((status, at)) = calls.status().await? else { return Ok(Vec::new()) };
    let Some((terms, round)) = status.terms.zip(status.trial.or(status.round)) else {
        return Ok(Vec::new());
    };
    let listed = calls.products(Some(round.round)).await?.into_iter().find(|it| it.id == id);
    let Some((offer, results)) = listed.and_then(|it| Some((it.offer?, it.results))) else {
        return Ok(Vec::new());
    };
    let is_presale = !round.round.is_trial && at.time_ms < round.opens_ms;
    let bound = |binding, quota: u64, presale: Option<u64>, taken| match presale
        .filter(|presale| is_presale && *presale < quota)
    {
        Some(presale) => (Binding::Presale, presale.saturating_sub(taken)),
        None => (binding, quota.saturating_sub(taken)),
    };
    let taken = results.held() + results.sold();
    let mut bounds = vec![bound(Binding::Quota, offer.quota, offer.presale, taken)];
    if let quota @ 1.. = terms.added.shared_quota {
        let taken = round.results.ordered.held + round.results.ordered.sold;
        let presale = PresalePart::of_drop(&terms.added).units;
        bounds.push(bound(Binding::SharedQuota, quota, presale, taken));
    }
    bounds.dedup();
    Ok(bounds)
}
