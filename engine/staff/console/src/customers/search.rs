//! Finds customers, orders and products by the beginning of their names. The ledger also looks the
//! whole text up, so an exact name is found while the index lags or is off.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sluice_client::drop_calls::DropCalls;
use sluice_client::{Error, Lookup, ReservationKey, SaleName, UserKey};
use sluice_support::{find_order, read_visits};

use crate::desk::StaffDesk;
use crate::error::ConsoleResult;
use crate::index::{NameKind, StaffIndex};
use crate::products::listing::exact_match;

/// The names of each kind in one result.
const FOUND_MAX: usize = 8;

#[derive(Deserialize)]
pub(crate) struct SearchText {
    text: String,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct SearchResults {
    customers: FoundNames,
    orders: FoundNames,
    products: FoundNames,
    has_index: bool,
    /// Whether the index has the newest orders.
    is_current: bool,
}

#[derive(Serialize, JsonSchema)]
struct FoundNames {
    names: Vec<String>,
    has_more: bool,
    /// Whether the index has dropped older names.
    has_forgotten: bool,
}

pub(crate) async fn find(desk: &StaffDesk<'_>, search: SearchText) -> ConsoleResult<SearchResults> {
    // A blank can be part of a name, but more often it was pasted by mistake.
    let text = search.text.trim();
    let (customer, order, product, stream) = tokio::try_join!(
        exact_customer(desk, text),
        exact_order(desk, text),
        exact_match(desk, text),
        // Only the leader knows the last event. This node may lag, or still replay its log.
        desk.client.stream_bounds()
    )?;
    let titled = desk.titles().await?.find(text, FOUND_MAX + 1);
    let indexed = desk.index.map(StaffIndex::names).unwrap_or_default();
    let list = |kind, exact: Option<String>, further: Vec<String>| {
        let shelf = indexed.shelf(kind);
        let mut names = Vec::from_iter(exact);
        for name in shelf.find(text, FOUND_MAX + 1).into_iter().chain(further) {
            names.extend((!names.contains(&name)).then_some(name));
        }
        let has_more = names.len() > FOUND_MAX;
        names.truncate(FOUND_MAX);
        FoundNames { names, has_more, has_forgotten: shelf.has_forgotten() }
    };
    Ok(SearchResults {
        customers: list(NameKind::Customer, customer, Vec::new()),
        orders: list(NameKind::Order, order, Vec::new()),
        products: list(
            NameKind::Product,
            product.map(|key| key.to_string()),
            titled.iter().map(ToString::to_string).collect(),
        ),
        has_index: desk.index.is_some(),
        is_current: indexed.has_reached(stream.last),
    })
}

/// Many shops write addresses in small letters.
async fn exact_customer(desk: &StaffDesk<'_>, text: &str) -> Result<Option<String>, Error> {
    let mut spellings = vec![text.to_owned(), text.to_lowercase()];
    spellings.dedup();
    for user in spellings.iter().filter_map(|name| name.parse::<UserKey>().ok()) {
        if is_known(desk, &user).await? {
            return Ok(Some(user.to_string()));
        }
    }
    Ok(None)
}

/// A key is known like a customer. Refusals, late joins and forgotten customers have only the hash
/// of a name, so the index lacks them. After a restart, it also lacks those who have only waited.
async fn is_known(desk: &StaffDesk<'_>, user: &UserKey) -> Result<bool, Error> {
    let page = desk.client.look_up(&Lookup::of_user(user).limit(1)).await?.unwrap_or_default();
    let drops = DropCalls { client: desk.client, name: SaleName::NONE };
    Ok(!page.reservations.is_empty()
        || desk.client.ban_of(user).await?.is_some()
        || !read_visits(desk.client, user.id()).await?.is_empty()
        || !desk.client.recent_refusals(user.id()).await?.is_empty()
        || !drops.carts_of_user(user.id()).await?.is_empty()
        || desk.index.is_some_and(|index| !index.ended_waits(user.id()).is_empty()))
}

/// The name of a cart finds its first order.
async fn exact_order(desk: &StaffDesk<'_>, text: &str) -> Result<Option<String>, Error> {
    for spelling in [text.to_owned(), format!("{text}#1")] {
        let Ok(id) = spelling.parse::<ReservationKey>() else { break };
        match find_order(desk.client, &id).await {
            Ok(Some(_)) => return Ok(Some(id.to_string())),
            Ok(None) | Err(Error::InvalidSetting { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}
